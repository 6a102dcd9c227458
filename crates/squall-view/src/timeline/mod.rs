//! `timeline.html`: the operations of every process, with time running from top to bottom.
//!
//! Each process has a column, and the height of a box is the duration of its operation.

mod columns;

use std::fmt::{self, Write};

use squall_collections::sort;
use squall_history::{Kind, Operation, Process, Value};

use self::columns::Columns;
use crate::color;
use crate::plots::time_ticks;
use crate::run::{Fault, Run};
use crate::svg::Px;
use crate::text::{EscapedText, format_count, format_duration, format_seconds, truncate};

const STYLE: &str = include_str!("style.css");
/// The hash of the style sheet, which is the only resource that the content security policy allows.
const STYLE_HASH: &str = "sha256-7FO4yU/02P6u9i4Q9GY9vasSlCyQP/VDM2Wfj6zZPFA=";
/// Maximum number of operations shown; more would take a browser seconds to render.
const OPERATIONS_MAX: usize = 50_000;

const COLUMN_WIDTH: f32 = 100.0;
/// Width reserved for timestamps, left of the columns.
const GUTTER: f32 = 64.0;
/// Height of a line of text.
const LINE_HEIGHT: f32 = 14.0;
const HEIGHT_MIN: f32 = 500.0;
/// Maximum average height per operation.
const HEIGHT_PER_OP_MAX: f32 = 48.0;
const COLUMN_CHARS: usize = 15;

/// Returns the contents of `timeline.html`.
pub(crate) fn draw(run: &Run<'_>) -> String {
    let mut out = String::new();
    Timeline::new(run).write(&mut out).expect("writing to a string cannot fail");
    out
}

struct Timeline<'r> {
    run: &'r Run<'r>,
    operations: &'r [Operation<'r>],
    columns: Columns<'r>,
    height: f32,
}

impl<'r> Timeline<'r> {
    fn new(run: &'r Run<'r>) -> Self {
        let operations = &run.operations[..run.operations.len().min(OPERATIONS_MAX)];
        let columns = Columns::from_operations(operations);
        let height = required_height(run, operations, &columns);
        Self { run, operations, columns, height }
    }

    /// Returns the y coordinate for a time, leaving space for one line of text at the top.
    fn time_to_y(&self, at_ns: u64) -> f32 {
        LINE_HEIGHT + self.height * (at_ns as f32 / self.run.end_ns.max(1) as f32)
    }

    fn write(&self, out: &mut String) -> fmt::Result {
        let title = format!("{}: timeline of operations", self.run.workload);
        let title = EscapedText(&title);
        writeln!(
            out,
            "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\"/>\n\
             <meta http-equiv=\"Content-Security-Policy\" \
             content=\"default-src 'none'; style-src '{STYLE_HASH}'\"/>\n\
             <title>{title}</title>\n<style>{STYLE}</style>\n</head>\n<body>\n<h1>{title}</h1>"
        )?;
        self.write_summary(out)?;
        let faults = usize::from(!self.run.faults.is_empty());
        let width = Px(GUTTER + COLUMN_WIDTH * (self.columns.names.len() + faults) as f32);
        let height = Px(self.height + 4.0 * LINE_HEIGHT);
        writeln!(out, "<header><svg width=\"{width}\" height=\"22\">")?;
        if faults == 1 {
            writeln!(out, "<text x=\"{}\" y=\"15\">faults</text>", Px(GUTTER + 4.0))?;
        }
        for (column, name) in self.columns.names.iter().enumerate() {
            let x = Px(self.column_to_x(column) + 4.0);
            writeln!(
                out,
                "<text x=\"{x}\" y=\"15\">{}</text>",
                EscapedText(&truncate(name, COLUMN_CHARS))
            )?;
        }
        writeln!(out, "</svg></header>\n<main><svg width=\"{width}\" height=\"{height}\">")?;
        self.write_time_axis(&width, out)?;
        self.write_faults(&width, out)?;
        for (place, operation) in self.operations.iter().enumerate() {
            self.write_operation(place, operation, out)?;
        }
        out.write_str("</svg></main>\n</body>\n</html>\n")
    }

    fn column_to_x(&self, column: usize) -> f32 {
        GUTTER + COLUMN_WIDTH * (column + usize::from(!self.run.faults.is_empty())) as f32
    }

