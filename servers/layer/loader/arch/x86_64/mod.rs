//! The parts of the loader that are specific to x86-64.

pub(crate) mod atomics;
pub(crate) mod foreign_breakpoints;
mod frame;
mod instructions;

use core::arch::{asm, global_asm};

use squall_kernel::{Args, Stat};

pub(crate) use self::frame::SignalFrame;
pub(crate) use self::instructions::{emulate_instruction, trap_instructions};
use super::super::vdso;
use super::call_sites::LAST_CALLER;
use super::{SCHED_YIELD, enter_clock_gettime, enter_gettimeofday};

pub(crate) const NAME: &str = "x86_64";
pub(crate) const ELF_MACHINE: u64 = 62;
/// `struct epoll_event` is packed here.
pub(crate) const EPOLL_EVENT_BYTES: usize = 12;
pub(crate) const O_NOFOLLOW: u64 = 0o400_000;
pub(crate) const HAS_HARDWARE_STEPPING: bool = true;
/// The version that programs look for, and its ELF hash.
pub(crate) const VDSO_VERSION: (&str, u64) = ("LINUX_2.6", 0x3ae_75f6);
pub(crate) const VDSO_FUNCTIONS: [(&str, *const ()); 3] = [
    ("__vdso_clock_gettime", enter_clock_gettime as _),
    ("__vdso_gettimeofday", enter_gettimeofday as _),
    ("__vdso_time", time as _),
];
pub(super) const TABLE_COLUMN: usize = 0;
pub(super) const STAT_PADDING: &[u64] = &[0; 3];

// The gate holds the only instructions whose system calls reach the real kernel.
global_asm!(
    ".globl gate_start, leave_handler, gate_end, copy_memory, copy_may_fault, copy_failed",
    "gate_start:",
    "mov rax, rdi; mov r11, rsi",
    "mov rdi, [r11]; mov rsi, [r11 + 8]; mov rdx, [r11 + 16]",
    "mov r10, [r11 + 24]; mov r8, [r11 + 32]; mov r9, [r11 + 40]",
    "syscall; ret",
    "gate_end:",
    // A handler returns here, with its `SignalFrame` on top of the stack. No signal was blocked, so
    // the registers can be restored without the cost of `sigreturn`. Offsets 224, 160, 176 and 168
    // hold the XSAVE area, `rsp`, the flags and `rip`; the area lists its features at 472.
    "leave_handler: mov rbx, rsp",
    "mov rcx, [rbx + 224]; mov eax, [rcx + 472]; mov edx, [rcx + 476]; xrstor64 [rcx]",
    "mov eax, ss; push rax; push qword ptr [rbx + 160]; push qword ptr [rbx + 176]",
    "mov eax, cs; push rax; push qword ptr [rbx + 168]",
    "mov r8, [rbx + 40]; mov r9, [rbx + 48]; mov r10, [rbx + 56]; mov r11, [rbx + 64]",
    "mov r12, [rbx + 72]; mov r13, [rbx + 80]; mov r14, [rbx + 88]; mov r15, [rbx + 96]",
    "mov rdi, [rbx + 104]; mov rsi, [rbx + 112]; mov rbp, [rbx + 120]; mov rdx, [rbx + 136]",
    "mov rax, [rbx + 144]; mov rcx, [rbx + 152]; mov rbx, [rbx + 128]; iretq",
    "copy_memory: mov rcx, rdx",
    "copy_may_fault: rep movsb; mov eax, 1; ret",
    "copy_failed: xor eax, eax; ret",
);

global_asm!(
    ".globl enter_clock_gettime, enter_gettimeofday",
    "enter_clock_gettime: lea rax, [rip + {clock_gettime}]; jmp 2f",
    "enter_gettimeofday: lea rax, [rip + {gettimeofday}]",
    "2: mov rdx, [rsp]; mov [rip + {caller}], rdx",
    "lea rdx, [rsp + 8]; mov [rip + {caller} + 8], rdx",
    "mov rdx, rbp; mov [rip + {caller} + 16], rdx; jmp rax",
    caller = sym LAST_CALLER,
    clock_gettime = sym vdso::clock_gettime,
    gettimeofday = sym vdso::gettimeofday,
);

extern "C" fn time(out: Option<&mut u64>) -> u64 {
    let mut now = [0; 2];
    vdso::gettimeofday(Some(&mut now), None, 0);
    if let Some(out) = out {
        *out = now[0];
    }
    now[0]
}

/// Makes a trapped `sched_yield`, as a program would.
pub(crate) fn trap() {
    // SAFETY: the call has no arguments, and changes only the declared registers. Other threads may
    // change any memory meanwhile, which the block also allows.
    unsafe { asm!("syscall", inout("rax") SCHED_YIELD => _, out("rcx") _, out("r11") _) };
}

/// Programs get the CPU's features from `cpuid` instead.
pub(crate) const fn restrict_auxiliary_value(_key: u64, value: u64) -> u64 {
    value
}

/// The model uses this architecture's order.
pub(super) const fn normalize_clone_args(args: Args) -> Args {
    args
}

/// Decodes the words of `struct stat` between the inode number and the size.
pub(super) fn decode_attributes([links, mode_and_user, group, device]: [u64; 4]) -> Stat {
    let mut stat = Stat::default();
    stat.links = links;
    stat.mode = mode_and_user as u32;
    stat.owner = [(mode_and_user >> 32) as u32, group as u32];
    stat.represented_device = device;
    stat
}

pub(super) fn encode_attributes(stat: &Stat, [user, group]: [u64; 2]) -> [u64; 4] {
    [stat.links, user << 32 | u64::from(stat.mode), group, stat.represented_device]
}
