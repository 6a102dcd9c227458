//! The context, through which a node requests effects.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::driver::{DriverBase, DriverCore, SendCondition};
use crate::{
    ActorId, Bounds, Check, Disk, DiskError, Duration, Effect, Effects, Instant, Node, Policy,
    Position, QuorumRequirement, Random, Record, Refusal, Sender, View, Wire,
};

/// A node's interface to its runtime while it handles one input.
///
/// Effects are executed after the handler returns, in the order in which they were requested.
pub struct Ctx<'a, N: Node> {
    pub(crate) core: &'a mut DriverCore<N>,
    pub(crate) disk: &'a mut dyn Disk,
    pub(crate) fx: &'a mut Effects,
}

/// Identity and membership.
impl<N: Node> Ctx<'_, N> {
    /// Returns this node's id.
    #[must_use]
    pub fn me(&self) -> ActorId {
        self.core.me
    }

    /// Returns all server nodes in the cluster, including this one, in ascending id order.
    #[must_use]
    pub fn members(&self) -> &[ActorId] {
        &self.core.members
    }

    /// Returns the members that founded the cluster, in ascending id order.
    #[must_use]
    pub fn founders(&self) -> &[ActorId] {
        &self.core.members[..self.core.cluster.founders.min(self.core.members.len())]
    }

    /// Returns the state of the member list.
    #[must_use]
    pub fn cluster(&self) -> &crate::Cluster {
        &self.core.cluster
    }

    /// Returns all server nodes except this one, in ascending id order.
    #[must_use]
    pub fn peers(&self) -> Vec<ActorId> {
        self.core.members.iter().copied().filter(|&id| id != self.core.me).collect()
    }

    /// Returns the name of an actor, if known. Nodes and services are always known; clients may not
    /// be.
    #[must_use]
    pub fn name(&self, actor: ActorId) -> Option<&str> {
        self.core.roster.name(actor)
    }

    /// Returns the id of the node or service with this name.
    #[must_use]
    pub fn actor(&self, name: &str) -> Option<ActorId> {
        self.core.roster.id(name)
    }

    /// Returns the incarnation number, which starts at 0 and increases with each restart.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.core.incarnation
    }
}

/// Time and randomness.
impl<N: Node> Ctx<'_, N> {
    /// Returns the time on the node's monotonic clock, which may run fast or slow but never
    /// backwards.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.core.moment.now
    }

    /// Returns the node's wall-clock time in nanoseconds since 1970. The clock may jump in either
    /// direction, so no guarantee may depend on it.
    #[must_use]
    pub fn wall(&self) -> u64 {
        self.core.moment.wall
    }

    /// Returns a new random number generator on each call, keyed by the cause of this step. It does
    /// not borrow the context, so `ctx.arm(Duration(ctx.random().below(9)), timer)` compiles.
    #[must_use]
    pub fn random(&self) -> Random {
        self.core.random()
    }

    /// Arms `timer` to fire after the given delay, replacing an equal timer that is already armed.
    pub fn arm(&mut self, after: Duration, timer: N::Timer) {
        self.core.arm_timer(after, timer, self.fx);
    }

    /// Cancels a timer. This only saves work; correctness never depends on it.
    pub fn disarm(&mut self, timer: N::Timer) {
        self.core.disarm_timer(timer);
    }
}

