//! `chat`: clients post messages to rooms, and fetch the messages after the last one they have.
//!
//! A client that gets no response resends its message with the same id. In the final phase, every
//! client reads all rooms from beginning to end.

use serde_json::{Value, json};
use squall_check::checkers::CheckSettings;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Duration, Random};
use squall_world::Plan;

use squall_workload::Body;
use squall_workload::{
    Function, Machine, ProbeRequests, Request, Turn, Workload, field, truncate_for_display,
};

/// The `chat` workload.
pub(crate) static CHAT: Workload = Workload {
    name: "chat",
    help: "all clients see the same messages in the same order",
    functions: &[
        Function { name: "say", is_idempotent: false },
        Function { name: "history", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan: &Plan| {
        Box::new(ChatClients { has_servers: plan.has_servers(), ..ChatClients::default() })
    },
    check: |seen| seen.run_checker("chat", &CheckSettings::standard()),
    figures: &["say-count", "room-count", "read-count"],
    options: &[],
    promise: "all clients see the same messages in the same order, with no gaps or repeats",
    rpcs: "say {\"room\":str,\"user\":str,\"text\":any,\"id\":str} -> say_ok {\"sequence\":int}: a \
         room's messages are numbered from 1; history {\"room\":str,\"since\":int,\"limit\":int} \
         -> history_ok {\"messages\":[[int, str, any]]}: the messages after \"since\", each with \
         its number, user and text",
};

/// Simulated runs use the first two. Real servers get all, so that each shard is likely to have
/// one.
const ROOMS: [&str; 8] =
    ["lobby", "garden", "kitchen", "library", "attic", "cellar", "studio", "terrace"];
/// Maximum number of messages per response.
const MESSAGES_MAX: u64 = 10;
/// One in this many messages may be resent even though it was acknowledged.
const RESEND_ONE_IN: u64 = 8;
/// In the final phase, the number of retries after a read finds nothing new, and the pause before
/// each.
const FINAL_RETRIES_MAX: u32 = 2;
const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, Default)]
struct ChatClients {
    /// With real servers, an acknowledged message is resent only once. In the simulator, it is
    /// resent until the run ends, which also tests how long a node remembers it.
    has_servers: bool,
    /// The acknowledged posts that have been resent.
    resent: SortedSet<String>,
    texts_count: u64,
    /// By worker: the number of messages it has posted, and the message that it will resend.
    post_counts: SortedMap<usize, u64>,
    to_resend: SortedMap<usize, Request>,
    /// By process: its worker and its pending request.
    pending: SortedMap<i64, (usize, Request)>,
    /// By worker and room: the sequence number of the last message read.
    cursors: SortedMap<(usize, usize), u64>,
    /// By worker, in the final phase: the room it is reading, its number of empty reads, and
    /// whether the last response had new messages.
    final_reads: SortedMap<usize, FinalRead>,
}

#[derive(Clone, Copy, Debug, Default)]
struct FinalRead {
    room: usize,
    empty_reads: u32,
    has_progressed: bool,
}

/// Builds a request that posts a message.
pub(crate) fn post_request(room: &str, user: &str, text: &Value, id: &str) -> Request {
    Request::from_map("say", &json!({ "room": room, "user": user, "text": text, "id": id }))
}

/// Builds a request for the messages after `since`.
pub(crate) fn history_request(room: &str, since: u64) -> Request {
    Request::from_map("history", &json!({ "room": room, "since": since, "limit": MESSAGES_MAX }))
}

impl ChatClients {
    fn track_request(&mut self, at: Turn, request: Request) -> Request {
        self.pending.insert(at.process, (at.worker, request.clone()));
        request
    }

    /// Queues the worker's last post for resending if it was not acknowledged.
    fn requeue_unacknowledged_post(&mut self, at: Turn) {
        let is_mine = |(_, (worker, _)): &(&i64, &(usize, Request))| *worker == at.worker;
        let unfinished = self.pending.iter().find(is_mine).map(|(process, _)| *process);
        if let Some((_, request)) = unfinished.and_then(|process| self.pending.remove(&process))
            && request.f == "say"
        {
            self.to_resend.insert(at.worker, request);
        }
    }

    fn read_request(&mut self, at: Turn, room: usize) -> Request {
        let since = self.cursors.get(&(at.worker, room)).copied().unwrap_or(0);
        self.track_request(at, history_request(ROOMS[room], since))
    }
}

