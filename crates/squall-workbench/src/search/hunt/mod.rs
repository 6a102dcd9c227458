//! The search for bugs behind `squall hunt`: many short runs, each with its own size, load and
//! faults.
//!
//! ```text
//! seed + run number ─┬─ ordinary plan ──────────────────────────┬─ verdict ─ finding ─ shrunk plan
//!                    ├─ tiny walks ─────────┬─ director ─ plan ─┘
//!                    ├─ reactive scheduler ─┤     │
//!                    ├─ episodes ───────────┤     │
//!                    └─ branch ─────────────┘     │
//!                          └──────── corpus ──────┘
//! ```
//!
//! A run is determined by the hunt's seed and its own number, so the result is the same for any
//! number of threads or shards. Nothing here knows a protocol: the names and numbers in messages
//! are only compared with each other.
//!
//! `workloads/profiles.rs` holds the exceptions to the fault model. Runs take their processes from
//! a pool, but every finding is confirmed with ordinary hosts.

mod caveats;
mod crash_plans;
mod director;
mod durability;
mod guide;
mod odds;
mod plans;
mod real_time;
mod runs;
mod scheduler;
mod scope;
mod script;
mod search;
mod shrink;
mod stalls;
mod strategy;
mod tiny;
mod unreached;
mod verdict;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::{Arc, Mutex};

use squall_node::{Launcher, Random, draw_key};
use squall_world::faults::{Fault, FaultKind};
use squall_world::{Bounds, End, Finding, Plan, ProcessPool, Report, World};

use self::durability::FileUsage;
use self::guide::Guide;
use self::runs::run_until;
use self::scope::RunScope;
use self::script::Script;
use self::tiny::StepList;
use crate::plan::RunError;
use crate::plan::generate::{Clock, TrafficSummary};
use crate::plan::server_faults::POWER;
use crate::plan::settings::{Setting, Settings};
use crate::run::clock::{ClockChoice, describe_real_clock_use, findings, observe_confirmed};
use crate::run::programs::process_spec;
use crate::run::runner::{Runner, is_debug_log};
use crate::run::shim::LaunchMode;
use crate::run::traffic::Observation;
use crate::search::minimize::count_operations;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};
use crate::verdict::results::RunVerdict;

pub use self::caveats::{Caveat, find_caveats};
pub use self::plans::{Depth, fault_counts, with_usual_ending};
pub use self::search::Limits;
pub use self::shrink::ShrunkFinding;
pub use self::tiny::TinyRuns;
pub use self::unreached::CodeBlock;
pub use self::verdict::{DismissalReason, FunctionOutcomes, outcomes_by_function};

/// One run in this many, starting with the first, has a light load and no faults.
const BASELINE_INTERVAL: u64 = 100;
const DOMAIN_RUN: u64 = 0x6875_6e74_0000_0001;
const DOMAIN_SWARM: u64 = 0x6875_6e74_0000_0002;
/// Maximum number of events in one run with programs, which takes a few seconds. A longer run is
/// cut off, and only its safety is judged.
const PROGRAM_EVENTS_MAX: u64 = 100_000;
/// Maximum number of events in one run with built-in nodes.
const BUILT_IN_EVENTS_MAX: u64 = 2_000_000;

/// A function that returns `true` when the current run should be given up.
type ShouldStop<'a> = &'a (dyn Fn() -> bool + Sync);

/// A search for violations in one workload and node.
#[derive(Debug)]
pub struct Hunt {
    settings: Settings,
    /// The caller's node. The wrapper keeps a hunt unwind safe.
    own_node: AssertUnwindSafe<Option<Launcher>>,
    depth: Depth,
    clock: Clock,
    /// How `clock` was chosen, if the hunt may fall back to another.
    clock_choice: ClockChoice,
    seed: u64,
    /// The kinds of fault that runs may contain.
    faults: Vec<&'static Fault>,
    traffic: TrafficSummary,
    uses_launchers: bool,
    /// The runners that no thread is using. Their launchers are expensive to start.
    idle_runners: Mutex<Vec<Runner>>,
    /// The guide of the last search, which the next one may continue.
    idle_guide: Mutex<Option<Guide>>,
    stores_data: bool,
    files: FileUsage,
    uses_services: bool,
    /// The files in the nodes' data directories that were taken for debug logs.
    ignored_files: Vec<String>,
    is_deterministic: bool,
    calibration_hash: u64,
    real_time_reason: Option<String>,
}

