//! Build a replicated system in a few lines, from a state machine and its HTTP routes.
//!
//! **Internal to squall.** It is a framework for writing a small system (see
//! `contributing/add-a-system.md`), and starts no processes: `squall-cluster` runs the result.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use squall_system::axum::{Router, routing::get};
//! use squall_system::{ApplyContext, Error, Group, Json, Refusal, System, refuse};
//!
//! /// Counts visits.
//! #[derive(Clone, Default, Serialize, Deserialize)]
//! pub struct Visits(u64);
//!
//! impl System for Visits {
//!     const NAME: &str = "visits";
//!     const PORT: u16 = 4100;
//!     type Command = u64;
//!     type Answer = u64;
//!
//!     fn apply(&mut self, _: ApplyContext, more: &u64) -> Result<u64, Refusal> {
//!         let Some(sum) = self.0.checked_add(*more) else { return refuse("too many visits") };
//!         self.0 = sum;
//!         Ok(sum)
//!     }
//!
//!     fn routes(group: Group<Self>) -> Router {
//!         let visit = async move || Ok::<_, Error>(Json(group.apply(1).await?));
//!         Router::new().route("/visit", get(visit))
//!     }
//! }
//! ```
//!
//! Acknowledged changes survive crashes, restarts and network partitions; see `squall_replica` for
//! details. The state should be small, because it is always copied in full. A state with millions
//! of entries should implement `squall_replica::State` directly, as `systems/queue` does.
//!
//! Everything is serialized as JSON, so the state needs no codec.

mod state;

mod descriptor;
mod group;

mod server;

use axum::Router;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use axum;
pub use squall_cluster::{Client, Descriptor, Panel};
pub use squall_node::{Refusal, code};
pub use squall_replica::ApplyContext;
pub use squall_web::{Error, Json};

pub use squall_web::route_index;

pub use self::descriptor::descriptor;
pub use self::group::Group;
pub use self::server::{serve, serve_web, serve_web_with_public_routes};

/// Rejects a command with HTTP status 409 and the given message.
///
/// # Errors
/// Always returns an error.
pub fn refuse<T>(text: &str) -> Result<T, Refusal> {
    Err(Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() })
}

/// A replicated system: its state and its HTTP routes.
///
/// The system must be deterministic: the same commands in the same order must produce the same
/// state on every member. It must not use clocks, randomness or hash table iteration order.
pub trait System: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The system's name, as given to `squall run`.
    const NAME: &'static str;
    /// The default HTTP port of the first member. The other members use the following ports.
    const PORT: u16;
    /// A command that changes the state.
    type Command: Serialize + DeserializeOwned;
    /// The result of a command.
    type Answer: Serialize + DeserializeOwned;

    /// Applies a command to the state.
    ///
    /// # Errors
    /// Use [`refuse`] to return an error to the client. Any changes made by the command are then
    /// discarded.
    fn apply(&mut self, at: ApplyContext, command: &Self::Command)
    -> Result<Self::Answer, Refusal>;

    /// Returns the HTTP routes that every member serves.
    fn routes(group: Group<Self>) -> Router;

    /// Estimates the state's memory use, for `--max-memory`. By default, no limit is enforced.
    fn memory_bytes(&self) -> usize {
        0
    }

    /// Returns whether a command may shrink the state. Others are rejected at the memory limit.
    fn may_free_space(_command: &Self::Command) -> bool {
        true
    }
}
