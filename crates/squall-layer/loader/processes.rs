//! The real processes of a machine, and the baton that lets one of them run.

use alloc::boxed::Box;
use core::sync::atomic::{AtomicU32, Ordering};

use squall_kernel::INIT;

use super::arch::{self, CLONE, FUTEX, GETPID, GETPPID, KILL, PRCTL, WAIT4, call};
use super::state::{Local, Machine, PROCESS, with_shared};
use super::{FAILED, die, traps};

const FUTEX_WAIT: u64 = 0;
const FUTEX_WAKE: u64 = 1;
const RLIMIT_NOFILE: u64 = 7;
const CLONE_FILES: u64 = 0x400;
const CLONE_PARENT: u64 = 0x8000;
const PR_SET_PDEATHSIG: u64 = 1;
const WNOHANG: u64 = 1;
const SIGKILL: u64 = 9;
const SIGCHLD: u64 = 17;
/// How often init checks that squall and its own children are alive, as a `timespec`.
const WATCH_INTERVAL: [u64; 2] = [0, 200_000_000];

/// The real id of the process that started init.
static SQUALL: Local = Local::new(0);

/// Registers the calling process as init.
pub(super) fn register_init(machine: &mut Machine) {
    call(PRCTL, [arch::PR_SET_NAME, c"squall-machine".as_ptr() as u64]);
    // One table holds the real descriptors of all processes, so it gets the hard limit.
    let mut limits = [0_u64; 2];
    if call(arch::PRLIMIT, [0, RLIMIT_NOFILE, 0, (&raw mut limits) as u64]) == 0 {
        let raised = [limits[1]; 2];
        call(arch::PRLIMIT, [0, RLIMIT_NOFILE, raised.as_ptr() as u64, 0]);
    }
    SQUALL.set(call(GETPPID, []) as u64);
    machine.processes.insert(INIT, (call(GETPID, []) as u64, Box::leak(Box::default())));
}

fn futex_of(process: u32) -> &'static AtomicU32 {
    with_shared(|shared| shared.machine.processes[&process].1)
}

/// Lets another process run, and waits until the baton comes back.
pub(super) fn switch_to(process: u32) {
    let (own, other) = (futex_of(PROCESS.get() as u32), futex_of(process));
    other.store(1, Ordering::Release);
    call(FUTEX, [other.as_ptr() as u64, FUTEX_WAKE, 1]);
    await_baton(own);
}

fn await_baton(own: &AtomicU32) {
    let is_init = PROCESS.get() == u64::from(INIT);
    let (interval, mut status) = (WATCH_INTERVAL, 0_u32);
    let timeout = if is_init { interval.as_ptr() as u64 } else { 0 };
    while own.swap(0, Ordering::Acquire) == 0 {
        if call(FUTEX, [own.as_ptr() as u64, FUTEX_WAIT, 0, timeout]) == 0 || !is_init {
            continue;
        }
        // The heap belongs to whichever process runs, so init must not use it here.
        if call(GETPPID, []) as u64 != SQUALL.get() {
            arch::exit(FAILED);
        } else if call(WAIT4, [u64::MAX, (&raw mut status) as u64, WNOHANG, 0]) > 0 {
            // Only the death of the whole machine, or an outside signal, ends a process unasked.
            exit_like(status);
        }
    }
}

/// Creates the real process for `child`. The child returns when it first gets the baton.
pub(super) fn fork(child: u32) {
    let spare = with_shared(|shared| shared.machine.spare_futexes.pop());
    let futex = spare.unwrap_or_else(|| Box::leak(Box::default()));
    let init = with_shared(|shared| shared.machine.processes[&INIT].0);
    let adopts = if PROCESS.get() == u64::from(INIT) { 0 } else { CLONE_PARENT };
    match call(CLONE, [adopts | CLONE_FILES | SIGCHLD, 0, 0, 0, 0]) {
        ..0 => die("started a process, for which this computer has no resources"),
        0 => {
            call(PRCTL, [PR_SET_PDEATHSIG, SIGKILL]);
            if call(GETPPID, []) as u64 != init {
                arch::exit(FAILED);
            }
            PROCESS.set(child.into());
            await_baton(futex);
            traps::begin_in_child();
        }
        real => drop(with_shared(|it| it.machine.processes.insert(child, (real as u64, futex)))),
    }
}

/// Kills a child of init, and waits until it can no longer change a mapped file.
pub(super) fn reap(machine: &mut Machine, process: u32) {
    if let Some((real, futex)) = machine.processes.remove(&process) {
        call(KILL, [real, SIGKILL]);
        call(WAIT4, [real, 0, 0, 0]);
        machine.spare_futexes.push(futex);
    }
}

/// Ends the calling process with a status as from `waitpid`. init passes a child's status on.
pub(super) fn exit_like(status: u32) -> ! {
    let signal = u64::from(status & 0x7f);
    if signal != 0 {
        traps::restore_default_action(signal);
        call(KILL, [call(GETPID, []) as u64, signal]);
    }
    arch::exit(u64::from(status >> 8))
}
