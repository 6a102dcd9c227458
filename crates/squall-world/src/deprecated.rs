//! The former names of public methods, which released programs still use.

use std::any::Any;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use squall_disk::DiskFault;
use squall_node::{ActorId, DynDriver, Launcher, Roster, Rules};

use crate::faults::FaultAction;
use crate::{
    DriverHost, EventPlan, Finding, Guard, Host, HostIdentity, LoopWaker, OpsPlan, Outputs, Plan,
    PlanError, ProcessHost, ProcessSpec, Processes, Report, Twins, World,
};

#[doc(hidden)]
impl FaultAction {
    #[deprecated = "use `affects_any_node`"]
    pub fn strikes(&self) -> bool {
        self.affects_any_node()
    }

    #[deprecated = "use `unavailable_nodes`"]
    pub fn disabled(&self, cluster_size: usize) -> Vec<ActorId> {
        self.unavailable_nodes(cluster_size)
    }
}

#[doc(hidden)]
impl DriverHost<Box<dyn DynDriver>> {
    #[deprecated = "use `from_launcher`"]
    pub fn launching(
        me: ActorId,
        roster: Arc<Roster>,
        members: Arc<[ActorId]>,
        launcher: Launcher,
        rules: Rules,
    ) -> Box<dyn Host> {
        Self::from_launcher(me, roster, members, launcher, rules)
    }
}

#[doc(hidden)]
impl Outputs {
    #[deprecated = "use `is_recording`"]
    pub const fn observing(&self) -> bool {
        self.is_recording()
    }
}

#[doc(hidden)]
impl Guard {
    #[deprecated = "use `register_dir`"]
    pub fn owns(&mut self, dir: &Path) {
        self.register_dir(dir);
    }
}

#[doc(hidden)]
impl Processes {
    #[deprecated = "use `create_host`"]
    pub fn host(
        &self,
        spec: ProcessSpec,
        identity: HostIdentity,
        log: Box<dyn Write + Send>,
    ) -> ProcessHost {
        self.create_host(spec, identity, log)
    }

    #[deprecated = "use `shutdown`"]
    pub fn end(self) -> usize {
        self.shutdown()
    }
}

#[doc(hidden)]
impl ProcessHost {
    #[deprecated = "use `with_turn_protocol`"]
    pub fn in_turns(self, is_strict: bool) -> Self {
        self.with_turn_protocol(is_strict)
    }

    #[deprecated = "use `with_keep_alive`"]
    pub fn keeping(self, what: Arc<dyn Any + Send + Sync>) -> Self {
        self.with_keep_alive(what)
    }
}

#[doc(hidden)]
impl ProcessSpec {
    #[deprecated = "use `supports_turn_protocol`"]
    pub fn speaks_in_turns(&self) -> bool {
        self.supports_turn_protocol()
    }
}

#[doc(hidden)]
impl Finding {
    #[deprecated = "use `may_be_caused_by_stall`"]
    pub fn may_be_a_stall(&self) -> bool {
        self.may_be_caused_by_stall()
    }
}

#[doc(hidden)]
impl OpsPlan {
    #[deprecated = "use `has_slot`"]
    pub fn has(&self, slot: u64) -> bool {
        self.has_slot(slot)
    }
}

#[doc(hidden)]
impl Plan {
    #[deprecated = "use `to_json`"]
    pub fn text(&self) -> String {
        self.to_json()
    }

    #[deprecated = "use `is_forwarded`"]
    pub fn passes_on(&self, knob: &str, name: &str) -> bool {
        self.is_forwarded(knob, name)
    }
}

#[doc(hidden)]
impl EventPlan {
    #[deprecated = "use `to_action`"]
    pub fn load(&self, of: &dyn Fn(&str) -> Option<ActorId>) -> Result<FaultAction, PlanError> {
        self.to_action(of)
    }
}

#[doc(hidden)]
impl Twins {
    #[deprecated = "use `from_plan`"]
    pub fn of(plan: &Plan) -> Self {
        Self::from_plan(plan)
    }

    #[deprecated = "use `pair_count`"]
    pub const fn pairs(self) -> usize {
        self.pair_count()
    }

    #[deprecated = "use `identity_count`"]
    pub const fn identities(self) -> usize {
        self.identity_count()
    }
}

#[doc(hidden)]
impl LoopWaker {
    #[deprecated = "use `notify_output`"]
    pub fn ring(&self, place: usize) {
        self.notify_output(place);
    }

    #[deprecated = "use `wake`"]
    pub fn call(&self) {
        self.wake();
    }
}

#[doc(hidden)]
impl World {
    #[deprecated = "use `main_phase_start_ns`"]
    pub fn main_ns(&self) -> Option<u64> {
        self.main_phase_start_ns()
    }

    #[deprecated = "use `has_applied_edit`"]
    pub fn has_edited(&self, edit: usize) -> bool {
        self.has_applied_edit(edit)
    }

    #[deprecated = "use `resume_trace`"]
    pub fn record_on(&mut self, sink: Box<dyn Write>) {
        self.resume_trace(sink);
    }

    #[deprecated = "use `partial_report`"]
    pub fn so_far(&self) -> Report {
        self.partial_report()
    }

    #[deprecated = "use `inject_disk_fault_on_all`"]
    pub fn harm_all(&mut self, harm: DiskFault) {
        self.inject_disk_fault_on_all(harm);
    }

    #[deprecated = "use `assign_host`"]
    pub fn settle(&mut self, actor: ActorId, host: Box<dyn Host>) {
        self.assign_host(actor, host);
    }

    #[deprecated = "use `assign_local_host`"]
    pub fn settle_local(&mut self, service: ActorId, host: Box<dyn Host>) {
        self.assign_local_host(service, host);
    }

    #[deprecated = "use `assign_client_host`"]
    pub fn settle_clients(&mut self, host: Box<dyn Host>) {
        self.assign_client_host(host);
    }

    #[deprecated = "use `stop_on_message_storm`"]
    pub fn end_storms(&mut self) {
        self.stop_on_message_storm();
    }

    #[deprecated = "use `next_host_index`"]
    pub fn next_place(&self) -> usize {
        self.next_host_index()
    }

    #[deprecated = "use `run_to_completion`"]
    pub fn run_on(self) -> Report {
        self.run_to_completion()
    }

    #[deprecated = "use `handle_next_event`"]
    pub fn turn(&mut self) {
        self.handle_next_event();
    }
}
