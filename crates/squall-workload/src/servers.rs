//! Servers that belong to a workload. They are services named s1, s2 and so on, which only that
//! workload's runs have.

use std::sync::LazyLock;

use squall_node::Launcher;
use squall_world::Plan;

/// Maximum number of servers.
pub const COUNT_MAX: u64 = 64;

/// The description of a workload's servers.
#[derive(Clone, Copy, Debug)]
pub struct Servers {
    /// Their number, unless the plan has the knob `servers`.
    pub count: u64,
    /// Creates the server with this index.
    pub launch: fn(&Plan, u64) -> Launcher,
}

impl Servers {
    /// Returns the names of a plan's servers.
    #[must_use]
    pub fn names(&self, plan: &Plan) -> &'static [String] {
        static NAMES: LazyLock<Vec<String>> =
            LazyLock::new(|| (1..=COUNT_MAX).map(|number| format!("s{number}")).collect());
        let count = plan.knobs.workload.servers.unwrap_or(self.count).clamp(1, COUNT_MAX);
        &NAMES[..usize::try_from(count).expect("it is at most COUNT_MAX")]
    }
}
