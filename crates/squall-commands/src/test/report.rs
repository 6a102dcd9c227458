//! The report printed after a run. It starts with the verdict and ends with a suggested next
//! command.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use squall_check::{Outcome, Reason, Remedy, Verdict};
use squall_history::{Kind, Value, strip_colors, wrap_text};
use squall_workbench::hunt::outcomes_by_function;
use squall_workbench::{
    AssertionResult, CheckedRun, MinimizedPlan, Observation, RunVerdict, metric_value,
};
use squall_world::real::{APPLICATION_ERROR, CHECK_RUNS};
use squall_world::{ClockKind, End, Finding, Plan};

use super::next_steps::format_next_steps;
use super::notes::Notes;
use super::responses;
use super::server_report as servers;
use super::suggestion::{Suggestion, SuggestionGoal};
use crate::closing_line::closing_line;
use crate::ending::{ReportText, RunNaming};
use crate::platform::{describe_engine, simulation_caveat};
use crate::violation_report::{
    render_anomalies, render_finding, render_first_anomaly, render_violation,
};
use squall_terminal::exit::INTERRUPTED;
use squall_terminal::out::{
    COLUMNS, Painter, escape_for_display, format_thousands, write_paragraph,
};
use squall_terminal::stop;

/// The data needed to report a run.
#[derive(Clone, Copy, Debug)]
pub struct ReportData<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) checked: &'a CheckedRun,
    pub(crate) wall_time: Duration,
    /// The run's directory, if it was saved.
    pub(crate) dir: Option<&'a Path>,
    /// The subcommand that produced the report.
    pub(crate) subcommand: &'static str,
    /// The minimal plan that reproduces the violation, if known.
    pub(crate) minimal_plan: Option<&'a MinimizedPlan>,
    /// The suggested next command, if it is not a replay.
    pub(crate) suggestion: Option<&'a Suggestion>,
    /// The reason for falling back from virtual to real time, if any.
    pub(crate) real_time_reason: Option<&'a str>,
}

impl<'a> ReportData<'a> {
    /// Describes a run by its plan and verdict alone.
    pub(crate) const fn new(
        plan: &'a Plan,
        checked: &'a CheckedRun,
        subcommand: &'static str,
    ) -> Self {
        let (wall_time, dir, minimal_plan, suggestion, real_time_reason) =
            (Duration::ZERO, None, None, None, None);
        Self {
            plan,
            checked,
            wall_time,
            dir,
            subcommand,
            minimal_plan,
            suggestion,
            real_time_reason,
        }
    }
}

/// Maximum number of findings to show; the rest are only counted.
const FINDINGS_MAX: usize = 5;
/// Maximum number of characters to show from a line of node output.
const LINE_CHARS_MAX: usize = 160;
/// Number of characters to show before the marked position in a long line.
const CONTEXT_CHARS: usize = 60;

/// Returns the human-readable report, whose body ends with `last`.
pub(crate) fn format_report(data: &ReportData<'_>, last: &str, naming: RunNaming) -> ReportText {
    // The body saves the run's story, on which the next steps depend.
    let body = format_report_body(data, last);
    let mut text = format_next_steps(data, naming);
    let verdict = data.checked.verdict;
    match verdict {
        RunVerdict::Held if has_node_bug(data.checked) => {
            text.push_str("Apart from the error marked with ! above: ");
        }
        // Maelstrom's closing line for these verdicts confuses first-time readers, so introduce it.
        RunVerdict::NotExercised | RunVerdict::Unknown if !crate::closing_line::is_plain() => {
            text.push_str("There is no verdict yet, or in Maelstrom's words:\n");
        }
        _ => {}
    }
    text.push_str(closing_line(verdict));
    ReportText { body, ending: text }
}

