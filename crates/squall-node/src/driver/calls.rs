//! The call table: requests, retries, replies and quorums.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Token;
use super::base::{DriverBase, EncodedMessage, SendCondition, copy_with_ids};
use crate::{
    ActorId, Duration, Effects, Policy, Position, Quorum, QuorumRequirement, QuorumResult,
};

/// The id of a call, unique within one incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CallId(u64);

/// Number of recent message ids that a call remembers. Replies to older ones count as late.
const ATTEMPTS_REMEMBERED_MAX: usize = 256;

/// An open call.
#[derive(Clone)]
pub(super) struct Call {
    request: EncodedMessage,
    policy: Policy,
    /// The position that must be durable before any attempt is sent.
    position: Option<Position>,
    attempts: u32,
    msg_ids: Vec<u64>,
    timer: Option<Token>,
    hedge: Option<Token>,
    recipients: Recipients,
}

/// The recipients of a call.
#[derive(Clone)]
enum Recipients {
    One(ActorId),
    Many(QuorumCall),
}

/// A quorum call.
#[derive(Clone)]
struct QuorumCall {
    peers: Vec<ActorId>,
    quorum: Quorum,
    /// Whether the caller's own vote has yet to be counted.
    awaits_self: bool,
}

/// The purpose of a call's timer.
#[derive(Clone, Copy)]
pub(super) enum CallTimer {
    /// The current attempt has timed out.
    Attempt(CallId),
    /// The backoff before the next attempt has elapsed.
    Retry(CallId),
    /// A hedged copy of the request is due.
    Hedge(CallId),
}

impl DriverBase {
    /// Starts a call to one recipient.
    pub(super) fn start_call(
        &mut self,
        to: ActorId,
        draft: EncodedMessage,
        policy: Policy,
        fx: &mut Effects,
    ) -> CallId {
        self.register_call(Recipients::One(to), draft, policy, fx)
    }

    /// Starts a quorum call.
    pub(super) fn start_quorum_call(
        &mut self,
        (peers, need): (&[ActorId], QuorumRequirement),
        draft: EncodedMessage,
        policy: Policy,
        fx: &mut Effects,
    ) -> CallId {
        let awaits_self = peers.contains(&self.me) || need.has_member(self.me);
        let mut peers: Vec<_> = peers.iter().copied().filter(|&p| p != self.me).collect();
        peers.sort_unstable();
        peers.dedup();
        let quorum = Quorum::new(need, peers.len() + usize::from(awaits_self));
        self.register_call(
            Recipients::Many(QuorumCall { peers, quorum, awaits_self }),
            draft,
            policy,
            fx,
        )
    }

    /// Whether a quorum call is still waiting for a response from this peer.
    pub(super) fn is_awaiting(&mut self, id: CallId, peer: ActorId) -> bool {
        let Some(Call { recipients: Recipients::Many(round), .. }) = self.calls.get_mut(&id) else {
            return false;
        };
        round.peers.contains(&peer) && !round.quorum.has_voted(peer)
    }

    /// Counts a peer's response to a quorum call.
    pub(super) fn record_vote(&mut self, id: CallId, peer: ActorId, is_yes: bool) {
        let Some(Call { recipients: Recipients::Many(round), .. }) = self.calls.get_mut(&id) else {
            return;
        };
        if is_yes {
            round.quorum.record_yes(peer);
        } else {
            round.quorum.record_no(peer);
        }
        self.finish_if_decided(id);
    }

    /// Handles a timer if it belongs to an open call, and returns whether it did.
    pub(super) fn handle_call_timer(&mut self, token: Token, fx: &mut Effects) -> bool {
        match self.call_timers.remove(&token) {
            Some(CallTimer::Attempt(call)) => self.handle_attempt_timeout(call, fx),
            Some(CallTimer::Retry(call)) => self.start_attempt(call, fx),
            Some(CallTimer::Hedge(call)) => self.send_request(call, fx),
            None => return false,
        }
        true
    }

    /// Removes a call and cancels its timers.
    pub(super) fn remove_call(&mut self, id: CallId) {
        let Some(call) = self.calls.remove(&id) else { return };
        self.quorums.remove(&id);
        for msg_id in &call.msg_ids {
            self.calls_by_msg_id.remove(msg_id);
        }
        for token in [call.timer, call.hedge].into_iter().flatten() {
            self.call_timers.remove(&token);
        }
    }

    fn finish_call(&mut self, id: CallId, result: QuorumResult) {
        self.remove_call(id);
        self.finished.push((id, result));
    }

    fn arm_call_timer(
        &mut self,
        after: Duration,
        due: CallTimer,
        name: Option<String>,
        fx: &mut Effects,
    ) -> Token {
        let token = self.request_timer(after, name, fx);
        self.call_timers.push(token, due);
        token
    }

