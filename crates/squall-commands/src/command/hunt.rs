//! Performs the hunt on a command, and puts its conclusion into words.

use std::time::Instant;

use squall_servers::ChangedFiles;
use squall_servers::command::{Ending, Schedule};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, pluralize};
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_workbench::command_hunt::{CommandHunt, Conclusion, Executor, Progress, TestRun};
use squall_workbench::hunt::Limits;

use super::report::{Report, Verb};
use super::runner::{Details, Runner, check_environment};
use crate::changed_files::Changes;
use crate::search_limits::{Extent, RUNS_MAX};

/// A first run that leaves this many changed files has probably built something.
const BUILD_FILES_MIN: usize = 50;

/// A verdict, and the last paragraph of its report.
type Explanation = (RunVerdict, &'static str);

pub(super) fn search(
    mut runner: Runner,
    hunt: &CommandHunt,
    extent: Extent,
    jobs: usize,
) -> Result<Report, Failure> {
    runner.keeps_passed_runs = false;
    let mut report = Report::new(Verb::Hunt, hunt.seed, runner.is_repeatable(), &runner.plan);
    let begun = Instant::now();
    let deadline = extent.budget.and_then(|budget| begun.checked_add(budget));
    let limits = Limits::new(0..extent.runs.unwrap_or(RUNS_MAX), deadline, jobs);

    let mut status = StatusLine::new();
    let result = hunt.search(&runner, &limits, stop::flag(), &mut |progress| match progress {
        Progress::Run(run, strategy) => {
            if report.tally.runs == 0 {
                report.warnings.extend(find_repeated_build(run));
            }
            report.tally.count_with_strategy(run, strategy);
            let runs = pluralize(report.tally.runs, "run");
            status.set(&format!("{} s: {runs}", begun.elapsed().as_secs()));
        }
        _ => status.set("found a failure; shrinking it"),
    })?;
    status.clear();
    let Some(run) = result.run else { return Ok(report) };

    let (verdict, text) = match result.conclusion {
        Conclusion::AlwaysFails => explain_constant_failure(&runner, &run)?,
        Conclusion::Stuck => (
            RunVerdict::Unknown,
            "One run took far longer than all others, and had not ended when the budget did. To \
             make that a failure, lower --time-limit.",
        ),
        Conclusion::NotReproduced => (
            RunVerdict::Unknown,
            "The same schedule passed when it was repeated, so the command depends on something \
             outside the simulation, such as a file that another program changes.",
        ),
        Conclusion::OnlyFirstPasses => {
            let text = "only the first run passed; does the command leave a file behind?";
            report.warnings.push(text.to_owned());
            (run.verdict, "")
        }
        _ => (run.verdict, ""),
    };
    report.is_minimal = result.conclusion == Conclusion::Minimal;
    report.set_run(run, runner);
    report.verdict = verdict;
    text.clone_into(&mut report.conclusion);
    Ok(report)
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

/// Finds out, where that is harmless, whether the simulation is why no run has passed.
fn explain_constant_failure(runner: &Runner, found: &TestRun) -> Result<Explanation, Failure> {
    check_environment(found)?;
    let result = &Details::of(found).result;

    // A run in real time has no private view, so it must neither change files nor be cut short.
    if !runner.is_repeatable() {
        return Ok((RunVerdict::Broken, "The command fails every time."));
    } else if !matches!(result.ending, Ending::Exited(_)) {
        return Ok((
            RunVerdict::Unknown,
            "No simulated run has ended. If the command is only slow, raise --time-limit. If it \
             ends outside the simulation, it may wait for a server on this computer; to repeat it \
             in real time, add --clock wall.",
        ));
    } else if result.unserved_endpoints().next().is_some() {
        // With that server, it may go on to change files or a real database.
        return Ok((
            RunVerdict::Unknown,
            "Every simulated run has failed, but the command may need a server on this computer, \
             which the simulation lacks. Start it within the command. To repeat it in real time, \
             where it changes the real files, add --clock wall.",
        ));
    } else if result.changed_files.as_ref().is_some_and(ChangedFiles::has_changed_lasting_files) {
        let has_all_features = result.missing_features.is_empty();
        return Ok((
            if has_all_features { RunVerdict::Broken } else { RunVerdict::Unknown },
            "The command fails in every simulated run. It changes files, so it was not run outside \
             the simulation.",
        ));
    }

    let mut status = StatusLine::new();
    status.set("every run has failed; running the command outside the simulation");
    let real = runner.run_in_real_time(Schedule::default(), &|| false)?;
    check_environment(&real)?;
    Ok(match real.verdict {
        RunVerdict::Broken => {
            (RunVerdict::Broken, "The command fails every time, also outside the simulation.")
        }
        _ => (
            RunVerdict::Unknown,
            "Every simulated run has failed, but one outside the simulation did not. The command \
             may need something that the simulation lacks, such as a server on this computer. To \
             repeat it in real time, add --clock wall.",
        ),
    })
}
