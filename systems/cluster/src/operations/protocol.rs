//! The frames between an operator's command and a member.
//!
//! A request is one JSON frame. Its response is any number of data frames, then one JSON frame with
//! the result. The first byte of each tells them apart.

use std::{fmt, io};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use squall_node::Refusal;
use squall_tcp::{Channel, MemberList};

const DATA_FRAME: u8 = b'd';
const RESULT_FRAME: u8 = b'r';

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Returns a [`ClusterReport`].
    Report,
    /// Returns the new member list. Only the leader of group 0 accepts this.
    Change(MembershipChange),
    /// Sends a group's state as data, and returns the term and index of its last entry. Only the
    /// group's leader accepts this.
    Export(u16),
    /// Sends the records of the member's [`Contents`](crate::Contents).
    ExportContents,
}

/// A change to the member list. Each is idempotent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum MembershipChange {
    Add {
        name: String,
        address: String,
    },
    /// Binds a new member's name to its data directory.
    Join {
        name: String,
        disk: u64,
    },
    Leave {
        name: String,
    },
    /// Completes a removal, once nothing depends on the member.
    Remove {
        name: String,
    },
}

/// A member's knowledge of its cluster. Members appear as their positions in `list`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ClusterReport {
    pub(super) system: String,
    pub(super) list: MemberList,
    pub(super) me: usize,
    pub(super) is_connected: Vec<bool>,
    pub(super) levels: Vec<u32>,
    pub(super) groups: Vec<GroupReport>,
    /// The cluster's ID, and each member's problem.
    #[serde(default)]
    pub(super) cluster: u64,
    #[serde(default)]
    pub(super) problems: Vec<Option<MemberProblem>>,
}

/// The reason why a reachable member is not fully in service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum MemberProblem {
    Starting,
    Recovering,
    DiskFull,
    DiskStalled,
    Diverged,
    /// A problem that a later version reports.
    #[serde(other)]
    Unhealthy,
}

impl MemberProblem {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Recovering => "recovering",
            Self::DiskFull => "disk full",
            Self::DiskStalled => "disk stalled",
            Self::Diverged => "diverged",
            Self::Unhealthy => "unhealthy",
        }
    }
}

impl ClusterReport {
    pub(super) fn problem(&self, member: usize) -> Option<MemberProblem> {
        self.problems.get(member).copied().flatten()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GroupReport {
    pub(super) leader: Option<usize>,
    /// The voters and the learners, or `None` during a change.
    pub(super) members: Option<(Vec<usize>, Vec<usize>)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Error {
    /// The request cannot succeed.
    Refused(String),
    /// A retry may succeed, perhaps on another member.
    Unavailable(String),
    /// The cluster is working on it.
    InProgress(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Refused(text) | Self::Unavailable(text) | Self::InProgress(text)) = self;
        f.write_str(text)
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Unavailable(refusal.text)
    }
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self::Refused(format!("the command and the member have different versions: {error}"))
    }
}

pub(super) fn send_data(channel: &mut Channel, bytes: &[u8]) -> io::Result<()> {
    channel.send(&[&[DATA_FRAME], bytes].concat())
}

pub(super) fn send_result(
    channel: &mut Channel,
    result: &Result<serde_json::Value, Error>,
) -> io::Result<()> {
    channel.send(&[vec![RESULT_FRAME], serde_json::to_vec(result)?].concat())
}

/// Sends a request, passes the data frames to `sink`, and returns the result.
pub(super) fn call<T: DeserializeOwned>(
    channel: &mut Channel,
    request: &Request,
    sink: &mut dyn FnMut(&[u8]) -> Result<(), Error>,
) -> Result<T, Error> {
    channel.send(&serde_json::to_vec(request)?)?;
    loop {
        let frame = channel.receive()?;
        match frame.split_first() {
            Some((&DATA_FRAME, bytes)) => sink(bytes)?,
            _ => {
                return serde_json::from_slice::<Result<T, Error>>(
                    frame.get(1..).unwrap_or_default(),
                )?;
            }
        }
    }
}
