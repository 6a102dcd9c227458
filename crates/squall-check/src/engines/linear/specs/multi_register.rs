//! Several registers that are read and written together.

use std::collections::BTreeMap;

use squall_history::Value;

use crate::engines::linear::NilRead;
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// Named registers. `read` and `write` take lists of `[key value]` and execute atomically. An
/// unwritten register reads as nil.
#[derive(Clone, Copy, Debug)]
pub struct MultiRegister {
    nil_read: NilRead,
}

impl MultiRegister {
    /// Creates the specification. `nil_read` determines how nil in a successful read is
    /// interpreted.
    #[must_use]
    pub fn new(nil_read: NilRead) -> Self {
        Self { nil_read }
    }
}

/// A list of key-value pairs.
type Pairs = Vec<(Value, Value)>;

/// An operation on several registers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Returned these values.
    Read(Pairs),
    /// Set these values.
    Write(Pairs),
}

fn parse_pairs(value: &Value) -> Result<Pairs, OpParseError> {
    let pair = |item: &Value| item.as_pair().map(|(key, value)| (key.clone(), value.clone()));
    let pairs = value.as_list().and_then(|items| items.iter().map(pair).collect());
    pairs.ok_or(OpParseError::Shape("the value must be a list of [key value] pairs"))
}

impl Spec for MultiRegister {
    type State = BTreeMap<Value, Value>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        match (call.f, call.result) {
            ("read", None) => Ok(None),
            ("read", Some(result)) => {
                let keys = |pairs: &Pairs| -> Vec<Value> {
                    pairs.iter().map(|(key, _)| key.clone()).collect()
                };
                let mut read = parse_pairs(result)?;
                if keys(&parse_pairs(call.argument)?) != keys(&read) {
                    return Err(OpParseError::Mismatch);
                }
                if self.nil_read == NilRead::Any {
                    read.retain(|(_, value)| !value.is_nil());
                }
                Ok(Some(Op::Read(read)))
            }
            ("write", _) => {
                call.response()?;
                Ok(Some(Op::Write(parse_pairs(call.argument)?)))
            }
            _ => Err(OpParseError::Shape("these registers support only read and write")),
        }
    }

    fn step(&self, state: &Self::State, op: &Op) -> Option<Self::State> {
        match op {
            Op::Read(pairs) => {
                let is_there = |(key, value): &(Value, Value)| {
                    state.get(key).map_or(value.is_nil(), |own| own == value)
                };
                pairs.iter().all(is_there).then(|| state.clone())
            }
            Op::Write(pairs) => {
                let mut after = state.clone();
                after.extend(pairs.iter().cloned());
                Some(after)
            }
        }
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::map(state.iter().map(|(key, value)| (key.clone(), value.clone()))).to_edn()
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Read(_))
    }

    fn partition(&self, op: &Op) -> Option<Vec<Value>> {
        let (Op::Read(pairs) | Op::Write(pairs)) = op;
        Some(pairs.iter().map(|(key, _)| key.clone()).collect())
    }

    /// A write is droppable if no read returned any of its values.
    fn is_droppable(&self, open: &Op, closed: &[&Op]) -> bool {
        let Op::Write(written) = open else { return true };
        !closed.iter().any(|op| match op {
            Op::Read(read) => written.iter().any(|pair| read.contains(pair)),
            Op::Write(_) => false,
        })
    }

    fn state_size(&self, state: &Self::State) -> usize {
        super::estimate_map_size::<Value, Value>(state.len())
    }
}
