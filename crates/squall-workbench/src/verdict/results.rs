//! The result map, which has Maelstrom's keys and some of squall's own.

use squall_check::text::Advice;
use squall_check::{FaultSpan, Outcome, Verdict};
use squall_history::{Kind, Value};
use squall_terminal::out::Painter;
use squall_world::{Counts, End, Finding, Plan};

use crate::verdict::check::{AssertionResult, RESPONSE_GUARANTEE};
use crate::verdict::perf;
use crate::verdict::run_record::RunRecord;

/// The key for the back end. Only runs of real servers have it.
pub(crate) const NETWORK_KEY: &str = "network";
/// The key under `faults` with the time of the first exception that a node printed.
pub(crate) const FIRST_EXCEPTION_KEY: &str = "first-exception-ns";

/// Closing line of a run in which all guarantees held.
const CLOSING_HELD: &str = "Everything looks good! ヽ(‘ー`)ノ";
/// Closing line of a run that violated a guarantee.
const CLOSING_BROKEN: &str = "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻";
/// Closing line of an inconclusive run.
const CLOSING_UNKNOWN: &str = "Errors occurred during analysis, but no anomalies found. ಠ~ಠ";

/// Closing line of a run with a node error. Maelstrom has no equivalent.
const CLOSING_NODE_ERROR: &str = "A node failed; apart from that, no anomalies found. ಠ~ಠ";

/// The verdict of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RunVerdict {
    /// All guarantees were checked and exercised, and none was violated.
    Held,
    /// Too little happened to test the guarantees.
    NotExercised,
    /// A checker ran out of budget, or the history is inconclusive.
    Unknown,
    /// A node violated the protocol, but no guarantee was found to be violated.
    NodeError,
    /// There is a counterexample.
    Broken,
}

impl RunVerdict {
    /// Returns the verdict as it appears in reports.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::NotExercised => "not exercised",
            Self::Unknown => "unknown",
            Self::NodeError => "node error",
            Self::Broken => "broken",
        }
    }

    /// Returns the verdict with its mark and color, as it begins the headline of a report.
    #[must_use]
    pub fn label(self, paint: Painter) -> String {
        match self {
            Self::Held => paint.success("✓ held"),
            Self::Broken => paint.failure("✗ broken"),
            Self::NodeError => paint.failure("! node error"),
            Self::NotExercised | Self::Unknown => paint.warning(&format!("? {}", self.as_str())),
        }
    }

    /// Returns the exit code for this verdict.
    #[must_use]
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Held => 0,
            Self::Broken => 1,
            Self::Unknown | Self::NotExercised => 2,
            Self::NodeError => 76,
        }
    }

    /// Returns the closing line, which scripts look for.
    #[must_use]
    pub const fn closing_line(self) -> &'static str {
        match self {
            Self::Held => CLOSING_HELD,
            Self::Broken => CLOSING_BROKEN,
            Self::NotExercised | Self::Unknown => CLOSING_UNKNOWN,
            Self::NodeError => CLOSING_NODE_ERROR,
        }
    }

    fn to_valid_value(self) -> Value {
        match self {
            Self::Held => Value::Bool(true),
            Self::Broken => Value::Bool(false),
            Self::NotExercised | Self::Unknown | Self::NodeError => Value::keyword("unknown"),
        }
    }
}

impl From<Verdict> for RunVerdict {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Held => Self::Held,
            Verdict::NotExercised => Self::NotExercised,
            Verdict::Unknown => Self::Unknown,
            Verdict::Broken => Self::Broken,
        }
    }
}

/// The inputs to the result map.
pub(crate) struct ResultInputs<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) run: &'a RunRecord,
    pub(crate) guarantees: &'a [(&'static str, Outcome)],
    pub(crate) statistics: &'a [(&'static str, Outcome)],
    pub(crate) findings: &'a [(Finding, u64)],
}

