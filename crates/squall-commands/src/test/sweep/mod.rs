//! Seed sweeps: `squall test --seeds A..B`, its shards, and `squall merge`.

mod determinism;
mod merge;
mod report;
mod shard;
mod tally;

use std::ops::Range;
use std::sync::Arc;

use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, print_stdout};
use squall_terminal::stop;
use squall_workbench::{
    ClockChoice, MinimizeOptions, RunVerdict, SavedRunDir, Store, check_run, sweep_plans,
};

pub(crate) use self::merge::copy_dir;
pub use self::merge::merge;
use self::report::{SavedRun, SweepReport};
use self::shard::ShardWriter;
use self::tally::{SeedEntry, SweepTally};
use super::command_line::CommandLine;
use super::junit::JunitReport;
use super::{TestRequest, execute_plan, run_dir_name, run_in_virtual_time, series, suggestion};
use crate::minimal_plan::MinimalPlan;

/// Maximum number of failing seeds to save in full, ordered by severity and then by seed.
const SAVED_MAX: usize = 10;

/// Runs all seeds, or those of one shard.
pub(super) fn run(request: &mut TestRequest, junit: Option<JunitReport>) -> Result<u8, Failure> {
    if request.runs_twice {
        return determinism::run(request);
    }
    let all = request.seeds.clone().unwrap_or(0..0);
    let seeds = request.shard.map_or(all.clone(), |shard| shard.seeds(&all));
    let store = Store::new(&request.store);
    let run_dir = store.create_run(request.settings.workload.name, &run_dir_name())?;
    if request.is_json {
        print_stdout(&json_start_line(request, &seeds))?;
    }
    let (tally, writer) =
        run_seeds(request, &seeds, &run_dir, junit).inspect_err(|_| run_dir.abandon())?;
    if let Some(next) = clock_fallback(request, &tally).inspect_err(|_| run_dir.abandon())? {
        run_dir.abandon();
        request.timing = next;
        if request.timing.is_virtual() {
            return run(request, tally.junit.map(JunitReport::without_cases));
        }
        request.check_real_time_allowed()?;
        return series::run(request, seeds, tally.junit);
    }
    let runs = save_worst_runs(request, &tally, &store)?;
    // An interrupted shard is left unfinished, so that it cannot be merged.
    writer.filter(|_| !stop::is_requested()).map(|it| it.finish(&runs)).transpose()?;
    let (workload, command) = (request.settings.workload.name, CommandLine::current());
    let hunt = command.as_ref().and_then(|typed| suggestion::suggest_hunt(typed, request));
    let (shard, requested_faults) = (request.shard, request.requested_faults());
    let accepted = request.settings.knobs.checks.accepted.clone();
    SweepReport { workload, seeds, shard, command, hunt, requested_faults, accepted, tally, runs }
        .print(request.is_json)
}

/// Returns the first line of `--json` output.
fn json_start_line(request: &TestRequest, seeds: &Range<u64>) -> String {
    let settings = &request.settings;
    let faults = settings.fault_names();
    serde_json::json!({
        "v": 1, "type": "start", "squall": env!("CARGO_PKG_VERSION"), "verb": "test",
        "workload": settings.workload.name, "nodes": settings.nodes, "faults": faults,
        "seeds": [format!("0x{:x}", seeds.start), format!("0x{:x}", seeds.end)],
    })
    .to_string()
}

fn run_seeds(
    request: &TestRequest,
    seeds: &Range<u64>,
    run_dir: &SavedRunDir,
    junit: Option<JunitReport>,
) -> Result<(SweepTally, Option<ShardWriter>), Failure> {
    let mut tally = SweepTally::create(&run_dir.path, junit)?;
    let mut writer =
        request.shard.map(|it| ShardWriter::create(request, it, &run_dir.path)).transpose()?;
    let first = request.seeds.as_ref().map_or(seeds.start, |all| all.start);
    let (mut status, total) = (StatusLine::new(), seeds.end - seeds.start);
    let make = |seed| request.generate_plan(seed);
    sweep_plans(&make, first, seeds.clone(), request.jobs, stop::flag(), |row, exceptions| {
        let entry = SeedEntry::from_row(row, exceptions);
        writer.iter_mut().for_each(|writer| writer.add(&entry));
        tally.add(entry);
        let (done, bad) = (tally.summary.total(), tally.failed_seeds.len());
        if done.is_multiple_of(50) {
            status.set(&format!("{done} of {total} seeds done, {bad} did not pass"));
        }
    })?;
    status.clear();
    tally.finish()?;
    Ok((tally, writer))
}

/// Returns the real-time fallback if a seed has no verdict because a program used its own clock.
fn clock_fallback(
    request: &TestRequest,
    tally: &SweepTally,
) -> Result<Option<ClockChoice>, Failure> {
    if !request.settings.has_program() || stop::is_requested() {
        return Ok(None);
    }
    let unknown =
        tally.failed_seeds.iter().filter(|(_, verdict, _)| *verdict == RunVerdict::Unknown);
    let mut tried = unknown.take(SAVED_MAX).map(|(seed, ..)| probe_clock_fallback(request, *seed));
    tried.find_map(Result::transpose).transpose()
}

/// Reruns the worst seeds and saves them in full. The first is also shrunk to a minimal plan, and
/// becomes `latest`.
fn save_worst_runs(
    request: &TestRequest,
    tally: &SweepTally,
    store: &Store,
) -> Result<Vec<SavedRun>, Failure> {
    let (mut runs, mut worst) = (Vec::new(), None);
    for (seed, ..) in
        tally.failed_seeds.iter().take(SAVED_MAX).take_while(|_| !stop::is_requested())
    {
        let plan = Arc::new(request.generate_plan(*seed));
        let run_dir = store.create_run(&plan.workload, &run_dir_name())?;
        let (checked, _) = execute_plan(&mut Arc::clone(&plan), &run_dir, request.log_options)
            .inspect_err(|_| run_dir.abandon())?;
        let shrink = || MinimalPlan::find(&plan, &checked, &run_dir.path, MinimizeOptions::BRIEF);
        let minimal = (runs.is_empty() && request.shrinks).then(shrink).transpose()?;
        let minimal = minimal.as_ref().map(MinimalPlan::summary);
        runs.push(SavedRun { seed: *seed, folder: run_dir.path.clone(), minimal });
        worst.get_or_insert(run_dir);
    }
    worst.iter().try_for_each(SavedRunDir::mark_latest)?;
    Ok(runs)
}

/// Runs a seed in virtual time. Returns the fallback if a program used its own clock.
fn probe_clock_fallback(request: &TestRequest, seed: u64) -> Result<Option<ClockChoice>, Failure> {
    let plan = Arc::new(request.generate_plan(seed));
    let checked = check_run(&plan, run_in_virtual_time(&plan, None)?);
    Ok(request.timing.fallback_after_run(&request.settings, &checked.findings)?)
}
