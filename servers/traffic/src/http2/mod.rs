//! HTTP/2 without TLS (RFC 9113) as text, including the methods and statuses of gRPC.
//!
//! A stream is one call, of the client's first message and the server's first. Nothing on the wire
//! pairs the further messages of a stream, so each is shown on its own.

mod body;
mod frames;
mod grpc;
#[cfg(test)]
mod tests;

use squall_collections::SortedMap;

use self::body::Body;
use self::frames::{Frame, FrameReader, SETTINGS};
use super::text::{MASK, find_secret_name, mask_secrets};
use super::{Decoded, Outcome, Protocol, Target};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// With more open streams, the rest of the connection is shown only by its size.
const STREAMS_MAX: usize = 16_384;

#[derive(Default)]
pub(super) struct Http2 {
    /// The reader of the responses, and that of the requests.
    readers: [FrameReader; 2],
    streams: SortedMap<u32, Stream>,
    has_preface: bool,
    /// Whether data was skipped. The header tables depend on everything that was sent.
    is_lost: bool,
}

#[derive(Default)]
struct Stream {
    /// The method and the path, or only the path for gRPC.
    name: String,
    status: String,
    is_grpc: bool,
    is_secret: bool,
    has_request: bool,
    has_response: bool,
    /// The incomplete response, and the incomplete request.
    bodies: [Body; 2],
}

/// Either side may send first.
pub(super) fn is_start(bytes: &[u8], is_request: bool) -> bool {
    if is_request {
        bytes.starts_with(PREFACE)
    } else {
        matches!(bytes, [0, 0, _, SETTINGS, 0, 0, 0, 0, 0, ..])
    }
}

impl Protocol for Http2 {
    fn request(&mut self, bytes: &[u8]) -> Decoded {
        if self.has_preface {
            self.decode(bytes, true)
        } else if bytes.starts_with(PREFACE) {
            self.has_preface = true;
            Decoded::Used(PREFACE.len(), None)
        } else if PREFACE.starts_with(bytes) {
            Decoded::Incomplete
        } else {
            Decoded::Invalid
        }
    }

    fn response(&mut self, bytes: &[u8], _: &str) -> Decoded {
        self.decode(bytes, false)
    }

    fn skip_burst(&mut self, _: bool) {
        self.is_lost = true;
    }
}

impl Http2 {
    fn decode(&mut self, bytes: &[u8], is_request: bool) -> Decoded {
        if self.is_lost || self.streams.len() > STREAMS_MAX {
            return Decoded::Invalid;
        }
        let frame = match self.readers[usize::from(is_request)].read(bytes) {
            Ok(frame) => frame,
            Err(decoded) => return decoded,
        };
        if is_request && let Some(path) = frame.field(":path") {
            self.streams.insert(frame.stream, Stream::new(&frame, path));
        }

        let add = if is_request { Stream::add_request } else { Stream::add_response };
        let decoded = self.streams.get_mut(&frame.stream).and_then(|it| add(it, &frame));
        if frame.is_reset || frame.is_last && !is_request {
            self.streams.remove(&frame.stream);
        }
        decoded.unwrap_or(Decoded::Used(frame.used, None))
    }
}

impl Stream {
    fn new(frame: &Frame<'_>, path: &str) -> Self {
        let is_grpc = frame.field("content-type").is_some_and(|it| it.contains("grpc"));
        let method = frame.field(":method").unwrap_or_default();
        Self {
            name: if is_grpc { path.to_owned() } else { join(method, &mask_secrets(path)) },
            is_grpc,
            is_secret: find_secret_name(path).is_some() || path.to_lowercase().contains("login"),
            ..Self::default()
        }
    }

    /// Returns the request that a frame completes, if any.
    fn add_request(&mut self, frame: &Frame<'_>) -> Option<Decoded> {
        let used = frame.used;
        if frame.is_reset {
            return Some(Decoded::Notice(used, format!("cancels {}", self.name)));
        }

        let is_first = !self.has_request && !self.has_response;
        // A client may end its stream without any message.
        let body = self.add_data(frame, true).or((is_first && frame.is_last).then(String::new))?;
        let text = join(&self.name, &body);
        if !is_first {
            return Some(Decoded::Notice(used, format!("{text} (same stream)")));
        }

        self.has_request = true;
        let target = Target::NewStream(frame.stream);
        Some(Decoded::Targeted { used, target, text, outcome: Outcome::Done })
    }

    /// Returns the response that a frame completes, if any.
    fn add_response(&mut self, frame: &Frame<'_>) -> Option<Decoded> {
        if let Some(status) = frame.field(":status") {
            // A proxy's own error is not a gRPC message.
            self.is_grpc &= status == "200";
            self.status = if self.is_grpc { String::new() } else { status.to_owned() };
        }

        let (mut text, outcome) = match frame.field("grpc-status") {
            _ if frame.is_reset => ("the stream is reset".to_owned(), Outcome::Error),
            Some("0") if self.has_response => return None,
            Some("0") => ("OK".to_owned(), Outcome::Done),
            Some(code) => {
                let message = frame.field("grpc-message").filter(|_| !self.is_secret);
                (grpc::describe_status(code, message), Outcome::Error)
            }
            None if self.is_grpc && frame.is_last => {
                ("the stream ends without a status".to_owned(), Outcome::Error)
            }
            None => {
                let body = self.add_data(frame, false)?;
                (join(&self.status, &body), Outcome::Done)
            }
        };

        let mut target = Target::Stream(frame.stream);
        if self.has_response || !self.has_request {
            text = format!("{text}, for {}", self.name);
            target = Target::NoRequest;
        }
        self.has_response = true;
        Some(Decoded::Targeted { used: frame.used, target, text, outcome })
    }

    /// Describes the messages that a frame completes, if there are any.
    fn add_data(&mut self, frame: &Frame<'_>, is_request: bool) -> Option<String> {
        let body = &mut self.bodies[usize::from(is_request)];
        let text = if self.is_grpc {
            body.add_grpc(frame.data)?
        } else {
            body.add_plain(frame.data, frame.is_last)?
        };
        Some(if self.is_secret { MASK.to_owned() } else { text })
    }
}

fn join(head: &str, body: &str) -> String {
    format!("{head} {body}").trim().to_owned()
}
