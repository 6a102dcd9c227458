//! Human-readable reports of anomalies, shared by test runs, `squall check` and library users.
//!
//! The most severe anomaly is shown in full, in at most twelve lines below its title: a timeline of
//! the operations, the steps of the proof, and the size of the minimal counterexample. Other
//! anomalies get one line each. For a run, [`format_story`] also shows each operation's time and
//! node, and the nearby faults.

mod advice;
mod story;

use std::collections::{BTreeMap, BTreeSet};

use squall_collections::sort;
use squall_history::{Kind, Value};

pub use self::advice::{Advice, FaultEffect};
pub use self::story::{
    AppliedFault, RunContext, format_story, format_story_with_advice, format_story_without_advice,
};
use crate::base::anomaly::{Anomaly, Edge, OpRef};
use crate::base::verdict::Outcome;
use crate::engines::consistency::{self, Model};

/// Maximum number of further anomalies that get a line each. The rest are only counted.
const OTHER_ANOMALIES_MAX: usize = 4;
/// Maximum number of operations shown for the first anomaly.
const OPS_MAX: usize = 7;
/// Maximum number of proof steps shown for the first anomaly.
const EDGES_MAX: usize = 4;
/// Maximum length of an operation's description, in characters.
const OP_CHARS_MAX: usize = 44;

/// The role of a piece of text, which callers can use to color it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextStyle {
    /// The name of an anomaly class.
    Class,
    /// The headline that describes what happened.
    Head,
    /// A fault.
    Fault,
    /// A standalone number.
    Number,
    /// Secondary information.
    Faint,
    /// Any other text that comes from the history.
    Plain,
}

impl Outcome {
    /// Returns the verdict and its explanation as multi-line plain text.
    ///
    /// ```
    /// use squall_check::linear;
    /// use squall_history::jsonl;
    ///
    /// let history = jsonl::read(br#"{"type":"invoke","process":0,"f":"write","value":1}
    /// {"type":"ok","process":0,"f":"write","value":1}
    /// {"type":"invoke","process":1,"f":"read"}
    /// {"type":"ok","process":1,"f":"read","value":2}"#).expect("a history").history;
    /// let outcome = linear::check(&history, &linear::Options::register());
    /// let text = outcome.explain();
    /// assert!(text.starts_with("broken\n  thin-air-read: client 1 read 2, but no client wrote"));
    /// ```
    #[must_use]
    pub fn explain(&self) -> String {
        let mut text = format!("{}\n", self.verdict.as_str());
        if let Some(reason) = &self.reason {
            text.push_str(&format!(
                "  {}\n  to get a verdict: {}\n",
                reason.text, reason.how_to_decide
            ));
        }
        for problem in self.problems.iter().take(3) {
            text.push_str(&format!("  {problem}\n"));
        }
        let lines =
            format_anomalies(&self.anomalies, "`Outcome::anomalies`", &|_, text| text.to_owned());
        text.extend(lines.iter().map(|line| format!("  {line}\n")));
        text
    }
}

/// Returns report lines: the first anomaly in full, a summary of the others, and a pointer to
/// `others_in` for the rest. All text from the history is passed through `show`.
#[must_use]
pub fn format_anomalies(
    anomalies: &[Anomaly],
    others_in: &str,
    show: &dyn Fn(TextStyle, &str) -> String,
) -> Vec<String> {
    format_anomalies_with_nodes(anomalies, others_in, show, &BTreeMap::new())
}

/// Like [`format_anomalies`], but also names the node that each operation was sent to. `nodes` is
/// keyed by the index of the invocation.
#[must_use]
pub fn format_anomalies_with_nodes(
    anomalies: &[Anomaly],
    others_in: &str,
    show: &dyn Fn(TextStyle, &str) -> String,
    nodes: &BTreeMap<u64, String>,
) -> Vec<String> {
    let Some((first, others)) = anomalies.split_first() else { return Vec::new() };
    let sentence = |anomaly: &Anomaly| {
        let class = show(TextStyle::Class, anomaly.class.name);
        format!("{class}: {}", show(TextStyle::Plain, &anomaly.title))
    };
    let mut lines = vec![sentence(first)];
    lines.extend(format_proof(first, show, nodes).into_iter().map(|line| format!("  {line}")));
    lines.extend(summarize_other_anomalies(first, others, others_in, &|anomaly| {
        sentence(anomaly) + &format_legend(anomaly)
    }));
    lines
}

