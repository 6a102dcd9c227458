//! The node lifecycle, and the scheduling of the plan's faults.

use serde_json::value::RawValue;
use squall_history::trace::{Kind, Line, Role};
use squall_node::{ActorId, Instant, Lineage, draw_key};

use super::message_faults::MessageFault;
use super::{
    DOMAIN_FAULT, DOMAIN_POWER, DOMAIN_START, Event, HistoryRecord, LifecycleTransition,
    RecordKind, State, World,
};
use crate::faults::{FaultAction, FaultKind, Skew};
use crate::host::{LifecycleChange, Notice};
use crate::plan::StartCondition;

impl World {
    /// Starts an incarnation of a node or service.
    pub(super) fn start_incarnation(&mut self, id: ActorId, cause: Option<u64>) {
        let incarnation = self.actors[id.index()].incarnation;
        let key = draw_key(self.plan.seed, DOMAIN_START, u64::from(id.0), u64::from(incarnation));
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Life, &self.actors[id.index()].name);
        line.c = cause;
        line.what_is_done = Some("start".into());
        line.incarnation = Some(u64::from(incarnation));
        self.journal.write_line(&line);
        self.shown_states.remove(&id);
        let actor = &mut self.actors[id.index()];
        (actor.state, actor.is_input_closed) = (State::Up, false);
        actor.waits_for_disk = false;
        actor.may_halt = actor.disk_faults.iter().any(|(_, failure)| failure.justifies_halt());
        self.hash_event(5, id, 0);
        self.watch_restart(id);
        self.apply_lifecycle_change(
            id,
            LifecycleChange::Start { incarnation, key },
            e,
            Lineage(key),
        );
        // The node may have halted immediately.
        if cause.is_some() && self.actors[id.index()].state == State::Up {
            self.record_lifecycle_change(id, LifecycleTransition::Started);
            self.broadcast_notice(id, Notice::Started, e, Lineage(key));
            if self.is_disk_stalled(id) {
                self.notify_blocked_status(id, e);
            }
        }
    }

    /// Kills a node instantly.
    fn kill_node(&mut self, id: ActorId, power: bool, cause: u64) {
        let e = self.journal.next_line_number();
        let actor = &mut self.actors[id.index()];
        let mut line = Line::new(e, self.now, Kind::Life, &actor.name);
        line.c = Some(cause);
        line.what_is_done = Some("kill".into());
        line.incarnation = Some(u64::from(actor.incarnation));
        line.power = Some(power);
        self.journal.write_line(&line);
        let lineage = self.clear_incarnation(id, power, e);
        self.record_lifecycle_change(id, LifecycleTransition::Ended);
        self.broadcast_notice(id, Notice::Killed, e, lineage);
    }

    /// Discards all state of a node's current incarnation except its disk.
    fn clear_incarnation(&mut self, id: ActorId, power: bool, e: u64) -> Lineage {
        let actor = &mut self.actors[id.index()];
        (actor.state, actor.is_busy, actor.is_ready) = (State::Down, false, false);
        actor.is_reading = false;
        if let Some(monitoring) = &mut self.monitoring {
            monitoring.add_kill(actor);
        }
        actor.paused_by.clear();
        let incarnation = u64::from(actor.incarnation);
        let key = draw_key(self.plan.seed, DOMAIN_POWER, u64::from(id.0), incarnation);
        self.hash_event(6, id, u64::from(power));
        self.apply_lifecycle_change(
            id,
            LifecycleChange::Kill { power: power.then_some(key) },
            e,
            Lineage(key),
        );
        self.discard_inbox(id, "down");
        Lineage(key)
    }

    pub(super) fn record_lifecycle_change(&mut self, node: ActorId, turn: LifecycleTransition) {
        let what = RecordKind::Life { node, turn };
        self.history.push(HistoryRecord { time_ns: self.now, what });
    }

    pub(super) fn apply_lifecycle_change(
        &mut self,
        id: ActorId,
        change: LifecycleChange,
        e: u64,
        lineage: Lineage,
    ) {
        let Some(host) = self.host_index(id) else { return };
        self.out.clear();
        let at = self.current_moment(e, lineage);
        let is_kill = matches!(change, LifecycleChange::Kill { .. });
        self.hosts[host].life(at, id, change, &mut self.out);
        if is_kill {
            self.cancel_restart_watch(id, host);
        }
        self.execute_outputs(e);
    }

    /// Notifies all hosts that the run is over.
    pub(super) fn shut_down_hosts(&mut self) {
        for id in 0..self.actors.len() {
            let id = ActorId(u32::try_from(id).expect("fewer than 2^32 actors"));
            let actor = &self.actors[id.index()];
            if let Some(host) = actor.host.filter(|_| actor.role != Role::Client) {
                let at = self.current_moment(self.journal.next_line_number(), Lineage::default());
                self.out.clear();
                self.hosts[host].life(at, id, LifecycleChange::End, &mut self.out);
                self.cancel_restart_watch(id, host);
                self.execute_outputs(super::UNSOLICITED);
            }
        }
    }

    /// Schedules the plan's faults and arms their triggers at the start of the main phase.
    pub(super) fn schedule_faults(&mut self) {
        self.main_ns = self.now;
        for fault in 0..self.faults.len() {
            self.schedule_fault(fault);
        }
        (0..self.late_deliveries.planned.len())
            .for_each(|index| self.schedule_late_delivery(index));
        self.queue.reserve_sequence_numbers();
    }

    /// Schedules one fault of the plan, or arms its trigger.
    pub(super) fn schedule_fault(&mut self, fault: usize) {
        let event = &self.plan.events[fault];
        match event.start_condition().expect("the plan was validated when the World was created") {
            StartCondition::At(after_ns) => {
                let begin = self.main_ns.saturating_add(after_ns);
                self.queue.push_planned(begin, Event::FaultBegin { fault, cause: None });
                self.schedule_fault_end(fault);
            }
            StartCondition::After { from_ns: Some(from_ns), .. } => {
                let begin = self.main_ns.saturating_add(from_ns);
                self.queue.push_planned(begin, Event::ArmTrigger(fault));
            }
            StartCondition::After { trigger, from_ns: None, after_ns } => {
                self.triggers.arm(fault, trigger, after_ns);
            }
        }
    }

    /// Schedules the end of a fault that has a fixed start time.
    pub(super) fn schedule_fault_end(&mut self, fault: usize) {
        let event = &self.plan.events[fault];
        if let Ok(StartCondition::At(after_ns)) = event.start_condition() {
            let length = event.for_us.saturating_mul(1_000);
            let end = self.main_ns.saturating_add(after_ns).saturating_add(length);
            self.queue.push_planned(end, Event::FaultEnd(fault));
        }
    }

    /// Arms a fault's trigger, and schedules the fault's latest start and its end.
    pub(super) fn arm_fault_trigger(&mut self, fault: usize) {
        if self.faults[fault].is_over {
            return;
        }
        let event = &self.plan.events[fault];
        if let Ok(StartCondition::After { trigger, after_ns, .. }) = event.start_condition() {
            self.triggers.arm(fault, trigger, after_ns);
            if event.waits() {
                return;
            }
            let length = event.for_us.saturating_mul(1_000);
            let latest = self.now.saturating_add(length / 2);
            self.queue.push(latest, Event::FaultBegin { fault, cause: None });
            self.queue.push(self.now.saturating_add(length), Event::FaultEnd(fault));
        }
    }

    /// Heals the cluster: ends all active faults and cancels those that have not started.
    pub(super) fn end_all_faults(&mut self) {
        self.triggers.disarm_all();
        for fault in 0..self.faults.len() {
            if self.faults[fault].is_active {
                self.end_active_fault(fault);
            }
            self.faults[fault].is_over = true;
        }
    }

    /// Starts a fault. `cause` is the trace line of the event that triggered it, if any.
    pub(super) fn begin_fault(&mut self, fault: usize, cause: Option<u64>) {
        if self.faults[fault].is_over || self.faults[fault].is_active {
            return;
        }
        self.triggers.disarm_fault(fault);
        self.prepare_real_network_fault(fault);
        self.faults[fault].is_active = true;
        // A command runs even if its node has exited.
        self.faults[fault].has_affected_node = self.plan.events[fault].kind == FaultKind::Command
            || self.affects_any_node(&self.faults[fault].act);
        let e = self.trace_fault(fault, true, cause);
        if self.begin_real_network_fault(fault) {
            return;
        }
        match self.faults[fault].act.clone() {
            FaultAction::Cut(cuts) => {
                if !cuts.is_empty() {
                    self.marks.entry(super::CUT_MESSAGES.to_owned()).or_insert(0);
                }
                for (src, dest) in cuts {
                    self.network.link(src, dest).cuts += 1;
                }
            }
            FaultAction::Down { nodes, power } => {
                for node in nodes {
                    self.actors[node.index()].active_kills += 1;
                    let power = power && self.has_disk(node);
                    // Power can fail while the node is already down, and its disk then loses
                    // unsynced writes too.
                    let state = self.actors[node.index()].state;
                    if state == State::Up || (state == State::Down && power) {
                        self.kill_node(node, power, e);
                    }
                }
            }
            FaultAction::Pause(nodes) => {
                nodes.into_iter().for_each(|node| self.pause(node, fault, e));
            }
            FaultAction::Disk { nodes, failure } => {
                nodes
                    .into_iter()
                    .for_each(|node| self.start_disk_failure(node, (fault, failure), e));
            }
            FaultAction::Skew { nodes, skew } => self.skew_clocks(&nodes, skew),
            FaultAction::Disturb(disturbance) => {
                let event = &self.plan.events[fault];
                self.network.message_faults.push(MessageFault {
                    event: event.id,
                    disturbance,
                    affects_services: event.fault().affects_services(),
                    delays_requests: event.parameters.get("requests") == Some(&true.into()),
                });
            }
            FaultAction::External(_) => {}
        }
    }

    pub(super) fn end_active_fault(&mut self, fault: usize) {
        if !self.faults[fault].is_active {
            return;
        }
        self.faults[fault].is_active = false;
        self.faults[fault].is_over = true;
        let e = self.trace_fault(fault, false, None);
        if self.end_real_network_fault(fault) {
            return;
        }
        match self.faults[fault].act.clone() {
            FaultAction::Cut(cuts) => {
                for (src, dest) in cuts {
                    self.network.link(src, dest).cuts -= 1;
                }
            }
            FaultAction::Down { nodes, .. } => {
                let revives =
                    self.plan.events[fault].parameters.get("revives") == Some(&true.into());
                for node in nodes {
                    let actor = &mut self.actors[node.index()];
                    actor.active_kills -= 1;
                    let is_last = actor.active_kills == 0;
                    if is_last && revives && actor.state == State::Exited {
                        self.clear_incarnation(node, false, e);
                    }
                    let actor = &mut self.actors[node.index()];
                    if is_last && actor.state == State::Down {
                        actor.incarnation += 1;
                        self.start_incarnation(node, Some(e));
                    }
                }
            }
            FaultAction::Pause(nodes) => {
                nodes.into_iter().for_each(|node| self.end_pause_fault(node, fault, e));
            }
            FaultAction::Disk { nodes, .. } => {
                nodes.into_iter().for_each(|node| self.end_disk_failure(node, fault, e));
            }
            FaultAction::Skew { nodes, skew: Skew { offset_us, rate_ppm } } => {
                self.skew_clocks(&nodes, Skew { offset_us: -offset_us, rate_ppm: -rate_ppm });
            }
            FaultAction::Disturb(_) => {
                let id = self.plan.events[fault].id;
                self.network.end_message_fault(id);
            }
            FaultAction::External(_) => {}
        }
    }

    fn skew_clocks(&mut self, nodes: &[ActorId], skew: Skew) {
        for &node in nodes {
            if let Some(host) = self.host_index(node) {
                self.hosts[host].skew(Instant(self.now), skew);
            }
        }
    }

    /// Returns `true` if the act affects any node right now. A node that exited on its own cannot
    /// be killed, and only a running node can be paused.
    fn affects_any_node(&self, act: &FaultAction) -> bool {
        let state = |node: &ActorId| self.actors[node.index()].state;
        act.affects_any_node()
            && match act {
                FaultAction::Down { nodes, .. } => {
                    nodes.iter().any(|node| state(node) != State::Exited)
                }
                FaultAction::Pause(nodes) => nodes.iter().any(|node| state(node) == State::Up),
                FaultAction::Disk { nodes, .. } => nodes.iter().any(|node| self.has_disk(*node)),
                FaultAction::Skew { nodes, .. } => {
                    let has_clock = |host: usize| self.hosts[host].has_clock();
                    nodes.iter().any(|node| self.host_index(*node).is_some_and(has_clock))
                }
                FaultAction::Cut(_) | FaultAction::Disturb(_) | FaultAction::External(_) => true,
            }
    }

    fn trace_fault(&mut self, fault: usize, begins: bool, cause: Option<u64>) -> u64 {
        let e = self.journal.next_line_number();
        let event = &self.plan.events[fault];
        let mut line = Line::new(e, self.now, Kind::Fault, "nemesis");
        line.c = cause;
        line.id = Some(event.id);
        line.what_is_done = Some(if begins { "begin" } else { "end" }.into());
        line.what = Some(event.kind.name().into());
        let parameters: Result<&RawValue, _> =
            serde_json::from_str(&self.faults[fault].description);
        line.targets = parameters.ok();
        line.index = Some(self.history_index);
        self.journal.write_line(&line);
        self.hash.update(draw_key(event.id, DOMAIN_FAULT, u64::from(begins), self.now));
        let strikes = self.faults[fault].has_affected_node;
        let what = RecordKind::Fault { event: fault, begins, strikes };
        self.history.push(HistoryRecord { time_ns: self.now, what });
        self.history_index += 2;
        e
    }
}
