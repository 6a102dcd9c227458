//! Detects ambiguities in a history that affect its verdict.
//!
//! The type of object, and whether values have keys, are inferred from the events. If the events
//! allow two interpretations and only one of them is broken, the user must decide which is right.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{
    Event, History, Kind, LoggedOutcome, Name, Process, Value, normalize_name,
    with_concurrent_ties, with_early_lock_releases,
};

use super::checker::Checker;
use super::registry;
use super::settings::CheckSettings;
use crate::base::intern::DeterministicMap;
use crate::base::verdict::{Outcome, Verdict};
use crate::foreign::independent::{drop_lock_names, has_ambiguous_lock_names};
use crate::foreign::key_types::{self, KeyPosition};
use crate::foreign::normalize::{canonical_register_function, with_lists_as_responses};
use crate::foreign::summary::{has_ambiguous_keys, is_keyed_by_header};

/// The settings that were inferred from the events rather than specified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InferredSettings {
    /// Whether the type of object was inferred.
    pub model: bool,
    /// Whether the presence of keys in values was inferred.
    pub keys: bool,
}

/// An ambiguity in the history that affects the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ambiguity {
    /// Two-element values could be `[key value]` pairs or plain lists.
    Keys,
    /// The numbers passed to `acquire` may or may not be lock names.
    Names,
    /// A response such as `["x",1]` could be the value 1 of the key `"x"`, or a list.
    Answers,
    /// The responses 0 and 1 to `acquire` could mean failure and success, or be fencing tokens.
    Tokens,
    /// Keys such as `1` and `"1"` may or may not be the same key.
    KeyTypes,
    /// The type of object is ambiguous: the history would pass the named checker.
    Model(&'static str),
}

impl Checker {
    /// Returns an ambiguity that the user must resolve before `verdict` can be trusted. The verdict
    /// must come from `history` and `reading`.
    #[must_use]
    pub fn find_ambiguity(
        &self,
        history: &History,
        reading: &CheckSettings,
        verdict: Verdict,
        guessed: InferredSettings,
    ) -> Option<Ambiguity> {
        let differs = |other: Verdict| match verdict {
            Verdict::Broken => other != Verdict::Broken,
            Verdict::Held => other == Verdict::Broken,
            Verdict::Unknown | Verdict::NotExercised => false,
        };
        if guessed.keys && self.may_have_keys() && has_ambiguous_keys(history) {
            let is_keyed = !reading.has_keys(history);
            let mut history = history.clone();
            self.normalize_with_keys(&mut history, Some(is_keyed));
            let reading = CheckSettings { is_keyed: Some(is_keyed), ..reading.clone() };
            if differs((self.check)(&history, &reading).verdict) {
                return Some(Ambiguity::Keys);
            }
        }
        if guessed.keys && self.traits.is_lock && has_ambiguous_lock_names(history) {
            let mut history = history.clone();
            drop_lock_names(&mut history);
            if differs((self.check)(&history, reading).verdict) {
                return Some(Ambiguity::Names);
            }
        }
        if verdict == Verdict::Broken
            && let Some(other) = self.check_with_unified_keys(history, reading)
            && differs(other.verdict)
        {
            return Some(Ambiguity::KeyTypes);
        }
        if let Some(plain) = self.traits.without_tokens
            && guessed.model
            && verdict == Verdict::Broken
            && let Some(history) = tokens_as_success_flags(history)
            && (registry::find(plain)?.check)(&history, reading).verdict != Verdict::Broken
        {
            return Some(Ambiguity::Tokens);
        }
        // Even if values have keys, responses may or may not repeat them.
        if !self.has_models
            && is_keyed_by_header(history).is_none()
            && reading.has_keys(history)
            && let Some(history) = with_lists_as_responses(history)
            && differs((self.check)(&history, reading).verdict)
        {
            return Some(Ambiguity::Answers);
        }
        if !guessed.model || verdict != Verdict::Broken {
            return None;
        }
        let lenient_alternatives = self.traits.lenient_alternatives.iter();
        let holds = |rival: &&Self| (rival.check)(history, reading).verdict == Verdict::Held;
        let holding = lenient_alternatives.filter_map(|name| registry::find(name)).find(holds);
        holding.map(|rival| Ambiguity::Model(rival.name))
    }

