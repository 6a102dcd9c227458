//! The registry of workloads, which are defined in the top-level directory `workloads/`.

use std::any::TypeId;
use std::sync::{Mutex, MutexGuard, PoisonError};

use squall_collections::SortedMap;
use squall_workload::servers::Servers;
use squall_world::Plan;

pub use squall_workload::{
    CheckerInput, Consistency, Descriptor, Function, Machine, Request, Starter, Turn, Workload,
};
pub use squall_workloads::{DESCRIPTORS, DESIGN_PROBLEMS};

/// The workloads that have built-in nodes, sorted by name.
pub static WORKLOADS: &[&Workload] = &{
    let mut workloads = [DESCRIPTORS[0].workload; DESCRIPTORS.len()];
    let mut at = 0;
    while at < workloads.len() {
        workloads[at] = DESCRIPTORS[at].workload;
        at += 1;
    }
    workloads
};

/// Returns all descriptors, including those of the workloads that test only real servers.
pub fn all() -> impl Iterator<Item = &'static Descriptor> {
    DESCRIPTORS.iter().chain(DESIGN_PROBLEMS).chain(squall_workloads::FOR_SERVERS).copied()
}

/// Returns the workload called `name`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Workload> {
    descriptor(name).map(|descriptor| descriptor.workload)
}

/// Returns the descriptor of the workload called `name`.
#[must_use]
pub fn descriptor(name: &str) -> Option<&'static Descriptor> {
    let custom = || custom_workloads().get(name).map(|(_, descriptor)| *descriptor);
    all().find(|descriptor| descriptor.workload.name == name).or_else(custom)
}

/// Returns the callers' own workloads by name. A plan refers to its workload only by that.
fn custom_workloads() -> MutexGuard<'static, SortedMap<&'static str, (TypeId, &'static Descriptor)>>
{
    static ALL: Mutex<SortedMap<&str, (TypeId, &Descriptor)>> = Mutex::new(SortedMap::new());
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Makes a caller's workload, which the type `id` defines, known for the life of the process.
/// Returns `None` if another workload has its name.
pub(crate) fn register(id: TypeId, workload: Workload) -> Option<&'static Workload> {
    if all().any(|descriptor| descriptor.workload.name == workload.name) {
        return None;
    }
    let leak = || &*Box::leak(Box::new(Descriptor::new(Box::leak(Box::new(workload)), &[])));
    let (owner, known) = *custom_workloads().entry(workload.name).or_insert_with(|| (id, leak()));
    (owner == id).then_some(known.workload)
}

/// Returns the family of consistency models that `--consistency` accepts for a workload.
#[must_use]
pub fn consistency(workload: &Workload) -> Consistency {
    descriptor(workload.name).map_or(Consistency::Transactions, |it| it.consistency)
}

/// Returns the description of the workload's own servers, if it has any.
pub(crate) fn workload_servers(plan: &Plan) -> Option<Servers> {
    descriptor(&plan.workload)?.servers
}

pub(crate) fn server_names(plan: &Plan) -> &'static [String] {
    workload_servers(plan).map_or(&[], |servers| servers.names(plan))
}

/// Returns whether a plan's nodes recover and receive final requests.
pub(crate) fn has_final_phase(plan: &Plan) -> bool {
    let knobs = &plan.knobs;
    !knobs.clients.safety_only
        && (knobs.clients.progress || find(&plan.workload).is_some_and(|it| it.has_final))
}
