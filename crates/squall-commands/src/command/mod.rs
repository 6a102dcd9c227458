//! `--command`: runs an existing test command under many schedules; see `docs/flaky-tests.md`.
//!
//! The search is `command_hunt` in `squall-workbench`. This folder has its executor, and the plan
//! and the report of a run without nodes, clients or history.

mod callbacks;
mod cause;
mod compile;
mod decision;
mod excerpts;
mod finding;
mod hunt;
mod inputs;
mod observations;
mod places;
mod plan;
mod python;
mod replay;
mod report;
mod runner;
mod saved;
mod suite;
mod time_of_day;

use std::path::Path;

use squall_servers::Simulation;
use squall_terminal::exit::{Cause, Failure, INTERRUPTED};
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::RunVerdict;
use squall_workbench::command_hunt::{CommandHunt, Executor};
use squall_world::variations::Variation;

pub(crate) use self::excerpts::excerpt_of;
pub(crate) use self::plan::CommandPlan;
pub(crate) use self::replay::replay;
use self::report::{Report, Verb};
use self::runner::{Runner, check_environment};
pub(crate) use self::saved::{SavedCommand, analyze};
use crate::cli::TestArgs;
use crate::cli::hunt::HuntArgs;
use crate::platform::container_hint;
use crate::search_limits::{Extent, parse_jobs};
use crate::servers::simulation::impossible;
use crate::servers::variations;
use crate::test::{JunitReport, parse_seconds_as_ms, parse_seed_flag, random_seed};

/// The directory of the saved runs within the store.
const WORKLOAD: &str = "command";
const DELAY_MS_MAX: u16 = 60_000;

/// Makes one run, or with `hunt` as many as it takes to fail. Returns the exit code.
pub(crate) fn run(
    command: &str,
    args: &TestArgs,
    hunt: Option<&HuntArgs>,
    junit: Option<JunitReport>,
) -> Result<u8, Failure> {
    let extent = hunt.map(Extent::from_args).transpose()?;
    let mut settings = parse_settings(args, extent)?;
    if let Some(hunt) = hunt {
        settings.keeps_going = hunt.keep_going;
        settings.delay_ms_max = hunt.max_delay.as_deref().map(parse_longest_delay).transpose()?;
    }
    let jobs = parse_jobs(args.jobs.as_deref())?;
    let plan = CommandPlan::from_args(command, args)?;
    let store = Path::new(&args.store);
    stop::install_handler();

    let attempt = |is_simulated: bool, jobs| {
        if !is_simulated && args.variations.is_some() {
            print_stderr("squall: --variations has no effect in real time");
        }
        if !is_simulated && args.start_time.is_some() {
            print_stderr("squall: --start-time has no effect in real time");
        }
        let runner = Runner::new(plan.clone(), store, is_simulated)?;
        match extent {
            Some(extent) => hunt::search(runner, &settings, extent, jobs, args),
            None => run_once(runner, &settings),
        }
    };
    let mut result = match args.clock.as_str() {
        // Parallel runs in real time would share ports and files.
        "wall" => attempt(false, if args.jobs.is_some() { jobs } else { 1 }),
        "auto" | "virtual" => Simulation::check()
            .map_err(|why| Failure::environment(why).with_cause(Cause::NotSimulated))
            .and_then(|()| attempt(true, jobs)),
        other => {
            let known = ["auto", "virtual", "wall"];
            return Err(Failure::usage(unknown_name_message("clock", other, &known)));
        }
    };
    if let Err(failure) = &result
        && failure.cause() == Cause::NotSimulated
        && args.clock == "auto"
    {
        let why = escape_for_display(failure.text());
        print_stderr(&format!("squall: using real time: {why}{}", container_hint()));
        print_stderr("squall: runs in real time change the real files, so they go one at a time");
        result = attempt(false, 1);
    }

    match result {
        Ok(report) => report.save_and_print(store, args.json, junit),
        Err(_) if stop::is_requested() => Ok(INTERRUPTED),
        Err(failure) => Err(without_real_time(failure)),
    }
}

fn parse_settings(args: &TestArgs, extent: Option<Extent>) -> Result<CommandHunt, Failure> {
    let seed = args.seed.as_deref().map(|it| parse_seed_flag("--seed", it)).transpose()?;
    let mut settings = CommandHunt::default();
    settings.seed = seed.unwrap_or_else(|| extent.map_or_else(random_seed, Extent::default_seed));
    settings.variations = variations::parse(args.variations.as_deref(), Variation::OF_COMMANDS)?;
    settings.shrinks = !args.no_shrink;
    settings.shrink_time = extent.and_then(Extent::shrink_time);
    Ok(settings)
}

fn parse_longest_delay(text: &str) -> Result<u16, Failure> {
    let ms = u16::try_from(parse_seconds_as_ms("--max-delay", text, 1)?).ok();
    ms.filter(|ms| *ms <= DELAY_MS_MAX).ok_or_else(|| {
        Failure::usage(format!(
            "--max-delay {text}: expected at most 60s; for milliseconds, add ms"
        ))
    })
}

/// Makes the one run of `squall test`.
fn run_once(runner: Runner, settings: &CommandHunt) -> Result<Report, Failure> {
    let mut report = Report::new(Verb::Test, settings.seed, runner.is_repeatable(), &runner.plan);
    let run = runner.run(settings.random_schedule(settings.seed), &|| false)?;
    check_environment(&run)?;

    report.tally.count(&run);
    if run.verdict == RunVerdict::Broken && runner.is_repeatable() {
        "squall hunt --command shows whether the schedule or the simulation is the cause."
            .clone_into(&mut report.conclusion);
    }
    report.set_run(run, runner);
    Ok(report)
}

/// Returns the error of a command that does not continue in real time.
fn without_real_time(failure: Failure) -> Failure {
    if failure.cause() == Cause::NotSimulated { impossible(failure.text()) } else { failure }
}
