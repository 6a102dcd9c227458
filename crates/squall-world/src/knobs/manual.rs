//! Manual actions of the clients. Their times are relative to the start of the main phase.

use serde::{Deserialize, Serialize};

/// A manual request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManualRequest {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The node that receives the request.
    pub node: String,
    /// The workload's function to call.
    pub f: String,
    /// The arguments. Any that are not valid JSON are treated as strings.
    #[serde(default)]
    pub args: Vec<String>,
}

/// A change in the request rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadChange {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The new upper bound for the uniformly distributed gap between operations, in ns. 0 stops the
    /// load.
    pub gap_max_ns: u64,
}

/// An action that is added to a plan while it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientAction {
    /// A client sends a request.
    Request(ManualRequest),
    /// The main phase ends.
    Finish {
        /// The time in µs since the start of the main phase.
        at_us: u64,
    },
}
