//! The reports that members return for pings, and the pin that suspends garbage collection.

use bytes::Bytes;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use squall_collections::SortedSet;

use super::{Store, StoreState};
use crate::{ExtentId, Membership, ShardRequest, decode, encode};

/// Maximum number of lost extents that a report lists. Further ones are only counted.
pub(super) const LISTED_MAX: usize = 100;

/// The results of a member's last pass over its own shards.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Inventory {
    /// The shards that it lacks, and has not been able to rebuild yet.
    pub(super) missing: u64,
    /// The extents that have too few intact shards to be rebuilt, and the first of them.
    pub(super) lost: u64,
    pub(super) lost_extents: SortedSet<ExtentId>,
}

/// A member's condition. It is sent as MessagePack, like the types of the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct MemberReport {
    /// Changes whenever the member restarts.
    epoch: u64,
    /// `None` until the member has completed a pass.
    pub(super) inventory: Option<Inventory>,
    pub(super) is_rebuilding: bool,
    accepts_shards: bool,
    pins_garbage: bool,
    /// The number of retired members that all its open and future writes avoid.
    pub(super) avoided: usize,
    /// See [`Host::free_bytes`](crate::Host::free_bytes). It follows the report, where older
    /// members ignore it.
    #[serde(skip)]
    pub(super) free_bytes: Option<u64>,
}

/// Keeps all members from removing garbage while it exists.
pub(crate) struct GarbagePin<'s>(&'s Store);

impl Drop for GarbagePin<'_> {
    fn drop(&mut self) {
        self.0.lock_state().pins -= 1;
    }
}

impl StoreState {
    /// Records the response to a ping. One that cannot be decoded counts as no report.
    pub(super) fn record_report(&mut self, member: u8, mut bytes: &[u8]) {
        let Ok(mut report) = decode::<MemberReport>(&mut bytes) else {
            self.reports.remove(&member);
            self.full.remove(&member);
            return;
        };
        report.free_bytes = decode(&mut bytes).ok();
        if !report.accepts_shards {
            self.full.insert(member);
        } else if self.full.remove(&member) {
            self.is_pass_due = true;
        }
        let before = self.reports.get(&member).map(|report| report.epoch);
        self.restarts += u64::from(report.is_rebuilding || before != Some(report.epoch));
        self.reports.insert(member, report);
    }
}

impl Store {
    /// Returns the response to another member's ping.
    #[must_use]
    pub fn encode_report(&self) -> Bytes {
        let retired = self.membership().retired.len();
        let (is_rebuilding, accepts_shards) =
            (self.host.pending_rebuild().is_some(), self.host.accepts_shards());
        let (corruption, state) = (self.host.latest_corruption(), self.lock_state());
        let mut inventory = state.inventory.clone();
        // Corruption counts as soon as it is found, before a pass has assessed it.
        if let Some(inventory) = inventory.as_mut().filter(|it| it.missing + it.lost == 0) {
            inventory.missing = (corruption > state.assessed_corruption).into();
        }
        let report = MemberReport {
            epoch: state.writer.as_ref().map_or(0, |writer| writer.epoch),
            inventory,
            is_rebuilding,
            accepts_shards,
            pins_garbage: state.pins > 0,
            avoided: state.open_writes.values().copied().fold(retired, usize::min),
            free_bytes: self.host.free_bytes(),
        };
        let mut bytes = encode(&report);
        bytes.extend(report.free_bytes.iter().flat_map(encode));
        bytes.into()
    }

    /// Pings all members that are not known to be down, so that their reports are current.
    pub(super) async fn refresh_reports(&self) {
        let Membership { active, retired } = self.membership();
        let members = active.into_iter().chain(retired).filter(|member| !self.is_down(*member));
        let pings = members.map(|member| self.call_shard(member, ShardRequest::Ping, Bytes::new()));
        join_all(pings.collect::<Vec<_>>()).await;
    }

    /// Keeps the shards of every later snapshot of the index, as long as this member is reachable.
    pub(crate) fn pin_garbage(&self) -> GarbagePin<'_> {
        self.lock_state().pins += 1;
        GarbagePin(self)
    }

    /// Returns whether a backup may need the shards that were found to be garbage just now.
    pub(super) async fn is_garbage_pinned(&self) -> bool {
        if !self.lock_state().reports.is_empty() {
            self.refresh_reports().await;
        }
        let state = self.lock_state();
        state.pins > 0 || state.reports.values().any(|report| report.pins_garbage)
    }
}
