//! A reentrant lock.

use squall_history::Process;

use super::{LockCall, parse_lock_call};
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A lock that its holder may acquire up to `limit` times, and must release as many times.
/// `try-acquire` returns whether it succeeded.
#[derive(Clone, Copy, Debug)]
pub struct Reentrant {
    /// The maximum hold count. Should be at least 1.
    pub limit: u32,
}

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// The process acquired the lock.
    Acquire(Process),
    /// The process released the lock once.
    Release(Process),
    /// The process was refused, because another process holds the lock or the limit is reached.
    Busy(Process),
}

impl Spec for Reentrant {
    /// The current holder and its hold count.
    type State = Option<(Process, u32)>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        None
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        let process = call.process.clone();
        Ok(Some(match parse_lock_call(call)? {
            LockCall::Acquire => Op::Acquire(process),
            LockCall::Release => Op::Release(process),
            LockCall::Busy => Op::Busy(process),
        }))
    }

    fn has_owners(&self) -> bool {
        true
    }

    fn step(&self, state: &Self::State, op: &Op) -> Option<Self::State> {
        let acquired = |process: &Process| match state {
            None => (0 < self.limit).then(|| Some((process.clone(), 1))),
            Some((holder, count)) => (holder == process && *count < self.limit)
                .then(|| Some((process.clone(), count + 1))),
        };
        match (op, state) {
            (Op::Acquire(process), _) => acquired(process),
            (Op::Release(process), Some((holder, 1))) if holder == process => Some(None),
            (Op::Release(process), Some((holder, count))) if holder == process => {
                Some(Some((process.clone(), count - 1)))
            }
            (Op::Release(_), _) => None,
            (Op::Busy(process), _) => acquired(process).is_none().then(|| state.clone()),
        }
    }

    fn describe_state(&self, state: &Self::State) -> String {
        match state {
            None => "free".to_owned(),
            Some((holder, count)) => {
                let times = if *count == 1 { "time" } else { "times" };
                format!("held by client {}, {count} {times}", holder.to_value().to_edn())
            }
        }
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Busy(_))
    }
}
