//! The frames that squall and a holder exchange over the holder's stdin and stdout.
//!
//! A frame is a 4-byte length, a byte for its kind, and a payload.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Damage;
use crate::switch::Address;

/// Maximum length of a frame. A longer one ends the connection.
const FRAME_BYTES_MAX: usize = 16 << 20;
/// The most that is read at once from a stream or the network device.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;

/// The job of a helper process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum HolderRole {
    /// Creates the namespaces, and starts `Init` in them.
    Isolate(NamespaceConfig),
    /// Holds a machine, as process 1 of its namespaces.
    Init(NamespaceConfig),
    /// Holds a machine that shares the host's network, and owns this directory.
    Plain(PathBuf),
    /// Holds the network of a container.
    Container(Vec<Address>),
    /// Copies the source of a bind mount, whoever owns its files.
    Copy { from: PathBuf, to: PathBuf },
    /// Removes such copies.
    Clear(PathBuf),
    /// Runs a shell command as an ordinary user.
    Unprivileged(String),
    /// Creates the namespaces of a confined shell command, and starts `ConfinedInit` in them.
    Confine { command: String, mount_point: PathBuf },
    /// Builds a read-only root at an empty directory, and runs a shell command in it.
    ConfinedInit { command: String, mount_point: PathBuf },
}

/// The identity of a machine in namespaces.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NamespaceConfig {
    pub(crate) name: String,
    pub(crate) addresses: Vec<Address>,
    /// The guest's address, which the machine can reach even without power.
    pub(crate) guest: Ipv4Addr,
    /// The contents of its `/etc/hosts`.
    pub(crate) hosts: String,
    /// The mount point of its disk.
    pub(crate) dir: PathBuf,
    pub(crate) can_lose_power: bool,
}

/// A shell command and its environment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LaunchSpec {
    /// The command, for `sh -c`. A simulated container splits it into words, and runs no shell.
    pub command: String,
    /// Variables to add to the environment.
    pub env: Vec<(String, String)>,
    /// The working directory.
    pub cwd: PathBuf,
    /// The file that the command's output is appended to.
    pub log: PathBuf,
}

/// A message that is neither a packet nor stream data. Requests with an `id` get a `Done`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ControlMessage {
    /// Opens stream `id` as a TCP connection from the machine to itself.
    Connect {
        id: u32,
        address: SocketAddr,
    },
    /// Opens stream `id` to the stdin and stdout of a new process.
    Attach {
        id: u32,
        launch: LaunchSpec,
    },
    /// Ends a stream. Either side may send it.
    Close {
        id: u32,
    },
    /// Runs a command to completion.
    Run {
        id: u32,
        launch: LaunchSpec,
    },
    /// Makes everything on the disk durable.
    Sync {
        id: u32,
    },
    /// Does nothing, but is answered only after all earlier changes.
    Barrier {
        id: u32,
    },
    /// Asks for the ports on which the machine's processes listen.
    Ports {
        id: u32,
    },
    /// Starts the servers.
    Start {
        incarnation: u32,
        launches: Vec<LaunchSpec>,
    },
    Kill,
    /// Kills all processes and discards unsynced writes. With a seed, it first waits for a write.
    CutPower {
        id: u32,
        tear: Option<u64>,
    },
    /// Corrupts a file in a directory.
    Damage {
        id: u32,
        dir: PathBuf,
        damage: Damage,
        seed: u64,
    },
    Pause,
    Resume,
    /// The response to a request.
    Done {
        id: u32,
        result: Result<Value, Status>,
    },
    /// The server with this index has exited on its own.
    Exited {
        incarnation: u32,
        index: usize,
        status: Status,
    },
}

/// A port on which a process listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Port {
    Tcp(u16),
    Udp(u16),
}

/// The way in which a command ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// It exited with this code.
    Code(i32),
    /// It was killed by this signal.
    Signal(String),
    /// It could not be started, for this reason.
    Failed(String),
}

impl Status {
    /// Returns the reason if the status of a shell says that its command was not started.
    #[must_use]
    pub fn start_error(&self) -> Option<&str> {
        match self {
            Self::Code(126) => Some("a program is not executable"),
            Self::Code(127) => Some("a program or its interpreter was not found"),
            Self::Failed(why) => Some(why),
            _ => None,
        }
    }
}

impl std::fmt::Display for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Code(126) => f.write_str("exit status 126 (a program is not executable)"),
            Self::Code(127) => f.write_str("exit status 127 (a program was not found)"),
            Self::Code(code) => write!(f, "exit status {code}"),
            Self::Signal(name) => write!(f, "signal {name}"),
            Self::Failed(why) => f.write_str(why),
        }
    }
}

#[derive(Debug)]
pub(crate) enum Frame {
    /// An IP packet.
    Packet(Vec<u8>),
    /// Bytes of the stream with this id.
    Data(u32, Vec<u8>),
    Control(ControlMessage),
}

impl Frame {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let body = match self {
            Self::Packet(packet) => [&[0], &packet[..]].concat(),
            Self::Data(id, data) => [&[1], &id.to_be_bytes()[..], data].concat(),
            Self::Control(control) => {
                [vec![2], serde_json::to_vec(control).unwrap_or_default()].concat()
            }
        };
        [&u32::try_from(body.len()).unwrap_or(u32::MAX).to_be_bytes()[..], &body].concat()
    }

    /// Returns a buffer for the body of the frame that has this header.
    pub(crate) fn allocate_body(header: [u8; 4]) -> io::Result<Vec<u8>> {
        let length = u32::from_be_bytes(header) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(vec![0; length])
    }

    pub(crate) fn decode(body: &[u8]) -> io::Result<Self> {
        Ok(match *body {
            [0, ref packet @ ..] => Self::Packet(packet.to_vec()),
            [1, a, b, c, d, ref data @ ..] => {
                Self::Data(u32::from_be_bytes([a, b, c, d]), data.to_vec())
            }
            [2, ref json @ ..] => Self::Control(serde_json::from_slice(json)?),
            _ => return Err(io::ErrorKind::InvalidData.into()),
        })
    }
}
