//! Transactions on a map.

use std::collections::BTreeMap;

use squall_history::Value;

use crate::base::micro_operation::{MicroOpKind, MicroOperation};
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A map on which transactions execute atomically (strict serializability). A transaction is a list
/// of `["r" key value]`, `["w" key value]` and `["append" key value]`, regardless of its function
/// name. A missing key reads as nil or an empty list, and appending to it creates a list. A
/// transaction sees its own writes.
#[derive(Clone, Copy, Debug)]
pub struct TxnMap;

/// One access in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Access {
    /// Returned this value.
    Read(Value, Value),
    /// Set this value.
    Write(Value, Value),
    /// Appended this value.
    Append(Value, Value),
}

impl Access {
    fn parse(value: &Value) -> Result<Self, OpParseError> {
        let Some(MicroOperation { function, key, value, .. }) = MicroOperation::parse(value) else {
            return Err(
                "a micro-operation must be a list of r, w or append, followed by a key and a value"
                    .into(),
            );
        };
        let (key, value) = (key.clone(), value.clone());
        Ok(match function {
            MicroOpKind::Read => Self::Read(key, value),
            MicroOpKind::Write => Self::Write(key, value),
            MicroOpKind::Append => Self::Append(key, value),
        })
    }

    fn key(&self) -> &Value {
        let (Self::Read(key, _) | Self::Write(key, _) | Self::Append(key, _)) = self;
        key
    }

    fn is_read(&self) -> bool {
        matches!(self, Self::Read(..))
    }
}

fn parse_accesses(value: &Value) -> Result<Vec<Access>, OpParseError> {
    let items = value
        .as_list()
        .ok_or(OpParseError::Shape("a transaction must be a list of micro-operations"))?;
    items.iter().map(Access::parse).collect()
}

/// Returns whether a value represents a missing key: nil or an empty list.
fn is_missing(value: &Value) -> bool {
    value.is_nil() || value.as_list().is_some_and(<[Value]>::is_empty)
}

impl Spec for TxnMap {
    type State = BTreeMap<Value, Value>;
    type Op = Vec<Access>;

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Vec<Access>>, OpParseError> {
        let mut accesses = parse_accesses(call.argument)?;
        let Some(result) = call.result else {
            accesses.retain(|access| !access.is_read());
            return Ok(Some(accesses).filter(|accesses| !accesses.is_empty()));
        };
        let answered = parse_accesses(result)?;
        let is_same = |(accesses, answered): (&Access, &Access)| match (accesses, answered) {
            (Access::Read(a, _), Access::Read(b, _)) => a == b,
            (a, b) => a == b,
        };
        if accesses.len() != answered.len() || !accesses.iter().zip(&answered).all(is_same) {
            return Err(OpParseError::Mismatch);
        }
        // Skip reads without a result field, whose results are unknown.
        let steps = result.as_list().unwrap_or_default().iter();
        let is_open = |step| MicroOperation::parse(step).is_some_and(|step| step.is_open);
        let known = answered.into_iter().zip(steps).filter(|(_, step)| !is_open(step));
        Ok(Some(known.map(|(access, _)| access).collect()))
    }

    fn step(&self, state: &Self::State, op: &Vec<Access>) -> Option<Self::State> {
        let mut after = state.clone();
        for access in op {
            match access {
                Access::Read(key, value) => {
                    let is_it = match after.get(key) {
                        None | Some(Value::Nil) => is_missing(value),
                        Some(known) => known == value,
                    };
                    if !is_it {
                        return None;
                    }
                }
                Access::Write(key, value) => {
                    after.insert(key.clone(), value.clone());
                }
                Access::Append(key, value) => {
                    let list = match after.get(key) {
                        None | Some(Value::Nil) => &[],
                        Some(list) => list.as_list()?,
                    };
                    let list = list.iter().cloned().chain([value.clone()]).collect();
                    after.insert(key.clone(), list);
                }
            }
        }
        Some(after)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::map(state.iter().map(|(key, value)| (key.clone(), value.clone()))).to_edn()
    }

    fn is_observer(&self, op: &Vec<Access>) -> bool {
        op.iter().all(Access::is_read)
    }

    fn partition(&self, op: &Vec<Access>) -> Option<Vec<Value>> {
        Some(op.iter().map(|access| access.key().clone()).collect())
    }

    fn state_size(&self, state: &Self::State) -> usize {
        // States share all lists except the one that was appended to.
        let longest = state.values().map(|value| value.as_list().map_or(0, <[_]>::len)).max();
        super::estimate_map_size::<Value, Value>(state.len())
            + longest.unwrap_or(0) * size_of::<Value>()
    }
}
