//! The rows of a report that count each operation's responses.

use std::collections::BTreeMap;

use squall_history::wrap_text;
use squall_terminal::out::{COLUMNS, escape_for_display, format_thousands, pluralize};
use squall_workbench::hunt::FunctionOutcomes;
use squall_world::real::NO_STATUS;

use super::report::MARGIN;

/// Further operations are only counted, so that a report fits on one screen.
const OPERATIONS_MAX: usize = 8;

/// Passes each row's name and text to `row`.
pub(crate) fn write_rows(
    functions: &BTreeMap<String, FunctionOutcomes>,
    row: &mut dyn FnMut(&str, &str),
) {
    for (index, line) in to_lines(functions).iter().enumerate() {
        row(if index == 0 { "responses" } else { "" }, line);
    }
}

/// Returns lines such as `like  1,204 × 200, 12 × 409`.
fn to_lines(functions: &BTreeMap<String, FunctionOutcomes>) -> Vec<String> {
    let answered = functions.iter().filter(|(_, outcomes)| !outcomes.responses.is_empty());
    let shown = answered.clone().take(OPERATIONS_MAX);
    let width = shown.clone().map(|(f, _)| f.chars().count()).max().unwrap_or(0);

    let mut lines = Vec::new();
    for (f, outcomes) in shown {
        // No-break spaces keep each count with its response.
        let counts = outcomes.responses.iter().map(|(response, count)| {
            let count = format_thousands(*count);
            match response.as_str() {
                NO_STATUS => format!("{count}\u{a0}unanswered"),
                status if status.parse::<u16>().is_ok() => format!("{count}\u{a0}×\u{a0}{status}"),
                result => format!("{count}\u{a0}{result}"),
            }
        });
        let text = format!("{f:\u{a0}<width$}\u{a0} {}", Vec::from_iter(counts).join(", "));
        let wrapped = wrap_text(&escape_for_display(&text), COLUMNS - MARGIN, "  ");
        lines.extend(wrapped.iter().map(|line| line.replace('\u{a0}', " ")));
    }

    if let more @ 1.. = answered.count().saturating_sub(OPERATIONS_MAX) {
        lines.push(format!("and {}, which --json lists", pluralize(more as u64, "more operation")));
    }
    lines
}

pub(crate) fn to_json(functions: &BTreeMap<String, FunctionOutcomes>) -> serde_json::Value {
    let responses = functions.iter().map(|(f, outcomes)| (f, &outcomes.responses));
    serde_json::json!(BTreeMap::from_iter(responses))
}