    fn write_summary(&self, out: &mut String) -> fmt::Result {
        let clock = if self.run.is_virtual { "virtual" } else { "real" };
        let count = |kind| self.operations.iter().filter(|it| it.outcome() == kind).count();
        let (ok, info, fail) = (count(Kind::Ok), count(Kind::Info), count(Kind::Fail));
        let all = self.run.operations.len();
        writeln!(
            out,
            "<p>{} in {} of {clock} time. The height of a box shows its duration; hover over it \
             for details.</p>\n<p><svg width=\"620\" height=\"20\"><rect class=\"ok\" x=\"1\" \
             y=\"3\" width=\"14\" height=\"14\"/><text x=\"21\" y=\"14\">ok: {ok}</text><rect \
             class=\"info\" x=\"121\" y=\"3\" width=\"14\" height=\"14\"/><text x=\"141\" \
             y=\"14\">? info, outcome unknown: {info}</text><rect class=\"fail\" x=\"341\" \
             y=\"3\" width=\"14\" height=\"14\"/><text x=\"361\" y=\"14\">✗ fail, did not \
             happen: {fail}</text></svg></p>",
            format_count(all, "operation"),
            format_seconds(self.run.end_ns)
        )?;
        if all > self.operations.len() {
            let rest = format_count(all - self.operations.len(), "later operation");
            writeln!(
                out,
                "<p><strong>{rest} not shown; history.txt has all of them.</strong></p>"
            )?;
        }
        Ok(())
    }

    fn write_time_axis(&self, width: &Px, out: &mut String) -> fmt::Result {
        let mut counts = 1..2_000_u64;
        let count_max = counts.find(|count| *count as f32 * 60.0 > self.height).unwrap_or(2_000);
        for (at, label) in time_ticks(self.run.end_ns, count_max) {
            let (line, text) = (Px(self.time_to_y(at)), Px(self.time_to_y(at) + 4.0));
            write!(out, "<path class=\"tick\" d=\"M{GUTTER} {line}H{width}\"/>")?;
            let x = Px(GUTTER - 6.0);
            writeln!(
                out,
                "<text class=\"faint\" x=\"{x}\" y=\"{text}\" text-anchor=\"end\">{label}</text>"
            )?;
        }
        Ok(())
    }

    /// Shades the duration of each fault and labels it with a box. Overlapping boxes share the
    /// width.
    fn write_faults(&self, width: &Px, out: &mut String) -> fmt::Result {
        let end = |fault: &Fault| fault.end.map_or(self.run.end_ns, |end| end.1);
        let mut free: Vec<u64> = Vec::new();
        let mut lanes = Vec::new();
        for fault in &self.run.faults {
            let lane = free.iter().position(|free| *free <= fault.begin.1).unwrap_or(free.len());
            free.resize(free.len().max(lane + 1), 0);
            free[lane] = end(fault);
            lanes.push(lane);
        }
        let lane_width = COLUMN_WIDTH / free.len().max(1) as f32;
        for (fault, lane) in self.run.faults.iter().zip(lanes) {
            let (top, bottom) = (self.time_to_y(fault.begin.1), self.time_to_y(end(fault)));
            let (y, height) = (Px(top), Px((bottom - top).max(2.0)));
            let x = GUTTER + lane_width * lane as f32;
            let ink = color::for_fault(&fault.kind);
            let took = format_duration(end(fault).saturating_sub(fault.begin.1));
            let about = format!("{} for {took}\n{}", fault.kind, fault.targets);
            let (x, text, line) = (Px(x), Px(x + 3.0), Px(top + 11.0));
            let band = Px(GUTTER);
            write!(
                out,
                "<rect x=\"{band}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" \
                 fill=\"{ink}\" fill-opacity=\"0.3\"/><g><title>{}</title>\
                 <rect x=\"{x}\" y=\"{y}\" width=\"{}\" height=\"{height}\" fill=\"{ink}\"/>",
                EscapedText(&about),
                Px(lane_width - 3.0)
            )?;
            let name = truncate(&fault.kind, COLUMN_CHARS / free.len());
            writeln!(out, "<text x=\"{text}\" y=\"{line}\">{}</text></g>", EscapedText(&name))?;
        }
        Ok(())
    }

