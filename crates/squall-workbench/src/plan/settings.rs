//! The user's settings for a run. They are parsed and validated once, on input.

use std::path::PathBuf;

use squall_check::statistics::Target;
use squall_collections::SortedSet;
use squall_world::Shape;
use squall_world::faults::Fault;
use squall_world::knobs::Knobs;

use crate::plan::asserts::Assertion;
use crate::plan::nodes::{self, BuiltInNode};
use crate::plan::workloads::{self, Workload};
use squall_workload::topology::{TOPOLOGIES, Topology};

/// The configuration of a test, without its seed.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The workload that the clients run.
    pub workload: &'static Workload,
    /// Names of the nodes, in order.
    pub nodes: Vec<String>,
    /// The default implementation for all nodes.
    pub node: NodeChoice,
    /// Programs that override the default for individual nodes, by node name.
    pub mixed: Vec<(String, PathBuf)>,
    /// Arguments passed to the nodes.
    pub args: Vec<String>,
    /// Operations per second across all clients, in millionths.
    pub rate_millionths: u64,
    /// Length of the main phase in ms.
    pub time_limit_ms: u64,
    /// Recovery time before the final phase, in ms.
    pub recovery_ms: u64,
    /// Mean one-way latency between servers, in ms.
    pub latency_ms: u64,
    /// Shape of the latency distribution.
    pub dist: Shape,
    /// The kinds of fault to inject.
    pub faults: Vec<&'static Fault>,
    /// The name of each `command` in `faults`, in order. Only real servers have them: they are the
    /// faults that a cluster file defines, and those that are aimed at the leader.
    pub command_names: Vec<String>,
    /// Mean time between starting and ending faults in ms, or [`Settings::NO_FAULT_INTERVAL`].
    pub fault_interval_ms: u64,
    /// The topology that the workload sends to the nodes.
    pub topology: &'static Topology,
    /// Number of clients.
    pub concurrency: u64,
    /// The fraction of operations that must succeed.
    pub availability: Target,
    /// Assertions about the run's metrics.
    pub asserts: Vec<Assertion>,
    /// Further knobs for the plan, such as the [`Workload::options`]. A knob that has its own field
    /// here, such as `retries`, takes the value of that field.
    pub knobs: Knobs,
    /// The settings that the user has chosen, and that a hunt therefore does not vary.
    pub fixed: SortedSet<Setting>,
    /// Whether a read of null means that the key was never written. Otherwise such a read carries
    /// no information.
    pub nil_read_is_initial: bool,
    /// Timeout for `init`, in ms.
    pub init_timeout_ms: u64,
    /// Timeout for a request in ms, or `None` for the workload's default.
    pub rpc_timeout_ms: Option<u64>,
    /// Number of retries after a timeout. Each sends the same request with the same id to the next
    /// node.
    pub retries: u64,
    /// Number of replicas in the `lww-kv` service, or `None` for the default.
    pub lww_replicas: Option<u64>,
    /// The simulator guarantee that the run deliberately violates, if any.
    pub law_breaker: Option<String>,
    /// Working directory of node processes.
    pub node_cwd: Option<PathBuf>,
}

/// A setting that a hunt varies, unless the user has chosen its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    /// The number of nodes, and their names.
    Nodes,
    /// The number of clients.
    Concurrency,
    /// The rate of operations.
    Rate,
    /// The length of the main phase.
    TimeLimit,
    /// The recovery time.
    Recovery,
    /// The mean latency, and its distribution.
    Latency,
    /// The kinds of fault.
    Faults,
    /// The time between faults.
    FaultInterval,
}

/// The implementation of a node.
#[derive(Clone, Debug)]
pub enum NodeChoice {
    /// A built-in node that runs in this process.
    Embedded(&'static BuiltInNode),
    /// An external program, resolved to a path.
    Program(PathBuf),
    /// A caller-supplied node that runs in this process. Only [`Trial`](crate::Trial) has the node,
    /// so other functions refuse to run such a test.
    Own,
}

impl Settings {
    /// Returns whether every kill is a power loss, even for programs.
    pub(crate) const fn loses_power(&self) -> bool {
        self.knobs.nodes.power
    }

