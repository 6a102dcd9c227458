//! Reads the fixed fault schedule of a cluster file.

use std::collections::BTreeSet;

use serde_json::json;
use squall_config::{Entry, Error};
use squall_terminal::suggestions::unknown_name_message;
use squall_world::EventPlan;
use squall_world::faults::{HuntedOn, OnServers};

use super::faults::{CustomFaults, LEADER_SUFFIX, is_corruption_fault, on_servers};
use crate::test::parse_seconds_as_ms;

/// The name that stands for the current leader, unless a node has it.
const LEADER: &str = "leader";
/// Maximum time in a schedule, in ms: one day.
const TIME_MS_MAX: u64 = 86_400_000;

/// A list of events, each with whether it is aimed at the leader.
#[derive(Clone, Debug, Default)]
pub(super) struct Schedule(pub(super) Vec<(EventPlan, bool)>);

impl Schedule {
    pub(super) fn events(&self) -> impl Iterator<Item = &EventPlan> {
        self.0.iter().map(|(event, _)| event)
    }

    /// Returns the kinds of fault that a hunt tries only because this schedule has them.
    pub(super) fn extra_fault_kinds(&self) -> BTreeSet<String> {
        let kinds = self.events().filter_map(|event| {
            let command = event.parameters.get("name").and_then(|name| name.as_str());
            let opt_in = Some(event.fault()).filter(|it| it.hunted_on > HuntedOn::DurableNodes);
            command.or(opt_in.map(|fault| fault.name))
        });
        kinds.map(str::to_owned).collect()
    }

    /// Reads the `faults` list.
    pub(super) fn read(
        settings: &Entry,
        nodes: &[String],
        commands: &CustomFaults,
    ) -> Result<Self, Error> {
        let Some(list) = settings.get("faults") else { return Ok(Self::default()) };
        if settings.get("nemesis").is_some() {
            return Err(
                list.error("faults is a fixed schedule and nemesis a random one; use only one")
            );
        }
        let (mut events, mut corrupted) = (Vec::new(), BTreeSet::new());
        for entry in list.list() {
            let (event, is_aimed) = parse_event(entry, nodes, commands)?;
            if is_corruption_fault(event.kind.name()) {
                let names = event.parameters["nodes"].as_array().into_iter().flatten();
                corrupted.extend(names.map(ToString::to_string));
                if is_aimed || 2 * corrupted.len() >= nodes.len() {
                    return Err(entry.error(format!(
                        "{} needs named nodes that, with those of other such faults, are fewer \
                         than half of all nodes, because a corrupt node may refuse to start",
                        event.kind
                    )));
                }
            }
            events.push((event, is_aimed));
        }
        Ok(Self(events))
    }
}

fn parse_micros(entry: &Entry, text: &str, at_least_ms: u64) -> Result<u64, Error> {
    let ms = parse_seconds_as_ms(&entry.key, text, at_least_ms)
        .map_err(|it| entry.error(it.into_text()))?;
    if ms > TIME_MS_MAX {
        return Err(entry.error(format!("{} must be at most 24h", entry.key)));
    }
    Ok(ms * 1_000)
}

fn parse_time_field(
    entry: &Entry,
    (key, example): (&str, &str),
    at_least_ms: u64,
) -> Result<u64, Error> {
    let entry = entry.require(key, &format!("{example:?}"))?;
    parse_micros(entry, &entry.text()?, at_least_ms)
}

fn parse_node_names(entry: &Entry, nodes: &[String]) -> Result<Vec<String>, Error> {
    let known: Vec<_> = nodes.iter().map(String::as_str).collect();
    let name = |entry: &Entry| match entry.text()? {
        name if nodes.contains(&name) => Ok(name),
        name if name == LEADER => Err(entry.error("leader must be the only name under nodes")),
        name => {
            Err(entry.error(unknown_name_message("node", &name, &[&known[..], &[LEADER]].concat())))
        }
    };
    let names = entry.list().iter().map(name).collect::<Result<Vec<_>, _>>()?;
    if names.is_empty() {
        return Err(entry.error(format!("{} lists no node", entry.key)));
    }
    Ok(nodes.iter().filter(|node| names.contains(node)).cloned().collect())
}

