//! Repeats the saved run of a command, whose code or variables may have changed since.

use std::path::Path;
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::{secrets, stop};
use squall_workbench::command_hunt::{CommandHunt, Executor, TestRun};
use squall_workbench::{Observation, RunVerdict};

use super::inputs::ChangedInputs;
use super::report::{Report, Verb};
use super::runner::{Details, Runner, check_environment};
use super::{CommandPlan, time_of_day, without_real_time};
use crate::cli::ReplayArgs;
use crate::replay::{describe_other_build, list_names, missing_secrets_error};
use crate::start_time::StartTime;
use crate::test::JunitReport;

/// The time limit for the search around a saved schedule.
const NEARBY_TIME_MAX: Duration = Duration::from_secs(10);

/// Reports how the run compares with the saved one, and returns the exit code.
pub(crate) fn replay(
    saved: &CommandPlan,
    args: &ReplayArgs,
    junit: Option<JunitReport>,
) -> Result<u8, Failure> {
    let flags = [&args.node, &args.exec, &args.bin, &args.cluster, &args.log_syscalls];
    if args.shrink || args.step.is_some() || flags.iter().any(|flag| flag.is_some()) {
        return Err(Failure::usage(
            "the replay of a --command takes only --start-time, --store, --json and --junit",
        ));
    }
    let store = Path::new(&args.store);
    stop::install_handler();
    if !std::env::current_dir()?.starts_with(&saved.directory) {
        let directory = saved.directory.to_string_lossy();
        print_stderr(&format!("squall: running the command in {}", escape_for_display(&directory)));
    }

    let mut saved = saved.clone();
    saved.restore_secrets().map_err(missing_secrets_error)?;
    if let Some(text) = &args.start_time {
        saved.start_time = Some(StartTime::from_flag(text)?);
    }
    let saved = &saved;

    let mut plan = saved.clone();
    let variables = plan.adopt_variables().join(", ");
    let mut runner = Runner::new(plan, store, saved.hash.is_some())?;
    let mut report = Report::new(Verb::Replay, saved.schedule.seed, runner.is_repeatable(), saved);
    let mut differences = Vec::from_iter(describe_other_build(saved.build.as_deref()));
    let mut run = reproduce(&runner, saved)?;
    if !is_identical(&run, saved) && !variables.is_empty() {
        if run.failure.is_none() && saved.failure.is_some() {
            runner.restore_variables(saved);
            run = reproduce(&runner, saved)?;
            differences.push(format!(
                "the command passed with the current {variables}, so this run has the saved \
                 variables"
            ));
        } else {
            differences.push(format!("these variables differ from the saved run: {variables}"));
        }
    }
    if !fails_alike(&run, saved) {
        check_environment(&run)?;
    }
    if let Some(nearby) = search_nearby(&runner, saved, &run) {
        run = nearby;
        differences.push("the saved schedule no longer fails, but this nearby one does".to_owned());
    }

    if !is_identical(&run, saved) && args.start_time.is_none() {
        differences.extend(time_of_day::warn_about_old_time(&runner, &run));
    }
    report.observe(Observation::ChangedReplay, differences);

    report.tally.count(&run);
    report.is_identical = runner.is_repeatable().then(|| is_identical(&run, saved));
    let changes = saved.inputs.as_ref().filter(|_| !is_identical(&run, saved));
    let mut changes = changes.map(|inputs| inputs.find_changes(&saved.directory));
    if let Some(changes) = &mut changes
        && args.start_time.is_some()
    {
        changes.foreign.push("the start time".to_owned());
    }
    let (verdict, conclusion) = compare(&run, saved, report.is_identical, changes.as_ref());
    report.changed_inputs = changes.map(|it| [it.own, it.foreign].concat()).unwrap_or_default();
    report.set_run(run, runner);
    (report.verdict, report.conclusion) = (verdict, conclusion);
    report.save_and_print(store, args.json, junit)
}

