//! Runs a system's real members: starts, kills, pauses and partitions their processes, generates
//! load, and feeds the page.
//!
//! **Internal to squall.** It implements `squall run` for squall's own systems. For a user's node,
//! see the binary's `hosted`; for third-party servers, see `squall-servers`.
//!
//! A system is a directory in `systems/` that exports one [`Descriptor`]. This crate knows no
//! system by name.
//!
//! # Invariants
//!
//! - Listeners, requests, load, workers, the panel, the help text and the Compose file all come
//!   from the descriptor.
//! - Operators' commands connect to the member port, and reach the node through `Node::control`,
//!   never through a client protocol. A system that keeps data outside its replicated state, as
//!   `files` does, also implements `Contents`.
//! - A restore writes the directories of a new cluster. It never changes a running one, and no
//!   member starts in those directories until it is complete.
//! - `run/monitoring/` compares the members' digests. A mismatch is reported, and stops a member
//!   that differs from a majority.

mod args;
mod channel;
mod members;
pub mod operations;
mod run;
mod system;

pub use args::{EXAMPLES, RunArgs};
pub use channel::Supervised;
pub use members::cluster::Cluster;
pub use members::request::{Invocation, Request, RequestOutcome, WebRequest};
pub use members::{Launch, load, lock};
pub use run::access::{
    RequiredClaims, make_new_files_private, password_line_number, read_passwords,
};
pub use run::addresses::{listen, resolve_address};
pub use run::member::serve_failure;
pub use run::monitoring::{format_process_metrics, format_request_metrics, health_routes};
pub use run::run;
pub use run::stateless::{ChildArgs, PageArgs, Profile, ReservedPort, supervise};
pub use squall_terminal::exit::Failure;
pub use squall_terminal::{drain, out, stop};
pub use squall_web::client::Client;
pub use system::{
    CheckContents, ClientProfile, Contents, Descriptor, Endpoint, Gauge, Panel, RescueContents,
    RestoreContents, Serve, StartConfig, SurvivingMembers,
};
