//! Breakpoints that squall has set from outside the process.

use alloc::vec::Vec;

use super::super::{SignalFrame, read_memory};
use super::frame::{R8, R9, RAX, RCX, RDI, RDX, RIP, RSI};

const INT3: u8 = 0xcc;

fn follows_breakpoint(frame: &SignalFrame) -> bool {
    let mut code = [0];
    read_memory(frame.instruction().wrapping_sub(1), &mut code) && code == [INT3]
}

/// Returns a call's six integer arguments, its integer result, and its floating-point argument or
/// result, if the thread has hit a breakpoint.
pub(crate) fn registers(frame: &mut SignalFrame) -> Option<Vec<u64>> {
    if !follows_breakpoint(frame) {
        return None;
    }
    let indexes = [RDI, RSI, RDX, RCX, R8, R9, RAX];
    let mut values = Vec::from(indexes.map(|index| frame.registers[index]));
    values.push(frame.first_float());
    Some(values)
}

/// Makes the thread execute the original instruction, if that has replaced the breakpoint.
pub(crate) fn rewind_if_removed(frame: &mut SignalFrame) -> bool {
    let is_removed = !follows_breakpoint(frame);
    if is_removed {
        frame.registers[RIP] -= 1;
    }
    is_removed
}
