//! The part of a driver that does not depend on the node's types: identity, write positions, held
//! outputs and outgoing messages. It is compiled once for all nodes.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::Cell;

use squall_collections::{SortedMap, SortedSet};

use super::calls::{Call, CallId, CallTimer};
use super::monotonic_map::MonotonicMap;
use super::{Identity, IncomingMessage, Moment, Rules, Token};
use crate::ctx::message_name;
use crate::effect::SPARE_BYTES_MAX;
use crate::{
    ActorId, Bytes, Cluster, Duration, Effect, Effects, EventNo, Form, Instant, Lineage, Outgoing,
    Position, QuorumResult, Random, Refusal, Roster, Sender, Wire, WireError, code, draw_key,
    hash_text, mix, random_word, splice_ids, write_error_body,
};

/// The release condition of a message that does not wait for all writes up to the end of its step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendCondition {
    /// Send immediately.
    Now,
    /// Send once the writes up to this position are durable.
    After(Position),
}

/// A message that is waiting for a sync.
#[derive(Clone)]
pub(crate) struct HeldMessage {
    position: Position,
    since: Instant,
    message: Outgoing,
}

const DOMAIN_STEP: u64 = 0x6e6f_6465_5f73_7465;
const DOMAIN_BUGGIFY: u64 = 0x6275_6767_6966_7931;
const TAG_TIMER: u64 = 0x7469_6d65_7200_0000;
const TAG_SYNC: u64 = 0x7379_6e63_0000_0000;

/// Invariants:
/// - `durable <= written`; `syncing` lies between them.
/// - A held message has a position above `durable`.
/// - Every id in `calls_by_msg_id` belongs to a call in `calls`.
#[derive(Clone)]
pub(crate) struct DriverBase {
    pub(crate) me: ActorId,
    pub(crate) roster: Arc<Roster>,
    pub(crate) members: Arc<[ActorId]>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) incarnation: u32,
    pub(crate) rules: Rules,

    pub(crate) moment: Moment,
    draws: Cell<u64>,
    timers_armed: u64,
    buggified: SortedMap<&'static str, u64>,
    name_hash_cache: NameHashCache,
    /// The reason for halting, if the node halts at the end of this step.
    pub(crate) halt_reason: Option<String>,
    /// The goals that have already been declared to the runtime.
    pub(crate) goals: SortedSet<&'static str>,
    pub(super) derives_lineage: bool,
    send_counts: Vec<(ActorId, u64, u64)>,
    /// The index of the first effect of this step that may have to wait for a sync.
    first_effect: usize,
    /// The indices and gates of the messages that do not wait for all writes.
    conditional: Vec<(usize, SendCondition)>,

    pub(crate) written: Position,
    pub(crate) durable: Position,
    syncing: Option<Position>,
    wants_durable_notice: bool,
    notify_at: Vec<Position>,
    pub(super) held: Vec<HeldMessage>,

    pub(super) last_token: u64,
    pub(super) call_timers: MonotonicMap<Token, CallTimer>,

    pub(super) msg_id_counter: u64,
    pub(super) call_id_counter: u64,
    pub(super) calls: MonotonicMap<CallId, Call>,
    /// The open quorum calls.
    pub(super) quorums: SortedSet<CallId>,
    pub(super) calls_by_msg_id: SortedMap<u64, CallId>,
    pub(super) new_calls: Vec<CallId>,

    /// Calls that have ended, in order, and that the node has not been given yet.
    pub(super) finished: Vec<(CallId, QuorumResult)>,
    scratch: Vec<u8>,
    /// Whether the previous message was too large for a recycled buffer.
    was_last_message_large: bool,
}

/// The source of a step's random number generators. Each request from the node gets a new one.
#[derive(Clone, Copy, Default)]
pub(crate) struct RngState {
    pub(crate) lineage: u64,
    pub(crate) actor: u64,
    pub(crate) next: u64,
}

impl RngState {
    pub(crate) const fn into_random(self) -> Random {
        Random::new(draw_key(self.lineage, DOMAIN_STEP, self.actor, self.next))
    }
}

/// A cache of the hash of the last static name, since a node sends the same few names repeatedly.
#[derive(Clone, Copy, Default)]
struct NameHashCache {
    ptr_and_len: (usize, usize),
    hash: u64,
}

