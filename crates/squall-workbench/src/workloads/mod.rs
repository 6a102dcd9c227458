//! Workloads: the requests that clients send, and the guarantees that they expect.
//!
//! Each workload has one file and one entry in [`WORKLOADS`]. It is a deterministic state machine
//! that derives a worker's next request from its own state and the random draws of the slot.

mod broadcast;
pub(crate) mod by_hand;
mod chat;
mod clocks;
mod counters;
mod echo;
mod election;
mod g_set;
mod kafka;
mod lin_kv;
mod lock;
mod placement;
mod presence;
mod queue;
mod store;
mod transactions;
mod unique_ids;

use serde_json::value::RawValue;
use squall_check::checkers::{self, Reading};
use squall_check::{FaultSpan, Outcome};
use squall_history::{History, Value};
use squall_node::{Duration, Random};
use squall_world::Plan;

use crate::body::Body;

/// All workloads, sorted by name.
pub static WORKLOADS: &[&Workload] = &[
    &broadcast::BROADCAST,
    &chat::CHAT,
    &clocks::CLOCKS,
    &echo::ECHO,
    &election::ELECTION,
    &counters::G_COUNTER,
    &g_set::G_SET,
    &kafka::KAFKA,
    &lin_kv::LIN_KV,
    &lock::LOCK,
    &placement::PLACEMENT,
    &counters::PN_COUNTER,
    &presence::PRESENCE,
    &queue::QUEUE,
    &store::STORE,
    &transactions::LIST_APPEND,
    &transactions::RW_REGISTER,
    &unique_ids::UNIQUE_IDS,
];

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
    pub check: fn(&Evidence<'_>) -> Outcome,
    /// The metrics that its checker reports, in addition to the standard ones.
    pub figures: &'static [&'static str],
    /// The plan knobs specific to this workload. Each has a flag of the same name.
    pub options: &'static [&'static str],
    /// The guarantee, as worded in reports.
    pub promise: &'static str,
    /// A summary of the protocol, shown as a hint when a response is malformed.
    pub rpcs: &'static str,
}

impl Workload {
    /// Returns whether `--consistency-models` names a store guarantee rather than transaction
    /// isolation models.
    #[must_use]
    pub fn is_store(&self) -> bool {
        self.name == store::STORE.name
    }
}

/// The input to a workload's checker.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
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

impl Evidence<'_> {
    /// Runs the named checker on the history, and minimizes its counterexamples if requested.
    fn judged_as(&self, checker: &str, reading: &Reading) -> Outcome {
        let checker = checkers::find(checker).expect("the checker is listed in `CHECKERS`");
        let mut outcome = (checker.check)(self.history, reading);
        if self.wants_cores {
            checker.find_cores(self.history, reading, &mut outcome);
        }
        outcome
    }

    /// Adds minimal counterexamples to an outcome that was computed with extra information about
    /// the run. Minimization uses the named checker, which sees only the history.
    fn with_cores(&self, checker: &str, mut outcome: Outcome) -> Outcome {
        let checker = checkers::find(checker).expect("the checker is listed in `CHECKERS`");
        if self.wants_cores {
            checker.find_cores(self.history, &Reading::usual(), &mut outcome);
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

/// The state of a workload during a run. It is cloned with the World.
pub trait Machine {
    /// Returns the request to send to `node` before the first operation, if any.
    fn setup(&self, node: usize) -> Option<Request> {
        let _: usize = node;
        None
    }

    /// Returns the worker's request for this slot, or `None` to skip the slot.
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request>;

    /// Returns the worker's first request in the final phase.
    fn last(&mut self, at: Turn) -> Option<Request> {
        let _: Turn = at;
        None
    }

    /// Returns the history value of a successful operation, given its request and reply. The
    /// reply's ids and type have already been checked.
    ///
    /// # Errors
    /// Fails if the reply is malformed, naming the offending field.
    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String>;

    /// Returns extra fields for the history event of a completed operation, as a JSON object.
    /// `node` received the last request.
    fn fields(&mut self, process: i64, node: &str) -> Option<String> {
        let _: (i64, &str) = (process, node);
        None
    }

    /// Returns an operation's name in the history, given the type of its first request.
    fn name_of(&self, f: &'static str) -> &'static str {
        f
    }

    /// Returns whether an operation that is not one of the workload's functions has no side
    /// effects.
    fn is_idempotent(&self, f: &str) -> bool {
        let _: &str = f;
        false
    }

    /// Returns whether executing a request twice has the same effect as executing it once. Other
    /// requests are retried only on nodes that deduplicate them.
    fn may_repeat(&self, f: &str) -> bool {
        let _: &str = f;
        true
    }

    /// Returns the follow-up request that the client must send after this reply to complete its
    /// operation, if any.
    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let _: (i64, &Request, &Body<'_>) = (process, request, reply);
        None
    }

    /// Returns the worker's next request in the final phase, and the delay before it.
    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        let _: Turn = at;
        None
    }

    /// Returns whether the worker's last operation in the final phase returned new data. A worker
    /// that makes no progress for long enough gives up.
    fn has_progressed(&self, at: Turn) -> bool {
        let _: Turn = at;
        false
    }

    /// Returns whether an error, such as `precondition-failed`, is a regular result of the function
    /// `f` rather than a refusal to serve it.
    fn is_result(&self, f: &str, error: &str) -> bool {
        let _: (&str, &str) = (f, error);
        false
    }

    /// Returns whether the value of a successful operation shows that the cluster has not yet
    /// replaced the `absent` node.
    fn depends_on(&self, value: &Value, absent: &str) -> bool {
        let _: (&Value, &str) = (value, absent);
        false
    }

    /// Clones the state machine.
    fn copy(&self) -> Box<dyn Machine>;
}

/// The pseudo-function for a client crash. No request is sent, and the worker continues as a new
/// client.
pub(crate) const CRASH: &str = "crash";

/// The slot and worker for which a request is generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn {
    /// The slot number.
    pub slot: u64,
    /// The worker's index.
    pub worker: usize,
    /// The process number in the history.
    pub process: i64,
    /// Whether the worker's node was killed and has not yet restarted.
    pub is_down: bool,
}

/// A client request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The function, which is the `type` of the body.
    pub f: &'static str,
    /// The value in the history, as JSON.
    pub value: String,
    /// The remaining fields of the body as JSON, such as `"echo":"hi"`. May be empty.
    pub fields: String,
}

