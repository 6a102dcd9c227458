//! Disables each rule of the built-in nodes in turn. Measures, on one core, how long a sweep takes
//! to find the resulting bug and how far the first failing plan shrinks.
//!
//! ```console
//! cargo run --release -p squall-benchmarks --bin bugs -- [SECONDS_PER_RULE] [NODE]
//! ```
#![allow(clippy::print_stdout, reason = "the program prints its results")]

mod injected_bugs;

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use injected_bugs::InjectedBug;
use squall_workbench::{
    MinimizeOptions, MinimizedPlan, OperationCounts, RunVerdict, SeedResult, Settings, check_run,
    minimize, plan, run, sweep,
};

/// The minimum number of bugs that random search must find. The rest need longer sweeps.
const FOUND_MIN: usize = 40;
/// The number of seeds to run with one of a bug's tests before switching to the next.
const SEEDS: u64 = 50;
/// The limits on the median number of faults and operations in a shrunk plan.
const FAULTS_MAX: usize = 2;
const OPERATIONS_MAX: usize = 6;
/// The number of times that a shrunk plan is replayed.
const REPLAYS: usize = 10;

fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let seconds = args.next().map_or(Ok(60), |count| count.parse())?;
    let only = args.next();
    let mut mistakes = injected_bugs::all_injected_bugs()?;
    mistakes.retain(|bug| only.as_ref().is_none_or(|node| bug.node == node));
    println!(
        "| node | disabled rule | found after | seed | faults | operations | runs | shrink time | \
         violation |\n|---|---|--:|--:|--:|--:|--:|--:|---|"
    );
    let mut smallest = Vec::new();
    for bug in &mistakes {
        let InjectedBug { node, rule, tests } = bug;
        let begun = Instant::now();
        let found = find_failing_seed(tests, Duration::from_secs(seconds))?;
        let after = begun.elapsed().as_secs_f64();
        let Some((settings, row)) = found else {
            println!("| {node} | {rule} | {after:.2} s | – | | | | | nothing |");
            continue;
        };
        let (needed, took) = shrink_failing_plan(settings, row.seed)?;
        let (faults, remaining) = (needed.faults.len(), needed.remaining_faults().count());
        let OperationCounts { all: before, needed: operations, .. } = needed.operations;
        let (seed, runs, why) = (row.seed, needed.runs, row.why.unwrap_or_default());
        let bound = if needed.is_minimal { "" } else { ", limit reached" };
        println!(
            "| {node} | {rule} | {after:.2} s | {seed} | {remaining} of {faults} | {operations} of \
             {before} | {runs}{bound} | {took:.2} s | {why} |"
        );
        smallest.push((remaining, operations, took));
    }
    let (found, all) = (smallest.len(), mistakes.len());
    println!("\n{found} of {all} found within {seconds} s each, on one core");
    let faults = median(smallest.iter().map(|(faults, ..)| *faults).collect());
    let operations = median(smallest.iter().map(|(_, operations, _)| *operations).collect());
    let slowest = smallest.iter().map(|(.., took)| *took).fold(0.0, f64::max);
    println!(
        "shrunk to a median of {faults} faults and {operations} operations in at most \
         {slowest:.2} s; each shrunk plan failed in {REPLAYS} of {REPLAYS} replays"
    );
    if only.is_none() && found < FOUND_MIN {
        return Err("the sweeps found too few bugs".into());
    }
    if faults > FAULTS_MAX || operations > OPERATIONS_MAX {
        return Err("the shrunk plans are too large".into());
    }
    Ok(())
}

/// Returns the first failing seed and its test, or `None` if the time runs out.
fn find_failing_seed(
    tests: &[Settings],
    timeout: Duration,
) -> Result<Option<(&Settings, SeedResult)>, Box<dyn Error>> {
    let begun = Instant::now();
    for turn in 0.. {
        let seeds = turn * SEEDS..(turn + 1) * SEEDS;
        for settings in tests {
            let (stop, mut broken) = (AtomicBool::new(false), None);
            sweep(settings, seeds.clone(), 1, &stop, |row| {
                let is_broken = row.verdict == RunVerdict::Broken;
                if is_broken && broken.is_none() {
                    broken = Some(row);
                }
                stop.fetch_or(is_broken || begun.elapsed() >= timeout, Ordering::Relaxed);
            })?;
            if broken.is_some() || begun.elapsed() >= timeout {
                return Ok(broken.map(|row| (settings, row)));
            }
        }
    }
    Ok(None)
}

/// Shrinks a failing seed's plan and returns the result and the seconds taken. The shrunk plan must
/// fail on every replay.
fn shrink_failing_plan(
    settings: &Settings,
    seed: u64,
) -> Result<(MinimizedPlan, f64), Box<dyn Error>> {
    let plan = Arc::new(plan(settings, seed));
    let checked = check_run(&plan, run(&plan, None)?);
    let begun = Instant::now();
    let needed = minimize(&plan, &checked, MinimizeOptions::BRIEF, &AtomicBool::new(false))?;
    let took = begun.elapsed().as_secs_f64();
    let smallest = Arc::new(needed.plan.clone());
    for _ in 0..REPLAYS {
        if check_run(&smallest, run(&smallest, None)?).verdict != RunVerdict::Broken {
            return Err(format!("seed {seed}: the shrunk plan no longer fails").into());
        }
    }
    Ok((needed, took))
}

fn median(mut counts: Vec<usize>) -> usize {
    counts.sort_unstable();
    counts.get(counts.len() / 2).copied().unwrap_or(0)
}
