//! `disk` and its kin: disks of embedded nodes that are slow, fail, are full, or lie.
//!
//! `disk` draws what a correct node survives on all machines at once. The others damage bytes that
//! were durable, of a minority: such a node must notice, and may only stop. What is wrong is over
//! when the fault ends; a node that has stopped for it starts again then. What a loss of power does
//! to a disk belongs to `kill`.

use serde_json::{Value, json};
use squall_disk::Harm;
use squall_node::Random;

use super::{Act, DiskTrouble, Fault, Finder, actors, shuffled, some};

pub(super) const DISK: Fault = Fault {
    name: "disk",
    help: "makes disks slow, stalled, failing or full, or lets them return parts of reads",
    words: &["kind", "nodes", "by_us", "bytes"],
    draw,
    load,
    ..TROUBLE
};

pub(super) const LATENT: Fault = Fault {
    name: "disk-latent",
    help: "makes a sector of a minority's disks unreadable",
    load: |words, of| damage(words, of, Harm::Unreadable),
    ..TROUBLE
};

pub(super) const ROT: Fault = Fault {
    name: "disk-rot",
    help: "flips a bit of a minority's disks",
    load: |words, of| damage(words, of, Harm::Rotten),
    ..TROUBLE
};

pub(super) const MISDIRECT: Fault = Fault {
    name: "disk-misdirect",
    help: "sends a write of a minority's disks to the wrong sector",
    load: |words, of| damage(words, of, Harm::Misdirected),
    ..TROUBLE
};

pub(super) const META: Fault = Fault {
    name: "disk-meta",
    help: "erases the first sector of a file on a minority's disks",
    load: |words, of| damage(words, of, Harm::Headless),
    ..TROUBLE
};

impl Fault {
    /// Whether it strikes simulated disks, which only embedded nodes have.
    #[must_use]
    pub fn needs_simulated_disk(&self) -> bool {
        self.ops == TROUBLE.ops
    }
}

/// What all of them have in common.
const TROUBLE: Fault = Fault {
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

/// A disk that is full still takes this much, at most.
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
            let left = left.ok_or("a disk that is \"full\" needs \"bytes\": how many are left")?;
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
