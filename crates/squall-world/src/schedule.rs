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
    /// The delays of [`Variation::ThreadDelays`]. By default, they are drawn from the seed.
    pub delays: Option<Vec<Delay>>,
    /// Whether those delays are placed by counting all steps, instead of those at the same site.
    /// That suits an edit which changes a function, but adds no step.
    pub counts_steps: bool,
    /// The time of [`Variation::Midnight`], in ns since the start of the run.
    pub midnight_ns: u64,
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
}

impl Delay {
    /// Returns whether two delays follow the same step.
    #[must_use]
    pub const fn has_step_of(&self, other: &Self) -> bool {
        self.site == other.site && self.visit == other.visit
    }
}
