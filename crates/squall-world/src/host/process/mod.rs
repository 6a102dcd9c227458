//! The hosts for a node that is a program, written in any language, that speaks Maelstrom's JSON
//! lines on stdin and stdout.
//!
//! The modules here encode a program's input and interpret its output. The platform decides what a
//! program is: a child process in `native`, and an instance of an interpreter in `embedded`. Both
//! export the same types.

mod budget;
mod checkpoints;
mod exec_error;
mod findings;
mod interrupt;
mod language;
mod lines;
mod listener;
mod log;
mod probe;
mod program_clock;
mod protocol;
mod race;
mod shim;
mod spawn_lock;
mod standalone;
mod start;
mod stdout_parser;
mod step_watcher;
mod torn_write;
mod turn_host;

#[cfg(not(target_family = "wasm"))]
#[path = "native/mod.rs"]
pub(crate) mod platform;
#[cfg(target_family = "wasm")]
#[path = "embedded/mod.rs"]
pub(crate) mod platform;

#[cfg(test)]
#[allow(dead_code, unreachable_pub, unused_imports, reason = "only a browser uses all of it")]
mod embedded;

use std::sync::Arc;
use std::time::Instant;

use squall_node::ActorId;

use crate::clock::LoopWaker;

pub use self::checkpoints::{
    CHECKPOINT_BYTES_MAX, LARGE_CHECKPOINT_BYTES_MAX, LARGE_DATA_VARIABLE, MARKS_VARIABLE,
};
pub use self::findings::OWN_TIME;
pub use self::interrupt::interrupt_programs_on;
pub use self::lines::LINE_BYTES_MAX;
pub use self::listener::TurnListener;
pub use self::log::LOG_BYTES_MAX;
pub use self::probe::ProbeResult;
pub use self::race::DATA_RACE;
pub use self::shim::SHIM_VARIABLE;
pub use self::spawn_lock::{LockedSpawn, with_spawn_lock};
pub use self::standalone::{StandaloneError, StandaloneProcess};
pub use self::start::{HUNT_VARIABLE, ProcessSpec, SpawnError};
pub use self::torn_write::DirSnapshot as DataSnapshot;

/// A host's identity in its World.
#[derive(Clone, Debug)]
pub struct HostIdentity {
    /// The actor that the host runs.
    pub actor: ActorId,
    /// The actor's name.
    pub name: Arc<str>,
    /// The World's doorbell.
    pub doorbell: LoopWaker,
    /// The host index that the World assigned, to be passed when ringing the doorbell.
    pub place: usize,
}

/// Whether this program may spawn other processes while it starts a node. This determines when the
/// node gets its second mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpawnMode {
    /// Nothing else is spawned. This program briefly takes on the limit itself, so the node has
    /// both marks from the outset.
    Alone,
    /// Other processes may be spawned. They must not inherit a mark, or they would be killed at the
    /// end of the run. The node therefore gets its second mark just after it starts; a child that
    /// it spawns earlier with a cleared environment is not found.
    AmongOthers,
}

/// Returns the wall time, for timeouts and rate limits on pipes. The World's time never comes from
/// here.
#[allow(clippy::disallowed_methods, reason = "pipe idle times are measured in wall time")]
fn now() -> Instant {
    Instant::now()
}
