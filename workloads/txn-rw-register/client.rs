//! The clients of `txn-rw-register`: those of `txn-list-append`, with writes instead of appends.

use squall_workload::Workload;

use crate::txn_list_append::client::{APPEND_WORKLOAD, Transactions, check};

/// Transactions that write registers.
pub(crate) static RW_REGISTER: Workload = Workload {
    name: "txn-rw-register",
    help: "transactions that write registers are isolated from each other",
    machine: |plan| Box::new(Transactions::new(plan, "w")),
    check: |seen| check(seen, "rw-register"),
    promise: "transactions that write registers are isolated from each other",
    rpcs: "txn {\"txn\":[[\"r\",K,null],[\"w\",K,V]]} -> \
           txn_ok {\"txn\":[[\"r\",K,V],[\"w\",K,V]]}",
    ..APPEND_WORKLOAD
};
