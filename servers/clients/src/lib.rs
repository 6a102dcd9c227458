//! Clients that translate the requests of workloads for real servers.
//!
//! **Internal to squall.** `squall-servers` uses it for `--cluster`. `http/` is the HTTP mapping,
//! and `adapter/` runs adapters and holds their templates.
//!
//! Each client is a directory and an entry in [`CLIENTS`]. A wrong client causes wrong verdicts, so
//! all of them follow two rules:
//!
//! - Never repeat a request that may have taken effect.
//! - Return a definite error only if the request certainly had no effect.
//!
//! Built-in clients connect only through `squall-machines`, and refuse a redirect to anything but a
//! node. A client declares the request types and optional fields that it passes on, and only those
//! are tested.

pub mod adapter;
mod beanstalkd;
mod chat_websocket;
mod etcd;
mod http;
mod limits;
mod long_integers;
mod nats;
mod postgres;
mod redis;
mod systems;

use std::cell::Cell;
use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::pin::Pin;
use std::rc::Rc;

use serde_json::Value;
use squall_config::{Entry, Error};
use squall_machines::{Machines, Stream};
use squall_node::{Refusal, code};

pub use self::http::escape::escape_for_url;
pub use self::http::get as http_get;
pub use self::http::html::{Field, Page};
pub use self::http::mapping::configure as configure_mapping;
pub use self::http::tally::ResultTally;

/// The name of the field and of the placeholder that stay the same when a request is retried.
pub const REQUEST_ID: &str = "request_id";

/// The name of the client whose requests are not part of the history.
pub const PROBE_CLIENT: &str = "c0";

/// The error code for a reply that the server's protocol does not allow. Its outcome is unknown.
pub const MALFORMED_REPLY_CODE: u64 = 1_400;
/// The error code for a response that the mapping calls a bug. Its outcome is unknown.
pub const BUG_CODE: u64 = 1_500;

/// All built-in clients.
pub static CLIENTS: &[&Client] = &[
    &beanstalkd::BEANSTALKD,
    &chat_websocket::CHAT_WEBSOCKET,
    &redis::DATABASE,
    &etcd::ETCD,
    &nats::NATS,
    &postgres::POSTGRES,
    &redis::SINGLE,
    &redis::CLUSTER,
    &redis::SENTINEL,
    &systems::CHAT,
    &systems::node::NODE,
    &systems::QUEUE,
    &systems::RAFT_KV,
    &systems::STORE,
];

/// The description of a built-in client.
#[derive(Debug)]
pub struct Client {
    /// Its name in cluster files.
    pub name: &'static str,
    /// The server's default port.
    pub port: u16,
    /// The workloads that it supports. The first is the default. Empty if it supports all.
    pub workloads: &'static [&'static str],
    /// The names of its options.
    pub options: &'static [&'static str],
    /// Reads the table of options.
    pub configure: fn(&Entry) -> Result<Box<dyn Protocol>, Error>,
}

/// A configured client.
pub trait Protocol: Send + Sync {
    /// Returns the parts of the workload that the client passes on.
    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// Returns whether its sessions implement [`Session::is_leader`].
    fn can_find_leader(&self) -> bool {
        false
    }

    /// Returns whether each shard has a leader, and faults are to be spread over them.
    fn has_leader_per_shard(&self) -> bool {
        false
    }

    /// Returns whether the server can recognize a retry of any request of this workload.
    fn supports_retries(&self, _workload: &str) -> bool {
        false
    }

    /// Returns whether its sessions implement [`Session::send_admin_command`].
    fn can_send_commands(&self) -> bool {
        false
    }

    /// Returns whether its sessions use [`MALFORMED_REPLY_CODE`].
    fn reports_malformed_replies(&self) -> bool {
        false
    }

    /// Returns whether its clients must [log in](Protocol::log_in).
    fn has_login(&self) -> bool {
        false
    }

    /// Logs in on behalf of a future client. `index` counts up from 0. The error has the code
    /// [`code::PRECONDITION_FAILED`] if another attempt would not help.
    fn log_in(&self, _target: Target, _index: usize) -> Pending<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Lets another client take over the login of one that sends no more requests.
    fn release_client(&self, _client: &str) {}

    /// Creates a session, which connects when it needs to.
    fn new_session(&self, target: Target) -> Box<dyn Session>;
}

/// The parts of a workload that a client passes on to the server. Only those are checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capabilities {
    /// The request types, or `None` for all.
    pub functions: Option<Vec<String>>,
    /// The optional request fields, or `None` for all.
    pub fields: Option<Vec<String>>,
}

/// The connection of one of the workload's clients. It is dropped after a timeout.
pub trait Session {
    /// Sends a request. The next one is sent only after this future has completed.
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome>;

    /// Checks that the cluster is ready for the load, and prepares it if necessary.
    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Returns whether the session's node considers itself a leader or primary.
    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async { Ok(false) })
    }

    /// Sends an administrative command once. [`MALFORMED_REPLY_CODE`] means that it was rejected.
    fn send_admin_command<'s>(&'s mut self, _words: &'s [&'s str]) -> Pending<'s, ()> {
        Box::pin(async { Err(refusal(MALFORMED_REPLY_CODE, "the client cannot send commands")) })
    }

    /// Returns the HTTP status with which the latest request ended, once.
    fn take_status(&mut self) -> Option<HttpStatus> {
        None
    }
}

