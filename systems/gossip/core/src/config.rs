//! The protocol's settings.

use squall_node::Duration;

/// Timers and counts, which should be the same on all members. The defaults suit a local network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Config {
    /// The time between two probes. Default: 1 s.
    pub probe_interval: Duration,
    /// How long a probe waits before it asks other members for help. At most half of
    /// `probe_interval`. Default: 500 ms.
    pub probe_timeout: Duration,
    /// The number of members that are asked for help. Default: 3.
    pub indirect_probes: usize,
    /// A suspicion lasts at least this many probe intervals, times the decimal logarithm of the
    /// group's size if that exceeds 10. Default: 4.
    pub suspicion_factor: u64,
    /// A suspicion that nobody confirms lasts this many times longer. Default: 6.
    pub unconfirmed_factor: u64,
    /// A member with signs of being slow stretches its own probes up to this many extra intervals.
    /// 0 disables that. Default: 8.
    pub slowness_max: u64,
    /// The time between two rounds of gossip, while there is news. Default: 200 ms.
    pub gossip_interval: Duration,
    /// The number of recipients in each round. Default: 3.
    pub gossip_fanout: usize,
    /// Each claim is sent this many times for each decimal digit of the group's size. Default: 4.
    pub retransmit_factor: u32,
    /// The time between two comparisons with another member's view, and between two attempts to
    /// reach a dead member. Default: 10 s.
    pub sync_interval: Duration,
    /// How long a member that is dead or has left is remembered. A partition that lasts longer
    /// heals only through the addresses given to [`Swim::join`](crate::Swim::join). Default: 24 h.
    pub forget_after: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            probe_interval: Duration::from_secs(1),
            probe_timeout: Duration::from_millis(500),
            indirect_probes: 3,
            suspicion_factor: 4,
            unconfirmed_factor: 6,
            slowness_max: 8,
            gossip_interval: Duration::from_millis(200),
            gossip_fanout: 3,
            retransmit_factor: 4,
            sync_interval: Duration::from_secs(10),
            forget_after: Duration::from_secs(86_400),
        }
    }
}
