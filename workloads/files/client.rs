//! `files`: clients write and read files while one node's disk after another is damaged.
//!
//! The history has each file's number instead of its content, or 0 for content that nobody wrote.

use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::{Duration, Random, mix};
use squall_workload::{
    Body, Function, Machine, Request, Turn, Workload, field, is_integer, truncate_for_display,
};
use squall_world::Plan;

pub(super) static FILES: Workload = Workload {
    name: "files",
    help: "files stay intact when a node's disk is wiped or corrupted",
    functions: &[
        Function { name: "read", is_idempotent: true },
        Function { name: "write", is_idempotent: false },
        Function { name: "cas", is_idempotent: false },
        Function { name: "delete", is_idempotent: false },
        Function { name: "list", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 2,
    timeout_ms: None,
    machine: |plan| Box::new(Clients::new(plan)),
    check: super::check::check,
    figures: &["storage-percent"],
    options: &[],
    promise: "files are linearizable, survive the loss of a disk, and leave no garbage",
    rpcs: "write {\"key\":int,\"tag\":int,\"data\":str} -> write_ok; cas \
           {\"key\":int,\"from\":int,\"tag\":int,\"data\":str} -> cas_ok: write only if the file \
           has the tag from, or is absent if that is null, else error 22; delete {\"key\":int} -> \
           delete_ok; read {\"key\":int} -> read_ok {\"data\":str}: null if the file is absent, or \
           error 14 if it is lost; list {\"key\":int} -> list_ok {\"tag\":int}: null if the file \
           is absent; damage {\"how\":str} -> damage_ok: wipe this node's stored data, or flip a \
           bit in each piece. It must be repaired in 10 seconds; usage -> usage_ok \
           {\"bytes\":int}: the size of this node's stored data",
};

/// A key is used for about twice this many slots.
const SLOTS_PER_KEY: u64 = 15;
const DATA_BYTES_MAX: u64 = 400;
/// The time between two damages. Without faults, each hits the next node.
const DAMAGE_INTERVAL_NS: u64 = 12_000_000_000;
/// With faults, nothing can be repaired in a given time, so the first node is damaged repeatedly.
const REPEAT_INTERVAL_NS: u64 = 1_000_000_000;

/// Returns the content of the file with this number.
pub(super) fn file_contents(tag: u64) -> String {
    let letter = |at: u64| char::from(b'a' + (mix(tag << 16 | at) % 26) as u8);
    format!("{tag}:{}", (1..mix(tag) % DATA_BYTES_MAX).map(letter).collect::<String>())
}

pub(super) fn key_request(f: &'static str, key: u64) -> Request {
    Request { f, value: format!("[{key},null]"), fields: format!("\"key\":{key}") }
}

pub(super) fn damage_request(how: &str) -> Request {
    Request::from_map("damage", &json!({ "how": how }))
}

#[derive(Clone)]
struct Clients {
    nodes: usize,
    workers: u64,
    slot_ns: u64,
    has_faults: bool,
    damage_count: u64,
    /// The slot of the last damage.
    damaged_at: u64,
    /// The last tag that was sent for each key.
    tags: Vec<Option<u64>>,
    /// The number of final requests that each worker has made.
    final_request_counts: SortedMap<usize, u64>,
}

impl Clients {
    fn new(plan: &Plan) -> Self {
        let nodes = plan.nodes.len();
        Self {
            nodes,
            workers: plan.knobs.clients.concurrency.unwrap_or(2 * nodes as u64),
            slot_ns: plan.ops.gap_max_ns / 2,
            has_faults: !plan.events.is_empty(),
            damage_count: 0,
            damaged_at: 0,
            tags: Vec::new(),
            final_request_counts: SortedMap::new(),
        }
    }

    fn next_damage_request(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let (interval_ns, victim) = match self.has_faults {
            true => (REPEAT_INTERVAL_NS, 0),
            false => (DAMAGE_INTERVAL_NS, self.damage_count % self.nodes as u64),
        };
        // The slots' gaps are random, so a few of them may take much less than their mean.
        let slots = at.slot - self.damaged_at;
        let is_due = slots.saturating_mul(self.slot_ns) >= interval_ns && slots >= 20;
        (is_due && self.nodes > 1 && (at.worker % self.nodes) as u64 == victim).then(|| {
            (self.damage_count, self.damaged_at) = (self.damage_count + 1, at.slot);
            damage_request(if random.below(2) == 0 { "wipe" } else { "flip" })
        })
    }

    /// Returns a worker's next final request: reads of its share of the keys, then `usage`.
    fn final_request(&mut self, worker: usize) -> Option<Request> {
        let count = self.final_request_counts.entry(worker).or_default();
        let (key, keys) = (worker as u64 + *count * self.workers, self.tags.len() as u64);
        let is_first_beyond = *count == 0 || key - self.workers < keys;
        *count += 1;
        match key < keys {
            true => Some(key_request("read", key)),
            false => {
                (is_first_beyond && worker < self.nodes).then(|| Request::without_fields("usage"))
            }
        }
    }
}

impl Machine for Clients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        } else if let Some(damage) = self.next_damage_request(at, random) {
            return Some(damage);
        }
        let (key, tag) = (at.slot / SLOTS_PER_KEY + random.below(2), at.slot + 1);
        let place = usize::try_from(key).ok()?;
        self.tags.resize(self.tags.len().max(place + 1), None);
        let file = format!("\"key\":{key},\"tag\":{tag},\"data\":\"{}\"", file_contents(tag));
        let from = json!(self.tags[place]);
        let (f, value, fields) = match random.below(16) {
            0..=3 => return Some(key_request("read", key)),
            4 => return Some(key_request("read", random.below(key + 1))),
            5..=6 => return Some(key_request("list", key)),
            7 => {
                self.tags[place] = None;
                return Some(key_request("delete", key));
            }
            8..=11 => ("write", format!("[{key},{tag}]"), file),
            _ => ("cas", format!("[{key},[{from},{tag}]]"), format!("{file},\"from\":{from}")),
        };
        // A compare-and-set is sometimes raced by another one from the same tag.
        if f == "write" || random.below(2) == 0 {
            self.tags[place] = Some(tag);
        }
        Some(Request { f, value, fields })
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.final_request(at.worker)
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.final_request(at.worker).map(|request| (Duration::ZERO, request))
    }

    fn has_progressed(&self, _at: Turn) -> bool {
        true
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let name = match request.f {
            "read" => "data",
            "list" => "tag",
            "usage" => "bytes",
            _ => return reply.deny_unknown_keys(&[]).map(|()| request.value.clone()),
        };
        let text = field(reply, name)?.get();
        reply.deny_unknown_keys(&[name])?;
        let value = match (request.f, reply.text(name)) {
            ("read", Some(found)) => {
                let tag = found.split(':').next().and_then(|tag| tag.parse().ok());
                json!(tag.filter(|tag| file_contents(*tag) == found).unwrap_or(0))
            }
            ("usage", _) if is_integer(text) => return Ok(text.to_owned()),
            ("list", _) if is_integer(text) => text.parse().unwrap_or_default(),
            ("read" | "list", _) if text == "null" => Value::Null,
            _ => {
                return Err(format!("{name:?} has the wrong type: {}", truncate_for_display(text)));
            }
        };
        Ok(request.value.replace("null", &value.to_string()))
    }

    fn is_idempotent(&self, f: &str) -> bool {
        f == "usage"
    }

    fn may_repeat(&self, f: &str) -> bool {
        ["read", "list", "usage"].contains(&f)
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        f == "cas" && error == "precondition-failed"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
