//! A handle through which other threads in the process control a member.

use std::any::Any;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender, SyncSender};

use mio::Waker;
use squall_collections::SortedSet;
use squall_node::{ActorId, RequestStatistics, View, Wire};

use crate::MemberHandle;
use crate::channel::Channel;
use crate::health::ClusterHealth;
use crate::member_list::MemberList;
use crate::passwords::Passwords;
use crate::requests::Mailbox;
use crate::tls::TlsConfig;

/// Maximum number of queued control requests; at the limit, callers block.
const REQUESTS_MAX: usize = 64;

/// A handle to a running member. Requests are processed at the start of its next turn.
#[derive(Clone, Debug)]
pub struct Handle {
    requests: SyncSender<Request>,
    waker: Arc<Waker>,
    mailbox: Arc<Mailbox>,
}

/// A snapshot of a member's status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The named values of its node.
    pub node: View,
    /// Number of messages sent to each member in this incarnation, in member order.
    pub sent: Vec<u64>,
}

/// The requests that a member's node has answered.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct MemberStatistics {
    /// The requests from connections to the client port.
    pub connections: RequestStatistics,
    /// The requests from other threads, through [`Handle::requests`].
    pub calls: RequestStatistics,
}

/// A member's knowledge of the other members.
#[derive(Clone, Debug)]
pub struct ClusterOverview {
    /// The member list, with the addresses and directories that this member uses.
    pub list: MemberList,
    /// This member's position in the list.
    pub me: usize,
    /// Whether this member is connected to each of them, and has recently heard from it.
    pub is_connected: Vec<bool>,
    /// The [feature level](squall_node::FEATURE_LEVEL) of each.
    pub levels: Vec<u32>,
}

#[derive(Debug)]
pub(crate) enum Request {
    Status(Sender<Status>),
    SuppressStatusLogs,
    DropMessagesFrom(Vec<String>),
    EnableTls(TlsConfig),
    EnablePasswords(Passwords),
    Fence(String),
    LimitMemory(usize),
    RemoveBeforeGrowth(PathBuf),
    AcceptOperators(SyncSender<Channel>),
    Overview(Sender<ClusterOverview>),
    Health(Sender<ClusterHealth>),
    Publish(serde_json::Value),
    LimitBacklog(usize),
    DrainServers(fn() -> bool),
    Statistics(Sender<MemberStatistics>),
    AdoptMembers(MemberList, Sender<()>),
    Control(Box<dyn Any + Send>, Sender<Box<dyn Any + Send>>),
}

/// The receiving end of a member's handles.
#[derive(Debug)]
pub(crate) struct HandleReceiver {
    pub(crate) handle: Handle,
    pub(crate) requests: Receiver<Request>,
    pub(crate) is_status_polled: bool,
    /// Number of messages sent to each member in this incarnation.
    pub(crate) sent_counts: Vec<u64>,
    /// Members whose messages are dropped; see [`Handle::drop_messages_from`].
    pub(crate) blocked_peers: SortedSet<ActorId>,
    /// See [`Handle::enable_tls`].
    pub(crate) security: Option<TlsConfig>,
    /// See [`Handle::accept_operator_connections`].
    pub(crate) operators: Option<SyncSender<Channel>>,
    pub(crate) drain_servers: Option<fn() -> bool>,
    /// See [`Handle::remove_before_growth`].
    pub(crate) sole_member_marker: Option<PathBuf>,
    pub(crate) statistics: MemberStatistics,
}

impl HandleReceiver {
    pub(crate) fn new(waker: Arc<Waker>, mailbox: Arc<Mailbox>, members_count: usize) -> Self {
        let (requests, inbox) = mpsc::sync_channel(REQUESTS_MAX);
        let handle = Handle { requests, waker, mailbox };
        let (sent_counts, blocked_peers) = (vec![0; members_count], SortedSet::new());
        let (security, operators) = (None, None);
        Self {
            handle,
            requests: inbox,
            is_status_polled: false,
            sent_counts,
            blocked_peers,
            security,
            operators,
            drain_servers: None,
            sole_member_marker: None,
            statistics: MemberStatistics::default(),
        }
    }
}

impl Handle {
    /// Returns a handle for sending requests to the node. `M` is the node's message type, or a
    /// client-facing subset with the same encoding.
    #[must_use]
    pub fn requests<M: Wire>(&self) -> MemberHandle<M> {
        MemberHandle::new(Arc::clone(&self.mailbox))
    }