/// The status of a response to an HTTP mapping.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct HttpStatus {
    /// The status code.
    pub code: u16,
    /// The path of the request, without its query.
    pub path: String,
    /// Whether the mapping gives this response a meaning.
    pub is_mapped: bool,
    /// Whether the client has followed a redirect to this response.
    pub follows_redirect: bool,
}

/// A result that is yet to come.
pub type Pending<'s, T> = Pin<Box<dyn Future<Output = Result<T, Refusal>> + 's>>;

/// The state of a request that has been sent.
#[expect(missing_debug_implementations, reason = "a future has no description")]
pub enum SendOutcome {
    /// It succeeded. Holds the fields of the response, or null if there are none.
    Done(Value),
    /// It is in a pipeline, and further requests may follow before its response.
    Pipelined(Pending<'static, Value>),
}

/// The server that a session talks to.
#[derive(Clone, Debug)]
pub struct Target {
    /// All machines.
    pub machines: Rc<Machines>,
    /// The index of the session's node.
    pub node: usize,
    /// The workload's name.
    pub workload: &'static str,
    /// The name of the workload's client, such as `c4`.
    pub client: String,
    /// Whether the client sends requests without waiting for responses.
    pub pipelines: bool,
    /// Whether the session is for the final requests.
    pub is_final: bool,
    /// The last fencing token issued on behalf of a server that has none.
    pub tokens: Rc<Cell<u64>>,
    /// The tally for the results of an HTTP mapping, if the mapping itself is to be checked.
    pub results: Option<ResultTally>,
}

impl Target {
    /// Returns the index and client port of the session's node.
    fn node_address(&self) -> (usize, u16) {
        (self.node, self.machines.nodes()[self.node].machine.port.unwrap_or(0))
    }

    async fn connect(&self, (node, port): (usize, u16)) -> Result<Stream, Refusal> {
        // Reports already name the session's own node.
        let name = &self.machines.nodes()[node].machine.name;
        let suffix = if node == self.node { String::new() } else { format!(" to {name}") };
        if let Some(simulation) = self.machines.simulation() {
            simulation.name_next_client(&self.client);
        }
        let stream = self.machines.connect(node, port).await;
        stream.map_err(|error| unavailable_error(format!("cannot connect{suffix}: {error}")))
    }

    /// Resolves an address that a server has advertised. Anything but a node is refused, so that no
    /// request leaves the machine.
    fn resolve_address(&self, host: &str, port: &str) -> Result<(usize, u16), Refusal> {
        let found = port.parse().ok().and_then(|port| self.machines.resolve_address(host, port));
        found
            .ok_or_else(|| unavailable_error(format!("{host}:{port} is not a node of the cluster")))
    }

    fn next_token(&self) -> u64 {
        self.tokens.update(|token| token + 1);
        self.tokens.get()
    }
}

/// The code for an unknown outcome that is not a timeout. All custom codes are indefinite.
const UNKNOWN_OUTCOME_CODE: u64 = 1_000;
/// Maximum number of characters kept from a server's error message.
const ERROR_CHARS_MAX: usize = 200;

/// Returns an error with this code.
pub fn refusal(code: u64, text: impl Display) -> Refusal {
    Refusal { code, text: text.to_string().trim().chars().take(ERROR_CHARS_MAX).collect() }
}

/// Returns the error for a request that certainly had no effect.
fn unavailable_error(text: impl Display) -> Refusal {
    refusal(code::TEMPORARILY_UNAVAILABLE, text)
}

/// Returns the error for a request that may have taken effect.
fn indeterminate_error(text: impl Display) -> Refusal {
    refusal(UNKNOWN_OUTCOME_CODE, text)
}

fn unsupported_error(request: &Value) -> Refusal {
    refusal(code::NOT_SUPPORTED, format!("the client does not support {}", request_type(request)))
}

fn cas_mismatch_error() -> Refusal {
    refusal(code::PRECONDITION_FAILED, "the key does not have the expected value")
}

/// Returns a prefix for the keys of one run, so that it never sees the data of another.
fn run_key_prefix() -> String {
    let random = || RandomState::new().hash_one(std::process::id()) >> 32;
    format!("squall-{:08x}", if HAS_FIXED_KEYS.get() { 0 } else { random() })
}

thread_local! {
    static HAS_FIXED_KEYS: Cell<bool> = const { Cell::new(false) };
}

/// Makes the clients that `create` configures use the same keys in every run, as a replay needs.
pub fn with_fixed_keys<T>(create: impl FnOnce() -> T) -> T {
    let before = HAS_FIXED_KEYS.replace(true);
    let created = create();
    HAS_FIXED_KEYS.set(before);
    created
}

/// Returns the value of [`REQUEST_ID`] for a request of the client with this name.
#[must_use]
pub fn request_id(client: &str, request: &Value) -> Value {
    format!("{client}-{}", request["msg_id"]).into()
}

/// Returns the type of a request.
fn request_type(request: &Value) -> &str {
    request["type"].as_str().unwrap_or_default()
}

/// Formats a value as text: a string without quotes, and anything else as JSON.
#[must_use]
pub fn to_plain_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Parses a stored value as JSON, or else as a string.
fn parse_stored_value(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into())
}

fn to_owned_names(names: &[&str]) -> Option<Vec<String>> {
    Some(names.iter().map(|name| (*name).to_owned()).collect())
}
