//! Time provided by the harness through its `timer` service, which `SQUALL_TIMER=1` announces.
//!
//! The process waits only for messages. Every message carries the current time, and a reply from
//! the service acts as a wake-up.

use std::borrow::Cow;
use std::fmt;
use std::io;

use serde::Deserialize;
use serde_json::value::RawValue;
use squall_node::Instant;
use squall_wire::write_node_line;

use crate::ProcessIo;

const HELLO: &[u8] = br#"{"type":"hello","v":1,"msg_id":0}"#;

/// An [`ProcessIo`] that takes its time from the harness.
pub struct HarnessClock<O> {
    inner: O,
    /// This node's name, taken from the first message that it receives.
    me: Option<String>,
    /// Buffered input: complete lines, followed by the start of the next one.
    bytes: Vec<u8>,
    /// The first and the latest time received from the harness, in ms.
    received_ms: Option<(u64, u64)>,
    /// The time of the pending wake-up, and the id of the request for it.
    wake: Option<(Instant, u64)>,
    requests: u64,
    /// The number of lines read, if the harness needs to be notified at the end of each turn.
    turns: Option<u64>,
}

/// The fields of an input line that are relevant to timekeeping.
#[derive(Deserialize)]
struct InputLine<'l> {
    #[serde(borrow)]
    src: Cow<'l, str>,
    #[serde(borrow)]
    dest: Cow<'l, str>,
    now: Option<u64>,
    #[serde(borrow)]
    body: &'l RawValue,
}

#[derive(Deserialize)]
struct TimerResponse {
    in_reply_to: Option<u64>,
}

impl<O: ProcessIo> HarnessClock<O> {
    /// Wraps `inner`, replacing its monotonic clock with the harness's.
    #[must_use]
    pub fn new(inner: O) -> Self {
        let bytes = Vec::new();
        Self { inner, me: None, bytes, received_ms: None, wake: None, requests: 0, turns: None }
    }

    /// Enables reporting the end of each turn, which virtual time requires.
    #[must_use]
    pub fn with_turn_reports(mut self) -> Self {
        self.turns = Some(0);
        self
    }

    fn send_timer_request(&mut self, body: &[u8]) -> io::Result<()> {
        let mut line = Vec::new();
        write_node_line(&mut line, self.me.as_deref().unwrap_or_default(), "timer", body);
        self.inner.say(&line)
    }

    /// Requests a wake-up at `until`, unless one is already due by then.
    fn request_wakeup(&mut self, until: Instant) -> io::Result<()> {
        if self.wake.is_some_and(|(wake, _)| wake <= until) {
            return Ok(());
        }
        self.requests += 1;
        self.wake = Some((until, self.requests));
        let ms = until.since(self.now()).0.div_ceil(1_000_000);
        let id = self.requests;
        self.send_timer_request(
            format!("{{\"type\":\"sleep\",\"ms\":{ms},\"msg_id\":{id}}}").as_bytes(),
        )
    }

    /// Extracts the time from a line, and forwards the line unless it is from the `timer` service.
    fn receive_line(&mut self, line: &[u8], into: &mut Vec<u8>) -> io::Result<()> {
        let Ok(parsed) = serde_json::from_slice::<InputLine<'_>>(line) else {
            // The parser downstream will report the error.
            into.extend_from_slice(line);
            return Ok(());
        };
        if let Some(now) = parsed.now {
            self.received_ms = Some((self.received_ms.map_or(now, |(first, _)| first), now));
        }
        if self.me.is_none() {
            self.me = Some(parsed.dest.clone().into_owned());
            self.send_timer_request(HELLO)?;
        }
        if parsed.src != "timer" {
            write_node_line(into, &parsed.src, &parsed.dest, parsed.body.get().as_bytes());
        } else if let Ok(answer) = serde_json::from_str::<TimerResponse>(parsed.body.get()) {
            // A reply to a superseded request does not clear the pending wake-up.
            self.wake = self.wake.filter(|(_, id)| answer.in_reply_to != Some(*id));
        }
        Ok(())
    }
}

impl<O: ProcessIo> ProcessIo for HarnessClock<O> {
    fn now(&self) -> Instant {
        let (first, last) = self.received_ms.unwrap_or_default();
        Instant((last - first).saturating_mul(1_000_000))
    }

    fn wall(&self) -> u64 {
        self.inner.wall()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        if let Some(until) = until {
            self.request_wakeup(until)?;
        }
        if let Some(read) = self.turns {
            self.send_timer_request(format!("{{\"type\":\"turn\",\"read\":{read}}}").as_bytes())?;
        }
        let seen = self.bytes.len();
        let is_open = self.inner.wait(None, &mut self.bytes)?;
        let end = self.bytes[seen..].iter().rposition(|&byte| byte == b'\n');
        let whole = if is_open { end.map_or(0, |end| seen + end + 1) } else { self.bytes.len() };
        let rest = self.bytes.split_off(whole);
        let lines = std::mem::replace(&mut self.bytes, rest);
        for line in lines.split_inclusive(|&byte| byte == b'\n') {
            self.turns = self.turns.map(|read| read + 1);
            self.receive_line(line, into)?;
        }
        Ok(is_open)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        self.inner.say(lines)
    }

    fn remark(&mut self, line: &str) {
        self.inner.remark(line);
    }
}

impl<O> fmt::Debug for HarnessClock<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ToldTime").field("told_ms", &self.received_ms).finish_non_exhaustive()
    }
}