/// Returns the report up to its next steps.
fn format_report_body(data: &ReportData<'_>, last: &str) -> String {
    let paint = Painter::stdout();
    let verdict = data.checked.verdict;
    let mut text = String::new();
    text.push_str(&format!("{}\n\n", format_headline(data, paint)));
    if data.suggestion.is_some_and(|next| next.goal == SuggestionGoal::NameWorkload) {
        let doubt = format!(
            "No workload was given, so the node was tested with {}. If it implements a different \
             workload, ignore this report and run the command shown under \"next\".",
            data.plan.workload
        );
        write_paragraph(2, &doubt, &mut text);
        text.push('\n');
    }
    let has_unlisted_status = verdict == RunVerdict::Unknown && !data.checked.is_undecided();
    let meaning = has_unlisted_status.then(|| Observation::UnlistedStatus.reason());
    if let Some(meaning) = meaning.or_else(|| verdict_explanation(verdict)) {
        write_paragraph(2, meaning, &mut text);
        text.push('\n');
    }
    // Show a node's errors first if they explain what its clients observed.
    let is_cause = verdict != RunVerdict::Held
        && data.checked.findings.iter().any(|it| explains_bad_responses(it) || it.0.is_assertion());
    if is_cause {
        write_findings(data, paint, &mut text);
    }
    for (_, outcome) in data.checked.promises.iter().filter(|(_, it)| has_anomalies(it)) {
        match is_hunted(data.plan) {
            true => render_finding(outcome, data.checked, paint, &mut text),
            false => render_violation(outcome, (data.checked, data.minimal_plan), paint, &mut text),
        }
    }
    servers::write_violation_details(data.checked, &mut text);
    text.push_str(&crate::story::format(data.plan, data.checked, data.dir));
    write_guarantees(data, paint, &mut text);
    if !is_cause {
        write_findings(data, paint, &mut text);
    }
    write_metrics(data, paint, &mut text);
    write_assertions(data, paint, &mut text);
    if !last.is_empty() {
        text.push_str(last);
        text.push('\n');
    }
    text
}

/// Returns whether a node has a bug that its clients may not notice, such as a handler that fails
/// or never responds.
pub(super) fn has_node_bug(checked: &CheckedRun) -> bool {
    const CODES: [&str; 4] = ["SQ12", "SQ14", "SQ16", APPLICATION_ERROR];
    checked.findings.iter().any(|(finding, _)| CODES.contains(&finding.code))
}

/// Explains why a run did not pass, without advice, for callers that add their own.
pub fn format_failure_reasons(data: &ReportData<'_>) -> String {
    let paint = Painter::stdout();
    let mut text = String::new();
    if data.checked.findings.iter().any(explains_bad_responses) {
        write_findings(data, paint, &mut text);
    }
    // After a finding about a crash or a missing handler, the missing responses add nothing.
    let mut codes = data.checked.findings.iter().map(|(finding, _)| finding.code);
    let has_cause = codes.any(|code| ["SQ06", "SQ07", "SQ11"].contains(&code));
    let is_repeated = |outcome: &Outcome| {
        let mut classes = outcome.anomalies.iter().map(|it| it.class.name);
        has_cause && classes.all(|class| ["no-answer", "not-answered"].contains(&class))
    };
    for (_, outcome) in data.checked.promises.iter().filter(|(_, it)| has_anomalies(it)) {
        if !is_repeated(outcome) {
            render_first_anomaly(outcome, data.checked, paint, &mut text);
        }
    }
    if text.is_empty() && data.checked.findings.iter().any(|(it, _)| it.is_assertion()) {
        write_findings(data, paint, &mut text);
    }
    let is_false = |it: &AssertionResult| it.verdict == Verdict::Broken;
    if text.is_empty() && !data.checked.asserted.iter().any(is_false) {
        write_guarantees(data, paint, &mut text);
    }
    write_assertions(data, paint, &mut text);
    text
}

/// Explains a failed run: the problems with its nodes, and the first anomaly of each guarantee.
pub(crate) fn format_violation(data: &ReportData<'_>) -> String {
    let (paint, mut text) = (Painter::stdout(), String::new());
    write_findings(data, paint, &mut text);
    for (_, outcome) in data.checked.promises.iter().filter(|(_, it)| has_anomalies(it)) {
        render_finding(outcome, data.checked, paint, &mut text);
    }
    servers::write_violation_details(data.checked, &mut text);
    if text.is_empty() {
        write_guarantees(data, paint, &mut text);
    }
    text
}

/// Returns whether a hunt has made the plan.
pub(crate) fn is_hunted(plan: &Plan) -> bool {
    plan.knobs.hunt
}

/// Returns whether a violation has anomalies to show. These are printed before the list of
/// guarantees.
fn has_anomalies(outcome: &Outcome) -> bool {
    outcome.verdict == Verdict::Broken && !outcome.anomalies.is_empty()
}

