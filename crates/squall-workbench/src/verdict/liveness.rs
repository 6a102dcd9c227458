//! The liveness guarantees of a run.

use squall_check::serving::{self, Outage, Service};
use squall_check::{FaultSpan, Outcome};
use squall_history::{History, Operation};
use squall_world::{HistoryRecord, Plan, RecordKind, node_id};

use crate::plan::workloads::{Machine, Workload};
use crate::verdict::servers::is_regular_result;

const AVAILABILITY_GUARANTEE: &str = "most requests succeed while no fault is in force";
const FAILOVER_GUARANTEE: &str = "the majority makes progress while any one node is away";

/// Returns the faults of a run that disabled exactly one node.
pub(crate) fn find_outages(plan: &Plan, recorded: &[HistoryRecord]) -> Vec<Outage> {
    if plan.knobs.checks.failover_ms.is_none() {
        return Vec::new();
    }
    let faults = recorded.iter().filter_map(|entry| match entry.what {
        RecordKind::Fault { event, begins, .. } => Some((event, begins, entry.time_ns)),
        _ => None,
    });
    let faults: Vec<_> = faults.collect();
    let outage = |&(event, _, end_ns): &(usize, bool, u64)| {
        let &(.., begin_ns) = faults.iter().find(|(begun, ..)| *begun == event)?;
        let act = plan.events[event].to_action(&|name| node_id(&plan.nodes, name)).ok()?;
        let [node] = act.unavailable_nodes(plan.nodes.len())[..] else { return None };
        let node = plan.nodes[node.index()].clone();
        Some(Outage { node, span: FaultSpan { begin_ns, end_ns } })
    };
    faults.iter().filter(|(_, begins, _)| !begins).filter_map(outage).collect()
}

/// Checks liveness. The guarantee about fault-free periods is listed only if it did not hold.
pub(crate) fn check_liveness(
    (plan, workload): (&Plan, &Workload),
    history: &History,
    faults: &[FaultSpan],
    outages: &[Outage],
) -> Vec<(&'static str, Outcome)> {
    let service = WorkloadClassifier { plan, workload, machine: (workload.machine)(plan) };
    let recovery_ns = plan.phases.recovery_ms.saturating_mul(1_000_000);
    let serves = serving::check_without_faults(history, &service, (faults, recovery_ns));
    let fails_over = plan.knobs.checks.failover_ms.map(|failover_ms| {
        let failover_ns = failover_ms.saturating_mul(1_000_000);
        (
            FAILOVER_GUARANTEE,
            serving::check_during_outages(history, &service, (outages, failover_ns)),
        )
    });
    serves.map(|outcome| (AVAILABILITY_GUARANTEE, outcome)).into_iter().chain(fails_over).collect()
}

struct WorkloadClassifier<'a> {
    plan: &'a Plan,
    workload: &'a Workload,
    machine: Box<dyn Machine>,
}

impl Service for WorkloadClassifier<'_> {
    fn is_result(&self, f: &str, error: &str) -> bool {
        is_regular_result(self.plan, &*self.machine, (f, error))
    }

    fn is_write(&self, f: &str) -> bool {
        self.workload.functions.iter().any(|function| function.name == f && !function.is_idempotent)
    }

    fn depends_on(&self, operation: &Operation<'_>, absent: &str) -> bool {
        self.machine.depends_on(operation.value(), absent)
    }
}
