//! The part of a driver that holds the node's own types: timer values, the continuations of open
//! calls, and inputs that are ready for the handler.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};

use squall_collections::SortedMap;

use super::base::{DriverBase, EncodedMessage};
use super::calls::CallId;
use super::monotonic_map::MonotonicMap;
use super::{Identity, IncomingMessage, Rules, Token};
use crate::ctx::QuorumRequest;
use crate::{
    ActorId, CallError, Duration, Effect, Effects, Input, Node, Policy, Position, QuorumOutcome,
    Refusal, Wire, WireError, code, scan_error,
};

/// The node's context for a call, and the responses so far if the call has several targets.
type OpenCall<N> = (<N as Node>::Pending, Option<Responses<<N as Node>::Message>>);

/// Number of expired timers that may remain in the table before it is pruned.
const EXPIRED_MAX: usize = 16;

/// Invariants:
/// - A timer in `timers` whose token is not in `due` has expired.
/// - `pending` has a row for each open call of `base`.
pub(crate) struct DriverCore<N: Node> {
    pub(crate) base: DriverBase,
    timers: SortedMap<N::Timer, Token>,
    pub(super) due: MonotonicMap<Token, N::Timer>,
    pending: MonotonicMap<CallId, OpenCall<N>>,
    pub(super) ready: VecDeque<Input<N>>,
}

/// The responses to a quorum call so far.
#[derive(Clone)]
struct Responses<M> {
    filter: Option<fn(&M) -> bool>,
    replies: Vec<(ActorId, M)>,
    refusals: Vec<(ActorId, Refusal)>,
}

impl<N: Node> DriverCore<N> {
    pub(super) fn new(identity: Identity, rules: Rules) -> Self {
        let (base, timers, ready) =
            (DriverBase::new(identity, rules), SortedMap::new(), VecDeque::new());
        Self { base, timers, due: MonotonicMap::new(), pending: MonotonicMap::new(), ready }
    }

    pub(crate) fn arm_timer(&mut self, after: Duration, timer: N::Timer, fx: &mut Effects) {
        let name = if fx.observing { Some(format!("{timer:?}")) } else { None };
        let token = self.base.request_timer(after, name, fx);
        self.due.push(token, timer);
        if let Some(replaced) = self.timers.insert(timer, token) {
            self.due.remove(&replaced);
        } else if self.timers.len() > 2 * self.due.slot_count() + EXPIRED_MAX {
            self.timers.retain(|_, token| self.due.get_mut(token).is_some());
        }
    }

    pub(crate) fn disarm_timer(&mut self, timer: N::Timer) {
        if let Some(token) = self.timers.remove(&timer) {
            self.due.remove(&token);
        }
    }

    pub(crate) fn call(
        &mut self,
        to: ActorId,
        message: &N::Message,
        policy: Policy,
        pending: N::Pending,
        fx: &mut Effects,
    ) {
        let id = self.base.start_call(to, encode_message(message), policy, fx);
        self.pending.push(id, (pending, None));
    }

    pub(crate) fn call_quorum(
        &mut self,
        request: QuorumRequest<'_, N>,
        message: &N::Message,
        pending: N::Pending,
        fx: &mut Effects,
    ) {
        let id = self.base.start_quorum_call(
            (request.peers, request.need),
            encode_message(message),
            request.policy,
            fx,
        );
        let responses =
            Responses { filter: request.counts, replies: Vec::new(), refusals: Vec::new() };
        self.pending.push(id, (pending, Some(responses)));
    }

