//! Finds rejections that a correct queue would never issue.
//!
//! Only rejections before the first fault are checked: a restart may revoke leases, and a
//! duplicated request is correctly rejected the second time.

use squall_collections::sort;
use squall_history::{Kind, Operation, Value};

use super::build_anomaly;
use super::jobs::{Job, JobUpdate, Jobs, end_ns, min_real_duration_ns};
use crate::base::anomaly::{Anomalies, WRONGLY_REFUSED, format_client};

/// Checks the rejections that completed before `calm_until_ns`.
pub(super) fn check_refusals(jobs: &Jobs<'_>, calm_until_ns: u64, found: &mut Anomalies) {
    let job_starts = sorted_positions(
        jobs.by_value.values().filter_map(|job| Some(job.enqueues.first()?.op.start)),
    );
    let completion = |job: &Job<'_>| {
        job.updates(JobUpdate::Complete).find(|op| op.outcome() == Kind::Ok).and_then(|op| op.end)
    };
    let job_ends = sorted_positions(jobs.by_value.values().filter_map(completion));
    for op in jobs.refused.iter().filter(|op| end_ns(op) < calm_until_ns) {
        let Some(value) = op.value().get("job") else { continue };
        if op.f() != "enqueue" {
            check_lease_refusal(value, jobs, op, found);
            continue;
        }
        // Every job that may have been enqueued and is not known to be completed may be waiting.
        let waiting = job_starts.partition_point(|start| Some(*start) < op.end);
        let waiting = waiting.saturating_sub(job_ends.partition_point(|end| *end < op.start));
        let limit = op.value().get("limit").and_then(Value::as_int);
        let limit = limit.and_then(|limit| usize::try_from(limit).ok());
        // A queue may reject a repeated key instead of returning the first job's id.
        let is_repeated = jobs
            .by_value
            .get(value)
            .is_some_and(|job| job.enqueues.first().is_some_and(|put| Some(put.op.start) < op.end));
        if let Some(limit) = limit.filter(|limit| waiting < *limit && !is_repeated) {
            found.add(&WRONGLY_REFUSED, || {
                let title = format!(
                    "job {} was rejected although at most {waiting} jobs were waiting and the \
                     limit is {limit}",
                    value.to_edn()
                );
                build_anomaly(&WRONGLY_REFUSED, title, value, [*op])
            });
        }
    }
}

/// Reports a worker's request that was rejected while its lease was definitely valid.
fn check_lease_refusal<'h>(
    value: &Value,
    jobs: &Jobs<'h>,
    op: &'h Operation<'h>,
    found: &mut Anomalies,
) {
    let Some(job) = jobs.by_value.get(value) else { return };
    let token = op.value().get("token").and_then(Value::as_int);
    let Some(grant) = job.deliveries.iter().find(|grant| Some(grant.token) == token) else {
        return;
    };
    let earlier = || job.updates.iter().filter(|(.., other)| Some(other.start) < op.end);
    // A wrongly accepted late request may have ended the lease; that is a separate anomaly.
    let is_released = earlier().any(|(update, token, other)| {
        *update != JobUpdate::Heartbeat
            && (*token == grant.token || other.end.is_none_or(|end| end > grant.op.start))
    });
    let is_regranted =
        job.deliveries.iter().any(|it| it.token > grant.token && Some(it.op.start) < op.end);
    let renewals = job.updates_with_token(grant.token).filter(|(update, renewal)| {
        *update == JobUpdate::Heartbeat
            && renewal.outcome() == Kind::Ok
            && renewal.end < Some(op.start)
    });
    let since_ns =
        renewals.map(|(_, it)| it.invocation.time).fold(grant.op.invocation.time, u64::max);
    if !is_released && !is_regranted && end_ns(op) < since_ns + min_real_duration_ns(grant.lease_ns)
    {
        found.add(&WRONGLY_REFUSED, || {
            let title = format!(
                "the {} request for job {} by {} was rejected {} ms into a lease of {} ms",
                op.f(),
                value.to_edn(),
                format_client(op),
                end_ns(op).saturating_sub(since_ns) / 1_000_000,
                grant.lease_ns / 1_000_000
            );
            build_anomaly(&WRONGLY_REFUSED, title, value, [grant.op, op])
        });
    }
}

fn sorted_positions(places: impl Iterator<Item = usize>) -> Vec<usize> {
    let mut places: Vec<_> = places.collect();
    sort::ascending(&mut places);
    places
}
