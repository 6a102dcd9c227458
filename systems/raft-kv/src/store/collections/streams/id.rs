//! The IDs of stream entries.

use std::fmt;

use squall_node::Refusal;

use crate::operations::Reply;
use crate::store::command_error;

/// A time in milliseconds in the high half, and a sequence number in the low half.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id(u128);

fn invalid_id_error() -> Refusal {
    command_error("Invalid stream ID specified as stream command argument")
}

pub(super) fn parse_id_part(text: &[u8]) -> Result<u64, Refusal> {
    std::str::from_utf8(text.trim_ascii_start())
        .ok()
        .and_then(|it| it.parse().ok())
        .ok_or_else(invalid_id_error)
}

impl Id {
    pub(super) const ZERO: Self = Self(0);
    pub(super) const MAX: Self = Self(u128::MAX);
    pub(super) const BYTES: usize = 16;

    pub(super) const fn new(ms: u64, sequence: u64) -> Self {
        Self((ms as u128) << 64 | sequence as u128)
    }

    pub(super) fn ms(self) -> u64 {
        u64::try_from(self.0 >> 64).expect("the high half has 64 bits")
    }

    pub(super) fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }

    /// Parses `ms-sequence`, or `ms` for the first ID in that millisecond.
    pub(super) fn parse(text: &[u8]) -> Result<Self, Refusal> {
        Self::parse_or(text, 0)
    }

    fn parse_or(text: &[u8], sequence: u64) -> Result<Self, Refusal> {
        match text.iter().position(|byte| *byte == b'-') {
            Some(dash) => {
                Ok(Self::new(parse_id_part(&text[..dash])?, parse_id_part(&text[dash + 1..])?))
            }
            None => Ok(Self::new(parse_id_part(text)?, sequence)),
        }
    }

    /// Like [`Id::parse`], but also accepts `-` and `+`, and takes the default sequence number.
    pub(super) fn parse_bound(text: &[u8], sequence: u64) -> Result<Self, Refusal> {
        match text {
            b"-" => Ok(Self::ZERO),
            b"+" => Ok(Self::MAX),
            _ => Self::parse_or(text, sequence),
        }
    }

    /// Parses the start of a range, which is exclusive after `(`, and returns its first ID.
    pub(super) fn parse_start(text: &[u8]) -> Result<Self, Refusal> {
        let Some(text) = text.strip_prefix(b"(") else { return Self::parse_bound(text, 0) };
        Self::parse(text)?.next().ok_or_else(|| command_error("invalid start ID for the interval"))
    }

    /// Parses the end of a range, and returns its last ID.
    pub(super) fn parse_end(text: &[u8]) -> Result<Self, Refusal> {
        let Some(text) = text.strip_prefix(b"(") else { return Self::parse_bound(text, u64::MAX) };
        let last = Self::parse_or(text, u64::MAX)?.0.checked_sub(1);
        last.map(Self).ok_or_else(|| command_error("invalid end ID for the interval"))
    }

    /// Returns the encoding, whose byte order is the order of the IDs.
    pub(super) const fn to_bytes(self) -> [u8; Self::BYTES] {
        self.0.to_be_bytes()
    }

    /// Decodes the ID at the end of `bytes`.
    pub(super) fn from_suffix(bytes: &[u8]) -> Self {
        Self(bytes.last_chunk().map_or(0, |bytes| u128::from_be_bytes(*bytes)))
    }

    pub(super) fn to_reply(self) -> Reply {
        Reply::Value(self.to_string().into())
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.ms(), self.0 & u128::from(u64::MAX))
    }
}
