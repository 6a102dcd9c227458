//! The faults of real servers: their names, and the plan events that they stand for.

use serde_json::{Map, json};
use squall_collections::sort;
use squall_node::Random;
use squall_terminal::exit::Failure;
use squall_terminal::suggestions::unknown_name_message;
use squall_world::faults::FaultKind::{
    Command, Kill, KillBetweenWrites, Partition, PartitionOneWay, TornWrite,
};
use squall_world::faults::{self, Family, Fault, FaultKind, OnServers, Property};
use squall_world::{EventPlan, Plan};

pub use super::exemptions::Exemptions;
use super::generate::requested_name;
use super::settings::Settings;

/// For real servers, the name of a kill with power loss, which they have as a separate fault.
pub const POWER: &str = "power";

// Hunts on servers select faults by name, because a cluster file can define its own.
pub const LOSE_RESPONSE: &str = FaultKind::LoseResponse.name();
pub const REDEPLOY: &str = FaultKind::Redeploy.name();
pub const RESET: &str = FaultKind::Reset.name();
pub const STALL: &str = FaultKind::Stall.name();
pub const STALL_SYNC: &str = FaultKind::StallSync.name();
pub const TORN_WRITE: &str = TornWrite.name();
pub const KILL_BETWEEN_WRITES: &str = KillBetweenWrites.name();

/// The suffix of a fault that is aimed at the current leader.
pub const LEADER_SUFFIX: &str = "-leader";

/// The faults for `--nemesis` that are aimed at the leader.
const LEADER_FAULTS: [&str; 4] =
    ["partition-leader", "kill-leader", "power-leader", "pause-leader"];

/// Released versions let a file define a fault with any other name, so this list cannot grow. A
/// file's definition takes precedence over a newer built-in fault.
const RESERVED_NAMES: &str = "bit-flip clock-skew command delay disk disk-latent disk-meta \
    disk-misdirect disk-rot drop dup kill kill-between-writes lose-response partition \
    partition-bridge partition-link partition-one-way partition-ring pause power reorder reset \
    service-delay service-drop torn-write truncate";

/// The faults that a file defines, each with whether it restarts its node, and whether it removes
/// it.
#[derive(Clone, Debug, Default)]
pub struct CustomFaults(Vec<(String, bool, bool)>);

impl CustomFaults {
    pub fn add(&mut self, name: &str, restarts: bool, removes: bool) {
        self.0.push((name.to_owned(), restarts, removes));
    }

    /// Returns whether a file is forbidden to define a fault with this name.
    pub fn is_reserved(name: &str) -> bool {
        RESERVED_NAMES.split(' ').any(|reserved| reserved == name) || name.ends_with(LEADER_SUFFIX)
    }

    pub fn defines(&self, name: &str) -> bool {
        self.0.iter().any(|(command, ..)| command == name)
    }

    /// Returns the names of all faults for these servers, including the built-in ones.
    pub fn all_names(&self) -> Vec<&str> {
        let is_named = |it: &&Fault| it.on_servers != OnServers::Unsupported && it.kind != Command;
        let built_in = faults::all().filter(is_named).map(|fault| fault.name);
        let built_in = built_in.filter(|name| !self.defines(name));
        built_in.chain([POWER]).chain(self.0.iter().map(|(name, ..)| name.as_str())).collect()
    }

    /// Returns whether a node may never recover from a fault, which must then spare a majority.
    pub(crate) fn is_permanent(&self, name: &str) -> bool {
        is_corruption_fault(name)
            || self.0.iter().any(|(command, _, removes)| command == name && *removes)
    }

