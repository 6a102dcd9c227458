//! One program outside any World, whose caller plays all of its peers and clients.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::{EventNo, Instant, Lineage, Moment, Random};

use super::checkpoints::{self, Checkpoints};
use super::platform::{Guard, LineChannel, ProcessPool};
use super::program_clock::wall_offset_field;
use super::protocol::{TIMER_SERVICE, TURN_MESSAGE};
use super::step_watcher::Step;
use super::{ProcessSpec, TurnListener, now};
use crate::clock::VIRTUAL_EPOCH_NS;

/// Timeout for one turn, which may include the start of an interpreter on a busy machine.
const TURN_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of lines that are read ahead, and of messages in one turn.
pub(super) const LINES_MAX: usize = 100_000;

/// The number of turns of an incarnation that a crash can interrupt. Later ones make no
/// checkpoints, because each is a copy of all files.
const WATCHED_TURNS_MAX: u64 = 256;

/// The types of the messages in which a program sends its assertions to the `timer` service.
const ASSERTION_TYPES: [&str; 3] = ["always", "sometimes", "agree"];

type Listener = Option<Box<dyn TurnListener>>;

/// One incarnation of a program. Dropping it kills the program and its descendants.
#[derive(Debug)]
pub struct StandaloneProcess {
    channel: LineChannel,
    /// The messages of past turns that the caller has not taken yet.
    unread: VecDeque<Value>,
    time: TimeSource,
    /// Present if the program marks its checkpoints.
    watch: Option<TurnWatch>,
    /// Whether the caller has enabled the program's assertions, and so receives them as messages.
    forwards_assertions: bool,
}

/// The file operations of a program's latest turn.
#[derive(Debug)]
struct TurnWatch {
    data: PathBuf,
    checkpoints: Checkpoints,
    /// The turn's time and its number of messages, unless it made no checkpoint.
    latest: Option<(Step, Duration, usize)>,
}

/// The reason why a program can no longer be used.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StandaloneError {
    /// It could not be started, has exited, hangs or has printed something other than a message.
    Failed(String),
    /// It cannot run in virtual time.
    NeedsRealTime,
}

/// A message whose body keeps its text.
#[derive(Deserialize)]
struct RawMessage<'a> {
    #[serde(default)]
    src: Value,
    #[serde(default)]
    dest: Value,
    #[serde(borrow)]
    body: &'a RawValue,
}

#[derive(Debug)]
enum TimeSource {
    /// The real time at which the incarnation began, and the caller's time then.
    Real(std::time::Instant, Duration),
    Virtual(Box<VirtualTime>),
}

/// The state of the turn protocol and of the `timer` service.
#[derive(Debug)]
struct VirtualTime {
    now: Duration,
    /// The sum of the wall clock's steps.
    wall_offset_ms: i64,
    has_shim: bool,
    lines_sent: u64,
    /// The due time of each sleep, by `msg_id`. A shim has at most one.
    sleeps: SortedMap<u64, Duration>,
    random: Random,
}

impl StandaloneProcess {
    /// Starts a program at the time `begun`, and appends its stderr to `log`. If `incarnation` is
    /// 0, empties its data directory first.
    ///
    /// # Errors
    /// If the program cannot be started.
    pub fn start(
        spec: &ProcessSpec,
        (incarnation, begun): (u32, Duration),
        is_virtual: bool,
        (log, guard): (File, Option<Guard>),
    ) -> Result<Self, StandaloneError> {
        let open = |variables: &[(&str, String)]| LineChannel::open(spec, variables, log, guard);
        Self::start_with(spec, incarnation, begun, is_virtual, open)
    }

    /// Like [`Self::start`] in virtual time, but takes the process from a pool. Its errors do not
    /// explain the program's failure, so the caller should then start over with [`Self::start`].
    ///
    /// # Errors
    /// If the program cannot be started.
    pub fn start_in_pool(
        pool: &ProcessPool,
        spec: &ProcessSpec,
        incarnation: u32,
        begun: Duration,
        log: File,
    ) -> Result<Self, StandaloneError> {
        let open =
            |variables: &[(&str, String)]| LineChannel::open_in_pool(spec, variables, log, pool);
        Self::start_with(spec, incarnation, begun, true, open)
    }

