//! Commands that this member has proposed as leader and whose clients are waiting.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Instant, Position, Refusal, Sender, code};
use squall_raft::{EntryId, Index, RejectReason};

use super::batch::BATCH_BYTES_MAX;
use super::evaluation::SMALL_COMMAND_BYTES;
use super::forwarding::{NO_LEADER, PendingRequest, retryable_refusal};
use super::{Group, OUT_OF_MEMORY, Replicated, disk_space};
use crate::message::Message;
use crate::record::{BATCH_LEVEL, ForwardedRequest, RequestId};
use crate::service::{Service, needs_upgrade};
use crate::sessions::indefinite_error;
use crate::state::{Evaluation, State};

type Command<S> = <<S as Service>::State as State>::Command;

/// A proposed entry, and the client to respond to for each of its commands, if one is waiting.
#[derive(Clone, Debug)]
pub(super) struct ProposedWrite {
    pub(super) entry_id: EntryId,
    pub(super) senders: Vec<Option<Sender>>,
    pub(super) received_at: Instant,
}

/// A command that is ready for the log, with its time and its effect on memory.
pub(super) struct Proposal<S: Service> {
    /// `None` if the request [is itself the command](Service::as_command).
    pub(super) command: Option<Command<S>>,
    pub(super) time_ms: u64,
    pub(super) evaluation: Evaluation,
}

fn extract_command<'r, S: Service>(
    request: &'r S::Message,
    translated: Option<&'r Command<S>>,
) -> &'r Command<S> {
    translated.or_else(|| S::as_command(request)).expect("other requests have been translated")
}

