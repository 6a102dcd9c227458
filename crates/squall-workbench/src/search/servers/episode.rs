//! Extends a plan by one episode: a reseed with new variations, a few faults, and the load for
//! them.

use serde_json::{Value, json};
use squall_collections::sort;
use squall_node::Random;
use squall_world::faults::{self, Family, FaultKind, OnServers};
use squall_world::knobs::LoadChange;
use squall_world::real::STALL_POINTS;
use squall_world::variations::{Reseed, Variation};
use squall_world::{EventPlan, Plan};

use super::ServerHunt;
use super::load::{LEADING_REQUESTS, Load, TRAILING_REQUESTS};
use super::schedules::targets;
use crate::plan::manual::ManualActions;
use crate::plan::server_faults::{
    KILL_BETWEEN_WRITES, LEADER_SUFFIX, POWER, STALL, TORN_WRITE, corruptible_nodes, family,
    on_servers, set_leader_faults,
};

pub(super) const MS: u64 = 1_000;
/// Each episode multiplies the request rate and the number of requests by one of these pairs.
const LOADS: [(u64, u64); 8] = [(1, 1), (1, 1), (1, 1), (2, 1), (2, 1), (4, 1), (10, 1), (10, 3)];
/// A fault of the shared part continues for at most this long into the new episode.
const INHERITED_FAULT_US_MAX: u64 = 3_000 * MS;
/// The load continues for at least this long after the last fault, so that nodes can rejoin.
const TAIL_US_MIN: u64 = 300 * MS;
/// The time for pending requests before a final restart, and the length of that restart.
const RESTART_US: u64 = 200 * MS;
/// The write that a power loss tears, counted from the start of its fault. The first one of a
/// request often goes to a log.
const TORN_WRITES: [u64; 6] = [1, 1, 2, 2, 3, 4];

pub(super) struct Episode<'h> {
    pub(super) hunt: &'h ServerHunt,
    pub(super) plan: Plan,
    pub(super) random: Random,
    pub(super) load: Load,
    start_us: u64,
    /// The earliest time for the next fault.
    pub(super) now_us: u64,
    pub(super) restarts_at_end: bool,
    /// The time at which the load ends, if that is before the last fault does.
    pub(super) load_end_us: Option<u64>,
    aimed_ids: Vec<u64>,
}

impl ServerHunt {
    /// Draws the variations of an episode. Those that seldom have any effect are usually on.
    pub(super) fn draw_reseed(&self, at_us: u64, random: &mut Random) -> Reseed {
        let mut reseed = Reseed::default();
        reseed.at_us = at_us;
        reseed.seed = random.next_u64() >> 32;
        let is_drawn = |variation: &&Variation| match variation {
            // They apply only to the runs that aim at a conflict.
            Variation::SlowCalls => false,
            // Breakpoints are slow, so by default only some bursts get them.
            Variation::LockSwitches => self.has_chosen_lock_switches,
            _ => true,
        };
        for &variation in self.variations.iter().filter(is_drawn) {
            let is_drastic =
                variation.changes_timing() || variation == Variation::UnorderedMetadata;
            // The seed decides this one, so that it has no effect on the other draws.
            let quarter = match variation {
                Variation::DirectoryOrder => reseed.seed % 4,
                _ => random.below(4),
            };
            if quarter < if is_drastic { 2 } else { 3 } {
                reseed.variations.push(variation);
            }
        }
        reseed
    }
}

impl<'h> Episode<'h> {
    /// Keeps everything that begins before `start_us` in a plan.
    pub(super) fn new(hunt: &'h ServerHunt, mut plan: Plan, start_us: u64, seed: u64) -> Self {
        let mut random = Random::new(seed);
        plan.events.retain(|event| event.at_us < Some(start_us));
        for event in &mut plan.events {
            let limit = start_us + INHERITED_FAULT_US_MAX - event.at_us.unwrap_or(0);
            event.for_us = event.for_us.min(limit);
        }
        let mut reseeds = plan.knobs.servers.reseeds.clone();
        reseeds.retain(|reseed| reseed.at_us < start_us);
        reseeds.push(hunt.draw_reseed(start_us, &mut random));
        plan.knobs.servers.reseeds = reseeds;
        let aimed = plan.events.iter().filter(|event| plan.targets_leader(event));
        let aimed_ids = aimed.map(|event| event.id).collect();
        let (speed, volume) = random.pick(&LOADS).copied().unwrap_or(LOADS[0]);
        let load = Load { gap_us: 0, volume };
        let mut episode = Self {
            hunt,
            plan,
            random,
            load,
            start_us,
            now_us: 0,
            restarts_at_end: false,
            load_end_us: None,
            aimed_ids,
        };
        episode.set_load(speed, volume);
        episode
    }

