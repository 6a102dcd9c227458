//! Groups the operations of a history by job.

use squall_collections::SortedMap;
use squall_history::{Kind, Operation, Problem, Value};

const NS_PER_MS: u64 = 1_000_000;

/// All jobs, and the operations that are not tied to a single job.
pub(super) struct Jobs<'h> {
    pub(super) by_value: SortedMap<&'h Value, Job<'h>>,
    /// Dequeues that got no response, in order of invocation. Each may have taken a job.
    pub(super) unanswered: Vec<&'h Operation<'h>>,
    /// Final-phase dequeues that found no job (`empty_dequeues`), and final-phase dead-letter
    /// listings (`dead_letter_listings`).
    pub(super) empty_dequeues: Vec<&'h Operation<'h>>,
    pub(super) dead_letter_listings: Vec<&'h Operation<'h>>,
    /// Requests that failed because the queue was full or the lease had expired.
    pub(super) refused: Vec<&'h Operation<'h>>,
    /// The start of the final phase, in nanoseconds.
    pub(super) final_ns: Option<u64>,
    /// The longest lease requested by a dequeue in `unanswered`, in nanoseconds.
    pub(super) lease_ns: u64,
    pub(super) late_count: u64,
    pub(super) problems: Vec<Problem>,
}

/// The operations on one job.
#[derive(Default)]
pub(super) struct Job<'h> {
    /// Enqueues that succeeded or may have, in order of invocation.
    pub(super) enqueues: Vec<Enqueue<'h>>,
    /// Successful deliveries, in order of invocation.
    pub(super) deliveries: Vec<Delivery<'h>>,
    /// Workers' updates that were not rejected, each with its token.
    pub(super) updates: Vec<(JobUpdate, i64, &'h Operation<'h>)>,
    /// Whether the job was listed as a dead letter.
    pub(super) is_dead: bool,
}

/// An `enqueue` of a job.
#[derive(Clone, Copy)]
pub(super) struct Enqueue<'h> {
    pub(super) op: &'h Operation<'h>,
    pub(super) priority: i64,
    pub(super) delay_ns: u64,
    /// The attempt limit. Like `key` and the queue size `limit`, it is `None` if unspecified.
    pub(super) attempts: Option<u64>,
    pub(super) key: Option<&'h Value>,
    pub(super) limit: Option<u64>,
}

/// The delivery of a job to a worker.
#[derive(Clone, Copy)]
pub(super) struct Delivery<'h> {
    pub(super) op: &'h Operation<'h>,
    pub(super) id: &'h Value,
    pub(super) token: i64,
    pub(super) lease_ns: u64,
}

/// A worker's update on its job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JobUpdate {
    Complete,
    Fail,
    Heartbeat,
}

/// The hint for a malformed value.
const FORMAT_HINT: &str = "expected {\"job\":\"a\"}, plus \"id\":1 in the response; or, in a \
     worker's request, {\"job\":\"a\",\"id\":1,\"token\":1} as returned by dequeue";

