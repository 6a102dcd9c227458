//! What changes keys: each command takes effect whole, by one entry of the log.

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_replica::groups::Versioned;

use super::{Classes, all, bytes, put_all, put_signed, signed, unknown};

/// A change of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Gives a key a value.
    Set {
        /// The key.
        key: Vec<u8>,
        /// The value.
        value: Vec<u8>,
        /// Only if the key is there (`Some(true)`), or only if it is not.
        only_if: Option<bool>,
        /// When the key expires.
        expiry: Expiry,
        /// Whether the answer is the value that the key had.
        gives_old: bool,
    },
    /// Gives keys values.
    MSet {
        /// Keys, each followed by its value.
        pairs: Vec<Vec<u8>>,
        /// Only if none of the keys is there.
        only_new: bool,
    },
    /// Adds to a number.
    IncrBy {
        /// The key.
        key: Vec<u8>,
        /// What is added.
        by: i64,
    },
    /// Adds to a number that may have a point.
    IncrByFloat {
        /// The key.
        key: Vec<u8>,
        /// What is added, as text.
        by: Vec<u8>,
    },
    /// Adds bytes to the end of a value.
    Append {
        /// The key.
        key: Vec<u8>,
        /// The bytes.
        tail: Vec<u8>,
    },
    /// Replaces bytes of a value, and makes it longer if it must.
    SetRange {
        /// The key.
        key: Vec<u8>,
        /// Where the bytes begin.
        offset: u64,
        /// The bytes.
        part: Vec<u8>,
    },
    /// Removes a key, and gives its value.
    GetDel(Vec<u8>),
    /// Gives the value of a key, and changes when the key expires.
    GetEx {
        /// The key.
        key: Vec<u8>,
        /// When it expires.
        expiry: Expiry,
    },
    /// Gives a key another name.
    Rename {
        /// The key.
        key: Vec<u8>,
        /// Its new name.
        to: Vec<u8>,
        /// Only if no other key has it.
        only_new: bool,
    },
    /// Removes all keys.
    FlushAll,
    /// Changes when a key expires.
    Expire {
        /// The key.
        key: Vec<u8>,
        /// When it expires.
        expiry: Expiry,
        /// Only then.
        when: When,
    },
    /// How long a key has left. The log alone knows the time, so this is an entry, too.
    Ttl {
        /// The key.
        key: Vec<u8>,
        /// In milliseconds; otherwise in seconds.
        in_ms: bool,
    },
    /// Somebody watches keys from now on: changes are remembered. Answered with [`Word::Watched`].
    ///
    /// [`Word::Watched`]: crate::message::Word::Watched
    Watch,
    /// Lets a key expire later if it has an expected value: how the holder of a lock keeps it.
    Extend {
        /// The key.
        key: Vec<u8>,
        /// What it must have.
        expected: Vec<u8>,
        /// Milliseconds from the moment at which the change takes effect.
        ms: u64,
        /// When that is since 1970.
        unix_ms: u64,
        /// The time is added to what the key has left.
        adds: bool,
        /// Only if it expires.
        only_volatile: bool,
    },
    /// Changes a list, a hash, a set or a sorted set: a command of Redis with its arguments.
    Call(Vec<Vec<u8>>),
    /// What was written without a leader. It has an effect if its version is the newest of its key.
    Merge {
        /// The key.
        key: Vec<u8>,
        /// What it gets.
        new: Versioned,
    },
    /// Says which events of keys are announced from now on. `None`: only asks for that.
    Announce(Option<Classes>),
}

/// When a key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// Never.
    Never,
    /// When it would have expired without this change.
    Unchanged,
    /// After so long.
    After {
        /// Milliseconds from the moment at which the change takes effect.
        ms: u64,
        /// When that is, in milliseconds since 1970, to whoever has asked for it. It is only told.
        unix_ms: u64,
    },
}

/// Under which condition [`Change::Expire`] has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// Always.
    Always,
    /// The key never expires.
    IsPersistent,
    /// The key expires.
    IsVolatile,
    /// It expires, and will do so later than before.
    IsLater,
    /// It will expire sooner than before, or does not expire yet.
    IsSooner,
    /// It expires, and will do so sooner than before.
    IsVolatileAndSooner,
}

/// In the order of their numbers.
const WHEN: [When; 6] = [
    When::Always,
    When::IsPersistent,
    When::IsVolatile,
    When::IsLater,
    When::IsSooner,
    When::IsVolatileAndSooner,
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
            _ => return Err(unknown()),
        })
    }
}

/// A condition on whether a key is there, as a number.
fn flag(only_if: Option<bool>) -> u8 {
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
                out.extend([flag(*only_if), u8::from(*gives_old)]);
                expiry.encode(out);
            }
            Self::MSet { pairs, only_new } => {
                out.extend([1, u8::from(*only_new)]);
                put_all(out, pairs.iter());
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
                put_all(out, parts.iter());
            }
            Self::Merge { key, new } => {
                begin(15, key);
                new.encode(out);
            }
            Self::Announce(None) => out.push(16),
            Self::Announce(Some(Classes(bits))) => {
                out.push(17);
                out.extend(bits.to_le_bytes());
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match from.u8()? {
            0 => {
                let (key, value, flag) = (bytes(from)?, bytes(from)?, from.u8()?);
                let (only_if, gives_old) = ((flag > 0).then_some(flag == 2), from.u8()? == 1);
                Self::Set { key, value, only_if, expiry: Expiry::decode(from)?, gives_old }
            }
            1 => {
                let only_new = from.u8()? == 1;
                Self::MSet { pairs: all(from)?, only_new }
            }
            2 => Self::IncrBy { key: bytes(from)?, by: signed(from)? },
            3 => Self::Append { key: bytes(from)?, tail: bytes(from)? },
            4 => Self::SetRange { key: bytes(from)?, offset: from.u64()?, part: bytes(from)? },
            5 => Self::GetDel(bytes(from)?),
            6 => Self::GetEx { key: bytes(from)?, expiry: Expiry::decode(from)? },
            7 => Self::Rename { key: bytes(from)?, to: bytes(from)?, only_new: from.u8()? == 1 },
            8 => Self::FlushAll,
            9 => {
                let (key, expiry) = (bytes(from)?, Expiry::decode(from)?);
                let when = *WHEN.get(usize::from(from.u8()?)).ok_or_else(unknown)?;
                Self::Expire { key, expiry, when }
            }
            10 => Self::Ttl { key: bytes(from)?, in_ms: from.u8()? == 1 },
            11 => Self::Watch,
            12 => Self::IncrByFloat { key: bytes(from)?, by: bytes(from)? },
            13 => Self::Call(all(from)?),
            14 => Self::Extend {
                key: bytes(from)?,
                expected: bytes(from)?,
                ms: from.u64()?,
                unix_ms: from.u64()?,
                adds: from.u8()? == 1,
                only_volatile: from.u8()? == 1,
            },
            15 => Self::Merge { key: bytes(from)?, new: Versioned::decode(from)? },
            16 => Self::Announce(None),
            17 => Self::Announce(Some(Classes(u16::from_le_bytes([from.u8()?, from.u8()?])))),
            _ => return Err(unknown()),
        })
    }
}
