//! Pins a World and its turn-based processes to one CPU. Only one of them runs at a time, and
//! waking a process on another CPU takes ten times as long.

#[cfg(target_os = "linux")]
mod linux {
    use std::cell::RefCell;
    use std::sync::Mutex;

    use rustix::process::Pid;
    use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

    use super::super::child::lock;

    /// The number of threads that are pinned to each CPU.
    static PINNED_THREADS: Mutex<[u32; CpuSet::MAX_CPU]> = Mutex::new([0; CpuSet::MAX_CPU]);

    thread_local! {
        static PIN: RefCell<Option<Pin>> = const { RefCell::new(None) };
    }

    /// Dropping it restores the thread's original affinity.
    struct Pin {
        cpu: usize,
        original: CpuSet,
    }

    impl Pin {
        /// Pins this thread to the allowed CPU with the fewest pinned threads.
        fn new() -> Option<Self> {
            let original = sched_getaffinity(None).ok()?;
            let mut counts = lock(&PINNED_THREADS);

            // Starting at the current CPU spreads several squall processes over the machine.
            let current = sched_getcpu().min(CpuSet::MAX_CPU);
            let allowed =
                (current..CpuSet::MAX_CPU).chain(0..current).filter(|&it| original.is_set(it));
            let cpu = allowed.min_by_key(|&cpu| counts[cpu])?;
            sched_setaffinity(None, &single_cpu(cpu)).ok()?;
            counts[cpu] += 1;
            Some(Self { cpu, original })
        }
    }

    impl Drop for Pin {
        fn drop(&mut self) {
            lock(&PINNED_THREADS)[self.cpu] -= 1;
            sched_setaffinity(None, &self.original).ok();
        }
    }

    fn single_cpu(cpu: usize) -> CpuSet {
        let mut set = CpuSet::new();
        set.set(cpu);
        set
    }

    /// Pins this thread to a CPU, unless it is pinned already, and returns that CPU.
    fn pin() -> Option<CpuSet> {
        if pinned_cpu().is_none() {
            PIN.set(Pin::new());
        }
        pinned_cpu().map(single_cpu)
    }

    pub(in super::super) fn pin_thread() {
        pin();
    }

    /// Pins a process to the same CPU as this thread.
    pub(in super::super) fn pin_process(pid: Pid) {
        let Some(one) = pin() else { return };
        for task in super::super::linux::threads(pid) {
            let task = task.file_name().to_str().and_then(|task| task.parse().ok());
            // Ignore errors: the thread may have exited in the meantime.
            task.and_then(Pid::from_raw).map(|task| sched_setaffinity(Some(task), &one).ok());
        }
    }

    /// Returns the CPU that this thread is pinned to, if it is.
    pub(in super::super) fn pinned_cpu() -> Option<usize> {
        PIN.with_borrow(|pin| pin.as_ref().map(|pin| pin.cpu))
    }

    /// Restores this thread's original CPU affinity.
    pub(in super::super) fn unpin_thread() {
        PIN.set(None);
    }
}

#[cfg(target_os = "linux")]
pub(super) use linux::{pin_process, pin_thread, pinned_cpu, unpin_thread};

#[cfg(not(target_os = "linux"))]
pub(super) fn pin_process(_: rustix::process::Pid) {}

#[cfg(not(target_os = "linux"))]
pub(super) fn pin_thread() {}

#[cfg(not(target_os = "linux"))]
pub(super) fn unpin_thread() {}

#[cfg(not(target_os = "linux"))]
pub(super) const fn pinned_cpu() -> Option<usize> {
    None
}
