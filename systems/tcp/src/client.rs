//! A client's pipelined requests, and the flow control that limits them.

use std::collections::VecDeque;
use std::ops::Range;

use squall_node::{ActorId, Instant};

use crate::connection::Connection;

/// Maximum number of outstanding requests per client.
const WINDOW_MAX: usize = 10_000;
/// Initial window, used until the size of the client's responses is known.
const INITIAL_WINDOW: usize = 4;
/// Approximate limit on the total size of the responses to a client's outstanding requests.
const WINDOW_BYTES: usize = 16 << 20;
/// Amount of unsent output at which the member stops reading a client's requests.
const UNSENT_BYTES_MAX: usize = 1 << 20;

/// Amount of unused space that the buffer of early responses may keep.
const SLACK_BYTES_MAX: usize = 16 << 10;

/// The state of a client connection.
///
/// - `outstanding` holds its requests in order; a finished response waits for the earlier ones.
/// - `request_bytes` is the total size of its unanswered requests.
/// - `window` limits the outstanding requests. It grows with each response, if their size permits.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) actor: ActorId,
    pub(crate) stage: ConnectionStage,
    /// Whether reading is paused by flow control and must be resumed later.
    pub(crate) is_paused: bool,
    /// Whether the next request is large and must wait for other requests to complete.
    pub(crate) is_deferred: bool,
    /// Whether the client has closed its sending side, though unread bytes may remain.
    pub(crate) is_half_closed: bool,
    /// Whether the node has been notified that the client will send no more requests.
    pub(crate) is_disconnect_reported: bool,
    /// Whether the client has been sent an announcement.
    pub(crate) is_subscriber: bool,
    /// The last request for which the node was instructed not to block.
    pub(crate) last_nonblocking: u64,
    /// The ID of the latest request.
    last_request_id: u64,
    outstanding: VecDeque<OutstandingRequest>,
    request_bytes: usize,
    /// The responses that wait for earlier ones, in order of arrival. `response_bytes` is the total
    /// size of those that are still in `outstanding`.
    early: Vec<u8>,
    response_bytes: usize,
    window: usize,
}

/// An outstanding request: its ID, its size and, once available, its response in
/// [`Client::early`].
#[derive(Debug)]
struct OutstandingRequest {
    id: u64,
    size: usize,
    received_at: Instant,
    response: Option<Range<usize>>,
}

/// The lifecycle stage of a client connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionStage {
    /// The client is sending requests and receiving responses.
    Open,
    /// The client has closed its sending side. Outstanding requests are still answered.
    HalfClosed,
    /// No more requests are accepted. Outstanding requests are still answered.
    Closing,
    /// All responses have been sent. Further input is discarded until the client closes the
    /// connection, so that it can still read the last response.
    Draining,
}

impl Client {
    /// Creates a client whose name has already been used for `last_request_id` requests.
    pub(crate) fn new(actor: ActorId, last_request_id: u64) -> Self {
        Self {
            actor,
            stage: ConnectionStage::Open,
            is_paused: false,
            is_deferred: false,
            is_half_closed: false,
            is_disconnect_reported: false,
            is_subscriber: false,
            last_nonblocking: last_request_id,
            last_request_id,
            outstanding: VecDeque::new(),
            request_bytes: 0,
            early: Vec::new(),
            response_bytes: 0,
            window: INITIAL_WINDOW,
        }
    }

    /// Returns the ID of the latest request.
    pub(crate) const fn last_request_id(&self) -> u64 {
        self.last_request_id
    }

    /// Returns whether flow control allows another request.
    pub(crate) fn can_accept_request(&self, connection: &Connection) -> bool {
        self.outstanding.len() < self.window && self.unsent_bytes(connection) < UNSENT_BYTES_MAX
    }

    /// Returns whether the client's requests are paused because it is not reading its responses.
    pub(crate) fn is_under_backpressure(&self, connection: &Connection) -> bool {
        connection.unsent_bytes() > 0 && self.unsent_bytes(connection) >= UNSENT_BYTES_MAX
    }

    /// Returns the number of response bytes that have not been sent yet.
    pub(crate) fn unsent_bytes(&self, connection: &Connection) -> usize {
        connection.unsent_bytes() + self.response_bytes
    }

