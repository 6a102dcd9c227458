//! The interface between the workbench and a workload.
//!
//! **Internal to squall.** See `contributing/add-a-workload.md`.
//!
//! A workload is a directory in `workloads/` that exports one [`Descriptor`]. The descriptor names
//! the workload's clients and checker ([`Workload`], [`Machine`]), its built-in nodes
//! ([`BuiltInNode`]), its [`manual`] requests and its [`Starter`]. This crate knows no workload by
//! name.
//!
//! A workload is a deterministic state machine: it derives a worker's next request from its own
//! state and the random draws of its slot.

mod body;
mod built_in;
mod descriptor;
mod gateway;
mod machine;
mod probes;
mod workload;

pub mod kv;
pub mod manual;
pub mod model;
pub mod replicated;
pub mod rules;
pub mod servers;
pub mod topology;

pub use body::{Body, field, is_integer, truncate_for_display, typed_field, validate_integers};
pub use built_in::{
    BuiltInNode, LaunchFn, NodeSetup, ServeError, async_launcher, decode, handler_launcher,
    reject_args, serve,
};
pub use descriptor::{Consistency, ConsistencyLevel, Descriptor, Starter};
pub use gateway::{Dialect, gateway};
pub use machine::{CRASH, DOMAIN_SLOT, Machine, Request, Turn, slot_random};
pub use probes::ProbeRequests;
pub use rules::Rule;
pub use squall_node::Launcher;
pub use squall_view::wording;
pub use workload::{CheckerInput, Function, Workload, add_note, from_history_value};
