//! Compare-and-sets that were rejected although the register had the expected value.
//!
//! `fail` means that an operation had no effect, but does not always give the reason. Unless
//! [`FailedCas::Observe`] is set, the interpretation depends on the recorded error:
//!
//! | error | interpretation |
//! |---|---|
//! | `precondition-failed`, Maelstrom's 22, HTTP's 412 | the register had a different value; this is checked |
//! | none | probably a different value; a note reports whether that would break the history |
//! | any other | no comparison took place |
//!
//! A history can disable this check with `"failed_cas":"drop"` in its header.

use squall_history::{Event, History, Kind, Value};

use crate::base::verdict::{Outcome, Verdict};
use crate::engines::linear::{self, FailedCas, Options, reports_failed_precondition};
use crate::foreign::settings::CheckSettings;

/// Divisor of the step budget for the search that can only add a note.
const BUDGET_DIVISOR: u64 = 100;

/// Returns whether any failed compare-and-set is checked, even though they are ignored by default.
pub(crate) fn should_check_failed_cas(history: &History) -> bool {
    !are_failures_ignored(history) && history.events.iter().any(reports_failed_precondition)
}

fn are_failures_ignored(history: &History) -> bool {
    history.header.check.get("failed_cas").and_then(Value::as_text) == Some("drop")
}

/// Checks the failed compare-and-sets of a history that is otherwise valid.
pub(crate) fn check_failed_cas(
    mut outcome: Outcome,
    history: &History,
    reading: &CheckSettings,
    options: &Options,
) -> Outcome {
    if reading.failed_cas == FailedCas::Observe
        || !matches!(outcome.verdict, Verdict::Held | Verdict::NotExercised)
        || are_failures_ignored(history)
    {
        return outcome;
    }
    let is_bare =
        |event: &Event| event.f == "cas" && event.kind == Kind::Fail && event.error.is_none();
    let initial = &reading.registers.initial;
    if history.events.iter().any(reports_failed_precondition) {
        let checked = linear::check_with_failed_cas(history, options, initial);
        match checked.verdict {
            Verdict::Broken => return checked,
            Verdict::Unknown => outcome.add_note(
                "the search budget ran out before all failed compare-and-sets could be checked"
                    .into(),
            ),
            Verdict::Held | Verdict::NotExercised => {}
        }
    }
    if history.events.iter().any(is_bare) {
        let steps_max = options.steps_max / BUDGET_DIVISOR;
        let options = Options {
            failed_cas: FailedCas::Observe,
            steps_max,
            explains: false,
            ..options.clone()
        };
        if linear::check_from(history, &options, initial).verdict == Verdict::Broken {
            outcome.add_note(
                "a compare-and-set failed although the register must have had the expected value; \
                 failed requests are ignored, whatever the reason. With --failed-cas observe, \
                 the history is broken"
                    .into(),
            );
        }
    }
    outcome
}
