//! The real processes of a machine, and the baton that lets one of them run.

use alloc::boxed::Box;
use core::sync::atomic::{AtomicU32, Ordering};

use squall_kernel::INIT;

use super::arch::{self, CLONE, GETPID, GETPPID, KILL, PRCTL, call, plain_call};
use super::state::{Local, Machine, PROCESS, with_shared};
use super::{FAILED, die, system, traps};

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
    system::set_process_name(b"squall-machine");

    // One table holds the real descriptors of all processes, so it gets the hard limit.
    let mut limits = [0_u64; 2];
    // SAFETY: both calls are given a whole `struct rlimit`.
    unsafe {
        if call(arch::PRLIMIT64, [0, RLIMIT_NOFILE, 0, (&raw mut limits) as u64]) == 0 {
            let raised = [limits[1]; 2];
            call(arch::PRLIMIT64, [0, RLIMIT_NOFILE, raised.as_ptr() as u64, 0]);
        }
    }

    SQUALL.set(plain_call(GETPPID, []) as u64);
    machine.processes.insert(INIT, (plain_call(GETPID, []) as u64, Box::leak(Box::default())));
}

fn futex_of(process: u32) -> &'static AtomicU32 {
    with_shared(|shared| shared.machine.processes[&process].1)
}

/// Lets another process run, and waits until the baton comes back.
pub(super) fn switch_to(process: u32) {
    let (own, other) = (futex_of(PROCESS.get() as u32), futex_of(process));
    other.store(1, Ordering::Release);
    system::wake_futex(other);
    await_baton(own);
}

fn await_baton(own: &AtomicU32) {
    let is_init = PROCESS.get() == u64::from(INIT);
    while own.swap(0, Ordering::Acquire) == 0 {
        if system::wait_for_futex(own, is_init.then_some(&WATCH_INTERVAL)) == 0 || !is_init {
            continue;
        }

        // The heap belongs to whichever process runs, so init must not use it here.
        if plain_call(GETPPID, []) as u64 != SQUALL.get() {
            arch::exit(FAILED);
        } else if let (1.., status) = system::wait(u64::MAX, WNOHANG) {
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

    // SAFETY: the child gets a copy of the stack, and waits for the baton before it uses the heap.
    match unsafe { call(CLONE, [adopts | CLONE_FILES | SIGCHLD, 0, 0, 0, 0]) } {
        ..0 => die("started a process, for which this computer has no resources"),
        0 => {
            // SAFETY: this option takes no address.
            unsafe { call(PRCTL, [PR_SET_PDEATHSIG, SIGKILL]) };
            if plain_call(GETPPID, []) as u64 != init {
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
        plain_call(KILL, [real, SIGKILL]);
        system::wait(real, 0);
        machine.spare_futexes.push(futex);
    }
}

/// Ends the calling process with a status as from `waitpid`. init passes a child's status on.
pub(super) fn exit_like(status: u32) -> ! {
    let signal = u64::from(status & 0x7f);
    if signal != 0 {
        traps::restore_default_action(signal);
        plain_call(KILL, [plain_call(GETPID, []) as u64, signal]);
    }
    arch::exit(u64::from(status >> 8))
}
