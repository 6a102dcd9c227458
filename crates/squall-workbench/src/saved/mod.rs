//! A checked run becomes a directory of files and diagrams.

mod call_stacks;
mod conflicts;
pub(crate) mod diagrams;
mod elle;
mod git_ignore;
mod independent;
mod kafka_plots;
pub mod manifest;
pub(crate) mod secrets;
pub(crate) mod sequence;
pub(crate) mod store;
