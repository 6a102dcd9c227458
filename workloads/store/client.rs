//! `store`: clients read, write and delete keys, with the consistency that `--consistency` selects.
//!
//! Only a few keys are active at a time, and they are replaced continuously, so every fault
//! coincides with the last write to some key. In the final phase, each key is read from several
//! nodes.

use squall_check::checkers::CheckSettings;
use squall_check::sessions::Guarantee;
use squall_check::store::StoreGuarantee;
use squall_check::{Outcome, Verdict};
use squall_node::{Duration, Random};
use squall_world::Plan;

use squall_workload::{Body, ConsistencyLevel};
use squall_workload::{
    CheckerInput, Function, Machine, ProbeRequests, Request, Turn, Workload, add_note, field,
};

use super::siblings::{self, SiblingClients};
use crate::key_values::KeyValues;

/// The `store` workload.
pub(crate) static STORE: Workload = Workload {
    name: "store",
    help: "keys have the chosen consistency, from linearizable to eventual",
    functions: &[
        Function { name: "read", is_idempotent: true },
        Function { name: "write", is_idempotent: false },
        Function { name: "delete", is_idempotent: false },
    ],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 2,
    timeout_ms: Some(|latency_ms| (10 * latency_ms).max(1_500)),
    machine: |plan| match consistency_level(plan).eq_ignore_ascii_case(SIBLINGS) {
        true => Box::new(SiblingClients::new(Box::new(StoreClients::new(plan)))),
        false => Box::new(StoreClients::new(plan)),
    },
    check,
    figures: &[],
    options: &["consistency_models", "pipeline"],
    promise: "every key meets the chosen consistency level",
    rpcs: "read {\"key\":K} -> read_ok {\"value\":V}, with null if the key has no value; write \
           {\"key\":K,\"value\":V} -> write_ok; delete {\"key\":K} -> delete_ok",
};

/// Number of active keys, and the number of operations after which the oldest is replaced.
const KEYS_IN_USE: u64 = 2;
const SLOTS_PER_KEY: u64 = 16;
/// Session guarantees need more and longer-lived keys, so that each client reads a key many times.
const SESSION_KEYS_IN_USE: u64 = 3;
const SESSION_SLOTS_PER_KEY: u64 = 64;
/// Number of workers that read each key in the final phase. Adjacent workers use different nodes.
const FINAL_READERS: u64 = 5;

const SIBLINGS: &str = "siblings";

/// The functions of the levels that need every written value to be unique.
pub(super) const WITHOUT_DELETES: Option<&[&str]> = Some(&["read", "write"]);

pub(super) const LEVELS: &[ConsistencyLevel] = &[
    ConsistencyLevel { name: StoreGuarantee::Linearizable.name(), functions: None },
    ConsistencyLevel { name: StoreGuarantee::Fresh.name(), functions: None },
    ConsistencyLevel { name: StoreGuarantee::Durable.name(), functions: None },
    ConsistencyLevel { name: Guarantee::Sequential.name(), functions: WITHOUT_DELETES },
    ConsistencyLevel { name: Guarantee::Causal.name(), functions: WITHOUT_DELETES },
    ConsistencyLevel { name: Guarantee::ReadYourWrites.name(), functions: WITHOUT_DELETES },
    ConsistencyLevel { name: Guarantee::MonotonicReads.name(), functions: WITHOUT_DELETES },
    ConsistencyLevel { name: SIBLINGS, functions: WITHOUT_DELETES },
    ConsistencyLevel { name: StoreGuarantee::Eventual.name(), functions: None },
];

fn consistency_level(plan: &Plan) -> &str {
    plan.knobs.checks.consistency_models.as_deref().unwrap_or_default().trim()
}

fn check(seen: &CheckerInput<'_>) -> Outcome {
    let level = consistency_level(seen.plan);
    let reading = CheckSettings { is_keyed: Some(true), ..CheckSettings::standard() };
    let (mut outcome, name, text) = if level.eq_ignore_ascii_case(SIBLINGS) {
        let text =
            "concurrent writes are all kept, until a client that has read them replaces them";
        (siblings::check(seen.history), SIBLINGS, text)
    } else if let Some(guarantee) = Guarantee::from_name(level) {
        // Nodes that never replicate would satisfy most of these, so the replicas must converge
        // too.
        let own = seen.run_checker(guarantee.name(), &reading);
        let eventual = (own.verdict != Verdict::Broken)
            .then(|| seen.run_checker(StoreGuarantee::Eventual.checker(), &reading))
            .filter(|eventual| eventual.verdict > own.verdict);
        (eventual.unwrap_or(own), guarantee.name(), guarantee.text())
    } else {
        let promise = StoreGuarantee::from_name(level).unwrap_or(StoreGuarantee::Linearizable);
        (seen.run_checker(promise.checker(), &reading), promise.name(), promise.text())
    };
    add_note(&mut outcome, format!("checked as {name}: {text}"));
    outcome
}

