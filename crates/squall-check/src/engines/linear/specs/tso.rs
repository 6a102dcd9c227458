//! A timestamp oracle.

use super::parse_integer;
use crate::engines::linear::spec::{Call, FastPathResult, OpParseError, Spec, TimedOp};
use crate::engines::linear::special_cases::check_increasing;

/// A timestamp oracle whose `ts` returns an integer larger than all previous ones.
#[derive(Clone, Copy, Debug)]
pub struct Tso;

impl Spec for Tso {
    /// The last timestamp issued, if any.
    type State = Option<i64>;
    /// The timestamp that was issued.
    type Op = i64;

    fn initial(&self) -> Self::State {
        None
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<i64>, OpParseError> {
        match call.f {
            // An unobserved timestamp only makes later ones larger, so it can be ignored.
            "ts" => call.result.map(parse_integer).transpose(),
            _ => Err("a timestamp oracle supports only ts".into()),
        }
    }

    fn step(&self, last: &Self::State, number: &i64) -> Option<Self::State> {
        last.is_none_or(|last| last < *number).then_some(Some(*number))
    }

    fn describe_state(&self, last: &Self::State) -> String {
        last.map_or_else(|| "no timestamp yet".to_owned(), |last| format!("last timestamp {last}"))
    }

    fn special_case(&self, ops: &[TimedOp<'_, i64>]) -> FastPathResult {
        check_increasing(ops)
    }
}
