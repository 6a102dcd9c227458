//! Formats the results for the terminal and for `docs/scorecard.md`, and reads that page back.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::{Figure, Outcome, Relation, Row, machine, topics};
use crate::{Error, root};

const INTRODUCTION: &str = "\
# Scorecard

These are squall's performance figures, each with its method and target. A result in `x` is
squall's figure divided by that of another program in the same run; both are in the details. The
machine is shared, and ratios that depend on disk syncs can differ by a third between runs. A
status is decided before rounding.

`cargo xtask scorecard --out docs/scorecard.md` generates this page; see
[what it needs](../CONTRIBUTING.md#add-a-benchmark). With a topic, it measures only those rows, and
the others keep their result, commit and machine.
";

/// The content of a cell that has no value.
const EMPTY_CELL: &str = "–";
const MISSED: &str = "missed";
const FAILED: &str = "failed";
/// The start of the line that names a topic's machine.
const MACHINE_PREFIX: &str = "Machine: ";

/// A line of the terminal table: topic, metric, result, target, status and note.
type Cells = [String; 6];

/// A row as it appears on the page.
#[derive(Clone)]
struct Entry {
    metric: String,
    result: String,
    details: String,
    target: String,
    status: String,
    commit: String,
    machine: String,
}

/// Formats a number with its unit, using thousands separators and about three significant digits
/// for small values.
pub(super) fn format_quantity(value: f64, unit: &str) -> String {
    let size = value.abs();
    let whole = (value - value.round()).abs() < 1e-9;
    let digits = match size {
        _ if whole => format!("{value:.0}"),
        100.0.. => format!("{value:.0}"),
        10.0.. => format!("{value:.1}"),
        1.0.. => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    };
    let (digits, fraction) = match digits.split_once('.') {
        Some((digits, fraction)) => (String::from(digits), format!(".{fraction}")),
        None => (digits, String::new()),
    };
    let mut number = fraction;
    for (place, digit) in digits.chars().rev().enumerate() {
        if place > 0 && place % 3 == 0 && digit.is_ascii_digit() {
            number.insert(0, ',');
        }
        number.insert(0, digit);
    }
    let space = if unit.is_empty() || unit == "%" { "" } else { " " };
    format!("{number}{space}{unit}")
}

fn row_cells(row: &Row, outcome: &Outcome) -> Cells {
    let measured = |figure: &Figure| format_quantity(figure.value, row.target.unit);
    let met =
        if matches!(row.target.relation, Relation::Informational) { EMPTY_CELL } else { "met" };
    let (result, status, note) = match outcome {
        Outcome::Met(figure) => (measured(figure), met, figure.note.clone()),
        Outcome::Missed(figure) => (measured(figure), MISSED, figure.note.clone()),
        Outcome::Failed(why) => (EMPTY_CELL.into(), FAILED, why.clone()),
        Outcome::NotRun => (EMPTY_CELL.into(), "not run", String::new()),
    };
    let target = row.target.to_string();
    [row.topic.into(), row.figure.into(), result, target, status.into(), note]
}

/// Formats the results as a table for the terminal, with aligned columns.
pub(super) fn render_table<'r>(rows: impl Iterator<Item = (&'r Row, &'r Outcome)>) -> String {
    let heading = ["topic", "metric", "result", "target", "status", ""].map(String::from);
    let body = rows.map(|(row, outcome)| row_cells(row, outcome));
    let lines = std::iter::once(heading).chain(body).collect::<Vec<_>>();
    let width = |column: usize| {
        let cells = lines.iter().map(|line| line[column].chars().count());
        cells.max().unwrap_or(0)
    };
    let widths = [0, 1, 2, 3, 4].map(width);
    let mut text = String::new();
    for line in &lines {
        let mut padded = String::new();
        for (cell, width) in line.iter().zip(widths) {
            padded += cell;
            padded += &" ".repeat(width - cell.chars().count() + 2);
        }
        padded += &line[5];
        text += padded.trim_end();
        text.push('\n');
    }
    text.trim_end().into()
}

/// Writes the page to a file. Rows that were not run keep the result already in that file.
///
/// # Errors
/// Fails if the file cannot be written.
pub(super) fn write_page(path: &Path, rows: &[Row], outcomes: &[Outcome]) -> Result<(), Error> {
    let path = root().join(path);
    let before = fs::read_to_string(&path).unwrap_or_default();
    let stamp = RunMetadata {
        commit: machine::current_commit(),
        date: machine::current_date(),
        machine: machine::describe_machine(),
    };
    let page = render_page(rows, outcomes, &stamp, &before);
    fs::write(&path, page).map_err(|error| Error::Io(path.display().to_string(), error))
}

/// The commit, date and machine of a scorecard run.
pub(super) struct RunMetadata {
    pub(super) commit: String,
    pub(super) date: String,
    pub(super) machine: String,
}

