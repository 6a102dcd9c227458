//! The work at the end of each step: whatever the step's inputs have unblocked or timed out.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Instant};

use super::forwarding::{NO_RESPONSE, retryable_refusal};
use super::reads::PendingRead;
use super::{Group, Options, Replicated};
use crate::service::Service;
use crate::state::State;

impl<S: Service> Group<S> {
    /// Applies committed entries, and advances all waiting requests and background work.
    pub(super) fn make_progress(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        if self.raft.take_needs_restore() {
            self.begin_restore(ctx, options.raft.append_bytes);
            self.restored = None;
            // Any entry that the snapshot replaces may have had an announcement.
            if let Some(buffer) = &mut self.announcements {
                buffer.previous = self.raft.snapshot().last.index;
            }
        }
        self.run_clock_if_leader(ctx.now());
        self.propose_resume(ctx);
        if self.applied < self.raft.commit_index() && !self.snapshots.is_restoring() {
            self.apply_committed(ctx, options.is_once);
            self.evaluator.on_applied(self.applied);
            self.wake_touched_topics(ctx);
        }
        self.update_loading_state();
        self.update_memory_usage(ctx.now());
        self.schedule_garbage_collection(ctx);
        self.update_disk_space(ctx);
        self.count_downtime(ctx);
        self.maybe_tick(ctx, options.raft.beat);
        if options.is_once {
            self.maybe_log_time(ctx);
        }
        self.serve_blocking_requests(ctx, options);
        for (token, index) in self.raft.take_confirmed_reads() {
            if let Some(reading) = self.reads.get(&token) {
                self.ready_reads.insert((index.max(reading.min_index), token));
            } else {
                self.confirm_export(token, index);
            }
        }
        self.serve_ready_reads(ctx);
        if !self.raft.is_leader() {
            self.on_leadership_lost(ctx, options.wait);
        }
        self.cache_leader_name(ctx);
        let leader = self.leader(ctx.me());
        if leader.is_some() && self.forward_target.is_some() && self.forward_target != leader {
            self.on_leader_lost(ctx);
        }
        if leader.is_some() {
            self.leader_deadline = None;
        } else {
            self.leader_deadline.get_or_insert(ctx.now() + options.wait);
        }
        if !self.is_awaiting_leader(ctx.now()) && !self.raft.is_transferring_leadership() {
            if leader.is_none() && self.forward_target.is_some() {
                self.on_leader_lost(ctx);
            }
            if self.forward_target.is_none() {
                let numbers: Vec<u64> = self.reads.keys().copied().collect();
                numbers.into_iter().for_each(|number| self.queue_read(number));
            }
            self.retry_queued_requests(ctx, options);
        }
        self.expire_requests(ctx, options.patience);
        self.abandon_writes_on_full_disk(ctx);
        self.serve_blocking_requests(ctx, options);
        self.propose_batch(ctx);
        if S::State::KNOWS_OWNERS {
            self.report_departures(ctx, options.is_once);
        }
        self.arm_timer(ctx);
        self.maybe_snapshot(ctx, options);
        self.raft.flush(ctx);
        assert!(self.batch.is_empty(), "no command waits for a later step");
    }

    /// Fails the requests that have timed out. A command that timed out may still take effect.
    fn expire_requests(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, timeout: Duration) {
        let reason = "too few members stored the request in time";
        if self.expire_writes(ctx, timeout, reason).is_some() {
            ctx.reached("replica: a leader gives up on a command");
        }
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= timeout;
        let is_old = |(_, it): &(&u64, &PendingRead<S>)| is_over(it.received_at);
        while let Some((&number, _)) = self.reads.first_key_value().filter(is_old) {
            if let Some(PendingRead { from, .. }) = self.take_pending_read(number) {
                self.respond(ctx, from, Err(retryable_refusal(NO_RESPONSE)));
            }
        }
    }

    /// Cleans up after losing leadership. The next leader may still commit this member's proposals,
    /// so they get `wait` to complete before their outcome is reported as unknown.
    fn on_leadership_lost(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wait: Duration) {
        self.last_write_by_client.clear();
        let reason = "this leader was replaced before the outcome was known";
        self.expire_writes(ctx, wait, reason);
        if self.forward_target == Some(ctx.me()) {
            self.on_leader_lost(ctx);
        }
    }
}
