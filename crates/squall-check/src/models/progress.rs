//! Checks progress: once all faults have ended and the cluster has had time to recover, every node
//! responds again.
//!
//! | final operations on a node | verdict |
//! |---|---|
//! | one succeeded, or was rejected because of the current state | held |
//! | all failed for other reasons | broken: `no-progress` |
//! | there were none on any node | not exercised |
//!
//! Result: `:by-node`, per node `:asked-count` and `:answered-count`.

use squall_collections::SortedMap;
use squall_history::{History, Kind, Name, Operation, Value};

use crate::base::anomaly::{Anomalies, Anomaly, NO_PROGRESS, OpRef};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Verdict};

/// Errors that depend on the stored state, and so prove that the node is working.
const STATE_ERRORS: &[&str] = &["key-does-not-exist", "key-already-exists", "precondition-failed"];

/// Checks the final operations of a history, grouped by target node.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let operations = history.operations();
    let mut by_node: SortedMap<Name, Vec<&Operation<'_>>> = SortedMap::new();
    for operation in operations.list.iter().filter(|operation| operation.is_final()) {
        if let Some(node) = &operation.invocation.node {
            by_node.entry(node.clone()).or_default().push(operation);
        }
    }
    let mut anomalies = Anomalies::default();
    let mut rows = Vec::new();
    for (node, requests) in &by_node {
        let answered = requests.iter().filter(|operation| is_progress(operation)).count();
        if answered == 0 {
            anomalies.add(&NO_PROGRESS, || {
                let title =
                    format!("{node} is not serving requests although all faults have ended");
                let first =
                    requests.iter().take(4).map(|operation| OpRef::from_operation(operation));
                Anomaly::new(&NO_PROGRESS, title, first.collect())
            });
        }
        let counts = [("asked-count", requests.len()), ("answered-count", answered)];
        let counts = counts.map(|(name, count)| (name, Value::uint(count as u64)));
        rows.push((node.as_ref(), Value::record(counts)));
    }
    let anomalies = anomalies.into_vec();
    let verdict = match (by_node.is_empty(), anomalies.is_empty()) {
        (true, _) => Verdict::NotExercised,
        (false, true) => Verdict::Held,
        (false, false) => Verdict::Broken,
    };
    let mut outcome = Outcome::new(verdict, [("by-node", Value::record(rows))]);
    outcome.anomalies = anomalies;
    if verdict == Verdict::NotExercised {
        let text = "no requests were sent after the faults ended".to_owned();
        outcome.reason = Some(Reason::new(ReasonCode::Empty, text, "let the run finish"));
    }
    outcome
}

fn is_progress(operation: &Operation<'_>) -> bool {
    let Some(completion) = operation.completion else { return false };
    let error = match &completion.error {
        Some(Value::List(items)) => items.first().and_then(Value::as_text),
        Some(error) => error.as_text(),
        None => None,
    };
    completion.kind == Kind::Ok || error.is_some_and(|error| STATE_ERRORS.contains(&error))
}
