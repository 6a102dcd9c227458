//! Decodes the recorded traffic between nodes into calls: requests with their results.
//!
//! The first bytes of a connection select its protocol. Whatever cannot be decoded is shown only by
//! its size, and decoding resumes with the next burst.

mod http;
mod postgres;
mod redis;
mod sql;
#[cfg(test)]
mod tests;
mod text;

use std::collections::{BTreeMap, VecDeque};

use squall_machines::Transfer;

pub use self::text::{describe_payload, mask_secrets};

/// A message that is still incomplete at this size is shown only by its size.
const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// The limit on a connection's unanswered requests. Further ones get no result.
const PENDING_MAX: usize = 1_024;
/// Later traffic is ignored. This many calls fill a run's `activity.jsonl` anyway.
const CALLS_MAX: usize = 400_000;

/// A request and its response, or a message that the server sent unasked.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Call {
    /// The sending node.
    pub from: usize,
    /// The receiving node.
    pub to: usize,
    /// The number of the connection.
    pub connection: u64,
    /// The index of the first call of its transaction, or else its own.
    pub transaction: usize,
    /// The request.
    pub request: Message,
    /// The response, if one was sent.
    pub response: Option<Message>,
}

/// One direction of a [`Call`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Message {
    /// The caller's mark for the transfer that completed it.
    pub sent: usize,
    /// The mark of its arrival, if it arrived.
    pub arrived: Option<usize>,
    /// Its contents, bounded and without secrets, or `None` if it was not decoded.
    pub text: Option<String>,
    /// Its size, if it was not decoded.
    pub bytes: usize,
}

/// The result of decoding the start of a buffer.
enum Decoded {
    Incomplete,
    Invalid,
    /// This many bytes were used, and may have completed a message.
    Used(usize, Option<String>),
    /// The message is known, and the rest of the burst belongs to it.
    Head(String),
    /// This many bytes say that the oldest request, if it is unanswered, will stay so.
    Skipped(usize),
}

trait Protocol {
    fn request(&mut self, bytes: &[u8]) -> Decoded;
    /// `request` is the text of the oldest unanswered request.
    fn response(&mut self, bytes: &[u8], request: &str) -> Decoded;
    /// Forgets the exchange in progress, part of which is not decoded.
    fn skip_burst(&mut self) {}
}

#[derive(Default)]
struct Direction {
    buffer: Vec<u8>,
    /// The call to which the rest of the current burst belongs, if that is not decoded.
    skips_for: Option<usize>,
    sent_bytes: usize,
    arrived_bytes: usize,
    /// The calls whose message is in flight, each with its end in the stream.
    in_flight: VecDeque<(usize, usize)>,
}

#[derive(Default)]
struct Connection {
    is_verbatim: bool,
    number: u64,
    protocol: Option<Box<dyn Protocol>>,
    /// The stream of responses, and that of requests.
    directions: [Direction; 2],
    pending: VecDeque<usize>,
    transaction: Option<usize>,
}

/// Decodes all connections of a run.
#[derive(Default)]
pub struct Decoder {
    is_verbatim: bool,
    connections: BTreeMap<u64, Connection>,
    calls: Vec<Call>,
}

impl std::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Decoder").finish_non_exhaustive()
    }
}

impl Call {
    fn message_from(&mut self, node: usize) -> &mut Message {
        if node == self.from { &mut self.request } else { self.response.get_or_insert_default() }
    }
}

impl Decoder {
    /// Returns a decoder whose HTTP messages are for programs: the method and path or the status,
    /// a space, and the whole body, with any secrets.
    #[must_use]
    pub fn verbatim() -> Self {
        Self { is_verbatim: true, ..Self::default() }
    }

