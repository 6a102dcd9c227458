//! Consistency levels, which trade guarantees for speed or for availability during a partition.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// The consistency level of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// Served by the leader and a majority. Linearizable.
    #[default]
    Leader,
    /// Like `Leader`, but reads are served from the local replica and may be stale.
    Stale,
    /// The leader acknowledges a write once it is on its own disk, so a leader change may lose it.
    Async,
    /// Served by leaderless quorums. Linearizable if `read + write` exceeds the number of replicas.
    Quorums {
        /// Number of replicas that must report their version.
        read: u8,
        /// Number of replicas that must store a write.
        write: u8,
    },
}

/// Maximum quorum size in a level.
const QUORUM_MAX: u8 = 3;

impl FromStr for Level {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let count = |digit: u8| digit.checked_sub(b'0').filter(|n| (1..=QUORUM_MAX).contains(n));
        let level = match name.trim().to_ascii_lowercase().as_bytes() {
            b"leader" | b"strong" => Some(Self::Leader),
            b"stale" => Some(Self::Stale),
            b"async" => Some(Self::Async),
            b"eventual" => Some(Self::Quorums { read: 1, write: 1 }),
            &[b'r', read, b'w', write] => {
                count(read).zip(count(write)).map(|(read, write)| Self::Quorums { read, write })
            }
            _ => None,
        };
        level.ok_or_else(|| {
            let name: String = name.chars().take(40).collect();
            format!(
                "unknown level {name:?}: expected leader, stale, async, or a quorum level from \
                 r1w1 to r3w3"
            )
        })
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader => f.write_str("leader"),
            Self::Stale => f.write_str("stale"),
            Self::Async => f.write_str("async"),
            Self::Quorums { read, write } => write!(f, "r{read}w{write}"),
        }
    }
}

/// Default consistency levels by key prefix, for requests that do not specify one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels(Vec<(Vec<u8>, Level)>);

impl Levels {
    /// Returns a table in which every key has the level [`Level::Leader`].
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Sets the level of keys that start with `prefix`.
    #[must_use]
    pub fn with(mut self, prefix: &[u8], level: Level) -> Self {
        self.0.push((prefix.to_vec(), level));
        self
    }

    /// Returns whether no prefix has been configured.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the level of `key`. The longest matching prefix wins; on a tie, the one added last.
    #[must_use]
    pub fn level_for(&self, key: &[u8]) -> Level {
        let fitting = self.0.iter().filter(|(prefix, _)| key.starts_with(prefix));
        fitting.max_by_key(|(prefix, _)| prefix.len()).map_or(Level::Leader, |(_, level)| *level)
    }
}
