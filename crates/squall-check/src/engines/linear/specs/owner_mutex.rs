//! A lock with an owner.

use squall_history::Process;

use super::{LockCall, parse_lock_call};
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A lock that only the process holding it may release. `acquire` requires it to be free, and
/// `try-acquire` returns whether it succeeded.
#[derive(Clone, Copy, Debug)]
pub struct OwnerMutex;

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// The process acquired the lock.
    Acquire(Process),
    /// The process released the lock.
    Release(Process),
    /// A process found the lock already held.
    Busy,
}

impl Spec for OwnerMutex {
    /// The current holder.
    type State = Option<Process>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        None
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        Ok(Some(match parse_lock_call(call)? {
            LockCall::Acquire => Op::Acquire(call.process.clone()),
            LockCall::Release => Op::Release(call.process.clone()),
            LockCall::Busy => Op::Busy,
        }))
    }

    fn has_owners(&self) -> bool {
        true
    }

    fn step(&self, holder: &Self::State, op: &Op) -> Option<Self::State> {
        match op {
            Op::Acquire(process) => holder.is_none().then(|| Some(process.clone())),
            Op::Release(process) => (holder.as_ref() == Some(process)).then_some(None),
            Op::Busy => holder.is_some().then(|| holder.clone()),
        }
    }

    fn describe_state(&self, holder: &Self::State) -> String {
        holder.as_ref().map_or_else(
            || "free".to_owned(),
            |holder| format!("held by client {}", holder.to_value().to_edn()),
        )
    }

    fn is_observer(&self, op: &Op) -> bool {
        *op == Op::Busy
    }
}
