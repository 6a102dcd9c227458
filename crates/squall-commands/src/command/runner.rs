//! Runs a command once, and judges the run.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use squall_history::strip_colors;
use squall_servers::command::{BootCache, CommandRun, Ending, Schedule, TestCommand};
use squall_servers::{SdkRecords, Status, TestCounts, TestOutput, runner_variables};
use squall_terminal::exit::{Cause, Failure};
use squall_terminal::out::escape_for_display;
use squall_terminal::stop;
use squall_workbench::command_hunt::{Executor, TestRun};
use squall_workbench::{RunVerdict, Store};
use squall_world::ProcessPool;
use tempfile::TempDir;

use super::inputs::Inputs;
use super::{CommandPlan, WORKLOAD, compile};
use crate::servers::simulation::Scratch;
use crate::test::run_dir_name;

/// The number of lines that are shown of an output.
pub(super) const EXCERPT_LINES: usize = 14;

/// Further failed tests of a run are not counted.
const FAILED_TESTS_MAX: usize = 1_000;
/// A confined run is given up after this long.
const CONFINED_MS_MAX: u64 = 30_000;
/// The statuses of pytest and unittest if a file is missing, or if no test was selected.
const NO_TESTS: [Status; 2] = [Status::Code(4), Status::Code(5)];

pub(super) struct Runner {
    pub(super) plan: CommandPlan,
    /// The real paths of the test programs that were compiled for the simulation.
    pub(super) programs: Vec<PathBuf>,
    /// Whether a run that passes keeps its output and files. A hunt has too many of those.
    pub(super) keeps_passed_runs: bool,
    /// The empty directory that simulated runs see in place of the store.
    pub(super) store_stand_in: PathBuf,
    original: TestCommand,
    /// `None` in real time.
    pub(super) simulated: Option<TestCommand>,
    /// A version of `simulated` with `go test -v`, which alone shows skipped tests.
    verbose: Option<TestCommand>,
    /// The result of the one run of `verbose`.
    verbose_counts: OnceLock<Option<TestCounts>>,
    /// Whether the first run has passed, once it has ended.
    has_first_run_passed: OnceLock<bool>,
    _files: TempDir,
    _scratch: Arc<Scratch>,
}

/// The part of a [`TestRun`] that only reports need.
#[derive(Default)]
pub(super) struct Details {
    pub(super) result: CommandRun,
    pub(super) assertions: SdkRecords,
    /// The output without colors.
    pub(super) text: String,
    pub(super) counts: Option<TestCounts>,
    pub(super) shows_failed_test: bool,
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

        let store_stand_in = files.path().canonicalize()?.join("empty");
        let (mut simulated, mut verbose, mut programs) = (None, None, Vec::new());
        if is_simulated {
            let mut command = original.clone();
            command.variables = runner_variables(true);
            command.environment = plan.apply_environment();
            command.environment.reports_files = true;
            let compiled = compile::compile(&mut command, files.path())?;
            super::python::mount_hooks(&mut command, files.path())?;

            // A runner that searches for tests must not see the saved runs, which change.
            let store = store.canonicalize()?;
            let hidden = if is_only_a_store(&store) { store } else { store.join(WORKLOAD) };
            std::fs::create_dir(&store_stand_in)?;
            command.environment.mounts.push((store_stand_in.clone(), hidden));

            verbose = compile::with_verbose_go(&command, compiled.verbose_script);
            command.boot_cache = Some(BootCache::default());
            (simulated, programs) = (Some(command), compiled.programs);
        }
        let original = compile::with_verbose_go(&original, None).unwrap_or(original);

