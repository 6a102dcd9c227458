//! Checks the leases on each job: their tokens, overlaps and timing.

use squall_history::{Kind, Operation, Value};

use super::about;
use super::jobs::{Grant, Job, Update, certain, end_ns};
use crate::base::anomaly::{
    Anomalies, LATE_WORKER, TOKEN_NOT_INCREASING, TOKEN_REUSED, TOO_EARLY, TWO_WORKERS, client,
};
use crate::base::sort;

/// Checks that later leases have higher tokens. Returns whether the tokens are unique.
pub(super) fn tokens(value: &Value, job: &Job<'_>, found: &mut Anomalies) -> bool {
    let mut by_token: Vec<&Grant<'_>> = job.grants.iter().collect();
    sort::by_key(&mut by_token[..], |grant| grant.token);
    if let Some(same) = by_token.windows(2).find(|pair| pair[0].token == pair[1].token) {
        let (a, b) = (same[0], same[1]);
        found.add(&TOKEN_REUSED, || {
            let (one, other, token) = (client(a.op), client(b.op), a.token);
            let title =
                format!("{one} and {other} both received token {token} for job {}", edn(value));
            about(&TOKEN_REUSED, title, value, [a.op, b.op])
        });
        return false;
    }
    // Compare each token with the highest one issued before it was requested.
    for next in &job.grants {
        let before = job.grants.iter().filter(|it| it.op.end < Some(next.op.start));
        if let Some(first) = before.max_by_key(|it| it.token).filter(|it| it.token > next.token) {
            found.add(&TOKEN_NOT_INCREASING, || {
                let title = format!(
                    "{} received job {} with token {} after {} had received it with token {}",
                    client(next.op),
                    edn(value),
                    next.token,
                    client(first.op),
                    first.token
                );
                about(&TOKEN_NOT_INCREASING, title, value, [first.op, next.op])
            });
        }
    }
    true
}

/// Reports a job that was delivered while another worker definitely held it. The order of two
/// leases need not be known if each began before the other could have ended.
pub(super) fn holders(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    let mut grants: Vec<&Grant<'_>> = job.grants.iter().collect();
    sort::by_key(&mut grants[..], |grant| grant.token);
    for pair in grants.windows(2) {
        let (one, other) = (pair[0], pair[1]);
        let is_inside = |next: &Grant<'_>, first: &Grant<'_>| {
            held_until(job, first, next).is_some_and(|until_ns| end_ns(next.op) < until_ns)
        };
        let is_first = one.op.end < Some(other.op.start);
        if is_inside(other, one) && (is_first || is_inside(one, other)) {
            found.add(&TWO_WORKERS, || {
                let title = format!(
                    "{} received job {} while {} still held its lease",
                    client(other.op),
                    edn(value),
                    client(one.op)
                );
                about(&TWO_WORKERS, title, value, [one.op, other.op])
            });
        }
    }
}

/// Returns the time until which `grant` is definitely valid, or `None` if the worker may have
/// released the job before `next` completed.
fn held_until(job: &Job<'_>, grant: &Grant<'_>, next: &Grant<'_>) -> Option<u64> {
    let mut since_ns = grant.op.invocation.time;
    for (update, op) in job.updates_with_token(grant.token) {
        let may_be_before = Some(op.start) < next.op.end;
        match update {
            Update::Complete | Update::Fail if may_be_before => return None,
            Update::Heartbeat if may_be_before && op.outcome() == Kind::Ok => {
                since_ns = since_ns.max(op.invocation.time);
            }
            Update::Complete | Update::Fail | Update::Heartbeat => {}
        }
    }
    Some(since_ns + certain(grant.lease_ns))
}

/// Finds workers' updates that were accepted after another worker had received the job.
pub(super) fn late_workers(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    for grant in &job.grants {
        let is_later = |next: &&Grant<'_>| grant.op.end < Some(next.op.start);
        let next = job.grants.iter().filter(is_later).min_by_key(|next| next.op.end);
        let Some(next) = next else { continue };
        let obeyed = job
            .updates_with_token(grant.token)
            .find(|(_, op)| op.outcome() == Kind::Ok && next.op.end < Some(op.start));
        if let Some((_, late)) = obeyed {
            found.add(&LATE_WORKER, || {
                let what = match late.f() {
                    "complete" => "completed",
                    "fail" => "released",
                    _ => "renewed",
                };
                let title = format!(
                    "{} {what} job {} although {} had already received it",
                    client(late),
                    edn(value),
                    client(next.op)
                );
                about(&LATE_WORKER, title, value, [grant.op, next.op, late])
            });
        }
    }
}

/// Reports a job that was delivered before its delay had elapsed.
pub(super) fn early(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    let due = |put: &super::jobs::Put<'_>| put.op.invocation.time + certain(put.delay_ns);
    let Some(put) = job.puts.iter().min_by_key(|put| due(put)) else { return };
    let is_early = |op: &&Operation<'_>| end_ns(op) < due(put);
    if put.delay_ns > 0
        && let Some(op) = job.grants.iter().map(|grant| grant.op).find(is_early)
    {
        found.add(&TOO_EARLY, || {
            let after_ms = end_ns(op).saturating_sub(put.op.invocation.time) / 1_000_000;
            let title = format!(
                "{} received job {} after {after_ms} ms, although its delay was {} ms",
                client(op),
                edn(value),
                put.delay_ns / 1_000_000
            );
            about(&TOO_EARLY, title, value, [put.op, op])
        });
    }
}

fn edn(value: &Value) -> String {
    value.to_edn()
}