    fn write_operation(
        &self,
        place: usize,
        operation: &Operation<'_>,
        out: &mut String,
    ) -> fmt::Result {
        let (column, room_ns) = self.columns.placements[place];
        let begin = operation.invocation.time;
        let end = operation.completion.map_or(self.run.end_ns, |completion| completion.time);
        let (x, top) = (self.column_to_x(column), self.time_to_y(begin));
        let height = (self.time_to_y(end) - top).max(2.0);
        let outcome = operation.outcome();
        write!(
            out,
            "<g><title>{}</title><rect class=\"{}\" x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\"/>",
            EscapedText(&self.tooltip(operation, end)),
            outcome.as_str(),
            Px(x + 1.0),
            Px(top),
            Px(COLUMN_WIDTH - 5.0),
            Px(height)
        )?;
        // Put the label inside the box, or below it if the box is too short. Omit it if the next
        // operation follows too closely.
        let line = if height < LINE_HEIGHT { top + height + 9.5 } else { top + 11.0 };
        if self.time_to_y(begin.saturating_add(room_ns)) >= line + 2.5 {
            let sign = match outcome {
                Kind::Ok | Kind::Invoke => "",
                Kind::Info => "? ",
                Kind::Fail => "✗ ",
            };
            let text = format!("{sign}{}", operation_label(operation));
            let (x, y) = (Px(x + 4.0), Px(line));
            write!(
                out,
                "<text x=\"{x}\" y=\"{y}\">{}</text>",
                EscapedText(&truncate(&text, COLUMN_CHARS))
            )?;
        }
        out.write_str("</g>\n")
    }

    /// Returns the tooltip for an operation.
    fn tooltip(&self, operation: &Operation<'_>, end: u64) -> String {
        let begin = operation.invocation.time;
        let node = operation.invocation.node.as_deref();
        let to_node = node.map_or_else(String::new, |node| format!(" to {node}"));
        let process = process_name(&operation.invocation.process);
        let took = format_duration(end.saturating_sub(begin));
        let clock = if self.run.is_virtual { "virtual" } else { "real" };
        let mut about = format!("{process}{to_node}: {}\n", operation_label(operation));
        about.push_str(&match operation.completion {
            Some(completion) => format!("{} after {took}", completion.kind.as_str()),
            None => format!("no response after {took}"),
        });
        about.push_str(&format!(
            "\nfrom {} to {} of {clock} time",
            format_duration(begin),
            format_duration(end)
        ));
        if let Some(error) = operation.error() {
            about.push_str(&format!("\nerror {}", truncate(&error.to_edn(), 300)));
        }
        about.push_str(&format!("\nevent {} of the history", operation.invocation.index));
        about
    }
}

/// Returns an operation's label: its function and value, or the steps of a transaction.
fn operation_label(operation: &Operation<'_>) -> String {
    let value = operation.value();
    let steps = value.as_list().unwrap_or_default();
    let step = |step: &Value| {
        let (first, rest) = step.as_list()?.split_first()?;
        let rest = rest.iter().map(|value| format!(" {}", value.to_edn()));
        Some(format!("{}{}", first.as_text()?, rest.collect::<String>()))
    };
    let text = match steps.iter().map(step).collect::<Option<Vec<_>>>() {
        Some(steps) if !steps.is_empty() => steps.join(", "),
        _ if value.is_nil() => operation.f().to_owned(),
        _ => format!("{} {}", operation.f(), value.to_edn()),
    };
    squall_history::shorten(text, 300)
}

/// Returns a process's name for a column heading.
fn process_name(process: &Process) -> String {
    match process {
        Process::Client(number) => format!("client {number}"),
        other => other.to_value().as_text().map_or_else(|| "process".to_owned(), str::to_owned),
    }
}

/// Returns a timeline height that is just enough to fit the labels of most operations.
fn required_height(run: &Run<'_>, operations: &[Operation<'_>], columns: &Columns<'_>) -> f32 {
    let mut rooms: Vec<u64> = columns.placements.iter().map(|(_, room_ns)| *room_ns).collect();
    sort::ascending(&mut rooms);
    let usual = rooms.get(rooms.len() / 4).copied().unwrap_or(run.end_ns).max(1);
    let height = LINE_HEIGHT * (run.end_ns as f32 / usual as f32);
    height.min(HEIGHT_PER_OP_MAX * operations.len() as f32).max(HEIGHT_MIN)
}