    /// Registers a request of `size` bytes and returns its ID.
    pub(crate) fn register_request(&mut self, size: usize, received_at: Instant) -> u64 {
        self.last_request_id += 1;
        self.request_bytes += size;
        self.outstanding.push_back(OutstandingRequest {
            id: self.last_request_id,
            size,
            received_at,
            response: None,
        });
        self.last_request_id
    }

    /// Returns the total size of the unanswered requests.
    pub(crate) const fn request_bytes(&self) -> usize {
        self.request_bytes
    }

    /// Queues a response that did not come from the node, after those of all earlier requests.
    pub(crate) fn queue_response(&mut self, bytes: &[u8], connection: &mut Connection) {
        if self.outstanding.is_empty() {
            return connection.output_mut().extend_from_slice(bytes);
        }
        let start = self.early.len();
        self.early.extend_from_slice(bytes);
        self.response_bytes += bytes.len();
        self.outstanding.push_back(OutstandingRequest {
            id: 0,
            size: 0,
            received_at: Instant(0),
            response: Some(start..self.early.len()),
        });
    }

    /// Returns the position of request `id`, if it is still awaiting its response.
    pub(crate) fn position_of(&self, id: u64) -> Option<usize> {
        let is_awaited = |open: &OutstandingRequest| open.id == id && open.response.is_none();
        // IDs are consecutive, except around local responses and follow-up requests.
        let guess = usize::try_from(id.wrapping_sub(self.outstanding.front()?.id)).ok();
        guess
            .filter(|&at| self.outstanding.get(at).is_some_and(is_awaited))
            .or_else(|| self.outstanding.iter().position(is_awaited))
    }

    pub(crate) fn received_at(&self, position: usize) -> Instant {
        self.outstanding[position].received_at
    }

    /// Lets `write` append the response to the request at `position`, and adjusts the window. If
    /// `write` returns `false`, it must have appended nothing, and the request stays open.
    pub(crate) fn set_response(
        &mut self,
        position: usize,
        connection: &mut Connection,
        write: impl FnOnce(&mut Vec<u8>) -> bool,
    ) {
        let out = if position == 0 { connection.output_mut() } else { &mut self.early };
        let start = out.len();
        if !write(out) {
            return;
        }
        let range = start..out.len();
        self.window = (self.window + 1).min(WINDOW_MAX);
        if self.window.saturating_mul(range.len()) > WINDOW_BYTES {
            self.window = (WINDOW_BYTES / range.len()).max(1);
        }
        self.request_bytes -= self.outstanding[position].size;
        if position == 0 {
            self.outstanding.pop_front();
        } else {
            self.response_bytes += range.len();
            self.outstanding[position].response = Some(range);
        }
    }

    /// Replaces the request at `position` with a follow-up request, and returns the new ID.
    pub(crate) fn replace_with_follow_up(&mut self, position: usize) -> u64 {
        self.last_request_id += 1;
        self.outstanding[position].id = self.last_request_id;
        self.last_request_id
    }

    /// Drops all outstanding requests without responding, and starts closing the connection.
    pub(crate) fn abort_requests(&mut self) {
        self.outstanding.clear();
        (self.request_bytes, self.response_bytes, self.early) = (0, 0, Vec::new());
        self.stage = ConnectionStage::Closing;
    }

    /// Moves finished responses to the connection's output buffer, in request order.
    pub(crate) fn write_ready_responses(&mut self, connection: &mut Connection) {
        while let Some(OutstandingRequest { response: Some(range), .. }) = self.outstanding.front()
        {
            connection.output_mut().extend_from_slice(&self.early[range.clone()]);
            self.response_bytes -= range.len();
            self.outstanding.pop_front();
        }
        if self.early.len() > 2 * self.response_bytes + SLACK_BYTES_MAX {
            self.compact();
        } else if self.outstanding.is_empty() {
            self.early.clear();
        }
    }

    /// Frees the early responses that have been sent.
    fn compact(&mut self) {
        let before = std::mem::replace(&mut self.early, Vec::with_capacity(self.response_bytes));
        for range in self.outstanding.iter_mut().filter_map(|open| open.response.as_mut()) {
            let start = self.early.len();
            self.early.extend_from_slice(&before[range.clone()]);
            *range = start..self.early.len();
        }
    }

    /// Returns whether the responses to all accepted requests have been sent.
    pub(crate) fn all_responses_sent(&self, connection: &Connection) -> bool {
        self.outstanding.is_empty() && connection.unsent_bytes() == 0
    }
}