    /// Returns whether a broken history would pass if events with equal timestamps were treated as
    /// concurrent.
    #[must_use]
    pub fn depends_on_timestamp_ties(&self, history: &History, reading: &CheckSettings) -> bool {
        let other = if self.has_owners {
            with_early_lock_releases(history)
        } else {
            with_concurrent_ties(history)
        };
        other.is_some_and(|it| {
            (self.check)(&it, &with_reduced_budget(reading)).verdict != Verdict::Broken
        })
    }

    /// Returns the name of the field that holds a lock's lease time, if a broken history would pass
    /// with expiring locks.
    #[must_use]
    pub fn find_lease_field<'h>(
        &self,
        history: &'h History,
        reading: &CheckSettings,
    ) -> Option<&'h str> {
        let is_time = |name: &str| {
            let name = normalize_name(name);
            ["ttl", "lease", "expire"].iter().any(|begin| name.starts_with(begin))
        };
        let events = || history.events.iter().filter(|event| event.f == "acquire");
        let names = || events().flat_map(|event| event.other.iter().map(|(name, _)| &**name));
        let name = names().find(|name| is_time(name)).filter(|_| self.traits.is_lock)?;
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
        ((self.check)(&other, &with_reduced_budget(reading)).verdict != Verdict::Broken)
            .then_some(name)
    }

    /// Returns whether a broken history of `put` and `get` would pass as a queue, since Python's
    /// queues use those names.
    #[must_use]
    pub fn may_be_queue(&self, history: &History, reading: &CheckSettings) -> bool {
        let clients = || history.events.iter().filter(|event| event.process.is_client());
        if !self.traits.is_map || clients().any(|it| !matches!(&*it.f, "put" | "get")) {
            return false;
        }
        let mut other = history.clone();
        for event in other.events.iter_mut().filter(|event| event.process.is_client()) {
            event.f = if event.f == "put" { "enqueue" } else { "dequeue" }.into();
        }
        let fifo = registry::find("fifo");
        fifo.is_some_and(|it| {
            (it.check)(&other, &with_reduced_budget(reading)).verdict == Verdict::Held
        })
    }

    /// Returns the default value that a store appears to return for missing keys, if a broken
    /// history would pass with that value replaced by nil.
    #[must_use]
    pub fn infer_missing_key_value(
        &self,
        history: &History,
        reading: &CheckSettings,
    ) -> Option<Value> {
        if !self.traits.has_missing_keys {
            return None;
        }
        let candidates = [Value::Int(0), Value::str(""), Value::Bool(false)];
        let inner = |event: &Event| event.value.as_pair().map(|(_, inner)| inner.clone());
        candidates.into_iter().find(|value| {
            let mut other = history.clone();
            // Keys to which this value was actually written.
            let mut written: SortedSet<Value> = SortedSet::new();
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
            has_changed
                && (self.check)(&other, &with_reduced_budget(reading)).verdict != Verdict::Broken
        })
    }

    /// Returns the first unrecognized status on an `ok` completion, if treating such operations as
    /// indeterminate would change the verdict.
    #[must_use]
    pub fn find_unknown_status<'h>(
        &self,
        history: &'h History,
        reading: &CheckSettings,
        verdict: Verdict,
    ) -> Option<(&'h str, &'h Value)> {
        if !matches!(verdict, Verdict::Held | Verdict::Broken) {
            return None;
        }
        let first = history.events.iter().find_map(unknown_status_field)?;
        let mut other = history.clone();
        for event in &mut other.events {
            if unknown_status_field(event).is_some() {
                event.kind = Kind::Info;
            }
        }
        if !self.has_owners {
            other.rename_reused_processes();
        }
        let is_broken = |verdict: Verdict| verdict == Verdict::Broken;
        let other = (self.check)(&other, reading).verdict;
        (is_broken(other) != is_broken(verdict)).then_some(first)
    }

    /// Returns the outcome with keys such as `1` and `"1"` treated as equal, or `None` if there are
    /// no such keys.
    #[must_use]
    pub fn check_with_unified_keys(
        &self,
        history: &History,
        reading: &CheckSettings,
    ) -> Option<Outcome> {
        let keys = self.key_position()?;
        let history = key_types::with_unified_keys(history, keys)?;
        let has_keys = keys == KeyPosition::InSteps || reading.has_keys(&history);
        has_keys.then(|| (self.check)(&history, reading))
    }

    /// Returns a stricter checker that rejects a history that this checker accepts, if there is
    /// one. The search has a reduced budget and may give up.
    #[must_use]
    pub fn find_stricter_rejecting_checker(
        &self,
        history: &History,
        reading: &CheckSettings,
        verdict: Verdict,
    ) -> Option<&'static Self> {
        let stricter = self.traits.stricter;
        let stricter = stricter.filter(|_| verdict == Verdict::Held && reading.has_real_time)?;
        let stricter = registry::find(stricter)?;
        let knows =
            |event: &Event| !event.process.is_client() || stricter.supports_function(&event.f);
        let reading = with_reduced_budget(reading);
        let is_broken = history.events.iter().all(knows)
            && (stricter.check)(history, &reading).verdict == Verdict::Broken;
        is_broken.then_some(stricter)
    }

    /// Returns whether the checker supports both one object per key and a single object.
    fn may_have_keys(&self) -> bool {
        !self.is_single_object() && !self.traits.is_map
    }

    /// Returns whether the checker depends on the initial values of keys
    /// ([`CheckSettings::registers`]).
    #[must_use]
    pub fn has_initial(&self) -> bool {
        self.traits.has_initial
    }

    /// Returns a value that would make a broken history pass if every register started with it.
    #[must_use]
    pub fn infer_initial_value(
        &self,
        history: &History,
        reading: &CheckSettings,
        outcome: &Outcome,
    ) -> Option<Value> {
        let is_open = self.has_initial() && reading.registers.initial.is_empty();
        if outcome.verdict != Verdict::Broken || !is_open {
            return None;
        }
        let is_keyed = self.traits.is_register && reading.has_keys(history);
        let value = UnwrittenReadFinder { is_keyed, ..UnwrittenReadFinder::default() }
            .find_first(history)?;
        let mut reading = reading.clone();
        reading.registers.initial = vec![(Value::Nil, value.clone())];
        let verdict = (self.check)(history, &reading).verdict;
        matches!(verdict, Verdict::Held | Verdict::NotExercised).then_some(value)
    }
}

