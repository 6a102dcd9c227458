//! The requests and faults that a director can add to its run.

use std::sync::Arc;

use serde_json::{Value, json};
use squall_world::faults::FaultKind;
use squall_world::{Edit, EventPlan, LateDelivery, MessageSelector, Plan};

use super::super::plans::{REACTIVE_MAIN_MS, fault_event};
use super::super::run_until;
use super::super::script::{Action, CrashPoint, Link};
use super::{FinishedRun, Message, MessageState, RunController, TimedAction};
use crate::plan::generate::trigger_on_write;
use crate::plan::workloads::has_final_phase;
use squall_world::knobs::{ClientAction, ManualRequest};

/// The length of a fault that lasts until the director ends it, in µs.
const OPEN_ENDED_US: u64 = REACTIVE_MAIN_MS * 1_000;
/// The faults that hold up a node's messages, each with their share and the range of the delays.
const SLOWDOWNS: [(FaultKind, u64, [u64; 2]); 2] = [
    (FaultKind::Reorder, 350_000, [20_000, 900_000]),
    (FaultKind::ServiceDelay, 1_000_000, [500_000, 3_000_000]),
];

impl RunController<'_> {
    /// Sends a client request to a node; see [`ManualRequest`].
    pub(in super::super) fn send_request(&mut self, node: usize, f: &'static str, args: Vec<u64>) {
        let texts = args.iter().map(u64::to_string).collect();
        let Some(at_us) = self.record_action(Action::Request { node, f, args }) else { return };
        let node = self.plan().nodes[node].clone();
        let request = ManualRequest { at_us, node, f: f.to_owned(), args: texts };
        self.world.add_client_action(ClientAction::Request(request));
    }

    /// Separates `group` from the other nodes, or heals the network if it has all of them.
    pub(in super::super) fn partition(&mut self, group: &[usize]) {
        let is_whole = group.len() == self.cluster_size();
        if is_whole && self.partition.is_none() {
            return;
        }
        let Some(at_us) = self.record_action(Action::Partition(group.to_vec())) else { return };
        self.heal(at_us);
        if !is_whole {
            let side = |is_inside: bool| {
                let nodes = self.plan().nodes.iter().enumerate();
                let nodes = nodes.filter(|(index, _)| group.contains(index) == is_inside);
                nodes.map(|(_, name)| name).collect::<Vec<_>>()
            };
            let parameters = json!({ "kind": "majority", "groups": [side(false), side(true)] });
            let event = EventPlan::at(FaultKind::Partition, at_us, OPEN_ENDED_US);
            self.partition = Some(self.add_fault(event, parameters));
        }
    }

    /// Cuts one link, in place of the current partition.
    pub(in super::super) fn cut_link(&mut self, link: Link) {
        let Some(at_us) = self.record_action(Action::CutLink(link)) else { return };
        self.heal(at_us);
        let [from, to] = [link.from, link.to].map(|node| self.plan().nodes[node].as_str());
        let (what, parameters) = match link.is_one_way {
            true => {
                (FaultKind::PartitionOneWay, json!({ "kind": "link", "blocked": { to: [from] } }))
            }
            false => (
                FaultKind::PartitionLink,
                json!({ "kind": "link", "blocked": { to: [from], from: [to] } }),
            ),
        };
        self.partition =
            Some(self.add_fault(EventPlan::at(what, at_us, OPEN_ENDED_US), parameters));
    }

    /// Lets the stopped node continue, and applies a fault to another, if that is given: `pause`,
    /// `kill`, or one of the [`SLOWDOWNS`].
    pub(in super::super) fn stop_node(&mut self, stop: Option<(usize, FaultKind)>) {
        if stop.is_none() && self.stop.is_none() {
            return;
        }
        let Some(at_us) = self.record_action(Action::Stop(stop)) else { return };
        self.resume(at_us);
        if let Some((node, fault)) = stop {
            let mut parameters = json!({ "kind": "one", "nodes": [self.plan().nodes[node]] });
            if fault == FaultKind::Kill {
                parameters["power"] = self.plan().knobs.nodes.power.into();
            } else if let Some((_, ppm, by_us)) = SLOWDOWNS.iter().find(|it| it.0 == fault) {
                parameters["ppm"] = json!(ppm);
                parameters["by_us"] = json!(by_us);
            }
            self.stop =
                Some(self.add_fault(EventPlan::at(fault, at_us, OPEN_ENDED_US), parameters));
        }
    }

    /// Pauses all nodes for a while, and lets that time pass. A script cannot repeat this.
    pub(in super::super) fn pause_all(&mut self, ns: u64) {
        if self.is_over() {
            return;
        }
        let at_us = self.reserve_microsecond();
        let parameters = json!({ "kind": "all", "nodes": self.plan().nodes });
        self.add_fault(EventPlan::at(FaultKind::Pause, at_us, ns / 1_000), parameters);
        // The cluster is idle only once the nodes have continued.
        self.active_ns += ns;
        self.clock_ns = self.active_ns;
    }

    /// Kills a node, and starts it again at once.
    pub(in super::super) fn restart(&mut self, node: usize, loses_power: bool) {
        let Some(at_us) = self.record_action(Action::Restart { node, loses_power }) else { return };
        let name = &self.plan().nodes[node];
        let loses_power = loses_power || self.plan().knobs.nodes.power;
        let parameters = json!({ "kind": "one", "nodes": [name], "power": loses_power });
        self.add_fault(EventPlan::at(FaultKind::Kill, at_us, 1), parameters);
        self.reserve_microsecond();
    }

    /// Restarts a node during its next suitable write. A torn write has no `point`.
    pub(in super::super) fn interrupt_write(
        &mut self,
        node: usize,
        fault: FaultKind,
        point: Option<CrashPoint>,
    ) {
        let action = Action::InterruptWrite { node, fault, point: point.clone() };
        let Some(at_us) = self.record_action(action) else { return };

        // A built-in node tears its writes by losing power.
        let power = match &point {
            Some(_) => self.plan().knobs.nodes.power,
            None => !self.has_program(),
        };
        let name = &self.plan().nodes[node];
        let mut parameters =
            json!({ "kind": "one", "nodes": [name], "power": power, "waits": true });
        if let Some(CrashPoint { after, sent }) = point {
            parameters["after"] = after.into();
            if let Some(sent) = sent {
                parameters["sent"] = (*sent).into();
            }
        }
        self.add_fault(EventPlan::at(fault, at_us, 1), parameters);
    }

    /// Drops a message that is in flight.
    pub(in super::super) fn drop_message(&mut self, index: usize) {
        let reference = self.recorder.message_ref(&self.messages, index);
        if self.record_action_on(Action::Drop(reference), Some(index)).is_some() {
            self.world.drop_message(self.messages[index].id, self.selector(index));
        }
    }

    /// Delivers a lost message after all, or a copy of a delivered one.
    pub(in super::super) fn deliver_late(&mut self, index: usize) {
        let reference = self.recorder.message_ref(&self.messages, index);
        let Some(at_us) = self.record_action_on(Action::DeliverLate(reference), Some(index)) else {
            return;
        };
        self.messages[index].departed_ns = self.clock_ns;
        let state = std::mem::replace(&mut self.messages[index].state, MessageState::DeliveredLate);
        let late = LateDelivery::new(self.selector(index), at_us, state != MessageState::Lost);
        self.world.add_late_delivery(late);
    }

    /// Ends the main phase. If there are final requests, also lets the nodes recover and sends
    /// them.
    pub(in super::super) fn finish(mut self) -> FinishedRun {
        if let Some(at_us) = self.record_action(Action::Finish) {
            self.heal(at_us);
            self.resume(at_us);
            self.world.add_client_action(ClientAction::Finish { at_us });
        }
        let mut plan = Plan::clone(self.world.plan());
        plan.phases.main_ms = self.action_us / 1_000 + 1;
        // A message that arrives after all is delayed, not dropped.
        for late in plan.knobs.late.clone() {
            let LateDelivery { from, to, name, k, copy, .. } = late;
            let dropped = Edit::Drop(MessageSelector { from, to, name, k });
            plan.edits.retain(|edit| copy || *edit != dropped);
        }
        let report = match has_final_phase(&plan) {
            true => run_until(self.world, self.should_stop),
            false => self.world.stop(),
        };
        FinishedRun {
            plan: Arc::new(plan),
            report,
            steps: self.recorder.steps,
            actions: self.actions,
            behaviors: self.behaviors.first_occurrences,
        }
    }

    fn has_program(&self) -> bool {
        self.plan().has_program()
    }

    fn selector(&self, index: usize) -> MessageSelector {
        let Message { from, to, name, link_sequence, .. } = &self.messages[index];
        let [from, to] = [from, to].map(|node| self.plan().nodes[*node].clone());
        MessageSelector { from, to, name: name.to_string(), k: *link_sequence }
    }

    fn heal(&mut self, at_us: u64) {
        self.partition.take().into_iter().for_each(|index| self.world.end_fault(index, at_us));
    }

    fn resume(&mut self, at_us: u64) {
        self.stop.take().into_iter().for_each(|index| self.world.end_fault(index, at_us));
    }

    fn add_fault(&mut self, event: EventPlan, parameters: Value) -> usize {
        let mut event = fault_event(self.plan().events.len() as u64 + 1, event, parameters);
        trigger_on_write(&mut event);
        self.world.add_fault(event).expect("the director's faults are valid")
    }

    /// Reserves the next free microsecond of the main phase.
    fn reserve_microsecond(&mut self) -> u64 {
        self.action_us = self.action_us.max((self.clock_ns - self.main_ns) / 1_000) + 1;
        self.active_ns = self.active_ns.max(self.main_ns + self.action_us * 1_000);
        self.action_us
    }

    /// Records an action, and returns its time. Returns `None` if the run is over.
    fn record_action(&mut self, action: Action) -> Option<u64> {
        self.record_action_on(action, None)
    }

    fn record_action_on(&mut self, action: Action, message: Option<usize>) -> Option<u64> {
        if self.is_over() {
            return None;
        }
        self.actions.push(TimedAction {
            at_ns: self.clock_ns,
            turns: self.turns,
            action: action.clone(),
            message: message.map(|index| (index, self.messages[index].state)),
        });
        self.recorder.record_step(action, self.clock_ns, self.messages.len());
        Some(self.reserve_microsecond())
    }
}