    /// Returns whether a hunt must leave a setting as it is.
    #[must_use]
    pub fn is_fixed(&self, setting: Setting) -> bool {
        // The number of clients only makes sense for one cluster size.
        self.fixed.contains(&setting)
            || setting == Setting::Nodes && self.fixed.contains(&Setting::Concurrency)
    }

    /// Selects the default schedule: faults of varying length, separated by calm periods.
    pub const NO_FAULT_INTERVAL: u64 = 0;

    /// Returns the settings for a short, fault-free test of a built-in node: five nodes and 20
    /// operations per second for 10 s.
    ///
    /// # Panics
    /// If the node's workload does not exist, which is never the case for [`crate::nodes::NODES`].
    #[must_use]
    pub fn for_built_in(node: &'static BuiltInNode) -> Self {
        let workload = workloads::find(node.workload).expect("every built-in node has a workload");
        Self::for_short_test(workload, NodeChoice::Embedded(node))
    }

    /// Returns the settings for a short, fault-free test: five nodes and 20 operations per second
    /// for 10 s.
    pub(crate) fn for_short_test(workload: &'static Workload, node: NodeChoice) -> Self {
        Self {
            workload,
            nodes: (0..5).map(|n| format!("n{n}")).collect(),
            node,
            mixed: Vec::new(),
            args: Vec::new(),
            rate_millionths: 20_000_000,
            time_limit_ms: 10_000,
            recovery_ms: 10_000,
            latency_ms: 0,
            dist: Shape::Constant,
            faults: Vec::new(),
            command_names: Vec::new(),
            fault_interval_ms: 1_000,
            topology: &TOPOLOGIES[0],
            concurrency: workload.concurrency_per_node * 5,
            availability: Target::None,
            asserts: Vec::new(),
            knobs: Knobs::default(),
            fixed: SortedSet::new(),
            nil_read_is_initial: true,
            init_timeout_ms: 10_000,
            rpc_timeout_ms: None,
            retries: 0,
            lww_replicas: None,
            law_breaker: None,
            node_cwd: None,
        }
    }

    /// Makes the first `count` nodes Byzantine, by adding a twin for each of them. Every twin gets
    /// as many clients as the other nodes have.
    #[must_use]
    pub fn with_byzantine(mut self, count: usize) -> Self {
        let (before, count) = (self.nodes.len(), count.min(self.nodes.len()));
        for original in 0..count {
            let twin = format!("{}-twin", self.nodes[original]);
            let own = self.mixed.iter().find(|(name, _)| *name == self.nodes[original]).cloned();
            self.mixed.extend(own.map(|(_, program)| (twin.clone(), program)));
            self.nodes.push(twin);
        }
        if count > 0 {
            self.concurrency += self.concurrency.div_ceil(before as u64) * count as u64;
            self.knobs.nodes.byzantine = count as u64;
        }
        self
    }

    /// Returns whether any node is an external program, in which case the run uses real time by
    /// default.
    #[must_use]
    pub fn has_program(&self) -> bool {
        matches!(self.node, NodeChoice::Program(_)) || !self.mixed.is_empty()
    }

    /// Returns whether all nodes are built-in ones, which are fast and designed for every fault.
    pub(crate) fn is_built_in(&self) -> bool {
        matches!(self.node, NodeChoice::Embedded(_)) && self.mixed.is_empty()
    }

    /// Returns how long a client waits for a response, in ms.
    #[must_use]
    pub fn rpc_timeout(&self) -> u64 {
        let usual = self.workload.timeout_ms.map_or(5_000, |timeout| timeout(self.latency_ms));
        let is_replicated =
            |node: &BuiltInNode| nodes::requires_matching_replies(node.workload, node.name);
        let has_matching = self.knobs.clients.matching_replies.is_some()
            || matches!(self.node, NodeChoice::Embedded(node) if is_replicated(node));
        // Such a client waits out a view change, instead of trying another node.
        self.rpc_timeout_ms.unwrap_or(if has_matching { usual.saturating_mul(4) } else { usual })
    }
}
