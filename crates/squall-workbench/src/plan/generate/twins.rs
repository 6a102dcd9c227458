//! The partitions that show the two copies of each Byzantine node to different peers.

use serde_json::json;
use squall_collections::sort;
use squall_node::{ActorId, Random, draw_key};
use squall_world::faults::FaultKind;
use squall_world::{EventPlan, Plan, Twins};

const DOMAIN_TWINS: u64 = 0x7477_696e_7300_0001;
/// The longest round in µs, unless [`ROUND_LATENCIES`] message latencies take longer.
const ROUND_US: u64 = 3_000_000;
const ROUND_LATENCIES: u64 = 30;

/// Divides the main phase into rounds, each with its own partition into two groups. The copies of a
/// node are always in different groups, and the honest nodes are assigned at random.
pub(super) fn add_partitions(plan: &mut Plan) {
    let twins = Twins::from_plan(plan);
    if twins.pair_count() == 0 {
        return;
    }
    let end_us = plan.phases.main_ms.saturating_mul(1_000);
    let longest_us = ROUND_US.max(plan.network.latency_us.saturating_mul(ROUND_LATENCIES));
    let (mut at_us, mut round) = (0, 0);
    while at_us < end_us {
        let mut random = Random::new(draw_key(plan.seed, DOMAIN_TWINS, 0, round));
        // Short rounds interrupt single messages, and long ones outlast the nodes' timeouts.
        let most_us = longest_us >> random.below(4);
        let for_us = random.range(most_us / 2..most_us).min(end_us - at_us);
        let sides: Vec<bool> = (0..twins.identity_count()).map(|_| random.below(2) == 0).collect();
        let mut groups = [Vec::new(), Vec::new()];
        for (node, name) in (0..).map(ActorId).zip(&plan.nodes) {
            let identity = twins.identity(node);
            groups[usize::from(sides[identity.index()] == (identity == node))].push(name);
        }
        let parameters = json!({ "kind": "twins", "groups": groups });
        plan.events.push(EventPlan {
            id: plan.events.len() as u64 + 1,

            parameters: parameters.as_object().cloned().unwrap_or_default(),
            ..EventPlan::at(FaultKind::Partition, at_us, for_us)
        });
        (at_us, round) = (at_us + for_us, round + 1);
    }
    sort::by_key(&mut plan.events, |event| event.at_us);
}