    /// Handles the response to a call.
    #[inline(never)]
    pub(super) fn handle_response(
        &mut self,
        msg_id: u64,
        arrival: &IncomingMessage<'_>,
        fx: &mut Effects,
    ) {
        let from = arrival.from;
        let late = Effect::Late { from, in_reply_to: msg_id };
        let Some(&id) = self.base.calls_by_msg_id.get(&msg_id) else { return fx.list.push(late) };
        let Some((_, responses)) = self.pending.get_mut(&id) else { return };
        let response = if arrival.name == "error" {
            Err(CallError::Refused(scan_error(arrival.body)))
        } else {
            N::Message::decode(arrival.name, arrival.form, arrival.body)
                .map_err(|error| report_malformed(arrival, error, fx))
        };
        match responses {
            Some(_) if !self.base.is_awaiting(id, from) => fx.list.push(late),
            Some(responses) => {
                self.base.record_vote(id, from, responses.add(from, response));
                self.collect_finished_calls();
            }
            None => {
                self.base.remove_call(id);
                let Some((pending, _)) = self.pending.remove(&id) else { return };
                let outcome = response.map(|message| (from, message));
                self.ready.push_back(Input::Reply { pending, outcome });
            }
        }
    }

    /// Handles a completed sync.
    pub(super) fn handle_synced(&mut self, upto: Position, fx: &mut Effects) {
        if self.base.handle_synced(upto, fx) {
            self.ready.push_back(Input::Synced(self.base.durable));
        }
        self.collect_finished_calls();
    }

    /// Runs after each handler, to settle the calls that it made.
    #[inline(always)]
    pub(crate) fn process_new_calls(&mut self) {
        if !self.base.new_calls.is_empty() {
            self.base.set_new_call_positions();
            self.collect_finished_calls();
        }
    }

    /// Turns the calls that have timed out or reached a decision into inputs.
    #[inline(never)]
    pub(super) fn collect_finished_calls(&mut self) {
        for (id, result) in self.base.finished.drain(..) {
            self.ready.push_back(match self.pending.remove(&id) {
                Some((pending, Some(Responses { replies, refusals, .. }))) => Input::Quorum {
                    pending,
                    outcome: QuorumOutcome { result, answers: replies, refusals },
                },
                Some((pending, None)) => Input::Reply { pending, outcome: Err(CallError::Timeout) },
                None => continue,
            });
        }
    }
}

impl<M> Responses<M> {
    /// Records a peer's first response, and returns whether it counts toward the quorum.
    fn add(&mut self, from: ActorId, response: Result<M, CallError>) -> bool {
        let refusal = match response {
            Ok(message) if self.filter.is_none_or(|counts| counts(&message)) => {
                self.replies.push((from, message));
                return true;
            }
            Ok(_) => Refusal { code: code::ABORT, text: "the answer does not count".into() },
            Err(CallError::Refused(refusal)) => refusal,
            Err(CallError::Malformed(text)) => Refusal { code: code::CRASH, text },
            Err(CallError::Timeout) => return false,
        };
        self.refusals.push((from, refusal));
        false
    }
}

fn encode_message(message: &impl Wire) -> EncodedMessage {
    let mut body = Vec::new();
    message.encode(&mut body);
    EncodedMessage { name: message.name(), form: message.form(), body }
}

/// Reports a response that cannot be decoded.
fn report_malformed(
    arrival: &IncomingMessage<'_>,
    error: WireError,
    fx: &mut Effects,
) -> CallError {
    let text = format!("{}: {error}", arrival.name);
    fx.list.push(Effect::Undecodable { from: arrival.from, name: arrival.name.into(), error });
    CallError::Malformed(text)
}

impl<N: Node> Deref for DriverCore<N> {
    type Target = DriverBase;

    fn deref(&self) -> &DriverBase {
        &self.base
    }
}

impl<N: Node> DerefMut for DriverCore<N> {
    fn deref_mut(&mut self) -> &mut DriverBase {
        &mut self.base
    }
}

impl<N: Node> Clone for DriverCore<N>
where
    N::Message: Clone,
{
    fn clone(&self) -> Self {
        let (base, timers, due) = (self.base.clone(), self.timers.clone(), self.due.clone());
        Self { base, timers, due, pending: self.pending.clone(), ready: self.ready.clone() }
    }
}
