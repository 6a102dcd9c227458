//! Tests of the node contract from a runtime's point of view: inputs in, effects out, in the
//! notation of [`rig`].

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod rig;

mod binary;
mod calls;
mod quorum;
mod release;
mod tasks;
mod timers;
mod views;

mod clocks;
mod json;
mod lineage;
mod randomness;
