//! The types of values.

use squall_node::WireError;

use crate::operations::Kind;

/// The type of a key's value. Unlike the public [`Kind`], it can gain variants. Snapshots store the
/// discriminant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueType {
    String,
    List,
    Set,
    SortedSet,
    Hash,
    Stream,
}

impl ValueType {
    const ALL: [Self; 6] =
        [Self::String, Self::List, Self::Set, Self::SortedSet, Self::Hash, Self::Stream];

    pub(super) fn decode(number: u64) -> Result<Self, WireError> {
        let known = Self::ALL.into_iter().find(|it| *it as u64 == number);
        known.ok_or_else(|| {
            WireError::Malformed("unknown type, probably from a newer version".to_owned())
        })
    }

    pub(super) const fn kind(self) -> Option<Kind> {
        match self {
            Self::String => Some(Kind::Text),
            Self::List => Some(Kind::List),
            Self::Set => Some(Kind::Set),
            Self::SortedSet => Some(Kind::SortedSet),
            Self::Hash => Some(Kind::Hash),
            Self::Stream => None,
        }
    }

    /// Returns the type's Redis name.
    pub(super) fn name(self) -> &'static str {
        self.kind().map_or("stream", Kind::name)
    }
}