/// Messages.
impl<N: Node> Ctx<'_, N> {
    /// Sends `message` once all of this node's writes so far, including those of this step, are
    /// durable.
    pub fn send(&mut self, to: ActorId, message: &N::Message) {
        self.core.send_message(to, None, message, None, self.fx);
    }

    /// Sends `message` at the end of this step without waiting for writes to become durable. Also
    /// requests a notification, like [`Ctx::notify_when_durable`].
    pub fn send_early(&mut self, to: ActorId, message: &N::Message) {
        self.core.send_message(to, None, message, Some(SendCondition::Now), self.fx);
        self.core.notify_when_durable();
    }

    /// Sends `message` once the writes up to `position` are durable, without waiting for later
    /// ones. It may overtake an earlier [`Ctx::send`].
    pub fn send_after(&mut self, position: Position, to: ActorId, message: &N::Message) {
        self.core.send_message(to, None, message, Some(SendCondition::After(position)), self.fx);
    }

    /// Sends `message` at the end of this step to this node's subscribed clients, if the runtime
    /// supports them. An announcement is represented as a message from the node to itself that is
    /// not a reply.
    pub fn announce(&mut self, message: &N::Message) {
        self.core.base.send_message(
            self.core.base.me,
            None,
            message,
            Some(SendCondition::Now),
            self.fx,
        );
    }

    /// Replies to a request once all of this node's writes so far, including those of this step,
    /// are durable. If the sender has no `msg_id`, the reply is sent as a plain message.
    pub fn reply(&mut self, to: Sender, message: &N::Message) {
        self.core.send_message(to.actor, to.msg_id, message, None, self.fx);
    }

    /// Replies to a request once the writes up to `position` are durable.
    pub fn reply_after(&mut self, position: Position, to: Sender, message: &N::Message) {
        self.core.send_message(
            to.actor,
            to.msg_id,
            message,
            Some(SendCondition::After(position)),
            self.fx,
        );
    }

    /// Replies to a request with an error; see [`code`](crate::code). Like any reply, it waits
    /// until the node's writes are durable.
    pub fn refuse(&mut self, to: Sender, code: u64, text: impl Into<String>) {
        let refusal = Refusal { code, text: text.into() };
        self.core.refuse(to, &refusal, None, self.fx);
    }

    /// Replies to a request with an error once the writes up to `position` are durable.
    pub fn refuse_after(&mut self, position: Position, to: Sender, refusal: &Refusal) {
        self.core.refuse(to, refusal, Some(SendCondition::After(position)), self.fx);
    }

    /// Sends a request to `to` and stores `pending`. Exactly one
    /// [`Input::Reply`](crate::Input::Reply) follows, unless the node restarts first. The request
    /// waits for the disk like a [`Ctx::send`], but its timeout starts in this step.
    pub fn call(&mut self, to: ActorId, message: &N::Message, policy: Policy, pending: N::Pending) {
        self.core.call(to, message, policy, pending, self.fx);
    }

    /// Sends a request to all `peers`, in ascending id order, and collects replies until `need` is
    /// met. Exactly one [`Input::Quorum`](crate::Input::Quorum) follows, unless the node restarts
    /// first.
    ///
    /// The caller never sends the request to itself. If it is a member of `need` (or, with
    /// [`QuorumRequirement::Count`], one of the peers), it counts toward the quorum as soon as the
    /// writes of this step are durable.
    pub fn call_quorum(
        &mut self,
        peers: &[ActorId],
        message: &N::Message,
        need: QuorumRequirement,
        policy: Policy,
        pending: N::Pending,
    ) {
        self.call_quorum_where(
            QuorumRequest { peers, need, policy, counts: None },
            message,
            pending,
        );
    }

    /// Like [`Ctx::call_quorum`], but with a predicate that selects which replies count. Any other
    /// reply is treated as a refusal by that peer.
    pub fn call_quorum_where(
        &mut self,
        request: QuorumRequest<'_, N>,
        message: &N::Message,
        pending: N::Pending,
    ) {
        self.core.call_quorum(request, message, pending, self.fx);
    }
}

/// Disk.
impl<N: Node> Ctx<'_, N> {
    /// Returns a handle to the node's files.
    pub fn disk(&mut self) -> Files<'_> {
        let DriverBase { written, halt_reason, .. } = &mut self.core.base;
        Files { written, halt_reason, disk: self.disk, fx: self.fx }
    }

    /// Returns the position of this node's latest write.
    #[must_use]
    pub fn position(&self) -> Position {
        self.core.written
    }

    /// Returns the position up to which this node's writes are durable.
    #[must_use]
    pub fn durable(&self) -> Position {
        self.core.durable
    }

    /// Requests an [`Input::Synced`](crate::Input::Synced) once all writes up to the end of this
    /// step are durable. None is delivered if they are already durable; check with
    /// [`Ctx::durable`].
    pub fn notify_when_durable(&mut self) {
        self.core.notify_when_durable();
    }

    /// Halts this incarnation at the end of the step. Messages from this step and messages that are
    /// waiting for a sync are never sent. Use this when the node can no longer uphold its
    /// guarantees, for example because its disk is corrupt. A write that fails with
    /// [`DiskError::Failed`] halts the node automatically.
    pub fn halt(&mut self, reason: impl Into<String>) {
        self.core.halt_reason.get_or_insert_with(|| reason.into());
    }
}

