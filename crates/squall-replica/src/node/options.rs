//! The settings of a replica.

use squall_node::Duration;
use squall_raft::Config;

/// Number of intervals after which shuffling stops; see [`Options::shuffle`].
pub(crate) const SHUFFLES: u64 = 10;

/// The node's configuration. It must be the same on all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Raft's timeouts and size limits.
    pub raft: Config,
    /// Number of commands between snapshots. The interval grows by the same amount for every 8 MiB
    /// of state. Default: 100,000.
    pub snapshot_entries: u64,
    /// Bytes of entries that also trigger a snapshot. The size of the last snapshot is used instead
    /// if it is larger. Default: 64 MiB.
    pub snapshot_bytes: u64,
    /// Whether this member replaces one whose disk was lost; see
    /// [`Raft::recover`](squall_raft::Raft::recover). Default: `false`.
    pub recovers: bool,
    /// Interval at which the leader randomly reassigns voters and learners, to test membership
    /// changes. Shuffling stops after `SHUFFLES` intervals. Default: `None`.
    pub shuffle: Option<Duration>,
    /// Request timeout. It limits how long the leader waits for a majority, and how long a follower
    /// waits for the leader. The outcome is then unknown. Default: 10 s.
    pub patience: Duration,
    /// How long a request waits for a leader after this member has lost contact with one. Default:
    /// zero, so the request is refused and the client can try another member.
    pub wait: Duration,
    /// Whether the network never duplicates messages, as with TCP. A leader that refuses a command
    /// then cannot have accepted another copy of it. An idle leader also
    /// [logs the time](crate::State::is_measuring_time) only then, so that the saved runs of
    /// built-in nodes replay unchanged. Default: `false`.
    pub is_once: bool,
}

impl Options {
    /// Returns the default options.
    #[must_use]
    pub const fn standard() -> Self {
        Self {
            raft: Config::standard(),
            snapshot_entries: 100_000,
            snapshot_bytes: 64 << 20,
            recovers: false,
            shuffle: None,
            patience: Duration::from_secs(10),
            wait: Duration(0),
            is_once: false,
        }
    }

    /// Returns options for a network with a latency of a few milliseconds and no duplicates. Set
    /// `recovers` if this member has lost its disk.
    #[must_use]
    pub const fn local(recovers: bool) -> Self {
        let raft = Config {
            beat: Duration::from_millis(50),
            election: Duration::from_millis(400),
            // A leader without a majority steps down after one election timeout.
            lonely: Duration::from_millis(400),
            ..Config::standard()
        };
        // An election rarely takes longer than this.
        let wait = Duration::from_millis(900);
        Self { raft, recovers, wait, is_once: true, ..Self::standard() }
    }
}
