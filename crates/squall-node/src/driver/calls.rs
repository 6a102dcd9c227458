//! The call table: requests, retries, replies and quorums.

use alloc::format;
use alloc::vec::Vec;

use super::core::{Core, Draft, Gate, with_ids};
use super::timers::Due;
use super::{Arrival, Token};
use crate::ctx::{Ask, name_of};
use crate::{
    ActorId, CallError, Duration, Effect, Effects, Input, Node, Policy, Position, Quorum,
    QuorumOutcome, QuorumResult, Refusal, Wire, code, scan_error,
};

/// The id of a call, unique within one incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CallId(u64);

/// Number of recent message ids that a call remembers. Replies to older ones count as late.
const ATTEMPTS_REMEMBERED_MAX: usize = 256;

/// An open call.
#[derive(Clone)]
pub(super) struct Call<P, M> {
    pending: P,
    draft: Draft,
    policy: Policy,
    /// The position that must be durable before any attempt is sent.
    position: Option<Position>,
    attempts: u32,
    msg_ids: Vec<u64>,
    timer: Option<Token>,
    hedge: Option<Token>,
    whom: Recipients<M>,
}

/// The recipients of a call.
#[derive(Clone)]
enum Recipients<M> {
    One(ActorId),
    Many(Round<M>),
}

/// A quorum call.
#[derive(Clone)]
struct Round<M> {
    peers: Vec<ActorId>,
    quorum: Quorum,
    /// Whether the caller's own vote has yet to be counted.
    awaits_self: bool,
    counts: Option<fn(&M) -> bool>,
    answers: Vec<(ActorId, M)>,
    refusals: Vec<(ActorId, Refusal)>,
}

impl<N: Node> Core<N> {
    pub(crate) fn call(
        &mut self,
        to: ActorId,
        message: &N::Message,
        policy: Policy,
        pending: N::Pending,
        fx: &mut Effects,
    ) {
        self.open(Recipients::One(to), message, policy, pending, fx);
    }

    pub(crate) fn call_quorum(
        &mut self,
        ask: Ask<'_, N>,
        message: &N::Message,
        pending: N::Pending,
        fx: &mut Effects,
    ) {
        let awaits_self = ask.peers.contains(&self.me) || ask.need.has_member(self.me);
        let mut peers: Vec<_> = ask.peers.iter().copied().filter(|&p| p != self.me).collect();
        peers.sort_unstable();
        peers.dedup();
        let round = Round {
            quorum: Quorum::new(ask.need, peers.len() + usize::from(awaits_self)),
            peers,
            awaits_self,
            counts: ask.counts,
            answers: Vec::new(),
            refusals: Vec::new(),
        };
        self.open(Recipients::Many(round), message, ask.policy, pending, fx);
    }

    fn open(
        &mut self,
        whom: Recipients<N::Message>,
        message: &N::Message,
        policy: Policy,
        pending: N::Pending,
        fx: &mut Effects,
    ) {
        let mut body = Vec::new();
        message.encode(&mut body);
        let draft = Draft { name: name_of(message), form: message.form(), body };
        self.call_ids += 1;
        let id = CallId(self.call_ids);
        let call = Call {
            pending,
            draft,
            policy,
            position: None,
            attempts: 0,
            msg_ids: Vec::new(),
            timer: None,
            hedge: None,
            whom,
        };
        if matches!(call.whom, Recipients::Many(_)) {
            self.quorums.insert(id);
        }
        self.calls.push(id, call);
        self.fresh.push(id);
        self.attempt(id, fx);
    }

    /// Starts the next attempt of a call, addressed to every recipient that has not replied yet.
    pub(super) fn attempt(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        call.attempts = call.attempts.saturating_add(1);
        let (timeout, is_first) = (call.policy.timeout, call.attempts == 1);
        let hedge_after = call.policy.hedge_after.filter(|_| is_first);
        let label = fx.observing.then(|| format!("timeout of {}", call.draft.name));
        self.copy(id, fx);
        let timer = self.arm_due(timeout, Due::Attempt(id), label, fx);
        let hedge =
            hedge_after.map(|after| self.arm_due(after, Due::Hedge(id), Some("hedge".into()), fx));
        if let Some(call) = self.calls.get_mut(&id) {
            call.timer = Some(timer);
            call.hedge = hedge.or(call.hedge);
        }
    }

    /// Sends the request with fresh ids.
    pub(super) fn copy(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let gate = call.position.map(Gate::After);
        let to: Vec<ActorId> = match &call.whom {
            Recipients::One(to) => [*to].into(),
            Recipients::Many(round) => {
                let silent = |peer: &&ActorId| !round.quorum.has_heard(**peer);
                round.peers.iter().filter(silent).copied().collect()
            }
        };
        let draft = core::mem::take(&mut call.draft);
        let msg_ids = self.msg_ids..self.msg_ids + to.len() as u64;
        self.msg_ids = msg_ids.end;
        call.msg_ids.extend(msg_ids.clone());
        let too_many = call.msg_ids.len().saturating_sub(ATTEMPTS_REMEMBERED_MAX);
        let forgotten: Vec<u64> = call.msg_ids.drain(..too_many).collect();
        for (to, msg_id) in to.into_iter().zip(msg_ids) {
            self.by_msg.insert(msg_id, id);
            let ids = (Some(msg_id), None);
            let mut copy = fx.buffer();
            with_ids(&draft.body, draft.form, ids, &mut copy);
            self.leave((to, gate), ids, (draft.name.clone(), draft.form), copy, fx);
        }
        for msg_id in forgotten {
            self.by_msg.remove(&msg_id);
        }
        if let Some(call) = self.calls.get_mut(&id) {
            call.draft = draft;
        }
    }