impl NameHashCache {
    #[allow(clippy::ptr_arg, reason = "only a static string is identified by its address")]
    #[inline(always)]
    fn hash(&mut self, name: &Cow<'static, str>) -> u64 {
        let Cow::Borrowed(fixed) = name else { return hash_text(name) };
        let ptr_and_len = (fixed.as_ptr() as usize, fixed.len());
        if self.ptr_and_len != ptr_and_len {
            *self = Self { ptr_and_len, hash: hash_text(fixed) };
        }
        self.hash
    }
}

/// An encoded message that has no recipient yet.
#[derive(Clone, Default)]
pub(super) struct EncodedMessage {
    pub(super) name: Cow<'static, str>,
    pub(super) form: Form,
    /// The body, without message ids.
    pub(super) body: Vec<u8>,
}

impl DriverBase {
    // Inlining would copy it into every launcher.
    #[inline(never)]
    pub(super) fn new(identity: Identity, rules: Rules) -> Self {
        let Identity { me, roster, members, incarnation } = identity;
        let moment =
            Moment { now: Instant::ZERO, wall: 0, event: EventNo(0), lineage: Lineage::default() };
        Self {
            me,
            roster,
            members,
            cluster: Arc::default(),
            incarnation,
            rules,
            moment,
            draws: Cell::new(0),
            timers_armed: 0,
            buggified: SortedMap::new(),
            name_hash_cache: NameHashCache::default(),
            halt_reason: None,
            goals: SortedSet::new(),
            derives_lineage: true,
            send_counts: Vec::new(),
            first_effect: 0,
            conditional: Vec::new(),
            written: Position(0),
            durable: Position(0),
            syncing: None,
            wants_durable_notice: false,
            notify_at: Vec::new(),
            held: Vec::new(),
            last_token: 0,
            call_timers: MonotonicMap::new(),
            // Incarnations use disjoint ids, so that a reply to an earlier one cannot match a call.
            msg_id_counter: (u64::from(incarnation) << 32).max(1),
            call_id_counter: 0,
            calls: MonotonicMap::new(),
            quorums: SortedSet::new(),
            calls_by_msg_id: SortedMap::new(),
            new_calls: Vec::new(),
            finished: Vec::new(),
            scratch: Vec::new(),
            was_last_message_large: false,
        }
    }

    pub(super) fn reconfigure(&mut self, names: &[&str], cluster: Cluster) {
        let ids = || (0..).map(ActorId).zip(names);
        for (id, name) in ids().skip(self.members.len()) {
            Arc::make_mut(&mut self.roster).rename(id, name);
        }
        (self.members, self.cluster) = (ids().map(|(id, _)| id).collect(), Arc::new(cluster));
    }

    /// Begins a step whose first effect will have index `first`.
    #[inline]
    pub(super) fn begin_step(&mut self, at: Moment, first: usize) {
        assert!(
            self.conditional.is_empty(),
            "the previous step left messages neither sent nor held"
        );
        (self.moment, self.first_effect) = (at, first);
        self.draws.set(0);
        self.timers_armed = 0;
        self.send_counts.clear();
    }

    #[inline]
    pub(crate) fn random(&self) -> Random {
        let draws = self.rng_state();
        self.set_rng_state(RngState { next: draws.next + 1, ..draws });
        draws.into_random()
    }

    pub(crate) fn rng_state(&self) -> RngState {
        let actor = u64::from(self.me.0);
        RngState { lineage: self.moment.lineage.0, actor, next: self.draws.get() }
    }

    pub(crate) fn set_rng_state(&self, draws: RngState) {
        self.draws.set(draws.next);
    }

    pub(crate) fn buggify(&mut self, name: &'static str) -> bool {
        let Some(seed) = self.rules.buggify else { return false };
        // Counts restart in each incarnation, so include it in the key to get different draws.
        let incarnation = u64::from(self.incarnation) << 32 | u64::from(self.me.0);
        let site = draw_key(seed, DOMAIN_BUGGIFY, hash_text(name), incarnation);
        let count = self.buggified.entry(name).or_insert(0);
        *count += 1;
        let enabled = draw_key(seed, DOMAIN_BUGGIFY, hash_text(name), u64::MAX) >> 62 == 0;
        enabled && random_word(site, *count, 0) >> 62 == 0
    }

    // ---- disk positions and the release rule ----

    /// Counts any unsynced writes of the previous incarnation as the first write of this one.
    pub(super) fn inherit_unsynced_writes(&mut self, is_dirty: bool) {
        if is_dirty {
            self.written = Position(1);
        }
    }

    pub(crate) fn notify_when_durable(&mut self) {
        self.wants_durable_notice = true;
    }

