//! Spares single servers some kinds of fault.

use serde_json::Value;
use squall_world::faults::{Family, FaultKind};
use squall_world::{EventPlan, Plan};

use super::server_faults::{POWER, set_leader_faults};

/// Pairs of a node and a kind of fault from which it is exempt.
#[derive(Clone, Debug, Default)]
pub struct Exemptions(Vec<(String, String)>);

impl Exemptions {
    /// The kind that stands for every fault.
    pub const ALL: &str = "all";

    /// `kind` is the name of a fault. `kill`, `power` and `partition` include their variants.
    pub fn add(&mut self, node: &str, kind: &str) {
        self.0.push((node.to_owned(), kind.to_owned()));
    }

    /// Returns whether a node is exempt from all faults, or from the one with this name.
    pub(crate) fn spares(&self, node: &str, fault: &str) -> bool {
        self.0.iter().any(|(name, kind)| name == node && (kind == fault || kind == Self::ALL))
    }

    /// Removes the exempt nodes from a plan's faults, and then the faults without a target.
    pub fn apply(&self, plan: &mut Plan) {
        if self.0.is_empty() {
            return;
        }

        let mut aimed = Vec::new();
        for mut event in std::mem::take(&mut plan.events) {
            let exempt = self.0.iter().filter(|(_, kind)| is_of_kind(&event, kind));
            let exempt = Vec::from_iter(exempt.map(|(node, _)| node.as_str()));
            if !exempt.is_empty() && !remove_nodes(&mut event, &exempt, &plan.nodes) {
                continue;
            }

            // Any node with a port may be the leader when the fault begins.
            if plan.targets_leader(&event) && !exempt.iter().any(|node| plan.is_target(node)) {
                aimed.push(event.id);
            }
            plan.events.push(event);
        }
        set_leader_faults(plan, &aimed);
    }
}

fn is_of_kind(event: &EventPlan, kind: &str) -> bool {
    let word = |name| event.parameters.get(name).unwrap_or(&Value::Null);
    match kind {
        Exemptions::ALL => true,
        "kill" => {
            use Family::{Corruption, Crash, DiskFailure};
            matches!(event.fault().family, Crash | Corruption | DiskFailure)
                || word("restart") == true
        }
        POWER => word("power") == true || event.kind == FaultKind::TornWrite,
        "partition" => event.fault().family == Family::Partition,
        _ => event.kind.name() == kind || word("name") == kind,
    }
}

/// Returns whether the fault still has a target.
fn remove_nodes(event: &mut EventPlan, exempt: &[&str], all: &[String]) -> bool {
    let has_others = |names: &mut Value| {
        names.as_array_mut().is_some_and(|names| {
            names.retain(|name| !exempt.iter().any(|it| name == it));
            !names.is_empty()
        })
    };

    if event.parameters.get("kind").is_some_and(|kind| kind == "all") {
        event.parameters.insert("kind".to_owned(), "subset".into());
    }

    // A node that is on no side of a partition can reach all sides.
    if let Some(Value::Array(groups)) = event.parameters.get_mut("groups") {
        groups.retain_mut(has_others);
        groups.len() > 1
    } else if let Some(Value::Object(blocked)) = event.parameters.get_mut("blocked") {
        blocked.retain(|node, sources| !exempt.contains(&node.as_str()) && has_others(sources));
        !blocked.is_empty()
    } else {
        has_others(event.parameters.entry("nodes").or_insert_with(|| all.into()))
    }
}
