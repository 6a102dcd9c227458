//! What clients do with a system, by hand and as steady load.

use std::sync::{Arc, Mutex};

use super::ask::Request;
use super::cluster::Cluster;
use super::jobs;
use super::keys::{Anyway, KeyRequest};
use super::load::{Begin, registers, rooms, tasks};
use super::rooms::RoomRequest;
use super::tasks::TaskRequest;
use crate::page::words::Function;

/// What the page and the terminal must know of the clients of a system.
#[derive(Debug)]
pub(crate) struct Talk {
    /// What can be asked by hand.
    pub(super) functions: &'static [Function],
    /// Reads a request: the name of a function, and its arguments.
    pub(super) parse: Parse,
    /// Sets clients to work. `None`: nobody knows here what they should ask for.
    pub(super) load: Option<Begin>,
    /// Requests a second while a page is open, unless somebody chooses a load; 0: none.
    pub(super) page_rate: u64,
    /// Tells pages more than members say of themselves.
    pub(super) follow: Option<fn(Arc<Mutex<Cluster>>)>,
    /// What is acknowledged to them.
    pub(super) things: &'static str,
    /// What people can type.
    pub(crate) example: &'static str,
}

/// Says what is wrong if it is no request.
type Parse = fn(&str, &[String]) -> Result<Box<dyn Request>, String>;

/// Clients of a store: keys and values.
pub(crate) const KEYS: Talk = Talk {
    functions: &[("set", &["key", "value"]), ("get", &["key"]), ("peek", &["key"])],
    parse: KeyRequest::parse,
    load: Some(registers),
    page_rate: 12,
    follow: None,
    things: "writes",
    example: "set x 7 at n3, load 12",
};

/// The same where a write, too, can do without a majority.
pub(crate) const LEVELS: Talk = Talk {
    functions: &[
        ("set", &["key", "value"]),
        ("get", &["key"]),
        ("poke", &["key", "value"]),
        ("peek", &["key"]),
    ],
    parse: Anyway::parse,
    ..KEYS
};

/// Clients of any system with HTTP routes: `curl`, not this page.
pub(crate) const HTTP: Talk = Talk {
    functions: &[],
    parse: |_, _| Err("ask it over HTTP".to_owned()),
    load: None,
    page_rate: 0,
    follow: None,
    things: "requests",
    example: "isolate n3",
};

/// Clients of a chat.
pub(crate) const ROOMS: Talk = Talk {
    functions: &[("say", &["room", "text"]), ("history", &["room"])],
    parse: RoomRequest::parse,
    load: Some(rooms),
    // People see all rooms.
    page_rate: 0,
    follow: None,
    things: "messages",
    example: "say lobby hello at n1, load 12",
};

/// Clients of a queue.
pub(crate) const TASKS: Talk = Talk {
    functions: &[("enqueue", &["type", "payload"]), ("look", &["task"])],
    parse: TaskRequest::parse,
    load: Some(tasks),
    // People count their own tasks.
    page_rate: 0,
    follow: Some(jobs::follow),
    things: "tasks",
    example: "put 100, kill worker-2, load 12",
};
