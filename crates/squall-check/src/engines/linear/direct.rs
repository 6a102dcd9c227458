//! Greedy linearization of a register, without backtracking.
//!
//! This succeeds for most valid histories, because clients rarely conflict. An operation is
//! deferred until another one begins after its end, at which point it must have taken effect.
//! Observers are linearized as soon as they are legal. If an operation expects a different value, a
//! pending operation that sets that value goes first. Success proves that the history is
//! linearizable; failure proves nothing.

use super::prepare::Prepared;
use super::register::{Action, INITIAL};

/// Maximum number of concurrent operations. Beyond this, scanning them costs more than it saves.
const WAITING_MAX: usize = 32;

/// Returns whether the greedy strategy finds a valid order.
pub(super) fn has_order(prepared: &Prepared) -> bool {
    let mut order = Order { state: INITIAL, waiting: Vec::with_capacity(WAITING_MAX) };
    for op in &prepared.closed {
        while order.waiting.last().is_some_and(|(end, _)| *end < op.start()) {
            if !order.end_first() {
                return false;
            }
        }
        if op.action.is_observer() && op.action.step(order.state).is_some() {
            continue;
        }
        if order.waiting.len() == WAITING_MAX {
            return false;
        }
        let Some(end) = op.end() else { return false };
        let place = order.waiting.iter().rposition(|(other, _)| *other > end);
        order.waiting.insert(place.map_or(0, |place| place + 1), (end, op.action));
    }
    while !order.waiting.is_empty() {
        if !order.end_first() {
            return false;
        }
    }
    true
}

struct Order {
    state: u32,
    /// Pending operations with their end times, sorted so that the earliest end is last.
    waiting: Vec<(usize, Action)>,
}

impl Order {
    /// Linearizes the operation that ends first, if it is legal now or after one other operation.
    fn end_first(&mut self) -> bool {
        let Some((_, action)) = self.waiting.pop() else { return false };
        if action.step(self.state).is_none() {
            let helps = |(_, other): &(usize, Action)| {
                other.produces() == action.expects() && other.step(self.state).is_some()
            };
            let Some(place) = self.waiting.iter().rposition(helps) else { return false };
            let (_, other) = self.waiting.remove(place);
            self.take(other);
        }
        self.take(action)
    }

    /// Linearizes an operation, followed by all observers that it makes legal. Returns `false` if
    /// it is illegal.
    fn take(&mut self, action: Action) -> bool {
        let Some(after) = action.step(self.state) else { return false };
        if after != self.state {
            self.state = after;
            self.waiting.retain(|(_, other)| !other.is_observer() || other.step(after).is_none());
        }
        true
    }
}
