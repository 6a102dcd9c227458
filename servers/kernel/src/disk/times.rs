//! Keeps installed files from lying in the future, as they would in a checkout that is newer than
//! the plan. A program that changed such a file would make it older.

use crate::abi::{MILLISECOND, SECOND};
use crate::kernel::Kernel;

/// A file that is this much too new appears in the middle of the last second.
const HALF_WAY_MS: u64 = 30 * 86_400_000;
/// Python compiles a module again if its time has changed, so its libraries keep their times.
const PYTHON_LIBRARIES: &[u8] = b"/python3";

impl Kernel {
    /// Returns the modification time that programs see for an installed file. All times from the
    /// last second before the start are compressed into that second, which keeps their order.
    pub(super) fn installed_time(&self, path: &[u8], modified: u64) -> u64 {
        let Some(start) = self.config.start_time else { return modified };
        let last_second = start.saturating_sub(SECOND);

        // A time before 1970 is negative.
        if modified.cast_signed() <= last_second.cast_signed()
            || path.windows(PYTHON_LIBRARIES.len()).any(|part| part == PYTHON_LIBRARIES)
        {
            return modified;
        }

        let excess_ms = (modified - last_second) / MILLISECOND;
        last_second + SECOND - SECOND * HALF_WAY_MS / (HALF_WAY_MS + excess_ms)
    }
}