/// Returns whether a finding explains missing or incorrect responses.
pub(super) fn explains_bad_responses((finding, _): &(Finding, u64)) -> bool {
    const CODES: &[&str] = &[
        "SQ01", "SQ02", "SQ03", "SQ04", "SQ05", "SQ06", "SQ07", "SQ09", "SQ10", "SQ11", "SQ12",
        "SQ13", "SQ14", "SQ20", "SQ31",
    ];
    CODES.contains(&finding.code)
}

/// Returns an explanation for verdicts that are not self-explanatory.
fn verdict_explanation(verdict: RunVerdict) -> Option<&'static str> {
    match verdict {
        RunVerdict::NotExercised => Some(
            "No violation was found, but there was too little activity to check every \
                 guarantee.",
        ),
        RunVerdict::Unknown => {
            Some("The checker could not determine whether every guarantee held.")
        }
        RunVerdict::Held | RunVerdict::Broken | RunVerdict::NodeError => None,
    }
}

/// Returns the first line of the report.
pub(crate) fn format_headline(data: &ReportData<'_>, paint: Painter) -> String {
    let plan = data.plan;
    let hunt_seed = data.dir.and_then(|dir| crate::hunt::FindingMetadata::read(dir)?.seed);
    let seed = paint.bold(&format!("seed 0x{:x}", hunt_seed.unwrap_or(plan.seed)));
    let label = data.checked.verdict.label(paint);
    let workload = paint.bold(&plan.workload);
    format!("{label}  {workload}  {}  {seed}", describe_cluster(plan))
}

/// Returns the first lines of a report on several seeds, of which `planned` were to be run.
pub(super) fn format_seeds_headline(
    verdict: RunVerdict,
    subject: &str,
    counts: &BTreeMap<RunVerdict, u64>,
    planned: u64,
) -> String {
    let (label, done) = (verdict.label(Painter::stdout()), counts.values().sum());
    let of =
        if done < planned { format!(" of {}", format_thousands(planned)) } else { String::new() };
    let counts =
        Vec::from_iter(counts.iter().map(|(it, n)| format!("{} {n}", it.as_str()))).join(", ");
    let mut text =
        format!("{label}  {subject}  {}{of} seeds: {counts}\n\n", format_thousands(done));
    if let Some(meaning) = verdict_explanation(verdict) {
        write_paragraph(2, meaning, &mut text);
        text.push('\n');
    }
    text
}

/// Describes the cluster: its node count, node implementation and clock.
pub(crate) fn describe_cluster(plan: &Plan) -> String {
    let what = match (&plan.knobs.nodes.bin, plan.knobs.nodes.built_in.as_deref()) {
        (Some(bin), _) => bin.file_name().unwrap_or(bin.as_os_str()).to_string_lossy().into_owned(),
        _ if plan.knobs.nodes.own_node => "Rust node".to_owned(),
        (None, Some(node)) if node != plan.workload => format!("built-in {node}"),
        // The default node is named after the workload, which is already shown.
        (None, _) => "built-in".to_owned(),
    };
    let mixed = if !plan.knobs.nodes.bins.is_empty() { " and others" } else { "" };
    let clock = match plan.clock {
        ClockKind::Virtual => "virtual time",
        ClockKind::Wall => "real time",
    };
    let twins = squall_world::Twins::from_plan(plan);
    let nodes = match (twins.identity_count(), twins.pair_count()) {
        (1, _) => "1 node".to_owned(),
        (count, 0) => format!("{count} nodes"),
        (count, byzantine) => format!("{count} nodes ({byzantine} Byzantine)"),
    };
    if let Some(servers) = crate::platform::describe_servers(plan) {
        return format!("{nodes}, {}", escape_for_display(&servers));
    }
    format!("{nodes}, {what}{mixed}, {clock}")
}

/// Names the engine of simulated servers, or the limits of the layer on this computer.
fn write_engine(plan: &Plan, row: &mut dyn FnMut(&str, &str)) {
    let is_simulated = plan.has_servers() && plan.clock == ClockKind::Virtual;
    if let Some(engine) = describe_engine(plan) {
        let lines = wrap_text(&escape_for_display(&engine), COLUMNS - MARGIN, "");
        row("engine", &lines.join(&format!("\n{:MARGIN$}", "")));
    } else if let Some(caveat) = simulation_caveat().filter(|_| is_simulated) {
        row("platform", &caveat);
    }
}

