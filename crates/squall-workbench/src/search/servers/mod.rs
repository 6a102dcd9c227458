//! The hunt on the servers of a cluster file. An [`Executor`] starts them.
//!
//! In virtual time, a plan is a chain of short *episodes* (`episode.rs`). Each run adds one to the
//! booted cluster or to a part of an earlier run (`explorer.rs`), in the shares of `strategy.rs`.
//! The executor skips the shared part by means of snapshots. In real time, each run has one long
//! schedule (`schedules.rs`).
//!
//! Between those runs, `conflicts/` aims others at the reads and writes of an application.
//!
//! Nothing here knows a protocol or a product.

mod burst_sizes;
mod chains;
mod cold_starts;
mod confirmation;
mod conflicts;
mod delayed_saves;
mod episode;
mod explorer;
mod findings;
mod flips;
mod load;
mod one_at_a_time;
mod rollout;
mod schedules;
mod search;
mod shapes;
mod strategy;

use std::sync::Arc;

use squall_terminal::exit::Failure;
use squall_world::Plan;
use squall_world::variations::{Signal, Variation};

pub use self::explorer::Coverage;
pub use self::one_at_a_time::OneAtATime;
pub use self::search::SearchedRun;
pub use self::strategy::Strategy;
use crate::plan::server_faults::{CustomFaults, Exemptions};
use crate::verdict::check::CheckedRun;
use crate::verdict::results::RunVerdict;

/// Runs plans on the servers of one cluster.
pub trait Executor: Sync {
    /// Returns the plan that `squall test` would run with this seed.
    fn plan(&self, seed: u64) -> Plan;

    /// Runs a plan, and checks the run. Later plans are likely to equal this one up to each of
    /// `branch_times_us`, which count from the start of the load.
    ///
    /// # Errors
    /// Fails if the servers do not start, or cannot be simulated.
    fn run(&self, plan: Plan, branch_times_us: &[u64]) -> Result<ServerRun, Failure>;

    /// Like [`Executor::run`], but also fills in [`ServerRun::activity`] if it can.
    ///
    /// # Errors
    /// See [`Executor::run`].
    fn observe(&self, plan: Plan, branch_times_us: &[u64]) -> Result<ServerRun, Failure> {
        self.run(plan, branch_times_us)
    }

    /// Returns whether a plan always has the same run.
    fn is_repeatable(&self) -> bool;
}

/// A checked run on servers.
#[derive(Debug)]
#[non_exhaustive]
pub struct ServerRun {
    /// The plan, with the details that the run has determined.
    pub plan: Arc<Plan>,
    /// The verdict and its evidence.
    pub checked: CheckedRun,
    /// The distinct things that simulated servers did.
    pub signals: Vec<Signal>,
    /// A measure of the work after the last reseed, which is the same on every computer.
    pub cost: u64,
    /// The time in the history from which the plan's times count, if the servers are simulated.
    pub load_started_ns: u64,
    /// The simulated time that the servers have had before the load.
    pub boot_ms: u64,
    /// The calls between the nodes in the format of `activity.jsonl`, if the run was observed.
    pub activity: Vec<u8>,
}

/// The settings of a hunt on servers.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ServerHunt {
    /// The seed from which all runs are derived.
    pub seed: u64,
    /// The names of the faults, as in `--nemesis`.
    pub faults: Vec<String>,
    /// The faults that the cluster file defines.
    pub custom_faults: CustomFaults,
    /// The variations from which each episode draws a subset.
    pub variations: Vec<Variation>,
    /// Whether the user has asked for `lock-switches`, which then applies beyond bursts.
    pub has_chosen_lock_switches: bool,
    /// Whether faults can be aimed at the leader.
    pub finds_leader: bool,
    /// Whether the cluster file has its own operations.
    pub has_operations: bool,
    /// Whether the cluster file has its own check.
    pub has_check: bool,
    /// Whether an application's errors without faults are findings.
    pub fails_on_errors: bool,
    /// Whether the cluster file has drivers or a test template.
    pub has_drivers: bool,
    /// Whether the user has chosen the request rate, which no run then exceeds.
    pub has_fixed_rate: bool,
    /// Whether the user has chosen the recovery time, which no run then exceeds.
    pub has_fixed_recovery: bool,
    /// Whether every run has one schedule of the usual length, even in virtual time.
    pub has_fixed_length: bool,
    /// Whether the hunt must end within seconds, so that long outages suit only quiet servers.
    pub is_brief: bool,
    /// The names of the test template's `first_` commands, of which each run has one.
    pub first_commands: Vec<String>,
    /// The faults that single nodes are spared.
    pub exemptions: Exemptions,
    /// Whether the search continues after a finding.
    pub keeps_going: bool,
    /// Texts that identify known findings, which never end the search.
    pub accepted: Vec<String>,
}

impl ServerRun {
    /// Creates a run without signals.
    #[must_use]
    pub const fn new(plan: Arc<Plan>, checked: CheckedRun) -> Self {
        Self {
            plan,
            checked,
            signals: Vec::new(),
            cost: 0,
            load_started_ns: 0,
            boot_ms: 0,
            activity: Vec::new(),
        }
    }

    /// Returns whether the run is a finding.
    #[must_use]
    pub const fn has_failed(&self) -> bool {
        matches!(self.checked.verdict, RunVerdict::Broken | RunVerdict::NodeError)
    }
}

impl ServerHunt {
    /// Returns whether the hunt has a built-in fault.
    fn has_fault(&self, name: &str) -> bool {
        self.faults.iter().any(|fault| fault == name) && !self.custom_faults.defines(name)
    }

    const fn is_application(&self) -> bool {
        self.has_check || self.has_operations
    }

    /// Returns whether the hunt looks for races at locks and for delayed saves. Both are too
    /// expensive for a replicated database under a built-in workload, and for a brief hunt.
    const fn examines_closely(&self, plan: &Plan) -> bool {
        let is_suitable = self.is_application() || self.has_drivers || plan.nodes.len() == 1;
        is_suitable && !self.is_brief
    }
}