    /// Parses the value of `--nemesis`.
    pub fn parse(&self, list: &str) -> Result<Vec<String>, Failure> {
        let known = [&self.all_names()[..], &LEADER_FAULTS].concat();
        let mut names: Vec<String> = Vec::new();
        for name in list.split(',').map(str::trim).filter(|name| !["", "none"].contains(name)) {
            if !known.contains(&name) {
                return Err(Failure::usage(unknown_name_message(
                    "fault for real servers",
                    name,
                    &known,
                )));
            } else if !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
        Ok(names)
    }

    /// Returns an event, without its times, for a fault that needs no parameters but its targets.
    pub fn build_event(&self, name: &str, nodes: &[String], all: &[String]) -> EventPlan {
        let others: Vec<_> = all.iter().filter(|node| !nodes.contains(node)).collect();
        let command = self.0.iter().find(|(command, ..)| command == name);
        let kind = find(name).filter(|_| command.is_none()).map_or(Command, |fault| fault.kind);
        let mut parameters = match kind {
            Command => {
                let (restart, remove) = command.map_or((false, false), |it| (it.1, it.2));
                json!({ "nodes": nodes, "name": name, "restart": restart, "remove": remove })
            }
            Partition => json!({ "groups": [nodes, others] }),
            PartitionOneWay => {
                let blocked = nodes.iter().map(|node| (node.clone(), json!(others)));
                json!({ "blocked": blocked.collect::<Map<_, _>>() })
            }
            Kill => json!({ "nodes": nodes, "power": name == POWER }),
            TornWrite => json!({ "nodes": nodes, "power": true }),
            KillBetweenWrites => json!({ "nodes": nodes, "power": false }),
            _ if kind.fault().on_servers == OnServers::Link => {
                let ends = nodes.iter().zip(nodes.iter().rev());
                let blocked = ends.map(|(node, other)| (node.clone(), json!([other])));
                json!({ "blocked": blocked.collect::<Map<_, _>>() })
            }
            _ => json!({ "nodes": nodes }),
        };
        parameters["kind"] = match nodes.len() {
            1 => "one",
            count if count == all.len() => "all",
            _ => "subset",
        }
        .into();
        let parameters = parameters.as_object().cloned().unwrap_or_default();
        EventPlan { parameters, ..EventPlan::at(kind, 0, 0) }
    }

    /// Makes the generator draw events for the faults in `names`; see [`Self::fill_in_events`].
    pub fn request(&self, names: &[String], settings: &mut Settings) {
        settings.faults.clear();
        settings.command_names.clear();
        for name in names {
            let built_in = find(name).filter(|_| !self.defines(name));
            settings.faults.push(built_in.unwrap_or(Command.fault()));
            if built_in.is_none() {
                settings.command_names.push(name.clone());
            }
        }
    }

    /// Completes the events that the generator has drawn for the faults in `names`.
    pub fn fill_in_events(&self, plan: &mut Plan, names: &[String]) {
        let is_requested = |name: &str| names.iter().any(|fault| fault == name);
        // If both are requested, power losses and plain kills alternate.
        for (nth, kill) in plan.events.iter_mut().filter(|it| it.kind == Kill).enumerate() {
            let power = is_requested(POWER) && (!is_requested("kill") || nth % 2 == 0);
            kill.parameters.insert("power".to_owned(), power.into());
        }
        let targets: Vec<_> = plan.nodes.iter().filter(|it| plan.is_target(it)).cloned().collect();
        for event in plan.events.iter_mut().filter(|it| it.fault().family == Family::LostResponse) {
            event.parameters =
                self.build_event(event.kind.name(), &targets, &plan.nodes).parameters;
        }
        let (victims, mut aimed) = (corruptible_nodes(plan), Vec::new());
        for event in &mut plan.events {
            let (name, id) = (requested_name(event).to_owned(), event.id);
            let drawn = event.parameters.get("nodes").and_then(|nodes| nodes[0].as_str());
            let victim =
                || victims.iter().cycle().nth(usize::try_from(id).ok()?).map(String::as_str);
            let target = if self.is_permanent(&name) { victim() } else { drawn };
            let has_one_target = self.defines(&name)
                || find(&name).is_none_or(|fault| fault.has(Property::HasOneTarget));
            if let Some(node) = target.filter(|_| has_one_target).map(str::to_owned) {
                aimed.extend(name.ends_with(LEADER_SUFFIX).then_some(id));
                let shape =
                    self.build_event(name.trim_end_matches(LEADER_SUFFIX), &[node], &plan.nodes);
                *event = EventPlan { id, at_us: event.at_us, for_us: event.for_us, ..shape };
            }
        }
        set_leader_faults(plan, &aimed);
    }
}

/// Replaces the events of a plan. Each comes with whether it is aimed at the leader.
pub fn with_events(mut plan: Plan, mut events: Vec<(EventPlan, bool)>) -> Plan {
    sort::by_key(&mut events, |(event, _)| event.at_us);
    (1..).zip(&mut events).for_each(|(id, (event, _))| event.id = id);
    let aimed = events.iter().filter(|(_, is_aimed)| *is_aimed).map(|(event, _)| event.id);
    set_leader_faults(&mut plan, &aimed.collect::<Vec<_>>());
    Plan { events: events.into_iter().map(|(event, _)| event).collect(), ..plan }
}

/// Marks the events with these ids as aimed at the leader.
pub(crate) fn set_leader_faults(plan: &mut Plan, ids: &[u64]) {
    plan.knobs.servers.leader_faults = ids.to_vec();
}

/// Looks up a built-in fault that servers support. `power` is a `kill`.
fn find(name: &str) -> Option<&'static Fault> {
    let fault = faults::find(if name == POWER { "kill" } else { name })?;
    (fault.on_servers != OnServers::Unsupported).then_some(fault)
}

/// Returns whether the built-in fault with this name has a property.
pub fn has(name: &str, property: Property) -> bool {
    if name == POWER {
        return matches!(property, Property::NeedsPowerLoss | Property::NeedsDataDirectory);
    }
    find(name).is_some_and(|fault| fault.has(property))
}

/// Returns the family of the fault with this name, which is not aimed at the leader.
pub fn family(name: &str) -> Family {
    find(name).map_or(Family::Command, |fault| fault.family)
}

pub fn on_servers(name: &str) -> OnServers {
    find(name).map_or(OnServers::Nodes, |fault| fault.on_servers)
}

pub fn is_corruption_fault(name: &str) -> bool {
    family(name) == Family::Corruption
}

/// Returns the nodes whose files a random schedule may corrupt. They stay a minority for the whole
/// run, because they may never start again.
pub(crate) fn corruptible_nodes(plan: &Plan) -> Vec<String> {
    let mut nodes = plan.nodes.clone();
    Random::new(plan.seed).shuffle(&mut nodes);
    nodes.truncate(nodes.len().saturating_sub(1) / 2);
    nodes
}
