//! All steps of a rule in one list, with the nodes' output and the writes that they have lost.
//!
//! A [`Transcript`](super::transcript::Transcript) has only the script's own steps, which a replay
//! must repeat exactly. A program's output need not repeat.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use squall_terminal::out::Painter;

use super::transcript::{HIGHLIGHTS_MAX, Step, StepKind, fold_repetition, format_steps, trim};

/// The number of steps that are kept. Beyond it, the oldest is dropped.
const STEPS_MAX: usize = 10_000;
/// The number of latest steps in a report, besides the highlighted ones.
const REPORTED_STEPS_MAX: usize = 40;
/// The number of latest lines of output among those.
const REPORTED_LINES_MAX: usize = 12;
/// The rest of a longer line is only in the node's log.
const LINE_BYTES_MAX: usize = 400;
const OUTPUT_PREFIX: &str = "prints: ";

/// Something that has happened on a simulated node, and that the script cannot see.
#[derive(Debug)]
pub(crate) struct NodeEvent {
    pub(crate) time: Duration,
    pub(crate) node: String,
    pub(crate) kind: NodeEventKind,
}

#[derive(Debug)]
pub(crate) enum NodeEventKind {
    Output(Vec<u8>),
    /// A power loss has discarded the change with this description.
    Loss(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    steps: VecDeque<Step>,
    /// The number of steps before those.
    dropped: usize,
    /// The position after the rule's preparation.
    scenario_start: usize,
    /// The start of the line that each node is printing.
    open_lines: BTreeMap<String, Vec<u8>>,
}

impl Timeline {
    pub(super) fn push(&mut self, step: Step) {
        if self.steps.len() == STEPS_MAX {
            self.steps.pop_front();
            self.dropped += 1;
        }
        self.steps.push_back(step);
    }

    pub(super) fn add_event(&mut self, NodeEvent { time, node, kind }: NodeEvent) {
        let bytes = match kind {
            NodeEventKind::Output(bytes) => bytes,
            NodeEventKind::Loss(loss) => {
                return self.push(Step::new(time, StepKind::Loss, node, format!("loses {loss}")));
            }
        };

        let mut line = self.open_lines.remove(&node).unwrap_or_default();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend(part.iter().take(LINE_BYTES_MAX - line.len()));
            if part.ends_with(b"\n") {
                let text = format!("{OUTPUT_PREFIX}{}", String::from_utf8_lossy(&line).trim_end());
                self.push(Step::new(time, StepKind::Output, node.clone(), text));
                line.clear();
            }
        }
        self.open_lines.insert(node, line);
    }

    /// Returns the number of steps so far.
    pub(super) fn position(&self) -> usize {
        self.dropped + self.steps.len()
    }

    pub(super) fn begin_scenario(&mut self) {
        self.scenario_start = self.position();
    }

    /// Marks the script's latest step as decisive.
    pub(super) fn highlight(&mut self) {
        let is_scripted = |step: &&mut Step| step.kind == StepKind::Scripted;
        if let Some(step) = self.steps.iter_mut().rfind(is_scripted) {
            step.is_highlighted = true;
        }
    }

    /// Lets one note stand for the script's steps since `position`, in a report.
    pub(super) fn summarize(&mut self, position: usize, time: Duration, summary: &str) {
        let later = self.steps.iter_mut().skip(position.saturating_sub(self.dropped));
        for step in later.filter(|step| step.kind == StepKind::Scripted) {
            step.kind = StepKind::Routine;
        }
        self.push(Step::from_script(time, String::new(), summary));
    }

