//! Runs a command once, and judges the run.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_history::strip_colors;
use squall_servers::command::{CommandRun, Ending, Schedule, TestCommand};
use squall_servers::{SdkRecords, Status, TestOutput, runner_variables};
use squall_terminal::exit::Failure;
use squall_terminal::out::escape_for_display;
use squall_terminal::stop;
use squall_workbench::{RunVerdict, Store};
use squall_world::ProcessPool;
use tempfile::TempDir;

use super::{CommandPlan, WORKLOAD, compile};
use crate::servers::simulation::{Scratch, impossible};
use crate::test::run_dir_name;

/// The number of lines that are shown of an output.
pub(super) const EXCERPT_LINES: usize = 14;

/// The statuses of pytest and unittest if a file is missing, or if no test was selected.
const NO_TESTS: [Status; 2] = [Status::Code(4), Status::Code(5)];

pub(super) struct Runner {
    pub(super) plan: CommandPlan,
    pub(super) is_simulated: bool,
    original: TestCommand,
    compiled: TestCommand,
    _files: TempDir,
    _scratch: Arc<Scratch>,
}

pub(super) enum RunnerError {
    NeedsRealTime(String),
    Failed(Failure),
}

pub(super) struct Run {
    pub(super) schedule: Schedule,
    pub(super) result: CommandRun,
    pub(super) assertions: SdkRecords,
    /// The output without colors.
    pub(super) text: String,
    pub(super) real_time: Duration,
}

impl From<Failure> for RunnerError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<RunnerError> for Failure {
    fn from(error: RunnerError) -> Self {
        match error {
            RunnerError::NeedsRealTime(why) => impossible(&why),
            RunnerError::Failed(failure) => failure,
        }
    }
}

pub(super) fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() > deadline)
}

pub(super) fn failure_with_output(text: &str, output: &str) -> Failure {
    let lines = TestOutput::new(output).excerpt(EXCERPT_LINES);
    let lines = lines.iter().map(|line| format!("\n  {}", escape_for_display(line)));
    Failure::environment(format!("{text}{}", lines.collect::<String>()))
}

impl Runner {
    pub(super) fn new(
        mut plan: CommandPlan,
        store: &Path,
        is_simulated: bool,
    ) -> Result<Self, Failure> {
        // A run directory that cannot be created would lose the finding.
        Store::new(store).create_run(WORKLOAD, &run_dir_name())?.abandon();
        let scratch = Scratch::shared()?;
        let files = TempDir::new_in(scratch.path())?;
        let mut original = TestCommand::default();
        original.script.clone_from(&plan.command);
        original.directory.clone_from(&plan.directory);
        original.time_limit_ms = plan.time_limit_ms;
        original.scratch_dir = scratch.path().to_owned();
        original.variables = runner_variables(false);
        let mut compiled = original.clone();
        if is_simulated {
            compiled.variables = runner_variables(true);
            compiled.environment = plan.apply_environment();
            compile::compile(&mut compiled, files.path())?;
            // A runner that searches for tests must not see the saved runs, which change.
            let store = store.canonicalize()?;
            let hidden = if is_only_a_store(&store) { store } else { store.join(WORKLOAD) };
            let empty = files.path().canonicalize()?.join("empty");
            std::fs::create_dir(&empty)?;
            compiled.environment.mounts.push((empty, hidden));
        }
        Ok(Self { plan, is_simulated, original, compiled, _files: files, _scratch: scratch })
    }

    /// Gives later runs the variables of a saved plan, whatever their values are now.
    pub(super) fn restore_variables(&mut self, saved: &CommandPlan) {
        self.compiled.environment.variables = saved.saved_environment().variables;
        self.plan = saved.clone();
    }

    /// Makes a run, which is cancelled at the deadline. In real time, the schedule has no effect.
    pub(super) fn run(
        &self,
        schedule: Schedule,
        deadline: Option<Instant>,
    ) -> Result<Run, RunnerError> {
        self.run_on_clock(self.is_simulated, schedule, &|| has_passed(deadline))
    }

