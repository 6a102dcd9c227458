//! Runs programs with their system calls trapped, and passes those calls to the model.
//!
//! ```text
//! squall ── turns ──┬── init ─────── runs no program; starts and reaps the others
//!                   ├── process ──── a program, whose threads are saved registers
//!                   └── process
//!                         └───────── one shared heap, which holds the model
//! ```
//!
//! The real kernel turns each call into `SIGSYS`. The handler asks the model which thread
//! continues, and returns into that thread's registers.
//!
//! # Invariants
//!
//! - Each real process has one real thread, and only the process that holds the *baton* runs. So
//!   nothing in the shared heap is ever accessed concurrently.
//! - The loader's code and the heap have the same addresses in every process, because all descend
//!   from init by `fork`, and `execve` is emulated by replacing the mappings around them.
//! - All processes share one table of real descriptors, so any of them can use any open file.
//! - The loader chooses every address that a program sees, so ASLR has no effect on it.
//! - Every process is a child of init and dies with it. init exits when squall is gone.

#![allow(unsafe_code, reason = "this is the system-call layer")]
#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "registers and addresses are converted to and from C types"
)]

mod address_space;
mod arch;
mod breakpoints;
mod heap;
mod host;
mod interception;
mod processes;
mod program;
mod snapshot;
mod spin;
mod sqlite;
mod state;
mod system;
mod transport;
mod traps;
mod vdso;

use alloc::vec::Vec;
use core::ffi::{CStr, c_char};

#[cfg_attr(clippy, allow(unused_imports, reason = "only the executable has an allocator"))]
pub(crate) use self::heap::SharedHeap;
pub(crate) use self::transport::die;

/// The status with which the loader exits if it cannot even report why.
const FAILED: u64 = 125;

/// Sets init up, given the stack that the kernel has prepared.
///
/// # Safety
/// `stack` must be the initial stack pointer of the process.
pub(crate) unsafe extern "C" fn start(stack: *const u64) -> ! {
    if !heap::map() {
        arch::exit(FAILED);
    }
    // SAFETY: the argument count is followed by the arguments, the environment and the auxiliary
    // vector, each of which ends with a zero.
    let (mut args, env, auxiliary) = unsafe {
        let (args, env) = read_strings(stack.add(1));
        let (env, mut entry) = read_strings(env);
        let mut auxiliary = Vec::new();
        while *entry != 0 {
            auxiliary.push([*entry, *entry.add(1)]);
            entry = entry.add(2);
        }
        (args, env, auxiliary)
    };
    host::find_memory_device();
    if args.len() == 3 && args[1] == snapshot::RESTORE_FLAG {
        let path = args.remove(2);
        drop((args, env, auxiliary));
        // SAFETY: all other allocations have just been freed.
        if !unsafe { snapshot::load_heap(path) } {
            arch::exit(FAILED);
        }
        transport::begin(Vec::new(), Vec::new());
    } else {
        state::initialize(auxiliary);
        transport::begin(args, env);
    }
    if let Err(why) = traps::install() {
        die(why);
    }
    // This trap never returns in init. A process that init forks returns from it into a program.
    arch::trap();
    arch::exit(FAILED)
}

/// Returns the strings of a list, and the address after its end.
///
/// # Safety
/// `list` must point to pointers to C strings, followed by a null pointer.
unsafe fn read_strings(mut list: *const u64) -> (Vec<Vec<u8>>, *const u64) {
    let mut strings = Vec::new();
    // SAFETY: the caller guarantees the layout.
    unsafe {
        while *list != 0 {
            strings.push(CStr::from_ptr(*list as *const c_char).to_bytes().to_vec());
            list = list.add(1);
        }
        (strings, list.add(1))
    }
}
