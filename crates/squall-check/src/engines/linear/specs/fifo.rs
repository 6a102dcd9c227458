//! A first-in, first-out queue.

use std::collections::VecDeque;

use squall_history::Value;

use crate::engines::linear::spec::{Call, FastPathResult, OpParseError, Spec, TimedOp};
use crate::engines::linear::special_cases::check_queue;

/// A queue. `enqueue` adds a non-nil value, `dequeue` removes and returns the oldest one, and
/// `peek` returns it without removing it. An empty queue returns nil.
#[derive(Clone, Copy, Debug)]
pub struct Fifo;

/// An operation on a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Enqueued this value.
    Enqueue(Value),
    /// Dequeued this value, or nil if the queue was empty.
    Dequeue(Value),
    /// Dequeued the oldest value, with an unknown result.
    DequeueUnknown,
    /// Observed this value, or nil if the queue was empty.
    Peek(Value),
}

impl Spec for Fifo {
    type State = VecDeque<Value>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        VecDeque::new()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        match (call.f, call.result) {
            ("enqueue", _) if call.argument.is_nil() => Err("nil cannot be enqueued".into()),
            ("enqueue", _) => {
                call.response()?;
                Ok(Some(Op::Enqueue(call.argument.clone())))
            }
            ("dequeue", Some(result)) => Ok(Some(Op::Dequeue(result.clone()))),
            ("dequeue", None) => Ok(Some(Op::DequeueUnknown)),
            ("peek", result) => Ok(result.map(|result| Op::Peek(result.clone()))),
            _ => Err("a queue supports only enqueue, dequeue and peek".into()),
        }
    }

    fn step(&self, state: &Self::State, op: &Op) -> Option<Self::State> {
        let oldest = state.front().unwrap_or(&Value::Nil);
        // Reserve space for one more item, because growing the copy would double its capacity.
        let mut after = VecDeque::with_capacity(state.len() + 1);
        after.extend(state.iter().cloned());
        match op {
            Op::Enqueue(value) => after.push_back(value.clone()),
            Op::Peek(value) if value == oldest => {}
            Op::Dequeue(value) if value == oldest => drop(after.pop_front()),
            Op::DequeueUnknown => drop(after.pop_front()),
            Op::Peek(_) | Op::Dequeue(_) => return None,
        }
        Some(after)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::list(state.iter().cloned()).to_edn()
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Peek(_) | Op::Dequeue(Value::Nil))
    }

    fn is_total(&self, op: &Op) -> bool {
        matches!(op, Op::Enqueue(_) | Op::DequeueUnknown)
    }

    /// An enqueue is droppable if its value was never observed: an order in which an open dequeue
    /// removed it stays valid without both.
    fn is_droppable(&self, open: &Op, closed: &[&Op]) -> bool {
        let Op::Enqueue(value) = open else { return false };
        !closed.iter().any(|op| matches!(op, Op::Dequeue(got) | Op::Peek(got) if got == value))
    }

    fn state_size(&self, state: &Self::State) -> usize {
        (state.len() + 2) * size_of::<Value>()
    }

    fn special_case(&self, ops: &[TimedOp<'_, Op>]) -> FastPathResult {
        check_queue(ops)
    }
}
