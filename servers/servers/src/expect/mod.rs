//! Evaluates the `expect` rules of a cluster file, which replace a check for common invariants.
//!
//! A request with an unknown outcome may or may not count, so it only widens the range of values
//! that a rule allows.

mod calls;
mod rules;

use serde_json::{Value, json};
use squall_clients::PROBE_CLIENT;
use squall_collections::{SortedMap, SortedSet};
use squall_node::code;

use self::calls::{Call, parse_calls};
use self::rules::ValueRule;
pub(crate) use self::rules::{EXPECT, Rule, parse_rules};
use crate::sessions::Connector;

/// Sums of decimal amounts may differ by this much, since they are rounded in binary.
const TOLERANCE: f64 = 1e-6;

/// The requests that concern one entity, and the range of their total effect.
#[derive(Clone, Default)]
struct Tally {
    key: Vec<Value>,
    low: f64,
    high: f64,
    successes: SortedMap<String, u64>,
    unknown: u64,
}

impl Connector {
    /// Returns a line for each rule that is violated.
    ///
    /// # Errors
    /// Fails if a value cannot be read. The text completes "the check".
    pub(crate) async fn evaluate_rules(&self, history: &str) -> Result<Vec<String>, String> {
        let calls = parse_calls(history);
        let mut violations = Vec::new();
        for rule in &self.config.file.rules {
            violations.extend(match rule {
                Rule::Once { operation, per } => find_repetition(&calls, operation, per),
                Rule::Value(rule) => self.find_wrong_value(rule, &calls).await?,
            });
        }
        Ok(violations)
    }

    async fn find_wrong_value(
        &self,
        rule: &ValueRule,
        calls: &[Call],
    ) -> Result<Option<String>, String> {
        let mut tallies = tally_by_entity(rule, calls)?;

        // Before the load, one read shows a wrong `start` or a misspelled result.
        if let Some(read) = self.draw_read(&rule.read).filter(|_| calls.is_empty()) {
            let args: Value = serde_json::from_str(&read.value).unwrap_or_default();
            let key = rule.keys.iter().map(|name| args[name].clone()).collect();
            tallies.push(Tally { key, ..Tally::default() });
        }

        for tally in &tallies {
            let value = self.read_value(rule, &tally.key).await?;
            if let Some(problem) = judge(rule, tally, value.as_ref())? {
                let ValueRule { read, field, keys, .. } = rule;
                let entity = describe_key(keys, &tally.key);
                return Ok(Some(format!("{}.{field}{entity} {problem}", read.name)));
            }
        }
        Ok(None)
    }

    /// Reads one entity's value. Returns `None` if the entity does not exist.
    async fn read_value(&self, rule: &ValueRule, key: &[Value]) -> Result<Option<Value>, String> {
        let name = &rule.read.name;
        let mut body = rule.constants.clone();
        body.extend(rule.keys.iter().cloned().zip(key.iter().cloned()));
        let mut body = Value::from(body);
        self.probe_count.update(|count| count + 1);
        body["type"] = json!(name);
        body["msg_id"] = json!(self.probe_count.get());

        let nodes = self.nodes_for(name);
        let node = *nodes.first().expect("an operation has a node with a port");
        match self.send_body(&mut *self.new_session(node, PROBE_CLIENT), body).await {
            Ok(result) => match result.get(&rule.field) {
                Some(value) => Ok(Some(value.clone())),
                None => Err(format!("found no {} in the result of {name}", rule.field)),
            },
            Err(error)
                if matches!(error.code, code::KEY_DOES_NOT_EXIST | code::PRECONDITION_FAILED) =>
            {
                Ok(None)
            }
            Err(error) => {
                let entity = describe_key(&rule.keys, key);
                Err(format!("could not read {name}{entity} ({})", error.text))
            }
        }
    }
}

fn find_repetition(calls: &[Call], operation: &str, per: &[String]) -> Option<String> {
    let successes = calls.iter().filter(|call| call.is_certain && call.operation == operation);
    let keys = successes.filter_map(|call| call.get_all(per));
    let entities = Vec::from_iter(keys.map(|key| describe_key(per, &key)));

    let mut seen = SortedSet::new();
    let entity = entities.iter().find(|entity| !seen.insert(*entity))?;
    let count = entities.iter().filter(|other| *other == entity).count();
    Some(format!("{operation}{entity} succeeded {count} times, but may succeed only once"))
}

