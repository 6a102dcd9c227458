//! The requests of a history that took effect, or may have.

use serde_json::Value;
use squall_collections::SortedMap;
use squall_world::operations::RESULT_KEY;

pub(super) struct Call {
    pub(super) operation: String,
    /// The arguments and, after a success, the result.
    value: Value,
    /// Whether it succeeded. Otherwise, its outcome is unknown.
    pub(super) is_certain: bool,
}

impl Call {
    /// Returns an argument or a result.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.value.get(name).or_else(|| self.value[RESULT_KEY].get(name))
    }

    /// Returns the values of all these fields, unless one is a result that never arrived.
    pub(super) fn get_all(&self, names: &[String]) -> Option<Vec<Value>> {
        names.iter().map(|name| self.get(name).cloned()).collect()
    }
}

/// Reads a history in the format that a check gets.
pub(super) fn parse_calls(history: &str) -> Vec<Call> {
    let mut calls = Vec::new();
    let mut pending = SortedMap::new();
    for mut event in history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        // The events of faults have a name instead of a number.
        let Some(process) = event["process"].as_i64() else { continue };
        let operation = event["f"].as_str().unwrap_or_default().to_owned();
        let value = event["value"].take();
        if event["type"] == "invoke" {
            calls.extend(pending.insert(process, Call { operation, value, is_certain: false }));
            continue;
        }

        let Some(call) = pending.remove(&process) else { continue };
        if event["type"] == "ok" {
            calls.push(Call { value, is_certain: true, ..call });
        } else if event["type"] != "fail" {
            calls.push(call);
        }
    }
    calls.extend(pending.into_values());
    calls
}
