//! A reactive run as a list of actions, each preceded by the turns that it waited for.
//!
//! Removing one request from a plan shifts the nodes' random timeouts, so the later faults miss the
//! exchanges that they were aimed at. A script aims them again: it waits for a turn of the same
//! class, whenever that comes.

use std::sync::Arc;

use squall_collections::SortedMap;
use squall_world::Plan;
use squall_world::faults::FaultKind;

use super::director::{Message, MessageState, RunController, Turn, TurnClass, WaitLimit};

/// How much longer than recorded a wait may take: a factor, and a margin in ns for one more
/// timeout.
const WAIT_FACTOR: u64 = 2;
const WAIT_MARGIN_NS: u64 = 1_200_000_000;

#[derive(Clone, Debug)]
pub(super) struct Script {
    /// The plan without any actions.
    pub(super) base_plan: Arc<Plan>,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    /// The step's position when it was recorded.
    pub(super) id: usize,
    pub(super) waits: Vec<Wait>,
    pub(super) action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Turn(AwaitedTurn),
    /// Until no message is in flight.
    Idle,
    /// For this many ns.
    Sleep(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AwaitedTurn {
    node: usize,
    class: TurnClass,
    /// The number of such turns to wait for.
    pub(super) count: usize,
    /// The recorded length of the wait in ns, or `None` if the cluster was never idle during it.
    took_ns: Option<u64>,
    /// Whether no other node had such a turn. If one does now, it has taken over this node's role.
    is_exclusive: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Request {
        node: usize,
        f: &'static str,
        args: Vec<u64>,
    },
    /// These nodes are separated from the others, if there are any.
    Partition(Vec<usize>),
    Restart {
        node: usize,
        loses_power: bool,
    },
    CutLink(Link),
    /// The stopped node continues, and this one is paused, killed or slowed down.
    Stop(Option<(usize, FaultKind)>),
    InterruptWrite {
        node: usize,
        fault: FaultKind,
        point: Option<CrashPoint>,
    },
    Drop(MessageRef),
    DeliverLate(MessageRef),
    /// An action was removed, but its waits remain.
    Skip,
    Finish,
}

/// The keys `after` and `sent` of a kill between writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CrashPoint {
    pub(super) after: u64,
    pub(super) sent: Option<Arc<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) is_one_way: bool,
}

/// A message, counted backward from the first step after it was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MessageRef {
    from: usize,
    to: usize,
    name: Arc<str>,
    before_step: usize,
    later_messages: usize,
    is_copy: bool,
}

/// Derives the waits of each step from the events since the previous one.
#[derive(Debug, Default)]
pub(super) struct ScriptRecorder {
    pub(super) steps: Vec<Step>,
    /// The number of messages that had been sent at each step.
    sent_counts: Vec<usize>,
    /// The number of turns of each class in the whole run.
    frequency: SortedMap<TurnClass, u64>,
    /// The time of the previous step.
    last_step_ns: u64,
    turns: Vec<ObservedTurn>,
    /// Whether the cluster has been idle since the last turn or step.
    was_idle: bool,
    /// If the last wait ended without a turn, whether the cluster had just become idle.
    deadline: Option<bool>,
}

#[derive(Debug)]
struct ObservedTurn {
    node: usize,
    class: TurnClass,
    at_ns: u64,
    follows_idle: bool,
}

impl ScriptRecorder {
    pub(super) fn starting_at(last_step_ns: u64) -> Self {
        Self { last_step_ns, ..Self::default() }
    }

    pub(super) fn record_turn(&mut self, turn: &Turn, at_ns: u64) {
        *self.frequency.entry(turn.class.clone()).or_default() += 1;
        let (node, class) = (turn.node, turn.class.clone());
        let follows_idle = std::mem::take(&mut self.was_idle);
        self.turns.push(ObservedTurn { node, class, at_ns, follows_idle });
        self.deadline = None;
    }

    pub(super) const fn record_idle(&mut self) {
        self.was_idle = true;
    }

