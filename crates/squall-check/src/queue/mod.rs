//! Work queues: a job that was accepted is done, by one worker at a time.
//!
//! | operation | value | in its `ok` value, too |
//! |---|---|---|
//! | `enqueue` | `job`, `priority`, `delay_ms`, `attempts`, `key`, `limit` | `id` |
//! | `dequeue` | `lease_ms` | `job`, `id`, `token` |
//! | `complete`, `fail`, `heartbeat` | `job`, `id`, `token` | |
//! | `dead_letters` | | a list of jobs |
//!
//! A job is named by its value; whoever enqueues it again means the same one. Of `enqueue` only
//! `job` must be there: the priority is 0, and everything else is not promised. Lower priorities
//! come first. A `dequeue` that fails with `not-yet` has found nothing to do.
//!
//! | class | rule |
//! |---|---|
//! | `lost-job` | a job was accepted, and in the end it was neither done, nor to be had, nor a dead letter |
//! | `phantom` | a worker got a job that nobody had enqueued, or it is a dead letter |
//! | `duplicate` | a job was handed out after it was done, or is two jobs although it has a key |
//! | `two-workers` | a job was handed out while the lease of another worker was certainly valid |
//! | `late-worker` | a worker was obeyed although another one had already got its job |
//! | `token-not-increasing`, `token-reused` | a later lease of a job has no greater token |
//! | `too-many-attempts` | a job was handed out more often than it may be tried |
//! | `given-up-early` | a dead letter was certainly tried less often |
//! | `too-early` | a delayed job was handed out before its time |
//! | `wrong-priority`, `order` | a job was handed out while a better, or an older one was certainly ready |
//! | `overfull` | a job was accepted while certainly as many waited as may |
//! | `wrongly-refused` | before any fault, a valid lease or a job for a queue with space was refused |
//! | `completed-and-dead` | a completed job is listed as a dead letter |
//!
//! A `dequeue` without an answer may have taken any job. So each of these can excuse one job that
//! seemed to be passed over, and one attempt of every job. Clocks may run a tenth too fast. What is
//! late breaks no rule but `lost-job`: in the final phase, when all faults are over, a job must be
//! there again [`LATE_MS`] after its lease or its delay has ended.
//!
//! Sound, and takes `n log n` steps. Result: `:job-count`, `:accepted-count`, `:completed-count`,
//! `:dead-count`, `:attempt-count`, `:late-count` (workers that were refused because they were
//! late).

mod ends;
mod jobs;
mod leases;
mod refusals;
mod waiting;

use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use self::jobs::{Deed, Job, Jobs};
use crate::anomaly::{
    Anomalies, Anomaly, Class, LOST_JOB, ORDER, OVERFULL, TOO_EARLY, TWO_WORKERS, WRONG_PRIORITY,
    WRONGLY_REFUSED,
};
use crate::minimal::ties::{Rules, Traffic};
use crate::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

/// How late a lease or a delay may end when nothing is wrong, with the pause before the next
/// attempt.
pub const LATE_MS: u64 = 2_000;

/// Classes that are about leases and delays, and mean nothing without times.
const TIMED: [&Class; 7] =
    [&WRONGLY_REFUSED, &LOST_JOB, &TWO_WORKERS, &TOO_EARLY, &WRONG_PRIORITY, &ORDER, &OVERFULL];

/// Judges a history of producers and workers.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let operations = history.operations();
    let mut jobs = Jobs::of(&operations.list);
    let mut anomalies = Anomalies::default();
    let mut undecided = 0_u64;
    for (value, job) in &jobs.by_value {
        // Whose lease is meant is told by tokens.
        if !leases::tokens(value, job, &mut anomalies) {
            continue;
        }
        leases::holders(value, job, &mut anomalies);
        leases::late_workers(value, job, &mut anomalies);
        leases::early(value, job, &mut anomalies);
        ends::sources(value, job, &mut anomalies);
        ends::duplicates(value, job, &mut anomalies);
        ends::attempts(value, job, &jobs, &mut anomalies);
        undecided += u64::from(!ends::is_accounted_for(value, job, &jobs, &mut anomalies));
    }
    waiting::sweep(&jobs, &mut anomalies);
    ends::dead_letters(&jobs, &mut anomalies);
    let first_fault = history.events.iter().find(|event| !event.process.is_client());
    refusals::check(&jobs, first_fault.map_or(u64::MAX, |event| event.time), &mut anomalies);
    let is_done = |job: &&Job<'_>| job.deeds(Deed::Complete).any(|op| op.outcome() == Kind::Ok);
    let count = |is_meant: &dyn Fn(&&Job<'_>) -> bool| {
        Value::uint(jobs.by_value.values().filter(is_meant).count() as u64)
    };
    let attempts = jobs.by_value.values().map(|job| job.grants.len() as u64).sum();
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
        anomalies.retain(|found| !TIMED.contains(&found.class));
    }
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if !has_times && attempts > 0 {
        let text = "the events have no times, so nobody knows when leases and delays ended";
        let how = "write the time of each event in a field `time`";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoRealTime, text, how)))
    } else if attempts == 0 {
        let reason = Reason::new(ReasonCode::Empty, "no worker got a job", Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else if undecided > 0 {
        let text = format!("nobody knows what has become of {undecided} jobs that were accepted");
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
    outcome.capped_by(problems)
}

/// A job comes and goes with all that is known of it. Who has asked for one and was not answered
/// excuses everybody.
pub(crate) fn traffic(operations: &[Operation<'_>], _: Rules) -> Vec<Traffic> {
    let all = Value::Nil;
    let traffic = |op: &Operation<'_>| {
        let mut traffic = Traffic::default();
        traffic.meet(&all, &all);
        match (op.f(), op.value().get("job")) {
            (f, Some(job)) => {
                traffic.share(&all, &Value::list([job.clone()]));
                // A refusal by a full queue is justified by the other jobs.
                match (f, op.outcome()) {
                    ("enqueue", Kind::Fail) => traffic.meet(&all, &Value::from("full")),
                    ("enqueue", _) => traffic.put(&all, &Value::from("full")),
                    _ => {}
                }
            }
            ("dead_letters", None) => {
                for job in op.value().as_list().unwrap_or_default() {
                    traffic.meet(&all, &Value::list([job.clone()]));
                }
            }
            ("dequeue", None) if op.outcome() == Kind::Info => traffic.put(&all, &all),
            _ => {}
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Something that was wrong with a job.
fn about<'h>(
    class: &'static Class,
    title: String,
    job: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    Anomaly::about(class, title, ("job", job), ops)
}
