//! Judges the registers of steady load while it goes on, in bounded memory.
//!
//! The history of a key is cut wherever a read was alone with its key: what it has found is the
//! state from which the next part begins. A write whose outcome is unknown may happen in any later
//! part, unless a read has seen it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::{Value as Json, json};
use squall_check::linear::{self, Options};
use squall_check::{Outcome, Verdict};
use squall_history::{Event, History, Kind, Value};

use crate::page::of_results;

/// What the load promises, in the words of the workload `lin-kv`.
const PROMISE: &str = "the keys of the load behave as one copy: linearizable";
/// Maximum events of a key that are judged together, and unknown writes that are remembered. Beyond
/// it, the key is not judged any more, and the verdict is unknown.
const EVENTS_MAX: usize = 10_000;
/// Maximum former writes that are remembered of a key. Who reads an older one reads something that
/// nobody wrote, as far as is known.
const FORMER_MAX: usize = 32;
/// What an empty key holds, for the checker: to it, a read of nil may have found anything.
const NOTHING: &str = "nothing";

/// What is known of all keys.
#[derive(Debug, Default)]
pub(super) struct Judge {
    /// By their keys. `None`: the key is not judged any more, see [`EVENTS_MAX`].
    registers: BTreeMap<String, Option<Register>>,
    lost: u64,
    reads: u64,
    /// The first part of a history that was broken.
    broken: Option<Outcome>,
}

/// A key.
#[derive(Debug, Default)]
struct Register {
    /// The last writes before `events`, with their begin and end. The key holds what the very last
    /// one has written; nothing, if there is none.
    former: VecDeque<[Event; 2]>,
    events: Vec<Event>,
    /// Requests that are open.
    open: usize,
    /// Former writes that may still happen, by their values.
    unknown: BTreeMap<i64, Event>,
    /// Acknowledged writes among `events` that a later read did not find.
    lost: BTreeSet<Value>,
    has_news: bool,
}

/// What is read in a key of ours is a number; anything else was written by somebody else.
pub(super) fn number(text: &str) -> Value {
    text.parse::<u64>().map_or_else(|_| Value::str(text), Value::uint)
}

/// The value proper of an event.
fn value_of(event: &Event) -> &Value {
    event.value.as_pair().map_or(&Value::Nil, |(_, value)| value)
}

/// The event as the checker reads it.
fn named(mut event: Event) -> Event {
    let is_empty = event.kind == Kind::Ok && value_of(&event).is_nil();
    if let Some((key, _)) = event.value.as_pair().filter(|_| is_empty) {
        event.value = Value::list([key.clone(), Value::str(NOTHING)]);
    }
    event
}

impl Judge {
    /// Hears what has happened since the last time, in its order. Says what is broken, once.
    pub(super) fn hear(&mut self, events: Vec<Event>) -> Option<String> {
        let had_broken = self.broken.is_some();
        for event in events {
            let key = event.value.as_pair().and_then(|(key, _)| key.as_text()).unwrap_or_default();
            if !self.registers.contains_key(key) {
                self.registers.insert(key.to_owned(), Some(Register::default()));
            }
            let Some(Some(register)) = self.registers.get_mut(key) else { continue };
            let is_read = event.kind == Kind::Ok && event.f == "read";
            self.reads += u64::from(is_read);
            self.lost += u64::from(register.hear(event));
            if is_read && register.ends_alone() {
                self.broken = self.broken.take().or_else(|| register.judge());
                register.cut();
            }
        }
        for entry in self.registers.values_mut() {
            let Some(register) = entry.as_mut().filter(|it| it.has_news) else { continue };
            register.has_news = false;
            self.broken = self.broken.take().or_else(|| register.judge());
            if register.events.len().max(register.unknown.len()) > EVENTS_MAX {
                // An empty register would find the values of this one out of thin air.
                *entry = None;
            }
        }
        let found = self.broken.as_ref().filter(|_| !had_broken)?;
        found.anomalies.first().map(|anomaly| anomaly.title.clone())
    }

    /// Acknowledged writes that a later read did not find.
    pub(super) const fn lost(&self) -> u64 {
        self.lost
    }

    /// What is judged so far, as pages have it.
    pub(super) fn verdict(&self) -> Json {
        let verdict = match &self.broken {
            Some(_) => Verdict::Broken,
            None if self.registers.values().any(Option::is_none) => Verdict::Unknown,
            None if self.reads == 0 => Verdict::NotExercised,
            None => Verdict::Held,
        };
        let anomalies = self.broken.iter().flat_map(|outcome| &outcome.anomalies);
        let anomalies: Value = anomalies.map(|anomaly| anomaly.to_value()).collect();
        let anomalies: Json = serde_json::from_str(&anomalies.to_json()).unwrap_or_default();
        let word = verdict.as_str();
        let promise = json!({"name": PROMISE, "verdict": word, "anomalies": anomalies});
        of_results(&json!({"verdict": word, "promises": [promise]}))
    }
}

