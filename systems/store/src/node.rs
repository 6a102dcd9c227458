//! A member, which hosts some of the groups and knows where the others are.

use squall_node::{Launcher, Refusal, code, hash_text, mix};
use squall_raft_kv::message::Word;
use squall_raft_kv::slot;
use squall_raft_kv::state::{Kv, Store};
use squall_raft_kv::words::{Change, Expiry, Question};
use squall_replica::groups::{Access, Groups, Spread, Version, Versioned};
use squall_replica::{Ask, Service, needs_upgrade};

use crate::keys::{About, about};
use crate::scan;

/// The sharded key-value node.
pub type Node = Groups<Spreading>;

/// Returns the production node for the simulator. `make` creates each incarnation.
#[must_use]
pub fn launcher(make: Box<dyn Fn() -> Node + Send + Sync>) -> Launcher {
    Launcher::cloneable(make)
}

/// The service that routes client messages to groups by key.
#[derive(Clone, Copy, Debug)]
pub struct Spreading;

/// The feature level at which a leader passes published messages on to the other members.
const PUBLISH_LEVEL: u32 = 3;

/// The error for a request whose keys are in different slots.
const CROSS_SLOT: &str = "CROSSSLOT Keys in request don't hash to the same slot";
const NOT_TOGETHER: &str =
    "a transaction in a cluster must use a single slot, and cannot include commands on all keys";

impl Service for Spreading {
    type Message = Word;
    type State = Store;

    fn initial() -> Store {
        Kv::initial()
    }

    fn ask(request: &Word) -> Result<Ask<Store>, Refusal> {
        Kv::ask(request)
    }

    fn may_free_space(request: &Word) -> bool {
        Kv::may_free_space(request)
    }

    fn answer_in_advance(request: &Word) -> Option<Word> {
        Kv::answer_in_advance(request)
    }

    fn adapt_to_older_members(request: &mut Word) -> Result<(), Refusal> {
        Kv::adapt_to_older_members(request)
    }

    fn adapt_to_level(request: &mut Word, level: u32) -> Result<(), Refusal> {
        if level < PUBLISH_LEVEL && request.publishes() {
            return Err(needs_upgrade());
        }
        Kv::adapt_to_level(request, level)
    }

    fn as_command(request: &Word) -> Option<&Word> {
        Kv::as_command(request)
    }

    fn prefetch(state: &Store, requests: &mut dyn Iterator<Item = &Word>) {
        Kv::prefetch(state, requests);
    }

    fn answer(answer: Word) -> Word {
        answer
    }
}

impl Spread for Spreading {
    fn slot(request: &Word) -> Result<Option<u16>, Refusal> {
        let refused =
            |text: &str| Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() };
        // Fast path for the most common requests, which avoids building a key list.
        if let Word::Get(key) | Word::Set { key, .. } = request {
            return Ok(Some(slot(key)));
        }
        let keys = match about(request) {
            About::Keys(keys) => keys,
            // The transaction would run in every group, including those that do not own its keys.
            About::All if matches!(request, Word::Exec(_)) => return Err(refused(NOT_TOGETHER)),
            About::All => return Ok(None),
        };
        let mut slots = keys.into_iter().map(slot);
        let first = slots.next().unwrap_or(0);
        if slots.any(|other| other != first) {
            return Err(refused(CROSS_SLOT));
        }
        Ok(Some(first))
    }

    fn together(request: &Word, answers: Vec<Word>) -> Word {
        match request {
            Word::Ask(Question::DbSize) => Word::Number(answers.iter().map(number).sum()),
            Word::Ask(Question::Keys(_)) => {
                let keys = answers.into_iter().flat_map(|answer| match answer {
                    Word::Values(keys) => keys,
                    _ => Vec::new(),
                });
                Word::Values(keys.collect())
            }
            Word::Ask(Question::Scan { cursor, .. }) => scan::merge(*cursor, &answers),
            _ => Self::done(),
        }
    }

    fn done() -> Word {
        Word::Done(true)
    }

    fn keys(request: &Word) -> Vec<&[u8]> {
        match about(request) {
            About::Keys(keys) => keys,
            About::All => Vec::new(),
        }
    }

    fn keys_count(state: &Store) -> usize {
        state.keys_count()
    }

    fn access(request: &Word) -> Option<Access<'_>> {
        match request {
            Word::Get(key) => Some(Access::Read(key)),
            Word::Ask(Question::Exists(keys)) if keys.len() == 1 => Some(Access::Read(&keys[0])),
            Word::Del(keys) if keys.len() == 1 => Some(Access::Write(&keys[0], None)),
            Word::Set { key, value, only_if: None }
            | Word::Change(Change::Set {
                key,
                value,
                only_if: None,
                expiry: Expiry::Never,
                gives_old: false,
            }) => Some(Access::Write(key, Some(value))),
            _ => None,
        }
    }

    fn accessed(request: &Word, found: Option<Vec<u8>>) -> Word {
        match request {
            Word::Get(_) => Word::Value(found),
            Word::Ask(_) | Word::Del(_) => Word::Changed(found.is_some().into()),
            _ => Word::Done(true),
        }
    }

    fn version(state: &Store, key: &[u8]) -> Version {
        state.version(key)
    }

    fn versioned(state: &Store, key: &[u8]) -> Versioned {
        state.versioned(key)
    }

    fn merge(key: &[u8], new: Versioned) -> Word {
        Word::Change(Change::Merge { key: key.to_vec(), new })
    }

    fn scanned_groups(request: &Word) -> Option<u64> {
        scan::groups(request)
    }

    fn restart_scan(request: Word, groups: u64) -> Word {
        scan::restart(request, groups)
    }

    fn for_one_group(request: &Word) -> Word {
        scan::for_one_group(request.clone())
    }

    /// As in Redis Cluster, published messages reach every member, but keyspace notifications do not.
    fn split_announcement(announcement: &mut Word) -> Option<Word> {
        let Word::Values(messages) = announcement else { return None };
        let is_local = |channel: &[u8]| {
            channel.starts_with(b"__keyspace@0__:") || channel.starts_with(b"__keyevent@0__:")
        };
        let (mut all, mut shared) = (std::mem::take(messages).into_iter(), Vec::new());
        while let (Some(channel), Some(message)) = (all.next(), all.next()) {
            let list =
                if channel.as_deref().is_some_and(is_local) { &mut *messages } else { &mut shared };
            list.extend([channel, message]);
        }
        (!shared.is_empty()).then_some(Word::Values(shared))
    }

    fn is_called(name: &str, so: &str) -> bool {
        name == so || id(name) == so
    }
}

fn number(answer: &Word) -> i64 {
    match answer {
        Word::Number(number) => *number,
        Word::Changed(count) => i64::try_from(*count).unwrap_or(i64::MAX),
        _ => 0,
    }
}

/// Returns a member's Redis node id: 40 hex digits that never change.
pub(crate) fn id(name: &str) -> String {
    let first = hash_text(name);
    format!("{first:016x}{:016x}{:08x}", mix(first), mix(first ^ 1) >> 32)
}
