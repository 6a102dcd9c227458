//! Settings and a seed become a plan, which is the complete input of a run.

pub(crate) mod asserts;
mod exemptions;
pub(crate) mod generate;
pub(crate) mod manual;
pub mod nodes;
#[doc(hidden)]
pub mod server_faults;
pub(crate) mod settings;
pub(crate) mod validation;
pub mod workloads;

use std::fmt;

use squall_world::PlanError;

/// An error that prevents a plan from running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunError {
    /// The plan is invalid or unsupported (exit code 65).
    Plan(String),
    /// A built-in node rejected its arguments (exit code 64).
    Node(String),
    /// A process could not be set up (exit code 69).
    Environment(String),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Plan(why) | Self::Node(why) | Self::Environment(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for RunError {}

impl From<PlanError> for RunError {
    fn from(error: PlanError) -> Self {
        Self::Plan(error.0)
    }
}
