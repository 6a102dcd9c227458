//! `g-counter` and `pn-counter`: every node eventually returns the sum of all additions.

use squall_check::checkers::CheckSettings;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{
    Function, Machine, ProbeRequests, Request, Turn, Workload, field, is_integer,
    truncate_for_display,
};

/// A counter that can increase and decrease.
pub(crate) static PN_COUNTER: Workload = COUNTER;

pub(crate) const COUNTER: Workload = Workload {
    name: "pn-counter",
    help: "all nodes converge on the same value of a counter",
    functions: &[
        Function { name: "add", is_idempotent: false },
        Function { name: "read", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| {
        let has_small_deltas = plan.knobs.workload.small_deltas;
        Box::new(CounterClients { allows_decrements: true, has_small_deltas })
    },
    check: |seen| seen.run_checker("counter", &CheckSettings::standard()),
    figures: &[],
    options: &[],
    promise: "every node eventually reads the sum of all additions",
    rpcs: "add {\"delta\":int} -> add_ok; read -> read_ok {\"value\":int}",
};

/// The workload state for a counter. Half of the slots add a number from -5 to 4, and the rest
/// read.
#[derive(Clone)]
pub(crate) struct CounterClients {
    pub(crate) allows_decrements: bool,
    pub(crate) has_small_deltas: bool,
}

const READ: Request = Request { f: "read", value: String::new(), fields: String::new() };

impl Machine for CounterClients {
    fn next(&mut self, _at: Turn, random: &mut Random) -> Option<Request> {
        loop {
            if random.below(if self.has_small_deltas { 4 } else { 2 }) == 0 {
                return Some(Request { value: "null".to_owned(), ..READ });
            }
            let delta = i64::try_from(random.below(10)).unwrap_or(0) - 5;
            let delta = if self.has_small_deltas { (delta % 5).signum() } else { delta };
            // A grow-only counter uses the same random stream, but skips negative deltas.
            if delta >= 0 || self.allows_decrements {
                let fields = format!("\"delta\":{delta}");
                return Some(Request { f: "add", value: delta.to_string(), fields });
            }
        }
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request { value: "null".to_owned(), ..READ })
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "add" {
            reply.deny_unknown_keys(&[])?;
            return Ok(request.value.clone());
        }
        let value = field(reply, "value")?.get();
        reply.deny_unknown_keys(&["value"])?;
        if !is_integer(value) {
            return Err(format!(
                "\"value\" must be an integer, got {}",
                truncate_for_display(value)
            ));
        }
        Ok(value.to_owned())
    }

    fn probes(&self) -> Option<ProbeRequests> {
        let add = |_| Request { f: "add", value: "1".to_owned(), fields: "\"delta\":1".to_owned() };
        let has_data =
            |reply: &serde_json::Value| reply["value"].as_i64().is_some_and(|it| it != 0);
        let probes = ProbeRequests::new([READ], has_data, add);
        Some(probes.with_read_backs(|_| READ, |_, before, after| before["value"] != after["value"]))
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "read"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
