//! `txn-list-append` and `txn-rw-register`: transactions that are isolated from each other.
//!
//! A transaction has one to four reads and writes. Its keys are drawn from ten active keys, the
//! last of which is chosen about half the time. The values written to a key are consecutive
//! integers from 1, and a key that reaches its write limit is replaced by a new one.

use serde_json::{Value, json};
use squall_check::Outcome;
use squall_check::checkers::CheckSettings;
use squall_check::consistency::Model;
use squall_collections::SortedMap;
use squall_history::Event;
use squall_node::{Duration, Random};
use squall_world::Plan;

use squall_workload::Body;
use squall_workload::slot_random;
use squall_workload::{
    CheckerInput, Function, Machine, ProbeRequests, Request, Turn, Workload, add_note, field,
    truncate_for_display,
};

/// Transactions that append to lists.
pub(crate) static LIST_APPEND: Workload = APPEND_WORKLOAD;

pub(crate) const APPEND_WORKLOAD: Workload = Workload {
    name: "txn-list-append",
    help: "transactions that append to lists are isolated from each other",
    functions: &[Function { name: "txn", is_idempotent: false }],
    has_final: false,
    shows_progress: true,
    keeps_client: true,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(Transactions::new(plan, "append")),
    check: |seen| check(seen, "list-append"),
    figures: &[],
    options: &["consistency_models", "key_count", "max_txn_length", "max_writes_per_key"],
    promise: "transactions that append to lists are isolated from each other",
    rpcs: "txn {\"txn\":[[\"r\",K,null],[\"append\",K,V]]} -> txn_ok {\"txn\":\
           [[\"r\",K,[V]],[\"append\",K,V]]}",
};

pub(crate) fn check(seen: &CheckerInput<'_>, checker: &str) -> Outcome {
    let names = seen.plan.knobs.checks.consistency_models.as_deref().unwrap_or_default();
    let models = names.split(',').filter_map(|name| Model::from_name(name.trim())).collect();
    let mut outcome =
        seen.run_checker(checker, &CheckSettings { models, ..CheckSettings::standard() });
    if seen.plan.has_servers() {
        super::durability::check_durability(seen.history, &mut outcome);
    }
    let is_zero = |event: &Event| event.other.iter().any(|(name, _)| name == ZERO_READS);
    let count = seen.history.events.iter().filter(|event| is_zero(event)).count();
    if count > 0 {
        let text = format!(
            "{count} transactions read 0 from a key that was never written; this was treated as \
             null, which the protocol requires"
        );
        add_note(&mut outcome, text);
    }
    outcome
}

/// The number of keys that one transaction reads back from a real server.
const KEYS_PER_READ_BACK: u64 = 16;
/// The event field that counts a transaction's reads of 0.
const ZERO_READS: &str = "zero-reads";

/// The workload state. It advances through all slots, including omitted ones, so omitting a slot
/// does not change any other request.
#[derive(Clone)]
pub(crate) struct Transactions {
    seed: u64,
    write: &'static str,
    next_slot: u64,
    keys: ActiveKeys,
    length_max: u64,
    /// Number of reads of 0 in each client's last transaction, if there were any.
    zero_reads: SortedMap<i64, usize>,
    /// For real servers, the number of keys that each worker has read back in the final phase.
    read_back: Option<SortedMap<usize, u64>>,
    nodes: usize,
}

impl Transactions {
    pub(crate) fn new(plan: &Plan, write: &'static str) -> Self {
        let length_max = plan.knobs.workload.max_txn_length.unwrap_or(4).max(1);
        let (seed, next_slot) = (plan.seed, plan.ops.from);
        let (keys, zero_reads) = (ActiveKeys::new(plan), SortedMap::new());
        let (read_back, nodes) = (plan.has_servers().then(SortedMap::new), plan.nodes.len());
        Self { seed, write, next_slot, keys, length_max, zero_reads, read_back, nodes }
    }

    /// Returns a worker's next final transaction. Every key is read through every node.
    fn next_final_read(&mut self, worker: usize) -> Option<Request> {
        let from = self.read_back.as_mut()?.entry(worker).or_default();
        let keys = self.keys.keys.iter().map(|(key, _)| key + 1).max();
        let keys = keys.filter(|_| worker < self.nodes).unwrap_or(1);
        let range = *from..keys.min(*from + KEYS_PER_READ_BACK);
        *from = range.end;
        (!range.is_empty()).then(|| read_request(range))
    }

    /// Returns the indices of the reads that returned 0. No client writes 0, but integer maps in Go
    /// and C++ return it for a missing key.
    fn zero_read_indices(&self, steps: &[[Value; 3]]) -> Vec<usize> {
        let is_zero = |step: &[Value; 3]| self.write == "w" && step[0] == "r" && step[2] == 0;
        (0..steps.len()).filter(|&at| is_zero(&steps[at])).collect()
    }

    fn random_transaction(&mut self, random: &mut Random) -> Value {
        let length = 1 + random.below(self.length_max);
        let steps = (0..length).map(|_| match random.below(2) {
            0 => json!(["r", self.keys.draw_read_key(random), null]),
            _ => {
                let (key, value) = self.keys.draw_write(random);
                json!([self.write, key, value])
            }
        });
        steps.collect()
    }
}

/// The active keys, each with its number of writes.
#[derive(Clone, Debug)]
pub(crate) struct ActiveKeys {
    keys: Vec<(u64, u64)>,
    writes_max: u64,
}