    /// Adds data that the node `from` has sent.
    pub fn add_transfer(&mut self, mark: usize, from: usize, transfer: &Transfer) {
        if self.calls.len() >= CALLS_MAX {
            return;
        }
        let number = self.connections.len() as u64 + 1;
        let new = || Connection { number, is_verbatim: self.is_verbatim, ..Connection::default() };
        let connection = self.connections.entry(transfer.end / 2).or_insert_with(new);
        let is_request = transfer.end % 2 == 1;
        let side = usize::from(is_request);
        let direction = &mut connection.directions[side];
        direction.sent_bytes += transfer.length;
        direction.skips_for.take_if(|_| transfer.starts_burst);
        if let Some(call) = direction.skips_for {
            self.calls[call].message_from(from).bytes += transfer.length;
            return;
        }
        let mut buffer = std::mem::take(&mut direction.buffer);
        buffer.extend(&transfer.bytes);
        let missing = transfer.length - transfer.bytes.len();
        let mut rest = &buffer[..];
        while rest.len() + missing > 0 {
            let bytes = rest.len() + missing;
            let (used, text) = match connection.decode(rest, is_request, &self.calls) {
                Decoded::Incomplete if missing == 0 && bytes < MESSAGE_BYTES_MAX => break,
                Decoded::Incomplete | Decoded::Invalid => (None, None),
                Decoded::Head(text) => (None, Some(text)),
                Decoded::Used(used, text) => (Some(used), text),
                Decoded::Skipped(used) => {
                    connection.pending.pop_front();
                    (Some(used), None)
                }
            };
            rest = &rest[used.unwrap_or(rest.len())..];
            if used.is_some() && text.is_none() {
                continue;
            }
            let text = if self.is_verbatim { used.and(text) } else { text.map(text::bound) };
            let request = Message { sent: mark, arrived: None, text, bytes };
            let call = Call { from, to: transfer.to, request, ..Call::default() };
            let index = connection.add_message(call, is_request, &mut self.calls);
            let direction = &mut connection.directions[side];
            direction.in_flight.push_back((index, direction.sent_bytes));
            if used.is_none() {
                direction.skips_for = Some(index);
                if let Some(protocol) = &mut connection.protocol {
                    protocol.skip_burst();
                }
                break;
            }
        }
        connection.directions[side].buffer = rest.to_vec();
    }

    /// Notes that `length` bytes have reached an end on `node`.
    pub fn add_arrival(&mut self, mark: usize, node: usize, end: u64, length: usize) {
        let Some(connection) = self.connections.get_mut(&(end / 2)) else { return };
        let direction = &mut connection.directions[usize::from(end % 2 == 1)];
        direction.arrived_bytes += length;
        let count = direction.in_flight.partition_point(|(_, end)| *end <= direction.arrived_bytes);
        for (index, _) in direction.in_flight.drain(..count) {
            let call = &mut self.calls[index];
            call.message_from(if node == call.to { call.from } else { call.to }).arrived =
                Some(mark);
        }
    }

    /// Returns the calls in the order of their requests.
    #[must_use]
    pub fn finish(self) -> Vec<Call> {
        self.calls
    }
}

impl Connection {
    fn decode(&mut self, bytes: &[u8], is_request: bool, calls: &[Call]) -> Decoded {
        if self.protocol.is_none() && is_request && self.directions[0].sent_bytes == 0 {
            self.protocol = match bytes {
                [0, 0, _, _, 0, 3, ..] | [0, 0, 0, 8, 4, 0xd2, ..] => {
                    Some(Box::new(postgres::Postgres::default()))
                }
                _ if http::is_start(bytes) => {
                    Some(Box::new(http::Http { is_verbatim: self.is_verbatim }))
                }
                _ if redis::is_start(bytes) => Some(Box::new(redis::Redis::default())),
                _ => None,
            };
        }
        let oldest = self.pending.front().and_then(|index| calls[*index].request.text.as_deref());
        match &mut self.protocol {
            Some(protocol) if is_request => protocol.request(bytes),
            Some(protocol) => protocol.response(bytes, oldest.unwrap_or_default()),
            None => Decoded::Invalid,
        }
    }

    /// Adds the message in `call` as a new call, or as a response. Returns the call's index.
    fn add_message(&mut self, mut call: Call, is_request: bool, calls: &mut Vec<Call>) -> usize {
        if !is_request && let Some(index) = self.pending.pop_front() {
            // The bytes that were not decoded may answer further requests.
            if call.request.text.is_none() {
                self.pending.clear();
            }
            calls[index].response = Some(call.request);
            return index;
        }
        let index = calls.len();
        let text = call.request.text.as_deref().unwrap_or_default().to_ascii_uppercase();
        let verb = text.split([' ', ';']).next().unwrap_or_default();
        if ["BEGIN", "START", "MULTI", "WATCH"].contains(&verb) {
            self.transaction.get_or_insert(index);
        }
        call.connection = self.number;
        call.transaction = self.transaction.unwrap_or(index);
        let ends = ["COMMIT", "END", "ROLLBACK", "ABORT", "EXEC", "DISCARD", "UNWATCH"];
        let last = text.trim_end_matches(';').rsplit(';').next().unwrap_or_default().trim();
        let is_savepoint = last.contains(" TO ");
        if !is_savepoint && last.split(' ').next().is_some_and(|verb| ends.contains(&verb)) {
            self.transaction = None;
        }
        if is_request && self.pending.len() < PENDING_MAX {
            self.pending.push_back(index);
        }
        calls.push(call);
        index
    }
}
