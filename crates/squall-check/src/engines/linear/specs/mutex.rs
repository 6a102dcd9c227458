//! A lock without an owner.

use super::{LockCall, parse_lock_call};
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A lock that any client may release. `acquire` requires it to be free, `release` requires it to
/// be held, and `try-acquire` returns whether it succeeded.
#[derive(Clone, Copy, Debug)]
pub struct Mutex;

/// An operation on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Acquired the lock.
    Acquire,
    /// Released the lock.
    Release,
    /// Found the lock already held.
    Busy,
}

impl Spec for Mutex {
    /// Whether the lock is held.
    type State = bool;
    type Op = Op;

    fn initial(&self) -> bool {
        false
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        Ok(Some(match parse_lock_call(call)? {
            LockCall::Acquire => Op::Acquire,
            LockCall::Release => Op::Release,
            LockCall::Busy => Op::Busy,
        }))
    }

    fn has_owners(&self) -> bool {
        true
    }

    fn step(&self, is_taken: &bool, op: &Op) -> Option<bool> {
        match op {
            Op::Acquire => (!is_taken).then_some(true),
            Op::Release => is_taken.then_some(false),
            Op::Busy => is_taken.then_some(true),
        }
    }

    fn describe_state(&self, is_taken: &bool) -> String {
        if *is_taken { "taken".to_owned() } else { "free".to_owned() }
    }

    fn is_observer(&self, op: &Op) -> bool {
        *op == Op::Busy
    }
}
