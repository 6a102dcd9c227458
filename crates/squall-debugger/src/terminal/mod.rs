//! The questions of `squall debug`, which name steps, lines and values as a user types them.

mod lookup;
mod sequence;
mod text;

use serde_json::{Value, json};

use crate::questions::answers::Answer;
use crate::questions::experiments::Experiments;
use crate::questions::{Debugger, QuestionError, Recorder};
use crate::recording::Print;

/// A question from a command line. A line has the form `FILE:NUMBER` or `NUMBER`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Query {
    /// Lists the steps of the story. [`Debugger::sequence`] has their text.
    Story,
    /// Lists all steps.
    Steps,
    /// Shows the lines of the selected step.
    Step,
    /// Shows each node's variables.
    Variables,
    /// Shows the entries of a value.
    Show(String),
    /// Asks why an expression has its value.
    Why(String),
    /// Asks why it does not have another one, as `EXPRESSION` or `EXPRESSION=VALUE`.
    WhyNot(String),
    /// Asks why a line ran in the selected step.
    WhyRan(String),
    /// Lists the executions of a line.
    When(String),
    /// Adds prints, each a line and an expression.
    Print(Vec<(String, String)>),
}

/// The moment that a [`Query`] is about.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Selection {
    /// A number of the story, or `@` and the id of any step. The default is the decisive step.
    pub step: Option<String>,
    /// A line that ran in that step.
    pub line: Option<String>,
    /// The node whose variables are meant, if not the step's own.
    pub node: Option<String>,
}

impl Debugger {
    /// Returns the answer as text and as JSON. `record` is called only to add prints.
    ///
    /// # Errors
    /// If the query refers to something that the recording lacks, or if `record` fails.
    pub fn query(
        &mut self,
        query: &Query,
        selection: &Selection,
        record: Recorder<'_>,
    ) -> Result<(String, Value), QuestionError> {
        let step = self.find_step(selection.step.as_deref())?;
        let at =
            selection.line.as_deref().map(|line| self.find_execution(step, line)).transpose()?;
        let node = selection.node.as_deref().map(|node| self.check_node(node)).transpose()?;
        let value = |expression: &str| self.find_value(expression, step, at, node);

        let answer: Answer = match query {
            Query::Story => return Ok((String::new(), self.overview())),
            Query::Steps => {
                let ids = (0..self.model.steps.len())
                    .filter(|id| node.is_none_or(|node| self.model.steps[*id].node == node));
                let steps: Vec<_> = ids.map(|id| self.summary(id)).collect();
                return Ok((text::format_steps(&steps), json!({ "steps": steps })));
            }
            Query::Step => {
                let detail = self.detail(step);
                return Ok((self.format_detail(&detail), json!(detail)));
            }
            Query::Variables => {
                let mut scopes = self.scopes_after(step, at);
                scopes.retain(|scope| node.is_none_or(|node| scope.node == node));
                let stack = at.map(|at| self.call_stack(at)).unwrap_or_default();
                let text = self.format_scopes(step, &stack, &scopes);
                return Ok((text, json!({ "stack": stack, "scopes": scopes })));
            }
            Query::Show(expression) => {
                let handle = value(expression)?;
                let variable = self.variable(handle.clone());
                let mut entries = Vec::new();
                while entries.len() < variable.size {
                    entries.extend(self.entries(&handle, entries.len()));
                }
                return Ok((
                    text::format_entries(&variable, &entries),
                    json!({ "variable": variable, "entries": entries }),
                ));
            }
            Query::Why(expression) => match self.find_field(expression, step) {
                Some(field) => self.why_field(&field),
                None => self.why(&value(expression)?),
            },
            Query::WhyNot(text) => {
                let parts = text.split_once('=');
                let expression = parts.map_or(text.as_str(), |(expression, _)| expression);
                let wanted = parts.map(|(_, wanted)| wanted.trim_start_matches('='));
                match self.find_field(expression, step) {
                    Some(field) => self.why_not_field(&field, wanted),
                    None => self.why_not(&value(expression)?, wanted),
                }
            }
            Query::WhyRan(place) => self.why_ran(self.find_execution(step, place)?),
            Query::When(place) => {
                let (file, line) = lookup::parse_line(place)?;
                self.when(file, line, Some(step))?
            }
            Query::Print(prints) => {
                let parse = |(place, expression): &(String, String)| {
                    let (file, line) = lookup::parse_line(place)?;
                    Ok(Print { file: file.to_owned(), line, expression: expression.clone() })
                };
                self.set_prints(prints.iter().map(parse).collect::<Result<_, _>>()?, record)?;
                self.printed(step)
            }
        };
        Ok((self.format_answer(&answer, matches!(query, Query::Why(_))), json!(answer)))
    }

    /// Returns the results of experiments as text and as JSON.
    #[must_use]
    pub fn report_experiments(&self, experiments: &Experiments) -> (String, Value) {
        let answer = self.describe_experiments(experiments);
        (self.format_answer(&answer, false), json!(answer))
    }

    /// Returns the number of the story's step at which a reader should begin.
    #[must_use]
    pub fn decisive_number(&self) -> usize {
        self.story.number(&self.model, self.story.decisive).unwrap_or(1)
    }
}
