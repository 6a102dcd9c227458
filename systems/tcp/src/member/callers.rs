//! Serving requests from other threads in this process.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_channel::oneshot;
use squall_collections::SortedMap;
use squall_node::{ActorId, DriverInput, Instant, Outgoing, PeerHint, Sender};

use super::protocol::EncodedRequest;
use super::{CLIENT_TIME_SLICE, Runtime, is_failure};
use crate::requests::{Call, Mailbox};

/// Maximum number of calls in one step. It is low because any call may be slow.
const CALLS_BATCH_MAX: usize = 64;

/// The receiving end of a member's typed handles.
#[derive(Debug)]
pub(super) struct Callers {
    pub(super) mailbox: Arc<Mailbox>,
    /// Requests not yet delivered to the node.
    waiting: VecDeque<Call>,
    /// Requests that the node has not answered yet.
    outstanding: SortedMap<ActorId, OutstandingCall>,
}

#[derive(Debug)]
struct OutstandingCall {
    id: u64,
    size: usize,
    received_at: Instant,
    response_tx: oneshot::Sender<Outgoing>,
}

impl Callers {
    pub(super) fn new(mailbox: Arc<Mailbox>) -> Self {
        Self { mailbox, waiting: VecDeque::new(), outstanding: SortedMap::new() }
    }

    /// Returns the number of outstanding requests, each of which counts as a client.
    pub(super) fn len(&self) -> usize {
        self.outstanding.len()
    }

    pub(super) fn actors(&self) -> Vec<ActorId> {
        self.outstanding.keys().copied().collect()
    }

    /// Returns whether all accepted requests have been delivered to the node.
    pub(super) fn all_delivered(&self) -> bool {
        self.waiting.is_empty()
    }
}

impl Drop for Callers {
    fn drop(&mut self) {
        self.mailbox.shut_down();
    }
}

impl Runtime<'_> {
    /// Delivers requests from other threads for up to one time slice, skipping canceled ones.
    pub(super) fn deliver_calls(&mut self) {
        let (calls, queries) = self.callers.mailbox.drain();
        self.callers.waiting.extend(calls);
        for answer in queries {
            // The caller may have stopped waiting.
            answer.send(self.status()).ok();
        }
        let begun = self.now();
        while !self.callers.waiting.is_empty() && self.now().since(begun) < CLIENT_TIME_SLICE {
            // A trace has an event for each request.
            let count = if self.recorder.is_some() { 1 } else { CALLS_BATCH_MAX };
            let calls: Vec<_> =
                self.callers.waiting.drain(..count.min(self.callers.waiting.len())).collect();
            let calls: Vec<_> =
                calls.into_iter().filter_map(|call| self.register_call(call)).collect();
            let arrivals: Vec<_> =
                calls.iter().map(|(from, request)| request.as_incoming(*from)).collect();
            match arrivals[..] {
                [] => {}
                [arrival] => self.step(DriverInput::Message(arrival)),
                _ => {
                    let moment = self.next_untraced_moment();
                    self.with_keepalive(|Self { driver, disk, effects, .. }| {
                        driver.get_mut().step_batch(moment, &arrivals, &mut disk.store, effects);
                    });
                }
            }
        }
        if self.callers.mailbox.take_cancellation_flag() {
            self.release_canceled_calls();
        }
    }

    /// Assigns a client name and a request ID to a call, unless it was canceled.
    fn register_call(
        &mut self,
        Call { name, form, body, response_tx }: Call,
    ) -> Option<(Sender, EncodedRequest)> {
        if response_tx.is_canceled() {
            self.callers.mailbox.release_capacity(body.len());
            return None;
        }
        let (actor, last_id) = self.allocate_client_id();
        let (id, size) = (last_id + 1, body.len());
        self.callers.outstanding.insert(
            actor,
            OutstandingCall { id, size, received_at: self.time.turn_started_at, response_tx },
        );
        Some((Sender { actor, msg_id: Some(id) }, EncodedRequest { name: name.into(), form, body }))
    }

    /// Passes the node's response to the waiting caller. Returns `false` if there is none.
    pub(super) fn respond_to_caller(&mut self, now: Instant, message: &Outgoing) -> bool {
        let is_answer = |open: &OutstandingCall| message.in_reply_to == Some(open.id);
        if !self.callers.outstanding.get(&message.to).is_some_and(is_answer) {
            return false;
        }
        if let Some(open) = self.remove_caller(message.to) {
            self.handles.statistics.calls.record(now.since(open.received_at), is_failure(message));
            // The caller may have just canceled the request.
            open.response_tx.send(message.clone()).ok();
        }
        true
    }

    /// Notifies the node of canceled requests, and frees their client names for reuse.
    fn release_canceled_calls(&mut self) {
        let all = self.callers.outstanding.iter();
        let gone: Vec<_> = all
            .filter(|(_, open)| open.response_tx.is_canceled())
            .map(|(actor, _)| *actor)
            .collect();
        for peer in gone {
            self.remove_caller(peer);
            self.step(DriverInput::PeerGone { peer, hint: PeerHint::Left });
        }
    }

    fn remove_caller(&mut self, actor: ActorId) -> Option<OutstandingCall> {
        let open = self.callers.outstanding.remove(&actor)?;
        self.callers.mailbox.release_capacity(open.size);
        self.inbound.free_client_ids.push((actor, open.id));
        Some(open)
    }
}
