//! The faults of simulated machines.

use std::collections::BTreeMap;
use std::time::Duration;

use squall_history::observations::Observation;
use squall_kernel::{DiskFailure, Frame, StallPoint};
use tokio::time::{Instant, sleep, sleep_until};

use super::live::{Reply, Request};
use super::{ActivityKind, JournalEvent, Simulation, State};
use crate::{Damage, LAST_SYNC_TIME, PowerLoss, SYNC_WAIT, TEAR_WAIT, Writeback};

/// A kind of change to a node's data, after which it can be killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileOperation {
    /// A write, or a change of a file's length.
    Write = 1,
    /// A completed sync.
    Sync = 2,
    /// A rename.
    Rename = 4,
    /// A rename, or the creation or removal of a file or directory.
    Name = 12,
    /// Any of these.
    Any = 15,
}

/// The file operation after which a node crashes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum CrashPoint {
    /// The last of this many operations of a kind.
    After(u64, FileOperation),
    /// The last of this many that match a [`Signal`](squall_world::variations::Signal).
    Named(u64, String),
    /// Instead, just before the next change that closely follows a message.
    AfterSending,
}

impl CrashPoint {
    fn into_frame(self) -> Frame {
        match self {
            Self::After(operations, kind) => Frame::StopAfter { operations, kinds: kind as u32 },
            Self::Named(count, point) => Frame::StopAt { point, count },
            Self::AfterSending => Frame::StopAfterSending,
        }
    }
}

impl State {
    /// Sends a frame, and waits for its effect.
    pub(super) fn apply(&mut self, node: usize, frame: Frame) {
        self.machines[node].inbox.push(frame);
        self.run_turn(node);
    }
}

impl Simulation {
    pub(crate) fn kill(&self, node: usize, loses_power: bool) {
        self.change(|state| {
            // A server that is about to start must exist before it can be killed.
            state.run_turn(node);
            state.machines[node].commands.clear();
            state.set_running(node, false);
            state.network.dark.extend(loses_power.then_some(node));
            state.apply(node, Frame::Kill { loses_power });
            state.record(node, ActivityKind::Killed(loses_power));
        });
    }

    pub(crate) fn set_paused(&self, node: usize, is_paused: bool) {
        self.change(|state| {
            state.apply(node, if is_paused { Frame::Pause } else { Frame::Resume });
        });
    }

    /// Sends a frame, and waits until the machine reports that it has stopped.
    async fn await_stop(&self, node: usize, request: Frame, limit: Duration) -> Option<String> {
        self.change(|state| {
            state.machines[node].stopped_after = None;
            state.machines[node].inbox.push(request);
        });
        for _ in 0..limit.as_millis() {
            sleep(Duration::from_millis(1)).await;
            if let Some(operation) = self.state().machines[node].stopped_after.take() {
                return Some(operation);
            }
        }
        None
    }

    /// Kills a node at a crash point, optionally by a power loss, or else after `limit`. Returns a
    /// description of the point, if it came in time.
    pub async fn crash_at(
        &self,
        node: usize,
        point: CrashPoint,
        limit: Duration,
        loses_power: bool,
    ) -> Option<String> {
        self.crash_with_effect(node, point, limit, loses_power).await.0
    }

    /// Like [`Simulation::crash_at`], but also returns whether the crash has tested anything. Only
    /// a power loss on a node that has written nothing has not.
    #[doc(hidden)]
    pub async fn crash_with_effect(
        &self,
        node: usize,
        point: CrashPoint,
        limit: Duration,
        loses_power: bool,
    ) -> (Option<String>, bool) {
        if loses_power {
            self.interrupt_writes(node);
        }
        let operation = self.await_stop(node, point.into_frame(), limit).await;
        if !loses_power {
            self.kill(node, false);
            return (operation, true);
        }
        let has_effect = self.lose_power(node, None) || operation.is_some();
        (operation, has_effect)
    }

    /// See [`Machines::cut_power`](crate::Machines::cut_power).
    pub(crate) async fn cut_power(&self, node: usize, tear: Option<u64>) -> bool {
        self.cut_power_after(node, tear, 1).await
    }

    /// Like [`Machines::cut_power`](crate::Machines::cut_power), but a `tear` affects the last of
    /// the node's next `writes` writes.
    pub async fn cut_power_after(&self, node: usize, tear: Option<u64>, writes: u64) -> bool {
        let mut has_torn = false;
        if self.state().network.dark.contains(&node) {
            // Nothing runs that could write.
        } else if tear.is_some() {
            self.interrupt_writes(node);
            let request = CrashPoint::After(writes, FileOperation::Write).into_frame();
            has_torn = self.await_stop(node, request, TEAR_WAIT).await.is_some();
        } else {
            self.await_stop(node, Frame::StallSyncs, SYNC_WAIT).await;
            sleep(LAST_SYNC_TIME).await;
        }
        let had_writes = self.lose_power(node, tear.filter(|_| has_torn));
        if tear.is_some() { has_torn } else { had_writes }
    }

