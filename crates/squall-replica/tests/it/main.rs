//! Tests of blocking requests to a replicated state machine, as seen by clients in a World with
//! faults.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod board;
mod clients;
mod scenario;

mod blocking;
mod disconnects;
mod faults;
mod placement;
mod table;

#[allow(dead_code, reason = "its unit tests use only part of it")]
#[path = "../../src/recent.rs"]
mod recent;

// `recent` imports these from the crate's root.
extern crate alloc;
use squall_replica::SESSIONS_MAX;
