//! Runs one shell command, such as a test suite, on a machine of its own.

mod real_time;
mod schedule;
mod simulated;
mod stacks;
mod wall_clock;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

pub use squall_kernel::PYTHON_HOOKS_DIR;
pub use squall_world::schedule::{Delay, Schedule, StepKind};

pub use self::simulated::BootCache;
pub(crate) use self::stacks::Modules;
pub use self::stacks::{Location, StackReader, ThreadStack, parse_stack_dump};

use crate::{ChangedFiles, Environment, Status};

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
    /// The only addresses that may get breakpoints, in order.
    pub breakpoints: Option<Vec<u64>>,
    /// Lets runs with the same [`Schedule::boot_seed`] skip the start-up.
    pub boot_cache: Option<BootCache>,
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
    /// Its files have exceeded a limit of the simulation. The text follows "the command".
    OverQuota(String),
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
    /// The real paths of the installed files that it read, each with whether it was executed. Needs
    /// [`Environment::reports_files`].
    pub files_read: BTreeMap<PathBuf, bool>,
    /// The ports and Unix sockets at which it has looked for a server, each with whether there ever
    /// was one.
    pub endpoints: BTreeMap<String, bool>,
    /// Its private view of the files, if it was simulated.
    pub changed_files: Option<ChangedFiles>,
    /// The addresses of the breakpoints that it has hit.
    pub breakpoints: BTreeSet<u64>,
    /// Whether it had a [`Schedule::boot_seed`], and a runtime has finished its start-up.
    pub has_booted: bool,
    /// The first timeouts and sleeps that expired after a thread was delayed during them.
    pub expiries: Vec<Expiry>,
    /// A bit for each reason why Python's hooks have left out thread switches.
    pub python_limits: u32,
}

/// A wait that has lasted until its deadline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Expiry {
    /// The step at which the thread continued.
    pub step: u64,
    /// The length of the wait.
    pub ms: u64,
    /// Its deadline.
    pub at_ms: u64,
}

impl CommandRun {
    /// Returns the endpoints without a server, apart from those that the C library tries by itself.
    pub fn unserved_endpoints(&self) -> impl Iterator<Item = &str> {
        const OPTIONAL: [&str; 4] = ["/nscd/", "/systemd/", "/sss/", "/dev/log"];

        let unserved = self.endpoints.iter().filter(|(_, is_served)| !**is_served);
        let names = unserved.map(|(name, _)| name.as_str());
        names.filter(|name| !OPTIONAL.iter().any(|part| name.contains(part)))
    }

    /// Returns those of the missing features that are services outside the simulation.
    pub fn missing_services(&self) -> impl Iterator<Item = &str> {
        let features = self.missing_features.iter().map(String::as_str);
        features.filter(|it| squall_kernel::MISSING_SERVICES.contains(it))
    }
}

/// Receives the output of Antithesis's SDKs, with the number of its stream.
pub type SdkSink<'a> = &'a mut dyn FnMut(u64, &[u8]);
