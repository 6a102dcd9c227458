//! squall's model of a node in a distributed system: a value that handles one input at a time and
//! responds with effects.
//!
//! **For users** who write a node in Rust. `squall-stdio` runs it as a process, and
//! `squall-workbench` tests it in the simulator.
//!
//! ```text
//! trait Node { fn handle(&mut self, ctx: &mut Ctx<Self>, input: Input<Self>); }
//! ```
//!
//! A node owns no sockets, files, clocks, threads or sources of randomness. It requests effects
//! through the methods of [`Ctx`]: [`Ctx::send`], [`Ctx::reply`], [`Ctx::call`],
//! [`Ctx::call_quorum`], [`Ctx::arm`], [`Ctx::disk`], [`Ctx::note`] and a few more. The runtime
//! supplies each [`Input`]. The same node therefore runs unchanged in three settings: in a
//! simulated World, as a process on stdin and stdout, and as a member of a real cluster.
//!
//! # The driver
//!
//! [`Driver`] is the only implementation of the node contract. It tracks open calls, quorum calls,
//! timers and their generations, the positions of disk writes, and the messages that wait for those
//! writes. It does no I/O; the three runtimes are thin wrappers around it.
//!
//! # The release rule
//!
//! A message passed to [`Ctx::send`] or [`Ctx::reply`] leaves the node once *every write that the
//! node has made so far* is durable. For example, a repeated vote request writes nothing, but its
//! reply still must not overtake the sync of the vote. A node can opt out where that is safe:
//! [`Ctx::send_early`] does not wait at all, and [`Ctx::send_after`] and [`Ctx::reply_after`] wait
//! only for a given position.
//!
//! # What this does not do
//!
//! - No codec: [`Wire`] is a trait, and the author of a message type (or serde) provides its JSON.
//!   The one exception is the error body of Maelstrom's protocol, which the driver encodes and
//!   decodes so that no node has to.
//! - No threads: there is an `async` API ([`task`]), but its futures are polled only when their
//!   node receives an input.
//! - No ordered links: messages may be lost, duplicated and reordered.
//!
//! # Invariants
//!
//! - The crate has no sockets, files, clocks, threads, globals or required dependencies.
//! - It uses no floating point and no hash tables, so that a node behaves alike on every machine.
//! - A node never syncs its disk itself, and is notified that its messages were sent only if it
//!   requests that.
#![no_std]

extern crate alloc;

mod actor;
mod time;

mod ctx;
mod input;
mod node;

mod disk;
mod refusal;
mod wire;

mod driver;
mod effect;
mod view;

mod bytes;
mod json;
mod quorum;
mod random;
mod timers;

pub mod binary;
pub mod clock;
mod cluster;
pub mod liveness;
mod machine_clocks;
mod statistics;
pub mod task;

pub use actor::{ActorId, EventNo, Lineage, Roster, Sender};
pub use bytes::Bytes;
pub use cluster::{Cluster, FEATURE_LEVEL, FEATURE_LEVEL_MIN};
pub use ctx::{Ctx, Files, QuorumRequest};
pub use disk::{Bounds, Disk, DiskError, NoDisk, Position, READ_BYTES_MAX, Record};
pub use driver::{
    Driver, DriverInput, DynDriver, Identity, IncomingMessage, Launcher, Moment, Nested,
    NestingHost, Rules, StepOutcome, Token,
};
pub use effect::{Check, Effect, Effects, Outgoing, ReadStats};
pub use input::{
    CallError, DiskEvent, Input, Outcome, PeerHint, Policy, QuorumOutcome, QuorumRequirement,
    QuorumResult,
};
pub use json::{escape_into, scan_error, splice_ids, to_json_string, write_error_body};
pub use machine_clocks::{AgreedTime, MachineClocks};
pub use node::{Never, Node};
pub use quorum::Quorum;
pub use random::{Random, draw_key, hash_bytes, hash_text, mix, random_word, scale};
pub use refusal::{Refusal, code};
pub use statistics::RequestStatistics;
pub use time::{Duration, Instant};
pub use timers::Timers;
pub use view::{Field, View};
pub use wire::{Form, Wire, WireError};
