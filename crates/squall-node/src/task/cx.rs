//! The context of a task. It mirrors `Ctx`, but operations that wait return futures.

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::fmt;
use core::future::Future;
use core::pin::Pin;
use core::task::{Context, Poll};

use super::command::{Command, DiskCommand, OpResult};
use super::{Async, AsyncNode, OpId, SharedState};
use crate::driver::RngState;
use crate::{
    ActorId, Ctx, DiskError, Duration, Instant, Outcome, Policy, Position, QuorumOutcome,
    QuorumRequirement, Random, Roster, Sender, View,
};

/// A task's interface to its runtime. This handle is cheap to clone.
pub struct Cx<A: AsyncNode>(Rc<RefCell<SharedState<A>>>);

/// A log record that owns its payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// The index in the log, starting at 1.
    pub index: u64,
    /// A node-defined number, such as a Raft term.
    pub term: u64,
    /// A node-defined tag.
    pub kind: u8,
    /// The contents of the record.
    pub payload: Vec<u8>,
}

/// A snapshot of the context for tasks to read, refreshed before each poll.
#[derive(Default)]
pub(crate) struct ContextSnapshot {
    me: Option<ActorId>,
    members: Option<Arc<[ActorId]>>,
    roster: Option<Arc<Roster>>,
    now: Instant,
    wall: u64,
    written: Position,
    durable: Position,
    incarnation: u32,
    observing: bool,
    draws: RngState,
}

impl ContextSnapshot {
    pub(super) fn load_from<A: AsyncNode>(&mut self, ctx: &Ctx<'_, Async<A>>) {
        self.me = Some(ctx.me());
        self.members.get_or_insert_with(|| Arc::clone(&ctx.core.members));
        self.roster = Some(Arc::clone(&ctx.core.roster));
        (self.now, self.wall) = (ctx.now(), ctx.wall());
        (self.written, self.durable) = (ctx.position(), ctx.durable());
        self.incarnation = ctx.incarnation();
        self.observing = ctx.fx.observing;
        self.draws = ctx.core.rng_state();
    }

    pub(super) fn store_to<A: AsyncNode>(&self, ctx: &Ctx<'_, Async<A>>) {
        ctx.core.set_rng_state(self.draws);
    }
}

impl<A: AsyncNode> Cx<A> {
    pub(super) fn new(shared: Rc<RefCell<SharedState<A>>>) -> Self {
        Self(shared)
    }

    /// Calls `f` with mutable access to the node's state.
    ///
    /// # Panics
    /// Panics if `f` itself uses this context.
    pub fn with<T>(&self, f: impl FnOnce(&mut A) -> T) -> T {
        f(&mut self.0.borrow_mut().state)
    }

    /// Returns this node's id.
    #[must_use]
    pub fn me(&self) -> ActorId {
        self.0.borrow().snapshot.me.expect("a task runs only within a step")
    }

    /// Returns all server nodes in the cluster, including this one, in ascending id order.
    #[must_use]
    pub fn members(&self) -> Arc<[ActorId]> {
        let shared = self.0.borrow();
        shared.snapshot.members.clone().expect("a task runs only within a step")
    }

    /// Returns the id of the node or service with this name.
    #[must_use]
    pub fn actor(&self, name: &str) -> Option<ActorId> {
        self.0.borrow().snapshot.roster.as_ref().and_then(|roster| roster.id(name))
    }

