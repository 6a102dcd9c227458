//! Lets Ctrl-C end every wait for a program, in any World and on any thread.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

static INTERRUPT_FLAG: OnceLock<&'static AtomicBool> = OnceLock::new();

/// Makes every virtual-time run with programs stop while `flag` is set, even in the middle of a
/// turn. Only the first call has an effect.
pub fn interrupt_programs_on(flag: &'static AtomicBool) {
    INTERRUPT_FLAG.set(flag).ok();
}

pub(super) fn is_interrupted() -> bool {
    INTERRUPT_FLAG.get().is_some_and(|flag| flag.load(Ordering::Relaxed))
}
