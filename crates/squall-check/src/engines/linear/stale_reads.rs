//! Detects, without a search, observations of a value that had definitely been overwritten.
//!
//! The last write before an observation must have set the observed value. An observation is
//! therefore impossible if every operation that could have set its value was followed, before the
//! observation began, by one that observed or set a different value.

use super::op::Op;
use super::prepare::PreparedOps;
use super::register::{Action, INITIAL_ID};

/// A summary of a set of operations: their earliest end, and the earliest end among those that show
/// a different value from the one that ends first.
#[derive(Clone, Copy)]
struct EarliestEnds {
    end: usize,
    /// The value shown by the first operation to end, or [`NO_VALUE`] if that is a compare-and-set.
    value: u32,
    other_end: usize,
}

/// A marker that differs from every real value.
const NO_VALUE: u32 = u32::MAX;

impl EarliestEnds {
    const EMPTY: Self = Self { end: usize::MAX, value: NO_VALUE, other_end: usize::MAX };

    /// Returns the summary with one more operation included.
    fn with_op(self, op: &Op) -> Self {
        let value = match op.action {
            Action::Read(value) | Action::Write(value) => value,
            Action::Cas(..) => NO_VALUE,
            Action::FailedCas(_) => return self,
        };
        let end = op.end().unwrap_or(usize::MAX);
        if end < self.end {
            let other_end = if value == self.value { self.other_end } else { self.end };
            Self { end, value, other_end }
        } else if value == self.value {
            self
        } else {
            Self { other_end: end.min(self.other_end), ..self }
        }
    }

    /// Returns the earliest end of an operation that shows a value other than `value`.
    fn earliest_end_excluding(self, value: u32) -> usize {
        if value == self.value { self.other_end } else { self.end }
    }
}

/// Returns whether any operation observed a value that had already been overwritten.
pub(super) fn has_stale_read(prepared: &PreparedOps) -> bool {
    let closed = &prepared.closed;
    // For each operation, the summary of it and all that begin later.
    let mut suffix_ends = vec![EarliestEnds::EMPTY; closed.len() + 1];
    for (at, op) in closed.iter().enumerate().rev() {
        suffix_ends[at] = suffix_ends[at + 1].with_op(op);
    }
    // For each value, the latest time until which the writes begun so far could have kept it in
    // place.
    let mut until = vec![0; prepared.values_count];
    until[INITIAL_ID as usize] = suffix_ends[0].earliest_end_excluding(INITIAL_ID);
    // For each value, the time from which an open operation could set it.
    let mut open_since = vec![usize::MAX; prepared.values_count];
    for (op, value) in prepared.open.iter().filter_map(|op| Some((op, op.action.produced_state()?)))
    {
        let since = &mut open_since[value as usize];
        *since = op.start().min(*since);
    }
    let met =
        closed.iter().filter_map(|op| Some((op.end()?, op.start(), op.action.expected_state()?)));
    let mut met: Vec<(usize, usize, u32)> = met.collect();
    met.sort_unstable();
    let mut begun = closed.iter().enumerate().peekable();
    met.into_iter().any(|(end, start, value)| {
        while let Some((at, op)) = begun.next_if(|(_, op)| op.start() < end) {
            if let (Some(value), Some(end)) = (op.action.produced_state(), op.end()) {
                let next = at + closed[at..].partition_point(|later| later.start() < end);
                let until = &mut until[value as usize];
                *until = suffix_ends[next].earliest_end_excluding(value).max(*until);
            }
        }
        until[value as usize] < start && end < open_since[value as usize]
    })
}
