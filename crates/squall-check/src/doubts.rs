//! What a history does not say of itself, and when that matters.
//!
//! What a history is of, and whether its values have keys, is worked out from its events. Where
//! these allow two ways to read them, and only one of both is broken, nobody but the user can tell
//! which verdict is right.

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{
    Ending, Event, History, Kind, Name, Process, Value, letters, overlapping, released_early,
};

use crate::checkers::{self, Checker, Reading};
use crate::independent::{drop_names, has_unclear_names};
use crate::intern::FixedMap;
use crate::key_types::{self, Keys};
use crate::sight::{has_unclear_keys, known_keys};
use crate::spellings::{of_register, with_lists_as_answers};
use crate::verdict::{Outcome, Verdict};

/// What was worked out from the events, as nobody said it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Guessed {
    /// What the history is of.
    pub model: bool,
    /// Whether values are pairs of a key and the value proper.
    pub keys: bool,
}

/// What decides about the verdict and is not in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// Whether values of two parts are a key with its value, or lists.
    Keys,
    /// Whether the numbers that locks are acquired with are their names.
    Names,
    /// Whether an answer like `["x",1]` is the value 1 of the key `"x"`, or a list.
    Answers,
    /// Whether 0 says that a lock was refused, and 1 that it was not, or both are tokens.
    Tokens,
    /// Whether keys like `1` and `"1"` are the same one.
    KeyTypes,
    /// What the history is of: it would hold as one of this checker.
    Model(&'static str),
}

/// Checkers whose histories look the same as those of another one, and which allow more.
const RIVALS: &[(&str, &[&str])] = &[("owner-mutex", &["mutex", "reentrant"])];

/// Checkers whose histories look the same as those of another one, which allows less.
const STRICTER: &[(&str, &str)] = &[("set-full", "set"), ("counter", "pn-counter")];

/// Checkers of locks.
const LOCKS: &[&str] = &["fenced", "owner-mutex", "reentrant", "mutex"];

/// Checkers to which the values that registers hold at first matter.
const WITH_INITIAL: &[&str] = &["register", "rw-register", "txn-map"];

impl Checker {
    /// What the user has to say before a verdict counts. `history` and `reading` are those that it
    /// is about.
    #[must_use]
    pub fn doubt(
        &self,
        history: &History,
        reading: &Reading,
        verdict: Verdict,
        guessed: Guessed,
    ) -> Option<Doubt> {
        let differs = |other: Verdict| match verdict {
            Verdict::Broken => other != Verdict::Broken,
            Verdict::Held => other == Verdict::Broken,
            Verdict::Unknown | Verdict::NotExercised => false,
        };
        if guessed.keys && self.may_have_keys() && has_unclear_keys(history) {
            let is_keyed = !reading.has_keys(history);
            let mut history = history.clone();
            self.respell_as(&mut history, Some(is_keyed));
            let reading = Reading { is_keyed: Some(is_keyed), ..reading.clone() };
            if differs((self.check)(&history, &reading).verdict) {
                return Some(Doubt::Keys);
            }
        }
        if guessed.keys && LOCKS.contains(&self.name) && has_unclear_names(history) {
            let mut history = history.clone();
            drop_names(&mut history);
            if differs((self.check)(&history, reading).verdict) {
                return Some(Doubt::Names);
            }
        }
        if verdict == Verdict::Broken
            && let Some(other) = self.with_keys_of_one_type(history, reading)
            && differs(other.verdict)
        {
            return Some(Doubt::KeyTypes);
        }
        if self.name == "fenced"
            && guessed.model
            && verdict == Verdict::Broken
            && let Some(history) = with_refusals(history)
            && (checkers::find("owner-mutex")?.check)(&history, reading).verdict != Verdict::Broken
        {
            return Some(Doubt::Tokens);
        }
        // That values have keys does not tell whether answers repeat them.
        if !self.has_models
            && known_keys(history).is_none()
            && reading.has_keys(history)
            && let Some(history) = with_lists_as_answers(history)
            && differs((self.check)(&history, reading).verdict)
        {
            return Some(Doubt::Answers);
        }
        if !guessed.model || verdict != Verdict::Broken {
            return None;
        }
        let rivals = RIVALS.iter().find(|(name, _)| *name == self.name);
        let rivals = rivals.into_iter().flat_map(|(_, rivals)| rivals.iter());
        let holds = |rival: &&Self| (rival.check)(history, reading).verdict == Verdict::Held;
        let holding = rivals.filter_map(|name| checkers::find(name)).find(holds);
        holding.map(|rival| Doubt::Model(rival.name))
    }

