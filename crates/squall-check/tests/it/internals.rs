//! Runs the unit tests of the checkers' private modules.

#![allow(dead_code, reason = "the tests need less than the checkers")]

#[path = "../../src/engines/isolation/components.rs"]
mod components;
#[path = "../../src/engines/linear/memo.rs"]
mod memo;
#[path = "../../src/engines/linear/step_cache.rs"]
mod step_cache;
