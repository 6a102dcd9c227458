//! The story of a saved run: the events that lead to its violation.

use std::io::BufRead;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_node::Launcher;
use squall_terminal::out::{COLUMNS, Painter, escape_for_display, pluralize, write_paragraph};
use squall_view::{EventSequence, MessageKey, SequenceStep, StepKind, StepLine};
use squall_world::Plan;
use squall_world::real::{CHECK_FAILED, NEVER_FINISHES};

use super::call_stacks::CallStacks;
use crate::search::needed_messages::MessageTester;
use crate::verdict::check::CheckedRun;

/// Minimum width of the text in a sequence, however long the names of the nodes are.
const TEXT_COLUMNS_MIN: usize = 30;
/// The operations that suffice for a contradiction belong to the story if there are this few.
const CORE_OPS_MAX: usize = 3;
/// Longer actors do not widen their column, but push their own text aside.
const ACTORS_COLUMNS_MAX: usize = 15;
const COMMON_ACTORS_COLUMNS_MAX: usize = 24;
/// The indentation of a step's lines of code.
const CODE_MARGIN: usize = 9;

/// Summarizes a trace up to the completion of the last operation in the first anomaly. It replays
/// the plan to find the messages that the violation needs. Setting `stop` ends the replays.
pub fn explain_run(
    trace: &mut dyn BufRead,
    run: (&Arc<Plan>, &CheckedRun),
    stop: &AtomicBool,
) -> EventSequence {
    explain_run_with(trace, run, None, stop)
}

pub(crate) fn explain_run_with(
    trace: &mut dyn BufRead,
    run: (&Arc<Plan>, &CheckedRun),
    own_node: Option<&Launcher>,
    stop: &AtomicBool,
) -> EventSequence {
    let mut tester = MessageTester::new(run, own_node, stop);
    let calm = tester.calm_trace();
    summarize((trace, calm.as_ref().map(String::as_bytes)), run.1, &mut |messages| {
        tester.passes_without(messages)
    })
}

fn summarize(
    traces: (impl BufRead, Option<&[u8]>),
    checked: &CheckedRun,
    passes_without: &mut dyn FnMut(&[MessageKey]) -> Option<bool>,
) -> EventSequence {
    let proof = proof_of(checked);
    EventSequence::from_replays(traces, end_of_proof(checked, &proof), &proof, passes_without)
}

fn end_of_proof(checked: &CheckedRun, proof: &[u64]) -> Option<u64> {
    let last = proof.iter().max()?;
    checked.history.events.iter().find(|it| it.index == *last).map(|event| event.time)
}

/// Replays the plan to find the messages of a story that the violation needs.
#[doc(hidden)]
pub fn mark_needed_messages(
    story: &mut EventSequence,
    trace: &str,
    plan: &Arc<Plan>,
    checked: &CheckedRun,
    stop: &AtomicBool,
) {
    let mut tester = MessageTester::new((plan, checked), None, stop);
    let proof = proof_of(checked);
    story.mark_needed(trace, end_of_proof(checked, &proof), &proof, &mut |it| {
        tester.passes_without(it)
    });
}

/// Summarizes a run of simulated servers; see [`EventSequence::from_violation`].
pub fn explain_servers(
    trace: &mut dyn BufRead,
    activity: &mut dyn BufRead,
    fault_free: &[u8],
    checked: &CheckedRun,
) -> EventSequence {
    if checked.livelock().is_some() {
        return EventSequence::from_livelock(trace, activity);
    }

    let mut findings = checked.findings.iter().map(|(finding, _)| finding);
    let of_check = findings.find(|it| [CHECK_FAILED, NEVER_FINISHES].contains(&it.code));
    let error = checked.application_errors().next().filter(|_| checked.has_failed_with_error());
    let message = of_check.or(error.map(|(error, _)| error)).map_or("", |finding| &finding.what);
    EventSequence::from_violation(trace, activity, fault_free, &proof_of(checked), message)
}

/// Returns the history indexes of the first anomaly's operations.
#[doc(hidden)]
#[must_use]
pub fn proof_of(checked: &CheckedRun) -> Vec<u64> {
    // A failed assertion is closer to the cause than anything that clients see.
    let has_assertion = checked.findings.iter().any(|(finding, _)| finding.is_assertion());
    let anomaly = checked.promises.iter().find_map(|(_, outcome)| outcome.anomalies.first());
    let anomaly = anomaly.filter(|_| !has_assertion);
    let core = anomaly.and_then(|it| it.core.as_ref()).filter(|it| it.ops.len() <= CORE_OPS_MAX);
    let operations =
        anomaly.iter().flat_map(|it| &it.ops).chain(core.iter().flat_map(|it| &it.ops));
    operations.flat_map(|op| [op.invoke, op.index]).collect()
}

/// Appends the section "What happened" of a report.
pub fn write_event_sequence(sequence: &EventSequence, paint: Painter, out: &mut String) {
    write_annotated_sequence(sequence, &[], paint, out);
}

