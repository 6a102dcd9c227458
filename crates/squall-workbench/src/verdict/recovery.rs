//! Determines whether nodes had enough time to recover before the final reads.
//!
//! Lost data cannot be distinguished from data that is still in transit. A correct node retransmits
//! unacknowledged messages, often with exponential backoff, so recovery may take as long as the
//! fault did. If another fault starts in the meantime, it may take as long as both together. Data
//! that is missing before then is not a violation.

use squall_check::{FaultSpan, Outcome, Reason, ReasonCode, Verdict};
use squall_world::Plan;

use crate::run::clients::convergence;
use crate::verdict::run_record::RunRecord;

/// Maximum recovery time after a fault, in ns. Also the default for `--recovery`.
const RECOVERY_MAX_NS: u64 = 10_000_000_000;
/// The finding code for replicas that have not converged by the end of the run.
pub(crate) const NOT_CONVERGED: &str = "replicated";
/// The longest gossip interval that nodes are assumed to use, in ns.
const GOSSIP_INTERVAL_NS: u64 = 1_000_000_000;
/// Maximum number of hops that an update is assumed to need to reach every node.
const HOPS_MAX: u64 = 10;

/// Returns whether the run has a violation that more recovery time might have prevented.
pub(crate) fn may_need_more_recovery(
    promises: &[(&'static str, Outcome)],
    run: &RunRecord,
) -> bool {
    promises.iter().any(|(_, outcome)| outcome.verdict == Verdict::Broken)
        || run.findings.iter().any(|(finding, _)| finding.code == NOT_CONVERGED)
}

/// The key under which a [`Reason`] records the recovery time needed, in seconds.
const RECOVERY_SECS_KEY: &str = "recovery_s";

/// Returns the recovery time in seconds that a verdict requires, if `reason` is that the run was
/// too short.
#[must_use]
pub fn required_recovery_secs(reason: &Reason) -> Option<u64> {
    reason.numbers.iter().find(|(name, _)| *name == RECOVERY_SECS_KEY).map(|(_, seconds)| *seconds)
}

/// Returns a recovery time in seconds that suffices for any faults in a main phase of `main_ms`.
#[must_use]
pub fn sufficient_recovery_secs(main_ms: u64) -> u64 {
    main_ms
        .div_ceil(1_000)
        .clamp(GOSSIP_INTERVAL_NS / 1_000_000_000, RECOVERY_MAX_NS / 1_000_000_000)
}

/// Returns a reason if the run ended so early that missing data may still have been in transit.
pub(crate) fn short_recovery_reason(plan: &Plan, run: &RunRecord) -> Option<Reason> {
    if convergence::was_cut_short(plan, &run.history) {
        return Some(Reason {
            code: ReasonCode::Undecided,
            text: "the results of the final reads were still changing when the run ended".into(),
            how_to_decide: "lower --rate, or raise --recovery, so that the backlog drains".into(),
            numbers: Vec::new(),
        });
    } else if plan.has_servers() && plan.nodes.len() == 1 {
        // A single server has no peer to get its data from.
        return None;
    }
    let is_silent = run.net.servers.msg == 0 && !plan.has_servers();
    if plan.nodes.len() > 1 && is_silent && !run.fault_counts.contains_key("kill") {
        // If nodes exchange no messages and none was restarted, there is nothing to wait for.
        return None;
    }
    let last_reads = run.history.events.iter().find(|event| event.is_final);
    let end_ns = last_reads.map_or(run.trace_end.0, |event| event.time);
    let given_ns = plan.phases.recovery_ms.saturating_mul(1_000_000);
    let travel_ns = if plan.nodes.len() > 1 {
        GOSSIP_INTERVAL_NS.max(plan.network.latency_us.saturating_mul(1_000 * HOPS_MAX))
    } else {
        0
    };
    let recovered_ns = recovered_at_ns(&run.fault_spans, end_ns);
    let missing_ns = recovered_ns.saturating_sub(end_ns).max(travel_ns.saturating_sub(given_ns));
    (missing_ns > 0).then(|| {
        // Another run of the same plan may need more time, so suggest the upper bound.
        let seconds = (given_ns + missing_ns).div_ceil(1_000_000_000);
        let seconds = seconds.max(sufficient_recovery_secs(plan.phases.main_ms));
        Reason {
            code: ReasonCode::Undecided,
            text: "the run ended too early: the missing data may still have been in transit".into(),
            how_to_decide: format!(
                "give the nodes more time to recover before the final reads: --recovery {seconds}"
            ),
            numbers: vec![(RECOVERY_SECS_KEY, seconds)],
        }
    })
}

/// Returns the time by which a correct node has recovered from all faults that ended before
/// `end_ns`.
fn recovered_at_ns(faults: &[FaultSpan], end_ns: u64) -> u64 {
    let (mut begin_ns, mut over_ns, mut recovered_ns) = (0, 0, 0);
    for fault in faults.iter().filter(|fault| fault.end_ns < end_ns) {
        if fault.begin_ns >= recovered_ns {
            begin_ns = fault.begin_ns;
        }
        over_ns = fault.end_ns.max(over_ns);
        recovered_ns = over_ns + (over_ns - begin_ns).min(RECOVERY_MAX_NS);
    }
    recovered_ns
}

/// Downgrades violations to `not exercised` for a run that was too short, unless they also appear
/// in `early`, the outcomes without the final reads.
pub(crate) fn downgrade_violations(
    promises: &mut [(&'static str, Outcome)],
    early: &[(&'static str, Outcome)],
    reason: &Reason,
) {
    let is_broken = |outcome: &Outcome| outcome.verdict == Verdict::Broken;
    for (name, outcome) in promises.iter_mut().filter(|(_, outcome)| is_broken(outcome)) {
        if !early.iter().any(|(other, early)| other == name && is_broken(early)) {
            outcome.verdict = Verdict::NotExercised;
            outcome.anomalies.clear();
            outcome.reason = Some(reason.clone());
        }
    }
}
