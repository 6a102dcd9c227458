//! Makes the real kernel raise `SIGSYS` for every system call outside the gate.
//!
//! Syscall User Dispatch does that on x86-64 since Linux 5.11. Elsewhere, a seccomp filter does. A
//! filter cannot be removed, which is harmless because `execve` is emulated.

use super::arch::{self, PRCTL, call};
use super::state::Local;

const PR_SET_SECCOMP: u64 = 22;
const PR_SET_NO_NEW_PRIVS: u64 = 38;
const PR_SET_SYSCALL_USER_DISPATCH: u64 = 59;
const SECCOMP_MODE_FILTER: u64 = 2;
const SECCOMP_RET_TRAP: u32 = 0x3_0000;
const SECCOMP_RET_ALLOW: u32 = 0x7fff_0000;
/// The offsets of the halves of the instruction pointer in `struct seccomp_data`.
const ADDRESS_LOW: u32 = 8;
const ADDRESS_HIGH: u32 = 12;
/// Opcodes of classic BPF.
const LOAD: u16 = 0x20;
const IF_EQUAL: u16 = 0x15;
const IF_AT_LEAST: u16 = 0x35;
const RETURN: u16 = 6;

static HAS_FILTER: Local = Local::new(0);

/// `struct sock_filter`: an opcode, the instructions to skip if true and if false, and an operand.
#[repr(C)]
struct Instruction(u16, [u8; 2], u32);

pub(super) fn enable() -> Result<(), &'static str> {
    if enable_dispatch() {
        Ok(())
    } else if install_filter() {
        HAS_FILTER.set(1);
        Ok(())
    } else {
        Err("needs Syscall User Dispatch or seccomp filters, which this kernel or container lacks")
    }
}

/// A child inherits a filter, but not Syscall User Dispatch.
pub(super) fn enable_in_child() -> bool {
    HAS_FILTER.get() != 0 || enable_dispatch()
}

fn enable_dispatch() -> bool {
    let gate = arch::gate();
    let args = [PR_SET_SYSCALL_USER_DISPATCH, 1, gate.start, gate.end - gate.start, 0];
    // SAFETY: the kernel only compares addresses with this range.
    cfg!(target_arch = "x86_64") && unsafe { call(PRCTL, args) == 0 }
}

fn install_filter() -> bool {
    let gate = arch::gate();
    assert!(gate.end >> 32 == 0, "the loader lies in the first 4 GiB");

    let filter = [
        Instruction(LOAD, [0, 0], ADDRESS_HIGH),
        Instruction(IF_EQUAL, [0, 4], 0),
        Instruction(LOAD, [0, 0], ADDRESS_LOW),
        Instruction(IF_AT_LEAST, [0, 2], gate.start as u32),
        Instruction(IF_AT_LEAST, [1, 0], gate.end as u32),
        Instruction(RETURN, [0, 0], SECCOMP_RET_ALLOW),
        Instruction(RETURN, [0, 0], SECCOMP_RET_TRAP),
    ];
    let program = [filter.len() as u64, filter.as_ptr() as u64];

    // SAFETY: the calls only read the program, which has the layout of `struct sock_fprog`.
    unsafe {
        call(PRCTL, [PR_SET_NO_NEW_PRIVS, 1]) == 0
            && call(PRCTL, [PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program.as_ptr() as u64]) == 0
    }
}
