//! The row in which a passing hunt on programs says where its faults were milder than real ones.
//!
//! `docs/hunt.md` compares each fault with its counterpart on Linux.

use squall_workbench::POWER;

use super::report::HuntScope;
use super::tally::HuntTally;

/// Returns the gaps of the faults that took effect.
pub(super) fn list(scope: &HuntScope, tally: &HuntTally) -> Vec<String> {
    if !scope.has_program || scope.has_servers {
        return Vec::new();
    }
    let has = |name: &str| tally.faults.contains_key(name);
    let mut gaps = Vec::new();

    // Only the power losses that rely on the hooks can be partial.
    if has(POWER) && !scope.keeps_file_names {
        gaps.push("a power loss never keeps a part of the unsynced data".to_owned());
    }
    gaps
}
