//! Takes the cheapest lines while the story has room for them.

use squall_collections::{SortedMap, SortedSet};

use super::ranking::{RankedLine, has_changes};
use super::weights::{self, Cost};
use crate::model::{ExecutionId, Model, StepId};

/// The number of steps in which one line can appear.
const APPEARANCES_MAX: usize = 3;
/// The number of lines that stand for a step outside the story, and of those that are considered.
const SUMMARY_LINES_MAX: usize = 3;
const SUMMARIZED_MAX: usize = 2_000;
/// The characters of code or of a message that fit in one row of a report.
const ROW_CHARS: usize = 58;

/// The lines of a story, the most important first, and the steps that they are in.
pub(super) struct Selection<'a> {
    model: &'a Model,
    pub(super) lines: Vec<ExecutionId>,
    pub(super) steps: SortedSet<StepId>,
    /// The executions that are shown of each source line.
    appearances: SortedMap<(usize, u32), Vec<ExecutionId>>,
    /// The estimated length of the story in a report.
    rows: usize,
}

impl<'a> Selection<'a> {
    pub(super) fn new(model: &'a Model) -> Self {
        let (steps, appearances) = (SortedSet::new(), SortedMap::new());
        Self { model, lines: Vec::new(), steps, appearances, rows: 0 }
    }

    pub(super) fn add_step(&mut self, id: StepId) {
        if self.steps.insert(id) {
            let step = &self.model.steps[id];
            let chars = step.input.as_ref().map_or(step.text.len(), |input| input.describe().len());
            self.rows += chars.div_ceil(ROW_CHARS).clamp(1, 3);
        }
    }

    pub(super) fn add_line(&mut self, at: ExecutionId) {
        if self.lines.contains(&at) {
            return;
        }
        let model = self.model;
        let execution = &model.executions[at];
        let statement = model.statement_of(at);

        // A step that has waited is introduced by its message.
        self.add_step(model.handling(execution.step));
        self.steps.insert(execution.step);

        let code = model.sources[execution.statement.0].code(statement);
        let effect_rows = if statement.reads.len() > 2 { 2 } else { 1 };
        self.rows += code.len().div_ceil(ROW_CHARS).min(3) + effect_rows;
        self.appearances.entry(source_line(model, at)).or_default().push(at);
        self.lines.push(at);
    }

    /// Adds the cheapest lines. Beyond the usual length, only important ones are added.
    pub(super) fn fill(&mut self, mut ranked: Vec<RankedLine>, is_lesson: bool) {
        let rows_max = if is_lesson { weights::LESSON_ROWS_MAX } else { weights::ROWS_MAX };
        loop {
            let limit = match Cost::try_from(self.rows) {
                Ok(rows) if rows < weights::USUAL_ROWS => weights::USUAL_MAX,
                Ok(rows) if rows < rows_max => weights::IMPORTANT_MAX,
                _ => return,
            };

            // Each choice changes the costs of the others.
            let costs = ranked.iter().map(|line| self.current_cost(line)).enumerate();
            let possible = costs.filter_map(|(index, cost)| Some((cost?, index)));
            match possible.min() {
                Some((cost, index)) if cost <= limit => self.add_line(ranked.remove(index).at),
                _ => return,
            }
        }
    }

    /// Returns a line's cost in the story as it is now, or `None` if it must not be repeated.
    fn current_cost(&self, line: &RankedLine) -> Option<Cost> {
        let model = self.model;
        let step = model.executions[line.at].step;
        let mut cost = line.cost;

        let result = |at: ExecutionId| (model.executions[at].outcome, has_changes(model, at));
        let shown = self.appearances.get(&source_line(model, line.at));
        for (count, other) in (1..).zip(shown.into_iter().flatten()) {
            let has_same_outcome = result(*other).0 == result(line.at).0;
            if model.executions[*other].step == step && has_same_outcome || count == APPEARANCES_MAX
            {
                return None;
            } else if !line.is_contribution {
                let is_alike = result(*other) == result(line.at);
                cost += if is_alike { weights::REPEATED } else { weights::CONTRASTED };
            }
        }

        if !self.steps.contains(&model.handling(step)) {
            cost += weights::NEW_STEP;
        }
        let neighbors = self.lines.iter().filter(|other| model.executions[**other].step == step);
        Some(cost + neighbors.map(|_| weights::CROWDING).sum::<Cost>())
    }
}

fn source_line(model: &Model, at: ExecutionId) -> (usize, u32) {
    (model.executions[at].statement.0, model.statement_of(at).line)
}

/// Returns the lines with a step's effects, or else the condition that prevented any.
pub(super) fn summarize(model: &Model, step: StepId) -> Vec<ExecutionId> {
    let all = model.extents[step].executions.clone();
    let executions = all.start.max(all.end.saturating_sub(SUMMARIZED_MAX))..all.end;
    let exception = executions.clone().find(|at| model.executions[*at].exception.is_some());
    let mut changes = executions.clone().filter(|at| model.changes_state(*at));
    let sites = model.sends_of(step).filter_map(|send| model.send_site(send));

    let mut lines: Vec<_> = exception.into_iter().chain(changes.next()).collect();
    lines.extend(sites.filter(|at| all.contains(at)).chain(changes));
    if lines.is_empty() {
        let mut executions = executions.rev();
        let condition = executions.clone().find(|at| model.executions[*at].outcome.is_some());
        lines.extend(condition.or_else(|| executions.next()));
    }

    let mut seen = SortedSet::new();
    lines.retain(|at| seen.insert(source_line(model, *at)));
    lines.truncate(SUMMARY_LINES_MAX);
    lines
}
