//! A deterministic model of the Linux kernel: threads, clocks, signals, sockets and readiness.
//!
//! **Internal to squall.** One [`Kernel`] is one simulated machine. The loader of `squall-layer`
//! traps the system calls of ordinary programs, passes them in, and does what the model returns:
//!
//! ```text
//! program ── system call ──▶ loader ── Kernel::enter ──▶ model ── Turn ──▶ squall
//!         ◀── registers ────        ◀── Kernel::run ────       ◀── Turn ──
//! ```
//!
//! The model does no I/O. It reaches a program's memory and real files through a [`Host`].
//!
//! # Invariants
//!
//! - One thread runs at a time, and only the seed decides which.
//! - A call never waits. It either completes, or records what its thread waits for and is attempted
//!   again later.
//! - No result depends on the real time, on real process or inode numbers, or on the computer's
//!   hardware.
//! - No real socket is opened.
//! - A call that the model cannot answer as Linux would halts the machine with
//!   [`Frame::Unsupported`]. Only calls that programs must be able to do without return `ENOSYS`.

#![no_std]
#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "an argument is a register that holds a C type, often a narrower or a signed one"
)]

extern crate alloc;

mod abi;
mod call_log;
mod calls;
mod container;
mod delays;
mod descriptors;
mod disk;
mod effects;
mod expiries;
mod frames;
mod host;
mod kernel;
mod machine;
mod mask;
mod memory;
mod net;
mod probes;
mod processes;
mod readiness;
mod scheduler;
mod shims;
mod stdio;
mod switches;
#[cfg(test)]
mod tests;
mod time;
mod variations;

pub use self::calls::{Args, Call};
pub use self::delays::{ATOMIC_SITES, LINE_SITES};
pub use self::disk::INITIAL_INODES;
pub use self::disk::view::{LOWER_LINK, TEMP_DIRS, UPPER_DIR, WHITEOUTS_DIR};
pub use self::frames::{
    CallEffect, Command, Config, Container, CopiedFile, DelayPlan, DiskEvent, DiskFailure,
    EffectCounts, Frame, Mount, NEVER, NameRecord, PinnedDelay, RawStack, Relocation, Segment,
    SharedLock, SqliteEvent, StallPoint, TURN_NS, Turn, Variations, ViewEvent, Volume,
};
pub use self::host::{Arg, Host, Program, Stat};
pub use self::kernel::{DATA_DIR, INIT, Kernel, MISSING_SERVICES, SDK_DIR, SDK_STREAMS};
pub use self::mask::mask_numbers;
pub use self::processes::signals::Delivery;
pub use self::scheduler::{Next, Resume};
pub use self::shims::{
    DataChange, PlannedChange, ShimKernel, ShimResponse, SocketCall, SocketOperation,
};
pub use self::stdio::{DISK_JOURNAL_SUFFIX, Stdio, StdioOutput};
pub use self::switches::{BreakpointAction, PYTHON_HOOKS_DIR};
