//! The way to a member for other threads of its process.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};

use mio::Waker;
use squall_node::{ActorId, View, Wire};

use crate::MemberHandle;
use crate::requests::Desk;
use crate::secure::Security;

/// Maximum requests that wait for a member; beyond it, whoever asks waits.
const REQUESTS_MAX: usize = 64;

/// Reaches a member while it runs. Whatever is asked is done at the beginning of its next turn.
#[derive(Clone, Debug)]
pub struct Handle {
    requests: SyncSender<Request>,
    waker: Arc<Waker>,
    desk: Arc<Desk>,
}

/// What a member shows of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The named values of its node.
    pub node: View,
    /// How many messages it has sent to each member in this life, in the order of the members.
    pub sent: Vec<u64>,
}

#[derive(Debug)]
pub(crate) enum Request {
    Status(Sender<Status>),
    Follow,
    Deafen(Vec<String>),
    Secure(Security),
    LimitMemory(usize),
}

/// The member's end of its handles.
#[derive(Debug)]
pub(crate) struct Handles {
    pub(crate) first: Handle,
    pub(crate) requests: Receiver<Request>,
    pub(crate) is_followed: bool,
    /// How many messages were sent to each member in this life.
    pub(crate) sent: Vec<u64>,
    /// Members whose messages are lost; see [`Handle::deafen`].
    pub(crate) silenced: BTreeSet<ActorId>,
    /// See [`Handle::secure`].
    pub(crate) security: Option<Security>,
}

impl Handles {
    pub(crate) fn new(waker: Arc<Waker>, desk: Arc<Desk>, members_count: usize) -> Self {
        let (requests, inbox) = mpsc::sync_channel(REQUESTS_MAX);
        let first = Handle { requests, waker, desk };
        let (sent, silenced) = (vec![0; members_count], BTreeSet::new());
        Self { first, requests: inbox, is_followed: false, sent, silenced, security: None }
    }
}

impl Handle {
    /// The way to its node. `M` is the node's message, or those words of clients in it that are
    /// encoded in the same way.
    #[must_use]
    pub fn requests<M: Wire>(&self) -> MemberHandle<M> {
        MemberHandle::new(Arc::clone(&self.desk))
    }

    /// How the member is. `None`: it has ended.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        let (answer, status) = mpsc::channel();
        self.ask(Request::Status(answer))?;
        status.recv().ok()
    }

    /// Somebody looks at the status again and again. So there are no remarks about what it shows:
    /// who leads, and which members are reached.
    pub fn follow(&self) {
        // A member that has ended makes no remarks.
        self.ask(Request::Follow);
    }

    /// From now on, messages of the members with these names are lost, and only those: their
    /// connections stay, and they still hear this member. So a network loses messages in one
    /// direction.
    pub fn deafen(&self, to: Vec<String>) {
        // A member that has ended hears nobody.
        self.ask(Request::Deafen(to));
    }

    /// Members speak by TLS, each with a certificate. All must do the same, and before they run: it
    /// counts for connections that begin later.
    pub fn secure(&self, security: Security) {
        // A member that has ended connects to nobody.
        self.ask(Request::Secure(security));
    }

    /// Makes the node refuse writes once its data takes this many bytes.
    pub fn limit_memory(&self, bytes: usize) {
        // A member that has ended takes no writes.
        self.ask(Request::LimitMemory(bytes));
    }

    fn ask(&self, request: Request) -> Option<()> {
        self.requests.send(request).ok()?;
        self.waker.wake().ok()
    }
}
