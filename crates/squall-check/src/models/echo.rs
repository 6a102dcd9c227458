//! Checks that each echo reply contains the message that was sent.
//!
//! Sound and complete. Result: `:errors`, a list of `["Expected a message with :echo" sent "But
//! received" got]`. Every operation that is not `ok` is an error, unless it overlapped a fault and
//! got no response. A fault can drop messages, but cannot cause an error response or a wrong one.

use squall_history::{History, Kind, Operation, Value};

use crate::base::anomaly::{
    Anomalies, Anomaly, NOT_ANSWERED, OpRef, REQUEST_MISMATCH, format_client,
};
use crate::base::faults::{FaultSpan, has_fault_during};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::models::answers::has_response;

/// Information that the checker needs in addition to the history.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The periods in which faults were active.
    pub faults: Vec<FaultSpan>,
}

/// Checks the `echo` operations. The invocation's value is the message sent; the `ok` value is
/// either the whole reply body or just the echoed message.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let mut anomalies = Anomalies::default();
    let mut errors = Vec::new();
    let mut answered_count = 0_u64;
    let mut error = |operation: &Operation<'_>, got: &Value| {
        errors.push(Value::list([
            "Expected a message with :echo".into(),
            operation.invocation.value.clone(),
            "But received".into(),
            got.clone(),
        ]));
    };
    for operation in operations.list.iter().filter(|operation| operation.f() == "echo") {
        if operation.outcome() == Kind::Ok {
            answered_count += 1;
            let got = &operation.last_event().value;
            let is_known = operation.has_invocation();
            let sent = &operation.invocation.value;
            if is_known && got.get("echo") != Some(sent) && got != sent {
                error(operation, got);
                anomalies.add(&REQUEST_MISMATCH, || mismatch_anomaly(operation));
            }
        } else if has_response(operation) || !has_fault_during(&options.faults, operation) {
            error(operation, operation.error().unwrap_or(&Value::Nil));
            anomalies.add(&NOT_ANSWERED, || no_response_anomaly(operation));
        }
    }
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if answered_count == 0 {
        let text = "no echo request got a response while the network was healthy";
        let how = Remedy::FewerFaults;
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let mut outcome = Outcome::new(verdict, [("errors", Value::from(errors))]);
    outcome.anomalies = anomalies.into_vec();
    outcome.reason = reason;
    outcome.with_problems(operations.problems)
}

fn mismatch_anomaly(operation: &Operation<'_>) -> Anomaly {
    let title = format!(
        "{} sent {} but received {}",
        format_client(operation),
        operation.invocation.summary(),
        operation.last_event().summary(),
    );
    Anomaly::new(&REQUEST_MISMATCH, title, vec![OpRef::from_operation(operation)])
}

fn no_response_anomaly(operation: &Operation<'_>) -> Anomaly {
    let client = format_client(operation);
    let sent = operation.invocation.summary();
    let title = match operation.last_event().exception.as_ref().and_then(|e| e.get("message")) {
        Some(why) => {
            let why = why.as_text().unwrap_or_default();
            format!("{client} received an invalid response to {sent}: {why}")
        }
        None if has_response(operation) => {
            let error = operation.error().unwrap_or(&Value::Nil).to_edn();
            format!("{client} received an error in response to {sent}: {error}")
        }
        None => format!("{client} received no response to {sent}"),
    };
    Anomaly::new(&NOT_ANSWERED, title, vec![OpRef::from_operation(operation)])
}