    /// Returns the member's status, or `None` if it has stopped.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        let (answer, status) = mpsc::channel();
        self.send_request(Request::Status(answer))?;
        status.recv().ok()
    }

    /// Declares that the caller polls the status, so the member stops logging changes of leadership
    /// and connectivity.
    pub fn suppress_status_logs(&self) {
        // Ignore failure: a stopped member logs nothing.
        self.send_request(Request::SuppressStatusLogs);
    }

    /// Drops all incoming messages from the named members, replacing any earlier list. Connections
    /// stay open and outgoing messages are unaffected, which simulates a one-way partition.
    pub fn drop_messages_from(&self, to: Vec<String>) {
        // Ignore failure: a stopped member receives nothing.
        self.send_request(Request::DropMessagesFrom(to));
    }

    /// Enables mutual TLS between members. It applies only to new connections, so every member must
    /// call this before it runs.
    pub fn enable_tls(&self, security: TlsConfig) {
        // Ignore failure: a stopped member opens no connections.
        self.send_request(Request::EnableTls(security));
    }

    /// Protects the member port with passwords, as soon as all members have some. It must be called
    /// before the member runs.
    pub fn enable_passwords(&self, passwords: Passwords) {
        // Ignore failure: a stopped member accepts no connections.
        self.send_request(Request::EnablePasswords(passwords));
    }

    /// Stops the member at once, and keeps its directory out of service for this reason.
    pub fn fence(&self, reason: String) {
        // Ignore failure: the member has stopped already.
        self.send_request(Request::Fence(reason));
    }

    /// Makes a sole member remove a file before its cluster gets a second member.
    pub fn remove_before_growth(&self, marker: PathBuf) {
        // Ignore failure: a stopped member's cluster does not grow.
        self.send_request(Request::RemoveBeforeGrowth(marker));
    }

    /// Makes the node refuse writes once its data takes this many bytes.
    pub fn limit_memory(&self, bytes: usize) {
        // Ignore failure: a stopped member accepts no writes.
        self.send_request(Request::LimitMemory(bytes));
    }

    /// Limits the total size of the announcements that subscribers have not read yet. Above it,
    /// those with the largest backlog are disconnected.
    pub fn limit_subscriber_backlog(&self, bytes: usize) {
        // Ignore failure: a stopped member has no subscribers.
        self.send_request(Request::LimitBacklog(bytes));
    }

    /// Sets a small value that the member's heartbeats carry to the others.
    pub fn set_heartbeat_payload(&self, value: serde_json::Value) {
        // Ignore failure: a stopped member sends no heartbeats.
        self.send_request(Request::Publish(value));
    }

    /// Returns the condition of all members, or `None` if this one has stopped.
    #[must_use]
    pub fn cluster_health(&self) -> Option<ClusterHealth> {
        let (answer, roll_call) = mpsc::channel();
        self.send_request(Request::Health(answer))?;
        roll_call.recv().ok()
    }

    /// Accepts operators' connections, and returns the queue in which they arrive. A connection is
    /// closed if that queue is full.
    #[must_use]
    pub fn accept_operator_connections(&self) -> Receiver<Channel> {
        let (accepted, operators) = mpsc::sync_channel(REQUESTS_MAX);
        // On failure, the queue is already closed.
        self.send_request(Request::AcceptOperators(accepted));
        operators
    }

    /// Returns the member's knowledge of the others, or `None` if it has stopped.
    #[must_use]
    pub fn overview(&self) -> Option<ClusterOverview> {
        let (answer, overview) = mpsc::channel();
        self.send_request(Request::Overview(answer))?;
        overview.recv().ok()
    }

    /// Stores and spreads a member list, unless the member has a later version. Returns `None` if
    /// the member has stopped or cannot store it.
    #[must_use]
    pub fn adopt_member_list(&self, list: MemberList) -> Option<()> {
        let (answer, done) = mpsc::channel();
        self.send_request(Request::AdoptMembers(list, answer))?;
        done.recv().ok()
    }

    /// Passes a request to [`Node::control`](squall_node::Node::control) and returns it afterwards,
    /// or `None` if the member has stopped.
    #[must_use]
    pub fn control<T: Any + Send>(&self, request: T) -> Option<T> {
        let (answer, done) = mpsc::channel();
        self.send_request(Request::Control(Box::new(request), answer))?;
        done.recv().ok()?.downcast().ok().map(|request| *request)
    }

    /// Makes a stopping member call `drain` until that reports the process's other servers as idle,
    /// since their requests may still need the node.
    pub fn drain_before_stopping(&self, drain: fn() -> bool) {
        // Ignore failure: the member has stopped already.
        self.send_request(Request::DrainServers(drain));
    }

    /// Returns the counters of answered requests, or `None` if the member has stopped.
    #[must_use]
    pub fn statistics(&self) -> Option<MemberStatistics> {
        let (answer, statistics) = mpsc::channel();
        self.send_request(Request::Statistics(answer))?;
        statistics.recv().ok()
    }

    fn send_request(&self, request: Request) -> Option<()> {
        self.requests.send(request).ok()?;
        self.waker.wake().ok()
    }
}
