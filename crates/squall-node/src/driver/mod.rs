//! The only implementation of the node contract. It performs no I/O.
//!
//! A runtime calls [`Driver::step`] with each input and [`Driver::flush`] at the end of a turn, and
//! executes the resulting [`Effects`]. In the World a turn is one step; in a process it covers all
//! pending lines. The driver provides everything that the contract guarantees: the call table,
//! quorum calls, timers with generations, write positions, held messages, the release rule and
//! error replies.

mod base;
mod calls;
mod core;
mod erased;
mod monotonic_map;
mod nested;

use ::core::any::Any;
use ::core::fmt;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::{Drain, Vec};

pub(crate) use self::base::{DriverBase, RngState, SendCondition};
pub(crate) use self::core::DriverCore;
pub use self::erased::{DynDriver, Launcher};
pub use self::nested::{Nested, NestingHost};
use crate::{
    ActorId, Cluster, Ctx, Disk, DiskEvent, Effect, Effects, EventNo, Field, Form, Input, Instant,
    Lineage, Node, PeerHint, Position, Roster, Sender, View, Wire,
};

/// The time, cause and random key of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The node's monotonic clock.
    pub now: Instant,
    /// The node's wall clock, in nanoseconds since 1970.
    pub wall: u64,
    /// The number of the event being handled, which is the cause of the messages that the step
    /// sends.
    pub event: EventNo,
    /// The key for all random draws in the step.
    pub lineage: Lineage,
}

/// An opaque value that a runtime returns to the driver when a timer is due. The token of a
/// replaced timer or an earlier incarnation is stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// An incoming message, before decoding.
#[derive(Clone, Copy, Debug)]
pub struct IncomingMessage<'a> {
    /// The sender.
    pub from: ActorId,
    /// The message's id.
    pub msg_id: Option<u64>,
    /// The id that this message replies to. A non-integer id on the wire becomes `None` and never
    /// matches a call.
    pub in_reply_to: Option<u64>,
    /// The message's name.
    pub name: &'a str,
    /// The encoding of the body.
    pub form: Form,
    /// The encoded body.
    pub body: &'a [u8],
}

/// An input as the runtime sees it.
#[derive(Debug)]
pub enum DriverInput<'a> {
    /// An incarnation begins.
    Start,
    /// A message was delivered.
    Message(IncomingMessage<'a>),
    /// A timer is due.
    Timer(Token),
    /// The requested sync succeeded.
    Synced(Position),
    /// The requested sync failed.
    SyncFailed,
    /// The disk reports an event.
    Disk(DiskEvent),
    /// A peer seems to be gone.
    PeerGone {
        /// The peer.
        peer: ActorId,
        /// The reason.
        hint: PeerHint,
    },
    /// The node is asked to shut down.
    Stop,
}

/// The result of passing an input to the driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepOutcome {
    /// The input was processed, whether or not that involved calling the node's handler.
    Taken,
    /// The input was ignored, because its timer had been replaced or the node had halted. It is
    /// treated as if it never happened.
    Stale,
}

/// Switches with which a run deliberately misbehaves, to show that its tests can detect bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Rules {
    /// Violates the release rule: messages are sent at the end of their step, while the sync is
    /// still in progress.
    pub release_before_sync: bool,
    /// The key for `buggify`. It is `None` outside a World, where `buggify` never fires.
    pub buggify: Option<u64>,
}

/// A node, together with the state that implements the node contract for it.
pub struct Driver<N: Node> {
    core: DriverCore<N>,
    node: N,
    last_view: View,
    halted: bool,
}

impl<N: Node> Driver<N> {
    /// Creates a driver for one incarnation of a node. `members` must list all server nodes in
    /// ascending id order.
    ///
    /// # Panics
    /// Panics if the members are not in ascending order.
    #[must_use]
    pub fn new(node: N, identity: Identity, rules: Rules) -> Self {
        assert!(identity.members.is_sorted(), "members must be sorted by id");
        Self {
            core: DriverCore::new(identity, rules),
            node,
            last_view: View::default(),
            halted: false,
        }
    }

    /// Passes one input to the node and appends the requested effects to `fx`.
    #[inline(always)]
    pub fn step(
        &mut self,
        at: Moment,
        input: DriverInput<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        if self.halted {
            return StepOutcome::Stale;
        }
        let before = fx.list.len();
        self.core.begin_step(at, before);
        // Fast path for the most common inputs. A message is read in place.
        let stepped = match input {
            DriverInput::Message(ref arrival) => {
                self.handle_message(arrival, disk, fx);
                StepOutcome::Taken
            }
            DriverInput::Timer(token) => self.handle_timer(token, disk, fx),
            other => self.dispatch(other, disk, fx),
        };
        self.end_step(before, disk, fx);
        if fx.observing && stepped == StepOutcome::Taken {
            emit_view_changes(self.view(), &mut self.last_view, fx);
        }
        stepped
    }

