//! `placement`: clients ask which server owns each key, before and after a server is added.

use serde_json::{Value, json};
use squall_check::placement;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload, field, truncate_for_display};

/// The `placement` workload.
pub(crate) static PLACEMENT: Workload = Workload {
    name: "placement",
    help: "nodes agree on each key's server, load is even, and few keys move to a new server",
    functions: &[Function { name: "place", is_idempotent: true }],
    has_final: false,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| {
        let keys = plan.knobs.workload.key_count;
        Box::new(PlacementClients { keys: keys.unwrap_or(u64::MAX).max(1) })
    },
    check: |seen| placement::check(seen.history),
    figures: &["moved-percent", "fullest-percent"],
    options: &["key_count"],
    promise: "each key has one server, load is even, and few keys move to a new server",
    rpcs: "place {\"key\":str,\"servers\":[str]} -> place_ok {\"server\":str}: the server that \
         owns the key",
};

const SERVERS: [&str; 5] = ["a", "b", "c", "d", "e"];
/// Each key is placed twice without the last server, and once with it.
const SERVER_COUNTS: [usize; 3] = [4, 4, 5];

#[derive(Clone)]
struct PlacementClients {
    keys: u64,
}

/// Builds a request to place `key` on one of the first `servers` servers.
pub(crate) fn place_request(key: &str, servers: usize) -> Request {
    let servers = &SERVERS[..servers.clamp(1, SERVERS.len())];
    Request::from_map("place", &json!({ "key": key, "servers": servers }))
}

impl Machine for PlacementClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        let count = SERVER_COUNTS.len() as u64;
        let servers = SERVER_COUNTS[usize::try_from(at.slot % count).unwrap_or(0)];
        (!at.is_down)
            .then(|| place_request(&format!("key-{}", at.slot / count % self.keys), servers))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let text = field(reply, "server")?.get();
        reply.deny_unknown_keys(&["server"])?;
        let mut value: Value = serde_json::from_str(&request.value).unwrap_or_default();
        let server: Value = serde_json::from_str(text).unwrap_or_default();
        if !value["servers"].as_array().is_some_and(|servers| servers.contains(&server)) {
            let (servers, text) = (&value["servers"], truncate_for_display(text));
            return Err(format!("\"server\" must be one of {servers}, got {text}"));
        }
        value["server"] = server;
        Ok(value.to_string())
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
