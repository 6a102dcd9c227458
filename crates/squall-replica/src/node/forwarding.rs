//! Forwards requests to the leader and relays its responses.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use squall_node::{
    ActorId, CallError, Ctx, Duration, Instant, Outcome as Answered, Policy, Position, Refusal,
    Sender, code,
};

use super::reads::Reading;
use super::{Group, Pending, Replicated};
use crate::message::Message;
use crate::record::Forward;
use crate::service::Service;
use crate::sessions::unknown;

pub(super) const NO_LEADER: &str = "there is no leader: try again";
pub(super) const NO_ANSWER: &str = "the leader did not respond: try again";

/// A client request and its arrival time. Forwarding never resets that time, so every request
/// eventually times out.
pub(super) struct Waiting<S: Service> {
    pub(super) from: Sender,
    pub(super) forward: Forward<S::Message>,
    pub(super) since: Instant,
    /// This member's write position when it forwarded the request. The message is sent once that
    /// position is durable.
    pub(super) written: Position,
}

/// Returns a definite refusal: the request had no effect and can be retried.
pub(super) fn try_again(text: &str) -> Refusal {
    Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: text.into() }
}

impl<S: Service> Waiting<S> {
    /// Creates a request that has not been forwarded yet.
    pub(super) const fn new(from: Sender, forward: Forward<S::Message>, since: Instant) -> Self {
        Self { from, forward, since, written: Position(0) }
    }
}

impl<S: Service> Group<S> {
    /// Forwards a request to the leader, with a timeout at `until`. Returns the call's number and
    /// the request.
    pub(super) fn ask(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        leader: ActorId,
        forward: Forward<S::Message>,
        until: Instant,
    ) -> (u64, Forward<S::Message>) {
        self.count += 1;
        self.asked = Some(leader);
        let message = Message::Forward(forward);
        let patience = until.since(ctx.now());
        ctx.call(leader, &message, Policy::once(patience), Pending(self.count));
        let Message::Forward(forward) = message else {
            unreachable!("the message was constructed above")
        };
        (self.count, forward)
    }

    /// Handles the leader's response to a forwarded request. For a read, that is either the result
    /// or a read index.
    pub(super) fn answered(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        number: u64,
        outcome: Answered<Message<S::Message>>,
        is_once: bool,
    ) {
        if !self.handed.contains_key(&number) && !self.reads.contains_key(&number) {
            // The request has timed out, or was a read that was served ahead of a later command.
        } else if let Ok((_, Message::Elsewhere)) = outcome {
            self.go_elsewhere(ctx, number, is_once);
        } else if let Some(Waiting { from, .. }) = self.handed.remove(&number) {
            self.relay(ctx, (from, is_once), outcome);
        } else if let Ok((_, Message::ReadIndex { index, is_there })) = outcome {
            ctx.reached("replica: a follower serves a read for its own client");
            if is_there {
                self.raft.learn_commit(index);
            }
            self.ready_reads.insert((index, number));
        } else if let Some(reading) = self.take_reading(number) {
            let outcome = match outcome {
                Err(CallError::Timeout) => Err(CallError::Refused(try_again(NO_ANSWER))),
                outcome => outcome,
            };
            self.relay(ctx, (reading.from, true), outcome);
        }
    }

    /// Relays the leader's response to the client. A refusal becomes indefinite unless `is_sure` is
    /// set or it comes from the state: the network may duplicate messages, and a former leader may
    /// have accepted another copy of the command.
    fn relay(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        (client, is_sure): (Sender, bool),
        outcome: Answered<Message<S::Message>>,
    ) {
        let is_final = |refusal: &Refusal| {
            // A blocking request retries until its outcome is certain.
            let is_early = refusal.code == code::NOT_YET && self.waits.has(client);
            is_sure || is_early || refusal.is_of_the_state()
        };
        let answer = match outcome {
            Ok((_, answer)) => Ok(answer),
            Err(CallError::Refused(refusal)) if is_final(&refusal) => Err(refusal),
            Err(CallError::Refused(refusal)) => Err(unknown(&refusal.text)),
            Err(CallError::Timeout) => Err(unknown("the leader did not respond")),
            Err(CallError::Malformed(what)) => Err(unknown(&what)),
        };
        self.answer(ctx, client, answer);
    }

