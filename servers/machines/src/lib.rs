//! Runs real servers on a network and disks that can fail. It knows no workload, client or plan.
//!
//! **Internal to squall.** It is the layer below `squall-servers`, which decides what to start and
//! when to inject faults. It provides namespaces, Compose containers and proxies in real time, and
//! a [`Simulation`] in virtual time.
//!
//! Each node is a *machine*. In real time, a helper process, its *holder*, stands for it:
//!
//! ```text
//!               squall                                   one machine
//!   clients ──────────── streams ──┐             ┌── TCP connections ──┐
//!   faults ── links ── switch ─────┼── holder ───┼── TUN device ───────┼── servers
//!   kill, pause ───────────────────┘             └── signals, disk ────┘
//! ```
//!
//! Adapters and setup commands run on one more machine, the *guest*, which no fault affects.
//! [`Machines`] must be used inside a Tokio `LocalSet`.
//!
//! # Invariants
//!
//! - A holder kills its node's processes when its standard input closes, and a cleanup script
//!   removes containers likewise, so nothing outlives squall, even after `kill -9`.
//! - The packet switch connects the machines to each other and to nothing else. Proxies cannot
//!   confine a server, so they detect bypasses instead.
//! - Network faults never affect clients, adapters or setup commands.
//! - Containers never write to the user's files, and file corruption follows no link out of a data
//!   directory.

mod attribution;
mod backend;
mod clock;
pub mod command;
mod compose;
mod damage;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only FUSE uses all of it"))]
mod disk;
mod driver;
mod holder;
mod holder_connection;
mod http_messages;
mod links;
mod machines;
mod protocol;
mod proxies;
mod published_ports;
mod sdk_files;
mod simulation;
mod sockets;
mod source_lines;
mod switch;

use std::hash::{BuildHasher, RandomState};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use squall_world::knobs::Backend;
use tokio::io::{AsyncRead, AsyncWrite};

pub use self::attribution::{Attribution, Owner, ServedRequest};
pub use self::backend::{Unavailable, check_backend, check_power_loss};
pub use self::clock::Clock;
pub use self::compose::{ComposeFile, ComposeStep, Service, SimulatedService, published_address};
pub use self::damage::Damage;
pub use self::holder::main as holder_main;
pub use self::http_messages::HttpMessage;
pub use self::links::{Links, Traffic};
pub use self::machines::Machines;
pub use self::protocol::{LaunchSpec, Status};
pub use self::sdk_files::SdkChunk;
pub use self::simulation::{
    Activity, ActivityKind, ChangeKind, ChangedFiles, CrashPoint, Environment, FileAction,
    FileChange, FileOperation, Interception, Interceptor, JournalEntry, JournalEvent, NodeDisk,
    ShimCommand, ShimLauncher, Simulation, SimulationConfig, Snapshots, Storm, StormLimit,
    WorkCounts,
};
pub use self::source_lines::{SourceLine, UnsupportedRuntime};
pub use squall_images::{ImageSources, docker_version};
pub use squall_kernel::{DiskFailure, StallPoint};

/// Maximum number of nodes. Their addresses must fit in one small network.
pub const NODES_MAX: u16 = 100;
/// How long a power loss waits for a write to tear.
const TEAR_WAIT: Duration = Duration::from_secs(1);
/// How long any other power loss waits for a sync to interrupt.
const SYNC_WAIT: Duration = Duration::from_millis(150);
/// How long that sync is in progress. A server that does not wait for it can respond meanwhile.
const LAST_SYNC_TIME: Duration = Duration::from_millis(25);

/// The effect of a power loss on the unsynced changes of a simulated disk.
#[derive(Clone, Copy, PartialEq, Eq)]
struct PowerLoss {
    /// The seed with which the last write is torn.
    tear: Option<u64>,
    writeback: Writeback,
}

/// The unsynced changes that survive, and the seed that selects them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Writeback {
    Nothing,
    /// As on ext4 with its default options.
    Ordered(u64),
    /// Names are saved independently of each other and of the data.
    Unordered(u64),
    /// The outcome of `Unordered` in which all names are saved, and no data is.
    OnlyNames,
}

/// The machines to create.
#[derive(Debug)]
pub struct MachinesConfig {
    /// The back end.
    pub backend: Backend,
    /// The nodes. With Compose, these are the file's services, in order.
    pub nodes: Vec<Machine>,
    /// The Compose file, for that back end.
    pub compose: Option<ComposeFile>,
    /// Whether the disks must be able to lose power.
    pub can_lose_power: bool,
    /// The client port that each node gets with proxies, if it is free. Otherwise one is drawn.
    pub preferred_ports: Vec<Option<u16>>,
    /// The links between the nodes.
    pub links: Links,
    /// The directory for the nodes' logs.
    pub logs: PathBuf,
}

/// A node's name and ports.
#[derive(Clone, Debug)]
pub struct Machine {
    /// The host name.
    pub name: String,
    /// The port for clients.
    pub port: Option<u16>,
    /// The port for other nodes, if it is a separate one.
    pub peer_port: Option<u16>,
}

/// A machine that exists. With proxies, its ports differ from those in the blueprint.
#[derive(Clone, Debug)]
pub struct ProvisionedMachine {
    /// Its name and actual ports.
    pub machine: Machine,
    /// Its address.
    pub ip: Ipv4Addr,
    /// Its data directory, which survives kills.
    pub dir: PathBuf,
    /// The file that receives its servers' output.
    pub log: PathBuf,
}

/// A change in the state of a machine's servers.
#[derive(Clone, Debug)]
pub enum Change {
    /// Starts the servers.
    Start {
        /// A number that identifies this start in an [`Exit`].
        incarnation: u32,
        /// The servers' commands. A container has its own.
        launches: Vec<LaunchSpec>,
    },
    /// Kills all processes.
    Kill {
        /// Whether unsynced writes are discarded too.
        loses_power: bool,
    },
    /// Stops all processes.
    Pause,
    /// Continues all processes.
    Resume,
}

/// The exit of a server. A container's exit is reported even if a [`Change`] killed it.
#[derive(Clone, Debug)]
pub struct Exit {
    /// The node's index.
    pub node: usize,
    /// The start that the server belongs to.
    pub incarnation: u32,
    /// The index of the server's command.
    pub command: usize,
    /// How it ended.
    pub status: Status,
}

/// A two-way stream of bytes.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// A connection to a server or an adapter.
pub type Stream = Box<dyn Duplex>;

/// Returns a number that differs between calls and between processes.
fn nonce() -> u64 {
    RandomState::new().hash_one(std::process::id())
}
