//! The arrangements of faults within an episode.

use serde_json::json;
use squall_world::faults::{Family, Property};
use squall_world::variations::{Signal, Variation};

use super::episode::{Episode, MS};
use super::load::LEADING_REQUESTS;
use crate::plan::server_faults::{
    KILL_BETWEEN_WRITES, LEADER_SUFFIX, POWER, STALL, STALL_SYNC, family, has,
};
use crate::search::by_share;

/// A fault of this length outlasts most election timeouts.
const FAILOVER_US: u64 = 5_000 * MS;
const CRASH_US: u64 = 300 * MS;
/// The first run has enough requests for many servers to compact their logs.
const OPENING_REQUESTS: u64 = 280;
/// An outage affects at most this many nodes, one after another.
const OUTAGES_MAX: usize = 3;

/// The arrangements of a random episode.
#[derive(Clone, Copy)]
enum Shape {
    /// Heavy load without a fault.
    Burst,
    Flip,
    Nested,
    Series,
    /// The last requests finish in any order, because of the fault with this name.
    ReorderedEnd(&'static str),
}

/// Each shape with its share of the random episodes. One that the hunt lacks the faults for is
/// replaced by a series.
const SHAPES: [(Shape, u64); 6] = [
    (Shape::Burst, 1),
    (Shape::Flip, 1),
    (Shape::Nested, 5),
    (Shape::Series, 7),
    (Shape::ReorderedEnd(STALL), 1),
    (Shape::ReorderedEnd(STALL_SYNC), 1),
];

fn family_of(name: &str) -> Family {
    family(name.trim_end_matches(LEADER_SUFFIX))
}

/// Returns whether a fault is expensive, because it starts programs.
pub(super) fn restarts(name: &str) -> bool {
    use Family::{Command, Corruption, Crash, DiskFailure};
    matches!(family_of(name), Crash | Corruption | DiskFailure | Command)
}

impl<'h> Episode<'h> {
    fn pick_fault(&mut self, is_wanted: &dyn Fn(&str) -> bool) -> Option<&'h str> {
        let names = self.hunt.faults.iter().map(String::as_str).filter(|name| is_wanted(name));
        self.random.pick(&names.collect::<Vec<_>>()).copied()
    }

    /// Draws a length between 0.1 s and 6.4 s.
    fn draw_length(&mut self, name: &str) -> u64 {
        if restarts(name) && self.one_in(2) { CRASH_US } else { self.draw_scaled(100, 6) * MS }
    }

