//! Performs the hunt on a command, and puts its conclusion into words.

use std::time::Instant;

use squall_servers::command::{Ending, StepKind};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, pluralize};
use squall_terminal::stop;
use squall_workbench::command_hunt::{CommandHunt, Conclusion, Executor, Progress, TestRun};
use squall_workbench::hunt::Limits;
use squall_workbench::{Observation, RunVerdict};
use squall_world::schedule::DEFAULT_DELAY_MS_MAX;
use squall_world::variations::Variation;

use super::python::{TracingGuard, describe_limits};
use super::report::{Report, Verb};
use super::runner::{Details, Runner, check_environment};
use super::time_of_day;
use crate::changed_files::Changes;
use crate::cli::TestArgs;
use crate::hunt::not_varied::NotVaried;
use crate::search_limits::{Extent, RUNS_MAX};
use crate::servers::variations;

/// A first run that leaves this many changed files has probably built something.
const BUILD_FILES_MIN: usize = 50;
/// A command that fails in fewer runs than this may still pass in others.
const CONSTANT_FAILURE_RUNS_MIN: u64 = 10;

/// A verdict, and the last paragraph of its report.
type Explanation = (RunVerdict, &'static str);

pub(super) fn search(
    mut runner: Runner,
    hunt: &CommandHunt,
    extent: Extent,
    jobs: usize,
    args: &TestArgs,
) -> Result<Report, Failure> {
    runner.keeps_passed_runs = false;
    if let Some(command) = &mut runner.simulated
        && !hunt.variations.contains(&StepKind::Atomic.variation())
    {
        command.breakpoints = Some(Vec::new());
    }
    let mut report = Report::new(Verb::Hunt, hunt.seed, runner.is_repeatable(), &runner.plan);
    let begun = Instant::now();
    let deadline = extent.budget.and_then(|budget| begun.checked_add(budget));
    let limits = Limits::new(0..extent.runs.unwrap_or(RUNS_MAX), deadline, jobs);

    let mut status = StatusLine::new();
    let guard = TracingGuard::new(&runner);
    let mut python_limits = 0;
    let result = hunt.search(&guard, &limits, stop::flag(), &mut |progress| match progress {
        Progress::Run(run, strategy) => {
            if report.tally.runs == 0 {
                report.observe(Observation::RepeatedBuild, find_repeated_build(run));
            }
            python_limits |= Details::of(run).result.python_limits;
            report.tally.count_with_strategy(run, strategy);
            report.suite.count(run, &runner);
            for step in run.steps.iter().filter(|it| hunt.variations.contains(&it.kind.variation()))
            {
                let text = describe_steps(step.kind, &runner);
                report
                    .switch_points
                    .extend((!report.switch_points.contains(&text)).then_some(text));
            }
            let runs = pluralize(report.tally.runs, "run");
            status.set(&format!("{} s: {runs}", begun.elapsed().as_secs()));
        }
        Progress::Found(run, conclusion @ (Conclusion::Minimal | Conclusion::Flaky)) => {
            status.clear();
            report.is_flaky = true;
            report.is_minimal = conclusion == Conclusion::Minimal;
            if !args.json {
                if report.is_minimal {
                    report.clock_note = time_of_day::explain(&runner, run);
                }
                report.print_finding(run, &runner);
            }
        }
        _ => status.set("found a failure; shrinking it"),
    })?;
    status.clear();
    report.observe(classify_lost_switches(args), guard.into_warning());
    let Some(run) = result.run else {
        report.observe(Observation::FewerSwitches, describe_limits(python_limits));
        report.not_varied = list_not_varied(&runner, hunt);
        if result.has_expiring_input {
            let what = "the time of day, because the command fails on later days too";
            report.not_varied.push(NotVaried::new(what, "does a certificate expire?"));
        } else if runner.is_repeatable() && !report.tally.has_fresh_start() {
            report.not_varied.push(NotVaried::new("the time of day", "more --runs or --budget"));
        }
        return Ok(report);
    };
    conclude(report, result.conclusion, run, runner)
}

/// Completes the report of a hunt that has not passed.
fn conclude(
    mut report: Report,
    conclusion: Conclusion,
    run: TestRun,
    runner: Runner,
) -> Result<Report, Failure> {
    if conclusion == Conclusion::AlwaysFails && report.tally.runs < CONSTANT_FAILURE_RUNS_MIN {
        let text = "so few runs cannot tell a constant failure from a frequent one";
        report.observe(Observation::UnclearCause, [text.to_owned()]);
    }

    let (verdict, text) = match conclusion {
        Conclusion::AlwaysFails => explain_constant_failure(&runner, &run)?,
        Conclusion::Stuck => (
            RunVerdict::Unknown,
            "One run took far longer than all others, and had not ended when the budget did. To \
             make that a failure, lower --time-limit.",
        ),
        Conclusion::NotReproduced => (
            RunVerdict::Unknown,
            "The same schedule passed when it was repeated, so the command depends on something \
             outside the simulation, such as a file that another program changes. If not, add \
             --variations no-lock-switches.",
        ),
        Conclusion::OnlyFirstPasses => {
            let text = "only the first run passed; does the command leave a file behind?";
            report.observe(Observation::UnclearCause, [text.to_owned()]);
            (run.verdict, "")
        }
        _ => (run.verdict, ""),
    };
    report.is_minimal = conclusion == Conclusion::Minimal;
    report.set_run(run, runner);
    report.verdict = verdict;
    text.clone_into(&mut report.conclusion);
    Ok(report)
}

/// Returns the kind of observation for a hunt that has had to turn off `lock-switches`.
fn classify_lost_switches(args: &TestArgs) -> Observation {
    let is_requested = variations::asks_for(args.variations.as_deref(), StepKind::Line.variation());
    if is_requested { Observation::IdleFault } else { Observation::FewerSwitches }
}

fn describe_steps(kind: StepKind, runner: &Runner) -> &'static str {
    match kind {
        StepKind::Atomic => "locks, atomic updates",
        StepKind::Line => "the project's lines of Python",
        _ if runner.is_compiled_go() => {
            "system calls, clock readings, locks, channels, go statements"
        }
        _ => "system calls, clock readings",
    }
}

