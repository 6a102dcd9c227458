//! The checker of `mapreduce`.
//!
//! | class | rule |
//! |---|---|
//! | `overcount`, `undercount` | a word's count differs from that of a sequential run |
//! | `job-stuck` | a request timed out, although no fault was in force while it waited |

use serde::Deserialize;
use squall_check::{Anomaly, Class, OpRef, Outcome, in_force};
use squall_collections::{SortedMap, sort};
use squall_history::{Kind, Operation};
use squall_workload::{CheckerInput, from_history_value, truncate_for_display};

use super::input::{SPLITS, words_in_split};

/// A request that failed sooner was refused, or had a short `--rpc-timeout`.
const STUCK_NS: u64 = 10_000_000_000;

static OVERCOUNT: Class = Class::new(
    "overcount",
    5,
    "A job counted a word more often than it occurs in the input.",
    "Commit exactly one attempt of each task, and make every attempt partition its output alike.",
);
static UNDERCOUNT: Class = Class::new(
    "undercount",
    5,
    "A job counted a word less often than it occurs in the input.",
    "Reduce only with the output of every map task, and make every attempt partition it alike.",
);
static JOB_STUCK: Class = Class::new(
    "job-stuck",
    3,
    "A job did not finish, although every node was running and reachable.",
    "Run a task again if its lease expires, if its output is lost, or if it is a straggler.",
);

/// The value of a successful operation.
#[derive(Deserialize)]
pub(super) struct JobOutput {
    pub(super) job: u64,
    pub(super) counts: Vec<(String, u64)>,
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let succeeded = || operations.list.iter().filter(|op| op.outcome() == Kind::Ok);
    let anomaly = succeeded()
        .find_map(|op| check_counts(seen.plan.seed, op))
        .or_else(|| operations.list.iter().find_map(|op| check_progress(seen, op)));
    let mut times_ms: Vec<_> = succeeded().map(|op| duration_ns(op) / 1_000_000).collect();
    sort::ascending(&mut times_ms);
    let percentiles = [("job-p50", 50), ("job-p90", 90)].into_iter();
    percentiles
        .filter_map(|(name, percent)| Some((name, *times_ms.get(times_ms.len() * percent / 100)?)))
        .fold(Outcome::from_anomaly(anomaly, times_ms.len()), |it, (name, ms)| {
            it.with_metric(name, ms)
        })
}

fn duration_ns(op: &Operation<'_>) -> u64 {
    op.last_event().time.saturating_sub(op.invocation.time)
}

fn check_counts(seed: u64, op: &Operation<'_>) -> Option<Anomaly> {
    let JobOutput { job, counts } = from_history_value(op.value())?;
    // Each word's reported and true count.
    let mut both: SortedMap<_, _> = counts.iter().map(|(word, n)| (&**word, (*n, 0))).collect();
    for word in (0..SPLITS).flat_map(|split| words_in_split(seed, job, split)) {
        both.entry(word).or_default().1 += 1;
    }
    let (word, (count, truth)) = both.into_iter().find(|(_, (count, truth))| count != truth)?;
    let class = if count > truth { &OVERCOUNT } else { &UNDERCOUNT };
    let title = format!(
        "job {job} counted {:?} {count} times, but the input has {truth}",
        truncate_for_display(word)
    );
    Some(Anomaly::new(class, title, vec![OpRef::from_operation(op)]))
}

fn check_progress(seen: &CheckerInput<'_>, op: &Operation<'_>) -> Option<Anomaly> {
    let is_stuck = op.outcome() != Kind::Ok
        && duration_ns(op) >= STUCK_NS
        && !in_force(seen.faults, op.invocation.time, op.last_event().time);
    let job = op.invocation.value.get("job").filter(|_| is_stuck)?.to_edn();
    let seconds = duration_ns(op) / 1_000_000_000;
    let title = format!("job {job} did not finish in {seconds} s without faults");
    Some(Anomaly::new(&JOB_STUCK, title, vec![OpRef::from_operation(op)]))
}
