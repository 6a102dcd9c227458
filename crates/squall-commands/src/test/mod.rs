//! The `squall test` command.

mod command_line;
mod deciding_run;
mod execution;
mod junit;
mod message_log;
mod nearby;
pub(crate) mod next_steps;
mod notes;
mod program;
pub mod report;
pub(crate) mod responses;
mod screening;
mod series;
pub(crate) mod server_report;
mod settings;
mod suggestion;
mod sweep;
pub(crate) mod unready;
mod values;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_workbench::workloads::WORKLOADS;
use squall_workbench::{
    CheckedRun, MinimizeOptions, RunPurpose, RunVerdict, SavedRunDir, SharedLaunchers, Store,
    check_run, describe_idle_faults, fault_name, manifest,
};
use squall_world::{EventPlan, Plan};

pub(crate) use squall_terminal::now;

pub(crate) use self::command_line::CommandLine;
pub use self::deciding_run::DecidingRun;
pub use self::execution::run_in_virtual_time;
use self::execution::run_with_programs;
pub(crate) use self::execution::{DataDirs, build_process_world, run_world};
pub(crate) use self::junit::{DriverTest, JunitReport, TestCase};
use self::message_log::MessageLogger;
pub(crate) use self::message_log::{LogOptions, RunDetail};
pub(crate) use self::program::find_program;
pub use self::program::resolve_command;
pub(crate) use self::report::ReportData;
pub use self::screening::ScreenedTests;
pub(crate) use self::settings::{
    SettingsParser, TestRequest, check_nodes_fit_in_memory, parse_accepted, workload_of_node,
};
use self::suggestion::Suggestion;
pub(crate) use self::sweep::copy_dir;
pub use self::sweep::merge;
pub(crate) use self::values::{parse_integer, parse_millionths};
pub use self::values::{parse_seconds_as_ms, parse_seed_flag};
pub(crate) use self::warnings::Warnings;
use crate::cli::TestArgs;
use crate::cli::modes::Verb;
use crate::ending::{self, RunNaming};
use crate::minimal_plan::MinimalPlan;
use crate::platform;
pub use crate::platform::{create_program_disk, spawn_cleanup_guard};
pub(crate) use crate::shards::Shard;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Painter, print_stderr, print_stdout, quote_path};
use squall_terminal::stop;

/// File in a run's directory that records the command, so that the run can be reproduced from its
/// exported page alone.
pub(crate) const COMMAND_FILE: &str = "command.txt";

/// The directory in a run's directory that records the input of each program.
pub(crate) const INPUTS_DIR: &str = "node-inputs";

/// Runs a single test, a series of tests or a sweep.
pub fn run(args: &TestArgs) -> Result<u8, Failure> {
    let junit = JunitReport::from_args(args, "test")?;
    args.check_mode_and_warn(Verb::Test)?;
    if let Some(command) = &args.command {
        return platform::run_command(command, args, None, junit);
    }
    match run_request(args, TestRequest::from_args(args)?, junit) {
        // The servers were still starting, or the program was being built, so there is nothing to
        // report.
        Err(_) if stop::is_requested() => Ok(INTERRUPTED),
        result => result,
    }
}

fn run_request(
    args: &TestArgs,
    mut request: TestRequest,
    mut junit: Option<JunitReport>,
) -> Result<u8, Failure> {
    for remark in args.upstream.warnings() {
        print_stderr(&format!("squall: {remark}"));
    }
    if request.uses_default_workload {
        warn_about_default_workload(&request);
    }
    request.warn_about_nearby_node();
    // A single run does too, so that it repeats that seed of a sweep.
    request.shares_hash_seeds = request.cluster.is_none();
    stop::install_handler();
    if let Some(node) = &args.log_syscalls {
        let seed = request.seed.unwrap_or_else(|| draw_seed(&request));
        request.seed = Some(seed);
        platform::log_system_calls(request.generate_plan(seed), node, &request.store)?;
    }
    let mut _launchers = request.is_simulated_cluster().then(SharedLaunchers::start);
    if request.cluster.is_none() {
        request.timing = request.select_clock(&args.clock, RunPurpose::Test)?;
    } else if request.is_simulated_cluster()
        && let Some(cluster) = &request.cluster
    {
        let _progress = platform::show_progress(&request, "trial run without faults");
        let plan = request.generate_plan(0);
        if let Some(obstacle) = platform::run_trial(cluster, &plan)? {
            return Err(obstacle.save_if_not_ready(plan, &request.store).into_failure());
        }
    }
    if stop::is_requested() {
        return Ok(INTERRUPTED);
    }
    if let Some(seeds) = request.seeds.clone().filter(|_| request.settings.has_program()) {
        _launchers = prepare_sweep(&mut request, seeds.start)?;
        if !request.timing.is_virtual() {
            request.check_real_time_allowed()?;
            return series::run(&mut request, seeds, junit);
        }
    }
    if request.seeds.is_some() {
        return sweep::run(&mut request, junit);
    }
    let mut last = RunVerdict::Held;
    for _ in 0..request.test_count {
        let seed = request.seed.unwrap_or_else(|| draw_seed(&request));
        last = run_seed(&mut request, seed, junit.as_mut())?.verdict;
        if stop::is_requested() || last != RunVerdict::Held {
            break;
        }
    }
    if let Some(junit) = junit {
        junit.write(request.settings.workload.name, last)?;
    }
    Ok(if stop::is_requested() { INTERRUPTED } else { last.exit_code() })
}