fn list_not_varied(runner: &Runner, hunt: &CommandHunt) -> Vec<NotVaried> {
    if !runner.is_repeatable() {
        return vec![NotVaried::in_real_time()];
    }

    let longest = hunt.delay_ms_max.unwrap_or(DEFAULT_DELAY_MS_MAX);
    let mut list = vec![
        NotVaried::new("the date", "--start-time"),
        NotVaried::new(&format!("delays over {longest} ms"), "--max-delay"),
        NotVaried::new("files left by an earlier run", "--clock wall"),
    ];
    list.extend(NotVaried::variations(Variation::OF_COMMANDS, &hunt.variations));
    if std::env::var("PYTHONHASHSEED").is_ok_and(|value| value.parse::<u32>().is_ok()) {
        list.push(NotVaried::new("Python's hash seed", "unset PYTHONHASHSEED"));
    }
    list
}

/// Returns a warning if a run seems to fill a cache, which no later run can then use.
fn find_repeated_build(run: &TestRun) -> Option<String> {
    let files = Details::of(run).result.changed_files.clone()?;
    let count = Changes::list(files).lasting_paths().len();
    (count >= BUILD_FILES_MIN).then(|| {
        format!(
            "each run starts from the real files, and changes {} again; if that is a build or a \
             cache, run the command once before the hunt",
            pluralize(count as u64, "file")
        )
    })
}

/// Finds out whether the simulation is why no run has passed.
fn explain_constant_failure(runner: &Runner, found: &TestRun) -> Result<Explanation, Failure> {
    check_environment(found)?;
    let Details { result, assertions, .. } = Details::of(found);

    if !runner.is_repeatable() {
        return Ok((RunVerdict::Broken, "The command fails every time."));
    } else if !matches!(result.ending, Ending::Exited(_)) {
        return Ok((
            RunVerdict::Unknown,
            "No simulated run finished. If the command is only slow, raise --time-limit. If it \
             finishes outside the simulation, it may wait for a server on this computer; to repeat \
             it in real time, add --clock wall.",
        ));
    } else if result.unserved_endpoints().next().is_some() {
        return Ok((
            RunVerdict::Unknown,
            "Every simulated run failed, but the command may need a server on this computer, which \
             the simulation lacks. Start it within the command. To repeat the command in real \
             time, where it changes the real files, add --clock wall.",
        ));
    }

    // A confined run cannot report assertions, and fails if it writes to the project.
    let mut status = StatusLine::new();
    status.set("every run failed; trying the command outside the simulation, with read-only files");
    Ok(if assertions.failures.is_empty() && runner.passes_confined() {
        (
            RunVerdict::Unknown,
            "Every simulated run failed, but one outside the simulation did not, so the command \
             needs something that the simulation lacks. To repeat it in real time, where it \
             changes the real files, add --clock wall.",
        )
    } else {
        (
            RunVerdict::Broken,
            "The command fails every time in the simulation. If it passes when you run it \
             yourself, it needs something that the simulation lacks; add --clock wall.",
        )
    })
}
