//! Normalizes transactions that are written as objects.
//!
//! | input | interpretation |
//! |---|---|
//! | `[{"op":"r","key":"x","value":1},{"op":"put","k":"y","v":2}]` | `[["r","x",1],["w","y",2]]` |
//! | `[{"read":{"x":1}},{"write":["y",2]}]` | the same |
//! | `{"reads":{"x":1},"writes":{"y":2}}`, also as fields of the event | the same |
//! | `{"ops":[["r","x",1],["w","y",2]]}` | the same |
//!
//! Reads and writes in separate objects are unordered. The reads are placed first, except those
//! that return the transaction's own writes.
//!
//! Either all transactions in a history are converted, or none are.

use squall_collections::{SortedMap, sort};

use crate::event::{Event, History, Kind, Name, Process};
use crate::value::Value;

/// The functions of a step, with their case-insensitive aliases.
const FUNCTIONS: [(&str, &[&str]); 3] = [
    ("r", &["r", "read", "reads", "get", "gets", "read_set", "readset"]),
    ("w", &["w", "write", "writes", "put", "puts", "set", "sets", "write_set", "writeset"]),
    ("append", &["append", "appends"]),
];
/// Field names for a step's function, key and value.
const FUNCTION_FIELDS: [&str; 8] = ["op", "f", "type", "action", "fn", "func", "kind", "operation"];
const KEY_FIELDS: [&str; 7] = ["key", "k", "register", "variable", "var", "object", "obj"];
const VALUE_FIELDS: [&str; 4] = ["value", "v", "val", "result"];
/// Field names for the list of steps.
const STEP_LIST_FIELDS: [&str; 6] = ["ops", "operations", "steps", "mops", "txn", "transaction"];
/// Number of events sampled to detect objects. A program writes all its transactions in the same
/// format.
const SAMPLE_EVENTS: usize = 100;

fn parse_function(text: &str) -> Option<&'static str> {
    let is_it = |words: &&[&str]| words.iter().any(|other| other.eq_ignore_ascii_case(text));
    FUNCTIONS.iter().find(|(_, words)| is_it(words)).map(|(name, _)| *name)
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq)]
struct Step {
    f: &'static str,
    key: Value,
    /// `None` if the step has no value field.
    value: Option<Value>,
    /// Whether the key came from an object's field name, and is therefore a string.
    is_key_from_name: bool,
}

impl Step {
    fn is_read(&self) -> bool {
        self.f == "r"
    }

    fn has_same_function_and_key(&self, other: &Self) -> bool {
        self.f == other.f && self.key == other.key
    }

    /// Returns whether `read` returned the value that this step wrote.
    fn is_observed_by(&self, read: &Self) -> bool {
        let met = read.value.as_ref().map(|value| match (self.f, value.as_list()) {
            ("append", Some(list)) => list.last(),
            _ => Some(value),
        });
        !self.is_read() && self.key == read.key && met.flatten() == self.value.as_ref()
    }

    fn into_value(self) -> Value {
        let parts = [Some(self.f.into()), Some(self.key), self.value];
        parts.into_iter().flatten().collect()
    }
}

/// Converts every transaction to a list of steps, if any is written with objects.
pub(super) fn normalize_transactions(history: &mut History) {
    let clients = || history.events.iter().filter(|event| event.process.is_client());
    if !clients().take(SAMPLE_EVENTS).any(has_object_steps) {
        return;
    }
    // A two-element list in a read is a key and value if writes use that shape, and otherwise two
    // keys.
    let has_pairs = clients().any(|event| has_key_value_pair_write(&event.value));
    let steps = |event: &Event| match steps_value(event) {
        Value::Nil => Some(Vec::new()),
        value => StepParser { has_pairs }.parse_steps(&value),
    };
    let Some(mut all) = clients().map(steps).collect::<Option<Vec<_>>>() else { return };
    convert_numeric_keys(&mut all);
    // The position of each process's last invocation.
    let mut invoked: SortedMap<&Process, usize> = SortedMap::new();
    for (at, event) in clients().enumerate() {
        if event.kind == Kind::Invoke {
            invoked.insert(&event.process, at);
        } else if let Some(&begun) = invoked.get(&event.process) {
            let (before, rest) = all.split_at_mut(at);
            align_steps(&mut before[begun], &mut rest[0]);
        }
    }
    let events = history.events.iter_mut().filter(|event| event.process.is_client());
    for (event, mut steps) in events.zip(all).filter(|(_, steps)| !steps.is_empty()) {
        if event.kind == Kind::Invoke {
            for step in steps.iter_mut().filter(|step| step.is_read()) {
                step.value = Some(Value::Nil);
            }
        }
        if fields_with_steps(event).next().is_some() {
            event.other.retain(|(name, _)| !is_steps_field(name));
        }
        event.value = steps.into_iter().map(Step::into_value).collect();
    }
}