    pub(super) const fn record_deadline(&mut self, has_become_idle: bool) {
        self.deadline = Some(has_become_idle);
    }

    pub(super) fn record_step(&mut self, action: Action, now_ns: u64, sent: usize) {
        let (mut waits, mut first) = (Vec::new(), 0);
        let last_silence = self.turns.iter().rposition(|turn| turn.follows_idle);
        let mut await_turn = |last: usize| {
            if last >= first {
                waits.push(Wait::Turn(self.awaited_turn(first, last)));
                first = last + 1;
            }
        };
        if last_silence.is_some() {
            // Timers have fired. The rarest turn best describes their effect, such as an election.
            let rarity = |index: &usize| self.frequency[&self.turns[*index].class];
            (0..self.turns.len()).rev().min_by_key(rarity).into_iter().for_each(&mut await_turn);
        }
        let is_idle = self.deadline == Some(true) && !self.was_idle;
        let last = if is_idle { last_silence } else { self.turns.len().checked_sub(1) };
        last.into_iter().for_each(await_turn);
        if is_idle {
            waits.push(Wait::Idle);
        } else if self.deadline.is_some() {
            waits.push(Wait::Sleep(
                now_ns - self.turns.last().map_or(self.last_step_ns, |it| it.at_ns),
            ));
        }
        self.steps.push(Step { id: self.steps.len(), waits, action });
        self.sent_counts.push(sent);
        self.turns.clear();
        (self.last_step_ns, self.was_idle, self.deadline) = (now_ns, false, None);
    }

    /// Describes a wait that sees the turns from `first` to `last`.
    fn awaited_turn(&self, first: usize, last: usize) -> AwaitedTurn {
        let (turns, ObservedTurn { node, class, at_ns, .. }) =
            (&self.turns[first..=last], &self.turns[last]);
        let similar = || turns.iter().filter(|turn| turn.class == *class);
        let begun_ns = first.checked_sub(1).map_or(self.last_step_ns, |it| self.turns[it].at_ns);
        let took_ns = turns.iter().any(|turn| turn.follows_idle).then_some(at_ns - begun_ns);
        AwaitedTurn {
            node: *node,
            class: class.clone(),
            count: similar().filter(|turn| turn.node == *node).count(),
            took_ns,
            is_exclusive: took_ns.is_some()
                && class.input.is_some()
                && similar().all(|turn| turn.node == *node),
        }
    }

    pub(super) fn message_ref(&self, messages: &[Message], index: usize) -> MessageRef {
        let Message { from, to, name, state, .. } = messages[index].clone();
        let before_step = self.sent_counts.partition_point(|sent| *sent <= index);
        let end = self.sent_counts.get(before_step).copied().unwrap_or(messages.len());
        let is_similar = |it: &&Message| (it.from, it.to, &it.name) == (from, to, &name);
        let later_messages = messages[index + 1..end].iter().filter(is_similar).count();
        let is_copy = state != MessageState::Lost;
        MessageRef { from, to, name, before_step, later_messages, is_copy }
    }
}

/// Performs the steps of a script.
pub(super) struct ScriptPlayer<'d, 's> {
    director: &'d mut RunController<'s>,
    /// The node that plays each node of the script.
    node_mapping: Vec<usize>,
    /// One side of the current partition.
    group: Vec<usize>,
    /// The id of each step so far, and the number of messages that had been sent by then.
    sent_counts: Vec<(usize, usize)>,
    /// Whether lost messages may be delivered late, and whether delivered ones may be repeated.
    allowed_late_deliveries: [bool; 2],
}

impl<'d, 's> ScriptPlayer<'d, 's> {
    pub(super) fn new(
        director: &'d mut RunController<'s>,
        allowed_late_deliveries: [bool; 2],
    ) -> Self {
        let node_mapping = (0..director.cluster_size()).collect();
        Self {
            director,
            node_mapping,
            group: Vec::new(),
            sent_counts: Vec::new(),
            allowed_late_deliveries,
        }
    }

