//! Quotes the servers' errors in the report of a run that did not pass.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use squall_history::trace::{Kind, Line};
use squall_history::{shorten, strip_colors, wrap_text};
use squall_terminal::out::{COLUMNS, escape_for_display, format_thousands};
use squall_terminal::secrets;
use squall_workbench::{RunVerdict, is_regular_result, workloads};
use squall_world::Plan;
use squall_world::exception::stack_traces::{StackTraceScanner, is_heading};

use crate::test::report::{MARGIN, ReportData};

/// Maximum number of different responses, and of different log lines, that are quoted.
const QUOTES_MAX: usize = 3;
/// Maximum length of a quote, in characters.
const QUOTE_CHARS_MAX: usize = 200;
/// The words that mark an error in a log, from the most to the least severe.
const ERROR_KEYWORDS: [&str; 6] = ["panic", "fatal", "corrupt", "exception", "error", "[err]"];
/// The position of a stack trace among those words.
const EXCEPTION_RANK: usize = 3;
/// The labels of lines that are harmless even if they mention an error.
const HARMLESS_LABELS: [&str; 4] = ["[inf]", "[info]", "level=info", "\"level\":\"info\""];

/// Returns the rows of the report, each with its name.
pub(crate) fn error_rows(report: &ReportData<'_>) -> Vec<(&'static str, String)> {
    if !report.plan.has_servers() || report.checked.verdict == RunVerdict::Held {
        return Vec::new();
    }
    let project = project_dir(report.plan);
    let logged = report.dir.map(|dir| logged_errors(&dir.join("trace.jsonl"), &project));
    let logged = logged.unwrap_or_default();
    let section = |(name, quotes): (&'static str, Vec<String>)| {
        let lines = |quote: &String| wrap_text(&escape_for_display(quote), COLUMNS - MARGIN, "  ");
        let lines: Vec<_> = quotes.iter().take(QUOTES_MAX).flat_map(lines).collect();
        [name].into_iter().chain(std::iter::repeat("")).zip(lines)
    };
    let failed_check = report.checked.findings.iter().find(|(it, _)| super::is_from_check(it));
    // The headline has the last line, which may be the only one.
    let output = failed_check.iter().flat_map(|(finding, _)| finding.raw.lines().rev());
    let mut output: Vec<_> = output.take(QUOTES_MAX).map(str::to_owned).collect();
    output.reverse();
    output.truncate(if output.len() > 1 { QUOTES_MAX } else { 0 });
    let sections = [("check", output), ("errors", client_errors(report)), ("logged", logged)];
    sections.into_iter().flat_map(section).collect()
}

/// Returns the directory of a plan's cluster file, as the servers' stack traces spell it.
pub(crate) fn project_dir(plan: &Plan) -> String {
    let file = plan.knobs.servers.cluster.as_ref().map(|cluster| cluster.file.clone());
    let dir = file.unwrap_or_default().with_file_name("");
    dir.canonicalize().unwrap_or(dir).to_string_lossy().into_owned()
}

/// Returns a text without its numbers, so that errors that differ only in those count as one.
fn strip_numbers(text: &str) -> String {
    text.chars().filter(|c| !c.is_ascii_hexdigit()).collect()
}

/// Returns the errors that clients received, starting with the most frequent.
fn client_errors(ReportData { plan, checked, .. }: &ReportData<'_>) -> Vec<String> {
    let machine = workloads::find(&plan.workload).map(|workload| (workload.machine)(plan));
    let mut groups: BTreeMap<String, (&str, u64, BTreeSet<&str>)> = BTreeMap::new();
    for event in &checked.history.events {
        let error = event.error.as_ref().and_then(|error| error.as_pair());
        let Some((Some(name), Some(text))) = error.map(|it| (it.0.as_text(), it.1.as_text()))
        else {
            continue;
        };
        if !machine
            .as_ref()
            .is_some_and(|machine| is_regular_result(plan, &**machine, (&event.f, name)))
        {
            let (_, count, nodes) =
                groups.entry(strip_numbers(text)).or_insert((text, 0, BTreeSet::new()));
            *count += 1;
            nodes.extend(event.node.as_deref());
        }
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|(_, count, _)| Reverse(*count));
    let quote = |(text, count, nodes): (&str, u64, BTreeSet<&str>)| {
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        format!("{} from {}: {text}", format_thousands(count), Vec::from_iter(nodes).join(", "))
    };
    groups.into_iter().map(quote).collect()
}

/// Returns the exceptions in a trace's log lines, and the other lines that look like errors,
/// starting with the most severe.
fn logged_errors(trace: &Path, project: &str) -> Vec<String> {
    let lines = File::open(trace).into_iter().flat_map(|file| BufReader::new(file).lines());
    let is_relevant = |text: &String| {
        ["\"k\":\"line\"", "\"k\":\"phase\""].iter().any(|kind| text.contains(kind))
    };
    let mut begun_ns = 0;
    let mut scanners: BTreeMap<String, StackTraceScanner> = BTreeMap::new();
    let mut quotes = Vec::new();
    for text in lines.map_while(Result::ok).filter(is_relevant) {
        let Ok(line) = serde_json::from_str::<Line<'_>>(&text) else { continue };
        if line.k == Kind::Phase && line.name.as_deref() == Some("main") {
            begun_ns = line.t;
        }

        let message = line.text.as_deref().filter(|_| line.code.is_none()).unwrap_or_default();
        let ms = line.t.saturating_sub(begun_ns) / 1_000_000;
        let node = String::from(&*line.a);
        let scanner =
            scanners.entry(node.clone()).or_insert_with(|| StackTraceScanner::new(project));
        let lower = message.to_lowercase();
        if !scanner.scan_line(message, ms)
            && !is_heading(message)
            && let Some(rank) = ERROR_KEYWORDS.iter().position(|word| lower.contains(word))
            && !HARMLESS_LABELS.iter().any(|label| lower.contains(label))
        {
            quotes.push((rank, ms, node, strip_colors(message).trim().to_owned()));
        }
    }

    // An exception replaces the line with its message, which may precede its frames.
    for (node, scanner) in &scanners {
        let messages = BTreeSet::from_iter(scanner.traces().iter().map(|trace| &trace.message));
        quotes.retain(|(.., text)| !messages.contains(text));
        let traces = scanner.traces().iter();
        quotes.extend(
            traces.map(|trace| (EXCEPTION_RANK, trace.time_ms, node.clone(), trace.describe())),
        );
    }

    quotes.sort();
    let mut seen = BTreeSet::new();
    quotes.retain(|(.., text)| seen.insert(strip_numbers(text)));
    let quote = |(_, ms, node, text): (usize, u64, String, String)| {
        let text = shorten(secrets::mask(&text).into_owned(), QUOTE_CHARS_MAX);
        format!("{node} at {}.{} s: {text}", ms / 1_000, ms / 100 % 10)
    };
    quotes.into_iter().map(quote).collect()
}
