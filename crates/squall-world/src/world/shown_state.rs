//! The state that programs publish with `show`, which becomes the trace's `view` lines.
//!
//! Like assertions, these messages are never posted, so they do not change a run's hash. A list is
//! traced as `NAME.length` and one field `NAME[INDEX]` per item, so that only changed items appear.

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::to_raw_value;
use squall_collections::SortedMap;
use squall_history::trace::{Kind, Line};

use super::World;
use crate::host::PrintedMessage;

/// Maximum number of names of one node. Further names are ignored.
const NAMES_MAX: usize = 32;
/// Maximum number of items of a list. Earlier items are left out.
const ITEMS_MAX: usize = 64;
/// Maximum size of a name, and of a value or an item as JSON. A larger one is truncated.
const NAME_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 1_000;

/// For each name of a node, the fields that stand for it in the trace.
pub(super) type ShownState = SortedMap<String, SortedMap<String, Value>>;

/// The message; see `docs/timer.md`.
#[derive(Deserialize)]
struct Show {
    values: SortedMap<String, Value>,
    /// The index of the first item that is sent, for lists that do not begin at 0.
    #[serde(default)]
    offsets: SortedMap<String, u32>,
}

impl World {
    /// Traces a program's message if it shows state, and returns whether it does.
    pub(super) fn record_shown_state(&mut self, printed: &PrintedMessage) -> bool {
        if printed.dest != "timer" || printed.name != "show" {
            return false;
        }
        match serde_json::from_slice(&printed.body) {
            Ok(show) if self.journal.is_enabled() => {
                let changes = apply(self.shown_states.entry(printed.by).or_default(), show);
                if let Some(fields) = to_raw_value(&changes).ok().filter(|_| !changes.is_empty()) {
                    let (e, node) = (self.journal.next_line_number(), printed.by.index());
                    let mut line = Line::new(e, self.now, Kind::View, &self.actors[node].name);
                    line.fields = Some(&fields);
                    self.journal.write_line(&line);
                }
            }
            Ok(_) => {}
            Err(error) => {
                let what = format!("the message show is malformed: {error}");
                self.report_undeliverable(printed, what, "see \"State\" in docs/timer.md");
            }
        }
        true
    }
}

/// Updates a node's state, and returns the fields that have changed.
fn apply(state: &mut ShownState, Show { values, offsets }: Show) -> SortedMap<String, Value> {
    let mut changes = SortedMap::new();
    for (name, value) in values {
        let offset = offsets.get(&name).map_or(0, |it| *it as usize);
        let name = truncate(&name, NAME_BYTES_MAX).unwrap_or(name);
        if state.len() >= NAMES_MAX && !state.contains_key(&name) {
            continue;
        }
        let fields = flatten(&name, value, offset);
        let old = state.remove(&name).unwrap_or_default();
        let new = fields.iter().filter(|(field, value)| old.get(*field) != Some(value));
        changes.extend(new.map(|(field, value)| (field.clone(), value.clone())));
        let removed = old.into_keys().filter(|field| !fields.contains_key(field));
        changes.extend(removed.map(|field| (field, Value::Null)));
        state.insert(name, fields);
    }
    changes
}

fn flatten(name: &str, value: Value, offset: usize) -> SortedMap<String, Value> {
    let limit = |it: Value| truncate(&it.to_string(), VALUE_BYTES_MAX).map_or(it, Value::String);
    let mut fields = SortedMap::new();
    if let Value::Array(items) = value {
        fields.insert(format!("{name}.length"), (offset + items.len()).into());
        let skipped = items.len().saturating_sub(ITEMS_MAX);
        let items = (offset..).zip(items).skip(skipped);
        fields.extend(items.map(|(index, item)| (format!("{name}[{index}]"), limit(item))));
    } else {
        fields.insert(name.to_owned(), limit(value));
    }
    fields.retain(|_, value| !value.is_null());
    fields
}

/// Returns the start of a text that is too long.
fn truncate(text: &str, bytes_max: usize) -> Option<String> {
    let end = (0..=bytes_max).rev().find(|at| text.is_char_boundary(*at))?;
    (text.len() > bytes_max).then(|| format!("{}…", &text[..end]))
}
