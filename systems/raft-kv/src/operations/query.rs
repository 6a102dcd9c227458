//! Read-only commands.

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};

use super::{
    Kind, put_byte_strings, put_signed, read_byte_strings, read_bytes, read_signed,
    unknown_message_error,
};

/// A read-only command. Expired keys are treated as absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// Reads the value of a key.
    Get(Vec<u8>),
    /// Reads the values of several keys.
    MGet(Vec<Vec<u8>>),
    /// Counts how many of these keys exist. A repeated key is counted each time.
    Exists(Vec<Vec<u8>>),
    /// Reads the length of a value.
    StrLen(Vec<u8>),
    /// Reads an inclusive range of a value's bytes. Negative offsets count from the end.
    GetRange {
        /// The key.
        key: Vec<u8>,
        /// Offset of the first byte.
        first: i64,
        /// Offset of the last byte.
        last: i64,
    },
    /// Counts all keys.
    DbSize,
    /// Reads the type of a key's value.
    Type(Vec<u8>),
    /// Lists all keys that match a pattern.
    Keys(Vec<u8>),
    /// Lists one page of keys, with the cursor for the next page.
    Scan {
        /// The cursor from the previous response, or 0 to start.
        cursor: u64,
        /// An optional pattern that keys must match.
        pattern: Option<Vec<u8>>,
        /// Approximate number of keys to examine.
        count: u64,
        /// The type filter.
        kind: TypeFilter,
    },
    /// Reads a key's expiry time, in seconds since the Unix epoch.
    ExpireTime(Vec<u8>),
    /// Reads a key's expiry time, in milliseconds since the Unix epoch.
    PExpireTime(Vec<u8>),
    /// A Redis command, with its arguments, that reads a list, hash, set or sorted set.
    Call(Vec<Vec<u8>>),
}

/// A filter on the type of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypeFilter {
    /// Matches no keys, because the requested type does not exist.
    None,
    /// Matches all keys.
    All,
    /// Matches keys of this type.
    Of(Kind),
}

impl TypeFilter {
    const fn to_tag(self) -> u8 {
        match self {
            Self::None => 0,
            Self::All => 1,
            Self::Of(kind) => 2 + kind as u8,
        }
    }

    fn from_tag(number: u8) -> Result<Self, WireError> {
        Ok(match number {
            0 => Self::None,
            1 => Self::All,
            number => Self::Of(Kind::from_tag(number - 2)?),
        })
    }
}

impl Query {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let mut one = |tag: u8, key: &[u8]| {
            out.push(tag);
            put_bytes(out, key);
        };
        match self {
            Self::Get(key) => one(0, key),
            Self::StrLen(key) => one(3, key),
            Self::Type(key) => one(6, key),
            Self::Keys(pattern) => one(7, pattern),
            Self::ExpireTime(key) => one(9, key),
            Self::PExpireTime(key) => one(10, key),
            Self::MGet(keys) | Self::Exists(keys) => {
                out.push(if matches!(self, Self::MGet(_)) { 1 } else { 2 });
                put_byte_strings(out, keys.iter());
            }
            Self::GetRange { key, first, last } => {
                one(4, key);
                put_signed(out, *first);
                put_signed(out, *last);
            }
            Self::DbSize => out.push(5),
            Self::Call(parts) => {
                out.push(11);
                put_byte_strings(out, parts.iter());
            }
            Self::Scan { cursor, pattern, count, kind } => {
                out.push(8);
                put_u64(out, *cursor);
                put_u64(out, *count);
                out.push(kind.to_tag());
                put_byte_strings(out, pattern.as_slice().iter());
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match from.u8()? {
            0 => Self::Get(read_bytes(from)?),
            1 => Self::MGet(read_byte_strings(from)?),
            2 => Self::Exists(read_byte_strings(from)?),
            3 => Self::StrLen(read_bytes(from)?),
            4 => Self::GetRange {
                key: read_bytes(from)?,
                first: read_signed(from)?,
                last: read_signed(from)?,
            },
            5 => Self::DbSize,
            6 => Self::Type(read_bytes(from)?),
            7 => Self::Keys(read_bytes(from)?),
            8 => {
                let (cursor, count, kind) =
                    (from.u64()?, from.u64()?, TypeFilter::from_tag(from.u8()?)?);
                Self::Scan { cursor, pattern: read_byte_strings(from)?.pop(), count, kind }
            }
            9 => Self::ExpireTime(read_bytes(from)?),
            10 => Self::PExpireTime(read_bytes(from)?),
            11 => Self::Call(read_byte_strings(from)?),
            _ => return Err(unknown_message_error()),
        })
    }
}
