//! Reads the `nodes` table of a TOML cluster file.

use squall_config::{Entry, Error};
use squall_machines::{Machine, NODES_MAX};
use squall_terminal::suggestions::unknown_name_message;
use squall_world::real::check_server_name;

use super::{Node, Script};
use crate::lifecycle::{Lifecycle, link_dependencies};

/// The servers that `use` can name.
const PRESETS: &str = include_str!("presets.toml");
const KEYS: &[&str] = &[
    "use",
    "count",
    "port",
    "peer_port",
    "run",
    "first",
    "env",
    "restart",
    "depends_on",
    "healthcheck",
    "job",
    "exempt",
];

pub(super) fn parse_nodes(settings: &Entry) -> Result<Vec<Node>, Error> {
    let groups = settings.require("nodes", "[nodes.n] with count, port and run")?;
    let mut nodes: Vec<Node> = Vec::new();
    for group in groups.table()? {
        if !group.is_table() {
            return Err(group.error(format!("{} belongs in a table such as [nodes.n]", group.key)));
        }
        let template = parse_node(&apply_preset(group)?)?;
        let count = group.get("count").map(|count| count.number(1, NODES_MAX)).transpose()?;
        for index in 1..=count.unwrap_or(1) {
            let name = count.map_or_else(|| group.key.clone(), |_| format!("{}{index}", group.key));
            check_server_name(&name).map_err(|why| group.error(why))?;
            if nodes.iter().any(|other| other.machine.name == name) {
                return Err(group.error(format!("two nodes are named {name}")));
            }
            let machine = Machine { name, ..template.machine.clone() };
            nodes.push(Node { machine, index, ..template.clone() });
        }
        if nodes.len() > NODES_MAX.into() {
            return Err(group.error(format!("a cluster can have at most {NODES_MAX} nodes")));
        }
    }
    if nodes.iter().all(|node| node.machine.port.is_none()) {
        return Err(groups.error("no node has a port, so clients cannot connect"));
    }

    let (jobs, mut nodes): (Vec<_>, Vec<_>) = nodes.into_iter().partition(|node| node.is_helper);
    nodes.extend(jobs);
    link_dependencies(&mut nodes)?;
    Ok(nodes)
}

/// Returns a node's table with the defaults of the server that it names in `use`.
fn apply_preset(group: &Entry) -> Result<Entry, Error> {
    let Some(entry) = group.get("use") else { return Ok(group.clone()) };
    let name = entry.text()?;
    let presets = Entry::from_toml(PRESETS).expect("the presets are valid TOML");
    let known = Vec::from_iter(presets.table()?.iter().map(|preset| preset.key.as_str()));
    let unknown = || entry.error(unknown_name_message("server", &name, &known));
    Ok(group.with_defaults(presets.get(&name).ok_or_else(unknown)?))
}

fn parse_node(group: &Entry) -> Result<Node, Error> {
    group.check_known_keys(KEYS)?;
    let port = |key| group.get(key).map(|port| port.number(1, u16::MAX)).transpose();
    let entry = group.require("run", "\"./server --port {port}\"")?;
    let run = Script::list_from_entry(Some(entry))?;
    if run.is_empty() || run.iter().any(|command| command.text.trim().is_empty()) {
        return Err(entry.error("run has an empty command"));
    }
    let variables = group.get("env").map(Entry::table).transpose()?.unwrap_or_default();
    let env = variables.iter().map(|it| Ok((it.key.clone(), Script::from_entry(it)?)));

    let lifecycle = Lifecycle::from_toml(group)?;
    if lifecycle.is_job {
        if let Some(other) =
            ["port", "peer_port", "healthcheck"].iter().find_map(|it| group.get(it))
        {
            return Err(
                other.error(format!("a job ends before the load, so it has no {}", other.key))
            );
        } else if run.len() > 1 {
            return Err(entry.error("a job has one command; join several with &&"));
        }
    }
    Ok(Node {
        machine: Machine {
            name: String::new(),
            port: port("port")?,
            peer_port: port("peer_port")?,
        },
        index: 1,
        line: group.get("port").unwrap_or(group).line,
        group: group.key.clone(),
        is_helper: lifecycle.is_job,
        lifecycle,
        exempt: group.get("exempt").cloned(),
        first: Script::list_from_entry(group.get("first"))?,
        run,
        env: env.collect::<Result<_, _>>()?,
    })
}
