//! `torn-write`: kills one node in the middle of a write to its disk.
//!
//! The event waits for the node's next write to any file. A built-in node then loses power, which
//! tears its unsynced data. A program's files are torn by its host (`host/process/torn_write.rs`).

use serde_json::json;

use super::kill::KILL;
use super::{Fault, shuffled};

pub(super) const TORN_WRITE: Fault = Fault {
    name: "torn-write",
    help: "kills a node in the middle of a write to its disk, and restarts it",
    draw: |random, nodes| {
        let mut one = shuffled(random, nodes);
        one.truncate(1);
        json!({ "kind": "one", "nodes": one, "power": true })
    },
    ..KILL
};

impl Fault {
    /// Returns `true` if events of this fault wait for a write and leave it incomplete.
    #[must_use]
    pub fn tears_writes(&self) -> bool {
        self.name == TORN_WRITE.name
    }
}
