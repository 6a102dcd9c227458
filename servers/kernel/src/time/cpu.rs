//! The clocks of CPU time. Only calls and readings of a clock consume any.

use crate::kernel::Kernel;

pub(crate) const CLOCK_PROCESS_CPUTIME: u64 = 2;
pub(crate) const CLOCK_THREAD_CPUTIME: u64 = 3;
/// A negative clock id holds the complement of a process or thread id, above three bits of flags.
const ID_SHIFT: u32 = 3;
const IS_THREAD: i32 = 4;

#[derive(Clone, Copy)]
pub(crate) enum CpuClock {
    Process(u32),
    Thread(u32),
}

impl Kernel {
    /// Returns the clock with this id, as the running thread sees it, if it measures CPU time.
    pub(crate) fn cpu_clock(&self, id: u64) -> Option<CpuClock> {
        let (owner, is_thread) = match id as i32 {
            id @ ..0 => (!(id >> ID_SHIFT) as u32, id & IS_THREAD != 0),
            id if id as u64 == CLOCK_PROCESS_CPUTIME => (0, false),
            id if id as u64 == CLOCK_THREAD_CPUTIME => (0, true),
            _ => return None,
        };
        Some(match (owner, is_thread) {
            (0, true) => CpuClock::Thread(self.current?),
            (0, false) => CpuClock::Process(self.threads.get(&self.current?)?.process),
            (_, true) => CpuClock::Thread(owner),
            (_, false) => CpuClock::Process(owner),
        })
    }

    /// Returns the reading of a clock, unless its owner is gone.
    pub(crate) fn cpu_time(&self, clock: CpuClock) -> Option<u64> {
        match clock {
            CpuClock::Process(pid) => Some(self.processes.get(&pid)?.cpu_ns),
            CpuClock::Thread(tid) => Some(self.threads.get(&tid)?.cpu_ns),
        }
    }

    /// Charges the running thread for the time that has been spent since the previous charge.
    pub(crate) fn charge_cpu_time(&mut self) {
        let ns = self.clock.busy - core::mem::replace(&mut self.clock.charged, self.clock.busy);
        if ns > 0
            && let Some(thread) = self.current.and_then(|id| self.threads.get_mut(&id))
            && let Some(process) = self.processes.get_mut(&thread.process)
        {
            thread.cpu_ns += ns;
            process.cpu_ns += ns;
        }
    }
}
