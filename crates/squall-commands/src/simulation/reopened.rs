//! A saved run that is played again, to try what would have changed its verdict.
//!
//! Its messages may have no latency, so they are never in flight. A drop therefore changes the
//! initial plan, and applies whenever the message is sent.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};
use squall_page::commands::MessageId;
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, escape_for_display, write_paragraph};
use squall_view::{EventSequence, MessageKey};
use squall_workbench::{check_run, run, without_messages, write_event_sequence};
use squall_world::{Edit, MessageSelector, Plan};

use super::InteractiveRun;
use super::simulator::Simulator;
use crate::story;

/// Maximum number of dropped messages that a confirmation names.
const LISTED_MAX: usize = 3;

/// The run as it was saved.
#[derive(Debug)]
pub(super) struct Original {
    plan: Arc<Plan>,
    /// The verdict for the page, with the story.
    verdict: Value,
    exit_code: u8,
    story: EventSequence,
    /// Whether the run now differs from the one that was saved.
    is_outdated: bool,
    /// The time at which the run opens, in ns since the start.
    pub(super) opening_ns: u64,
}

impl InteractiveRun {
    /// Opens the run of `plan`, paused before the last message that its violation needs. `dir` is
    /// the directory in which it was saved, if any.
    pub(crate) fn reopen(plan: Plan, dir: Option<&Path>, store: PathBuf) -> Result<Self, Failure> {
        let plan = Arc::new(Plan { expect: None, ..plan });
        let checked = check_run(&plan, run(&plan, None)?);
        let results = serde_json::from_str(&checked.results.to_json()).unwrap_or_default();
        // The program may have changed since the run was saved.
        let is_outdated = dir.is_some_and(|dir| !crate::replay::has_hash(dir, checked.hash));
        let dir = dir.filter(|_| !is_outdated);
        let story = dir.and_then(|dir| story::find(&plan, &checked, dir)).unwrap_or_default();
        let mut verdict = crate::saved::page_verdict(&results, &plan);
        verdict["sequence"] = json!(story);
        let mut this = Self::start(Arc::clone(&plan), store, 0)?;
        let last = story.needed_steps().last().or(story.steps.last());
        let main_us = (plan.phases.main_ms * 1_000).saturating_sub(1);
        let opening_ns = last.map_or(0, |it| it.t * 1_000).min(this.stage.to_run_ns(main_us));
        this.stage.run_until(opening_ns);
        let exit_code = checked.verdict.exit_code();
        this.original = Some(Original { plan, verdict, exit_code, story, is_outdated, opening_ns });
        Ok(this)
    }

    /// Returns the saved run, unless the user has changed it.
    pub(super) fn unchanged_original(&self) -> Option<&Original> {
        self.original.as_ref().filter(|it| *it.plan == *self.stage.plan)
    }

    /// Executes a command that only a saved run has, or returns `None`.
    pub(super) fn act_on_original(&mut self, words: &str) -> Option<Result<String, String>> {
        let Original { plan, story, opening_ns, .. } = self.original.as_ref()?;
        let (now_ns, words) = (self.now_ns(), words.to_lowercase());
        Some(match words.split_whitespace().collect::<Vec<_>>()[..] {
            ["story"] => Ok(self.describe_opening()),
            ["reset"] => {
                let (plan, at_ns) = (Arc::clone(plan), *opening_ns);
                self.actions.clear();
                self.restart_with(plan, at_ns).map(|()| "The run is as it was saved.".to_owned())
            }
            ["drop", number] => {
                let number = number.trim_start_matches('*').parse::<usize>().ok();
                let Some(step) = story.needed_steps().find(|it| it.mark == number).cloned() else {
                    let marks = story.needed_steps().filter_map(|it| it.mark).max();
                    let marks =
                        marks.map(|it| format!("a number from 1 to {it}, or ")).unwrap_or_default();
                    return Some(Err(format!(
                        "expected {marks}a message, as in: drop n1 n2 append 5"
                    )));
                };
                let plan = Arc::new(without_messages(&self.base_plan, &step.needed));
                let name = |MessageKey { from, to, name, link, is_copy, .. }: &MessageKey| {
                    format!(
                        "{}{from} {to} {name} {link}",
                        if *is_copy { "the copy of " } else { "" }
                    )
                };
                let names: Vec<_> = step.needed.iter().map(name).collect();
                self.restart_with(plan, now_ns).map(|()| describe_drop(&names))
            }
            _ => return None,
        })
    }

