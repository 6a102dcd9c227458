//! Runs the unit tests of the checkers' private modules.

#![allow(dead_code, reason = "the tests need less than the checkers")]

#[path = "../../src/isolation/components.rs"]
mod components;
#[path = "../../src/linear/lately.rs"]
mod lately;
#[path = "../../src/linear/memo.rs"]
mod memo;