    fn start_with(
        spec: &ProcessSpec,
        incarnation: u32,
        begun: Duration,
        is_virtual: bool,
        open: impl FnOnce(&[(&str, String)]) -> Result<LineChannel, StandaloneError>,
    ) -> Result<Self, StandaloneError> {
        let failed = |error: io::Error| StandaloneError::Failed(format!("cannot start: {error}"));
        if incarnation == 0 {
            spec.clear_data_dir().map_err(failed)?;
        }
        let ns = u64::try_from(begun.as_nanos()).unwrap_or(0);
        let (event, lineage) = (EventNo(0), Lineage(0));
        let moment = Moment { now: Instant(ns), wall: VIRTUAL_EPOCH_NS + ns, event, lineage };
        let variables = is_virtual.then(|| spec.turn_protocol_env(incarnation, moment));
        let channel = open(&variables.unwrap_or_default())?;

        let time = match is_virtual {
            true => TimeSource::Virtual(Box::new(VirtualTime {
                now: begun,
                wall_offset_ms: 0,
                has_shim: spec.has_shim(),
                lines_sent: 0,
                sleeps: SortedMap::new(),
                random: Random::new(spec.seed ^ u64::from(incarnation)),
            })),
            false => TimeSource::Real(now(), begun),
        };
        let has_marks = spec.env.iter().any(|(name, _)| name == checkpoints::MARKS_VARIABLE);
        let watch = has_marks.then(|| TurnWatch {
            data: spec.data.clone(),
            checkpoints: Checkpoints::default(),
            latest: None,
        });
        let forwards_assertions = spec.env.iter().any(|(name, _)| name == "SQUALL_ASSERTIONS");
        Ok(Self { channel, unread: VecDeque::new(), time, watch, forwards_assertions })
    }

    /// Kills the program right after the last message that the caller has received, if the latest
    /// turn sent it and no time has passed. That undoes any file operations which followed the
    /// message, and any syncs too if it `loses_power`.
    ///
    /// Returns the number of checkpoints after the restored one, if the files were reverted.
    #[must_use]
    pub fn crash_after_last_message(self, loses_power: bool) -> Option<usize> {
        let now = self.now();
        drop(self.channel);

        let TurnWatch { data, latest, .. } = self.watch?;
        let (step, _, sent) = latest.filter(|(_, time, _)| *time == now)?;
        let received = sent.checked_sub(self.unread.len()).filter(|count| *count > 0)?;
        let checkpoint = step.after_messages(received, loses_power)?;
        step.restore(&data, checkpoint).then(|| step.later_checkpoints(checkpoint))?
    }

    /// Returns the caller's time.
    #[must_use]
    pub fn now(&self) -> Duration {
        match &self.time {
            TimeSource::Real(started, begun) => *begun + now().duration_since(*started),
            TimeSource::Virtual(time) => time.now,
        }
    }

    /// Steps this incarnation's wall clock, but not its monotonic clock or its timers. Has no
    /// effect in real time.
    pub fn step_wall_clock(&mut self, step_ms: i64) {
        if let TimeSource::Virtual(time) = &mut self.time {
            time.wall_offset_ms = time.wall_offset_ms.saturating_add(step_ms);
        }
    }

    /// Advances virtual time while the program does not run. Its overdue timers fire in the next
    /// [`Self::receive`], so the cost does not depend on the duration. Has no effect in real time.
    pub fn pause(&mut self, duration: Duration) {
        if let TimeSource::Virtual(time) = &mut self.time {
            time.now = time.now.saturating_add(duration);
        }
    }

    /// Returns how the program has exited, if it has.
    pub fn exit_status(&mut self) -> Option<String> {
        self.channel.exit_status()
    }

    /// Sends a message. In virtual time, also waits until the program has handled it.
    ///
    /// # Errors
    /// If the program fails meanwhile.
    pub fn send(&mut self, message: &Value) -> Result<(), StandaloneError> {
        self.send_text(message.to_string())
    }

    /// Sends a message that is already encoded as a JSON object, so its fields keep their order.
    ///
    /// # Errors
    /// If the program fails meanwhile.
    pub(crate) fn send_text(&mut self, message: String) -> Result<(), StandaloneError> {
        self.send_observed(message, &mut None)
    }

    /// Like `send_text`, and shows each turn in virtual time to a listener.
    ///
    /// # Errors
    /// If the program fails meanwhile.
    pub fn send_observed(
        &mut self,
        message: String,
        listener: &mut Listener,
    ) -> Result<(), StandaloneError> {
        let mut queue = VecDeque::from([message]);
        while let Some(message) = queue.pop_front() {
            queue.extend(self.deliver(message, false, listener)?.iter().map(Value::to_string));
        }
        Ok(())
    }