/// Returns the name of a fault that can be scheduled.
fn parse_kind(action: &Entry, commands: &CustomFaults) -> Result<String, Error> {
    let (what, mut known) = (action.text()?, commands.all_names());
    known.retain(|name| on_servers(name) != OnServers::RandomOnly);
    match what.strip_suffix(LEADER_SUFFIX) {
        _ if known.contains(&what.as_str()) => Ok(what),
        Some(plain) => {
            Err(action.error(format!("use do = \"{plain}\" with nodes = [\"{LEADER}\"]")))
        }
        None => Err(action.error(unknown_name_message("fault", &what, &known))),
    }
}

/// Returns an event, and whether it is aimed at the leader.
fn parse_event(
    entry: &Entry,
    all: &[String],
    commands: &CustomFaults,
) -> Result<(EventPlan, bool), Error> {
    if !entry.is_table() {
        let example = "{ do = \"kill\", nodes = [\"n1\"], at = \"2s\", for = \"3s\" }";
        return Err(entry.error(format!(
            "a fault is a table, such as {example}; for random faults, use nemesis"
        )));
    }
    let what = parse_kind(entry.require("do", "\"partition\"")?, commands)?;
    let form = on_servers(&what);
    let own = match form {
        OnServers::Sides => Some("from"),
        OnServers::Percent => Some("percent"),
        OnServers::Duration | OnServers::Offset => Some("by"),
        _ => None,
    };
    entry.check_known_keys(&[&["do", "nodes", "at", "for"], own.as_slice()].concat())?;
    let is_leader = |it: &Entry| it.text().is_ok_and(|name| name == LEADER && !all.contains(&name));
    let is_aimed =
        entry.get("nodes").is_some_and(|it| matches!(it.list(), [one] if is_leader(one)));
    let nodes = match entry.get("nodes") {
        _ if is_aimed => all[..1].to_vec(),
        Some(nodes) => parse_node_names(nodes, all)?,
        None => all.to_vec(),
    };
    let others = match entry.get("from") {
        Some(from) if is_aimed => return Err(from.error("the leader can be cut off only from all")),
        Some(from) => parse_node_names(from, all)?,
        None => all.to_vec(),
    };
    if form == OnServers::Link && nodes.len() != 2 {
        return Err(entry.error(format!("{what} needs the names of exactly two nodes")));
    } else if form == OnServers::Sides && others.iter().all(|other| nodes.contains(other)) {
        return Err(entry.error("a partition needs nodes on both sides; list one side under nodes"));
    }
    let mut event = commands.build_event(&what, &nodes, &others);
    let parameters = match form {
        OnServers::Percent => {
            let percent = entry.require("percent", "20")?.number(1, 100)?;
            json!({ "ppm": u64::from(percent) * 10_000 })
        }
        OnServers::Duration => {
            let by_us = parse_time_field(entry, ("by", "100ms"), 1)?;
            json!({ "ppm": 1_000_000, "by_us": [by_us, by_us] })
        }
        OnServers::Offset => {
            let by = entry.require("by", "\"-30s\"")?;
            let text = by.text()?;
            let size = parse_micros(by, text.strip_prefix(['-', '+']).unwrap_or(&text), 1)?;
            let sign = if text.starts_with('-') { -1 } else { 1 };
            json!({ "kind": "jump", "offset_us": sign * size.cast_signed() })
        }
        _ => json!({}),
    };
    event.parameters.extend(parameters.as_object().cloned().into_iter().flatten());
    event.at_us = Some(parse_time_field(entry, ("at", "2s"), 0)?);
    event.for_us = parse_time_field(entry, ("for", "3s"), 1)?;
    Ok((event, is_aimed))
}
