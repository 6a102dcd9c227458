//! The clients and the checker of `consensus`.
//!
//! Every key is a separate instance of consensus. Several consecutive requests propose different
//! values for the same key, and some return to a recent key. In the final phase, every worker
//! proposes a value for a new key, and then for its share of the earlier keys.

use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::{SortedMap, sort};
use squall_history::{Kind, Operation, Value};
use squall_node::{Duration, Random};
use squall_workload::{Body, CheckerInput, Function, Machine, Request, Turn, Workload, field};

use crate::key_values::KeyValues;

pub(super) static CONSENSUS: Workload = Workload {
    name: "consensus",
    help: "the nodes agree on one proposed value for each key",
    functions: &[Function { name: "propose", is_idempotent: false }],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 2,
    timeout_ms: Some(|latency_ms| (50 * latency_ms).max(5_000)),
    machine: |plan| {
        let workers = plan.knobs.clients.concurrency.unwrap_or(1);
        Box::new(Proposers {
            workers,
            values: KeyValues::new(plan),
            keys: 0,
            revisited_keys: SortedMap::new(),
        })
    },
    check,
    figures: &[],
    options: &["byzantine", "matching_replies"],
    promise: "for each key, one value is chosen, and a client has proposed it",
    rpcs: "propose {\"key\":int,\"value\":V} -> propose_ok {\"value\":V}, with the value that was \
           chosen for the key",
};

const SLOTS_PER_KEY: u64 = 4;
/// One request in four returns to one of this many earlier keys.
const RECENT_KEYS: u64 = 4;

#[derive(Clone)]
struct Proposers {
    workers: u64,
    values: KeyValues,
    /// One more than the largest key of the main phase.
    keys: u64,
    /// The number of earlier keys that each worker has returned to in the final phase.
    revisited_keys: SortedMap<usize, u64>,
}

fn propose_request(key: u64, value: u64) -> Request {
    let fields = format!("\"key\":{key},\"value\":{value}");
    Request { f: "propose", value: format!("[{key},{value}]"), fields }
}

impl Machine for Proposers {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let newest = at.slot / SLOTS_PER_KEY;
        let back = if random.below(4) == 0 { 1 + random.below(RECENT_KEYS) } else { 0 };
        self.keys = self.keys.max(newest + 1);
        let key = newest.saturating_sub(back);
        (!at.is_down).then(|| propose_request(key, self.values.next(key, at.slot)))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        Some(propose_request(self.keys + at.worker as u64, at.slot + 1))
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        let count = self.revisited_keys.entry(at.worker).or_default();
        let key = *count * self.workers + at.worker as u64;
        *count += 1;
        (key < self.keys).then(|| (Duration::ZERO, propose_request(key, at.slot + 1)))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let value = field(reply, "value")?.get();
        reply.deny_unknown_keys(&["value"])?;
        let key = request.value.split([',', '[']).nth(1).unwrap_or("null");
        Ok(format!("[{key},{value}]"))
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

static DISAGREEMENT: Class = Class::new(
    "disagreement",
    5,
    "Two different values were chosen for the same key.",
    "check what stops a second value from being chosen once the first one has been",
);
static UNPROPOSED_VALUE: Class = Class::new(
    "unproposed-value",
    5,
    "The chosen value had not been proposed for that key, or its proposal had failed.",
    "check where the value in the reply comes from",
);

/// Checks agreement and validity. Sound and complete.
fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let mut proposed_at: SortedMap<&Value, usize> = SortedMap::new();
    for op in operations.list.iter().filter(|op| op.outcome() != Kind::Fail) {
        proposed_at.entry(&op.invocation.value).or_insert(op.start);
    }
    let mut decided: Vec<_> =
        operations.list.iter().filter(|op| op.outcome() == Kind::Ok).collect();
    sort::by_key(&mut decided, |op| op.end);
    let mut first: SortedMap<&Value, (&Operation<'_>, &Value)> = SortedMap::new();
    let anomaly = decided.iter().find_map(|&op| {
        let (key, value) = op.value().as_pair()?;
        let (earlier, chosen) = *first.entry(key).or_insert((op, value));
        let is_proposed = proposed_at.get(op.value()).is_some_and(|&start| Some(start) < op.end);
        if is_proposed && chosen == value {
            return None;
        }
        let (key, value, node) = (key.to_edn(), value.to_edn(), node_name(op));
        Some(if is_proposed {
            let (other, chosen) = (node_name(earlier), chosen.to_edn());
            let title =
                format!("node {other} chose {chosen} for key {key}, but {node} chose {value}");
            Anomaly::new(
                &DISAGREEMENT,
                title,
                vec![OpRef::from_operation(earlier), OpRef::from_operation(op)],
            )
        } else {
            let has_failed = operations.list.iter().any(|other| {
                other.outcome() == Kind::Fail && other.invocation.value == *op.value()
            });
            let reason = if has_failed {
                "although that proposal failed"
            } else {
                "which no client had proposed"
            };
            let title = format!("node {node} chose {value} for key {key}, {reason}");
            Anomaly::new(&UNPROPOSED_VALUE, title, vec![OpRef::from_operation(op)])
        })
    });
    Outcome::from_anomaly(anomaly, decided.len())
}

fn node_name<'h>(op: &Operation<'h>) -> &'h str {
    op.invocation.node.as_deref().unwrap_or("a node")
}
