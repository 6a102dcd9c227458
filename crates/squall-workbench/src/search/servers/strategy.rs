//! The kinds of run in a hunt on servers, and how they share its time.

/// The way in which the plan of a run was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strategy {
    /// Many concurrent requests without a fault, in the first run.
    OpeningBurst,
    /// One kind of fault in its most effective shape, in one of the next runs.
    OpeningFault,
    /// A random episode on a cluster that has just booted.
    Fresh,
    /// A random episode after an earlier run.
    Extension,
    /// A crash at a file operation that an earlier run has reached.
    CrashPoint,
    /// A stall at a place where an earlier run has read the wall clock.
    ClockSite,
    /// A random episode from the moment at which a `Sometimes` assertion has become true.
    Goal,
    /// A node is away under heavy load, so that the others compact their logs without it.
    HeavyLoad,
    /// Faults that outlast leases and sessions.
    Outage,
    /// One schedule of the usual length, as in real time or with `--time-limit`.
    FullLength,
    /// Requests one at a time, which show the reads and writes of each operation.
    Survey,
    /// Calls are held after a read or between two writes, while other requests or faults intervene.
    Conflict,
    /// Many concurrent requests without a fault, in a later run.
    Burst,
    /// A burst on servers that have not served any request yet.
    ColdStart,
    /// A few requests and then a long wait, which shows the crash points of periodic saves.
    DelayedSave,
}

/// A strategy, and the runs to which it is limited.
#[derive(Clone, Copy)]
pub(super) struct Choice {
    pub(super) strategy: Strategy,
    /// It skips the signals at which this many runs have branched.
    pub(super) tries_max: u64,
    blocks: Blocks,
}

#[derive(Clone, Copy)]
enum Blocks {
    All,
    /// The first of this many blocks.
    First(u64),
    /// The last in each group of this many blocks.
    OneIn(u64),
}

/// Each block of this many runs has every kind of run.
pub(super) const BLOCK_RUNS: u64 = BLOCK.len() as u64;
/// The number of runs that continue from the moment at which an assertion has become true.
const GOAL_TRIES_MAX: u64 = 8;

/// The choices for each run of a block. The first that is possible applies, or else
/// [`Strategy::Fresh`].
const BLOCK: [&[Choice]; 8] = {
    use Strategy::{ClockSite, CrashPoint, Extension, Goal, HeavyLoad, Outage};
    [
        &[any(CrashPoint)],
        &[any(Outage).in_blocks(Blocks::First(4))],
        &[any(ClockSite)],
        &[any(Goal).with_tries(GOAL_TRIES_MAX), any(Extension)],
        &[any(CrashPoint).with_tries(2), any(ClockSite).with_tries(2), any(Extension)],
        &[any(ClockSite).with_tries(2), any(CrashPoint).with_tries(1), any(Extension)],
        &[any(HeavyLoad).in_blocks(Blocks::OneIn(3)), any(CrashPoint).with_tries(1)],
        &[any(Outage)],
    ]
};

const fn any(strategy: Strategy) -> Choice {
    Choice { strategy, tries_max: u64::MAX, blocks: Blocks::All }
}

impl Strategy {
    /// Returns its name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::OpeningBurst => "opening-burst",
            Self::OpeningFault => "opening-fault",
            Self::Fresh => "fresh",
            Self::Extension => "extension",
            Self::CrashPoint => "crash-point",
            Self::ClockSite => "clock-site",
            Self::Goal => "goal",
            Self::HeavyLoad => "heavy-load",
            Self::Outage => "outage",
            Self::FullLength => "full-length",
            Self::Survey => "survey",
            Self::Conflict => "conflict",
            Self::Burst => "burst",
            Self::ColdStart => "cold-start",
            Self::DelayedSave => "delayed-save",
        }
    }

    /// Returns whether its plans begin like that of an earlier run.
    pub(super) const fn is_branch(self) -> bool {
        matches!(self, Self::Extension | Self::CrashPoint | Self::ClockSite | Self::Goal)
    }
}

impl Choice {
    /// Returns the choices for the run with this number, in the order of preference.
    pub(super) fn for_run(number: u64) -> impl Iterator<Item = Self> {
        let block = number / BLOCK_RUNS;
        let slot = usize::try_from(number % BLOCK_RUNS).expect("a block is short");
        BLOCK[slot].iter().copied().filter(move |choice| match choice.blocks {
            Blocks::All => true,
            Blocks::First(count) => block < count,
            Blocks::OneIn(count) => (block + 1).is_multiple_of(count),
        })
    }

    const fn with_tries(self, tries_max: u64) -> Self {
        Self { tries_max, ..self }
    }

    const fn in_blocks(self, blocks: Blocks) -> Self {
        Self { blocks, ..self }
    }
}
