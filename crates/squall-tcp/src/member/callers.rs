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
    pub(super) desk: Arc<Mailbox>,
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
    pub(super) fn new(desk: Arc<Mailbox>) -> Self {
        Self { desk, waiting: VecDeque::new(), open: BTreeMap::new() }
    }

    /// Returns the number of outstanding requests, each of which counts as a client.
    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    /// Returns whether all accepted requests have been delivered to the node.
    pub(super) fn is_heard(&self) -> bool {
        self.waiting.is_empty()
    }
}

impl Drop for Callers {
    fn drop(&mut self) {
        self.desk.end();
    }
}

impl Runtime<'_> {
    /// Delivers requests from other threads for up to one time slice, skipping canceled ones.
    pub(super) fn hear_callers(&mut self) {
        let (calls, looks) = self.callers.desk.take();
        self.callers.waiting.extend(calls);
        for answer in looks {
            // The caller may have stopped waiting.
            answer.send(self.status()).ok();
        }
        let begun = self.now();
        while self.now().since(begun) < CLIENTS_TURN {
            let Some(call) = self.callers.waiting.pop_front() else { break };
            if call.answer.is_canceled() {
                self.callers.desk.close(call.body.len());
            } else {
                self.hear_call(call);
            }
        }
        if self.callers.desk.has_left() {
            self.dismiss_callers();
        }
    }

    fn hear_call(&mut self, Call { name, form, body, answer }: Call) {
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
        if let Some(open) = self.take_leave(message.to) {
            // The caller may have just canceled the request.
            open.answer.send(message.clone()).ok();
        }
        true
    }

    /// Notifies the node of canceled requests, and frees their client names for reuse.
    fn dismiss_callers(&mut self) {
        let all = self.callers.open.iter();
        let gone: Vec<_> =
            all.filter(|(_, open)| open.answer.is_canceled()).map(|(actor, _)| *actor).collect();
        for peer in gone {
            self.take_leave(peer);
            self.step(DriverInput::PeerGone { peer, hint: PeerHint::Left });
        }
    }

    fn take_leave(&mut self, actor: ActorId) -> Option<Open> {
        let open = self.callers.open.remove(&actor)?;
        self.callers.desk.close(open.size);
        self.inbound.free.push((actor, open.id));
        Some(open)
    }
}
