//! The knobs of a plan: its settings for the nodes, the clients, the checkers and the workload.
//!
//! In a file, the knobs are one flat object, which `contributing/internals/plans.md` describes.
//! They are parsed once, with the plan, and an unknown or invalid knob is an error. To add a knob,
//! add a field to one of the groups. Its default value is left out of the file, and must mean the
//! earlier behavior.

mod file;
mod groups;
mod manual;
mod servers;

use std::path::{Path, PathBuf};

use self::file::Spelling;
pub use self::groups::{CheckKnobs, ClientKnobs, NameList, NilRead, NodeKnobs, WorkloadKnobs};
pub use self::manual::{ClientAction, LoadChange, ManualRequest};
pub use self::servers::{
    Backend, ClusterKnob, Engine, EnvironmentKnob, RecordedValue, RecordingKnob, ServerKnobs,
};
use crate::LateDelivery;
use crate::operations::OperationSpec;

/// All knobs of a plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Knobs {
    /// The implementation of the nodes, and how they are started.
    pub nodes: NodeKnobs,
    /// The behavior of the clients.
    pub clients: ClientKnobs,
    /// The rules by which a run is judged.
    pub checks: CheckKnobs,
    /// The settings of real and simulated servers.
    pub servers: ServerKnobs,
    /// The settings that only some workloads read.
    pub workload: WorkloadKnobs,
    /// Whether a hunt generated the plan.
    pub hunt: bool,
    /// The late deliveries of messages between nodes.
    pub late: Vec<LateDelivery>,
    spellings: Vec<Spelling>,
}

impl Knobs {
    /// Returns the cluster file's operation with this name.
    #[must_use]
    pub fn operation(&self, name: &str) -> Option<&OperationSpec> {
        self.workload.operations.iter().find(|operation| operation.name == name)
    }

    /// Returns the program that runs `node`, or `None` if the node runs in this process.
    #[must_use]
    pub fn program(&self, node: &str) -> Option<&Path> {
        self.nodes.bins.get(node).or(self.nodes.bin.as_ref()).map(PathBuf::as_path)
    }

    /// Returns whether `node` is an external program or a real server.
    #[must_use]
    pub fn is_program(&self, node: &str) -> bool {
        self.servers.cluster.is_some() || self.program(node).is_some()
    }
}
