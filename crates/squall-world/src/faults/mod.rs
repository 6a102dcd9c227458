//! The faults that a plan can inject into a run.
//!
//! Each kind of fault is one [`Fault`] and one entry in `table.rs`. It draws its events when the
//! plan is generated, and translates each plan event into a [`FaultAction`] when the run starts.
//! The engine sees only those actions, and applies them at its hooks. `CONTRIBUTING.md` walks
//! through a new fault.

mod clock;
mod disk;
mod kill;
mod network;
mod partition;
mod partition_one_way;
mod partition_shapes;
mod pause;
mod properties;
mod servers;
mod table;
mod torn_write;

pub use self::clock::Skew;
pub use self::properties::{Family, HuntedOn, OnServers, Property};
pub use self::table::{FAULTS, FaultKind, all, find};

use crate::plan::TIME_MAX_US;
use serde_json::Value;
use squall_collections::{SortedSet, sort};
pub use squall_disk::DiskFault;
use squall_node::{ActorId, Lineage, Random, draw_key, random_word, scale};

/// A function that looks up an actor by name.
pub type ActorLookup<'a> = &'a dyn Fn(&str) -> Option<ActorId>;

/// A kind of fault.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    /// The value that identifies it.
    pub kind: FaultKind,
    /// The fault's name on the command line and in plans.
    pub name: &'static str,
    /// A one-line description for the help text.
    pub help: &'static str,
    /// Its kind of effect.
    pub family: Family,
    /// The nodes on which a hunt injects it by default. Any value but [`HuntedOn::Request`] changes
    /// the runs of existing hunts, including the lessons'.
    pub hunted_on: HuntedOn,
    /// How it is applied to real servers.
    pub on_servers: OnServers,
    /// Its special behaviors and requirements.
    pub properties: &'static [Property],
    /// The names of the operations that start and end the fault in a history.
    pub ops: (&'static str, &'static str),
    /// The value recorded in the history when the fault ends.
    pub ended: &'static str,
    /// Whether the fault may begin at the very start of a run. Faults that take nodes away may not,
    /// because a run in which all nodes are gone from the start has nothing to check.
    pub begins_at_once: bool,
    /// The keys that a plan event of this kind may have.
    pub keys: &'static [&'static str],
    /// Draws the parameters of one plan event. `nodes` lists the node names in order.
    pub draw: fn(&mut Random, nodes: &[String]) -> Value,
    /// Parses the parameters of a plan event into a [`FaultAction`].
    pub load: fn(&Value, ActorLookup<'_>) -> Result<FaultAction, String>,
    /// Describes the start of an event for the history: a keyword or, for some faults, a map.
    pub describe: fn(&Value) -> String,
}

/// An action that the engine can apply to a run. Each action lasts from the start of its event to
/// the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultAction {
    /// Messages on these directed links are dropped when they are due for delivery.
    Cut(Vec<(ActorId, ActorId)>),
    /// These nodes are down. With power loss, their disks can lose unsynced writes.
    Down {
        /// The affected nodes.
        nodes: Vec<ActorId>,
        /// Whether power is lost. This has no effect on nodes without a simulated disk.
        power: bool,
    },
    /// These nodes are paused.
    Pause(Vec<ActorId>),
    /// The network drops, duplicates or delays messages.
    Disturb(NetworkFault),
    /// The clocks of these nodes are skewed, if the World controls them.
    Skew {
        /// The affected nodes.
        nodes: Vec<ActorId>,
        /// The amount of skew.
        skew: Skew,
    },
    /// The disks of these nodes misbehave, if they are simulated.
    Disk {
        /// The affected nodes.
        nodes: Vec<ActorId>,
        /// The kind of failure.
        failure: DiskFailureMode,
    },
    /// The servers' host applies an effect to these nodes. The World only records when it is in
    /// force.
    External(Vec<ActorId>),
}

/// A way in which a disk can misbehave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFailureMode {
    /// Syncs and reads take longer. Holds the minimum and maximum extra time in ns.
    Slow([u64; 2]),
    /// No sync or read completes until the fault ends.
    Stall,
    /// Operations fail or give wrong results.
    Harm(DiskFault),
}

impl DiskFailureMode {
    /// Returns `true` if this failure is a valid reason for a node to halt. A node cannot detect
    /// lying syncs, and slow operations or short reads are not a reason. A full disk can be one,
    /// because a node that cannot persist its next promise cannot make progress.
    pub(crate) const fn justifies_halt(self) -> bool {
        let Self::Harm(fault) = self else { return false };
        !matches!(fault, DiskFault::LyingSyncs | DiskFault::ShortReads)
    }
}

/// A network fault that affects individual messages between nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkFault {
    /// The effect on an affected message.
    pub effect: NetworkFaultEffect,
    /// The nodes whose incoming and outgoing messages can be affected.
    pub nodes: Vec<ActorId>,
    /// The fraction of messages affected, in parts per million.
    pub ppm: u64,
    /// The minimum and maximum extra delay of a message or its copy.
    pub by_ns: [u64; 2],
}

/// The effect of a network fault on a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NetworkFaultEffect {
    /// The message is dropped.
    Loss,
    /// The message is duplicated.
    Copy,
    /// The message is delayed.
    Delay,
}

const DOMAIN_NETWORK_FAULT: u64 = 0x6469_7374_7572_0001;

