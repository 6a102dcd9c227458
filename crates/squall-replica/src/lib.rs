//! A state machine that a group of nodes keeps as one: whatever a client was told stays true
//! although nodes stop, restart, or cannot hear each other.
//!
//! An author writes a [`State`], which knows commands and nothing of networks, and a [`Service`],
//! which says what the words of clients ask of it. [`Replicated`] is a node that does the rest: any
//! member takes requests, and hands them to the leader. It reads by itself if the leader says from
//! which entry on it may.
//!
//! # Guarantees
//!
//! - Commands take effect in one order, each once, between request and answer: the state is
//!   linearizable.
//! - Reads see every command that was answered before they were asked, and write nothing.
//! - A request that is repeated with its `msg_id`, at any member, has its effect once and gets the
//!   first answer again (*sessions*, D §6.3).
//! - An error with a definite code means that nothing has happened. If nobody can know, the code
//!   is 0, as after a time-out.
//!
//! # Waiting, deadlines, departures
//!
//! A state may do more than answer whoever asks. States that use none of this pay for none.
//!
//! | to | a state has | and a service asks by |
//! |---|---|---|
//! | let a command wait until it is possible | [`not_yet`], [`State::touched`] | [`Ask::Wait`] |
//! | tell something as soon as it is there | the same | [`Ask::Follow`] |
//! | do something at a time | [`State::deadline`], [`State::tick`] | |
//! | know who asks, and who has left | [`State::KNOWS_OWNERS`], [`State::left`] | |
//!
//! - A request waits at the member that its client speaks to. When a topic is touched, the first
//!   command that waits for it is tried again, and every query. [`State::is_too_early`] keeps
//!   commands out of the log that would be tried in vain.
//! - A new leader changes nothing for who waits. A command that had to wait has its effect once,
//!   and an answer of [`not_yet`] means that it has none and never will.
//! - Deadlines pass by entries of the log, at the same moment everywhere. A new leader lets them
//!   pass later, never earlier.
//! - The clients of a member that dies are let go when it is back, or after ten seconds of silence.
//!
//! # What this does not do
//!
//! - It answers nothing while no majority of its members can hear each other.
//! - Of each client the last request is remembered, and of so many clients; see
//!   [`SESSIONS_MAX`].
//! - Entries of waiting requests, deadlines and departures cannot be read by versions from before
//!   there were any: a state that begins to use them needs all members to be of this version.
#![no_std]

extern crate alloc;

mod service;
mod state;
mod table;

mod node;

pub mod groups;

mod message;
mod presence;
mod record;
mod rules;
mod sessions;
mod shown;

pub use message::{Message, Wish, describe};
pub use node::{
    Alarm, OUT_OF_MEMORY, Options, Pending, Replicated, SHUFFLES, TOPICS_MAX, WAIT_MAX, WAITS_MAX,
    is_disk_full,
};
pub use record::{Departure, Forward};
pub use service::{Ask, Service, Urgency};
pub use sessions::SESSIONS_MAX;
pub use shown::summary;
pub use squall_raft::{Config, RULES, Rule, Timer};
pub use state::{Applied, Owner, Source, State, not_yet};
pub use table::{Hashed, Table};
