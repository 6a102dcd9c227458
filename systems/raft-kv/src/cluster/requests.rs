//! Key-value requests: reading and writing keys.

use std::io::{Error, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use crate::client::{Client, RedisReply};
use serde_json::{Value, json};

use squall_cluster::{Request, RequestOutcome};

/// The prefix of the keys that the background load writes. The load deletes these keys when it
/// starts, so the prefix is one that applications are unlikely to use.
pub(super) const LOAD_KEY_PREFIX: &str = "squall-load";
/// The largest integer that JavaScript never rounds.
const EXACT_NUMBER_MAX: u64 = (1 << 53) - 1;

/// A request for a single key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KeyRequest {
    Get {
        key: String,
    },
    /// Reads the member's local value, which may be stale.
    Peek {
        key: String,
    },
    Set {
        key: String,
        value: String,
    },
}

/// A read or write that needs only one replica, and therefore succeeds during a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingleReplicaRequest(KeyRequest);

impl SingleReplicaRequest {
    /// Parses `peek` and `poke`, as well as the ordinary key-value requests.
    pub fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        match (f, KeyRequest::new(f, args)?) {
            ("peek" | "poke", request) => Ok(Box::new(Self(request))),
            (_, request) => Ok(Box::new(request)),
        }
    }
}

impl Request for SingleReplicaRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        let connected = Client::connect(at, timeout).and_then(|mut client| {
            client.call(&[b"SQ.LEVEL", b"r1w1"])?;
            Ok(client)
        });
        let request = match &self.0 {
            KeyRequest::Peek { key } => &KeyRequest::Get { key: key.clone() },
            request => request,
        };
        match connected {
            Ok(client) => request.send_to(at, &mut Some(client), timeout),
            Err(error) => connect_failure_outcome(&error),
        }
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        let (f, value) = self.0.event(found);
        (if f == "write" { "poke" } else { f }, value)
    }
}

/// Classifies a connection error as a definite failure, since no write was sent.
fn connect_failure_outcome(error: &Error) -> RequestOutcome {
    RequestOutcome::Refused(match error.kind() {
        ErrorKind::ConnectionRefused => "the member is not running".to_owned(),
        ErrorKind::WouldBlock | ErrorKind::TimedOut => "no response".to_owned(),
        _ => error.to_string(),
    })
}

impl KeyRequest {
    /// Parses `set`, `get` or `peek` and its arguments.
    pub(super) fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        Ok(Box::new(Self::new(f, args)?))
    }

    fn new(f: &str, args: &[String]) -> Result<Self, String> {
        match (f, args) {
            ("get", [key]) => Ok(Self::Get { key: key.clone() }),
            ("peek", [key]) => Ok(Self::Peek { key: key.clone() }),
            ("peek", _) => Err("expected a key and a node, as in: peek x at n1".to_owned()),
            ("get", _) => Err("expected a key and a node, as in: get x at n1".to_owned()),
            // Writing to these keys would make the load read values that it never wrote.
            (_, [key, ..]) if key.starts_with(LOAD_KEY_PREFIX) => {
                Err(format!("{key} is reserved for the background load; choose another key"))
            }
            (_, [key, value @ ..]) if !value.is_empty() => {
                Ok(Self::Set { key: key.clone(), value: value.join(" ") })
            }
            _ => Err(format!("expected a key, a value and a node, as in: {f} x 7 at n3")),
        }
    }

    /// Sends the request to a member, reusing `connection` if it is open. The connection is put
    /// back if it is still usable.
    pub(super) fn send_to(
        &self,
        at: SocketAddr,
        connection: &mut Option<Client>,
        timeout: Duration,
    ) -> RequestOutcome {
        let open = connection.take().map_or_else(|| Client::connect(at, timeout), Ok);
        let mut client = match open {
            Ok(client) => client,
            Err(error) => return connect_failure_outcome(&error),
        };
        let answer = match self {
            Self::Get { key } => client.call(&[b"GET", key.as_bytes()]),
            Self::Peek { key } => client
                .call(&[b"SQ.STALE", b"ON"])
                .and_then(|_| client.call(&[b"GET", key.as_bytes()]))
                .and_then(|answer| client.call(&[b"SQ.STALE", b"OFF"]).map(|_| answer)),
            Self::Set { key, value } => client.call(&[b"SET", key.as_bytes(), value.as_bytes()]),
        };
        let known = match answer {
            Ok(RedisReply::Value(value)) => RequestOutcome::Done(
                value.map(|value| String::from_utf8_lossy(&value).into_owned()),
            ),
            Ok(RedisReply::Text(_)) => RequestOutcome::Done(None),
            Ok(RedisReply::Error(text)) if !text.starts_with("UNKNOWN") => {
                RequestOutcome::Refused(text)
            }
            Ok(RedisReply::Error(text)) => RequestOutcome::Unknown(text),
            Ok(_) => return RequestOutcome::Unknown("unexpected response".to_owned()),
            Err(error) => {
                let why = match error.kind() {
                    ErrorKind::WouldBlock | ErrorKind::TimedOut => "no response".to_owned(),
                    _ => "connection lost".to_owned(),
                };
                return match self {
                    // An unanswered read has no effect, so it counts as failed.
                    Self::Get { .. } | Self::Peek { .. } => RequestOutcome::Refused(why),
                    Self::Set { .. } => RequestOutcome::Unknown(why),
                };
            }
        };
        *connection = Some(client);
        known
    }
}

impl Request for KeyRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        self.send_to(at, &mut None, timeout)
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        match self {
            Self::Get { key } => ("read", json!([key, found.map(value_to_json)])),
            Self::Peek { key } => ("peek", json!([key, found.map(value_to_json)])),
            Self::Set { key, value } => ("write", json!([key, value_to_json(value)])),
        }
    }
}

/// Converts a value to JSON. It becomes a number only if the page shows that as the same text.
fn value_to_json(value: &str) -> Value {
    let is_exact =
        |number: &i64| number.unsigned_abs() <= EXACT_NUMBER_MAX && number.to_string() == value;
    value.parse().ok().filter(is_exact).map_or_else(|| value.into(), Into::into)
}
