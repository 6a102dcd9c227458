//! A work queue on several machines that behaves as one.
//!
//! Producers put jobs into tubes, and workers reserve them. Whoever has a job has a *lease*: if it
//! runs out, somebody else gets the job. So a job can run twice, and every lease has a *token* that
//! is higher than all before it: who is late is refused.
//!
//! - A job that was accepted is on the disks of a majority, and is there until it is completed,
//!   deleted or a dead letter.
//! - It is handed to one worker at a time.
//! - Of the ready jobs of a tube the lowest priority comes first, then the oldest.
//! - Delays and leases can end late, as while there is no leader, and never early.
//!
//! [`Queue`] is the state, [`Command`] and [`Query`] are what can be asked of it. `squall-replica`
//! makes it a node.

mod command;
mod reason;

mod state;

mod code;

mod node;

pub mod door;

pub mod jobs;

#[cfg(feature = "doors")]
pub mod beanstalk;

#[cfg(feature = "doors")]
mod fingerprint;
#[cfg(feature = "doors")]
pub mod http;

#[cfg(feature = "doors")]
pub mod server;

#[cfg(feature = "doors")]
pub mod client;

pub use command::{Answer, By, Command, Counts, Job, Put, Query, Reserve, Retry, Status, Tube};
pub use node::node;
pub use reason::Reason;
pub use state::{
    COMPLETED_BYTES_MAX, COMPLETED_MAX, IDLE_TUBES_MAX, KEYS_MAX, KEYS_MS, KICKED_MAX, Known,
    LISTED_MAX, Queue, RULES, Rule, SEARCHED_MAX, SOON_MS, TICKED_MAX, job_topic, kind_topic,
    tube_topic,
};
