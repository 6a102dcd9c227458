//! Extraction of the keys that a request accesses.

use squall_raft_kv::message::{Word, keys_of};
use squall_raft_kv::words::{Change, Question};

/// The keys that a request accesses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum About<'w> {
    /// Specific keys.
    Keys(Vec<&'w [u8]>),
    /// All keys.
    All,
}

/// Returns the keys that a request accesses.
pub(crate) fn about(word: &Word) -> About<'_> {
    match word {
        Word::Get(key)
        | Word::Set { key, .. }
        | Word::Cas { key, .. }
        | Word::Swap { key, .. }
        | Word::DelIfEq { key, .. } => About::Keys(vec![key]),
        Word::Del(keys) => About::Keys(keys.iter().map(Vec::as_slice).collect()),
        Word::Ask(question) => of_question(question),
        Word::Change(change) => of_change(change),
        Word::Exec(transaction) => {
            let watched = transaction.watched.iter().map(|(key, _)| key.as_slice());
            let mut keys: Vec<_> = watched.collect();
            for word in &transaction.words {
                match about(word) {
                    About::Keys(more) => keys.extend(more),
                    About::All => return About::All,
                }
            }
            About::Keys(keys)
        }
        // The remaining messages have no keys, or are responses.
        _ => About::Keys(Vec::new()),
    }
}

fn of_question(question: &Question) -> About<'_> {
    match question {
        Question::Get(key)
        | Question::StrLen(key)
        | Question::GetRange { key, .. }
        | Question::Type(key)
        | Question::ExpireTime(key)
        | Question::PExpireTime(key) => About::Keys(vec![key]),
        Question::MGet(keys) | Question::Exists(keys) => {
            About::Keys(keys.iter().map(Vec::as_slice).collect())
        }
        Question::DbSize | Question::Keys(_) | Question::Scan { .. } => About::All,
        Question::Call(words) => About::Keys(keys_of(words)),
    }
}

fn of_change(change: &Change) -> About<'_> {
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
        | Change::Extend { key, .. } => About::Keys(vec![key]),
        Change::MSet { pairs, .. } => {
            About::Keys(pairs.iter().step_by(2).map(Vec::as_slice).collect())
        }
        Change::Rename { key, to, .. } => About::Keys(vec![key, to]),
        Change::FlushAll | Change::Announce(Some(_)) => About::All,
        // Any group can report this setting.
        Change::Announce(None) => About::Keys(Vec::new()),
        // The watched keys are sent along with it in a transaction.
        Change::Watch => About::Keys(Vec::new()),
        Change::Call(words) => About::Keys(keys_of(words)),
    }
}
