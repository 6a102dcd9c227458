//! Objects with a custom initial state.

use super::spec::{Call, FastPathResult, OpParseError, Spec, TimedOp};
use squall_history::Value;

/// Wraps a specification and overrides its initial state.
pub(crate) struct WithInitialState<S: Spec> {
    pub spec: S,
    pub initial: S::State,
}

impl<S: Spec> Spec for WithInitialState<S> {
    type State = S::State;
    type Op = S::Op;

    fn initial(&self) -> S::State {
        self.initial.clone()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<S::Op>, OpParseError> {
        self.spec.read(call)
    }

    fn step(&self, state: &S::State, op: &S::Op) -> Option<S::State> {
        self.spec.step(state, op)
    }

    fn describe_state(&self, state: &S::State) -> String {
        self.spec.describe_state(state)
    }

    fn is_observer(&self, op: &S::Op) -> bool {
        self.spec.is_observer(op)
    }

    fn is_total(&self, op: &S::Op) -> bool {
        self.spec.is_total(op)
    }

    fn is_keyed(&self) -> bool {
        self.spec.is_keyed()
    }

    fn partition(&self, op: &S::Op) -> Option<Vec<Value>> {
        self.spec.partition(op)
    }

    fn is_droppable(&self, open: &S::Op, closed: &[&S::Op]) -> bool {
        self.spec.is_droppable(open, closed)
    }

    fn describe_op(&self, op: &S::Op) -> String {
        self.spec.describe_op(op)
    }

    fn state_size(&self, state: &S::State) -> usize {
        self.spec.state_size(state)
    }

    /// The wrapped specification's special cases assume its own initial state, so none apply.
    fn special_case(&self, _: &[TimedOp<'_, S::Op>]) -> FastPathResult {
        FastPathResult::None
    }
}