/// Returns the verdict of a replay, and the last paragraph of its report.
fn compare(
    run: &TestRun,
    saved: &CommandPlan,
    is_identical: Option<bool>,
    changes: Option<&ChangedInputs>,
) -> (RunVerdict, String) {
    let has_stopped_failing = run.verdict == RunVerdict::Held && saved.failure.is_some();
    if let Some(changes) = changes.filter(|it| has_stopped_failing && it.own.is_empty()) {
        let cause = match changes.foreign.len() {
            0 => "A library, the compiler, the CPU or squall itself may differ".to_owned(),
            1 => format!("Only {} has changed", list_names(&changes.foreign)),
            _ => format!("Only {} have changed", list_names(&changes.foreign)),
        };
        let text = format!(
            "The command passed, but the project's files that it used are the same. {cause}. \
             That can shift the timing, so this run does not show that the bug is fixed. Hunt \
             again."
        );
        return (RunVerdict::Unknown, text);
    }

    // The oldest plans do not list the files that their runs have used.
    if has_stopped_failing && saved.hash.is_some() && saved.inputs.is_none() {
        let text = "The command passed, but another version of squall can shift the timing, so \
                    this run does not show that the bug is fixed. Hunt again.";
        return (RunVerdict::Unknown, text.to_owned());
    }

    let text = match is_identical {
        _ if matches!(run.verdict, RunVerdict::Unknown | RunVerdict::NotExercised) => "",
        Some(true) => "This is the identical run.",
        Some(false) if saved.failure.is_none() => "The run differs from the saved one.",
        Some(false) if fails_alike(run, saved) => "The run has changed, but fails in the same way.",
        _ if fails_alike(run, saved) || saved.failure.is_none() => "",
        _ if run.failure.is_some() => {
            "The command still fails, but not exactly as in the saved run."
        }
        Some(false) if run.real_time < NEARBY_TIME_MAX / 2 => {
            "The saved failure did not recur, nor in a short search around its schedule. For a \
             wider search, hunt again."
        }
        _ => "The saved failure did not recur. Any change can shift the timing, so hunt again.",
    };
    (run.verdict, text.to_owned())
}

fn is_identical(run: &TestRun, saved: &CommandPlan) -> bool {
    Details::of(run).hash() == saved.hash
}

/// Another version of squall may have described the identical run in other words.
fn fails_alike(run: &TestRun, saved: &CommandPlan) -> bool {
    let [now, before] =
        [&run.failure, &saved.failure].map(|text| text.as_deref().map(secrets::mask));
    now == before || saved.hash.is_some() && is_identical(run, saved)
}

/// An edit, even a print statement, can move the steps that the saved delays refer to.
fn search_nearby(runner: &Runner, saved: &CommandPlan, run: &TestRun) -> Option<TestRun> {
    let has_ended = matches!(run.verdict, RunVerdict::Held | RunVerdict::Broken);
    if !has_ended || fails_alike(run, saved) || saved.failure.is_none() || saved.hash.is_none() {
        return None;
    }
    let begun = Instant::now();
    let is_over = || stop::is_requested() || begun.elapsed() > NEARBY_TIME_MAX;
    CommandHunt::search_nearby(runner, &saved.schedule, run, &|it| fails_alike(it, saved), &is_over)
}

/// Tries both ways of placing the saved delays.
fn reproduce(runner: &Runner, saved: &CommandPlan) -> Result<TestRun, Failure> {
    let run = |schedule| runner.run(schedule, &|| false).map_err(without_real_time);
    let mut schedule = saved.schedule.clone();
    let first = run(schedule.clone())?;
    if fails_alike(&first, saved) || schedule.delays.as_ref().is_none_or(Vec::is_empty) {
        return Ok(first);
    }

    schedule.counts_steps = !schedule.counts_steps;
    let second = run(schedule)?;
    let is_closer =
        fails_alike(&second, saved) || first.failure.is_none() && second.failure.is_some();
    Ok(if is_closer { second } else { first })
}
