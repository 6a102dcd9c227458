//! A replicated chat server whose clients never miss a message.
//!
//! **Internal to squall.** Users start it with `squall run chat`.
//!
//! Each room is a list of messages that is replicated on all members. A client has a *cursor* in
//! that list: the sequence number of the last message it received. Following a room, resuming and
//! catching up are all one operation: reading the messages after the cursor, in order.
//!
//! - An acknowledged message is durable on a majority of members and is committed to the list.
//! - A message that is retried with the same id is stored only once.
//! - The first client to claim a name with a secret owns it, and no one else can post under it.
//! - Presence is approximate: the clients of a failed member appear offline after [`SILENT_MS`].
//!
//! [`Chat`] is the state machine, and [`Command`] and [`Query`] are its requests. `squall-replica`
//! turns it into a node.

mod messages;

mod rules;

mod deletion;
mod memory_limit;
mod names;
mod restore;
mod room;
mod state;

pub mod service;

pub mod json_lines;

#[cfg(feature = "doors")]
mod cluster;
#[cfg(feature = "doors")]
pub mod server;

#[cfg(feature = "doors")]
pub use cluster::DESCRIPTOR;
pub use memory_limit::HISTORY_BYTES_MAX;
pub use messages::{ChatResponse, Command, Message, NewMessage, Query, RoomPage};
pub use names::GUEST_MS;
pub use rules::{Known, RULES, Rule};
pub use service::launcher;
pub use state::PEOPLE_MAX;
pub use state::{Chat, EDITION, HISTORY_MAX, LISTED_MAX, ROOMS_MAX, SILENT_MS};
pub(crate) use state::{SERVERS_TOPIC, room_topic};