fn has_object_steps(event: &Event) -> bool {
    match &event.value {
        Value::Nil => fields_with_steps(event).next().is_some(),
        Value::Map(_) => true,
        value => matches!(value.as_list(), Some([Value::Map(_), ..])),
    }
}

/// Returns the fields that hold the steps of a transaction without a value.
fn fields_with_steps(event: &Event) -> impl Iterator<Item = &(Name, Value)> {
    let is_transaction = event.value.is_nil() && matches!(&*event.f, "txn" | "transaction");
    event.other.iter().filter(move |(name, _)| is_transaction && is_steps_field(name))
}

fn is_steps_field(name: &str) -> bool {
    STEP_LIST_FIELDS.contains(&name) || parse_function(name).is_some()
}

/// Returns an event's value, or an object made of its step fields.
fn steps_value(event: &Event) -> Value {
    let fields = fields_with_steps(event);
    let fields: Vec<_> = fields.map(|(name, value)| (Value::str(&**name), value.clone())).collect();
    if fields.is_empty() { event.value.clone() } else { Value::map(fields) }
}

/// Returns whether `value` contains a write of the shape `{"w":["x",1]}`.
fn has_key_value_pair_write(value: &Value) -> bool {
    match value {
        Value::List(steps) => steps.iter().any(has_key_value_pair_write),
        Value::Map(members) => members.iter().any(|(name, given)| {
            let f = name.as_text().and_then(parse_function);
            f.is_some_and(|f| f != "r")
                && given.as_pair().is_some_and(|(key, _)| key.as_list().is_none())
        }),
        _ => false,
    }
}

/// A parser for steps. Its methods return `None` for anything that is not a step.
struct StepParser {
    has_pairs: bool,
}

impl StepParser {
    fn parse_steps(&self, value: &Value) -> Option<Vec<Step>> {
        match value {
            Value::List(steps) => {
                let steps: Option<Vec<_>> =
                    steps.iter().map(|step| self.parse_step_group(step)).collect();
                Some(steps?.into_iter().flatten().collect())
            }
            Value::Map(members) => match &members[..] {
                [(name, steps)]
                    if name.as_text().is_some_and(|name| STEP_LIST_FIELDS.contains(&name)) =>
                {
                    self.parse_steps(steps)
                }
                _ => self.parse_step_group(value),
            },
            _ => None,
        }
    }

    /// Parses one step, or an unordered group of steps.
    fn parse_step_group(&self, value: &Value) -> Option<Vec<Step>> {
        if let Some([f, key, rest @ ..]) = value.as_list() {
            let f = parse_function(f.as_text()?)
                .filter(|f| rest.len() == 1 || *f == "r" && rest.is_empty());
            let (key, value) = (key.clone(), rest.first().cloned());
            return Some(vec![Step { f: f?, key, value, is_key_from_name: false }]);
        }
        let Value::Map(members) = value else { return None };
        if let Some(step) = parse_step_object(members) {
            return Some(vec![step]);
        }
        let mut steps = Vec::new();
        for (name, given) in members.iter() {
            steps.extend(self.parse_arguments(parse_function(name.as_text()?)?, given)?);
        }
        sort::by_key(&mut steps, |step| !step.is_read());
        Some(steps)
    }

