//! Prepares the input of the search: drops irrelevant operations and groups the open ones by
//! effect.
//!
//! An open operation, whose outcome is unknown, may take effect at any later time or never, so each
//! one can double the work. Three rules eliminate most of them:
//!
//! - *Rule U.* A value that no read returned and no compare-and-set expected is unobservable. An
//!   open operation that writes it is dropped, since any valid order stays valid without it. (This
//!   does not apply if failed compare-and-sets count as observations, because that value may be why
//!   they failed.)
//! - *Latest useful moment.* If an open operation is the only source of an observed value, it took
//!   effect before the first observer ended. It becomes a closed operation that ends there.
//! - *Classes.* Open operations with the same effect are interchangeable, and the earliest is
//!   always the best choice. A configuration records only how many of each class were used.

use squall_collections::SortedMap;

use super::op::Op;
use super::register::{Action, INITIAL_ID};
use super::{FailedCas, Options};

/// Open operations with the same effect.
pub(super) struct OpenOpGroup<A> {
    pub action: A,
    /// The members in order of invocation, as pairs of start time and index in `PreparedOps::open`.
    pub members: Vec<(usize, usize)>,
}

/// The operations of one key, prepared for a search.
pub(super) struct PreparedOps<A = Action> {
    /// Operations that definitely took effect, in order of invocation.
    pub closed: Vec<Op<A>>,
    /// Operations that may have taken effect.
    pub open: Vec<Op<A>>,
    /// The open operations, grouped by effect.
    pub classes: Vec<OpenOpGroup<A>>,
    pub values_count: usize,
    /// Whether failed compare-and-sets count as observations, so that an open operation can matter
    /// even if nothing expects its value.
    pub has_negative_observers: bool,
    /// Number of open operations before any were dropped.
    pub open_before_count: usize,
}

impl PreparedOps {
    /// Prepares register operations. `values_count` is the number of distinct values in their part.
    pub(super) fn for_register(ops: &[Op], values_count: usize, options: &Options) -> Self {
        let mut closed = Vec::with_capacity(ops.len());
        closed.extend(ops.iter().filter(|op| op.end().is_some()));
        // An open observer has no result to explain.
        let is_open = |op: &&Op| op.end().is_none() && !op.action.is_observer();
        let mut open: Vec<_> = ops.iter().filter(is_open).copied().collect();
        let open_before_count = open.len();
        let is_negative = |op: &Op| matches!(op.action, Action::FailedCas(_));
        let has_negative_observers =
            options.failed_cas == FailedCas::Observe && closed.iter().any(is_negative);
        if !has_negative_observers && !open.is_empty() {
            drop_unobservable_ops(&closed, &mut open, values_count);
        }
        if !open.is_empty() {
            close_sole_writers(&mut closed, &mut open, values_count);
        }
        Self {
            has_negative_observers,
            open_before_count,
            ..Self::group_by_effect(closed, open, values_count)
        }
    }
}

impl<A: Copy + Ord> PreparedOps<A> {
    /// Groups the open operations by effect, without dropping any.
    pub(super) fn group_by_effect(
        mut closed: Vec<Op<A>>,
        open: Vec<Op<A>>,
        values_count: usize,
    ) -> Self {
        closed.sort_by_key(Op::start);
        let mut classes: SortedMap<A, Vec<(usize, usize)>> = SortedMap::new();
        for (number, op) in open.iter().enumerate() {
            classes.entry(op.action).or_default().push((op.start(), number));
        }
        let classes =
            classes.into_iter().map(|(action, members)| OpenOpGroup { action, members }).collect();
        Self {
            closed,
            open_before_count: open.len(),
            open,
            classes,
            values_count,
            has_negative_observers: false,
        }
    }
}

/// Applies rule U from the module documentation.
fn drop_unobservable_ops(closed: &[Op], open: &mut Vec<Op>, values_count: usize) {
    let mut is_observable = vec![false; values_count];
    let mut unexplored = Vec::with_capacity(closed.len());
    unexplored.extend(closed.iter().filter_map(|op| op.action.expected_state()));
    let mut expected_by_source: SortedMap<u32, Vec<u32>> = SortedMap::new();
    for op in open.iter() {
        if let Action::Cas(from, to) = op.action {
            expected_by_source.entry(to).or_default().push(from);
        }
    }
    while let Some(value) = unexplored.pop() {
        if !std::mem::replace(&mut is_observable[value as usize], true) {
            unexplored.extend(expected_by_source.remove(&value).unwrap_or_default());
        }
    }
    open.retain(|op| op.action.produced_state().is_some_and(|value| is_observable[value as usize]));
}

/// Applies the *latest useful moment* rule until a fixpoint, since an open compare-and-set that
/// must have taken effect is itself an observer.
fn close_sole_writers(closed: &mut Vec<Op>, open: &mut Vec<Op>, values_count: usize) {
    let mut sources_count = vec![0_u32; values_count];
    sources_count[INITIAL_ID as usize] = 1;
    for op in closed.iter().chain(open.iter()) {
        if let Some(value) = op.action.produced_state() {
            sources_count[value as usize] += 1;
        }
    }
    let mut only_source: Vec<Option<usize>> = vec![None; values_count];
    for (number, op) in open.iter().enumerate() {
        if let Some(value) = op.action.produced_state().filter(|&v| sources_count[v as usize] == 1)
        {
            only_source[value as usize] = Some(number);
        }
    }
    // For each value, the end of its first observer.
    let mut observed = vec![usize::MAX; values_count];
    let observe = |observed: &mut Vec<usize>, op: &Op| -> Option<u32> {
        let (value, end) = (op.action.expected_state()?, op.end()?);
        let first = &mut observed[value as usize];
        *first = end.min(*first);
        Some(value)
    };
    let mut unexplored = Vec::with_capacity(closed.len());
    unexplored.extend(closed.iter().filter_map(|op| observe(&mut observed, op)));
    let mut is_closed = vec![false; open.len()];
    while let Some(value) = unexplored.pop() {
        let Some(number) = only_source[value as usize].take() else { continue };
        let mut op = open[number];
        // Odd times lie between two events; several derived ends may share one.
        let end = (observed[value as usize] - 1) | 1;
        if op.start() < end {
            op = op.with_end(Some(end));
            is_closed[number] = true;
            unexplored.extend(observe(&mut observed, &op));
            closed.push(op);
        }
    }
    let mut number = 0;
    open.retain(|_| {
        number += 1;
        !is_closed[number - 1]
    });
}
