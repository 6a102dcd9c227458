//! `election`: clients repeatedly ask each node for the current leader.

use serde_json::{Value, json};
use squall_check::checkers::CheckSettings;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload, field, truncate_for_display};

/// The `election` workload.
pub(crate) static ELECTION: Workload = Workload {
    name: "election",
    help: "each term has at most one leader",
    functions: &[Function { name: "leader", is_idempotent: true }],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(ElectionClients { nodes: plan.nodes.clone() }),
    check: |seen| seen.run_checker("election", &CheckSettings::standard()),
    figures: &["leader-count"],
    options: &["byzantine"],
    promise: "each term has at most one leader, and all nodes eventually agree on it",
    rpcs: "leader -> leader_ok {\"term\":int,\"leader\":node}: the node's current term and its \
         leader, or null if the leader is unknown",
};

#[derive(Clone)]
struct ElectionClients {
    nodes: Vec<String>,
}

/// Builds a request for the current leader.
pub(crate) fn leader_request() -> Request {
    Request::without_fields("leader")
}

impl Machine for ElectionClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        (!at.is_down).then(leader_request)
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(leader_request())
    }

    fn reply(&self, _request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let read = |name| {
            let text = field(reply, name)?.get();
            serde_json::from_str(text).map_err(|_| format!("{name:?} cannot be read"))
        };
        let (term, leader): (Value, Value) = (read("term")?, read("leader")?);
        reply.deny_unknown_keys(&["term", "leader"])?;
        if term.as_i64().is_none_or(|term| term < 0) {
            let term = truncate_for_display(&term.to_string());
            return Err(format!("\"term\" must be an integer, 0 or greater, got {term}"));
        }
        if !leader.is_null() && !self.nodes.iter().any(|node| leader == *node) {
            let leader = truncate_for_display(&leader.to_string());
            return Err(format!("\"leader\" must be the name of a node, or null, got {leader}"));
        }
        Ok(json!({ "term": term, "leader": leader }).to_string())
    }

    fn fields(&mut self, _process: i64, node: &str) -> Option<String> {
        Some(json!({ "node": node }).to_string())
    }

    fn depends_on(&self, value: &squall_history::Value, absent: &str) -> bool {
        value.get("leader").and_then(|leader| leader.as_text()).is_none_or(|name| name == absent)
    }

    /// The term keeps rising while elections fail, so a new term is not progress.
    fn converging_part<'v>(&self, value: &'v squall_history::Value) -> &'v squall_history::Value {
        value.get("leader").unwrap_or(value)
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
