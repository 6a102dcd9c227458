//! The former names of public methods, which released programs still use.

use squall_machines::Backend;
use squall_terminal::exit::Failure;
use squall_world::{Plan, World};

use crate::{ClusterFile, ClusterKnob, Servers};

#[doc(hidden)]
impl ClusterFile {
    #[deprecated = "use `format_error`"]
    pub fn describe(&self, error: &squall_config::Error) -> String {
        self.format_error(error)
    }

    #[deprecated = "use `select_backend`"]
    pub fn backend(&self, requested: Option<Backend>) -> Result<Backend, Failure> {
        self.select_backend(requested)
    }
}

#[doc(hidden)]
impl ClusterKnob {
    #[deprecated = "use `from_plan`"]
    pub fn of(plan: &Plan) -> Option<Self> {
        Self::from_plan(plan)
    }
}

#[doc(hidden)]
impl Servers {
    #[deprecated = "use `attach_to_world`"]
    pub fn settle(&self, world: &mut World) {
        self.attach_to_world(world);
    }
}
