//! The requests that a workload's clients send, and how their history is checked.

use squall_check::checkers::{self, CheckSettings};
use squall_check::{FaultSpan, Outcome};
use squall_history::{History, Value};
use squall_world::Plan;

use crate::Machine;

/// The description of a workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The workload's name on the command line.
    pub name: &'static str,
    /// A one-line description for `--help`.
    pub help: &'static str,
    /// The functions that its clients call.
    pub functions: &'static [Function],
    /// Whether workers send final requests after the recovery period.
    pub has_final: bool,
    /// Whether workers send final requests to built-in nodes, to check that they make progress
    /// after all faults have ended.
    pub shows_progress: bool,
    /// Whether a worker keeps its client after an operation with an unknown outcome.
    pub keeps_client: bool,
    /// Default number of clients per node. The concurrency must be a multiple of this times the
    /// node count.
    pub concurrency_per_node: u64,
    /// Computes the client timeout from the mean latency, both in ms. `None` selects the default
    /// timeout.
    pub timeout_ms: Option<fn(u64) -> u64>,
    /// Creates the workload's state machine for a run.
    pub machine: fn(&Plan) -> Box<dyn Machine>,
    /// Checks the history of a run.
    pub check: fn(&CheckerInput<'_>) -> Outcome,
    /// The metrics that its checker reports, in addition to the standard ones.
    pub figures: &'static [&'static str],
    /// The plan knobs specific to this workload. Each has a flag of the same name.
    pub options: &'static [&'static str],
    /// The guarantee, as worded in reports.
    pub promise: &'static str,
    /// A summary of the protocol, shown as a hint when a response is malformed.
    pub rpcs: &'static str,
}

/// The input to a workload's checker.
#[derive(Clone, Copy, Debug)]
pub struct CheckerInput<'a> {
    /// The run's plan.
    pub plan: &'a Plan,
    /// The history that the clients observed.
    pub history: &'a History,
    /// The periods in which faults were in force. A cut-off run counts as having a fault at its
    /// end, since operations pending then prove nothing.
    pub faults: &'a [FaultSpan],
    /// Whether to search for minimal counterexamples, which takes longer than the rest of the
    /// check.
    pub wants_cores: bool,
}

impl CheckerInput<'_> {
    /// Runs the named checker on the history, and minimizes its counterexamples if requested.
    pub fn run_checker(&self, checker: &str, reading: &CheckSettings) -> Outcome {
        let checker = checkers::find(checker).expect("the checker is listed in `CHECKERS`");
        let mut outcome = (checker.check)(self.history, reading);
        if self.wants_cores {
            checker.find_cores(self.history, reading, &mut outcome);
        }
        outcome
    }

    /// Adds minimal counterexamples to an outcome that was computed with extra information about
    /// the run. Minimization uses the named checker, which sees only the history.
    pub fn with_counterexamples(&self, checker: &str, mut outcome: Outcome) -> Outcome {
        let checker = checkers::find(checker).expect("the checker is listed in `CHECKERS`");
        if self.wants_cores {
            checker.find_cores(self.history, &CheckSettings::standard(), &mut outcome);
        }
        outcome
    }
}

/// A function that clients call.
#[derive(Clone, Copy, Debug)]
pub struct Function {
    /// The function's name, which is the `type` of its requests.
    pub name: &'static str,
    /// Whether the function has no side effects. If so, an unknown outcome counts as a failure.
    pub is_idempotent: bool,
}

/// Converts a value of a history back into the type from which the workload's clients wrote it.
#[must_use]
pub fn from_history_value<T: serde::de::DeserializeOwned>(value: &Value) -> Option<T> {
    serde_json::from_str(&value.to_json()).ok()
}

/// Appends a human-readable note to a checker's result.
pub fn add_note(outcome: &mut Outcome, text: String) {
    let key = Value::keyword("note");
    let Value::Map(pairs) = &outcome.result else { return };
    let before = outcome.result.get("note").and_then(Value::as_text);
    let text = before.map_or(text.clone(), |before| format!("{before}; {text}"));
    let others = pairs.iter().filter(|(name, _)| *name != key).cloned();
    outcome.result = Value::map(others.chain([(key.clone(), Value::str(text))]));
}
