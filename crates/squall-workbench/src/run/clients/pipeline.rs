//! Pipelining: a client sends requests without waiting for earlier responses.
//!
//! The requests of one client must take effect in order, so the history records each as invoked
//! when the one before it has completed. That is sound only if no other client touches the same
//! keys meanwhile, which a workload with the option `pipeline` guarantees.

use squall_node::{ActorId, Lineage, Moment, draw_key};
use squall_workload::{DOMAIN_SLOT, Request, Turn};
use squall_world::{Envelope, Outputs, Stage};

use super::{Call, CallPurpose, Clients};

/// A request that was sent behind the open one.
#[derive(Clone, Debug)]
pub(super) struct QueuedCall {
    call: Call,
    /// Set if the request ended before its predecessors did.
    pub(super) completion: Option<CallCompletion>,
}

#[derive(Clone, Debug)]
pub(super) enum CallCompletion {
    /// The response and its type.
    Response(Box<Envelope>, String),
    Timeout,
}

impl Clients {
    /// Whether a worker can send another request.
    pub(super) fn has_pipeline_capacity(&self, worker: usize) -> bool {
        let row = &self.workers[worker];
        let open = row.queued.len() as u64 + 1;
        !row.is_busy || self.plan.knobs.clients.pipeline.is_some_and(|depth| open < depth)
    }

    /// Sends a request from a worker that still has one open.
    pub(super) fn send_pipelined(
        &mut self,
        at: Moment,
        turn: Turn,
        request: Request,
        out: &mut Outputs,
    ) {
        let node = self.target_node(turn.worker);
        let row = &mut self.workers[turn.worker];
        let Some(client) = row.client else { return };
        row.last_msg_id += 1;
        let (msg_id, purpose) = (row.last_msg_id, CallPurpose::Operation(turn.worker));
        let call = Call { node, msg_id, request, purpose, retries: 0, first_request: None };
        let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_SLOT, turn.slot, 0));
        self.send_request(at, client, &call, (lineage, self.timeouts.rpc), out);
        self.workers[turn.worker].queued.push_back(QueuedCall { call, completion: None });
    }

    /// Returns the queued request with this id, unless it has ended.
    pub(super) fn queued_call_mut(
        &mut self,
        client: ActorId,
        msg_id: Option<u64>,
    ) -> Option<&mut QueuedCall> {
        let CallPurpose::Operation(worker) = self.calls.get(&client)?.purpose else { return None };
        let mut queued = self.workers[worker].queued.iter_mut();
        queued.find(|it| Some(it.call.msg_id) == msg_id && it.completion.is_none())
    }

    /// Makes a worker's next queued request its open one, and completes it if it has ended.
    pub(super) fn advance_pipeline(
        &mut self,
        at: Moment,
        (client, worker): (ActorId, usize),
        out: &mut Outputs,
    ) {
        let Some(QueuedCall { call, completion }) = self.workers[worker].queued.pop_front() else {
            return;
        };
        let msg_id = call.msg_id;
        self.record_event(client, &call, (Stage::Invoke, None, None), out);
        self.calls.insert(client, call);
        match completion {
            Some(CallCompletion::Response(envelope, name)) => {
                self.handle_message(at, client, &envelope, &name, out);
            }
            Some(CallCompletion::Timeout) => self.handle_timeout(at, client, msg_id, out),
            None => self.handle_idle_worker(at, out),
        }
    }
}
