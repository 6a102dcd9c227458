//! The unit tests of the workloads. Including their files avoids compiling every node again.

#![allow(dead_code, reason = "the tests use only part of each included file")]

#[path = "../../bank/check.rs"]
mod bank;
#[path = "../../txn-list-append/durability.rs"]
mod durability;
#[path = "../../bank/ledger.rs"]
mod ledger;

/// The path by which `bank` imports `durability`.
mod txn_list_append {
    pub(crate) use crate::durability;
}
