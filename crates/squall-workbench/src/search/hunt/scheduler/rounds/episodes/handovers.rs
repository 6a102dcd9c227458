//! The episodes in which leadership, a lease or a lock changes hands.

use super::super::Request;
use super::Episodes;
use crate::search::hunt::odds;
use crate::search::hunt::script::Link;
use squall_world::faults::FaultKind;

// The probabilities that are not on the scale of `odds`.
const READ_BEFORE_FAILOVER_PERCENT: u64 = 40;
const LEADER_RETURNS_PERCENT: u64 = 40;
const MUTATION_AFTER_SPLIT_PERCENT: u64 = 30;
const ONE_LINK_IN_LARGE_CLUSTER_PERCENT: u64 = 15;
const MUTATED_OUTPUT_PERCENT: u64 = 30;
const RESTART_DURING_WRITE_PERCENT: u64 = 25;
const FAILOVER_AFTER_SLOWDOWN_PERCENT: u64 = 30;

/// Waits that outlast a retry, a lease or an election, and the timeout of a whole request.
const TIMEOUTS_MS: &[u64] = &[300, 700, 1_300, 2_500, 5_000];

impl Episodes<'_, '_> {
    /// Cuts off one leader after the other, often in the middle of a write.
    pub(super) fn fail_over(&mut self) {
        if self.chance(READ_BEFORE_FAILOVER_PERCENT) {
            self.read_everywhere();
        }

        for _ in 0..self.pick(&[1, 2, 2, 3]) {
            let leader = self.rounds.leader();
            if self.chance(odds::EVEN) {
                let gateway = self.connected_node();
                self.begin_request(gateway, Request::Write);
            }
            self.rounds.isolate(leader);
            self.take_aim();
            self.rounds.make_progress();
            self.victim = leader;
        }

        // The last leader returns with entries that its successor has replaced.
        if self.chance(LEADER_RETURNS_PERCENT) {
            self.catch_up();
        }
    }

    /// Puts a node in charge, and reads the latest write.
    pub(super) fn promote(&mut self, node: usize) {
        self.rounds.promote(node, super::super::FIRST_KEY + self.key_count);
    }

    /// Changes the network several times without healing it. Clients use all sides, because a
    /// minority may also come to believe that it is in charge.
    pub(super) fn split_repeatedly(&mut self) {
        self.read_everywhere();
        let first_leader = self.rounds.leader();
        let is_gradual = self.chance(odds::SOMETIMES);

        for _ in 0..self.pick(&[2, 3, 4]) {
            let moved = match self.rounds.group.len() {
                2.. if is_gradual => self.cut_off_follower(first_leader),
                _ => self.split(),
            };
            if self.chance(odds::SOMETIMES) {
                self.rounds.restart(moved);
            }
            let mutations = u64::from(!is_gradual && self.chance(MUTATION_AFTER_SPLIT_PERCENT));
            self.rounds.take_aim(mutations);

            for _ in 0..self.pick(&[1, 2, 3]) {
                self.rounds.sleep(&[200, 700, 700]);
                let other = self.random_node();
                for node in [first_leader, other] {
                    if self.chance(odds::USUALLY) {
                        self.write_and_compare(node);
                    }
                }
            }
        }
    }

    /// Moves one more node to the other side, and returns it. A leader that loses its followers
    /// gradually may shrink its quorum with them.
    fn cut_off_follower(&mut self, leader: usize) -> usize {
        let mut group = self.rounds.group.clone();
        self.rounds.random.shuffle(&mut group);
        let follower = group.remove(usize::from(group[0] == leader));
        self.rounds.set_group(group);
        follower
    }

    /// Cuts a link, isolates the leader or halves the cluster. Returns one of the affected nodes.
    fn split(&mut self) -> usize {
        let leader = self.rounds.leader();
        let mut nodes = self.nodes();
        self.rounds.random.shuffle(&mut nodes);
        let node = nodes[0];

        let link_percent =
            if nodes.len() > 3 { ONE_LINK_IN_LARGE_CLUSTER_PERCENT } else { odds::EVEN };
        if self.chance(link_percent) {
            let is_one_way = self.chance(odds::EVEN);
            self.cut_link(Link { from: node, to: nodes[1], is_one_way });
        } else if self.chance(odds::SOMETIMES) {
            nodes.retain(|other| *other != leader);
            self.rounds.set_group(nodes);
        } else {
            nodes.truncate(nodes.len().div_ceil(2));
            self.rounds.set_group(nodes);
        }
        node
    }

    fn cut_link(&mut self, link: Link) {
        let fault =
            if link.is_one_way { FaultKind::PartitionOneWay } else { FaultKind::PartitionLink };
        if self.rounds.scope.allows(fault) && link.from != link.to {
            self.rounds.director.cut_link(link);
            self.rounds.group = self.nodes();
        }
    }

    /// Sends one write. If it is acknowledged, every node must return it.
    fn write_and_compare(&mut self, node: usize) {
        let acknowledged = self.rounds.acknowledged;
        self.rounds.send(node, Request::Write);
        self.rounds.run_until_idle();
        if self.rounds.acknowledged > acknowledged {
            self.read_everywhere();
        }
    }

    /// Leaves a write half done, and lets different majorities report whether it took effect.
    pub(super) fn interrupt_request(&mut self) {
        let gateway = self.random_node();
        let node = self.begin_request(gateway, Request::Write);
        if self.chance(MUTATED_OUTPUT_PERCENT) {
            self.rounds.mutate_output(node);
        } else if self.chance(RESTART_DURING_WRITE_PERCENT) {
            let node = self.pick(&[node, gateway]);
            self.rounds.restart(node);
        } else {
            let node = self.pick(&[node, gateway]);
            self.rounds.held.extend(self.rounds.in_flight(|from, to| from == node || to == node));
            self.rounds.form_majority(&[], node);
        }
        self.rounds.run_until_idle();

        // A retry then meets a state that has moved on, or a node that has forgotten the original.
        if self.chance(odds::SOMETIMES) {
            self.read_latest();
            self.write_series();
        }
        if self.chance(odds::EVEN) {
            self.rounds.sleep(TIMEOUTS_MS);
        }
        if self.chance(odds::SELDOM) {
            let node = self.random_node();
            self.rounds.restart(node);
        }

        self.rounds.form_majority(&[gateway], self.rounds.leader());
        self.rounds.sleep_sometimes();
        let observer = self.connected_node();
        self.observe(observer);
        self.rounds.run_until_idle();
        if self.chance(odds::USUALLY) {
            self.rounds.form_majority(&[], gateway);
        }
        self.read_latest();
    }

    /// Delays the messages of one node, whose lease, lock or cached value may expire meanwhile.
    pub(super) fn slow_down(&mut self, fault: FaultKind) {
        let slow = self.pick(&[self.rounds.leader(), self.victim, self.victim]);
        self.begin_request(slow, Request::Write);
        self.rounds.director.stop_node(Some((slow, fault)));

        for _ in 0..self.pick(&[6, 12]) {
            self.read(slow, self.rounds.key);
            let node = self.random_node();
            self.write_and_compare(node);
            self.rounds.sleep(&[5, 100, 300, 700]);
        }

        // The messages that are still on their way then arrive under another leader.
        if self.chance(FAILOVER_AFTER_SLOWDOWN_PERCENT) {
            self.rounds.form_majority(&[], self.rounds.leader());
            self.rounds.make_progress();
        }
    }
}
