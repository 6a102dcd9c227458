//! Tests of blocking requests to a replicated state machine, as seen by clients in a World with
//! faults.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod board;
mod crowd;
mod stage;

mod departures;
mod places;
mod storms;
mod table;
mod waits;