    /// Sets the load, before any fault has been added.
    pub(super) fn set_load(&mut self, speed: u64, volume: u64) {
        let speed = if self.hunt.has_fixed_rate { 1 } else { speed };
        self.load = Load { gap_us: (self.plan.ops.gap_max_ns / 2_000 / speed).max(1), volume };
        let lead = LEADING_REQUESTS + self.random.below(LEADING_REQUESTS);
        self.now_us = self.start_us + self.load.time_for(lead);
    }

    /// Enables a variation, if the hunt has it.
    pub(super) fn enable(&mut self, variation: Variation) {
        let mut reseeds = self.plan.knobs.servers.reseeds.clone();
        if let Some(own) = reseeds.last_mut().filter(|it| !it.variations.contains(&variation)) {
            own.variations.extend(self.hunt.variations.contains(&variation).then_some(variation));
        }
        self.plan.knobs.servers.reseeds = reseeds;
    }

    pub(super) fn one_in(&mut self, count: u64) -> bool {
        self.random.below(count) == 0
    }

    /// Draws a number between `least` and `least << doublings`, whose logarithm is about uniform.
    pub(super) fn draw_scaled(&mut self, least: u64, doublings: u64) -> u64 {
        let low = least << self.random.below(doublings);
        self.random.range(low..2 * low)
    }

    pub(super) fn shuffled_nodes(&mut self) -> Vec<String> {
        let mut nodes = self.plan.nodes.clone();
        self.random.shuffle(&mut nodes);
        nodes
    }

    /// Adds a fault that begins at `now_us`. It gets other nodes if it cannot apply to these.
    pub(super) fn add(&mut self, name: &str, nodes: &[String], for_us: u64) {
        let kind = name.trim_end_matches(LEADER_SUFFIX);
        let is_command = self.hunt.custom_faults.defines(kind);
        // A command may erase a node's data, and no cluster survives that on a majority.
        let may_erase = |event: &EventPlan| match event.fault().family {
            Family::Command => is_command || family(kind) == Family::Corruption,
            other => other == Family::Corruption && is_command,
        };
        if self.plan.events.iter().any(may_erase) {
            return;
        }
        let all = self.plan.nodes.clone();
        let nodes: Vec<String> = match family(kind) {
            _ if self.hunt.custom_faults.is_permanent(kind) => {
                self.random.pick(&corruptible_nodes(&self.plan)).cloned().into_iter().collect()
            }
            Family::LostResponse => targets(&self.plan),
            _ if kind != name => nodes[..1].to_vec(),
            _ if is_command => nodes[..1].to_vec(),
            _ => all.iter().filter(|node| nodes.contains(node)).cloned().collect(),
        };
        if nodes.is_empty() {
            return;
        }
        let mut event = self.hunt.custom_faults.build_event(kind, &nodes, &all);
        if let Some(fault) = faults::find(kind).filter(|_| !needs_only_nodes(kind))
            && let Value::Object(parameters) = (fault.draw)(&mut self.random, &all)
        {
            event.parameters = parameters;
        }
        let id = self.plan.events.iter().map(|event| event.id).max().unwrap_or(0) + 1;
        self.aimed_ids.extend((kind != name).then_some(id));
        self.plan.events.push(EventPlan { id, at_us: Some(self.now_us), for_us, ..event });
        self.draw_parameters(kind);
    }

    /// Aims the kill between writes that was added last at a named crash point.
    pub(super) fn set_crash_point(&mut self, point: &str) {
        if let Some(event) = self.plan.events.last_mut() {
            event.parameters.remove("sent");
        }
        self.set("point", point.into());
    }

