//! Extraction of the keys that a request accesses.

use squall_raft_kv::message::{Command, command_keys};
use squall_raft_kv::operations::{Change, Query};

/// The keys that a request accesses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AccessedKeys<'w> {
    /// Specific keys.
    Keys(Vec<&'w [u8]>),
    /// All keys.
    All,
}

/// Returns the keys that a request accesses.
pub(crate) fn accessed_keys(command: &Command) -> AccessedKeys<'_> {
    match command {
        Command::Get(key)
        | Command::Set { key, .. }
        | Command::Cas { key, .. }
        | Command::Swap { key, .. }
        | Command::DelIfEq { key, .. } => AccessedKeys::Keys(vec![key]),
        Command::Del(keys) => AccessedKeys::Keys(keys.iter().map(Vec::as_slice).collect()),
        Command::Ask(question) => keys_of_query(question),
        Command::Change(change) => keys_of_change(change),
        Command::Exec(transaction) => {
            let watched = transaction.watched.iter().map(|(key, _)| key.as_slice());
            let mut keys: Vec<_> = watched.collect();
            for command in &transaction.words {
                match accessed_keys(command) {
                    AccessedKeys::Keys(more) => keys.extend(more),
                    AccessedKeys::All => return AccessedKeys::All,
                }
            }
            AccessedKeys::Keys(keys)
        }
        // The remaining messages have no keys, or are responses.
        _ => AccessedKeys::Keys(Vec::new()),
    }
}

fn keys_of_query(question: &Query) -> AccessedKeys<'_> {
    match question {
        Query::Get(key)
        | Query::StrLen(key)
        | Query::GetRange { key, .. }
        | Query::Type(key)
        | Query::ExpireTime(key)
        | Query::PExpireTime(key) => AccessedKeys::Keys(vec![key]),
        Query::MGet(keys) | Query::Exists(keys) => {
            AccessedKeys::Keys(keys.iter().map(Vec::as_slice).collect())
        }
        Query::DbSize | Query::Keys(_) | Query::Scan { .. } => AccessedKeys::All,
        Query::Call(words) => AccessedKeys::Keys(command_keys(words)),
    }
}

fn keys_of_change(change: &Change) -> AccessedKeys<'_> {
    match change {
        Change::Set { key, .. }
        | Change::IncrBy { key, .. }
        | Change::IncrByFloat { key, .. }
        | Change::Append { key, .. }
        | Change::SetRange { key, .. }
        | Change::GetDel(key)
        | Change::GetEx { key, .. }
        | Change::Expire { key, .. }
        | Change::Ttl { key, .. }
        | Change::Merge { key, .. }
        | Change::Extend { key, .. } => AccessedKeys::Keys(vec![key]),
        Change::MSet { pairs, .. } => {
            AccessedKeys::Keys(pairs.iter().step_by(2).map(Vec::as_slice).collect())
        }
        Change::Rename { key, to, .. } => AccessedKeys::Keys(vec![key, to]),
        Change::FlushAll | Change::Announce(Some(_)) => AccessedKeys::All,
        // Any group can report this setting.
        Change::Announce(None) => AccessedKeys::Keys(Vec::new()),
        // The watched keys are sent along with it in a transaction.
        Change::Watch => AccessedKeys::Keys(Vec::new()),
        Change::Call(words) => AccessedKeys::Keys(command_keys(words)),
    }
}
