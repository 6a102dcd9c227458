//! A unique ID generator.

use std::collections::BTreeSet;

use squall_history::Value;

use crate::base::anomaly::DUPLICATE_ID;
use crate::engines::linear::spec::{Call, FastPathResult, OpParseError, Pattern, Spec, TimedOp};

/// An ID generator whose `next` returns an ID that has not been issued before.
#[derive(Clone, Copy, Debug)]
pub struct IdGen;

impl Spec for IdGen {
    /// The IDs issued so far.
    type State = BTreeSet<Value>;
    /// The ID that was issued.
    type Op = Value;

    fn initial(&self) -> Self::State {
        BTreeSet::new()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Value>, OpParseError> {
        match call.f {
            "next" => Ok(call.result.cloned()),
            _ => Err("an ID generator supports only next".into()),
        }
    }

    fn step(&self, state: &Self::State, id: &Value) -> Option<Self::State> {
        let mut after = state.clone();
        after.insert(id.clone()).then_some(after)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::set(state.iter().cloned()).to_edn()
    }

    /// Distinct IDs are independent of each other.
    fn partition(&self, id: &Value) -> Option<Vec<Value>> {
        Some(vec![id.clone()])
    }

    fn special_case(&self, ops: &[TimedOp<'_, Value>]) -> FastPathResult {
        let mut seen = BTreeSet::new();
        match ops.iter().position(|op| !seen.insert(op.op)) {
            None => FastPathResult::Linearizable,
            Some(second) => {
                let first = ops.iter().position(|op| op.op == ops[second].op).unwrap_or(second);
                let text = format!("got {}, which was issued twice", ops[second].op.to_edn());
                let ops = vec![second, first];
                FastPathResult::Broken(Pattern { class: &DUPLICATE_ID, ops, text })
            }
        }
    }
}
