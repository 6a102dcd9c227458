//! The beanstalk port, which implements the text protocol of beanstalkd 1.12 for existing clients.
//!
//! All ports share the same jobs, so a job put here can be processed by an HTTP worker. Unlike in
//! beanstalkd, a job is durable on a majority of members before `INSERTED` is sent.
//!
//! | case | difference from beanstalkd |
//! |---|---|
//! | the outcome of a request is unknown | the connection closes without a response |
//! | there is no leader | `INTERNAL_ERROR`; the request had no effect |
//! | `stats` | counts this member's requests and connections, but the whole group's jobs |

mod replies;
mod request;
mod server;
mod session;

use std::time::Instant;

use squall_cluster::drain;
use squall_node::{Refusal, View, code};
use squall_replica::{Message, summary};
use squall_tcp::{DecodeStep, Protocol, RequestReadiness};

use self::request::{LINE_MAX, ParseError, Request, parse_request};
use self::server::SharedServer;
pub use self::session::Session;
use self::session::{ExpectedResponse, PendingSkip};
use crate::service::ServiceMessage;
use crate::{Command, Put, Retry};

/// Size limits configured by the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of a job, in bytes. Larger jobs are refused.
    pub job_bytes: u32,
    /// Maximum number of waiting jobs per tube, or 0 for no limit. Further jobs are refused.
    pub waiting: u64,
    /// Maximum total size of all jobs in bytes, or 0 for no limit. Further jobs are refused.
    pub bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { job_bytes: 65_535, waiting: 0, bytes: 1 << 30 }
    }
}

/// The protocol adapter for beanstalk clients.
#[derive(Clone, Debug)]
pub struct Beanstalk {
    limits: Limits,
    started: Instant,
    shared: SharedServer,
}

impl Beanstalk {
    /// Creates the adapter for one member.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the port reports its uptime")]
    pub fn new(limits: Limits) -> Self {
        Self { limits, started: Instant::now(), shared: SharedServer::new() }
    }
}

const BAD_FORMAT: &str = "BAD_FORMAT";

fn reply_step<M>(used: usize, text: &str) -> DecodeStep<M> {
    DecodeStep::Say { used, bytes: format!("{text}\r\n").into_bytes() }
}

impl Protocol for Beanstalk {
    type Message = Message<ServiceMessage>;
    type Client = Session;

    fn decode(&self, client: &mut Session, bytes: &[u8]) -> DecodeStep<Message<ServiceMessage>> {
        client.register(&self.shared);
        if let Some(step) = skip_refused_request(client, bytes) {
            return step;
        }
        let Some(end) = bytes.windows(2).take(LINE_MAX - 1).position(|it| it == b"\r\n") else {
            if bytes.len() < LINE_MAX {
                return DecodeStep::More;
            }
            client.skipping = PendingSkip::Line;
            return DecodeStep::Say { used: LINE_MAX - 1, bytes: Vec::new() };
        };
        let (line, rest) = (&bytes[..end], &bytes[end + 2..]);
        // This looks like HTTP, which may be a cross-protocol request from a web page.
        if [&b"POST "[..], b"GET ", b"Host:"].iter().any(|prefix| line.starts_with(prefix)) {
            return DecodeStep::Close { bytes: Vec::new() };
        }
        match parse_request(line) {
            Err(ParseError::UnknownCommand) => reply_step(end + 2, "UNKNOWN_COMMAND"),
            Err(ParseError::BadFormat) => reply_step(end + 2, BAD_FORMAT),
            Ok(request) => {
                if let Request::Put { size, ends, .. } = request {
                    if size > self.limits.job_bytes {
                        client.skipping = PendingSkip::Body(u64::from(size) + 2);
                        return DecodeStep::Say { used: end + 2, bytes: Vec::new() };
                    }
                    if !ends {
                        return reply_step(end + 2, BAD_FORMAT);
                    }
                    if rest.len() < size as usize + 2 {
                        return DecodeStep::More;
                    }
                }
                self.shared.lock().count_request(&request);
                self.handle_request(client, end + 2, request, rest)
            }
        }
    }

    fn encode(&self, _: &Session, _: Result<Message<ServiceMessage>, Refusal>, _: &mut Vec<u8>) {
        unreachable!("responses are matched by request number in `answer`");
    }

    fn asked(&self, client: &mut Session, number: u64) {
        client.record_request(number);
    }