impl Machine for ChatClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        self.requeue_unacknowledged_post(at);
        if let Some(request) = self.to_resend.remove(&at.worker) {
            return Some(self.track_request(at, request));
        }
        let mut room = usize::from(random.below(4) == 0);
        if self.has_servers && random.below(3) == 0 {
            room = 2 + usize::try_from(at.slot).unwrap_or(0) % (ROOMS.len() - 2);
        }
        if random.below(2) == 0 {
            return Some(self.read_request(at, room));
        }
        self.texts_count += 1;
        let count = self.post_counts.entry(at.worker).or_default();
        *count += 1;
        // Different users deliberately use the same ids.
        let (user, id) = (format!("user-{}", at.worker), format!("m{count}"));
        let request = post_request(ROOMS[room], &user, &json!(self.texts_count), &id);
        Some(self.track_request(at, request))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.requeue_unacknowledged_post(at);
        ROOMS.iter().enumerate().for_each(|(room, _)| {
            self.cursors.insert((at.worker, room), 0);
        });
        Some(self.read_request(at, 0))
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.requeue_unacknowledged_post(at);
        let rooms = if self.has_servers { ROOMS.len() } else { 2 };
        let end = self.final_reads.entry(at.worker).or_default();
        let mut pause = Duration::ZERO;
        if !std::mem::take(&mut end.has_progressed) {
            end.empty_reads += 1;
            pause = RETRY_DELAY;
            // Late messages have had time to arrive while the first two rooms were read.
            if end.empty_reads > FINAL_RETRIES_MAX || end.room >= 2 {
                *end = FinalRead { room: end.room + 1, ..FinalRead::default() };
                pause = Duration::ZERO;
            }
        }
        let room = end.room;
        (room < rooms).then(|| (pause, self.read_request(at, room)))
    }

    fn has_progressed(&self, at: Turn) -> bool {
        self.final_reads.get(&at.worker).is_some_and(|end| end.has_progressed)
    }

    fn probes(&self) -> Option<ProbeRequests> {
        let post = |id: u64| {
            let room = ROOMS[usize::try_from(id).unwrap_or(0) % ROOMS.len()];
            post_request(room, "user-0", &json!(id), &format!("m{id}"))
        };
        Some(ProbeRequests::new(
            [history_request(ROOMS[0], 0)],
            |reply| !reply["messages"][0].is_null(),
            post,
        ))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let name = if request.f == "say" { "sequence" } else { "messages" };
        let text = field(reply, name)?.get();
        reply.deny_unknown_keys(&[name])?;
        let mut text = text.to_owned();
        if request.f == "say" {
            if !text.parse::<i64>().is_ok_and(|sequence| sequence > 0) {
                let text = truncate_for_display(&text);
                return Err(format!("\"sequence\" must be an integer, 1 or greater, got {text}"));
            }
        } else {
            let list: Value = serde_json::from_str(&text).unwrap_or_default();
            let is_message = |it: &Value| {
                it.as_array().is_some_and(|it| it.len() == 3 && it[0].is_u64() && it[1].is_string())
            };
            match &list {
                // Go encodes a nil slice as null.
                Value::Null if text == "null" => "[]".clone_into(&mut text),
                Value::Array(list) if list.iter().all(is_message) => {}
                _ => {
                    return Err(format!(
                        "\"messages\" must be a list of [number, user, text], got {}",
                        truncate_for_display(&text)
                    ));
                }
            }
        }
        Ok(format!("{},\"{name}\":{text}}}", request.value.trim_end_matches('}')))
    }

    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let (worker, original) = self.pending.remove(&process)?;
        if request.f == "say" {
            let sequence: u64 = reply.field("sequence")?.get().parse().ok()?;
            // Occasionally resend an acknowledged message, to test deduplication.
            if sequence.is_multiple_of(RESEND_ONE_IN)
                && self.post_counts.get(&worker)? % 2 == 0
                && (!self.has_servers || self.resent.insert(original.value.clone()))
            {
                self.to_resend.insert(worker, original);
            }
            return None;
        }
        let value: Value = serde_json::from_str(&request.value).ok()?;
        let room = ROOMS.iter().position(|room| value["room"] == *room)?;
        let messages: Value = serde_json::from_str(reply.field("messages")?.get()).ok()?;
        let last = messages.as_array().and_then(|all| all.last()?[0].as_u64());
        let cursor = self.cursors.entry((worker, room)).or_default();
        let has_progressed = last.is_some_and(|last| last > *cursor);
        *cursor = last.unwrap_or(0).max(*cursor);
        self.final_reads.entry(worker).or_default().has_progressed = has_progressed;
        None
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
