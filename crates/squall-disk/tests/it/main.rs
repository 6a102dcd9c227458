//! Tests of the store's guarantees, on an in-memory device with power loss and on real files.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod damage;
mod device;
mod fault_matrix;
mod files;
mod journal;
mod model;
mod page_cache;
mod store;