    fn draw_parameters(&mut self, kind: &str) {
        if kind == STALL {
            let point = json!(self.random.pick(&STALL_POINTS));
            let after = self.draw_scaled(8, 3) - 8;
            let is_process = self.one_in(5);
            self.set("point", point);
            self.set("after", after.into());
            self.set("process", is_process.into());
        } else if kind == KILL_BETWEEN_WRITES {
            let loses_power = self.hunt.has_fault(POWER) && self.one_in(2);
            self.set("power", loses_power.into());

            // A power loss during the next sync already exposes a message that precedes its write.
            let follows_message = Random::new(self.plan.seed ^ self.now_us).below(3) == 0;
            if follows_message && !loses_power {
                self.set("sent", "first".into());
            }
        } else if kind == TORN_WRITE {
            let writes = Random::new(self.plan.seed ^ self.now_us).pick(&TORN_WRITES).copied();
            self.set("after", writes.into());
        }
    }

    /// Sets a parameter of the fault that was added last.
    pub(super) fn set(&mut self, name: &str, value: Value) {
        if let Some(event) =
            self.plan.events.last_mut().filter(|event| event.fault().keys.contains(&name))
        {
            event.parameters.insert(name.to_owned(), value);
        }
    }

    /// Returns the name under which a fault is aimed at the leader, if it can be.
    pub(super) fn aimed(&self, name: &str) -> String {
        let can_aim = self.plan.knobs.servers.boot.is_some_and(|boot| boot.awaits_leader)
            && needs_only_nodes(name)
            && family(name) != Family::LostResponse
            && !self.hunt.custom_faults.is_permanent(name)
            && !name.ends_with(LEADER_SUFFIX);
        format!("{name}{}", if can_aim { LEADER_SUFFIX } else { "" })
    }

    pub(super) fn finish(mut self) -> Plan {
        let bounds = |event: &EventPlan| [0, event.for_us].map(|it| event.at_us.unwrap_or(0) + it);
        let mut moments: Vec<u64> = self.plan.events.iter().flat_map(bounds).collect();
        moments.retain(|at_us| *at_us >= self.start_us);
        sort::ascending(&mut moments);
        let tail = self.load.time_for(TRAILING_REQUESTS).max(TAIL_US_MIN);
        let mut end_us = moments.last().map_or(self.now_us, |last| self.now_us.max(last + tail));
        let mut actions = ManualActions::from_plan(&self.plan);
        actions.loads.retain(|change| change.at_us < self.start_us);
        actions.loads.extend(self.load.changes(&(self.start_us..end_us), &moments));
        if let Some(at_us) = self.load_end_us {
            actions.loads.retain(|change| change.at_us < at_us);
            actions.loads.push(LoadChange { at_us, gap_max_ns: 0 });
        }
        if self.restarts_at_end && self.hunt.has_fault("kill") {
            // No later request can then repair the files before the check sees them.
            actions.loads.push(LoadChange { at_us: end_us, gap_max_ns: 0 });
            self.now_us = end_us + RESTART_US;
            self.add("kill", &self.plan.nodes.clone(), RESTART_US);
            end_us += 3 * RESTART_US;
        }
        actions.write_to(&mut self.plan);
        set_leader_faults(&mut self.plan, &self.aimed_ids);
        self.hunt.exemptions.apply(&mut self.plan);
        self.plan.phases.main_ms = end_us.div_ceil(MS);
        self.plan
    }
}

/// Returns the plan that ends just before a plan's final restart, if it has one.
pub(super) fn without_final_restart(plan: &Plan) -> Option<Plan> {
    let (last, earlier) = plan.events.split_last()?;
    let at_us = last.at_us.filter(|_| last.kind == FaultKind::Kill && last.for_us == RESTART_US)?;
    if (at_us + 2 * RESTART_US).div_ceil(MS) != plan.phases.main_ms {
        return None;
    }
    let mut shorter = Plan { events: earlier.to_vec(), ..plan.clone() };
    shorter.phases.main_ms = at_us / MS;
    Some(shorter)
}

/// Returns whether a fault has no parameters that only its own generator can draw.
pub(super) fn needs_only_nodes(name: &str) -> bool {
    matches!(on_servers(name), OnServers::Nodes | OnServers::Sides)
}
