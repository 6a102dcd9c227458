//! The list of all runs, newest first.

use std::fs;
use std::path::Path;

use maud::{Html, html};
use serde::Deserialize;
use squall_world::Plan;

use super::location::{listing_url, percent_encode};
use super::page::render_page;
use crate::runs::{RunEntry, list_runs};
use crate::test::report::describe_cluster;
use squall_terminal::out::escape_for_display;

/// The number of runs per page.
const RUNS_PER_PAGE: usize = 128;

/// A summary of a run's outcome.
struct RunSummary {
    /// The verdict's symbol, word and CSS class.
    verdict: (&'static str, String, &'static str),
    /// A short description of the run.
    description: Option<String>,
    /// A one-sentence reason why the verdict is not `held`.
    reason: Option<String>,
}

/// Renders the page of runs that follows the run named `after`, or else the newest runs.
pub(super) fn render_run_list(store: &Path, after: Option<&str>) -> Html {
    let mut runs = list_runs(store);
    runs.reverse();
    let name_of = |run: &RunEntry| format!("{}/{}", run.workload, run.name);
    let known = after.and_then(|after| runs.iter().position(|run| name_of(run) == after));
    let from = known.map_or(0, |at| at + 1);
    let page = &runs[from..runs.len().min(from + RUNS_PER_PAGE)];
    let next = page.last().filter(|_| from + page.len() < runs.len()).map(name_of);
    let content = html! {
        @if runs.is_empty() {
            p { "There are no runs in " code { (store.display()) } " yet. To create one, run:" }
            pre { "squall test broadcast" }
        } @else {
            p.count { (from + 1) "–" (from + page.len()) " of " (runs.len()) ", newest first" }
            ol.runs { @for run in page { li { (render_run_entry(run)) } } }
            @if from > 0 || next.is_some() {
                nav aria-label="Pages" {
                    @if from > 0 { a href="/" { "Newest" } }
                    @if let Some(next) = next {
                        a href={ "/?after=" (percent_encode(&next)) } { "Older" }
                    }
                }
            }
        }
    };
    render_page("Runs", &html! { "Runs" }, &content)
}

fn render_run_entry(run: &RunEntry) -> Html {
    let RunSummary { verdict: (symbol, label, class), description, reason } =
        RunSummary::from_run(run);
    let url = listing_url(&[run.workload.clone(), run.name.clone()]);
    let zip = format!("{}.zip", url.trim_end_matches('/'));
    let links = [
        ("results", "results.json"),
        ("history", "history.txt"),
        ("trace", "trace.jsonl"),
        ("timeline", "timeline.txt"),
        ("seeds", "sweep.jsonl"),
        ("plot", "bench.svg"),
        ("logs", "node-logs"),
    ];
    html! {
        div.verdict { span class={ "mark " (class) } aria-hidden="true" { (symbol) } (label) }
        div.run {
            h2 { a href=(url) { (run.workload) } small { (format_run_time(&run.name)) } }
            @if let Some(description) = description {
                p.what { (escape_for_display(&description)) }
            }
            @if let Some(reason) = reason { p.why { (escape_for_display(&reason)) } }
        }
        div.links {
            @if run.path.join("trace.jsonl").exists() {
                a href=(url.replacen("/files/", "/view/", 1)) { "play back" }
            }
            @for (text, file) in links {
                @if run.path.join(file).exists() { a href={ (url) (file) } { (text) } }
            }
            a href=(zip) { "zip" }
        }
    }
}

/// The parts of `results.json` that the page shows.
#[derive(Deserialize)]
struct RunResults {
    verdict: String,
    #[serde(default)]
    promises: Vec<GuaranteeResult>,
    #[serde(default)]
    findings: Vec<Finding>,
    #[serde(default)]
    asserts: Vec<AssertionResult>,
}

#[derive(Deserialize)]
struct GuaranteeResult {
    #[serde(default)]
    anomalies: Vec<Anomaly>,
    reason: Option<Reason>,
}

#[derive(Deserialize)]
struct Anomaly {
    title: String,
}

#[derive(Deserialize)]
struct Reason {
    text: String,
}

#[derive(Deserialize)]
struct Finding {
    what: String,
}

#[derive(Deserialize)]
struct AssertionResult {
    assert: String,
    verdict: String,
}

impl RunSummary {
    fn from_run(run: &RunEntry) -> Self {
        let read = |name| fs::read_to_string(run.path.join(name)).ok();
        if let Some(sweep) = read("sweep.jsonl") {
            let verdict = ("≡", format!("{} seeds", sweep.lines().count()), "sweep");
            return Self { verdict, description: None, reason: None };
        }
        if let Some(table) = read("bench.md") {
            let title = table.lines().next().map(|line| line.trim_start_matches("# ").to_owned());
            return Self {
                verdict: ("≡", "compared".to_owned(), "sweep"),
                description: title,
                reason: None,
            };
        }
        let plan = read("plan.json").and_then(|text| Plan::parse(&text).ok());
        let description =
            plan.as_ref().map(|plan| format!("{}, seed 0x{:x}", describe_cluster(plan), plan.seed));
        let results = read("results.json").and_then(|text| serde_json::from_str(&text).ok());
        let Some(results): Option<RunResults> = results else {
            let verdict = ("…", "not finished".to_owned(), "open");
            return Self { verdict, description, reason: None };
        };
        let (symbol, class) = match results.verdict.as_str() {
            "held" => ("✓", "held"),
            "broken" => ("✗", "broken"),
            "node error" => ("!", "error"),
            _ => ("?", "unknown"),
        };
        Self {
            verdict: (symbol, results.verdict.clone(), class),
            description,
            reason: results.failure_reason(),
        }
    }
}

impl RunResults {
    /// Returns the first anomaly, or else the first finding, failed assertion or reason for an
    /// unknown verdict.
    fn failure_reason(self) -> Option<String> {
        if self.verdict == "held" {
            return None;
        }
        let (mut anomalies, mut reasons) = (Vec::new(), Vec::new());
        for promise in self.promises {
            anomalies.extend(promise.anomalies.into_iter().map(|anomaly| anomaly.title));
            reasons.extend(promise.reason.map(|reason| reason.text));
        }
        let findings = self.findings.into_iter().map(|finding| finding.what);
        let asserts = self.asserts.into_iter().filter(|it| it.verdict != "held");
        let asserts = asserts.map(|it| format!("assert {}: {}", it.assert, it.verdict));
        anomalies.into_iter().chain(findings).chain(asserts).chain(reasons).next()
    }
}

/// Formats a run's directory name, such as `20261218T233410.312+0000`, as a date and time.
fn format_run_time(name: &str) -> String {
    let part = |from: usize, to: usize| {
        name.get(from..to).filter(|part| part.bytes().all(|b| b.is_ascii_digit()))
    };
    let parts = (part(0, 4), part(4, 6), part(6, 8), part(9, 11), part(11, 13), part(13, 15));
    let (Some(year), Some(month), Some(day), Some(hour), Some(minute), Some(second)) = parts else {
        return name.to_owned();
    };
    format!("{year}-{month}-{day} {hour}:{minute}:{second}")
}
