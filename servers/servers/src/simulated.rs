//! Servers in virtual time.

use std::cell::RefCell;
use std::env;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

use squall_clients::ResultTally;
use squall_machines::{Activity, ChangedFiles, Environment, Simulation};
use squall_terminal::exit::{Cause, Failure};
use squall_workload::Workload;
use squall_world::monitor::{self};
use squall_world::variations::Signal;
use squall_world::{End, Plan, Report, World};

use crate::activity::{ActivityLog, find_arguments};
use crate::invariants::find_violation;
use crate::lockstep::{Pacer, PausedRuntime, Progress};
use crate::runtime::{Launch, RuntimeCommand};
use crate::{CommandOutput, Servers, add_observations};

/// Where simulated programs find the run's logs and squall itself, whose real paths vary.
pub(crate) const LOGS_DIR: &str = "/squall-logs";
pub(crate) const SQUALL_DIR: &str = "/squall-bin";

/// Simulated servers. They, their clients and the World share one thread and one clock, so nothing
/// in a run depends on the operating system's scheduler.
#[derive(Debug)]
pub struct SimulatedServers {
    servers: Servers,
    runtime: Rc<RefCell<PausedRuntime>>,
    writes_activity: bool,
}

impl SimulatedServers {
    /// Like [`Servers::start`]. The servers' files are kept below the second directory.
    ///
    /// # Errors
    /// Also fails if the servers cannot be simulated.
    pub fn start(
        plan: &mut Plan,
        workload: &'static Workload,
        dirs: (PathBuf, PathBuf),
        environment: Environment,
        results: Option<ResultTally>,
    ) -> Result<Self, Failure> {
        let (mut servers, mut launch) = prepare(plan, workload, dirs, environment)?;
        launch.count_results(results);
        let (runtime, info) = PausedRuntime::start(launch)?;
        servers.record_startup(plan, workload, info);
        Ok(Self { servers, runtime: Rc::new(RefCell::new(runtime)), writes_activity: true })
    }

    /// Keeps [`SimulatedServers::finish`] from decoding the calls for [`crate::ACTIVITY_FILE`].
    pub const fn skip_activity_file(&mut self) {
        self.writes_activity = false;
    }

    /// Makes the servers the nodes of a World.
    pub fn attach_to_world(&self, world: &mut World) {
        let runtime = Rc::clone(&self.runtime);
        let pacer = Pacer::new(move |limit_ms| Some(runtime.borrow().advance(limit_ms)));
        self.servers.attach_with_pacer(world, Some(pacer));
    }

    /// Runs `world` until `at_ms`, and then a shell command on a node, or beside the nodes. The
    /// servers keep running meanwhile, but no request or fault begins, and no fault ends.
    ///
    /// # Errors
    /// Fails if the command has an unknown placeholder.
    pub fn inspect(
        self,
        mut world: World,
        at_ms: u64,
        node: Option<usize>,
        command: &str,
    ) -> Result<CommandOutput, Failure> {
        let runtime = Rc::clone(&self.runtime);
        let pacer = Pacer::new(move |limit_ms| {
            let progress = runtime.borrow().advance(limit_ms.min(at_ms));
            (progress.has_output || progress.now_ms < at_ms).then_some(progress)
        });
        self.servers.attach_with_pacer(&mut world, Some(pacer));
        let has_ended = world.run().end == End::Done;
        let runtime = self.runtime.borrow();
        let now_ms = runtime.block_on(async { runtime.simulation.now_ms() }) - runtime.origin_ms;
        let run_ended_ms = Some(now_ms).filter(|now_ms| has_ended && *now_ms < at_ms);

        // The time may lie after the last request.
        while runtime.advance(at_ms).has_output && !squall_terminal::stop::is_requested() {}
        runtime.simulation.track_guest_changes();
        let output = runtime.block_on(runtime.connector.inspect(command, node))?;
        Ok(CommandOutput { run_ended_ms, ..output })
    }

    /// See [`Servers::record_fault_targets`].
    pub fn record_fault_targets(&self, plan: &mut Plan) {
        self.servers.record_fault_targets(plan);
    }

    /// See [`Simulation::take_signals`].
    #[must_use]
    pub fn take_signals(&self) -> Vec<Signal> {
        self.runtime.borrow().simulation.take_signals()
    }

    /// Returns the World's time at which the load began.
    #[must_use]
    pub fn load_started_ns(&self) -> u64 {
        let runtime = self.runtime.borrow();
        runtime.simulation.load_started_ms().saturating_sub(runtime.origin_ms) * 1_000_000
    }

    /// Returns the simulated time from the creation of the machines until the load began.
    #[must_use]
    pub fn boot_ms(&self) -> u64 {
        self.runtime.borrow().simulation.load_started_ms()
    }

    /// See [`Simulation::has_own_view_files`].
    #[must_use]
    pub fn has_own_view_files(&self) -> bool {
        self.runtime.borrow().simulation.has_own_view_files()
    }

    /// See [`Simulation::turns`].
    #[must_use]
    pub fn turns(&self) -> u64 {
        self.runtime.borrow().simulation.turns()
    }

    /// Returns a function for use after [`SimulatedServers::finish`], which returns the run's view
    /// of the files. The changes of the final check are tracked in it.
    pub fn defer_changed_files(&self) -> impl FnOnce() -> ChangedFiles + use<> {
        let simulation = Rc::clone(&self.runtime.borrow().simulation);
        move || simulation.changed_files()
    }

