//! Executes a plan, showing a progress line on the terminal during real-time runs.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use squall_workbench::{ProcessEnvironment, SharedLaunchers};
use squall_world::{ClockKind, Plan, Processes, RecordKind, Report, SpawnMode, World};

use super::now;
use crate::platform::{simulate_servers, spawn_cleanup_guard};
use squall_terminal::exit::Failure;
use squall_terminal::out::StatusLine;
use squall_terminal::stop;

/// Temporary data directories for a run's processes, removed when the run ends.
#[derive(Debug)]
pub(crate) struct DataDirs {
    root: PathBuf,
    logs: PathBuf,
    shows_stderr: bool,
    /// The directory in which the programs' input is recorded, if any.
    inputs: Option<PathBuf>,
}

impl DataDirs {
    /// Creates the temporary directory for a run that writes its logs to `logs`.
    pub(crate) fn new(logs: PathBuf, shows_stderr: bool) -> Result<Self, Failure> {
        Ok(Self { root: create_temp_dir()?, logs, shows_stderr, inputs: None })
    }

    /// Also records the input of each program, in the new directory `inputs`.
    pub(super) fn with_input_recording(mut self, inputs: PathBuf) -> Result<Self, Failure> {
        create_dir(&inputs)?;
        self.inputs = Some(inputs);
        Ok(self)
    }
}

impl Drop for DataDirs {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.root).ok();
    }
}

fn create_temp_dir() -> Result<PathBuf, Failure> {
    let parent = std::env::temp_dir();
    create_dir(&parent)?;
    let directory = tempfile::TempDir::with_prefix(format!("squall-{}-", std::process::id()));
    Ok(directory.map_err(|error| dir_creation_error(&parent, &error))?.keep())
}

fn create_dir(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(|error| dir_creation_error(path, &error))
}

fn dir_creation_error(path: &Path, error: &io::Error) -> Failure {
    Failure::cannot_create(format!("cannot create {}: {error}", path.display()))
}

/// Runs a plan in virtual time, discarding its programs' log output. A run without a trace is
/// repeated once if a program appeared to sleep.
pub fn run_in_virtual_time(
    plan: &Arc<Plan>,
    trace: Option<Box<dyn Write>>,
) -> Result<Report, Failure> {
    if plan.has_servers() {
        return simulate_servers(&mut Arc::clone(plan), trace, None);
    }
    let is_repeatable = trace.is_none();
    if is_repeatable && let Some(report) = SharedLaunchers::try_run(plan) {
        return Ok(report);
    }

    let report = run_once(plan, trace)?;
    let is_suspect = report.findings.iter().any(|(_, finding)| finding.may_be_caused_by_stall());
    if is_repeatable && is_suspect { run_once(plan, None) } else { Ok(report) }
}

/// Runs a plan in virtual time exactly once.
fn run_once(plan: &Arc<Plan>, trace: Option<Box<dyn Write>>) -> Result<Report, Failure> {
    let mut world = squall_workbench::build(plan)?;
    if let Some(trace) = trace {
        world.record(trace, &squall_workbench::trace_header(plan));
    }
    let doorbell = world.doorbell();
    stop::set_callback(move || doorbell.stop());
    Ok(world.run())
}

/// Builds the World for a plan whose nodes are processes.
pub(crate) fn build_process_world(
    plan: &Arc<Plan>,
    homes: &DataDirs,
) -> Result<(World, Processes), Failure> {
    let mut guard = spawn_cleanup_guard()?;
    guard.register_dir(&homes.root);
    let habitat = ProcessEnvironment {
        guard: Some(guard),
        births: SpawnMode::Alone,
        data: homes.root.join("data"),
        logs: homes.logs.clone(),
        shows_stderr: homes.shows_stderr,
        env: Vec::new(),
    };
    Ok(squall_workbench::build_with_input_logs(plan, habitat, homes.inputs.as_deref())?)
}

/// Runs a plan whose nodes are external programs.
pub(super) fn run_with_programs(
    plan: &Arc<Plan>,
    trace: Option<Box<dyn Write>>,
    homes: &DataDirs,
) -> Result<Report, Failure> {
    let (world, processes) = build_process_world(plan, homes)?;
    let report = run_world(world, plan, trace);
    processes.shutdown();
    match startup_failure(&report) {
        Some(failure) => Err(failure),
        None => Ok(report),
    }
}

pub(crate) fn run_world(mut world: World, plan: &Plan, trace: Option<Box<dyn Write>>) -> Report {
    if let Some(trace) = trace {
        world.record(trace, &squall_workbench::trace_header(plan));
    }
    let doorbell = world.doorbell();
    stop::set_callback(move || doorbell.stop());
    let _ticker = (plan.clock == ClockKind::Wall).then(|| ProgressTicker::start(plan));
    world.run()
}

/// Returns an error if a node failed to start before any request was sent, since nothing was
/// tested.
fn startup_failure(report: &Report) -> Option<Failure> {
    let was_asked = report.history.iter().any(|r| matches!(r.what, RecordKind::Op(_)));
    let mut findings = report.findings.iter().map(|(_, finding)| finding);
    let found = findings.find(|finding| finding.code == "SQ09").filter(|_| !was_asked)?;
    Some(Failure::environment(format!("{found}; try: {}", found.help)))
}

/// A progress line that is shown on the terminal during a real-time run.
struct ProgressTicker {
    stop_tx: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl ProgressTicker {
    fn start(plan: &Plan) -> Self {
        let (bell, over) = channel::<()>();
        let phases = [plan.phases.main_ms, plan.phases.recovery_ms].map(|ms| ms.div_ceil(1_000));
        let thread = thread::Builder::new().spawn(move || {
            let mut status = StatusLine::new();
            let begun = now();
            while over.recv_timeout(Duration::from_millis(250)) == Err(RecvTimeoutError::Timeout) {
                let seconds = now().saturating_sub(begun).as_secs();
                status.set(&format_progress(seconds, phases));
            }
        });
        // Without a thread, the run merely shows no progress.
        Self { stop_tx: Some(bell), thread: thread.ok() }
    }
}

/// Describes the phase that a run is in after `seconds`, and how long the phase lasts.
fn format_progress(seconds: u64, [main, recovery]: [u64; 2]) -> String {
    let total = main + recovery;
    let phase = if seconds < main {
        format!("clients send requests for {main} s, then the nodes recover for {recovery} s")
    } else if seconds < total {
        format!("the nodes recover for {recovery} s, then clients do their final reads")
    } else {
        "clients do their final reads".to_owned()
    };
    format!("{seconds} of {total} s: {phase}")
}

impl Drop for ProgressTicker {
    fn drop(&mut self) {
        self.stop_tx.take();
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::format_progress;

    #[test]
    fn every_phase_of_a_run_says_how_long_it_takes() {
        let lines = [3, 5, 15].map(|seconds| format_progress(seconds, [5, 10]));
        assert_eq!(
            lines,
            [
                "3 of 15 s: clients send requests for 5 s, then the nodes recover for 10 s",
                "5 of 15 s: the nodes recover for 10 s, then clients do their final reads",
                "15 of 15 s: clients do their final reads",
            ]
        );
    }
}