impl Request {
    /// Creates a request without any fields.
    fn bare(f: &'static str) -> Self {
        Self { f, value: "null".to_owned(), fields: String::new() }
    }

    /// Creates a request with the fields of `map`, which is also its value in the history.
    fn of_map(f: &'static str, map: &serde_json::Value) -> Self {
        let value = map.to_string();
        let fields = value[1..value.len() - 1].to_owned();
        Self { f, value, fields }
    }

    /// Returns the JSON body of the request, with the given message id.
    #[must_use]
    pub fn body(&self, msg_id: u64) -> String {
        let comma = if self.fields.is_empty() { "" } else { "," };
        let mut digits = itoa::Buffer::new();
        let id = digits.format(msg_id);
        ["{\"type\":\"", self.f, "\",\"msg_id\":", id, comma, &self.fields, "}"].concat()
    }
}

/// Appends a human-readable note to a checker's result.
fn add_note(outcome: &mut Outcome, text: String) {
    let key = Value::keyword("note");
    let Value::Map(pairs) = &outcome.result else { return };
    let before = outcome.result.get("note").and_then(Value::as_text);
    let text = before.map_or(text.clone(), |before| format!("{before}; {text}"));
    let others = pairs.iter().filter(|(name, _)| *name != key).cloned();
    outcome.result = Value::map(others.chain([(key.clone(), Value::str(text))]));
}

/// Returns the workload called `name`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Workload> {
    WORKLOADS.iter().find(|workload| workload.name == name).copied()
}

/// Returns a required field of a reply.
fn field<'b>(reply: &Body<'b>, key: &str) -> Result<&'b RawValue, String> {
    reply.field(key).ok_or_else(|| format!("the reply has no {key:?}"))
}

/// Validates a list of integers. `null` counts as an empty list, since Go encodes nil slices that
/// way.
fn integers(raw: &RawValue, key: &str) -> Result<String, String> {
    let text = raw.get();
    if text == "null" {
        return Ok("[]".to_owned());
    }
    let items: Vec<&RawValue> = serde_json::from_str(text)
        .map_err(|_| format!("{key:?} must be a list of integers, got {}", shown(text)))?;
    if let Some(odd) = items.iter().find(|item| !is_integer(item.get())) {
        let odd = shown(odd.get());
        return Err(format!("{key:?} must be a list of integers, but holds {odd}"));
    }
    Ok(text.to_owned())
}

/// Returns whether `text` is a JSON integer of any size.
pub(crate) fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// Truncates `text` to 80 characters for use in a message.
pub(crate) fn shown(text: &str) -> String {
    if text.chars().count() <= 80 {
        return text.to_owned();
    }
    let start: String = text.chars().take(77).collect();
    format!("{start}...")
}
