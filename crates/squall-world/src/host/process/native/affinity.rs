//! Pins a World and its turn-based processes to one CPU. Only one of them runs at a time, and
//! waking a process on another CPU takes ten times as long.

#[cfg(target_os = "linux")]
mod linux {
    use std::cell::RefCell;
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use rustix::process::Pid;
    use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

    thread_local! {
        /// This thread's original CPU affinity, and the CPU that it is now pinned to.
        static PLACE: RefCell<Option<(CpuSet, CpuSet)>> = const { RefCell::new(None) };
    }

    /// Pins this thread to a CPU, unless it is pinned already, and returns that CPU.
    fn pin() -> Option<CpuSet> {
        PLACE.with_borrow_mut(|place| {
            if place.is_none() {
                *place = choose_cpu().filter(|(_, one)| sched_setaffinity(None, one).is_ok());
            }
            place.map(|(_, one)| one)
        })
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
        PLACE.with_borrow(|place| {
            (0..CpuSet::MAX_CPU).find(|&cpu| place.is_some_and(|it| it.1.is_set(cpu)))
        })
    }

    /// Restores this thread's original CPU affinity.
    pub(in super::super) fn unpin_thread() {
        if let Some((usual, _)) = PLACE.take() {
            sched_setaffinity(None, &usual).ok();
        }
    }

    /// Returns this thread's allowed CPUs and one of them, assigned to threads in round-robin
    /// order.
    fn choose_cpu() -> Option<(CpuSet, CpuSet)> {
        static NEXT_OFFSET: AtomicUsize = AtomicUsize::new(0);
        static FIRST_CPU: OnceLock<usize> = OnceLock::new();
        let usual = sched_getaffinity(None).ok()?;
        let allowed: Vec<usize> = (0..CpuSet::MAX_CPU).filter(|&cpu| usual.is_set(cpu)).collect();
        // Starting at the current CPU spreads several squall processes over the machine.
        let current = || allowed.iter().position(|&cpu| cpu == sched_getcpu()).unwrap_or(0);
        let turn = FIRST_CPU.get_or_init(current) + NEXT_OFFSET.fetch_add(1, Ordering::Relaxed);
        let mut one = CpuSet::new();
        one.set(*allowed.get(turn % allowed.len().max(1))?);
        Some((usual, one))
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