/// Builds the result map of a run, without the verdict.
pub(crate) fn build_result_map(parts: &ResultInputs<'_>) -> Value {
    let mut pairs: Vec<(&str, Value)> = Vec::new();
    for (name, outcome) in parts.statistics {
        pairs.push((name, outcome.result.clone()));
    }
    pairs.push(("net", network_stats(parts)));
    pairs.push(("perf", perf::compute_stats(parts.plan, &parts.run.history)));
    if let Some((_, outcome)) = parts.guarantees.first() {
        pairs.push(("workload", outcome.result.clone()));
    }
    if let Some((_, outcome)) =
        parts.guarantees.iter().find(|(name, _)| *name == RESPONSE_GUARANTEE)
    {
        pairs.push(("answers", outcome.result.clone()));
    }
    pairs.push(("promises", parts.guarantees.iter().map(guarantee_to_value).collect()));
    let of_run = parts.run.findings.len();
    let encode = |(at, found): (usize, &(Finding, u64))| finding_to_value(found, at >= of_run);
    pairs.push(("findings", parts.findings.iter().enumerate().map(encode).collect()));
    pairs.push(("faults", faults_to_value(parts.run)));
    if !parts.run.exits.is_empty() {
        let exit = |(node, how): &(String, String)| {
            Value::record([("node", Value::str(&**node)), ("status", Value::str(&**how))])
        };
        pairs.push(("exits", parts.run.exits.iter().map(exit).collect()));
    }
    if !parts.run.goals.is_empty() {
        let count = |n: u64| Value::Int(i64::try_from(n).unwrap_or(i64::MAX));
        let goals = parts.run.goals.iter().map(|(name, n)| (Value::str(&**name), count(*n)));
        pairs.push(("goals", Value::map(goals)));
    }
    if !parts.run.unmet_goals.is_empty() {
        let unmet = parts.run.unmet_goals.iter().map(|text| Value::str(&**text));
        pairs.push(("unmet", unmet.collect()));
    }
    let knobs = &parts.plan.knobs;
    if let Some(functions) = &knobs.clients.functions {
        pairs.push(("functions", functions.names().map(Value::str).collect()));
    }
    if let Some(cluster) = &knobs.servers.cluster {
        pairs.push((NETWORK_KEY, Value::str(cluster.network.name())));
    }
    pairs.push(("seed", Value::str(format!("0x{:x}", parts.plan.seed))));
    pairs.push(("hash", Value::str(format!("{:016x}", parts.run.hash))));
    pairs.push(("end", Value::str(describe_end(&parts.run.end))));
    Value::record(pairs)
}

/// Appends the assertions and the verdict to the result map.
pub(crate) fn append_verdict(
    map: Value,
    asserted: &[AssertionResult],
    advice: Option<Advice>,
    verdict: RunVerdict,
) -> Value {
    let Value::Map(pairs) = map else { return map };
    let assert = |asserted: &AssertionResult| {
        let mut pairs = vec![
            ("assert", Value::str(&*asserted.text)),
            ("verdict", Value::str(asserted.verdict.as_str())),
        ];
        if let Some(figure) = &asserted.figure {
            pairs.push(("figure", Value::number(figure).unwrap_or(Value::Nil)));
        }
        Value::record(pairs)
    };
    let mut last = Vec::new();
    if !asserted.is_empty() {
        last.push(("asserts", asserted.iter().map(assert).collect()));
    }
    last.extend(advice.map(|advice| ("advice", Value::str(advice.text()))));
    last.push(("verdict", Value::str(verdict.as_str())));
    last.push(("valid?", verdict.to_valid_value()));
    let last = last.into_iter().map(|(key, value)| (Value::keyword(key), value));
    Value::map(pairs.iter().cloned().chain(last))
}

/// Returns the fault counts and the periods in which faults were in force. An end time of nil means
/// the end of the run.
fn faults_to_value(run: &RunRecord) -> Value {
    let struck = run.fault_counts.iter().map(|(kind, n)| (Value::str(&**kind), Value::uint(*n)));
    let span = |span: &FaultSpan| {
        let end = if span.end_ns == u64::MAX { Value::Nil } else { Value::uint(span.end_ns) };
        Value::list([Value::uint(span.begin_ns), end])
    };
    let fields = [
        ("struck", Value::map(struck)),
        ("edits", Value::uint(run.edits)),
        ("in-force", run.fault_spans.iter().map(span).collect()),
    ];
    let cut = run.cut_messages.map(|count| ("cut-messages", Value::uint(count)));
    let exception = run.first_exception_ns.map(|ns| (FIRST_EXCEPTION_KEY, Value::uint(ns)));
    Value::record(fields.into_iter().chain(cut).chain(exception))
}

