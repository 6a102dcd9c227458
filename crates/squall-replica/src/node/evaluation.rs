//! Commands that only the leader runs; see [`State::evaluate`].
//!
//! Such a command must see every earlier entry, but waiting for those to commit would allow only
//! one per round trip. The leader therefore applies its uncommitted entries to a fork of the state.
//! By Log Matching, the resulting entry is applied after exactly those entries, or not at all.
//!
//! A short command is evaluated directly on the fork, and shares its entry with the next ones. If
//! it then fails to reach the log, the fork is discarded.
//!
//! Evaluations must not delay heartbeats, or the followers would elect a new leader. They therefore
//! take turns with other inputs, and a slow one continues in the background while all writes wait.
//! Waiting clients are served round-robin, so that a long pipeline does not delay the others.

use alloc::boxed::Box;

use squall_node::{Ctx, Duration, Refusal, Sender, hash_text};
use squall_raft::{EntryId, EntryKind, Index, Term};

use super::fair_queue::FairQueue;
use super::forwarding::{NO_RESPONSE, PendingRequest, retryable_refusal};
use super::writes::Proposal;
use super::{APPLY_BYTES, Group, ReplicaTimer, Replicated};

use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::{ApplyContext, Evaluation, Progress, State};

/// Maximum number of unapplied entries. With more, evaluations are refused.
const BACKLOG_MAX: u64 = 200_000;
/// Once evaluations have taken this long, further ones wait until other inputs have been handled.
/// Beside a pipeline of scripts, a write waits for one slice at each stage of its replication.
const TIME_SLICE: Duration = Duration::from_millis(2);
/// The pause between two checks of a background evaluation or its entry.
const POLL_INTERVAL: Duration = Duration::from_micros(100);
/// Maximum number of requests that wait for their turn. Further ones are refused.
const QUEUED_MAX: usize = 100_000;
/// Maximum number of queued requests that are served in one slice.
const SLICE_REQUESTS_MAX: usize = 1_000;
/// Maximum size of a small command; see [`State::may_skip_evaluation`].
pub(super) const SMALL_COMMAND_BYTES: usize = 16 << 10;
/// Under continuous load, a fork is replaced after this many heartbeats.
const FORK_AGE_MAX: u32 = 20;
/// With less free memory, nothing is evaluated in place, since each refusal would discard the fork.
const IN_PLACE_FREE_BYTES_MIN: usize = 1 << 20;

type Command<S> = <<S as Service>::State as State>::Command;

pub(super) struct Evaluator<S: Service> {
    fork: Option<Box<Fork<S>>>,
    /// The leader's term, and the last index at which an entry may add large values.
    last_large: EntryId,
    /// The time spent on evaluations in this slice.
    busy_time: Duration,
    running: Option<RunningEvaluation<S>>,
    /// The entry of the last background evaluation, until it is applied. Later evaluations wait for
    /// it, because applying it to a fork would delay its replication and the heartbeats.
    slow_entry: Option<EntryId>,
    /// The waiting requests, by [`client_hash`].
    queue: FairQueue<QueuedRequest<S>>,
    /// Whether the request that is being served comes from the queue.
    is_draining: bool,
    is_timer_set: bool,
}

/// A copy of the state that also reflects uncommitted commands.
struct Fork<S: Service> {
    sessions: Sessions<S::State>,
    /// The leader's term, and the last entry that has been applied completely.
    last: EntryId,
    /// The number of commands at the start of the next entry that were evaluated in place.
    evaluated: usize,
    /// Its age in heartbeats.
    age: u32,
}

/// A request that waits for its turn, and its timeout if it may be forwarded.
struct QueuedRequest<S: Service> {
    request: PendingRequest<S>,
    timeout: Option<Duration>,
}

/// An evaluation in the background.
struct RunningEvaluation<S: Service> {
    request: QueuedRequest<S>,
    poll: Box<dyn FnMut() -> Option<(Command<S>, Evaluation)> + Send + Sync>,
    /// The entry that the result must follow, and the result's time.
    after: EntryId,
    time_ms: u64,
}

fn client_hash<S: Service>(pending: &PendingRequest<S>) -> u64 {
    hash_text(&pending.forward.id.owner.client)
}

impl<S: Service> Evaluator<S> {
    pub(super) const fn new() -> Self {
        Self {
            fork: None,
            last_large: EntryId { term: Term(0), index: Index(0) },
            busy_time: Duration::ZERO,
            running: None,
            slow_entry: None,
            queue: FairQueue::new(),
            is_draining: false,
            is_timer_set: false,
        }
    }

