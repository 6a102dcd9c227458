//! The host for an in-process node: a thin adapter between the World and the driver.

use std::cell::Cell;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use squall_disk::{DiskFault, MemoryDevice, Store, SyncMark};
use squall_node::{
    ActorId, Bytes, DiskError, Driver, DriverInput, DynDriver, Effect, Form, Identity,
    IncomingMessage, Instant, Launcher, Moment, Node, Outgoing, PeerHint, Roster, Rules,
    StepOutcome, View,
};

use super::clock::LocalClock;
use super::{Finding, Host, HostInput, LifecycleChange, Line, Notice, Output, Outputs, Progress};
use crate::Envelope;
use crate::faults::Skew;

/// Copies a driver.
type ForkFn<D> = fn(&D) -> Option<D>;

/// A function that creates the node for each incarnation.
pub type Factory<N> = Arc<dyn Fn() -> N + Send + Sync>;

thread_local! {
    /// Set while a node's own code is running, so that a panic can be attributed to the node.
    static IN_NODE: Cell<bool> = const { Cell::new(false) };
}

/// Returns `true` if this thread is running a node's own code. Intended for panic hooks: such a
/// panic is caught and reported as a finding about that node.
#[must_use]
pub fn is_in_node() -> bool {
    IN_NODE.get()
}

/// An in-process host that is specialized for one node type. It avoids a dynamic call per step;
/// [`DriverHost::from_launcher`] compiles faster.
pub type InProcess<N> = DriverHost<Driver<N>>;

/// A node or service that runs inside this process, with its own simulated disk and clock.
pub struct DriverHost<D> {
    /// The node's place in the World. It differs from `me` only for a twin.
    actor: ActorId,
    me: ActorId,
    roster: Arc<Roster>,
    members: Arc<[ActorId]>,
    make_driver: Arc<dyn Fn(Identity) -> D + Send + Sync>,
    driver: Option<D>,
    disk: Store<MemoryDevice>,
    syncing: Option<SyncMark>,
    /// The result of a completed sync that has not been delivered to the node yet.
    sync_result: Option<Result<(), DiskError>>,
    clock: LocalClock,
    fork: Option<ForkFn<D>>,
}

/// Runs a node's own code, catching panics.
fn catch_node_panic<T>(run: impl FnOnce() -> T) -> std::thread::Result<T> {
    IN_NODE.set(true);
    let result = catch_unwind(AssertUnwindSafe(run));
    IN_NODE.set(false);
    result
}

impl<N: Node + 'static> InProcess<N> {
    /// Creates a host whose node can be replayed but not cloned.
    #[must_use]
    pub fn new(
        me: ActorId,
        roster: Arc<Roster>,
        members: Arc<[ActorId]>,
        factory: Factory<N>,
        rules: Rules,
    ) -> Self {
        let start = move |identity| Driver::new(factory(), identity, rules);
        Self::from_driver_factory(me, roster, members, Arc::new(start))
    }

    /// Makes the host cloneable, so that its World can be forked.
    #[must_use]
    pub fn cloneable(self) -> Self
    where
        N: Clone,
        N::Message: Clone,
    {
        Self { fork: Some(|driver| Some(driver.clone())), ..self }
    }
}

impl DriverHost<Box<dyn DynDriver>> {
    /// Creates the host of any node. Its World can be cloned if the launcher is cloneable.
    #[must_use]
    pub fn from_launcher(
        me: ActorId,
        roster: Arc<Roster>,
        members: Arc<[ActorId]>,
        launcher: Launcher,
        rules: Rules,
    ) -> Box<dyn Host> {
        let fork = launcher.is_cloneable().then_some(DynDriver::fork as ForkFn<Box<dyn DynDriver>>);
        let start = move |identity| launcher.start(identity, rules);
        Box::new(Self { fork, ..Self::from_driver_factory(me, roster, members, Arc::new(start)) })
    }
}