/// Describes how a run ended.
pub(crate) fn describe_end(end: &End) -> String {
    match end {
        End::Done => "done".to_owned(),
        End::Quiet => "stalled: no events remained, but the clients had not finished".to_owned(),
        End::EventStorm => "event storm: the event limit was reached".to_owned(),
        End::InstantStorm { busiest } => {
            let names: Vec<_> = busiest.iter().map(|(n, c)| format!("{n} ({c} events)")).collect();
            format!(
                "event storm: time stood still while {} kept each other busy",
                names.join(" and ")
            )
        }
        End::QueueFull => "the event queue was full".to_owned(),
        End::Interrupted => "interrupted".to_owned(),
        End::Diverged { event } => format!("differs from its twin at event {event}"),
    }
}

/// Parses a description produced by [`describe_end`].
pub(crate) fn parse_end(text: &str) -> Option<End> {
    // Runs saved by earlier versions have these descriptions.
    match text {
        "nothing was left to happen before the clients were done" => return Some(End::Quiet),
        "event storm: the bound on events was reached" => return Some(End::EventStorm),
        "the queue of events was full" => return Some(End::QueueFull),
        _ => {}
    }
    let plain = [End::Done, End::Quiet, End::EventStorm, End::QueueFull, End::Interrupted];
    if let Some(found) = plain.into_iter().find(|known| describe_end(known) == text) {
        return Some(found);
    }
    let (_, names) = text.split_once("time stood still while ")?;
    let names = names.strip_suffix(" kept each other busy")?;
    let busy = |one: &str| {
        let (name, count) = one.strip_suffix(" events)")?.rsplit_once(" (")?;
        Some((name.to_owned(), count.parse().ok()?))
    };
    Some(End::InstantStorm { busiest: names.split(" and ").map(busy).collect::<Option<_>>()? })
}

fn guarantee_to_value((name, outcome): &(&'static str, Outcome)) -> Value {
    let mut pairs =
        vec![("name", Value::str(*name)), ("verdict", Value::str(outcome.verdict.as_str()))];
    if let Some(reason) = &outcome.reason {
        pairs.push(("reason", reason.to_value()));
    }
    if outcome.verdict == Verdict::Broken {
        pairs.push(("anomalies", outcome.anomalies.iter().map(|a| a.to_value()).collect()));
    }
    Value::record(pairs)
}

/// Converts a finding to a value. Checker findings are marked, because they are recomputed whenever
/// the run is checked again.
fn finding_to_value((finding, count): &(Finding, u64), is_judged: bool) -> Value {
    let number = |n: Option<u64>| n.map_or(Value::Nil, Value::uint);
    let mark = is_judged.then_some(("judged", Value::Bool(true)));
    let pairs = [
        ("code", Value::str(finding.code)),
        ("node", Value::str(finding.node.as_str())),
        ("line_no", number(finding.line_no)),
        ("column", number(finding.column)),
        ("raw", Value::str(finding.raw.as_str())),
        ("what", Value::str(finding.what.as_str())),
        ("help", Value::str(finding.help.as_str())),
        ("count", Value::uint(*count)),
    ];
    Value::record(pairs.into_iter().chain(mark))
}

fn network_stats(parts: &ResultInputs<'_>) -> Value {
    let clients = || parts.run.history.events.iter().filter(|event| event.process.is_client());
    let ops = clients().filter(|event| event.kind == Kind::Invoke).count() as u64;
    let counts = |counts: Counts, per_op: bool| {
        let mut pairs = vec![
            ("send-count", Value::uint(counts.send)),
            ("recv-count", Value::uint(counts.recv)),
            ("msg-count", Value::uint(counts.msg)),
        ];
        if per_op {
            pairs.push(("msgs-per-op", ratio(counts.msg, ops)));
        }
        Value::record(pairs)
    };
    Value::record([
        ("all", counts(parts.run.net.all, true)),
        ("clients", counts(parts.run.net.clients, false)),
        ("servers", counts(parts.run.net.servers, true)),
        ("undeliverable-count", Value::uint(parts.run.net.undeliverable)),
        ("valid?", Value::Bool(true)),
    ])
}

/// Returns `part / whole` with six decimal places. A `whole` of 0 is treated as 1.
pub(crate) fn ratio(part: u64, whole: u64) -> Value {
    let millionths = u128::from(part) * 1_000_000 / u128::from(whole.max(1));
    let text = format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000);
    Value::number(&text).unwrap_or_default()
}
