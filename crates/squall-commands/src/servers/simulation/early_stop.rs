//! Ends the load of a run once its history has a violation, which no later event could undo.

use std::sync::Arc;

use squall_workbench::has_violation;
use squall_world::knobs::ClientAction;
use squall_world::{Plan, Report, World};

const SECOND_NS: u64 = 1_000_000_000;
/// Each interval between two checks is at least this fraction of the time so far, so that all
/// checks of a long run cost only a few times as much as the last.
const INTERVAL_ONE_IN: u64 = 4;
/// The load ends this long after a check. A replay knows that time from its start, and would stop
/// the servers there before they respond in the check's own millisecond.
const NOTICE_NS: u64 = 10_000_000;

/// Runs a World to completion. If the load ends early, `plan` becomes one that repeats that.
pub(super) fn run(mut world: World, plan: &mut Arc<Plan>) -> Report {
    world.boot();
    let (load_ns, mut until_ns) = (plan.phases.main_ms * 1_000_000, SECOND_NS);
    while until_ns < load_ns && plan.knobs.clients.finish_us.is_none() {
        // `run_until` would not wait for servers that respond before the next event.
        while world.now_ns() < until_ns && world.end().is_none() {
            world.handle_next_event();
        }
        if let Some(start_ns) = world.main_phase_start_ns()
            && world.end().is_none()
            && world.now_ns() + NOTICE_NS < start_ns + load_ns
            && has_violation(plan, world.partial_report())
        {
            let at_us = (world.now_ns() + NOTICE_NS - start_ns) / 1_000;
            world.add_client_action(ClientAction::Finish { at_us });

            let knobs = &mut Arc::make_mut(plan).knobs;
            knobs.clients.finish_us = Some(at_us);
            // These describe the whole load.
            knobs.checks.asserts.clear();
            knobs.checks.requested_faults.clear();
        }
        until_ns += SECOND_NS.max(until_ns / INTERVAL_ONE_IN);
    }
    world.run_to_completion()
}