/// Returns one line for each further class, and one that points to the remaining anomalies.
fn summarize_other_anomalies(
    first: &Anomaly,
    others: &[Anomaly],
    others_in: &str,
    sentence: &dyn Fn(&Anomaly) -> String,
) -> Vec<String> {
    let mut classes = BTreeSet::from([first.class.name]);
    let news = others.iter().filter(|anomaly| classes.insert(anomaly.class.name));
    let listed: Vec<&Anomaly> = news.take(OTHER_ANOMALIES_MAX).collect();
    let rest = others.len() - listed.len();
    let mut lines: Vec<String> = listed.into_iter().map(sentence).collect();
    // An outcome keeps only the first few anomalies of each class, but counts all of them.
    let all = || std::iter::once(first).chain(others);
    let carried = |class: &str| all().filter(|it| it.class.name == class).count() as u64;
    let totals: BTreeMap<_, _> = all().map(|it| (it.class.name, it.count)).collect();
    if totals.iter().any(|(class, count)| *count > carried(class)) {
        let totals: Vec<_> =
            totals.iter().map(|(class, count)| format!("{count} {class}")).collect();
        lines.push(format!("… {} in total; the first few are in {others_in}", totals.join(", ")));
    } else if rest > 0 {
        let anomalies = if rest == 1 { "anomaly" } else { "anomalies" };
        lines.push(format!("… and {rest} more {anomalies} in {others_in}"));
    }
    lines
}

/// Returns a legend that maps the names in a title (T1, T2, …) to history indices, for anomalies
/// shown without a timeline.
fn format_legend(anomaly: &Anomaly) -> String {
    let name = |(at, op): (usize, &OpRef)| {
        is_in_title(anomaly, at).then(|| format!("T{} {}", at + 1, op.index))
    };
    let names: Vec<String> = anomaly.ops.iter().enumerate().filter_map(name).collect();
    if names.is_empty() {
        return String::new();
    }
    format!(" (history index: {})", names.join(", "))
}

/// Returns whether the title mentions the operation at index `at`.
fn is_in_title(anomaly: &Anomaly, at: usize) -> bool {
    let name = format!("T{}", at + 1);
    anomaly.title.split(|c: char| !c.is_alphanumeric()).any(|word| word == name)
}

/// Returns lines that list which consistency models the anomalies do and do not rule out.
#[must_use]
pub fn format_models(outcome: &Outcome) -> Vec<String> {
    let names = |key: &str| -> Vec<&str> {
        let Some(Value::Set(models) | Value::List(models)) = outcome.result.get(key) else {
            return Vec::new();
        };
        let names = models.iter().filter_map(Value::as_text);
        // Skip models without rules, since they can never be ruled out.
        names.filter(|name| Model::from_name(name).is_some_and(consistency::has_rules)).collect()
    };
    let mut lines = Vec::new();
    let (not, left) = (names("not"), names("not-ruled-out"));
    if !not.is_empty() {
        lines.push(format!("violates {} and every stronger model", not.join(", ")));
    }
    if !left.is_empty() {
        lines.push(format!("no violation of {} was found", left.join(", ")));
    }
    lines
}

/// Returns the timeline of an anomaly's operations, followed by the proof and a suggestion.
fn format_proof(
    anomaly: &Anomaly,
    show: &dyn Fn(TextStyle, &str) -> String,
    nodes: &BTreeMap<u64, String>,
) -> Vec<String> {
    let drawn = ops_to_draw(anomaly);
    let mut ends: Vec<u64> = drawn.iter().flat_map(|op| [op.invoke, op.index]).collect();
    ends.sort_unstable();
    ends.dedup();
    let texts: Vec<String> = drawn.iter().map(|op| format_op(op, OP_CHARS_MAX, show)).collect();
    let width = texts.iter().map(|text| text.chars().count()).max().unwrap_or(0);
    let who = |op: &OpRef| match nodes.get(&op.invoke) {
        Some(node) => format!("{} → {}  ", op.process.to_edn(), show(TextStyle::Plain, node)),
        None => op.process.to_edn(),
    };
    let named = drawn.iter().filter(|op| nodes.contains_key(&op.invoke));
    let who_width = named.map(|op| who(op).chars().count()).max().unwrap_or(3);
    let mut lines = Vec::new();
    for (op, text) in drawn.iter().zip(&texts) {
        let process = who(op);
        let name = txn_label(anomaly, op);
        let end = (op.outcome != Kind::Info).then_some(op.index);
        let bar = show(TextStyle::Faint, &draw_bar((op.invoke, end), &ends, OPERATION_BAR, 2));
        let index = op.index;
        lines.push(format!(
            "{name}client {process:<who_width$} {text:<width$}  {bar}  (history index {index})"
        ));
    }
    lines.extend(format_proof_steps(anomaly, show));
    lines.extend(describe_core_size(anomaly, drawn.len(), show));
    if !anomaly.class.suggestion.is_empty() {
        lines.push(show(TextStyle::Faint, anomaly.class.suggestion));
    }
    lines
}

