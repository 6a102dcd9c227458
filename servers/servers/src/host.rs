//! The World's view of real servers: a host for each node, and the network between them.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use squall_machines::{Change, Links, Traffic};
use squall_node::{ActorId, Effect, Moment, View};
use squall_world::faults::FaultAction;
use squall_world::real::{Advance, RealNetwork};
use squall_world::{
    EventPlan, Finding, Host, HostInput, LifecycleChange, LoopWaker, Output, Outputs, Phase, Plan,
    Progress,
};
use tokio::sync::Notify;
use tokio::sync::mpsc::UnboundedSender;

use crate::Servers;
use crate::faults::leader::LeaderTracker;
use crate::livelock::Livelock;
use crate::lockstep::Pacer;
use crate::runtime::RuntimeCommand;

/// The minimum time between two updates of a node's packet counts on the page, in ns.
const VIEW_INTERVAL_NS: u64 = 500_000_000;

/// The outputs that wait for a node's host. Those with an incarnation apply only while it runs.
#[derive(Debug, Default)]
pub(crate) struct Mailbox {
    outputs: Mutex<Vec<(Option<u32>, Output)>>,
    /// The node's status, if it has changed.
    status: Mutex<Option<View>>,
    doorbell: OnceLock<(LoopWaker, usize)>,
    /// In virtual time, it replaces the doorbell.
    has_output: Option<Arc<Notify>>,
}

impl Mailbox {
    pub(crate) fn new(has_output: Option<Arc<Notify>>) -> Self {
        Self { has_output, ..Self::default() }
    }

    pub(crate) fn set_waker(&self, bell: LoopWaker, place: usize) {
        self.doorbell.get_or_init(|| (bell, place));
    }

    pub(crate) fn push_output(&self, incarnation: Option<u32>, output: Output) {
        self.outputs.lock().unwrap_or_else(PoisonError::into_inner).push((incarnation, output));
        self.wake();
    }

    /// Removes the findings that arrived too late for the World.
    pub(crate) fn take_findings(&self) -> impl Iterator<Item = Finding> + use<> {
        let outputs =
            std::mem::take(&mut *self.outputs.lock().unwrap_or_else(PoisonError::into_inner));
        outputs.into_iter().filter_map(|(_, output)| match output {
            Output::Line(line) => line.finding,
            _ => None,
        })
    }

    pub(crate) fn set_status(&self, status: View) {
        *self.status.lock().unwrap_or_else(PoisonError::into_inner) = Some(status);
        self.wake();
    }

    /// Ends a run in real time.
    pub(crate) fn stop_world(&self) {
        if let Some((bell, _)) = self.doorbell.get() {
            bell.stop();
        }
    }

    pub(crate) fn wake(&self) {
        if let Some(has_output) = &self.has_output {
            has_output.notify_one();
        } else if let Some((bell, place)) = self.doorbell.get() {
            bell.notify_output(*place);
        }
    }
}

/// A node together with its clients' connections, which outlive its servers.
pub(crate) struct ServerHost {
    actor: ActorId,
    commands: UnboundedSender<RuntimeCommand>,
    mailboxes: Arc<[Mailbox]>,
    links: Links,
    has_disk: bool,
    /// The running incarnation, if any.
    incarnation: Option<u32>,
    /// The packet counts last shown, and when.
    last_traffic_report: (Traffic, u64),
    /// Whether the node reports a status, which then replaces the packet counts.
    has_status: bool,
}

impl ServerHost {
    pub(crate) fn new(servers: &Servers, actor: ActorId) -> Self {
        Self {
            actor,
            commands: servers.commands.clone(),
            mailboxes: Arc::clone(&servers.mailboxes),
            links: servers.links.clone(),
            has_disk: servers.has_disks,
            incarnation: None,
            last_traffic_report: (Traffic::default(), 0),
            has_status: false,
        }
    }

    /// In virtual time, there is no output until the World lets the servers advance.
    fn progress(&self) -> Progress {
        match self.mailboxes[self.actor.index()].has_output {
            Some(_) => Progress::Quiescent,
            None => Progress::Busy,
        }
    }

    fn report_status(&mut self, out: &mut Outputs) {
        let status = &self.mailboxes[self.actor.index()].status;
        let status = status.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(view) = status.filter(|_| self.incarnation.is_some()) {
            (self.has_status, out.from) = (true, self.actor);
            out.effects.list.push(Effect::View(view));
        }
    }

