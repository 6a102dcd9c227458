//! What clients ask of a store: the values of keys.

use std::io::{Error, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use squall_raft_kv::client::{Answer, Client};

use super::ask::{Known, Request};

/// The names of the keys that the load writes begin with this. No application is likely to use it:
/// the load deletes what it finds there.
pub(super) const LOAD_KEYS: &str = "squall-load";

/// What somebody wants of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KeyRequest {
    Get {
        key: String,
    },
    /// What the member has itself, which may be old.
    Peek {
        key: String,
    },
    Set {
        key: String,
        value: String,
    },
}

/// A read or write of a store that one copy is enough for: it is answered during a partition, too.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Anyway(KeyRequest);

impl Anyway {
    /// `peek` and `poke` with their arguments, and the requests of any store.
    pub(super) fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        match (f, KeyRequest::new(f, args)?) {
            ("peek" | "poke", request) => Ok(Box::new(Self(request))),
            (_, request) => Ok(Box::new(request)),
        }
    }
}

impl Request for Anyway {
    fn ask(&self, at: SocketAddr, patience: Duration) -> Known {
        let connected = Client::connect(at, patience).and_then(|mut client| {
            client.ask(&[b"SQ.LEVEL", b"r1w1"])?;
            Ok(client)
        });
        let request = match &self.0 {
            KeyRequest::Peek { key } => &KeyRequest::Get { key: key.clone() },
            request => request,
        };
        match connected {
            Ok(client) => request.ask_on(at, &mut Some(client), patience),
            Err(error) => unreached(&error),
        }
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        let (f, value) = self.0.event(found);
        (if f == "write" { "poke" } else { f }, value)
    }
}

/// Nothing was sent that could change a key.
fn unreached(error: &Error) -> Known {
    Known::Refused(match error.kind() {
        ErrorKind::ConnectionRefused => "it does not run".to_owned(),
        ErrorKind::WouldBlock | ErrorKind::TimedOut => "no answer".to_owned(),
        _ => error.to_string(),
    })
}

impl KeyRequest {
    /// `set` and `get` with their arguments.
    pub(super) fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        Ok(Box::new(Self::new(f, args)?))
    }

    fn new(f: &str, args: &[String]) -> Result<Self, String> {
        match (f, args) {
            ("get", [key]) => Ok(Self::Get { key: key.clone() }),
            ("peek", [key]) => Ok(Self::Peek { key: key.clone() }),
            ("peek", _) => Err("say which key, and where: peek x at n1".to_owned()),
            ("get", _) => Err("say which key, and where: get x at n1".to_owned()),
            // Whoever writes there makes the load find values that it has not written.
            (_, [key, ..]) if key.starts_with(LOAD_KEYS) => {
                Err(format!("{key} belongs to the load: choose another key"))
            }
            (_, [key, value @ ..]) if !value.is_empty() => {
                Ok(Self::Set { key: key.clone(), value: value.join(" ") })
            }
            _ => Err(format!("say which key, its value, and where: {f} x 7 at n3")),
        }
    }

    /// Asks a member, on this connection if there is one. If it can be used again, it is put back.
    pub(super) fn ask_on(
        &self,
        at: SocketAddr,
        connection: &mut Option<Client>,
        patience: Duration,
    ) -> Known {
        let open = connection.take().map_or_else(|| Client::connect(at, patience), Ok);
        let mut client = match open {
            Ok(client) => client,
            Err(error) => return unreached(&error),
        };
        let answer = match self {
            Self::Get { key } => client.ask(&[b"GET", key.as_bytes()]),
            Self::Peek { key } => client
                .ask(&[b"READONLY"])
                .and_then(|_| client.ask(&[b"GET", key.as_bytes()]))
                .and_then(|answer| client.ask(&[b"READWRITE"]).map(|_| answer)),
            Self::Set { key, value } => client.ask(&[b"SET", key.as_bytes(), value.as_bytes()]),
        };
        let known = match answer {
            Ok(Answer::Value(value)) => {
                Known::Done(value.map(|value| String::from_utf8_lossy(&value).into_owned()))
            }
            Ok(Answer::Text(_)) => Known::Done(None),
            Ok(Answer::Error(text)) if !text.starts_with("UNKNOWN") => Known::Refused(text),
            Ok(Answer::Error(text)) => Known::Unknown(text),
            Ok(_) => return Known::Unknown("an answer to something else".to_owned()),
            Err(error) => {
                let why = match error.kind() {
                    ErrorKind::WouldBlock | ErrorKind::TimedOut => "no answer".to_owned(),
                    _ => "the connection has broken".to_owned(),
                };
                return match self {
                    // A read that nobody answers has changed nothing.
                    Self::Get { .. } | Self::Peek { .. } => Known::Refused(why),
                    Self::Set { .. } => Known::Unknown(why),
                };
            }
        };
        *connection = Some(client);
        known
    }
}

impl Request for KeyRequest {
    fn ask(&self, at: SocketAddr, patience: Duration) -> Known {
        self.ask_on(at, &mut None, patience)
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        match self {
            Self::Get { key } => ("read", json!([key, found.map(shown)])),
            Self::Peek { key } => ("peek", json!([key, found.map(shown)])),
            Self::Set { key, value } => ("write", json!([key, shown(value)])),
        }
    }
}

/// A value as people mean it: digits are a number.
fn shown(value: &str) -> Value {
    value.parse::<i64>().map_or_else(|_| value.into(), Into::into)
}
