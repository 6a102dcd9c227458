//! Checks that each completion repeats its request's argument. Only the results of reads may
//! differ.

use squall_history::{Kind, Operation};

use crate::base::anomaly::{Anomalies, Anomaly, OpRef, REQUEST_MISMATCH, format_client};

/// Finds successful operations whose completion does not match their invocation. `fs` lists the
/// functions that return no result.
pub(crate) fn find_request_mismatches(operations: &[Operation<'_>], fs: &[&str]) -> Anomalies {
    let mut found = Anomalies::default();
    let relevant = operations.iter().filter(|operation| fs.contains(&operation.f()));
    for operation in relevant.filter(|operation| operation.outcome() == Kind::Ok) {
        if *operation.value() != operation.invocation.value {
            found.add(&REQUEST_MISMATCH, || mismatch_anomaly(operation));
        }
    }
    found
}

/// Creates the anomaly for a response that does not match its request.
pub(crate) fn mismatch_anomaly(operation: &Operation<'_>) -> Anomaly {
    let title = format!(
        "{} requested {} but received a response for {}",
        format_client(operation),
        operation.invocation.summary(),
        operation.last_event().summary()
    );
    Anomaly::new(&REQUEST_MISMATCH, title, vec![OpRef::from_operation(operation)])
}
