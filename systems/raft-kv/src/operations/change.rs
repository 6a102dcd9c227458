//! Write commands. Each is a single log entry and takes effect atomically.

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_replica::groups::Versioned;

use super::{
    EventClasses, put_byte_strings, put_signed, read_byte_strings, read_bytes, read_signed,
    unknown_message_error,
};

/// A command that modifies keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Sets the value of a key.
    Set {
        /// The key.
        key: Vec<u8>,
        /// The value.
        value: Vec<u8>,
        /// Sets the key only if it exists (`Some(true)`) or only if it does not (`Some(false)`).
        only_if: Option<bool>,
        /// When the key expires.
        expiry: Expiry,
        /// Whether to return the key's previous value.
        gives_old: bool,
    },
    /// Sets several keys.
    MSet {
        /// Keys, each followed by its value.
        pairs: Vec<Vec<u8>>,
        /// Sets the keys only if none of them exists.
        only_new: bool,
    },
    /// Increments an integer value.
    IncrBy {
        /// The key.
        key: Vec<u8>,
        /// The increment.
        by: i64,
    },
    /// Increments a floating-point value.
    IncrByFloat {
        /// The key.
        key: Vec<u8>,
        /// The increment, as a decimal string.
        by: Vec<u8>,
    },
    /// Appends bytes to a value.
    Append {
        /// The key.
        key: Vec<u8>,
        /// The bytes to append.
        tail: Vec<u8>,
    },
    /// Overwrites part of a value, extending it if necessary.
    SetRange {
        /// The key.
        key: Vec<u8>,
        /// The offset at which to start writing.
        offset: u64,
        /// The bytes to write.
        part: Vec<u8>,
    },
    /// Removes a key and returns its value.
    GetDel(Vec<u8>),
    /// Returns the value of a key and changes its expiry.
    GetEx {
        /// The key.
        key: Vec<u8>,
        /// The new expiry.
        expiry: Expiry,
    },
    /// Renames a key.
    Rename {
        /// The key.
        key: Vec<u8>,
        /// The new name.
        to: Vec<u8>,
        /// Renames the key only if the new name is not in use.
        only_new: bool,
    },
    /// Removes all keys.
    FlushAll,
    /// Changes a key's expiry.
    Expire {
        /// The key.
        key: Vec<u8>,
        /// The new expiry.
        expiry: Expiry,
        /// The condition under which the expiry is changed.
        when: ExpireCondition,
    },
    /// Returns a key's remaining time to live. Only the log records the time, so this read also
    /// needs an entry.
    Ttl {
        /// The key.
        key: Vec<u8>,
        /// Whether to return milliseconds rather than seconds.
        in_ms: bool,
    },
    /// Starts a watch, which enables change tracking. Returns [`Command::Watched`].
    ///
    /// [`Command::Watched`]: crate::message::Command::Watched
    Watch,
    /// Extends a key's expiry if it has the expected value. A lock holder uses this to renew its
    /// lock.
    Extend {
        /// The key.
        key: Vec<u8>,
        /// The expected current value.
        expected: Vec<u8>,
        /// Time to live in milliseconds, counted from when the change is applied.
        ms: u64,
        /// The expiry time, in milliseconds since the Unix epoch.
        unix_ms: u64,
        /// Whether the time is added to the key's remaining time to live.
        adds: bool,
        /// Extends the key only if it already has an expiry.
        only_volatile: bool,
    },
    /// A Redis command, with its arguments, that modifies a list, hash, set or sorted set.
    Call(Vec<Vec<u8>>),
    /// A leaderless write. It takes effect only if its version is the newest for its key.
    Merge {
        /// The key.
        key: Vec<u8>,
        /// The new value and its version.
        new: Versioned,
    },
    /// Sets the classes of keyspace notifications to publish, or reads the setting if `None`.
    Announce(Option<EventClasses>),
}

/// When a key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// The key never expires.
    Never,
    /// The key keeps its current expiry.
    Unchanged,
    /// The key expires after a duration.
    After {
        /// Time to live in milliseconds, counted from when the change is applied.
        ms: u64,
        /// The expiry time as the client sees it, in milliseconds since the Unix epoch. Used only
        /// for reporting.
        unix_ms: u64,
    },
}

/// The condition under which [`Change::Expire`] takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpireCondition {
    /// Unconditionally.
    Always,
    /// The key has no expiry.
    IsPersistent,
    /// The key has an expiry.
    IsVolatile,
    /// The key has an expiry, and the new one is later.
    IsLater,
    /// The key has no expiry, or the new one is earlier.
    IsSooner,
    /// The key has an expiry, and the new one is earlier.
    IsVolatileAndSooner,
}

/// All conditions, indexed by their encoded value.
const EXPIRE_CONDITIONS: [ExpireCondition; 6] = [
    ExpireCondition::Always,
    ExpireCondition::IsPersistent,
    ExpireCondition::IsVolatile,
    ExpireCondition::IsLater,
    ExpireCondition::IsSooner,
    ExpireCondition::IsVolatileAndSooner,
];

