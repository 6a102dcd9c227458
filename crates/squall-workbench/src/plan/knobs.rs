//! The knobs of a plan: settings for the workbench, its nodes and its checkers that the engine does
//! not read. An unknown, misspelled or mistyped knob is always an error.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde::de::value::MapDeserializer;
use serde_json::Value;
use squall_workload::operations::{ChosenRequest, OperationSpec};
use squall_world::Plan;
use squall_world::holds::Hold;
use squall_world::variations::{Boot, Reseed};

pub(crate) const FAILOVER_KNOB: &str = "failover_ms";
pub(crate) const FILE_HOOKS_KNOB: &str = "file_hooks";
pub(crate) const FORCE_VIRTUAL_KNOB: &str = "vouched";
pub(crate) const HASH_SEED_KNOB: &str = "hash_seed";
pub(crate) const MATCHING_REPLIES: &str = "matching_replies";
pub(crate) const OWN_NODE_KNOB: &str = "own_node";
pub(crate) const PROGRESS_KNOB: &str = "progress";
pub(crate) const SAFETY_ONLY_KNOB: &str = "safety_only";
pub(crate) const SYNC_LOG_KNOB: &str = "sync_log";

/// All known knobs; `docs/plan.md` describes them. The private ones are read elsewhere: by
/// the workloads, the World, or the host of real servers.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Knobs {
    #[serde(rename = "impl")]
    pub(crate) built_in_node: Option<String>,
    /// Whether the nodes are the caller's Rust code, which the plan cannot name.
    pub(crate) own_node: bool,
    pub(crate) bin: Option<PathBuf>,
    pub(crate) bins: BTreeMap<String, PathBuf>,
    pub(crate) args: Vec<String>,
    pub(crate) node_cwd: Option<PathBuf>,
    /// The seed of Python's string hashes, which otherwise follows the plan's seed.
    pub(crate) hash_seed: Option<u32>,
    /// Whether the user has guaranteed that the programs do not use their own clocks.
    pub(crate) vouched: bool,
    pub(crate) shim: bool,
    pub(crate) layer: bool,
    /// Whether programs lose their unsynced writes when killed. It needs `layer` or `sync_log`.
    pub(crate) power: bool,
    /// Whether hooks in the programs log their syncs.
    pub(crate) sync_log: bool,
    pub(crate) race_detector: bool,
    /// Whether programs get the file hooks although no event needs them yet.
    pub(crate) file_hooks: bool,
    pub(crate) cluster: Option<ClusterKnob>,
    pub(crate) lww_replicas: Option<u64>,
    pub(crate) byzantine: Option<u64>,

    pub(crate) functions: Option<String>,
    /// The operations of a cluster file that defines its own.
    pub(crate) operations: Vec<OperationSpec>,
    pub(crate) topology: Option<String>,
    pub(crate) concurrency: Option<u64>,
    pub(crate) init_timeout_ms: Option<u64>,
    pub(crate) rpc_timeout_ms: Option<u64>,
    pub(crate) retries: u64,
    pub(crate) pipeline: Option<u64>,
    pub(crate) random_clients: bool,
    pub(crate) matching_replies: Option<u64>,
    /// Present if there are manual requests. This list can be long, so `ManualActions` parses it.
    pub(crate) asks: Option<IgnoredAny>,

    /// Whether workers send a final request after recovery, which every node must answer.
    pub(crate) progress: bool,
    /// Whether the run ends with its main phase, and leaves its open requests unanswered.
    pub(crate) safety_only: bool,
    pub(crate) consistency_models: Option<String>,
    pub(crate) availability_ppm: Option<u32>,
    pub(crate) asserts: Vec<String>,
    pub(crate) outage: Option<String>,
    pub(crate) failover_ms: Option<u64>,
    pub(crate) maelstrom_checks: bool,
    /// Whether a hunt generated the plan.
    pub(crate) hunt: bool,
    /// Whether each manual request waits until the previous one has ended.
    pub(crate) one_at_a_time: bool,

    fail_on_errors: bool,
    boot: Option<Boot>,
    reseeds: Vec<Reseed>,
    invariants: Option<String>,
    old_keys: bool,
    chosen_requests: Vec<ChosenRequest>,
    holds: Vec<Hold>,
    ignored_assertions: Vec<String>,
    cluster_revision: Option<u32>,
    storm_limit: Option<u64>,
    judges_startup: bool,
    warm_up_ms: Option<u32>,
    start_time: Option<String>,
    engine: IgnoredAny,
    first_command: Option<String>,
    liveness_s: Option<u32>,
    images: IgnoredAny,
    environment: IgnoredAny,
    recording: IgnoredAny,
    loads: IgnoredAny,
    finish_us: IgnoredAny,
    late: IgnoredAny,
    nil_read: Option<NilReadPolicy>,
    several_keys: bool,
    small_deltas: bool,
    zero_values: bool,
    service_time_us: Option<u64>,
    key_count: Option<u64>,
    max_txn_length: Option<u64>,
    max_writes_per_key: Option<u64>,
    servers: Option<u64>,
    slow_servers: Option<u64>,
    stall: Option<u64>,
    followers: Vec<String>,
    leader_faults: Vec<u64>,
    fields: Option<String>,
}

/// The fields of the knob `cluster` on which the clients and the verdict depend.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ClusterKnob {
    pub(crate) network: String,
    pub(crate) keep_ports: bool,
    pub(crate) power: bool,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum NilReadPolicy {
    Initial,
    Any,
}

impl Knobs {
    /// Returns the valid knobs of a plan. `check_plan` reports the others.
    pub(crate) fn of(plan: &Plan) -> Self {
        let is_valid = |knob: &(&String, &Value)| Self::parse([*knob]).is_ok();
        let valid = |_| Self::parse(plan.knobs.iter().filter(is_valid));
        Self::parse(&plan.knobs).or_else(valid).unwrap_or_default()
    }

    /// Parses knobs. One that is null counts as absent.
    pub(super) fn parse<'p>(
        knobs: impl IntoIterator<Item = (&'p String, &'p Value)>,
    ) -> Result<Self, serde_json::Error> {
        let given = knobs.into_iter().filter(|(_, value)| !value.is_null());
        Self::deserialize(MapDeserializer::new(given.map(|(name, value)| (name.as_str(), value))))
    }

    pub(crate) fn operation(&self, name: &str) -> Option<&OperationSpec> {
        self.operations.iter().find(|operation| operation.name == name)
    }

    /// Returns the program that runs `node`, or `None` if the node runs in this process.
    pub(crate) fn program(&self, node: &str) -> Option<&Path> {
        self.bins.get(node).or(self.bin.as_ref()).map(PathBuf::as_path)
    }

    /// Returns whether `node` is an external program or a real server.
    pub(crate) fn is_program(&self, node: &str) -> bool {
        self.cluster.is_some() || self.program(node).is_some()
    }
}

/// Returns whether any node in the plan is an external program.
#[must_use]
pub fn has_program(plan: &Plan) -> bool {
    let knobs = Knobs::of(plan);
    knobs.bin.is_some() || knobs.cluster.is_some() || !knobs.bins.is_empty()
}
