//! The knobs of real and simulated servers.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::holds::Hold;
use crate::variations::{Boot, Reseed};

/// The settings of real and simulated servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerKnobs {
    /// The cluster. Without it, the plan has no servers.
    pub cluster: Option<ClusterKnob>,
    /// The nodes that refused requests while another node served them.
    pub followers: Vec<String>,
    /// The ids of the events that are aimed at the current leader.
    pub leader_faults: Vec<u64>,
    /// The time that servers get between their first response and the load, in ms.
    pub warm_up_ms: Option<u64>,
    /// The number of independent parts of the data, if the cluster file gives it.
    pub shards: Option<u64>,
    /// The `first_` command of a test template. Without it, the seed chooses one.
    pub first_command: Option<String>,
    /// The engine of simulated servers; `None` for the system-call layer.
    pub engine: Option<Engine>,
    /// The start of simulated servers, if it is independent of the rest of the plan.
    pub boot: Option<Boot>,
    /// The reseeds of simulated servers, in chronological order.
    pub reseeds: Vec<Reseed>,
    /// The calls that the variation `slow-calls` delays.
    pub holds: Vec<Hold>,
    /// The wall clock at which simulated servers start, as in RFC 3339.
    pub start_time: Option<String>,
    /// The digest of each simulated service's image.
    pub images: BTreeMap<String, String>,
    /// The variables and paths that simulated servers see.
    pub environment: Option<EnvironmentKnob>,
    /// The result of the plan's run. It does not affect a run.
    pub recording: Option<RecordingKnob>,
}

/// The cluster file of a plan, and how its servers run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterKnob {
    /// The cluster file. A replay reads it again, so that it tests the current configuration. It is
    /// empty in the plan of a portable digest.
    #[serde(skip_serializing_if = "is_empty_path")]
    pub file: PathBuf,
    /// The value of `--client`, if it was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The back end.
    pub network: Backend,
    /// Whether the disks can lose power.
    pub power: bool,
    /// Whether the nodes' own files in the private view have crash points, and can lose power.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub view_power: bool,
    /// The nodes that serve clients.
    pub targets: Vec<String>,
    /// Whether `--keep-ports` was given.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_ports: bool,
}

fn is_empty_path(path: &Path) -> bool {
    path.as_os_str().is_empty()
}

/// A way to run machines and connect them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Backend {
    /// Unprivileged Linux namespaces, connected by the packet switch.
    Namespaces,
    /// Containers, connected by the packet switch.
    Compose,
    /// Ordinary processes, connected by TCP proxies on the loopback interface.
    Proxies,
}

impl Backend {
    /// All back ends.
    pub const ALL: [Self; 3] = [Self::Namespaces, Self::Compose, Self::Proxies];

    /// Returns the name on the command line and in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Namespaces => "namespaces",
            Self::Compose => "compose",
            Self::Proxies => "proxies",
        }
    }
}

/// An engine for simulated servers, other than the system-call layer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "name", rename_all = "lowercase")]
pub enum Engine {
    /// The shims of Python, Node.js and Go.
    Shims {
        /// Why the system-call layer is not used, unless the user has asked for the shims.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        layer_problem: Option<String>,
    },
}

/// The variables and paths with which simulated servers run the same in any shell and checkout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentKnob {
    /// The path of the project when the plan was first run.
    pub root: PathBuf,
    /// The path of its cluster file at that time.
    pub file: PathBuf,
    /// The environment variables, by name.
    pub variables: BTreeMap<String, RecordedValue>,
}

/// The value of an environment variable in a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RecordedValue {
    /// The value itself.
    Text(String),
    /// The value may be a secret, or nothing shows that the run needs it.
    Withheld {
        /// Its length in bytes, which is enough to keep a program's addresses.
        length: usize,
    },
}

impl RecordedValue {
    /// Returns whether a variable with this value could have been recorded so.
    #[must_use]
    pub fn matches(&self, value: &OsStr) -> bool {
        match self {
            Self::Text(text) => value == text.as_str(),
            Self::Withheld { length } => value.len() == *length,
        }
    }
}

/// The result of a plan's run, and the files that the run depended on. With it, a plan that is
/// committed without its run can still be compared with a replay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingKnob {
    /// The [portable digest](crate::Plan::portable_digest) of the plan that was run, in hex.
    pub plan: String,
    /// The run's hash, in hex.
    pub hash: String,
    /// The run's verdict.
    pub verdict: String,
    /// A short hash of each file that the run has read, by path.
    pub files: BTreeMap<String, String>,
}
