//! The interface between the search and an object, in terms of numbered states and actions.
//!
//! A register's state is its value, and its steps are comparisons (`register.rs`). Any other object
//! is a [`CachedModel`] built from a [`Spec`], with interned states and operations and a cache of
//! recent steps.

use std::hash::BuildHasherDefault;

use indexmap::IndexSet;

use super::Options;
use super::op::Op;
use super::prepare::PreparedOps;
use super::search::{Limits, Search, SearchResult};
use super::spec::Spec;
use super::step_cache::{CachedStep, StepCache};
use crate::base::intern::{DeterministicHasher, to_u32};

/// Upper bound on the initial capacity for distinct operations and states.
const INITIAL_CAPACITY_MAX: usize = 1 << 10;
/// Maximum number of pairs of open and closed operations compared to find droppable ones. Beyond
/// this, none are dropped.
const DROP_PAIRS_MAX: usize = 1 << 20;
/// Overhead of an interned state, in bytes.
const STATE_BYTES: usize = 64;

/// An object whose states are numbers.
pub(super) trait Model {
    /// The effect of an operation. Operations with equal actions are interchangeable.
    type Action: Copy + Ord;
    /// Whether the state is simply the last value set, which lets the search look ahead by counting
    /// expected and produced values.
    const IS_REGISTER: bool;

    fn initial_state(&mut self) -> u32;

    /// Returns the state after an action, if the action is legal.
    fn step(&mut self, action: Self::Action, state: u32) -> Option<u32>;

    /// Returns whether an action is legal in a state.
    fn is_legal(&mut self, action: Self::Action, state: u32) -> bool {
        self.step(action, state).is_some()
    }

    /// Returns whether an action never changes the state.
    fn is_observer(&self, action: Self::Action) -> bool;

    /// Returns the only state in which a register action is legal.
    fn expected_state(&self, action: Self::Action) -> Option<u32>;

    /// Returns the state that a register action produces.
    fn produced_state(&self, action: Self::Action) -> Option<u32>;

    /// Returns the memory usage in bytes.
    fn size_bytes(&self) -> usize;

    /// Prepares operations for a search. For a register, `values_count` is the number of distinct
    /// values.
    fn prepare(
        &self,
        ops: &[Op<Self::Action>],
        values_count: usize,
        options: &Options,
    ) -> PreparedOps<Self::Action>;

    /// Decides linearizability, by a search unless the model has a faster method.
    fn check_linearizability(
        &mut self,
        prepared: &PreparedOps<Self::Action>,
        limits: &Limits,
        _: &Options,
    ) -> SearchResult
    where
        Self: Sized,
    {
        Search::new(self, prepared, limits).run()
    }
}

/// A type-erased object whose states and operations are numbered in order of first appearance. This
/// lets the search and the explanations be compiled once rather than per specification.
pub(super) trait ErasedSpec {
    fn initial_state(&mut self) -> u32;

    /// Returns the state after an operation, if the operation is legal.
    fn step(&mut self, op: u32, state: u32) -> Option<u32>;

    /// Removes the open operations that no valid order of the closed ones needs.
    fn prune_open_ops(&self, closed: &[u32], open: &mut Vec<u32>);

    fn describe_state(&self, state: u32) -> String;

    fn describe_op(&self, op: u32) -> String;

    /// Returns the total size of the states, in bytes.
    fn size_bytes(&self) -> usize;
}

/// A specification with interned states and operations.
pub(super) struct InternedSpec<'s, S: Spec> {
    pub spec: &'s S,
    ops: IndexSet<S::Op, BuildHasherDefault<DeterministicHasher>>,
    states: IndexSet<S::State, BuildHasherDefault<DeterministicHasher>>,
    states_size: usize,
}

impl<'s, S: Spec> InternedSpec<'s, S> {
    /// Creates an empty instance, sized for `ops_count` operations.
    pub(super) fn new(spec: &'s S, ops_count: usize) -> Self {
        let likely_count = ops_count.min(INITIAL_CAPACITY_MAX);
        Self {
            spec,
            ops: IndexSet::with_capacity_and_hasher(likely_count, BuildHasherDefault::new()),
            states: IndexSet::with_capacity_and_hasher(likely_count, BuildHasherDefault::new()),
            states_size: 0,
        }
    }

    pub(super) fn intern_op(&mut self, op: S::Op) -> u32 {
        to_u32(self.ops.insert_full(op).0)
    }

