//! Faults: what the plan may do to a run.
//!
//! A kind of fault is one file and one line in [`FAULTS`]. It draws its events when the plan is
//! made, and translates an event of a plan into an [`Act`] when the run begins. The engine knows
//! acts only, and applies them at its hooks; nothing else in the engine knows a fault.

mod clock;
mod disk;
mod disturb;
mod kill;
mod partition;
mod partition_one_way;
mod partition_shapes;
mod pause;
mod torn_write;

pub use self::clock::Skew;
use std::collections::BTreeSet;

use crate::plan::TIME_MAX_US;
use serde_json::Value;
pub use squall_disk::Harm;
use squall_node::{ActorId, Lineage, Random, draw_key, scale, word};

/// Every kind of fault.
pub const FAULTS: &[Fault] = &[
    partition::PARTITION,
    partition_one_way::PARTITION_ONE_WAY,
    partition_shapes::PARTITION_RING,
    partition_shapes::PARTITION_BRIDGE,
    kill::KILL,
    pause::PAUSE,
    disturb::DROP,
    disturb::DUP,
    disturb::DELAY,
    disturb::REORDER,
    clock::CLOCK_SKEW,
    disk::DISK,
    disk::LATENT,
    disk::ROT,
    disk::MISDIRECT,
    disk::META,
    torn_write::TORN_WRITE,
];

/// Finds the actor of a name.
pub type Finder<'a> = &'a dyn Fn(&str) -> Option<ActorId>;

/// A kind of fault.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// Its name on the command line and in plans.
    pub name: &'static str,
    /// One line for the help.
    pub help: &'static str,
    /// Names of its begin and its end in a history.
    pub ops: (&'static str, &'static str),
    /// What the history says once it is over.
    pub ended: &'static str,
    /// Whether it may be the first thing that happens. What takes nodes away may not: if all are
    /// gone from the start, there is nothing to judge.
    pub begins_at_once: bool,
    /// The words of a plan's event of this kind.
    pub words: &'static [&'static str],
    /// Draws one event: the words of the plan about it. `nodes` are names in order.
    pub draw: fn(&mut Random, nodes: &[String]) -> Value,
    /// Reads these words again.
    pub load: fn(&Value, Finder<'_>) -> Result<Act, String>,
    /// How the history tells its begin: a keyword, or a map for some.
    pub kind: fn(&Value) -> String,
}

/// What the engine can do to a run. Each act lasts from the begin of its event to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Act {
    /// Messages on these directed links are lost when they fall due.
    Cut(Vec<(ActorId, ActorId)>),
    /// These nodes are down; with power loss, their disks forget.
    Down {
        /// Which nodes.
        nodes: Vec<ActorId>,
        /// Whether power is lost. Of nodes without a disk of ours nothing is.
        power: bool,
    },
    /// These nodes stand still.
    Pause(Vec<ActorId>),
    /// The network loses, repeats or delays messages.
    Disturb(Disturbance),
    /// Clocks are wrong, of nodes whose clocks are ours.
    Skew {
        /// Whose clocks.
        nodes: Vec<ActorId>,
        /// By how much.
        skew: Skew,
    },
    /// Something is wrong with the disks of these nodes, if they are disks of ours.
    Disk {
        /// Whose disks.
        nodes: Vec<ActorId>,
        /// What it is.
        trouble: DiskTrouble,
    },
}

/// What can be wrong with a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskTrouble {
    /// Syncs and reads take longer: by the least and the greatest of these times, ns.
    Slow([u64; 2]),
    /// No sync and no read ends before the trouble does.
    Stall,
    /// What it does is wrong.
    Harm(Harm),
}

impl DiskTrouble {
    /// Whether it gives a node reason to stop. Of a disk that lies a node knows nothing; one that
    /// is slow, or reads in parts, is no reason. One that is full can be: a node that cannot keep
    /// what it must promise next has nothing left to do.
    pub(crate) const fn may_stop(self) -> bool {
        let Self::Harm(harm) = self else { return false };
        !matches!(harm, Harm::LyingSyncs | Harm::ShortReads)
    }
}

/// What the network does to single messages between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disturbance {
    /// What it does.
    pub trouble: Trouble,
    /// Whose messages: those that one of these sends or gets.
    pub nodes: Vec<ActorId>,
    /// How many of a million of them.
    pub ppm: u64,
    /// The least and the greatest time by which a message, or its copy, is late.
    pub by_ns: [u64; 2],
}

/// What can happen to a message on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// It is lost.
    Loss,
    /// It comes again.
    Copy,
    /// It comes later.
    Delay,
}

const DOMAIN_DISTURB: u64 = 0x6469_7374_7572_0001;

impl Disturbance {
    /// By how much the message of this lineage, or its copy, is late; `None` if it is left alone.
    /// Each fault draws for itself.
    pub(crate) fn strikes(
        &self,
        (seed, fault): (u64, u64),
        (src, dest): (ActorId, ActorId),
        lineage: Lineage,
    ) -> Option<u64> {
        if src == dest || !self.nodes.contains(&src) && !self.nodes.contains(&dest) {
            return None;
        }
        let key = draw_key(seed, DOMAIN_DISTURB, fault, lineage.0);
        let [min, max] = self.by_ns;
        let late = min + scale(word(key, 1, 0), max - min + 1);
        (scale(word(key, 0, 0), 1_000_000) < self.ppm).then_some(late)
    }
}

