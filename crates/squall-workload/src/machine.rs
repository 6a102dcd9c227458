//! A workload's clients: a deterministic state machine that derives each worker's next request from
//! its own state and the random draws of the slot.

use squall_history::Value;
use squall_node::{Duration, Random, draw_key};

use crate::{Body, ProbeRequests};

/// The domain of all random draws about operation slots.
pub const DOMAIN_SLOT: u64 = 0x736c_6f74_0000_0001;
const PURPOSE_KIND: u64 = 0;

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

    /// Returns the part of a final read's value whose changes show that the node is catching up.
    fn converging_part<'v>(&self, value: &'v Value) -> &'v Value {
        value
    }

    /// Returns the response fields, as a JSON object, to assume for a request type that the plan's
    /// clients do not pass on to a real server.
    fn assumed_response(&self, f: &str) -> Option<&'static str> {
        let _: &str = f;
        None
    }

    /// Returns whether a request changes nothing, although others of its function do. `value` is
    /// its value in the history, as JSON.
    fn is_read_only(&self, f: &str, value: &str) -> bool {
        let _: (&str, &str) = (f, value);
        false
    }

    /// Returns the probes for real servers, if the workload stores data.
    fn probes(&self) -> Option<ProbeRequests> {
        None
    }

    /// Returns whether workers also send requests to both copies of each Byzantine node. The
    /// checker must then ignore their responses.
    fn uses_byzantine_nodes(&self) -> bool {
        false
    }

    /// Clones the state machine.
    fn copy(&self) -> Box<dyn Machine>;
}

impl Clone for Box<dyn Machine> {
    fn clone(&self) -> Self {
        self.copy()
    }
}

/// The pseudo-function for a client crash. No request is sent, and the worker continues as a new
/// client.
pub const CRASH: &str = "crash";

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
    pub fn without_fields(f: &'static str) -> Self {
        Self { f, value: "null".to_owned(), fields: String::new() }
    }

    /// Creates a request with the fields of `map`, which is also its value in the history.
    pub fn from_map(f: &'static str, map: &serde_json::Value) -> Self {
        let value = map.to_string();
        let fields = value[1..value.len() - 1].to_owned();
        Self { f, value, fields }
    }

    /// Returns the history value of a request made by [`from_map`](Self::from_map), extended with
    /// one field of its result.
    #[must_use]
    pub fn value_with(&self, key: &str, result: serde_json::Value) -> String {
        let mut value: serde_json::Value = serde_json::from_str(&self.value).unwrap_or_default();
        value[key] = result;
        value.to_string()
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

/// Returns the random number generator for a slot's operation type, key and value.
#[must_use]
pub fn slot_random(seed: u64, slot: u64) -> Random {
    Random::new(draw_key(seed, DOMAIN_SLOT, slot, PURPOSE_KIND))
}
