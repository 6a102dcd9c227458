//! A lock with fencing tokens.

use squall_history::{Process, Value};

use super::parse_integer;
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A lock whose `acquire` returns an integer token larger than all previous ones. Only the holder
/// may `release` it.
#[derive(Clone, Copy, Debug)]
pub struct Fenced;

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// The process acquired the lock with this token, which may be unknown.
    Acquire(Process, Option<i64>),
    /// The process released the lock.
    Release(Process),
}

/// The current holder and the last token issued.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    holder: Option<Process>,
    last_token: Option<i64>,
}

impl Spec for Fenced {
    type State = State;
    type Op = Op;

    fn initial(&self) -> State {
        State { holder: None, last_token: None }
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        let process = call.process.clone();
        match (call.f, call.result) {
            ("acquire", None | Some(Value::Nil)) => Ok(Some(Op::Acquire(process, None))),
            ("acquire", Some(token)) => Ok(Some(Op::Acquire(process, Some(parse_integer(token)?)))),
            ("release", _) => Ok(Some(Op::Release(process))),
            _ => Err("this lock supports only acquire and release".into()),
        }
    }

    fn has_owners(&self) -> bool {
        true
    }

    fn step(&self, state: &State, op: &Op) -> Option<State> {
        match op {
            Op::Acquire(process, token) => {
                // For an unknown token, assume the smallest possible one, which constrains later
                // tokens least.
                let min_token =
                    state.last_token.map_or(Some(i64::MIN), |last| last.checked_add(1))?;
                let token = token.unwrap_or(min_token);
                let is_legal = state.holder.is_none() && min_token <= token;
                is_legal.then(|| State { holder: Some(process.clone()), last_token: Some(token) })
            }
            Op::Release(process) => {
                let is_holder = state.holder.as_ref() == Some(process);
                is_holder.then_some(State { holder: None, last_token: state.last_token })
            }
        }
    }

    fn describe_state(&self, state: &State) -> String {
        let last = state.last_token.map_or_else(String::new, |last| format!(", last token {last}"));
        match &state.holder {
            None => format!("free{last}"),
            Some(holder) => format!("held by client {}{last}", holder.to_value().to_edn()),
        }
    }
}
