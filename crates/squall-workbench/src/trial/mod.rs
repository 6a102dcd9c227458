//! Tests your own node from `cargo test`.

pub mod custom;
mod finding;
mod hunt;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_node::{Launcher, Node};
use squall_terminal::files::read_text;
use squall_world::faults::{self, FAULTS};
use squall_world::{Bounds, Plan, World};

pub use self::finding::TrialFinding;
pub use self::hunt::HuntReport;
use crate::plan::RunError;
use crate::plan::generate::plan;
use crate::plan::settings::{NodeChoice, Setting, Settings};
use crate::plan::workloads::{self, WORKLOADS, Workload};
use crate::run::determinism::{Divergence, compare};
use crate::run::runner::Runner;
use crate::run::trace_header;
use crate::saved::secrets::restore_secrets;
use crate::search::minimize::{MinimizeOptions, minimize_with};
use crate::search::sweep::{Summary, TWICE_EVERY};
use crate::verdict::check::{CheckedRun, check_run};
use crate::verdict::observations::{Observation, describe_idle_faults};
use crate::verdict::results::RunVerdict;

/// A test that runs a workload against a cluster of your own nodes, in virtual time and under
/// faults, and checks it as `squall test` does.
///
/// ```
/// use serde_json::json;
/// use squall_node::{Ctx, Input, Never, Node};
/// use squall_stdio::Json;
///
/// struct Echo;
///
/// impl Node for Echo {
///     type Message = Json;
///     type Timer = Never;
///     type Pending = Never;
///
///     fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
///         let Input::Message { from, body } = input else { return };
///         ctx.reply(from, &Json(json!({ "type": "echo_ok", "echo": body["echo"] })));
///     }
/// }
///
/// // In a function with #[test]:
/// let trial = squall_workbench::Trial::new("echo", || Echo).nemesis("partition,kill");
/// trial.assert_held(0..20);
/// trial.hunt(50).assert_held();
/// ```
#[derive(Clone, Debug)]
pub struct Trial {
    settings: Settings,
    node: Launcher,
    hunt_seed: u64,
    /// The directory for saved runs, unless it is the default.
    store: Option<PathBuf>,
}

