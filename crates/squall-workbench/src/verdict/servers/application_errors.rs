//! The guarantee that an application has no errors without faults.

use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::sort;
use squall_history::{Kind, Operation, Value, shorten};
use squall_world::knobs::Knobs;
use squall_world::real::{APPLICATION_ERROR, ERROR_REQUEST_PREFIX, RESPONSES_BEFORE_FAULTS};
use squall_world::{Finding, Plan};

use super::outcome_from_reason;
use crate::run::clients::RETRIES_FIELD;
use crate::verdict::run_record::RunRecord;

const HAS_NO_ERRORS: &str = "the application has no errors before the first fault";
/// Maximum number of other requests that are named with a failed one.
const RIVALS_MAX: usize = 4;
/// The number of earlier writes that are named if no request was concurrent.
const EARLIER_WRITES: usize = 2;
const OPERATION_CHARS_MAX: usize = 120;

pub(crate) static SERVER_ERROR: Class = Class::new(
    "server-error",
    5,
    "A request or a background task failed or hung, although no fault had been injected.",
    "",
);

/// Returns the guarantee if the plan has it, and the run has tested it.
pub(super) fn guarantee(
    plan: &Plan,
    knobs: &Knobs,
    run: &RunRecord,
) -> Option<(&'static str, Outcome)> {
    if !plan.knobs.checks.fail_on_errors {
        return None;
    }
    let operations = run.history.operations().list;
    let to_anomaly = |(finding, _): &(Finding, u64)| {
        let failed = find_failed_request(finding, run, &operations);
        let named = failed.map(|failed| with_rivals(failed, &operations, knobs));
        let named = named.into_iter().flatten().map(describe).collect();
        Anomaly::new(&SERVER_ERROR, finding.what.clone(), named)
    };
    let errors = run.findings.iter().filter(|(finding, _)| finding.code == APPLICATION_ERROR);
    let mut anomalies = errors.map(to_anomaly);

    let Some(first) = anomalies.next() else {
        let responses = run.goals.get(RESPONSES_BEFORE_FAULTS).copied().unwrap_or(0);
        let is_tested =
            responses > 0 || knobs.workload.operations.is_empty() && plan.events.is_empty();
        return is_tested.then(|| (HAS_NO_ERRORS, outcome_from_reason(None)));
    };
    let mut outcome = Outcome::from_anomaly(Some(first), 1);
    outcome.anomalies.extend(anomalies);
    Some((HAS_NO_ERRORS, outcome))
}

/// Returns the operation with the first occurrence of an error. Another attempt may have succeeded.
fn find_failed_request<'o, 'h>(
    error: &Finding,
    run: &RunRecord,
    operations: &'o [Operation<'h>],
) -> Option<&'o Operation<'h>> {
    let sent_ns = *run.goals.get(&format!("{ERROR_REQUEST_PREFIX}{}", error.raw))?;
    operations.iter().rfind(|op| {
        let was_retried = op.last_event().other.iter().any(|(field, _)| field == RETRIES_FIELD);
        let is_pending = (op.invocation.time..=end_ns(op)).contains(&sent_ns);
        is_pending && (op.outcome() != Kind::Ok || was_retried)
    })
}

fn end_ns(op: &Operation<'_>) -> u64 {
    op.completion.map_or(u64::MAX, |completion| completion.time)
}

/// Returns a failed request and the writes that may have raced with it, in chronological order.
fn with_rivals<'o, 'h>(
    failed: &'o Operation<'h>,
    operations: &'o [Operation<'h>],
    knobs: &Knobs,
) -> Vec<&'o Operation<'h>> {
    let arguments = |op: &Operation<'h>| op.invocation.value.as_pairs().unwrap_or_default();
    let own = arguments(failed);
    let shares_argument =
        |op: &&Operation<'h>| own.is_empty() || arguments(op).iter().any(|pair| own.contains(pair));
    let overlaps = |op: &&Operation<'h>| end_ns(op) >= failed.invocation.time;
    let writes = operations.iter().filter(|op| {
        op.invocation.index != failed.invocation.index
            && op.invocation.time <= end_ns(failed)
            && !op.is_final()
            && knobs.operation(op.f()).is_none_or(|spec| !spec.read_only)
    });

    // Without a concurrent request, earlier ones may have left the entity in a bad state.
    let mut rivals: Vec<_> = writes.clone().filter(overlaps).filter(shares_argument).collect();
    if rivals.is_empty() {
        rivals.extend(writes.clone().filter(overlaps));
    }
    if rivals.is_empty() {
        rivals.extend(writes.filter(shares_argument).rev().take(EARLIER_WRITES));
    }

    // The winner of a race has succeeded.
    let distance = |op: &Operation<'h>| op.invocation.time.abs_diff(failed.invocation.time);
    sort::by_key(&mut rivals, |op| (op.outcome() != Kind::Ok, distance(op)));
    rivals.truncate(RIVALS_MAX);
    rivals.push(failed);
    sort::by_key(&mut rivals, |op| op.invocation.index);
    rivals
}

/// Describes an operation by its arguments, since the title has the error.
fn describe(op: &Operation<'_>) -> OpRef {
    let argument = |(name, value): (&Value, &Value)| {
        let value = value.as_text().map_or_else(|| value.to_json(), str::to_owned);
        format!(" {}={value}", name.as_text().unwrap_or_default())
    };
    let Some(arguments) = op.invocation.value.as_pairs() else { return OpRef::from_operation(op) };
    let arguments: String = arguments.into_iter().map(argument).collect();
    let text = shorten(format!("{}{arguments}", op.f()), OPERATION_CHARS_MAX);
    OpRef { text, ..OpRef::from_operation(op) }
}
