//! Linearizable reads. The leader provides a read index, and any member that has applied that entry
//! can respond.

use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{Ctx, Duration, Instant, Position, Refusal, Sender, code, hash_text};
use squall_raft::Index;

use super::forwarding::{NO_LEADER, PendingRequest, retryable_refusal};
use super::{Group, Replicated};
use crate::message::Message;
use crate::record::ForwardedRequest;
use crate::service::{Service, StateOperation};
use crate::state::State;

/// Maximum size of the answers produced for one client in one step. Its further reads are refused,
/// so that a short pipeline of large reads cannot exhaust the member's memory.
const RESPONSE_BYTES_MAX: usize = 128 << 20;
const TOO_MANY_REPLIES: &str = "too many large replies are pending: try again";
const OVERTAKEN_BY_WRITE: &str = "a later write on this connection was applied first: try again";

/// A read in progress.
pub(super) struct PendingRead<S: Service> {
    /// The client, or the member that forwarded the read.
    pub(super) from: Sender,
    pub(super) is_forwarded: bool,
    /// The hash of the client's name, and the client's ID for the request.
    pub(super) client_hash: u64,
    pub(super) request_id: u64,
    pub(super) forward: ForwardedRequest<S::Message>,
    /// The query, or `None` if only a read index is requested.
    pub(super) query: Option<<S::State as State>::Query>,
    /// The same client's last command, which the read must also see.
    pub(super) min_index: Index,
    pub(super) received_at: Instant,
}

impl<S: Service> Group<S> {
    /// Serves a read if this is the only member and no request is in progress, so that it needs no
    /// ordering. Returns `false` otherwise.
    pub(super) fn try_read_at_once(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        from: Sender,
        request: &S::Message,
    ) -> bool {
        let is_idle = self.batch.is_empty()
            && self.writes.is_empty()
            && self.awaiting_leader.is_empty()
            && self.evaluator.is_idle()
            && self.raft.single_node_read_index().is_some_and(|index| index <= self.applied)
            && self.raft.status().last.index == self.applied;
        if !is_idle
            || S::State::KNOWS_OWNERS
            || self.restored.is_some()
            || self.is_tick_due(ctx.now())
            || self.is_low_on_space()
        {
            return false;
        }
        let answer = S::read_in_place(&self.state.state, request);
        answer.map(|answer| self.reply(ctx, from, answer)).is_some()
    }

    /// Accepts a read, which must see the same client's last command.
    pub(super) fn begin_read(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: PendingRequest<S>,
        query: Option<<S::State as State>::Query>,
        timeout: Option<Duration>,
    ) {
        // A tick cannot be logged during an evaluation, so the read must wait for its end.
        if self.evaluator.is_running() && self.is_tick_due(ctx.now()) {
            return self.queue_read_for_evaluation(ctx, pending, timeout);
        }

        let PendingRequest { from, forward, received_at, .. } = pending;
        let client_hash = hash_text(&forward.id.owner.client);
        if self.batch.has_command_from(client_hash) {
            self.propose_batch(ctx);
        }
        let min_index = self.last_write_by_client.get(&client_hash).copied().unwrap_or(Index::ZERO);
        let (is_forwarded, request_id) = (timeout.is_none(), forward.id.number.unwrap_or(0));
        // A group of one member needs no confirmation, and so no record of the read.
        if let (Some(index), Some(query), false) =
            (self.raft.single_node_read_index(), &query, is_forwarded)
            && index.max(min_index).max(self.tick_for_read(ctx)) <= self.applied
            && self.state.last_request_id_by_hash(client_hash) <= request_id
            && !self.is_low_on_space()
        {
            let answer = self.state.state.query_now(query);
            return self.reply(ctx, from, answer);
        }
        let reading = PendingRead {
            from,
            is_forwarded,
            client_hash,
            request_id,
            forward,
            query,
            min_index,
            received_at,
        };
        self.request_read_index(ctx, reading, timeout);
    }