    fn answer(
        &self,
        client: &mut Session,
        number: u64,
        answer: Result<Message<ServiceMessage>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<ServiceMessage>> {
        let answer = match answer {
            Ok(Message::Client(ServiceMessage::Answer(answer))) => Ok(answer),
            Ok(_) => {
                let text = "unexpected response from the node".to_owned();
                Err(Refusal { code: code::CRASH, text })
            }
            Err(refusal) => Err(refusal),
        };
        client.handle_response(number, answer, self, out).map(Message::Client)
    }

    fn takes(&self, client: &Session) -> RequestReadiness {
        client.readiness()
    }

    fn full(&self) -> Vec<u8> {
        b"OUT_OF_MEMORY\r\n".to_vec()
    }

    fn overflow(&self) -> Vec<u8> {
        self.full()
    }

    fn serves_half_closed(&self) -> bool {
        true
    }

    fn half_close(&self, client: &mut Session) -> bool {
        client.is_half_closed = true;
        // A disconnect could overtake a forwarded request, which would then be refused.
        true
    }

    fn summary(&self, node: &View) -> Option<String> {
        summary(node)
    }

    fn show(&self, _: &Session, _: &View, _: &mut Vec<u8>) {}
}

/// Skips the remaining bytes of a request that was refused before it was fully read.
fn skip_refused_request<M>(client: &mut Session, bytes: &[u8]) -> Option<DecodeStep<M>> {
    let nothing = |used| match used {
        0 => DecodeStep::More,
        _ => DecodeStep::Say { used, bytes: Vec::new() },
    };
    Some(match client.skipping {
        PendingSkip::Nothing => return None,
        PendingSkip::Line => match bytes.windows(2).position(|it| it == b"\r\n") {
            Some(end) => {
                client.skipping = PendingSkip::Nothing;
                reply_step(end + 2, BAD_FORMAT)
            }
            None => nothing(bytes.len() - usize::from(bytes.ends_with(b"\r"))),
        },
        PendingSkip::Body(left) => {
            let used = bytes.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            let left = left - used as u64;
            client.skipping =
                if left == 0 { PendingSkip::Nothing } else { PendingSkip::Body(left) };
            if left == 0 { reply_step(used, "JOB_TOO_BIG") } else { nothing(used) }
        }
    })
}

impl Beanstalk {
    /// Handles a request locally or forwards it to the node. For `put`, `rest` starts with
    /// the job body.
    fn handle_request(
        &self,
        client: &mut Session,
        used: usize,
        request: Request<'_>,
        rest: &[u8],
    ) -> DecodeStep<Message<ServiceMessage>> {
        let (used, expected, message) = match request {
            Request::Put { size, .. } => {
                let size = size as usize;
                let used = used + size + 2;
                if rest[size..size + 2] != *b"\r\n" {
                    return reply_step(used, "EXPECTED_CRLF");
                }
                client.mark_producer();
                if drain::is_requested() {
                    return reply_step(used, "DRAINING");
                }
                (used, ExpectedResponse::Put, self.build_put(client, request, &rest[..size]))
            }
            Request::Quit => return DecodeStep::Close { bytes: Vec::new() },
            Request::Pause { tube, delay } => {
                let is_used = self.shared.lock().tubes.contains_key(tube);
                let (tube, pause_ms) = (tube.to_owned(), seconds_to_ms(delay));
                let command = Command::Pause { tube, pause_ms, is_used };
                (used, ExpectedResponse::Done("PAUSED"), ServiceMessage::Command(command))
            }
            _ => match client.translate_request(request) {
                Ok((expected, message)) => (used, expected, message),
                Err(bytes) => return DecodeStep::Say { used, bytes },
            },
        };
        client.set_expected_response(expected);
        DecodeStep::Ask { used, request: Message::Client(message) }
    }

    fn build_put(&self, client: &Session, request: Request<'_>, body: &[u8]) -> ServiceMessage {
        let Request::Put { priority, delay, lease, .. } = request else {
            unreachable!("only called for put requests");
        };
        ServiceMessage::Command(Command::Put(Box::new(Put {
            tube: client.used_tube().to_owned(),
            priority,
            delay_ms: seconds_to_ms(delay),
            lease_ms: seconds_to_ms(lease.max(1)),
            body: body.into(),
            kind: String::new(),
            key: String::new(),
            retry: Retry::default(),
            waiting_max: self.limits.waiting,
            bytes_max: self.limits.bytes,
        })))
    }
}

fn seconds_to_ms(seconds: u32) -> u64 {
    u64::from(seconds) * 1_000
}