    /// Drops the fork once the state has overtaken it.
    pub(super) fn on_applied(&mut self, index: Index) {
        self.fork.take_if(|fork| fork.last.index < index);
        self.slow_entry.take_if(|entry| entry.index <= index);
    }

    /// Drops a fork that the state has caught up with. Until this heartbeat, keeping it has saved
    /// copying the same data again for each batch. Keeping it forever would double the state.
    pub(super) fn on_heartbeat(&mut self, applied: Index) {
        self.busy_time = Duration::ZERO;
        self.fork.take_if(|fork| {
            fork.age += 1;
            fork.last.index <= applied || fork.age > FORK_AGE_MAX
        });
    }

    /// Advances the fork past a new entry, if all of its commands were evaluated in place.
    pub(super) fn on_proposed(&mut self, entry: EntryId, commands: usize) {
        if let Some(fork) = &mut self.fork
            && fork.last.term == entry.term
            && fork.last.index.next() == entry.index
            && fork.evaluated == commands
        {
            fork.last = entry;
            fork.evaluated = 0;
        }
    }

    pub(super) fn discard_fork(&mut self) {
        self.fork = None;
    }

    /// Discards the fork if it reflects a command that was refused instead of joining the batch.
    pub(super) fn on_refused(&mut self, log_end: EntryId, batch_len: usize) {
        self.fork.take_if(|fork| fork.last == log_end && fork.evaluated > batch_len);
    }

    pub(super) const fn is_idle(&self) -> bool {
        self.queue.is_empty() && !self.is_running()
    }

    pub(super) const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether a request would overtake an earlier one from the same client.
    pub(super) fn has_earlier_request(&self, pending: &PendingRequest<S>) -> bool {
        if self.is_idle() || self.is_draining {
            return false;
        }
        let client = client_hash(pending);
        self.queue.contains_client(client)
            || self.running.as_ref().is_some_and(|it| client_hash(&it.request.request) == client)
    }

    /// Returns whether the leader must queue a command.
    pub(super) fn must_wait(&self, command: &Command<S>) -> bool {
        let is_busy = self.slow_entry.is_some()
            || self.busy_time >= TIME_SLICE
            || !self.queue.is_empty() && !self.is_draining;
        self.running.is_some() || is_busy && S::State::needs_evaluation(command)
    }

    pub(super) fn senders(&self) -> impl Iterator<Item = Sender> {
        let running = self.running.iter().map(|running| &running.request);
        running.chain(self.queue.iter()).map(|request| request.request.from)
    }

    pub(super) fn queued_requests(&mut self) -> impl Iterator<Item = &mut PendingRequest<S>> {
        self.queue.iter_mut().map(|queued| &mut queued.request)
    }

    fn set_timer(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if !core::mem::replace(&mut self.is_timer_set, true) {
            let is_blocked = self.is_running() || self.slow_entry.is_some();
            ctx.arm(if is_blocked { POLL_INTERVAL } else { Duration::ZERO }, ReplicaTimer::Piece);
        }
    }
}

impl<S: Service> Group<S> {
    /// Queues a request until it is its turn.
    pub(super) fn queue_for_evaluation(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        request: PendingRequest<S>,
        timeout: Option<Duration>,
    ) {
        if self.evaluator.queue.len() >= QUEUED_MAX {
            let refusal = retryable_refusal("too many requests are pending: try again later");
            return self.respond(ctx, request.from, Err(refusal));
        }
        self.evaluator.set_timer(ctx);
        self.evaluator.queue.push_back(client_hash(&request), QueuedRequest { request, timeout });
    }

    /// Queues a read for the end of the running evaluation, ahead of those that have yet to start.
    pub(super) fn queue_read_for_evaluation(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        request: PendingRequest<S>,
        timeout: Option<Duration>,
    ) {
        self.queue_for_evaluation(ctx, request, timeout);
        self.evaluator.queue.prefer_newest_client();
    }

