//! The record of a run: everything that its verdict depends on, apart from its plan.
//!
//! It is built from a run that has just ended, or from the files of a saved run. For a saved run,
//! the operations come from the trace and the counters from the results.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::{error, fmt};

use serde::Deserialize;
use squall_check::FaultSpan;
use squall_check::serving::Outage;
use squall_check::text::AppliedFault;
use squall_history::trace::{Kind, Line};
use squall_history::{History, to_name};
use squall_node::ActorId;
use squall_terminal::secrets::{self, Masker};
use squall_world::exception::FIRST_EXCEPTION_NS;
use squall_world::real::{IDLE_FAULT_PREFIX, MESSAGE_STORM};
use squall_world::{
    CUT_MESSAGES, Counts, End, Finding, HistoryRecord, Net, OWN_TIME, Op, Plan, RecordKind, Report,
    Stage, node_id,
};

use crate::run::history::build_history;
use crate::verdict::check::merge_findings;
use crate::verdict::fault_spans;
use crate::verdict::liveness;
use crate::verdict::observations::Observation;
use crate::verdict::requests::EXCEPTION;
use crate::verdict::results;

/// The input to a run's verdict.
#[derive(Clone, Debug)]
pub(crate) struct RunRecord {
    pub(crate) history: History,
    /// The periods in which faults were in force.
    pub(crate) fault_spans: Vec<FaultSpan>,
    /// Descriptions of the faults that took effect.
    pub(crate) faults: Vec<AppliedFault>,
    /// Number of faults that took effect, by kind.
    pub(crate) fault_counts: BTreeMap<String, u64>,
    /// Number of the plan's edits that matched a message.
    pub(crate) edits: u64,
    /// Number of messages that partitions dropped; `None` if there was no partition.
    pub(crate) cut_messages: Option<u64>,
    /// The time of the first exception that a node printed. Older saved runs lack it.
    pub(crate) first_exception_ns: Option<u64>,
    pub(crate) outages: Vec<Outage>,
    /// Findings about nodes and their output, deduplicated, each with its count.
    pub(crate) findings: Vec<(Finding, u64)>,
    pub(crate) exits: Vec<(String, String)>,
    pub(crate) net: Net,
    pub(crate) end: End,
    pub(crate) hash: u64,
    pub(crate) goals: BTreeMap<String, u64>,
    pub(crate) unmet_goals: Vec<String>,
    /// The end time of the run in ns since its start, and the number of lines in its trace.
    pub(crate) trace_end: (u64, u64),
}

/// An error that prevents a saved run from being checked again.
#[derive(Debug)]
pub enum SavedRunError {
    /// A file is missing or unreadable (exit code 66).
    Read(PathBuf, io::Error),
    /// A file is corrupt or was written by another version of squall (exit code 65).
    Damaged(PathBuf, String),
}

impl fmt::Display for SavedRunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(path, error) => write!(f, "{}: {error}", path.display()),
            Self::Damaged(path, why) => write!(f, "{}: {why}", path.display()),
        }
    }
}

impl error::Error for SavedRunError {}

impl RunRecord {
    /// Builds the account of a run that has just ended.
    pub(crate) fn from_report(plan: &Plan, mut report: Report) -> Self {
        mask_findings(&mut report);

        // A program that uses its own clock ends the run early, so it is not to blame for the
        // requests that were still pending.
        let has_own_time = report.findings.iter().any(|(_, finding)| finding.code == OWN_TIME);
        if has_own_time && !plan.knobs.nodes.vouched {
            report.end = End::Interrupted;
        }
        let in_force = fault_spans::compute_spans(plan, &report.history);
        let id = |name: &String| name.strip_prefix(IDLE_FAULT_PREFIX)?.parse().ok();
        let idle: Vec<u64> = report.marks.keys().filter_map(id).collect();
        report.marks.retain(|name, _| id(name).is_none());
        Self {
            history: build_history(plan, &report.history, &report.end),
            faults: fault_spans::describe_applied_faults(plan, &report.history, &in_force),
            fault_spans: in_force,
            fault_counts: fault_spans::count_applied_faults(plan, &report.history, &idle),
            edits: fault_spans::count_applied_edits(&report.history),
            cut_messages: report.marks.remove(CUT_MESSAGES),
            first_exception_ns: report.marks.remove(FIRST_EXCEPTION_NS),
            outages: liveness::find_outages(plan, &report.history),
            findings: without_exit_exceptions(merge_findings(report.findings), &report.exits),
            exits: report.exits,
            net: report.net,
            end: report.end,
            hash: report.hash,
            goals: report.marks,
            unmet_goals: report.unmet,
            trace_end: (report.end_ns, report.lines),
        }
    }

    /// Returns whether a finding or an exit already explains why `node` stopped responding.
    pub(crate) fn has_explained_failure(&self, node: &str) -> bool {
        let mut findings = self.findings.iter().filter(|(finding, _)| finding.node == node);
        findings.any(|(finding, _)| finding.code == "SQ06" || finding.code == "SQ07")
            || self.exits.iter().any(|(exited, _)| exited == node)
    }