/// The result of one run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HuntRun {
    /// The run's number in the hunt.
    pub number: u64,
    /// The run's plan.
    pub plan: Arc<Plan>,
    /// The verdict. It is `broken` or `node error` only if there is a finding.
    pub verdict: RunVerdict,
    /// Whether the reactive scheduler chose the requests and faults.
    pub is_reactive: bool,
    /// Whether it repeats the beginning of an earlier run.
    pub is_branch: bool,
    /// The name of the strategy that chose its requests and faults.
    pub strategy: &'static str,
    /// The number of its events, which is a measure of its cost. It is 0 in real time.
    pub events: u64,
    /// The tiny runs that preceded it. One that has a finding takes the place of the run itself.
    pub tiny_runs: TinyRuns,
    /// The entries of `accept` or `--accept` that matched, without duplicates.
    pub accepted: Vec<String>,
    /// The hashes of the behaviors that it added to the corpus.
    pub new_behaviors: Vec<u64>,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of client operations.
    pub operations: u64,
    /// The faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// The nodes' `sometimes` assertions, with the number of times that each was true.
    pub goals: BTreeMap<String, u64>,
    /// The outcomes of the operations, by function.
    pub functions: BTreeMap<String, FunctionOutcomes>,
    /// Whether any read returned a written value, or `None` if no read succeeded.
    pub has_read_data: Option<bool>,
    /// Whether the nodes sent any message to each other or to a service, or `None` if they had no
    /// need to.
    pub has_peer_messages: Option<bool>,
    /// The exceptions that handlers raised, other than failed assertions.
    pub exceptions: Vec<String>,
    /// The confirmed violation, if any.
    pub finding: Option<HuntFinding>,
    /// The reason for dismissing an apparent violation, if there was one.
    pub dismissal: Option<DismissalReason>,
}

/// A plan that produces a violation.
#[derive(Clone, Debug)]
pub struct HuntFinding {
    plan: Arc<Plan>,
    decisions: Option<Decisions>,
    /// The number of client operations before the final requests.
    operations: u64,
}

/// The decisions that produced a plan. They are easier to shrink than the plan itself.
#[derive(Clone, Debug)]
enum Decisions {
    Script(Script),
    Steps(StepList),
}

impl HuntFinding {
    fn new(plan: Arc<Plan>, decisions: Option<Decisions>, checked: &CheckedRun) -> Self {
        Self { plan, decisions, operations: count_operations(&checked.history) }
    }

    /// Returns the plan, before it is shrunk.
    #[must_use]
    pub const fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }
}

impl Hunt {
    /// Prepares a hunt. In virtual time, one fault-free run shows which messages the nodes
    /// exchange, whether they store data, and whether they can be started cheaply.
    ///
    /// # Errors
    /// If the nodes cannot be run.
    pub fn new(
        settings: Settings,
        depth: Depth,
        clock: Clock,
        seed: u64,
    ) -> Result<Self, RunError> {
        Self::with_own_node(settings, None, depth, clock, seed)
    }

    /// Like [`Hunt::new`], but with the caller's node if there is one.
    pub(crate) fn with_own_node(
        settings: Settings,
        own_node: Option<Launcher>,
        depth: Depth,
        clock: Clock,
        seed: u64,
    ) -> Result<Self, RunError> {
        let mut hunt = Self {
            stores_data: settings.is_built_in(),
            files: FileUsage::default(),
            uses_services: false,
            ignored_files: Vec::new(),
            settings,
            own_node: AssertUnwindSafe(own_node),
            depth,
            clock,
            clock_choice: ClockChoice::default(),
            seed,
            faults: Vec::new(),
            traffic: TrafficSummary::default(),
            uses_launchers: true,
            idle_runners: Mutex::default(),
            idle_guide: Mutex::default(),
            is_deterministic: true,
            calibration_hash: 0,
            real_time_reason: None,
        };
        if hunt.uses_virtual_time() {
            hunt.calibrate()?;
        }
        if !hunt.ignored_files.is_empty() && hunt.syncs_files()? {
            // Nobody syncs a debug log, whatever its name.
            hunt.stores_data = true;
            hunt.ignored_files.clear();
        }
        hunt.faults = scope::allowed_faults(&hunt);
        // Go source is built again if it now needs the file hooks.
        let plan = hunt.calibration_plan();
        plan.nodes
            .iter()
            .try_for_each(|node| process_spec(&plan, node, Path::new("")).map(drop))?;
        hunt.files = hunt.observe_files()?;
        Ok(hunt)
    }