    /// Whether a broken history would hold if everything that happened in one moment of its clock
    /// overlapped.
    #[must_use]
    pub fn depends_on_moments(&self, history: &History, reading: &Reading) -> bool {
        let other = if self.has_owners { released_early(history) } else { overlapping(history) };
        other.is_some_and(|it| (self.check)(&it, &quick(reading)).verdict != Verdict::Broken)
    }

    /// The field that says for how long a lock was taken, if a broken history would hold with locks
    /// that are free after some time.
    #[must_use]
    pub fn lease<'h>(&self, history: &'h History, reading: &Reading) -> Option<&'h str> {
        let is_time = |name: &str| {
            let name = letters(name);
            ["ttl", "lease", "expire"].iter().any(|begin| name.starts_with(begin))
        };
        let events = || history.events.iter().filter(|event| event.f == "acquire");
        let names = || events().flat_map(|event| event.other.iter().map(|(name, _)| &**name));
        let name = names().find(|name| is_time(name)).filter(|_| LOCKS.contains(&self.name))?;
        let mut other = History { header: history.header.clone(), events: Vec::new() };
        for event in &history.events {
            other.push(event.clone());
            if event.f == "acquire" && event.kind == Kind::Ok {
                for kind in [Kind::Invoke, Kind::Info] {
                    let value = event.value.as_pair().map(|(key, _)| [key.clone(), Value::Nil]);
                    let value = value.map_or(Value::Nil, Value::list);
                    other.push(Event { kind, f: "release".into(), value, ..event.clone() });
                }
            }
        }
        ((self.check)(&other, &quick(reading)).verdict != Verdict::Broken).then_some(name)
    }

    /// Whether a broken history of `put` and `get` holds as one of a queue, as Python's has them.
    #[must_use]
    pub fn may_be_queue(&self, history: &History, reading: &Reading) -> bool {
        let clients = || history.events.iter().filter(|event| event.process.is_client());
        if !self.name.starts_with("kv") || clients().any(|it| !matches!(&*it.f, "put" | "get")) {
            return false;
        }
        let mut other = history.clone();
        for event in other.events.iter_mut().filter(|event| event.process.is_client()) {
            event.f = if event.f == "put" { "enqueue" } else { "dequeue" }.into();
        }
        let fifo = checkers::find("fifo");
        fifo.is_some_and(|it| (it.check)(&other, &quick(reading)).verdict == Verdict::Held)
    }

    /// The value that a store seems to give for keys that are not there: a broken history would
    /// hold with nil in its place.
    #[must_use]
    pub fn value_of_missing(&self, history: &History, reading: &Reading) -> Option<Value> {
        if self.name != "kv-delete" {
            return None;
        }
        let candidates = [Value::Int(0), Value::str(""), Value::Bool(false)];
        let inner = |event: &Event| event.value.as_pair().map(|(_, inner)| inner.clone());
        candidates.into_iter().find(|value| {
            let mut other = history.clone();
            // Keys that may hold this value, as somebody has written it.
            let mut written: BTreeSet<Value> = BTreeSet::new();
            let mut has_changed = false;
            for event in other.events.iter_mut().filter(|it| inner(it).as_ref() == Some(value)) {
                let key = event.value.as_pair().map(|(key, _)| key.clone()).unwrap_or_default();
                if event.f != "get" {
                    written.insert(key);
                } else if event.kind == Kind::Ok && !written.contains(&key) {
                    event.value = Value::list([key, Value::Nil]);
                    has_changed = true;
                }
            }
            has_changed && (self.check)(&other, &quick(reading)).verdict != Verdict::Broken
        })
    }

    /// The first status of a request that counts as a success although nobody here knows the word,
    /// if the verdict would be another one if it were none.
    #[must_use]
    pub fn unclear_status<'h>(
        &self,
        history: &'h History,
        reading: &Reading,
        verdict: Verdict,
    ) -> Option<(&'h str, &'h Value)> {
        if !matches!(verdict, Verdict::Held | Verdict::Broken) {
            return None;
        }
        let first = history.events.iter().find_map(unclear_status)?;
        let mut other = history.clone();
        for event in &mut other.events {
            if unclear_status(event).is_some() {
                event.kind = Kind::Info;
            }
        }
        if !self.has_owners {
            other.renumber_reused();
        }
        let is_broken = |verdict: Verdict| verdict == Verdict::Broken;
        let other = (self.check)(&other, reading).verdict;
        (is_broken(other) != is_broken(verdict)).then_some(first)
    }

    /// What the outcome would be if keys like `1` and `"1"` were the same one; `None` if there are
    /// no such keys.
    #[must_use]
    pub fn with_keys_of_one_type(&self, history: &History, reading: &Reading) -> Option<Outcome> {
        let keys = self.place_of_keys()?;
        let history = key_types::unified(history, keys)?;
        let has_keys = keys == Keys::InSteps || reading.has_keys(&history);
        has_keys.then(|| (self.check)(&history, reading))
    }

    /// The checker that promises more of histories which look the same, if this one holds and that
    /// one is broken. It may give up where its search takes long.
    #[must_use]
    pub fn broken_if_stricter(
        &self,
        history: &History,
        reading: &Reading,
        verdict: Verdict,
    ) -> Option<&'static Self> {
        let stricter = STRICTER.iter().find(|(name, _)| *name == self.name);
        let stricter = stricter.filter(|_| verdict == Verdict::Held && reading.has_real_time)?;
        let stricter = checkers::find(stricter.1)?;
        let knows = |event: &Event| !event.process.is_client() || stricter.knows(&event.f);
        let reading = quick(reading);
        let is_broken = history.events.iter().all(knows)
            && (stricter.check)(history, &reading).verdict == Verdict::Broken;
        is_broken.then_some(stricter)
    }

    /// Whether there may be an object for each key, or a single one.
    fn may_have_keys(&self) -> bool {
        !self.is_whole() && !["kv", "kv-delete"].contains(&self.name)
    }

    /// Whether it matters what keys hold before anybody writes ([`Reading::registers`]).
    #[must_use]
    pub fn has_initial(&self) -> bool {
        WITH_INITIAL.contains(&self.name)
    }

    /// The value with which a broken history holds, if every register has it at first.
    #[must_use]
    pub fn initial_value(
        &self,
        history: &History,
        reading: &Reading,
        outcome: &Outcome,
    ) -> Option<Value> {
        let is_open = self.has_initial() && reading.registers.initial.is_empty();
        if outcome.verdict != Verdict::Broken || !is_open {
            return None;
        }
        let is_keyed = self.name == "register" && reading.has_keys(history);
        let value = Unwritten { is_keyed, ..Unwritten::default() }.first(history)?;
        let mut reading = reading.clone();
        reading.registers.initial = vec![(Value::Nil, value.clone())];
        let verdict = (self.check)(history, &reading).verdict;
        matches!(verdict, Verdict::Held | Verdict::NotExercised).then_some(value)
    }
}