impl NetworkFault {
    /// Returns the extra delay of the message with this lineage, or of its copy. Returns `None` if
    /// the message is not affected. Each fault draws independently.
    pub(crate) fn draw_delay(
        &self,
        (seed, fault): (u64, u64),
        (src, dest): (ActorId, ActorId),
        lineage: Lineage,
    ) -> Option<u64> {
        if src == dest || !self.nodes.contains(&src) && !self.nodes.contains(&dest) {
            return None;
        }
        let key = draw_key(seed, DOMAIN_NETWORK_FAULT, fault, lineage.0);
        let [min, max] = self.by_ns;
        let late = min + scale(random_word(key, 1, 0), max - min + 1);
        (scale(random_word(key, 0, 0), 1_000_000) < self.ppm).then_some(late)
    }
}

impl Fault {
    /// Draws one event like [`Fault::draw`], except that a ring of three nodes has only one link
    /// cut. The full ring would leave no pair of nodes able to exchange messages.
    #[must_use]
    pub fn draw_fair(&self, random: &mut Random, nodes: &[String]) -> Value {
        let parameters = (self.draw)(random, nodes);
        partition::ring_to_bridge_partition(random, &parameters).unwrap_or(parameters)
    }
}

impl FaultAction {
    /// Returns the nodes to which the action applies. A cut applies to links instead.
    #[must_use]
    pub fn nodes(&self) -> &[ActorId] {
        match self {
            Self::Cut(_) => &[],
            Self::Down { nodes, .. }
            | Self::Pause(nodes)
            | Self::Disturb(NetworkFault { nodes, .. })
            | Self::Skew { nodes, .. }
            | Self::Disk { nodes, .. }
            | Self::External(nodes) => nodes,
        }
    }

    /// Returns `true` if the action affects any node. It may not: "less than a third" of three
    /// nodes is zero nodes.
    #[must_use]
    pub fn affects_any_node(&self) -> bool {
        match self {
            Self::Cut(links) => !links.is_empty(),
            Self::Skew { skew, .. } if *skew == Skew::default() => false,
            Self::Disturb(NetworkFault { ppm: 0, .. }) => false,
            _ => !self.nodes().is_empty(),
        }
    }

    /// Returns the nodes that cannot serve clients while the fault lasts, in a cluster of this
    /// size. These are the nodes that are down or stopped, or that cannot exchange messages with a
    /// majority (counting themselves).
    #[must_use]
    pub fn unavailable_nodes(&self, cluster_size: usize) -> Vec<ActorId> {
        match self {
            Self::Cut(links) => {
                let ids = (0..cluster_size).filter_map(|id| u32::try_from(id).ok()).map(ActorId);
                let ids: Vec<ActorId> = ids.collect();
                let links: SortedSet<_> = links.iter().copied().collect();
                let is_cut = |a, b| links.contains(&(a, b)) || links.contains(&(b, a));
                let reached = |a| ids.iter().filter(|&&b| a == b || !is_cut(a, b)).count();
                ids.iter().copied().filter(|&id| reached(id) * 2 <= cluster_size).collect()
            }
            Self::Down { nodes, .. } | Self::Pause(nodes) => nodes.clone(),
            Self::Disk { nodes, failure } if failure.justifies_halt() => nodes.clone(),
            Self::Disk { nodes, failure: DiskFailureMode::Stall } => nodes.clone(),
            Self::Disk { .. } | Self::Skew { .. } | Self::Disturb(_) | Self::External(_) => {
                Vec::new()
            }
        }
    }
}

/// Parses a comma-separated list of fault names, ignoring duplicates.
///
/// # Errors
/// Returns the first unknown name.
pub fn parse_list(names: &str) -> Result<Vec<&'static Fault>, &str> {
    let mut faults: Vec<&'static Fault> = Vec::new();
    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let found = FAULTS.iter().find(|fault| fault.name == name).ok_or(name)?;
        if !faults.iter().any(|fault| fault.kind == found.kind) {
            faults.push(found);
        }
    }
    Ok(faults)
}

/// Resolves a list of node names in a plan.
fn resolve_actors(value: &Value, of: ActorLookup<'_>) -> Result<Vec<ActorId>, String> {
    let names = value.as_array().ok_or_else(|| format!("expected a list of nodes, got {value}"))?;
    let actor = |name: &Value| {
        let name = name.as_str().ok_or_else(|| format!("expected a node name, got {name}"))?;
        of(name).ok_or_else(|| format!("there is no node {name}"))
    };
    names.iter().map(actor).collect()
}

/// Loads a fault whose effect the servers' host applies.
fn load_external(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    Ok(FaultAction::External(resolve_actors(&parameters["nodes"], of)?))
}

/// Parses a `[min, max]` pair in µs and converts it to ns.
fn parse_range_ns(value: &Value) -> Result<[u64; 2], String> {
    let pair: Option<[u64; 2]> = serde_json::from_value(value.clone()).ok();
    let span = pair.filter(|[min, max]| min <= max && *max <= TIME_MAX_US);
    let span =
        span.ok_or_else(|| format!("must be two durations in µs, shortest first, not {value}"));
    span.map(|span| span.map(|us| us * 1_000))
}

/// Draws a set of nodes as Maelstrom does: a random non-empty subset, one, a third, a minority, a
/// majority, or all. Returns the name of the choice and the nodes.
fn draw_node_subset(random: &mut Random, nodes: &[String]) -> (&'static str, Vec<String>) {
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
    sort::ascending(&mut targets);
    (kind, targets)
}

/// Returns the nodes in random order.
fn shuffled(random: &mut Random, nodes: &[String]) -> Vec<String> {
    let mut nodes = nodes.to_vec();
    random.shuffle(&mut nodes);
    nodes
}