impl Trial {
    /// Creates a fault-free test with five nodes and 20 operations per second for 10 s. `node` is
    /// called each time a node starts, and the node's disk persists across restarts.
    ///
    /// # Panics
    /// If the workload does not exist.
    #[must_use]
    pub fn new<N: Node + 'static>(
        workload: &str,
        node: impl Fn() -> N + Send + Sync + 'static,
    ) -> Self {
        let names = || WORKLOADS.iter().map(|workload| workload.name).collect::<Vec<_>>();
        let workload = workloads::find(workload).unwrap_or_else(|| {
            panic!("unknown workload {workload:?}; expected one of {:?}", names())
        });
        Self::from_parts(workload, Launcher::new(node))
    }

    /// Like [`Trial::new`], but with your own requests and guarantee; see [`custom`].
    ///
    /// # Panics
    /// If the workload's name is invalid, or belongs to another workload.
    #[must_use]
    #[track_caller]
    pub fn for_workload<W: custom::Workload, N: Node + 'static>(
        _workload: W,
        node: impl Fn() -> N + Send + Sync + 'static,
    ) -> Self {
        Self::from_parts(custom::register::<W>(), Launcher::new(node))
    }

    fn from_parts(workload: &'static Workload, node: Launcher) -> Self {
        let settings = Settings::for_short_test(workload, NodeChoice::Own);
        Self { settings, node, hunt_seed: 0, store: None }
    }

    /// Sets the number of nodes, and resets the number of clients to the workload's default.
    #[must_use]
    pub fn nodes(mut self, count: usize) -> Self {
        self.settings.nodes = (0..count).map(|at| format!("n{at}")).collect();
        self.settings.concurrency = self.settings.workload.concurrency_per_node * count as u64;
        self.settings.fixed.insert(Setting::Nodes);
        self
    }

    /// Injects about one fault per second. `names` is a comma-separated list, as for `squall test
    /// --nemesis`. A hunt then uses only these.
    ///
    /// # Panics
    /// If a fault name is unknown.
    #[must_use]
    pub fn nemesis(mut self, names: &str) -> Self {
        let known = || FAULTS.iter().map(|fault| fault.name).collect::<Vec<_>>();
        let faults = faults::parse_list(names)
            .unwrap_or_else(|name| panic!("unknown fault {name:?}; expected one of {:?}", known()));
        self.settings.faults = faults;
        self.settings.fixed.insert(Setting::Faults);
        self
    }

    /// Changes any other setting of the test. A hunt does not vary the settings that change.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        let old = self.settings.clone();
        change(&mut self.settings);

        let new = &self.settings;
        let has_same_faults =
            new.faults.iter().map(|fault| fault.name).eq(old.faults.iter().map(|fault| fault.name));
        let changes = [
            (Setting::Concurrency, new.concurrency != old.concurrency),
            (Setting::Nodes, new.nodes != old.nodes),
            (Setting::Rate, new.rate_millionths != old.rate_millionths),
            (Setting::TimeLimit, new.time_limit_ms != old.time_limit_ms),
            (Setting::Recovery, new.recovery_ms != old.recovery_ms),
            (Setting::Latency, (new.latency_ms, new.dist) != (old.latency_ms, old.dist)),
            (Setting::Faults, !has_same_faults),
            (Setting::FaultInterval, new.fault_interval_ms != old.fault_interval_ms),
        ];
        for (setting, is_changed) in changes {
            if is_changed {
                self.settings.fixed.insert(setting);
            }
        }
        self
    }

    /// Sets the directory for saved runs. The default is `squall` in Cargo's target directory.
    #[must_use]
    pub fn store(self, dir: impl Into<PathBuf>) -> Self {
        Self { store: Some(dir.into()), ..self }
    }

    /// Runs the test with one seed. The same seed always produces the same run.
    ///
    /// # Errors
    /// If the settings contradict each other.
    pub fn run(&self, seed: u64) -> Result<CheckedRun, RunError> {
        self.run_plan(&self.plan(seed))
    }

    /// Like [`Trial::run`], but saves the run, whatever its verdict. Returns its directory, which
    /// `squall view` opens.
    ///
    /// # Errors
    /// If the settings contradict each other, or the run cannot be saved.
    pub fn save(&self, seed: u64) -> Result<PathBuf, RunError> {
        self.run_and_save(&self.plan(seed)).map(|(dir, _)| dir)
    }

    /// Runs a saved plan with this test's node. `path` is a `plan.json`, or its run's directory.
    ///
    /// # Errors
    /// If the plan cannot be read, or is for another workload or for other kinds of node.
    pub fn replay(&self, path: impl AsRef<Path>) -> Result<CheckedRun, RunError> {
        self.run_plan(&self.read_plan(path.as_ref())?)
    }

    /// Like [`Trial::replay`], as a regression test.
    ///
    /// # Panics
    /// If the plan cannot be run, or its verdict is `broken` or `node error`.
    #[track_caller]
    pub fn assert_replay_held(&self, path: impl AsRef<Path>) {
        let path = path.as_ref();
        let plan = expect(self.read_plan(path));
        let checked = expect(self.run_plan(&plan));
        if matches!(checked.verdict, RunVerdict::Broken | RunVerdict::NodeError) {
            panic!("{}", self.describe_failure(format!("in {}", path.display()), plan, checked));
        }
    }

    /// Runs the test with each seed, and runs every [`TWICE_EVERY`]th seed twice more to check
    /// determinism.
    ///
    /// # Panics
    /// Panics at the first seed that fails, after shrinking and saving its run, or whose runs
    /// diverge. Also panics if more than 3% of the seeds were not exercised, or if one of the
    /// chosen faults never took effect.
    #[track_caller]
    pub fn assert_held(&self, seeds: Range<u64>) {
        let mut summary = Summary::default();
        let first = seeds.start;
        for seed in seeds {
            let plan = self.plan(seed);
            let checked = expect(self.run_plan(&plan));
            if !matches!(checked.verdict, RunVerdict::Held | RunVerdict::NotExercised) {
                let (plan, checked) = self.shrink(plan, checked);
                panic!("{}", self.describe_failure(format!("with seed {seed}"), plan, checked));
            }
            *summary.verdicts.entry(checked.verdict).or_insert(0) += 1;
            summary.faults.extend(checked.faults);
            if (seed - first).is_multiple_of(TWICE_EVERY)
                && let Some(divergence) = expect(self.find_divergence(&plan))
            {
                panic!("seed {seed}: {divergence}");
            }
        }
        let idle = summary.count(RunVerdict::NotExercised);
        let total = summary.total();
        assert!(
            summary.verdict() == RunVerdict::Held,
            "too little happened in {idle} of {total} seeds to reach a verdict"
        );
        if let Some(text) = describe_idle_faults(&self.requested_faults(), &summary.faults, &[]) {
            let verdict = Observation::IdleFault.best_verdict();
            assert!(verdict == RunVerdict::Held, "{}: {text}", verdict.as_str());
        }
    }

    fn requested_faults(&self) -> Vec<String> {
        self.settings.fault_names().into_iter().map(str::to_owned).collect()
    }

    fn plan(&self, seed: u64) -> Arc<Plan> {
        Arc::new(plan(&self.settings, seed))
    }

    fn read_plan(&self, path: &Path) -> Result<Arc<Plan>, RunError> {
        let file = if path.is_dir() { path.join("plan.json") } else { path.to_owned() };
        let invalid = |why: String| RunError::Plan(format!("{}: {why}", file.display()));
        let text = read_text(&file).map_err(|error| invalid(error.to_string()))?;
        let mut plan = Plan::parse(&text).map_err(|it| invalid(it.0))?;
        restore_secrets(&mut plan).map_err(|missing| invalid(missing.to_string()))?;
        let (found, expected) = (&plan.workload, self.settings.workload.name);
        if found != expected {
            Err(invalid(format!("the plan is for the workload {found}, not {expected}")))
        } else if !plan.knobs.nodes.own_node {
            Err(invalid("the plan is not from a Trial; use squall replay".to_owned()))
        } else {
            Ok(Arc::new(plan))
        }
    }

    fn build(&self, plan: &Arc<Plan>) -> Result<World, RunError> {
        Runner::new(false, Some(self.node.clone())).build(plan, Bounds::WORKBENCH)
    }

    fn run_plan(&self, plan: &Arc<Plan>) -> Result<CheckedRun, RunError> {
        Ok(check_run(plan, self.build(plan)?.run()))
    }

    /// Runs a plan twice, and returns the first difference.
    fn find_divergence(&self, plan: &Arc<Plan>) -> Result<Option<Divergence>, RunError> {
        Ok(compare(&|| self.build(plan), &trace_header(plan))?.err())
    }

    /// Returns a smaller run with the same violation, or else the given one.
    fn shrink(&self, plan: Arc<Plan>, checked: CheckedRun) -> (Arc<Plan>, CheckedRun) {
        let (run, never) = ((&plan, &checked), AtomicBool::new(false));
        let smallest = minimize_with(Some(&self.node), run, MinimizeOptions::BRIEF, &never).ok();
        let smallest = smallest.map(|it| Arc::new(it.plan));
        let rerun = smallest.and_then(|plan| self.run_plan(&plan).ok().map(|it| (plan, it)));
        rerun.filter(|(_, it)| it.verdict == checked.verdict).unwrap_or((plan, checked))
    }
}

/// Unwraps a result, with the error as the whole panic message.
#[track_caller]
fn expect<T>(result: Result<T, RunError>) -> T {
    match result {
        Ok(value) => value,
        Err(error) => panic!("{error}"),
    }
}