impl<S: Service> Group<S> {
    /// Proposes a command as leader, or forwards its request to the leader. `translated` is as
    /// [`Proposal::command`].
    pub(super) fn handle_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: PendingRequest<S>,
        mut translated: Option<Command<S>>,
        timeout: Option<Duration>,
    ) {
        if S::State::KNOWS_OWNERS && timeout.is_some() {
            self.clients.record_write(pending.from.actor);
        }
        if !self.raft.is_leader() {
            return self.redirect_write(ctx, pending, &RejectReason::NotLeader(None), timeout);
        }
        let request = &pending.forward.request;
        self.count_downtime_before(ctx, request);
        if self.evaluator.must_wait(extract_command::<S>(request, translated.as_ref())) {
            return self.queue_for_evaluation(ctx, pending, timeout);
        }
        translated.iter_mut().for_each(|command| self.state.state.prepare(command));
        if !self.raft.is_transferring_leadership()
            && let Some(command) = translated
                .take_if(|it| S::State::needs_evaluation(it) && !self.may_skip_evaluation(it))
        {
            return self.evaluate(ctx, pending, command, timeout);
        }
        let mut evaluation =
            Evaluation { may_free_space: S::may_free_space(request), ..Evaluation::default() };
        if self.memory.is_some() && !evaluation.may_free_space {
            evaluation.growth =
                self.state.state.growth(extract_command::<S>(request, translated.as_ref()));
        }
        let time_ms = self.time_ms(ctx.now());
        self.propose(ctx, pending, Proposal { command: translated, time_ms, evaluation }, timeout);
    }

    /// Adds a command to the batch if the disk and memory limits allow it. One that cannot share an
    /// entry is appended to the log at once.
    pub(super) fn propose(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: PendingRequest<S>,
        proposal: Proposal<S>,
        timeout: Option<Duration>,
    ) {
        let command = extract_command::<S>(&pending.forward.request, proposal.command.as_ref());
        let (level, needed) = (ctx.cluster().level, S::State::feature_level(command));
        if needed > level {
            self.evaluator.on_refused(self.log_end(), self.batch.len());
            return self.respond(ctx, pending.from, Err(needs_upgrade()));
        }
        let is_shared = self.can_share_entries() && S::State::can_batch(command);
        if !is_shared {
            self.propose_batch(ctx);
        }
        let is_guarded = S::State::is_unknown_to_older_members(command);
        let size =
            self.batch.encode_command(&pending.forward, command, proposal.time_ms, is_guarded);
        if let Err(text) = self.reserve_memory(ctx, &pending.forward, size, proposal.evaluation) {
            self.evaluator.on_refused(self.log_end(), self.batch.len());
            return self.respond(ctx, pending.from, Err(retryable_refusal(text)));
        }
        if size > SMALL_COMMAND_BYTES {
            self.expect_large_entry();
        }
        self.batch.needs_header |= needed >= BATCH_LEVEL;
        self.batch.push_request(pending, timeout);
        if !is_shared || self.batch.size_bytes() >= BATCH_BYTES_MAX {
            self.propose_batch(ctx);
        }
    }

    /// Returns whether a command may join the batch.
    pub(super) fn can_share_entries(&self) -> bool {
        !self.is_low_on_space() && !self.raft.is_transferring_leadership()
    }

    /// Reserves memory for the record of `size` bytes that was just encoded, or removes it from the
    /// batch and returns the reason.
    fn reserve_memory(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        forward: &ForwardedRequest<S::Message>,
        size: usize,
        evaluation: Evaluation,
    ) -> Result<(), &'static str> {
        let (may_free, growth) =
            (evaluation.may_free_space, evaluation.growth.saturating_add(size));
        // If space is short, the batch has no accepted command, so a tick can be appended here.
        let mut refusal =
            self.space_refusal_reason(ctx, size, (may_free, S::urgency(&forward.request)));
        if !may_free {
            self.make_room_for(growth);
        }
        if let Some(memory) = self.memory.as_mut().filter(|_| !may_free && refusal.is_none()) {
            // A retried write may have been applied already, and must get its first answer.
            let RequestId { owner, number } = &forward.id;
            if memory.has_room_for(growth)
                || self.state.blocking_outcome(&owner.client, number.unwrap_or(0)).is_some()
            {
                memory.reserve(self.raft.status().last.index.next(), growth);
            } else {
                refusal = Some(OUT_OF_MEMORY);
            }
        }
        refusal.map_or(Ok(()), |text| {
            self.batch.remove_last_record(size);
            Err(text)
        })
    }

    /// Forwards, queues or refuses a request whose command could not be proposed.
    pub(super) fn redirect_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        PendingRequest { from, forward, received_at, client_close, .. }: PendingRequest<S>,
        why: &RejectReason,
        timeout: Option<Duration>,
    ) {
        let refusal = match why {
            RejectReason::NotLeader(_) => match (self.leader(ctx.me()), timeout) {
                (Some(leader), Some(timeout)) if leader != ctx.me() => {
                    let left = received_at + timeout;
                    let (number, forward) = self.forward_to_leader(ctx, leader, forward, left);
                    let written = ctx.position();
                    let sent = PendingRequest { from, forward, received_at, written, client_close };
                    self.forwarded.insert(number, sent);
                    return;
                }
                (_, Some(_)) if self.is_awaiting_leader(ctx.now()) => {
                    return self.queue_until_leader_known(PendingRequest::new(
                        from,
                        forward,
                        received_at,
                    ));
                }
                (_, Some(_)) => NO_LEADER,
                (_, None) => return ctx.reply_after(Position(0), from, &Message::Elsewhere),
            },
            RejectReason::Transferring if self.queues_during_transfer => match timeout {
                Some(_) => {
                    return self.queue_until_leader_known(PendingRequest::new(
                        from,
                        forward,
                        received_at,
                    ));
                }
                None => return ctx.reply_after(Position(0), from, &Message::Elsewhere),
            },
            RejectReason::Transferring => "the leader is transferring leadership: try again",
            RejectReason::Full => {
                self.on_disk_full(ctx);
                disk_space::LEADER_DISK_FULL
            }
            _ => "too many requests are pending: try again later",
        };
        self.respond(ctx, from, Err(retryable_refusal(refusal)));
    }

    /// Reports an unknown outcome for commands older than `timeout`, so later reads no longer wait
    /// for them. Returns the index of the last one.
    pub(super) fn expire_writes(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        timeout: Duration,
        reason: &str,
    ) -> Option<Index> {
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= timeout;
        let mut last = None;
        while let Some((index, ProposedWrite { senders, .. })) =
            self.writes.pop_first_if(|_, write| is_over(write.received_at))
        {
            for from in senders.into_iter().flatten() {
                self.respond(ctx, from, Err(indefinite_error(reason)));
            }
            last = Some(index);
        }
        if let Some(last) = last {
            self.last_write_by_client.retain(|_, at| *at > last);
        }
        last
    }

    /// Aborts the requests of an entry that another has replaced.
    pub(super) fn abort_overwritten_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        writing: ProposedWrite,
    ) {
        ctx.reached("replica: a request's log entry is overwritten");
        let text = "a new leader has overwritten this request";
        for from in writing.senders.into_iter().flatten() {
            self.respond(ctx, from, Err(Refusal { code: code::ABORT, text: text.into() }));
        }
    }
}
