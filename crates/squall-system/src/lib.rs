//! A replicated system in a few lines: a state that commands change, and the routes of its clients.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use squall_system::axum::{Router, routing::get};
//! use squall_system::{Applied, Error, Group, Json, Refusal, System, refuse};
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
//!     fn apply(&mut self, _: Applied, more: &u64) -> Result<u64, Refusal> {
//!         let Some(sum) = self.0.checked_add(*more) else { return refuse("too many visits") };
//!         self.0 = sum;
//!         Ok(sum)
//!     }
//!
//!     fn routes(group: Group<Self>) -> Router {
//!         let visit = async move || Ok::<_, Error>(Json(group.change(1).await?));
//!         Router::new().route("/visit", get(visit))
//!     }
//! }
//! ```
//!
//! Whatever a client was told stays true although members stop, restart, or cannot hear each other:
//! `squall_replica` says how. States here are small, since each copy is made whole; one with
//! millions of entries implements `squall_replica::State` itself, as `systems/queue` does.

mod state;

mod group;

mod server;

use axum::Router;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use axum;
pub use squall_node::{Refusal, code};
pub use squall_replica::Applied;
pub use squall_web::{Error, Json};

pub use self::group::Group;
pub use self::server::{serve, serve_web};

/// Refuses a command, with this text for the client: 409.
///
/// # Errors
/// Always.
pub fn refuse<T>(text: &str) -> Result<T, Refusal> {
    Err(Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() })
}

/// A system: its state, and how clients reach it.
///
/// The same commands in the same order must lead to the same state on every member. So it has no
/// clock, no chance and no hash table, whose order is an accident.
pub trait System: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// What people type after `squall run`.
    const NAME: &'static str;
    /// The usual HTTP port of the first member. The others have the next ones.
    const PORT: u16;
    /// What changes the state.
    type Command: Serialize + DeserializeOwned;
    /// What it answers.
    type Answer: Serialize + DeserializeOwned;

    /// Takes a command.
    ///
    /// # Errors
    /// For the client: [`refuse`]. The command has changed nothing, whatever was done here before.
    fn apply(&mut self, at: Applied, command: &Self::Command) -> Result<Self::Answer, Refusal>;

    /// What clients can ask for over HTTP, at any member.
    fn routes(group: Group<Self>) -> Router;

    /// An estimate of the state's memory, for `--max-memory`. The default leaves it unlimited.
    fn memory_bytes(&self) -> usize {
        0
    }

    /// Whether a command may shrink the state. Other commands are refused at the memory limit.
    fn may_free_space(_command: &Self::Command) -> bool {
        true
    }
}
