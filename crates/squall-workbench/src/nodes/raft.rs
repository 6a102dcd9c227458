//! `raft`: the node of `squall run raft-kv`, adapted to the messages of `lin-kv`.

use std::collections::BTreeMap;

use squall_node::binary::{put_bytes, put_u64};
use squall_node::{Duration, Refusal, WireError, code, hash_text, mix};
use squall_raft_kv::message::Word;
use squall_raft_kv::node::with_options;
use squall_raft_kv::state::Kv;
use squall_replica::{Ask, Options, RULES, Replicated, Rule, Service, Source};

use super::kv::Message;

/// The node: `Replicated<Registers>`.
pub type Node = Replicated<Registers>;

/// Creates the node from its arguments.
///
/// # Errors
/// If an argument is unknown or has an invalid value.
pub fn new(args: &[String]) -> Result<Node, String> {
    options(args).map(with_options)
}

/// Parses the options of a replicated node.
pub(super) fn options(args: &[String]) -> Result<Options, String> {
    let mut options = Options::usual();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let mut number = || {
            let value = args.next().and_then(|value| value.parse::<u64>().ok());
            value
                .filter(|&value| value > 0)
                .ok_or_else(|| format!("{arg} requires a positive number"))
        };
        match arg.as_str() {
            "--snapshot-entries" => {
                options.snapshot_entries = number()?;
                options.raft.catch_up = options.snapshot_entries / 2;
            }
            // The heartbeat interval is a tenth of the election timeout, as it is by default.
            "--election-ms" => {
                options.raft.election = Duration::from_millis(number()?);
                options.raft.lonely = options.raft.election;
                options.raft.beat = Duration(options.raft.election.0 / 10);
            }
            "--append-bytes" => {
                options.raft.append_bytes = usize::try_from(number()?).unwrap_or(usize::MAX);
            }
            "--wait-ms" => options.wait = Duration::from_millis(number()?),
            "--shuffle-ms" => options.shuffle = Some(Duration::from_millis(number()?)),
            // Available only in test builds, to demonstrate why each rule is needed.
            "--without" if cfg!(feature = "switches") => {
                let rule = args.next().and_then(|name| Rule::find(name));
                let names: Vec<_> = RULES.iter().map(|known| known.name).collect();
                let names = names.join(" ");
                options.raft.without =
                    Some(rule.ok_or_else(|| format!("{arg} requires one of: {names}"))?);
            }
            _ => {
                let known = "--snapshot-entries N, --election-ms N, --append-bytes N (approximate \
                     size of the entries in one message), --wait-ms N (how long a request waits \
                     for a leader) and --shuffle-ms N (how often the voters change, ten times in \
                     all)";
                return Err(format!("raft accepts {known}; got {arg:?}"));
            }
        }
    }
    Ok(options)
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
pub(super) fn write_texts(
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
pub(super) fn read_texts(from: &mut Source<'_>) -> Result<BTreeMap<String, String>, WireError> {
    let text = |from: &mut Source<'_>| {
        let text = String::from_utf8(from.bytes()?);
        text.map_err(|error| WireError::Malformed(error.to_string()))
    };
    let count = from.u64()?;
    (0..count).map(|_| Ok((text(from)?, text(from)?))).collect()
}

/// Returns a digest of a map of strings.
pub(super) fn digest_of(pairs: impl Iterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> u64 {
    pairs.fold(0, |sum, (key, value)| {
        mix(sum ^ mix(hash_text(key.as_ref())) ^ hash_text(value.as_ref()))
    })
}
