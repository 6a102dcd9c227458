//! Serving requests from other threads in this process.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use futures_channel::oneshot;
use squall_node::{ActorId, Arrival, DriverInput, Outgoing, PeerHint};

use super::{CLIENTS_TURN, Runtime};
use crate::requests::{Call, Mailbox};

/// The receiving end of a member's typed handles.
#[derive(Debug)]
pub(super) struct Callers {
    pub(super) mailbox: Arc<Mailbox>,
    /// Requests not yet delivered to the node.
    waiting: VecDeque<Call>,
    /// Requests that the node has not answered yet.
    open: BTreeMap<ActorId, Open>,
}

#[derive(Debug)]
struct Open {
    id: u64,
    size: usize,
    answer: oneshot::Sender<Outgoing>,
}

impl Callers {
    pub(super) fn new(mailbox: Arc<Mailbox>) -> Self {
        Self { mailbox, waiting: VecDeque::new(), open: BTreeMap::new() }
    }

    /// Returns the number of outstanding requests, each of which counts as a client.
    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    /// Returns whether all accepted requests have been delivered to the node.
    pub(super) fn all_delivered(&self) -> bool {
        self.waiting.is_empty()
    }
}

impl Drop for Callers {
    fn drop(&mut self) {
        self.mailbox.end();
    }
}

impl Runtime<'_> {
    /// Delivers requests from other threads for up to one time slice, skipping canceled ones.
    pub(super) fn deliver_calls(&mut self) {
        let (calls, looks) = self.callers.mailbox.take();
        self.callers.waiting.extend(calls);
        for answer in looks {
            // The caller may have stopped waiting.
            answer.send(self.status()).ok();
        }
        let begun = self.now();
        while self.now().since(begun) < CLIENTS_TURN {
            let Some(call) = self.callers.waiting.pop_front() else { break };
            if call.answer.is_canceled() {
                self.callers.mailbox.close(call.body.len());
            } else {
                self.deliver_call(call);
            }
        }
        if self.callers.mailbox.has_left() {
            self.release_canceled_calls();
        }
    }

    fn deliver_call(&mut self, Call { name, form, body, answer }: Call) {
        let (actor, asked) = self.client();
        let (id, size) = (asked + 1, body.len());
        self.callers.open.insert(actor, Open { id, size, answer });
        let (msg_id, in_reply_to) = (Some(id), None);
        let arrival = Arrival { from: actor, msg_id, in_reply_to, name: &name, form, body: &body };
        self.step(DriverInput::Message(arrival));
    }

    /// Passes the node's response to the waiting caller. Returns `false` if there is none.
    pub(super) fn answer_caller(&mut self, message: &Outgoing) -> bool {
        let is_answer = |open: &Open| message.in_reply_to == Some(open.id);
        if !self.callers.open.get(&message.to).is_some_and(is_answer) {
            return false;
        }
        if let Some(open) = self.remove_caller(message.to) {
            // The caller may have just canceled the request.
            open.answer.send(message.clone()).ok();
        }
        true
    }

    /// Notifies the node of canceled requests, and frees their client names for reuse.
    fn release_canceled_calls(&mut self) {
        let all = self.callers.open.iter();
        let gone: Vec<_> =
            all.filter(|(_, open)| open.answer.is_canceled()).map(|(actor, _)| *actor).collect();
        for peer in gone {
            self.remove_caller(peer);
            self.step(DriverInput::PeerGone { peer, hint: PeerHint::Left });
        }
    }

    fn remove_caller(&mut self, actor: ActorId) -> Option<Open> {
        let open = self.callers.open.remove(&actor)?;
        self.callers.mailbox.close(open.size);
        self.inbound.free.push((actor, open.id));
        Some(open)
    }
}
