//! Chooses the sentence that sums up a failed run.

use squall_check::Verdict;
use squall_workbench::CheckedRun;

use crate::exceptions::parse_first_exception;
use crate::hints::broken_invariant;

const MALFORMED_MESSAGE: &str = "SQ04";
const EXIT: &str = "SQ06";
/// The findings that replace that of an exception, if a client or a peer got it as an error.
const REFUSALS: [&str; 2] = ["SQ11", "SQ14"];

/// Returns why a run did not hold. An anomaly precedes the node's own assertion, because the
/// checker describes it in the lesson's terms.
pub(crate) fn summarize(run: &CheckedRun) -> Option<String> {
    let mut findings = run.findings.iter().map(|(finding, _)| finding);
    if let Some(malformed) = findings.find(|it| it.code == MALFORMED_MESSAGE) {
        return Some(malformed.to_string());
    }
    if let Some(invariant) = broken_invariant(run) {
        return Some(invariant.what.clone());
    }

    let mut broken = run.promises.iter().filter(|(_, it)| it.verdict == Verdict::Broken);
    let anomaly = broken.find_map(|(_, outcome)| outcome.anomalies.first());
    anomaly.map(|it| it.title.clone()).or_else(|| run.explain_verdict())
}

/// Describes the exception of a run whose logs were not saved.
pub(super) fn describe_exception(run: &CheckedRun) -> Option<String> {
    run.findings.iter().find_map(|(finding, _)| {
        if finding.code == EXIT {
            parse_first_exception(&finding.raw).map(|it| it.to_string())
        } else if REFUSALS.contains(&finding.code) {
            Some(finding.to_string())
        } else {
            finding.exception().map(|text| format!("Error on {}: {text}", finding.node))
        }
    })
}