impl Register {
    /// Takes an event. Says whether a write was lost that was not known to be.
    fn hear(&mut self, event: Event) -> bool {
        match event.kind {
            Kind::Invoke => self.open += 1,
            Kind::Ok | Kind::Fail | Kind::Info => self.open = self.open.saturating_sub(1),
        }
        self.has_news = true;
        // What was refused has not happened, and a read that failed has found nothing. During an
        // outage there are many of them, and no read that ends this part of the history.
        if event.kind == Kind::Fail || event.kind == Kind::Info && event.f == "read" {
            let begin = self.events.iter().rposition(|it| it.process == event.process);
            begin.map(|at| self.events.remove(at));
            return false;
        }
        self.events.push(event);
        self.missed().is_some_and(|lost| self.lost.insert(lost))
    }

    /// The acknowledged write that the last event should have seen, or a later one, if it is a read
    /// that has found something older.
    fn missed(&self) -> Option<Value> {
        let read = self.events.last().filter(|it| it.kind == Kind::Ok && it.f == "read")?;
        let begin_of = |end: &Event| {
            let before = self.events.iter().enumerate().rev();
            let mut begins = before.filter(|(_, it)| it.kind == Kind::Invoke);
            begins.find(|(_, it)| it.process == end.process && it.index < end.index)
        };
        let asked = begin_of(read)?.0;
        // Each with its begin and its end; what was there before is older than all.
        let is_write = |event: &&Event| event.kind == Kind::Ok && event.f == "write";
        let ends = self.events.iter().enumerate().filter(|(_, it)| is_write(it));
        let writes =
            ends.filter_map(|(end, it)| Some((value_of(it), begin_of(it)?.0 + 1, end + 1)));
        let before = self.former.back().map(|[begin, _]| (value_of(begin), 0, 0));
        let writes: Vec<_> = before.into_iter().chain(writes).collect();
        let found = value_of(read);
        let found_end = match writes.iter().find(|(value, ..)| *value == found) {
            Some((_, _, end)) => Some(*end),
            // A write that is open or unknown may come at any time.
            None if self.may_come(found) => return None,
            None => None,
        };
        let is_newer = |begin: usize| found_end.is_none_or(|end| begin > end);
        let newer = writes.iter().filter(|(_, begin, end)| *end <= asked && is_newer(*begin));
        newer.max_by_key(|(_, _, end)| *end).map(|(value, ..)| (*value).clone())
    }

    /// Whether somebody has written this, and nobody knows when it takes effect.
    fn may_come(&self, value: &Value) -> bool {
        let is_known = value.as_int().is_some_and(|value| self.unknown.contains_key(&value));
        let asks = |it: &Event| it.kind == Kind::Invoke && it.f == "write" && value_of(it) == value;
        is_known || self.events.iter().any(asks)
    }

    /// Whether the last request was alone with the key: nothing is open, and nothing was when it
    /// began.
    fn ends_alone(&self) -> bool {
        let [.., begin, end] = &self.events[..] else { return false };
        self.open == 0 && begin.kind == Kind::Invoke && begin.process == end.process
    }

    /// Judges what has happened since the last cut. Gives the outcome if it is broken.
    fn judge(&self) -> Option<Outcome> {
        let (key, _) = self.events.first()?.value.as_pair()?;
        let reads = self.events.iter().filter(|it| it.kind == Kind::Ok && it.f == "read");
        let found: BTreeSet<_> = reads.map(value_of).collect();
        // Of what was before, only what was read matters, and what the key has held last.
        let last = self.former.len().saturating_sub(1);
        let former = self.former.iter().enumerate();
        let former =
            former.filter(|(at, [begin, _])| *at == last || found.contains(value_of(begin)));
        let unknown = self.unknown.values().filter(|begin| found.contains(value_of(begin)));
        let before = former.flat_map(|(_, write)| write).chain(unknown);
        let events = before.chain(&self.events).cloned().map(named).collect();
        let history = History { events, ..History::default() };
        let initial = (key.clone(), Value::str(NOTHING));
        let outcome = linear::check_from(&history, &Options::lin_kv(), &[initial]);
        (outcome.verdict == Verdict::Broken).then_some(outcome)
    }

    /// Forgets everything before the last read, which was alone, but for the writes that may still
    /// matter.
    fn cut(&mut self) {
        let events = std::mem::take(&mut self.events);
        for begin in events.iter().filter(|it| it.kind == Kind::Invoke && it.f == "write") {
            let is_end = |it: &&Event| it.process == begin.process && it.index > begin.index;
            match (events.iter().find(is_end), value_of(begin).as_int()) {
                (Some(end), _) if end.kind == Kind::Ok => {
                    self.former.push_back([begin.clone(), end.clone()]);
                }
                (Some(end), Some(value)) if end.kind == Kind::Info => {
                    self.unknown.insert(value, begin.clone());
                }
                _ => {}
            }
        }
        // What a read has found has happened, and does so once.
        for read in events.iter().filter(|it| it.kind == Kind::Ok && it.f == "read") {
            let begin = value_of(read).as_int().and_then(|value| self.unknown.remove(&value));
            let done = |begin: Event| [begin.clone(), Event { kind: Kind::Ok, ..begin }];
            self.former.extend(begin.map(done));
        }
        let held = events.last().map(value_of);
        let last = self.former.iter().position(|[begin, _]| Some(value_of(begin)) == held);
        match last.and_then(|at| self.former.remove(at)) {
            Some(write) => self.former.push_back(write),
            None => self.former.clear(),
        }
        self.former.drain(..self.former.len().saturating_sub(FORMER_MAX));
        (self.has_news, self.lost) = (false, BTreeSet::new());
    }
}

#[cfg(test)]
mod tests;