impl ActiveKeys {
    pub(crate) fn new(plan: &Plan) -> Self {
        let knobs = &plan.knobs.workload;
        let keys = (0..knobs.key_count.unwrap_or(10).max(1)).map(|key| (key, 0)).collect();
        Self { keys, writes_max: knobs.max_writes_per_key.unwrap_or(16).max(1) }
    }

    /// Draws a key to read.
    pub(crate) fn draw_read_key(&self, random: &mut Random) -> u64 {
        self.keys[self.draw_index(random)].0
    }

    /// Draws a key to write, and returns it with its next value. A key that has reached its write
    /// limit is replaced, and the draw is repeated.
    pub(crate) fn draw_write(&mut self, random: &mut Random) -> (u64, u64) {
        let mut place = self.draw_index(random);
        while self.keys[place].1 >= self.writes_max {
            let newest = self.keys.iter().map(|(key, _)| *key).max().unwrap_or(0);
            self.keys[place] = (newest + 1, 0);
            place = self.draw_index(random);
        }
        let (key, count) = &mut self.keys[place];
        *count += 1;
        (*key, *count)
    }

    /// Draws a key index. Each index is twice as likely as the one before it.
    fn draw_index(&self, random: &mut Random) -> usize {
        let mut place = self.keys.len() - 1;
        while place > 0 && random.below(2) == 0 {
            place -= 1;
        }
        place
    }
}

impl Machine for Transactions {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        let mut steps = Value::Null;
        while self.next_slot <= at.slot {
            let mut random = slot_random(self.seed, self.next_slot);
            steps = self.random_transaction(&mut random);
            self.next_slot += 1;
        }
        Some(txn_request(&steps))
    }

    /// Reads all active keys one last time.
    fn last(&mut self, at: Turn) -> Option<Request> {
        self.next_final_read(at.worker)
            .or_else(|| Some(read_request(self.keys.keys.iter().map(|it| it.0))))
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.next_final_read(at.worker).map(|request| (Duration::ZERO, request))
    }

    fn has_progressed(&self, _at: Turn) -> bool {
        self.read_back.is_some()
    }

    fn is_read_only(&self, _f: &str, value: &str) -> bool {
        let steps: Vec<[Value; 3]> = serde_json::from_str(value).unwrap_or_default();
        !steps.is_empty() && steps.iter().all(|step| step[0] == "r")
    }

    fn probes(&self) -> Option<ProbeRequests> {
        fn has_data(reply: &Value) -> bool {
            let mut steps = reply["txn"].as_array().into_iter().flatten();
            steps.any(|step| step[2].as_u64() > Some(0) || !step[2][0].is_null())
        }
        let write = |key| txn_request(&json!([[self.write, key, 1]]));
        let read = |key| read_request(key..=key);
        let probes = ProbeRequests::new([read_request(0..KEYS_PER_READ_BACK)], has_data, write);
        let probes = probes.with_read_backs(read, |_, _, reply| has_data(reply));
        Some(probes.with_witnesses(write, read))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let done = field(reply, "txn")?.get();
        reply.deny_unknown_keys(&["txn"])?;
        let sent: Vec<[Value; 3]> =
            serde_json::from_str(&request.value).map_err(|error| error.to_string())?;
        let steps: Option<Vec<[Value; 3]>> = serde_json::from_str(done).map_err(|_| {
            format!("\"txn\" must be a list of steps, got {}", truncate_for_display(done))
        })?;
        let mut steps = steps.unwrap_or_default();
        if steps.len() != sent.len() {
            let (got, wanted) = (steps.len(), sent.len());
            return Err(format!("the transaction has {wanted} steps, and its answer has {got}"));
        }
        for (number, (sent, done)) in (1..).zip(sent.iter().zip(&steps)) {
            let is_read = sent[0] == "r";
            if sent[..2] != done[..2] || !is_read && sent[2] != done[2] {
                let (sent, done) = (json!(sent).to_string(), json!(done).to_string());
                return Err(format!("step {number} was {sent}, and its answer is {done}"));
            }
            if is_read && self.write == "append" && !done[2].is_array() && !done[2].is_null() {
                let read = truncate_for_display(&done[2].to_string());
                return Err(format!("step {number} must read a list or null, got {read}"));
            }
        }
        let zeros = self.zero_read_indices(&steps);
        if zeros.is_empty() {
            return Ok(done.to_owned());
        }
        for at in zeros {
            steps[at][2] = Value::Null;
        }
        Ok(json!(steps).to_string())
    }

    fn more(&mut self, process: i64, _: &Request, reply: &Body<'_>) -> Option<Request> {
        let steps: Vec<[Value; 3]> = serde_json::from_str(reply.field("txn")?.get()).ok()?;
        let count = self.zero_read_indices(&steps).len();
        if count > 0 {
            self.zero_reads.insert(process, count);
        }
        None
    }

    fn fields(&mut self, process: i64, _node: &str) -> Option<String> {
        let count = self.zero_reads.remove(&process)?;
        Some(json!({ ZERO_READS: count }).to_string())
    }

    fn may_repeat(&self, _f: &str) -> bool {
        false
    }

    fn is_result(&self, _f: &str, error: &str) -> bool {
        matches!(error, "txn-conflict" | "abort" | "precondition-failed")
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

fn read_request(keys: impl Iterator<Item = u64>) -> Request {
    txn_request(&keys.map(|key| json!(["r", key, null])).collect())
}

fn txn_request(steps: &Value) -> Request {
    let value = steps.to_string();
    Request { f: "txn", fields: format!("\"txn\":{value}"), value }
}