    /// Ends a step: messages that must wait for a sync are held, and the rest stay in `fx`.
    #[inline(always)]
    pub(super) fn end_step(&mut self, fx: &mut Effects) {
        if self.written > self.durable {
            self.hold_messages_until_durable(fx);
        }
        self.conditional.clear();
        self.wants_durable_notice = false;
    }

    fn hold_messages_until_durable(&mut self, fx: &mut Effects) {
        if self.wants_durable_notice {
            self.notify_at.push(self.written);
        }
        if self.rules.release_before_sync {
            return;
        }
        let (written, durable, since) = (self.written, self.durable, self.moment.now);
        let first = self.first_effect.min(fx.list.len());
        let mut gates = self.conditional.drain(..).peekable();
        let (mut place, position) = (first, Cell::new(Position(0)));
        let waits = |effect: &mut Effect| {
            let condition = gates.next_if(|&(conditional, _)| conditional == place);
            place += 1;
            position.set(match condition {
                None => written,
                Some((_, SendCondition::Now)) => Position(0),
                Some((_, SendCondition::After(position))) => position.min(written),
            });
            matches!(effect, Effect::Send(_)) && position.get() > durable
        };
        for effect in fx.list.extract_if(first.., waits) {
            let Effect::Send(message) = effect else { continue };
            self.held.push(HeldMessage { position: position.get(), since, message });
        }
    }

    /// Discards all messages that have not been sent yet.
    fn discard_unsent(&mut self) {
        self.held.clear();
        self.conditional.clear();
    }

    /// Halts the node, discarding both held messages and the messages of this step.
    #[cold]
    pub(super) fn halt_if_requested(&mut self, before: usize, fx: &mut Effects) {
        let Some(reason) = self.halt_reason.take() else { return };
        self.discard_unsent();
        let effects = fx.list.split_off(before);
        fx.list.extend(effects.into_iter().filter(|effect| !matches!(effect, Effect::Send(_))));
        fx.list.push(Effect::Halt { reason });
    }

    /// Handles an undecodable message. If the sender expects a reply, it gets a definite error.
    pub(super) fn handle_undecodable(
        &mut self,
        arrival: &IncomingMessage<'_>,
        error: WireError,
        fx: &mut Effects,
    ) {
        // Two actors that answer each other's errors would never stop.
        if arrival.name == "error" && matches!(error, WireError::UnknownName) {
            return;
        }
        if arrival.msg_id.is_some() {
            let code = match error {
                WireError::UnknownName => code::NOT_SUPPORTED,
                WireError::Malformed(_) => code::MALFORMED_REQUEST,
            };
            let text = alloc::format!("{}: {error}", arrival.name);
            let from = Sender { actor: arrival.from, msg_id: arrival.msg_id };
            self.refuse(from, &Refusal { code, text }, None, fx);
        }
        let name = arrival.name.into();
        fx.list.push(Effect::Undecodable { from: arrival.from, name, error });
    }

    #[inline]
    pub(super) fn flush(&mut self, fx: &mut Effects) {
        if self.written > self.durable && self.syncing.is_none() {
            self.syncing = Some(self.written);
            fx.list.push(self.sync_effect(self.written));
        }
    }

    fn sync_effect(&self, upto: Position) -> Effect {
        Effect::Sync { upto, lineage: self.moment.lineage.child(TAG_SYNC ^ u64::from(self.me.0)) }
    }

    /// Handles a completed sync: releases the messages that were waiting for it, in their original
    /// order.
    /// Returns whether the node asked to be notified.
    pub(super) fn handle_synced(&mut self, upto: Position, fx: &mut Effects) -> bool {
        assert!(upto <= self.written, "a sync cannot cover future writes");
        self.syncing = None;
        self.durable = self.durable.max(upto);
        let durable = self.durable;
        for held in self.held.extract_if(.., |held| held.position <= durable) {
            let mut message = held.message;
            message.held_from = Some(held.since);
            fx.list.push(Effect::Send(message));
        }
        self.first_effect = fx.list.len();
        let waiting = self.notify_at.len();
        self.notify_at.retain(|&position| position > self.durable);
        self.record_self_votes();
        self.notify_at.len() < waiting
    }

    // ---- sending messages ----

