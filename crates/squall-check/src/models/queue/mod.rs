//! Checks work queues: every accepted job is processed, by one worker at a time.
//!
//! | operation | value | additional fields in the `ok` value |
//! |---|---|---|
//! | `enqueue` | `job`, `priority`, `delay_ms`, `attempts`, `key`, `limit` | `id` |
//! | `dequeue` | `lease_ms` | `job`, `id`, `token` |
//! | `complete`, `fail`, `heartbeat` | `job`, `id`, `token` | |
//! | `check_dead_letters` | | a list of jobs |
//!
//! A job is identified by its value, so enqueueing the same value again is a retry. Only `job` is
//! required in `enqueue`: the priority defaults to 0, and other omitted fields impose no
//! constraint. Lower priority numbers come first. A `dequeue` that fails with `not-yet` found no
//! ready job.
//!
//! | class | rule |
//! |---|---|
//! | `lost-job` | an accepted job ended up neither completed, available nor a dead letter |
//! | `phantom` | a job that was never enqueued was delivered or listed as a dead letter |
//! | `duplicate` | a job was delivered after its completion, or has two ids despite its deduplication key |
//! | `two-workers` | a job was delivered while another worker's lease was definitely valid |
//! | `late-worker` | a worker's request was accepted after another worker had received the job |
//! | `token-not-increasing`, `token-reused` | a later lease of a job does not have a higher token |
//! | `too-many-attempts` | a job was delivered more times than its attempt limit allows |
//! | `given-up-early` | a job became a dead letter before reaching its attempt limit |
//! | `too-early` | a delayed job was delivered before its delay had elapsed |
//! | `wrong-priority`, `order` | a job was delivered while a more urgent or older one was definitely ready |
//! | `overfull` | a job was accepted while the queue was definitely full |
//! | `wrongly-refused` | before any fault, a request with a valid lease or a job for a queue with space was rejected |
//! | `completed-and-dead` | a completed job is listed as a dead letter |
//!
//! A `dequeue` that got no response may have taken any job, so each one can account for one
//! apparently skipped job and for one attempt of every job. Clocks may run up to 10% fast. Lateness
//! violates no rule except `lost-job`: in the final phase, after all faults have ended, a job must
//! be available again within [`LATE_MS`] of the end of its lease or delay.
//!
//! Sound; takes `n log n` steps. Result: `:job-count`, `:accepted-count`, `:completed-count`,
//! `:dead-count`, `:attempt-count`, `:late-count` (requests rejected because the lease had
//! expired).

mod jobs;
mod leases;
mod lifecycle;
mod refusals;
mod waiting;

use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use self::jobs::{Job, JobUpdate, Jobs};
use crate::base::anomaly::{
    Anomalies, Anomaly, Class, LOST_JOB, ORDER, OVERFULL, TOO_EARLY, TWO_WORKERS, WRONG_PRIORITY,
    WRONGLY_REFUSED,
};
use crate::base::describe;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::dependencies::{DataFlow, DependencyOptions};

/// Grace period for a lease or delay to expire in the absence of faults, including the backoff
/// before the next attempt.
pub const LATE_MS: u64 = 2_000;

/// Classes that depend on leases and delays, and are meaningless without timestamps.
const TIMED_CLASSES: [&Class; 7] =
    [&WRONGLY_REFUSED, &LOST_JOB, &TWO_WORKERS, &TOO_EARLY, &WRONG_PRIORITY, &ORDER, &OVERFULL];

