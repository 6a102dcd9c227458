//! Client messages, which also serve as the commands in the log.

use std::borrow::Cow;

use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{Form, Wire, WireError};

use crate::operations::{Change, Query, Reply, Results, Transaction, put_results, read_results};

pub use crate::commands::command_keys;
#[cfg(feature = "doors")]
pub use crate::redis::{AdminCommand, AuthenticatedRedis, Dialect, KeyScope, PasswordCheck, Redis};

/// A client request or a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Reads the value of a key.
    Get(Vec<u8>),
    /// Sets the value of a key.
    Set {
        /// The key.
        key: Vec<u8>,
        /// The value.
        value: Vec<u8>,
        /// Sets the key only if it exists (`Some(true)`) or only if it does not (`Some(false)`).
        only_if: Option<bool>,
    },
    /// Removes keys.
    Del(Vec<Vec<u8>>),
    /// Sets a key if it has the expected value (compare-and-set).
    Cas {
        /// The key.
        key: Vec<u8>,
        /// The expected current value.
        expected: Vec<u8>,
        /// The new value.
        new: Vec<u8>,
    },
    /// Removes a key if it has the expected value. A lock holder uses this to release its lock.
    DelIfEq {
        /// The key.
        key: Vec<u8>,
        /// The expected current value.
        expected: Vec<u8>,
    },
    /// Like [`Command::Cas`], but fails with an error that explains why nothing changed.
    Swap {
        /// The key.
        key: Vec<u8>,
        /// The expected current value.
        expected: Vec<u8>,
        /// The new value.
        new: Vec<u8>,
        /// Whether to create the key if it does not exist.
        create: bool,
    },
    /// A read-only request.
    Ask(Query),
    /// A request that modifies keys.
    Change(Change),
    /// Executes several commands atomically.
    Exec(Transaction),
    /// A placeholder in a transaction for a refused command, holding the error message.
    Refuse(String),
    /// The response to [`Command::Get`].
    Value(Option<Vec<u8>>),
    /// The response to [`Command::Set`]: whether the key was set.
    Done(bool),
    /// The response to [`Command::Del`], [`Command::Cas`], [`Command::Swap`] and
    /// [`Command::DelIfEq`]: the number of keys changed.
    Changed(u64),
    /// An integer response.
    Number(i64),
    /// A list of values or keys.
    Values(Vec<Option<Vec<u8>>>),
    /// The response to [`Query::Type`] for a string or a missing key: whether the key exists.
    Type(bool),
    /// The response to [`Query::Call`] and [`Change::Call`], and to [`Query::Type`] for a
    /// collection.
    Reply(Reply),
    /// The response to [`Query::Scan`].
    Page {
        /// The next cursor, or 0 if the scan is complete.
        next: u64,
        /// The keys found.
        keys: Vec<Vec<u8>>,
    },
    /// The response to [`Command::Exec`], or `None` if it was aborted because a watched key
    /// changed.
    Results(Option<Results>),
    /// The response to [`Change::Watch`]: the log index from which changes are tracked.
    Watched(u64),
}

