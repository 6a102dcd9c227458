//! The faults of simulated machines.

use std::path::Path;
use std::time::Duration;

use squall_kernel::Frame;
use tokio::time::sleep;

use super::{EPOCH_NS, Simulation, State};
use crate::{LAST_SYNC_TIME, SYNC_WAIT, TEAR_WAIT};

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

impl State {
    /// Sends a frame, and waits for its effect.
    fn apply(&mut self, node: usize, frame: Frame) {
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
            state.network.dark.extend(loses_power.then_some(node));
            state.apply(node, Frame::Kill { loses_power });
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

    /// Kills a node right after its next `count` file operations of a kind, or else after `limit`.
    /// Returns a description of the last operation, if it came in time.
    pub async fn kill_after(
        &self,
        node: usize,
        (count, kind): (u64, FileOperation),
        limit: Duration,
    ) -> Option<String> {
        let request = Frame::StopAfter { operations: count, kinds: kind as u32 };
        let operation = self.await_stop(node, request, limit).await;
        self.kill(node, false);
        operation
    }

    /// See [`Machines::cut_power`](crate::Machines::cut_power).
    pub(crate) async fn cut_power(&self, node: usize, tear: Option<u64>) -> bool {
        let mut has_torn = false;
        if self.state().network.dark.contains(&node) {
            // Nothing runs that could write.
        } else if tear.is_some() {
            let request = Frame::StopAfter { operations: 1, kinds: FileOperation::Write as u32 };
            has_torn = self.await_stop(node, request, TEAR_WAIT).await.is_some();
        } else {
            self.await_stop(node, Frame::StallSyncs, SYNC_WAIT).await;
            sleep(LAST_SYNC_TIME).await;
        }
        self.kill(node, true);
        let mut state = self.state();
        let Some(mirror) = &mut state.machines[node].mirror else { return false };
        let was_used = mirror.cut_power(tear.filter(|_| has_torn));
        let inodes = mirror.restore_inodes();
        state.machines[node].inbox.extend(inodes);
        if let Err(error) = &was_used {
            state.fail(node, &format!("has data that could not be rolled back: {error}"));
        }
        if tear.is_some() { has_torn } else { was_used.unwrap_or(false) }
    }

    /// Makes everything on all disks durable.
    pub(crate) fn sync(&self) {
        self.state()
            .machines
            .iter_mut()
            .flat_map(|it| &mut it.mirror)
            .for_each(super::Mirror::sync);
    }

    /// Lets `damage` change the real files of a node that is down, and makes the result durable.
    pub(crate) fn change_files<T>(&self, node: usize, damage: impl FnOnce(&Path) -> T) -> T {
        let machine = &mut self.state().machines[node];
        let result = damage(&machine.dir);
        machine.mirror.iter_mut().for_each(super::Mirror::reload_all);
        result
    }

    /// Resets the connections between a node and all others. Returns whether there were any.
    pub fn reset_connections(&self, node: usize) -> bool {
        self.change(|state| state.network.reset_connections(state.now + 1, node))
    }

    /// Sets how far a node's wall clock is ahead.
    pub fn set_clock_offset(&self, node: usize, offset_us: i64) {
        let offset = EPOCH_NS.saturating_add_signed(offset_us.saturating_mul(1_000));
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