/// Adds up the writes for each entity, in the order of their first use.
fn tally_by_entity(rule: &ValueRule, calls: &[Call]) -> Result<Vec<Tally>, String> {
    let mut tallies: Vec<Tally> = Vec::new();
    let mut indexes = SortedMap::new();
    let mut unplaced = Tally::default();
    for call in calls {
        for writer in rule.writers.iter().filter(|writer| writer.operation == call.operation) {
            let amount = match &writer.amount {
                Some(name) => call.get(name).and_then(to_number).ok_or_else(|| {
                    format!("needs a number in the argument {name} of {}", call.operation)
                })?,
                None => 1.0,
            };
            let Some(key) = call.get_all(&writer.keys) else {
                unplaced.add(&call.operation, writer.sign * amount, false);
                continue;
            };
            let index = *indexes.entry(describe_key(&rule.keys, &key)).or_insert_with(|| {
                tallies.push(Tally { key, ..Tally::default() });
                tallies.len() - 1
            });
            tallies[index].add(&call.operation, writer.sign * amount, call.is_certain);
        }
    }

    // A request whose response would have named its entity may have changed any of them.
    for tally in &mut tallies {
        tally.low += unplaced.low;
        tally.high += unplaced.high;
        tally.unknown += unplaced.unknown;
    }
    Ok(tallies)
}

impl Tally {
    fn add(&mut self, operation: &str, change: f64, is_certain: bool) {
        if is_certain {
            self.low += change;
            self.high += change;
            *self.successes.entry(operation.to_owned()).or_default() += 1;
        } else {
            self.low += change.min(0.0);
            self.high += change.max(0.0);
            self.unknown += 1;
        }
        assert!(self.low <= self.high);
    }

    fn describe_requests(&self) -> String {
        let plural = |count: u64| if count == 1 { "" } else { "s" };
        let mut parts = Vec::from_iter(self.successes.iter().map(|(operation, count)| {
            format!("{count} successful {operation} request{}", plural(*count))
        }));
        if let count @ 1.. = self.unknown {
            parts.push(format!("{count} request{} with an unknown outcome", plural(count)));
        }
        if parts.is_empty() {
            "at the start".to_owned()
        } else {
            format!("after {}", parts.join(" and "))
        }
    }
}

/// Describes what is wrong with an entity's value, if anything.
fn judge(rule: &ValueRule, tally: &Tally, value: Option<&Value>) -> Result<Option<String>, String> {
    let name = format!("{}.{}", rule.read.name, rule.field);
    let is_possible =
        |change: f64| (tally.low - TOLERANCE..=tally.high + TOLERANCE).contains(&change);
    let Some(value) = value.filter(|value| !value.is_null()) else {
        // An entity may be created by its first change.
        return Ok((!is_possible(0.0)).then(|| format!("is missing {}", tally.describe_requests())));
    };

    if rule.is_distinct {
        let items = value.as_array().ok_or_else(|| format!("needs a list in {name}"))?;
        let mut seen = SortedSet::new();
        if let Some(item) = items.iter().find(|item| !seen.insert(item.to_string())) {
            return Ok(Some(format!("has {item} more than once")));
        }
    }

    let number = to_number(value).ok_or_else(|| format!("needs a number or a list in {name}"))?;
    let found =
        if value.is_array() { format!("has length {number}") } else { format!("is {number}") };
    if let Some(start) = rule.start.filter(|start| !is_possible(number - start)) {
        let round = |sum: f64| (sum / TOLERANCE).round() / TOLERANCE.recip().round();
        let mut expected = round(start + tally.low).to_string();
        if tally.high - tally.low > TOLERANCE {
            expected.push_str(&format!(" to {}", round(start + tally.high)));
        }
        return Ok(Some(format!(
            "{found}, but should be {expected} {}",
            tally.describe_requests()
        )));
    }

    let too_low = rule.min.filter(|min| number < *min).map(|min| format!("at least {min}"));
    let too_high = rule.max.filter(|max| number > *max).map(|max| format!("at most {max}"));
    Ok(too_low.or(too_high).map(|bound| format!("{found}, but should be {bound}")))
}

/// Returns a number, one that is written as a string, or the length of a list.
fn to_number(value: &Value) -> Option<f64> {
    match value {
        Value::Array(items) => Some(items.len() as f64),
        Value::String(text) => text.trim().parse().ok().filter(|number: &f64| number.is_finite()),
        other => other.as_f64(),
    }
}

/// Returns a text such as ` for post=3`. A number and the string of its digits are the same key.
fn describe_key(names: &[String], key: &[Value]) -> String {
    let pairs = names.iter().zip(key).map(|(name, value)| match value {
        Value::String(text) => format!(" {name}={text}"),
        other => format!(" {name}={other}"),
    });
    if names.is_empty() { String::new() } else { format!(" for{}", String::from_iter(pairs)) }
}
