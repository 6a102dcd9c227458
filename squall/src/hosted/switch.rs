//! Routes messages between programs, HTTP clients and other members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{self, SyncSender};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, print_stderr};

/// Maximum number of lines waiting for a program or a connection. Further ones are dropped, as on a
/// congested network.
pub(crate) const BACKLOG_MAX: usize = 10_000;
/// Maximum number of different warnings that are printed.
const WARNINGS_MAX: usize = 20;
/// Maximum number of characters shown from a line that cannot be routed.
const EXCERPT_CHARS_MAX: usize = 120;

/// The queue of lines for a program or a connection.
pub(crate) type Outbox = SyncSender<String>;

pub(crate) struct MessageRouter {
    /// The names of all members. Client `cN` belongs to the member at index N modulo their number.
    members: Vec<String>,
    state: Mutex<RouterState>,
}

#[derive(Default)]
struct RouterState {
    routes: BTreeMap<String, Outbox>,
    /// The id and the recipient of each local client's pending request.
    pending: BTreeMap<String, (u64, SyncSender<Value>)>,
    last_id: u64,
    warnings: BTreeSet<String>,
}

impl MessageRouter {
    pub(crate) fn new(members: Vec<String>) -> Self {
        // Nodes may deduplicate by client and id, so ids must keep growing across restarts.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let last_id = u64::try_from(now.as_micros()).unwrap_or(0);
        Self { members, state: Mutex::new(RouterState { last_id, ..RouterState::default() }) }
    }

    fn lock_state(&self) -> MutexGuard<'_, RouterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends all future messages for `name` to `outbox`.
    pub(crate) fn add_route(&self, name: &str, outbox: Outbox) {
        self.lock_state().routes.insert(name.to_owned(), outbox);
    }

    /// Forwards a message. If it came over a connection, `back` leads to its sender.
    pub(crate) fn route(&self, line: String, back: Option<&Outbox>) {
        let message: Value = serde_json::from_str(&line).unwrap_or_default();
        let mut state = self.lock_state();
        let (Some(src), Some(dest)) = (message["src"].as_str(), message["dest"].as_str()) else {
            let excerpt: String = line.chars().take(EXCERPT_CHARS_MAX).collect();
            return state.warn(format!("not a message: {excerpt}; print logs to standard error"));
        };
        // The services do not know the members' addresses, so they reply on the same connection.
        if let Some(back) = back.filter(|_| self.members.is_empty()) {
            state.routes.insert(src.to_owned(), back.clone());
        }
        let body = &message["body"];
        let number = dest.strip_prefix('c').and_then(|digits| digits.parse::<usize>().ok());
        let owner = number.and_then(|it| self.members.get(it.checked_rem(self.members.len())?));
        if let Some((id, client)) = state.pending.get(dest) {
            if body["in_reply_to"] == *id {
                client.try_send(body.clone()).ok();
            }
        } else if let Some(outbox) = state.routes.get(dest) {
            outbox.try_send(line).ok();
        } else if let Some(owner) = owner {
            // Another member's client gets the response. A late one for a local client is dropped.
            let outbox = state.routes.get(owner).filter(|_| back.is_none() && owner != src);
            outbox.map(|outbox| outbox.try_send(line));
        } else {
            state.warn(format!("{src} sent a message to {dest}, which does not exist"));
        }
    }

    /// Sends a request to the local program `node`, and waits for the body of its response. Each
    /// client has at most one request in flight, as in a test.
    pub(crate) fn call(&self, node: &str, mut body: Value, timeout: Duration) -> Option<Value> {
        let (sender, response) = mpsc::sync_channel(1);
        let mut state = self.lock_state();
        let first = self.members.iter().position(|name| name == node).unwrap_or(0);
        let mut clients = (first..).step_by(self.members.len().max(1)).map(|it| format!("c{it}"));
        let client = clients.find(|client| !state.pending.contains_key(client))?;
        state.last_id += 1;
        let id = state.last_id;
        state.pending.insert(client.clone(), (id, sender));
        drop(state);
        body["msg_id"] = id.into();
        self.route(json!({ "src": client, "dest": node, "body": body }).to_string(), None);
        let response = response.recv_timeout(timeout).ok();
        self.lock_state().pending.remove(&client);
        response
    }
}

impl RouterState {
    fn warn(&mut self, text: String) {
        if self.warnings.len() < WARNINGS_MAX && !self.warnings.contains(&text) {
            print_stderr(&format!("squall: {}", escape_for_display(&text)));
            self.warnings.insert(text);
        }
    }
}