impl Wire for Command {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Get(_) => "get",
            Self::Set { .. } => "set",
            Self::Del(_) => "del",
            Self::Cas { .. } => "cas",
            Self::DelIfEq { .. } => "delifeq",
            Self::Swap { .. } => "swap",
            Self::Ask(_) => "ask",
            Self::Change(_) => "change",
            Self::Exec(_) => "exec",
            Self::Refuse(_) => "refuse",
            Self::Value(_) => "value",
            Self::Done(_) => "done",
            Self::Changed(_) => "changed",
            Self::Number(_) => "number",
            Self::Values(_) => "values",
            Self::Type(_) => "type",
            Self::Reply(_) => "reply",
            Self::Page { .. } => "page",
            Self::Results(_) => "results",
            Self::Watched(_) => "watched",
        })
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let flag = |flag: Option<bool>| flag.map_or(0, |flag| 1 + u8::from(flag));
        match self {
            Self::Get(key) => put_bytes(out, key),
            Self::Set { key, value, only_if } => {
                put_bytes(out, key);
                put_bytes(out, value);
                out.push(flag(*only_if));
            }
            Self::Del(keys) => {
                put_u64(out, keys.len() as u64);
                keys.iter().for_each(|key| put_bytes(out, key));
            }
            Self::Cas { key, expected, new } => {
                [key, expected, new].iter().for_each(|it| put_bytes(out, it));
            }
            Self::DelIfEq { key, expected } => {
                [key, expected].iter().for_each(|it| put_bytes(out, it));
            }
            Self::Swap { key, expected, new, create } => {
                [key, expected, new].iter().for_each(|it| put_bytes(out, it));
                out.push(u8::from(*create));
            }
            Self::Ask(question) => question.encode(out),
            Self::Change(change) => change.encode(out),
            Self::Exec(transaction) => transaction.encode(out),
            Self::Refuse(why) => put_bytes(out, why.as_bytes()),
            Self::Value(value) => put_value(out, value.as_deref()),
            Self::Done(is_done) => out.push(u8::from(*is_done)),
            Self::Changed(count) => put_u64(out, *count),
            Self::Number(number) => put_u64(out, number.cast_unsigned()),
            Self::Values(values) => {
                put_u64(out, values.len() as u64);
                values.iter().for_each(|value| put_value(out, value.as_deref()));
            }
            Self::Results(results) => put_results(out, results.as_ref()),
            Self::Watched(since) => put_u64(out, *since),
            Self::Type(is_there) => out.push(u8::from(*is_there)),
            Self::Reply(reply) => reply.encode(out),
            Self::Page { next, keys } => {
                put_u64(out, *next);
                put_u64(out, keys.len() as u64);
                keys.iter().for_each(|key| put_bytes(out, key));
            }
        }
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        let mut from = Reader::new(body);
        let mut bytes = || from.bytes().map(<[u8]>::to_vec);
        let command = match name {
            "get" => Self::Get(bytes()?),
            "set" => {
                let (key, value) = (bytes()?, bytes()?);
                let only_if = match from.u8()? {
                    0 => None,
                    flag => Some(flag == 2),
                };
                Self::Set { key, value, only_if }
            }
            "del" => Self::Del(read_keys(&mut from)?),
            "cas" => Self::Cas { key: bytes()?, expected: bytes()?, new: bytes()? },
            "delifeq" => Self::DelIfEq { key: bytes()?, expected: bytes()? },
            "swap" => {
                let (key, expected, new) = (bytes()?, bytes()?, bytes()?);
                Self::Swap { key, expected, new, create: from.u8()? == 1 }
            }
            "ask" => Self::Ask(Query::decode(&mut from)?),
            "change" => Self::Change(Change::decode(&mut from)?),
            "exec" => Self::Exec(Transaction::decode(&mut from)?),
            "refuse" => Self::Refuse(from.text()?),
            "value" => Self::Value(read_value(&mut from)?),
            "done" => Self::Done(from.u8()? == 1),
            "changed" => Self::Changed(from.u64()?),
            "number" => Self::Number(from.u64()?.cast_signed()),
            "values" => {
                let count = from.u64()?;
                Self::Values((0..count).map(|_| read_value(&mut from)).collect::<Result<_, _>>()?)
            }
            "results" => Self::Results(read_results(&mut from)?),
            "watched" => Self::Watched(from.u64()?),
            "type" => Self::Type(from.u8()? == 1),
            "reply" => Self::Reply(Reply::decode(&mut from)?),
            "page" => Self::Page { next: from.u64()?, keys: read_keys(&mut from)? },
            _ => return Err(WireError::UnknownName),
        };
        from.end().map(|()| command)
    }
}

fn put_value(out: &mut Vec<u8>, value: Option<&[u8]>) {
    out.push(if value.is_some() { 2 } else { 0 });
    value.iter().for_each(|value| put_bytes(out, value));
}

fn read_value(from: &mut Reader<'_>) -> Result<Option<Vec<u8>>, WireError> {
    Ok(match from.u8()? {
        0 => None,
        _ => Some(from.bytes()?.to_vec()),
    })
}

fn read_keys(from: &mut Reader<'_>) -> Result<Vec<Vec<u8>>, WireError> {
    let count = from.u64()?;
    (0..count).map(|_| from.bytes().map(<[u8]>::to_vec)).collect()
}
