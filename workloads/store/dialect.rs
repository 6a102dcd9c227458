//! The JSON protocol of `lin-kv` and `store`, translated to the requests that Redis commands
//! become. Keys and values are stored as JSON text.

use std::borrow::Cow;

use squall_node::{Form, Sender, Wire, WireError};
use squall_raft_kv::message::Command;
use squall_workload::Dialect;
use squall_workload::kv::Message;

/// A request or response.
pub(super) enum Request {
    /// A message of `lin-kv`.
    Register(Message),
    Delete {
        key: String,
    },
    DeleteOk,
}

#[derive(Clone, Default)]
pub(super) struct JsonDialect {
    /// Whether the node has been sent a delete. Its native response is the same as that of a
    /// compare-and-set, and no workload sends both.
    has_deletes: bool,
}

impl Dialect for JsonDialect {
    type Json = Request;
    type Native = Command;

    fn request(&mut self, _: Sender, request: &Request) -> Option<Command> {
        let bytes = |text: &String| text.as_bytes().to_vec();
        self.has_deletes |= matches!(request, Request::Delete { .. });
        Some(match request {
            Request::Register(Message::Read { key }) => Command::Get(bytes(key)),
            Request::Register(Message::Write { key, value }) => {
                Command::Set { key: bytes(key), value: bytes(value), only_if: None }
            }
            Request::Register(Message::Cas { key, from, to, create }) => Command::Swap {
                key: bytes(key),
                expected: bytes(from),
                new: bytes(to),
                create: *create,
            },
            Request::Delete { key } => Command::Del(vec![bytes(key)]),
            Request::Register(_) | Request::DeleteOk => return None,
        })
    }

    fn response(&mut self, _: Sender, response: Command) -> Request {
        Request::Register(match response {
            Command::Value(value) => {
                let text = value.map(|value| String::from_utf8_lossy(&value).into_owned());
                Message::ReadOk { value: text.unwrap_or_else(|| "null".to_owned()) }
            }
            Command::Changed(_) if self.has_deletes => return Request::DeleteOk,
            Command::Changed(_) => Message::CasOk,
            _ => Message::WriteOk,
        })
    }
}

impl Wire for Request {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Register(message) => message.name(),
            Self::Delete { .. } => "delete".into(),
            Self::DeleteOk => "delete_ok".into(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Register(message) => message.encode(out),
            Self::Delete { key } => {
                out.extend(format!("{{\"type\":\"delete\",\"key\":{key}}}").bytes());
            }
            Self::DeleteOk => out.extend(b"{\"type\":\"delete_ok\"}"),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            // A delete has the same fields as a read.
            "delete" => match Message::decode("read", form, body)? {
                Message::Read { key } => Ok(Self::Delete { key }),
                _ => Err(WireError::UnknownName),
            },
            "delete_ok" => Ok(Self::DeleteOk),
            _ => Message::decode(name, form, body).map(Self::Register),
        }
    }
}