fn write_guarantees(data: &ReportData<'_>, paint: Painter, out: &mut String) {
    let words = data.checked.promises.iter().map(|(_, outcome)| outcome.verdict.as_str());
    let width = words.map(str::len).max().unwrap_or(0);
    let is_idle = !data.checked.history.events.iter().any(|event| event.process.is_client());
    let has_own_time = data.checked.real_time_reason().is_some();
    for (name, outcome) in &data.checked.promises {
        let label = outcome.verdict.as_str();
        let symbol = match outcome.verdict {
            Verdict::Held => paint.success("✓"),
            Verdict::Broken => paint.failure("✗"),
            Verdict::Unknown | Verdict::NotExercised => paint.warning("?"),
        };
        out.push_str(&format!("  {symbol} {label:<width$}  {name}\n"));
        if let Some(reason) = &outcome.reason {
            // Skip a reason that was already printed as a finding.
            let is_reported =
                data.checked.findings.iter().any(|(found, _)| found.what == reason.text);
            if !is_reported {
                write_paragraph(width + 6, &escape_for_display(&reason.text), out);
            }
            if !data.checked.findings.iter().any(explains_bad_responses) {
                let how = match data.suggestion {
                    Some(next) if is_idle && next.goal == SuggestionGoal::ReachVerdict => {
                        format!("{}, as shown below", next.description)
                    }
                    _ if is_idle => {
                        "increase --rate or --time-limit so that clients send requests".to_owned()
                    }
                    _ if has_own_time => "use real time: --clock wall".to_owned(),
                    _ => advice_with_flags(data.plan, reason),
                };
                let how = format!("to get a verdict: {how}");
                write_paragraph(width + 6, &how, out);
            }
        }
        if let Some(note) = outcome.result.get("note").and_then(Value::as_text) {
            write_paragraph(width + 6, &format!("note: {}", escape_for_display(note)), out);
        }
        if !has_anomalies(outcome) {
            render_anomalies(&outcome.anomalies, "results.json", paint, out);
        }
    }
    // The finding of a livelock says why its run has ended.
    if data.checked.end != End::Done && data.checked.livelock().is_none() {
        let end = metric_text(&data.checked.results, "end");
        let text = if has_own_time { "a node uses its own clock" } else { &end };
        out.push_str(&format!("  {} the run ended early: {text}\n", paint.warning("?")));
    }
    out.push('\n');
}

/// Adds the relevant flags to a checker's advice. Checkers see only histories and know nothing
/// about flags.
fn advice_with_flags(plan: &Plan, reason: &Reason) -> String {
    let Some(remedy) = reason.remedy() else { return reason.how_to_decide.clone() };
    let has_faults = !plan.events.is_empty();
    let faster = "at a higher rate (--rate)";
    let calmer = has_faults.then_some("with fewer faults (a larger --nemesis-interval)");
    let others = match remedy {
        Remedy::MoreOperations => vec![faster],
        Remedy::FewerFaults => calmer.into_iter().collect(),
        Remedy::MoreSuccesses => [faster].into_iter().chain(calmer).collect(),
        Remedy::FewerKeys => vec!["with fewer keys (--key-count)"],
        Remedy::ValuesReadBack => vec!["with more clients (--concurrency)"],
        Remedy::MoreRecovery => {
            return format!("{} (--recovery)", remedy.as_str());
        }
        Remedy::InitialNilReads => {
            return "run longer (--time-limit); or, if null means that nothing has been written \
                 yet, add --nil-read initial"
                .to_owned();
        }
        _ => Vec::new(),
    };
    let longer = ["run longer (--time-limit)"].into_iter();
    longer.chain(others).collect::<Vec<_>>().join(", or ")
}

