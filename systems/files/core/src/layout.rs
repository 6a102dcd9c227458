//! The names of writes, extents and shards, and where an extent's shards are.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// One attempt to store data. No two have the same id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WriteId {
    /// The log index at which its member began this series of writes.
    pub epoch: u64,
    /// Its position in that series.
    pub number: u64,
    /// The member that made it.
    pub member: u8,
}

/// A piece of a file: the write that created it, and its position in that write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExtentId(pub WriteId, pub u32);

/// The bytes of one write: a whole file, or a part of a multipart upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blob {
    /// The write.
    pub write: WriteId,
    /// The length in bytes.
    pub size: u64,
    /// The length of every extent but the last.
    pub extent_bytes: u32,
}

impl Blob {
    /// Returns each extent that overlaps `range`, with the overlap relative to the extent.
    pub fn extents(self, range: Range<u64>) -> impl Iterator<Item = (ExtentId, Range<usize>)> {
        let (step, end) = (u64::from(self.extent_bytes.max(1)), range.end.min(self.size));
        let count = if range.start < end { end.div_ceil(step) } else { 0 };
        (range.start / step..count).filter_map(move |number| {
            let within = |at: u64| usize::try_from(at.saturating_sub(number * step).min(step)).ok();
            Some((
                ExtentId(self.write, number.try_into().ok()?),
                within(range.start)?..within(end)?,
            ))
        })
    }
}

/// An erasure code. With one data shard, all shards are copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scheme {
    /// The number of shards that are needed to read an extent.
    pub data: u8,
    /// The number of further shards.
    pub parity: u8,
}

impl Scheme {
    /// Returns the code for a cluster of this size.
    #[must_use]
    pub(crate) const fn for_members(members: u8) -> Self {
        let (data, parity) = match members {
            0 | 1 => (1, 0),
            2 | 3 => (members - 1, 1),
            4 | 5 => (members - 2, 2),
            _ => (4, 2),
        };
        Self { data, parity }
    }

    pub(crate) const fn shard_count(self) -> usize {
        (self.data + self.parity) as usize
    }
}

/// How an extent is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    /// The write that made these shards. It changes when the extent is encoded anew.
    pub version: WriteId,
    /// The extent's length in bytes.
    pub size: u32,
    /// The number of data shards, which come first.
    pub data: u8,
    /// The member that holds each shard. All are different.
    pub homes: Vec<u8>,
}

impl Layout {
    /// Returns the code.
    #[must_use]
    pub fn scheme(&self) -> Scheme {
        let shards = u8::try_from(self.homes.len()).unwrap_or(u8::MAX);
        Scheme { data: self.data, parity: shards.saturating_sub(self.data) }
    }

    /// Returns each shard's member and name.
    pub fn shards(&self, extent: ExtentId) -> impl Iterator<Item = (u8, ShardName)> + use<> {
        let (version, data) = (self.version, self.data);
        let name = move |position| ShardName { extent, version, data, position };
        self.homes.clone().into_iter().zip((0..).map(name))
    }
}

/// The name of a shard. As text, it is a valid file name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardName {
    /// The extent.
    pub extent: ExtentId,
    /// See [`Layout::version`].
    pub version: WriteId,
    /// See [`Layout::data`].
    pub data: u8,
    /// The shard's position in the layout.
    pub position: u8,
}

impl ShardName {
    /// Parses the name's text.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let numbers = text.split('-').map(|part| u64::from_str_radix(part, 16).ok());
        let [a, b, c, extent, d, e, f, data, position] = numbers.collect::<Option<Vec<_>>>()?[..]
        else {
            return None;
        };
        let write = |epoch, number, member: u64| {
            Some(WriteId { epoch, number, member: member.try_into().ok()? })
        };
        let (extent, version) =
            (ExtentId(write(a, b, c)?, extent.try_into().ok()?), write(d, e, f)?);
        Some(Self {
            extent,
            version,
            data: data.try_into().ok()?,
            position: position.try_into().ok()?,
        })
    }
}

impl fmt::Display for ShardName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write = |it: WriteId| format!("{:x}-{:x}-{:x}", it.epoch, it.number, it.member);
        let Self { extent: ExtentId(first, number), version, data, position } = *self;
        write!(f, "{}-{number:x}-{}-{data:x}-{position:x}", write(first), write(version))
    }
}
