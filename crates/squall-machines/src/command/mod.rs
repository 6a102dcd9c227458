//! Runs one shell command, such as a test suite, on a machine of its own.

mod real_time;
mod simulated;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_world::variations::Variation;

use crate::{Environment, Status};

/// Of a longer output, only the end is kept.
const OUTPUT_BYTES_MAX: usize = 16 << 20;

/// A command, and everything that its runs share.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TestCommand {
    /// The text for `sh -c`.
    pub script: String,
    /// The working directory.
    pub directory: PathBuf,
    /// The variables and mounts in the simulation. In real time, the variables are inherited.
    pub environment: Environment,
    /// Further variables.
    pub variables: Vec<(String, String)>,
    /// The time after which a run is stopped.
    pub time_limit_ms: u64,
    /// The parent of the runs' temporary files.
    pub scratch_dir: PathBuf,
}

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
    site: u64,
    visit: u64,
    step: u64,
    /// Its length.
    pub ms: u16,
    /// Its start in the run that reported it.
    pub at_ms: u64,
    /// The thread, and its last step.
    pub what: String,
}

/// The way in which a run ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ending {
    /// The command has exited.
    Exited(Status),
    /// All its threads wait without a timeout.
    Deadlock,
    /// It has reached the time limit.
    TimeLimit,
    /// The caller has given up on it.
    #[default]
    Cancelled,
    /// It did something that cannot be simulated. The text follows "the command".
    Unsupported(String),
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct CommandRun {
    /// How it ended.
    pub ending: Ending,
    /// Its standard output and standard error.
    pub output: Vec<u8>,
    /// Its length on its own clock.
    pub duration_ms: u64,
    /// A hash of its output and its timing, if it was simulated.
    pub hash: Option<u64>,
    /// The delays that took effect.
    pub delays: Vec<Delay>,
    /// A sample of the steps at which a thread may have affected another, as delays of 0 ms.
    pub steps: Vec<Delay>,
    /// A sample of the times at which it read the wall clock, in ns.
    pub clock_readings_ns: Vec<u64>,
    /// The unsupported features that it requested.
    pub missing_features: Vec<String>,
}

impl Delay {
    /// Returns whether two delays follow the same step.
    #[must_use]
    pub const fn has_step_of(&self, other: &Self) -> bool {
        self.site == other.site && self.visit == other.visit
    }
}

impl CommandRun {
    /// Returns those of the missing features that are services outside the simulation.
    pub fn missing_services(&self) -> impl Iterator<Item = &str> {
        let features = self.missing_features.iter().map(String::as_str);
        features.filter(|it| squall_kernel::MISSING_SERVICES.contains(it))
    }
}

/// Receives the output of Antithesis's SDKs, with the number of its stream.
pub type SdkSink<'a> = &'a mut dyn FnMut(u64, &[u8]);
