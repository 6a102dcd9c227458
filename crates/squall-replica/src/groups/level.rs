//! What a request is willing to lose, for speed or for an answer during a partition.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// How a request is served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    /// By the leader and a majority: linearizable.
    #[default]
    Leader,
    /// The same, but the member that is asked answers reads from its own copy.
    Stale,
    /// The leader acknowledges a write once it is on its own disk. The next leader may lack it.
    Async,
    /// Without a leader. Linearizable if both numbers together exceed the number of copies.
    Quorums {
        /// Copies that are asked for their versions.
        read: u8,
        /// Copies that must have a write.
        write: u8,
    },
}

/// Maximum copies of a key that a level can name.
const COPIES_MAX: u8 = 3;

impl FromStr for Level {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let count = |digit: u8| digit.checked_sub(b'0').filter(|n| (1..=COPIES_MAX).contains(n));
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
                "unknown level {name:?}: say leader, stale, async, or quorums from r1w1 to r3w3"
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

/// The levels of requests that name none, by the beginning of their keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels(Vec<(Vec<u8>, Level)>);

impl Levels {
    /// All keys are served by their leaders.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// The same with another level for keys that begin so.
    #[must_use]
    pub fn with(mut self, prefix: &[u8], level: Level) -> Self {
        self.0.push((prefix.to_vec(), level));
        self
    }

    /// Whether no prefix has a level of its own.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The longest prefix decides, and among equal ones the last.
    #[must_use]
    pub fn of(&self, key: &[u8]) -> Level {
        let fitting = self.0.iter().filter(|(prefix, _)| key.starts_with(prefix));
        fitting.max_by_key(|(prefix, _)| prefix.len()).map_or(Level::Leader, |(_, level)| *level)
    }
}
