//! Runs short scripts on the member's thread, which saves two context switches for each.
//!
//! An attempt has little time and memory, and no library function that could be slow or recurse
//! deeply. If the script needs more, or Lua raises any error, the attempt is discarded, and a
//! script thread starts over.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use squall_collections::SortedMap;
use squall_node::hash_bytes;

use super::{Allowance, is_isolated};

/// The CPU time of an attempt.
pub(crate) const CPU_TIME_MAX: Duration = Duration::from_millis(2);
/// The time is checked after this many instructions.
pub(super) const INSTRUCTIONS_STEP: u32 = 100;
/// The interpreter is replaced if it holds more memory after a run.
pub(super) const IDLE_BYTES_MAX: usize = 1 << 20;
/// After a failed attempt, this many runs of the script go directly to a script thread.
const BACKOFF_RUNS: u32 = 200;
/// Maximum number of scripts in [`BACKOFFS`]. At this limit, it is cleared.
const SCRIPTS_MAX: usize = 1_024;

thread_local! {
    /// The number of runs before each script's next attempt, by the hash of its source.
    static BACKOFFS: RefCell<SortedMap<u64, u32>> = const { RefCell::new(SortedMap::new()) };
}

/// Counts a run of a script, and returns whether to attempt it inline.
pub(crate) fn should_try(source: &[u8]) -> bool {
    if !is_isolated() {
        return false;
    }

    BACKOFFS.with_borrow_mut(|backoffs| {
        if backoffs.len() >= SCRIPTS_MAX {
            backoffs.clear();
        }

        // The first run is skipped, because a backoff cannot help if each source is used once.
        let runs_left = backoffs.entry(hash_bytes(source)).or_insert(1);
        let is_due = *runs_left == 0;
        *runs_left = runs_left.saturating_sub(1);
        is_due
    })
}

/// Calls `run` with the inline allowance. Returns `None` if it fails or panics.
pub(crate) fn attempt<T>(source: &[u8], run: impl FnOnce() -> Option<T>) -> Option<T> {
    let previous = Allowance::current();
    Allowance::INLINE.set_current();
    let result = catch_unwind(AssertUnwindSafe(run)).ok().flatten();
    previous.set_current();

    if result.is_none() {
        BACKOFFS.with_borrow_mut(|backoffs| backoffs.insert(hash_bytes(source), BACKOFF_RUNS));
    }
    result
}

/// Returns whether this thread is in an attempt.
pub(super) fn is_active() -> bool {
    Allowance::current() == Allowance::INLINE
}
