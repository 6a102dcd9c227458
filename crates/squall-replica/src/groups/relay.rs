//! Relays requests for groups that this member does not host.
//!
//! A request is sent to each of the group's replicas in turn until one responds. Sessions detect
//! duplicates, so it takes effect only once. Pipelined requests must stay in order (`lanes.rs`), so
//! they are retried only together, and only on a network that preserves their order.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use squall_collections::SortedSet;
use squall_node::{ActorId, Ctx, Duration, Form, Instant, Refusal, Sender, Wire, code};

use super::{EncodedMessage, Groups, Message, ShardedService, decode_response};
use crate::message::Message as Word;
use crate::node::name_of_client;
use crate::record::{ForwardedRequest, RequestId};
use crate::service::StateOperation;
use crate::state::Owner;

/// How long to wait for a response before trying the next replica. If no replica is reachable by
/// then, the request fails.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A relayed request that is waiting for a response.
#[derive(Clone, Debug)]
pub(super) struct RelayedRequest {
    from: Sender,
    group: u16,
    message: EncodedMessage,
    is_write: bool,
    started_at: Instant,
    /// The target and time of the last attempt, and the number of attempts.
    to: Option<ActorId>,
    sent_at: Instant,
    attempts: usize,
}

impl<S: ShardedService> Groups<S> {
    /// Returns a `MOVED` redirection for `slot`, or `None` if its leader's address is unknown.
    pub(super) fn moved_redirection(&self, slot: u16) -> Option<String> {
        let leader = self.leader(self.layout.group(slot))?;
        let address = &self.peers.get(&leader)?.address;
        (!address.is_empty()).then(|| format!("MOVED {slot} {address}"))
    }

    /// Wraps a request with the identity of the client that sent it.
    pub(super) fn to_forwarded_request(
        ctx: &Ctx<'_, Self>,
        from: Sender,
        request: S::Message,
    ) -> ForwardedRequest<S::Message> {
        let client = name_of_client(ctx, from.actor);
        let id = RequestId { owner: Owner { client, first: 0 }, number: from.msg_id };
        ForwardedRequest { id, origin: None, is_async: false, request }
    }

    /// Relays a request to the replicas of its group.
    pub(super) fn relay(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        group: u16,
        request: ForwardedRequest<S::Message>,
    ) {
        let changes = !matches!(S::ask(&request.request), Ok(StateOperation::Read(_)));
        self.relay_message(ctx, from, group, (&Word::Proxy(request), changes));
    }

    /// Relays an arbitrary message to the replicas of a group.
    pub(super) fn relay_message(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        group: u16,
        (message, is_write): (&Word<S::Message>, bool),
    ) {
        self.last_request_id += 1;
        let mut body = Vec::new();
        message.encode(&mut body);
        let (msg_id, in_reply_to, form) = (Some(self.last_request_id), None, Form::Binary);
        let message = EncodedMessage { msg_id, in_reply_to, name: message.name(), form, body };
        let (started_at, sent_at) = (ctx.now(), ctx.now());
        let mut new = RelayedRequest {
            from,
            group,
            message,
            is_write,
            started_at,
            to: None,
            sent_at,
            attempts: 0,
        };
        // This member's own requests are independent of each other.
        if from.actor != self.me {
            self.lanes.begin_request((from.actor, group), is_write);
        }
        self.send_to_next_target(ctx, &mut new);
        self.relayed.insert(self.last_request_id, new);
    }

    /// Returns the reachable replicas of a group on other members, leader first.
    pub(super) fn relay_targets(&self, group: u16, now: Instant) -> Vec<ActorId> {
        let is_reachable = |member: &ActorId| *member != self.me && self.can_reach(*member, now);
        let leader = self.leader(group);
        let others = self.placement.members(group).into_iter().flat_map(|it| &it.voters);
        let others = others.copied().filter(|member| leader != Some(*member));
        leader.into_iter().chain(others).filter(is_reachable).collect()
    }

    /// Sends a request to the next target.
    fn send_to_next_target(&mut self, ctx: &mut Ctx<'_, Self>, it: &mut RelayedRequest) {
        let places = self.relay_targets(it.group, ctx.now());
        let target = places.get(it.attempts % places.len().max(1)).copied();
        self.send_to_target(ctx, it, target);
    }