    /// Like [`Servers::finish_with_history`]. Returns [`Simulation::files_read`].
    ///
    /// # Errors
    /// Fails if a program did something that cannot be simulated. The report then means nothing.
    pub fn finish(
        self,
        report: &mut Report,
        format: impl FnOnce(&Report) -> String,
    ) -> Result<Vec<(PathBuf, bool)>, Failure> {
        let history = self.servers.prepare_final_checks(report, format);
        self.servers.commands.send(RuntimeCommand::Stop(history.clone())).ok();
        let mut runtime = self.runtime.borrow_mut();
        let crashed = || Failure::environment("the simulation's runtime has crashed");
        add_observations(report, runtime.finish().ok_or_else(crashed)?)?;
        let plan = &runtime.connector.config.plan;
        if let Some(mut monitor) = monitor::create(plan).map_err(Failure::data)? {
            let list = runtime.simulation.activity();
            if let Some((index, finding)) = find_violation(&mut *monitor, &list, &plan.nodes) {
                let Activity { at_ms, node, .. } = list[index];
                runtime.block_on(async {
                    runtime.simulation.record_violation(at_ms, node, finding.what.clone());
                });
                report.findings.push((report.lines, finding));
            }
        }
        if let Some(list) = runtime.simulation.take_activity().filter(|_| self.writes_activity) {
            let config = &runtime.connector.config;
            let arguments = find_arguments(&history.unwrap_or_default());
            // The shims have no stacks to read, so a replay would find no lines either.
            let reads_all = |own: &Environment| own.reads_lines || own.shims.is_some();
            let log = ActivityLog {
                list,
                nodes: &Vec::from_iter(config.file.nodes.iter().map(|it| it.machine.name.clone())),
                origin_ms: runtime.origin_ms,
                arguments,
                has_lines: config.simulation.as_ref().is_some_and(|(_, own)| reads_all(own)),
            };
            log.write(&config.logs)?;
        }

        // squall reads the parts of a Compose project itself, so the simulation does not see them.
        let mut files = runtime.simulation.files_read();
        let sources = runtime.connector.config.file.compose.iter().flat_map(|it| it.sources());
        files.extend(sources.map(|path| (path.clone(), true)));
        Ok(files)
    }
}

/// Returns the reason why a simulation has stopped, if it has.
pub(crate) fn simulation_failure(simulation: &Simulation) -> Option<Failure> {
    let cause = if simulation.is_over_quota() { Cause::OverLimit } else { Cause::NotSimulated };
    Some(Failure::environment(simulation.failure()?).with_cause(cause))
}

fn prepare(
    plan: &mut Plan,
    workload: &'static Workload,
    (logs, scratch_dir): (PathBuf, PathBuf),
    mut environment: Environment,
) -> Result<(Servers, Launch), Failure> {
    if environment.shims.is_none() {
        Simulation::check()
            .map_err(|why| Failure::environment(format!("{why}; try --clock wall")))?;
    }
    // The logs may lie inside a mounted project, so they come first.
    let real_logs = logs.canonicalize().unwrap_or_else(|_| logs.clone());
    environment.mounts.insert(0, (real_logs, LOGS_DIR.into()));
    if let Ok(squall) = env::current_exe() {
        let target = PathBuf::from(SQUALL_DIR).join("squall");
        environment.mounts.insert(0, (squall, target));
    }
    environment.records_activity = environment.reports_calls
        || plan.knobs.checks.invariants.is_some()
        || !plan.holds().is_empty();
    let simulation = Some((scratch_dir, environment));
    squall_clients::with_fixed_keys(|| Servers::prepare(plan, workload, logs, simulation))
}

/// The link to a [`PausedRuntime`] on another thread.
#[derive(Debug)]
pub(crate) struct RemoteClock {
    /// `None` ends the run.
    limits: Sender<Option<u64>>,
    progress: Mutex<Option<Receiver<Progress>>>,
}

impl RemoteClock {
    pub(crate) fn take_pacer(&self) -> Option<Pacer> {
        let limits = self.limits.clone();
        let progress = self.progress.lock().ok()?.take()?;
        Some(Pacer::new(move |limit_ms| {
            limits.send(Some(limit_ms)).ok()?;
            progress.recv().ok()
        }))
    }
}

impl Drop for RemoteClock {
    fn drop(&mut self) {
        self.limits.send(None).ok();
    }
}

impl Servers {
    /// Like [`SimulatedServers::start`], but the result can move between threads. The machines get
    /// a thread of their own, which runs only while the World waits for it.
    ///
    /// # Errors
    /// Fails if the servers do not start, or cannot be simulated.
    pub fn simulate(
        plan: &mut Plan,
        workload: &'static Workload,
        dirs: (PathBuf, PathBuf),
    ) -> Result<Self, Failure> {
        let (mut servers, launch) = prepare(plan, workload, dirs, Environment::inherit())?;
        let (limits, next_limits) = channel();
        let (reports, progress) = channel();
        servers.clock = Some(RemoteClock { limits, progress: Mutex::new(Some(progress)) });
        servers.spawn_runtime(plan, workload, move |started| {
            let (mut runtime, info) =
                PausedRuntime::start(launch).map_err(|it| started.send(Err(it)).ok()).ok()?;
            started.send(Ok(info)).ok();
            while let Ok(Some(limit_ms)) = next_limits.recv() {
                reports.send(runtime.advance(limit_ms)).ok();
            }
            runtime.finish()
        })
    }
}