impl<D: DynDriver> DriverHost<D> {
    fn from_driver_factory(
        me: ActorId,
        roster: Arc<Roster>,
        members: Arc<[ActorId]>,
        make_driver: Arc<dyn Fn(Identity) -> D + Send + Sync>,
    ) -> Self {
        let (disk, clock) = (Store::new(MemoryDevice::new()), LocalClock::default());
        let (driver, syncing, sync_result, fork) = (None, None, None, None);
        Self {
            actor: me,
            me,
            roster,
            members,
            make_driver,
            driver,
            disk,
            syncing,
            sync_result,
            clock,
            fork,
        }
    }

    /// Steps the node with an infrequent kind of input.
    #[inline(never)]
    fn step_node(&mut self, at: Moment, input: DriverInput<'_>, out: &mut Outputs) {
        self.step_node_with(&at, || input, out);
    }

    /// Steps the node and puts its effects in `out`. The input is built by a closure at the point
    /// of use, because it is too large to move cheaply.
    #[inline(always)]
    fn step_node_with<'i>(
        &mut self,
        at: &Moment,
        input: impl FnOnce() -> DriverInput<'i>,
        out: &mut Outputs,
    ) {
        let Some(driver) = &mut self.driver else {
            out.stale = true;
            return;
        };
        let (disk, fx, clock) = (&mut self.disk, &mut out.effects, &self.clock);
        let stepped = catch_node_panic(|| {
            let stepped = driver.step(clock.local_time(*at), input(), disk, fx);
            driver.flush(fx);
            stepped
        });
        (out.from, out.lineage) = (self.actor, at.lineage);
        match stepped {
            Ok(stepped) => out.stale = stepped == StepOutcome::Stale,
            Err(panic) => self.handle_panic(&panic, out),
        }
        self.clock.convert_effect_times(at.now, &mut out.effects.list);
        // A sync ends the turn, so it is always the last effect.
        if let Some(Effect::Sync { .. }) = out.effects.list.last() {
            self.syncing = Some(self.disk.begin_sync());
        }
    }

    fn build_finding(&self, code: &'static str, raw: &str, what: String, help: &str) -> Finding {
        Finding {
            code,
            node: self.roster.name(self.me).unwrap_or("?").to_owned(),
            line_no: None,
            column: None,
            raw: raw.to_owned(),
            what,
            help: help.to_owned(),
        }
    }

    /// Handles a panic in the node's own code, which stops the node like a crash.
    fn handle_panic(&mut self, panic: &Box<dyn std::any::Any + Send>, out: &mut Outputs) {
        self.driver = None;
        out.effects.clear();
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        let text = text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_default();
        let what = format!("the node panicked: {text}");
        let help =
            "a panic stops the node like a crash; the trace shows the input that it was handling";
        let finding = Some(self.build_finding("SQ06", &text, what.clone(), help));
        out.list.push(Output::Line(Line { actor: self.actor, text: what, finding }));
        out.list.push(Output::Exit { actor: self.actor, status: "panicked".to_owned() });
    }

    /// Replies to Maelstrom's `init` on behalf of the node, which the host has already started.
    fn reply_to_init(&self, at: Moment, envelope: &Envelope, out: &mut Outputs) {
        let id = envelope.msg_id.unwrap_or(0);
        let body = format!("{{\"type\":\"init_ok\",\"in_reply_to\":{id}}}");
        let message = Outgoing {
            to: envelope.src,
            msg_id: None,
            in_reply_to: Some(id),
            name: "init_ok".into(),
            form: Form::Json,
            body: Bytes::from(body.as_bytes()),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        };
        out.list.push(Output::Send { from: self.actor, message });
    }
}

