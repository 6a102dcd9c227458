//! The scheduler that attacks quorums.
//!
//! It connects a bare majority, and reacts to the turns of its members. The main reaction is a
//! *flip*: the node is cut off, and a new majority forms that overlaps the old one in a single
//! node, the *pivot*. All that the new majority knows must then pass through that node, so any
//! flaw in what it stores, reports or believes becomes visible. Messages that partitions have
//! dropped are kept, and arrive when their recipient is waiting for that type of response.

use squall_collections::sort;
use squall_node::Random;
use squall_world::faults::FaultKind;

use super::super::director::{RunController, Turn, WaitLimit};
use super::super::plans::pick;
use super::super::scope::RunScope;
use super::late::LatePolicy;
use super::load::{FIRST_KEY, Load, has_registers};
use super::{INPUTS_PER_REQUEST_MAX, Reflexes, interrupt_write, random_node};
use crate::search::hunt::odds;

/// Maximum time to wait for the majority to send something, in ns.
const SILENCE_NS_MAX: u64 = 2_000_000_000;
/// The wait after the second failed request in a row, in ns. It doubles with every further one.
const BACKOFF_NS: u64 = 10_000_000;

/// A reaction to a class of turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    Write,
    Read,
    DeliverLate,
    Restart,
    Flip,
}

/// The parameters of one run. Unless noted, each is a probability in percent.
#[derive(Clone, Debug)]
struct SwarmConfig {
    /// The number of requests after which the faults end.
    requests_max: u64,
    /// The number of flips after which the faults end. Findings in short runs shrink better.
    flips_max: u64,
    /// The number of keys, or 0 to write each key once.
    keys: u64,
    /// The share of all turns above which a class triggers its reflexes less often.
    rarity_threshold: u64,
    /// For each reflex, the share of classes that trigger it.
    reactions: [(Reaction, u64); 5],
    flip_on_acknowledgment: u64,
    flip_when_idle: u64,
    heal_when_idle: u64,
    /// A node receives writes just before it is cut off.
    write_before_isolation: u64,
    restart_pivot: u64,
    release_to_pivot: u64,
    /// After a flip, clients prefer a node that was cut off to the pivot.
    focus_on_newcomer: u64,
    read_after_flip: u64,
    /// A request goes to the node in focus.
    request_to_focus: u64,
    writes: u64,
    compare_and_set: u64,
    /// A node that sends a message receives old responses to messages of that name.
    replay_old_responses: u64,
    /// A delivered message can be delivered again.
    duplicate_delivery: u64,
    /// A member of the majority is to die during a write.
    interrupted_write: u64,
    writes_zero: u64,
    /// The number of flips without a successful request after which the cluster is left in peace,
    /// and the number of successes before the first flip.
    fruitless_flips_max: u64,
    warm_up: u64,
}

impl SwarmConfig {
    fn draw(random: &mut Random, is_keyed: bool, is_built_in: bool) -> Self {
        let mut one = |choices: &[u64]| pick(random, choices);
        // The turns of built-in nodes cost so little that long runs can still be shrunk.
        let scale = if is_built_in { one(&[1, 3, 8]) } else { 1 };
        let interrupted_write = one(&[0, 0, 50]);
        Self {
            requests_max: scale * one(&[20, 20, 40]),
            flips_max: scale * one(&[4, 6, 8, 12]),
            keys: one(&[1, 2, 0, 0, 0, 0, 0, 0]),
            rarity_threshold: one(&[2, 10]),
            reactions: [
                (Reaction::Write, one(&[0, 0, 30])),
                (Reaction::Read, one(&[0, 30])),
                (Reaction::DeliverLate, one(&[0, 0, 0, 30])),
                (Reaction::Restart, one(&[0, 0, 0, 0, 15])),
                (Reaction::Flip, one(&[20, 40])),
            ],
            flip_on_acknowledgment: one(&[10, 50, 80]),
            flip_when_idle: one(&[2, 10]),
            heal_when_idle: one(if is_keyed { &[0, 0, 0, 0, 0, 20] } else { &[0, 20, 70] }),
            write_before_isolation: one(&[0, 50, 50, 100]),
            // Damage to a file shows only at the next restart.
            restart_pivot: one(if interrupted_write > 0 { &[0, 80] } else { &[0, 0, 50] }),
            release_to_pivot: one(&[0, 50]),
            focus_on_newcomer: one(&[50, 90]),
            read_after_flip: one(&[50, 90]),
            request_to_focus: one(if is_keyed { &[80, 95] } else { &[30, 80, 95] }),
            writes: one(&[50, 80]),
            compare_and_set: one(&[0, 0, 0, 30]),
            replay_old_responses: one(&[0, 60, 60]),
            duplicate_delivery: one(&[0, 50]),
            interrupted_write,
            writes_zero: one(&[0, 0, 25]),
            fruitless_flips_max: one(&[2, 3, 4, 12]),
            warm_up: one(&[0, 1, 1, 4]),
        }
    }
}

