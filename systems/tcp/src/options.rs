//! A member's options and errors.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use squall_node::DiskError;

/// A member of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The member's name.
    pub name: String,
    /// The `HOST:PORT` that other members connect to. The host is resolved again for each
    /// connection.
    pub address: String,
}

/// The settings for running a member.
#[derive(Clone, Debug)]
pub struct Options {
    /// All members. The list and its order must be the same on every member.
    pub members: Vec<Peer>,
    /// This member's index in `members`.
    pub me: usize,
    /// The address on which to listen for clients.
    pub clients: SocketAddr,
    /// The data directory.
    pub data: PathBuf,
    /// Whether to recover from a lost disk. If the data directory is empty, it replaces the lost
    /// one and the node must recover. Otherwise this option is ignored.
    pub recovers: bool,
    /// The directory for traces, with one file per incarnation. `None` disables tracing.
    pub trace: Option<PathBuf>,
    /// For tests: the number of a sync to fail, counting from 1.
    pub fail_sync: Option<u64>,
    /// The logging callback, called once per line.
    pub remark: fn(&str),
}

/// The reason that a member failed to start or had to stop.
#[derive(Debug)]
pub enum ServeError {
    /// An address cannot be bound.
    Address(String, io::Error),
    /// Another process has locked the data directory.
    Taken(PathBuf, String),
    /// The data directory is not the right one for this member.
    Foreign(String),
    /// The disk is full.
    Full(PathBuf),
    /// The disk has failed or is corrupt.
    Disk(DiskError),
    /// The node that uses this directory has halted.
    Halted(PathBuf, String),
    /// The data directory is corrupt.
    Damaged(PathBuf, String),
    /// Any other I/O error.
    Io(io::Error),
}

impl fmt::Display for ServeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address, error) => write!(f, "cannot listen on {address}: {error}"),
            Self::Taken(path, holder) => {
                write!(f, "{} is in use by {holder}", path.display())
            }
            Self::Foreign(what) => f.write_str(what),
            Self::Full(path) => write!(f, "{}: no space left on the disk", path.display()),
            Self::Disk(error) => write!(f, "{error}"),
            Self::Halted(path, reason) => {
                write!(f, "{}: the node has stopped: {reason}", path.display())
            }
            Self::Damaged(path, reason) => write!(
                f,
                "{}: {reason}. Nothing was overwritten. If the other members are healthy, move \
                 this directory aside and start this member with --recover to restore its data \
                 from them",
                path.display()
            ),
            Self::Io(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ServeError {}

impl From<DiskError> for ServeError {
    fn from(error: DiskError) -> Self {
        Self::Disk(error)
    }
}

impl From<io::Error> for ServeError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}
