//! The guarantee of a cluster file's drivers.

use squall_check::{Outcome, Verdict};
use squall_world::real::{
    DRIVER_FAILED, DRIVER_RUNS, DRIVER_UNFINISHED, SKIPPED_TESTS, TEST_ERROR,
};

use super::outcome_from_reason;
use crate::verdict::run_record::RunRecord;

const DRIVERS_SUCCEED: &str = "the drivers succeed";
const ASSERTIONS_READABLE: &str = "all assertions can be read";

pub(super) fn guarantee(run: &RunRecord) -> Option<(&'static str, Outcome)> {
    let found = |code| run.findings.iter().map(|(it, _)| it).find(|it| it.code == code);
    let undecided = found(TEST_ERROR).or_else(|| found(DRIVER_UNFINISHED));
    let outcome = outcome_from_reason(undecided.map(|it| (it.what.clone(), &*it.help)));
    let outcome = match run.goals.get(DRIVER_RUNS) {
        None => return undecided.map(|_| (ASSERTIONS_READABLE, outcome)),
        _ if found(DRIVER_FAILED).is_some() => {
            Outcome { verdict: Verdict::Broken, ..outcome_from_reason(None) }
        }
        Some(0) if undecided.is_none() => {
            let text = match run.goals.get(SKIPPED_TESTS) {
                Some(count) => format!("the drivers skipped all their tests ({count})"),
                None => "no driver has completed a test".to_owned(),
            };
            let reason = (text, "see node-logs");
            Outcome { verdict: Verdict::NotExercised, ..outcome_from_reason(Some(reason)) }
        }
        Some(_) => outcome,
    };
    Some((DRIVERS_SUCCEED, outcome))
}
