//! The former names of public methods, which released programs still use.

use std::time::Duration;

use serde_json::Value;
use squall_web::client::{Reply, RequestError};

use crate::members::load::{Counts, Pacer, Slot, Tally, User};
use crate::{Cluster, Endpoint, Invocation, RequestOutcome, WebRequest};

#[doc(hidden)]
impl RequestOutcome {
    #[deprecated = "use `from_reply`"]
    pub fn of(
        reply: Result<Reply, RequestError>,
        changes: bool,
        found: impl FnOnce(&Value) -> Option<String>,
    ) -> Self {
        Self::from_reply(reply, changes, found)
    }
}

#[doc(hidden)]
impl Cluster {
    #[deprecated = "use `record_invocation`"]
    pub fn note_asked(&mut self, asking: Invocation<'_>, index: u64) {
        self.record_invocation(asking, index);
    }

    #[deprecated = "use `record_completion`"]
    pub fn note_known(
        &mut self,
        asking: Invocation<'_>,
        known: &RequestOutcome,
        index: u64,
    ) -> String {
        self.record_completion(asking, known, index)
    }
}

#[doc(hidden)]
impl Pacer {
    #[deprecated = "use `next_slot`"]
    pub fn next(&self) -> Slot {
        self.next_slot()
    }

    #[deprecated = "use `wait_for_change`"]
    pub fn rest(&self, most: Duration, may_rest: impl FnOnce() -> bool) -> u64 {
        self.wait_for_change(most, may_rest)
    }
}

#[doc(hidden)]
impl Tally {
    #[deprecated = "use `with_counts`"]
    pub fn count<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T {
        self.with_counts(change)
    }

    #[deprecated = "use `report_losses`"]
    pub fn lose(&self, faults: &[String]) {
        self.report_losses(faults);
    }

    #[deprecated = "use `publish_verdict`"]
    pub fn tell(&self, rate: u64) {
        self.publish_verdict(rate);
    }

    #[deprecated = "use `publish_counts`"]
    pub fn tell_now(&self) {
        self.publish_counts();
    }
}

#[doc(hidden)]
impl User {
    #[deprecated = "use `send`"]
    pub fn ask(&mut self, request: &impl WebRequest, at: u64, slot: Slot) -> RequestOutcome {
        self.send(request, at, slot)
    }

    #[deprecated = "use `send_write`"]
    pub fn change(&mut self, request: &impl WebRequest, at: u64, slot: Slot) -> RequestOutcome {
        self.send_write(request, at, slot)
    }
}

#[doc(hidden)]
impl Endpoint {
    #[deprecated = "use `optional`"]
    pub const fn extra(self) -> Self {
        self.optional()
    }
}
