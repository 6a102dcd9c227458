//! What was found in a history, for people: the same words after a run, after a check, and in the
//! tests of others.
//!
//! The gravest anomaly in full, in at most twelve lines below its sentence: the operations as they
//! lay in time, the steps of the proof, and how much of the history matters. The others in a line
//! each. Of a run more is known than its history: [`story`] tells when and where its operations
//! were, and which faults were near them.

mod advice;
mod story;

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Kind, Value};

pub use self::advice::{Advice, Trouble};
pub use self::story::{Scene, Struck, story, story_alone, story_with};
use crate::anomaly::{Anomaly, Edge, OpRef};
use crate::consistency::{self, Model};
use crate::verdict::Outcome;

/// So many anomalies are told in a line; the others are counted.
const OTHERS_MAX: usize = 4;
/// Operations of the first.
const OPS_MAX: usize = 7;
/// Steps of its proof.
const EDGES_MAX: usize = 4;
/// Letters of an operation.
const TEXT_MAX: usize = 44;

/// What a piece of the text is, for who wants to show it by a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// The name of a class of anomalies.
    Class,
    /// The sentence that says what happened.
    Head,
    /// A fault.
    Fault,
    /// A number by itself.
    Number,
    /// What is of less weight.
    Faint,
    /// Everything else that comes from the history.
    Plain,
}

impl Outcome {
    /// The verdict and why, as plain text of several lines.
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
    /// assert!(text.starts_with("broken\n  thin-air-read: client 1 read 2, but nobody wrote it"));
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
        let lines = anomalies(&self.anomalies, "`Outcome::anomalies`", &|_, text| text.to_owned());
        text.extend(lines.iter().map(|line| format!("  {line}\n")));
        text
    }
}

/// Lines about the first anomaly, the others, and where (`others_in`) the rest is. Every piece that
/// comes from the history goes through `show`.
#[must_use]
pub fn anomalies(
    anomalies: &[Anomaly],
    others_in: &str,
    show: &dyn Fn(Tone, &str) -> String,
) -> Vec<String> {
    anomalies_at(anomalies, others_in, show, &BTreeMap::new())
}

/// Like [`anomalies`], and names the node that each operation was sent to. `nodes` is keyed by the
/// index of the invocation.
#[must_use]
pub fn anomalies_at(
    anomalies: &[Anomaly],
    others_in: &str,
    show: &dyn Fn(Tone, &str) -> String,
    nodes: &BTreeMap<u64, String>,
) -> Vec<String> {
    let Some((first, others)) = anomalies.split_first() else { return Vec::new() };
    let sentence = |anomaly: &Anomaly| {
        let class = show(Tone::Class, anomaly.class.name);
        format!("{class}: {}", show(Tone::Plain, &anomaly.title))
    };
    let mut lines = vec![sentence(first)];
    lines.extend(proof(first, show, nodes).into_iter().map(|line| format!("  {line}")));
    lines.extend(others_than(first, others, others_in, &|anomaly| {
        sentence(anomaly) + &legend(anomaly)
    }));
    lines
}

/// A line for each of the next classes, and where the rest is.
fn others_than(
    first: &Anomaly,
    others: &[Anomaly],
    others_in: &str,
    sentence: &dyn Fn(&Anomaly) -> String,
) -> Vec<String> {
    let mut classes = BTreeSet::from([first.class.name]);
    let news = others.iter().filter(|anomaly| classes.insert(anomaly.class.name));
    let told: Vec<&Anomaly> = news.take(OTHERS_MAX).collect();
    let rest = others.len() - told.len();
    let mut lines: Vec<String> = told.into_iter().map(sentence).collect();
    // An outcome carries only the first few anomalies of each class, and counts all.
    let all = || std::iter::once(first).chain(others);
    let carried = |class: &str| all().filter(|it| it.class.name == class).count() as u64;
    let totals: BTreeMap<_, _> = all().map(|it| (it.class.name, it.count)).collect();
    if totals.iter().any(|(class, count)| *count > carried(class)) {
        let totals: Vec<_> =
            totals.iter().map(|(class, count)| format!("{count} {class}")).collect();
        lines.push(format!("… {} in all; the first ones are in {others_in}", totals.join(", ")));
    } else if rest > 0 {
        let anomalies = if rest == 1 { "anomaly" } else { "anomalies" };
        lines.push(format!("… and {rest} more {anomalies} in {others_in}"));
    }
    lines
}