    pub(crate) fn send_message(
        &mut self,
        to: ActorId,
        in_reply_to: Option<u64>,
        message: &impl Wire,
        condition: Option<SendCondition>,
        fx: &mut Effects,
    ) {
        let (ids, form) = ((None, in_reply_to), message.form());
        let mut body = fx.take_buffer();
        // Encode into the scratch buffer and copy if ids must be spliced in, or if a small buffer
        // would otherwise have to grow repeatedly.
        let has_ids = form == Form::Json && in_reply_to.is_some();
        if has_ids || self.was_last_message_large || body.capacity() == 0 {
            self.scratch.clear();
            message.encode(&mut self.scratch);
            copy_with_ids(&self.scratch, form, ids, &mut body);
        } else {
            message.encode(&mut body);
        }
        self.was_last_message_large = body.len() > SPARE_BYTES_MAX;
        self.emit_message((to, condition), ids, (message_name(message), form), body, fx);
    }

    pub(crate) fn refuse(
        &mut self,
        to: Sender,
        refusal: &Refusal,
        condition: Option<SendCondition>,
        fx: &mut Effects,
    ) {
        self.scratch.clear();
        write_error_body(refusal, &mut self.scratch);
        let (ids, form) = ((None, to.msg_id), Form::Json);
        let mut body = fx.take_buffer();
        copy_with_ids(&self.scratch, form, ids, &mut body);
        self.emit_message((to.actor, condition), ids, ("error".into(), form), body, fx);
    }

    /// Adds a message to the effects. A JSON body must already contain the ids.
    #[inline(always)]
    pub(super) fn emit_message(
        &mut self,
        (to, condition): (ActorId, Option<SendCondition>),
        (msg_id, in_reply_to): (Option<u64>, Option<u64>),
        (name, form): (Cow<'static, str>, Form),
        body: Vec<u8>,
        fx: &mut Effects,
    ) {
        if let Some(condition) = condition {
            self.conditional.push((fx.list.len(), condition));
        }
        let lineage = self.derive_lineage(to, &name);
        let message = fx.add_message();
        message.to = to;
        (message.msg_id, message.in_reply_to) = (msg_id, in_reply_to);
        (message.name, message.form) = (name, form);
        message.body = Bytes::from(body);
        (message.cause, message.lineage) = (self.moment.event, lineage);
    }

    /// Sends an inner node's message immediately and unchanged.
    pub(super) fn forward_inner_message(&mut self, mut message: Outgoing, fx: &mut Effects) {
        self.conditional.push((fx.list.len(), SendCondition::Now));

        message.cause = self.moment.event;
        message.lineage = self.derive_lineage(message.to, &message.name);
        fx.list.push(Effect::Send(message));
    }

    /// Derives a message's lineage from the step's lineage, the recipient, the hash of the message
    /// name, and the number of earlier messages in this step with the same name and recipient.
    #[inline(always)]
    #[allow(clippy::ptr_arg, reason = "only a static string is identified by its address")]
    fn derive_lineage(&mut self, to: ActorId, name: &Cow<'static, str>) -> Lineage {
        if !self.derives_lineage {
            return self.moment.lineage;
        }
        let name = self.name_hash_cache.hash(name);
        let ordinal = match self.send_counts.iter_mut().find(|(a, n, _)| (*a, *n) == (to, name)) {
            Some((_, _, count)) => {
                *count += 1;
                *count
            }
            None => {
                self.send_counts.push((to, name, 0));
                0
            }
        };
        self.moment.lineage.child(mix(name ^ mix(u64::from(to.0))).wrapping_add(ordinal))
    }

    #[inline]
    fn next_token(&mut self) -> (Token, Lineage) {
        self.last_token += 1;
        self.timers_armed += 1;
        let tag = TAG_TIMER ^ mix(u64::from(self.me.0)).wrapping_add(self.timers_armed);
        (Token(self.last_token), self.moment.lineage.child(tag))
    }

    /// Asks the runtime for a timer, and returns its token.
    #[inline]
    pub(super) fn request_timer(
        &mut self,
        after: Duration,
        mut name: Option<String>,
        fx: &mut Effects,
    ) -> Token {
        let (token, lineage) = self.next_token();
        fx.add(|| Effect::Arm { token, after, lineage, name: name.take() });
        token
    }
}

/// Copies a body into an empty buffer. A JSON body gets the ids as its first keys.
pub(super) fn copy_with_ids(
    body: &[u8],
    form: Form,
    ids: (Option<u64>, Option<u64>),
    out: &mut Vec<u8>,
) {
    /// Maximum size in bytes of both ids and their keys.
    const IDS_BYTES_MAX: usize = 66;
    match form {
        Form::Json if ids != (None, None) => {
            out.reserve_exact(body.len() + IDS_BYTES_MAX);
            splice_ids(body, ids.0, ids.1, out);
        }
        Form::Json | Form::Binary => out.extend_from_slice(body),
    }
}
