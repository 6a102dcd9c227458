//! `lin-kv`: linearizable registers, which behave as if there were a single copy of each.
//!
//! With N nodes, workers form groups of 2N. Each group uses one key: N workers only read, and the
//! rest write and compare-and-set. A group moves to a new key once more than `max(20, 2N)`
//! processes have used it, which bounds each key's history. On real servers it also moves at
//! regular intervals, so that there are old keys to lose, and data on every shard.

use squall_check::Outcome;
use squall_check::checkers::CheckSettings;
use squall_check::linear::NilRead;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Duration, Random};
use squall_world::{Plan, knobs};

use squall_workload::Body;
use squall_workload::{
    CheckerInput, Function, Machine, ProbeRequests, Request, Turn, Workload, field,
};

/// The `lin-kv` workload.
pub(crate) static LIN_KV: Workload = Workload {
    name: "lin-kv",
    help: "every key is a linearizable register",
    functions: &[
        Function { name: "read", is_idempotent: true },
        Function { name: "write", is_idempotent: false },
        Function { name: "cas", is_idempotent: false },
    ],
    has_final: false,
    shows_progress: true,
    keeps_client: true,
    concurrency_per_node: 2,
    timeout_ms: Some(|latency_ms| (10 * latency_ms).max(1_000)),
    machine: |plan| Box::new(LinKv::new(plan)),
    check,
    figures: &[],
    options: &["byzantine", "matching_replies"],
    promise: "every key is a linearizable register",
    rpcs: "read {\"key\":K} -> read_ok {\"value\":V}; write {\"key\":K,\"value\":V} -> write_ok; \
           cas {\"key\":K,\"from\":A,\"to\":B} -> cas_ok",
};

const VALUES: u64 = 5;
/// On real servers, the number of operations after which a group moves to a new key.
const OPERATIONS_PER_KEY: u64 = 24;

fn check(seen: &CheckerInput<'_>) -> Outcome {
    let is_initial = seen.plan.knobs.checks.nil_read == Some(knobs::NilRead::Initial);
    let nil_read = if is_initial { NilRead::Initial } else { NilRead::Any };
    let reading = CheckSettings { nil_read, is_keyed: Some(true), ..CheckSettings::standard() };
    seen.run_checker("register", &reading)
}

/// Returns the probes of a workload that reads and writes integers by key.
pub(crate) fn probes() -> ProbeRequests {
    // Some servers return 0 for a missing key.
    fn has_data(reply: &serde_json::Value) -> bool {
        reply["value"].as_u64() > Some(0)
    }
    let write = |key| write_request(key, 1);
    ProbeRequests::new((0..8).map(read_request), has_data, write)
        .with_read_backs(read_request, |_, _, reply| has_data(reply))
        .with_witnesses(write, read_request)
}

fn read_request(key: u64) -> Request {
    Request { f: "read", value: format!("[{key},null]"), fields: format!("\"key\":{key}") }
}

fn write_request(key: u64, value: u64) -> Request {
    let fields = format!("\"key\":{key},\"value\":{value}");
    Request { f: "write", value: format!("[{key},{value}]"), fields }
}

#[derive(Clone)]
struct LinKv {
    nodes: usize,
    has_cas: bool,
    next_key: u64,
    groups: SortedMap<usize, KeyGroup>,
    /// For real servers, the number of keys that each worker has read back in the final phase.
    read_back: Option<SortedMap<usize, u64>>,
}

#[derive(Clone)]
struct KeyGroup {
    key: u64,
    processes: SortedSet<i64>,
    operations: u64,
}

impl LinKv {
    fn new(plan: &Plan) -> Self {
        let has_cas = plan.knobs.clients.uses_function("cas");
        let read_back = plan.has_servers().then(SortedMap::new);
        Self { nodes: plan.nodes.len(), has_cas, next_key: 0, groups: SortedMap::new(), read_back }
    }

    /// Returns a worker's next final read. Every key is read through every node, because a key that
    /// was retired during an outage would otherwise hide a loss of data.
    fn next_final_read(&mut self, worker: usize) -> Option<Request> {
        let count = self.read_back.as_mut()?.entry(worker).or_default();
        let keys = if worker < self.nodes { self.next_key.max(1) } else { 1 };
        *count += 1;
        (*count <= keys).then(|| read_request(*count - 1))
    }

    fn current_key(&mut self, at: Turn) -> u64 {
        let size = 2 * self.nodes;
        let limit = size.max(20);
        let group = self.groups.entry(at.worker / size).or_insert_with(|| {
            self.next_key += 1;
            KeyGroup { key: self.next_key - 1, processes: SortedSet::new(), operations: 0 }
        });
        group.processes.insert(at.process);
        group.operations += u64::from(self.read_back.is_some());
        if group.processes.len() > limit
            || group.operations > OPERATIONS_PER_KEY.max(4 * size as u64)
        {
            *group = KeyGroup { key: self.next_key, processes: [at.process].into(), operations: 0 };
            self.next_key += 1;
        }
        group.key
    }
}

impl Machine for LinKv {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let key = self.current_key(at);
        let is_reader = at.worker % (2 * self.nodes) < self.nodes;
        if is_reader {
            return Some(read_request(key));
        }
        let (writes, a, b) = (random.below(3) == 0, random.below(VALUES), random.below(VALUES));
        Some(if writes || !self.has_cas {
            write_request(key, a)
        } else {
            let fields = format!("\"key\":{key},\"from\":{a},\"to\":{b}");
            Request { f: "cas", value: format!("[{key},[{a},{b}]]"), fields }
        })
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.next_final_read(at.worker).map(|request| (Duration::ZERO, request))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        if self.read_back.is_some() {
            return self.next_final_read(at.worker);
        }
        let key = self.current_key(at);
        if at.worker % (2 * self.nodes) < self.nodes {
            return Some(read_request(key));
        }
        Some(write_request(key, at.slot % VALUES))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f != "read" {
            reply.deny_unknown_keys(&[])?;
            return Ok(request.value.clone());
        }
        let value = field(reply, "value")?.get();
        reply.deny_unknown_keys(&["value"])?;
        let key = request.value.split([',', '[']).nth(1).unwrap_or("null");
        Ok(format!("[{key},{value}]"))
    }

    fn has_progressed(&self, _at: Turn) -> bool {
        self.read_back.is_some()
    }

    fn probes(&self) -> Option<ProbeRequests> {
        Some(probes())
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "read"
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        matches!(
            (f, error),
            ("read" | "cas", "key-does-not-exist") | ("cas", "precondition-failed")
        )
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
