//! This machine's clocks, and what this member knows about those of the others.
//!
//! Every hello and heartbeat carries the sender's readings. A member keeps the last ones of each
//! peer relative to its own uptime, so they stay usable while that peer is down.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::{AgreedTime, MachineClocks, Refusal, code, hash_bytes};

use crate::os::wall_ns;

/// Readings that differ by no more than this count as unchanged.
const JITTER_MS: i64 = 30;
/// A delayed message makes its sender's clocks seem behind, so they must stay behind for this long.
const CONFIRMATION_MS: i64 = 5_000;
/// A member uses its own wall clock unless it differs from the majority's by more than this.
const SKEW_MS_MAX: i64 = 1_000;

/// The offsets from the wall clock for [`agreed_unix_time`] and [`earliest_unix_time`]. They can be
/// global because a process runs only one member.
static CORRECTION_MS: AtomicI64 = AtomicI64::new(0);
static EARLIEST_CORRECTION_MS: AtomicI64 = AtomicI64::new(0);
/// Whether a member has needed its peers' clocks, and whether it has had those of a majority.
static NEEDS_COMPARISON: AtomicBool = AtomicBool::new(false);
static HAS_COMPARED: AtomicBool = AtomicBool::new(false);

/// Returns the time since the Unix epoch. It is that of this machine, unless the wall clocks of a
/// majority have outvoted it.
#[must_use]
pub fn agreed_unix_time() -> Duration {
    Duration::from_nanos(corrected_wall_ns(wall_ns()))
}

/// Returns a time that the wall clocks of a majority have reached. A deadline that is measured from
/// it cannot pass early.
///
/// # Errors
/// Fails until this member has heard from a majority.
pub fn earliest_unix_time() -> Result<Duration, Refusal> {
    if NEEDS_COMPARISON.load(Ordering::SeqCst) && !HAS_COMPARED.load(Ordering::SeqCst) {
        let text = "this member has yet to compare its clock with a majority's: try again";
        return Err(Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: text.to_owned() });
    }
    Ok(Duration::from_nanos(add_correction(wall_ns(), &EARLIEST_CORRECTION_MS)))
}

pub(crate) fn corrected_wall_ns(wall_ns: u64) -> u64 {
    add_correction(wall_ns, &CORRECTION_MS)
}

fn add_correction(wall_ns: u64, correction_ms: &AtomicI64) -> u64 {
    wall_ns.saturating_add_signed(correction_ms.load(Ordering::SeqCst).saturating_mul(1_000_000))
}

/// The readings of a machine's clocks, as they are sent to other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClockSample {
    boot_id: u64,
    uptime_ms: i64,
    unix_ms: i64,
}

impl ClockSample {
    pub(crate) fn now() -> Self {
        static BOOT_ID: LazyLock<u64> = LazyLock::new(read_boot_id);
        let boot_id = *BOOT_ID;
        let uptime = clock_gettime(UPTIME_CLOCK);
        Self {
            boot_id,
            uptime_ms: uptime.tv_sec * 1_000 + uptime.tv_nsec / 1_000_000,
            unix_ms: (wall_ns() / 1_000_000).cast_signed(),
        }
    }

    /// Returns the readings that the same clocks had `ms` earlier.
    pub(crate) const fn rewound_by(self, ms: i64) -> MachineClocks {
        let Self { boot_id, uptime_ms, unix_ms } = self;
        MachineClocks { boot_id, uptime_ms, unix_ms }.advanced_by(-ms)
    }
}

/// The clock that counts the time since the boot, including sleep.
#[cfg(target_os = "linux")]
const UPTIME_CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const UPTIME_CLOCK: ClockId = ClockId::Monotonic;

/// Returns an ID for [`UPTIME_CLOCK`]. If the system has none, every start counts as a reboot.
fn read_boot_id() -> u64 {
    #[cfg(target_os = "linux")]
    let id = std::fs::read("/proc/sys/kernel/random/boot_id").map(|mut id| {
        // A container may have its own offset from the machine's uptime.
        id.extend(std::fs::read("/proc/self/timens_offsets").unwrap_or_default());
        id
    });
    #[cfg(not(target_os = "linux"))]
    let id = (std::process::Command::new("sysctl").args(["-n", "kern.bootsessionuuid"]).output())
        .map(|output| output.stdout);

    id.ok().filter(|id| !id.is_empty()).map_or_else(wall_ns, |id| hash_bytes(&id))
}

/// The clocks of all members that have been heard from.
#[derive(Debug, Default)]
pub(crate) struct KnownClocks {
    /// This machine's readings when the member started.
    own: Option<MachineClocks>,
    peers: SortedMap<usize, PeerClocks>,
}

#[derive(Debug)]
struct PeerClocks {
    /// The peer's readings when this machine booted.
    at_boot: MachineClocks,
    /// This machine's uptime since which all of the peer's samples have been behind those readings.
    behind_since_ms: Option<i64>,
}

