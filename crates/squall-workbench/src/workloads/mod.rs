//! Workloads: what clients ask, and what they were promised.
//!
//! A workload is one file and one line in [`WORKLOADS`]. It is a deterministic machine: at an
//! operation slot it decides what the worker asks, from its own state and the draws of the slot.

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

/// Every workload, by name.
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

/// A workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// Its name on the command line.
    pub name: &'static str,
    /// One line for the help.
    pub help: &'static str,
    /// What its clients call.
    pub functions: &'static [Function],
    /// Whether workers ask once more after the cluster had time to recover.
    pub has_final: bool,
    /// Whether they do so at embedded nodes, to see that these go on once all faults are over.
    pub shows_progress: bool,
    /// Whether a worker keeps its client after an operation that nobody knows the end of.
    pub keeps_client: bool,
    /// Concurrency must be a multiple of this many times the node count; that is also the default.
    pub concurrency_per_node: u64,
    /// How long a client waits, in ms, for this mean latency in ms; `None`: as long as usual.
    pub timeout_ms: Option<fn(u64) -> u64>,
    /// Makes the machine of a run.
    pub machine: fn(&Plan) -> Box<dyn Machine>,
    /// Judges the history of a run.
    pub check: fn(&Evidence<'_>) -> Outcome,
    /// The figures that its checker gives, beside those that every run has.
    pub figures: &'static [&'static str],
    /// Knobs of the plan that only it reads; each is a flag of the same name.
    pub options: &'static [&'static str],
    /// The promise, in the words of a report.
    pub promise: &'static str,
    /// What clients ask and nodes answer, in short: the help for an answer that is wrong.
    pub rpcs: &'static str,
}

impl Workload {
    /// Whether `--consistency-models` names one of the promises of a store, and no models of
    /// transactions.
    #[must_use]
    pub fn is_store(&self) -> bool {
        self.name == store::STORE.name
    }
}

/// What a run is judged by.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
    /// What the run had read.
    pub plan: &'a Plan,
    /// What its clients saw.
    pub history: &'a History,
    /// When faults were in force. If the run was cut off, that counts as one: what was under way
    /// then proves nothing.
    pub faults: &'a [FaultSpan],
    /// Whether the smallest part that is broken in the same way is looked for. That takes longer
    /// than all the rest.
    pub wants_cores: bool,
}

impl Evidence<'_> {
    /// What a checker says of the whole history, with the smallest part that is as broken.
    fn judged_as(&self, checker: &str, reading: &Reading) -> Outcome {
        let checker = checkers::find(checker).expect("a name of `CHECKERS`");
        let mut outcome = (checker.check)(self.history, reading);
        if self.wants_cores {
            checker.find_cores(self.history, reading, &mut outcome);
        }
        outcome
    }

    /// What a checker said that knows more of the run than its history, with the smallest part
    /// that the checker of this name finds as broken without that.
    fn with_cores(&self, checker: &str, mut outcome: Outcome) -> Outcome {
        let checker = checkers::find(checker).expect("a name of `CHECKERS`");
        if self.wants_cores {
            checker.find_cores(self.history, &Reading::usual(), &mut outcome);
        }
        outcome
    }
}

/// What clients call.
#[derive(Clone, Copy, Debug)]
pub struct Function {
    /// Its name: the `type` of the request.
    pub name: &'static str,
    /// Whether it has no effect: an unknown end then counts as a failure.
    pub is_idempotent: bool,
}

/// The state of a workload in a run. Cloned with the World.
pub trait Machine {
    /// What every node is told before the first operation, as the fields of a request.
    fn setup(&self, node: usize) -> Option<Request> {
        let _: usize = node;
        None
    }

    /// What this worker asks at this slot; `None`: nothing, the slot passes.
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request>;

    /// What this worker asks in the final phase.
    fn last(&mut self, at: Turn) -> Option<Request> {
        let _: Turn = at;
        None
    }

    /// The value of an operation that succeeded, from its request's value and the reply. The
    /// ids and the type of the reply have been looked at already.
    ///
    /// # Errors
    /// What is wrong with the reply, and at which field.
    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String>;

    /// What its client knows of an operation that ends, beside its value, as a JSON object: fields
    /// of the event in the history. `node` was asked last.
    fn fields(&mut self, process: i64, node: &str) -> Option<String> {
        let _: (i64, &str) = (process, node);
        None
    }