fn write_findings(data: &ReportData<'_>, paint: Painter, out: &mut String) {
    let findings = &data.checked.findings;
    let is_same =
        |a: &Finding, b: &Finding| (a.code, &a.what, &a.help) == (b.code, &b.what, &b.help);
    let is_new = |(at, (finding, _)): &(usize, &(Finding, u64))| {
        !findings[..*at].iter().any(|(other, _)| is_same(other, finding))
            && !servers::is_shown_as_anomaly(finding, data.checked)
    };
    let different: Vec<_> = findings.iter().enumerate().filter(is_new).collect();
    // A failed assertion on servers may be a known one, which must not hide the others.
    let assertions = different.iter().filter(|(_, (finding, _))| finding.is_assertion());
    let limit = FINDINGS_MAX + if data.plan.has_servers() { assertions.count() } else { 0 };
    for (_, (finding, _)) in different.iter().take(limit) {
        let mut same: Vec<_> = findings.iter().filter(|(it, _)| is_same(it, finding)).collect();
        same.sort_by_key(|(it, _)| (it.node.len(), it.node.as_str()));
        let [(first, count), others @ ..] = &same[..] else { continue };
        write_finding(first, &format_occurrences(first, *count, findings), paint, out);
        if first.code == APPLICATION_ERROR {
            servers::write_warning_details(data.checked, first, out);
            if !data.plan.knobs.checks.fail_on_errors {
                write_paragraph(6, servers::SETTING_ADVICE, out);
            }
        }
        let nodes: Vec<_> = others.iter().map(|(other, _)| other.node.as_str()).collect();
        if !nodes.is_empty() {
            write_paragraph(6, &format!("also on {}", nodes.join(", ")), out);
        }
    }
    if let Some(rest) = different.len().checked_sub(limit).filter(|rest| *rest > 0) {
        out.push_str(&format!("  … and {rest} more findings in results.json\n"));
    }
    let has_exit = findings.iter().any(|(finding, _)| finding.code == "SQ06");
    if !has_exit {
        for (node, how) in &data.checked.exits {
            out.push_str(&format!(
                "  {} {node} exited unexpectedly: {}\n",
                paint.failure("SQ06"),
                escape_for_display(how)
            ));
        }
    }
    if !different.is_empty() {
        out.push('\n');
    }
}

/// Formats how often a finding occurred. If a node prints too many invalid lines, only the first
/// few are reported individually, and a finding without a line number counts the rest.
fn format_occurrences(finding: &Finding, count: u64, findings: &[(Finding, u64)]) -> String {
    let is_rest = |(other, _): &(Finding, u64)| {
        other.code == "SQ01" && other.line_no.is_none() && other.node == finding.node
    };
    let is_bad_line = finding.column.is_some() || finding.code == "SQ01";
    let has_more = is_bad_line && findings.iter().any(is_rest);
    match count {
        0 | 1 => String::new(),
        _ if has_more => format!("  (at least {} times)", format_thousands(count)),
        _ => format!("  ({} times)", format_thousands(count)),
    }
}

fn write_finding(finding: &Finding, times: &str, paint: Painter, out: &mut String) {
    let what = escape_for_display(&finding.to_string()).into_owned();
    let mut lines = wrap_text(&what, COLUMNS - 4, "");
    match lines.last_mut() {
        Some(last) if times.is_empty() || last.chars().count() + times.len() <= COLUMNS - 4 => {
            last.push_str(times);
        }
        _ => lines.push(times.trim_start().to_owned()),
    }
    for (at, line) in lines.iter().enumerate() {
        let mark = if at == 0 { paint.failure("!") } else { " ".to_owned() };
        out.push_str(&format!("  {mark} {}\n", paint.bold(line)));
    }
    if finding.code == "SQ06" && !finding.raw.is_empty() {
        out.push_str("      last lines on stderr:\n");
    }
    match finding.column {
        Some(column) => write_line_with_caret(&finding.raw, column, out),
        // The raw text of an assertion is its name, which has just been shown.
        None if finding.is_assertion() && finding.what.contains(&finding.raw) => {}
        None if finding.code == APPLICATION_ERROR => {}
        None => {
            for line in finding.raw.lines().take(12) {
                out.push_str(&format!("      {}\n", line_excerpt(&strip_colors(line), 0)));
            }
        }
    }
    write_paragraph(6, &format!("help: {}", escape_for_display(&finding.help)), out);
}

/// Appends a line with a caret under `column`, trimming the line so that the caret stays visible.
fn write_line_with_caret(line: &str, column: u64, out: &mut String) {
    let place = usize::try_from(column.saturating_sub(1)).unwrap_or(usize::MAX);
    let Some(chars) = line.get(..place).map(|before| before.chars().count()) else {
        // The column is beyond the part of the line that was recorded.
        out.push_str(&format!("      {}\n", line_excerpt(line, 0)));
        return;
    };
    let from = if chars < LINE_CHARS_MAX { 0 } else { chars - CONTEXT_CHARS };
    let gap = " ".repeat(chars - from + usize::from(from > 0));
    out.push_str(&format!("      {}\n      {gap}^ here\n", line_excerpt(line, from)));
}