/// Renders `docs/scorecard.md`. Rows that were not run are copied from `before`, the previous page.
pub(super) fn render_page(
    rows: &[Row],
    outcomes: &[Outcome],
    stamp: &RunMetadata,
    before: &str,
) -> String {
    let results = || rows.iter().zip(outcomes);
    let is_measured = |topic| {
        results().any(|(row, outcome)| row.topic == topic && !matches!(outcome, Outcome::NotRun))
    };
    let mut previous = parse_page(before);
    // All results of a topic are from the same machine.
    for row in rows.iter().filter(|row| is_measured(row.topic)) {
        if previous.get(row.figure).is_some_and(|old| old.machine != stamp.machine) {
            previous.remove(row.figure);
        }
    }
    let entries: Vec<(&str, Entry)> = results()
        .map(|(row, outcome)| (row.topic, page_entry(row, outcome, stamp, &previous)))
        .collect();
    let mut page = String::from(INTRODUCTION);
    page += &format!("\nLast updated on {} at commit {}.\n", stamp.date, stamp.commit);
    page += &render_missed_targets(&entries);
    for group in entries.chunk_by(|a, b| a.0 == b.0) {
        page += &render_section(group[0].0, group);
    }
    page
}

/// Returns a row's new entry, or its previous one if the row was not run.
fn page_entry(
    row: &Row,
    outcome: &Outcome,
    stamp: &RunMetadata,
    previous: &BTreeMap<String, Entry>,
) -> Entry {
    let [_, metric, result, target, status, details] =
        row_cells(row, outcome).map(|cell| cell.replace('|', "/").replace('\n', " "));
    let (commit, machine) = (stamp.commit.clone(), stamp.machine.clone());
    let entry = Entry { metric, result, details, target, status, commit, machine };
    if !matches!(outcome, Outcome::NotRun) {
        return entry;
    }
    // A previous status is only valid if the target has not changed.
    let old_entry = previous.get(&entry.metric).filter(|old| old.target == entry.target).cloned();
    old_entry.unwrap_or_else(|| Entry { commit: EMPTY_CELL.into(), ..entry })
}

/// Renders the summary of all rows that missed their target or could not be measured.
fn render_missed_targets(entries: &[(&str, Entry)]) -> String {
    let mut lines = String::new();
    for (topic, Entry { metric, result, target, status, .. }) in entries {
        if status == MISSED || status == FAILED {
            let title = topic_title(topic);
            let anchor = title.to_lowercase().replace(' ', "-");
            lines += &format!("| [{title}](#{anchor}) | {metric} | {result} | {target} |\n");
        }
    }
    if lines.is_empty() {
        return String::from("\n## Missed targets\n\nNone.\n");
    }
    format!(
        "\n## Missed targets\n\n| topic | metric | result | target |\n|---|---|---:|---:|\n{lines}"
    )
}

/// Renders a topic's heading, method and results.
fn render_section(topic: &str, entries: &[(&str, Entry)]) -> String {
    let mut text = format!("\n## {}\n\n", topic_title(topic));
    if let Some(topic) = topics::find(topic) {
        text += topic.method;
        text += "\n\n";
    }
    text += &format!("Command: `cargo xtask scorecard {topic}`\n\n");
    if let Some((_, entry)) = entries.iter().find(|(_, entry)| entry.commit != EMPTY_CELL) {
        text += &format!("{MACHINE_PREFIX}{}\n\n", entry.machine);
    }
    text +=
        "| metric | result | details | target | status | commit |\n|---|---:|---|---:|---|---|\n";
    for (_, Entry { metric, result, details, target, status, commit, .. }) in entries {
        text += &format!("| {metric} | {result} | {details} | {target} | {status} | {commit} |\n");
    }
    text
}

fn topic_title(topic: &str) -> &str {
    topics::find(topic).map_or(topic, |topic| topic.title)
}

/// Returns a page's entries by metric. The summary of missed targets has only four columns, so its
/// rows are skipped.
fn parse_page(page: &str) -> BTreeMap<String, Entry> {
    let (mut entries, mut machine) = (BTreeMap::new(), "");
    for line in page.lines() {
        machine = line.strip_prefix(MACHINE_PREFIX).unwrap_or(machine);
        let row = line.strip_prefix("| ").and_then(|line| line.strip_suffix(" |"));
        let cells: Vec<String> = row.unwrap_or_default().split(" | ").map(String::from).collect();
        if let Ok([metric, result, details, target, status, commit]) =
            <[String; 6]>::try_from(cells)
        {
            let machine = machine.to_owned();
            let entry = Entry { metric, result, details, target, status, commit, machine };
            entries.insert(entry.metric.clone(), entry);
        }
    }
    entries
}