    /// Handles a response from a member that no longer leads. The request is queued for the next
    /// leader, unless a duplicate of the command may have been accepted earlier.
    fn go_elsewhere(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, number: u64, is_once: bool) {
        if self.asked == self.raft.leader() {
            self.cut = Some(ctx.now());
        }
        match self.handed.remove(&number) {
            Some(waiting) if is_once => {
                self.requeue_reads_after(&waiting.forward.id);
                self.waiting.insert(number, waiting);
            }
            Some(Waiting { from, .. }) => {
                self.answer(ctx, from, Err(unknown("the leader has changed")));
            }
            None => self.read_later(number),
        }
    }

    /// Requeues forwarded requests after the connection to the leader was refused, so it cannot
    /// have received them. Requests older than `wait` fail instead, since another member may be
    /// able to reach the leader.
    pub(super) fn take_back(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wait: Duration) {
        let leader = self.asked.take();
        let name = leader.and_then(|leader| ctx.name(leader)).unwrap_or_default();
        let text = format!("this member cannot connect to the leader, {name}: try another member");
        let own: Vec<u64> =
            self.reads.iter().filter(|(_, it)| !it.is_handed).map(|(&number, _)| number).collect();
        own.into_iter().for_each(|number| self.read_later(number));
        // Requests that are still waiting for the local disk are sent later, and may find a
        // connection then.
        let is_held = |it: &Waiting<S>| it.written > ctx.durable();
        let (held, mut unsent): (BTreeMap<_, _>, BTreeMap<_, _>) =
            core::mem::take(&mut self.handed).into_iter().partition(|(_, it)| is_held(it));
        self.waiting.append(&mut unsent);
        self.asked = leader.filter(|_| !held.is_empty());
        self.handed = held;
        let is_over = |it: &Waiting<S>| ctx.now().since(it.since) >= wait;
        let (over, waiting): (Vec<_>, Vec<_>) =
            core::mem::take(&mut self.waiting).into_iter().partition(|(_, it)| is_over(it));
        self.waiting = waiting.into_iter().collect();
        for (_, Waiting { from, .. }) in over {
            ctx.reached("replica: a member cannot connect to the leader");
            self.answer(ctx, from, Err(try_again(&text)));
        }
    }

    /// Gives up on the leader. Local reads wait for the next leader, and reads from other members
    /// are sent back. If requests may wait, forwarded commands are sent again, and their sessions
    /// prevent a second effect. Otherwise they end with an unknown outcome.
    pub(super) fn lose_leader(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        self.asked = None;
        for (number, asked) in core::mem::take(&mut self.handed) {
            let Waiting { from, forward: Forward { id, is_async, .. }, .. } = &asked;
            // Blocking requests have their own retries, and asynchronous ones are answered early.
            let has_session = id.number.is_some() && !is_async && !self.waits.has(*from);
            if self.queues_during_transfer && has_session {
                self.requeue_reads_after(id);
                self.resent.insert(*from);
                self.waiting.insert(number, asked);
            } else {
                self.answer(ctx, *from, Err(unknown("contact with the leader was lost")));
            }
        }
        self.ready_reads.clear();
        let numbers: Vec<u64> = self.reads.keys().copied().collect();
        for number in numbers {
            let Some(Reading { from, is_handed: true, .. }) = self.reads.get(&number) else {
                continue;
            };
            ctx.reply_after(Position(0), *from, &Message::Elsewhere);
            self.take_reading(number);
        }
    }

    /// Returns the current leader, if it is known and reachable.
    pub(super) fn leader(&self, me: ActorId) -> Option<ActorId> {
        let is_there = || self.cut.is_none_or(|since| self.raft.heard() > since);
        self.raft.leader().filter(|&leader| leader == me || is_there())
    }

    /// Returns whether this member has no leader but is still waiting for one.
    pub(super) fn is_awaiting_leader(&self, now: Instant) -> bool {
        self.leaderless.is_some_and(|until| now < until)
    }

    /// Caches the leader's name for display.
    pub(super) fn name_leader(&mut self, ctx: &Ctx<'_, Replicated<S>>) {
        let leader = self.raft.leader();
        if self.shown.0 != leader {
            let name = leader.and_then(|leader| ctx.name(leader)).unwrap_or_default();
            self.shown = (leader, String::from(name));
        }
    }
}

impl<S: Service> Clone for Waiting<S> {
    fn clone(&self) -> Self {
        let Self { from, since, written, .. } = *self;
        Self { from, forward: self.forward.clone(), since, written }
    }
}
