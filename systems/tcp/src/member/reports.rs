//! A member's log output: one line per state change.

use squall_node::{Duration, Instant};

use super::Runtime;
use crate::links::Reachability;

/// Interval between checks for changes to report.
const REPORT_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Delay after startup before the node's state is reported, so that it can find the leader first.
const STARTUP_DELAY: Duration = Duration::from_millis(1_500);
/// How long a previously full disk must have free space before this is reported.
const FREE_SPACE_DELAY: Duration = Duration::from_secs(10);
/// Minimum interval between identical log messages.
const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of messages tracked for rate limiting; at the limit, the table is cleared.
const RATE_LIMITED_LOGS_MAX: usize = 100;

/// The most recently reported state.
#[derive(Debug, Default)]
pub(super) struct ReportedState {
    last_check: Instant,
    /// The door's summary of the node.
    summary: String,
    space: DiskSpaceState,
    /// The reason that each member was rejected, or an empty string if it is accepted.
    pub(super) refusals: Vec<String>,
}

/// The reported state of the disk's free space.
#[derive(Debug, Default)]
struct DiskSpaceState {
    /// When the disk was last full; `None` once it is reported to have space.
    full_at: Option<Instant>,
}

impl DiskSpaceState {
    /// Returns `Some(true)` to report a full disk, or `Some(false)` to report free space. A disk
    /// that keeps alternating between the two is reported only once.
    fn update(&mut self, now: Instant, is_full: bool) -> Option<bool> {
        if is_full {
            return self.full_at.replace(now).is_none().then_some(true);
        }
        let has_space = now.since(self.full_at?) >= FREE_SPACE_DELAY;
        has_space.then(|| {
            self.full_at = None;
            false
        })
    }
}

impl Runtime<'_> {
    /// Logs a message, unless the same one was logged recently.
    pub(super) fn log(&mut self, text: String) {
        let now = self.now();
        let is_known = |last: &Instant| now.since(*last) < LOG_REPEAT_INTERVAL;
        if self.last_logged.get(&text).is_some_and(is_known) {
            return;
        }
        (self.options.remark)(&text);
        if self.last_logged.len() == RATE_LIMITED_LOGS_MAX {
            self.last_logged.clear();
        }
        self.last_logged.insert(text, now);
    }

    /// Logs any changes in leadership, connectivity and free disk space.
    pub(super) fn log_state_changes(&mut self, now: Instant) {
        if now.since(self.reported.last_check) < REPORT_CHECK_INTERVAL {
            return;
        }
        self.reported.last_check = now;
        let log = self.options.remark;
        let should_log = self.directory.group != 0 && !self.handles.is_status_polled;
        // Until the group is founded, only the missing members are reported.
        if should_log {
            let members = self.options.members.iter().zip(&self.directory.directory_ids);
            for (link, (peer, &disk)) in self.peers.links.iter_mut().zip(members) {
                // Do not report a member that has never connected.
                let Some(link) = link.as_mut().filter(|_| disk != 0) else { continue };
                match link.poll_reachability(now) {
                    None => {}
                    Some(Reachability::Lost(reason)) => {
                        log(&format!(
                            "no connection to {} at {}: {reason}",
                            peer.name, peer.address
                        ));
                    }
                    Some(Reachability::Restored(after)) => {
                        let seconds = after.as_millis().div_ceil(1_000);
                        log(&format!("reconnected to {} after {seconds} s", peer.name));
                    }
                }
            }
        }
        if should_log
            && let Some(summary) = self.protocol.summary(&self.driver.get().view())
            && summary != self.reported.summary
            && now.since(Instant(0)) >= STARTUP_DELAY
        {
            log(&summary);
            self.reported.summary = summary;
        }
        let is_full = squall_node::Disk::is_nearly_full(&mut self.disk.store);
        if let Some(is_full) = self.reported.space.update(now, is_full) {
            let data = self.options.data.display();
            log(&match is_full {
                true => {
                    format!(
                        "the disk holding {data} is full, apart from the space for the next \
                         snapshot; new data is rejected until space is freed"
                    )
                }
                false => format!("the disk holding {data} has free space again"),
            });
        }
    }

    /// Logs that a member was rejected, or accepted again if `reason` is empty. Each change is
    /// logged once, however often the member retries.
    pub(super) fn log_refusal(&mut self, from: usize, reason: &str) {
        self.reported.refusals.resize(self.peers.incarnations.len(), String::new());
        let Some(last) = self.reported.refusals.get_mut(from) else { return };
        if last == reason {
            return;
        }
        let name = &self.options.members[from].name;
        (self.options.remark)(&match reason {
            "" => format!("{name} is accepted again"),
            _ => format!("{name} was rejected: {reason}"),
        });
        reason.clone_into(last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_is_full_again_and_again_is_reported_once() {
        let (mut space, second) = (DiskSpaceState::default(), Duration::from_secs(1));
        let mut reports = Vec::new();
        for at in 0..40 {
            let is_full = (5..20).contains(&at) && at % 2 == 1;
            let change = space.update(Instant(0) + second.saturating_mul(at), is_full);
            reports.extend(change.map(|is_full| (at, is_full)));
        }
        assert_eq!(reports, [(5, true), (29, false)]);
    }
}
