//! The `async` API, which lets a node write `let v = kv.read(k).await?`.
//!
//! [`Async`] turns a type that handles each message with a future into a [`Node`]. The futures are
//! stored in a table and polled only when their node receives an input, in ascending task order and
//! with a no-op waker. Nothing else drives them, so an `async` node is as deterministic as a
//! handler-style node and sends the same messages.
//!
//! State is accessible only through [`Cx::with`], so that no borrow lives across an `.await`. Disk
//! operations are awaited, and resolve within the same step.
//!
//! An `async` node can be replayed from the start, but it cannot be cloned and is not `Send`.

mod command;
mod cx;

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::fmt;
use core::future::Future;
use core::pin::Pin;
use core::task::{Context, Poll, Waker};

use squall_collections::{SortedMap, SortedSet};

use self::command::{Command, OpResult};
pub use self::cx::{Cx, StoredRecord};
use crate::{Ctx, Input, Node, Sender, View, Wire};

/// A node whose handlers are futures. Implementors may write `async fn`.
pub trait AsyncNode: Sized + 'static {
    /// The type of the messages that the node sends and receives.
    type Message: Wire + Clone + fmt::Debug + 'static;

    /// Runs at the start of every incarnation. Messages that arrive before it finishes are handled
    /// concurrently.
    fn start(cx: Cx<Self>) -> impl Future<Output = ()> + 'static {
        drop(cx);
        async {}
    }

    /// Handles one message.
    fn handle(
        cx: Cx<Self>,
        from: Sender,
        body: Self::Message,
    ) -> impl Future<Output = ()> + 'static;

    /// Writes a few named values that describe the node's state.
    fn view(&self, out: &mut View) {
        let _: &mut View = out;
    }
}

/// The id of an operation that a task is waiting for.
pub(crate) type OpId = u64;
type TaskId = u64;
type Task = Pin<Box<dyn Future<Output = ()>>>;

/// An adapter that implements [`Node`] for an `async` node.
pub struct Async<A: AsyncNode> {
    shared: Rc<RefCell<SharedState<A>>>,
    tasks: SortedMap<TaskId, Task>,
    task_id_counter: TaskId,
}

/// State shared between the node and its tasks. It is never borrowed for longer than one method
/// call.
pub(crate) struct SharedState<A: AsyncNode> {
    pub(crate) state: A,
    pub(crate) snapshot: cx::ContextSnapshot,
    pub(crate) op_id_counter: OpId,
    pub(crate) commands: Vec<Command<A::Message>>,
    pub(crate) spawned: Vec<Task>,
    pub(crate) results: SortedMap<OpId, OpResult<A::Message>>,
    pub(crate) running: TaskId,
    /// The task that is waiting for each operation. Dropping a future removes its entry.
    pub(crate) waiting: SortedMap<OpId, TaskId>,
    /// Tasks to poll, because an operation that they were waiting for has completed.
    pub(crate) woken: SortedSet<TaskId>,
}

impl<A: AsyncNode> Async<A> {
    /// Creates a node with this initial state.
    #[must_use]
    pub fn new(state: A) -> Self {
        let shared = SharedState {
            state,
            snapshot: cx::ContextSnapshot::default(),
            op_id_counter: 0,
            commands: Vec::new(),
            spawned: Vec::new(),
            results: SortedMap::new(),
            running: 0,
            waiting: SortedMap::new(),
            woken: SortedSet::new(),
        };
        Self { shared: Rc::new(RefCell::new(shared)), tasks: SortedMap::new(), task_id_counter: 0 }
    }

    fn add_task(&mut self, task: Task) -> TaskId {
        self.task_id_counter += 1;
        self.tasks.insert(self.task_id_counter, task);
        self.task_id_counter
    }

    /// Polls a task, then every task that is woken or spawned as a result, until none can make
    /// progress.
    fn run_until_stalled(&mut self, first: TaskId, ctx: &mut Ctx<'_, Self>) {
        let mut next = Some(first);
        while let Some(id) = next {
            self.poll_task(id, ctx);
            let spawned = core::mem::take(&mut self.shared.borrow_mut().spawned);
            for task in spawned {
                let id = self.add_task(task);
                self.shared.borrow_mut().woken.insert(id);
            }
            next = self.shared.borrow_mut().woken.pop_first();
        }
    }

    fn poll_task(&mut self, id: TaskId, ctx: &mut Ctx<'_, Self>) {
        let Some(task) = self.tasks.get_mut(&id) else { return };
        {
            let mut shared = self.shared.borrow_mut();
            shared.running = id;
            shared.snapshot.load_from(ctx);
        }
        let polled = task.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        if polled == Poll::Ready(()) {
            self.tasks.remove(&id);
        }
        let commands = {
            let mut shared = self.shared.borrow_mut();
            shared.snapshot.store_to(ctx);
            core::mem::take(&mut shared.commands)
        };
        for command in commands {
            if let Some((op, done)) = command.execute(ctx) {
                self.shared.borrow_mut().wake(op, done);
            }
        }
    }

    /// Completes an operation and resumes the task that is waiting for it, if any.
    fn complete(&mut self, op: OpId, done: OpResult<A::Message>, ctx: &mut Ctx<'_, Self>) {
        self.shared.borrow_mut().wake(op, done);
        let woken = self.shared.borrow_mut().woken.pop_first();
        if let Some(task) = woken {
            self.run_until_stalled(task, ctx);
        }
    }
}

impl<A: AsyncNode> SharedState<A> {
    /// Stores the result of an operation and wakes the task that is waiting for it, if any.
    fn wake(&mut self, op: OpId, done: OpResult<A::Message>) {
        if let Some(&task) = self.waiting.get(&op) {
            self.results.insert(op, done);
            self.woken.insert(task);
        }
    }
}

impl<A: AsyncNode> Node for Async<A> {
    type Message = A::Message;
    type Timer = OpId;
    type Pending = OpId;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let cx = Cx::new(Rc::clone(&self.shared));
        match input {
            Input::Start => {
                let task = self.add_task(Box::pin(A::start(cx)));
                self.run_until_stalled(task, ctx);
            }
            Input::Message { from, body } => {
                let task = self.add_task(Box::pin(A::handle(cx, from, body)));
                self.run_until_stalled(task, ctx);
            }
            Input::Timer(op) => self.complete(op, OpResult::Slept, ctx),
            Input::Reply { pending: op, outcome } => {
                self.complete(op, OpResult::Reply(outcome), ctx);
            }
            Input::Quorum { pending: op, outcome } => {
                self.complete(op, OpResult::Quorum(outcome), ctx);
            }
            Input::Synced(_) | Input::Disk(_) | Input::PeerGone { .. } | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        self.shared.borrow().state.view(out);
    }
}

impl<A: AsyncNode> fmt::Debug for Async<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Async with {} tasks", self.tasks.len())
    }
}