/// Returns the operations to draw, in order of invocation.
fn ops_to_draw(anomaly: &Anomaly) -> Vec<&OpRef> {
    let core = anomaly.core.as_ref().filter(|core| core.ops.len() <= OPS_MAX);
    // The proof of a cycle refers to all of its operations; other anomalies may need only their
    // core. If the title mentions the expected value, also show the operation that wrote it.
    let is_circle = !anomaly.edges.is_empty();
    let set_by = anomaly.details.get("set_by").and_then(Value::as_list).unwrap_or_default();
    let is_writer = |op: &OpRef| set_by.contains(&Value::uint(op.index));
    let is_relevant =
        |op: &&OpRef| is_circle || is_writer(op) || core.is_none_or(|core| core.ops.contains(op));
    let mut places: Vec<usize> = (0..anomaly.ops.len()).collect();
    if places.len() > OPS_MAX {
        sort::by_key(&mut places[..], |&at| !is_in_title(anomaly, at));
    }
    let ops = places.into_iter().map(|at| &anomaly.ops[at]);
    let mut drawn: Vec<&OpRef> = ops.filter(is_relevant).take(OPS_MAX).collect();
    for op in core.iter().flat_map(|core| &core.ops) {
        if drawn.len() < OPS_MAX && !drawn.iter().any(|other| other.invoke == op.invoke) {
            drawn.push(op);
        }
    }
    sort::by_key(&mut drawn[..], |op| op.invoke);
    drawn
}

/// Returns a transaction's label (`T1 `, `T2 `, …), or an empty string if neither the title nor the
/// proof uses labels.
fn txn_label(anomaly: &Anomaly, op: &OpRef) -> String {
    let has_label = ["T1", "T2"].iter().any(|&name| anomaly.title.contains(name));
    if anomaly.edges.is_empty() && !has_label {
        return String::new();
    }
    let place = anomaly.ops.iter().position(|other| other.invoke == op.invoke);
    let width = format!("T{} ", anomaly.ops.len()).len();
    format!("{:<width$}", place.map(|place| format!("T{}", place + 1)).unwrap_or_default())
}

/// Returns the steps of the proof, one per ordering constraint. The last step closes the cycle.
fn format_proof_steps(anomaly: &Anomaly, show: &dyn Fn(TextStyle, &str) -> String) -> Vec<String> {
    let Some((last, before)) = anomaly.edges.split_last() else { return Vec::new() };
    let step = |edge: &Edge| {
        let (from, to) = (edge.from + 1, edge.to + 1);
        format!("T{from} must come before T{to}: {}", show(TextStyle::Plain, &edge.why))
    };
    let mut lines: Vec<String> = before.iter().take(EDGES_MAX - 1).map(step).collect();
    if before.len() >= EDGES_MAX {
        lines.push(format!("… and so on up to T{}", before.len() + 1));
    }
    lines.push(format!("but {}", step(last)));
    lines
}

/// Returns a sentence that states how few operations suffice for a contradiction.
fn describe_core_size(
    anomaly: &Anomaly,
    shown_count: usize,
    show: &dyn Fn(TextStyle, &str) -> String,
) -> Option<String> {
    let core = anomaly.core.as_ref()?;
    let [count, all] =
        [core.ops.len(), core.history_ops].map(|n| show(TextStyle::Number, &n.to_string()));
    // There is nothing to report if all operations are needed.
    if core.ops.len() == core.history_ops {
        return None;
    }
    let text = match core.ops.len() {
        1 => format!("this operation is invalid on its own ({all} operations in total)"),
        some if some < shown_count => {
            format!("{count} of these operations suffice for a contradiction ({all} in total)")
        }
        2..=OPS_MAX => {
            format!("these {count} of the {all} operations suffice for a contradiction")
        }
        // A large core is too long to read, and its size would only cast doubt on the report.
        _ => return None,
    };
    let fewer = if core.is_minimal { "" } else { "; a smaller set may exist" };
    Some(text + fewer)
}

fn format_op(op: &OpRef, chars_max: usize, show: &dyn Fn(TextStyle, &str) -> String) -> String {
    let refused = if op.outcome == Kind::Fail { ", refused" } else { "" };
    truncate(&show(TextStyle::Plain, &op.text), chars_max) + refused
}

/// The characters that draw the start, middle and end of a bar.
type BarChars = [char; 3];
const OPERATION_BAR: BarChars = ['├', '─', '┤'];

/// Draws an interval on the shared timeline: `├──┤`. A bar whose end is unknown extends to the
/// right edge.
fn draw_bar<M: PartialEq + Copy>(
    (begin, end): (M, Option<M>),
    ends: &[M],
    [first, middle, last]: BarChars,
    letters_count: usize,
) -> String {
    let place = |moment: M| ends.iter().position(|&end| end == moment).unwrap_or(0);
    let (begin, end) = (place(begin), end.map_or(usize::MAX, place));
    let letters = |at: usize| match at {
        at if at < begin || at > end => [' ', ' '],
        at if at == begin && at == end => [first, ' '],
        at if at == begin => [first, middle],
        at if at == end => [last, ' '],
        _ => [middle, middle],
    };
    (0..ends.len()).flat_map(|at| letters(at).into_iter().take(letters_count)).collect()
}

fn truncate(text: &str, chars_max: usize) -> String {
    let count = text.chars().count();
    if count <= chars_max {
        return text.to_owned();
    }
    let half = (chars_max - 1) / 2;
    let head: String = text.chars().take(half).collect();
    let tail: String = text.chars().skip(count - half).collect();
    format!("{head}…{tail}")
}
