//! The choices of one simulated run of a test command. It is to such a run what a
//! [`Plan`](crate::Plan) is to the run of a cluster.

use serde::{Deserialize, Serialize};

use crate::variations::Variation;

/// All the choices of a simulated run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Schedule {
    /// The seed of the thread switches, the random bytes and the variations.
    pub seed: u64,
    /// The variations that apply.
    pub variations: Vec<Variation>,
    /// The delays of its threads. By default, they are drawn from the seed.
    pub delays: Option<Vec<Delay>>,
    /// Whether those delays are placed by counting all steps, instead of those at the same site.
    /// That suits an edit which changes a function, but adds no step.
    pub counts_steps: bool,
    /// The time of [`Variation::Midnight`], in ns since the start of the run.
    pub midnight_ns: u64,
    /// Replaces `seed` during the runtime's start-up, which then has no variations, so that many
    /// runs can share it.
    pub boot_seed: Option<u64>,
    /// The number of process IDs and ports that are skipped. The sites of delays depend on it.
    pub id_offset: u16,
    /// Starts the run this much later. It serves to find out whether the time decides a run.
    #[serde(skip)]
    pub shift_hours: u16,
    /// Whether the thread with the highest priority runs, instead of a random one.
    pub has_priorities: bool,
    /// The longest delay, unless it is [`DEFAULT_DELAY_MS_MAX`].
    pub delay_ms_max: Option<u16>,
    /// From this step on, threads have fixed priorities, which the second number selects. If that
    /// is even, a thread also runs until it waits. It serves to find the step that decides a run.
    #[serde(skip)]
    pub fixed_order: Option<(u64, u64)>,
}

/// It just outlasts the common sleep of 100 ms.
pub const DEFAULT_DELAY_MS_MAX: u16 = 120;

/// The kinds of step at which a thread can be delayed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StepKind {
    /// A system call or a clock reading.
    #[default]
    Call,
    /// An atomic instruction, with which every lock begins.
    Atomic,
    /// A line of a Python project.
    Line,
}

impl StepKind {
    /// Returns the variation that allows delays at such a step.
    #[must_use]
    pub const fn variation(self) -> Variation {
        match self {
            Self::Call => Variation::ThreadDelays,
            Self::Atomic | Self::Line => Variation::LockSwitches,
        }
    }
}

/// A period in which one thread gets no CPU.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Delay {
    /// A hash of the place in the code at which the thread takes the step before the delay.
    pub site: u64,
    /// The position of that step among those at the same site.
    pub visit: u64,
    /// The position of that step among all steps.
    pub step: u64,
    /// Its length.
    pub ms: u16,
    /// Its start in the run that reported it.
    pub at_ms: u64,
    /// The thread, and its last step.
    pub what: String,
    /// The kind of that step.
    pub kind: StepKind,
}

impl Delay {
    /// Returns whether two delays follow the same step.
    #[must_use]
    pub const fn has_step_of(&self, other: &Self) -> bool {
        self.site == other.site && self.visit == other.visit
    }
}
