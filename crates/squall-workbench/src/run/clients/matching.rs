//! Clients that trust no single node: they send each request to all nodes, and wait for several
//! matching replies (Castro and Liskov 1999, §4.1).

use serde_json::{Map, Value};
use squall_node::{ActorId, Outgoing};
use squall_world::knobs::Knobs;
use squall_world::{Envelope, Output, Outputs, Plan, Twins};

use super::Clients;
use crate::plan::nodes::requires_matching_replies;

/// The replies to a client's current request, each with the identity of its sender.
pub(super) type Replies = Vec<(ActorId, Option<Map<String, Value>>)>;

/// Returns the number of matching replies that the plan's clients need, or `None` if each client
/// trusts its own node.
pub(super) fn required_replies(plan: &Plan, knobs: &Knobs) -> Option<u64> {
    let node = knobs.nodes.built_in.as_ref();
    let is_tolerant = node.is_some_and(|node| requires_matching_replies(&plan.workload, node));
    let tolerated = Twins::from_plan(plan).identity_count().saturating_sub(1) as u64 / 3;
    knobs.clients.matching_replies.or(is_tolerant.then_some(tolerated + 1))
}

impl Clients {
    /// Sends a request to every node. Only one copy of a Byzantine node receives it, so that the
    /// copies disagree on the order of requests.
    pub(super) fn send_to_all(&mut self, client: ActorId, message: &Outgoing, out: &mut Outputs) {
        for &node in &self.nodes[..self.twins.identity_count()] {
            let lineage = message.lineage.child(u64::from(node.0));
            let to = self.twins.twin(node).filter(|_| lineage.0 & 1 == 1).unwrap_or(node);
            let message = Outgoing { to, lineage, ..message.clone() };
            out.list.push(Output::Send { from: client, message });
        }
        let past = self.call_histories.entry(client).or_default();
        if past.retried_ids.insert(message.msg_id.unwrap_or(0)) {
            past.replies.clear();
        }
    }

    /// Records a reply, and returns whether enough nodes have now sent the same one.
    pub(super) fn record_reply(&mut self, client: ActorId, reply: &Envelope) -> bool {
        let Some(needed) = self.matching_replies else { return true };
        let mut body: Option<Map<String, Value>> = serde_json::from_slice(&reply.body).ok();
        if let Some(fields) = &mut body {
            fields.retain(|name, _| name != "msg_id" && name != "text");
        }
        let replies = &mut self.call_histories.entry(client).or_default().replies;
        let sender = self.twins.identity(reply.src);
        let others = replies.iter().filter(|(from, other)| *from != sender && *other == body);
        let count = others.count() as u64 + 1;
        replies.retain(|(from, _)| *from != sender);
        replies.push((sender, body));
        count >= needed
    }
}