/// Returns the visible part of a line, starting at character `from`.
fn line_excerpt(line: &str, from: usize) -> String {
    let rest = line.chars().skip(from);
    let visible: String = rest.clone().take(LINE_CHARS_MAX).collect();
    let visible = escape_for_display(&visible);
    let before = if from > 0 { "…" } else { "" };
    let after = if rest.count() > LINE_CHARS_MAX { "…" } else { "" };
    format!("{before}{visible}{after}")
}

fn write_metrics(data: &ReportData<'_>, paint: Painter, out: &mut String) {
    let checked = data.checked;
    let count = |kind| {
        let events = checked.history.events.iter();
        events.filter(|e| e.kind == kind && e.process.is_client()).count() as u64
    };
    let mut row = |name: &str, text: &str| {
        out.push_str(&format!("  {} {text}\n", paint.faint(&format!("{name:<10}"))));
    };
    let [invoked, ok, fail, info] =
        [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info].map(|kind| format_thousands(count(kind)));
    row("operations", &format!("{invoked}: {ok} ok, {fail} failed, {info} unknown"));
    if checked.has_servers() {
        servers::report_rows(data.plan, checked).iter().for_each(|(name, text)| row(name, text));
        if data.subcommand == "analyze" && checked.goals.contains_key(CHECK_RUNS) {
            row("check", "its saved result is shown; squall replay runs it again");
        }
    }
    responses::write_rows(&outcomes_by_function(data.plan, checked), &mut row);
    if let Some(per_op) =
        metric_value(&checked.results, "msgs-per-op").filter(|_| !checked.has_servers())
    {
        let total = metric_value(&checked.results, "server-messages").unwrap_or_default();
        let total = total.parse().map_or(total, format_thousands);
        let per_op = per_op.parse().map_or(per_op, |n: f64| format!("{n:.2}"));
        let text = match total.as_str() {
            "0" => "none between nodes".to_owned(),
            _ => format!("{per_op} between nodes per operation ({total} in total)"),
        };
        row("messages", &text);
    }
    for (name, text) in latency_rows(&checked.results) {
        row(name, &text);
    }
    let faults: Vec<_> =
        checked.faults.iter().map(|(kind, count)| format!("{kind}\u{a0}{count}")).collect();
    let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };
    // A no-break space keeps each count with its fault.
    for (at, line) in wrap_text(&faults, COLUMNS - MARGIN, "").iter().enumerate() {
        row(if at == 0 { "faults" } else { "" }, &line.replace('\u{a0}', " "));
    }
    Notes::of_run(data.plan, checked).write_rows(paint, &mut row);
    servers::errors(data).iter().for_each(|(name, text)| row(name, text));
    if let Some(hint) = servers::power_loss_hint(checked) {
        row("hint", &wrap_text(hint, COLUMNS - MARGIN, "").join(&format!("\n{:MARGIN$}", "")));
    }
    write_acceptances(checked, &mut row);
    write_engine(data.plan, &mut row);
    let seconds = data.wall_time.as_secs_f64();
    // Real-time runs are not reproducible, so their hash is omitted.
    let hash = match data.plan.clock {
        ClockKind::Virtual => format!(", hash {:016x}", checked.hash),
        ClockKind::Wall => String::new(),
    };
    row("took", &format!("{seconds:.2} s{hash}"));
    if let Some(why) =
        data.real_time_reason.filter(|_| data.checked.verdict != RunVerdict::NodeError)
    {
        row("", &format!("using real time: {}", escape_for_display(why)));
    }
    out.push('\n');
}

/// Adds a row for each entry of `accept` or `--accept` that has matched, with its first match.
fn write_acceptances(checked: &CheckedRun, row: &mut dyn FnMut(&str, &str)) {
    let mut entries = std::collections::BTreeSet::new();
    for acceptance in checked.accepted.iter().filter(|it| entries.insert(&it.entry)) {
        let lines = wrap_text(&escape_for_display(&acceptance.text), COLUMNS - MARGIN, "");
        row("accepted", &lines.join(&format!("\n{:MARGIN$}", "")));
    }
}