    /// Returns whether a message storm kept the nodes too busy to respond to clients.
    pub(crate) fn has_message_storm(&self) -> bool {
        self.findings.iter().any(|(finding, _)| finding.code == MESSAGE_STORM)
    }

    /// Reads the account of the run saved in `dir`.
    pub(crate) fn read(plan: &Plan, dir: &Path) -> Result<Self, SavedRunError> {
        let path = dir.join("results.json");
        let text =
            fs::read_to_string(&path).map_err(|why| SavedRunError::Read(path.clone(), why))?;
        let wrong = |why: String| SavedRunError::Damaged(path.clone(), why);
        let saved: SavedResults =
            serde_json::from_str(&text).map_err(|why| wrong(why.to_string()))?;
        let (recorded, trace_end) = read_trace(plan, &dir.join("trace.jsonl"))?;
        // Findings produced by the checkers will be recomputed.
        let found = saved.findings.into_iter().filter(|found| !found.is_from_checker());
        let findings = found.map(FindingRecord::into_finding).collect::<Option<Vec<_>>>();
        let findings = findings.ok_or_else(|| wrong("a finding has an unknown code".to_owned()))?;
        let span = |(begin_ns, end_ns): (u64, Option<u64>)| FaultSpan {
            begin_ns,
            end_ns: end_ns.unwrap_or(u64::MAX),
        };
        let in_force: Vec<FaultSpan> = saved.faults.in_force.into_iter().map(span).collect();
        let end = results::parse_end(&saved.end)
            .ok_or_else(|| wrong("the \"end\" field has an unknown value".to_owned()))?;
        Ok(Self {
            history: build_history(plan, &recorded, &end),
            faults: fault_spans::describe_applied_faults(plan, &recorded, &in_force),
            fault_spans: in_force,
            fault_counts: saved.faults.counts,
            edits: saved.faults.edits,
            cut_messages: saved.faults.cut_messages,
            first_exception_ns: saved.faults.first_exception_ns,
            outages: liveness::find_outages(plan, &recorded),
            findings,
            exits: saved.exits.into_iter().map(|exit| (exit.node, exit.status)).collect(),
            net: saved.net.into(),
            end,
            hash: u64::from_str_radix(&saved.hash, 16).map_err(|why| wrong(why.to_string()))?,
            goals: saved.goals,
            unmet_goals: saved.unmet,
            trace_end,
        })
    }
}

/// Returns a run's history with its secrets masked, or `None` if it has none.
pub(crate) fn mask_history(plan: &Plan, report: &Report) -> Option<Vec<HistoryRecord>> {
    // Built-in nodes have no secrets, and their runs are so short that a search would show.
    if !plan.has_program() && !plan.knobs.nodes.own_node {
        return None;
    }

    let mut masker = Masker::for_history();
    let mut history = Cow::Borrowed(&report.history[..]);
    for (index, record) in report.history.iter().enumerate() {
        let RecordKind::Op(op) = &record.what else { continue };
        let mut texts = [&op.value].into_iter().chain(&op.error).chain(&op.fields);
        if texts.any(|json| matches!(masker.json(json), Cow::Owned(_)))
            && let RecordKind::Op(op) = &mut history.to_mut()[index].what
        {
            for json in [&mut op.value].into_iter().chain(&mut op.error).chain(&mut op.fields) {
                *json = masker.json(json).into_owned().into();
            }
        }
    }
    match history {
        Cow::Owned(masked) => Some(masked),
        Cow::Borrowed(_) => None,
    }
}

/// Masks the quotes of a run's findings, before reports shorten them.
fn mask_findings(report: &mut Report) {
    let findings = report.findings.iter_mut().map(|(_, finding)| finding);
    let texts =
        findings.flat_map(|finding| [&mut finding.what, &mut finding.raw, &mut finding.help]);
    for text in texts.chain(report.exits.iter_mut().map(|(_, status)| status)) {
        *text = secrets::mask(text).into_owned();
    }
}

/// Removes the exceptions of nodes that exited on their own, since those are reported with the
/// exit.
fn without_exit_exceptions(
    findings: Vec<(Finding, u64)>,
    exits: &[(String, String)],
) -> Vec<(Finding, u64)> {
    let has_ended = |node: &str| exits.iter().any(|(exited, _)| exited == node);
    let is_retained =
        |(finding, _): &(Finding, u64)| finding.code != EXCEPTION || !has_ended(&finding.node);
    findings.into_iter().filter(is_retained).collect()
}

