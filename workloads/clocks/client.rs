//! `clocks`: nodes send each other letters, and record each send and receive with a timestamp.
//!
//! In the final phase, clients fetch every node's diary. Letters are the only communication between
//! nodes, so the diaries determine the causal order, and the timestamps must agree with it.

use serde_json::{Value, json};
use squall_check::checkers::CheckSettings;
use squall_check::{checkers, clocks};
use squall_node::Random;

use squall_workload::Body;
use squall_workload::manual::FIRST_WORKLOAD_VALUE;
use squall_workload::{Function, Machine, Request, Turn, Workload, field, truncate_for_display};

/// The `clocks` workload.
pub(crate) static CLOCKS: Workload = Workload {
    name: "clocks",
    help: "timestamps respect the causal order of events",
    functions: &[
        Function { name: "post", is_idempotent: false },
        Function { name: "diary", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| {
        let letters_count =
            if plan.knobs.clients.asks.is_some() { FIRST_WORKLOAD_VALUE } else { 0 };
        Box::new(ClockClients { nodes: plan.nodes.clone(), letters_count })
    },
    // Minimizing the history would not help, because the diaries contain all letters.
    check: |seen| {
        let checker = checkers::find("clocks").expect("the checker is listed in `CHECKERS`");
        let outcome = (checker.check)(seen.history, &CheckSettings::standard());
        let is_calm = seen.faults.is_empty() && seen.plan.knobs.clients.asks.is_none();
        if is_calm { clocks::require_delivery(seen.history, outcome) } else { outcome }
    },
    figures: &["concurrent-count"],
    options: &[],
    promise: "every event has a greater timestamp than its causes",
    rpcs: "post {\"to\":node,\"letter\":int} -> post_ok: the node sends this letter; diary -> \
         diary_ok {\"events\":[[\"sent\", letter, stamp], [\"got\", letter, stamp]]}: every \
         letter that this node has sent or received, stamped with a number or a vector like \
         {\"n0\":3}",
};

#[derive(Clone)]
struct ClockClients {
    nodes: Vec<String>,
    letters_count: u64,
}

/// Builds a request to send a letter to the node `to`.
pub(crate) fn post_request(to: &str, letter: u64) -> Request {
    Request::from_map("post", &json!({ "to": to, "letter": letter }))
}

/// Builds a request for a node's send and receive events.
pub(crate) fn events_request() -> Request {
    Request::without_fields("diary")
}

impl Machine for ClockClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        // Choose a recipient other than the sending node, if there is one.
        let count = self.nodes.len();
        let further = 1 + random.below(count.saturating_sub(1).max(1) as u64);
        let to = (at.worker + usize::try_from(further).unwrap_or(1)) % count;
        self.letters_count += 1;
        Some(post_request(&self.nodes[to], self.letters_count))
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(events_request())
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "post" {
            return reply.deny_unknown_keys(&[]).map(|()| request.value.clone());
        }
        let events = field(reply, "events")?.get();
        reply.deny_unknown_keys(&["events"])?;
        match serde_json::from_str(events) {
            // Go encodes a nil slice as null.
            Ok(Value::Null) => Ok("[]".to_owned()),
            Ok(Value::Array(all)) => match all.iter().find(|event| !is_event(event)) {
                None => Ok(events.to_owned()),
                Some(odd) => Err(format!(
                    "\"events\" must hold lists like [\"sent\", 7, 3] or \
                     [\"got\", 7, {{\"n0\":3}}], but holds {}",
                    truncate_for_display(&odd.to_string())
                )),
            },
            _ => Err(format!("\"events\" must be a list, got {}", truncate_for_display(events))),
        }
    }

    fn fields(&mut self, _process: i64, node: &str) -> Option<String> {
        Some(json!({ "node": node }).to_string())
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

fn is_event(event: &Value) -> bool {
    let is_stamp = |stamp: &Value| {
        let is_vector = |all: &serde_json::Map<_, Value>| all.values().all(Value::is_i64);
        stamp.is_i64() || stamp.as_object().is_some_and(is_vector)
    };
    event.as_array().is_some_and(|event| {
        matches!(&event[..], [what, letter, stamp]
            if (what == "sent" || what == "got") && letter.is_i64() && is_stamp(stamp))
    })
}
