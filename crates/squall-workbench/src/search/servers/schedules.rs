//! The fault schedules of a hunt in real time, or with `--time-limit`.
//!
//! Such a run is expensive, so the first runs each try one kind of fault in the shape that most
//! often exposes a bug: a partition that outlasts a failover, or repeated crashes of all nodes.
//! Later runs vary the targets and lengths, and alternate with random mixtures of all kinds. In
//! virtual time, every other one of those is a flip of the majority (`flips.rs`).
//!
//! An application's bugs need the right moment more than a long outage. Its hunt starts with a
//! burst of concurrent requests, and then with a tour of all faults in one run.

use squall_collections::sort;
use squall_node::{Random, mix};
use squall_world::faults::Family;
use squall_world::{EventPlan, OpsPlan, Plan};

use super::episode::needs_only_nodes;
use super::{Executor, ServerHunt};
use crate::plan::server_faults::{self as faults, LEADER_SUFFIX, with_events};

/// Simulated work may stay open this long, or for a longer recovery time. That exceeds the hour
/// after which Celery redelivers a task.
const LIVENESS_SECONDS: u64 = 70 * 60;
/// The length of each crash in a series, in µs.
const CRASH_US: u64 = 300_000;
/// A burst has this many times the usual request rate, and lasts a quarter of the usual time.
const BURST_FACTOR: u64 = 10;
/// Maximum number of nodes that a tour pauses in turn.
const TOUR_PAUSES_MAX: usize = 2;

pub(super) fn targets(plan: &Plan) -> Vec<String> {
    plan.nodes.iter().filter(|node| plan.is_target(node)).cloned().collect()
}

impl ServerHunt {
    pub(super) const fn seed_of_run(&self, run: u64) -> u64 {
        mix(self.seed.wrapping_add(run)) >> 32
    }

    /// Returns the plan of `squall test` for a run. The first runs each have another `first_`
    /// command.
    pub(super) fn base_plan(&self, executor: &dyn Executor, run: u64) -> Plan {
        let mut plan = executor.plan(self.seed_of_run(run));
        if self.first_commands.len() > 1 {
            let in_turn = usize::try_from(run).ok().and_then(|it| self.first_commands.get(it));
            let name = in_turn.or_else(|| Random::new(!plan.seed).pick(&self.first_commands));
            plan.knobs.servers.first_command = name.cloned();
        }
        if self.has_check {
            let seconds = LIVENESS_SECONDS.max(plan.phases.recovery_ms / 1_000);
            plan.knobs.checks.liveness_s = Some(seconds);
        }
        plan
    }

    /// Returns the plan of the run with this number.
    pub(super) fn full_length_plan(&self, executor: &dyn Executor, run: u64) -> Plan {
        let mut plan = self.draw_schedule(executor, run);
        self.exemptions.apply(&mut plan);
        plan
    }

    fn draw_schedule(&self, executor: &dyn Executor, mut run: u64) -> Plan {
        let mut plan = self.base_plan(executor, run);
        let kinds: Vec<_> = self.faults.iter().filter(|name| needs_only_nodes(name)).collect();
        let has_burst = self.has_operations && !self.has_fixed_rate;
        let openings = u64::from(has_burst) + u64::from(self.is_application());
        if has_burst && run == 0 {
            plan.phases.main_ms = plan.phases.main_ms.div_ceil(4);
            plan.ops.gap_max_ns /= BURST_FACTOR;
            plan.ops.to = OpsPlan::SLOTS_MAX.min(plan.ops.to * BURST_FACTOR / 4);
            return with_events(plan, Vec::new());
        } else if run < openings && !kinds.is_empty() {
            return self.tour_schedule(&plan, &kinds);
        }
        run = run.saturating_sub(openings);
        let count = kinds.len() as u64;
        let turn = if run < count {
            Some(run)
        } else if executor.is_repeatable() && (run - count).is_multiple_of(2) {
            return self.flip_majority(plan);
        } else if executor.is_repeatable() {
            ((run - count) % 4 == 1).then(|| (run - count) / 4)
        } else {
            (!(run - count).is_multiple_of(2)).then(|| (run - count) / 2)
        };
        let kind = turn.and_then(|turn| kinds.get(usize::try_from(turn.checked_rem(count)?).ok()?));
        match kind {
            Some(kind) => self.single_fault_schedule(&plan, kind, run < count),
            None => plan,
        }
    }

    /// Cuts the load before and after the faults of an application's plan, so that shrinking is
    /// quick. Other servers need that time to fail over and to replicate.
    pub(super) fn trim_load(&self, plan: &mut Plan) {
        const MARGIN_US: u64 = 1_000_000;
        let first_us = plan.events.iter().filter_map(|event| event.at_us).min();
        let Some(first_us) = first_us.filter(|_| self.is_application()) else { return };
        let mut end_us = 0;
        for event in &mut plan.events {
            event.at_us = event.at_us.map(|at_us| at_us - first_us.saturating_sub(MARGIN_US));
            end_us = end_us.max(event.at_us.unwrap_or(0).saturating_add(event.for_us));
        }
        plan.phases.main_ms = plan.phases.main_ms.min(end_us.saturating_add(MARGIN_US) / 1_000);
    }

    /// Returns lost responses, pauses and a partition in the first 55 % of a run, and then crashes.
    fn tour_schedule(&self, plan: &Plan, kinds: &[&String]) -> Plan {
        let percent = |share: u64| plan.phases.main_ms * 10 * share;
        let of_family =
            |family| Vec::from_iter(kinds.iter().filter(|it| faults::family(it) == family));
        let (mut random, mut nodes) = (Random::new(plan.seed), plan.nodes.clone());
        random.shuffle(&mut nodes);
        // A silent dependency makes the service in front of it time out and retry.
        sort::by_key(&mut nodes, |node| plan.is_target(node));
        let mut events = Vec::new();
        let mut add = |name: &str, nodes: &[String], at_us, for_us| {
            let shape = self.custom_faults.build_event(name, nodes, &plan.nodes);
            events.push((EventPlan { at_us: Some(at_us), for_us, ..shape }, false));
        };
        for name in of_family(Family::LostResponse) {
            add(name, &targets(plan), percent(2), percent(28));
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
        with_events(plan.clone(), events)
    }

    fn single_fault_schedule(&self, plan: &Plan, name: &str, is_first: bool) -> Plan {
        let (mut random, main_us) = (Random::new(plan.seed), plan.phases.main_ms * 1_000);
        let (kind, all) = (name.trim_end_matches(LEADER_SUFFIX), &plan.nodes);
        let mut nodes = if self.custom_faults.is_permanent(kind) {
            faults::corruptible_nodes(plan)
        } else if faults::family(kind) == Family::LostResponse {
            targets(plan)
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
        sort::ascending(&mut nodes);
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
        with_events(
            plan.clone(),
            periods.into_iter().map(|period| (event(period), is_aimed)).collect(),
        )
    }
}
