//! The client operations of each system, for interactive requests and background load.

use std::sync::{Arc, Mutex};

use super::ask::Request;
use super::cluster::Cluster;
use super::jobs;
use super::keys::{SingleReplicaRequest, KeyRequest};
use super::load::{Begin, registers, rooms, tasks};
use super::rooms::RoomRequest;
use super::tasks::TaskRequest;
use crate::page::words::Function;

/// Describes a system's clients to the page and the terminal.
#[derive(Debug)]
pub(crate) struct ClientProfile {
    /// The operations that users can request.
    pub(super) functions: &'static [Function],
    /// Parses a request from an operation name and its arguments.
    pub(super) parse: Parse,
    /// Starts the load generator, or is `None` if the system has none.
    pub(super) load: Option<Begin>,
    /// Default requests per second while a page is open, or 0 for no load.
    pub(super) page_rate: u64,
    /// Starts collecting system-specific state for pages, beyond the members' status.
    pub(super) follow: Option<fn(Arc<Mutex<Cluster>>)>,
    /// The plural noun for the acknowledged operations, such as "writes".
    pub(super) things: &'static str,
    /// Example commands.
    pub(crate) example: &'static str,
}

/// Parses a request, or returns a usage hint.
type Parse = fn(&str, &[String]) -> Result<Box<dyn Request>, String>;

/// Clients of a key-value store.
pub(crate) const KEYS: ClientProfile = ClientProfile {
    functions: &[("set", &["key", "value"]), ("get", &["key"]), ("peek", &["key"])],
    parse: KeyRequest::parse,
    load: Some(registers),
    page_rate: 12,
    follow: None,
    things: "writes",
    example: "set x 7 at n3, load 12",
};

/// Clients of a key-value store in which writes can also succeed without a majority.
pub(crate) const LEVELS: ClientProfile = ClientProfile {
    functions: &[
        ("set", &["key", "value"]),
        ("get", &["key"]),
        ("poke", &["key", "value"]),
        ("peek", &["key"]),
    ],
    parse: SingleReplicaRequest::parse,
    ..KEYS
};

/// Clients of any system with HTTP routes. Requests are sent with `curl`, not from the page.
pub(crate) const HTTP: ClientProfile = ClientProfile {
    functions: &[],
    parse: |_, _| Err("send requests to this system over HTTP".to_owned()),
    load: None,
    page_rate: 0,
    follow: None,
    things: "requests",
    example: "isolate n3",
};

/// Clients of a chat server.
pub(crate) const ROOMS: ClientProfile = ClientProfile {
    functions: &[("say", &["room", "text"]), ("history", &["room"])],
    parse: RoomRequest::parse,
    load: Some(rooms),
    // No default load, since its room would be visible to users.
    page_rate: 0,
    follow: None,
    things: "messages",
    example: "say lobby hello at n1, load 12",
};

/// Clients of a queue.
pub(crate) const TASKS: ClientProfile = ClientProfile {
    functions: &[("enqueue", &["type", "payload"]), ("look", &["task"])],
    parse: TaskRequest::parse,
    load: Some(tasks),
    // No default load, since it would distort the user's task counts.
    page_rate: 0,
    follow: Some(jobs::follow),
    things: "tasks",
    example: "put 100, kill worker-2, load 12",
};