/// Checks a history of producers and workers.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let mut outcome = find_anomalies(history);
    describe::shorten_descriptions(&mut outcome, history, REPORT_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const REPORT_FIELDS: describe::DisplayFields = &[
    ("enqueue", &["job"]),
    ("dequeue", &["job", "token"]),
    ("complete", &["job", "token"]),
    ("fail", &["job", "token"]),
    ("heartbeat", &["job", "token"]),
];

fn find_anomalies(history: &History) -> Outcome {
    let operations = history.operations();
    let mut jobs = Jobs::from_operations(&operations.list);
    let mut anomalies = Anomalies::default();
    let mut undecided = 0_u64;
    for (value, job) in &jobs.by_value {
        // The remaining rules identify leases by their tokens, which must therefore be unique.
        if !leases::check_tokens(value, job, &mut anomalies) {
            continue;
        }
        leases::check_exclusive_holder(value, job, &mut anomalies);
        leases::find_stale_updates(value, job, &mut anomalies);
        leases::check_delay(value, job, &mut anomalies);
        lifecycle::check_phantom_delivery(value, job, &mut anomalies);
        lifecycle::check_duplicates(value, job, &mut anomalies);
        lifecycle::check_attempts(value, job, &jobs, &mut anomalies);
        undecided += u64::from(!lifecycle::check_not_lost(value, job, &jobs, &mut anomalies));
    }
    waiting::check_order_and_capacity(&jobs, &mut anomalies);
    lifecycle::check_dead_letters(&jobs, &mut anomalies);
    let first_fault = history.events.iter().find(|event| !event.process.is_client());
    refusals::check_refusals(
        &jobs,
        first_fault.map_or(u64::MAX, |event| event.time),
        &mut anomalies,
    );
    let is_done =
        |job: &&Job<'_>| job.updates(JobUpdate::Complete).any(|op| op.outcome() == Kind::Ok);
    let count = |is_meant: &dyn Fn(&&Job<'_>) -> bool| {
        Value::uint(jobs.by_value.values().filter(is_meant).count() as u64)
    };
    let attempts = jobs.by_value.values().map(|job| job.deliveries.len() as u64).sum();
    let pairs = [
        ("job-count", count(&|_| true)),
        ("accepted-count", count(&|job| job.is_accepted())),
        ("completed-count", count(&is_done)),
        ("dead-count", count(&|job| job.is_dead)),
        ("attempt-count", Value::uint(attempts)),
        ("late-count", Value::uint(jobs.late_count)),
    ];
    let mut anomalies = anomalies.into_vec();
    let has_times = history.events.iter().any(|event| event.time > 0);
    if !has_times {
        anomalies.retain(|found| !TIMED_CLASSES.contains(&found.class));
    }
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if !has_times && attempts > 0 {
        let text =
            "the events have no timestamps, so the expiry of leases and delays cannot be checked";
        let how = "record each event's timestamp in a `time` field";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoRealTime, text, how)))
    } else if attempts == 0 {
        let reason =
            Reason::new(ReasonCode::Empty, "no worker received a job", Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else if undecided > 0 {
        let text = format!("the outcome of {undecided} of the accepted jobs is unknown");
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, Remedy::MoreRecovery)))
    } else {
        (Verdict::Held, None)
    };
    let mut outcome = Outcome::new(verdict, pairs);
    outcome.anomalies = anomalies;
    outcome.reason = reason;
    let mut problems = std::mem::take(&mut jobs.problems);
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems);
    outcome.with_problems(problems)
}

/// Returns the dependencies for minimization. All operations on a job are kept or removed together,
/// and every operation depends on the dequeues that got no response.
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let all = Value::Nil;
    let traffic = |op: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        traffic.add_observed_value(&all, &all);
        match (op.f(), op.value().get("job")) {
            (f, Some(job)) => {
                traffic.link_by_value(&all, &Value::list([job.clone()]));
                // A rejection by a full queue depends on the other jobs.
                match (f, op.outcome()) {
                    ("enqueue", Kind::Fail) => {
                        traffic.add_observed_value(&all, &Value::from("full"));
                    }
                    ("enqueue", _) => traffic.add_produced_value(&all, &Value::from("full")),
                    _ => {}
                }
            }
            ("dead_letters", None) => {
                for job in op.value().as_list().unwrap_or_default() {
                    traffic.add_observed_value(&all, &Value::list([job.clone()]));
                }
            }
            ("dequeue", None) if op.outcome() == Kind::Info => {
                traffic.add_produced_value(&all, &all);
            }
            _ => {}
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Creates an anomaly about a job.
fn build_anomaly<'h>(
    class: &'static Class,
    title: String,
    job: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    Anomaly::with_subject(class, title, ("job", job), ops)
}
