//! The scheduler that disturbs single nodes, links, messages and writes.
//!
//! Clients keep writing a few keys, so that an old message or file holds an outdated value. An
//! *outage* leaves a node behind until the others have acknowledged some writes, and each of those
//! is read at once through that node. At the end, every key is read through every node.

mod faults;
mod swarm;

use squall_node::Random;
use squall_world::faults::FaultKind;

use self::faults::{LateMessage, Outage};
use self::swarm::Swarm;
use super::super::director::{RunController, Turn, WaitLimit};
use super::super::plans::pick;
use super::super::scope::RunScope;
use super::late::LatePolicy;
use super::load::{FIRST_KEY, Load};
use super::{INPUTS_PER_REQUEST_MAX, Reflexes, random_node};
use crate::search::hunt::odds;

const MS: u64 = 1_000_000;
/// The wait for a response after the first failure, in ns. It doubles three times.
const BACKOFF_NS: u64 = 100 * MS;
/// The lengths of a sleep between two requests, in ms.
const SLEEPS_MS: &[u64] = &[10, 30, 100, 300, 1_000];
/// The number of final reads that may fail.
const READ_FAILURES_MAX: u32 = 5;

struct Scheduler<'d, 's> {
    director: &'d mut RunController<'s>,
    scope: &'d RunScope<'d>,
    load: Load,
    random: Random,
    swarm: Swarm,
    reflexes: Reflexes<swarm::Reaction>,
    late: LatePolicy,
    /// The node that has last sent a message to most others.
    leader: usize,
    /// The node that most faults affect, and the one that most requests may go to.
    victim: usize,
    server: usize,
    outage: Option<Outage>,
    /// Whether a request has been sent since the last read at a node that is left behind.
    may_probe: bool,
    late_messages: Vec<LateMessage>,
    faults_left: u64,
    /// The number of acknowledged writes.
    acknowledged: u64,
    /// The node whose state a fault may just have damaged.
    suspect: Option<usize>,
    /// The number of requests in a row without a success.
    failures: u32,
}

pub(super) fn run(director: &mut RunController<'_>, scope: &RunScope<'_>, mut random: Random) {
    let workload = scope.hunt.settings.workload;
    let is_keyed = super::load::has_single_registers(workload);
    let has_disk_faults = scope.faults.iter().any(|fault| fault.waits_for_write());
    let swarm = Swarm::draw(&mut random, is_keyed, has_disk_faults);
    let mut scheduler = Scheduler {
        load: Load { prefers_first_client: true, ..Load::new(director, workload, is_keyed) },
        reflexes: Reflexes::new(swarm.rarity_threshold, swarm.reactions.clone()),
        late: LatePolicy::new(scope, 100),
        leader: 0,
        victim: random_node(director, &mut random),
        server: random_node(director, &mut random),
        outage: None,
        may_probe: false,
        late_messages: Vec::new(),
        faults_left: swarm.faults_max,
        acknowledged: 0,
        suspect: None,
        failures: 0,
        director,
        scope,
        random,
        swarm,
    };
    while scheduler.has_budget(1) {
        scheduler.inject_faults();
        scheduler.send_next_request();
    }
    scheduler.read_back();
}

impl Scheduler<'_, '_> {
    /// Returns whether the run is shorter than `factor` times its length.
    fn has_budget(&self, factor: u64) -> bool {
        let requests = factor * self.swarm.requests_max;
        self.load.requests < requests
            && self.director.inputs_count < requests * INPUTS_PER_REQUEST_MAX
            && !self.director.is_over()
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.random.below(100) < percent
    }

    fn random_node(&mut self) -> usize {
        random_node(self.director, &mut self.random)
    }

    /// Sends a request, and usually waits for its response.
    fn send_next_request(&mut self) {
        (self.load.is_served, self.may_probe) = (false, true);
        match self.suspect.take().filter(|_| self.acknowledged > 0) {
            // The next write would hide the damage.
            Some(node) => self.send_read(node),
            None => {
                let node = self.choose_server();
                if self.load.written.is_empty() || self.chance(self.swarm.writes) {
                    self.send_write(node);
                } else {
                    self.send_read(node);
                }
            }
        }
        if self.failures == 0 && self.acknowledged > 0 && self.chance(self.swarm.overlap) {
            let until = self.director.idle_wait_limit();
            for _ in 0..self.random.below(4) {
                self.next_turn(until);
            }
            return;
        }
        self.await_response();
        if self.chance(self.swarm.sleep) {
            let ms = pick(&mut self.random, SLEEPS_MS);
            self.sleep_until(self.director.now_ns() + ms * MS);
        }
    }

