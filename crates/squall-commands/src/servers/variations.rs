//! The fault schedules that a hunt tries on real servers.
//!
//! A real run is expensive, so the first runs each try one kind of fault in the shape that most
//! often exposes a bug: a partition that outlasts a failover, or repeated crashes of all nodes.
//! Later runs vary the targets and lengths, and alternate with random mixtures of all kinds. In
//! virtual time, every other one of those is a flip of the majority (`flips.rs`).
//!
//! An application's bugs need the right moment more than a long outage. Its hunt starts with a
//! burst of concurrent requests, and then with a tour of all faults in one run.

use squall_node::Random;
use squall_world::faults::{Family, OnServers};
use squall_world::{EventPlan, OpsPlan, Plan};

use super::Cluster;
use super::faults::{self, LEADER_SUFFIX};
use super::schedule::Schedule;

/// The length of each crash in a series, in µs.
const CRASH_US: u64 = 300_000;
/// A burst has this many times the usual request rate, and lasts a quarter of the usual time.
const BURST_FACTOR: u64 = 10;
/// Maximum number of nodes that a tour pauses in turn.
const TOUR_PAUSES_MAX: usize = 2;

impl Cluster {
    /// Replaces the random schedule of a hunt's run, unless that run is one of the mixtures.
    pub(crate) fn vary_schedule(&self, mut plan: Plan, mut run: u64) -> Plan {
        // Only the random generator can draw the parameters of the other faults.
        let needs_only_targets = |name: &&String| {
            matches!(faults::on_servers(name), OnServers::Nodes | OnServers::Sides)
        };
        let kinds: Vec<_> = self.faults.iter().filter(needs_only_targets).collect();
        let openings = u64::from(self.varies_rate) + u64::from(self.is_application);
        if self.varies_rate && run == 0 {
            plan.phases.main_ms = plan.phases.main_ms.div_ceil(4);
            plan.ops.gap_max_ns /= BURST_FACTOR;
            plan.ops.to = OpsPlan::SLOTS_MAX.min(plan.ops.to * BURST_FACTOR / 4);
            return Schedule::default().apply_to(plan);
        } else if run < openings && !kinds.is_empty() {
            return self.tour_schedule(&plan, &kinds).apply_to(plan);
        }
        run = run.saturating_sub(openings);
        let count = kinds.len() as u64;
        let turn = if run < count {
            Some(run)
        } else if self.is_simulated && (run - count).is_multiple_of(2) {
            return self.flip_majority(plan);
        } else if self.is_simulated {
            ((run - count) % 4 == 1).then(|| (run - count) / 4)
        } else {
            (!(run - count).is_multiple_of(2)).then(|| (run - count) / 2)
        };
        let kind = turn.and_then(|turn| kinds.get(usize::try_from(turn.checked_rem(count)?).ok()?));
        match kind {
            Some(kind) => self.single_fault_schedule(&plan, kind, run < count).apply_to(plan),
            None => plan,
        }
    }

    /// Cuts the load before and after the faults of an application's plan, so that shrinking is
    /// quick. Other servers need that time to fail over and to replicate.
    pub(crate) fn trim_load(&self, plan: &mut Plan) {
        const MARGIN_US: u64 = 1_000_000;
        let first_us = plan.events.iter().filter_map(|event| event.at_us).min();
        let Some(first_us) = first_us.filter(|_| self.is_application) else { return };
        let mut end_us = 0;
        for event in &mut plan.events {
            event.at_us = event.at_us.map(|at_us| at_us - first_us.saturating_sub(MARGIN_US));
            end_us = end_us.max(event.at_us.unwrap_or(0).saturating_add(event.for_us));
        }
        plan.phases.main_ms = plan.phases.main_ms.min(end_us.saturating_add(MARGIN_US) / 1_000);
    }

    /// Returns lost responses, pauses and a partition in the first 55 % of a run, and then crashes.
    fn tour_schedule(&self, plan: &Plan, kinds: &[&String]) -> Schedule {
        let percent = |share: u64| plan.phases.main_ms * 10 * share;
        let of_family =
            |family| Vec::from_iter(kinds.iter().filter(|it| faults::family(it) == family));
        let (mut random, mut nodes) = (Random::new(plan.seed), plan.nodes.clone());
        random.shuffle(&mut nodes);
        // A silent dependency makes the service in front of it time out and retry.
        nodes.sort_by_key(|node| plan.is_target(node));
        let mut events = Vec::new();
        let mut add = |name: &str, nodes: &[String], at_us, for_us| {
            let shape = self.custom_faults.build_event(name, nodes, &plan.nodes);
            events.push((EventPlan { at_us: Some(at_us), for_us, ..shape }, false));
        };
        for name in of_family(Family::LostResponse) {
            add(name, &self.knob.targets, percent(2), percent(28));
        }
        for name in of_family(Family::Pause) {
            for (node, at) in nodes.chunks(1).take(TOUR_PAUSES_MAX).zip([(12, 22), (36, 8)]) {
                add(name, node, percent(at.0), percent(at.1));
            }
        }
        for name in of_family(Family::Partition).iter().take(1) {
            add(name, &nodes[..1], percent(45), percent(10));
        }
        for (name, at) in of_family(Family::Crash).iter().cycle().zip([57, 68, 79, 90]) {
            add(name, &plan.nodes, percent(at) + random.below(percent(2).max(1)), CRASH_US);
        }
        Schedule::from_events(events)
    }

    fn single_fault_schedule(&self, plan: &Plan, name: &str, is_first: bool) -> Schedule {
        let (mut random, main_us) = (Random::new(plan.seed), plan.phases.main_ms * 1_000);
        let (kind, all) = (name.trim_end_matches(LEADER_SUFFIX), &plan.nodes);
        let mut nodes = if self.custom_faults.is_permanent(kind) {
            faults::corruptible_nodes(plan)
        } else if faults::family(kind) == Family::LostResponse {
            self.knob.targets.clone()
        } else {
            all.clone()
        };
        random.shuffle(&mut nodes);
        let is_crash = faults::family(kind) == Family::Crash;
        let is_total = is_crash && kind == name && (is_first || random.below(3) == 0);
        let prefers_leader =
            self.finds_leader && !self.custom_faults.is_permanent(kind) && all.len() > 1;
        let is_aimed =
            kind != name || prefers_leader && !is_total && (is_first || random.below(2) == 0);
        if !is_total {
            let minority = (all.len().saturating_sub(1) / 2).max(1) as u64;
            let size = if is_aimed || is_first { 1 } else { 1 + random.below(minority) };
            nodes.truncate(usize::try_from(size).unwrap_or(1));
        }
        nodes.sort();
        let percent = |share: u64| main_us * share / 100;
        // A long fault ends early enough to leave the cluster as much time to recover.
        let periods = match is_total || is_crash && random.below(2) == 0 {
            true => [15, 40, 65].map(|at| (percent(at + random.below(10)), CRASH_US)).to_vec(),
            false => {
                let length = if is_first { 42 } else { 8 + random.below(35) };
                vec![(percent(8 + random.below(8)), percent(length))]
            }
        };
        let shape = self.custom_faults.build_event(kind, &nodes, all);
        let event = |(at_us, for_us)| EventPlan { at_us: Some(at_us), for_us, ..shape.clone() };
        Schedule::from_events(periods.into_iter().map(|period| (event(period), is_aimed)).collect())
    }
}
