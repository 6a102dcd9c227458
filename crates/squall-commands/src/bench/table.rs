//! Formats the comparison as a table, for the terminal or in Markdown.

use std::collections::BTreeSet;
use std::path::PathBuf;

use squall_view::format_rounded;
use squall_workbench::RunVerdict;

use super::{Bench, RunResult, display_value};
use squall_terminal::out::{Painter, escape_for_display, shell_quote};

/// Column headings, and the metric that each column shows.
const COLUMNS: &[(&str, &str)] = &[
    ("ok/s", "ok-rate"),
    ("p50 ms", "latency-p50"),
    ("p95 ms", "latency-p95"),
    ("p99 ms", "latency-p99"),
    ("max ms", "latency-max"),
    ("stable p50", "stable-p50"),
    ("stable max", "stable-max"),
    ("msgs/op", "msgs-per-op"),
];

/// Maximum number of failing runs to explain.
const EXPLAINED_RUNS_MAX: usize = 10;

impl Bench {
    /// Returns a title such as `broadcast by topology and rate`.
    pub(super) fn title(&self) -> String {
        let workloads: BTreeSet<_> =
            self.rows.iter().map(|row| row.plan.workload.as_str()).collect();
        let workloads = workloads.into_iter().collect::<Vec<_>>().join(", ");
        let flags: Vec<_> = self.varied.iter().map(|it| it.flag.as_str()).collect();
        match flags.split_last() {
            None => workloads,
            Some((last, [])) => format!("{workloads} by {last}"),
            Some((last, others)) => format!("{workloads} by {} and {last}", others.join(", ")),
        }
    }

    /// Formats the table for the terminal.
    pub(super) fn to_text(&self, files: &[PathBuf]) -> String {
        let paint = Painter::stdout();
        let mut text = format!("{}\n\n", paint.bold(&self.title()));
        let cells = self.cells();
        let widths = column_widths(&cells);
        for (at, line) in cells.iter().enumerate() {
            text.push(' ');
            for (column, (cell, width)) in line.iter().zip(&widths).enumerate() {
                let cell = self.pad_cell(column, cell, *width);
                let is_verdict = column == self.varied.len();
                let cell = match at.checked_sub(1) {
                    None => paint.faint(&cell),
                    Some(row) if is_verdict => colorize(self.rows[row].verdict, &cell, paint),
                    Some(_) => cell,
                };
                text.push_str(&format!(" {cell} "));
            }
            text.truncate(text.trim_end().len());
            text.push('\n');
        }
        text.push('\n');
        text.push_str(&format!("  {}\n\n", self.measurement_note()));
        self.write_failures(paint, &mut text);
        for file in files {
            let kind =
                if file.extension().is_some_and(|it| it == "md") { "table" } else { "plot " };
            text.push_str(&format!("  {}  {}\n", paint.faint(kind), file.display()));
        }
        text.push_str(&format!("  {}  {}", paint.faint("again"), self.command));
        text
    }

    /// Formats the table as Markdown.
    pub(super) fn to_markdown(&self) -> String {
        let mut text = format!("# {}\n\n", self.title());
        let mut lines: Vec<_> =
            self.cells().iter().map(|line| format!("| {} |\n", line.join(" | "))).collect();
        let side = |column| if self.is_numeric_column(column) { "---:|" } else { "---|" };
        let sides: String = (0..self.cells()[0].len()).map(side).collect();
        lines.insert(1, format!("|{sides}\n"));
        text.push_str(&lines.concat());
        text.push_str(&format!("\n{}\n\n```sh\n{}\n```\n", self.measurement_note(), self.command));
        text
    }

    /// Returns the header and one row per run, with the varied values, the verdict and every metric
    /// that at least one run reports.
    fn cells(&self) -> Vec<Vec<String>> {
        let has = |figure| self.rows.iter().any(|row| row.metrics.contains_key(figure));
        let columns: Vec<_> = COLUMNS.iter().filter(|(_, figure)| has(figure)).collect();
        let flags = self.varied.iter().map(|it| it.flag.clone());
        let heads = columns.iter().map(|(head, _)| (*head).to_owned());
        let heads = flags.chain(["verdict".to_owned()]).chain(heads).collect();
        let line = |row: &RunResult| {
            let values = row.values.iter().map(|value| display_value(value).into_owned());
            let figures = columns.iter().map(|(_, figure)| {
                row.metric_millionths(figure)
                    .map_or_else(|| "–".to_owned(), |it| format_rounded(it / 1_000))
            });
            values.chain([row.verdict.as_str().to_owned()]).chain(figures).collect()
        };
        [heads].into_iter().chain(self.rows.iter().map(line)).collect()
    }

    /// Returns whether a column is numeric, and therefore right-aligned.
    fn is_numeric_column(&self, column: usize) -> bool {
        match self.varied.get(column) {
            Some(it) => it.values.iter().all(|value| value.parse::<f64>().is_ok()),
            None => column > self.varied.len(),
        }
    }

    fn pad_cell(&self, column: usize, cell: &str, width: usize) -> String {
        if self.is_numeric_column(column) {
            format!("{cell:>width$}")
        } else {
            format!("{cell:<width$}")
        }
    }

    /// Appends the reason and the replay command for each run that did not pass.
    fn write_failures(&self, paint: Painter, text: &mut String) {
        let bad: Vec<_> = self.rows.iter().filter(|row| row.verdict != RunVerdict::Held).collect();
        for row in bad.iter().take(EXPLAINED_RUNS_MAX) {
            let (name, why) =
                (self.format_combination(&row.values), row.reason.as_deref().unwrap_or_default());
            let verdict = colorize(row.verdict, row.verdict.as_str(), paint);
            let dir = row.dir.display().to_string();
            text.push_str(&format!(
                "  {verdict}  {}  {}\n",
                escape_for_display(&name),
                escape_for_display(why)
            ));
            text.push_str(&format!("      squall replay {}\n", shell_quote(&dir)));
        }
        if let Some(more) = bad.len().checked_sub(EXPLAINED_RUNS_MAX).filter(|more| *more > 0) {
            text.push_str(&format!("  … and {more} more runs that did not pass\n"));
        }
        if !bad.is_empty() {
            text.push('\n');
        }
    }
}

fn column_widths(cells: &[Vec<String>]) -> Vec<usize> {
    let width = |column: usize| cells.iter().map(|line| line[column].chars().count()).max();
    (0..cells[0].len()).map(|column| width(column).unwrap_or(0)).collect()
}

fn colorize(verdict: RunVerdict, text: &str, paint: Painter) -> String {
    match verdict {
        RunVerdict::Held => paint.success(text),
        RunVerdict::Broken | RunVerdict::NodeError => paint.failure(text),
        RunVerdict::Unknown | RunVerdict::NotExercised => paint.warning(text),
    }
}
