//! Adds holds, and the faults that strike during them, to a plan.

use squall_world::holds::Hold;
use squall_world::variations::Variation;
use squall_world::{EventPlan, Plan};

use super::super::ServerHunt;
use super::super::episode::MS;
use super::catalog::Target;
use super::experiments::{Experiment, Group};
use crate::plan::server_faults::{RESET, STALL};

/// A healthy system has delays of this length. A longer hold is a `stall`.
const BRIEF_US_MAX: u64 = 200 * MS;
const CRASH_US: u64 = 300 * MS;
/// A fault comes this long before the held message would arrive.
pub(super) const FAULT_LEAD_US: u64 = 5 * MS;
/// The times for restarts and retries before the next trial.
const CRASH_RECOVERY_US: u64 = 3_000 * MS;
const RESET_RECOVERY_US: u64 = 1_500 * MS;

impl Target {
    /// Returns the longest hold that is not a fault. It stays well within any lease.
    pub(super) fn brief_us_max(&self) -> u64 {
        let lease_us = self.window.expiry_ms.unwrap_or(u64::MAX).saturating_mul(MS);
        BRIEF_US_MAX.min(lease_us / 2)
    }

    /// Returns a hold of the next call at this target.
    pub(super) fn hold(&self, experiment: &Experiment, at_us: u64, until_us: u64) -> Hold {
        let mut hold = Hold::default();
        hold.at_us = at_us;
        hold.until_us = until_us;
        hold.for_us = until_us - at_us;
        hold.nodes.clone_from(&self.callers);
        hold.call.clone_from(&self.window.site);
        hold.after = self.window.repetition;
        hold.request = experiment.holds_request(&self.window);
        hold
    }
}

impl ServerHunt {
    /// Returns whether the hunt has a fault, and some of the nodes are not exempt from it.
    pub(super) fn can_inject(&self, fault: &str, nodes: &[String]) -> bool {
        self.has_fault(fault) && nodes.iter().any(|node| !self.exemptions.spares(node, fault))
    }

    pub(super) fn add_fault(
        &self,
        plan: &mut Plan,
        name: &str,
        nodes: &[String],
        at_us: u64,
        for_us: u64,
    ) {
        let id = plan.events.iter().map(|event| event.id).max().unwrap_or(0) + 1;
        let event = self.custom_faults.build_event(name, nodes, &plan.nodes);
        plan.events.push(EventPlan { id, at_us: Some(at_us), for_us, ..event });
    }

    /// Adds a hold, as a `stall` if it is long. Without that fault, it is cut short.
    pub(super) fn add_hold(&self, plan: &mut Plan, target: &Target, mut hold: Hold) {
        let is_long = hold.for_us > target.brief_us_max() && !hold.repeats;
        if is_long && self.can_inject(STALL, &hold.nodes) {
            self.add_fault(plan, STALL, &hold.nodes, hold.at_us, hold.for_us);
            let parameters =
                &mut plan.events.last_mut().expect("a stall was just added").parameters;
            parameters.insert("call".to_owned(), hold.call.into());
            parameters.insert("after".to_owned(), hold.after.into());
            parameters.insert("request".to_owned(), hold.request.into());
            return;
        }

        hold.for_us = hold.for_us.min(target.brief_us_max());
        plan.knobs.servers.holds.push(hold);
    }

    /// Adds the fault of a group just before a hold ends. Returns the time that recovery takes.
    pub(super) fn interrupt(
        &self,
        plan: &mut Plan,
        group: Group,
        target: &Target,
        hold: &Hold,
    ) -> u64 {
        let at_us = hold.until_us - FAULT_LEAD_US;
        match group {
            Group::Races | Group::Stalls => 0,
            Group::Crashes => {
                self.add_fault(plan, "kill", &hold.nodes, at_us, CRASH_US);
                CRASH_RECOVERY_US
            }
            Group::Resets => {
                // The caller then keeps its connections to other stores.
                let store = std::slice::from_ref(&target.window.to);
                let nodes = if self.can_inject(RESET, store) { store } else { &hold.nodes };
                self.add_fault(plan, RESET, nodes, at_us, FAULT_LEAD_US);
                RESET_RECOVERY_US
            }
        }
    }

    /// Switches a plan's brief holds on, and spares the exempt nodes.
    pub(super) fn finish_holds(&self, plan: &mut Plan) {
        if !plan.knobs.servers.holds.is_empty() {
            let mut reseeds = plan.knobs.servers.reseeds.clone();
            for reseed in &mut reseeds {
                reseed.variations.push(Variation::SlowCalls);
            }
            plan.knobs.servers.reseeds = reseeds;
        }
        self.exemptions.apply(plan);
    }
}