impl<'h> Jobs<'h> {
    /// Groups `operations`, which must be in order of invocation.
    pub(super) fn from_operations(operations: &'h [Operation<'h>]) -> Self {
        let is_final = |op: &&Operation<'_>| op.is_final();
        let mut jobs = Self {
            by_value: SortedMap::new(),
            unanswered: Vec::new(),
            empty_dequeues: Vec::new(),
            dead_letter_listings: Vec::new(),
            refused: Vec::new(),
            final_ns: operations.iter().find(is_final).map(|op| op.invocation.time),
            lease_ns: 0,
            late_count: 0,
            problems: Vec::new(),
        };
        for op in operations {
            if jobs.record(op).is_none() {
                jobs.problems.push(op.malformed_value_problem(FORMAT_HINT));
            }
        }
        for op in jobs.dead_letter_listings.clone() {
            for value in op.value().as_list().unwrap_or_default() {
                if let Some(job) = jobs.by_value.get_mut(value) {
                    job.is_dead = true;
                }
            }
        }
        jobs
    }

    /// Records one operation. Returns `None` if a required field is missing.
    fn record(&mut self, op: &'h Operation<'h>) -> Option<()> {
        let value = op.value();
        let number = |name: &str| value.get(name).and_then(Value::as_int);
        let amount = |name: &str| number(name).and_then(|number| u64::try_from(number).ok());
        let outcome = op.outcome();
        if outcome == Kind::Fail && error_name(op) == Some("precondition-failed") {
            self.refused.push(op);
        }
        match op.f() {
            "enqueue" if outcome != Kind::Fail => {
                let put = Enqueue {
                    op,
                    priority: number("priority").unwrap_or(0),
                    delay_ns: amount("delay_ms").unwrap_or(0).saturating_mul(NS_PER_MS),
                    attempts: amount("attempts").filter(|max| *max > 0),
                    key: value.get("key").filter(|key| !key.is_nil()),
                    limit: amount("limit"),
                };
                self.by_value.entry(value.get("job")?).or_default().enqueues.push(put);
            }
            "dequeue" => {
                let lease_ns = amount("lease_ms").unwrap_or(0).saturating_mul(NS_PER_MS);
                match outcome {
                    Kind::Ok => {
                        let (id, token) = (value.get("id")?, number("token")?);
                        let grant = Delivery { op, id, token, lease_ns };
                        self.by_value.entry(value.get("job")?).or_default().deliveries.push(grant);
                    }
                    Kind::Fail if op.is_final() && error_name(op) == Some("not-yet") => {
                        self.empty_dequeues.push(op);
                    }
                    Kind::Fail => {}
                    Kind::Info | Kind::Invoke => {
                        self.lease_ns = self.lease_ns.max(lease_ns);
                        self.unanswered.push(op);
                    }
                }
            }
            "dead_letters" if outcome == Kind::Ok && op.is_final() => {
                value.as_list()?;
                self.dead_letter_listings.push(op);
            }
            f @ ("complete" | "fail" | "heartbeat") => {
                let update = match f {
                    "complete" => JobUpdate::Complete,
                    "fail" => JobUpdate::Fail,
                    _ => JobUpdate::Heartbeat,
                };
                if outcome == Kind::Fail {
                    self.late_count += u64::from(error_name(op) == Some("precondition-failed"));
                    return Some(());
                }
                let job = self.by_value.entry(value.get("job")?).or_default();
                job.updates.push((update, number("token")?, op));
            }
            _ => {}
        }
        Some(())
    }

    /// Returns the number of dequeues that began before `place` and got no response.
    pub(super) fn count_unknown_dequeues_before(&self, place: usize) -> usize {
        self.unanswered.partition_point(|op| op.start < place)
    }
}

/// Returns the name of an operation's error.
fn error_name<'h>(op: &Operation<'h>) -> Option<&'h str> {
    let error = op.error()?;
    error.as_list().and_then(<[Value]>::first).unwrap_or(error).as_text()
}

impl<'h> Job<'h> {
    /// Returns whether any enqueue of the job was acknowledged.
    pub(super) fn is_accepted(&self) -> bool {
        self.enqueues.iter().any(|put| put.op.outcome() == Kind::Ok)
    }

    /// Returns the workers' updates of this kind, including those that got no response.
    pub(super) fn updates(&self, wanted: JobUpdate) -> impl Iterator<Item = &'h Operation<'h>> {
        let updates = self.updates.iter().filter(move |(update, ..)| *update == wanted);
        updates.map(|(.., op)| *op)
    }

    /// Returns the updates made with this token.
    pub(super) fn updates_with_token(
        &self,
        of: i64,
    ) -> impl Iterator<Item = (JobUpdate, &'h Operation<'h>)> {
        let updates = self.updates.iter().filter(move |(_, token, _)| *token == of);
        updates.map(|(update, _, op)| (*update, *op))
    }
}

/// Returns the time of an operation's completion in nanoseconds, or of its invocation if it never
/// completed.
pub(super) fn end_ns(op: &Operation<'_>) -> u64 {
    op.last_event().time
}

/// Returns the minimum real duration of `time_ns` on a clock that may run 10% fast and counts whole
/// milliseconds.
pub(super) const fn min_real_duration_ns(time_ns: u64) -> u64 {
    (time_ns - time_ns / 10).saturating_sub(2 * NS_PER_MS)
}
