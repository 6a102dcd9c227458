//! `raft`: the node of `squall run raft-kv`, adapted to the messages of `lin-kv`.

use std::collections::BTreeMap;

use squall_node::binary::{put_bytes, put_u64};
use squall_node::{Refusal, WireError, code, hash_text, mix};
use squall_raft_kv::message::Word;
use squall_raft_kv::node::with_options;
use squall_raft_kv::state::Kv;
use squall_replica::{Ask, Replicated, Service, Source};
use squall_workload::replicated::options;

use squall_workload::kv::Message;

/// The node: `Replicated<Registers>`.
pub type Node = Replicated<Registers>;

/// Creates the node from its arguments.
///
/// # Errors
/// If an argument is unknown or has an invalid value.
pub fn new(args: &[String]) -> Result<Node, String> {
    options(args).map(with_options)
}

/// Maps the workload's messages onto the state machine of `squall run raft-kv`. Keys and values are
/// JSON text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registers;

impl Service for Registers {
    type Message = Message;
    type State = Kv;

    fn initial() -> Kv {
        Kv::default()
    }

    fn ask(request: &Message) -> Result<Ask<Kv>, Refusal> {
        let bytes = |text: &String| text.as_bytes().to_vec();
        Ok(match request {
            Message::Read { key } => Ask::Read(bytes(key)),
            Message::Write { key, value } => {
                Ask::Change(Word::Set { key: bytes(key), value: bytes(value), only_if: None })
            }
            Message::Cas { key, from, to, create } => {
                let (key, expected, new) = (bytes(key), bytes(from), bytes(to));
                Ask::Change(Word::Swap { key, expected, new, create: *create })
            }
            Message::ReadOk { .. } | Message::WriteOk | Message::CasOk => {
                let text = "an answer, but nothing was asked".to_owned();
                return Err(Refusal { code: code::NOT_SUPPORTED, text });
            }
        })
    }

    fn answer(answer: Word) -> Message {
        match answer {
            Word::Value(value) => {
                let text = value.map(|value| String::from_utf8_lossy(&value).into_owned());
                Message::ReadOk { value: text.unwrap_or_else(|| "null".to_owned()) }
            }
            Word::Changed(_) => Message::CasOk,
            _ => Message::WriteOk,
        }
    }
}

/// Writes a map of strings to a snapshot, one pair at a time.
pub(crate) fn write_texts(
    pairs: impl ExactSizeIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
    sink: &mut dyn FnMut(&[u8]),
) {
    let mut out = Vec::new();
    put_u64(&mut out, pairs.len() as u64);
    for (key, value) in pairs {
        put_bytes(&mut out, key.as_ref().as_bytes());
        put_bytes(&mut out, value.as_ref().as_bytes());
        sink(&out);
        out.clear();
    }
    sink(&out);
}

/// Reads a map written by [`write_texts`].
pub(crate) fn read_texts(from: &mut Source<'_>) -> Result<BTreeMap<String, String>, WireError> {
    let text = |from: &mut Source<'_>| {
        let text = String::from_utf8(from.bytes()?);
        text.map_err(|error| WireError::Malformed(error.to_string()))
    };
    let count = from.u64()?;
    (0..count).map(|_| Ok((text(from)?, text(from)?))).collect()
}

/// Returns a digest of a map of strings.
pub(crate) fn digest_of(pairs: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> u64 {
    pairs.fold(0, |sum, (key, value)| {
        mix(sum ^ mix(hash_text(key.as_ref())) ^ hash_text(value.as_ref()))
    })
}