    /// Returns the program's next message, or `None` if there is none before `deadline`.
    ///
    /// # Errors
    /// If the program fails meanwhile.
    pub fn receive(&mut self, deadline: Duration) -> Result<Option<Value>, StandaloneError> {
        self.receive_observed(deadline, &mut None)
    }

    /// Like [`Self::receive`], and shows each turn in virtual time to a listener.
    ///
    /// # Errors
    /// If the program fails meanwhile.
    pub fn receive_observed(
        &mut self,
        deadline: Duration,
        listener: &mut Listener,
    ) -> Result<Option<Value>, StandaloneError> {
        while self.unread.is_empty() {
            let TimeSource::Virtual(time) = &mut self.time else {
                return self.read_message(deadline.saturating_sub(self.now()));
            };
            let next = time.sleeps.iter().map(|(id, due)| (*due, *id)).min();
            let Some((due, id)) = next.filter(|(due, _)| *due <= deadline) else {
                time.now = time.now.max(deadline);
                return Ok(None);
            };
            time.sleeps.remove(&id);
            time.now = time.now.max(due);
            let body =
                json!({ "type": "sleep_ok", "in_reply_to": id, "now": time.now.as_millis() });
            let wake_up = json!({ "src": TIMER_SERVICE, "dest": "", "body": body });
            for response in self.deliver(wake_up.to_string(), true, listener)? {
                self.send_observed(response.to_string(), listener)?;
            }
        }
        Ok(self.unread.pop_front())
    }

    /// Writes one line, and collects the turn. Returns the responses of the `timer` service.
    fn deliver(
        &mut self,
        mut line: String,
        is_wake_up: bool,
        listener: &mut Listener,
    ) -> Result<Vec<Value>, StandaloneError> {
        let TimeSource::Virtual(time) = &mut self.time else {
            // A program that has exited is noticed at the end of its output.
            self.channel.write_line(line + "\n");
            return Ok(Vec::new());
        };
        if let Some(listener) = listener
            && let Ok(RawMessage { src, body, .. }) = serde_json::from_str(&line)
        {
            let t = u64::try_from(time.now.as_micros()).unwrap_or(u64::MAX);
            listener.begin_turn(t, None, src.as_str().unwrap_or_default(), body.get().as_bytes());
        }

        line.pop();
        line.push_str(&format!(",\"now\":{}", time.now.as_millis()));
        if time.has_shim {
            let clock = (time.now.as_micros(), time.epoch_ns() / 1_000, u8::from(is_wake_up));
            line.push_str(&format!(",\"clock\":{}", json!(clock)));
        } else {
            line.push_str(&wall_offset_field(time.wall_offset_ms));
        }
        time.lines_sent += 1;

        // The first turn overlaps with the program's start, so its checkpoints would vary.
        if let Some(watch) = &mut self.watch {
            watch.latest = None;
            if (2..=WATCHED_TURNS_MAX).contains(&time.lines_sent) {
                watch.checkpoints.start(&watch.data);
            }
        }

        self.channel.write_line(line + "}\n");
        let mut sent_before_marks = Vec::new();
        let first = self.unread.len();
        let responses = self.collect_turn(listener, &mut sent_before_marks);

        let now = self.now();
        if let Some(watch) = &mut self.watch
            && let Some(copies) = watch.checkpoints.finish(&watch.data)
        {
            let step = Step::new(copies, sent_before_marks);
            watch.latest = Some((step, now, self.unread.len() - first));
        }
        responses
    }