    /// Cuts a node's power without waiting for a write or a sync.
    #[doc(hidden)]
    pub fn cut_power_now(&self, node: usize) {
        self.lose_power(node, None);
    }

    /// Keeps every further sync of a node from completing, until the node is killed.
    #[doc(hidden)]
    pub fn stall_syncs(&self, node: usize) {
        self.change(|state| state.apply(node, Frame::StallSyncs));
    }

    /// Holds back what `src` sends from now on, on the connections that it already has with `dest`,
    /// until `duration` has passed. New connections are not affected, and so overtake those.
    #[doc(hidden)]
    pub fn hold_connections(&self, src: usize, dest: usize, duration: Duration) {
        let mut state = self.state();
        let until = state.now.saturating_add(duration.as_millis().try_into().unwrap_or(u64::MAX));
        state.network.hold_all(src, dest, until);
    }

    /// Makes `files` the whole, durable data of a node that is down. Their paths must be relative,
    /// and one that ends with a slash is a directory.
    #[doc(hidden)]
    pub fn replace_files(&self, node: usize, files: BTreeMap<String, Vec<u8>>) {
        self.state().execute(node, Request::ReplaceFiles(files));
    }

    fn interrupt_writes(&self, node: usize) {
        let mut state = self.state();
        if state.network.variations.writeback(0) != Writeback::Nothing {
            state.machines[node].inbox.push(Frame::InterruptWrites);
        }
    }

    /// Returns whether the node has written anything since the load began.
    fn lose_power(&self, node: usize, tear: Option<u64>) -> bool {
        self.kill(node, true);
        let mut state = self.state();
        state.machines[node].power_losses += 1;
        let seed = state.machines[node].power_losses << 16 | node as u64;
        let loss = PowerLoss { tear, writeback: state.network.variations.writeback(seed) };
        let Some(Reply::RolledBack { had_writes, losses }) =
            state.execute(node, Request::RollBack(loss))
        else {
            return false;
        };
        let view_losses = state.roll_back_view(node, loss);
        let had_writes = had_writes || view_losses.is_some();
        for loss in losses.into_iter().chain(view_losses.unwrap_or_default()) {
            state.observe(Observation::Effect(format!(
                "{} loses {loss}",
                state.machines[node].name
            )));
            state.add_to_journal(node, JournalEvent::Loss(loss.clone()));
            state.record(node, ActivityKind::Discarded(loss));
        }
        had_writes
    }

    /// Makes a node's disk fail for a while, and then kills the node. Returns the first failure.
    pub async fn fail_disk(
        &self,
        node: usize,
        failure: DiskFailure,
        length: Duration,
        loses_power: bool,
    ) -> Option<String> {
        let end = Instant::now() + length;
        let first = self.await_stop(node, Frame::FailDisk { failure }, length).await;
        sleep_until(end).await;
        match loses_power {
            true => drop(self.lose_power(node, None)),
            false => self.kill(node, false),
        }
        first
    }

    /// Stalls the thread of a node that reaches such a point after `skip` others, or its process.
    pub fn begin_stall(&self, node: usize, point: StallPoint, skip: u64, whole_process: bool) {
        let frame = Frame::Stall { point, skip, whole_process };
        self.change(|state| state.machines[node].inbox.push(frame));
    }

    /// Lets a node's threads continue. Returns a description of the stall, if there was one.
    pub fn end_stall(&self, node: usize) -> Option<String> {
        self.change(|state| {
            state.machines[node].inbox.push(Frame::EndStall);
            state.machines[node].stalled.take()
        })
    }

    /// Makes everything on all disks durable.
    pub(crate) fn sync(&self) {
        let mut state = self.state();
        for index in 0..state.machines.len() {
            state.execute(index, Request::Sync);
        }
        state.begin_following_view();
    }

    /// See [`Machines::corrupt_file`](crate::Machines::corrupt_file).
    pub(crate) fn corrupt_file(&self, node: usize, damage: Damage, seed: u64) -> Option<String> {
        match self.state().execute(node, Request::Corrupt(damage, seed))? {
            Reply::Corrupted { description } => description,
            _ => None,
        }
    }

    /// Resets the connections between a node and all others. Returns whether there were any.
    pub fn reset_connections(&self, node: usize) -> bool {
        self.change(|state| state.network.reset_connections(state.now + 1, node))
    }

    /// Sets how far a node's wall clock is ahead.
    pub fn set_clock_offset(&self, node: usize, offset_us: i64) {
        let start = self.state().environment.wall_offset();
        let offset = start.saturating_add_signed(offset_us.saturating_mul(1_000));
        if std::mem::replace(&mut self.state().machines[node].wall_offset, offset) != offset {
            // A wait until a wall-clock time may now end sooner.
            self.change(|state| state.machines[node].deadline = state.now);
        }
    }

    /// Returns whether a node has read a changed wall clock since the previous call.
    #[must_use]
    pub fn was_clock_read(&self, node: usize) -> bool {
        std::mem::take(&mut self.state().machines[node].has_read_clock)
    }
}
