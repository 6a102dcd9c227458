//! The row in which a passing hunt on programs says where its faults were milder than real ones.
//!
//! `docs/hunt.md` compares each fault with its counterpart on Linux.

use squall_workbench::POWER;
use squall_world::faults::{self, Family};

use super::report::HuntScope;
use super::tally::HuntTally;

/// Returns the gaps of the faults that took effect.
pub(super) fn list(scope: &HuntScope, tally: &HuntTally) -> Vec<String> {
    if !scope.has_program || scope.has_servers {
        return Vec::new();
    }
    let has = |name: &str| tally.faults.contains_key(name);
    let is_crash =
        |name: &String| faults::find(name).is_some_and(|fault| fault.family == Family::Crash);
    let mut gaps = Vec::new();

    if has(POWER) || tally.faults.keys().any(is_crash) {
        gaps.push("kills do not aim at code that runs before init".to_owned());
        if let Some(why) = &scope.hidden_writes {
            gaps.push(format!("kills {why} (try --nemesis power)"));
        }
    }

    // Only the power losses that rely on the hooks can be partial.
    if has(POWER) && !scope.keeps_file_names {
        gaps.push("a power loss never keeps a part of the unsynced data".to_owned());
    }

    // Between nodes, a late message has the effect of a pause just before it was sent.
    if has("pause") && scope.uses_services {
        gaps.push("a pause never comes between a clock reading and a call of a service".to_owned());
    }
    gaps
}
