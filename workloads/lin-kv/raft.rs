//! `raft`: the node of `squall run raft-kv`, adapted to the messages of `lin-kv`.

use squall_collections::SortedMap;
use squall_node::binary::{put_bytes, put_u64};
use squall_node::{Refusal, WireError, code, hash_text, mix};
use squall_raft_kv::message::Command;
use squall_raft_kv::node::with_options;
use squall_raft_kv::state::Kv;
use squall_replica::{Replicated, Service, SnapshotSource, StateOperation};
use squall_workload::replicated::parse_options;

use squall_workload::kv::Message;

/// The node: `Replicated<Registers>`.
pub type Node = Replicated<Registers>;

/// Creates the node from its arguments.
///
/// # Errors
/// If an argument is unknown or has an invalid value.
pub fn new(args: &[String]) -> Result<Node, String> {
    parse_options(args).map(with_options)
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

    fn ask(request: &Message) -> Result<StateOperation<Kv>, Refusal> {
        let bytes = |text: &String| text.as_bytes().to_vec();
        Ok(match request {
            Message::Read { key } => StateOperation::Read(bytes(key)),
            Message::Write { key, value } => StateOperation::Change(Command::Set {
                key: bytes(key),
                value: bytes(value),
                only_if: None,
            }),
            Message::Cas { key, from, to, create } => {
                let (key, expected, new) = (bytes(key), bytes(from), bytes(to));
                StateOperation::Change(Command::Swap { key, expected, new, create: *create })
            }
            Message::ReadOk { .. } | Message::WriteOk | Message::CasOk => {
                let text = "an answer, but nothing was asked".to_owned();
                return Err(Refusal { code: code::NOT_SUPPORTED, text });
            }
        })
    }

    fn answer(answer: Command) -> Message {
        match answer {
            Command::Value(value) => {
                let text = value.map(|value| String::from_utf8_lossy(&value).into_owned());
                Message::ReadOk { value: text.unwrap_or_else(|| "null".to_owned()) }
            }
            Command::Changed(_) => Message::CasOk,
            _ => Message::WriteOk,
        }
    }
}

/// Writes a map of strings to a snapshot, one pair at a time.
pub(crate) fn write_string_map(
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

/// Reads a map written by [`write_string_map`].
pub(crate) fn read_string_map(
    from: &mut SnapshotSource<'_>,
) -> Result<SortedMap<String, String>, WireError> {
    let text = |from: &mut SnapshotSource<'_>| {
        let text = String::from_utf8(from.bytes()?);
        text.map_err(|error| WireError::Malformed(error.to_string()))
    };
    let count = from.u64()?;
    (0..count).map(|_| Ok((text(from)?, text(from)?))).collect()
}

/// Returns a digest of a map of strings.
pub(crate) fn string_map_digest(
    pairs: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
) -> u64 {
    pairs.fold(0, |sum, (key, value)| {
        mix(sum ^ mix(hash_text(key.as_ref())) ^ hash_text(value.as_ref()))
    })
}