    /// Like [`Driver::step`], but for a message that needs no decoding. It does not report changes
    /// to the node's view.
    pub fn step_decoded(
        &mut self,
        at: Moment,
        (from, body): (Sender, N::Message),
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        if self.halted {
            return StepOutcome::Stale;
        }
        let before = fx.list.len();
        self.core.begin_step(at, before);
        self.handle(Input::Message { from, body }, disk, fx);
        self.end_step(before, disk, fx);
        StepOutcome::Taken
    }

    /// Like [`Driver::step_decoded`], but passes several messages to [`Node::handle_batch`].
    pub fn step_decoded_batch(
        &mut self,
        at: Moment,
        messages: Drain<'_, (Sender, N::Message)>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        if self.halted {
            return StepOutcome::Stale;
        }
        let before = fx.list.len();
        self.core.begin_step(at, before);
        self.handle_batch(messages, disk, fx);
        self.end_step(before, disk, fx);
        StepOutcome::Taken
    }

    /// Like [`Driver::step`], but passes several requests to [`Node::handle_batch`]. None of them
    /// may be a reply.
    pub fn step_batch(
        &mut self,
        at: Moment,
        requests: &[IncomingMessage<'_>],
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        if self.halted {
            return StepOutcome::Stale;
        }
        let (before, mut messages) = (fx.list.len(), Vec::with_capacity(requests.len()));
        self.core.begin_step(at, before);
        for arrival in requests {
            assert!(arrival.in_reply_to.is_none(), "a batch contains no replies");
            let from = Sender { actor: arrival.from, msg_id: arrival.msg_id };
            match N::Message::decode(arrival.name, arrival.form, arrival.body) {
                Ok(body) => messages.push((from, body)),
                Err(error) => self.core.handle_undecodable(arrival, error, fx),
            }
        }
        self.handle_batch(messages.drain(..), disk, fx);
        self.end_step(before, disk, fx);
        if fx.observing {
            emit_view_changes(self.view(), &mut self.last_view, fx);
        }
        StepOutcome::Taken
    }

    /// Stops deriving the [lineage](crate::Outgoing::lineage) of outgoing messages, which only a
    /// simulated network needs.
    #[must_use]
    pub fn without_message_lineage(mut self) -> Self {
        self.core.derives_lineage = false;
        self
    }

    /// Like [`Driver::step`], but passes a request to [`Node::control`].
    pub fn control(
        &mut self,
        at: Moment,
        request: &mut dyn Any,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        if self.halted {
            return StepOutcome::Stale;
        }
        let before = fx.list.len();
        self.core.begin_step(at, before);
        self.node.control(&mut Ctx { core: &mut self.core, disk, fx }, request);
        self.core.process_new_calls();
        self.end_step(before, disk, fx);
        StepOutcome::Taken
    }

    /// Updates the member list. The members' ids are their positions in `names`, so the roster must
    /// have reserved the ids of new members.
    pub fn reconfigure(&mut self, names: &[&str], cluster: Cluster) {
        self.core.reconfigure(names, cluster);
    }

    /// Ends a step whose first effect has index `before`.
    #[inline(always)]
    fn end_step(&mut self, before: usize, disk: &mut dyn Disk, fx: &mut Effects) {
        while let Some(input) = self.core.ready.pop_front() {
            self.handle(input, disk, fx);
        }
        if self.core.halt_reason.is_some() {
            self.halted = true;
            self.core.halt_if_requested(before, fx);
        }
        self.core.end_step(fx);
    }

    /// Ends a turn: requests a sync if there are unsynced writes and no sync is in progress.
    pub fn flush(&mut self, fx: &mut Effects) {
        if !self.halted {
            self.core.flush(fx);
        }
    }

    /// Returns the node, for inspection.
    #[must_use]
    pub fn node(&self) -> &N {
        &self.node
    }

    /// Returns the node mutably, for changes that need no effects.
    pub fn node_mut(&mut self) -> &mut N {
        &mut self.node
    }

    /// Returns the number of messages that are waiting for a sync.
    #[must_use]
    pub fn held_count(&self) -> usize {
        self.core.held.len()
    }

    /// Returns the number of open calls. A quorum call counts as one.
    #[must_use]
    pub fn calls_count(&self) -> usize {
        self.core.calls.len()
    }

    /// Returns the id of the actor with this name, adding it to the roster if it is new.
    pub fn register_actor(&mut self, name: &str) -> ActorId {
        match self.core.roster.id(name) {
            Some(id) => id,
            None => Arc::make_mut(&mut self.core.roster).add(name),
        }
    }

    /// Returns the name of an actor.
    #[must_use]
    pub fn name(&self, actor: ActorId) -> Option<&str> {
        self.core.roster.name(actor)
    }

    #[inline(always)]
    fn handle(&mut self, input: Input<N>, disk: &mut dyn Disk, fx: &mut Effects) {
        self.node.handle(&mut Ctx { core: &mut self.core, disk, fx }, input);
        self.core.process_new_calls();
    }

    fn handle_batch(
        &mut self,
        messages: Drain<'_, (Sender, N::Message)>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) {
        self.node.handle_batch(&mut Ctx { core: &mut self.core, disk, fx }, messages);
        self.core.process_new_calls();
    }

    /// Dispatches a runtime input. This may call the node's handler and queue further inputs for
    /// it.
    #[inline(never)]
    fn dispatch(
        &mut self,
        input: DriverInput<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        match input {
            DriverInput::Message(arrival) => self.handle_message(&arrival, disk, fx),
            // Unsynced writes of the previous incarnation count as the first write of this one.
            DriverInput::Start => {
                self.core.inherit_unsynced_writes(disk.is_dirty());
                self.handle(Input::Start, disk, fx);
            }
            DriverInput::Timer(token) => return self.handle_timer(token, disk, fx),
            // Release held messages, and count this node in quorum calls that were waiting for the
            // sync.
            DriverInput::Synced(upto) => self.core.handle_synced(upto, fx),
            // Held messages must never be sent, because they may depend on lost writes.
            DriverInput::SyncFailed => {
                self.core.halt_reason = Some("a sync of the disk failed".into());
            }
            DriverInput::Disk(event) => self.handle(Input::Disk(event), disk, fx),
            DriverInput::PeerGone { peer, hint } => {
                self.handle(Input::PeerGone { peer, hint }, disk, fx);
            }
            DriverInput::Stop => self.handle(Input::Stop, disk, fx),
        }
        StepOutcome::Taken
    }

    /// Fires a timer, unless it was replaced or disarmed, or its call has ended.
    #[inline(always)]
    fn handle_timer(&mut self, token: Token, disk: &mut dyn Disk, fx: &mut Effects) -> StepOutcome {
        match self.core.due.remove(&token) {
            Some(timer) => self.handle(Input::Timer(timer), disk, fx),
            None if self.core.handle_call_timer(token, fx) => self.core.collect_finished_calls(),
            None => return StepOutcome::Stale,
        }
        StepOutcome::Taken
    }

    /// Handles an incoming message: either a reply to a call, or a message for the node's handler.
    #[inline(always)]
    fn handle_message(
        &mut self,
        arrival: &IncomingMessage<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) {
        if let Some(id) = arrival.in_reply_to {
            return self.core.handle_response(id, arrival, fx);
        }
        match N::Message::decode(arrival.name, arrival.form, arrival.body) {
            Ok(body) => {
                let from = Sender { actor: arrival.from, msg_id: arrival.msg_id };
                self.handle(Input::Message { from, body }, disk, fx);
            }
            Err(error) => self.core.handle_undecodable(arrival, error, fx),
        }
    }

    /// Returns the node's current named values.
    pub fn view(&self) -> View {
        let mut view = View::default();
        self.node.view(&mut view);
        view
    }
}

