//! Puts the story into the form in which reports print and save it.

use squall_collections::{SortedSet, sort};
use squall_history::shorten;
use squall_view::{EventSequence, SequenceStep, StepInput, StepLine};

use super::text::{describe_actors, describe_effects, describe_text};
use crate::model::StepId;
use crate::questions::Debugger;
use crate::questions::answers::Line;
use crate::recording::StepKind;

/// A longer statement or effect is abbreviated.
const CODE_CHARS_MAX: usize = 160;
const EFFECT_CHARS_MAX: usize = 128;
/// A change needs room for two values.
const CHANGE_CHARS_MAX: usize = 190;

impl Debugger {
    /// Returns the story.
    #[must_use]
    pub fn sequence(&self) -> EventSequence {
        let mut sequence = EventSequence::default();
        sequence.steps = self.story.steps.keys().map(|step| self.sequence_step(*step)).collect();
        sequence.omitted = self.model.steps.len() - sequence.steps.len();
        sequence.notice.clone_from(&self.recording.notice);
        sequence.question = self.first_question();

        let witnesses = self.model.steps.iter().filter(|step| step.is_evidence);
        sequence.is_disagreement =
            witnesses.map(|step| &step.node).collect::<SortedSet<_>>().len() > 1;
        sequence
    }

    /// Asks about the first value of the wrong reply that a line has sent, or else for the lines
    /// of the step in which the failure shows.
    fn first_question(&self) -> Vec<String> {
        let model = &self.model;
        if model.executions.is_empty() {
            return Vec::new();
        }

        let mut wrong = self.story.wrong.iter().filter(|_| self.story.exception.is_none());
        let about_value = wrong.find_map(|(send, field)| {
            let step =
                self.story.step_showing(model, model.executions[model.send_site(*send)?].step)?;
            let name = format!("{}.{field}", model.message(*send).short_name());
            self.find_field(&name, step)?;
            Some(vec![self.label(step), "--why".to_owned(), name])
        });

        let has_lines = !self.story.lines(model, self.story.decisive).is_empty();
        let arguments =
            about_value.or_else(|| has_lines.then(|| vec![self.label(self.story.decisive)]));
        arguments.map(|rest| [vec!["--step".to_owned()], rest].concat()).unwrap_or_default()
    }

    fn sequence_step(&self, id: StepId) -> SequenceStep {
        use squall_view::StepKind as Told;

        let step = &self.model.steps[id];
        let summary = self.summary(id);
        let kind = match step.kind {
            StepKind::Message if step.note.is_some() => Told::Fault,
            StepKind::Message => Told::Message,
            StepKind::Request => Told::Client,
            StepKind::Timer | StepKind::Start => Told::State,
            StepKind::Lost => Told::Lost,
            StepKind::Fault => Told::Fault,
            StepKind::Finding => Told::Finding,
        };

        let mut told =
            SequenceStep::new(step.t, kind, describe_actors(&summary), describe_text(&summary));
        told.code = summary.lines.into_iter().map(|line| self.step_line(line)).collect();
        if step.process.is_some() {
            let mut input = StepInput::default();
            input.node.clone_from(&step.node);
            input.event = step.event;
            told.input = Some(input);
        }
        told
    }

    fn step_line(&self, mut line: Line) -> StepLine {
        // A loop sends to each peer in turn, and the story shows its line once.
        let model = &self.model;
        if !line.sent.is_empty() {
            let sites = model.sends_of(line.step).filter_map(|send| model.send_site(send));
            let is_sibling = |at: &usize| {
                *at != line.at
                    && model.executions[*at].statement == model.executions[line.at].statement
            };
            let siblings: SortedSet<_> = sites.filter(is_sibling).collect();
            let text = line.sent[0].text.clone();
            line.sent.extend(
                siblings
                    .into_iter()
                    .flat_map(|at| self.line(at).sent)
                    .filter(|sent| sent.text == text),
            );
            sort::by_key(&mut line.sent, |sent| (sent.text != text, sent.to.clone()));
            line.sent.dedup_by(|a, b| (&a.to, &a.text, a.is_lost) == (&b.to, &b.text, b.is_lost));
        }

        let mut shown = StepLine::default();
        shown.effect = join_effects(describe_effects(&line, false));
        shown.file = line.file;
        shown.line = line.line;
        shown.code = shorten(line.code, CODE_CHARS_MAX);
        shown
    }
}

/// Abbreviates each effect by itself, since a cut across two would read as one.
fn join_effects(effects: Vec<String>) -> String {
    let mut text = String::new();
    for effect in effects {
        let is_message = effect.starts_with("sends ") || effect.starts_with("raises ");
        // Each value has been abbreviated already, and any of them may be the one that decides.
        let has_reads = ["true, ", "false, ", "reads "].iter().any(|it| effect.starts_with(it));
        if text.is_empty() && has_reads {
            text = effect;
        } else if text.is_empty() {
            let limit = if effect.contains(" → ") { CHANGE_CHARS_MAX } else { EFFECT_CHARS_MAX };
            text = shorten(effect, limit);
        } else if is_message || text.len() + effect.len() <= EFFECT_CHARS_MAX {
            text = format!("{text}; {}", shorten(effect, EFFECT_CHARS_MAX));
        } else if !text.ends_with("; …") {
            text.push_str("; …");
        }
    }
    text
}
