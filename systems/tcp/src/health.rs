//! The condition of each member, as its heartbeats report it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A member's knowledge of the condition of all members.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterHealth {
    /// The cluster's ID, or 0 until this member belongs to one.
    pub cluster: u64,
    /// All members by position, including this one.
    pub members: Vec<PeerReport>,
}

/// The latest news from one member.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct PeerReport {
    /// The time since its last message, or `None` if it has no connection to this member.
    pub silence: Option<Duration>,
    /// The condition of its disk.
    pub disk: DiskCondition,
    /// The value that it last [published](crate::Handle::set_heartbeat_payload). It is null if the
    /// member has published nothing on its current connection.
    pub published: Value,
}

/// Whether a member can make its writes durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum DiskCondition {
    /// No problem is known.
    #[default]
    Working,
    /// Only the reserve space is left.
    Full,
    /// A sync has been in progress for several seconds.
    Stalled,
}