fn unknown_status_field(event: &Event) -> Option<(&str, &Value)> {
    if event.kind != Kind::Ok || !event.process.is_client() {
        return None;
    }
    let is_it = |(name, value): &&(Name, Value)| {
        LoggedOutcome::is_status_field(name)
            && value.as_text().is_some()
            && LoggedOutcome::from_field(name, value).is_none()
    };
    event.other.iter().find(is_it).map(|(name, value)| (&**name, value))
}

/// Returns `reading` with a hundredth of the step budget and a tenth of the memory budget.
fn with_reduced_budget(reading: &CheckSettings) -> CheckSettings {
    let (steps_max, memo_bytes_max) = (reading.steps_max / 100, reading.memo_bytes_max / 10);
    CheckSettings { steps_max, memo_bytes_max, ..reading.clone() }
}

/// Returns the history with `acquire` results of 0 treated as failure and 1 as success, or `None`
/// if there are other tokens.
fn tokens_as_success_flags(history: &History) -> Option<History> {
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

/// A search for the first value that was read before being written.
#[derive(Default)]
struct UnwrittenReadFinder<'h> {
    is_keyed: bool,
    written: SortedSet<(&'h Value, &'h Value)>,
    /// The argument of each process's latest invocation.
    last_arguments: SortedMap<&'h Process, &'h Value>,
}