    /// Returns the incarnation number, starting at 0.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.0.borrow().snapshot.incarnation
    }

    /// Returns the time on the node's monotonic clock.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.0.borrow().snapshot.now
    }

    /// Returns the node's wall-clock time in nanoseconds since 1970.
    #[must_use]
    pub fn wall(&self) -> u64 {
        self.0.borrow().snapshot.wall
    }

    /// Returns a new random number generator on each call, like [`Ctx::random`].
    #[must_use]
    pub fn random(&self) -> Random {
        let draws = &mut self.0.borrow_mut().snapshot.draws;
        draws.next += 1;
        RngState { next: draws.next - 1, ..*draws }.into_random()
    }

    /// Returns the node's write position at the time this task was polled.
    #[must_use]
    pub fn position(&self) -> Position {
        self.0.borrow().snapshot.written
    }

    /// Returns the node's durable position at the time this task was polled.
    #[must_use]
    pub fn durable(&self) -> Position {
        self.0.borrow().snapshot.durable
    }

    /// See [`Ctx::send`].
    pub fn send(&self, to: ActorId, message: A::Message) {
        self.push_command(Command::Send(to, message));
    }

    /// Like [`Ctx::send_early`], but without the durability notification.
    pub fn send_early(&self, to: ActorId, message: A::Message) {
        self.push_command(Command::SendEarly(to, message));
    }

    /// See [`Ctx::send_after`].
    pub fn send_after(&self, position: Position, to: ActorId, message: A::Message) {
        self.push_command(Command::SendAfter(position, to, message));
    }

    /// See [`Ctx::reply`].
    pub fn reply(&self, to: Sender, message: A::Message) {
        self.push_command(Command::Reply(to, message));
    }

    /// See [`Ctx::reply_after`].
    pub fn reply_after(&self, position: Position, to: Sender, message: A::Message) {
        self.push_command(Command::ReplyAfter(position, to, message));
    }

    /// See [`Ctx::refuse`].
    pub fn refuse(&self, to: Sender, code: u64, text: impl Into<String>) {
        self.push_command(Command::Refuse(to, code, text.into()));
    }

    /// See [`Ctx::halt`].
    pub fn halt(&self, reason: impl Into<String>) {
        self.push_command(Command::Halt(reason.into()));
    }

    /// See [`Ctx::always`].
    pub fn always(&self, condition: bool, name: &'static str) {
        self.push_command(Command::Always { condition, name });
    }

    /// See [`Ctx::sometimes`].
    pub fn sometimes(&self, condition: bool, name: &'static str) {
        self.push_command(Command::Sometimes { condition, name });
    }

    /// See [`Ctx::reached`].
    pub fn reached(&self, name: &'static str) {
        self.push_command(Command::Reached { name });
    }

    /// See [`Ctx::note`].
    pub fn note(&self, name: &'static str, fields: impl FnOnce(&mut View)) {
        let mut view = View::default();
        if self.0.borrow().snapshot.observing {
            fields(&mut view);
        }
        self.push_command(Command::Note { name, fields: view });
    }

    /// Sends a request to `to` and waits for the result.
    pub fn call(
        &self,
        to: ActorId,
        message: A::Message,
        policy: Policy,
    ) -> impl Future<Output = Outcome<A::Message>> + use<A> {
        self.submit_op(
            |op| Command::Call { op, to, message, policy },
            |done| match done {
                OpResult::Reply(outcome) => Some(outcome),
                _ => None,
            },
        )
    }

    /// Sends a request to all `peers` and waits until `need` is met or can no longer be met.
    pub fn call_quorum(
        &self,
        peers: &[ActorId],
        message: A::Message,
        need: QuorumRequirement,
        policy: Policy,
    ) -> impl Future<Output = QuorumOutcome<A::Message>> + use<A> {
        let peers = peers.to_vec();
        self.submit_op(
            |op| Command::Quorum { op, peers, message, need, policy },
            |done| match done {
                OpResult::Quorum(outcome) => Some(outcome),
                _ => None,
            },
        )
    }

    /// Waits for the given duration, measured on the node's clock.
    pub fn sleep(&self, after: Duration) -> impl Future<Output = ()> + use<A> {
        self.submit_op(
            |op| Command::Sleep { op, after },
            |done| matches!(done, OpResult::Slept).then_some(()),
        )
    }

    /// Spawns a task that runs concurrently with this one.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.0.borrow_mut().spawned.push(Box::pin(task));
    }

    /// Like [`Files::put`](crate::Files::put). The future resolves within the same step.
    pub fn put(
        &self,
        cell: &str,
        value: &[u8],
    ) -> impl Future<Output = Result<Position, DiskError>> + use<A> {
        self.submit_write(DiskCommand::Put { cell: cell.into(), value: value.into() })
    }

    /// Like [`Files::get`](crate::Files::get). The future resolves within the same step.
    pub fn get(
        &self,
        cell: &str,
    ) -> impl Future<Output = Result<Option<Vec<u8>>, DiskError>> + use<A> {
        self.submit_disk_op(DiskCommand::Get { cell: cell.into() }, |done| match done {
            OpResult::Value(value) => Some(value),
            _ => None,
        })
    }

    /// Like [`Files::append`](crate::Files::append). The future resolves within the same step.
    pub fn append(
        &self,
        log: &str,
        term: u64,
        kind: u8,
        payload: &[u8],
    ) -> impl Future<Output = Result<u64, DiskError>> + use<A> {
        let payload = payload.to_vec();
        self.submit_disk_op(DiskCommand::Append { log: log.into(), term, kind, payload }, |done| {
            match done {
                OpResult::Index(index) => Some(index),
                _ => None,
            }
        })
    }

    /// See [`Files::truncate_from`](crate::Files::truncate_from).
    pub fn truncate_from(
        &self,
        log: &str,
        index: u64,
    ) -> impl Future<Output = Result<Position, DiskError>> + use<A> {
        self.submit_write(DiskCommand::TruncateFrom { log: log.into(), index })
    }

    /// See [`Files::compact`](crate::Files::compact).
    pub fn compact(
        &self,
        log: &str,
        index: u64,
    ) -> impl Future<Output = Result<Position, DiskError>> + use<A> {
        self.submit_write(DiskCommand::Compact { log: log.into(), index })
    }

    /// Like [`Files::read_all`](crate::Files::read_all). The future resolves within the same step.
    pub fn read_all(
        &self,
        log: &str,
    ) -> impl Future<Output = Result<Vec<StoredRecord>, DiskError>> + use<A> {
        self.submit_disk_op(DiskCommand::ReadAll { log: log.into() }, |done| match done {
            OpResult::Records(records) => Some(records),
            _ => None,
        })
    }

    fn submit_write(
        &self,
        command: DiskCommand,
    ) -> impl Future<Output = Result<Position, DiskError>> + use<A> {
        self.submit_disk_op(command, |done| match done {
            OpResult::Written(position) => Some(position),
            _ => None,
        })
    }

    fn submit_disk_op<T>(
        &self,
        command: DiskCommand,
        take: fn(OpResult<A::Message>) -> Option<T>,
    ) -> OpFuture<A, T> {
        self.submit_op(|op| Command::Disk { op, command }, take)
    }

    fn submit_op<T>(
        &self,
        command: impl FnOnce(OpId) -> Command<A::Message>,
        extract: fn(OpResult<A::Message>) -> Option<T>,
    ) -> OpFuture<A, T> {
        let op = {
            let mut shared = self.0.borrow_mut();
            shared.op_id_counter += 1;
            let op = shared.op_id_counter;
            let running = shared.running;
            // Register the waiter now, because the result may arrive within this step.
            shared.waiting.insert(op, running);
            op
        };
        self.push_command(command(op));
        OpFuture { shared: Rc::clone(&self.0), op, extract }
    }

    fn push_command(&self, command: Command<A::Message>) {
        self.0.borrow_mut().commands.push(command);
    }
}

/// A future for the result of one operation.
struct OpFuture<A: AsyncNode, T> {
    shared: Rc<RefCell<SharedState<A>>>,
    op: OpId,
    extract: fn(OpResult<A::Message>) -> Option<T>,
}

impl<A: AsyncNode, T> Future for OpFuture<A, T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<T> {
        let mut shared = self.shared.borrow_mut();
        match shared.results.remove(&self.op).and_then(self.extract) {
            Some(value) => Poll::Ready(value),
            None => {
                let running = shared.running;
                shared.waiting.insert(self.op, running);
                Poll::Pending
            }
        }
    }
}

impl<A: AsyncNode, T> Drop for OpFuture<A, T> {
    fn drop(&mut self) {
        // The borrow fails only if the future is dropped inside `Cx::with`. Its result is then
        // ignored when it arrives.
        if let Ok(mut shared) = self.shared.try_borrow_mut() {
            shared.waiting.remove(&self.op);
            shared.results.remove(&self.op);
        }
    }
}

impl<A: AsyncNode> Clone for Cx<A> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<A: AsyncNode> fmt::Debug for Cx<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Cx")
    }
}
