//! Greedy linearization of a register, without backtracking.
//!
//! This succeeds for most valid histories, because clients rarely conflict. An operation is
//! deferred until another one begins after its end, at which point it must have taken effect.
//! Observers are linearized as soon as they are legal. If an operation expects a different value, a
//! pending operation that sets that value goes first. Success proves that the history is
//! linearizable; failure proves nothing.

use super::prepare::PreparedOps;
use super::register::{Action, INITIAL_ID};

/// Maximum number of concurrent operations. Beyond this, scanning them costs more than it saves.
const CONCURRENT_MAX: usize = 32;

/// Returns whether the greedy strategy finds a valid order.
pub(super) fn has_greedy_order(prepared: &PreparedOps) -> bool {
    let mut order = GreedyOrder { state: INITIAL_ID, pending: Vec::with_capacity(CONCURRENT_MAX) };
    for op in &prepared.closed {
        while order.pending.last().is_some_and(|(end, _)| *end < op.start()) {
            if !order.linearize_earliest() {
                return false;
            }
        }
        if op.action.is_observer() && op.action.step(order.state).is_some() {
            continue;
        }
        if order.pending.len() == CONCURRENT_MAX {
            return false;
        }
        let Some(end) = op.end() else { return false };
        let place = order.pending.iter().rposition(|(other, _)| *other > end);
        order.pending.insert(place.map_or(0, |place| place + 1), (end, op.action));
    }
    while !order.pending.is_empty() {
        if !order.linearize_earliest() {
            return false;
        }
    }
    true
}

struct GreedyOrder {
    state: u32,
    /// Pending operations with their end times, sorted so that the earliest end is last.
    pending: Vec<(usize, Action)>,
}

impl GreedyOrder {
    /// Linearizes the operation that ends first, if it is legal now or after one other operation.
    fn linearize_earliest(&mut self) -> bool {
        let Some((_, action)) = self.pending.pop() else { return false };
        if action.step(self.state).is_none() {
            let helps = |(_, other): &(usize, Action)| {
                other.produced_state() == action.expected_state()
                    && other.step(self.state).is_some()
            };
            let Some(place) = self.pending.iter().rposition(helps) else { return false };
            let (_, other) = self.pending.remove(place);
            self.linearize(other);
        }
        self.linearize(action)
    }

    /// Linearizes an operation, followed by all observers that it makes legal. Returns `false` if
    /// it is illegal.
    fn linearize(&mut self, action: Action) -> bool {
        let Some(after) = action.step(self.state) else { return false };
        if after != self.state {
            self.state = after;
            self.pending.retain(|(_, other)| !other.is_observer() || other.step(after).is_none());
        }
        true
    }
}
