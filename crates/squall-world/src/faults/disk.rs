//! `disk` and related faults, which make the disks of built-in nodes slow, failing, full or
//! corrupt.
//!
//! `disk` draws only failures that a correct node survives even if they hit all machines at once.
//! The other faults corrupt durable data on a minority of nodes; an affected node must detect this,
//! and may only halt. The disk recovers when the fault ends, and a node that halted because of it
//! is then restarted. The effect of a power loss on a disk is part of `kill`.

use serde_json::{Value, json};
use squall_disk::Harm;
use squall_node::Random;

use super::{Act, DiskTrouble, Fault, Finder, actors, shuffled, some};

pub(super) const DISK: Fault = Fault {
    name: "disk",
    help: "makes disks slow, stalled, failing or full, or makes them return short reads",
    words: &["kind", "nodes", "by_us", "bytes"],
    draw,
    load,
    ..DISK_DEFAULTS
};

pub(super) const LATENT: Fault = Fault {
    name: "disk-latent",
    help: "makes a disk sector unreadable on a minority of nodes",
    load: |words, of| damage(words, of, Harm::Unreadable),
    ..DISK_DEFAULTS
};

pub(super) const ROT: Fault = Fault {
    name: "disk-rot",
    help: "flips a bit on the disks of a minority of nodes",
    load: |words, of| damage(words, of, Harm::Rotten),
    ..DISK_DEFAULTS
};

pub(super) const MISDIRECT: Fault = Fault {
    name: "disk-misdirect",
    help: "sends a write to the wrong sector on a minority of nodes",
    load: |words, of| damage(words, of, Harm::Misdirected),
    ..DISK_DEFAULTS
};

pub(super) const META: Fault = Fault {
    name: "disk-meta",
    help: "erases the first sector of a file on a minority of nodes",
    load: |words, of| damage(words, of, Harm::Headless),
    ..DISK_DEFAULTS
};

impl Fault {
    /// Returns `true` if the fault affects simulated disks, which only built-in nodes have.
    #[must_use]
    pub fn needs_simulated_disk(&self) -> bool {
        self.ops == DISK_DEFAULTS.ops
    }
}

/// The defaults shared by all disk faults.
const DISK_DEFAULTS: Fault = Fault {
    name: "",
    help: "",
    ops: ("start-disk", "stop-disk"),
    ended: "disks-healed",
    begins_at_once: false,
    words: &["kind", "nodes"],
    draw: |random, nodes| {
        let mut some = shuffled(random, nodes);
        some.truncate((nodes.len().saturating_sub(1) / 2).max(1));
        some.sort();
        json!({ "kind": "minority", "nodes": some })
    },
    load: |_, _| Err("no fault".to_owned()),
    kind: |words| words["kind"].as_str().unwrap_or("disk").to_owned(),
};

/// Maximum free space left on a disk that is made full.
const LEFT_BYTES_MAX: u64 = 20_000;

fn draw(random: &mut Random, nodes: &[String]) -> Value {
    let (_, targets) = some(random, nodes);
    let kinds = ["slow", "stall", "failing-sync", "failing-write", "failing-read", "full", "short"];
    let kind = random.pick(&kinds).copied().unwrap_or("slow");
    let mut words = json!({ "kind": kind, "nodes": targets });
    match kind {
        "slow" => words["by_us"] = json!([5_000, 205_000]),
        "full" => words["bytes"] = json!(random.below(LEFT_BYTES_MAX)),
        _ => {}
    }
    words
}

fn load(words: &Value, of: Finder<'_>) -> Result<Act, String> {
    let nodes = actors(&words["nodes"], of)?;
    let trouble = match words["kind"].as_str() {
        Some("slow") => {
            let by = super::span_ns(&words["by_us"]).map_err(|why| format!("\"by_us\" {why}"))?;
            DiskTrouble::Slow(by)
        }
        Some("stall") => DiskTrouble::Stall,
        Some("failing-sync") => DiskTrouble::Harm(Harm::FailingSyncs),
        Some("failing-write") => DiskTrouble::Harm(Harm::FailingWrites),
        Some("failing-read") => DiskTrouble::Harm(Harm::FailingReads),
        Some("short") => DiskTrouble::Harm(Harm::ShortReads),
        Some("full") => {
            let left = words["bytes"].as_u64();
            let left =
                left.ok_or("a \"full\" disk needs \"bytes\", the free space that remains")?;
            DiskTrouble::Harm(Harm::Full(left))
        }
        _ => {
            let kind = &words["kind"];
            return Err(format!(
                "the kind of a disk fault must be slow, stall, failing-sync, failing-write, \
                 failing-read, short or full, not {kind}"
            ));
        }
    };
    Ok(Act::Disk { nodes, trouble })
}

fn damage(words: &Value, of: Finder<'_>, harm: Harm) -> Result<Act, String> {
    let nodes = actors(&words["nodes"], of)?;
    Ok(Act::Disk { nodes, trouble: DiskTrouble::Harm(harm) })
}
