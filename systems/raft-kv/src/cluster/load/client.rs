//! A single client of the key-value load.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::client::Client;
use squall_collections::sort;
use squall_history::{Event, Kind, Process, Value};

use super::LoadState;
use super::checker::parse_value;
use super::schedule::{RequestPlan, plan_request};
use crate::cluster::requests::KeyRequest;
use squall_cluster::load::Slot;
use squall_cluster::load::{CLIENTS, TIMEOUT};
use squall_cluster::load::{KEPT_RATE_MAX, TOLD_RATE_MAX};
use squall_cluster::lock;
use squall_cluster::{Invocation, RequestOutcome};

/// How long all clients avoid an unresponsive member, if another is available.
const AVOID_DURATION: Duration = Duration::from_secs(2);

/// A client that sends one request at a time.
pub(super) struct LoadClient {
    shared: Arc<LoadState>,
    process: u64,
    connections: Vec<Option<Client>>,
}

/// Returns the name of key number `key`.
pub(super) fn key_name(prefix: &str, key: u64) -> String {
    format!("{prefix}:{key}")
}

impl LoadClient {
    pub(super) fn new(shared: Arc<LoadState>, number: u64) -> Self {
        let connections = shared.members.iter().map(|_| None).collect();
        Self { shared, process: number, connections }
    }

    pub(super) fn run(mut self) {
        loop {
            let Slot { number, rate } = self.shared.pacer.next_slot();
            let is_logged = rate <= KEPT_RATE_MAX
                || rate <= TOLD_RATE_MAX && lock(&self.shared.cluster).is_watched();
            let plan = plan_request(number, self.connections.len());
            self.send_request(plan, is_logged);
        }
    }

    /// Reads a key from a member. Returns whether that member responded.
    pub(super) fn can_read_from(&mut self, key: u64, member: usize) -> bool {
        let answered = self.send_request(RequestPlan { key, value: None, member }, false);
        answered == Some(member)
    }

    /// Sends a request to the first reachable member. Returns that member's index if the request
    /// succeeded.
    fn send_request(&mut self, plan: RequestPlan, is_logged: bool) -> Option<usize> {
        let shared = Arc::clone(&self.shared);
        let key = key_name(shared.prefix.get()?, plan.key);
        let request = match plan.value {
            Some(value) => KeyRequest::Set { key: key.clone(), value: value.to_string() },
            None => KeyRequest::Get { key: key.clone() },
        };
        let argument = plan.value.map_or(Value::Nil, Value::uint);
        let f = if plan.value.is_some() { "write" } else { "read" };
        let process = self.process.cast_signed();
        let note = |kind: Kind, value: Value| {
            let value = Value::list([Value::str(&*key), value]);
            shared.record_event(Event::new(kind, Process::Client(process), f, value))
        };
        let Some((at, client)) = self.connect(plan.member) else {
            // No member is reachable and nothing was sent, so record a definite failure.
            note(Kind::Invoke, argument.clone());
            note(Kind::Fail, argument);
            return None;
        };
        let asking = Invocation { process, at, request: &request };
        let index = note(Kind::Invoke, argument.clone());
        if is_logged {
            lock(&shared.cluster).record_invocation(asking, index);
        }
        let mut connection = Some(client);
        let known = request.send_to(shared.members[at], &mut connection, TIMEOUT);
        let index = match &known {
            RequestOutcome::Done(found) if plan.value.is_none() => {
                note(Kind::Ok, found.as_deref().map_or(Value::Nil, parse_value))
            }
            RequestOutcome::Done(_) => note(Kind::Ok, argument),
            RequestOutcome::Refused(_) => note(Kind::Fail, argument),
            RequestOutcome::Unknown(_) => note(Kind::Info, argument),
        };
        if is_logged {
            lock(&shared.cluster).record_completion(asking, &known, index);
        }
        if connection.is_none() {
            self.avoid_member(at);
        }
        self.connections[at] = connection;
        if matches!(known, RequestOutcome::Unknown(_)) {
            self.renew_client_id();
        }
        matches!(known, RequestOutcome::Done(_)).then_some(at)
    }

    /// Switches to a new, unique client id. An id cannot be reused after an operation with an
    /// unknown outcome.
    const fn renew_client_id(&mut self) {
        self.process += CLIENTS + 1;
    }

    /// Connects to member `first`, or else to the next reachable one. Recently unresponsive members
    /// are tried last.
    fn connect(&mut self, first: usize) -> Option<(usize, Client)> {
        let count = self.connections.len();
        let now = Instant::now();
        let is_avoided: Vec<_> = lock(&self.shared.avoided_until)
            .iter()
            .map(|until| until.is_some_and(|it| it > now))
            .collect();
        let mut order: Vec<_> = (first..first + count).map(|at| at % count).collect();
        sort::by_key(&mut order, |at| is_avoided[*at]);
        order.into_iter().find_map(|at| {
            let open = self.connections[at].take().filter(Client::is_open);
            let open = open.or_else(|| Client::connect(self.shared.members[at], TIMEOUT).ok());
            if open.is_none() {
                self.avoid_member(at);
            }
            Some((at, open?))
        })
    }

    fn avoid_member(&self, at: usize) {
        lock(&self.shared.avoided_until)[at] = Some(Instant::now() + AVOID_DURATION);
    }
}
