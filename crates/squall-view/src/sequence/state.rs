//! Finds the changes to nodes' states that may explain a violation.
//!
//! Most state only grows. So what matters is a list item that is replaced or removed, a number that
//! decreases, a value that a restart loses, and a new leader.

use std::collections::VecDeque;

use serde_json::Value;
use serde_json::value::RawValue;
use squall_collections::{SortedMap, sort};

use super::events::{Moment, Remark};
use super::fields::format_value;

/// Maximum number of changes that are remembered. Older ones are forgotten.
const CHANGES_MAX: usize = 10_000;
/// A field may go back this often, or in a quarter of its changes, before that counts as routine.
const REGRESSIONS_MAX: usize = 3;
const LENGTH_SUFFIX: &str = ".length";

type Fields = SortedMap<String, Value>;

/// The kinds of changes, from the least to the most informative.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ChangeKind {
    Leader,
    Restart,
    Regression,
}

#[derive(Default)]
pub(super) struct StateChanges {
    current: SortedMap<String, Fields>,
    /// The state of each restarted node that has not shown its new one yet.
    before_restart: SortedMap<String, Fields>,
    /// Each change, with the field or list if it is a regression.
    changes: VecDeque<(ChangeKind, Remark, String)>,
    /// For each field or list, the number of its changes and of its regressions.
    counts: SortedMap<String, (usize, usize)>,
}

impl StateChanges {
    pub(super) fn restart(&mut self, node: &str) {
        self.before_restart.extend(self.current.remove_entry(node));
    }

    /// Applies the `fields` of a `view` line.
    pub(super) fn add(&mut self, node: &str, at: Moment, fields: Option<&RawValue>) {
        let Some(Ok(changed)) = fields.map(|it| serde_json::from_str::<Fields>(it.get())) else {
            return;
        };
        let state = self.current.entry(node.to_owned()).or_default();
        let mut found = Vec::new();
        if let Some(old) = self.before_restart.remove(node) {
            let lost = old.iter().filter(|(name, _)| !name.contains('[') && *name != "role");
            let lost = lost.filter_map(|(name, old)| {
                let new = changed.get(name).unwrap_or(&Value::Null);
                let has_grown = old.as_f64().zip(new.as_f64()).is_some_and(|(old, new)| new > old);
                (old != new && !has_grown).then(|| format!("{name} {}", describe_change(old, new)))
            });
            let text = lost.collect::<Vec<_>>().join(", ");
            let text = Some(text).filter(|it| !it.is_empty());
            found.extend(
                text.map(|it| (ChangeKind::Restart, format!("after the restart: {it}"), "")),
            );
        }
        for (name, new) in &changed {
            let field = name.split('[').next().unwrap_or(name).trim_end_matches(LENGTH_SUFFIX);
            let is_regression = |old: &&Value| match (old.as_f64(), new.as_f64()) {
                _ if name.contains('[') => !new.is_null(),
                (Some(old), Some(new)) => new < old,
                _ => false,
            };
            let old = state.get(name).filter(is_regression);
            let counts = self.counts.entry(field.to_owned()).or_default();
            *counts = (counts.0 + 1, counts.1 + usize::from(old.is_some()));
            let text = old.map(|old| format!("{name}: {}", describe_change(old, new)));
            found.extend(text.map(|text| (ChangeKind::Regression, text, field)));
        }
        if changed.get("role").is_some_and(|role| role == "leader") {
            let term = changed.get("term").or_else(|| state.get("term"));
            let term = term.map(|it| format!(" in term {}", format_value(it))).unwrap_or_default();
            found.push((ChangeKind::Leader, format!("becomes the leader{term}"), ""));
        }
        for (kind, text, field) in found {
            let remark = Remark { at, node: node.to_owned(), text };
            self.changes.push_back((kind, remark, field.to_owned()));
        }
        self.changes.drain(..self.changes.len().saturating_sub(CHANGES_MAX));
        state.extend(changed);
        state.retain(|_, value| !value.is_null());
    }

    /// Returns the changes, except those of fields that often go back.
    pub(super) fn notable(&self) -> impl Iterator<Item = (ChangeKind, &Remark)> {
        let is_notable = |field| {
            let (all, regressions) = self.counts.get(field).copied().unwrap_or_default();
            regressions <= REGRESSIONS_MAX.max(all / 4)
        };
        self.changes.iter().filter(move |it| is_notable(&it.2)).map(|it| (it.0, &it.1))
    }
}

/// Describes a change as `3 → 1`, or as `term 3 → 1` for the fields of an object.
fn describe_change(old: &Value, new: &Value) -> String {
    let show = |it: &Value| if it.is_null() { "none".to_owned() } else { format_value(it) };
    let plain = |old, new| format!("{} → {}", show(old), show(new));
    let Some(fields) = old.as_object().filter(|_| new.is_object()) else { return plain(old, new) };
    let mut differing: Vec<_> = fields.iter().filter(|(name, it)| **it != new[*name]).collect();
    sort::by_key(&mut differing, |(_, value)| value.is_object() || value.is_array());
    let parts = differing.iter().map(|(name, it)| format!("{name} {}", plain(it, &new[*name])));
    if differing.is_empty() { plain(old, new) } else { parts.collect::<Vec<_>>().join(", ") }
}
