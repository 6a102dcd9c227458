//! A key-value store with deletion.

use squall_history::Value;

use super::parse_bool_response;
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A store whose keys can be deleted. It supports `get` (nil if missing), `put`, `delete` (returns
/// whether the key existed), `put-if-absent` (returns whether it was absent) and `get-and-set`
/// (returns the previous value). Values are key-value pairs, and nil cannot be stored.
#[derive(Clone, Copy, Debug)]
pub struct KvDelete;

/// An operation on one key. Unknown results are `None`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Returned this value, or nil if the key was missing.
    Get(Value),
    /// Set this value.
    Put(Value),
    /// Deleted the key, and returned whether it existed.
    Delete(Option<bool>),
    /// Set this value if the key was missing, and returned whether it did so.
    PutIfAbsent(Value, Option<bool>),
    /// Set this value, and returned the previous one.
    GetAndSet(Value, Option<Value>),
}

fn require_non_nil(value: &Value) -> Result<Value, OpParseError> {
    if value.is_nil() { Err("nil cannot be stored".into()) } else { Ok(value.clone()) }
}

impl Spec for KvDelete {
    /// The key's value, or nil if it is missing.
    type State = Value;
    type Op = Op;

    fn initial(&self) -> Value {
        Value::Nil
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        Ok(Some(match call.f {
            "get" => match call.result {
                Some(result) => Op::Get(result.clone()),
                None => return Ok(None),
            },
            "put" => {
                call.response()?;
                Op::Put(require_non_nil(call.argument)?)
            }
            // A delete has no argument other than its key.
            "delete" => match call.result {
                None | Some(Value::Nil) => Op::Delete(None),
                Some(existed) => Op::Delete(Some(super::parse_bool(existed)?)),
            },
            "put-if-absent" => {
                Op::PutIfAbsent(require_non_nil(call.argument)?, parse_bool_response(call)?)
            }
            "get-and-set" => {
                Op::GetAndSet(require_non_nil(call.argument)?, call.response()?.cloned())
            }
            _ => {
                return Err(
                    "this store supports only get, put, delete, put-if-absent and get-and-set"
                        .into(),
                );
            }
        }))
    }

    fn step(&self, state: &Value, op: &Op) -> Option<Value> {
        let is_there = !state.is_nil();
        match op {
            Op::Get(value) => (state == value).then(|| state.clone()),
            Op::Put(value) => Some(value.clone()),
            Op::Delete(existed) => existed.is_none_or(|e| e == is_there).then_some(Value::Nil),
            Op::PutIfAbsent(_, Some(won)) if *won == is_there => None,
            Op::PutIfAbsent(value, _) => Some(if is_there { state } else { value }.clone()),
            Op::GetAndSet(value, old) => {
                old.as_ref().is_none_or(|old| old == state).then(|| value.clone())
            }
        }
    }

    fn describe_state(&self, state: &Value) -> String {
        if state.is_nil() { "missing".to_owned() } else { state.to_edn() }
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Get(_) | Op::Delete(Some(false)) | Op::PutIfAbsent(_, Some(false)))
    }

    fn is_total(&self, op: &Op) -> bool {
        matches!(
            op,
            Op::Put(_) | Op::Delete(None) | Op::PutIfAbsent(_, None) | Op::GetAndSet(_, None)
        )
    }

    fn is_keyed(&self) -> bool {
        true
    }
}
