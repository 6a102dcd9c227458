//! The checker of `balance`.
//!
//! | class | rule |
//! |---|---|
//! | `wrong-value` | no server computed the value for that key |
//! | `expired-value` | the value's time to live had ended before the request began |
//! | `low-goodput` | in the second half of the run, and at least 15 s after a stall, fewer than 80 % of the requests that the servers could have handled succeeded |
//!
//! The last two ignore requests that a fault may have affected.

use squall_check::{Anomaly, Class, OpRef, Outcome, in_force};
use squall_history::{Kind, Operation};
use squall_node::Duration;
use squall_workload::CheckerInput;

use super::server::{self, SERVERS, TIME_TO_LIVE};

const SECOND_NS: u64 = 1_000_000_000;
/// The time allowed for working off the backlog of a stall.
const RECOVERY_TIME: Duration = Duration::from_secs(15);
const GOODPUT_PERCENT_MIN: u64 = 80;
/// Goodput is not judged on fewer requests, since a few failures may be chance.
const REQUESTS_MIN: u64 = 50;
/// A node counts the time to live from the value's arrival, which may take this many mean
/// latencies.
const LATENCIES_MAX: u64 = 20;

static WRONG_VALUE: Class = Class::new(
    "wrong-value",
    5,
    "A client received a value that no server computed for its key.",
    "Return the value from the server's response to this key, unchanged.",
);
static EXPIRED_VALUE: Class = Class::new(
    "expired-value",
    3,
    "A client received a cached value after its time to live.",
    "Discard each cached value after ttl_ms.",
);
static LOW_GOODPUT: Class = Class::new(
    "low-goodput",
    3,
    "Far fewer requests succeeded than the servers could have handled.",
    "Keep the servers' queues shorter than your timeout: avoid slow servers, limit retries, and \
     shed excess load.",
);

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let succeeded = || operations.list.iter().filter(|op| op.outcome() == Kind::Ok);
    let (goodput, collapse) = check_goodput(seen, &operations.list);
    let anomaly = succeeded().find_map(|op| check_value(seen, op)).or(collapse);
    let outcome = Outcome::from_anomaly(anomaly, succeeded().count());
    match goodput {
        Some(goodput) => outcome.with_metric("goodput", goodput),
        None => outcome,
    }
}

fn check_value(seen: &CheckerInput<'_>, op: &Operation<'_>) -> Option<Anomaly> {
    let key = op.value().get("key")?.as_int()?.cast_unsigned();
    let value = op.value().get("value")?.as_text()?;
    let time_ms = value.split_once('-').and_then(|(time, _)| time.parse::<u64>().ok());
    let Some(time_ms) = time_ms.filter(|ms| server::value_at(seen.plan.seed, key, *ms) == value)
    else {
        let title = format!("no server computed the value that a client received for key {key}");
        return Some(Anomaly::new(&WRONG_VALUE, title, vec![OpRef::from_operation(op)]));
    };
    let computed_ns = time_ms.saturating_mul(1_000_000);
    let age = Duration(op.invocation.time.saturating_sub(computed_ns));
    let transit_us = seen.plan.network.latency_us.saturating_mul(LATENCIES_MAX);
    let allowed_ms = TIME_TO_LIVE.as_millis() + transit_us / 1_000 + 100;
    let is_expired =
        age.as_millis() > allowed_ms && !in_force(seen.faults, computed_ns, op.last_event().time);
    is_expired.then(|| {
        let (age, ttl) = (age.as_millis(), TIME_TO_LIVE.as_millis());
        let title = format!("the value of key {key} was {age} ms old, but lives for only {ttl} ms");
        Anomaly::new(&EXPIRED_VALUE, title, vec![OpRef::from_operation(op)])
    })
}

/// Returns the successes per second in the judged period, and an anomaly if they are too few.
fn check_goodput(seen: &CheckerInput<'_>, all: &[Operation<'_>]) -> (Option<u64>, Option<Anomaly>) {
    let (Some(first), Some(last)) = (all.first(), all.last()) else { return (None, None) };
    let (recovered, end) = (server::stall_interval(seen.plan), last.invocation.time);
    let middle = first.invocation.time.midpoint(end);
    let start = recovered.map_or(middle, |(_, end)| middle.max((end + RECOVERY_TIME).0));
    let late: Vec<_> = all.iter().filter(|op| op.invocation.time >= start).collect();
    let is_undisturbed = |op: &&&Operation<'_>| {
        op.completion.is_some_and(|done| !in_force(seen.faults, op.invocation.time, done.time))
    };
    let measured: Vec<_> = late.iter().filter(is_undisturbed).collect();
    let offered = measured.len() as u64;
    let duration_ns = end.saturating_sub(start) / (late.len() as u64).max(1) * offered;
    if offered < REQUESTS_MIN || duration_ns < SECOND_NS {
        return (None, None);
    }
    let servers = 0..SERVERS.names(seen.plan).len() as u64;
    let capacity: u64 = servers.map(|at| duration_ns / server::service_time(seen.plan, at).0).sum();
    let succeeded = measured.iter().filter(|op| op.outcome() == Kind::Ok).count() as u64;
    let rate = |count: u64| (count * 1_000).div_ceil(duration_ns / 1_000_000);
    let is_low = succeeded * 100 < offered.min(capacity) * GOODPUT_PERCENT_MIN;
    let failed = measured.iter().find(|op| op.outcome() != Kind::Ok).filter(|_| is_low);
    let anomaly = failed.map(|op| {
        let title = format!(
            "from {} s on, {} of {} requests per second succeeded, although the servers can \
             handle {}",
            start / SECOND_NS,
            rate(succeeded),
            rate(offered),
            rate(capacity)
        );
        Anomaly::new(&LOW_GOODPUT, title, vec![OpRef::from_operation(op)])
    });
    (Some(rate(succeeded)), anomaly)
}
