//! `kafka`: producers append messages to per-key logs, and consumers poll them from their current
//! offsets.
//!
//! A client tracks its position in each of its keys. It starts with no keys, and an
//! `assign` gives it some, starting at their committed offsets. A poll completes only after
//! its offsets are committed. In the final phase, every worker restarts as a new client, is
//! assigned all keys from offset 0, and polls until it has seen every acknowledged message.

use serde_json::{Value, json};
use squall_check::checkers::CheckSettings;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Duration, Random};
use squall_world::Plan;

use crate::txn_list_append::client::ActiveKeys;
use squall_workload::Body;
use squall_workload::slot_random;
use squall_workload::{
    CRASH, Function, Machine, Request, Turn, Workload, field, truncate_for_display,
};

/// The `kafka` workload.
pub(crate) static KAFKA: Workload = Workload {
    name: "kafka",
    help: "every message sent to a log is polled once and in order",
    functions: &[
        Function { name: "send", is_idempotent: false },
        Function { name: "poll", is_idempotent: false },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(KafkaClients::new(plan)),
    check: |seen| seen.run_checker("kafka", &CheckSettings::standard()),
    figures: &[],
    options: &["key_count", "max_writes_per_key"],
    promise: "every message sent to a log is polled once and in order",
    rpcs: "send {\"key\":str,\"msg\":any} -> send_ok {\"offset\":int}; poll \
           {\"offsets\":{str:int}} -> poll_ok {\"msgs\":{str:[[int,any]]}}; commit_offsets \
           {\"offsets\":{str:int}} -> commit_offsets_ok; list_committed_offsets {\"keys\":[str]} \
           -> list_committed_offsets_ok {\"offsets\":{str:int}}",
};

/// One in this many operations is an `assign`.
const ASSIGN_EVERY: u64 = 64;
/// With that knob, the frequency of `assign`, and the number of draws for its keys.
const EAGER_ASSIGN_EVERY: u64 = 6;
const EAGER_KEY_DRAWS: usize = 4;
/// Mean time between crashes of a worker.
const CRASH_EVERY_NS: u64 = 30_000_000_000;
/// In the final phase, the pause after an empty poll and the maximum number of empty polls.
const POLL_DELAY: Duration = Duration::from_millis(200);
const FINAL_POLLS_MAX: u32 = 50;
const ASSIGN: &str = "list_committed_offsets";

/// Offsets by key.
type Offsets = SortedMap<String, u64>;

#[derive(Clone)]
struct KafkaClients {
    seed: u64,
    next_slot: u64,
    keys: ActiveKeys,
    /// Whether the plan has the knob `several_keys`.
    is_eager: bool,
    /// The number of workers that read everything in the final phase.
    final_workers: usize,
    /// The probability that a slot is a crash, as a numerator over [`CRASH_EVERY_NS`].
    crash_weight: u64,
    /// The offsets that each client polls next.
    positions: SortedMap<i64, Offsets>,
    /// The offsets that each client advances past once its commit succeeds. If the commit fails,
    /// the poll fails too, and the client polls the same offsets again.
    pending_positions: SortedMap<i64, Offsets>,
    /// The offsets that each client tried to commit in its current operation, or received as
    /// committed.
    committed: SortedMap<i64, Offsets>,
    /// The highest offset that was acknowledged for each key.
    highest_offsets: Offsets,
    /// Number of messages sent. This bounds the number of polls with new messages, unless a node
    /// invents messages.
    sent: u32,
    /// By worker: the number of empty requests and of all requests in the final phase.
    final_request_counts: SortedMap<usize, (u32, u32)>,
    /// Clients whose last poll returned new messages.
    clients_with_new_messages: SortedSet<i64>,
}

impl KafkaClients {
    fn new(plan: &Plan) -> Self {
        let workers = plan.knobs.clients.concurrency.unwrap_or(plan.nodes.len() as u64);
        let is_eager = plan.knobs.workload.several_keys;
        Self {
            is_eager,
            final_workers: if is_eager { plan.nodes.len() } else { usize::MAX },
            seed: plan.seed,
            next_slot: plan.ops.from,
            keys: ActiveKeys::new(plan),
            crash_weight: (plan.ops.gap_max_ns / 2).saturating_mul(workers),
            positions: SortedMap::new(),
            pending_positions: SortedMap::new(),
            committed: SortedMap::new(),
            highest_offsets: SortedMap::new(),
            sent: 0,
            final_request_counts: SortedMap::new(),
            clients_with_new_messages: SortedSet::new(),
        }
    }

    fn poll_request(&self, process: i64) -> Request {
        let offsets = json!(self.positions.get(&process).cloned().unwrap_or_default());
        let fields = format!("\"offsets\":{offsets}");
        Request { f: "poll", value: json!([["poll"]]).to_string(), fields }
    }

    fn needs_assignment(&self, process: i64, random: &mut Random) -> bool {
        random.below(EAGER_ASSIGN_EVERY) == 0 || !self.positions.contains_key(&process)
    }

    /// Assigns all keys to a client from offset 0, ignoring committed offsets.
    fn assign_all_request(&mut self, process: i64) -> Request {
        let start = self.highest_offsets.keys().map(|key| (key.clone(), 0)).collect();
        self.positions.insert(process, start);
        assign_request(&self.highest_offsets.keys().collect::<Vec<_>>())
    }

    /// Returns whether a client has polled every acknowledged message.
    fn has_seen_all(&self, process: i64) -> bool {
        let position = self.positions.get(&process);
        let is_seen = |(key, end): (&String, &u64)| {
            position.and_then(|it| it.get(key)).is_some_and(|next| next > end)
        };
        self.highest_offsets.iter().all(is_seen)
    }
}

fn assign_request(keys: &[&String]) -> Request {
    let keys = json!(keys).to_string();
    Request { f: ASSIGN, fields: format!("\"keys\":{keys}"), value: keys }
}

fn crash_request() -> Request {
    Request::without_fields(CRASH)
}

impl Machine for KafkaClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        let mut request = None;
        while self.next_slot <= at.slot {
            let mut random = slot_random(self.seed, self.next_slot);
            self.next_slot += 1;
            let polls = random.below(2) == 0;
            let (key, message) = if polls {
                (self.keys.draw_read_key(&mut random), 0)
            } else {
                self.keys.draw_write(&mut random)
            };
            let key = key.to_string();
            request = Some(if random.below(CRASH_EVERY_NS) < self.crash_weight {
                crash_request()
            } else if random.below(ASSIGN_EVERY) == 0 {
                assign_request(&[&key])
            } else if self.is_eager && polls && self.needs_assignment(at.process, &mut random) {
                let draws = (0..EAGER_KEY_DRAWS).map(|_| self.keys.draw_read_key(&mut random));
                let keys: SortedSet<String> = draws.map(|key| key.to_string()).collect();
                assign_request(&Vec::from_iter(&keys))
            } else if polls {
                self.poll_request(at.process)
            } else {
                self.sent = self.sent.saturating_add(1);
                let value = json!([["send", key, message]]).to_string();
                let fields = format!("\"key\":{},\"msg\":{message}", json!(key));
                Request { f: "send", value, fields }
            });
        }
        request
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        (at.worker < self.final_workers).then(crash_request)
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        let is_fresh = self.clients_with_new_messages.remove(&at.process);
        let (in_vain, all) = self.final_request_counts.entry(at.worker).or_default();
        *in_vain += u32::from(!is_fresh);
        *all += 1;
        let is_over =
            *in_vain > FINAL_POLLS_MAX || *all > self.sent.saturating_add(2 * FINAL_POLLS_MAX);
        let (is_first, pause) = (*in_vain == 1, if is_fresh { Duration::ZERO } else { POLL_DELAY });
        if is_first {
            return Some((Duration::ZERO, self.assign_all_request(at.process)));
        }
        if is_over || self.has_seen_all(at.process) {
            return None;
        }
        // After a timeout the worker continues as a new client, which must start over.
        let is_new = !self.positions.contains_key(&at.process);
        Some((
            pause,
            if is_new {
                self.assign_all_request(at.process)
            } else {
                self.poll_request(at.process)
            },
        ))
    }

    fn has_progressed(&self, at: Turn) -> bool {
        self.clients_with_new_messages.contains(&at.process)
    }

    fn probes(&self) -> Option<squall_workload::ProbeRequests> {
        let send =
            |key: u64| Request::from_map("send", &json!({ "key": key.to_string(), "msg": 1 }));
        Some(squall_workload::ProbeRequests::new([], |_| false, send))
    }

    fn name_of(&self, f: &'static str) -> &'static str {
        if f == ASSIGN { "assign" } else { f }
    }

    fn is_idempotent(&self, f: &str) -> bool {
        f == ASSIGN
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        match request.f {
            "send" => {
                let offset = field(reply, "offset")?.get();
                reply.deny_unknown_keys(&["offset"])?;
                if offset.parse::<u64>().is_err() {
                    let got = truncate_for_display(offset);
                    return Err(format!("\"offset\" must be an integer from 0 on, got {got}"));
                }
                let sent: [(Value, Value, Value); 1] =
                    serde_json::from_str(&request.value).map_err(|error| error.to_string())?;
                let [(_, key, message)] = sent;
                Ok(format!("[[\"send\",{key},[{offset},{message}]]]"))
            }
            "poll" => {
                let messages = parse_messages(reply)?;
                reply.deny_unknown_keys(&["msgs"])?;
                Ok(json!([["poll", messages]]).to_string())
            }
            ASSIGN => {
                parse_offsets(reply)?;
                reply.deny_unknown_keys(&["offsets"])?;
                Ok(request.value.clone())
            }
            _ => reply.deny_unknown_keys(&[]).map(|()| request.value.clone()),
        }
    }

    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        match request.f {
            "send" => {
                let offset: u64 = reply.field("offset")?.get().parse().ok()?;
                let [(_, key, _)]: [(Value, String, Value); 1] =
                    serde_json::from_str(&request.value).ok()?;
                let end = self.highest_offsets.entry(key).or_default();
                *end = offset.max(*end);
                None
            }
            "poll" => {
                let polled = parse_messages(reply).ok()?.into_iter();
                let last = |messages: Vec<(u64, Value)>| messages.iter().map(|(at, _)| *at).max();
                let newest = polled.filter_map(|(key, messages)| Some((key, last(messages)?)));
                let newest: Offsets = newest.collect();
                let fields = format!("\"offsets\":{}", json!(newest));
                let value = String::new();
                self.pending_positions.insert(process, newest.clone());
                if newest.is_empty() {
                    return None;
                }
                self.committed.insert(process, newest);
                Some(Request { f: "commit_offsets", value, fields })
            }
            "commit_offsets" => {
                let position = self.positions.entry(process).or_default();
                for (key, last) in self.pending_positions.remove(&process).unwrap_or_default() {
                    let next = position.entry(key).or_default();
                    if last >= *next {
                        *next = last + 1;
                        self.clients_with_new_messages.insert(process);
                    }
                }
                None
            }
            ASSIGN => {
                let keys: Vec<String> = serde_json::from_str(&request.value).ok()?;
                let committed = parse_offsets(reply).ok()?;
                self.committed.insert(process, committed.clone());
                let before = self.positions.remove(&process).unwrap_or_default();
                let place = |key: &String| before.get(key).or_else(|| committed.get(key)).copied();
                let places = keys.into_iter().map(|key| (place(&key).unwrap_or(0), key));
                let places = places.map(|(place, key)| (key, place)).collect();
                self.positions.insert(process, places);
                None
            }
            _ => None,
        }
    }

    fn fields(&mut self, process: i64, node: &str) -> Option<String> {
        let committed = self.committed.remove(&process)?;
        Some(json!({ "committed": committed, "group": node }).to_string())
    }

    fn may_repeat(&self, f: &str) -> bool {
        f != "send"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

/// Parses the messages and offsets of a poll response, treating `null` as an empty list.
fn parse_messages(reply: &Body<'_>) -> Result<SortedMap<String, Vec<(u64, Value)>>, String> {
    let text = field(reply, "msgs")?.get();
    let found: SortedMap<String, Option<Vec<(u64, Value)>>> =
        serde_json::from_str(text).map_err(|_| {
            format!(
                "\"msgs\" must be {{key:[[offset,message]]}}, got {}",
                truncate_for_display(text)
            )
        })?;
    Ok(found.into_iter().map(|(key, list)| (key, list.unwrap_or_default())).collect())
}

fn parse_offsets(reply: &Body<'_>) -> Result<Offsets, String> {
    let text = field(reply, "offsets")?.get();
    let wrong =
        |_| format!("\"offsets\" must be {{key:offset}}, got {}", truncate_for_display(text));
    let offsets: SortedMap<String, i128> = serde_json::from_str(text).map_err(wrong)?;
    // A negative offset means that nothing is committed.
    Ok(offsets.into_iter().filter_map(|(key, at)| Some((key, at.try_into().ok()?))).collect())
}
