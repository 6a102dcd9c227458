//! Futexes: plain, shared, priority-inheriting and robust ones.

use alloc::vec::Vec;

use super::mappings::{Backing, SharedMapping};
use crate::Args;
use crate::abi::{EAGAIN, EDEADLK, EINVAL, ENOSYS, EPERM, ESRCH, ETIMEDOUT};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::kernel::Kernel;
use crate::memory::integers;
use crate::scheduler::Wait;
use crate::time::{CLOCK_MONOTONIC, CLOCK_REALTIME};

const WAIT: u64 = 0;
const WAKE: u64 = 1;
const REQUEUE: u64 = 3;
const COMPARE_AND_REQUEUE: u64 = 4;
const WAKE_OP: u64 = 5;
const LOCK_PI: u64 = 6;
const UNLOCK_PI: u64 = 7;
const TRYLOCK_PI: u64 = 8;
const WAIT_BITSET: u64 = 9;
const WAKE_BITSET: u64 = 10;
const WAIT_REQUEUE_PI: u64 = 11;
const COMPARE_AND_REQUEUE_PI: u64 = 12;
const LOCK_PI2: u64 = 13;
const OPERATION_MASK: u64 = 0x7f;
const PRIVATE: u64 = 0x80;
const USES_REALTIME: u64 = 0x100;
/// The `progress` of a wait that has been woken.
const WOKEN: u64 = 1;

/// The parts of a priority-inheriting or robust futex.
const HAS_WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
const OWNER_MASK: u32 = OWNER_DIED - 1;
const ROBUST_HEAD_BYTES: u64 = 24;
/// Linux's limit on the length of a robust list. Further entries stay locked.
const ROBUST_ENTRIES_MAX: usize = 2_048;

/// The identity of a futex. Processes may map a shared one at different addresses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FutexKey {
    Private { process: u32, address: u64 },
    Shared { backing: Backing, offset: u64 },
}

/// The robust futexes of threads that have ended. Only their own process can read the lists.
pub(crate) struct RobustLists {
    /// Each thread's id, and the address of its list.
    pub(super) heads: Vec<(u32, u64)>,
    pub(super) mappings: Vec<SharedMapping>,
}

impl FutexKey {
    pub(super) fn new(process: u32, mappings: &[SharedMapping], address: u64) -> Self {
        match mappings.iter().find(|mapping| mapping.addresses.contains(&address)) {
            Some(SharedMapping { addresses, backing, offset, .. }) => {
                Self::Shared { backing: *backing, offset: offset + (address - addresses.start) }
            }
            None => Self::Private { process, address },
        }
    }
}

impl Kernel {
    /// Wakes at most `most` waiters, which the seed selects.
    pub(super) fn wake_futex(&mut self, futex: FutexKey, mask: u32, most: u64) -> u64 {
        let is_waiter = |thread: &&mut super::Thread| match thread.wait {
            Wait::Futex { key, bits } => key == futex && bits & mask != 0,
            _ => false,
        };
        let mut waiters: Vec<_> = self.threads.values_mut().filter(is_waiter).collect();
        let count = most.min(waiters.len() as u64);
        for _ in 0..count {
            let thread = waiters.swap_remove(self.schedule.below(waiters.len() as u64) as usize);
            (thread.wait, thread.attempt.progress) = (Wait::Nothing, WOKEN);
        }
        count
    }

    pub(super) fn robust_lists(&self, pid: u32) -> RobustLists {
        let threads =
            self.threads.iter().filter(|(_, it)| it.process == pid && it.robust_list != 0);
        RobustLists {
            heads: threads.map(|(id, thread)| (*id, thread.robust_list)).collect(),
            mappings: self.processes[&pid].mappings.clone(),
        }
    }
}