    fn report_traffic(&mut self, now_ns: u64, out: &mut Outputs) {
        if now_ns < self.last_traffic_report.1 + VIEW_INTERVAL_NS
            || self.incarnation.is_none()
            || self.has_status
        {
            return;
        }
        let traffic = self.links.traffic()[self.actor.index()];
        if std::mem::replace(&mut self.last_traffic_report, (traffic, now_ns)).0 != traffic {
            let mut view = View::default();
            view.set("packets", traffic.sent);
            view.set("affected", traffic.affected);
            out.from = self.actor;
            out.effects.list.push(Effect::View(view));
        }
    }
}

impl Host for ServerHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, _: &mut Outputs) -> Progress {
        if let HostInput::Message { envelope, src, .. } = input {
            let body = serde_json::from_slice(&envelope.body).unwrap_or_default();
            let (node, client) = (self.actor.index(), src.to_owned());
            let history_ns = at.now.0;
            self.commands.send(RuntimeCommand::Request { node, client, body, history_ns }).ok();
        }
        self.progress()
    }

    fn collect(&mut self, at: Moment, out: &mut Outputs) -> Progress {
        let outputs = &self.mailboxes[self.actor.index()].outputs;
        let outputs = std::mem::take(&mut *outputs.lock().unwrap_or_else(PoisonError::into_inner));
        let is_current = |of: &Option<u32>| of.is_none() || *of == self.incarnation;
        out.list.extend(outputs.into_iter().filter(|(of, _)| is_current(of)).map(|(_, it)| it));
        self.report_status(out);
        self.report_traffic(at.now.0, out);
        self.progress()
    }

    fn life(&mut self, _: Moment, _: ActorId, event: LifecycleChange, _: &mut Outputs) -> Progress {
        let change = match event {
            LifecycleChange::Start { incarnation, .. } => {
                self.incarnation = Some(incarnation);
                // The first incarnation was running before the World existed.
                (incarnation > 0).then(|| Change::Start { incarnation, launches: Vec::new() })
            }
            LifecycleChange::Kill { power } => {
                self.incarnation = None;
                Some(Change::Kill { loses_power: power.is_some() })
            }
            LifecycleChange::Pause => Some(Change::Pause),
            LifecycleChange::Resume => Some(Change::Resume),
            LifecycleChange::CloseInput | LifecycleChange::End => None,
        };
        if let Some(change) = change {
            self.commands.send(RuntimeCommand::ChangeNode(self.actor.index(), change)).ok();
        }
        self.progress()
    }

    fn has_disk(&self) -> bool {
        self.has_disk
    }

    /// The runtime skews the clocks, and reports afterwards whether the servers read them.
    fn has_clock(&self) -> bool {
        true
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

pub(crate) struct Network {
    pub(crate) links: Links,
    pub(crate) commands: UnboundedSender<RuntimeCommand>,
    pub(crate) leader: LeaderTracker,
    pub(crate) plan: Arc<Plan>,
    pub(crate) pacer: Option<Pacer>,
}

impl RealNetwork for Network {
    fn begin(&mut self, fault: u64, act: &FaultAction) {
        self.links.begin_fault(fault, act);
    }

    fn end(&mut self, fault: u64) -> bool {
        self.links.end_fault(fault)
    }

    fn enter(&mut self, phase: Phase) {
        self.commands.send(RuntimeCommand::EnterPhase(phase)).ok();
    }

    fn retarget_to_leader(&mut self, event: &EventPlan) -> Option<EventPlan> {
        self.plan.targets_leader(event).then(|| self.leader.retarget_to_leader(event))?
    }

    fn notify_fault(&mut self, event: &EventPlan, begins: bool) {
        if self.leader.missed_event_ids().contains(&event.id) {
            return;
        }
        self.commands
            .send(RuntimeCommand::Fault(Box::new(self.leader.with_actual_targets(event)), begins))
            .ok();
    }

    fn advance(&mut self, until_ns: u64) -> Advance {
        let Some(pacer) = &mut self.pacer else { return Advance::Reached { digest: 0 } };
        let output_time = pacer.advance(until_ns);
        match (pacer.livelock, output_time) {
            _ if pacer.has_failed || squall_terminal::stop::is_requested() => Advance::Stopped,
            (Some(Livelock::Storm), _) => Advance::Storm(pacer.now_ns()),
            (Some(Livelock::NotReady), _) => Advance::NotReady(pacer.now_ns()),
            (None, Some(time)) => Advance::Output(time),
            (None, None) => Advance::Reached { digest: pacer.digest },
        }
    }

    fn disconnect(&mut self, client: &str) {
        self.commands.send(RuntimeCommand::Disconnect(client.to_owned())).ok();
    }
}