    /// Starts a new slice. A request that has waited for `wait_max` is refused.
    pub(super) fn start_time_slice(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        wait_max: Duration,
    ) {
        (self.evaluator.busy_time, self.evaluator.is_timer_set) = (Duration::ZERO, false);
        self.poll_evaluation(ctx);
        let term = self.log_end().term;
        self.evaluator.slow_entry.take_if(|entry| !self.raft.is_leader() || entry.term != term);
        let now = ctx.now();
        let has_expired = |request: &PendingRequest<S>| now.since(request.received_at) >= wait_max;
        self.evaluator.is_draining = true;
        for _ in 0..SLICE_REQUESTS_MAX {
            if self.evaluator.is_running() || self.evaluator.busy_time >= TIME_SLICE {
                break;
            }
            let may_start = self.evaluator.slow_entry.is_none();
            let next = self.evaluator.queue.pop_if(|it| may_start || has_expired(&it.request));
            let Some(QueuedRequest { request, timeout }) = next else { break };
            if has_expired(&request) {
                self.respond(ctx, request.from, Err(retryable_refusal(NO_RESPONSE)));
            } else {
                self.handle_request(ctx, request, timeout);
            }
        }
        self.evaluator.is_draining = false;
        if !self.evaluator.is_idle() {
            self.evaluator.set_timer(ctx);
        }
    }

    /// Proposes the result of the background evaluation if it is ready. If the log has changed, the
    /// request starts over instead.
    fn poll_evaluation(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let Some(mut running) = self.evaluator.running.take() else { return };
        if !self.raft.is_leader() || self.log_end() != running.after {
            self.evaluator.queue.push_front(client_hash(&running.request.request), running.request);
        } else if let Some((command, evaluation)) = (running.poll)() {
            let RunningEvaluation { request: QueuedRequest { request, timeout }, time_ms, .. } =
                running;
            let client = client_hash(&request);
            let number = request.forward.id.number;
            self.propose(
                ctx,
                request,
                Proposal { command: Some(command), time_ms, evaluation },
                timeout,
            );
            self.propose_batch(ctx);
            self.evaluator.slow_entry = Some(self.log_end()).filter(|end| end.index > self.applied);
            if self.log_end() == running.after && !self.raft.is_transferring_leadership() {
                self.refuse_queued_copies(ctx, client, number);
            }
        } else {
            self.evaluator.running = Some(running);
        }
    }

    /// Ends the retries of a slow request that was refused, as at the memory limit. No session has
    /// its outcome, so each of them would be evaluated in full.
    fn refuse_queued_copies(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        client: u64,
        number: Option<u64>,
    ) {
        let is_copy =
            |it: &QueuedRequest<S>| number.is_some() && it.request.forward.id.number == number;
        while let Some(copy) = self.evaluator.queue.pop_from_if(client, is_copy) {
            let refusal = retryable_refusal("the leader has refused this request: try again");
            self.respond(ctx, copy.request.from, Err(refusal));
        }
    }

    /// Returns the leader's term and its last index.
    pub(super) fn log_end(&self) -> EntryId {
        let status = self.raft.status();
        EntryId { term: status.term, index: status.last.index }
    }

    /// Records that the next entry may add large values.
    pub(super) fn expect_large_entry(&mut self) {
        let EntryId { term, index } = self.log_end();
        self.evaluator.last_large = EntryId { term, index: index.next() };
    }

    /// Returns whether a command can be proposed without the evaluation that it needs in general,
    /// which would fork the state.
    pub(super) fn may_skip_evaluation(&mut self, command: &Command<S>) -> bool {
        // The sizes of an earlier leader's entries are unknown.
        if self.evaluator.last_large.term != self.log_end().term {
            self.evaluator.last_large = self.log_end();
        }
        self.applied >= self.evaluator.last_large.index
            && self.state.state.may_skip_evaluation(command, SMALL_COMMAND_BYTES)
    }

    /// Evaluates a command as the leader's next entry, and proposes the result.
    pub(super) fn evaluate(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: PendingRequest<S>,
        mut command: Command<S>,
        timeout: Option<Duration>,
    ) {
        if let Some(outcome) = self.outcome_of_earlier_copy(&pending.forward) {
            return self.reply_with_outcome(ctx, pending.from, outcome);
        }
        if let Some(proposal) = self.try_evaluate_in_place(ctx, &pending, &command) {
            self.expect_large_entry();
            return self.propose(ctx, pending, proposal, timeout);
        }

        self.propose_batch(ctx);
        // A short script can create a large value.
        if !self.state.state.may_skip_evaluation(&command, SMALL_COMMAND_BYTES) {
            self.expect_large_entry();
        }
        let time_ms = self.time_ms(ctx.now());
        match self.begin_evaluation(ctx, &mut command, time_ms) {
            Ok(Progress::Done(evaluation)) => {
                self.evaluator.busy_time = Duration(self.evaluator.busy_time.0 + evaluation.took.0);
                self.propose(
                    ctx,
                    pending,
                    Proposal { command: Some(command), time_ms, evaluation },
                    timeout,
                );
            }
            Ok(Progress::Running(poll)) => {
                self.evaluator.set_timer(ctx);
                let (request, after) =
                    (QueuedRequest { request: pending, timeout }, self.log_end());
                self.evaluator.running = Some(RunningEvaluation { request, poll, after, time_ms });
            }
            Err(refusal) => self.respond(ctx, pending.from, Err(refusal)),
        }
    }

