//! Short descriptions of operations whose value is a map, showing only the relevant fields.

use squall_collections::SortedMap;
use squall_history::{Event, History, Value, shorten};

use crate::base::anomaly::{Anomaly, OpRef};
use crate::base::verdict::Outcome;

/// The fields to show for each function, in order. A list is shown as its length.
pub(crate) type DisplayFields = &'static [(&'static str, &'static [&'static str])];

/// Maximum length of a phrase, in characters.
const TEXT_MAX: usize = 120;

/// Describes the operations of all anomalies and their cores by the fields in `fields`.
pub(crate) fn shorten_descriptions(
    outcome: &mut Outcome,
    history: &History,
    fields: DisplayFields,
) {
    if fields.is_empty() || outcome.anomalies.is_empty() {
        return;
    }
    let mut events: SortedMap<u64, &Event> = SortedMap::new();
    events.extend(history.events.iter().map(|event| (event.index, event)));
    for Anomaly { ops, core, .. } in &mut outcome.anomalies {
        let of_core = core.iter_mut().flat_map(|core| &mut core.ops);
        for OpRef { index, invoke, text, .. } in ops.iter_mut().chain(of_core) {
            // A response without a value repeats the request.
            let response = events.get(index).filter(|event| !event.value.is_nil());
            if let Some(event) = response.or_else(|| events.get(invoke)) {
                *text = describe_event(event, fields);
            }
        }
    }
}

/// Describes an event in one phrase, such as `post letter 7, to n2`.
fn describe_event(event: &Event, display: DisplayFields) -> String {
    let display = display.iter().find(|(f, _)| event.f == *f).map(|(_, fields)| *fields);
    if let (Some(items), Some([name])) = (event.value.as_list(), display) {
        return format!("{} with {}", event.f, pluralize(items.len(), name));
    }
    let field = |name: &&str| {
        let value = event.value.get(name).filter(|value| !value.is_nil())?;
        if let Some(items) = value.as_list() {
            return Some(pluralize(items.len(), name));
        }
        // Write `leader n4` rather than `leader leader n4`.
        let name = if event.f == **name { String::new() } else { format!("{name} ") };
        Some(name + &format_value(value))
    };
    let fields: Vec<String> = display.unwrap_or_default().iter().filter_map(field).collect();
    if fields.is_empty() {
        let is_map = display.is_some() && event.value.as_pairs().is_some();
        return if is_map { event.f.to_string() } else { event.summary() };
    }
    shorten(format!("{} {}", event.f, fields.join(", ")), TEXT_MAX)
}

/// Formats a count with its noun: `1 event`, `2 events`.
fn pluralize(count: usize, names: &str) -> String {
    let name = if count == 1 { names.trim_end_matches('s') } else { names };
    format!("{count} {name}")
}

/// Formats a value as EDN, omitting the quotes around simple names.
fn format_value(value: &Value) -> String {
    let is_plain = |text: &&str| {
        !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it))
    };
    value.as_text().filter(is_plain).map_or_else(|| value.to_edn(), str::to_owned)
}