fn unclear_status(event: &Event) -> Option<(&str, &Value)> {
    if event.kind != Kind::Ok || !event.process.is_client() {
        return None;
    }
    let is_it = |(name, value): &&(Name, Value)| {
        Ending::is_status(name)
            && value.as_text().is_some()
            && Ending::of_field(name, value).is_none()
    };
    event.other.iter().find(is_it).map(|(name, value)| (&**name, value))
}

/// The same for a search that takes a hundredth of what one may that somebody asked for.
fn quick(reading: &Reading) -> Reading {
    let (steps_max, memo_bytes_max) = (reading.steps_max / 100, reading.memo_bytes_max / 10);
    Reading { steps_max, memo_bytes_max, ..reading.clone() }
}

/// The history with 0 as a refusal and 1 as its opposite, if locks were given no other tokens.
fn with_refusals(history: &History) -> Option<History> {
    let inner = |value: &Value| value.as_pair().map_or_else(|| value.clone(), |it| it.1.clone());
    let mut history = history.clone();
    let is_answer = |event: &&mut Event| event.kind == Kind::Ok && event.f == "acquire";
    for event in history.events.iter_mut().filter(is_answer) {
        match inner(&event.value) {
            Value::Int(0) => event.kind = Kind::Fail,
            Value::Int(1) => {}
            _ => return None,
        }
        event.value = match event.value.as_pair() {
            Some((name, _)) => Value::list([name.clone(), Value::Nil]),
            None => Value::Nil,
        };
    }
    Some(history)
}

/// Looks for the first value that was met before anybody wrote it.
#[derive(Default)]
struct Unwritten<'h> {
    is_keyed: bool,
    written: BTreeSet<(&'h Value, &'h Value)>,
    /// By process: what it asked for last.
    asked: BTreeMap<&'h Process, &'h Value>,
}

impl<'h> Unwritten<'h> {
    fn first(mut self, history: &'h History) -> Option<Value> {
        let clients = history.events.iter().filter(|event| event.process.is_client());
        clients.filter_map(|event| self.met(event)).next().cloned()
    }

