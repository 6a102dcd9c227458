//! Configuration of a Raft group.

use squall_node::Duration;

use crate::rules::Rule;

/// A member's settings, which must be the same for all members of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Heartbeat interval. It should span several round trips. Default: 50 ms.
    pub beat: Duration,
    /// Minimum election timeout; each timeout is drawn between this value and twice this value. It
    /// must be at least five heartbeat intervals (R §5.6). Default: 500 ms.
    pub election: Duration,
    /// How long a leader may go without responses from a majority before it steps down and
    /// redirects its clients. Default: 500 ms.
    pub lonely: Duration,
    /// Approximate size limit for the entries in one message, which can always hold at least one
    /// entry. Default: 1 MiB.
    pub append_bytes: usize,
    /// Number of recent entries retained after a snapshot, so that slightly lagging members can
    /// catch up from the log. A member that lags further cannot become a voter. Default: 5,000.
    pub catch_up: u64,
    /// Approximate size limit for the entries retained by `catch_up`. Default: 64 MiB.
    pub catch_up_bytes: u64,
    /// A rule to disable, to show why it is needed; see [`Rule`]. Default: none.
    pub without: Option<Rule>,
}

impl Config {
    /// Returns the defaults, which suit networks with a round-trip time well below 50 ms.
    #[must_use]
    pub const fn standard() -> Self {
        Self {
            beat: Duration::from_millis(50),
            election: Duration::from_millis(500),
            lonely: Duration::from_millis(500),
            append_bytes: 1 << 20,
            catch_up: 5_000,
            catch_up_bytes: 64 << 20,
            without: None,
        }
    }
}
