//! A compact representation of operations for the search, since large histories have millions of
//! them.

use squall_history::{Operation, PackedOperations};

use super::register::Action;
use crate::base::intern::to_u32;

/// An operation on an object, by default a register.
#[derive(Clone, Copy, Debug)]
pub(super) struct Op<A = Action> {
    pub action: A,
    /// Index among the history's operations.
    index: u32,
    start: u32,
    /// The completion time, or [`OPEN_END`].
    end: u32,
}

/// Storing a reference instead of numbers would double the size.
const _: () = assert!(size_of::<Op>() == 24);

/// The end time of an open operation, whose outcome is unknown.
const OPEN_END: u32 = u32::MAX;

impl<A> Op<A> {
    /// Creates an `Op` for the history's operation at `index`.
    pub(super) fn new(action: A, index: u32, operation: &Operation<'_>) -> Self {
        let start = to_u32(2 * operation.start);
        Self { action, index, start, end: OPEN_END }.with_end(operation.end.map(|place| 2 * place))
    }

    /// Returns the start time: twice the position of the invocation.
    pub(super) fn start(&self) -> usize {
        self.start as usize
    }

    /// Returns the end time: twice the position of the completion, minus one if the end is derived.
    /// Returns `None` for an open operation.
    pub(super) fn end(&self) -> Option<usize> {
        (self.end != OPEN_END).then_some(self.end as usize)
    }

    /// Returns a copy with a different end.
    pub(super) fn with_end(self, end: Option<usize>) -> Self {
        Self { end: end.map_or(OPEN_END, to_u32), ..self }
    }

    /// Returns a copy with a different action.
    pub(super) fn with_action<B>(&self, action: B) -> Op<B> {
        Op { action, index: self.index, start: self.start, end: self.end }
    }

    /// Returns the operation as known at `time`: still open if it ended later.
    pub(super) fn at_time(self, time: usize) -> Self {
        let end = self.end().filter(|&end| end <= time);
        self.with_end(end)
    }

    /// Returns the original operation from the history.
    pub(super) fn original_operation<'h>(
        &self,
        operations: &PackedOperations<'h>,
    ) -> Operation<'h> {
        operations.get(self.index as usize).expect("the index refers to one of these operations")
    }
}
