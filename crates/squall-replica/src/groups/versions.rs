//! Versioned values, and the messages of leaderless requests.

use alloc::vec::Vec;

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};

use super::message::read_group_id;

/// The version of a write; the highest wins. Zero means that the key has had no leaderless write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// The writer's clock in microseconds since 1970, raised if necessary to exceed every version
    /// that it has seen.
    pub time_us: u64,
    /// A random number that breaks ties between writes in the same microsecond.
    pub tie: u64,
}

/// A key's value and version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versioned {
    /// The version of the write that set the value.
    pub version: Version,
    /// The value. `None` with a nonzero version is a tombstone, which keeps older values from
    /// reappearing.
    pub value: Option<Vec<u8>>,
}

impl Versioned {
    /// Appends the binary encoding to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.version.time_us);
        put_u64(out, self.version.tie);
        out.push(u8::from(self.value.is_some()));
        self.value.iter().for_each(|value| put_bytes(out, value));
    }

    /// Decodes the output of [`Versioned::encode`].
    ///
    /// # Errors
    /// Fails if the input is truncated.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let version = Version { time_us: from.u64()?, tie: from.u64()? };
        let value = if from.u8()? == 1 { Some(from.bytes()?.to_vec()) } else { None };
        Ok(Self { version, value })
    }
}

/// A request that needs no leader, because it depends only on the last write to one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAccess<'r> {
    /// Reads a key.
    Read(&'r [u8]),
    /// Sets a key, or deletes it if the value is `None`.
    Write(&'r [u8], Option<&'r [u8]>),
}

/// A key and the group that owns it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupKey {
    pub(super) group: u16,
    pub(super) key: Vec<u8>,
}

impl GroupKey {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_u32(out, self.group.into());
        put_bytes(out, &self.key);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(Self { group: read_group_id(from)?, key: from.bytes()?.to_vec() })
    }
}

/// A message between the coordinator of a leaderless request and a replica of the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumMessage {
    /// Asks a replica for a key's value and version.
    Query {
        /// The key to look up.
        place: GroupKey,
        /// If set, a replica responds only if it has every write that it ever reported or
        /// acknowledged.
        is_strict: bool,
    },
    /// The response to `Query`.
    Found(Versioned),
    /// Asks a replica to store a value, unless it has a newer one.
    Keep(GroupKey, Versioned),
    /// The response to `Keep`: the value, or a newer one, is durable.
    Kept,
}

const QUERY: &str = "query";
const FOUND: &str = "found";
const STORE: &str = "keep";
const STORED: &str = "kept";
/// Reserved message names, which binary client messages must not use.
pub(super) const RESERVED_NAMES: [&str; 4] = [QUERY, FOUND, STORE, STORED];

impl QuorumMessage {
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Query { .. } => QUERY,
            Self::Found(_) => FOUND,
            Self::Keep(..) => STORE,
            Self::Kept => STORED,
        }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Query { place, is_strict } => {
                place.encode(out);
                out.push(u8::from(*is_strict));
            }
            Self::Found(found) => found.encode(out),
            Self::Keep(place, new) => {
                place.encode(out);
                new.encode(out);
            }
            Self::Kept => {}
        }
    }

    pub(super) fn decode(name: &str, from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match name {
            QUERY => Self::Query { place: GroupKey::decode(from)?, is_strict: from.u8()? == 1 },
            FOUND => Self::Found(Versioned::decode(from)?),
            STORE => Self::Keep(GroupKey::decode(from)?, Versioned::decode(from)?),
            STORED => Self::Kept,
            _ => return Err(WireError::UnknownName),
        })
    }
}
