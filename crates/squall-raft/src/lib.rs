//! The Raft consensus algorithm: a group of members agrees on a log despite crashes, restarts and
//! network partitions. "R" refers to the extended 2014 paper by Ongaro and Ousterhout, and "D" to
//! Ongaro's dissertation.
//!
//! **Internal to squall.** The systems use it through `squall-replica`.
//!
//! A [`Raft`] is one member. It never blocks, reads a clock or opens a file. Its host passes each
//! [`Input`] to [`Raft::step`], along with a [`Cx`] through which the member requests effects.
//!
//! # Terms from the paper
//!
//! | in the paper | here |
//! |---|---|
//! | AppendEntries | [`Body::Append`]: sent by `leader.rs`, `Raft::on_append` in `follower.rs` |
//! | `nextIndex`, `matchIndex` | `FollowerProgress` in `leader.rs` |
//! | heartbeat | [`Body::Beat`]: `Raft::send_heartbeats` in `leader.rs`, `Raft::on_heartbeat` in `follower.rs` |
//! | RequestVote, PreVote | [`Body::Vote`], [`Body::PreVote`]: `election.rs` |
//! | `currentTerm`, `votedFor` | the value `vote` on the disk: `Raft::persist_hard_state` in `raft.rs` |
//! | `commitIndex` | [`Raft::commit_index`]: `Raft::maybe_commit` in `leader.rs` advances a leader's |
//! | a follower's `commitIndex` | `Raft::commit_to` in `raft.rs`, from the leader's messages |
//! | InstallSnapshot | [`Body::Snapshot`]: sent by `snapshot_transfer.rs`, received by `follower.rs` |
//! | installing a snapshot | `Raft::switch_to_snapshot` in `snapshotting.rs` |
//! | ReadIndex | [`Raft::read`] in `reads.rs` |
//! | configuration, joint consensus | [`Members`], [`Raft::change_members`] in `membership_change.rs` |
//! | leadership transfer, TimeoutNow | [`Raft::transfer_leadership`] in `membership_change.rs` |
//!
//! `Raft::on_message` in `raft.rs` dispatches each message to its handler. The
//! `is_rule_enabled(Rule::…)` conditions let tests disable a rule; when reading the code, assume
//! that they are true.
//!
//! # The life of an entry
//!
//! 1. [`Raft::propose`] appends it to the leader's log; [`Raft::flush`] sends it to all followers
//!    (`leader.rs`).
//! 2. A follower whose log matches up to that point appends it, and acknowledges it once it is
//!    durable (`Raft::on_append` in `follower.rs`).
//! 3. The entry is committed once a majority has it, provided that it is from the leader's current
//!    term (`Raft::maybe_commit` in `leader.rs`).
//! 4. The host applies the entries up to [`Raft::commit_index`], in order.
//!
//! # The life of a leader
//!
//! A follower that receives nothing from a leader for an election timeout starts a pre-vote
//! (`Raft::on_election_timer` in `election.rs`), then becomes a candidate in a new term
//! (`Raft::start_election`). Each member votes once per term (`Raft::on_vote`). A leader that loses
//! contact with a majority steps down (`Raft::check_quorum` in `leader.rs`).
//!
//! # Membership
//!
//! Membership changes are log entries, and take effect as soon as they are appended, even before
//! they are committed. `Raft::quorum_members` in `raft.rs` returns the members that form quorums.
//!
//! # Snapshots
//!
//! [`Raft::take_snapshot`] saves the applied state all at once; [`Raft::begin_snapshot`] saves it
//! incrementally. A member that needs compacted entries is sent the snapshot in parts. In both
//! cases, `Raft::switch_to_snapshot` in `snapshotting.rs` installs the snapshot once it is durable
//! and discards the entries that it covers, except for the most recent ones, from which followers
//! can still catch up. If the snapshot is ahead of the host's state, [`Raft::take_needs_restore`]
//! signals the host to load it.
//!
//! # Recovery from a lost disk
//!
//! A member that has lost its disk has forgotten its votes and acknowledgments, so it must not
//! simply rejoin. [`Raft::recover`] in `recovery.rs` makes it catch up before it votes again.
//!
//! # Durability requirements
//!
//! `Raft::send_when_durable` only queues a message. The state that it depends on may be written
//! later in the same step, by `Raft::persist_hard_state`, and the host holds the message until all
//! those writes are durable.
//!
//! | action | must be durable first | enforced by |
//! |---|---|---|
//! | sending a vote or a vote request | term and vote, in one value | `Raft::send_when_durable` |
//! | acknowledging entries | those entries, and any earlier truncation | `Raft::send_when_durable` |
//! | sending entries, heartbeats or snapshot parts | the term | `Raft::send_once_term_durable` |
//! | a candidate counts its own vote | term and vote | `Raft::count_own_vote` |
//! | the leader counts its own copy | its own entries | `Raft::advance_durable_index` |
//! | discarding entries | the snapshot that covers them | `Raft::switch_to_snapshot` |
//!
//! # Limitations
//!
//! - The host is responsible for applying commands, responding to clients and deduplicating their
//!   requests.
//! - Corrupt entries are not repaired from other members. The node halts and reports the loss.
//! - There are no lease reads. Reads are confirmed by a majority, in batches.
//! - Byzantine faults are not tolerated: members trust each other's acknowledgments.
//!
//! # Invariants
//!
//! - Entries are opaque to this crate. Only the host interprets commands.
//! - A member participates only once everything on its disk is durable.
#![no_std]

extern crate alloc;

mod config;
mod cx;
mod entry;
mod members;
mod message;
mod rules;

mod raft;

mod election;
mod follower;
mod leader;
mod reads;

mod membership_change;
mod recovery;
mod snapshot_transfer;

pub mod archive;
mod log;
mod snapshot;
mod snapshotting;

pub use config::Config;
pub use cx::{Cx, Timer};
pub use entry::{Entry, EntryId, EntryKind, Index, Term};
pub use leader::DiskSpaceStatus;
pub use members::Members;
pub use message::{Append, AppendOutcome, Body, Message, SnapshotChunk};
pub use raft::{Input, ProposalId, Raft, RejectReason, Status};
pub use rules::{RULES, Rule, RuleInfo};
pub use snapshot::{SnapshotMeta, SnapshotProducer};
pub use snapshotting::SnapshotProgress;