impl Fault {
    /// Draws one event as [`Fault::draw`] does, but for a ring of three nodes, which would leave
    /// nobody who can exchange messages with anybody: there, only one link is cut.
    #[must_use]
    pub fn draw_fair(&self, random: &mut Random, nodes: &[String]) -> Value {
        let words = (self.draw)(random, nodes);
        partition::open_ring(random, &words).unwrap_or(words)
    }
}

impl Act {
    /// Whether it strikes anybody: a third of three nodes less one is none.
    #[must_use]
    pub fn strikes(&self) -> bool {
        match self {
            Self::Cut(links) => !links.is_empty(),
            Self::Down { nodes, .. } | Self::Pause(nodes) | Self::Disk { nodes, .. } => {
                !nodes.is_empty()
            }
            Self::Skew { nodes, skew } => !nodes.is_empty() && *skew != Skew::default(),
            Self::Disturb(Disturbance { nodes, ppm, .. }) => !nodes.is_empty() && *ppm > 0,
        }
    }

    /// The nodes of a cluster of this size that cannot serve clients while the fault lasts: they
    /// are down or stopped, or cannot exchange messages with a majority, themselves included.
    #[must_use]
    pub fn disabled(&self, cluster_size: usize) -> Vec<ActorId> {
        match self {
            Self::Cut(links) => {
                let ids = (0..cluster_size).filter_map(|id| u32::try_from(id).ok()).map(ActorId);
                let ids: Vec<ActorId> = ids.collect();
                let links: BTreeSet<_> = links.iter().copied().collect();
                let is_cut = |a, b| links.contains(&(a, b)) || links.contains(&(b, a));
                let reached = |a| ids.iter().filter(|&&b| a == b || !is_cut(a, b)).count();
                ids.iter().copied().filter(|&id| reached(id) * 2 <= cluster_size).collect()
            }
            Self::Down { nodes, .. } | Self::Pause(nodes) => nodes.clone(),
            Self::Disk { nodes, trouble } if trouble.may_stop() => nodes.clone(),
            Self::Disk { nodes, trouble: DiskTrouble::Stall } => nodes.clone(),
            Self::Disk { .. } | Self::Skew { .. } | Self::Disturb(_) => Vec::new(),
        }
    }
}

/// The kind of fault of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Fault> {
    FAULTS.iter().find(|fault| fault.name == name)
}

/// The kinds of faults of a list of names with commas, each once.
///
/// # Errors
/// The first name that is none.
pub fn find_all(names: &str) -> Result<Vec<&'static Fault>, &str> {
    let mut faults: Vec<&'static Fault> = Vec::new();
    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let found = find(name).ok_or(name)?;
        if !faults.iter().any(|fault| fault.name == found.name) {
            faults.push(found);
        }
    }
    Ok(faults)
}

/// The actors of a list of names in a plan.
fn actors(value: &Value, of: Finder<'_>) -> Result<Vec<ActorId>, String> {
    let names = value.as_array().ok_or_else(|| format!("expected a list of nodes, got {value}"))?;
    let actor = |name: &Value| {
        let name =
            name.as_str().ok_or_else(|| format!("expected the name of a node, got {name}"))?;
        of(name).ok_or_else(|| format!("there is no node {name}"))
    };
    names.iter().map(actor).collect()
}

/// Least and greatest of some time, from a pair of µs.
fn span_ns(value: &Value) -> Result<[u64; 2], String> {
    let pair: Option<[u64; 2]> = serde_json::from_value(value.clone()).ok();
    let span = pair.filter(|[min, max]| min <= max && *max <= TIME_MAX_US);
    let span = span.ok_or_else(|| format!("needs two times in µs, the shorter first, not {value}"));
    span.map(|span| span.map(|us| us * 1_000))
}

/// Nodes as Maelstrom draws them: a random non-empty subset, one, a third, a minority, a majority,
/// or all; and what that is called.
fn some(random: &mut Random, nodes: &[String]) -> (&'static str, Vec<String>) {
    let all = shuffled(random, nodes);
    let n = all.len();
    let majority = n / 2 + 1;
    let (kind, size) = match random.below(6) {
        0 => ("subset", usize::try_from(random.range(1..n as u64 + 1)).unwrap_or(1)),
        1 => ("one", 1),
        2 => ("minority-third", n.saturating_sub(1) / 3),
        3 => ("minority", majority - 1),
        4 => ("majority", majority),
        _ => ("all", n),
    };
    let mut targets = all[..size.min(n)].to_vec();
    targets.sort();
    (kind, targets)
}

/// The nodes in a drawn order.
fn shuffled(random: &mut Random, nodes: &[String]) -> Vec<String> {
    let mut nodes = nodes.to_vec();
    random.shuffle(&mut nodes);
    nodes
}
