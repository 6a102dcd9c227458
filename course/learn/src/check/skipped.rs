//! The tests of a star that did not run. Any of them makes the star provisional.
//!
//! A provisional star lets the learner go on, but it is not a pass for a script or a teacher.

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, write_paragraph};
use squall_workbench::{Observation, RunVerdict};

use crate::progress::STARS_TO_PASS;
use crate::rules::{SkipCause, SkippedRule};

/// Maximum number of different reasons that are shown for skipped rules. `--json` has them all.
const REASONS_MAX: usize = 3;

/// Returns the verdict on a program that passed the tests that ran, if a required test was skipped.
/// The exit codes and reports of `learn check` and `learn grade` all derive from it.
pub(crate) const fn skipped_test_verdict() -> RunVerdict {
    Observation::SkippedLessonTest.best_verdict()
}

/// Whether a program has been shown to complete its lesson.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    Complete,
    /// The program has enough stars only if provisional ones count.
    Undecided,
    Incomplete,
}

impl Completion {
    /// Classifies a result with `stars` stars, of which the first `full` are not provisional.
    pub(crate) const fn from_stars(stars: u8, full: u8) -> Self {
        if full >= STARS_TO_PASS {
            return Self::Complete;
        }
        if stars < STARS_TO_PASS {
            return Self::Incomplete;
        }
        match skipped_test_verdict() {
            RunVerdict::Held => Self::Complete,
            RunVerdict::NotExercised | RunVerdict::Unknown => Self::Undecided,
            RunVerdict::NodeError | RunVerdict::Broken => Self::Incomplete,
        }
    }

    /// Returns the value of `complete` in CSV and JSON.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Complete => "yes",
            Self::Undecided => "undecided",
            Self::Incomplete => "no",
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct SkippedTests {
    /// The number of the star's rules, including those that ran.
    pub(crate) rules_count: usize,
    pub(crate) rules: Vec<SkippedRule>,
    pub(crate) has_real_time_rules: bool,
    /// The reason why a node ran in real time, if seeds or long runs were left out because of it.
    pub(crate) runs: Option<String>,
    /// The reason why there was no search, or why it proves nothing.
    pub(crate) search: Option<String>,
    /// The reason why a service ran in real time, if that turned off its invariants.
    pub(crate) invariants: Option<String>,
    /// The reason why a power loss may have kept unsynced data.
    pub(crate) power_loss: Option<String>,
    /// The reason why a service ran on the system-call layer. That skips nothing.
    pub(crate) layer_reason: Option<String>,
    /// The number of runs that were searched in place of the skipped rules.
    pub(super) substitute_runs: u64,
}

impl SkippedTests {
    pub(super) const fn is_empty(&self) -> bool {
        self.rules.is_empty()
            && self.runs.is_none()
            && self.search.is_none()
            && self.invariants.is_none()
            && self.power_loss.is_none()
    }

    /// Returns whether a rule or an invariant could not follow the program.
    pub(super) fn needs_longer_search(&self) -> bool {
        self.rules.iter().any(|rule| rule.cause == SkipCause::Design)
    }

    /// Adds each invariant once, however many runs have skipped it.
    pub(super) fn add_invariants(&mut self, skipped: Vec<SkippedRule>) {
        for invariant in skipped {
            if self.rules.iter().all(|known| known.title != invariant.title) {
                self.rules_count += 1;
                self.rules.push(invariant);
            }
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let rule = |it: &SkippedRule| json!({ "test": "rule", "rule": it.title, "why": it.why });
        let mut tests: Vec<_> = self.rules.iter().map(rule).collect();
        for (test, why) in [
            ("runs", &self.runs),
            ("search", &self.search),
            ("invariants", &self.invariants),
            ("power loss", &self.power_loss),
        ] {
            if let Some(why) = why {
                tests.push(json!({ "test": test, "why": why }));
            }
        }
        tests.into()
    }

    /// Returns a note for each kind of test.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = self.rule_notes();
        if let Some(why) = &self.layer_reason {
            notes.push(format!("Ran on the system-call layer, which a Mac lacks, because {why}."));
        }
        if self.substitute_runs > 0 {
            let runs = self.substitute_runs;
            notes.push(format!("squall searched {runs} runs instead, and found no failure."));
        }
        if let Some(why) = &self.runs {
            notes.push(format!(
                "Skipped some runs, because they need virtual time: {why}. Use a node library, or \
                 plain Python, Node.js or Go."
            ));
        }
        if let Some(why) = &self.search {
            notes.push(format!("Skipped the search, because {why}."));
        } else if let Some(why) = &self.invariants {
            notes.push(format!("Skipped the invariants, because they need virtual time: {why}."));
        }
        if let Some(why) = &self.power_loss {
            notes.push(format!("Skipped the power loss: {why}"));
        }
        notes
    }

    /// Formats the notes, each preceded by a line break.
    pub(super) fn format_notes(&self, indent: usize) -> String {
        let mut text = String::new();
        for note in self.notes() {
            let mut paragraph = String::new();
            write_paragraph(indent + 2, &escape_for_display(&note), &mut paragraph);
            text.push_str(&format!("\n{:indent$}! {}", "", paragraph.trim()));
        }
        text
    }

    /// Returns one note for all rules that were skipped for the same reason.
    fn rule_notes(&self) -> Vec<String> {
        let mut groups: Vec<(&SkippedRule, usize)> = Vec::new();
        for rule in &self.rules {
            match groups.iter_mut().find(|(first, _)| first.why == rule.why) {
                Some((_, count)) => *count += 1,
                None => groups.push((rule, 1)),
            }
        }

        let total = self.rules_count;
        let note = |(SkippedRule { title, why, .. }, count): &(&SkippedRule, usize)| match count {
            1 => format!("Skipped the rule \"{title}\" {why}"),
            _ => format!("Skipped {count} of {total} rules, such as \"{title}\" {why}"),
        };
        let mut notes: Vec<_> = groups.iter().take(REASONS_MAX).map(note).collect();
        if groups.len() > REASONS_MAX {
            notes.push(format!("--json lists all {} skipped rules.", self.rules.len()));
        }
        notes
    }
}
