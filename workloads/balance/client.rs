//! `balance`: clients request values that only the servers can compute.

use serde_json::{Value, json};
use squall_node::Random;
use squall_workload::{
    Body, Function, Machine, Request, Turn, Workload, field, truncate_for_display,
};

use super::server::SERVERS;

pub(super) static BALANCE: Workload = Workload {
    name: "balance",
    help: "load balancers keep their servers productive, even under overload",
    functions: &[Function { name: "get", is_idempotent: true }],
    has_final: false,
    shows_progress: false,
    keeps_client: false,
    // Enough clients that slow responses do not reduce the load.
    concurrency_per_node: 1_000,
    timeout_ms: None,
    machine: |plan| {
        let servers = json!(SERVERS.names(plan)).to_string();
        Box::new(Clients { servers, keys: plan.knobs.workload.key_count })
    },
    check: super::check::check,
    figures: &["goodput"],
    options: &["servers", "slow_servers", "stall", "key_count"],
    promise: "values are fresh, and the servers' capacity is used for requests that succeed",
    rpcs: "get {\"key\":int,\"servers\":[str]} -> get_ok {\"value\":str}: the key's value, or \
         error 11 to shed load. Any of the servers answers fetch {key} with fetch_ok {value, \
         ttl_ms}, 50 times per second. The value may be cached for ttl_ms",
};

#[derive(Clone)]
struct Clients {
    /// The servers' names, as JSON.
    servers: String,
    /// The number of keys, or `None` if every request has a new one.
    keys: Option<u64>,
}

pub(super) fn get_request(key: u64, servers: &str) -> Request {
    let fields = format!("\"key\":{key},\"servers\":{servers}");
    Request { f: "get", value: json!({ "key": key }).to_string(), fields }
}

impl Machine for Clients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let key = self.keys.map_or(at.slot, |keys| random.below(keys.max(1)));
        (!at.is_down).then(|| get_request(key, &self.servers))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let text = field(reply, "value")?.get();
        reply.deny_unknown_keys(&["value"])?;
        let value = reply.text("value");
        let value = value.ok_or_else(|| {
            format!("\"value\" must be a string, got {}", truncate_for_display(text))
        })?;
        let mut event: Value = serde_json::from_str(&request.value).unwrap_or_default();
        event["value"] = value.into();
        Ok(event.to_string())
    }

    /// Shedding load is correct under overload. The checker decides whether too much was shed.
    fn is_result(&self, _f: &str, error: &str) -> bool {
        error == "temporarily-unavailable"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
