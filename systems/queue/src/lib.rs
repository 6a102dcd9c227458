//! A replicated work queue that behaves like a single server.
//!
//! **Internal to squall.** Users start it with `squall run queue`.
//!
//! Producers put jobs into tubes, and workers reserve them. A worker holds a *lease* on its job; if
//! the lease expires, the job goes to another worker. A job can therefore run twice, so every lease
//! has a *fencing token* higher than all earlier ones, and requests with a stale token are refused.
//!
//! - An accepted job is durable on a majority of members, and stays queued until it is completed,
//!   deleted or dead-lettered.
//! - A job is leased to one worker at a time.
//! - Within a tube, ready jobs are served by lowest priority value, then oldest first.
//! - Delays and leases may expire late, for example while there is no leader, but never early.
//!
//! [`Queue`] is the state machine, and [`Command`] and [`Query`] are its requests. `squall-replica`
//! turns it into a node.

mod command;
mod reason;

mod state;

mod codec;

mod node;

pub mod service;

pub mod json_lines;

#[cfg(feature = "doors")]
pub mod beanstalk;

#[cfg(feature = "doors")]
mod fingerprint;
#[cfg(feature = "doors")]
pub mod http;

#[cfg(feature = "doors")]
mod cluster;
#[cfg(feature = "doors")]
pub mod server;

#[cfg(feature = "doors")]
pub use squall_web::client;

#[cfg(feature = "doors")]
pub use cluster::DESCRIPTOR;
pub use command::{
    Command, Counts, Job, LeaseHolder, Put, Query, QueueResponse, Reserve, Retry, Status, Tube,
};
pub use node::{launcher, node};
pub use reason::Reason;
pub(crate) use state::kind_topic;
pub use state::{
    KEYS_MAX, KEYS_MS, KICKED_MAX, Known, LISTED_MAX, Queue, RULES, Rule, SEARCHED_MAX, TICKED_MAX,
    job_topic, tube_topic,
};