    /// Reads the output of a turn. Returns the responses of the `timer` service.
    fn collect_turn(
        &mut self,
        listener: &mut Listener,
        sent_before_marks: &mut Vec<usize>,
    ) -> Result<Vec<Value>, StandaloneError> {
        let first = self.unread.len();
        let mut responses = Vec::new();
        let mut unfinished = Vec::new();
        while self.unread.len() < LINES_MAX {
            let hangs = || StandaloneError::Failed("it is stuck in a handler".to_owned());
            let mut output = self.channel.read_line(TURN_TIMEOUT)?.ok_or_else(hangs)?;

            // A mark may interrupt a line.
            if let Some((start, _)) = checkpoints::split_at_mark(output.trim_ascii_end()) {
                unfinished.extend_from_slice(start);
                sent_before_marks.push(self.unread.len() - first);
                continue;
            }
            output.splice(..0, unfinished.drain(..));

            if let Some(listener) = listener {
                if listener.has_given_up() {
                    return Err(hangs());
                } else if show_output(&output, &mut **listener) {
                    continue;
                }
            }

            let output = parse_message(&output)?;
            let TimeSource::Virtual(time) = &mut self.time else { break };
            let is_forwarded = self.forwards_assertions
                && ASSERTION_TYPES.iter().any(|kind| output["body"]["type"] == *kind);
            if output["dest"] != TIMER_SERVICE || is_forwarded {
                self.unread.push_back(output);
            } else if output["body"]["type"] != TURN_MESSAGE {
                responses.extend(time.handle_timer_request(&output));
            } else if time.is_turn_complete(&output["body"])? {
                return Ok(responses);
            }
        }
        Err(StandaloneError::Failed("it sends messages without end".to_owned()))
    }

    fn read_message(&mut self, timeout: Duration) -> Result<Option<Value>, StandaloneError> {
        self.channel.read_line(timeout)?.map(|line| parse_message(&line)).transpose()
    }
}

impl VirtualTime {
    /// Returns the difference between the wall clock and the monotonic clock.
    const fn epoch_ns(&self) -> u64 {
        VIRTUAL_EPOCH_NS.saturating_add_signed(self.wall_offset_ms.saturating_mul(1_000_000))
    }

    /// Returns whether a `turn` message covers all lines so far.
    fn is_turn_complete(&mut self, turn: &Value) -> Result<bool, StandaloneError> {
        if turn["own"].is_string() {
            return Err(StandaloneError::NeedsRealTime);
        }
        if self.has_shim {
            let earliest = self.now + Duration::from_millis(1);
            let wake = turn["wake"].as_u64().map(|us| Duration::from_micros(us).max(earliest));
            self.sleeps = wake.map(|due| (0, due)).into_iter().collect();
        }
        Ok(turn["read"].as_u64() >= Some(self.lines_sent))
    }

    /// Handles a request to the `timer` service, and returns the response if it is due now.
    fn handle_timer_request(&mut self, request: &Value) -> Option<Value> {
        let (body, ms) = (&request["body"], self.now.as_millis());
        let kind = body["type"].as_str()?;
        let mut response = match kind {
            "hello" => json!({ "v": 1, "clock": "virtual" }),
            "sleep" => {
                let due = self.now + Duration::from_millis(body["ms"].as_u64()?.max(1));
                self.sleeps.insert(body["msg_id"].as_u64()?, due);
                return None;
            }
            "cancel" => {
                json!({ "cancelled": self.sleeps.remove(&body["timer"].as_u64()?).is_some() })
            }
            "now" => json!({ "ms": ms, "wall_ms": ms + u128::from(self.epoch_ns() / 1_000_000) }),
            "seed" => json!({ "seed": self.random.clone().next_u64().to_string() }),
            "random" => {
                let count = body["bytes"].as_u64().unwrap_or(0).min(1_024);
                let hex: String =
                    (0..count).map(|_| format!("{:02x}", self.random.below(256))).collect();
                json!({ "value": self.random.below(1 << 53), "hex": hex })
            }
            _ => return None,
        };
        (response["type"], response["in_reply_to"]) =
            (format!("{kind}_ok").into(), body["msg_id"].clone());
        Some(json!({ "src": TIMER_SERVICE, "dest": request["src"], "body": response }))
    }
}

/// Returns whether a line was meant only for the listener.
fn show_output(line: &[u8], listener: &mut dyn TurnListener) -> bool {
    #[derive(Default, Deserialize)]
    struct Head {
        #[serde(rename = "type")]
        name: String,
    }

    let Ok(RawMessage { dest, body, .. }) = serde_json::from_slice(line) else { return false };
    let Head { name } = serde_json::from_str(body.get()).unwrap_or_default();
    let dest = dest.as_str().map_or_else(|| dest.to_string(), str::to_owned);
    listener.take_output(&dest, &name, body.get().as_bytes())
}

fn parse_message(line: &[u8]) -> Result<Value, StandaloneError> {
    let message = serde_json::from_slice::<Value>(line).ok().filter(|it| it["body"].is_object());
    let text = || squall_history::shorten(String::from_utf8_lossy(line).trim().to_owned(), 80);
    message.ok_or_else(|| StandaloneError::Failed(format!("it printed a non-message: {}", text())))
}
