//! Futexes. A shared one is identified by its address, which `fork` preserves.

use alloc::format;
use alloc::vec::Vec;

use crate::Args;
use crate::abi::{EAGAIN, EINVAL, ETIMEDOUT};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::scheduler::Wait;
use crate::time::{CLOCK_MONOTONIC, CLOCK_REALTIME};

const WAIT: u64 = 0;
const WAKE: u64 = 1;
const REQUEUE: u64 = 3;
const COMPARE_AND_REQUEUE: u64 = 4;
const WAIT_BITSET: u64 = 9;
const WAKE_BITSET: u64 = 10;
const OPERATION_MASK: u64 = 0x7f;
const PRIVATE: u64 = 0x80;
const USES_REALTIME: u64 = 0x100;
/// The `progress` of a wait that has been woken.
const WOKEN: u64 = 1;

impl Caller<'_> {
    pub(crate) fn futex(&mut self, [address, flags, value, timeout, _, third]: Args) -> Outcome {
        let (operation, is_shared) = (flags & OPERATION_MASK, flags & PRIVATE == 0);
        let bits = if operation >= WAIT_BITSET { third as u32 } else { u32::MAX };
        require(address.is_multiple_of(4), EINVAL)?;
        match operation {
            WAIT | WAIT_BITSET if self.thread().attempt.progress == WOKEN => Ok(0),
            WAIT | WAIT_BITSET => {
                let mut duration = self.load_duration(timeout, 1)?;
                if operation == WAIT_BITSET {
                    let clock =
                        if flags & USES_REALTIME == 0 { CLOCK_MONOTONIC } else { CLOCK_REALTIME };
                    duration = duration.map(|it| self.kernel.clock.until(clock, it)).transpose()?;
                }
                let is_retry = self.thread().attempt.is_retry;
                require(is_retry || self.load_u32(address)? == value as u32, EAGAIN)?;
                self.thread().attempt.is_restartable = duration.is_none();
                self.wait(Wait::Futex { address, bits, is_shared }, duration).and(fail(ETIMEDOUT))
            }
            WAKE | WAKE_BITSET => {
                Ok(self.wake_futex(address, bits, (value as i32).max(1) as u64, is_shared))
            }
            // Every waiter must expect to be woken without cause, so none needs to be moved.
            REQUEUE | COMPARE_AND_REQUEUE => {
                require(operation == REQUEUE || self.load_u32(address)? == third as u32, EAGAIN)?;
                Ok(self.wake_futex(address, bits, u64::MAX, is_shared))
            }
            other => unsupported(format!("used futex operation {other}")),
        }
    }

    /// Wakes at most `most` waiters, which the seed selects.
    pub(super) fn wake_futex(&mut self, at: u64, mask: u32, most: u64, may_cross: bool) -> u64 {
        let pid = self.pid;
        let is_waiter = |thread: &&mut super::Thread| match thread.wait {
            Wait::Futex { address, bits, is_shared } if address == at && bits & mask != 0 => {
                thread.process == pid || is_shared && may_cross
            }
            _ => false,
        };
        let mut waiters: Vec<_> = self.kernel.threads.values_mut().filter(is_waiter).collect();
        // The address may be private to each process, and then must not cost this one a wake-up.
        let most = if waiters.iter().all(|it| it.process == pid) { most } else { u64::MAX };
        let count = most.min(waiters.len() as u64);
        for _ in 0..count {
            let index = self.kernel.schedule.below(waiters.len() as u64);
            let thread = waiters.swap_remove(index as usize);
            (thread.wait, thread.attempt.progress) = (Wait::Nothing, WOKEN);
        }
        count
    }
}