    /// Serves a read from the local state without contacting other members. The result may be
    /// stale, but contains only committed data.
    pub(super) fn serve_stale_read(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        from: Sender,
        question: &S::Message,
    ) {
        let (voters, has_replayed) = (&self.raft.members().voters, self.applied >= self.replay_end);
        let may_be_stale = |contact: &super::ContactTracker| {
            has_replayed && contact.is_cut_off(ctx.me(), voters, ctx.now())
        };
        let refusal = match S::ask(question) {
            Ok(_) if self.raft.is_recovering() => {
                retryable_refusal("this member has lost its files and is still recovering")
            }
            Ok(_) if self.restored.is_some() => retryable_refusal(NO_LEADER),
            Ok(StateOperation::Read(_)) if !self.contact.as_ref().is_none_or(may_be_stale) => {
                retryable_refusal(NO_LEADER)
            }
            Ok(StateOperation::Read(query)) => {
                let answer = S::State::query(&self.state.state.view(), &query);
                return self.reply(ctx, from, answer);
            }
            Ok(_) => Refusal {
                code: code::PRECONDITION_FAILED,
                text: "only reads can accept a stale result".into(),
            },
            Err(refusal) => refusal,
        };
        self.respond(ctx, from, Err(refusal));
    }

    /// Starts a read, either as leader or by asking the leader for a read index.
    pub(super) fn request_read_index(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        mut reading: PendingRead<S>,
        timeout: Option<Duration>,
    ) {
        let number = match (self.leader(ctx.me()), timeout) {
            (Some(leader), _) if leader == ctx.me() => {
                reading.min_index = reading.min_index.max(self.tick_for_read(ctx));
                self.last_request_id += 1;
                self.forward_target = Some(leader);
                // This cannot fail on the leader.
                self.raft.read(ctx, self.last_request_id).ok();
                self.last_request_id
            }
            (Some(leader), Some(timeout)) => {
                let until = reading.received_at + timeout;
                self.forward_to_leader(ctx, leader, reading.forward.clone(), until).0
            }
            (None, Some(_)) if self.is_awaiting_leader(ctx.now()) => {
                self.last_request_id += 1;
                let PendingRead { from, forward, received_at, .. } = reading;
                self.awaiting_leader
                    .insert(self.last_request_id, PendingRequest::new(from, forward, received_at));
                return;
            }
            (_, Some(_)) => {
                return self.respond(ctx, reading.from, Err(retryable_refusal(NO_LEADER)));
            }
            (_, None) => {
                return ctx.reply_after(Position(0), reading.from, &Message::Elsewhere);
            }
        };
        self.reads_by_client.insert((reading.client_hash, reading.request_id, number));
        self.reads.insert(number, reading);
    }

    /// The inverse of [`Self::queue_read`].
    pub(super) fn track_own_read(
        &mut self,
        number: u64,
        PendingRequest { from, forward, received_at, .. }: PendingRequest<S>,
        query: <S::State as State>::Query,
    ) {
        let reading = PendingRead {
            from,
            is_forwarded: false,
            client_hash: hash_text(&forward.id.owner.client),
            request_id: forward.id.number.unwrap_or(0),
            forward,
            query: Some(query),
            min_index: Index::ZERO,
            received_at,
        };
        self.reads_by_client.insert((reading.client_hash, reading.request_id, number));
        self.reads.insert(number, reading);
    }

    /// Queues a read until there is a new leader.
    pub(super) fn queue_read(&mut self, number: u64) {
        if let Some(PendingRead { from, forward, received_at, .. }) = self.take_pending_read(number)
        {
            self.awaiting_leader.insert(number, PendingRequest::new(from, forward, received_at));
        }
    }

    pub(super) fn take_pending_read(&mut self, number: u64) -> Option<PendingRead<S>> {
        let reading = self.reads.remove(&number)?;
        self.reads_by_client.remove(&(reading.client_hash, reading.request_id, number));
        Some(reading)
    }