    /// Returns the steps that a report shows.
    pub(crate) fn select(&self) -> Vec<Step> {
        let start = self.scenario_start.min(self.position().saturating_sub(1));
        let scenario = self.steps.iter().skip(start.saturating_sub(self.dropped));

        // The latest lines and highlights are kept, so this goes backward.
        let mut kept = Vec::new();
        let mut lines = 0;
        let mut highlights = 0;
        for step in scenario.rev().filter(|step| step.kind != StepKind::Routine) {
            lines += usize::from(step.kind == StepKind::Output);
            highlights += usize::from(step.is_highlighted);
            if step.kind != StepKind::Output || lines <= REPORTED_LINES_MAX {
                let mut step = step.clone();
                step.is_highlighted &= highlights <= HIGHLIGHTS_MAX;
                kept.push(step);
            }
        }

        let mut steps = fold(kept.into_iter().rev());
        trim(&mut steps, REPORTED_STEPS_MAX);
        steps
    }

    /// Keeps indented and repeated lines of output, such as those of stack traces, out of a report.
    pub(super) fn hide_stack_traces(&mut self) {
        let mut seen = BTreeSet::new();
        for step in self.steps.iter_mut().filter(|step| step.kind == StepKind::Output) {
            let is_indented = step.text[OUTPUT_PREFIX.len()..].starts_with(char::is_whitespace);
            if is_indented || !seen.insert((step.parties.clone(), step.text.clone())) {
                step.kind = StepKind::Routine;
            }
        }
    }

    /// Returns the time, the node and the text of the latest lines of output.
    pub(crate) fn latest_output(&self) -> Vec<(Duration, &str, &str)> {
        let lines = self.steps.iter().rev().filter(|step| step.kind == StepKind::Output);
        let mut latest = Vec::new();
        for step in lines.take(REPORTED_LINES_MAX) {
            latest.push((step.time, step.parties.as_str(), &step.text[OUTPUT_PREFIX.len()..]));
        }
        latest.reverse();
        latest
    }

    /// Returns a row for every step, without colors.
    pub(crate) fn format_all(&self) -> String {
        let mut steps = fold(self.steps.iter().cloned());
        if let Some(first) = steps.first_mut() {
            first.omitted = self.dropped as u64;
        }
        format_steps(&steps, Painter::none())
    }
}

fn fold(steps: impl Iterator<Item = Step>) -> Vec<Step> {
    let mut folded = Vec::new();
    for step in steps {
        folded.push(step);
        fold_repetition(&mut folded);
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print(timeline: &mut Timeline, node: &str, text: &str) {
        let kind = NodeEventKind::Output(text.into());
        timeline.add_event(NodeEvent { time: Duration::ZERO, node: node.to_owned(), kind });
    }

    fn note(timeline: &mut Timeline, text: &str) {
        timeline.push(Step::from_script(Duration::ZERO, String::new(), text));
    }

    fn report(timeline: &Timeline) -> Vec<String> {
        timeline.select().into_iter().map(|step| step.text).collect()
    }

    #[test]
    fn a_line_is_one_step_however_it_was_written() {
        let mut timeline = Timeline::default();
        print(&mut timeline, "n1", "term");
        print(&mut timeline, "n2", "a\r\nb\n");
        print(&mut timeline, "n1", " 2\n");
        assert_eq!(report(&timeline), ["prints: a", "prints: b", "prints: term 2"]);
    }

    #[test]
    fn a_summary_replaces_commands_in_the_report_but_not_in_the_file() {
        let mut timeline = Timeline::default();
        note(&mut timeline, "n1 starts");
        let position = timeline.position();
        note(&mut timeline, "SET probe 1");
        print(&mut timeline, "n1", "leading\n");
        timeline.summarize(position, Duration::ZERO, "n1 serves");

        assert_eq!(report(&timeline), ["n1 starts", "prints: leading", "n1 serves"]);
        assert!(timeline.format_all().contains("SET probe 1"));
    }

    #[test]
    fn a_talkative_node_does_not_displace_the_faults() {
        let mut timeline = Timeline::default();
        note(&mut timeline, "n1 is killed");
        for number in 0..500 {
            print(&mut timeline, "n2", &format!("line {number}\n"));
        }

        let steps = report(&timeline);
        assert_eq!(steps.len(), 1 + REPORTED_LINES_MAX);
        assert_eq!([&steps[0], &steps[REPORTED_LINES_MAX]], ["n1 is killed", "prints: line 499"]);
    }
}