impl KnownClocks {
    /// Records what this machine's clocks read when the member started. That seems to change if the
    /// machine sleeps or its wall clock is set. Returns whether it has.
    pub(crate) fn record_own(&mut self, at_start: MachineClocks) -> bool {
        let has_changed = self.own.is_none_or(|known| differs(known, at_start));
        if has_changed {
            self.own = Some(at_start);
        }
        has_changed
    }

    /// Records a peer's sample, which arrived at `own`. Returns whether its clocks have changed.
    pub(crate) fn record_peer(
        &mut self,
        member: usize,
        sample: ClockSample,
        own: ClockSample,
    ) -> bool {
        let at_boot = sample.rewound_by(own.uptime_ms);
        if let Some(peer) = self.peers.get_mut(&member) {
            if !differs(peer.at_boot, at_boot) {
                peer.behind_since_ms = None;
                return false;
            }

            let may_be_delayed = at_boot.boot_id == peer.at_boot.boot_id
                && at_boot.uptime_ms < peer.at_boot.uptime_ms - JITTER_MS;
            if may_be_delayed
                && own.uptime_ms - *peer.behind_since_ms.get_or_insert(own.uptime_ms)
                    < CONFIRMATION_MS
            {
                return false;
            }
        }

        self.peers.insert(member, PeerClocks { at_boot, behind_since_ms: None });
        true
    }

    /// Returns each member's readings when this member, `me`, started.
    pub(crate) fn at_start(&self, me: usize, member_count: usize) -> Vec<Option<MachineClocks>> {
        let readings = |member| {
            let own = self.own?;
            if member == me {
                return Some(own);
            }
            Some(self.peers.get(&member)?.at_boot.advanced_by(own.uptime_ms))
        };
        (0..member_count).map(readings).collect()
    }
}

fn differs(known: MachineClocks, new: MachineClocks) -> bool {
    let jitter = JITTER_MS.cast_unsigned();
    known.boot_id != new.boot_id
        || known.uptime_ms.abs_diff(new.uptime_ms) > jitter
        || known.unix_ms.abs_diff(new.unix_ms) > jitter
}

/// Makes this process follow the majority wherever this machine's reading is far from it. Returns
/// whether that is so.
pub(crate) fn correct_wall_clock(own_unix_ms: i64, agreed: AgreedTime) -> bool {
    let correction_ms = |unix_ms: i64| {
        let skew_ms = unix_ms.saturating_sub(own_unix_ms);
        if skew_ms.saturating_abs() > SKEW_MS_MAX { skew_ms } else { 0 }
    };
    let nearest_ms = own_unix_ms.clamp(agreed.earliest_ms, agreed.latest_ms);
    CORRECTION_MS.store(correction_ms(nearest_ms), Ordering::SeqCst);
    EARLIEST_CORRECTION_MS.store(correction_ms(agreed.earliest_ms), Ordering::SeqCst);
    HAS_COMPARED.store(true, Ordering::SeqCst);
    correction_ms(agreed.earliest_ms) != 0
}

/// Sets whether [`earliest_unix_time`] waits for the first call of [`correct_wall_clock`].
pub(crate) fn set_needs_comparison(is_needed: bool) {
    NEEDS_COMPARISON.store(is_needed, Ordering::SeqCst);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(boot_id: u64, uptime_ms: i64) -> ClockSample {
        ClockSample { boot_id, uptime_ms, unix_ms: 1_000_000 + uptime_ms }
    }

    #[test]
    fn delayed_heartbeats_do_not_set_a_peers_clocks_back() {
        let mut clocks = KnownClocks::default();
        clocks.record_own(sample(1, 0).rewound_by(0));
        assert!(clocks.record_peer(1, sample(2, 500), sample(1, 100)));

        // This member was frozen for 10 s, and now reads the heartbeats that have queued up.
        for sent_ms in (750..=10_500).step_by(250) {
            assert!(!clocks.record_peer(1, sample(2, sent_ms), sample(1, 10_100)));
        }
        assert_eq!(clocks.at_start(0, 2)[1].unwrap().uptime_ms, 400);

        // A difference that lasts is real.
        assert!(!clocks.record_peer(1, sample(2, 11_000), sample(1, 11_000)));
        assert!(clocks.record_peer(1, sample(2, 16_000), sample(1, 16_000)));
        assert_eq!(clocks.at_start(0, 2)[1].unwrap().uptime_ms, 0);
    }

    #[test]
    fn the_clocks_of_peers_keep_running_while_this_machine_sleeps() {
        let mut clocks = KnownClocks::default();
        clocks.record_own(sample(1, 0).rewound_by(0));
        clocks.record_peer(1, sample(2, 500), sample(1, 100));

        assert!(!clocks.record_own(sample(1, 7_000).rewound_by(7_000)));
        assert!(clocks.record_own(sample(1, 67_000).rewound_by(7_000)));
        let uptimes = clocks.at_start(0, 3).into_iter().map(|clocks| Some(clocks?.uptime_ms));
        assert_eq!(uptimes.collect::<Vec<_>>(), [Some(60_000), Some(60_400), None]);
    }
}
