//! The former names of public methods, which released programs still use.

use std::io;
use std::path::Path;

use squall_world::faults::FaultAction;

use crate::{Backend, Change, ComposeStep, LaunchSpec, Links, Machines, Stream, Unavailable};

#[doc(hidden)]
impl Backend {
    #[deprecated = "use `check_supports_power_loss`"]
    pub fn check_power(self) -> Result<(), Unavailable> {
        self.check_supports_power_loss()
    }
}

#[doc(hidden)]
impl Links {
    #[deprecated = "use `begin_fault`"]
    pub fn begin(&self, fault: u64, act: &FaultAction) {
        self.begin_fault(fault, act);
    }

    #[deprecated = "use `end_fault`"]
    pub fn end(&self, fault: u64) -> bool {
        self.end_fault(fault)
    }
}

#[doc(hidden)]
impl Machines {
    #[deprecated = "use `client_machine`"]
    pub const fn guest(&self) -> usize {
        self.client_machine()
    }

    #[deprecated = "use `resolve_address`"]
    pub fn locate(&self, host: &str, port: u16) -> Option<(usize, u16)> {
        self.resolve_address(host, port)
    }

    #[deprecated = "use `spawn_attached`"]
    pub async fn attach(&self, launch: LaunchSpec) -> io::Result<Stream> {
        self.spawn_attached(launch).await
    }

    #[deprecated = "use `run_compose_step`"]
    pub async fn compose(&self, step: ComposeStep, log: &Path) -> io::Result<()> {
        self.run_compose_step(step, log).await
    }

    #[deprecated = "use `apply_change`"]
    pub async fn change(&self, node: usize, change: Change) {
        self.apply_change(node, change).await;
    }

    #[deprecated = "use `wait_for_changes`"]
    pub async fn settle(&self, node: usize) {
        self.wait_for_changes(node).await;
    }
}