    fn send_to_target(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        it: &mut RelayedRequest,
        target: Option<ActorId>,
    ) {
        it.sent_at = ctx.now();
        it.to = target;
        self.lanes.record_target((it.from.actor, it.group), it.to);
        if let Some(to) = it.to {
            it.attempts += 1;
            ctx.send_early(to, &Message::Within { group: it.group, word: it.message.clone() });
        }
    }

    /// Retries unanswered requests, and fails those that have timed out. `gone` is a member whose
    /// connection was just lost.
    pub(super) fn retry_relayed_requests(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        gone: Option<ActorId>,
    ) {
        if self.relayed.is_empty() {
            return;
        }
        let (now, mut over, mut renumbered) = (ctx.now(), Vec::new(), Vec::new());
        let mut relayed = core::mem::take(&mut self.relayed);
        // A pipeline's oldest request comes first, and takes the later ones with it.
        let mut moved = SortedSet::new();
        for (number, it) in &mut relayed {
            let lane = (it.from.actor, it.group);
            let is_in_vain = it.to.is_none() && now.since(it.started_at) >= RETRY_INTERVAL;
            let is_lost = gone.is_some() && it.to == gone;
            let is_due = is_lost || now.since(it.sent_at) >= RETRY_INTERVAL;
            if is_in_vain || now.since(it.started_at) >= self.options.patience {
                over.push(*number);
            } else if is_due && !self.lanes.forbids_retry(lane) {
                ctx.reached("groups: a request is retried at another member");
                self.send_to_next_target(ctx, it);
                if self.options.is_once && it.is_write && it.attempts > 1 {
                    self.lanes.record_duplicate(lane);
                }
            } else if is_lost
                || moved.contains(&lane)
                || is_due && it.to != self.relay_targets(it.group, now).first().copied()
            {
                let other =
                    self.relay_targets(it.group, now).into_iter().find(|to| Some(*to) != it.to);
                let is_overtaken = it.is_write && self.lanes.is_overtaken(lane, *number);
                if self.options.is_once && other.is_some() && !is_overtaken {
                    moved.insert(lane);
                    // The former target's responses could contradict those of the new one.
                    self.last_request_id += 1;
                    it.message.msg_id = Some(self.last_request_id);
                    renumbered.push((*number, self.last_request_id));
                    self.send_to_target(ctx, it, other);
                } else {
                    over.push(*number);
                }
            }
        }
        for (old, new) in renumbered {
            let request = relayed.remove(&old).expect("the loop removes no request");
            relayed.insert(new, request);
        }

        for it in over.into_iter().filter_map(|number| relayed.remove(&number)) {
            self.lanes.end_request((it.from.actor, it.group));
            let text = "the replicas of this key did not respond";
            // A write's outcome is unknown, unless it was never sent.
            let is_lost = it.is_write && it.attempts > 0;
            let code = if is_lost { code::TIMEOUT } else { code::TEMPORARILY_UNAVAILABLE };
            self.respond(ctx, it.from, Err(Refusal { code, text: text.into() }));
        }
        self.relayed = relayed;
    }

    /// Handles another member's response to a relayed request.
    pub(super) fn handle_relay_response(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        message: &EncodedMessage,
    ) {
        let Some(number) = message.in_reply_to else { return };
        let Some(it) = self.relayed.remove(&number) else { return };
        let lane = (it.from.actor, it.group);
        if !it.is_write {
            self.lanes.record_answered_read(lane, number);
        }
        self.lanes.end_request(lane);

        let answer = decode_response::<S::Message>(&message.name, message.form, &message.body);
        // A refusal is not definite if a duplicate may have been applied, whether from a retry or
        // from the network.
        let is_only_copy = it.attempts < 2 && self.options.is_once;
        let is_sure = |refusal: &Refusal| {
            !it.is_write || is_only_copy || refusal.is_state_error() || !refusal.is_definite()
        };
        let answer = answer.map_err(|refusal| match is_sure(&refusal) {
            true => refusal,
            false => Refusal { code: code::TIMEOUT, ..refusal },
        });
        self.respond(ctx, it.from, answer);
    }
}
