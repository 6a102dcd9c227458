//! The schedule that tests whether a node that crashes keeps what it has acknowledged.
//!
//! A minority is cut off, so that it misses some writes. A second one then crashes. When that one
//! restarts, the partition flips, and those two form the majority. Whatever the crash has lost is
//! then missing on every node that can be reached.

use serde_json::json;
use squall_node::Random;
use squall_world::faults::Family;
use squall_world::{EventPlan, OpsPlan, Plan};

use super::ServerHunt;
use crate::plan::server_faults::{self as faults, KILL_BETWEEN_WRITES, LEADER_SUFFIX, with_events};

/// The file operations after which a node is killed. Recovery code for renames is tested least.
const OPERATIONS: [&str; 4] = ["rename", "rename", "name", "any"];
/// Flips raise the request rate by one of these factors, so that logs are compacted sooner.
const RATE_FACTORS: [u64; 2] = [2, 4];

impl ServerHunt {
    /// Returns a plan with a flip, or the same plan if the hunt lacks the faults or the nodes.
    pub(super) fn flip_majority(&self, mut plan: Plan) -> Plan {
        let is_crash = |name: &&String| {
            faults::family(name) == Family::Crash && !name.ends_with(LEADER_SUFFIX)
        };
        let mut crashes: Vec<&str> =
            self.faults.iter().filter(is_crash).map(String::as_str).collect();
        crashes.extend(
            crashes
                .contains(&KILL_BETWEEN_WRITES)
                .then_some([KILL_BETWEEN_WRITES; 3])
                .into_iter()
                .flatten(),
        );
        let (mut random, mut nodes) = (Random::new(plan.seed), plan.nodes.clone());
        let can_flip = nodes.len() >= 3 && self.faults.iter().any(|name| name == "partition");
        let Some(&crash) = random.pick(&crashes).filter(|_| can_flip) else { return plan };
        random.shuffle(&mut nodes);
        let minority = (nodes.len() - 1) / 2;
        let (behind, rest) = nodes.split_at(minority);
        let (ahead, crashing) = rest.split_at(minority);
        let percent = |share: u64| plan.phases.main_ms * 10 * share;
        let event = |name, nodes: &[String], [from, to]: [u64; 2]| EventPlan {
            at_us: Some(percent(from)),
            for_us: percent(to - from),
            ..self.custom_faults.build_event(name, nodes, &plan.nodes)
        };
        let waits = crash == KILL_BETWEEN_WRITES;
        let mut kill = event(crash, &crashing[..1], [if waits { 25 } else { 45 }, 55]);
        kill.parameters
            .extend(waits.then(|| ("operation".to_owned(), json!(random.pick(&OPERATIONS)))));
        let events =
            [event("partition", behind, [5, 55]), kill, event("partition", ahead, [54, 90])];
        let factor =
            random.pick(&RATE_FACTORS).copied().filter(|_| !self.has_fixed_rate).unwrap_or(1);
        plan.ops.gap_max_ns /= factor;
        plan.ops.to = OpsPlan::SLOTS_MAX.min(plan.ops.to * factor);
        with_events(plan, events.map(|event| (event, false)).into())
    }
}
