//! Draws the steps of a tiny run at random.
//!
//! A walk mostly follows chains: it delivers a message that the previous step has sent. Where a
//! chain ends, it draws another kind of step, with weights that differ from walk to walk. At the
//! end it reads through every node, because damage to one replica is rarely visible otherwise.

use std::sync::Arc;

use squall_collections::SortedMap;
use squall_node::Random;
use squall_world::faults::FaultKind;

use self::Choice::{Duplicate, Held, Pause, PauseAll, Request, Restart, Timer};
use super::super::director::{Turn, WaitLimit};
use super::super::plans::pick;
use super::super::scope::RunScope;
use super::requests::Requests;
use super::stepper::Stepper;
use crate::search::hunt::{Depth, odds};

// The probability that is not on the scale of `odds`.
const PAUSE_ALL_PERCENT: u64 = 25;

const MS: u64 = 1_000_000;
/// The numbers of deliveries and other choices in a walk, before its reads.
const LENGTHS: &[u64] = &[15, 30, 60];
/// A walk ends after this many inputs. Timers that send nothing count too.
const INPUTS_MAX: u64 = 400;
const RESTARTS_MAX: u64 = 2;
/// The longest wait for a timer, and the number of other timers that may fire during it.
const TIMER_WAIT_NS: u64 = 3_000 * MS;
const SKIPPED_TIMERS_MAX: u64 = 16;
/// The lengths of a pause of all nodes. They outlast timeouts of one and of five minutes.
const LONG_PAUSES_NS: &[u64] = &[100_000 * MS, 330_000 * MS];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    Request,
    Held,
    Duplicate,
    Timer,
    Restart,
    Pause,
    PauseAll,
}

/// The weights from which each walk draws one for every choice.
const WEIGHTS: [(Choice, &[u64]); 7] = [
    (Request, &[10, 30]),
    (Held, &[10, 30]),
    (Duplicate, &[0, 1, 10]),
    (Timer, &[2, 10]),
    (Restart, &[0, 5]),
    (Pause, &[0, 0, 2]),
    (PauseAll, &[0, 0, 0, 0, 0, 5]),
];

struct Walk<'w, 'd, 's> {
    stepper: &'w mut Stepper<'d, 's>,
    scope: &'w RunScope<'w>,
    random: Random,
    requests: Requests,
    weights: [(Choice, u64); 7],
    /// The probabilities in percent that one message of a turn passes, and each further one.
    follows: u64,
    spreads: u64,
    /// The probability in percent that a wait for a timer ignores the node that had the last one.
    seeks_other_timer: u64,
    /// The node that receives and sends nothing.
    excluded: Option<usize>,
    /// The node that had the last timer, which is usually a leader with its heartbeats.
    last_timer: Option<usize>,
    /// Whether the latest wait for a timer was in vain, and nothing has happened since.
    is_quiet: bool,
    has_responded: bool,
    steps_left: u64,
    requests_left: u64,
    restarts_left: u64,
    has_paused_all: bool,
    /// For a workload that only reads, the nodes that may have changed since they were last asked.
    unobserved: Option<Vec<usize>>,
}

pub(super) fn run(stepper: &mut Stepper<'_, '_>, scope: &RunScope<'_>, mut random: Random) {
    let functions = scope.hunt.settings.workload.functions;
    let only_reads = functions.iter().all(|function| function.is_idempotent);
    let mut walk = Walk {
        requests: Requests::new(scope, stepper.director.plan(), &mut random),
        weights: WEIGHTS.map(|(choice, weights)| (choice, pick(&mut random, weights))),
        follows: pick(&mut random, &[50, 75, 90, 90]),
        spreads: pick(&mut random, &[0, 0, 30]),
        seeks_other_timer: pick(&mut random, &[30, 80]),
        steps_left: pick(&mut random, LENGTHS),
        requests_left: if only_reads { 0 } else { pick(&mut random, &[2, 3, 4]) },
        restarts_left: RESTARTS_MAX,
        has_paused_all: false,
        excluded: None,
        last_timer: None,
        is_quiet: false,
        has_responded: false,
        unobserved: only_reads.then(Vec::new),
        stepper,
        scope,
        random,
    };

    walk.settle();
    if !only_reads && walk.chance(odds::OFTEN) {
        walk.warm_up();
    }
    while walk.steps_left > 0
        && !walk.is_over()
        && let Some(choice) = walk.choose()
    {
        walk.steps_left -= 1;
        walk.perform(choice);
        walk.settle();
        walk.observe();
    }
    if !only_reads {
        walk.expose_damage();
    }
}

