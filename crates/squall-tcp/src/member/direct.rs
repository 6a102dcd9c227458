//! Hands client requests from the door to the node without encoding them.
//!
//! The event loop knows neither type, so the door leaves the request in a slot that it shares with
//! the driver.

use std::cell::Cell;

use squall_node::{Disk, Drive, Driver, Effects, Moment, Node, Sender};

/// A driver with its node type erased.
pub(super) trait AnyDriver {
    fn get(&self) -> &dyn Drive;
    fn get_mut(&mut self) -> &mut dyn Drive;
    /// Delivers the request that is in the slot.
    fn step_direct(&mut self, at: Moment, from: Sender, disk: &mut dyn Disk, fx: &mut Effects);
}

/// A driver and its end of the slot.
pub(super) struct Direct<'a, N: Node> {
    pub(super) driver: Driver<N>,
    pub(super) slot: &'a Cell<Option<N::Message>>,
}

impl<N: Node> AnyDriver for Direct<'_, N> {
    fn get(&self) -> &dyn Drive {
        &self.driver
    }

    fn get_mut(&mut self) -> &mut dyn Drive {
        &mut self.driver
    }

    fn step_direct(&mut self, at: Moment, from: Sender, disk: &mut dyn Disk, fx: &mut Effects) {
        let request = self.slot.take().expect("the door has just parsed a direct request");
        self.driver.step_decoded(at, (from, request), disk, fx);
    }
}