    /// Serves a client's earlier reads just before its command `id` is applied, so that they do not
    /// see it. They need no further confirmation: the command was sent after them, and only a
    /// leader that had every previously acknowledged entry can have committed it.
    pub(super) fn serve_reads_before(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        client: u64,
        id: u64,
    ) {
        let earlier = self.reads_by_client.range((client, 0, 0)..(client, id, 0));
        let earlier: Vec<u64> = earlier.map(|&(.., number)| number).collect();
        self.serve_reads(ctx, earlier);
    }

    /// Serves reads from the current state. They share one view, which may be costly to create.
    fn serve_reads(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, numbers: Vec<u64>) {
        if numbers.is_empty() {
            return;
        }
        let (mut view, mut sizes) = (None, SortedMap::<u64, usize>::new());
        for number in numbers {
            let Some(reading) = self.take_pending_read(number) else { continue };
            let PendingRead {
                from,
                is_forwarded,
                client_hash,
                query,
                forward: ForwardedRequest { id, .. },
                ..
            } = reading;
            if let Some(query) = query {
                let size = sizes.entry(client_hash).or_default();
                let answer = if *size > RESPONSE_BYTES_MAX {
                    Err(retryable_refusal(TOO_MANY_REPLIES))
                } else if id
                    .number
                    .is_some_and(|read| self.state.last_request_id(&id.owner.client) > read)
                {
                    Err(retryable_refusal(OVERTAKEN_BY_WRITE))
                } else {
                    S::State::query(view.get_or_insert_with(|| self.view_for_reads(ctx)), &query)
                };
                *size += answer.as_ref().map_or(0, S::State::answer_bytes);
                self.reply(ctx, from, answer);
            } else if is_forwarded {
                let (index, is_there) =
                    (self.applied, self.raft.is_committed_on(from.actor, self.applied));
                ctx.reply_after(Position(0), from, &Message::ReadIndex { index, is_there });
            } else {
                self.blocking.mark_read_index_reached(from);
            }
        }
    }

    fn view_for_reads(&self, ctx: &Ctx<'_, Replicated<S>>) -> <S::State as State>::View {
        let mut view = self.state.state.view();
        if let Some(time_ms) = self.unlogged_time_ms(ctx) {
            S::State::advance_view(&mut view, time_ms);
        }
        view
    }

    /// Serves the reads whose read index has been applied.
    ///
    /// A forwarded read is sent back with its index if the follower has the entry, since the result
    /// may be large. It is also sent back if a later command from the same client has been applied
    /// here, since the follower can still read the state before that command.
    pub(super) fn serve_ready_reads(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        // Readings that took long to apply are outdated, and newer ones follow at once.
        if self.ready_reads.is_empty() || self.readings_for_read().is_some() {
            return;
        }
        let is_log_current = self.unlogged_time_ms(ctx).is_none();
        let later = self.ready_reads.split_off(&(self.applied.next(), 0));
        let mut own = Vec::new();
        for (index, number) in core::mem::replace(&mut self.ready_reads, later) {
            let Some(reading) = self.reads.get(&number).filter(|it| it.is_forwarded) else {
                own.push(number);
                continue;
            };
            let index = index.max(self.last_readings());
            let (member, is_there) =
                (reading.from, self.raft.is_committed_on(reading.from.actor, index));
            if is_there && is_log_current
                || self.state.last_request_id(&reading.forward.id.owner.client) > reading.request_id
            {
                self.take_pending_read(number);
                ctx.reply_after(Position(0), member, &Message::ReadIndex { index, is_there });
            } else {
                own.push(number);
            }
        }
        self.serve_reads(ctx, own);
    }
}

impl<S: Service> Clone for PendingRead<S> {
    fn clone(&self) -> Self {
        let Self { from, is_forwarded, client_hash, request_id, min_index, received_at, .. } =
            *self;
        let (forward, query) = (self.forward.clone(), self.query.clone());
        Self { from, is_forwarded, client_hash, request_id, forward, query, min_index, received_at }
    }
}