struct Scheduler<'d, 's> {
    director: &'d mut RunController<'s>,
    scope: &'d RunScope<'d>,
    load: Load,
    random: Random,
    swarm: SwarmConfig,
    reflexes: Reflexes<Reaction>,
    late: LatePolicy,
    /// The connected majority.
    majority: Vec<usize>,
    /// The node that is most likely to serve clients.
    focus: usize,
    flips: u64,
    /// The number of successes, and the number of flips at the last one.
    successes: u64,
    flips_at_success: u64,
    has_faults: bool,
}

pub(super) fn run(director: &mut RunController<'_>, scope: &RunScope<'_>, mut random: Random) {
    let settings = &scope.hunt.settings;
    let is_keyed = has_registers(settings.workload) && random.below(8) > 0;
    let swarm = SwarmConfig::draw(&mut random, is_keyed, settings.is_built_in());
    let mut scheduler = Scheduler {
        load: Load::new(director, settings.workload, is_keyed),
        majority: (0..director.cluster_size()).collect(),
        reflexes: Reflexes::new(swarm.rarity_threshold, swarm.reactions.to_vec()),
        late: LatePolicy::new(scope, swarm.duplicate_delivery),
        director,
        scope,
        swarm,
        random,
        focus: 0,
        flips: 0,
        successes: 0,
        flips_at_success: 0,
        has_faults: true,
    };
    scheduler.inject_faults();
    scheduler.has_faults = false;
    scheduler.read_written_keys();
}

impl Scheduler<'_, '_> {
    fn inject_faults(&mut self) {
        self.set_majority((0..=self.half_cluster_size()).collect());
        let mut failures = 0;
        while self.has_budget(1) {
            let flips = self.flips;
            if !self.load.is_served {
                self.wait_for_majority(failures);
            }
            if self.flips == flips {
                self.load.is_served = false;
                if self.draw_fault_chance(self.swarm.interrupted_write) {
                    let node = pick(&mut self.random, &self.majority);
                    interrupt_write(self.director, self.scope, node, &mut self.random);
                }
                let node = if self.draw_fault_chance(self.swarm.request_to_focus) {
                    self.focus
                } else {
                    random_node(self.director, &mut self.random)
                };
                if self.load.written.is_empty() || self.draw_fault_chance(self.swarm.writes) {
                    self.send_write(node);
                } else {
                    self.send_read(node);
                }
                self.run_until_idle();
            }
            if self.draw_fault_chance(self.swarm.flip_when_idle) {
                let node = pick(&mut self.random, &self.majority);
                self.flip_majority(node);
            } else if self.draw_fault_chance(self.swarm.heal_when_idle) {
                self.set_majority((0..self.director.cluster_size()).collect());
            }
            // Periodic exchanges, such as gossip, need time even while every request succeeds.
            if !self.load.is_keyed && self.random.below(2) == 0 {
                self.wait_for_majority(0);
            }
            failures = if self.flips == flips && !self.load.is_served { failures + 1 } else { 0 };
        }
    }

    /// Reads every written key through the last majority, starting with the latest.
    fn read_written_keys(&mut self) {
        let (mut keys, mut failures) = (self.load.written_keys(), 0);
        if !self.load.is_keyed && !self.scope.hunt.settings.workload.has_final {
            self.set_majority((0..self.director.cluster_size()).collect());
            keys.push(0);
        }
        while let Some(&key) = keys.last().filter(|_| self.has_budget(2) && failures < 8) {
            self.load.is_served = false;
            self.load.read_back(self.director, self.focus, key);
            self.load.requests += 1;
            self.run_until_idle();
            if self.load.is_served {
                keys.pop();
                failures = 0;
            } else {
                self.wait_for_majority(failures);
                failures += 1;
            }
        }
    }

    /// Returns whether the run is shorter than `factor` times its length.
    fn has_budget(&self, factor: u64) -> bool {
        let requests = factor * self.swarm.requests_max;
        self.load.requests < requests
            && self.flips < factor * self.swarm.flips_max
            && self.director.inputs_count < requests * INPUTS_PER_REQUEST_MAX
            && !self.director.is_over()
    }

    fn half_cluster_size(&self) -> usize {
        self.director.cluster_size() / 2
    }

    fn draw_fault_chance(&mut self, percent: u64) -> bool {
        self.has_faults && self.random.below(100) < percent
    }

    /// Handles turns until no message is in flight.
    fn run_until_idle(&mut self) {
        let until = self.director.idle_wait_limit();
        while self.next_turn(until).is_some() {}
    }

    /// Waits until the majority sends something, and longer after repeated failures.
    fn wait_for_majority(&mut self, failures: u32) {
        let (begun_ns, flips) = (self.director.now_ns(), self.flips);
        let least_ns = failures.checked_sub(2).map_or(0, |it| BACKOFF_NS << it.min(6));
        while let Some(turn) = self.next_turn(WaitLimit::Time(begun_ns + SILENCE_NS_MAX)) {
            let is_due = self.director.now_ns() >= begun_ns + least_ns;
            if self.flips != flips || (is_due && self.majority.contains(&turn.node)) {
                break;
            }
        }
        self.run_until_idle();
    }

