//! Plan validation: the constraints that the types cannot express.

use squall_collections::SortedSet;

use super::{EventPlan, OpsPlan, Plan, PlanError, StartCondition, node_id};
use crate::edit::Edit;
use crate::real::check_server_name;

/// Maximum time in a plan, in µs: a hundred years. The sum of a few such times does not overflow.
pub(crate) const TIME_MAX_US: u64 = 100 * 31_557_600 * 1_000_000;

/// Maximum number of nodes in a plan.
const NODES_MAX: usize = 10_000;

impl Plan {
    /// Checks that the plan can be run.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        if self.nodes.is_empty() {
            return Err(PlanError("the plan has no nodes: \"nodes\" is empty".to_owned()));
        }
        if self.nodes.len() > NODES_MAX {
            let count = self.nodes.len();
            return Err(PlanError(format!("the plan has {count} nodes; the limit is {NODES_MAX}")));
        }
        let mut names = SortedSet::new();
        for name in &self.nodes {
            let check = if self.has_servers() { check_server_name } else { check_node_name };
            check(name).map_err(PlanError)?;
            if !names.insert(name) {
                return Err(PlanError(format!("the plan lists node {name} twice")));
            }
        }
        let mut ids = SortedSet::new();
        if let Some(event) = self.events.iter().find(|event| !ids.insert(event.id)) {
            let id = event.id;
            return Err(PlanError(format!("the plan has two events with id {id}")));
        }
        let slots = self.ops.to.saturating_sub(self.ops.from);
        if slots > OpsPlan::SLOTS_MAX {
            let max = OpsPlan::SLOTS_MAX;
            return Err(PlanError(format!(
                "the plan has {slots} slots in ops; the limit is {max}"
            )));
        }
        self.check_times()?;
        let node = |name: &str| node_id(&self.nodes, name);
        for event in &self.events {
            event.to_action(&node)?;
            if !self.has_servers() && event.kind.needs_servers() {
                let EventPlan { id, kind, .. } = event;
                return Err(PlanError(format!(
                    "event {id} of the plan: {kind} needs real servers"
                )));
            }
            event.check_start_condition(&self.nodes)?;
        }
        for (at, edit) in self.edits.iter().enumerate() {
            let wrong = |why| PlanError(format!("edit {} of the plan: {why}", at + 1));
            edit.check(&self.nodes).map_err(wrong)?;
        }
        for late in &self.knobs.late {
            let wrong = |why| PlanError(format!("invalid knob late in the plan: {why}"));
            late.check(&self.nodes).map_err(wrong)?;
        }
        Ok(())
    }

    fn check_times(&self) -> Result<(), PlanError> {
        for (key, range) in [("sync_us", self.disk.sync_us), ("read_us", self.disk.read_us)] {
            let [shortest, longest] = range;
            if shortest > longest {
                return Err(PlanError(format!(
                    "the plan's {key} is [{shortest},{longest}]: the shortest time must come first"
                )));
            }
            check_time(&format!("the plan's {key}"), longest)?;
        }
        let of_ms = |ms: u64| ms.saturating_mul(1_000);
        for (key, us) in [
            ("latency_us", self.network.latency_us),
            ("main_ms", of_ms(self.phases.main_ms)),
            ("recovery_ms", of_ms(self.phases.recovery_ms)),
            ("gap_max_ns", self.ops.gap_max_ns / 1_000),
        ] {
            check_time(&format!("the plan's {key}"), us)?;
        }
        for event in &self.events {
            let times = [
                ("at_us", event.at_us.unwrap_or(0)),
                ("after_us", event.after_us.unwrap_or(0)),
                ("for_us", event.for_us),
            ];
            for (key, us) in times {
                check_time(&format!("event {} of the plan: {key}", event.id), us)?;
            }
        }
        for (at, edit) in self.edits.iter().enumerate() {
            if let Edit::Delay(longer) = edit {
                check_time(&format!("edit {} of the plan: by_us", at + 1), longer.by_us)?;
            }
            if let Some(at_us) = edit.at_us() {
                check_time(&format!("edit {} of the plan: at_us", at + 1), at_us)?;
            }
        }
        Ok(())
    }
}

fn check_time(what: &str, us: u64) -> Result<(), PlanError> {
    if us <= TIME_MAX_US {
        return Ok(());
    }
    Err(PlanError(format!("{what} is longer than a hundred years ({TIME_MAX_US} µs)")))
}

impl EventPlan {
    fn check_start_condition(&self, nodes: &[String]) -> Result<(), PlanError> {
        match self.start_condition()? {
            StartCondition::At(_) => Ok(()),
            StartCondition::After { trigger, .. } => trigger
                .check(nodes)
                .map_err(|why| PlanError(format!("event {} of the plan: {why}", self.id))),
        }
    }
}

/// Maximum length of a node name.
const NAME_BYTES_MAX: usize = 100;

/// Names that are reserved for current or future services.
const RESERVED_NAMES: [&str; 5] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso", "timer"];

/// Checks that `name` can refer to an actor in the run: a node, a client or a service.
pub(crate) fn check_actor_name(name: &str, nodes: &[String]) -> Result<(), String> {
    let number = name.strip_prefix('c').filter(|digits| !digits.is_empty());
    let is_client = number.is_some_and(|digits| digits.bytes().all(|b| b.is_ascii_digit()));
    if is_client || RESERVED_NAMES.contains(&name) || nodes.iter().any(|node| node == name) {
        return Ok(());
    }
    let (nodes, services) = (nodes.join(", "), RESERVED_NAMES.join(", "));
    Err(format!(
        "unknown actor {name:?}: the nodes are {nodes}; the clients are c0, c1 and so on; the \
         services are {services}"
    ))
}

/// Checks that `name` is a valid node name.
///
/// # Errors
/// Returns a message that explains why the name is invalid.
pub fn check_node_name(name: &str) -> Result<(), String> {
    let is_odd = |c: char| c.is_control() || c.is_whitespace() || c == '/' || c == '\\';
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(is_odd) {
        return Err(format!(
            "a node cannot be called {name:?}: its log and directory are named after it, so the \
             name must be a file name of at most {NAME_BYTES_MAX} bytes, without spaces or \
             slashes"
        ));
    }
    if name.starts_with(['.', '-']) {
        return Err(format!(
            "a node cannot be called {name:?}: names must not begin with a dot or a dash"
        ));
    }
    if name.starts_with('c') || RESERVED_NAMES.contains(&name) || name == "nemesis" {
        return Err(format!(
            "a node cannot be called {name}: the name is reserved for a client, a service or \
             squall itself"
        ));
    }
    Ok(())
}
