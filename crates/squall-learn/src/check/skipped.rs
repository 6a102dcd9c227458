//! The tests of a star that did not run.

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, write_paragraph};

use crate::rules::SkippedRule;

#[derive(Debug, Default)]
pub(crate) struct SkippedTests {
    /// The number of the star's rules, including those that ran.
    pub(crate) rules_count: usize,
    pub(crate) rules: Vec<SkippedRule>,
    /// Whether a rule ran in real time, in which it leaves out its long waits.
    pub(crate) has_real_time_rules: bool,
    /// The reason why there was no search.
    pub(crate) search: Option<String>,
    /// Whether servers were only killed when their power should have failed.
    pub(crate) power_loss: bool,
}

const POWER_LOSS_REASON: &str =
    "it cannot be simulated here, so a missing fsync goes unnoticed; see squall doctor";

impl SkippedTests {
    pub(super) const fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.search.is_none() && !self.power_loss
    }

    pub(super) fn add_invariants(&mut self, skipped: Vec<SkippedRule>) {
        self.rules_count += skipped.len();
        self.rules.extend(skipped);
    }

    pub(super) fn to_json(&self) -> Value {
        let rule = |it: &SkippedRule| json!({ "test": "rule", "rule": it.title, "why": it.why });
        let search = self.search.iter().map(|why| json!({ "test": "search", "why": why }));
        let power = json!({ "test": "power loss", "why": POWER_LOSS_REASON });
        self.rules.iter().map(rule).chain(search).chain(self.power_loss.then_some(power)).collect()
    }

    /// Returns a note for each kind of test, each preceded by a line break.
    pub(super) fn format_notes(&self, indent: usize) -> String {
        let rules = self.rules.first().map(|SkippedRule { title, why }| match self.rules.len() {
            1 => format!("Skipped the rule \"{title}\" {why}"),
            count => {
                format!("Skipped {count} of {} rules, such as \"{title}\" {why}", self.rules_count)
            }
        });
        let search = self.search.iter().map(|why| format!("Skipped the search, because {why}."));
        let power =
            self.power_loss.then(|| format!("Skipped the power loss: {POWER_LOSS_REASON}."));
        let mut text = String::new();
        for note in rules.into_iter().chain(search).chain(power) {
            text.push('\n');
            write_paragraph(indent, &format!("! {}", escape_for_display(&note)), &mut text);
            text.truncate(text.trim_end().len());
        }
        text
    }
}
