//! Log entries, terms and indexes.

use squall_node::{Bytes, WireError, hash_bytes, mix};

use crate::cx::Cx;

/// A period with at most one leader (R §5.1). Terms are numbered from 1; 0 is before the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Term(pub u64);

/// A position in the log. Entries are numbered from 1; 0 precedes the first entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Index(pub u64);

impl Term {
    /// Returns the next term.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl Index {
    /// The index that precedes the first entry.
    pub const ZERO: Self = Self(0);

    /// Returns the next index.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the previous index, saturating at [`Index::ZERO`].
    #[must_use]
    pub const fn prev(self) -> Self {
        Self(self.0.saturating_sub(1))
    }
}

/// Identifies an entry: entries with the same term and index are identical (Log Matching, R §5.3).
///
/// IDs are ordered by term, then by index, as in R §5.4.1. One log is at least as up to date as
/// another if the ID of its last entry is greater or equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct EntryId {
    /// The term of the leader that created the entry.
    pub term: Term,
    /// The entry's position in the log.
    pub index: Index,
}

/// The type of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A no-op: a leader's first entry, which lets it commit entries from earlier terms (R §8).
    Noop,
    /// A command for the state machine.
    Command,
    /// A new membership configuration (R §6).
    Members,
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The entry's term and index.
    pub id: EntryId,
    /// The entry's type.
    pub kind: EntryKind,
    /// The encoded command or membership.
    pub data: Bytes,
}

impl Entry {
    /// Asserts Log Matching (R §5.3): entries with the same index and term are identical.
    pub(crate) fn assert_log_matching(&self, cx: &mut dyn Cx) {
        let EntryId { term, index } = self.id;
        let key = mix(term.0) ^ index.0;
        cx.agree("entries of one index and term are the same", key, &|| self.digest());
    }

    /// Asserts State Machine Safety (R §5.4.3): all members apply the same entry at this index.
    pub fn assert_state_machine_safety(&self, cx: &mut dyn Cx) {
        let value = || self.digest() ^ mix(self.id.term.0);
        cx.agree("all apply the same entry at an index", self.id.index.0, &value);
    }

    fn digest(&self) -> u64 {
        hash_bytes(&self.data) ^ u64::from(self.kind.to_u8())
    }
}

impl EntryKind {
    pub(crate) const fn to_u8(self) -> u8 {
        match self {
            Self::Noop => 0,
            Self::Command => 1,
            Self::Members => 2,
        }
    }

    pub(crate) fn from_u8(number: u8) -> Result<Self, WireError> {
        match number {
            0 => Ok(Self::Noop),
            1 => Ok(Self::Command),
            2 => Ok(Self::Members),
            _ => Err(WireError::Malformed(alloc::format!("unknown entry kind {number}"))),
        }
    }
}