/// Returns report rows for how long values took to reach every node, and how many never did.
fn latency_rows(results: &Value) -> Vec<(&'static str, String)> {
    let of = |name| metric_value(results, name).unwrap_or_default();
    let count = |name| of(name).parse::<u64>().unwrap_or(0);
    let (stable, lost) = (count("stable-count"), count("lost-count"));
    let Some(median) = metric_value(results, "stable-p50") else { return Vec::new() };
    let (p95, p99, max) = (of("stable-p95"), of("stable-p99"), of("stable-max"));
    let times = format!("{median} ms (median), {p95} (p95), {p99} (p99), {max} (max)");
    if lost == 0 {
        return vec![("latency", format!("stable after {times}"))];
    }
    let (all, lost) = (format_thousands(stable + lost), format_thousands(lost));
    vec![
        ("latency", format!("{lost} of {all} values never reached every node")),
        ("", format!("the others: {times}")),
    ]
}

fn write_assertions(data: &ReportData<'_>, paint: Painter, out: &mut String) {
    for asserted in &data.checked.asserted {
        let symbol = match asserted.verdict {
            Verdict::Held => paint.success("✓"),
            Verdict::Broken => paint.failure("✗"),
            Verdict::Unknown | Verdict::NotExercised => paint.warning("?"),
        };
        let figure = asserted.figure.as_deref().unwrap_or("this run has no such metric");
        out.push_str(&format!("  {symbol} assert {}  ({figure})\n", asserted.text));
    }
    if !data.checked.asserted.is_empty() {
        out.push('\n');
    }
}

/// Column at which the text of a report row starts.
pub(crate) const MARGIN: usize = 13;

fn metric_text(results: &Value, key: &str) -> String {
    results.get(key).and_then(Value::as_text).unwrap_or_default().to_owned()
}

/// Returns the first line of `--json` output.
pub(crate) fn json_start_line(plan: &Plan) -> String {
    let faults: std::collections::BTreeSet<_> =
        plan.events.iter().map(|event| event.kind).collect();
    json!({
        "v": 1, "type": "start", "squall": env!("CARGO_PKG_VERSION"), "verb": "test",
        "workload": plan.workload, "seed": format!("0x{:x}", plan.seed), "nodes": plan.nodes,
        "faults": faults,
    })
    .to_string()
}

/// Returns the `--json` output in two parts: the leading lines, and the verdict for the last line.
pub(crate) fn format_json_output(data: &ReportData<'_>) -> (String, serde_json::Value) {
    let ReportData { plan, checked, dir, subcommand, .. } = data;
    let exit = if stop::is_requested() { INTERRUPTED } else { checked.verdict.exit_code() };
    let mut out = String::new();
    for (finding, count) in &checked.findings {
        let line = json!({
            "v": 1, "type": "node_error", "code": finding.code, "node": finding.node,
            "line_no": finding.line_no, "column": finding.column, "raw": finding.raw,
            "what": finding.what, "help": finding.help, "count": count,
        });
        writeln!(out, "{line}").ok();
    }
    let promises: Vec<_> = checked
        .promises
        .iter()
        .map(|(name, outcome)| json!({ "name": name, "verdict": outcome.verdict.as_str() }))
        .collect();
    let asserts: Vec<_> = checked
        .asserted
        .iter()
        .map(|it| json!({ "assert": it.text, "verdict": it.verdict.as_str(), "figure": it.figure }))
        .collect();
    let results: serde_json::Value =
        serde_json::from_str(&checked.results.to_json()).unwrap_or_default();
    let mut line = json!({
        "v": 1, "type": "verdict", "verb": subcommand, "verdict": checked.verdict.as_str(),
        "exit": exit, "workload": plan.workload, "seed": format!("0x{:x}", plan.seed),
        "hash": format!("{:016x}", checked.hash), "promises": promises, "asserts": asserts,
        "faults": checked.faults, "results": results,
        "sequence": dir.and_then(|dir| crate::story::find(plan, checked, dir)),
        "paths": dir.map(|dir| json!({
            "run": dir, "trace": dir.join("trace.jsonl"),
        })),
    });
    if plan.has_servers() {
        line["errors"] = servers::errors_to_json(checked);
    }
    line["observations"] = Notes::of_run(plan, checked).to_json(checked);
    line["responses"] = responses::to_json(&outcomes_by_function(plan, checked));
    (out, line)
}
