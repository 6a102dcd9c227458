//! Variations: the behaviors that Linux may show, but that simulated servers get only if their plan
//! asks for them.

use serde::{Deserialize, Serialize};

use crate::Plan;

/// An optional behavior of simulated machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Variation {
    /// Delays differ between connections and between messages.
    Jitter,
    /// A TCP write that is larger than a segment arrives in parts.
    SplitReads,
    /// A TCP write of any size arrives in parts.
    SplitSmallReads,
    /// A large nonblocking TCP write accepts only a part of its bytes.
    ShortWrites,
    /// The port of a closed connection stays in `TIME_WAIT`.
    TimeWait,
    /// A thread loses its CPU for some milliseconds.
    ThreadDelays,
    /// A sync takes some milliseconds longer.
    SlowSyncs,
    /// After a pause, threads and ready descriptors are served in any order.
    ResumeOrder,
    /// The monotonic clock starts again after a power loss.
    ClockRestart,
    /// A power loss keeps some unsynced changes, in the combinations that ext4 allows.
    PartialWriteback,
    /// A power loss keeps unsynced changes to names independently of each other and of the data.
    UnorderedMetadata,
    /// The wall clock passes midnight right after one of its readings.
    Midnight,
    /// Directories are listed in any order, instead of by name.
    DirectoryOrder,
    /// A thread loses its CPU at a lock, an atomic instruction, or a line of a Python test.
    LockSwitches,
    /// The calls that the plan's [holds](crate::holds) name take a little longer.
    SlowCalls,
    /// A command starts at any time within the next 24 hours.
    TimeOfDay,
}

impl Variation {
    /// The variations of servers.
    pub const ALL: &[Self] = &[
        Self::Jitter,
        Self::SplitReads,
        Self::SplitSmallReads,
        Self::ShortWrites,
        Self::TimeWait,
        Self::ThreadDelays,
        Self::SlowSyncs,
        Self::ResumeOrder,
        Self::ClockRestart,
        Self::PartialWriteback,
        Self::UnorderedMetadata,
        Self::DirectoryOrder,
        Self::LockSwitches,
        Self::SlowCalls,
    ];

    /// The variations of a test command that runs on its own.
    pub const OF_COMMANDS: &[Self] = &[
        Self::ThreadDelays,
        Self::Midnight,
        Self::TimeOfDay,
        Self::SplitReads,
        Self::SplitSmallReads,
        Self::ShortWrites,
        Self::TimeWait,
        Self::SlowSyncs,
        Self::DirectoryOrder,
        Self::LockSwitches,
    ];

    /// Returns its name in plans, flags and reports.
    #[must_use]
    pub fn name(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    /// Describes it for a report.
    #[must_use]
    pub const fn effect(self) -> &'static str {
        match self {
            Self::Jitter => "some messages take a few ms longer than others",
            Self::SlowCalls => "a call takes long enough for others to overtake it",
            Self::SplitReads | Self::SplitSmallReads => "one write arrives in several reads",
            Self::ShortWrites => "a write accepts only a part of its bytes",
            Self::TimeWait => "without SO_REUSEADDR, a port stays in use for a minute",
            Self::ThreadDelays => "threads lose their CPU for a moment",
            Self::SlowSyncs => "syncs take a few ms longer",
            Self::ResumeOrder => "after a pause, work continues in any order",
            Self::ClockRestart => "the monotonic clock restarts after a power loss",
            Self::PartialWriteback => "a power loss keeps some unsynced writes",
            Self::UnorderedMetadata => "a name can reach the disk before earlier changes",
            Self::Midnight => "the second and the date change between two clock readings",
            Self::TimeOfDay => "the command starts at another time of day",
            Self::DirectoryOrder => "a directory is not listed in the order of its names",
            Self::LockSwitches => "threads lose their CPU between system calls",
        }
    }

    /// Returns whether all hunts use it without being asked to.
    #[must_use]
    pub const fn is_default(self) -> bool {
        !matches!(self, Self::SplitSmallReads)
    }

    /// Returns whether it changes the timing of nearly every run. The others rarely have an effect.
    #[must_use]
    pub const fn changes_timing(self) -> bool {
        matches!(self, Self::Jitter | Self::ThreadDelays | Self::SlowSyncs | Self::SplitSmallReads)
            || matches!(self, Self::LockSwitches)
    }
}

/// Makes the start of simulated servers independent of the rest of their plan, so that many runs
/// can share it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Boot {
    /// Replaces the plan's seed until the load begins.
    pub seed: u64,
    /// Whether the load waits until the servers have a leader.
    #[serde(default)]
    pub awaits_leader: bool,
    /// Whether the servers get no probe and no check before the load. Only the plan's warm-up then
    /// gives them time to become ready.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cold: bool,
}

/// A moment at which simulated machines get a new seed and new variations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Reseed {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The seed.
    pub seed: u64,
    /// The variations that apply until the next reseed.
    #[serde(default)]
    pub variations: Vec<Variation>,
    /// Whether a power loss under [`Variation::UnorderedMetadata`] keeps all unsynced changes to
    /// names and no unsynced data, instead of a random selection.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_only_names: bool,
}

/// Something that a simulated server has done, and by which a hunt tells runs apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Signal {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The node's index.
    pub node: usize,
    /// The meaning of `text`.
    pub kind: SignalKind,
    /// Identifies the signal across runs.
    pub text: String,
    /// For a crash point, the number of recent operations that a power loss could reorder.
    pub exposure: u64,
    /// For a crash point, whether its two operations are the same, such as two writes to one file.
    pub is_repetition: bool,
}

/// The kinds of [`Signal`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SignalKind {
    /// A log line, with its numbers masked.
    #[default]
    LogLine,
    /// Two consecutive file operations, which can be the `point` of a `kill-between-writes`.
    CrashPoint,
    /// A place in the code that reads the wall clock, which can be the `site` of a `stall`.
    ClockSite,
    /// A `Sometimes` or `Reachable` assertion that has become true.
    Goal,
}

impl Plan {
    /// Returns the variations that apply at any time.
    #[must_use]
    pub fn variations(&self) -> Vec<Variation> {
        let reseeds = &self.knobs.servers.reseeds;
        let applies = |it: &Variation| reseeds.iter().any(|reseed| reseed.variations.contains(it));
        Variation::ALL.iter().copied().filter(applies).collect()
    }
}