/// Warns that a program is being tested with the default workload because none was given.
fn warn_about_default_workload(request: &TestRequest) {
    let name = request.settings.workload.name;
    let others = WORKLOADS.iter().map(|it| it.name).filter(|other| *other != name);
    let others = others.collect::<Vec<_>>().join(", ");
    print_stderr(&format!(
        "squall: no workload given, so testing {name}; to test a different one, add -w NAME, \
         where NAME is one of {others}"
    ));
}

/// Runs a seed with ordinary processes, and changes the clock if a program uses its own. Returns
/// launchers for the sweep, if they reproduce that run.
fn prepare_sweep(request: &mut TestRequest, seed: u64) -> Result<Option<SharedLaunchers>, Failure> {
    while request.timing.is_virtual() {
        let plan = Arc::new(request.generate_plan(seed));
        let checked = check_run(&plan, run_in_virtual_time(&plan, None)?);
        if let Some(next) =
            request.timing.fallback_after_run(&request.settings, &checked.findings)?
        {
            request.timing = next;
            continue;
        }

        let launchers = SharedLaunchers::start();
        let is_exact = SharedLaunchers::try_run(&plan).is_some_and(|it| it.hash == checked.hash);
        return Ok(is_exact.then_some(launchers));
    }
    Ok(None)
}

/// The result of one seed.
struct SeedOutcome {
    verdict: RunVerdict,
    replay_command: String,
    /// The number of faults that took effect, by kind.
    faults: BTreeMap<String, u64>,
}

/// Plans, executes, checks, saves and reports one run.
fn run_seed(
    request: &mut TestRequest,
    seed: u64,
    junit: Option<&mut JunitReport>,
) -> Result<SeedOutcome, Failure> {
    let mut plan = Arc::new(request.plan_for_own_report(seed));
    let store = Store::new(&request.store);
    let run_dir = store.create_run(&plan.workload, &run_dir_name())?;
    if request.is_json {
        print_stdout(&report::json_start_line(&plan))?;
    }
    let is_only = request.seeds.is_none() && request.test_count == 1;
    let options = LogOptions { compares_errors: true, checks_mapping: true, ..request.log_options };
    let options = LogOptions { delivers_reports: is_only, stops_early: true, ..options };
    let progress = platform::show_progress(request, "running");
    let (checked, wall_time) = execute_plan(&mut plan, &run_dir, options)
        .map_err(|failure| unready::clean_up(failure, &plan, &run_dir, &request.store))?;
    drop(progress);
    let rerun = request.timing.fallback_for_rerun(&request.settings, &plan, &checked.findings);
    if let Some(timing) = rerun.inspect_err(|_| run_dir.abandon())? {
        run_dir.abandon();
        request.timing = timing;
        return run_seed(request, seed, junit);
    }
    let next = CommandLine::current()
        .filter(|_| is_only)
        .and_then(|typed| Suggestion::after_run(&typed, request, &plan, &checked));
    let shrink = || MinimalPlan::find(&plan, &checked, &run_dir.path, MinimizeOptions::BRIEF);
    let smallest = request.shrinks.then(shrink).transpose()?;
    let data = ReportData {
        plan: &plan,
        checked: &checked,
        wall_time,
        dir: Some(&run_dir.path),
        subcommand: "test",
        minimal_plan: smallest.as_ref().and_then(MinimalPlan::shrink_result),
        suggestion: next.as_ref(),
        real_time_reason: request.timing.real_time_reason.as_deref(),
    };
    let minimal = smallest.as_ref().map(MinimalPlan::to_text).unwrap_or_default();
    if request.is_json {
        let (lines, mut verdict) = report::format_json_output(&data);
        verdict["needed"] = smallest.as_ref().map(MinimalPlan::to_json).unwrap_or_default();
        print_stdout(&format!("{lines}{verdict}"))?;
    } else if request.seeds.is_some() && checked.verdict == RunVerdict::Held {
        // In a series, only runs that did not pass get a full report.
        print_stdout(&report::format_headline(&data, Painter::stdout()))?;
    } else {
        let headline = report::format_headline(&data, Painter::stdout());
        let naming = if is_only { RunNaming::Latest } else { RunNaming::Path };
        ending::print_slow(&headline, &|| report::format_report(&data, &minimal, naming))?;
    }
    let replay_command = format!("squall replay {}", quote_path(&run_dir.path));
    if let Some(junit) = junit {
        let details = match checked.verdict {
            RunVerdict::Held => String::new(),
            _ => {
                let report = report::format_report(&data, &minimal, RunNaming::Path);
                format!("{replay_command}\n\n{}", report.into_string())
            }
        };
        let seconds = Some(wall_time.as_secs_f64());
        junit.add(TestCase {
            seed,
            verdict: checked.verdict,
            reason: checked.explain_verdict(),
            test: None,
            details,
            seconds,
        });
        junit.add_driver_tests(&plan, &checked, &run_dir.path, Some(wall_time));
    }
    Ok(SeedOutcome { verdict: checked.verdict, replay_command, faults: checked.faults })
}

