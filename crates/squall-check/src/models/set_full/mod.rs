//! Checks that every added element eventually appears in all reads (broadcast, g-set).
//!
//! The following terms apply to each element that a client tried to add:
//!
//! | term | meaning |
//! |---|---|
//! | known | the first completion that proves it exists: of its add, or of a read that contains it |
//! | last present, last absent | the last-invoked `ok` read with or without it, among those that end after its add began |
//! | stable | present in the last of these reads |
//! | lost | known, but absent from a read invoked after it became known and after every read that contains it |
//! | never read | neither stable nor lost |
//!
//! These rules go beyond Maelstrom's: every final read must contain every element known before the
//! final phase, or the element counts as lost; final reads must agree; no read may contain an
//! element twice, or one that was never added, was added only by failed operations, or was added
//! later; and an acknowledgement must match the element that was added.
//!
//! The verdict is *not exercised* if no read succeeded or no element was ever known. It is
//! *unknown* if elements were known but none is stable or lost, or if the history was cut off,
//! since missing elements might still have arrived.
//!
//! Sound, and complete for the rules above. Makes two passes over the reads, in time proportional
//! to their total size.
//!
//! Result: `:attempt-count`, `:stable-count`, `:lost-count`, `:lost`, `:never-read-count`,
//! `:never-read`, `:stale-count`, `:stale` (elements that became stable only some time after they
//! were known), `:worst-stale`, `:stable-latencies`, `:lost-latencies` (quantile to milliseconds;
//! omitted if empty), `:duplicated-count`, `:duplicated` (element to highest multiplicity) and, in
//! addition to upstream's keys, `:phantom-count`, `:phantom`, `:not-converged-count`,
//! `:not-converged` (element to the nodes that lack it), `:final-read-count`,
//! `:final-read-ok-count`.

mod elements;

mod passes;

mod report;

use squall_history::{History, Name};

use crate::base::requests;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use elements::Elements;
use passes::PassResults;

/// Information that the checker needs in addition to the history.
#[derive(Clone, Debug)]
pub struct Options {
    /// The function that adds its argument to the set.
    pub add: Name,
    /// The function that returns a list of all elements.
    pub read: Name,
    /// Whether all final reads must return the same elements.
    pub final_reads_agree: bool,
    /// Whether the history covers the whole run. If it was cut off, a missing element proves
    /// nothing, since it might still have arrived.
    pub is_whole: bool,
}

impl Options {
    /// Returns the options for the broadcast workload.
    #[must_use]
    pub fn broadcast() -> Self {
        Self {
            add: "broadcast".into(),
            read: "read".into(),
            final_reads_agree: true,
            is_whole: true,
        }
    }

    /// Returns the options for the g-set workload.
    #[must_use]
    pub fn g_set() -> Self {
        Self { add: "add".into(), ..Self::broadcast() }
    }
}

/// Checks a history of adds and reads.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let mut elements = Elements::from_operations(&operations.list, options);
    let passes = PassResults::run(&mut elements, options);
    let mut problems = operations.problems.clone();
    problems.append(&mut elements.problems);

    let report = report::Report::new(&elements, &passes);
    let has_final_read = elements.reads.iter().any(|read| read.operation.is_final());
    let (verdict, reason) = if report.has_unexpected_elements()
        || (options.is_whole && report.has_missing_elements())
    {
        (Verdict::Broken, None)
    } else if !options.is_whole {
        let how = "let the run finish, or give it a shorter time limit";
        let text = "the run was cut off before the final reads, so missing elements might still \
             have arrived";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::Undecided, text, how)))
    } else if elements.reads.is_empty() {
        let how = Remedy::FewerFaults;
        let text = "no read succeeded";
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else if elements.attempted_count() == 0 {
        let how = Remedy::MoreOperations;
        let text = "nothing was added";
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else if elements.known_count() == 0 {
        let how = Remedy::FewerFaults;
        let text = "no value was ever acknowledged or read";
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else if report.stable_count() == 0 {
        let how = Remedy::FewerFaults;
        let text = "the reads do not show whether any element was kept or lost";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::Undecided, text, how)))
    } else if elements.final_reads_count > 0 && !has_final_read {
        let how = Remedy::MoreRecovery;
        let text = "no read succeeded in the final phase";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let mut outcome = Outcome::new(verdict, report.result_fields());
    outcome.anomalies = report.anomalies(options.is_whole);
    outcome.reason = reason;
    let mismatches = requests::find_request_mismatches(&operations.list, &[&*options.add]);
    outcome.with_anomalies(mismatches).with_problems(problems)
}
