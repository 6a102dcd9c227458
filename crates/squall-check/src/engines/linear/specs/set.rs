//! A set of elements.

use std::collections::BTreeSet;

use squall_history::Value;

use super::{parse_bool, parse_bool_response};
use crate::engines::linear::spec::{Call, FastPathResult, OpParseError, Spec, TimedOp};
use crate::engines::linear::special_cases::check_grow_only_set;

/// A set. `add` returns whether the element is new, `remove` and `contains` whether it was present,
/// and `read` returns all elements. The results of `add` and `remove` are optional.
#[derive(Clone, Copy, Debug)]
pub struct Set;

/// An operation on a set. Unknown results are `None`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Added an element, and returned whether it was new.
    Add(Value, Option<bool>),
    /// Removed an element, and returned whether it was present.
    Remove(Value, Option<bool>),
    /// Returned whether an element is present.
    Contains(Value, bool),
    /// Returned all elements.
    Read(BTreeSet<Value>),
}

impl Spec for Set {
    type State = BTreeSet<Value>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        BTreeSet::new()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        let element = || call.argument.clone();
        match (call.f, call.result) {
            ("add", _) => Ok(Some(Op::Add(element(), parse_bool_response(call)?))),
            ("remove", _) => Ok(Some(Op::Remove(element(), parse_bool_response(call)?))),
            ("contains" | "read", None) => Ok(None),
            ("contains", Some(_)) => {
                let answer =
                    call.response()?.ok_or(OpParseError::Shape("contains must return a result"))?;
                Ok(Some(Op::Contains(element(), parse_bool(answer)?)))
            }
            ("read", Some(Value::List(items) | Value::Set(items))) => {
                let elements: BTreeSet<Value> = items.iter().cloned().collect();
                if elements.len() < items.len() {
                    return Err(
                        "a set cannot contain duplicate elements; use set-full to find them".into(),
                    );
                }
                Ok(Some(Op::Read(elements)))
            }
            ("read", Some(_)) => Err("a read must return a list or a set".into()),
            _ => Err("a set supports only add, remove, contains and read".into()),
        }
    }

    fn step(&self, state: &Self::State, op: &Op) -> Option<Self::State> {
        let mut after = state.clone();
        let is_legal = match op {
            Op::Add(element, new) => {
                let is_new = after.insert(element.clone());
                new.is_none_or(|new| new == is_new)
            }
            Op::Remove(element, was) => {
                let was_there = after.remove(element);
                was.is_none_or(|was| was == was_there)
            }
            Op::Contains(element, is_there) => state.contains(element) == *is_there,
            Op::Read(elements) => state == elements,
        };
        is_legal.then_some(after)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::set(state.iter().cloned()).to_edn()
    }

    fn is_observer(&self, op: &Op) -> bool {
        match op {
            Op::Add(_, result) | Op::Remove(_, result) => *result == Some(false),
            Op::Contains(..) | Op::Read(_) => true,
        }
    }

    fn is_total(&self, op: &Op) -> bool {
        matches!(op, Op::Add(_, None) | Op::Remove(_, None))
    }

    fn partition(&self, op: &Op) -> Option<Vec<Value>> {
        match op {
            Op::Add(element, _) | Op::Remove(element, _) | Op::Contains(element, _) => {
                Some(vec![element.clone()])
            }
            Op::Read(_) => None,
        }
    }

    /// An add is droppable if the element was never observed to be present, and a remove if it was
    /// never observed to be absent.
    fn is_droppable(&self, open: &Op, closed: &[&Op]) -> bool {
        let (element, is_added) = match open {
            Op::Add(element, _) => (element, true),
            Op::Remove(element, _) => (element, false),
            Op::Contains(..) | Op::Read(_) => return true,
        };
        let sees = |op: &&Op| match op {
            Op::Add(other, Some(is_new)) => other == element && *is_new != is_added,
            Op::Remove(other, Some(is_there)) | Op::Contains(other, is_there) => {
                other == element && *is_there == is_added
            }
            Op::Read(elements) => elements.contains(element) == is_added,
            Op::Add(_, None) | Op::Remove(_, None) => false,
        };
        !closed.iter().any(sees)
    }

    fn state_size(&self, state: &Self::State) -> usize {
        super::estimate_map_size::<Value, ()>(state.len())
    }

    fn special_case(&self, ops: &[TimedOp<'_, Op>]) -> FastPathResult {
        check_grow_only_set(ops)
    }
}