#[derive(Clone)]
struct StoreClients {
    /// One more than the largest key so far.
    keys: u64,
    /// Each worker's progress in the final phase: all smaller keys have been read or left to other
    /// workers.
    read_upto: Vec<u64>,
    /// Whether each key belongs to one worker, as pipelining requires.
    has_private_keys: bool,
    values: KeyValues,
    has_delete: bool,
    has_sessions: bool,
    has_servers: bool,
    /// Whether the consistency level forbids the loss of an acknowledged write.
    is_durable: bool,
}

fn key_request(f: &'static str, key: u64) -> Request {
    Request { f, value: format!("[{key},null]"), fields: format!("\"key\":{key}") }
}

impl StoreClients {
    fn new(plan: &Plan) -> Self {
        let workers = plan.knobs.clients.concurrency;
        let workers = workers.and_then(|count| usize::try_from(count).ok());
        let read_upto = vec![0; workers.unwrap_or(2 * plan.nodes.len())];
        let has_private_keys = plan.knobs.clients.pipeline.is_some();
        Self {
            keys: 0,
            read_upto,
            has_private_keys,
            values: KeyValues::new(plan),
            has_delete: plan.knobs.clients.uses_function("delete"),
            has_sessions: Guarantee::from_name(consistency_level(plan)).is_some(),
            has_servers: plan.has_servers(),
            is_durable: match StoreGuarantee::from_name(consistency_level(plan)) {
                Some(guarantee) => guarantee != StoreGuarantee::Eventual,
                None => consistency_level(plan).is_empty(),
            },
        }
    }

    fn final_read(&mut self, worker: usize) -> Option<Request> {
        let workers = self.read_upto.len() as u64;
        let upto = self.read_upto.get_mut(worker)?;
        let key = (*upto..self.keys).find(|key| (key + worker as u64) % workers < FINAL_READERS)?;
        *upto = key + 1;
        Some(key_request("read", key))
    }
}

impl Machine for StoreClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let key = if self.has_private_keys {
            let workers = self.read_upto.len() as u64;
            at.slot / (SLOTS_PER_KEY * workers) * workers + at.worker as u64
        } else if self.has_sessions {
            at.slot / SESSION_SLOTS_PER_KEY + random.below(SESSION_KEYS_IN_USE)
        } else {
            at.slot / SLOTS_PER_KEY + random.below(KEYS_IN_USE)
        };
        self.keys = self.keys.max(key + 1);
        let request = match random.below(if self.has_sessions { 16 } else { 8 }) {
            0 if self.has_delete => key_request("delete", key),
            0..4 => {
                let value = self.values.next(key, at.slot);
                let fields = format!("\"key\":{key},\"value\":{value}");
                Request { f: "write", value: format!("[{key},{value}]"), fields }
            }
            _ => key_request("read", key),
        };
        (!at.is_down).then_some(request)
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.final_read(at.worker).or_else(|| Some(key_request("read", 0)))
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.final_read(at.worker).map(|request| (Duration::ZERO, request))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f != "read" {
            return reply.deny_unknown_keys(&[]).map(|()| request.value.clone());
        }
        // JavaScript omits undefined fields.
        let value = field(reply, "value").map_or("null", |value| value.get());
        reply.deny_unknown_keys(&["value"])?;
        let key = request.value.split([',', '[']).nth(1).unwrap_or("null");
        Ok(format!("[{key},{value}]"))
    }

    /// Every key on real servers is read back, however long that takes.
    fn has_progressed(&self, _at: Turn) -> bool {
        self.has_servers
    }

    fn probes(&self) -> Option<ProbeRequests> {
        let mut probes = crate::lin_kv::client::probes();
        probes.witnesses.retain(|_| self.is_durable);
        Some(probes)
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "read"
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        f != "write" && error == "key-does-not-exist"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