    /// Handles the timeout of an attempt: retries after a backoff, or gives up.
    pub(super) fn attempt_over(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let policy = call.policy;
        if call.attempts > policy.retries && policy.retries != Policy::FOREVER {
            self.finish(id, QuorumResult::TimedOut, Err(CallError::Timeout));
            return;
        }
        let doublings = (call.attempts - 1).min(32);
        let whole = policy.backoff_min.times(1 << doublings).min(policy.backoff_max);
        if whole == Duration::ZERO {
            self.attempt(id, fx);
            return;
        }
        let half = whole.0 / 2;
        let pause = Duration(half + self.random().below(whole.0 - half + 1));
        let timer = self.arm_due(pause, Due::Retry(id), Some("retry".into()), fx);
        if let Some(call) = self.calls.get_mut(&id) {
            call.timer = Some(timer);
        }
    }

    /// Handles a reply.
    #[inline(never)]
    pub(super) fn answer(&mut self, msg_id: u64, arrival: &Arrival<'_>, fx: &mut Effects) {
        let from = arrival.from;
        let Some(&id) = self.by_msg.get(&msg_id) else {
            fx.list.push(Effect::Late { from, in_reply_to: msg_id });
            return;
        };
        let said = if arrival.name == "error" {
            Err(CallError::Refused(scan_error(arrival.body)))
        } else {
            N::Message::decode(arrival.name, arrival.form, arrival.body).map_err(|error| {
                let text = format!("{}: {error}", arrival.name);
                fx.list.push(Effect::Undecodable { from, name: arrival.name.into(), error });
                CallError::Malformed(text)
            })
        };
        let Some(call) = self.calls.get_mut(&id) else { return };
        match &mut call.whom {
            Recipients::One(_) => {
                let outcome = said.map(|message| (from, message));
                self.finish(id, QuorumResult::Reached, outcome);
            }
            Recipients::Many(round) if !round.peers.contains(&from) || round.quorum.has_heard(from) => {
                fx.list.push(Effect::Late { from, in_reply_to: msg_id });
            }
            Recipients::Many(round) => {
                round.hear(from, said);
                self.judge(id);
            }
        }
    }

    /// Runs after a handler returns, and records the position that each new call must wait for.
    #[inline(always)]
    pub(super) fn settle(&mut self) {
        if !self.fresh.is_empty() {
            self.settle_fresh();
        }
    }

    fn settle_fresh(&mut self) {
        let written = self.written;
        for id in core::mem::take(&mut self.fresh) {
            if let Some(call) = self.calls.get_mut(&id) {
                call.position = Some(written);
            }
        }
        self.count_self();
    }

    /// Adds this node's vote to every quorum call whose step is now durable.
    pub(super) fn count_self(&mut self) {
        let (me, durable) = (self.me, self.durable);
        let mut changed = Vec::new();
        for &id in &self.quorums {
            let Some(call) = self.calls.get_mut(&id) else { continue };
            let is_durable = call.position.is_some_and(|position| position <= durable);
            let Recipients::Many(round) = &mut call.whom else { continue };
            if is_durable {
                if core::mem::take(&mut round.awaits_self) {
                    round.quorum.yes(me);
                }
                changed.push(id);
            }
        }
        for id in changed {
            self.judge(id);
        }
    }

    /// Ends a quorum call if its outcome is decided.
    fn judge(&mut self, id: CallId) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let Recipients::Many(round) = &call.whom else { return };
        if round.quorum.is_reached() {
            self.finish(id, QuorumResult::Reached, Err(CallError::Timeout));
        } else if round.quorum.is_impossible() {
            self.finish(id, QuorumResult::Impossible, Err(CallError::Timeout));
        }
    }

    /// Closes a call and queues its result for the node.
    fn finish(
        &mut self,
        id: CallId,
        result: QuorumResult,
        outcome: Result<(ActorId, N::Message), CallError>,
    ) {
        let Some(call) = self.calls.remove(&id) else { return };
        self.quorums.remove(&id);
        for msg_id in &call.msg_ids {
            self.by_msg.remove(msg_id);
        }
        for token in [call.timer, call.hedge].into_iter().flatten() {
            self.due.remove(&token);
        }
        let pending = call.pending;
        self.ready.push_back(match call.whom {
            Recipients::One(_) => Input::Reply { pending, outcome },
            Recipients::Many(Round { answers, refusals, .. }) => {
                Input::Quorum { pending, outcome: QuorumOutcome { result, answers, refusals } }
            }
        });
    }
}

impl<M> Round<M> {
    /// Records a peer's first reply.
    fn hear(&mut self, from: ActorId, said: Result<M, CallError>) {
        let refused = |code, text: &str| Refusal { code, text: text.into() };
        match said {
            Ok(message) if self.counts.is_none_or(|counts| counts(&message)) => {
                self.quorum.yes(from);
                self.answers.push((from, message));
            }
            Ok(_) => {
                self.quorum.no(from);
                self.refusals.push((from, refused(code::ABORT, "the answer does not count")));
            }
            Err(CallError::Refused(refusal)) => {
                self.quorum.no(from);
                self.refusals.push((from, refusal));
            }
            Err(CallError::Malformed(text)) => {
                self.quorum.no(from);
                self.refusals.push((from, refused(code::CRASH, &text)));
            }
            Err(CallError::Timeout) => {}
        }
    }
}
