//! Checks that a run has exercised every operation. Their meaning is unknown.

use squall_check::{Outcome, Reason, ReasonCode, Verdict};
use squall_collections::SortedSet;
use squall_history::{Kind, Operation, Value};
use squall_workload::{CheckerInput, add_note};
use squall_world::operations::OperationSpec;

use super::client::REFUSALS;

/// A node that fails this many requests of one operation, and serves none, probably lacks it.
const FAILURES_MIN: usize = 10;

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let (specs, operations) =
        (&seen.plan.knobs.workload.operations, seen.history.operations().list);
    let mut outcome = Outcome::from_anomaly(None, specs.len());
    for spec in specs {
        let sent: Vec<_> = operations.iter().filter(|op| op.f() == spec.name).collect();
        if sent.iter().any(|op| op.outcome() == Kind::Ok) {
            for node in nodes_that_never_serve(&sent) {
                let name = &spec.name;
                let text = format!(
                    "{node} served no {name} request; if it has no such operation, list the others \
                     under operations.{name}.nodes"
                );
                add_note(&mut outcome, text);
            }
        } else if outcome.verdict == Verdict::Held {
            outcome.verdict = Verdict::NotExercised;
            outcome.reason = Some(explain_lack_of_success(spec, &sent));
        }
    }
    outcome
}

fn error_part<'h>(op: &Operation<'h>, index: usize) -> Option<&'h str> {
    op.completion?.error.as_ref()?.as_list()?.get(index).and_then(Value::as_text)
}

fn nodes_that_never_serve<'h>(sent: &[&Operation<'h>]) -> SortedSet<&'h str> {
    let node = |op: &&Operation<'h>| op.invocation.node.as_deref();
    let is_served = |op: &&Operation<'_>| {
        op.outcome() == Kind::Ok || error_part(op, 0).is_some_and(|it| REFUSALS.contains(&it))
    };
    let mut nodes: SortedSet<_> = sent.iter().filter_map(node).collect();
    nodes.retain(|name| {
        let mut received = sent.iter().filter(|op| node(op) == Some(name));
        received.clone().count() >= FAILURES_MIN && !received.any(is_served)
    });
    nodes
}

fn explain_lack_of_success(spec: &OperationSpec, sent: &[&Operation<'_>]) -> Reason {
    let name = &spec.name;
    let (text, how) = match (sent.first(), spec.prerequisites().next()) {
        (Some(op), _) => (
            format!("no {name} succeeded: {}", error_part(op, 1).unwrap_or("it got no response")),
            "compare its arguments and statuses with what the server expects".to_owned(),
        ),
        (None, Some(earlier)) => (
            format!("no {name} was sent, because no {earlier} provided its arguments"),
            format!("make sure that {earlier} succeeds, and returns the field under \"from\""),
        ),
        (None, None) => {
            // The final writes, which are not in the history, may include one.
            (format!("the load included no {name}"), "raise its weight, or run longer".to_owned())
        }
    };
    Reason { code: ReasonCode::Undecided, text, how_to_decide: how, numbers: Vec::new() }
}