/// Like [`write_event_sequence`], with further steps that get no number. Each follows the story's
/// steps of its time.
pub fn write_annotated_sequence(
    sequence: &EventSequence,
    annotations: &[SequenceStep],
    paint: Painter,
    out: &mut String,
) {
    out.push_str(&format!("  {}\n", paint.bold("What happened")));
    // The debugger and `replay --step` refer to the steps of nodes by number.
    let is_numbered = sequence.steps.iter().any(|step| step.input.is_some());
    let label = |(number, step): (usize, &SequenceStep)| {
        let mark = step.mark.map(|it| format!("*{it}")).unwrap_or_default();
        if is_numbered { format!("{number:>2}. {mark}").trim_end().to_owned() } else { mark }
    };
    let mut rows: Vec<_> = (1..).zip(&sequence.steps).map(label).zip(&sequence.steps).collect();
    for annotation in annotations {
        let follows = |step: &SequenceStep| step.t > annotation.t || step.kind == StepKind::Finding;
        let position = rows.iter().position(|(_, step)| follows(step)).unwrap_or(rows.len());
        rows.insert(position, (String::new(), annotation));
    }
    let is_of_servers = !sequence.lanes.is_empty();
    write_rows(&rows, is_of_servers.then(CallStacks::default), paint, out);
    let mut note = "Times are in seconds.".to_owned();
    if sequence.steps.iter().any(|step| step.actors.contains('↛')) {
        note.push_str(" ↛ marks a lost message.");
    }
    if !sequence.lanes.is_empty() && sequence.steps.iter().any(|step| step.text.contains('⇒')) {
        note.push_str(" ⇒ precedes a call's result.");
    }
    if sequence.needed_steps().next().is_some() {
        note.push_str(" * marks a message without which a replay passes.");
    }
    if sequence.omitted > 0 {
        note.push_str(&format!(" Not shown: {}.", pluralize(sequence.omitted as u64, "event")));
    }
    if let Some(notice) = &sequence.notice {
        note.push_str(&format!(" {}", escape_for_display(notice)));
    }
    write_paragraph(4, &note, out);
    out.push('\n');
}

/// Appends steps in columns, each after a label.
pub fn write_steps(rows: &[(String, &SequenceStep)], paint: Painter, out: &mut String) {
    write_rows(rows, None, paint, out);
}

/// With `stacks`, a step's lines are a call and its callers, instead of consecutive statements.
fn write_rows<'a>(
    rows: &[(String, &'a SequenceStep)],
    mut stacks: Option<CallStacks<'a>>,
    paint: Painter,
    out: &mut String,
) {
    let time = |it: &SequenceStep| format!("{}.{:03}", it.t / 1_000_000, it.t / 1_000 % 1_000);
    let label_width = rows.iter().map(|(label, _)| label.len()).max().unwrap_or(0).max(1);
    let time_width = rows.iter().map(|(_, step)| time(step).len()).max().unwrap_or(0);
    let widths = rows.iter().map(|(_, step)| step.actors.chars().count());
    // Services have longer names than nodes.
    let is_common = widths.clone().filter(|it| *it > ACTORS_COLUMNS_MAX).count() * 4 > rows.len();
    let limit = if is_common { COMMON_ACTORS_COLUMNS_MAX } else { ACTORS_COLUMNS_MAX };
    let width = widths.filter(|it| *it <= limit).max().unwrap_or(0);
    for (label, step) in rows {
        let actors = format!("{:<width$}", escape_for_display(&step.actors));
        let prefix = match step.kind {
            StepKind::Log => "log: ".to_owned(),
            _ if step.context.is_empty() => String::new(),
            _ => format!("[{}] ", step.context),
        };
        let text = escape_for_display(&format!("{prefix}{}", step.text)).replace('\n', " ");
        let margin = label_width + time_width + 5;
        let room = COLUMNS.saturating_sub(margin + actors.chars().count() + 2);
        for (index, line) in wrap_values(&text, room.max(TEXT_COLUMNS_MIN)).iter().enumerate() {
            let (start, actors) = match index {
                0 => (format!("{label:<label_width$} {:>time_width$}", time(step)), &*actors),
                _ => (" ".repeat(margin - 4), ""),
            };
            let line = format!("{actors:<width$}  {line}");
            let line = match step.kind {
                StepKind::Finding => paint.failure(&line),
                StepKind::Fault => paint.warning(&line),
                StepKind::Client | StepKind::State => paint.bold(&line),
                StepKind::Lost | StepKind::Log => paint.faint(&line),
                _ => line,
            };
            let start = if label.is_empty() { paint.faint(&start) } else { start };
            out.push_str(&format!("  {start}  {line}\n"));
        }
        match &mut stacks {
            Some(stacks) => stacks.write(&step.code, margin + width + 4, paint, out),
            None => step.code.iter().for_each(|line| write_code(line, paint, out)),
        }
    }
}

/// Appends a line of the program, and its effect below it.
fn write_code(
    StepLine { file, line, code, effect, .. }: &StepLine,
    paint: Painter,
    out: &mut String,
) {
    let wrap = |text: &str, margin| {
        wrap_values(&escape_for_display(text).replace('\n', " "), COLUMNS - margin)
    };
    for part in wrap(&format!("{file}:{line}  {code}"), CODE_MARGIN) {
        out.push_str(&format!("{:CODE_MARGIN$}{}\n", "", paint.code(&part)));
    }
    if !effect.is_empty() {
        for part in wrap(&format!("↳ {effect}"), CODE_MARGIN + 2) {
            out.push_str(&format!("{:CODE_MARGIN$}  {part}\n", ""));
        }
    }
}

/// Wraps after spaces, and within a long value after a comma. Further lines are indented.
pub(super) fn wrap_values(text: &str, columns: usize) -> Vec<String> {
    let (mut lines, length) = (vec![String::new()], |it: &str| it.trim_end().chars().count());
    let words = text.split_inclusive(' ');
    let is_long = |word: &str| length(word) > columns / 2;
    for piece in words.flat_map(|word| word.split_inclusive(move |it| it == ',' && is_long(word))) {
        match lines.last_mut() {
            Some(line) if line.is_empty() || line.chars().count() + length(piece) <= columns => {
                line.push_str(piece);
            }
            _ => lines.push(format!("  {piece}")),
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}
