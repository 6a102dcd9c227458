//! A client's pipelined requests, and the flow control that limits them.

use std::collections::VecDeque;
use std::ops::Range;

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

/// Amount of unused space that the buffer of early responses may keep.
const SLACK_BYTES_MAX: usize = 16 << 10;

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
    /// The responses that wait for earlier ones, in order of arrival. `ready` is the total size of
    /// those that are still in `open`.
    early: Vec<u8>,
    ready: usize,
    window: usize,
}

/// An outstanding request: its ID, its size and, once available, its response in
/// [`Client::early`].
#[derive(Debug)]
struct Open {
    id: u64,
    size: usize,
    answer: Option<Range<usize>>,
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
            early: Vec::new(),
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
    pub(crate) fn say(&mut self, bytes: &[u8], connection: &mut Connection) {
        if self.open.is_empty() {
            return connection.output().extend_from_slice(bytes);
        }
        let start = self.early.len();
        self.early.extend_from_slice(bytes);
        self.ready += bytes.len();
        self.open.push_back(Open { id: 0, size: 0, answer: Some(start..self.early.len()) });
    }

    /// Returns the position of request `id`, if it is still awaiting its response.
    pub(crate) fn position_of(&self, id: u64) -> Option<usize> {
        let is_awaited = |open: &Open| open.id == id && open.answer.is_none();
        // IDs are consecutive, except around local responses and follow-up requests.
        let guess = usize::try_from(id.wrapping_sub(self.open.front()?.id)).ok();
        guess
            .filter(|&at| self.open.get(at).is_some_and(is_awaited))
            .or_else(|| self.open.iter().position(is_awaited))
    }

    /// Lets `write` append the response to the request at `position`, and adjusts the window. If
    /// `write` returns `false`, it must have appended nothing, and the request stays open.
    pub(crate) fn answer(
        &mut self,
        position: usize,
        connection: &mut Connection,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        let out = if position == 0 { connection.output() } else { &mut self.early };
        let start = out.len();
        if !write(out) {
            return;
        }
        let range = start..out.len();
        self.window = (self.window + 1).min(WINDOW_MAX);
        if self.window.saturating_mul(range.len()) > WINDOW_BYTES {
            self.window = (WINDOW_BYTES / range.len()).max(1);
        }
        self.asking -= self.open[position].size;
        if position == 0 {
            self.open.pop_front();
        } else {
            self.ready += range.len();
            self.open[position].answer = Some(range);
        }
    }

    /// Replaces the request at `position` with a follow-up request, and returns the new ID.
    pub(crate) fn ask_instead(&mut self, position: usize) -> u64 {
        self.asked += 1;
        self.open[position].id = self.asked;
        self.asked
    }

    /// Drops all outstanding requests without responding, and starts closing the connection.
    pub(crate) fn forget(&mut self) {
        self.open.clear();
        (self.asking, self.ready, self.early) = (0, 0, Vec::new());
        self.stage = Stage::Leaves;
    }

    /// Moves finished responses to the connection's output buffer, in request order.
    pub(crate) fn tell(&mut self, connection: &mut Connection) {
        while let Some(Open { answer: Some(range), .. }) = self.open.front() {
            connection.output().extend_from_slice(&self.early[range.clone()]);
            self.ready -= range.len();
            self.open.pop_front();
        }
        if self.early.len() > 2 * self.ready + SLACK_BYTES_MAX {
            self.compact();
        } else if self.open.is_empty() {
            self.early.clear();
        }
    }

    /// Frees the early responses that have been sent.
    fn compact(&mut self) {
        let before = std::mem::replace(&mut self.early, Vec::with_capacity(self.ready));
        for range in self.open.iter_mut().filter_map(|open| open.answer.as_mut()) {
            let start = self.early.len();
            self.early.extend_from_slice(&before[range.clone()]);
            *range = start..self.early.len();
        }
    }

    /// Returns whether the responses to all accepted requests have been sent.
    pub(crate) fn all_responses_sent(&self, connection: &Connection) -> bool {
        self.open.is_empty() && connection.waiting() == 0
    }
}