impl Walk<'_, '_, '_> {
    /// Lets the first timer's exchange finish undisturbed. It often elects a leader.
    fn warm_up(&mut self) {
        let own = (self.follows, self.spreads, self.steps_left);
        (self.follows, self.spreads) = (100, pick(&mut self.random, &[0, 100]));
        self.await_timer(None);
        self.settle();
        (self.follows, self.spreads, self.steps_left) = own;
    }

    fn choose(&mut self) -> Option<Choice> {
        let possible = self.weights.map(|(it, weight)| (it, weight * u64::from(self.allows(it))));
        let total: u64 = possible.iter().map(|(_, weight)| weight).sum();
        let mut ticket = self.random.below(total.max(1));
        for (choice, weight) in possible {
            if ticket < weight {
                return Some(choice);
            }
            ticket -= weight;
        }
        None
    }

    fn allows(&self, choice: Choice) -> bool {
        let mut messages = 0..self.stepper.fates.len();
        match choice {
            Request => self.requests_left > 0,
            Held => messages.any(|index| self.stepper.is_held(index)),
            Duplicate => messages.any(|index| self.stepper.is_repeatable(index)),
            Timer => !self.is_quiet,
            Restart => self.restarts_left > 0 && self.scope.allows(FaultKind::Kill),
            Pause => self.scope.allows(FaultKind::Pause),
            // A lesson's solution need only survive the pauses that its text describes. The held
            // messages become too old to arrive, so they must count as lost.
            PauseAll => {
                self.scope.allows(FaultKind::Pause)
                    && self.scope.allows(FaultKind::Drop)
                    && !self.has_paused_all
                    && self.scope.hunt.depth == Depth::Full
            }
        }
    }

    fn perform(&mut self, choice: Choice) {
        self.is_quiet = false;
        match choice {
            Request => self.send_request(),
            Held => self.deliver_one(|stepper, index| stepper.is_held(index)),
            Duplicate => self.deliver_one(|stepper, index| stepper.is_repeatable(index)),
            Timer => {
                let seeks_other = self.chance(self.seeks_other_timer);
                self.await_timer(self.last_timer.filter(|_| seeks_other));
            }
            Restart => {
                self.restarts_left -= 1;
                let node = self.draw_running_node();
                self.restart(node);
            }
            Pause => {
                let node = self.stepper.paused.is_none().then(|| self.draw_running_node());
                self.stepper.pause(node);
            }
            PauseAll => self.pause_all(),
        }
    }

    fn send_request(&mut self) {
        let leader = self.last_timer.filter(|_| self.chance(odds::EVEN));
        let node = leader.unwrap_or_else(|| self.draw_running_node());
        self.resume(node);
        let request = self.requests.draw(node, &mut self.random);
        let sent = self.stepper.fates.len();
        self.stepper.request(request);
        self.settle();

        // A request that the node refuses, or serves alone, leads to no choices.
        if self.stepper.fates.len() > sent {
            self.requests_left -= 1;
        }
    }

    /// Delivers one of the eligible messages. All names are equally likely, so that heartbeats do
    /// not drown out rare messages.
    fn deliver_one(&mut self, is_eligible: fn(&Stepper<'_, '_>, usize) -> bool) {
        let mut groups: SortedMap<Arc<str>, Vec<usize>> = SortedMap::new();
        for index in (0..self.stepper.fates.len()).filter(|it| is_eligible(self.stepper, *it)) {
            let name = Arc::clone(&self.stepper.director.messages[index].name);
            groups.entry(name).or_default().push(index);
        }
        let groups = Vec::from_iter(groups.into_values());
        let Some(group) = self.random.pick(&groups) else { return };
        let index = pick(&mut self.random, group);

        let recipient = self.stepper.director.messages[index].to;
        self.resume(recipient);
        if is_eligible(self.stepper, index) {
            self.stepper.deliver(index);
            self.note_change(recipient);
        }
    }

    /// Lets time pass until a timer makes a node other than `ignored` send something.
    fn await_timer(&mut self, ignored: Option<usize>) {
        // Its heartbeats would otherwise fill the run.
        if ignored.is_some() && self.scope.allows(FaultKind::Pause) && self.chance(odds::EVEN) {
            self.stepper.pause(ignored);
        }

        let until = WaitLimit::Time(self.stepper.director.now_ns() + TIMER_WAIT_NS);
        for _ in 0..SKIPPED_TIMERS_MAX {
            let Some((turn, sent)) = self.stepper.next_turn(until) else {
                self.is_quiet = self.stepper.paused.is_none();
                return self.stepper.record_sleep();
            };
            if Some(turn.node) != ignored {
                return self.decide(&turn, sent);
            }
            sent.into_iter().for_each(|index| self.stepper.hold(index));
        }
    }

    /// Runs the chains that have begun until they end.
    fn settle(&mut self) {
        let until = self.stepper.director.idle_wait_limit();
        while let Some((turn, sent)) = self.stepper.next_turn(until) {
            self.decide(&turn, sent);
        }
    }

    /// Passes or holds each message of a turn.
    fn decide(&mut self, turn: &Turn, sent: Vec<usize>) {
        self.has_responded |= turn.responds;
        if turn.is_timer() {
            self.last_timer = Some(turn.node);
        }
        if !turn.is_client_request {
            self.note_change(turn.node);
        }

        let recipient = |index: usize| Some(self.stepper.director.messages[index].to);
        let is_reachable = |index: &usize| {
            ![self.stepper.paused, self.excluded].contains(&recipient(*index))
                && self.excluded != Some(turn.node)
        };
        let reachable = Vec::from_iter(sent.iter().copied().filter(is_reachable));
        let follows = self.steps_left > 0 && !self.is_over() && self.chance(self.follows);
        let first = self.random.pick(&reachable).copied().filter(|_| follows);

        for index in sent {
            let may_join = first.is_some() && reachable.contains(&index);
            if first == Some(index) || may_join && self.chance(self.spreads) {
                self.steps_left = self.steps_left.saturating_sub(1);
                self.stepper.pass(index);
                self.note_change(self.stepper.director.messages[index].to);
            } else {
                self.stepper.hold(index);
            }
        }
    }

    /// Asks the nodes that may have changed, if the workload's requests only read.
    fn observe(&mut self) {
        for node in self.unobserved.as_mut().map(std::mem::take).unwrap_or_default() {
            if self.stepper.paused != Some(node) {
                let request = self.requests.read(node, &mut self.random);
                self.stepper.request(request);
                self.settle();
            }
        }
    }

    fn note_change(&mut self, node: usize) {
        if let Some(nodes) = self.unobserved.as_mut().filter(|nodes| !nodes.contains(&node)) {
            nodes.push(node);
        }
    }

    /// Forces what would show damage to a replica: a restart, the expiry of long timers, a change
    /// of leader, and reads through every node.
    fn expose_damage(&mut self) {
        self.follows = 100;
        self.spreads = pick(&mut self.random, &[0, 100]);
        self.steps_left = LENGTHS[LENGTHS.len() - 1];
        if self.allows(Restart) && self.chance(odds::SELDOM) {
            let node = self.draw_running_node();
            self.restart(node);
            self.settle();
        }

        if self.allows(PauseAll) && self.chance(PAUSE_ALL_PERCENT) {
            self.pause_all();
            self.settle();
        }

        let suspect = self.last_timer.unwrap_or_else(|| self.draw_running_node());
        self.excluded = self.chance(odds::EVEN).then_some(suspect);
        if self.stepper.paused != self.excluded {
            self.stepper.pause(None);
            self.settle();
        }

        if !self.read_everywhere() && !self.is_quiet {
            self.await_timer(self.excluded);
            self.settle();
            self.read_everywhere();
        }
    }

    /// Reads through each connected node. Returns whether any read succeeded.
    fn read_everywhere(&mut self) -> bool {
        let mut nodes = Vec::from_iter(0..self.stepper.director.cluster_size());
        nodes.retain(|node| ![self.excluded, self.stepper.paused].contains(&Some(*node)));
        // One read may repair what the next would have shown.
        self.random.shuffle(&mut nodes);

        self.has_responded = false;
        for node in nodes {
            if !self.is_over() {
                let request = self.requests.read(node, &mut self.random);
                self.stepper.request(request);
                self.settle();
            }
        }
        self.has_responded
    }

    fn pause_all(&mut self) {
        self.has_paused_all = true;
        self.stepper.pause_all(pick(&mut self.random, LONG_PAUSES_NS));
    }

    fn restart(&mut self, node: usize) {
        let loses_power = !self.scope.hunt.settings.has_program() && self.chance(odds::POWER_LOSS);
        self.stepper.restart(node, loses_power);
        self.note_change(node);
    }

    /// Draws a node, and lets it continue if it is paused.
    fn draw_running_node(&mut self) -> usize {
        let nodes = Vec::from_iter(0..self.stepper.director.cluster_size());
        let node = pick(&mut self.random, &nodes);
        self.resume(node);
        node
    }

    fn resume(&mut self, node: usize) {
        if self.stepper.paused == Some(node) {
            self.stepper.pause(None);
            self.settle();
        }
    }

    fn is_over(&self) -> bool {
        self.stepper.director.inputs_count > INPUTS_MAX || self.stepper.director.is_over()
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.random.below(100) < percent
    }
}
