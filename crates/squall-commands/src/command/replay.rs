//! Repeats the saved run of a command, whose code or variables may have changed since.

use std::path::Path;

use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::RunVerdict;

use super::CommandPlan;
use super::report::Report;
use super::runner::{Run, Runner};
use crate::cli::ReplayArgs;

/// Reports how the run compares with the saved one, and returns the exit code.
pub(crate) fn replay(saved: &CommandPlan, args: &ReplayArgs) -> Result<u8, Failure> {
    let flags = [&args.node, &args.exec, &args.bin, &args.cluster, &args.log_syscalls];
    if args.shrink || flags.iter().any(|flag| flag.is_some()) {
        return Err(Failure::usage("the replay of a --command takes only --store and --json"));
    }
    let store = Path::new(&args.store);
    stop::install_handler();
    let mut plan = saved.clone();
    let changed = plan.adopt_variables().join(", ");
    let mut runner = Runner::new(plan, store, saved.hash.is_some())?;
    let mut run = reproduce(&runner, saved)?;
    let mut warning = None;
    if run.hash() != saved.hash && !changed.is_empty() {
        warning = Some(format!("these variables differ from the saved run: {changed}"));
        if run.failure().is_none() && saved.failure.is_some() {
            runner.restore_variables(saved);
            run = reproduce(&runner, saved)?;
            warning = Some(format!(
                "the command passed with the current {changed}, so this run has the saved variables"
            ));
        }
    }
    let is_same_failure = run.failure() == saved.failure;
    if !is_same_failure {
        run.check_environment()?;
    }
    let mut report = Report::new(&runner, "replay", saved.schedule.seed);
    report.tally.count(&run);
    report.warnings.extend(warning);
    report.is_identical = runner.is_simulated.then(|| run.hash() == saved.hash);
    match report.is_identical {
        _ if run.verdict() == RunVerdict::Unknown => "",
        Some(true) => "This is the identical run.",
        Some(false) if saved.failure.is_none() => "The run differs from the saved one.",
        Some(false) if is_same_failure => "The run has changed, but fails in the same way.",
        _ if is_same_failure || saved.failure.is_none() => "",
        _ => "The saved failure did not recur. Any change can shift the timing, so hunt again.",
    }
    .clone_into(&mut report.conclusion);
    report.set_run(run);
    report.save_and_print(store, args.json, None)
}

/// Tries both ways of placing the saved delays.
fn reproduce(runner: &Runner, saved: &CommandPlan) -> Result<Run, Failure> {
    let mut schedule = saved.schedule.clone();
    let first = runner.run(schedule.clone(), None)?;
    if first.failure() == saved.failure || schedule.delays.as_ref().is_none_or(Vec::is_empty) {
        return Ok(first);
    }
    schedule.counts_steps = !schedule.counts_steps;
    let second = runner.run(schedule, None)?;
    Ok(if second.failure() == saved.failure { second } else { first })
}
