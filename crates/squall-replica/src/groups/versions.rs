//! Values with versions, and what members say about them when no leader is asked.

use alloc::vec::Vec;

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};

use super::message::group;

/// Orders the writes of a key: the greater one wins. Zero: it was never written without a leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// The writer's clock in microseconds since 1970, or more than any version that it has seen.
    pub time_us: u64,
    /// A random number, for writes of the same microsecond.
    pub tie: u64,
}

/// What a key holds, and since which write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versioned {
    /// The write.
    pub version: Version,
    /// `None`: nothing. With a version that is a tombstone, which keeps older values out.
    pub value: Option<Vec<u8>>,
}

impl Versioned {
    /// Appends its bytes.
    pub fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.version.time_us);
        put_u64(out, self.version.tie);
        out.push(u8::from(self.value.is_some()));
        self.value.iter().for_each(|value| put_bytes(out, value));
    }

    /// Reads these.
    ///
    /// # Errors
    /// If they end too early.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let version = Version { time_us: from.u64()?, tie: from.u64()? };
        let value = if from.u8()? == 1 { Some(from.bytes()?.to_vec()) } else { None };
        Ok(Self { version, value })
    }
}

/// A request that needs no leader: it depends on nothing but the last write of one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access<'r> {
    /// Reads this key.
    Read(&'r [u8]),
    /// Gives this key a value, or removes it.
    Write(&'r [u8], Option<&'r [u8]>),
}

/// A key, and the group that has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub(super) group: u16,
    pub(super) key: Vec<u8>,
}

impl Place {
    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_u32(out, self.group.into());
        put_bytes(out, &self.key);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(Self { group: group(from)?, key: from.bytes()?.to_vec() })
    }
}

/// A step of a request without a leader, between the member that was asked and a copy of the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exchange {
    /// What do you have?
    Query {
        /// Of which key.
        place: Place,
        /// Only a copy may answer that has everything that it ever told or acknowledged.
        is_strict: bool,
    },
    /// This.
    Found(Versioned),
    /// Keep this, unless you have something newer.
    Keep(Place, Versioned),
    /// It is on disk, or something newer is.
    Kept,
}

const QUERY: &str = "query";
const FOUND: &str = "found";
const KEEP: &str = "keep";
const KEPT: &str = "kept";
/// Names that clients' own binary words cannot have.
pub(super) const NAMES: [&str; 4] = [QUERY, FOUND, KEEP, KEPT];

impl Exchange {
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Query { .. } => QUERY,
            Self::Found(_) => FOUND,
            Self::Keep(..) => KEEP,
            Self::Kept => KEPT,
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
            QUERY => Self::Query { place: Place::decode(from)?, is_strict: from.u8()? == 1 },
            FOUND => Self::Found(Versioned::decode(from)?),
            KEEP => Self::Keep(Place::decode(from)?, Versioned::decode(from)?),
            KEPT => Self::Kept,
            _ => return Err(WireError::UnknownName),
        })
    }
}