/// Who is meant by the names in a sentence without a picture.
fn legend(anomaly: &Anomaly) -> String {
    let name = |(at, op): (usize, &OpRef)| {
        is_in_title(anomaly, at).then(|| format!("T{} {}", at + 1, op.index))
    };
    let names: Vec<String> = anomaly.ops.iter().enumerate().filter_map(name).collect();
    if names.is_empty() {
        return String::new();
    }
    format!(" (history index: {})", names.join(", "))
}

/// Whether the sentence names the operation at this place.
fn is_in_title(anomaly: &Anomaly, at: usize) -> bool {
    let name = format!("T{}", at + 1);
    anomaly.title.split(|c: char| !c.is_alphanumeric()).any(|word| word == name)
}

/// Which consistency models are ruled out by what was found, and which not.
#[must_use]
pub fn models(outcome: &Outcome) -> Vec<String> {
    let names = |key: &str| -> Vec<&str> {
        let Some(Value::Set(models) | Value::List(models)) = outcome.result.get(key) else {
            return Vec::new();
        };
        let names = models.iter().filter_map(Value::as_text);
        // Of a model without rules nothing is ruled out, ever.
        names.filter(|name| Model::named(name).is_some_and(consistency::has_rules)).collect()
    };
    let mut lines = Vec::new();
    let (not, left) = (names("not"), names("not-ruled-out"));
    if !not.is_empty() {
        lines.push(format!("violates {} and every stronger model", not.join(", ")));
    }
    if !left.is_empty() {
        lines.push(format!("no violation found of {}", left.join(", ")));
    }
    lines
}

/// The operations that prove it, and why.
fn proof(
    anomaly: &Anomaly,
    show: &dyn Fn(Tone, &str) -> String,
    nodes: &BTreeMap<u64, String>,
) -> Vec<String> {
    let shown = shown(anomaly);
    let mut ends: Vec<u64> = shown.iter().flat_map(|op| [op.invoke, op.index]).collect();
    ends.sort_unstable();
    ends.dedup();
    let texts: Vec<String> = shown.iter().map(|op| text(op, TEXT_MAX, show)).collect();
    let width = texts.iter().map(|text| text.chars().count()).max().unwrap_or(0);
    let who = |op: &OpRef| match nodes.get(&op.invoke) {
        Some(node) => format!("{} → {}  ", op.process.to_edn(), show(Tone::Plain, node)),
        None => op.process.to_edn(),
    };
    let named = shown.iter().filter(|op| nodes.contains_key(&op.invoke));
    let who_width = named.map(|op| who(op).chars().count()).max().unwrap_or(3);
    let mut lines = Vec::new();
    for (op, text) in shown.iter().zip(&texts) {
        let process = who(op);
        let name = name(anomaly, op);
        let end = (op.outcome != Kind::Info).then_some(op.index);
        let bar = show(Tone::Faint, &bar((op.invoke, end), &ends, OPERATION, 2));
        let index = op.index;
        lines.push(format!(
            "{name}client {process:<who_width$} {text:<width$}  {bar}  (history index {index})"
        ));
    }
    lines.extend(steps(anomaly, show));
    lines.extend(enough(anomaly, shown.len(), show));
    if !anomaly.class.suggestion.is_empty() {
        lines.push(show(Tone::Faint, anomaly.class.suggestion));
    }
    lines
}