/// Diagnostics, which do not affect the run.
impl<N: Node> Ctx<'_, N> {
    /// Emits a note. `fields` is called only if the run is being observed.
    pub fn note(&mut self, name: &'static str, fields: impl FnOnce(&mut View)) {
        let mut view = View::default();
        if self.fx.observing {
            fields(&mut view);
        }
        self.fx.list.push(Effect::Note { name, fields: view });
    }

    /// Records a finding if `condition` is false.
    pub fn always(&mut self, condition: bool, name: &'static str) {
        if !condition {
            self.fx.list.push(Effect::Check { check: Check::Violated, name });
        }
    }

    /// Asserts that all nodes that report a value for this key report the same one, such as the
    /// leader of a term or the entry at an index. The World compares all claims in a run and
    /// reports a mismatch as a finding. Outside a test, `value` is not called.
    pub fn agree(&mut self, name: &'static str, key: u64, value: impl FnOnce() -> u64) {
        if self.fx.agreeing {
            self.fx.list.push(Effect::Agree { name, key, value: value() });
        }
    }

    /// Records that a goal was met if `condition` is true. A sweep reports the goals that it never
    /// met.
    pub fn sometimes(&mut self, condition: bool, name: &'static str) {
        if condition {
            self.fx.list.push(Effect::Check { check: Check::Met, name });
        } else if self.core.goals.insert(name) {
            self.fx.list.push(Effect::Check { check: Check::Named, name });
        }
    }

    /// Records that this point in the code was reached.
    pub fn reached(&mut self, name: &'static str) {
        self.fx.list.push(Effect::Check { check: Check::Reached, name });
    }

    /// Returns whether to misbehave here, in a way that the protocol must survive. The seed
    /// decides: each site is enabled in a quarter of the runs, and then fires on a quarter of the
    /// calls, in a different pattern in each incarnation. Always returns `false` outside a World.
    pub fn buggify(&mut self, name: &'static str) -> bool {
        self.core.buggify(name)
    }
}

impl<N: Node> fmt::Debug for Ctx<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ctx of {:?} at {:?}", self.core.me, self.core.moment.now)
    }
}

/// The full parameters of a quorum call.
pub struct QuorumRequest<'p, N: Node> {
    /// The peers to send the request to.
    pub peers: &'p [ActorId],
    /// The required quorum.
    pub need: QuorumRequirement,
    /// The timeout, and how often to retry peers that have not replied.
    pub policy: Policy,
    /// A predicate that selects the replies that count. With `None`, all replies except errors
    /// count.
    pub counts: Option<fn(&N::Message) -> bool>,
}

impl<N: Node> fmt::Debug for QuorumRequest<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ask {:?} of {:?}", self.need, self.peers)
    }
}

/// A handle to a node's files that numbers each write. See [`Disk`] for the guarantees of each
/// operation.
pub struct Files<'a> {
    written: &'a mut Position,
    halt_reason: &'a mut Option<String>,
    disk: &'a mut dyn Disk,
    fx: &'a mut Effects,
}