    fn calibrate(&mut self) -> Result<(), RunError> {
        let plan = Arc::new(plans::calibration_plan(self));
        let Observation { report, traffic, has_disk_writes, uses_services } =
            observe_confirmed(&self.new_runner(true), &plan)?;
        (self.traffic, self.calibration_hash) = (traffic, report.hash);
        self.uses_services = uses_services;
        self.stores_data |= has_disk_writes && !self.settings.has_program();
        if !self.settings.has_program() {
            return Ok(());
        }
        self.real_time_reason = self.find_real_time_reason(&plan, &report)?;
        if self.real_time_reason.is_some() || !report.exits.is_empty() || report.end != End::Done {
            return Ok(());
        }
        for uses_launchers in [true, false] {
            let runner = self.new_runner(uses_launchers);
            let hash = runner.run(&plan, Bounds::WORKBENCH, World::run)?.hash;
            self.note_stored_files(
                runner.stored_files(),
                LaunchMode::from_plan(&plan).is_shimmed(),
            );
            if hash == report.hash {
                self.uses_launchers = uses_launchers;
                drop(RunnerLease { hunt: self, runner });
                return Ok(());
            }
        }
        // The launchers are not to blame, and every finding is confirmed without them.
        self.is_deterministic = false;
        Ok(())
    }

    /// Decides from the names of their files whether the programs store data.
    fn note_stored_files(&mut self, names: Vec<String>, may_have_logs: bool) {
        self.stores_data |= names.iter().any(|name| !may_have_logs || !is_debug_log(name));
        self.ignored_files = if self.stores_data { Vec::new() } else { names };
    }

    /// Returns the files that the nodes write, if all of them were taken for debug logs.
    #[must_use]
    pub fn ignored_files(&self) -> &[String] {
        &self.ignored_files
    }

    /// Returns the blocks of the programs' code that no run has entered, or `None` if that is not
    /// known. It is known for Python scripts.
    #[must_use]
    pub fn unreached_code(&self) -> Option<Vec<CodeBlock>> {
        let runners = self.idle_runners.lock().ok()?;
        unreached::read(&Vec::from_iter(runners.iter().filter_map(Runner::pool_dir)))
    }

    fn new_runner(&self, uses_launchers: bool) -> Runner {
        Runner::new(uses_launchers, self.own_node.0.clone())
    }