    /// Parses the arguments of one function: `{"x":1}`, `["x",1]`, `[["x",1]]`, or only keys.
    fn parse_arguments(&self, f: &'static str, given: &Value) -> Option<Vec<Step>> {
        let step = |(key, value): (&Value, &Value), is_key_from_name| Step {
            f,
            key: key.clone(),
            value: Some(value.clone()),
            is_key_from_name,
        };
        let only_key =
            |key: &Value| Step { f, key: key.clone(), value: None, is_key_from_name: false };
        match (given, given.as_pair()) {
            (Value::Nil, _) => Some(Vec::new()),
            (Value::Map(pairs), _) => {
                Some(pairs.iter().map(|(key, value)| step((key, value), true)).collect())
            }
            (_, Some(pair)) if pair.0.as_list().is_none() && (f != "r" || self.has_pairs) => {
                Some(vec![step(pair, false)])
            }
            (Value::List(parts), _) if parts.iter().all(|part| part.as_pair().is_some()) => {
                Some(parts.iter().filter_map(|part| Some(step(part.as_pair()?, false))).collect())
            }
            (Value::List(keys), _) if f == "r" => {
                let are_plain = keys.iter().all(|key| key.as_list().is_none());
                are_plain.then(|| keys.iter().map(only_key).collect())
            }
            (Value::Int(_) | Value::Str(_) | Value::Keyword(_), _) if f == "r" => {
                Some(vec![only_key(given)])
            }
            _ => None,
        }
    }
}

/// Parses an object with separate fields for the function, key and value.
fn parse_step_object(members: &[(Value, Value)]) -> Option<Step> {
    let (mut f, mut key, mut value) = (None, None, None);
    for (name, field) in members {
        let name = name.as_text()?;
        let place = if FUNCTION_FIELDS.contains(&name) {
            &mut f
        } else if KEY_FIELDS.contains(&name) {
            &mut key
        } else if VALUE_FIELDS.contains(&name) {
            &mut value
        } else {
            return None;
        };
        if place.replace(field.clone()).is_some() {
            return None;
        }
    }
    let f = parse_function(f?.as_text()?)?;
    let is_complete = f == "r" || value.is_some();
    is_complete.then_some(Step { f, key: key?, value, is_key_from_name: false })
}

/// Converts keys that came from field names to numbers, if other keys are numbers.
fn convert_numeric_keys(all: &mut [Vec<Step>]) {
    let others = || all.iter().flatten().filter(|step| !step.is_key_from_name);
    if !others().any(|step| step.key.as_int().is_some()) {
        return;
    }
    for step in all.iter_mut().flatten().filter(|step| step.is_key_from_name) {
        if let Some(number) = step.key.as_text().and_then(|text| text.parse().ok()) {
            step.key = Value::Int(number);
        }
    }
}

/// Aligns the steps of a transaction's request and response, so that both have the same order.
fn align_steps(invoked: &mut Vec<Step>, answered: &mut Vec<Step>) {
    if answered.is_empty() {
        return;
    }
    let is_same = invoked.len() == answered.len()
        && invoked
            .iter()
            .zip(answered.iter())
            .all(|(invoked, returned)| invoked.has_same_function_and_key(returned));
    if !is_same {
        // A response may contain only the reads.
        let returned = |step: &Step| {
            answered.iter().find(|returned| returned.has_same_function_and_key(step)).cloned()
        };
        let is_invoked =
            |returned: &Step| invoked.iter().any(|step| step.has_same_function_and_key(returned));
        let steps = invoked.iter().map(|step| match returned(step) {
            None if !step.is_read() => Some(step.clone()),
            returned => returned,
        });
        match steps.collect::<Option<Vec<_>>>().filter(|_| answered.iter().all(is_invoked)) {
            Some(steps) => *answered = steps,
            None => return,
        }
    }
    // Reorder only reads that came from objects, since lists are already ordered.
    let is_own = |step: &Step| {
        step.is_key_from_name
            && step.is_read()
            && answered.iter().any(|other| other.is_observed_by(step))
    };
    let own: Vec<bool> = answered.iter().map(is_own).collect();
    for steps in [invoked, answered] {
        let (last, first): (Vec<_>, Vec<_>) =
            std::mem::take(steps).into_iter().zip(&own).partition(|(_, own)| **own);
        steps.extend(first.into_iter().chain(last).map(|(step, _)| step));
    }
}
