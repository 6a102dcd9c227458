//! Hints about a violation's cause, given the faults that it needs.

use squall_check::Outcome;
use squall_check::text::Advice;
use squall_world::faults;

use super::MinimizedPlan;
use crate::verdict::check::CheckedRun;
use crate::verdict::fault_spans;

impl CheckedRun {
    /// Like [`CheckedRun::advice`], but omits hints about faults that the violation does not
    /// require.
    #[must_use]
    pub fn advice_for(&self, outcome: &Outcome, needed: &MinimizedPlan) -> Vec<Advice> {
        let Some(anomaly) = outcome.anomalies.first() else { return Vec::new() };
        let of_fault = |fault: &faults::Fault| {
            fault_spans::fault_effect(fault.ops.0)
                .and_then(|it| Advice::for_anomaly(anomaly.class, it))
        };
        let is_needed =
            |fault: &faults::Fault| needed.plan.events.iter().any(|it| it.kind == fault.kind);
        let (left, out): (Vec<_>, Vec<_>) = faults::FAULTS.iter().partition(|it| is_needed(it));
        let left: Vec<_> = left.into_iter().filter_map(of_fault).collect();
        let out: Vec<_> = out.into_iter().filter_map(of_fault).collect();
        let advice = self.advice(outcome).into_iter();
        advice.filter(|it| left.contains(it) || !out.contains(it)).collect()
    }
}
