//! Detects, without a search, observed values that no operation could have written.

use squall_history::Operation;

use super::explain::PartitionOps;
use super::op::Op;
use super::register::{INITIAL_ID, Partition};
use crate::base::anomaly::{ABORTED_READ, Class, FUTURE_READ, THIN_AIR_READ};
use crate::base::intern::NO_ID;

/// An operation that observed a value the register cannot have held.
pub(super) struct ImpossibleRead<'h> {
    pub class: &'static Class,
    /// The operation that observed the value.
    pub op: Op,
    /// The operation that tried to write the value, but failed or began too late.
    pub source: Option<Operation<'h>>,
}

/// Returns the impossible observation that completed first, if any.
pub(super) fn first_impossible_read<'h>(part: &Partition<'h>) -> Option<ImpossibleRead<'h>> {
    // As operations are in order of invocation, the first producer of a value is the earliest.
    let mut producers = vec![NO_ID; part.value_count()];
    for (place, op) in (0..).zip(&part.ops) {
        if let Some(value) = op.action.produced_state() {
            let first = &mut producers[value as usize];
            *first = place.min(*first);
        }
    }
    let producer_of = |value: u32| part.ops.get(producers[value as usize] as usize);
    // Returns an operation's end and observed value, if that value is impossible.
    let impossible = |op: &Op| {
        let value = op.action.expected_state().filter(|&value| value != INITIAL_ID)?;
        let end = op.end()?;
        let is_possible = producer_of(value).is_some_and(|producer| producer.start() < end);
        (!is_possible).then_some((end, value))
    };
    let found =
        part.ops.iter().filter_map(|op| impossible(op).map(|(end, value)| (end, value, op)));
    let (_, value, op) = found.min_by_key(|(end, ..)| *end)?;
    let (class, source) = match producer_of(value) {
        Some(producer) => (&FUTURE_READ, Some(part.operation(producer))),
        None => match part.failed_writer(value) {
            Some(failed) => (&ABORTED_READ, Some(failed)),
            None => (&THIN_AIR_READ, None),
        },
    };
    Some(ImpossibleRead { class, op: *op, source })
}
