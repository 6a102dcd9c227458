//! Checks the background load's registers for linearizability online, in bounded memory.
//!
//! A key's history is split at each read that overlaps no other operation on the key. The value
//! read becomes the initial state of the next segment. A write with an unknown outcome may take
//! effect in any later segment, until a read observes it.

use std::collections::VecDeque;

use serde_json::{Value as Json, json};
use squall_check::linear::{self, Options};
use squall_check::{Outcome, Verdict};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Value};

use squall_cluster::load::verdict_from_results;

/// The guarantee that the load checks, worded as in the `lin-kv` workload.
const GUARANTEE: &str = "the load's keys behave like a single copy: linearizable";
/// Maximum number of events in a key's segment, and of remembered writes with unknown outcomes.
/// Beyond this, the key is no longer checked and the verdict is unknown.
const EVENTS_MAX: usize = 10_000;
/// Maximum number of earlier writes remembered per key. A read of an older value is treated as a
/// read of a value that was never written.
const EARLIER_WRITES_MAX: usize = 32;
/// The placeholder value of an empty key, because the checker treats a read of nil as matching any
/// value.
const NIL_PLACEHOLDER: &str = "nothing";

/// The checker's state for all keys.
#[derive(Debug, Default)]
pub(super) struct OnlineChecker {
    /// The registers by key. `None` marks a key that is no longer checked; see [`EVENTS_MAX`].
    registers: SortedMap<String, Option<Register>>,
    lost_writes: u64,
    reads: u64,
    /// The outcome of the first segment that failed the check.
    violation: Option<Outcome>,
}

/// The checker's state for one key.
#[derive(Debug, Default)]
struct Register {
    /// The most recent writes before `events`, each as its invocation and completion. The key holds
    /// the value of the last one, or is empty if there are none.
    previous_writes: VecDeque<[Event; 2]>,
    events: Vec<Event>,
    /// The number of pending requests.
    pending_count: usize,
    /// Earlier writes that may still take effect, by value.
    indeterminate_writes: SortedMap<i64, Event>,
    /// Acknowledged writes in `events` that a later read failed to observe.
    lost_writes: SortedSet<Value>,
    has_unchecked_events: bool,
}

/// Parses a value read from a key. The load writes only numbers, so any other value came from
/// another client.
pub(super) fn parse_value(text: &str) -> Value {
    text.parse::<u64>().map_or_else(|_| Value::str(text), Value::uint)
}

/// Returns an event's value without its key.
fn event_value(event: &Event) -> &Value {
    event.value.as_pair().map_or(&Value::Nil, |(_, value)| value)
}

/// Prepares an event for the checker by replacing a nil result with [`NIL_PLACEHOLDER`].
fn replace_nil_result(mut event: Event) -> Event {
    let is_empty = event.kind == Kind::Ok && event_value(&event).is_nil();
    if let Some((key, _)) = event.value.as_pair().filter(|_| is_empty) {
        event.value = Value::list([key.clone(), Value::str(NIL_PLACEHOLDER)]);
    }
    event
}

impl OnlineChecker {
    /// Processes new events in order. Returns a description of the first violation when it is
    /// found.
    pub(super) fn process_events(&mut self, events: Vec<Event>) -> Option<String> {
        let had_broken = self.violation.is_some();
        for event in events {
            let key = event.value.as_pair().and_then(|(key, _)| key.as_text()).unwrap_or_default();
            if !self.registers.contains_key(key) {
                self.registers.insert(key.to_owned(), Some(Register::default()));
            }
            let Some(Some(register)) = self.registers.get_mut(key) else { continue };
            let is_read = event.kind == Kind::Ok && event.f == "read";
            self.reads += u64::from(is_read);
            self.lost_writes += u64::from(register.process_event(event));
            if is_read && register.is_last_request_isolated() {
                self.violation = self.violation.take().or_else(|| register.check_segment());
                register.end_segment();
            }
        }
        for entry in self.registers.values_mut() {
            let Some(register) = entry.as_mut().filter(|it| it.has_unchecked_events) else {
                continue;
            };
            register.has_unchecked_events = false;
            self.violation = self.violation.take().or_else(|| register.check_segment());
            if register.events.len().max(register.indeterminate_writes.len()) > EVENTS_MAX {
                // Stop checking the key. Resetting it would make its existing values seem to come
                // out of thin air.
                *entry = None;
            }
        }
        let found = self.violation.as_ref().filter(|_| !had_broken)?;
        found.anomalies.first().map(|anomaly| anomaly.title.clone())
    }

