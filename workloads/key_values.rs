//! Draws the values that clients write or propose for keys.

use squall_world::Plan;

/// Gives each key values that are all different, and increase.
#[derive(Clone)]
pub(crate) struct KeyValues {
    /// The smallest key that may still get the value 0, if any may.
    unused_from: Option<u64>,
}

impl KeyValues {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self { unused_from: (plan.knobs.workload.zero_values).then_some(0) }
    }

    /// Returns the value for `key` in the operation numbered `slot`.
    pub(crate) fn next(&mut self, key: u64, slot: u64) -> u64 {
        match &mut self.unused_from {
            Some(unused) if key >= *unused => {
                *unused = key + 1;
                0
            }
            _ => slot + 1,
        }
    }
}
