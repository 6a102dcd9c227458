//! Runs a system's real members: starts, kills, pauses and partitions their processes, generates
//! load, and feeds the page.
//!
//! A system is a directory in `systems/` that exports one [`Descriptor`]. This crate knows no
//! system by name.

mod args;
mod channel;
mod members;
pub mod operations;
mod run;
mod system;

pub use args::{EXAMPLES, RunArgs};
pub use channel::Supervised;
pub use members::ask::{Invocation, Request, RequestOutcome, WebRequest};
pub use members::cluster::Cluster;
pub use members::{Launch, load, lock};
pub use run::addresses::{address, listen};
pub use run::entry::{RequiredClaims, passwords};
pub use run::member::serve_failure;
pub use run::monitoring::health_routes;
pub use run::run;
pub use run::stateless::{ChildArgs, PageArgs, Profile, Reserved, supervise};
pub use squall_terminal::exit::Failure;
pub use squall_terminal::{out, stop};
pub use squall_web::client::Client;
pub use system::{
    ClientProfile, Contents, Descriptor, Door, Gauge, Panel, RescueContents, RestoreContents,
    Serve, Start, Survivors,
};