        Ok(Self {
            plan,
            programs,
            keeps_passed_runs: true,
            store_stand_in,
            original,
            simulated,
            verbose,
            verbose_counts: OnceLock::new(),
            has_first_run_passed: OnceLock::new(),
            _files: files,
            _scratch: scratch,
        })
    }

    pub(super) fn is_compiled_go(&self) -> bool {
        self.verbose.is_some() && !self.programs.is_empty()
    }

    /// Returns the plan that repeats a run.
    pub(super) fn plan_of(&self, run: &TestRun) -> CommandPlan {
        let details = Details::of(run);
        let mut plan = self.plan.clone();
        plan.failure.clone_from(&run.failure);
        plan.hash = details.hash();
        plan.schedule = run.schedule.clone();
        plan.schedule.variations.retain(|_| self.is_repeatable());

        let record = || Inputs::record(&plan.directory, &details.result.files_read, &self.programs);
        plan.inputs = self.is_repeatable().then(record);
        plan
    }

    /// Gives later runs the variables of a saved plan, whatever their values are now.
    pub(super) fn restore_variables(&mut self, saved: &CommandPlan) {
        for command in self.simulated.iter_mut().chain(&mut self.verbose) {
            command.environment.variables = saved.saved_environment().variables;
            command.boot_cache = None;
        }
        self.plan = saved.clone();
    }

    /// Returns whether the command passes on the real kernel, with read-only files and no access
    /// to servers. If this computer cannot confine it in that way, it is not run.
    pub(super) fn passes_confined(&self) -> bool {
        let mut command = self.original.clone();
        command.time_limit_ms = command.time_limit_ms.min(CONFINED_MS_MAX);

        let Ok(result) = command.run_confined(&stop::is_requested) else { return false };
        let run = Details::new(result, SdkRecords::default()).judge(Schedule::default(), false);
        run.is_ok_and(|run| run.verdict == RunVerdict::Held)
    }

    /// Runs a simulated command under a schedule, or else the original one in real time.
    fn execute(
        &self,
        simulated: Option<(&TestCommand, &Schedule)>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Details, Failure> {
        let is_cancelled = || stop::is_requested() || is_cancelled();
        let mut assertions = SdkRecords::new(&self.plan.ignored_assertions);
        let mut add = |stream, bytes: &[u8]| assertions.add(stream, bytes);
        let result = match simulated {
            Some((command, schedule)) => {
                ProcessPool::pin_thread();
                command.simulate(schedule, &is_cancelled, &mut add)
            }
            None => self.original.run_in_real_time(&is_cancelled, &mut add),
        };
        ProcessPool::unpin_thread();

        let mut result = result?;
        assertions.finish(result.ending != Ending::Exited(Status::Code(0)));
        if stop::is_requested() {
            // Ctrl-C may have reached the command too.
            result.ending = Ending::Cancelled;
        }
        Ok(Details::new(result, assertions))
    }

    /// Counts the tests of a Go command that has passed, in one more run for all schedules.
    fn count_go_tests(&self, schedule: &Schedule) -> Option<TestCounts> {
        let command = self.verbose.as_ref()?;
        let count = || self.execute(Some((command, schedule)), &|| false).ok()?.counts;
        // That run has other timing, so a test that passed may fail in it.
        let mut counts = (*self.verbose_counts.get_or_init(count))?;
        counts.passed += std::mem::take(&mut counts.failed);
        Some(counts)
    }
}

impl Executor for Runner {
    fn run(&self, schedule: Schedule, is_cancelled: &dyn Fn() -> bool) -> Result<TestRun, Failure> {
        let begun = Instant::now();
        let simulated = self.simulated.as_ref().map(|command| (command, &schedule));
        let mut details = self.execute(simulated, is_cancelled)?;
        let real_time = begun.elapsed();

        let has_passed = details.result.ending == Ending::Exited(Status::Code(0));
        if has_passed && details.counts.is_none() {
            details.counts = self.count_go_tests(&schedule);
        }
        let mut run = details.judge(schedule, self.has_first_run_passed.get() == Some(&true))?;
        run.real_time = real_time;
        if run.has_other_tests
            && let Some(all) = self.count_go_tests(&run.schedule)
        {
            run.has_other_tests = all.passed > run.failed_tests.len() as u64;
        }

        // Many results may have to wait for a slow run.
        let is_first = self.has_first_run_passed.set(run.verdict == RunVerdict::Held).is_ok();
        let is_needed = self.keeps_passed_runs || is_first || run.verdict == RunVerdict::Broken;
        if has_passed && !is_needed {
            Details::of_mut(&mut run).discard_evidence();
        }
        Ok(run)
    }

    fn is_repeatable(&self) -> bool {
        self.simulated.is_some()
    }

    /// It uses no snapshot. A breakpoint that was never hit may have replaced a byte of data.
    fn confirm(&self, run: &TestRun, is_cancelled: &dyn Fn() -> bool) -> Result<TestRun, Failure> {
        let mut command = self.simulated.clone().expect("only simulated runs are confirmed");
        command.boot_cache = None;
        command.breakpoints = Some(Details::of(run).result.breakpoints.iter().copied().collect());
        self.execute(Some((&command, &run.schedule)), is_cancelled)?
            .judge(run.schedule.clone(), true)
    }
}

/// Returns whether a directory has nothing but saved runs. A project may have its own `store`.
fn is_only_a_store(dir: &Path) -> bool {
    dir.read_dir().into_iter().flatten().flatten().all(|entry| {
        [WORKLOAD, "latest", "current", ".gitignore"].iter().any(|name| entry.file_name() == *name)
            || entry.path().join("latest").is_symlink()
            || crate::runs::read_link_file(&entry.path().join("latest")).is_some()
    })
}

impl Details {
    pub(super) fn new(result: CommandRun, assertions: SdkRecords) -> Self {
        let text: String = strip_colors(&String::from_utf8_lossy(&result.output)).into();
        let output = TestOutput::new(&text);
        let counts = output.counts();
        let shows_failed_test = match counts {
            Some(counts) => counts.failed > 0,
            None => !output.failed_tests().is_empty(),
        };
        Self { result, assertions, text, counts, shows_failed_test }
    }

    pub(super) fn of(run: &TestRun) -> &Self {
        run.details.downcast_ref().expect("the runner has made the run")
    }

    fn of_mut(run: &mut TestRun) -> &mut Self {
        run.details.downcast_mut().expect("the runner has made the run")
    }

