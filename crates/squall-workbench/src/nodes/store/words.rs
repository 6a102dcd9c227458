//! Maps JSON requests onto the state machine of `squall run store`. Keys and values are JSON text.

use std::borrow::Cow;

use squall_node::{Form, Refusal, Wire, WireError, hash_bytes};
use squall_raft_kv::message::Word;
use squall_raft_kv::state::Kv;
use squall_raft_kv::words::{Change, Transaction};
use squall_replica::groups::{Access, SLOTS, Spread, Version, Versioned};
use squall_replica::{Ask, Service};

use crate::nodes::kv::Message;
use crate::nodes::raft::Registers;

/// A request or response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    /// A message of the `lin-kv` protocol.
    Register(Message),
    Delete {
        key: String,
    },
    DeleteOk,
    /// An internal command that a member submits to its own group.
    Own(Word),
}

/// The key-value service that the groups replicate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Keys;

impl Request {
    fn key(&self) -> Option<&[u8]> {
        match self {
            Self::Register(
                Message::Read { key } | Message::Write { key, .. } | Message::Cas { key, .. },
            )
            | Self::Delete { key } => Some(key.as_bytes()),
            Self::Own(Word::Change(Change::Merge { key, .. })) => Some(key),
            _ => None,
        }
    }
}

impl Service for Keys {
    type Message = Request;
    type State = Kv;

    fn initial() -> Kv {
        Kv::default()
    }

    fn ask(request: &Request) -> Result<Ask<Kv>, Refusal> {
        match request {
            Request::Register(request) => Registers::ask(request),
            // Wrap the delete in a transaction, so that its response can be distinguished from all
            // others.
            Request::Delete { key } => {
                let words = vec![Word::Del(vec![key.as_bytes().to_vec()])];
                Ok(Ask::Change(Word::Exec(Transaction { watched: Vec::new(), words })))
            }
            Request::DeleteOk => Registers::ask(&Message::WriteOk),
            Request::Own(word) => Ok(Ask::Change(word.clone())),
        }
    }

    fn answer_in_advance(request: &Request) -> Option<Request> {
        matches!(request, Request::Register(Message::Write { .. })).then(Self::done)
    }

    fn answer(answer: Word) -> Request {
        match answer {
            Word::Results(_) => Request::DeleteOk,
            answer => Request::Register(Registers::answer(answer)),
        }
    }
}

impl Spread for Keys {
    fn slot(request: &Request) -> Result<Option<u16>, Refusal> {
        let slot = hash_bytes(request.key().unwrap_or_default()) % u64::from(SLOTS);
        Ok(u16::try_from(slot).ok())
    }

    fn together(_: &Request, _: Vec<Request>) -> Request {
        unreachable!("every request has a slot")
    }

    fn done() -> Request {
        Request::Register(Message::WriteOk)
    }

    fn keys(request: &Request) -> Vec<&[u8]> {
        request.key().into_iter().collect()
    }

    fn keys_count(state: &Kv) -> usize {
        state.store().keys_count()
    }

    fn access(request: &Request) -> Option<Access<'_>> {
        let key = request.key()?;
        match request {
            Request::Register(Message::Read { .. }) => Some(Access::Read(key)),
            Request::Register(Message::Write { value, .. }) => {
                Some(Access::Write(key, Some(value.as_bytes())))
            }
            Request::Delete { .. } => Some(Access::Write(key, None)),
            _ => None,
        }
    }

    fn accessed(request: &Request, found: Option<Vec<u8>>) -> Request {
        match request {
            Request::Register(Message::Read { .. }) => Self::answer(Word::Value(found)),
            Request::Delete { .. } => Request::DeleteOk,
            _ => Self::done(),
        }
    }

    fn version(state: &Kv, key: &[u8]) -> Version {
        state.store().version(key)
    }

    fn versioned(state: &Kv, key: &[u8]) -> Versioned {
        state.store().versioned(key)
    }

    fn merge(key: &[u8], new: Versioned) -> Request {
        Request::Own(Word::Change(Change::Merge { key: key.to_vec(), new }))
    }
}

impl Wire for Request {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Register(message) => message.name(),
            Self::Delete { .. } => "delete".into(),
            Self::DeleteOk => "delete_ok".into(),
            Self::Own(word) => word.name(),
        }
    }

    fn form(&self) -> Form {
        if matches!(self, Self::Own(_)) { Form::Binary } else { Form::Json }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Register(message) => message.encode(out),
            Self::Delete { key } => {
                out.extend(format!("{{\"type\":\"delete\",\"key\":{key}}}").bytes());
            }
            Self::DeleteOk => out.extend(b"{\"type\":\"delete_ok\"}"),
            Self::Own(word) => word.encode(out),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            _ if form == Form::Binary => Word::decode(name, form, body).map(Self::Own),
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