    /// Returns the number of acknowledged writes that a later read failed to observe.
    pub(super) const fn lost_write_count(&self) -> u64 {
        self.lost_writes
    }

    /// Returns the verdict so far, in the page's format.
    pub(super) fn verdict(&self) -> Json {
        let verdict = match &self.violation {
            Some(_) => Verdict::Broken,
            None if self.registers.values().any(Option::is_none) => Verdict::Unknown,
            None if self.reads == 0 => Verdict::NotExercised,
            None => Verdict::Held,
        };
        let anomalies = self.violation.iter().flat_map(|outcome| &outcome.anomalies);
        let anomalies: Value = anomalies.map(|anomaly| anomaly.to_value()).collect();
        let anomalies: Json = serde_json::from_str(&anomalies.to_json()).unwrap_or_default();
        let name = verdict.as_str();
        let promise = json!({"name": GUARANTEE, "verdict": name, "anomalies": anomalies});
        verdict_from_results(&json!({"verdict": name, "promises": [promise]}))
    }
}

impl Register {
    /// Processes an event. Returns whether it reveals a newly lost write.
    fn process_event(&mut self, event: Event) -> bool {
        match event.kind {
            Kind::Invoke => self.pending_count += 1,
            Kind::Ok | Kind::Fail | Kind::Info => {
                self.pending_count = self.pending_count.saturating_sub(1);
            }
        }
        self.has_unchecked_events = true;
        // Drop failed operations and unanswered reads, which have no effect. An outage produces
        // many of them, and no successful read that would end the segment.
        if event.kind == Kind::Fail || event.kind == Kind::Info && event.f == "read" {
            let begin = self.events.iter().rposition(|it| it.process == event.process);
            begin.map(|at| self.events.remove(at));
            return false;
        }
        self.events.push(event);
        self.missed_write().is_some_and(|lost| self.lost_writes.insert(lost))
    }

    /// If the last event is a stale read, returns the value of the latest acknowledged write that
    /// it missed.
    fn missed_write(&self) -> Option<Value> {
        let read = self.events.last().filter(|it| it.kind == Kind::Ok && it.f == "read")?;
        let begin_of = |end: &Event| {
            let before = self.events.iter().enumerate().rev();
            let mut begins = before.filter(|(_, it)| it.kind == Kind::Invoke);
            begins.find(|(_, it)| it.process == end.process && it.index < end.index)
        };
        let read_start = begin_of(read)?.0;
        // Collect each write with its start and end positions. The previous segment's last write
        // precedes them all.
        let is_write = |event: &&Event| event.kind == Kind::Ok && event.f == "write";
        let ends = self.events.iter().enumerate().filter(|(_, it)| is_write(it));
        let writes =
            ends.filter_map(|(end, it)| Some((event_value(it), begin_of(it)?.0 + 1, end + 1)));
        let before = self.previous_writes.back().map(|[begin, _]| (event_value(begin), 0, 0));
        let writes: Vec<_> = before.into_iter().chain(writes).collect();
        let found = event_value(read);
        let found_end = match writes.iter().find(|(value, ..)| *value == found) {
            Some((_, _, end)) => Some(*end),
            // A write that is pending or has an unknown outcome may take effect at any time.
            None if self.is_write_indeterminate(found) => return None,
            None => None,
        };
        let is_newer = |begin: usize| found_end.is_none_or(|end| begin > end);
        let newer = writes.iter().filter(|(_, begin, end)| *end <= read_start && is_newer(*begin));
        newer.max_by_key(|(_, _, end)| *end).map(|(value, ..)| (*value).clone())
    }