impl Expiry {
    fn encode(self, out: &mut Vec<u8>) {
        match self {
            Self::Never => out.push(0),
            Self::Unchanged => out.push(1),
            Self::After { ms, unix_ms } => {
                out.push(2);
                put_u64(out, ms);
                put_u64(out, unix_ms);
            }
        }
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match from.u8()? {
            0 => Self::Never,
            1 => Self::Unchanged,
            2 => Self::After { ms: from.u64()?, unix_ms: from.u64()? },
            _ => return Err(unknown_message_error()),
        })
    }
}

/// Encodes an existence condition as a byte.
fn encode_condition(only_if: Option<bool>) -> u8 {
    only_if.map_or(0, |must_be| 1 + u8::from(must_be))
}

fn put_pair(out: &mut Vec<u8>, tag: u8, parts: [&[u8]; 2]) {
    out.push(tag);
    parts.into_iter().for_each(|part| put_bytes(out, part));
}

impl Change {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let mut begin = |tag: u8, key: &[u8]| {
            out.push(tag);
            put_bytes(out, key);
        };
        match self {
            Self::Set { key, value, only_if, expiry, gives_old } => {
                begin(0, key);
                put_bytes(out, value);
                out.extend([encode_condition(*only_if), u8::from(*gives_old)]);
                expiry.encode(out);
            }
            Self::MSet { pairs, only_new } => {
                out.extend([1, u8::from(*only_new)]);
                put_byte_strings(out, pairs.iter());
            }
            Self::IncrBy { key, by } => {
                begin(2, key);
                put_signed(out, *by);
            }
            Self::IncrByFloat { key, by } => put_pair(out, 12, [key, by]),
            Self::Append { key, tail } => put_pair(out, 3, [key, tail]),
            Self::SetRange { key, offset, part } => {
                begin(4, key);
                put_u64(out, *offset);
                put_bytes(out, part);
            }
            Self::GetDel(key) => begin(5, key),
            Self::GetEx { key, expiry } => {
                begin(6, key);
                expiry.encode(out);
            }
            Self::Rename { key, to, only_new } => {
                begin(7, key);
                put_bytes(out, to);
                out.push(u8::from(*only_new));
            }
            Self::FlushAll => out.push(8),
            Self::Expire { key, expiry, when } => {
                begin(9, key);
                expiry.encode(out);
                out.push(*when as u8);
            }
            Self::Ttl { key, in_ms } => {
                begin(10, key);
                out.push(u8::from(*in_ms));
            }
            Self::Watch => out.push(11),
            Self::Extend { key, expected, ms, unix_ms, adds, only_volatile } => {
                begin(14, key);
                put_bytes(out, expected);
                put_u64(out, *ms);
                put_u64(out, *unix_ms);
                out.extend([u8::from(*adds), u8::from(*only_volatile)]);
            }
            Self::Call(parts) => {
                out.push(13);
                put_byte_strings(out, parts.iter());
            }
            Self::Merge { key, new } => {
                begin(15, key);
                new.encode(out);
            }
            Self::Announce(None) => out.push(16),
            Self::Announce(Some(EventClasses(bits))) => {
                out.push(17);
                out.extend(bits.to_le_bytes());
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match from.u8()? {
            0 => {
                let (key, value, flag) = (read_bytes(from)?, read_bytes(from)?, from.u8()?);
                let (only_if, gives_old) = ((flag > 0).then_some(flag == 2), from.u8()? == 1);
                Self::Set { key, value, only_if, expiry: Expiry::decode(from)?, gives_old }
            }
            1 => {
                let only_new = from.u8()? == 1;
                Self::MSet { pairs: read_byte_strings(from)?, only_new }
            }
            2 => Self::IncrBy { key: read_bytes(from)?, by: read_signed(from)? },
            3 => Self::Append { key: read_bytes(from)?, tail: read_bytes(from)? },
            4 => Self::SetRange {
                key: read_bytes(from)?,
                offset: from.u64()?,
                part: read_bytes(from)?,
            },
            5 => Self::GetDel(read_bytes(from)?),
            6 => Self::GetEx { key: read_bytes(from)?, expiry: Expiry::decode(from)? },
            7 => Self::Rename {
                key: read_bytes(from)?,
                to: read_bytes(from)?,
                only_new: from.u8()? == 1,
            },
            8 => Self::FlushAll,
            9 => {
                let (key, expiry) = (read_bytes(from)?, Expiry::decode(from)?);
                let when = *EXPIRE_CONDITIONS
                    .get(usize::from(from.u8()?))
                    .ok_or_else(unknown_message_error)?;
                Self::Expire { key, expiry, when }
            }
            10 => Self::Ttl { key: read_bytes(from)?, in_ms: from.u8()? == 1 },
            11 => Self::Watch,
            12 => Self::IncrByFloat { key: read_bytes(from)?, by: read_bytes(from)? },
            13 => Self::Call(read_byte_strings(from)?),
            14 => Self::Extend {
                key: read_bytes(from)?,
                expected: read_bytes(from)?,
                ms: from.u64()?,
                unix_ms: from.u64()?,
                adds: from.u8()? == 1,
                only_volatile: from.u8()? == 1,
            },
            15 => Self::Merge { key: read_bytes(from)?, new: Versioned::decode(from)? },
            16 => Self::Announce(None),
            17 => Self::Announce(Some(EventClasses(u16::from_le_bytes([from.u8()?, from.u8()?])))),
            _ => return Err(unknown_message_error()),
        })
    }
}