    /// Performs the steps, and returns them without the waits that timed out.
    pub(super) fn play(mut self, steps: &[Step]) -> Vec<Step> {
        let mut steps = steps.to_vec();
        for Step { id, waits, action } in &mut steps {
            waits.retain(|wait| self.wait(wait));
            self.sent_counts.push((*id, self.director.messages.len()));
            self.perform_action(action);
        }
        steps
    }

    /// Waits, and returns `false` if a timer was to cause a turn that never came.
    fn wait(&mut self, wait: &Wait) -> bool {
        let (now_ns, idle) = (self.director.now_ns(), self.director.idle_wait_limit());
        let (until, awaited) = match wait {
            Wait::Idle => (idle, None),
            Wait::Sleep(ns) => (WaitLimit::Time(now_ns + ns), None),
            Wait::Turn(turn) => {
                let timeout = |ns| WaitLimit::Time(now_ns + WAIT_FACTOR * ns + WAIT_MARGIN_NS);
                (turn.took_ns.map_or(idle, timeout), Some(turn))
            }
        };
        let mut count = 0;
        while let Some(turn) = self.director.next_turn(until) {
            let Some(awaited) = awaited.filter(|it| it.class == turn.class) else { continue };
            let node = self.node_mapping[awaited.node];
            let is_on_same_side = self.group.contains(&node) == self.group.contains(&turn.node);
            if awaited.is_exclusive && count == 0 && is_on_same_side {
                let other = self.node_mapping.iter().position(|it| *it == turn.node);
                self.node_mapping.swap(awaited.node, other.unwrap_or(awaited.node));
            }
            count += usize::from(self.node_mapping[awaited.node] == turn.node);
            if count == awaited.count {
                return true;
            }
        }
        awaited.is_none_or(|turn| turn.took_ns.is_none())
    }

    fn perform_action(&mut self, action: &Action) {
        match action {
            Action::Request { node, f, args } => {
                self.director.send_request(self.node_mapping[*node], f, args.clone());
            }
            Action::Partition(group) => {
                self.group = group.iter().map(|node| self.node_mapping[*node]).collect();
                self.director.partition(&self.group);
            }
            Action::Restart { node, loses_power } => {
                self.director.restart(self.node_mapping[*node], *loses_power);
            }
            Action::CutLink(link) => {
                let [from, to] = [link.from, link.to].map(|node| self.node_mapping[node]);
                self.group.clear();
                self.director.cut_link(Link { from, to, ..*link });
            }
            Action::Stop(stop) => {
                self.director.stop_node(stop.map(|(node, how)| (self.node_mapping[node], how)));
            }
            Action::InterruptWrite { node, fault, point } => {
                self.director.interrupt_write(self.node_mapping[*node], *fault, point.clone());
            }
            Action::Drop(reference) => {
                if let Some((index, MessageState::InFlight)) = self.find_message(reference) {
                    self.director.drop_message(index);
                }
            }
            Action::DeliverLate(reference) => {
                let [may_delay, may_repeat] = self.allowed_late_deliveries;
                match self.find_message(reference) {
                    Some((index, MessageState::Lost)) if may_delay => {
                        self.director.deliver_late(index);
                    }
                    // A finding must not come to need duplicates only because it was shrunk.
                    Some((index, MessageState::Delivered | MessageState::DeliveredLate))
                        if may_repeat && reference.is_copy =>
                    {
                        self.director.deliver_late(index);
                    }
                    _ => {}
                }
            }
            Action::Skip | Action::Finish => {}
        }
    }

    /// Returns the message that best matches a reference.
    fn find_message(&self, reference: &MessageRef) -> Option<(usize, MessageState)> {
        let (_, end) = self.sent_counts.iter().find(|(id, _)| *id >= reference.before_step)?;
        let wanted =
            (self.node_mapping[reference.from], self.node_mapping[reference.to], &reference.name);
        let messages = self.director.messages[..*end].iter().enumerate().rev();
        let similar = messages.filter(|(_, it)| (it.from, it.to, &it.name) == wanted);
        let (index, message) = similar.take(reference.later_messages + 1).last()?;
        Some((index, message.state))
    }
}