    /// Evaluates a command on the fork, as the next one in the batch.
    fn try_evaluate_in_place(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        pending: &PendingRequest<S>,
        command: &Command<S>,
    ) -> Option<Proposal<S>> {
        let client = &pending.forward.id.owner.client;
        let number = pending.forward.id.number?;
        let is_suitable = pending.forward.origin.is_none()
            && self.can_share_entries()
            && self.memory.as_ref().is_none_or(|it| it.has_room_for(IN_PLACE_FREE_BYTES_MIN))
            && !self.is_far_behind()
            && S::State::should_evaluate_in_place(command);
        if !is_suitable {
            return None;
        }

        // Other commands in the batch reach the fork through the log.
        let current = self.evaluator.fork.as_ref().filter(|fork| fork.last == self.log_end());
        if current.map_or(0, |fork| fork.evaluated) != self.batch.len() {
            self.propose_batch(ctx);
        }
        self.evaluator.on_applied(self.applied);
        self.catch_up_forked_state(ctx, self.log_end())?;

        // A duplicate will not be applied, so it must not change the fork.
        let is_new = |sessions: &Sessions<S::State>| sessions.last_request_id(client) < number;
        let mut fork =
            self.evaluator.fork.take_if(|fork| is_new(&fork.sessions) && is_new(&self.state))?;
        assert_eq!(fork.evaluated, self.batch.len(), "the fork reflects exactly the batch");

        let time_ms = self.time_ms(ctx.now()).max(fork.sessions.time_ms);
        let at = ApplyContext { index: fork.last.index.next(), time_ms };
        let (effects, evaluation) = fork.sessions.state.evaluate_in_place(at, command)?;
        assert!(S::State::can_batch(&effects), "the effects are logged at the batch's index");

        fork.sessions.record_evaluated(at, client, number);
        fork.evaluated += 1;
        self.evaluator.fork = Some(fork);
        self.evaluator.busy_time = Duration(self.evaluator.busy_time.0 + evaluation.took.0);
        Some(Proposal { command: Some(effects), time_ms, evaluation })
    }

    /// Returns whether a fork cannot catch up with the log in one step.
    fn is_far_behind(&self) -> bool {
        self.snapshots.is_restoring() || self.log_end().index.0 - self.applied.0 > BACKLOG_MAX
    }

    fn begin_evaluation(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        command: &mut Command<S>,
        time_ms: u64,
    ) -> Result<Progress<Command<S>>, Refusal> {
        let last = self.log_end();
        self.evaluator.on_applied(self.applied);
        if self.is_far_behind()
            || self.applied < last.index && self.catch_up_forked_state(ctx, last).is_none()
        {
            return Err(retryable_refusal("the leader is still applying its log: try again"));
        }
        let ahead = self.evaluator.fork.as_ref().filter(|fork| fork.last == last);
        let state = ahead.map_or(&self.state, |fork| &fork.sessions);
        let at = ApplyContext { index: last.index.next(), time_ms: time_ms.max(state.time_ms) };
        Ok(state.state.begin_evaluation(at, command))
    }

    /// Applies all entries up to `last` to the fork.
    fn catch_up_forked_state(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        last: EntryId,
    ) -> Option<()> {
        let mut fork = match self.evaluator.fork.take() {
            Some(fork) if fork.last.term == last.term => fork,
            _ => Box::new(Fork {
                sessions: self.state.fork()?,
                last: EntryId { term: last.term, index: self.applied },
                evaluated: 0,
                age: 0,
            }),
        };

        while fork.last.index < last.index {
            for entry in self.raft.all_entries(ctx, fork.last.index.next(), APPLY_BYTES).ok()? {
                let index = entry.id.index;
                let skipped = core::mem::take(&mut fork.evaluated);
                if entry.kind == EntryKind::Command {
                    fork.sessions
                        .apply_speculatively(&self.state, index, &entry.data, skipped)
                        .ok()?;
                }
                fork.last.index = index;
            }
        }
        self.evaluator.fork = Some(fork);
        Some(())
    }
}
