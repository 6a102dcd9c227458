//! Finds out whether an application's errors need concurrent requests, by sending the requests of
//! their run again, each only after the previous one has ended.

use squall_world::knobs::ManualRequest;
use squall_world::real::{
    APPLICATION_ERROR, DRIVER_RUNS, ERROR_REQUEST_PREFIX, ONE_AT_A_TIME_PREFIX,
};
use squall_world::{ClockKind, End, Finding, Plan, RecordKind, Report, Stage};

use crate::plan::manual::{ManualActions, SLOT_FUNCTION};
use crate::plan::server_faults::with_events;
use crate::verdict::check::CheckedRun;

/// The requests up to this long after an error's first occurrence are sent again. In another order,
/// the error may come later.
const MARGIN_NS: u64 = 2_000_000_000;
/// In real time, background work gets at most this long after the last request.
const REAL_RECOVERY_MS_MAX: u64 = 3_000;

/// The result of sending the requests one at a time, for one error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OneAtATime {
    /// There was no error at all.
    NoError,
    /// This error occurred too.
    SameError,
    /// There were errors, but not this one.
    OtherErrors,
}

fn errors(report: &Report) -> impl Iterator<Item = &Finding> {
    let findings = report.findings.iter().map(|(_, finding)| finding);
    findings.filter(|finding| finding.code == APPLICATION_ERROR)
}

impl OneAtATime {
    const ALL: [Self; 3] = [Self::NoError, Self::SameError, Self::OtherErrors];

    /// Returns the plan for the comparison, unless the run has no errors, or has requests that
    /// squall did not send.
    #[must_use]
    pub fn plan(original: &Plan, report: &Report) -> Option<Plan> {
        let has_drivers = report.marks.contains_key(DRIVER_RUNS);
        if has_drivers || !report.exits.is_empty() || original.knobs.clients.one_at_a_time {
            return None;
        }
        let first_ns = |error: &Finding| {
            let mark = format!("{ERROR_REQUEST_PREFIX}{}", error.raw);
            report.marks.get(&mark).map_or(u64::MAX, |ns| ns.saturating_add(MARGIN_NS))
        };
        let requests = requests_until(original, report, errors(report).map(first_ns).max()?);

        let mut plan = with_events(original.clone(), Vec::new());
        plan.knobs.servers.holds.clear();
        plan.knobs.clients.one_at_a_time = true;
        plan.ops.from = plan.ops.to;
        plan.phases.main_ms = requests.last().map_or(0, |last| last.at_us / 1_000) + 1;
        if plan.clock == ClockKind::Wall {
            plan.phases.recovery_ms = plan.phases.recovery_ms.min(REAL_RECOVERY_MS_MAX);
        }
        ManualActions { asks: Some(requests), ..ManualActions::default() }.write_to(&mut plan);
        Some(plan)
    }

    /// Adds the result of the comparison to the report of the original run.
    pub fn record(original: &mut Report, comparison: &Report) {
        if comparison.end != End::Done || !comparison.exits.is_empty() {
            return;
        }
        let result = |error: &Finding| {
            let result = match errors(comparison).next() {
                None => Self::NoError,
                Some(_) if errors(comparison).any(|own| own.raw == error.raw) => Self::SameError,
                Some(_) => Self::OtherErrors,
            };
            (format!("{ONE_AT_A_TIME_PREFIX}{}", error.raw), result as u64)
        };
        let marks: Vec<_> = errors(original).map(result).collect();
        original.marks.extend(marks);
    }

    /// Returns the result for an error of a run, if the comparison was made.
    #[must_use]
    pub fn of(checked: &CheckedRun, error: &Finding) -> Option<Self> {
        let mark = checked.goals.get(&format!("{ONE_AT_A_TIME_PREFIX}{}", error.raw))?;
        Self::ALL.into_iter().find(|result| *result as u64 == *mark)
    }

    /// Returns its name in `--json` output.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoError => "no-error",
            Self::SameError => "same-error",
            Self::OtherErrors => "other-errors",
        }
    }

    /// Returns a sentence for reports.
    #[must_use]
    pub const fn describe(self) -> &'static str {
        match self {
            Self::NoError => "the error does not occur when the requests come one at a time",
            Self::SameError => "the error also occurs when the requests come one at a time",
            Self::OtherErrors => "only other errors occur when the requests come one at a time",
        }
    }
}

/// Returns the requests of a run up to a time of its history, as actions that repeat them.
fn requests_until(plan: &Plan, report: &Report, until_ns: u64) -> Vec<ManualRequest> {
    let invocations = report.history.iter().filter_map(|record| match &record.what {
        RecordKind::Op(op) if op.stage == Stage::Invoke && !op.is_final => {
            Some((record.time_ns, op))
        }
        _ => None,
    });
    let start_ns = invocations.clone().next().map_or(0, |(time_ns, _)| time_ns);
    let span_us = until_ns.saturating_sub(start_ns) / 1_000;

    if let Some(mut pinned) = plan.knobs.clients.asks.clone() {
        let start_us = pinned.first().map_or(0, |first| first.at_us);
        pinned.retain(|request| request.at_us.saturating_sub(start_us) <= span_us);
        return pinned;
    }

    let clients = plan.knobs.clients.concurrency.and_then(|count| i64::try_from(count).ok());
    let slots = (plan.ops.from..plan.ops.to).filter(|slot| plan.ops.has_slot(*slot));
    let requests = slots.zip(invocations).filter_map(|(slot, (time_ns, op))| {
        Some(ManualRequest {
            at_us: (time_ns - start_ns) / 1_000 + 1,
            node: plan.nodes.get(op.node?.index())?.clone(),
            f: SLOT_FUNCTION.to_owned(),
            args: vec![slot.to_string(), op.process.checked_rem(clients?)?.to_string()],
        })
    });
    requests.take_while(|request| request.at_us <= span_us).collect()
}
