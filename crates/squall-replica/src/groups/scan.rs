//! Scans that stay complete while leaders move.
//!
//! A client scans every member, and each member returns the keys of the groups that it leads. So
//! that no group falls between two members, a cursor carries its set of groups to the end of the
//! scan, and a new scan also covers the groups that the member led recently. Keys of a group that
//! has moved may therefore be returned twice, which Redis allows.

use alloc::vec::Vec;

use squall_node::{Duration, Instant};

use super::{Groups, ShardedService, is_led_by};

/// How long a former leader still includes a group in new scans.
const FORMER_LEADER_WINDOW: Duration = Duration::from_secs(60);

impl<S: ShardedService> Groups<S> {
    /// Records the non-empty groups that this member leads.
    pub(super) fn record_led_groups(&mut self, now: Instant) {
        for (group, replica) in &self.replicas {
            let has_keys = replica.node().state().is_some_and(|state| S::keys_count(state) > 0);
            if has_keys && is_led_by(replica, self.me) {
                self.last_led.insert(*group, now);
            }
        }
    }

    /// If `request` is a scan, widens `groups` from those led now to those that it must cover. The
    /// scan restarts if its cursor lacks one of them.
    pub(super) fn widen_scan(
        &self,
        request: S::Message,
        groups: &mut Vec<u16>,
        now: Instant,
    ) -> S::Message {
        let Some(covered) = S::scanned_groups(&request) else { return request };
        let bit = |group: u16| 1_u64.checked_shl(group.into()).unwrap_or(0);
        let is_recent = |at: &Instant| covered == 0 && now.since(*at) < FORMER_LEADER_WINDOW;
        let is_needed = |group: &u16| {
            groups.contains(group)
                || covered & bit(*group) != 0
                || self.last_led.get(group).is_some_and(is_recent)
        };
        *groups = (0..self.layout.groups).filter(is_needed).collect();
        let needed = groups.iter().fold(0, |set, group| set | bit(*group));
        if needed == covered { request } else { S::restart_scan(request, needed) }
    }
}
