//! The knobs of the nodes, the clients, the checkers and the workloads.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{LoadChange, ManualRequest};
use crate::operations::{ChosenRequest, OperationSpec};

/// The implementation of the nodes, and how they are started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeKnobs {
    /// The name of the built-in node.
    #[serde(rename = "impl")]
    pub built_in: Option<String>,
    /// Whether the nodes are the caller's Rust code, which the plan cannot name.
    pub own_node: bool,
    /// The program of all nodes.
    pub bin: Option<PathBuf>,
    /// The programs of individual nodes, by node name.
    pub bins: BTreeMap<String, PathBuf>,
    /// The nodes' arguments.
    pub args: Vec<String>,
    /// The working directory of programs.
    pub node_cwd: Option<PathBuf>,
    /// The seed of Python's string hashes, which otherwise follows the plan's seed.
    pub hash_seed: Option<u32>,
    /// Whether the user has guaranteed that the programs do not use their own clocks.
    pub vouched: bool,
    /// Whether programs run with shims, or on the system-call layer.
    pub shim: bool,
    /// With `shim`, whether even the runtimes that have a shim run on the system-call layer.
    pub layer: bool,
    /// Whether programs lose their unsynced writes when killed. It needs `layer` or `sync_log`.
    pub power: bool,
    /// Whether hooks in the programs log their syncs.
    pub sync_log: bool,
    /// With `power`, whether a power loss keeps a random part of the unsynced changes.
    pub partial_loss: bool,
    /// Whether Go source runs with the race detector, in real time.
    pub race_detector: bool,
    /// Whether programs get the file hooks although no event needs them yet.
    pub file_hooks: bool,
    /// Whether the file hooks also copy the data after each message and before each SQL statement.
    pub native_writes: bool,
    /// Whether a data directory of more than 1 MiB gets checkpoints too, within a budget.
    pub large_data: bool,
    /// The number of replicas in the `lww-kv` service.
    pub lww_replicas: Option<u64>,
    /// The number of nodes that have a twin. The twins are the last nodes.
    pub byzantine: u64,
    /// The time that each request occupies a node, in µs.
    pub service_time_us: Option<u64>,
}

/// The behavior of the clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientKnobs {
    /// The request types that clients use; `None` for all.
    pub functions: Option<NameList>,
    /// The optional request fields that a real server's client passes on; `None` for all.
    pub fields: Option<NameList>,
    /// The number of clients.
    pub concurrency: Option<u64>,
    /// The timeout for `init`, in ms.
    pub init_timeout_ms: Option<u64>,
    /// The timeout for a request, in ms.
    pub rpc_timeout_ms: Option<u64>,
    /// The number of retries after a timeout.
    pub retries: u64,
    /// The number of requests that a client may have in flight.
    pub pipeline: Option<u64>,
    /// Whether each slot goes to a random free client, instead of the next one.
    pub random_clients: bool,
    /// The number of equal responses that a client waits for.
    pub matching_replies: Option<u64>,
    /// Manual requests in chronological order. `None` disables them, so the workload need not
    /// reserve any values for them.
    pub asks: Option<Vec<ManualRequest>>,
    /// Changes of the load, in chronological order.
    pub loads: Vec<LoadChange>,
    /// If the main phase ends early, its length in µs.
    pub finish_us: Option<u64>,
    /// Whether each manual request waits until the previous one has ended.
    pub one_at_a_time: bool,
    /// Whether clients send a final request after recovery, which every node must answer.
    pub progress: bool,
    /// Whether the run ends with its main phase, and leaves its open requests unanswered.
    pub safety_only: bool,
}

/// The rules by which a run is judged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CheckKnobs {
    /// A comma-separated list of consistency models, or one of the workload's levels.
    pub consistency_models: Option<String>,
    /// The meaning of a read that returns null.
    pub nil_read: Option<NilRead>,
    /// The fraction of operations that must succeed, in parts per million.
    pub availability_ppm: Option<u32>,
    /// Limits on metrics, as for `--assert`.
    pub asserts: Vec<String>,
    /// The name of the fault with which `--outage` takes each node down in turn.
    pub outage: Option<String>,
    /// The time allowed for failover, in ms.
    pub failover_ms: Option<u64>,
    /// Whether the checks that Maelstrom lacks are left out.
    pub maelstrom_checks: bool,
    /// The lesson and the star whose invariants the run must satisfy.
    pub invariants: Option<String>,
    /// The texts that identify the findings and anomalies that do not count.
    pub accepted: Vec<String>,
    /// The faults that must each take effect in this run.
    pub requested_faults: Vec<String>,
    /// Whether every node must respond to its final requests, if only with an error.
    pub requires_responses: bool,
    /// Whether an application's errors in a run without faults are violations.
    pub fail_on_errors: bool,
    /// The longest wait for a `check` in virtual time, in seconds. It enables the findings about
    /// work that never finishes, and about a check that never recovers.
    pub liveness_s: Option<u64>,
    /// Whether a start-up that never ends is a run with a finding, instead of an error.
    pub judges_startup: bool,
    /// The number of messages that two simulated servers may exchange in a row.
    pub storm_limit: Option<u64>,
    /// The SDK assertions whose failures are ignored.
    pub ignored_assertions: Vec<String>,
}

/// The settings that only some workloads read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WorkloadKnobs {
    /// The name of the topology that the nodes are sent.
    pub topology: Option<String>,
    /// The number of keys.
    pub key_count: Option<u64>,
    /// The maximum number of operations in a transaction.
    pub max_txn_length: Option<u64>,
    /// The number of writes after which a key is retired.
    pub max_writes_per_key: Option<u64>,
    /// The number of the workload's own servers.
    pub servers: Option<u64>,
    /// The number of those servers that are slow.
    pub slow_servers: Option<u64>,
    /// The time for which one of those servers stalls, in seconds.
    pub stall: Option<u64>,
    /// Whether `kafka` clients consume several keys from their first poll on.
    pub several_keys: bool,
    /// Whether most `pn-counter` operations add -1, 0 or 1.
    pub small_deltas: bool,
    /// Whether the first value of a key is 0.
    pub zero_values: bool,
    /// The operations of a cluster file that defines its own.
    pub operations: Vec<OperationSpec>,
    /// Whether some of those operations return to a hot key that the window has left behind.
    pub old_keys: bool,
    /// The requests that replace those of the seed.
    pub chosen_requests: Vec<ChosenRequest>,
}

/// The meaning of a read that returns null.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NilRead {
    /// The key was never written.
    Initial,
    /// The read carries no information.
    Any,
}

/// Names that a file separates with commas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NameList(String);

impl NameList {
    /// Joins names with commas.
    #[must_use]
    pub fn new(names: &[impl Borrow<str>]) -> Self {
        Self(names.join(","))
    }

    /// Returns the names in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.split(',')
    }

    /// Returns whether the list has this name.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.names().any(|listed| listed == name)
    }
}

impl fmt::Display for NameList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ClientKnobs {
    /// Returns whether the clients send requests of this type.
    #[must_use]
    pub fn uses_function(&self, name: &str) -> bool {
        self.functions.as_ref().is_none_or(|functions| functions.contains(name))
    }

    /// Returns whether the clients pass on this optional field of a request.
    #[must_use]
    pub fn forwards_field(&self, name: &str) -> bool {
        self.fields.as_ref().is_none_or(|fields| fields.contains(name))
    }
}
