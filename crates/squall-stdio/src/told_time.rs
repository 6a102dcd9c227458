//! Time as the harness tells it: by its service `timer`, which `SQUALL_TIMER=1` announces.
//!
//! The process waits for messages only. One of them says that it is time, and each says which.

use std::borrow::Cow;
use std::fmt;
use std::io;

use serde::Deserialize;
use serde_json::value::RawValue;
use squall_node::Instant;
use squall_wire::write_node_line;

use crate::Outside;

const HELLO: &[u8] = br#"{"type":"hello","v":1,"msg_id":0}"#;

/// An outside in which time is what the harness tells.
pub struct ToldTime<O> {
    outside: O,
    /// Who we are, once somebody has said so.
    me: Option<String>,
    /// Whole lines, and the beginning of the next one.
    bytes: Vec<u8>,
    /// What was told first, and last, in ms.
    told_ms: Option<(u64, u64)>,
    /// By then the service says something, in answer to this request.
    wake: Option<(Instant, u64)>,
    requests: u64,
    /// Where the harness wants to know when a turn is over: how many lines were read.
    turns: Option<u64>,
}

/// A line, as far as it matters here.
#[derive(Deserialize)]
struct Heard<'l> {
    #[serde(borrow)]
    src: Cow<'l, str>,
    #[serde(borrow)]
    dest: Cow<'l, str>,
    now: Option<u64>,
    #[serde(borrow)]
    body: &'l RawValue,
}

#[derive(Deserialize)]
struct Answer {
    in_reply_to: Option<u64>,
}

impl<O: Outside> ToldTime<O> {
    /// Another time in this outside.
    #[must_use]
    pub fn new(outside: O) -> Self {
        let bytes = Vec::new();
        Self { outside, me: None, bytes, told_ms: None, wake: None, requests: 0, turns: None }
    }

    /// Says when each turn is over, so that time can be virtual.
    #[must_use]
    pub fn saying_turns(mut self) -> Self {
        self.turns = Some(0);
        self
    }

    fn ask(&mut self, body: &[u8]) -> io::Result<()> {
        let mut line = Vec::new();
        write_node_line(&mut line, self.me.as_deref().unwrap_or_default(), "timer", body);
        self.outside.say(&line)
    }

    /// Asks to be woken, unless that will happen anyway.
    fn sleep(&mut self, until: Instant) -> io::Result<()> {
        if self.wake.is_some_and(|(wake, _)| wake <= until) {
            return Ok(());
        }
        self.requests += 1;
        self.wake = Some((until, self.requests));
        let ms = until.since(self.now()).0.div_ceil(1_000_000);
        let id = self.requests;
        self.ask(format!("{{\"type\":\"sleep\",\"ms\":{ms},\"msg_id\":{id}}}").as_bytes())
    }

    /// Takes what is about time from a line, and hands on the rest of it.
    fn hear(&mut self, line: &[u8], into: &mut Vec<u8>) -> io::Result<()> {
        let Ok(heard) = serde_json::from_slice::<Heard<'_>>(line) else {
            // Whoever reads it will say what is wrong with it.
            into.extend_from_slice(line);
            return Ok(());
        };
        if let Some(now) = heard.now {
            self.told_ms = Some((self.told_ms.map_or(now, |(first, _)| first), now));
        }
        if self.me.is_none() {
            self.me = Some(heard.dest.clone().into_owned());
            self.ask(HELLO)?;
        }
        if heard.src != "timer" {
            write_node_line(into, &heard.src, &heard.dest, heard.body.get().as_bytes());
        } else if let Ok(answer) = serde_json::from_str::<Answer>(heard.body.get()) {
            // What an earlier request has replaced wakes nobody.
            self.wake = self.wake.filter(|(_, id)| answer.in_reply_to != Some(*id));
        }
        Ok(())
    }
}

impl<O: Outside> Outside for ToldTime<O> {
    fn now(&self) -> Instant {
        let (first, last) = self.told_ms.unwrap_or_default();
        Instant((last - first).saturating_mul(1_000_000))
    }

    fn wall(&self) -> u64 {
        self.outside.wall()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        if let Some(until) = until {
            self.sleep(until)?;
        }
        if let Some(read) = self.turns {
            self.ask(format!("{{\"type\":\"turn\",\"read\":{read}}}").as_bytes())?;
        }
        let seen = self.bytes.len();
        let is_open = self.outside.wait(None, &mut self.bytes)?;
        let end = self.bytes[seen..].iter().rposition(|&byte| byte == b'\n');
        let whole = if is_open { end.map_or(0, |end| seen + end + 1) } else { self.bytes.len() };
        let rest = self.bytes.split_off(whole);
        let lines = std::mem::replace(&mut self.bytes, rest);
        for line in lines.split_inclusive(|&byte| byte == b'\n') {
            self.turns = self.turns.map(|read| read + 1);
            self.hear(line, into)?;
        }
        Ok(is_open)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        self.outside.say(lines)
    }

    fn remark(&mut self, line: &str) {
        self.outside.remark(line);
    }
}

impl<O> fmt::Debug for ToldTime<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ToldTime").field("told_ms", &self.told_ms).finish_non_exhaustive()
    }
}
