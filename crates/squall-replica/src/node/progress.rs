//! The work at the end of each step: whatever the step's inputs have unblocked or timed out.

use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Instant};

use super::forwarding::{NO_ANSWER, try_again};
use super::reads::Reading;
use super::{Group, Options, Replicated};
use crate::service::Service;
use crate::state::State;

impl<S: Service> Group<S> {
    /// Applies committed entries, and advances all waiting requests and background work.
    pub(super) fn make_progress(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        if self.raft.take_replaced() {
            self.restore(ctx, options.raft.append_bytes);
            self.restored = None;
        }
        self.run_clock(ctx.now());
        self.resume(ctx);
        if self.applied < self.raft.commit() && !self.keeping.is_reading() {
            self.apply(ctx);
            self.evaluator.applied(self.applied);
            self.touch(ctx);
        }
        if let Some(memory) = &mut self.memory {
            memory.update(self.applied, self.state.state.bytes());
        }
        self.maybe_tick(ctx, options.raft.beat);
        self.serve_waits(ctx, options);
        for (token, index) in self.raft.take_confirmed() {
            if let Some(reading) = self.reads.get(&token) {
                self.ready_reads.insert((index.max(reading.after), token));
            } else {
                self.confirm_export(token, index);
            }
        }
        self.answer_reads(ctx);
        if !self.raft.is_leader() {
            self.resign(ctx, options.wait);
        }
        self.name_leader(ctx);
        let leader = self.leader(ctx.me());
        if leader.is_some() && self.asked.is_some() && self.asked != leader {
            self.lose_leader(ctx);
        }
        if leader.is_some() {
            self.leaderless = None;
        } else {
            self.leaderless.get_or_insert(ctx.now() + options.wait);
        }
        if !self.is_awaiting_leader(ctx.now()) && !self.raft.is_handing_over() {
            if leader.is_none() && self.asked.is_some() {
                self.lose_leader(ctx);
            }
            if self.asked.is_none() {
                let numbers: Vec<u64> = self.reads.keys().copied().collect();
                numbers.into_iter().for_each(|number| self.read_later(number));
            }
            // Retry queued requests in order of arrival.
            for asked in core::mem::take(&mut self.waiting).into_values() {
                self.request(ctx, asked, Some(options.patience));
            }
        }
        self.give_up(ctx, options.patience);
        self.give_up_for_space(ctx);
        self.serve_waits(ctx, options);
        self.propose_batch(ctx);
        if S::State::KNOWS_OWNERS {
            self.report_departures(ctx);
        }
        self.set_alarm(ctx);
        self.maybe_snapshot(ctx, options);
        self.raft.flush(ctx);
        assert!(self.batch.is_empty(), "no command waits for a later step");
    }

    /// Fails the requests that have timed out. A command that timed out may still take effect.
    fn give_up(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, patience: Duration) {
        let reason = "too few members stored the request in time";
        if self.give_up_writes(ctx, patience, reason).is_some() {
            ctx.reached("replica: a leader gives up on a command");
        }
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= patience;
        let is_old = |(_, it): &(&u64, &Reading<S>)| is_over(it.since);
        while let Some((&number, _)) = self.reads.first_key_value().filter(is_old) {
            if let Some(Reading { from, .. }) = self.take_reading(number) {
                self.answer(ctx, from, Err(try_again(NO_ANSWER)));
            }
        }
    }

    /// Cleans up after losing leadership. The next leader may still commit this member's proposals,
    /// so they get `wait` to complete before their outcome is reported as unknown.
    fn resign(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wait: Duration) {
        self.latest.clear();
        let reason = "this leader was replaced before the outcome was known";
        self.give_up_writes(ctx, wait, reason);
        if self.asked == Some(ctx.me()) {
            self.lose_leader(ctx);
        }
    }
}