    /// Returns a runner that no other thread is using.
    fn lease_runner(&self) -> RunnerLease<'_> {
        let idle = self.idle_runners.lock().ok().and_then(|mut idle| idle.pop());
        RunnerLease {
            hunt: self,
            runner: idle.unwrap_or_else(|| self.new_runner(self.uses_launchers)),
        }
    }

    /// Returns why a run shows that a program cannot use virtual time. A stalled machine looks like
    /// a program that sleeps, so that takes a second run.
    fn find_real_time_reason(
        &self,
        plan: &Arc<Plan>,
        report: &Report,
    ) -> Result<Option<String>, RunError> {
        let why =
            describe_real_clock_use(findings(report)).filter(|_| self.clock == Clock::Virtual);
        if why.is_some() && findings(report).any(Finding::may_be_caused_by_stall) {
            return Ok(describe_real_clock_use(findings(
                &self.new_runner(false).build(plan, Bounds::WORKBENCH)?.run(),
            )));
        }
        Ok(why)
    }

    /// Returns the short, fault-free plan with which a hunt observes the nodes.
    #[must_use]
    pub fn calibration_plan(&self) -> Plan {
        plans::calibration_plan(self)
    }

    /// Returns the hash of the run of [`Hunt::calibration_plan`], or 0 if it is not reproducible.
    #[must_use]
    pub const fn calibration_hash(&self) -> u64 {
        if self.is_deterministic { self.calibration_hash } else { 0 }
    }

    /// Returns whether runs use virtual time.
    #[must_use]
    pub fn uses_virtual_time(&self) -> bool {
        self.clock != Clock::Wall || !self.settings.has_program()
    }

    /// Returns the reason why the programs need real time, if preparing the hunt revealed one.
    #[must_use]
    pub fn real_time_reason(&self) -> Option<&str> {
        self.real_time_reason.as_deref()
    }

    /// Returns whether two runs of one plan were identical.
    #[must_use]
    pub const fn is_deterministic(&self) -> bool {
        self.is_deterministic
    }

    /// Returns whether the nodes were seen to use their data directories.
    #[must_use]
    pub const fn stores_data(&self) -> bool {
        self.stores_data
    }

    /// Returns whether the nodes were seen to call a service such as `lin-kv`.
    #[must_use]
    pub const fn uses_services(&self) -> bool {
        self.uses_services
    }

    /// Returns whether some of the later runs have hundreds of writes before their faults.
    #[must_use]
    pub fn has_long_histories(&self) -> bool {
        self.uses_virtual_time() && plans::may_direct(self) && self.depth == Depth::Full
    }

    /// Records that the programs use their data directories, so that later runs may restart them.
    pub(crate) fn mark_stores_data(&mut self) {
        self.stores_data = true;
        self.idle_guide = Mutex::default();
        self.faults = scope::allowed_faults(self);
    }

    /// Returns the kinds of fault that runs may contain.
    #[must_use]
    pub fn faults(&self) -> &[&'static Fault] {
        &self.faults
    }

    /// Returns an ordinary plan for a run number. Real-time hunts use only these.
    #[must_use]
    pub(crate) fn ordinary_plan(&self, number: u64) -> Plan {
        let (seed, mut random) = self.seed_and_random(number);
        let scope = RunScope::for_run(self, number);
        match number % BASELINE_INTERVAL {
            0 => plans::baseline_plan(&scope, seed),
            _ => plans::ordinary_plan(&scope, seed, &mut random),
        }
    }

    /// Returns a short plan with many concurrent requests and brief pauses, for a run in real time.
    #[must_use]
    pub fn stress_plan(&self) -> Plan {
        plans::stress_plan(self)
    }

    /// Runs a plan from an earlier hunt. Returns a finding if it still has a violation, and
    /// contains nothing that this hunt excludes.
    ///
    /// # Errors
    /// If the nodes cannot be run.
    pub fn rerun_plan(&self, mut plan: Plan) -> Result<Option<HuntFinding>, RunError> {
        plan.knobs.checks.accepted.clone_from(&self.settings.knobs.checks.accepted);
        let has_other_size =
            self.settings.is_fixed(Setting::Nodes) && plan.nodes != self.settings.nodes;
        if has_other_size || !fault_counts(&plan).keys().all(|name| self.allows_named_fault(name)) {
            return Ok(None);
        }
        // The program may have gained or lost its need for a shim.
        plan.knobs.nodes.shim = self.settings.knobs.nodes.shim;
        plan.knobs.nodes.layer = self.settings.knobs.nodes.layer;
        let plan = Arc::new(plan);
        let runner = self.lease_runner();
        let checked =
            check_run_without_minimizing(&plan, runner.run(&plan, self.bounds(), World::run)?);
        let is_confirmed =
            verdict::is_failure(checked.verdict) && self.confirm_violation(&runner, &plan)?.is_ok();
        Ok(is_confirmed.then(|| HuntFinding::new(plan, None, &checked)))
    }

    fn allows_fault(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind)
    }

    /// Like [`Self::allows_fault`], but for a name from [`fault_counts`].
    fn allows_named_fault(&self, name: &str) -> bool {
        self.faults.iter().any(|fault| fault.name == name) || name == POWER && self.has_power_loss()
    }

    /// Returns the seed of a run's plan, and the generator for all other choices about it.
    fn seed_and_random(&self, number: u64) -> (u64, Random) {
        let seed = draw_key(self.seed, DOMAIN_RUN, number, 0) >> 32;
        (seed, Random::new(draw_key(self.seed, DOMAIN_SWARM, number, 0)))
    }

    fn bounds(&self) -> Bounds {
        let has_program = self.settings.has_program();
        let events_max = if has_program { PROGRAM_EVENTS_MAX } else { BUILT_IN_EVENTS_MAX };
        Bounds { events_max, ..Bounds::WORKBENCH }
    }
}

/// A runner that returns to its hunt when it is dropped.
struct RunnerLease<'h> {
    hunt: &'h Hunt,
    runner: Runner,
}

impl Deref for RunnerLease<'_> {
    type Target = Runner;

    fn deref(&self) -> &Runner {
        &self.runner
    }
}

impl Drop for RunnerLease<'_> {
    fn drop(&mut self) {
        // Threads that this one starts later would inherit its CPU.
        ProcessPool::unpin_thread();
        let runner = std::mem::take(&mut self.runner);
        self.hunt.idle_runners.lock().map(|mut idle| idle.push(runner)).ok();
    }
}
