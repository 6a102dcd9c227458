//! Scripted tests of a Raft group.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod group;
mod host;
mod notation;

mod scripts;
