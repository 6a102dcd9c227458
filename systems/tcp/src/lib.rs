//! Runs a node as a member of a real cluster, with sockets and files. The same node also runs in a
//! World, or on stdin and stdout.
//!
//! **Internal to squall.** It is the runtime of the members of `squall run`.
//!
//! # One turn
//!
//! One thread owns the node. It waits until a socket is readable, a timer fires or a sync
//! completes. It then passes all input to the node, requests one sync for all writes, and writes to
//! each socket once. A second thread performs the syncs, so all writes made during one sync share
//! the next (group commit).
//!
//! Messages from members are handled first, then clients, round-robin for a few milliseconds, and
//! finally the timers that were already due at the start of the turn. A busy member therefore does
//! not mistake its peers for dead.
//!
//! # Members
//!
//! Each member connects to every other, and sends only on the connections that it opened. It first
//! sends a hello that identifies its group, name, data directory and incarnation. Broken
//! connections are reopened, and messages in flight are lost, as protocols expect of a network. See
//! `contributing/formats.md` for the frames. One-way messages take priority; requests and responses
//! keep their order. Heartbeats tell each member which others are responsive; see
//! [`ClusterHealth`].
//!
//! # Clients
//!
//! A [`Protocol`] decodes a client's bytes into messages for the node, and encodes the responses.
//! Responses are sent in request order, even if the node produces them out of order.
//!
//! # Other threads
//!
//! Other threads use a [`Handle`] to query a running member's status or make it drop messages. With
//! a [`MemberHandle`] they send client requests to its node, so an in-process web server needs no
//! socket to reach it.
//!
//! # Operators
//!
//! An operator's tool connects to the same port as the members, with the same [`Credentials`], and
//! its [`Channel`] is passed to another thread. That thread can replace the [`MemberList`], which
//! then spreads to all members. It must make sure that no two lists have the same version.
//!
//! # Limitations
//!
//! - Without [`Handle::enable_tls`], whoever can intercept a connection can read and alter it.
//!   Without [`Handle::enable_passwords`] as well, anyone who can reach a member's address can
//!   impersonate a member.
//! - A member's address cannot change while the others run.
//!
//! # Invariants
//!
//! - The runtime depends on neither the node's protocol nor the client protocol.
//! - Each pair of members has two connections, and so needs no rule for choosing between them.
//! - Every message carries a hybrid logical clock timestamp, so the members' traces can be merged
//!   in causal order.
//! - The member list only grows, so a member's position is a permanent ID. The log of group 0
//!   orders changes to the list.
//! - A data directory that a peer's hello shows to be foreign or outdated stays out of service
//!   across restarts (`directory/admission.rs`, `directory/fence.rs`).
//! - Each outstanding request of another thread counts as a separate client.

mod options;

mod channel;
mod connection;
mod frame;
mod member_list;
mod passwords;

mod client;
mod clocks;
mod directory;
mod links;
mod memory;
mod os;
mod protocol;
mod recorder;
mod resolver;
mod stopped;
mod syncer;

mod handle;
mod requests;
mod tls;

mod health;
mod member;

pub use channel::{Channel, Credentials};
pub use clocks::{agreed_unix_time, earliest_unix_time};
pub use directory::{DataDirectory, is_named_in_backups};
pub use handle::{ClusterOverview, Handle, MemberStatistics, Status};
pub use health::{ClusterHealth, DiskCondition, PeerReport};
pub use member::Member;
pub use member_list::{MEMBERS_MAX, MemberEntry, MemberList, MembershipState};
pub use memory::available_memory;
pub use options::{Options, Peer, ServeError};
pub use passwords::Passwords;
pub use protocol::{CLUSTER_ID_FIELD, DecodeStep, NoProtocol, Protocol, RequestReadiness};
pub use requests::MemberHandle;
pub use stopped::StoppedMember;
pub use tls::TlsConfig;
