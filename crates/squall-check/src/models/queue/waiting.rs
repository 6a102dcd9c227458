//! Checks delivery order and queue size against the jobs that were definitely waiting.
//!
//! A job is definitely waiting from its acknowledgement until the invocation of the first dequeue
//! that returns it. One pass over the history tracks these jobs.

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{Kind, Operation, Value};

use super::build_anomaly;
use super::jobs::{Enqueue, Job, Jobs};
use crate::base::anomaly::{Anomalies, ORDER, OVERFULL, WRONG_PRIORITY, format_client};

/// An event in the pass over the history.
#[derive(Clone, Copy)]
enum SweepEvent<'j, 'h> {
    /// A job is acknowledged and definitely starts waiting.
    Acknowledged(&'h Value, &'j Enqueue<'h>),
    /// The dequeue that returns the job begins, so the job may no longer be waiting.
    DequeueStarted(&'j Enqueue<'h>),
    /// A worker receives a job.
    Delivered(&'h Value, &'j Job<'h>, &'h Operation<'h>),
    /// A new job is accepted.
    Enqueued(&'h Value, &'j Enqueue<'h>),
}

/// The waiting jobs, ordered by priority and by the position of their acknowledgement.
#[derive(Default)]
struct WaitingJobs<'j, 'h> {
    ready: SortedMap<(i64, usize), (&'h Value, &'j Enqueue<'h>)>,
    /// The acknowledgement positions of all waiting jobs, including delayed ones.
    all: SortedSet<usize>,
}

pub(super) fn check_order_and_capacity(jobs: &Jobs<'_>, found: &mut Anomalies) {
    let mut moments = Vec::new();
    for (&value, job) in &jobs.by_value {
        // If a job was enqueued twice, it is unknown which enqueue took effect.
        let [put] = &job.enqueues[..] else { continue };
        let Some(accepted) = put.op.end else { continue };
        let dequeued = job.deliveries.iter().map(|grant| grant.op.start).min();
        // A worker may have requested the job before its enqueue was acknowledged.
        if dequeued.is_none_or(|dequeued| accepted < dequeued) {
            moments.push((accepted, SweepEvent::Acknowledged(value, put)));
            moments.extend(dequeued.map(|dequeued| (dequeued, SweepEvent::DequeueStarted(put))));
        }
        moments.push((accepted, SweepEvent::Enqueued(value, put)));
    }
    for (&value, job) in &jobs.by_value {
        let got = job.deliveries.iter().filter_map(|grant| Some((grant.op.end?, grant.op)));
        moments.extend(got.map(|(end, op)| (end, SweepEvent::Delivered(value, job, op))));
    }
    sort::by_key(&mut moments[..], |(place, _)| *place);
    let mut waiting = WaitingJobs::default();
    for (place, moment) in moments {
        match moment {
            SweepEvent::Acknowledged(value, put) => waiting.add(place, value, put),
            SweepEvent::DequeueStarted(put) => waiting.remove(put),
            SweepEvent::Delivered(value, job, op) => {
                waiting.check_delivery_order(value, job, op, jobs, found);
            }
            SweepEvent::Enqueued(value, put) => waiting.check_capacity(value, put, jobs, found),
        }
    }
}

impl<'j, 'h> WaitingJobs<'j, 'h> {
    fn add(&mut self, place: usize, value: &'h Value, put: &'j Enqueue<'h>) {
        self.all.insert(place);
        if put.delay_ns == 0 {
            self.ready.insert((put.priority, place), (value, put));
        }
    }

    fn remove(&mut self, put: &Enqueue<'_>) {
        if let Some(place) = put.op.end {
            self.all.remove(&place);
            self.ready.remove(&(put.priority, place));
        }
    }

    /// Reports a delivery if a more urgent or older job was waiting throughout it. Each dequeue
    /// that got no response may account for one such job.
    fn check_delivery_order(
        &self,
        value: &Value,
        job: &Job<'_>,
        op: &Operation<'_>,
        jobs: &Jobs<'_>,
        found: &mut Anomalies,
    ) {
        let [put] = &job.enqueues[..] else { return };
        let hidden = op.end.map_or(0, |end| jobs.count_unknown_dequeues_before(end));
        let better = self.ready.range(..(put.priority, 0)).map(|(_, it)| it);
        let mut better = better.filter(|(_, it)| it.op.end < Some(op.start));
        let report = |class, (other, first): &(&Value, &Enqueue<'_>), why: &str| {
            let (worker, name) = (format_client(op), value.to_edn());
            let title =
                format!("{worker} received job {name} ahead of job {}, {why}", other.to_edn());
            build_anomaly(class, title, value, [first.op, put.op, op])
        };
        if let Some(passed) = better.nth(hidden) {
            let why = format!("which is more urgent ({} vs. {})", passed.1.priority, put.priority);
            found.add(&WRONG_PRIORITY, || report(&WRONG_PRIORITY, passed, &why));
            return;
        }
        // A retried or delayed job may be anywhere in the order.
        let is_first = |it: &Operation<'_>| it.start == op.start || Some(it.start) > op.end;
        let is_first = job.deliveries.iter().all(|grant| is_first(grant.op));
        if put.delay_ns > 0 || !is_first {
            return;
        }
        let equal = self.ready.range((put.priority, 0)..(put.priority, put.op.start));
        let mut older = equal.map(|(_, it)| it).filter(|(_, it)| it.op.end < Some(op.start));
        if let Some(passed) = older.nth(hidden) {
            found.add(&ORDER, || report(&ORDER, passed, "which was enqueued earlier"));
        }
    }

    /// Reports a job that was accepted while the queue was definitely full.
    fn check_capacity(
        &self,
        value: &Value,
        put: &Enqueue<'_>,
        jobs: &Jobs<'_>,
        found: &mut Anomalies,
    ) {
        let Some((limit, end)) = put.limit.zip(put.op.end) else { return };
        if put.op.outcome() != Kind::Ok {
            return;
        }
        let during = self.all.range(put.op.start..).count();
        let certain =
            (self.all.len() - during).saturating_sub(jobs.count_unknown_dequeues_before(end));
        if certain as u64 >= limit {
            found.add(&OVERFULL, || {
                let name = value.to_edn();
                let title = format!(
                    "job {name} was accepted although {certain} others were waiting and the limit \
                     is {limit}"
                );
                build_anomaly(&OVERFULL, title, value, [put.op])
            });
        }
    }
}
