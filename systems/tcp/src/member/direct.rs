//! Hands client requests from the door to the node in batches, without encoding them.
//!
//! The event loop knows neither type, so the door leaves the request in a slot that it shares with
//! the driver.

use std::cell::Cell;

use squall_node::{Disk, Driver, DynDriver, Effects, EventNo, Moment, Node, Sender};

use super::Runtime;
use crate::os::wall_ns;

/// Maximum number of requests in a batch. A full one is delivered at once.
pub(super) const BATCH_MAX: usize = 1_024;

/// A driver with its node type erased.
pub(super) trait AnyDriver {
    fn get(&self) -> &dyn DynDriver;
    fn get_mut(&mut self) -> &mut dyn DynDriver;
    /// Moves the request that is in the slot to the batch.
    fn add_to_batch(&mut self, from: Sender);

    fn deliver_batch(&mut self, at: Moment, disk: &mut dyn Disk, fx: &mut Effects);
}

/// A driver and its end of the slot.
pub(super) struct DirectDriver<'a, N: Node> {
    pub(super) driver: Driver<N>,
    pub(super) slot: &'a Cell<Option<N::Message>>,
    pub(super) batch: Vec<(Sender, N::Message)>,
}

impl<N: Node> AnyDriver for DirectDriver<'_, N> {
    fn get(&self) -> &dyn DynDriver {
        &self.driver
    }

    fn get_mut(&mut self) -> &mut dyn DynDriver {
        &mut self.driver
    }

    fn add_to_batch(&mut self, from: Sender) {
        let request = self.slot.take().expect("the door has just parsed a direct request");
        self.batch.push((from, request));
    }

    fn deliver_batch(&mut self, at: Moment, disk: &mut dyn Disk, fx: &mut Effects) {
        self.driver.step_decoded_batch(at, self.batch.drain(..), disk, fx);
    }
}

impl Runtime<'_> {
    /// Adds the request that the door has just left in the slot to the batch. It is never traced.
    pub(super) fn add_to_batch(&mut self, from: Sender, is_slow: bool) {
        self.driver.add_to_batch(from);
        self.inbound.batched += 1;
        if is_slow || self.inbound.batched == BATCH_MAX {
            self.deliver_batch();
        }
    }

    /// Delivers the batch, which must precede any other input.
    pub(super) fn deliver_batch(&mut self) {
        if std::mem::take(&mut self.inbound.batched) > 0 {
            let moment = self.next_untraced_moment();
            self.with_keepalive(|Self { driver, disk, effects, .. }| {
                driver.deliver_batch(moment, &mut disk.store, effects);
            });
        }
    }

    pub(super) fn next_untraced_moment(&mut self) -> Moment {
        self.time.events += 1;
        self.time.last_event = self.time.events;
        let (event, lineage) = (EventNo(self.time.events), self.time.key.child(self.time.events));
        Moment { now: self.now(), wall: wall_ns(), event, lineage }
    }
}