    fn register_call(
        &mut self,
        recipients: Recipients,
        request: EncodedMessage,
        policy: Policy,
        fx: &mut Effects,
    ) -> CallId {
        self.call_id_counter += 1;
        let id = CallId(self.call_id_counter);
        let call = Call {
            request,
            policy,
            position: None,
            attempts: 0,
            msg_ids: Vec::new(),
            timer: None,
            hedge: None,
            recipients,
        };
        if matches!(call.recipients, Recipients::Many(_)) {
            self.quorums.insert(id);
        }
        self.calls.push(id, call);
        self.new_calls.push(id);
        self.start_attempt(id, fx);
        id
    }

    /// Starts the next attempt of a call, addressed to every recipient that has not replied yet.
    fn start_attempt(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        call.attempts = call.attempts.saturating_add(1);
        let (timeout, is_first) = (call.policy.timeout, call.attempts == 1);
        let hedge_after = call.policy.hedge_after.filter(|_| is_first);
        let label = fx.observing.then(|| format!("timeout of {}", call.request.name));
        self.send_request(id, fx);
        let timer = self.arm_call_timer(timeout, CallTimer::Attempt(id), label, fx);
        let hedge = hedge_after.map(|after| {
            self.arm_call_timer(after, CallTimer::Hedge(id), Some("hedge".into()), fx)
        });
        if let Some(call) = self.calls.get_mut(&id) {
            call.timer = Some(timer);
            call.hedge = hedge.or(call.hedge);
        }
    }

    /// Sends the request with fresh ids.
    fn send_request(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let condition = call.position.map(SendCondition::After);
        let to: Vec<ActorId> = match &call.recipients {
            Recipients::One(to) => [*to].into(),
            Recipients::Many(round) => {
                let silent = |peer: &&ActorId| !round.quorum.has_voted(**peer);
                round.peers.iter().filter(silent).copied().collect()
            }
        };
        let draft = core::mem::take(&mut call.request);
        let msg_ids = self.msg_id_counter..self.msg_id_counter + to.len() as u64;
        self.msg_id_counter = msg_ids.end;
        call.msg_ids.extend(msg_ids.clone());
        let too_many = call.msg_ids.len().saturating_sub(ATTEMPTS_REMEMBERED_MAX);
        let forgotten: Vec<u64> = call.msg_ids.drain(..too_many).collect();
        for (to, msg_id) in to.into_iter().zip(msg_ids) {
            self.calls_by_msg_id.insert(msg_id, id);
            let ids = (Some(msg_id), None);
            let mut copy = fx.take_buffer();
            copy_with_ids(&draft.body, draft.form, ids, &mut copy);
            self.emit_message((to, condition), ids, (draft.name.clone(), draft.form), copy, fx);
        }
        for msg_id in forgotten {
            self.calls_by_msg_id.remove(&msg_id);
        }
        if let Some(call) = self.calls.get_mut(&id) {
            call.request = draft;
        }
    }

    /// Handles the timeout of an attempt: retries after a backoff, or gives up.
    fn handle_attempt_timeout(&mut self, id: CallId, fx: &mut Effects) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let policy = call.policy;
        if call.attempts > policy.retries && policy.retries != Policy::FOREVER {
            self.finish_call(id, QuorumResult::TimedOut);
            return;
        }
        let doublings = (call.attempts - 1).min(32);
        let whole = policy.backoff_min.saturating_mul(1 << doublings).min(policy.backoff_max);
        if whole == Duration::ZERO {
            self.start_attempt(id, fx);
            return;
        }
        let half = whole.0 / 2;
        let pause = Duration(half + self.random().below(whole.0 - half + 1));
        let timer = self.arm_call_timer(pause, CallTimer::Retry(id), Some("retry".into()), fx);
        if let Some(call) = self.calls.get_mut(&id) {
            call.timer = Some(timer);
        }
    }

    /// Records which write position the calls made by the last handler wait for.
    pub(super) fn set_new_call_positions(&mut self) {
        let written = self.written;
        for id in core::mem::take(&mut self.new_calls) {
            if let Some(call) = self.calls.get_mut(&id) {
                call.position = Some(written);
            }
        }
        self.record_self_votes();
    }

    /// Adds this node's vote to every quorum call whose step is now durable.
    pub(super) fn record_self_votes(&mut self) {
        let (me, durable) = (self.me, self.durable);
        let mut changed = Vec::new();
        for &id in &self.quorums {
            let Some(call) = self.calls.get_mut(&id) else { continue };
            let is_durable = call.position.is_some_and(|position| position <= durable);
            let Recipients::Many(round) = &mut call.recipients else { continue };
            if is_durable {
                if core::mem::take(&mut round.awaits_self) {
                    round.quorum.record_yes(me);
                }
                changed.push(id);
            }
        }
        for id in changed {
            self.finish_if_decided(id);
        }
    }

    /// Ends a quorum call if its outcome is decided.
    fn finish_if_decided(&mut self, id: CallId) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let Recipients::Many(round) = &call.recipients else { return };
        if round.quorum.is_reached() {
            self.finish_call(id, QuorumResult::Reached);
        } else if round.quorum.is_impossible() {
            self.finish_call(id, QuorumResult::Impossible);
        }
    }
}