impl<'h> UnwrittenReadFinder<'h> {
    fn find_first(mut self, history: &'h History) -> Option<Value> {
        let clients = history.events.iter().filter(|event| event.process.is_client());
        clients.filter_map(|event| self.unwritten_value(event)).next().cloned()
    }

    /// Returns a value that the event observed before it was written, if any.
    fn unwritten_value(&mut self, event: &'h Event) -> Option<&'h Value> {
        let mut value = &event.value;
        if event.kind == Kind::Invoke {
            self.last_arguments.insert(&event.process, value);
        } else if event.kind != Kind::Ok {
            return None;
        } else if value.is_nil() || event.f == "cas" {
            value = self.last_arguments.get(&event.process).copied()?;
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

    /// Returns an operation's accesses as `(key, value read, value written)`.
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

/// A value that was read with a different type than it was written with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypeMismatch {
    /// The value as written, such as the number `1`.
    pub written: Value,
    /// The value as read, such as the string `"1"`.
    pub read: Value,
}

impl TypeMismatch {
    /// Searches the operations in the outcome's anomalies for such a value. A value that was
    /// written with both types does not count.
    #[must_use]
    pub fn find(history: &History, outcome: &Outcome) -> Option<Self> {
        let blamed = outcome.anomalies.iter().filter(|anomaly| !anomaly.is_allowed);
        let blamed: SortedSet<u64> =
            blamed.flat_map(|anomaly| anomaly.ops.iter().map(|op| op.index)).collect();
        // Values that were read but not yet seen written with the same type, keyed by spelling.
        let mut read: DeterministicMap<ScalarText<'_>, Vec<&Value>> = DeterministicMap::default();
        for event in &history.events {
            if event.kind == Kind::Ok && blamed.contains(&event.index) {
                for_each_scalar(&event.value, &mut |value| {
                    let same =
                        ScalarText::from_value(value).map(|text| read.entry(text).or_default());
                    if let Some(same) = same.filter(|same| !same.contains(&value)) {
                        same.push(value);
                    }
                });
            }
        }
        if read.is_empty() {
            return None;
        }
        let mut written: SortedMap<&Value, &Value> = SortedMap::new();
        // The argument of a read does not count as written.
        let writes = |event: &&Event| {
            event.kind == Kind::Invoke && canonical_register_function(&event.f) != Some("read")
        };
        for event in history.events.iter().filter(writes) {
            for_each_scalar(&event.value, &mut |value| {
                if let Some(same) =
                    ScalarText::from_value(value).and_then(|text| read.get_mut(&text))
                {
                    same.retain(|other| *other != value);
                    written.extend(same.iter().map(|other| (*other, value)));
                }
            });
        }
        let is_left = |other: &Value| {
            let same = ScalarText::from_value(other).and_then(|text| read.get(&text));
            same.is_some_and(|same| same.contains(&other))
        };
        let (read, written) = written.into_iter().find(|(other, _)| is_left(other))?;
        Some(Self { written: written.clone(), read: read.clone() })
    }
}

fn for_each_scalar<'v>(value: &'v Value, take: &mut impl FnMut(&'v Value)) {
    match value {
        Value::Nil | Value::Bool(_) => {}
        Value::List(parts) | Value::Set(parts) => {
            parts.iter().for_each(|part| for_each_scalar(part, take));
        }
        Value::Map(pairs) => pairs.iter().for_each(|(key, value)| {
            for_each_scalar(key, take);
            for_each_scalar(value, take);
        }),
        _ => take(value),
    }
}

/// The text of a value, regardless of its type: the number `1` and the string `"1"` are spelled the
/// same.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum ScalarText<'v> {
    /// An integer, stored as such to avoid the cost of formatting it.
    Int(i64),
    Other(&'v str),
}

impl<'v> ScalarText<'v> {
    fn from_value(value: &'v Value) -> Option<Self> {
        let text = match value {
            Value::Int(int) => return Some(Self::Int(*int)),
            Value::Number(number) => number.as_str(),
            value => value.as_text()?,
        };
        let int = text.parse().ok().filter(|int: &i64| int.to_string() == text);
        Some(int.map_or(Self::Other(text), Self::Int))
    }
}
