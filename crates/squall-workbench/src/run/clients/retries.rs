//! Retries of an operation whose outcome is unknown. Every attempt has the same id, so a node must
//! apply it only once.

use squall_node::{ActorId, Duration, Moment, Refusal, code};
use squall_world::Outputs;

use super::{Call, CallPurpose, ClientTimer, Clients};
use crate::plan::nodes::deduplicates_requests;

/// The event field that holds the number of retries of an operation on real servers.
pub(crate) const RETRIES_FIELD: &str = "retries";
/// The pause before the first retry on real servers. It doubles up to the maximum.
const BACKOFF_MIN_MS: u64 = 100;
const BACKOFF_MAX_MS: u64 = 1_000;

impl Clients {
    /// Returns whether a request may be sent once more.
    pub(super) fn has_retries_left(&self, call: &Call) -> bool {
        let (f, requested) = (call.request.f, self.plan.knobs.clients.retries);
        let may_repeat = self.machine.may_repeat(f)
            || deduplicates_requests(self.workload.name, &self.plan.knobs);
        let max = match (self.plan.knobs.operation(f), call.purpose) {
            // Final requests on real servers have their own retries.
            (_, CallPurpose::Operation(worker))
                if self.workers[worker].is_final && self.plan.has_servers() =>
            {
                0
            }
            (Some(operation), _) => operation.max_retries(requested),
            (None, _) if may_repeat => requested,
            (None, _) => 0,
        };
        call.retries < max
    }

    /// Schedules a retry if a real server's error leaves the outcome of an operation unknown, and
    /// returns whether it did.
    pub(super) fn retry_after_error(
        &mut self,
        at: Moment,
        (client, call): (ActorId, &Call),
        error: &Refusal,
        out: &mut Outputs,
    ) -> bool {
        let is_still_unknown = call.retries > 0 && error.code == code::TEMPORARILY_UNAVAILABLE;
        let is_unknown = !error.is_definite() || is_still_unknown;
        if !self.plan.has_servers() || !is_unknown || !self.has_retries_left(call) {
            return false;
        }
        self.timers.retain(|_, timer| *timer != ClientTimer::Timeout(client, call.msg_id));
        self.call_histories.entry(client).or_default().retried_ids.insert(call.msg_id);
        self.calls.insert(client, call.clone());
        let pause_ms = BACKOFF_MAX_MS.min(BACKOFF_MIN_MS << call.retries.min(8));
        let due = ClientTimer::Backoff(client, call.msg_id);
        self.arm_timer(Duration::from_millis(pause_ms), due, at.lineage.child(0), out);
        true
    }

    pub(super) fn end_backoff(
        &mut self,
        at: Moment,
        client: ActorId,
        msg_id: u64,
        out: &mut Outputs,
    ) {
        match self.calls.get(&client).filter(|call| call.msg_id == msg_id).cloned() {
            Some(call) => self.retry_on_next_node(at, client, call, out),
            None => out.stale = true,
        }
    }

    /// Retries the request on the next node, which may be able to respond.
    pub(super) fn retry_on_next_node(
        &mut self,
        at: Moment,
        client: ActorId,
        call: Call,
        out: &mut Outputs,
    ) {
        let place = self.targets.iter().position(|&node| node == call.node).unwrap_or(0);
        let operation = self.plan.knobs.operation(call.request.f);
        let mut others = self.targets.iter().cycle().skip(place + 1).take(self.targets.len());
        let next = others.find(|it| operation.is_none_or(|op| op.is_sent_to(self.node_name(**it))));
        let call = Call { node: *next.unwrap_or(&call.node), retries: call.retries + 1, ..call };
        self.call_histories.entry(client).or_default().retried_ids.insert(call.msg_id);
        self.start_call(at, client, call, (at.lineage.child(0), self.timeouts.rpc), out);
    }
}
