//! Shows the measurements of a load test, as a table with bars and as a plot.

use std::thread;

use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, pluralize, write_paragraph};
use squall_view::{ComparedRun, Comparison, MetricValues, Panel, format_rounded};

use super::{MEMBERS_PER_SHARD, Measurement, describe_combination};
use crate::cli::LoadArgs;

/// The length of the longest bar, in columns. With it, a row fits a terminal.
const BAR_COLUMNS: usize = 16;
/// The last cell of a bar, by its eighths.
const PARTIAL_CELLS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];

pub(super) struct Report<'a> {
    pub(super) measurements: Vec<Measurement>,
    pub(super) args: &'a LoadArgs,
}

impl Report<'_> {
    pub(super) fn to_text(&self, paint: Painter) -> String {
        let mut text = self.format_table(paint);

        let with_errors = self.measurements.iter().filter(|row| row.error_count > 0);
        for row in with_errors {
            let subject = describe_combination(row.shards, row.clients);
            let count = pluralize(row.error_count, "command");
            let note = format!("{subject}: the figures exclude {count} that did not succeed.");
            write_paragraph(2, &note, &mut text);
            text.push('\n');
        }

        let method = format!(
            "Each row is one run of {} s, on shards of {MEMBERS_PER_SHARD} members. A client sends \
             GET, SET or DEL, and waits for the reply. {} They also share its disk, so these \
             figures do not predict those of separate machines.",
            self.args.seconds,
            describe_machine()
        );
        write_paragraph(2, &method, &mut text);
        text + "\n"
    }

    /// Returns a block of rows for each number of shards. All blocks have the same scales.
    fn format_table(&self, paint: Painter) -> String {
        let rows = || self.measurements.iter();
        let throughput_max = rows().map(|row| row.throughput).max().unwrap_or(0);
        let median_max = rows().map(|row| row.latencies[0]).max().unwrap_or(0);

        let width = BAR_COLUMNS + 8;
        let heading = format!(
            "  shards  clients   {:<width$}  {:<width$} {:>7}",
            "commands per second", "median latency, ms", "p99, ms"
        );
        let mut text = paint.faint(&heading) + "\n";

        for block in self.measurements.chunk_by(|one, next| one.shards == next.shards) {
            for row in block {
                let [median, _, p99, _] = row.latencies;
                text.push_str(&format!(
                    "  {:>6}  {:>7}   {:>7} {}  {:>7} {} {:>7}\n",
                    row.shards,
                    row.clients,
                    format_rounded(row.throughput * 1_000),
                    paint.code(&draw_bar(row.throughput, throughput_max)),
                    format_milliseconds(median),
                    paint.warning(&draw_bar(median, median_max)),
                    format_milliseconds(p99),
                ));
            }
            text.push('\n');
        }
        text
    }

    pub(super) fn to_svg(&self) -> Result<Vec<u8>, Failure> {
        let rows = || self.measurements.iter();
        let compared = |row: &Measurement| ComparedRun {
            values: vec![row.shards.to_string(), row.clients.to_string()],
            verdict: String::new(),
        };
        let throughput = Panel {
            name: "commands per second".to_owned(),
            figures: MetricValues::Amounts(
                rows().map(|row| Some(row.throughput * 1_000)).collect(),
            ),
        };
        let latency = Panel {
            name: "latency, ms".to_owned(),
            figures: MetricValues::Durations(rows().map(|row| Some(row.latencies)).collect()),
        };
        let chart = Comparison {
            title: "Throughput and latency by shards and clients".to_owned(),
            remark: format!("{} They also share its disk.", describe_machine()),
            varied: vec!["shards".to_owned(), "clients".to_owned()],
            runs: rows().map(compared).collect(),
            // The legend is for the latencies, and appears above the first panel.
            panels: vec![latency, throughput],
            command: self.format_command(),
        };

        let [(_, svg), _] = chart
            .render_files()
            .map_err(|error| Failure::data(format!("cannot draw the plot: {error}")))?;
        Ok(svg)
    }

    fn format_command(&self) -> String {
        let LoadArgs { shards, clients, seconds, .. } = self.args;
        let shards = Vec::from_iter(shards.iter().map(u8::to_string)).join(",");
        let clients = Vec::from_iter(clients.iter().map(u16::to_string)).join(",");
        format!("squall learn load --shards {shards} --clients {clients} --seconds {seconds}")
    }
}

fn describe_machine() -> String {
    let cores = thread::available_parallelism()
        .map_or_else(|_| "cores".to_owned(), |count| pluralize(count.get() as u64, "core"));
    format!("All nodes, the clients and the proxies between the nodes share one machine's {cores}.")
}

/// Returns a bar that starts at zero, padded to [`BAR_COLUMNS`].
fn draw_bar(value: u64, max: u64) -> String {
    debug_assert!(value <= max);
    let eighths = (value * 8 * BAR_COLUMNS as u64).div_ceil(max.max(1));
    let eighths = usize::try_from(eighths).unwrap_or(0);
    let bar = "█".repeat(eighths / 8) + PARTIAL_CELLS[eighths % 8];
    format!("{bar:<BAR_COLUMNS$}")
}

/// Has one decimal, so that the numbers in a column line up.
fn format_milliseconds(nanoseconds: u64) -> String {
    let tenths = (nanoseconds + 50_000) / 100_000;
    format!("{}.{}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use squall_terminal::out::COLUMNS;

    use super::*;

    #[test]
    fn the_table_fits_a_terminal_and_names_the_commands_that_failed() {
        let row = |shards, throughput, error_count| Measurement {
            shards,
            clients: 96,
            throughput,
            latencies: [1_260_000, 2_000_000, 1_500_000_000, 2_000_000_000],
            error_count,
        };
        let args = LoadArgs { lesson: None, shards: vec![1, 2], clients: vec![96], seconds: 3 };
        let measurements = vec![row(1, 60_000, 0), row(2, 120_000, 7)];
        let report = Report { measurements, args: &args };

        let text = report.to_text(Painter::none());
        assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
        assert!(text.contains(&format!(" 60,000 {} ", "█".repeat(8))), "{text}");
        assert!(text.contains(&format!("120,000 {}      1.3 ", "█".repeat(16))), "{text}");
        assert!(text.contains("2 shards, 96 clients: the figures exclude 7 commands"), "{text}");
        assert!(String::from_utf8(report.to_svg().unwrap()).unwrap().contains(">120,000<"));
    }
}
