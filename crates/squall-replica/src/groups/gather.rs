//! Scatter-gather for requests that concern all keys.

use alloc::vec::Vec;

use squall_node::{Ctx, Nested, Outgoing, Refusal, Sender, code};

use super::{Groups, Message, Spread, read};
use crate::message::Message as Word;
use crate::service::Ask;

/// A request that was sent to several groups, with their responses so far.
pub(super) struct Gathering<M> {
    from: Sender,
    request: M,
    changes: bool,
    /// Number of responses still outstanding.
    missing: usize,
    answers: Vec<M>,
    refusal: Option<Refusal>,
}

impl<M: Clone> Clone for Gathering<M> {
    fn clone(&self) -> Self {
        let Self { from, changes, missing, .. } = *self;
        let (request, answers) = (self.request.clone(), self.answers.clone());
        Self { from, request, changes, missing, answers, refusal: self.refusal.clone() }
    }
}

impl<S: Spread> Groups<S> {
    /// Sends a write to all groups, or a read to the groups that this member leads.
    pub(super) fn ask_all(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, request: S::Message) {
        let me = ctx.me();
        let changes = !matches!(S::ask(&request), Ok(Ask::Read(_)));
        let mut groups: Vec<u16> = Vec::new();
        if changes {
            groups.extend(0..self.layout.groups);
        }
        for (group, kept) in
            self.kept.iter().filter(|(group, _)| !changes && self.votes_in(**group))
        {
            match kept.node().leader() {
                Some((_, leader)) if leader == me => groups.push(*group),
                Some(_) => {}
                // No member would include this group's keys in its response.
                None => {
                    let text = "some keys have no leader: try again";
                    return ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, text);
                }
            }
        }
        let request = self.widen_scan(request, &mut groups, ctx.now());
        if groups.is_empty() {
            return ctx.reply(from, &Message::Client(S::together(&request, Vec::new())));
        }
        let signed = Self::signed(ctx, from, S::for_one_group(&request));
        self.asked += 1;
        let (number, missing) = (self.asked, groups.len());
        let (answers, refusal) = (Vec::with_capacity(missing), None);
        let gathering = Gathering { from, request, changes, missing, answers, refusal };
        self.gathering.insert(number, gathering);
        let own = Sender { actor: me, msg_id: Some(number) };
        for group in groups {
            match self.own(group) {
                Some(kept) => ctx.ask_inner(kept, own, Word::Proxy(signed.clone())),
                None => self.relay(ctx, own, group, signed.clone()),
            }
        }
    }

    /// Collects the responses of local groups to this member's own requests.
    pub(super) fn gather(&mut self, ctx: &mut Ctx<'_, Self>) {
        let answers = self.kept.values_mut().flat_map(Nested::take_answers);
        for Outgoing { in_reply_to, name, form, body, .. } in answers.collect::<Vec<_>>() {
            let own = Sender { actor: ctx.me(), msg_id: in_reply_to };
            self.answer(ctx, own, read::<S::Message>(&name, form, &body));
        }
    }

    /// Responds to a client, or records the response if this member sent the request itself.
    pub(super) fn answer(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        to: Sender,
        answer: Result<S::Message, Refusal>,
    ) {
        if to.actor != ctx.me() {
            return match answer {
                Ok(answer) => ctx.reply(to, &Message::Client(answer)),
                Err(refusal) => ctx.refuse(to, refusal.code, refusal.text),
            };
        }
        let Some(number) = to.msg_id else { return };
        if answer.is_ok() {
            self.pending.was_handed_over(number);
        }
        let Some(waiting) = self.gathering.get_mut(&number) else { return };
        match answer {
            Ok(answer) => waiting.answers.push(answer),
            Err(refusal) => waiting.refusal = Some(refusal),
        }
        waiting.missing -= 1;
        if waiting.missing > 0 {
            return;
        }
        let Some(done) = self.gathering.remove(&number) else { return };
        match done.refusal {
            // Other groups have applied the write, so the failure is not definite.
            Some(refusal) if done.changes && !done.answers.is_empty() => {
                let text = alloc::format!("only some of the keys were changed: {}", refusal.text);
                ctx.refuse(done.from, code::TIMEOUT, text);
            }
            Some(refusal) => ctx.refuse(done.from, refusal.code, refusal.text),
            None => {
                let answer = S::together(&done.request, done.answers);
                ctx.reply(done.from, &Message::Client(answer));
            }
        }
    }
}
