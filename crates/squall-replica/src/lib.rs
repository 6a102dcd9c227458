//! A replicated state machine. Every response to a client remains valid even if nodes crash,
//! restart or are partitioned.
//!
//! **Internal to squall.** The replicated systems of `squall run` are built on it.
//!
//! Implement [`State`], which applies commands and has no access to the network, and [`Service`],
//! which translates client requests into commands and queries. The [`Replicated`] node does the
//! rest. Any member accepts requests and forwards them to the leader, and can serve a read itself
//! once the leader has sent it a read index.
//!
//! # Guarantees
//!
//! - The state is linearizable: commands take effect in a single order, each exactly once, between
//!   its request and its response.
//! - A read sees every command that was acknowledged before the read began, and writes nothing.
//! - A request that is retried with the same `msg_id`, on any member, takes effect once and
//!   receives the original response (*sessions*, Ongaro's dissertation, §6.3).
//! - An error with a definite code means that the request had no effect. If the outcome is unknown,
//!   the code is 0, as for a timeout.
//!
//! # Waiting, deadlines, departures
//!
//! These features are optional, and cost nothing if a state does not use them.
//!
//! | feature | in the state | in the service |
//! |---|---|---|
//! | block a command until it can succeed | [`not_yet`], [`State::touched`] | [`StateOperation::Wait`] |
//! | block a query until it has a result | [`not_yet`], [`State::touched`] | [`StateOperation::Follow`] |
//! | act at a given time | [`State::deadline`], [`State::tick`] | |
//! | track clients and their disconnects | [`State::KNOWS_OWNERS`], [`State::left`] | |
//!
//! - A blocking request waits on the member that its client is connected to. Touching a topic
//!   retries the first command and all queries that wait on it. [`State::is_too_early`] keeps
//!   futile attempts out of the log.
//! - A leader change does not affect blocking requests. A blocked command takes effect at most
//!   once, and a [`not_yet`] response means that it never will.
//! - Deadlines expire through log entries, and thus at the same index on every member. A leader
//!   change may delay them, but never advances them.
//! - The clients of a crashed member are treated as disconnected when it restarts, or after ten
//!   seconds of silence.
//!
//! # What this does not do
//!
//! - It serves no requests unless a majority of the members can communicate.
//! - It remembers only the last request of each client, for at most [`SESSIONS_MAX`] clients.
//! - Versions that predate blocking requests, deadlines and departures cannot read their log
//!   entries. Upgrade all members before a state starts to use them.
//!
//! # Invariants
//!
//! - No member acts on its own clock. The host uses terms only to track which leader last announced
//!   the time. Downtime is computed from logged readings (`node/downtime.rs`).
//! - Only the leader checks the memory limit, before it proposes a write. A replica applies every
//!   committed entry, so replicas with different limits cannot diverge. A limit that is enforced
//!   while applying must be a constant.
//! - A command that replicas could not repeat identically, such as a Lua script, is evaluated by
//!   the leader, and only its effects are logged (`node/evaluation.rs`).
//! - Requests that need a higher *feature level* than some member has are adapted or refused
//!   (`Service::adapt_to_feature_level`). Their log entries are also marked, so that an older
//!   binary stops instead of diverging. That includes a rejected member, which may still receive
//!   entries, and one that is started on newer data.
//! - The commands that reach a leader in one step share a log entry if the state allows it
//!   (`node/batch.rs`). No command waits for a later step.
//! - A client's requests to one group take effect in order (`node/order.rs`, `groups/lanes.rs`).
//! - `Groups` runs many replicas in one node (multi-Raft). A leaderless write stays pending on its
//!   replicas and reaches the state only through its group's log, so snapshots, rebalancing and
//!   backups handle only one kind of write.
#![no_std]

extern crate alloc;

mod service;
mod state;
mod table;

mod node;

pub mod groups;

pub mod control;

mod clock_offsets;
mod large_responses;
mod message;
mod presence;
mod recent;
mod record;
mod replay;
mod rules;
mod sessions;
mod status;

pub use message::{Message, RebalanceAction, describe};
pub use node::{
    ForwardId, OUT_OF_MEMORY, Options, ReplicaTimer, Replicated, WAIT_MAX, WAITS_MAX, is_disk_full,
};
pub use record::{Departure, ForwardedRequest};
pub use service::{Priority, Service, StateOperation, needs_upgrade};
pub use sessions::SESSIONS_MAX;
pub use squall_raft::{Config, RULES, Rule, Timer};
pub use state::{ApplyContext, Evaluation, Owner, Progress, SnapshotSource, State, not_yet};
pub use status::summary;
pub use table::{Hashed, Span, Table};
