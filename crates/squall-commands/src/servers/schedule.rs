//! Reads the fixed fault schedule of a cluster file.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_terminal::names::unknown;
use squall_workbench::POWER;
use squall_world::EventPlan;

use crate::test::seconds;

/// The kinds of fault, each with the key that only it has.
const KINDS: &[(&str, Option<&str>)] = &[
    ("partition", Some("from")),
    ("partition-one-way", Some("from")),
    ("kill", None),
    (POWER, None),
    ("pause", None),
    ("drop", Some("percent")),
    ("delay", Some("by")),
];
/// Maximum time in a schedule, in ms: one day.
const TIME_MS_MAX: u64 = 86_400_000;

/// Returns the events of the `faults` list, ordered by start time.
pub(super) fn read(settings: &Entry, nodes: &[String]) -> Result<Vec<EventPlan>, Error> {
    let Some(list) = settings.get("faults") else { return Ok(Vec::new()) };
    if settings.get("nemesis").is_some() {
        return Err(list.error("faults is a fixed schedule and nemesis a random one; use only one"));
    }
    let mut events =
        list.list().iter().map(|entry| event(entry, nodes)).collect::<Result<Vec<_>, _>>()?;
    events.sort_by_key(|event| event.at_us);
    (1..).zip(&mut events).for_each(|(id, event)| event.id = id);
    Ok(events)
}

fn microseconds(entry: &Entry, at_least_ms: u64) -> Result<u64, Error> {
    let ms = seconds(&entry.key, &entry.text()?, at_least_ms)
        .map_err(|it| entry.error(it.into_text()))?;
    if ms > TIME_MS_MAX {
        return Err(entry.error(format!("{} must be at most 24h", entry.key)));
    }
    Ok(ms * 1_000)
}

fn names(entry: &Entry, nodes: &[String]) -> Result<Vec<String>, Error> {
    let known: Vec<_> = nodes.iter().map(String::as_str).collect();
    let name = |entry: &Entry| {
        let name = entry.text()?;
        if nodes.contains(&name) {
            Ok(name)
        } else {
            Err(entry.error(unknown("node", &name, &known)))
        }
    };
    let names = entry.list().iter().map(name).collect::<Result<Vec<_>, _>>()?;
    if names.is_empty() {
        return Err(entry.error(format!("{} lists no node", entry.key)));
    }
    Ok(nodes.iter().filter(|node| names.contains(node)).cloned().collect())
}

fn event(entry: &Entry, all: &[String]) -> Result<EventPlan, Error> {
    if !entry.is_table() {
        let example = "{ do = \"kill\", nodes = [\"n1\"], at = \"2s\", for = \"3s\" }";
        return Err(entry.error(format!(
            "a fault is a table, such as {example}; for random faults, use nemesis"
        )));
    }
    let action = entry.require("do", "\"partition\"")?;
    let (what, known) = (action.text()?, KINDS.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    let kind = KINDS.iter().find(|(name, _)| *name == what);
    let (_, own) = kind.ok_or_else(|| action.error(unknown("fault", &what, &known)))?;
    entry.only(&[&["do", "nodes", "at", "for"], own.as_slice()].concat())?;
    let nodes = entry.get("nodes").map_or_else(|| Ok(all.to_vec()), |nodes| names(nodes, all))?;
    let mut words = match what.as_str() {
        "partition" | "partition-one-way" => partition(entry, &what, &nodes, all)?,
        "drop" => {
            let percent = entry.require("percent", "20")?.number(1, 100)?;
            json!({ "nodes": nodes, "ppm": u64::from(percent) * 10_000 })
        }
        "delay" => {
            let by_us = microseconds(entry.require("by", "\"100ms\"")?, 1)?;
            json!({ "nodes": nodes, "ppm": 1_000_000, "by_us": [by_us, by_us] })
        }
        "pause" => json!({ "nodes": nodes }),
        _ => json!({ "nodes": nodes, "power": what == POWER }),
    };
    words["kind"] = match nodes.len() {
        1 => "one",
        count if count == all.len() => "all",
        _ => "subset",
    }
    .into();
    let at_us = microseconds(entry.require("at", "\"2s\"")?, 0)?;
    let for_us = microseconds(entry.require("for", "\"3s\"")?, 1)?;
    let what = if what == POWER { "kill".to_owned() } else { what };
    let words = words.as_object().cloned().unwrap_or_default();
    Ok(EventPlan { what, words, ..EventPlan::at(at_us, for_us) })
}

/// Cuts `nodes` off from those under `from`, or from all others. A one-way partition drops only the
/// packets that `nodes` would receive.
fn partition(entry: &Entry, what: &str, nodes: &[String], all: &[String]) -> Result<Value, Error> {
    let mut others = entry.get("from").map_or_else(|| Ok(all.to_vec()), |from| names(from, all))?;
    others.retain(|other| !nodes.contains(other));
    if others.is_empty() {
        return Err(entry.error("a partition needs nodes on both sides; list one side under nodes"));
    }
    if what == "partition" {
        return Ok(json!({ "groups": [nodes, others] }));
    }
    Ok(json!({ "blocked": nodes.iter().map(|node| (node, &others)).collect::<BTreeMap<_, _>>() }))
}
