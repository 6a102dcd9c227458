//! Skews the servers' wall clocks. A drift is a series of small jumps.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use serde_json::Value;
use squall_collections::SortedMap;
use squall_machines::{Clock, Machines, Simulation};
use squall_world::faults::FaultKind;
use squall_world::{EventPlan, Plan};
use tokio::time::Instant;

use super::FaultEffects;

/// libfaketime reads the clock while a program starts, even if the program itself never does.
const STARTUP_TIME: Duration = Duration::from_millis(300);

/// The clocks of the nodes that the plan skews.
pub(crate) struct Clocks(SortedMap<usize, SkewedClock>);

enum Source {
    Library(Clock),
    Simulated(Rc<Simulation>, usize),
}

struct SkewedClock {
    clock: Source,
    /// The active faults, by id.
    skews: SortedMap<u64, Skew>,
    offset_us: i64,
    started: Instant,
}

struct Skew {
    offset_us: i64,
    rate_ppm: i64,
    started_at: Instant,
}

impl Clocks {
    pub(crate) fn create(plan: &Plan, machines: &Machines) -> io::Result<Self> {
        let events = plan.events.iter().filter(|event| event.kind == FaultKind::ClockSkew);
        let names: Vec<_> =
            events.filter_map(|it| it.parameters.get("nodes")?.as_array()).flatten().collect();
        let is_skewed = |node: &usize| names.iter().any(|name| **name == plan.nodes[*node]);
        let create = |node| {
            let clock = match machines.simulation() {
                Some(simulation) => Source::Simulated(Rc::clone(simulation), node),
                None => Source::Library(Clock::create(machines, node)?),
            };
            let started = Instant::now();
            Ok((node, SkewedClock { clock, skews: SortedMap::new(), offset_us: 0, started }))
        };
        (0..plan.nodes.len()).filter(is_skewed).map(create).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the environment variables for a node's servers.
    pub(crate) fn env_vars(&self, node: usize) -> Vec<(String, String)> {
        match self.0.get(&node).map(|it| &it.clock) {
            Some(Source::Library(clock)) => clock.env(),
            _ => Vec::new(),
        }
    }

    pub(super) fn record_restart(&mut self, node: usize) {
        self.0.entry(node).and_modify(|it| it.started = Instant::now());
    }

    pub(super) fn begin_skew(&mut self, node: usize, event: &EventPlan, effects: &FaultEffects) {
        effects.record(event.id, false);
        let Some(skewed) = self.0.get_mut(&node) else { return };
        let number = |name| event.parameters.get(name).and_then(Value::as_i64).unwrap_or(0);
        let (offset_us, rate_ppm) = (number("offset_us"), number("rate_ppm"));
        skewed.record_effects(effects);
        skewed.skews.insert(event.id, Skew { offset_us, rate_ppm, started_at: Instant::now() });
        skewed.update_offset();
    }

    pub(super) fn end_skew(&mut self, node: usize, id: u64, effects: &FaultEffects) {
        let Some(skewed) = self.0.get_mut(&node) else { return };
        skewed.record_effects(effects);
        skewed.skews.remove(&id);
        skewed.update_offset();
    }

    pub(crate) fn tick(&mut self, effects: &FaultEffects) {
        for skewed in self.0.values_mut() {
            skewed.record_effects(effects);
            skewed.update_offset();
        }
    }
}

impl SkewedClock {
    /// Credits the active faults if a server has read the clock.
    fn record_effects(&self, effects: &FaultEffects) {
        let was_read = match &self.clock {
            Source::Library(clock) => clock.was_read() && self.started.elapsed() > STARTUP_TIME,
            Source::Simulated(simulation, node) => simulation.was_clock_read(*node),
        };
        if was_read {
            self.skews.keys().for_each(|id| effects.record(*id, true));
        }
    }

    fn update_offset(&mut self) {
        let offset = |skew: &Skew| {
            let elapsed_ms = i64::try_from(skew.started_at.elapsed().as_millis()).unwrap_or(0);
            skew.offset_us + elapsed_ms * skew.rate_ppm / 1_000
        };
        let offset_us = self.skews.values().map(offset).sum();
        match &self.clock {
            Source::Simulated(simulation, node) => simulation.set_clock_offset(*node, offset_us),
            Source::Library(clock) => {
                if offset_us != self.offset_us && clock.set_offset(offset_us).is_ok() {
                    self.offset_us = offset_us;
                }
            }
        }
    }
}