    /// What an operation is called in the history, by what its first request asks for.
    fn name_of(&self, f: &'static str) -> &'static str {
        f
    }

    /// Whether an operation that is none of the workload's functions has no effect.
    fn is_idempotent(&self, f: &str) -> bool {
        let _: &str = f;
        false
    }

    /// Whether a request that is done twice has the effect of one. Others are repeated only for
    /// nodes that recognise a repetition.
    fn may_repeat(&self, f: &str) -> bool {
        let _: &str = f;
        true
    }

    /// What the client of this process still has to ask after this reply, before its operation is
    /// done.
    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let _: (i64, &Request, &Body<'_>) = (process, request, reply);
        None
    }

    /// What this worker asks in the final phase after it has ended an operation of that, and how
    /// much later.
    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        let _: Turn = at;
        None
    }

    /// Whether the last operation of this worker in the final phase has brought something new.
    /// A worker that has waited long enough for something new asks nothing further.
    fn has_progressed(&self, at: Turn) -> bool {
        let _: Turn = at;
        false
    }

    /// Whether this error, such as `precondition-failed`, is a regular result of the function `f`
    /// and not a refusal to serve it.
    fn is_result(&self, f: &str, error: &str) -> bool {
        let _: (&str, &str) = (f, error);
        false
    }

    /// Whether the value of a successful operation shows that the cluster has not yet replaced
    /// the `absent` node.
    fn depends_on(&self, value: &Value, absent: &str) -> bool {
        let _: (&Value, &str) = (value, absent);
        false
    }

    /// A copy.
    fn copy(&self) -> Box<dyn Machine>;
}

/// The function of a client that gives up: nothing is asked, and its worker goes on as another one.
pub(crate) const CRASH: &str = "crash";

/// Whose turn it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn {
    /// Number of the slot.
    pub slot: u64,
    /// Number of the worker.
    pub worker: usize,
    /// Process number of the history.
    pub process: i64,
    /// Whether the node that it would ask was killed and is not back yet.
    pub is_down: bool,
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The function, `type` of the body.
    pub f: &'static str,
    /// The value in the history, as JSON.
    pub value: String,
    /// The further keys of the body, as JSON: `"echo":"hi"`. May be empty.
    pub fields: String,
}

impl Request {
    /// A request that sends nothing but its function.
    fn bare(f: &'static str) -> Self {
        Self { f, value: "null".to_owned(), fields: String::new() }
    }

    /// A request that sends the fields of this map, which is also its value in the history.
    fn of_map(f: &'static str, map: &serde_json::Value) -> Self {
        let value = map.to_string();
        let fields = value[1..value.len() - 1].to_owned();
        Self { f, value, fields }
    }

    /// The body, with its id.
    #[must_use]
    pub fn body(&self, msg_id: u64) -> String {
        let comma = if self.fields.is_empty() { "" } else { "," };
        let mut digits = itoa::Buffer::new();
        let id = digits.format(msg_id);
        ["{\"type\":\"", self.f, "\",\"msg_id\":", id, comma, &self.fields, "}"].concat()
    }
}

/// Adds something that a person should know to what a checker has said.
fn add_note(outcome: &mut Outcome, text: String) {
    let key = Value::keyword("note");
    let Value::Map(pairs) = &outcome.result else { return };
    let before = outcome.result.get("note").and_then(Value::as_text);
    let text = before.map_or(text.clone(), |before| format!("{before}; {text}"));
    let others = pairs.iter().filter(|(name, _)| *name != key).cloned();
    outcome.result = Value::map(others.chain([(key.clone(), Value::str(text))]));
}

/// The workload of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Workload> {
    WORKLOADS.iter().find(|workload| workload.name == name).copied()
}

/// A field of a reply that must be there.
fn field<'b>(reply: &Body<'b>, key: &str) -> Result<&'b RawValue, String> {
    reply.field(key).ok_or_else(|| format!("the reply has no {key:?}"))
}

/// A list of integers, where `null` is an empty list (Go's nil slices).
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

/// Whether a JSON text is an integer, of any size.
pub(crate) fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())
}

/// A text for a message, shortened.
pub(crate) fn shown(text: &str) -> String {
    if text.chars().count() <= 80 {
        return text.to_owned();
    }
    let start: String = text.chars().take(77).collect();
    format!("{start}...")
}