    /// What an event met although nobody had written it.
    fn met(&mut self, event: &'h Event) -> Option<&'h Value> {
        let mut value = &event.value;
        if event.kind == Kind::Invoke {
            self.asked.insert(&event.process, value);
        } else if event.kind != Kind::Ok {
            return None;
        } else if value.is_nil() || event.f == "cas" {
            value = self.asked.get(&event.process).copied()?;
        }
        let is_invocation = event.kind == Kind::Invoke;
        let mut found = None;
        for (key, read, new) in self.accesses(&event.f, value) {
            if is_invocation {
                self.written.extend(new.map(|new| (key, new)));
            } else if let Some(read) = read.filter(|read| !read.is_nil()) {
                found = found.or((!self.written.contains(&(key, read))).then_some(read));
            }
        }
        found
    }

    /// The key, what was met there, and what was written to it.
    fn accesses(
        &self,
        f: &str,
        value: &'h Value,
    ) -> Vec<(&'h Value, Option<&'h Value>, Option<&'h Value>)> {
        let (key, inner) = match value.as_pair() {
            Some(pair) if self.is_keyed => pair,
            _ => (&NIL, value),
        };
        match f {
            "read" if value.as_list().is_none() || self.is_keyed => vec![(key, Some(inner), None)],
            "write" if value.as_list().is_none() || self.is_keyed => vec![(key, None, Some(inner))],
            "cas" => {
                let pair = inner.as_pair().map(|(from, to)| (key, Some(from), Some(to)));
                pair.into_iter().collect()
            }
            _ => {
                let steps = value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
                let access = |step: &'h [Value]| match step {
                    [f, key, value] if matches!(f.as_text(), Some("r" | "read")) => {
                        Some((key, Some(value), None))
                    }
                    [f, key, value] if matches!(f.as_text(), Some("w" | "write")) => {
                        Some((key, None, Some(value)))
                    }
                    _ => None,
                };
                steps.filter_map(access).collect()
            }
        }
    }
}

static NIL: Value = Value::Nil;

/// A value that was read as one of another type than it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherType {
    /// As it was written: the number `1`.
    pub written: Value,
    /// As it was read: the text `"1"`.
    pub read: Value,
}

impl OtherType {
    /// Looks for one in the operations that a broken history was blamed for. It is none if the
    /// value was written in the other way, too.
    #[must_use]
    pub fn find(history: &History, outcome: &Outcome) -> Option<Self> {
        let blamed = outcome.anomalies.iter().filter(|anomaly| !anomaly.is_allowed);
        let blamed: BTreeSet<u64> =
            blamed.flat_map(|anomaly| anomaly.ops.iter().map(|op| op.index)).collect();
        // What was read and is not known to be written in the same way, by its text.
        let mut read: FixedMap<Spelling<'_>, Vec<&Value>> = FixedMap::default();
        for event in &history.events {
            if event.kind == Kind::Ok && blamed.contains(&event.index) {
                each_scalar(&event.value, &mut |value| {
                    let same = Spelling::of(value).map(|text| read.entry(text).or_default());
                    if let Some(same) = same.filter(|same| !same.contains(&value)) {
                        same.push(value);
                    }
                });
            }
        }
        if read.is_empty() {
            return None;
        }
        let mut written: BTreeMap<&Value, &Value> = BTreeMap::new();
        // What a read asks for has not been written in that way.
        let writes =
            |event: &&Event| event.kind == Kind::Invoke && of_register(&event.f) != Some("read");
        for event in history.events.iter().filter(writes) {
            each_scalar(&event.value, &mut |value| {
                if let Some(same) = Spelling::of(value).and_then(|text| read.get_mut(&text)) {
                    same.retain(|other| *other != value);
                    written.extend(same.iter().map(|other| (*other, value)));
                }
            });
        }
        let is_left = |other: &Value| {
            let same = Spelling::of(other).and_then(|text| read.get(&text));
            same.is_some_and(|same| same.contains(&other))
        };
        let (read, written) = written.into_iter().find(|(other, _)| is_left(other))?;
        Some(Self { written: written.clone(), read: read.clone() })
    }
}

fn each_scalar<'v>(value: &'v Value, take: &mut impl FnMut(&'v Value)) {
    match value {
        Value::Nil | Value::Bool(_) => {}
        Value::List(parts) | Value::Set(parts) => {
            parts.iter().for_each(|part| each_scalar(part, take));
        }
        Value::Map(pairs) => pairs.iter().for_each(|(key, value)| {
            each_scalar(key, take);
            each_scalar(value, take);
        }),
        _ => take(value),
    }
}

/// The text of a value, whatever its type is: that of the number `1` is that of the text `"1"`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Spelling<'v> {
    /// Of an integer, without the time to write it.
    Int(i64),
    Other(&'v str),
}

impl<'v> Spelling<'v> {
    fn of(value: &'v Value) -> Option<Self> {
        let text = match value {
            Value::Int(int) => return Some(Self::Int(*int)),
            Value::Number(number) => number.as_str(),
            value => value.as_text()?,
        };
        let int = text.parse().ok().filter(|int: &i64| int.to_string() == text);
        Some(int.map_or(Self::Other(text), Self::Int))
    }
}
