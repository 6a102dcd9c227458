//! Finds the goroutines of a Go program, without its symbols.

use std::ops::Range;

use super::super::process::{Process, is_address};

/// The offsets in `g` of the top of its stack, of `m`, and of `sched.g`.
const STACK_END: u64 = 8;
const THREAD: u64 = 48;
const OWN_ADDRESS: u64 = 72;
/// The runtime starts several goroutines of its own. With too many, none is searched.
const GOROUTINES: Range<u64> = 3..4_096;

/// The address of the slice `runtime.allgs`.
#[derive(Clone, Copy)]
pub(super) struct Goroutines(u64);

impl Goroutines {
    /// Searches the global variables for a slice of objects that point to themselves as `g` does.
    pub(super) fn find(process: &Process, bss: &Range<u64>) -> Option<Self> {
        let is_goroutine = |entry: u64| {
            process.word(entry).is_some_and(|it| process.word(it + OWN_ADDRESS) == Some(it))
        };
        let variables = process.bytes(bss.start, bss.end.checked_sub(bss.start)?)?;
        let index = variables.as_chunks().0.windows(3).position(|slice| {
            let start = u64::from_le_bytes(slice[0]);
            let length = u64::from_le_bytes(slice[1]);
            is_address(start)
                && GOROUTINES.contains(&length)
                && length <= u64::from_le_bytes(slice[2])
                && (0..GOROUTINES.start).all(|index| is_goroutine(start + 8 * index))
        })?;
        Some(Self(bss.start + 8 * index as u64))
    }

    pub(super) fn list(self, process: &Process) -> Option<Vec<u64>> {
        let start = process.word(self.0)?;
        let length = process.word(self.0 + 8).filter(|it| GOROUTINES.contains(it))?;
        (0..length).map(|index| process.word(start + 8 * index)).collect()
    }

    /// Returns the goroutine whose stack contains a frame.
    pub(super) fn owner_of(self, process: &Process, frame: u64) -> Option<u64> {
        let stack_of =
            |goroutine| Some(process.word(goroutine)?..process.word(goroutine + STACK_END)?);
        let mut goroutines = self.list(process)?.into_iter();
        goroutines
            .find(|goroutine| stack_of(*goroutine).is_some_and(|stack| stack.contains(&frame)))
    }
}

/// Returns the stack on which a running goroutine's thread calls C, which is that of `m.g0`.
pub(super) fn system_stack(process: &Process, goroutine: u64) -> Option<Range<u64>> {
    let scheduler = process.word(process.word(goroutine + THREAD)?)?;
    Some(process.word(scheduler)?..process.word(scheduler + STACK_END)?)
}
