//! The World: a whole distributed system, simulated in one seeded event loop.
//!
//! **Internal to squall.** Users reach it through `squall-workbench`.
//!
//! Everything in a run is an actor in one [`World`]: nodes, services, clients and faults. The World
//! alone controls time, event order, randomness, the network and the disks. It reads a [`Plan`] and
//! writes a trace; the same plan produces the same bytes.
//!
//! - Two clocks share one loop: virtual time jumps to the next event, and wall time sleeps until it
//!   is due.
//! - Two kinds of [`Host`]: [`InProcess`] nodes, and processes that speak JSON lines. They may be
//!   mixed in one cluster.
//! - Faults act through two hooks, one at send and one at delivery. The rest of the engine is
//!   unaware of them.
//!
//! # What this does not do
//!
//! - It gives no verdict. That is the job of the checkers, which see only histories.
//! - It does not interpret client messages: a workload is a host like any other.
//! - The engine has no threads, locks or globals: runs execute in parallel with each other, but
//!   never internally. There are three exceptions outside the engine. [`Processes`] has one thread
//!   that reads from all child processes, and shares pipes and inboxes with the World's thread
//!   behind locks. A [`LoopWaker`] is a channel, because that thread and the Ctrl-C handler ring
//!   it. Finally, a thread-local flag is set while a built-in node's own code runs, so that a panic
//!   hook can call [`is_in_node`].
//!
//! # Invariants
//!
//! - There is one event queue. Ties are broken by insertion order, never by memory address or hash
//!   order.
//! - There is no shared random number generator. Each draw is a function of a key.
//! - A fault starts at a given time or on a trigger. Triggers are matched where the event occurs,
//!   and the fault starts after the current step, before any other event.
//! - A step takes no time unless it reads from disk. In that case its messages are delayed, and
//!   inputs queue up in the node's inbox.
//! - Client messages have no latency and are never cut off, services are never partitioned, and the
//!   `timer` service bypasses the network. Only an edit to the plan can drop or delay such a
//!   message.
//! - Messages are encoded once. The output of external processes is forwarded byte for byte.
//! - The hash of a run covers neither line numbers nor causes, so observing a run does not change
//!   it.
//! - An interactive command is queued as if it had been in the plan from the start, so an
//!   interactive run and a replay of its plan have the same hash.
//! - Claims on which replicas must agree, such as the leader of a term or the entry at an index,
//!   are compared after every event.
//! - A Byzantine node is two actors with one identity. Only routing and the filtering of findings
//!   depend on this (`world/twins.rs`); to faults, a twin is an ordinary node.
//! - A guard process holds a pipe to squall. When the pipe closes for any reason, the guard kills
//!   the remaining child processes and removes the run's temporary directory. squall does not adopt
//!   orphans, so a program that uses the World as a library keeps its own children.

#![cfg_attr(
    target_family = "wasm",
    allow(dead_code, reason = "only the native build calls all shared code")
)]

mod edit;
pub mod holds;
mod late;
mod plan;
mod trigger;
pub mod variations;
mod world;

mod envelope;
mod host;
mod latency;
mod queue;

pub mod build_id;
pub mod exception;
pub mod faults;
pub mod knobs;
pub mod monitor;
pub mod operations;
pub mod real;
pub mod schedule;

mod clock;
mod journal;
mod twins;

pub use clock::LoopWaker;
pub use edit::{Edit, MessageDelay, MessageSelector, TimedMessageRef};
pub use envelope::{Envelope, Symbol};
pub use host::interruption::{Interruption, WriteFaults};
pub use host::platform::*;
pub use host::{
    CHECKPOINT_BYTES_MAX, DATA_RACE, DataSnapshot, HUNT_VARIABLE, HostIdentity,
    LARGE_CHECKPOINT_BYTES_MAX, LARGE_DATA_VARIABLE, LINE_BYTES_MAX, LOG_BYTES_MAX, LockedSpawn,
    MARKS_VARIABLE, OWN_TIME, ProbeResult, ProcessSpec, SHIM_VARIABLE, SpawnError, SpawnMode,
    StandaloneError, StandaloneProcess, TurnListener, interrupt_programs_on, with_spawn_lock,
};
pub use host::{
    DriverHost, Factory, Finding, Host, HostInput, InProcess, LifecycleChange, Line, Notice, Op,
    Output, Outputs, Phase, PrintedMessage, Progress, Stage, is_in_node,
};
pub use late::LateDelivery;
pub use latency::{Latency, Shape};
pub use plan::{
    ClockKind, DiskPlan, EventPlan, Expectation, GENERATOR, NetworkPlan, OpsPlan, PhasesPlan, Plan,
    PlanError, check_node_name, node_id, parse_seed,
};
pub use trigger::Trigger;
pub use twins::Twins;
pub use world::{
    Bounds, CUT_MESSAGES, Chain, Counts, Describe, End, HistoryRecord, LifecycleTransition, Net,
    Observation, RecordKind, Report, World,
};
