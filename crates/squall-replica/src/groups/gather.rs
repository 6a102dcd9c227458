//! Scatter-gather for requests that concern all keys.

use alloc::vec::Vec;

use squall_node::{Ctx, Nested, Outgoing, Refusal, Sender, code};

use super::{Groups, Message, ShardedService, decode_response};
use crate::message::Message as Word;
use crate::service::StateOperation;

/// A request that was sent to several groups, with their responses so far.
pub(super) struct ScatterGather<M> {
    from: Sender,
    request: M,
    is_write: bool,
    /// Number of responses still outstanding.
    outstanding: usize,
    responses: Vec<M>,
    refusal: Option<Refusal>,
}

impl<M: Clone> Clone for ScatterGather<M> {
    fn clone(&self) -> Self {
        let Self { from, is_write, outstanding, .. } = *self;
        let (request, responses) = (self.request.clone(), self.responses.clone());
        Self { from, request, is_write, outstanding, responses, refusal: self.refusal.clone() }
    }
}

impl<S: ShardedService> Groups<S> {
    /// Sends a write to all groups, or a read to the groups that this member leads.
    pub(super) fn scatter(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, request: S::Message) {
        if is_write::<S>(&request) {
            return self.scatter_to_all(ctx, from, request);
        }

        let me = ctx.me();
        let mut groups: Vec<u16> = Vec::new();
        for (group, replica) in self.replicas.iter().filter(|(group, _)| self.is_voter_in(**group))
        {
            match replica.node().leader() {
                Some((_, leader)) if leader == me => groups.push(*group),
                Some(_) => {}
                // No member would include this group's keys in its response.
                None => {
                    let text = "some keys have no leader: try again";
                    return ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, text);
                }
            }
        }
        self.scatter_to(ctx, from, request, groups);
    }

    /// Sends a request to all groups. It fails unless each of them responds.
    pub(super) fn scatter_to_all(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        request: S::Message,
    ) {
        self.scatter_to(ctx, from, request, (0..self.layout.groups).collect());
    }

    fn scatter_to(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        request: S::Message,
        mut groups: Vec<u16>,
    ) {
        let is_write = is_write::<S>(&request);
        let request = self.widen_scan(request, &mut groups, ctx.now());
        if groups.is_empty() {
            return ctx.reply(from, &Message::Client(S::together(&request, Vec::new())));
        }
        let signed = Self::to_forwarded_request(ctx, from, S::for_one_group(&request));
        self.last_request_id += 1;
        let (number, outstanding) = (self.last_request_id, groups.len());
        let (responses, refusal) = (Vec::with_capacity(outstanding), None);
        let gathering = ScatterGather { from, request, is_write, outstanding, responses, refusal };
        self.scatter_gathers.insert(number, gathering);
        let own = Sender { actor: ctx.me(), msg_id: Some(number) };
        for group in groups {
            match self.serving_replica_mut(group) {
                Some(replica) => {
                    ctx.deliver_request_to_inner(replica, own, Word::Proxy(signed.clone()));
                }
                None => self.relay(ctx, own, group, signed.clone()),
            }
        }
    }

    /// Collects the responses of local groups to this member's own requests.
    pub(super) fn gather(&mut self, ctx: &mut Ctx<'_, Self>) {
        let answers = self.replicas.values_mut().flat_map(Nested::take_responses);
        for Outgoing { in_reply_to, name, form, body, .. } in answers.collect::<Vec<_>>() {
            let own = Sender { actor: ctx.me(), msg_id: in_reply_to };
            self.respond(ctx, own, decode_response::<S::Message>(&name, form, &body));
        }
    }

    /// Responds to a client, or records the response if this member sent the request itself.
    pub(super) fn respond(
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
            self.pending.remove_forwarded(number);
        }
        let Some(waiting) = self.scatter_gathers.get_mut(&number) else { return };
        match answer {
            Ok(answer) => waiting.responses.push(answer),
            Err(refusal) => waiting.refusal = Some(refusal),
        }
        waiting.outstanding -= 1;
        if waiting.outstanding > 0 {
            return;
        }
        let Some(done) = self.scatter_gathers.remove(&number) else { return };
        match done.refusal {
            // Other groups have applied the write, so the failure is not definite.
            Some(refusal) if done.is_write && !done.responses.is_empty() => {
                let text = alloc::format!("only some of the keys were changed: {}", refusal.text);
                ctx.refuse(done.from, code::TIMEOUT, text);
            }
            Some(refusal) => ctx.refuse(done.from, refusal.code, refusal.text),
            None => {
                let answer = S::together(&done.request, done.responses);
                ctx.reply(done.from, &Message::Client(answer));
            }
        }
    }
}

fn is_write<S: ShardedService>(request: &S::Message) -> bool {
    !matches!(S::ask(request), Ok(StateOperation::Read(_)))
}
