//! Leaves out the checks that Maelstrom lacks, if a plan asks for that.

use squall_check::{Anomaly, Outcome, Verdict};
use squall_history::{History, Value};
use squall_workloads::maelstrom;
use squall_world::{Finding, Plan};

/// The findings that are no failure in Maelstrom: a malformed or second response, an undefined
/// error code, a message storm and a data race.
const STRICTER_FINDINGS: &[&str] = &["SQ04", "SQ05", "SQ10", "SQ13", squall_world::DATA_RACE];

pub(super) fn is_stricter(finding: &Finding) -> bool {
    STRICTER_FINDINGS.contains(&finding.code)
}

/// Marks the guarantees as held whose anomalies Maelstrom would all miss.
pub(super) fn excuse_anomalies(plan: &Plan, history: &History, all: &mut [(&str, Outcome)]) {
    let Some(known) = maelstrom::find(&plan.workload) else { return };
    let is_final = |index| history.events.iter().any(|it| it.index == index && it.is_final);
    let is_missed = |anomaly: &Anomaly| {
        known.unchecked_anomalies.contains(&anomaly.class.name)
            || (known.checks_only_final_reads && !anomaly.ops.iter().any(|op| is_final(op.invoke)))
    };
    for (_, outcome) in all.iter_mut().filter(|(_, it)| !it.anomalies.is_empty()) {
        outcome.anomalies.retain(|anomaly| !is_missed(anomaly));
        if outcome.verdict == Verdict::Broken && outcome.anomalies.iter().all(|it| it.is_allowed) {
            outcome.verdict = Verdict::Held;
            outcome.result = Value::record([("valid?", Verdict::Held.valid())]);
        }
    }
}