impl Caller<'_> {
    pub(crate) fn futex(&mut self, [address, flags, value, timeout, _, third]: Args) -> Outcome {
        let operation = flags & OPERATION_MASK;
        let bits =
            if matches!(operation, WAIT_BITSET | WAKE_BITSET) { third as u32 } else { u32::MAX };
        require(address.is_multiple_of(4) && bits != 0, EINVAL)?;
        let key = match flags & PRIVATE {
            0 => FutexKey::new(self.pid, &self.process().mappings, address),
            _ => FutexKey::Private { process: self.pid, address },
        };
        match operation {
            WAIT | WAIT_BITSET if self.thread().attempt.progress == WOKEN => Ok(0),
            WAIT | WAIT_BITSET => {
                let is_retry = self.thread().attempt.is_retry;
                require(is_retry || self.load_u32(address)? == value as u32, EAGAIN)?;
                self.wait_on_futex(Wait::Futex { key, bits }, flags, timeout)
            }
            WAKE | WAKE_BITSET => {
                Ok(self.kernel.wake_futex(key, bits, (value as i32).max(1) as u64))
            }
            // Every waiter must expect to be woken without cause, so none needs to be moved.
            REQUEUE | COMPARE_AND_REQUEUE => {
                require(operation == REQUEUE || self.load_u32(address)? == third as u32, EAGAIN)?;
                Ok(self.kernel.wake_futex(key, bits, u64::MAX))
            }
            LOCK_PI | LOCK_PI2 | TRYLOCK_PI if self.try_lock_futex(address)? => Ok(0),
            TRYLOCK_PI => fail(EAGAIN),
            LOCK_PI | LOCK_PI2 => {
                self.thread().attempt.is_always_restarted = true;
                self.wait_on_futex(Wait::Futex { key, bits }, flags, timeout)
            }
            // All threads have the same priority, so the waiters compete for the lock again.
            UNLOCK_PI => {
                require(self.load_u32(address)? & OWNER_MASK == self.tid, EPERM)?;
                self.kernel.wake_futex(key, bits, u64::MAX);
                self.store(address, &[0; 4])
            }
            WAKE_OP => unsupported("used FUTEX_WAKE_OP"),
            WAIT_REQUEUE_PI | COMPARE_AND_REQUEUE_PI => unsupported("used FUTEX_CMP_REQUEUE_PI"),
            _ => fail(ENOSYS),
        }
    }

    fn wait_on_futex(&mut self, wait: Wait, flags: u64, timeout: u64) -> Outcome {
        let duration = match (self.load_duration(timeout, 1)?, flags & OPERATION_MASK) {
            (Some(time), operation) if operation != WAIT => {
                let is_realtime = flags & USES_REALTIME != 0 || operation == LOCK_PI;
                Some(self.timeout_until(
                    if is_realtime { CLOCK_REALTIME } else { CLOCK_MONOTONIC },
                    time,
                )?)
            }
            (duration, _) => duration,
        };
        self.thread().attempt.is_restartable = duration.is_none();
        self.wait(wait, duration).and(fail(ETIMEDOUT))
    }

    /// Takes a priority-inheriting futex, or else marks it as contended.
    fn try_lock_futex(&mut self, address: u64) -> Outcome<bool> {
        let word = self.load_u32(address)?;
        let owner = word & OWNER_MASK;
        require(owner != self.tid, EDEADLK)?;
        require(owner == 0 || self.kernel.threads.contains_key(&owner), ESRCH)?;
        let added = if owner == 0 { self.tid } else { HAS_WAITERS };
        self.store(address, &integers(&[word | added])).map(|_| owner == 0)
    }

    pub(crate) fn set_robust_list(&mut self, [head, length, ..]: Args) -> Outcome {
        require(length == ROBUST_HEAD_BYTES, EINVAL)?;
        self.thread().robust_list = head;
        Ok(0)
    }

    /// Marks the futexes that the threads still hold, so that the next owner gets `EOWNERDEAD`.
    pub(crate) fn release_robust_futexes(&mut self, lists: &RobustLists) {
        for &(tid, head) in &lists.heads {
            for address in self.load_robust_list(head) {
                let Ok(word) = self.load_u32(address) else { continue };
                if word & OWNER_MASK == tid {
                    self.store(address, &integers(&[word & HAS_WAITERS | OWNER_DIED])).ok();
                }
                // The thread may also have died between unlocking a futex and waking its waiters.
                let key = FutexKey::new(self.pid, &lists.mappings, address);
                self.kernel.wake_futex(key, u32::MAX, u64::MAX);
            }
        }
    }

    /// Returns the futexes of a list, including the one that was being locked or unlocked.
    fn load_robust_list(&mut self, head: u64) -> Vec<u64> {
        let Ok([mut entry, offset, pending]) = self.load_words(head) else { return Vec::new() };
        let mut entries = Vec::from_iter((pending != 0).then_some(pending));
        // The lowest bit of a link marks a priority-inheriting futex.
        while entry & !1 != head && entries.len() < ROBUST_ENTRIES_MAX {
            let Ok([next]) = self.load_words(entry & !1) else { break };
            entries.push(core::mem::replace(&mut entry, next));
        }
        entries.iter().map(|entry| (entry & !1).wrapping_add(offset)).collect()
    }
}