impl<D: DynDriver + 'static> Host for DriverHost<D> {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Message { envelope, name: "init", .. } if envelope.msg_id.is_some() => {
                self.reply_to_init(at, envelope, out);
            }
            HostInput::Message { envelope, name, .. } => {
                let arrival = || IncomingMessage {
                    from: envelope.src,
                    msg_id: envelope.msg_id,
                    in_reply_to: envelope.in_reply_to,
                    name,
                    form: envelope.form,
                    body: &envelope.body,
                };
                self.step_node_with(&at, || DriverInput::Message(arrival()), out);
                out.stale = false;
            }
            HostInput::Timer { token, .. } => {
                self.step_node_with(&at, || DriverInput::Timer(token), out);
            }
            // If the sync failed, the driver must not release its held messages.
            HostInput::Synced { upto, .. } => {
                if self.sync_result.is_none() {
                    self.end_sync();
                }
                let is_durable = !matches!(self.sync_result.take(), Some(Err(_)));
                let input =
                    if is_durable { DriverInput::Synced(upto) } else { DriverInput::SyncFailed };
                self.step_node(at, input, out);
            }
            HostInput::Notice { node: peer, notice } => {
                let hint = PeerHint::Disconnected;
                match notice {
                    Notice::Started | Notice::Killed | Notice::Exited => {
                        self.step_node(at, DriverInput::PeerGone { peer, hint }, out);
                    }
                    Notice::Paused
                    | Notice::Resumed
                    | Notice::NotReading
                    | Notice::Misaddressed => {}
                }
            }
            HostInput::Begin => {}
        }
        Progress::Quiescent
    }

    fn act_as(&mut self, actor: ActorId) {
        self.actor = actor;
    }

    fn life(
        &mut self,
        at: Moment,
        _actor: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        match change {
            LifecycleChange::Start { incarnation, key: _ } => {
                let identity = Identity {
                    me: self.me,
                    roster: Arc::clone(&self.roster),
                    members: Arc::clone(&self.members),
                    incarnation,
                };
                (self.syncing, self.sync_result) = (None, None);
                self.disk.restart();
                self.driver = Some((self.make_driver)(identity));
                self.step_node(at, DriverInput::Start, out);
            }
            LifecycleChange::Kill { power } => {
                self.driver = None;
                (self.syncing, self.sync_result) = (None, None);
                if let Some(key) = power {
                    self.disk.power_loss(key);
                }
            }
            LifecycleChange::Pause
            | LifecycleChange::Resume
            | LifecycleChange::CloseInput
            | LifecycleChange::End => {}
        }
        Progress::Quiescent
    }

    fn has_disk(&self) -> bool {
        true
    }

    fn harm(&mut self, fault: DiskFault, key: u64) -> bool {
        self.disk.inject_fault(fault, key)
    }

    fn ignore_checksums(&mut self) {
        self.disk.ignore_checksums();
    }

    fn heal(&mut self) {
        self.disk.heal();
    }

    fn has_clock(&self) -> bool {
        true
    }

    fn skew(&mut self, now: Instant, skew: Skew) {
        self.clock.add_skew(now, skew);
    }

    fn end_sync(&mut self) {
        self.sync_result = self.syncing.take().map(|mark| self.disk.end_sync(mark));
    }

    fn view(&mut self, out: &mut Outputs) -> View {
        let Some(driver) = &self.driver else { return View::default() };
        let view = catch_node_panic(|| driver.view());
        view.unwrap_or_else(|panic| {
            self.handle_panic(&panic, out);
            View::default()
        })
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        let fork = self.fork?;
        let driver = match &self.driver {
            Some(driver) => Some(fork(driver)?),
            None => None,
        };
        Some(Box::new(Self {
            roster: Arc::clone(&self.roster),
            members: Arc::clone(&self.members),
            make_driver: Arc::clone(&self.make_driver),
            driver,
            disk: self.disk.clone(),
            sync_result: self.sync_result.clone(),
            ..*self
        }))
    }
}

impl<D> fmt::Debug for DriverHost<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hosted").field("me", &self.me).finish_non_exhaustive()
    }
}
