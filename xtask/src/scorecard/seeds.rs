//! Sweeps of thousands of seeds, which test determinism and the built-in nodes' guarantees under
//! partitions and kills.

use std::sync::Arc;

use super::trial::{TestResult, count_to_f64, percent, run_test_cached};
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{describe_load_average, number_at};

/// The `squall test` arguments that select each built-in node. Rows refer to them by index.
const NODES: [&str; 6] = [
    "-w echo",
    "-w unique-ids",
    "-w broadcast",
    "-w lin-kv",
    "-w lin-kv --impl abd",
    "-w lin-kv --impl abd-async",
];
pub(super) const ECHO: usize = 0;
pub(super) const UNIQUE_IDS: usize = 1;
pub(super) const BROADCAST: usize = 2;
pub(super) const LIN_KV: usize = 3;
pub(super) const ABD: usize = 4;
pub(super) const ABD_ASYNC: usize = 5;

const FAULT_FLAGS: &str =
    "--node-count 5 --rate 20 --time-limit 10 --nemesis partition,kill --nemesis-interval 1";

fn sweep(node: usize, effort: Effort) -> Result<Arc<TestResult>, Error> {
    let seeds = if effort == Effort::Quick { 200 } else { 10_000 };
    run_test_cached(&format!("{} {FAULT_FLAGS} --seeds 0..{seeds}", NODES[node]))
}

/// Counts a node's seeds whose verdict is neither `held` nor `not exercised`.
pub(super) fn failing_seeds<const NODE: usize>(effort: Effort) -> Result<Figure, Error> {
    let trial = sweep(NODE, effort)?;
    Ok(trial.figure(count_to_f64(count_failing_seeds(&trial)), &trial.format_verdict_counts()))
}

fn count_failing_seeds(trial: &TestResult) -> usize {
    trial.seeds.len() - trial.seeds_with_verdict("held") - trial.seeds_with_verdict("not exercised")
}

/// Returns the percentage of seeds with the verdict `not exercised`.
pub(super) fn percent_not_exercised<const NODE: usize>(effort: Effort) -> Result<Figure, Error> {
    let trial = sweep(NODE, effort)?;
    let share = percent(trial.seeds_with_verdict("not exercised"), trial.seeds.len());
    Ok(trial.figure(share, &trial.format_verdict_counts()))
}

/// Returns the duration of a node's sweep in minutes.
pub(super) fn sweep_minutes<const NODE: usize>(effort: Effort) -> Result<Figure, Error> {
    let trial = sweep(NODE, effort)?;
    let seconds = trial.seconds();
    let note =
        format!("{} seeds in {seconds:.1} s; {}", trial.seeds.len(), describe_load_average());
    Ok(trial.figure(seconds / 60.0, &note))
}

/// Counts the seeds whose hash differs in a second OS process.
pub(super) fn diverged_seeds<const NODE: usize>(effort: Effort) -> Result<Figure, Error> {
    let seeds = rerun_seed_count(effort);
    let of = |jobs: &str| {
        run_test_cached(&format!("{} {FAULT_FLAGS} --seeds 0..{seeds}{jobs}", NODES[NODE]))
    };
    let (alone, beside) = (of(" --jobs 1")?, of(" --jobs 2")?);
    let note = format!("vs. --jobs 2: {} seeds compared by hash", beside.seeds.len());
    Ok(alone.figure(count_to_f64(count_differing_hashes(&alone, &beside)), &note))
}

/// Counts the seeds in which the handler and async versions of the quorum register sent different
/// messages.
pub(super) fn handler_async_diverged_seeds(effort: Effort) -> Result<Figure, Error> {
    let (handler, tasks) = (sweep(ABD, effort)?, sweep(ABD_ASYNC, effort)?);
    let note = format!("vs. `{}`: {} seeds compared by hash", tasks.command, tasks.seeds.len());
    Ok(handler.figure(count_to_f64(count_differing_hashes(&handler, &tasks)), &note))
}

/// Counts the seeds whose hashes differ. A seed that is missing from one sweep counts as different.
fn count_differing_hashes(one: &TestResult, other: &TestResult) -> usize {
    let lacking = one.seeds.len().abs_diff(other.seeds.len());
    let differ = |(one, other): &(&serde_json::Value, &serde_json::Value)| {
        one["seed"] != other["seed"] || one["hash"] != other["hash"] || one["hash"].is_null()
    };
    lacking + one.seeds.iter().zip(&other.seeds).filter(differ).count()
}

const DIFFERED_POINTER: &str = "/double_runs/differed";
const TRIED_POINTER: &str = "/double_runs/tried";

/// Counts the seeds that differ when run twice in one process, over all built-in nodes.
pub(super) fn rerun_diverged_seeds(effort: Effort) -> Result<Figure, Error> {
    let seeds = rerun_seed_count(effort);
    let (mut value, mut notes) = (0.0, Vec::new());
    for node in NODES {
        let trial = run_test_cached(&format!("{node} {FAULT_FLAGS} --seeds 0..{seeds} --double"))?;
        let (differed, tried) = (
            number_at(&trial.verdict, DIFFERED_POINTER)?,
            number_at(&trial.verdict, TRIED_POINTER)?,
        );
        value += differed;
        notes.push(format!("{node}: {differed} of {tried}"));
    }
    let command = format!("`squall test NODE {FAULT_FLAGS} --seeds 0..{seeds} --double`");
    Ok(Figure { value, note: format!("{command}; {}", notes.join("; ")) })
}

const fn rerun_seed_count(effort: Effort) -> u32 {
    match effort {
        Effort::Quick => 100,
        Effort::Full => 1_000,
    }
}

const SLOW_LINKS: &str = "-w lin-kv --impl abd --node-count 5 --rate 20 --time-limit 10 \
                          --nemesis partition,kill --nemesis-interval 1 --latency 20 \
                          --latency-dist exponential --seeds 0..1000";

/// Counts the seeds in which the quorum register was not linearizable on slow links.
pub(super) fn register_failing_seeds(_effort: Effort) -> Result<Figure, Error> {
    let trial = run_test_cached(SLOW_LINKS)?;
    Ok(trial.figure(count_to_f64(count_failing_seeds(&trial)), &trial.format_verdict_counts()))
}

/// Returns the first seed that finds a violation when reads skip the write-back phase.
pub(super) fn first_failing_seed_without_write_back(_effort: Effort) -> Result<Figure, Error> {
    let trial = run_test_cached(&format!("{SLOW_LINKS} -- --no-write-back"))?;
    let first = trial.seeds.iter().position(|seed| seed["verdict"] == "broken");
    let first = first.unwrap_or(trial.seeds.len());
    Ok(trial.figure(count_to_f64(first), &trial.format_verdict_counts()))
}
