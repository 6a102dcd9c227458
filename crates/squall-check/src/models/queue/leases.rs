//! Checks the leases on each job: their tokens, overlaps and timing.

use squall_collections::sort;
use squall_history::{Kind, Operation, Value};

use super::build_anomaly;
use super::jobs::{Delivery, Job, JobUpdate, end_ns, min_real_duration_ns};
use crate::base::anomaly::{
    Anomalies, LATE_WORKER, TOKEN_NOT_INCREASING, TOKEN_REUSED, TOO_EARLY, TWO_WORKERS,
    format_client,
};

/// Checks that later leases have higher tokens. Returns whether the tokens are unique.
pub(super) fn check_tokens(value: &Value, job: &Job<'_>, found: &mut Anomalies) -> bool {
    let mut by_token: Vec<&Delivery<'_>> = job.deliveries.iter().collect();
    sort::by_key(&mut by_token[..], |grant| grant.token);
    if let Some(same) = by_token.windows(2).find(|pair| pair[0].token == pair[1].token) {
        let (a, b) = (same[0], same[1]);
        found.add(&TOKEN_REUSED, || {
            let (one, other, token) = (format_client(a.op), format_client(b.op), a.token);
            let title = format!(
                "{one} and {other} both received token {token} for job {}",
                format_edn(value)
            );
            build_anomaly(&TOKEN_REUSED, title, value, [a.op, b.op])
        });
        return false;
    }
    // Compare each token with the highest one issued before it was requested.
    for next in &job.deliveries {
        let before = job.deliveries.iter().filter(|it| it.op.end < Some(next.op.start));
        if let Some(first) = before.max_by_key(|it| it.token).filter(|it| it.token > next.token) {
            found.add(&TOKEN_NOT_INCREASING, || {
                let title = format!(
                    "{} received job {} with token {} after {} had received it with token {}",
                    format_client(next.op),
                    format_edn(value),
                    next.token,
                    format_client(first.op),
                    first.token
                );
                build_anomaly(&TOKEN_NOT_INCREASING, title, value, [first.op, next.op])
            });
        }
    }
    true
}

/// Reports a job that was delivered while another worker definitely held it. The order of two
/// leases need not be known if each began before the other could have ended.
pub(super) fn check_exclusive_holder(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    let mut grants: Vec<&Delivery<'_>> = job.deliveries.iter().collect();
    sort::by_key(&mut grants[..], |grant| grant.token);
    for pair in grants.windows(2) {
        let (one, other) = (pair[0], pair[1]);
        let is_inside = |next: &Delivery<'_>, first: &Delivery<'_>| {
            earliest_lease_expiry(job, first, next)
                .is_some_and(|until_ns| end_ns(next.op) < until_ns)
        };
        let is_first = one.op.end < Some(other.op.start);
        if is_inside(other, one) && (is_first || is_inside(one, other)) {
            found.add(&TWO_WORKERS, || {
                let title = format!(
                    "{} received job {} while {} still held its lease",
                    format_client(other.op),
                    format_edn(value),
                    format_client(one.op)
                );
                build_anomaly(&TWO_WORKERS, title, value, [one.op, other.op])
            });
        }
    }
}

/// Returns the time until which `grant` is definitely valid, or `None` if the worker may have
/// released the job before `next` completed.
fn earliest_lease_expiry(job: &Job<'_>, grant: &Delivery<'_>, next: &Delivery<'_>) -> Option<u64> {
    let mut since_ns = grant.op.invocation.time;
    for (update, op) in job.updates_with_token(grant.token) {
        let may_be_before = Some(op.start) < next.op.end;
        match update {
            JobUpdate::Complete | JobUpdate::Fail if may_be_before => return None,
            JobUpdate::Heartbeat if may_be_before && op.outcome() == Kind::Ok => {
                since_ns = since_ns.max(op.invocation.time);
            }
            JobUpdate::Complete | JobUpdate::Fail | JobUpdate::Heartbeat => {}
        }
    }
    Some(since_ns + min_real_duration_ns(grant.lease_ns))
}

/// Finds workers' updates that were accepted after another worker had received the job.
pub(super) fn find_stale_updates(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    for grant in &job.deliveries {
        let is_later = |next: &&Delivery<'_>| grant.op.end < Some(next.op.start);
        let next = job.deliveries.iter().filter(is_later).min_by_key(|next| next.op.end);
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
                    format_client(late),
                    format_edn(value),
                    format_client(next.op)
                );
                build_anomaly(&LATE_WORKER, title, value, [grant.op, next.op, late])
            });
        }
    }
}

/// Reports a job that was delivered before its delay had elapsed.
pub(super) fn check_delay(value: &Value, job: &Job<'_>, found: &mut Anomalies) {
    let due = |put: &super::jobs::Enqueue<'_>| {
        put.op.invocation.time + min_real_duration_ns(put.delay_ns)
    };
    let Some(put) = job.enqueues.iter().min_by_key(|put| due(put)) else { return };
    let is_early = |op: &&Operation<'_>| end_ns(op) < due(put);
    if put.delay_ns > 0
        && let Some(op) = job.deliveries.iter().map(|grant| grant.op).find(is_early)
    {
        found.add(&TOO_EARLY, || {
            let after_ms = end_ns(op).saturating_sub(put.op.invocation.time) / 1_000_000;
            let title = format!(
                "{} received job {} after {after_ms} ms, although its delay was {} ms",
                format_client(op),
                format_edn(value),
                put.delay_ns / 1_000_000
            );
            build_anomaly(&TOO_EARLY, title, value, [put.op, op])
        });
    }
}

fn format_edn(value: &Value) -> String {
    value.to_edn()
}
