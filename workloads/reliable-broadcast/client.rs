//! The clients of `reliable-broadcast`.
//!
//! Each node's messages are numbered from 1. The two copies of a Byzantine node have separate
//! clients, and so send different values under the same numbers.

use serde_json::{Value, json};
use squall_node::{ActorId, Random};
use squall_workload::{
    Body, Function, Machine, Request, Turn, Workload, field, truncate_for_display,
};
use squall_world::Twins;

pub(super) static RELIABLE_BROADCAST: Workload = Workload {
    name: "reliable-broadcast",
    help: "all honest nodes deliver the same messages, even if a sender is Byzantine",
    functions: &[
        Function { name: "send", is_idempotent: false },
        Function { name: "delivered", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| {
        Box::new(BroadcastClients {
            twins: Twins::from_plan(plan),
            sent: vec![0; plan.nodes.len()],
        })
    },
    check: super::check::check,
    figures: &[],
    options: &["byzantine"],
    promise: "all honest nodes deliver the same messages, including those of every honest sender",
    rpcs: "send {\"seq\":int,\"value\":V} -> send_ok; delivered -> delivered_ok \
           {\"messages\":[[SENDER,SEQ,V],…]}",
};

#[derive(Clone)]
struct BroadcastClients {
    twins: Twins,
    /// The number of messages that each node has been asked to send.
    sent: Vec<u64>,
}

impl BroadcastClients {
    fn node_index(&self, at: Turn) -> usize {
        at.worker % self.sent.len()
    }

    fn is_honest(&self, at: Turn) -> bool {
        !self.twins.is_byzantine(ActorId(u32::try_from(self.node_index(at)).unwrap_or(u32::MAX)))
    }
}

impl Machine for BroadcastClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        if self.is_honest(at) && random.below(2) == 0 {
            return Some(Request::without_fields("delivered"));
        }
        let node = self.node_index(at);
        self.sent[node] += 1;
        Some(Request::from_map("send", &json!({ "seq": self.sent[node], "value": at.slot + 1 })))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.is_honest(at).then(|| Request::without_fields("delivered"))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "send" {
            return reply.deny_unknown_keys(&[]).map(|()| request.value.clone());
        }
        let text = field(reply, "messages")?.get();
        reply.deny_unknown_keys(&["messages"])?;
        match serde_json::from_str::<Vec<(String, u64, Value)>>(text) {
            Ok(_) => Ok(text.to_owned()),
            Err(_) => Err(format!(
                "\"messages\" must be a list of [sender, seq, value] triples, got {}",
                truncate_for_display(text)
            )),
        }
    }

    fn uses_byzantine_nodes(&self) -> bool {
        true
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
