//! `broadcast`: a value sent to one node eventually reaches all nodes.

use squall_check::set_full;
use squall_node::Random;
use squall_world::Plan;

use squall_workload::Body;
use squall_workload::manual::FIRST_WORKLOAD_VALUE;
use squall_workload::slot_random;
use squall_workload::topology;
use squall_workload::{Function, Machine, Request, Turn, Workload, field, validate_integers};

/// The `broadcast` workload.
pub(crate) static BROADCAST: Workload = Workload {
    name: "broadcast",
    help: "every node ends up with every value that was broadcast",
    functions: &[
        Function { name: "broadcast", is_idempotent: false },
        Function { name: "read", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| {
        let shape = plan.knobs.workload.topology.as_deref().unwrap_or("grid");
        let neighbours =
            topology::find(shape).map_or(topology::grid as _, |found| found.neighbours);
        let topology = Some(topology::to_json(&plan.nodes, neighbours));
        Box::new(SetClients { topology, ..SetClients::new(plan, &PROTOCOL) })
    },
    check: |seen| {
        let options = set_full::Options {
            is_whole: seen.history.is_complete(),
            ..set_full::Options::broadcast()
        };
        seen.with_counterexamples("set-full", set_full::check(seen.history, &options))
    },
    figures: METRICS,
    options: &[],
    promise: "every acknowledged value eventually reaches every node",
    rpcs: "broadcast {\"message\":int} -> broadcast_ok; read -> read_ok {\"messages\":[int]}; \
           topology {\"topology\":{node:[node]}} -> topology_ok",
};

/// The metrics of grow-only set workloads.
pub(crate) const METRICS: &[&str] =
    &["stable-p50", "stable-p95", "stable-p99", "stable-max", "stable-count", "lost-count"];

const PROTOCOL: SetProtocol =
    SetProtocol { add: "broadcast", element: "message", elements: "messages" };

/// The function and field names of a grow-only set protocol.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetProtocol {
    /// The function that adds an element.
    pub(crate) add: &'static str,
    /// The request field that holds the added element.
    pub(crate) element: &'static str,
    /// The response field that holds all elements.
    pub(crate) elements: &'static str,
}

/// The workload state for a grow-only set of integers. Half of the slots add the next integer, and
/// the rest read.
#[derive(Clone)]
pub(crate) struct SetClients {
    protocol: &'static SetProtocol,
    /// The topology sent to every node, as JSON.
    topology: Option<String>,
    seed: u64,
    next_slot: u64,
    /// The next value to add. Values are numbered across all slots of the plan, so omitting a slot
    /// does not change the values of the others.
    next_value: u64,
}

impl SetClients {
    pub(crate) fn new(plan: &Plan, protocol: &'static SetProtocol) -> Self {
        let (seed, next_slot) = (plan.seed, plan.ops.from);
        let next_value = if plan.knobs.clients.asks.is_some() { FIRST_WORKLOAD_VALUE } else { 0 };
        Self { protocol, topology: None, seed, next_slot, next_value }
    }

    /// Returns the value that `slot` adds, or `None` if it is a read.
    fn value_for_slot(&mut self, slot: u64) -> Option<u64> {
        let mut value = None;
        while self.next_slot <= slot {
            value = (!is_read(self.seed, self.next_slot)).then_some(self.next_value);
            self.next_value += u64::from(value.is_some());
            self.next_slot += 1;
        }
        value
    }
}

/// Returns whether `slot` is a read, which is true for half of all slots.
fn is_read(seed: u64, slot: u64) -> bool {
    slot_random(seed, slot).below(2) == 0
}

const READ: Request = Request { f: "read", value: String::new(), fields: String::new() };

impl Machine for SetClients {
    fn setup(&self, _node: usize) -> Option<Request> {
        let fields = format!("\"topology\":{}", self.topology.as_ref()?);
        Some(Request { f: "topology", value: String::new(), fields })
    }

    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        let Some(value) = self.value_for_slot(at.slot) else {
            return Some(Request { value: "null".to_owned(), ..READ });
        };
        let value = value.to_string();
        let fields = format!("\"{}\":{value}", self.protocol.element);
        Some(Request { f: self.protocol.add, fields, value })
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request { value: "null".to_owned(), ..READ })
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == self.protocol.add {
            reply.deny_unknown_keys(&[])?;
            return Ok(request.value.clone());
        }
        let all = validate_integers(field(reply, self.protocol.elements)?, self.protocol.elements)?;
        reply.deny_unknown_keys(&[self.protocol.elements])?;
        Ok(all)
    }

    fn probes(&self) -> Option<squall_workload::ProbeRequests> {
        let SetProtocol { add, element, .. } = *self.protocol;
        let add = |value: u64| Request {
            f: add,
            value: value.to_string(),
            fields: format!("\"{element}\":{value}"),
        };
        let has_data =
            |it: &serde_json::Value| !it["value"][0].is_null() || !it["messages"][0].is_null();
        let probes = squall_workload::ProbeRequests::new([READ], has_data, add);
        Some(probes.with_read_backs(
            |_| READ,
            |element, _, reply| {
                let lists = ["value", "messages"].iter().filter_map(|it| reply[it].as_array());
                lists.flatten().any(|it| *it == element)
            },
        ))
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