    /// Waits for the next turn, and reacts to it.
    fn next_turn(&mut self, until: WaitLimit) -> Option<Turn> {
        let turn = self.director.next_turn(until);
        let was_served = std::mem::take(&mut self.load.is_served);
        self.load.observe(self.director);
        if self.load.is_served {
            (self.successes, self.flips_at_success) = (self.successes + 1, self.flips);
        }
        self.load.is_served |= was_served;
        let turn = turn?;
        if !self.majority.contains(&turn.node) {
            return Some(turn);
        }
        if turn.fan_out > self.half_cluster_size().min(self.director.cluster_size() - 2) {
            self.focus = turn.node;
        }
        // A chain of reactions must not outlast the run.
        if self.has_faults && self.has_budget(1) {
            if turn.acknowledges && self.draw_fault_chance(self.swarm.flip_on_acknowledgment) {
                self.flip_majority(turn.node);
            } else if !turn.is_client_request || !self.load.is_keyed {
                self.react_to_turn(&turn);
            }
        }
        Some(turn)
    }

    fn react_to_turn(&mut self, turn: &Turn) {
        let inputs = self.director.inputs_count;
        let (reflexes, rarity) = self.reflexes.record(&turn.class, inputs, &mut self.random);
        if self.draw_fault_chance(self.swarm.replay_old_responses * rarity / 100) {
            self.deliver_late(turn.node, Some(&turn.class.output));
        }
        for reflex in reflexes {
            match reflex {
                _ if !self.draw_fault_chance(odds::OFTEN * rarity / 100) => {}
                Reaction::Write => self.send_write(turn.node),
                Reaction::Read => self.send_read(turn.node),
                Reaction::DeliverLate => self.deliver_late(turn.node, None),
                Reaction::Restart => self.restart(turn.node),
                Reaction::Flip => self.flip_majority(turn.node),
            }
        }
    }

    /// Cuts a node off. The new majority shares as few nodes as possible with the old one.
    fn flip_majority(&mut self, node: usize) {
        // A run in which no request succeeds shows nothing.
        let is_stuck = self.flips - self.flips_at_success >= self.swarm.fruitless_flips_max;
        if is_stuck || self.successes < self.swarm.warm_up {
            return;
        }
        if self.draw_fault_chance(self.swarm.write_before_isolation) {
            (0..pick(&mut self.random, &[1, 1, 2, 3])).for_each(|_| self.send_write(node));
        }
        let mut others: Vec<usize> =
            (0..self.director.cluster_size()).filter(|it| *it != node).collect();
        self.random.shuffle(&mut others);
        sort::by_key(&mut others, |other| self.majority.contains(other));
        others.truncate(self.half_cluster_size() + 1);
        let (newcomer, pivot) = (others[0], others[others.len() - 1]);
        self.set_majority(others);
        self.focus =
            if self.draw_fault_chance(self.swarm.focus_on_newcomer) { newcomer } else { pivot };
        (self.load.is_served, self.flips) = (false, self.flips + 1);
        if self.draw_fault_chance(self.swarm.release_to_pivot) {
            self.deliver_late(pivot, None);
        }
        if self.draw_fault_chance(self.swarm.restart_pivot) {
            // Without a quorum to fall back on, a node's own last step matters as much.
            let is_own = !self.scope.allows(FaultKind::Partition)
                || (!self.load.is_keyed && self.draw_fault_chance(odds::EVEN));
            self.restart(if is_own { node } else { pivot });
        }
        if self.draw_fault_chance(self.swarm.read_after_flip) {
            self.send_read(self.focus);
        }
    }

    fn set_majority(&mut self, group: Vec<usize>) {
        if self.scope.allows(FaultKind::Partition) {
            self.director.partition(&group);
            self.majority = group;
        }
    }

    fn restart(&mut self, node: usize) {
        if self.scope.allows(FaultKind::Kill) {
            let loses_power = !self.scope.hunt.settings.has_program() && self.random.below(4) > 0;
            self.director.restart(node, loses_power);
        }
    }

    fn deliver_late(&mut self, node: usize, cause: Option<&str>) {
        self.late.deliver_recent(self.director, (node, cause), &mut self.random);
    }

    /// Writes a unique value, so that every read identifies its write.
    fn send_write(&mut self, node: usize) {
        let value = self.load.requests + 1;
        let has_cas = self.load.has_cas;
        match self.load.written.last().copied() {
            Some((key, old)) if has_cas && self.draw_fault_chance(self.swarm.compare_and_set) => {
                self.load.send(self.director, node, "cas", vec![key, old, value]);
            }
            _ => {
                let keys = self.swarm.keys;
                let key = FIRST_KEY + if keys == 0 { value } else { self.random.below(keys) };
                let is_zero = has_cas && self.draw_fault_chance(self.swarm.writes_zero);
                let value = if is_zero { 0 } else { value };
                self.load.send(self.director, node, "write", vec![key, value]);
            }
        }
    }

    fn send_read(&mut self, node: usize) {
        self.load.send_read(self.director, node, &mut self.random);
    }
}