/// Runs a plan, checks the result, and saves it with its diagrams in the run's directory. For real
/// servers, the plan is first restricted to the requests that their client supports.
pub(crate) fn execute_plan(
    plan: &mut Arc<Plan>,
    run_dir: &SavedRunDir,
    loud: LogOptions,
) -> Result<(CheckedRun, Duration), Failure> {
    let (begun, whole) = (now(), loud.stops_early.then(|| Plan::clone(plan)));
    run_dir.write_plan(plan)?;
    let trace = Some(MessageLogger::wrap(run_dir.create_trace()?, loud));
    let mut files_read = None;
    let report = if plan.has_servers() {
        let (mut report, files) = platform::run_servers(plan, trace, run_dir, loud)?;
        if loud.compares_errors {
            server_report::compare_errors(plan, &mut report);
        }
        files_read = files.filter(|_| !stop::is_requested());
        run_dir.write_plan(plan)?;
        report
    } else if plan.has_program() {
        let homes = DataDirs::new(run_dir.node_log_dir()?, loud.stderr)?;
        let homes = homes.with_input_recording(run_dir.path.join(INPUTS_DIR))?;
        run_with_programs(plan, trace, &homes)?
    } else {
        run_in_virtual_time(plan, trace)?
    };
    if let Some(error) = &report.trace_error {
        return Err(Failure::input_output(format!(
            "cannot write {}: {error}; the run was not saved, and latest is unchanged",
            run_dir.path.join("trace.jsonl").display()
        )));
    }
    let checked = check_run(plan, report);
    // A shortened load must never decide anything but a violation.
    if let Some(whole) = whole
        && whole.knobs.clients.finish_us != plan.knobs.clients.finish_us
        && checked.verdict != RunVerdict::Broken
        && !stop::is_requested()
    {
        *plan = Arc::new(whole);
        std::fs::remove_dir_all(run_dir.node_log_dir()?)?;
        return execute_plan(plan, run_dir, LogOptions { stops_early: false, ..loud });
    }
    if let Some(files) = files_read {
        platform::Recording::add_to(Arc::make_mut(plan), &checked, files);
        run_dir.write_plan(plan)?;
    }
    let wall = now().saturating_sub(begun);
    match loud.detail {
        RunDetail::Brief if checked.verdict == RunVerdict::Held => run_dir.finish(&checked)?,
        RunDetail::Brief => run_dir.abandon(),
        RunDetail::Usual | RunDetail::WithLines => save_results(plan, run_dir, &checked)?,
    }
    Ok((checked, wall))
}

/// Completes a run's directory, and makes it the latest one.
fn save_results(plan: &Plan, run_dir: &SavedRunDir, checked: &CheckedRun) -> Result<(), Failure> {
    run_dir.finish(checked)?;
    if let Some(typed) = CommandLine::current() {
        let line = typed.with_flag("--seed", &format!("0x{:x}", plan.seed)).to_line();
        // Failing to record the command is no reason to discard the run.
        manifest::write(&run_dir.path, COMMAND_FILE, (line + "\n").as_bytes()).ok();
    }
    if let Err(missing) = platform::write_diagrams(run_dir, checked) {
        print_stderr(&format!("squall: {missing}"));
    }
    Ok(())
}

/// Returns a random seed, preferably one whose schedule has every requested fault. Otherwise a
/// short test would be inconclusive by chance.
fn draw_seed(request: &TestRequest) -> u64 {
    const ATTEMPTS_MAX: u64 = 200;
    let (first, requested) = (random_seed(), request.requested_faults());
    let has_all_faults = |seed: &u64| {
        let plan = request.generate_plan(*seed);
        let is_due = |event: &&EventPlan| event.at_us < Some(plan.phases.main_ms * 1_000);
        let due = plan.events.iter().filter(is_due);
        let scheduled = BTreeMap::from_iter(due.map(|event| (fault_name(&plan, event), 1)));
        describe_idle_faults(&requested, &scheduled, &[]).is_none()
    };
    let mut seeds = first..first + ATTEMPTS_MAX;
    seeds.find(|seed| requested.is_empty() || has_all_faults(seed)).unwrap_or(first)
}

/// Returns a random seed, for when none was given. The seed is always printed.
#[must_use]
pub fn random_seed() -> u64 {
    let nanos = u64::try_from(now().as_nanos()).unwrap_or(u64::MAX);
    squall_workbench::mix(nanos ^ u64::from(std::process::id()) << 40) >> 32
}

/// Returns the name for a run's directory: the local time, in Maelstrom's format.
pub(crate) fn run_dir_name() -> String {
    let zoned = jiff::ZonedDateTime::now();
    let millis = zoned.millisecond();
    format!("{}.{millis:03}{}", zoned.strftime("%Y%m%dT%H%M%S"), zoned.strftime("%z"))
}
