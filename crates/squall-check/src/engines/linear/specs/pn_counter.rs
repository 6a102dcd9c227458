//! A counter that can be incremented and decremented.

use squall_history::Value;

use super::parse_integer;
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A counter that starts at 0. `add` adds a number, `read` returns the value, and `add-and-get`
/// returns the value after adding.
#[derive(Clone, Copy, Debug)]
pub struct PnCounter;

/// An operation on a counter.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Added this amount.
    Add(i64),
    /// Returned this value.
    Read(i64),
    /// Added the first number, and returned the second.
    AddAndGet(i64, i64),
}

impl Spec for PnCounter {
    /// Wide enough that no history can overflow it.
    type State = i128;
    type Op = Op;

    fn initial(&self) -> i128 {
        0
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        Ok(Some(match (call.f, call.result) {
            ("add", _) => {
                call.response()?;
                Op::Add(parse_integer(call.argument)?)
            }
            ("read", Some(result)) => Op::Read(parse_integer(result)?),
            ("read", None) => return Ok(None),
            ("add-and-get", None) => Op::Add(parse_integer(call.argument)?),
            ("add-and-get", Some(_)) => {
                let answer = call.response()?.unwrap_or(&Value::Nil);
                Op::AddAndGet(parse_integer(call.argument)?, parse_integer(answer)?)
            }
            _ => return Err("a counter supports only add, read and add-and-get".into()),
        }))
    }

    fn step(&self, state: &i128, op: &Op) -> Option<i128> {
        match *op {
            Op::Add(number) => Some(state + i128::from(number)),
            Op::Read(number) => (*state == i128::from(number)).then_some(*state),
            Op::AddAndGet(number, answer) => {
                let after = state + i128::from(number);
                (after == i128::from(answer)).then_some(after)
            }
        }
    }

    fn describe_state(&self, state: &i128) -> String {
        state.to_string()
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Read(_) | Op::Add(0) | Op::AddAndGet(0, _))
    }

    fn is_total(&self, op: &Op) -> bool {
        matches!(op, Op::Add(_))
    }
}