    fn pick_isolation(&mut self) -> Option<&'h str> {
        let preferred = if self.one_in(2) { Family::Pause } else { Family::Partition };
        self.pick_fault(&|name| family_of(name) == preferred).or_else(|| {
            self.pick_fault(&|name| matches!(family_of(name), Family::Partition | Family::Pause))
        })
    }

    /// Draws the time before an inner fault, its length, and the time after it.
    fn draw_nested_lengths(&mut self) -> [u64; 3] {
        [self.load.time_for(6), self.draw_scaled(400, 4) * MS, self.draw_scaled(50, 5) * MS]
    }

    /// Advances past a fault, and leaves time for some requests.
    fn skip(&mut self, for_us: u64) {
        self.now_us += for_us + self.load.time_for(LEADING_REQUESTS) + self.random.below(200) * MS;
    }

    /// Sends many concurrent requests without any fault.
    pub(super) fn opening_burst(&mut self) {
        self.set_load(10, 1);
        self.now_us += self.load.time_for(OPENING_REQUESTS).min(2 * FAILOVER_US);
        self.restarts_at_end = true;
    }

    /// Sends requests so closely together that they overlap even in a fast handler. `turn` counts
    /// the hunt's earlier bursts of this kind.
    pub(super) fn dense_burst(&mut self, turn: u64) {
        /// The factors of the usual rate. A gentler load leaves time for background work.
        const SPEEDS: [u64; 3] = [100, 10, 30];
        const REQUESTS: u64 = 100;
        let speed = SPEEDS[usize::try_from(turn).unwrap_or(0) % SPEEDS.len()];
        self.set_load(speed, 1);
        self.enable(Variation::ThreadDelays);
        self.enable(Variation::Jitter);
        if turn % 2 == 1 && self.hunt.examines_closely(&self.plan) {
            self.enable(Variation::LockSwitches);
        }

        // The clients wait for their responses, so the slots limit the load, and not the time.
        self.plan.ops.from = self.plan.ops.to.saturating_sub(REQUESTS);
        self.now_us += self.load.time_for(REQUESTS).clamp(1_000 * MS, 2 * FAILOVER_US);
    }

    /// Adds a fault in the shape that most often exposes a bug: a crash of all nodes, or an outage
    /// of the leader or of a dependency that outlasts a failover.
    pub(super) fn opening_fault(&mut self, name: &str) {
        if has(name, Property::ReplacesContainer) {
            return self.rollout();
        }
        let has_no_failover = name == STALL && self.plan.nodes.len() == 1;
        if (name == STALL_SYNC || has_no_failover) && self.reorder_last_requests(name) {
            return;
        }
        self.set_load(2, if restarts(name) { 2 } else { 1 });
        let mut nodes = self.shuffled_nodes();
        if family(name) == Family::Crash && name != KILL_BETWEEN_WRITES {
            return self.add(name, &nodes, CRASH_US);
        }
        // Races between services show under a light load, when no queue hides them.
        self.enable(Variation::Jitter);
        let dependency = nodes.iter().position(|node| !self.plan.is_target(node));
        nodes.swap(0, dependency.unwrap_or(0));
        self.add(&self.aimed(name), &nodes[..1], FAILOVER_US);
        if name == STALL {
            // Every server has such points.
            self.set("point", "transfer".into());
        }
    }

    /// Adds a random shape.
    pub(super) fn any_shape(&mut self) {
        let total = SHAPES.iter().map(|(_, share)| share).sum();
        let added = match by_share(&SHAPES, self.random.below(total)).unwrap_or(Shape::Series) {
            Shape::Burst => None,
            Shape::Flip => self.flip().or_else(|| self.series()),
            Shape::Nested => self.nested_faults(),
            Shape::ReorderedEnd(stall) if self.reorder_last_requests(stall) => return,
            Shape::ReorderedEnd(_) | Shape::Series => self.series(),
        };
        if added.is_none() {
            self.set_load(10, 4);
            if self.hunt.examines_closely(&self.plan) && self.one_in(2) {
                self.enable(Variation::LockSwitches);
            }
        }
        self.restarts_at_end = added.is_none() || self.one_in(12);
    }

    /// Holds up the last requests of an application, so that they finish in any order, and no later
    /// one repairs the result. Returns whether the hunt has that fault.
    fn reorder_last_requests(&mut self, stall: &str) -> bool {
        const STALL_US: u64 = 300 * MS;
        if !self.hunt.is_application() || !self.hunt.has_fault(stall) {
            return false;
        }
        self.set_load(2, 1);
        self.enable(Variation::SlowSyncs);
        let nodes = self.shuffled_nodes();
        self.add(stall, &nodes[..1], STALL_US);
        self.set("point", "transfer".into());
        // A stalled disk blocks every client, and a request that waits for one would come last.
        let requests = if stall == STALL { 20 } else { 3 };
        self.load_end_us = Some(self.now_us + self.load.time_for(requests).min(STALL_US));
        self.restarts_at_end = true;
        true
    }

    /// Adds a few faults of one kind, one after another.
    fn series(&mut self) -> Option<()> {
        let name = self.pick_fault(&|_| true)?;
        let repeats = self.one_in(4);
        for _ in 0..if repeats { self.random.range(2..4) } else { 1 } {
            let mut nodes = self.shuffled_nodes();
            let for_us = self.draw_length(name);
            if family(name) != Family::Crash || !self.one_in(3) {
                let minority = (nodes.len() as u64 - 1) / 2;
                nodes.truncate(1 + usize::try_from(self.random.below(minority)).ok()?);
            }
            let is_aimed = nodes.len() == 1 && self.one_in(2);
            self.add(&if is_aimed { self.aimed(name) } else { name.to_owned() }, &nodes, for_us);
            self.skip(for_us);
        }
        Some(())
    }

    /// Adds a fault within another. In particular, a stalled thread then continues its work in a
    /// cluster that has moved on.
    fn nested_faults(&mut self) -> Option<()> {
        let is_stall = self.hunt.has_fault(STALL) && !self.one_in(3);
        let outer = if is_stall { STALL } else { self.pick_fault(&|_| true)? };
        let inner = if is_stall { self.pick_isolation() } else { self.pick_fault(&|_| true) };
        let inner = inner.unwrap_or(outer);
        let is_same_node = is_stall || !restarts(outer) && outer != inner && self.one_in(2);
        let is_aimed = is_same_node && self.one_in(2);
        let [outer, inner] =
            [outer, inner].map(|it| if is_aimed { self.aimed(it) } else { it.into() });
        let nodes = self.shuffled_nodes();
        let inner_nodes = if is_same_node { &nodes[..1] } else { &nodes[nodes.len() - 1..] };
        let [before_us, inner_us, after_us] = self.draw_nested_lengths();
        self.add(&outer, &nodes[..1], before_us + inner_us + after_us);
        self.now_us += before_us;
        self.add(&inner, inner_nodes, inner_us);
        Some(())
    }

    /// Adds the schedule of `flips.rs`.
    fn flip(&mut self) -> Option<()> {
        let nodes = self.shuffled_nodes();
        let can_flip = nodes.len() >= 3 && self.hunt.has_fault("partition");
        let crash = self.pick_fault(&|name| can_flip && family(name) == Family::Crash)?;
        let minority = (nodes.len() - 1) / 2;
        let half_us = self.draw_scaled(1_500, 2) * MS;
        self.add("partition", &nodes[..minority], half_us);
        self.now_us += half_us - CRASH_US;
        self.add(crash, &nodes[nodes.len() - 1..], CRASH_US);
        self.now_us += CRASH_US - 10 * MS;
        self.add("partition", &nodes[minority..2 * minority], half_us);
        Some(())
    }

    /// Keeps a node away under heavy load, so that the others compact their logs without it.
    pub(super) fn absence_under_load(&mut self) {
        self.set_load(2, 8);
        let nodes = self.shuffled_nodes();
        let for_us = self.draw_scaled(5_000, 1) * MS;
        if let Some(name) = self.pick_isolation().or_else(|| self.pick_fault(&|_| true)) {
            self.add(&self.aimed(name), &nodes[..1], for_us);
            self.skip(for_us + FAILOVER_US / 2);
        }
    }

    /// Adds faults that outlast leases and sessions: between 20 s and over five minutes.
    pub(super) fn outages(&mut self, is_first: bool) -> Option<()> {
        if !is_first && self.hunt.is_application() && self.hunt.has_fault(STALL) && self.one_in(2) {
            self.stall_busy_nodes();
            return Some(());
        }
        let silences = |name: &str| {
            matches!(family_of(name), Family::Partition | Family::Pause) || name == "kill"
        };
        let name = self.pick_fault(&silences)?;
        let name = if self.hunt.has_fault("pause") && is_first { "pause" } else { name };
        self.set_load(1, 1);
        let for_us = if is_first { 35_000 } else { self.draw_scaled(20_000, 4) } * MS;
        let count = if for_us < 80_000 * MS { OUTAGES_MAX } else { 1 };
        for node in self.shuffled_nodes().chunks(1).take(count) {
            self.add(name, node, for_us);
            self.skip(for_us + FAILOVER_US);
        }
        Some(())
    }

    /// Stops each node for longer than a lease, after some of its reads and writes. At a random
    /// time, a worker would usually be asleep, and hold no lock.
    fn stall_busy_nodes(&mut self) {
        let mut nodes = self.shuffled_nodes();
        if nodes.iter().any(|node| !self.plan.is_target(node)) {
            nodes.retain(|node| !self.plan.is_target(node));
        }
        self.set_load(1, 1);
        for node in nodes.chunks(1).take(OUTAGES_MAX) {
            let for_us = self.draw_scaled(40_000, 1) * MS;
            let transfers = self.draw_scaled(4, 3);
            self.add(STALL, node, for_us);
            self.set("point", "transfer".into());
            self.set("after", transfers.into());
            self.set("process", true.into());
            self.skip(for_us + FAILOVER_US);
        }
    }

    /// Crashes a node at one of its file operations. The episode begins just before it.
    pub(super) fn crash_at(&mut self, point: &Signal, start_us: u64, tries: u64) {
        self.now_us = start_us;
        self.add(KILL_BETWEEN_WRITES, &[self.plan.nodes[point.node].clone()], CRASH_US);
        self.set_crash_point(&point.text);
        // A kill keeps all changes, so it has only one outcome. A power loss has many.
        let period = if point.exposure > 1 { 3 } else { 2 };
        let kills = self.hunt.has_fault(KILL_BETWEEN_WRITES) && (tries + 1).is_multiple_of(period);
        // Each of several writes to one file is the same crash point.
        if point.is_repetition {
            let count = self.random.range(1..5);
            self.set("after", count.into());
        }
        self.set("power", json!(self.hunt.has_fault(POWER) && !kills));
    }

    /// Stalls the next thread that reads the clock at a call site, and cuts its node off meanwhile.
    pub(super) fn stall_at(&mut self, site: &Signal, start_us: u64) {
        let node = [self.plan.nodes[site.node].clone()];
        let [before_us, inner_us, after_us] = self.draw_nested_lengths();
        self.now_us = start_us;
        self.add(STALL, &node, before_us + inner_us + after_us);
        self.set("point", "wall-clock".into());
        self.set("site", json!(site.text));
        self.set("after", 0.into());
        self.set("process", false.into());
        self.now_us += before_us;
        if let Some(name) = self.pick_isolation() {
            self.add(name, &node, inner_us);
        }
    }
}