    pub(super) fn op(&self, id: u32) -> &S::Op {
        &self.ops[id as usize]
    }

    fn intern_state(&mut self, state: S::State) -> u32 {
        let (id, is_new) = self.states.insert_full(state);
        if is_new {
            self.states_size += self.spec.state_size(&self.states[id]) + STATE_BYTES;
        }
        to_u32(id)
    }

    /// Builds the search model, once all operations have been interned.
    pub(super) fn build_model(&mut self) -> CachedModel<'_> {
        CachedModel {
            is_observer: self.ops.iter().map(|op| self.spec.is_observer(op)).collect(),
            is_total: self.ops.iter().map(|op| self.spec.is_total(op)).collect(),
            step_cache: StepCache::default(),
            object: self,
        }
    }
}

impl<S: Spec> ErasedSpec for InternedSpec<'_, S> {
    fn initial_state(&mut self) -> u32 {
        self.intern_state(self.spec.initial())
    }

    fn step(&mut self, op: u32, state: u32) -> Option<u32> {
        let after = self.spec.step(&self.states[state as usize], self.op(op))?;
        Some(self.intern_state(after))
    }

    fn prune_open_ops(&self, closed: &[u32], open: &mut Vec<u32>) {
        let closed: Vec<&S::Op> = closed.iter().map(|&id| self.op(id)).collect();
        open.retain(|&id| !self.spec.is_droppable(self.op(id), &closed));
    }

    fn describe_state(&self, state: u32) -> String {
        self.spec.describe_state(&self.states[state as usize])
    }

    fn describe_op(&self, op: u32) -> String {
        self.spec.describe_op(self.op(op))
    }

    fn size_bytes(&self) -> usize {
        self.states_size
    }
}

/// An object, with caches for its most frequent queries.
pub(super) struct CachedModel<'o> {
    pub object: &'o mut dyn ErasedSpec,
    is_observer: Vec<bool>,
    is_total: Vec<bool>,
    step_cache: StepCache,
}

impl Model for CachedModel<'_> {
    type Action = u32;
    const IS_REGISTER: bool = false;

    fn initial_state(&mut self) -> u32 {
        self.object.initial_state()
    }

    fn step(&mut self, action: u32, state: u32) -> Option<u32> {
        if let Some(after) = self.step_cache.get(state, action) {
            return after;
        }
        let after = self.object.step(action, state);
        assert!(
            after.is_some() || !self.is_total[action as usize],
            "a total operation must always be legal"
        );
        self.step_cache.insert(CachedStep { state, action, after });
        after
    }

    fn is_legal(&mut self, action: u32, state: u32) -> bool {
        self.is_total[action as usize] || self.step(action, state).is_some()
    }

    fn is_observer(&self, action: u32) -> bool {
        self.is_observer[action as usize]
    }

    fn expected_state(&self, _: u32) -> Option<u32> {
        None
    }

    fn produced_state(&self, _: u32) -> Option<u32> {
        None
    }

    fn size_bytes(&self) -> usize {
        self.object.size_bytes() + self.step_cache.size_bytes()
    }

    fn prepare(&self, ops: &[Op<u32>], _: usize, _: &Options) -> PreparedOps<u32> {
        let mut closed = Vec::with_capacity(ops.len());
        closed.extend(ops.iter().filter(|op| op.end().is_some()));
        let mut open: Vec<_> = ops.iter().filter(|op| op.end().is_none()).copied().collect();
        let open_before_count = open.len();
        self.prune_open_ops(&closed, &mut open);
        PreparedOps { open_before_count, ..PreparedOps::group_by_effect(closed, open, 0) }
    }
}

impl CachedModel<'_> {
    /// Removes the open operations that no valid order needs.
    fn prune_open_ops(&self, closed: &[Op<u32>], open: &mut Vec<Op<u32>>) {
        open.retain(|op| !self.is_observer(op.action));
        if open.is_empty() {
            return;
        }
        let different = |ops: &[Op<u32>]| {
            let mut ids: Vec<u32> = ops.iter().map(|op| op.action).collect();
            ids.sort_unstable();
            ids.dedup();
            ids
        };
        let (closed, mut kept) = (different(closed), different(open));
        if closed.len().saturating_mul(kept.len()) <= DROP_PAIRS_MAX {
            self.object.prune_open_ops(&closed, &mut kept);
            open.retain(|op| kept.binary_search(&op.action).is_ok());
        }
    }
}
