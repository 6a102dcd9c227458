//! Explains a run whose servers never became ready, or caused a message storm.

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, write_paragraph};
use squall_terminal::stop;

use super::Grader;
use crate::progress::STARS_TO_PASS;
use crate::rules::{RulesOutcome, TestedProgram, Violation};
use crate::status_line::StatusTicker;

impl Grader<'_> {
    /// Returns the first rule that the program breaks, from the star at index `at` up to the one
    /// that completes the lesson. No client has seen the mistake, so only a rule can name it.
    pub(super) fn find_rule_behind_livelock(
        &self,
        program: &TestedProgram,
        at: usize,
        ticker: &StatusTicker,
    ) -> Result<Option<Violation>, Failure> {
        ticker.begin_step("rules");
        let stars = at..usize::from(STARS_TO_PASS).max(at + 1);
        for rules in stars.filter_map(|star| self.star_rules(star)) {
            match rules.check(program)? {
                _ if stop::is_requested() => break,
                RulesOutcome::Broken(violation) => return Ok(Some(violation)),
                RulesOutcome::Held { .. } | RulesOutcome::Busy(_) => {}
            }
        }
        Ok(None)
    }
}

/// Appends a rule that may explain a run. Its hint is left out, since it assumes working servers.
pub(super) fn write_related_rule(violation: &Violation, text: &mut String) {
    let rule = format!("The program also breaks this rule: {}", violation.title);
    write_paragraph(2, &rule, text);
    write_paragraph(4, &escape_for_display(&violation.text), text);
    text.push('\n');
}