    pub(super) fn run_on_clock(
        &self,
        is_simulated: bool,
        schedule: Schedule,
        gives_up: &dyn Fn() -> bool,
    ) -> Result<Run, RunnerError> {
        let is_cancelled = || stop::is_requested() || gives_up();
        let begun = Instant::now();
        let mut assertions = SdkRecords::new(&self.plan.ignored_assertions);
        let mut add = |stream, bytes: &[u8]| assertions.add(stream, bytes);
        let result = if is_simulated {
            ProcessPool::pin_thread();
            self.compiled.simulate(&schedule, &is_cancelled, &mut add)
        } else {
            self.original.run_in_real_time(&is_cancelled, &mut add)
        };
        ProcessPool::unpin_thread();
        let mut result = result.map_err(Failure::from)?;
        assertions.finish(result.ending != Ending::Exited(Status::Code(0)));
        if stop::is_requested() {
            // Ctrl-C may have reached the command too.
            result.ending = Ending::Cancelled;
        }
        let text = strip_colors(&String::from_utf8_lossy(&result.output)).into();
        let run = Run { schedule, result, assertions, text, real_time: begun.elapsed() };
        if let Ending::Unsupported(what) = &run.result.ending {
            let why = format!("the command {what}, which cannot be simulated");
            return Err(RunnerError::NeedsRealTime(why));
        } else if let Some(error) =
            run.assertions.error.as_ref().filter(|_| run.failure().is_none())
        {
            return Err(Failure::data(escape_for_display(error)).into());
        }
        Ok(run)
    }
}

/// Returns whether a directory has nothing but saved runs. A project may have its own `store`.
fn is_only_a_store(dir: &Path) -> bool {
    dir.read_dir().into_iter().flatten().flatten().all(|entry| {
        [WORKLOAD, "latest", "current"].iter().any(|name| entry.file_name() == *name)
            || entry.path().join("latest").is_symlink()
    })
}

impl Run {
    pub(super) fn output(&self) -> TestOutput<'_> {
        TestOutput::new(&self.text)
    }

    pub(super) fn hash(&self) -> Option<String> {
        self.result.hash.map(|hash| format!("{hash:016x}"))
    }

    /// Describes the failure. Runs that fail in the same way have the same description.
    pub(super) fn failure(&self) -> Option<String> {
        if let Some(assertion) = self.assertions.failures.first() {
            return Some(format!("the assertion \"{}\" failed", assertion.name));
        }
        Some(match &self.result.ending {
            Ending::Exited(Status::Code(0)) => return None,
            Ending::Exited(status)
                if NO_TESTS.contains(status) && self.output().has_run_nothing() =>
            {
                return None;
            }
            Ending::Exited(status) => match self.output().failed_tests().join(", ") {
                tests if tests.is_empty() => format!("the command ended with {status}"),
                tests => format!("{tests} failed"),
            },
            Ending::Deadlock => "the command never ends: all its threads wait forever".to_owned(),
            Ending::TimeLimit => "the command did not end within --time-limit".to_owned(),
            _ => return None,
        })
    }

    pub(super) fn verdict(&self) -> RunVerdict {
        match self.failure() {
            Some(_) => RunVerdict::Broken,
            None if self.result.ending == Ending::Cancelled => RunVerdict::Unknown,
            None if self.output().has_run_nothing() => RunVerdict::NotExercised,
            None => RunVerdict::Held,
        }
    }

    /// Fails if the run's failure says nothing about the code under test.
    pub(super) fn check_environment(&self) -> Result<(), Failure> {
        let services = Vec::from_iter(self.result.missing_services()).join(" or ");
        let start_error = match &self.result.ending {
            Ending::Exited(status) => status.start_error(),
            _ => None,
        };
        let text = match start_error {
            Some(why) => format!("the command could not be run: {why}"),
            _ if services.is_empty() || self.failure().is_none() => return Ok(()),
            _ => format!(
                "the command fails in the simulation, which has no {services}; to repeat it in \
                 real time, add --clock wall"
            ),
        };
        Err(failure_with_output(&text, &self.text))
    }
}
