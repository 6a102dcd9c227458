//! Reports the breakpoints that squall sets in SQLite, through `/proc/PID/mem`.
//!
//! squall removes a breakpoint that has been hit, so that the thread can execute the original
//! instruction. It sets it again at the next hit, or before another thread can run.

use squall_kernel::SqliteEvent;

use super::arch::{SignalFrame, foreign_breakpoints};
use super::host::RealProcess;
use super::spin;
use super::state::{Local, Shared, with_shared};

/// Whether a breakpoint has been hit since the last system call.
static HAS_HIT: Local = Local::new(0);

/// Returns `false` if the breakpoint is not one of squall's.
pub(super) fn handle_breakpoint(frame: &mut SignalFrame) -> bool {
    let Some(registers) = foreign_breakpoints::registers(frame) else { return false };
    if !report(frame, SqliteEvent::BreakpointHit { registers })
        || !foreign_breakpoints::rewind_if_removed(frame)
    {
        return false;
    }
    HAS_HIT.set(1);
    spin::reset();
    true
}

/// Lets squall restore its breakpoints. It must precede every choice of a thread.
pub(super) fn prepare_switch(frame: &mut SignalFrame) {
    if HAS_HIT.get() != 0 {
        HAS_HIT.set(0);
        report(frame, SqliteEvent::Switching);
    }
}

fn report(frame: &mut SignalFrame, event: SqliteEvent) -> bool {
    with_shared(|Shared { kernel, machine, .. }| {
        kernel.report_sqlite(&mut RealProcess { machine, frame }, event)
    })
}
