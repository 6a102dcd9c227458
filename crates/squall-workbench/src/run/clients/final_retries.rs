//! Retries of final requests. Real servers may need a long time to recover, and a hunt must not
//! mistake one conflict between concurrent requests for a lack of progress.

use squall_node::{Duration, Instant, Moment, Random};
use squall_workload::{Machine, Request, Workload};

use super::{Call, CallPurpose, Clients};

/// How long a worker retries a final request before it gives up.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// A worker's retries in the final phase.
#[derive(Clone, Debug, Default)]
pub(super) struct RetryState {
    /// The request that has just failed.
    failed_request: Option<Request>,
    /// The time of the first in a series of failures.
    failing_since: Option<Instant>,
    has_succeeded: bool,
    /// The number of times that the worker has moved on from a node that may refuse requests.
    pub(super) node_switches: usize,
}

/// The next step after a final request.
pub(super) enum RetryDecision {
    NoRetry,
    RetryAfter(Duration, Request),
    GiveUp,
}

impl Clients {
    /// Records that a request failed with this error. Only a worker's first final request and those
    /// without side effects are safe to retry.
    pub(super) fn record_failure(&mut self, call: &Call, error: &str) {
        let (CallPurpose::Operation(worker), f) = (call.purpose, call.request.f) else { return };
        let (has_servers, value) = (self.plan.has_servers(), &*call.request.value);
        let may_refuse = has_servers && self.plan.may_refuse_requests(self.node_name(call.node));
        // The next node may not have an operation that is limited to some nodes.
        let may_refuse =
            may_refuse && self.plan.knobs.operation(f).is_none_or(|it| it.nodes.is_empty());
        let row = &mut self.workers[worker];
        if !row.is_final || !has_servers && !self.plan.knobs.hunt {
            return;
        }
        // A read-only transaction that aborts has not read anything back.
        let is_read_back = self.machine.is_read_only(f, value);
        if is_read_back || !self.machine.is_result(f, error) {
            row.retries.node_switches += usize::from(may_refuse);
            let is_read = is_read_only(self.workload, &*self.machine, (f, value));
            let is_safe = call.first_request.is_none() && (is_read || !row.retries.has_succeeded);
            row.retries.failed_request = is_safe.then(|| call.request.clone());
            if is_safe && !is_read && self.plan.knobs.hunt {
                // A new request has new values, so that a checker cannot see a duplicate.
                let turn = self.worker_turn(worker, self.plan.ops.to + worker as u64);
                let fresh = self.workload.shows_progress.then(|| self.machine.last(turn));
                self.workers[worker].retries.failed_request = fresh.flatten();
            }
        }
    }

    /// Decides whether a worker repeats the final request that has just ended.
    pub(super) fn decide_retry(&mut self, at: Moment, worker: usize) -> RetryDecision {
        let row = &mut self.workers[worker];
        let Some(request) = row.retries.failed_request.take() else {
            row.retries.has_succeeded = true;
            if row.retries.failing_since.take().is_some() {
                row.progressed_at = at.now;
            }
            return RetryDecision::NoRetry;
        };
        let since = *row.retries.failing_since.get_or_insert(at.now);
        // In virtual time, equal pauses would repeat the same conflict.
        let stagger = if self.plan.knobs.hunt {
            Random::new(at.lineage.0).below(RETRY_DELAY.0 * 4)
        } else {
            0
        };
        let pause = Duration(RETRY_DELAY.0 + stagger);
        if at.now.since(since) < RETRY_TIMEOUT {
            RetryDecision::RetryAfter(pause, request)
        } else {
            RetryDecision::GiveUp
        }
    }
}

/// Returns whether a request has no side effects.
pub(crate) fn is_read_only(
    workload: &Workload,
    machine: &dyn Machine,
    (f, value): (&str, &str),
) -> bool {
    workload.functions.iter().any(|it| it.name == f && it.is_idempotent)
        || machine.is_read_only(f, value)
        || workload.functions.is_empty() && machine.is_idempotent(f)
}
