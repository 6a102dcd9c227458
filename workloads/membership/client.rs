//! `membership`: clients repeatedly ask each node for its view.

use squall_collections::SortedSet;
use squall_node::Random;
use squall_workload::{
    Body, Function, Machine, Request, Turn, Workload, field, truncate_for_display,
};

pub(super) static MEMBERSHIP: Workload = Workload {
    name: "membership",
    help: "every node learns which nodes have failed, and declares no healthy one dead",
    functions: &[Function { name: "members", is_idempotent: true }],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(MembershipClients { nodes: plan.nodes.iter().cloned().collect() }),
    check: super::check::check,
    figures: &["detection-ms"],
    options: &[],
    promise: "failed nodes leave every view, and healthy nodes stay in it",
    rpcs: "members -> members_ok {\"alive\":[node]}: the nodes that are alive or only suspected, \
         including this one. A failure or a recovery must show within 10 seconds for each digit of \
         the number of nodes",
};

#[derive(Clone)]
struct MembershipClients {
    nodes: SortedSet<String>,
}

impl Machine for MembershipClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        (!at.is_down).then(|| Request::without_fields("members"))
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request::without_fields("members"))
    }

    fn reply(&self, _request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let text = field(reply, "alive")?.get();
        reply.deny_unknown_keys(&["alive"])?;
        match serde_json::from_str::<SortedSet<String>>(text) {
            Ok(alive) if alive.is_subset(&self.nodes) => Ok(serde_json::json!(alive).to_string()),
            _ => Err(format!(
                "\"alive\" must be a list of node names, got {}",
                truncate_for_display(text)
            )),
        }
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