    /// Returns whether a write of `value` was invoked and may take effect at an unknown time.
    fn is_write_indeterminate(&self, value: &Value) -> bool {
        let is_known =
            value.as_int().is_some_and(|value| self.indeterminate_writes.contains_key(&value));
        let is_invocation =
            |it: &Event| it.kind == Kind::Invoke && it.f == "write" && event_value(it) == value;
        is_known || self.events.iter().any(is_invocation)
    }

    /// Returns whether the last request overlapped no other request on this key.
    fn is_last_request_isolated(&self) -> bool {
        let [.., begin, end] = &self.events[..] else { return false };
        self.pending_count == 0 && begin.kind == Kind::Invoke && begin.process == end.process
    }

    /// Checks the current segment. Returns the outcome if it is not linearizable.
    fn check_segment(&self) -> Option<Outcome> {
        let (key, _) = self.events.first()?.value.as_pair()?;
        let reads = self.events.iter().filter(|it| it.kind == Kind::Ok && it.f == "read");
        let found: SortedSet<_> = reads.map(event_value).collect();
        // Of the earlier writes, only those that were read and the most recent one matter.
        let last = self.previous_writes.len().saturating_sub(1);
        let former = self.previous_writes.iter().enumerate();
        let former =
            former.filter(|(at, [begin, _])| *at == last || found.contains(event_value(begin)));
        let unknown =
            self.indeterminate_writes.values().filter(|begin| found.contains(event_value(begin)));
        let before = former.flat_map(|(_, write)| write).chain(unknown);
        let events = before.chain(&self.events).cloned().map(replace_nil_result).collect();
        let history = History { events, ..History::default() };
        let initial = (key.clone(), Value::str(NIL_PLACEHOLDER));
        let outcome = linear::check_from(&history, &Options::lin_kv(), &[initial]);
        (outcome.verdict == Verdict::Broken).then_some(outcome)
    }

    /// Ends the segment at the last read, which overlapped nothing. Keeps only the writes that may
    /// still matter.
    fn end_segment(&mut self) {
        let events = std::mem::take(&mut self.events);
        for begin in events.iter().filter(|it| it.kind == Kind::Invoke && it.f == "write") {
            let is_end = |it: &&Event| it.process == begin.process && it.index > begin.index;
            match (events.iter().find(is_end), event_value(begin).as_int()) {
                (Some(end), _) if end.kind == Kind::Ok => {
                    self.previous_writes.push_back([begin.clone(), end.clone()]);
                }
                (Some(end), Some(value)) if end.kind == Kind::Info => {
                    self.indeterminate_writes.insert(value, begin.clone());
                }
                _ => {}
            }
        }
        // A write that a read has observed has taken effect, and cannot do so again.
        for read in events.iter().filter(|it| it.kind == Kind::Ok && it.f == "read") {
            let begin = event_value(read)
                .as_int()
                .and_then(|value| self.indeterminate_writes.remove(&value));
            let done = |begin: Event| [begin.clone(), Event { kind: Kind::Ok, ..begin }];
            self.previous_writes.extend(begin.map(done));
        }
        let held = events.last().map(event_value);
        let last =
            self.previous_writes.iter().position(|[begin, _]| Some(event_value(begin)) == held);
        match last.and_then(|at| self.previous_writes.remove(at)) {
            Some(write) => self.previous_writes.push_back(write),
            None => self.previous_writes.clear(),
        }
        self.previous_writes.drain(..self.previous_writes.len().saturating_sub(EARLIER_WRITES_MAX));
        (self.has_unchecked_events, self.lost_writes) = (false, SortedSet::new());
    }
}

#[cfg(test)]
#[path = "checker/tests.rs"]
mod tests;
