//! Runs a node as a member of a real cluster: the same value that runs in a World and on stdin and
//! stdout, on sockets and files.
//!
//! # One turn
//!
//! One thread owns the node. It waits until something can be read, a timer is due or the disk is
//! done; hands everything that has come to the node; asks for one sync of all that was written; and
//! writes to each socket once. Another thread does nothing but sync. So what comes while a sync is
//! under way shares the next one.
//!
//! Members are heard first, then clients, by turns and for a few ms, then the timers that were due
//! before all that. So a member that is busy still hears that others are there.
//!
//! # Members
//!
//! Each member connects to each other one, and speaks on the connection that it has made itself. It
//! begins with a hello: which group, who, with which files, in which life. A connection that breaks
//! is made again; what was on its way is lost, as protocols expect of a network. `docs/formats.md`
//! has the frames. Messages that are neither requests nor answers go first; requests and answers
//! keep their order.
//!
//! # Clients
//!
//! A [`Door`] turns the bytes of a client into messages of the node, and answers into bytes.
//! Answers leave in the order of the requests, however the node gives them.
//!
//! # Other threads
//!
//! They reach a member that runs by its [`Handle`]: to see how it is, or to let it miss what others
//! say. With a [`MemberHandle`] they ask its node, as clients do: a web server needs no socket for
//! that.
//!
//! # What this does not do
//!
//! - Without [`Handle::secure`], whoever reaches the addresses of members can speak as one. That is
//!   meant for one machine, or for a network that others keep closed.
//! - Addresses do not change while a member runs. Members that may come later are named from the
//!   start, or when a member is started again.

mod options;

mod connection;
mod frame;

mod client;
mod directory;
mod door;
mod links;
mod memory;
mod names;
mod recorder;
mod syncing;
mod system;

mod handle;
mod requests;
mod secure;

mod member;

pub use door::{Closed, Door, Step, Takes};
pub use handle::{Handle, Status};
pub use member::Member;
pub use memory::available_memory;
pub use options::{Options, Peer, ServeError};
pub use requests::MemberHandle;
pub use secure::Security;