    pub(super) fn output(&self) -> TestOutput<'_> {
        TestOutput::new(&self.text)
    }

    pub(super) fn hash(&self) -> Option<String> {
        self.result.hash.map(|hash| format!("{hash:016x}"))
    }

    /// Returns whether Go has given up on a hang. The output then has all its stacks.
    pub(super) fn shows_go_hang(&self) -> bool {
        ["panic: test timed out after ", "fatal error: all goroutines are asleep"]
            .iter()
            .any(|it| self.text.contains(it))
    }

    /// Returns whether its runners have found no test, or have skipped all of them.
    pub(super) fn has_tested_nothing(&self) -> bool {
        self.counts.is_some_and(|counts| counts.passed == 0 && counts.failed == 0)
    }

    /// Gives the verdict. It fails if the run says nothing about the code under test. With
    /// `has_tests`, the command is known to have some, so that finding none is a failure too.
    pub(super) fn judge(mut self, schedule: Schedule, has_tests: bool) -> Result<TestRun, Failure> {
        let failure = self.describe_failure().filter(|_| has_tests || !self.has_found_no_tests());
        match (&self.result.ending, &self.assertions.error) {
            (Ending::Unsupported(what), _) => {
                let why = format!("the command {what}, which cannot be simulated");
                return Err(Failure::environment(why).with_cause(Cause::NotSimulated));
            }
            (Ending::OverQuota(what), _) => {
                let why = format!("the command {what}, which is the limit of a simulated run");
                return Err(Failure::environment(why).with_cause(Cause::OverLimit));
            }
            (_, Some(error)) if failure.is_none() => {
                return Err(Failure::data(escape_for_display(error)));
            }
            _ => {}
        }

        let verdict = match failure {
            Some(_) => RunVerdict::Broken,
            None if self.result.ending == Ending::Cancelled => RunVerdict::Unknown,
            None if self.has_tested_nothing() => RunVerdict::NotExercised,
            None => RunVerdict::Held,
        };
        let mut run = TestRun::new(schedule, verdict);
        run.schedule.boot_seed.take_if(|_| !self.result.has_booted);
        if failure.is_some() {
            run.failed_tests = self.output().failed_tests_up_to(FAILED_TESTS_MAX);
            run.has_other_tests = self.counts.is_none_or(|counts| counts.passed > 0);
        }
        run.failure = failure;
        run.delays = std::mem::take(&mut self.result.delays);
        run.steps = std::mem::take(&mut self.result.steps);
        run.clock_readings_ns = std::mem::take(&mut self.result.clock_readings_ns);
        run.duration_ms = self.result.duration_ms;
        run.details = Box::new(self);
        Ok(run)
    }

    /// Runs that fail in the same way have the same description.
    fn describe_failure(&self) -> Option<String> {
        if let Some(assertion) = self.assertions.failures.first() {
            return Some(format!("the assertion \"{}\" failed", assertion.name));
        }
        let tests = || self.output().failed_tests().join(", ");
        Some(match &self.result.ending {
            Ending::Exited(Status::Code(0)) => return None,
            Ending::Exited(status) => match tests() {
                tests if !tests.is_empty() => format!("{tests} failed"),
                _ if self.shows_go_hang() => "a test never ends".to_owned(),
                _ => format!("the command ended with {status}"),
            },
            // A failed test often skips its clean-up, and an open server keeps the runner alive.
            Ending::Deadlock | Ending::TimeLimit if !tests().is_empty() => {
                format!("{} failed, and the command then did not end", tests())
            }
            Ending::Deadlock => "the command never ends: all its threads wait forever".to_owned(),
            Ending::TimeLimit => "the command did not end within --time-limit".to_owned(),
            _ => return None,
        })
    }

    /// Returns whether the command has failed only because its runner has found no test.
    fn has_found_no_tests(&self) -> bool {
        let Ending::Exited(status) = &self.result.ending else { return false };
        // Jest and Vitest have no status of their own for this.
        let is_reason =
            NO_TESTS.contains(status) || self.text.contains(" found, exiting with code 1");
        is_reason && self.assertions.failures.is_empty() && self.output().has_run_nothing()
    }

    fn discard_evidence(&mut self) {
        self.text = String::new();
        self.result.output = Vec::new();
        self.result.files_read.clear();
        self.result.changed_files = None;
    }
}

/// Fails if a run's failure says nothing about the code under test.
pub(super) fn check_environment(run: &TestRun) -> Result<(), Failure> {
    let Details { result, text: output, .. } = Details::of(run);
    let services = Vec::from_iter(result.missing_services()).join(" or ");
    let start_error = match &result.ending {
        Ending::Exited(status) => status.start_error(),
        _ => None,
    };
    let text = match start_error {
        Some(why) => format!("the command could not be run: {why}"),
        _ if services.is_empty() || run.failure.is_none() => return Ok(()),
        _ => format!(
            "the command fails in the simulation, which has no {services}; to repeat it in real \
             time, add --clock wall"
        ),
    };
    Err(failure_with_output(&text, output))
}
