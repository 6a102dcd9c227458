//! The requests of feature level 1. The public enums cannot gain variants, so these are carried by
//! [`Change::Call`] and [`Question::Call`], under names that clients cannot send.

use squall_node::WireError;
use squall_node::binary::Reader;

use super::{Change, Question, Reply, Transaction};
use crate::command_table::is_added;
use crate::message::Word;

/// A script for the leader to run: its flags, its source, the number of keys, the keys and the
/// arguments. It never reaches the log.
pub(crate) const SCRIPT: &str = "sq.script";
/// The effects of a script: its encoded reply, and its writes as a transaction.
pub(crate) const EFFECTS: &str = "sq.effects";
/// `PUBLISH`: the channel, the message and the number to reply with.
pub(crate) const PUBLISH: &str = "publish";

/// The cursor that marks a [`Reply::Page`] as an encoded reply. Real cursors have 53 bits.
const ENCODED: u64 = u64::MAX;

impl Reply {
    /// Returns a reply that is sent to the client as it is.
    pub(crate) fn encoded(bytes: Vec<u8>) -> Self {
        Self::Page(ENCODED, vec![bytes])
    }

    #[cfg(feature = "doors")]
    pub(crate) fn as_encoded(&self) -> Option<&[u8]> {
        if let Self::Page(ENCODED, parts) = self { parts.first().map(Vec::as_slice) } else { None }
    }
}

impl Word {
    /// Returns the arguments of a write, if it is a call with this name.
    pub(crate) fn call(&self, name: &str) -> Option<&[Vec<u8>]> {
        let Self::Change(Change::Call(words)) = self else { return None };
        words.split_first().filter(|(first, _)| *first == name.as_bytes()).map(|(_, args)| args)
    }

    /// Returns whether this request consists only of the arguments of one command. A transaction or
    /// a script may be much larger than the `EXEC` or `EVALSHA` that produced it.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        !matches!(self, Self::Exec(_)) && self.call(SCRIPT).is_none()
    }

    /// Returns whether this request, or a part of this transaction, satisfies `test`.
    pub(crate) fn any(&self, test: &impl Fn(&Self) -> bool) -> bool {
        if let Self::Exec(transaction) = self {
            transaction.words.iter().any(test)
        } else {
            test(self)
        }
    }

    /// Returns whether members at feature level 0 lack some part of this request.
    pub(crate) fn is_added(&self) -> bool {
        self.any(&|word| match word {
            Self::Change(Change::Call(words)) | Self::Ask(Question::Call(words)) => {
                words.first().is_some_and(|name| name.starts_with(b"sq.") || is_added(name))
            }
            _ => false,
        })
    }

    #[cfg(feature = "doors")]
    pub(crate) fn effects(reply: Vec<u8>, words: Vec<Self>) -> Self {
        let mut writes = Vec::new();
        Transaction { watched: Vec::new(), words }.encode(&mut writes);
        Self::Change(Change::Call(vec![EFFECTS.into(), reply, writes]))
    }
}

/// Decodes the writes of [`EFFECTS`].
pub(crate) fn writes_of(encoded: &[u8]) -> Result<Vec<Word>, WireError> {
    Transaction::decode(&mut Reader::new(encoded)).map(|transaction| transaction.words)
}
