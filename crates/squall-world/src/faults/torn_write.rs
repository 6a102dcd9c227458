//! `torn-write` and `kill-between-writes`: kills that wait until a node writes to its disk.
//!
//! A built-in node is killed at its next write. A program completes the step, and its host then
//! reverts its files to an earlier state (`host/process/torn_write.rs` and `checkpoints.rs`).

use serde_json::{Value, json};
use squall_node::Random;

use super::kill::KILL;
use super::{Fault, shuffled};

pub(super) const TORN_WRITE: Fault = Fault {
    name: "torn-write",
    help: "kills a node in the middle of a write to its disk, and restarts it",
    words: &["kind", "nodes", "power", "revives", "waits", "after"],
    draw: |random, nodes| json!({ "kind": "one", "nodes": draw_one(random, nodes), "power": true }),
    load: KILL_BETWEEN_WRITES.load,
    ..KILL
};

pub(super) const KILL_BETWEEN_WRITES: Fault = Fault {
    name: "kill-between-writes",
    help: "kills a program between two file operations, and restarts it",
    words: &["kind", "nodes", "power", "revives", "waits", "after", "operation", "point"],
    draw: |random, nodes| {
        // Replacing a file atomically takes three operations, and a step may do that twice.
        let after = random.pick(&[1, 1, 2, 2, 3, 3, 4, 4, 5, 6]).copied();
        json!({ "kind": "one", "nodes": draw_one(random, nodes), "power": false, "after": after })
    },
    load: |words, of| match &words["after"] {
        after if after.is_null() || after.as_u64() > Some(0) => (KILL.load)(words, of),
        other => Err(format!("\"after\" must be a number of file operations, not {other}")),
    },
    ..KILL
};

fn draw_one(random: &mut Random, nodes: &[String]) -> Value {
    shuffled(random, nodes).into_iter().take(1).collect()
}

impl Fault {
    /// Returns `true` if events of this fault wait for a write and leave it incomplete.
    #[must_use]
    pub fn tears_writes(&self) -> bool {
        self.name == TORN_WRITE.name
    }

    /// Returns `true` if the fault needs programs to report their file operations.
    #[must_use]
    pub fn needs_file_hooks(&self) -> bool {
        self.name == KILL_BETWEEN_WRITES.name
    }

    /// Returns `true` if events of this fault wait until their node writes.
    #[must_use]
    pub fn waits_for_write(&self) -> bool {
        self.tears_writes() || self.needs_file_hooks()
    }
}