impl Files<'_> {
    /// Replaces the value of a cell.
    ///
    /// # Errors
    /// See [`Disk::put`].
    pub fn put(&mut self, cell: &str, value: &[u8]) -> Result<Position, DiskError> {
        let done = self.disk.put(cell, value);
        self.halt_on_device_error(done)?;
        Ok(self.record_write(cell, value.len()))
    }

    /// Reads the value of a cell.
    ///
    /// # Errors
    /// See [`Disk::get`].
    pub fn get(&mut self, cell: &str) -> Result<Option<Vec<u8>>, DiskError> {
        let value = self.disk.get(cell);
        let bytes = value.as_ref().map_or(0, |value| value.as_ref().map_or(0, Vec::len));
        self.record_read(bytes);
        value
    }

    /// Appends a record and returns its index.
    ///
    /// # Errors
    /// See [`Disk::append`].
    #[inline]
    pub fn append(
        &mut self,
        log: &str,
        term: u64,
        kind: u8,
        payload: &[u8],
    ) -> Result<u64, DiskError> {
        let done = self.disk.append(log, term, kind, payload);
        let index = self.halt_on_device_error(done)?;
        self.record_write(log, payload.len());
        Ok(index)
    }

    /// Removes the record at `index` and all later records.
    ///
    /// # Errors
    /// See [`Disk::truncate_from`].
    pub fn truncate_from(&mut self, log: &str, index: u64) -> Result<Position, DiskError> {
        let done = self.disk.truncate_from(log, index);
        self.halt_on_device_error(done)?;
        Ok(self.record_write(log, 0))
    }

    /// Discards all records up to and including `index`.
    ///
    /// # Errors
    /// See [`Disk::compact`].
    pub fn compact(&mut self, log: &str, index: u64) -> Result<Position, DiskError> {
        let done = self.disk.compact(log, index);
        self.halt_on_device_error(done)?;
        Ok(self.record_write(log, 0))
    }

    /// Returns the index range of a log.
    ///
    /// # Errors
    /// See [`Disk::bounds`].
    pub fn bounds(&mut self, log: &str) -> Result<Bounds, DiskError> {
        self.disk.bounds(log)
    }

    /// Passes records to `sink`; see [`Disk::read`].
    ///
    /// # Errors
    /// See [`Disk::read`].
    pub fn read(
        &mut self,
        log: &str,
        from: u64,
        upto: u64,
        mut sink: impl FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        let mut bytes = 0;
        let next = self.disk.read(log, from, upto, &mut |record| {
            bytes += record.payload.len();
            sink(record);
        });
        self.record_read(bytes);
        next
    }

    /// Passes every record of a log to `sink`, reading in batches of the maximum size.
    ///
    /// # Errors
    /// See [`Disk::read`].
    pub fn read_all(
        &mut self,
        log: &str,
        mut sink: impl FnMut(Record<'_>),
    ) -> Result<(), DiskError> {
        let Bounds { first, next } = self.disk.bounds(log)?;
        let mut from = first;
        while from < next {
            from = self.read(log, from, next, &mut sink)?;
        }
        Ok(())
    }

    /// Returns `true` if only the reserve for short writes is left; see [`Disk::is_nearly_full`].
    pub fn is_nearly_full(&mut self) -> bool {
        self.disk.is_nearly_full()
    }

    /// Sets space aside for a log; see [`Disk::set_headroom`].
    pub fn set_headroom(&mut self, log: &str, bytes: u64) {
        self.disk.set_headroom(log, bytes);
    }

    /// Returns the space that is not set aside; see [`Disk::free_bytes`].
    pub fn free_bytes(&mut self) -> Option<u64> {
        self.disk.free_bytes()
    }

    /// Announces a compaction; see [`Disk::prepare_compaction`].
    pub fn prepare_compaction(&mut self, log: &str) {
        self.disk.prepare_compaction(log);
    }

    /// Returns the position of the node's latest write.
    #[must_use]
    pub fn position(&self) -> Position {
        *self.written
    }

    /// Halts the node if the device failed the write, because the disk's contents are then unknown.
    fn halt_on_device_error<T>(&mut self, done: Result<T, DiskError>) -> Result<T, DiskError> {
        if let Err(error @ DiskError::Failed(_)) = &done {
            self.halt_reason.get_or_insert_with(|| alloc::format!("a write to the disk: {error}"));
        }
        done
    }

    fn record_read(&mut self, bytes: usize) {
        self.fx.reads.calls = self.fx.reads.calls.saturating_add(1);
        self.fx.reads.bytes += bytes as u64;
    }

    #[inline]
    fn record_write(&mut self, file: &str, bytes: usize) -> Position {
        self.written.0 += 1;
        let position = *self.written;
        if self.fx.observing {
            self.fx.list.push(Effect::Wrote { file: String::from(file), bytes, position });
        }
        position
    }
}

impl fmt::Debug for Files<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Files written up to {}", self.written.0)
    }
}

/// Returns the name of a message, for use in tables.
pub(crate) fn message_name<M: Wire>(message: &M) -> Cow<'static, str> {
    message.name()
}