    /// Returns a node that is likely to serve a request.
    fn choose_server(&mut self) -> usize {
        let left_behind = self.outage.as_ref().map(|outage| outage.node);
        // Only one request in a row may be wasted there.
        if let Some(node) = left_behind
            && self.failures == 0
            && self.chance(self.swarm.request_to_left_behind)
        {
            return node;
        }
        let node = match self.failures == 0 && self.chance(self.swarm.same_server) {
            true => self.server,
            false if self.chance(odds::SELDOM) => self.leader,
            false => self.random_node(),
        };
        (node + usize::from(left_behind == Some(node))) % self.director.cluster_size()
    }

    /// Waits until a request succeeds, and longer after each failure. Returns whether one did.
    fn await_response(&mut self) -> bool {
        self.run_until_idle();
        let until = WaitLimit::Time(self.director.now_ns() + (BACKOFF_NS << self.failures.min(3)));
        while !self.load.is_served && self.next_turn(until).is_some() {}
        self.run_until_idle();
        self.failures = if self.load.is_served { 0 } else { self.failures + 1 };
        self.load.is_served
    }

    fn run_until_idle(&mut self) {
        let until = self.director.idle_wait_limit();
        while self.next_turn(until).is_some() {}
    }

    fn sleep_until(&mut self, ns: u64) {
        while self.next_turn(WaitLimit::Time(ns)).is_some() {}
        self.run_until_idle();
    }

    /// Waits for the next turn, and reacts to it.
    fn next_turn(&mut self, until: WaitLimit) -> Option<Turn> {
        let turn = self.director.next_turn(until);
        self.load.observe(self.director);
        self.react_to_restarts();
        let turn = turn?;
        if turn.fan_out > self.director.cluster_size() / 2 {
            self.leader = turn.node;
        }
        if turn.acknowledges {
            self.acknowledged += 1;
            self.probe_left_behind(turn.node);
        }
        // A chain of reactions must not outlast the run.
        if self.has_budget(1) {
            self.react_to_turn(&turn);
        }
        Some(turn)
    }

    /// Ends the faults, and reads everything through every node.
    fn read_back(&mut self) {
        self.end_faults();
        self.failures = 0;
        if self.chance(self.swarm.final_restart) {
            self.restart_for_read_back();
        }
        self.deliver_old_messages(None, self.swarm.final_messages);
        self.run_until_idle();
        if self.scope.hunt.settings.workload.has_final {
            return;
        }
        let mut nodes: Vec<usize> = (0..self.director.cluster_size()).collect();
        self.read_everything(&nodes);
        let may_fail_over = nodes.len() > 2 && self.scope.allows(FaultKind::Partition);
        if may_fail_over && self.chance(self.swarm.final_failover) {
            nodes.remove(if self.chance(odds::OFTEN) { self.leader } else { self.random_node() });
            self.director.partition(&nodes);
            self.read_everything(&nodes[..1]);
        }
    }

    /// Reads the latest key through each of the nodes, and the other keys through one of them.
    fn read_everything(&mut self, nodes: &[usize]) {
        let keys = if self.load.is_keyed { self.load.written_keys() } else { vec![0] };
        let Some((latest, older)) = keys.split_last() else { return };
        let older = older.iter().copied().zip(nodes.iter().copied().cycle());
        let mut reads: Vec<_> = older.chain(nodes.iter().map(|node| (*latest, *node))).collect();
        let mut failures = 0;
        while let Some((key, node)) = reads.pop().filter(|_| failures < READ_FAILURES_MAX) {
            self.load.is_served = false;
            self.load.read_back(self.director, node, key);
            if !self.await_response() {
                failures += 1;
                reads.insert(0, (key, node));
            }
        }
    }

    fn send_read(&mut self, node: usize) {
        self.load.send_read(self.director, node, &mut self.random);
    }

    /// Writes a value that identifies its write. Some programs mistake 0 for a missing value.
    fn send_write(&mut self, node: usize) {
        let workload = self.scope.hunt.settings.workload;
        let key =
            self.random.below(self.swarm.keys) + if workload.has_final { FIRST_KEY } else { 0 };
        let is_zero = self.load.has_cas && self.chance(self.swarm.writes_zero);
        let value = if is_zero { 0 } else { self.load.requests + 1 };
        match self.load.written.iter().rfind(|(known, _)| *known == key).copied() {
            Some((_, old)) if self.load.has_cas && self.chance(self.swarm.compare_and_set) => {
                self.load.send(self.director, node, "cas", vec![key, old, value]);
            }
            _ => self.load.send(self.director, node, "write", vec![key, value]),
        }
    }
}
