//! A client's pipelined requests, and the flow control that limits them.

use std::collections::VecDeque;

use squall_node::ActorId;

use crate::connection::Connection;

/// Maximum number of outstanding requests per client.
const WINDOW_MAX: usize = 10_000;
/// Initial window, used until the size of the client's responses is known.
const WINDOW_START: usize = 4;
/// Approximate limit on the total size of the responses to a client's outstanding requests.
const WINDOW_BYTES: usize = 16 << 20;
/// Amount of unsent output at which the member stops reading a client's requests.
const UNSENT_BYTES_MAX: usize = 1 << 20;

/// The state of a client connection.
///
/// - `open` holds its requests in order; a finished response waits for the earlier ones.
/// - `asking` is the total size of its unanswered requests.
/// - `window` limits the outstanding requests. It grows with each response, if their size permits.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) actor: ActorId,
    pub(crate) stage: Stage,
    /// Whether reading is paused by flow control and must be resumed later.
    pub(crate) is_held: bool,
    /// Whether the next request is large and must wait for other requests to complete.
    pub(crate) is_late: bool,
    /// Whether the client has closed its sending side, though unread bytes may remain.
    pub(crate) ends: bool,
    /// Whether the node has been notified that the client will send no more requests.
    pub(crate) is_gone: bool,
    /// Whether the client has been sent an announcement.
    pub(crate) is_subscriber: bool,
    /// The last request for which the node was instructed not to block.
    pub(crate) last_nonblocking: u64,
    /// The ID of the latest request.
    asked: u64,
    open: VecDeque<Open>,
    asking: usize,
    /// Total size of the responses in `open`.
    ready: usize,
    window: usize,
}

/// An outstanding request: its ID, its size and, once available, its response.
#[derive(Debug)]
struct Open {
    id: u64,
    size: usize,
    answer: Option<Vec<u8>>,
}

/// The lifecycle stage of a client connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The client is sending requests and receiving responses.
    Talks,
    /// The client has closed its sending side. Outstanding requests are still answered.
    HasEnded,
    /// No more requests are accepted. Outstanding requests are still answered.
    Leaves,
    /// All responses have been sent. Further input is discarded until the client closes the
    /// connection, so that it can still read the last response.
    Drains,
}

impl Client {
    /// Creates a client whose name has already been used for `asked` requests.
    pub(crate) fn new(actor: ActorId, asked: u64) -> Self {
        Self {
            actor,
            stage: Stage::Talks,
            is_held: false,
            is_late: false,
            ends: false,
            is_gone: false,
            is_subscriber: false,
            last_nonblocking: asked,
            asked,
            open: VecDeque::new(),
            asking: 0,
            ready: 0,
            window: WINDOW_START,
        }
    }

    /// Returns the ID of the latest request.
    pub(crate) const fn asked(&self) -> u64 {
        self.asked
    }

    /// Returns whether flow control allows another request.
    pub(crate) fn may_ask(&self, connection: &Connection) -> bool {
        self.open.len() < self.window && self.unheard(connection) < UNSENT_BYTES_MAX
    }

    /// Returns whether the client's requests are paused because it is not reading its responses.
    pub(crate) fn is_backed_up(&self, connection: &Connection) -> bool {
        connection.waiting() > 0 && self.unheard(connection) >= UNSENT_BYTES_MAX
    }

    /// Returns the number of response bytes that have not been sent yet.
    pub(crate) fn unheard(&self, connection: &Connection) -> usize {
        connection.waiting() + self.ready
    }

    /// Registers a request of `size` bytes and returns its ID.
    pub(crate) fn ask(&mut self, size: usize) -> u64 {
        self.asked += 1;
        self.asking += size;
        self.open.push_back(Open { id: self.asked, size, answer: None });
        self.asked
    }

    /// Returns the total size of the unanswered requests.
    pub(crate) const fn asking(&self) -> usize {
        self.asking
    }

    /// Queues a response that did not come from the node, after those of all earlier requests.
    pub(crate) fn say(&mut self, bytes: Vec<u8>) {
        self.ready += bytes.len();
        self.open.push_back(Open { id: 0, size: 0, answer: Some(bytes) });
    }

    /// Returns whether request `id` is still awaiting its response.
    pub(crate) fn awaits(&self, id: u64) -> bool {
        self.open.iter().any(|open| open.id == id && open.answer.is_none())
    }

    /// Stores the response to request `id` and adjusts the window.
    pub(crate) fn answer(&mut self, id: u64, bytes: Vec<u8>) {
        let fits = (WINDOW_BYTES / bytes.len().max(1)).clamp(1, WINDOW_MAX);
        self.window = (self.window + 1).min(fits);
        if let Some(open) = self.open.iter_mut().find(|open| open.id == id) {
            self.ready += bytes.len();
            self.asking -= open.size;
            open.answer = Some(bytes);
        }
    }

    /// Replaces request `id` with a follow-up request in the same position, and returns the new ID.
    pub(crate) fn ask_instead(&mut self, id: u64) -> u64 {
        self.asked += 1;
        if let Some(open) = self.open.iter_mut().find(|open| open.id == id) {
            open.id = self.asked;
        }
        self.asked
    }

    /// Drops all outstanding requests without responding, and starts closing the connection.
    pub(crate) fn forget(&mut self) {
        self.open.clear();
        (self.asking, self.ready) = (0, 0);
        self.stage = Stage::Leaves;
    }

    /// Moves finished responses to the connection's output buffer, in request order.
    pub(crate) fn tell(&mut self, connection: &mut Connection) {
        while let Some(Open { answer: Some(bytes), .. }) = self.open.front() {
            connection.output().extend_from_slice(bytes);
            self.ready -= bytes.len();
            self.open.pop_front();
        }
    }

    /// Returns whether the responses to all accepted requests have been sent.
    pub(crate) fn all_responses_sent(&self, connection: &Connection) -> bool {
        self.open.is_empty() && connection.waiting() == 0
    }
}
