//! Client requests to a single member.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use squall_history::trace::{Kind, Line};
use squall_web::client::{Client, Reply, RequestError};

use super::cluster::Cluster;

/// A client request to a system.
pub trait Request: Debug {
    /// Sends the request to a member over a new connection.
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome;

    /// Returns the operation's function and value as recorded in a history. `found` is the value in
    /// the response.
    fn event(&self, found: Option<&str>) -> (&'static str, Value);
}

/// A request over HTTP.
pub trait WebRequest: Request {
    /// Sends the request through `client`.
    fn ask_by(&self, client: &mut Client, timeout: Duration) -> RequestOutcome;
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestOutcome {
    /// The request succeeded. Holds the returned value, if any.
    Done(Option<String>),
    /// The request definitely had no effect, for the given reason.
    Refused(String),
    /// The write may have taken effect, or may still do so.
    Unknown(String),
}

impl RequestOutcome {
    /// Classifies an HTTP response. If `changes` is set, the request is a write, and a missing
    /// response makes its outcome unknown. `found` extracts the value from a successful response's
    /// body.
    pub fn from_reply(
        reply: Result<Reply, RequestError>,
        changes: bool,
        found: impl FnOnce(&Value) -> Option<String>,
    ) -> Self {
        let why = |body: &Value| body["error"].as_str().unwrap_or_default().to_owned();
        match reply {
            Ok(reply) if [200, 202].contains(&reply.status) => Self::Done(found(&reply.body)),
            Ok(reply) if changes && reply.body["outcome"] == "unknown" => {
                Self::Unknown(why(&reply.body))
            }
            Ok(reply) => Self::Refused(why(&reply.body)),
            Err(RequestError::Unknown(why)) if changes => Self::Unknown(why),
            Err(why) => Self::Refused(why.to_string()),
        }
    }
}

/// A request, with its client and its target member.
#[derive(Clone, Copy, Debug)]
pub struct Invocation<'r> {
    /// The client's id, which is negative for interactive requests.
    pub process: i64,
    /// The index of the target member.
    pub at: usize,
    /// The request to send.
    pub request: &'r dyn Request,
}

impl Cluster {
    /// Records the invocation of a request at position `index` in the history.
    pub fn record_invocation(&mut self, asking: Invocation<'_>, index: u64) {
        self.record_request_event(asking, "invoke", None, None, index);
    }

    /// Records the completion of a request, and returns a sentence that describes it.
    pub fn record_completion(
        &mut self,
        asking: Invocation<'_>,
        known: &RequestOutcome,
        index: u64,
    ) -> String {
        let (done, found, error) = match known {
            RequestOutcome::Done(found) => ("ok", found.as_deref(), None),
            RequestOutcome::Refused(why) => ("fail", None, Some(why)),
            RequestOutcome::Unknown(why) => ("info", None, Some(why)),
        };
        self.record_request_event(asking, done, found, error, index)
    }

    fn record_request_event(
        &mut self,
        Invocation { process, at, request }: Invocation<'_>,
        done: &'static str,
        found: Option<&str>,
        error: Option<&String>,
        index: u64,
    ) -> String {
        let (f, value) = request.event(found);
        let value = to_raw_value(&value).ok();
        let error: Option<Box<RawValue>> = error.and_then(|text| to_raw_value(text).ok());
        let node = self.names[at].clone();
        let client = if process < 0 { "you".to_owned() } else { format!("c{process}") };
        let mut line = Line::new(0, self.event_log.now_ns(), Kind::Op, &client);
        (line.process, line.to, line.f) = (Some(process), Some(node.into()), Some(f.into()));
        (line.what_is_done, line.index) = (Some(done.into()), Some(index));
        (line.value, line.error) = (value.as_deref(), error.as_deref());
        self.event_log.add_trace_line(&line)
    }
}