/// The operations that are drawn, in order of invocation.
fn shown(anomaly: &Anomaly) -> Vec<&OpRef> {
    let core = anomaly.core.as_ref().filter(|core| core.ops.len() <= OPS_MAX);
    // The steps of the proof speak of all of its operations; another proof may need fewer. Where
    // the sentence says what was there, it is shown who wrote that.
    let is_circle = !anomaly.edges.is_empty();
    let set_by = anomaly.details.get("set_by").and_then(Value::as_list).unwrap_or_default();
    let is_writer = |op: &OpRef| set_by.contains(&Value::uint(op.index));
    let is_said =
        |op: &&OpRef| is_circle || is_writer(op) || core.is_none_or(|core| core.ops.contains(op));
    let mut places: Vec<usize> = (0..anomaly.ops.len()).collect();
    if places.len() > OPS_MAX {
        places.sort_by_key(|&at| !is_in_title(anomaly, at));
    }
    let ops = places.into_iter().map(|at| &anomaly.ops[at]);
    let mut shown: Vec<&OpRef> = ops.filter(is_said).take(OPS_MAX).collect();
    for op in core.iter().flat_map(|core| &core.ops) {
        if shown.len() < OPS_MAX && !shown.iter().any(|other| other.invoke == op.invoke) {
            shown.push(op);
        }
    }
    shown.sort_by_key(|op| op.invoke);
    shown
}

/// What the sentence and the steps of the proof call a transaction: `T1 `, `T2 `, …; empty if they
/// name none.
fn name(anomaly: &Anomaly, op: &OpRef) -> String {
    let is_said = ["T1", "T2"].iter().any(|&name| anomaly.title.contains(name));
    if anomaly.edges.is_empty() && !is_said {
        return String::new();
    }
    let place = anomaly.ops.iter().position(|other| other.invoke == op.invoke);
    let width = format!("T{} ", anomaly.ops.len()).len();
    format!("{:<width$}", place.map(|place| format!("T{}", place + 1)).unwrap_or_default())
}

/// Why some must come before others. The last step closes the circle.
fn steps(anomaly: &Anomaly, show: &dyn Fn(Tone, &str) -> String) -> Vec<String> {
    let Some((last, before)) = anomaly.edges.split_last() else { return Vec::new() };
    let step = |edge: &Edge| {
        let (from, to) = (edge.from + 1, edge.to + 1);
        format!("T{from} must come before T{to}: {}", show(Tone::Plain, &edge.why))
    };
    let mut lines: Vec<String> = before.iter().take(EDGES_MAX - 1).map(step).collect();
    if before.len() >= EDGES_MAX {
        lines.push(format!("… and so on up to T{}", before.len() + 1));
    }
    lines.push(format!("but {}", step(last)));
    lines
}

/// How few operations are a contradiction already.
fn enough(
    anomaly: &Anomaly,
    shown_count: usize,
    show: &dyn Fn(Tone, &str) -> String,
) -> Option<String> {
    let core = anomaly.core.as_ref()?;
    let [count, all] =
        [core.ops.len(), core.history_ops].map(|n| show(Tone::Number, &n.to_string()));
    // That all are needed says nothing.
    if core.ops.len() == core.history_ops {
        return None;
    }
    let text = match core.ops.len() {
        1 => format!("this one of the {all} operations is wrong by itself"),
        some if some < shown_count => {
            format!("{count} of these operations already contradict each other ({all} in all)")
        }
        2..=OPS_MAX => {
            format!("these {count} of the {all} operations already contradict each other")
        }
        // Nobody reads so many, and their number only casts doubt on the story above.
        _ => return None,
    };
    let fewer = if core.is_minimal { "" } else { "; there may be a smaller set" };
    Some(text + fewer)
}

fn text(op: &OpRef, chars_max: usize, show: &dyn Fn(Tone, &str) -> String) -> String {
    let refused = if op.outcome == Kind::Fail { ", refused" } else { "" };
    short(&show(Tone::Plain, &op.text), chars_max) + refused
}

/// How the begin, the middle and the end of a bar are drawn.
type Strokes = [char; 3];
const OPERATION: Strokes = ['├', '─', '┤'];

/// When something was, beside the others: `├──┤`. What nobody knows the end of goes on.
fn bar<M: PartialEq + Copy>(
    (begin, end): (M, Option<M>),
    ends: &[M],
    [first, middle, last]: Strokes,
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

fn short(text: &str, chars_max: usize) -> String {
    let count = text.chars().count();
    if count <= chars_max {
        return text.to_owned();
    }
    let half = (chars_max - 1) / 2;
    let head: String = text.chars().take(half).collect();
    let tail: String = text.chars().skip(count - half).collect();
    format!("{head}…{tail}")
}
