//! Runs servers and clients inside a [`Node`](squall_node::Node), and so in the simulator.
//!
//! An [`Endpoint`] does no I/O. Its node passes it the messages that arrive, and calls
//! [`Endpoint::advance`] after every input. That returns the messages to send and the time at which
//! to call it again. `workloads/pn-counter/rpc_counter.rs` is a complete example.

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{self, Poll, Waker};

use serde_json::Value;
use squall_node::{ActorId, Random};

use crate::{BoxFuture, Duration, Instant, Server, Transport, TransportError, lock};

/// One node's server, clients and tasks, for one incarnation.
pub struct Endpoint {
    server: Option<Server>,
    shared: Arc<Mutex<SharedState>>,
    tasks: Vec<BoxFuture<'static, ()>>,
}

struct SharedState {
    now: Instant,
    random: Random,
    outbox: Vec<(ActorId, Value)>,
    /// The pending requests by their id on the wire, each with its response once that has arrived.
    responses: BTreeMap<u64, Option<Value>>,
    /// The earliest time for which a task waits.
    wake_at: Option<Instant>,
}

/// The work that an endpoint leaves to its node.
#[derive(Debug)]
#[non_exhaustive]
pub struct Output {
    /// JSON-RPC messages, each with its recipient.
    pub messages: Vec<(ActorId, Value)>,
    /// The time at which [`Endpoint::advance`] must be called, even if no message arrives.
    pub wake_at: Option<Instant>,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("tasks", &self.tasks.len()).finish_non_exhaustive()
    }
}

impl Endpoint {
    /// Creates an endpoint. `seed` must differ between incarnations.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let (outbox, responses) = Default::default();
        let shared = SharedState {
            now: Instant(0),
            random: Random::new(seed),
            outbox,
            responses,
            wake_at: None,
        };
        Self { server: None, shared: Arc::new(Mutex::new(shared)), tasks: Vec::new() }
    }

    /// Makes `server` handle the requests that arrive. Without one, they are dropped.
    pub fn serve(&mut self, server: Server) {
        self.server = Some(server);
    }

    /// Returns a transport to the server on the node `to`.
    #[must_use]
    pub fn transport(&self, to: ActorId) -> impl Transport + use<> {
        Link { to, shared: Arc::clone(&self.shared) }
    }

    /// Adds a task. It may wait only for calls through this endpoint's transports.
    pub fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.push(Box::pin(task));
    }

    /// Accepts a JSON-RPC message from another node.
    pub fn receive(&mut self, from: ActorId, message: Value, now: Instant) {
        if message.get("result").or(message.get("error")).is_some() {
            let mut shared = lock(&self.shared);
            if let Some(slot) = message["id"].as_u64().and_then(|id| shared.responses.get_mut(&id))
            {
                slot.get_or_insert(message);
            }
        } else if let Some(server) = self.server.clone() {
            let shared = Arc::clone(&self.shared);
            self.spawn(async move {
                let response = server.handle(message, now).await;
                lock(&shared).outbox.extend(response.map(|response| (from, response)));
            });
        }
    }

    /// Runs every task as far as it can go at the time `now`, oldest first.
    pub fn advance(&mut self, now: Instant) -> Output {
        lock(&self.shared).now = now;
        let mut context = task::Context::from_waker(Waker::noop());
        self.tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
        let mut shared = lock(&self.shared);
        Output { messages: std::mem::take(&mut shared.outbox), wake_at: shared.wake_at.take() }
    }
}

struct Link {
    to: ActorId,
    shared: Arc<Mutex<SharedState>>,
}

/// Forgets a request even if its future is dropped.
struct PendingCallGuard<'a>(&'a Mutex<SharedState>, u64);

impl Drop for PendingCallGuard<'_> {
    fn drop(&mut self) {
        lock(self.0).responses.remove(&self.1);
    }
}

impl Link {
    /// Waits until `until`, or until the request `id` has a response.
    async fn wait(&self, until: Instant, id: Option<u64>) {
        let is_ready = |shared: &SharedState| {
            shared.now >= until
                || id.is_some_and(|id| matches!(shared.responses.get(&id), Some(Some(_))))
        };
        poll_fn(|_| {
            let mut shared = lock(&self.shared);
            if is_ready(&shared) {
                return Poll::Ready(());
            }
            shared.wake_at = Some(shared.wake_at.map_or(until, |at| at.min(until)));
            Poll::Pending
        })
        .await;
    }
}

impl Transport for Link {
    fn exchange(
        &self,
        mut request: Value,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Value, TransportError>> {
        Box::pin(async move {
            let (id, own) = {
                let mut shared = lock(&self.shared);
                // A late response to an earlier incarnation must not match a new request.
                let id = shared.random.next_u64() >> 11;
                let own = std::mem::replace(&mut request["id"], id.into());
                shared.responses.insert(id, None);
                shared.outbox.push((self.to, request));
                (id, own)
            };
            let _registration = PendingCallGuard(&self.shared, id);
            self.wait(self.now() + timeout, Some(id)).await;
            let response = lock(&self.shared).responses.remove(&id).flatten();
            let mut response = response.ok_or_else(|| {
                TransportError::NoResponse("The server did not respond in time".to_owned())
            })?;
            response["id"] = own;
            Ok(response)
        })
    }

    fn now(&self) -> Instant {
        lock(&self.shared).now
    }

    fn sleep_up_to(&self, limit: Duration) -> BoxFuture<'_, ()> {
        let pause = Duration(lock(&self.shared).random.below(limit.0.max(1)));
        Box::pin(self.wait(self.now() + pause, None))
    }

    fn sleep(&self, time: Duration) -> Option<BoxFuture<'_, ()>> {
        Some(Box::pin(self.wait(self.now() + time, None)))
    }

    fn may_duplicate(&self) -> bool {
        true
    }
}
