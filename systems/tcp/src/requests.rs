//! Typed requests from other threads, such as a web server in the member's process.
//!
//! Requests are encoded and responses decoded on the calling thread. The member takes all queued
//! requests at once, so they share a sync just like requests from sockets.

use std::fmt;
use std::marker::PhantomData;
use std::mem;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_channel::oneshot;
use mio::Waker;
use squall_node::{Form, Outgoing, Refusal, Wire, code, scan_error};

use crate::handle::Status;

/// Maximum number of outstanding requests; further ones are rejected.
const OUTSTANDING_MAX: usize = 10_000;
/// Maximum total size of outstanding requests; further ones are rejected.
const OPEN_BYTES_MAX: usize = 32 << 20;

/// Sends requests to the node of a running member. `M` is the type of requests and responses.
///
/// Each outstanding request counts as a separate client.
pub struct MemberHandle<M> {
    mailbox: Arc<Mailbox>,
    messages: PhantomData<fn(M) -> M>,
}

impl<M: Wire> MemberHandle<M> {
    pub(crate) const fn new(mailbox: Arc<Mailbox>) -> Self {
        Self { mailbox, messages: PhantomData }
    }

    /// Sends a request and waits for the response. Dropping the future is like disconnecting:
    /// effects so far remain, and a blocking request is canceled.
    ///
    /// # Errors
    /// Returns the node's error, a definite error if too many requests are outstanding, or an
    /// indefinite error if the member stops before it responds.
    pub async fn request(&self, request: M) -> Result<M, Refusal> {
        let mut body = Vec::new();
        request.encode(&mut body);
        let (response_tx, answered) = oneshot::channel();
        let (name, form) = (request.name().into_owned(), request.form());
        drop(request);
        self.mailbox.enqueue_call(Call { name, form, body, response_tx })?;
        let visit = CancelGuard(&self.mailbox);
        let response_tx = answered.await;
        mem::forget(visit);
        let response_tx =
            response_tx.map_err(|_| indefinite_error("the member has stopped".to_owned()))?;
        decode_response(&response_tx)
    }

    /// Returns the member's status, or `None` if it has stopped or too many calls are pending.
    pub async fn status(&self) -> Option<Status> {
        let (answer, status) = oneshot::channel();
        self.mailbox.enqueue_status_query(answer)?;
        status.await.ok()
    }
}

/// Decodes a response from the node.
pub(crate) fn decode_response<M: Wire>(answer: &Outgoing) -> Result<M, Refusal> {
    if answer.form == Form::Json && answer.name == "error" {
        return Err(scan_error(&answer.body));
    }
    M::decode(&answer.name, answer.form, &answer.body)
        .map_err(|error| indefinite_error(format!("cannot decode the response: {error}")))
}

/// Returns an indefinite error: the request may or may not have taken effect.
fn indefinite_error(text: String) -> Refusal {
    Refusal { code: code::CRASH, text }
}

impl<M> Clone for MemberHandle<M> {
    fn clone(&self) -> Self {
        Self { mailbox: Arc::clone(&self.mailbox), messages: PhantomData }
    }
}

impl<M> fmt::Debug for MemberHandle<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemberHandle").field("desk", &self.mailbox).finish()
    }
}

/// A guard that notifies the member if a request's future is dropped before it completes.
struct CancelGuard<'d>(&'d Mailbox);

impl Drop for CancelGuard<'_> {
    fn drop(&mut self) {
        self.0.has_cancellations.store(true, Ordering::Release);
        // A stopped member does not need to be woken.
        self.0.waker.wake().ok();
    }
}

/// A request and the channel for its response.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) name: String,
    pub(crate) form: Form,
    pub(crate) body: Vec<u8>,
    pub(crate) response_tx: oneshot::Sender<Outgoing>,
}

/// The mailbox through which other threads reach the member.
#[derive(Debug)]
pub(crate) struct Mailbox {
    waker: Arc<Waker>,
    inbox: Mutex<Inbox>,
    /// Whether a caller has dropped its request before the response.
    has_cancellations: AtomicBool,
}

/// - `outstanding` and `bytes` count all unanswered requests, including those the member has
///   already taken.
/// - While the inbox is not empty, the member is awake or about to be woken.
#[derive(Debug, Default)]
struct Inbox {
    calls: Vec<Call>,
    status_queries: Vec<oneshot::Sender<Status>>,
    outstanding: usize,
    bytes: usize,
    is_closed: bool,
}

impl Mailbox {
    pub(crate) fn new(waker: Arc<Waker>) -> Self {
        Self { waker, inbox: Mutex::default(), has_cancellations: AtomicBool::new(false) }
    }

    fn lock_inbox(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn enqueue_call(&self, call: Call) -> Result<(), Refusal> {
        let busy = |text: &str| {
            Err(Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: text.to_owned() })
        };
        let mut inbox = self.lock_inbox();
        if inbox.is_closed {
            return busy("the member has stopped");
        }
        let bytes = inbox.bytes + call.body.len();
        if inbox.outstanding == OUTSTANDING_MAX || bytes > OPEN_BYTES_MAX {
            return busy("too many requests are outstanding");
        }
        (inbox.outstanding, inbox.bytes) = (inbox.outstanding + 1, bytes);
        inbox.calls.push(call);
        self.wake_member(&inbox);
        Ok(())
    }

    fn enqueue_status_query(&self, answer: oneshot::Sender<Status>) -> Option<()> {
        let mut inbox = self.lock_inbox();
        if inbox.is_closed || inbox.status_queries.len() == OUTSTANDING_MAX {
            return None;
        }
        inbox.status_queries.push(answer);
        self.wake_member(&inbox);
        Some(())
    }

    /// Wakes the member when the inbox becomes non-empty; later items are taken in the same batch.
    fn wake_member(&self, inbox: &Inbox) {
        if inbox.calls.len() + inbox.status_queries.len() == 1 {
            // This fails only if the member has stopped, in which case the requests fail too.
            self.waker.wake().ok();
        }
    }

    /// Takes all queued requests and status queries.
    pub(crate) fn drain(&self) -> (Vec<Call>, Vec<oneshot::Sender<Status>>) {
        let mut inbox = self.lock_inbox();
        (mem::take(&mut inbox.calls), mem::take(&mut inbox.status_queries))
    }

    /// Returns whether a request has been dropped since the last call.
    pub(crate) fn take_cancellation_flag(&self) -> bool {
        self.has_cancellations.load(Ordering::Acquire)
            && self.has_cancellations.swap(false, Ordering::AcqRel)
    }

    /// Releases the capacity held by a finished request of `size` bytes.
    pub(crate) fn release_capacity(&self, size: usize) {
        let mut inbox = self.lock_inbox();
        (inbox.outstanding, inbox.bytes) = (inbox.outstanding - 1, inbox.bytes - size);
    }

    /// Closes the mailbox, which fails all queued and future requests.
    pub(crate) fn shut_down(&self) {
        let mut inbox = self.lock_inbox();
        inbox.is_closed = true;
        (inbox.calls, inbox.status_queries) = (Vec::new(), Vec::new());
    }
}