    pub(super) fn drop_from_original(&mut self, message: MessageId) -> Result<String, String> {
        let text = describe_drop(&[message.to_string()]);
        let (MessageId { from, to, name, link }, mut plan) = (message, (*self.base_plan).clone());
        plan.edits.push(Edit::Drop(MessageSelector { from, to, name, k: link }));
        let trial = Arc::new(self.with_actions(&plan, &self.actions)?);
        let mut stage = Simulator::new(&trial, 0).map_err(|error| error.to_string())?;
        stage.run_to_end();
        if !stage.world.has_applied_edit(plan.edits.len() - 1) {
            return Err("the run has no such message; type step to list the next ones".to_owned());
        }
        self.restart_with(Arc::new(plan), self.now_ns()).map(|()| text)
    }

    /// Replaces the initial plan, and replays the user's actions on it up to `at_ns`.
    fn restart_with(&mut self, base_plan: Arc<Plan>, at_ns: u64) -> Result<(), String> {
        let plan = Arc::new(self.with_actions(&base_plan, &self.actions)?);
        let mut stage = Simulator::new(&plan, 0).map_err(|error| error.to_string())?;
        stage.run_until(at_ns);
        self.base_plan = base_plan;
        self.switch_branch(stage, at_ns);
        self.abandoned_timeline = None;
        Ok(())
    }

    /// Ends a run that the user has not changed. It needs no saving.
    pub(super) fn finish_original(&mut self) -> Option<String> {
        let Original { verdict, exit_code, .. } = self.unchanged_original()?;
        let (verdict, exit_code) = (verdict.clone(), *exit_code);
        let text = format!("The run is over, without changes: {}.", verdict["word"].as_str()?);
        self.verdict.finalize(verdict);
        (self.is_finished, self.exit_code) = (true, Some(exit_code));
        Some(text)
    }

    /// Adds the story of an unchanged run to the page's verdict.
    pub(super) fn add_story(&self, verdict: &mut Value) {
        match self.unchanged_original() {
            Some(original) => verdict["sequence"] = original.verdict["sequence"].clone(),
            None if self.original.is_some() => verdict["changed"] = true.into(),
            None => {}
        }
    }

    /// Returns the story, and what the user can do.
    fn describe_opening(&self) -> String {
        let Some(Original { story, is_outdated, verdict, .. }) = &self.original else {
            return String::new();
        };
        let mut text = String::new();
        if !story.steps.is_empty() {
            write_event_sequence(story, Painter::stdout(), &mut text);
        }
        let word = verdict["word"].as_str().unwrap_or_default();
        let status = match is_outdated {
            true => {
                format!("The program has changed since this run was saved; now it ends as {word}.")
            }
            false => format!("This run ends as {word}."),
        };
        let last = story.needed_steps().last().and_then(|it| it.mark);
        let example = last.map(|it| format!(", for example with drop {it},")).unwrap_or_default();
        let ms = self.stage.simulated_ns / 1_000_000;
        let advice = format!(
            "{status} It is paused at {}.{:03} s. Change it{example} and type finish for its new \
             verdict. reset undoes your changes, and help lists the commands.",
            ms / 1_000,
            ms % 1_000
        );
        write_paragraph(0, &advice, &mut text);
        text.trim_end().to_owned()
    }
}

fn describe_drop(messages: &[String]) -> String {
    let more = messages.len().checked_sub(LISTED_MAX).filter(|it| *it > 0);
    let more = more.map(|it| format!(" and {it} more")).unwrap_or_default();
    let listed = messages[..messages.len().min(LISTED_MAX)].join(", ");
    format!("The run now loses {}{more}. Type finish for its verdict.", escape_for_display(&listed))
}
