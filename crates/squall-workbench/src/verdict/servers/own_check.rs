//! The guarantee of a cluster file's own check.

use squall_check::{Anomaly, Class, OpRef, Outcome, Verdict};
use squall_collections::SortedSet;
use squall_history::{History, Operation};
use squall_world::knobs::Knobs;
use squall_world::real::{
    ASSERTIONS, CHECK_CRASHED, CHECK_FAILED, CHECK_RUNS, CHECK_UNSETTLED, DRIVER_RUNS,
    NEVER_FINISHES, NEVER_RECOVERS, RESPONSES_BEFORE_FAULTS,
};

use super::outcome_from_reason;
use crate::run::clients::RETRIES_FIELD;
use crate::verdict::run_record::RunRecord;

const CHECK_PASSES: &str = "the check passes after recovery";
const ASSERTIONS_HOLD: &str = "the application's own assertions hold";
/// Maximum number of operations that are shown with a failed check.
const SHOWN_MAX: usize = 6;

static FAILED_CHECK: Class =
    Class::new("failed-check", 5, "The cluster file's check has found a violation.", "");
static STUCK_WORK: Class = Class::new(
    "never-finishes",
    5,
    "Work was still open when squall stopped waiting. If it may take longer, give --recovery a \
     longer time, such as 5h.",
    "",
);
static NO_RECOVERY: Class = Class::new(
    "never-recovers",
    5,
    "The check works without the faults, but never after them.",
    "",
);

/// Returns the guarantee of the check. Operations without a check are judged by assertions, unless
/// drivers or the application's errors judge them.
pub(super) fn guarantee(
    knobs: &Knobs,
    run: &RunRecord,
    judges_errors: bool,
) -> Option<(&'static str, Outcome)> {
    let found = |code| run.findings.iter().map(|(it, _)| it).find(|it| it.code == code);
    let Some(&attempts) = run.goals.get(CHECK_RUNS) else {
        let verdict = match (found("always"), run.goals.contains_key(ASSERTIONS)) {
            _ if knobs.workload.operations.is_empty() => return None,
            (Some(_), _) => Verdict::Broken,
            (None, true) => Verdict::Held,
            (None, false) if judges_errors || run.goals.contains_key(DRIVER_RUNS) => return None,
            (None, false) => Verdict::NotExercised,
        };
        let text = "the file has no check, and no always assertion was reported".to_owned();
        let how = match run.goals.contains_key(RESPONSES_BEFORE_FAULTS) {
            true => "let some requests precede the first fault, or add check = \"COMMAND\"",
            false => "add check = \"COMMAND\", or remove fail_on_errors = false",
        };
        let reason = (verdict == Verdict::NotExercised).then_some((text, how));
        return Some((ASSERTIONS_HOLD, Outcome { verdict, ..outcome_from_reason(reason) }));
    };
    let classes = [
        (CHECK_FAILED, &FAILED_CHECK),
        (NEVER_FINISHES, &STUCK_WORK),
        (NEVER_RECOVERS, &NO_RECOVERY),
    ];
    if let Some((finding, class)) = classes.iter().find_map(|it| Some((found(it.0)?, it.1))) {
        let title = match &*finding.what {
            text if finding.code != CHECK_FAILED => text.to_owned(),
            "" => "the check failed without any output".to_owned(),
            line => format!("the check failed: {line}"),
        };
        let anomaly = Anomaly::new(class, title, named_operations(&run.history, &finding.what));
        return Some((CHECK_PASSES, Outcome::from_anomaly(Some(anomaly.about_end_state()), 1)));
    }
    let undecided = found(CHECK_UNSETTLED).or_else(|| found(CHECK_CRASHED));
    let reason = match undecided {
        Some(finding) => Some((finding.what.clone(), "see node-logs/check.log")),
        None if attempts == 0 => {
            Some(("the run did not get as far as the check".to_owned(), "fix the cause of that"))
        }
        None => None,
    };
    Some((CHECK_PASSES, outcome_from_reason(reason)))
}

/// Returns the operations with an argument, such as a request id, that a message mentions. Only a
/// string with a digit counts, since a number or a word could match by chance.
fn named_operations(history: &History, message: &str) -> Vec<OpRef> {
    let words = message.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
    let words: SortedSet<_> =
        words.filter(|it| it.contains(|c: char| c.is_ascii_digit())).collect();
    let describe = |op: &Operation<'_>| {
        let arguments = op.invocation.value.as_pairs()?.into_iter();
        let name = arguments.filter_map(|(_, it)| it.as_text()).find(|it| words.contains(it))?;
        let retries = op.last_event().other.iter().find(|(field, _)| field == RETRIES_FIELD);
        let sent = retries.and_then(|(_, it)| it.as_int()).map(|it| format!(", {} tries", it + 1));
        let text = format!("{} {name}{}", op.f(), sent.unwrap_or_default());
        Some(OpRef { text, ..OpRef::from_operation(op) })
    };
    history.operations().list.iter().filter_map(describe).take(SHOWN_MAX).collect()
}