/// Reads the operations and faults of a trace, and the time and number of its last line.
fn read_trace(plan: &Plan, path: &Path) -> Result<(Vec<HistoryRecord>, (u64, u64)), SavedRunError> {
    let unread = |error| SavedRunError::Read(path.to_owned(), error);
    let mut lines = BufReader::new(File::open(path).map_err(unread)?).lines();
    // Skip the header, which only repeats information from the plan.
    lines.next().transpose().map_err(unread)?;
    let (mut recorded, mut last) = (Vec::new(), None);
    for (at, text) in lines.enumerate() {
        let text = text.map_err(unread)?;
        let wrong = |why: String| SavedRunError::Damaged(path.to_owned(), format!("#{at}: {why}"));
        // Most lines are messages, which do not affect the verdict.
        if !["\"k\":\"op\"", "\"k\":\"fault\"", "\"k\":\"verdict\""]
            .iter()
            .any(|k| text.contains(k))
        {
            continue;
        }
        let line: Line<'_> = serde_json::from_str(&text).map_err(|why| wrong(why.to_string()))?;
        let what = match line.k {
            Kind::Op => parse_operation(plan, &line).map(RecordKind::Op),
            Kind::Fault => parse_fault(plan, &line),
            Kind::Verdict => {
                last = Some((line.t, line.e));
                continue;
            }
            _ => continue,
        };
        let what = what.ok_or_else(|| {
            wrong("this line does not match the plan in the same directory".to_owned())
        })?;
        recorded.push(HistoryRecord { time_ns: line.t, what });
    }
    let cut =
        || SavedRunError::Damaged(path.to_owned(), "the last line, the verdict, is missing".into());
    Ok((recorded, last.ok_or_else(cut)?))
}

fn parse_operation(plan: &Plan, line: &Line<'_>) -> Option<Op> {
    let stage = match line.what_is_done.as_deref()? {
        "invoke" => Stage::Invoke,
        "ok" => Stage::Ok,
        "fail" => Stage::Fail,
        "info" => Stage::Info,
        _ => return None,
    };
    Some(Op {
        // Checkers identify clients by process, so the actor id is not needed.
        actor: ActorId(u32::MAX),
        stage,
        process: line.process?,
        f: to_name(line.f.as_deref()?),
        value: line.value.map_or("null", |value| value.get()).into(),
        error: line.error.map(|error| error.get().into()),
        fields: line.fields.map(|fields| fields.get().into()),
        is_final: line.is_final == Some(true),
        node: line.to.as_deref().and_then(|name| node_id(&plan.nodes, name)),
    })
}

fn parse_fault(plan: &Plan, line: &Line<'_>) -> Option<RecordKind> {
    let event = plan.events.iter().position(|event| Some(event.id) == line.id)?;
    let begins = line.what_is_done.as_deref()? == "begin";
    Some(RecordKind::Fault { event, begins, strikes: true })
}

/// The fields of `results.json` that the checkers cannot recompute.
#[derive(Deserialize)]
struct SavedResults {
    faults: SavedFaults,
    findings: Vec<FindingRecord>,
    #[serde(default)]
    exits: Vec<SavedExit>,
    net: SavedNetworkStats,
    end: String,
    hash: String,
    #[serde(default)]
    goals: BTreeMap<String, u64>,
    #[serde(default)]
    unmet: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct SavedFaults {
    #[serde(rename = "struck")]
    counts: BTreeMap<String, u64>,
    edits: u64,
    in_force: Vec<(u64, Option<u64>)>,
    cut_messages: Option<u64>,
    first_exception_ns: Option<u64>,
}

#[derive(Deserialize)]
struct FindingRecord {
    code: String,
    node: String,
    line_no: Option<u64>,
    column: Option<u64>,
    raw: String,
    what: String,
    help: String,
    count: u64,
    #[serde(default)]
    judged: bool,
}

/// The text of checker findings in older versions, which did not mark them as `judged`.
const LEGACY_CHECKER_TEXT: &str = "a request had no reply, and no fault was in force";

impl FindingRecord {
    /// Returns whether the finding came from checking the history rather than from the run itself.
    fn is_from_checker(&self) -> bool {
        self.judged || self.what == LEGACY_CHECKER_TEXT
    }

    fn into_finding(self) -> Option<(Finding, u64)> {
        let Self { code, node, line_no, column, raw, what, help, count, judged: _ } = self;
        let code = Observation::from_code(&code)?.codes().iter().find(|known| **known == code)?;
        Some((Finding { code, node, line_no, column, raw, what, help }, count))
    }
}

#[derive(Deserialize)]
struct SavedExit {
    node: String,
    status: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct SavedNetworkStats {
    all: SavedMessageCounts,
    clients: SavedMessageCounts,
    servers: SavedMessageCounts,
    undeliverable_count: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct SavedMessageCounts {
    send_count: u64,
    recv_count: u64,
    msg_count: u64,
}

impl From<SavedNetworkStats> for Net {
    fn from(saved: SavedNetworkStats) -> Self {
        let counts = |it: SavedMessageCounts| Counts {
            send: it.send_count,
            recv: it.recv_count,
            msg: it.msg_count,
        };
        Self {
            all: counts(saved.all),
            clients: counts(saved.clients),
            servers: counts(saved.servers),
            undeliverable: saved.undeliverable_count,
        }
    }
}