/// Emits the fields of `view` that have changed or disappeared since `previous`.
fn emit_view_changes(view: View, previous: &mut View, fx: &mut Effects) {
    if view == *previous {
        return;
    }
    let mut changed = view.clone();
    changed.fields.retain(|field| !previous.fields.contains(field));
    changed.replicated.retain(|digest| !previous.replicated.contains(digest));
    for name in previous.names().filter(|name| !view.names().any(|still| still == *name)) {
        changed.set(String::from(name), Field::Gone);
    }
    *previous = view;
    fx.list.push(Effect::View(changed));
}

/// A node's identity within its cluster.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The node's own id.
    pub me: ActorId,
    /// The actor names that the node knows.
    pub roster: Arc<Roster>,
    /// All server nodes, in ascending id order.
    pub members: Arc<[ActorId]>,
    /// The incarnation number, starting at 0.
    pub incarnation: u32,
}

impl<N: Node + Clone> Clone for Driver<N>
where
    N::Message: Clone,
{
    fn clone(&self) -> Self {
        Self {
            core: self.core.clone(),
            node: self.node.clone(),
            last_view: self.last_view.clone(),
            halted: self.halted,
        }
    }
}

impl<N: Node> fmt::Debug for Driver<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Driver")
            .field("me", &self.core.me)
            .field("incarnation", &self.core.incarnation)
            .field("written", &self.core.written)
            .field("durable", &self.core.durable)
            .field("held", &self.core.held.len())
            .field("calls", &self.core.calls.len())
            .finish_non_exhaustive()
    }
}
