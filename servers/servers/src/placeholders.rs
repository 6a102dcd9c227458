//! The placeholders in a cluster file's commands, such as `{port}` and `{peers}`.

use std::rc::Rc;

use squall_config::{Error, template};
use squall_machines::{Machine, Machines};
use squall_terminal::suggestions::unknown_name_message;

use crate::file::{ClientChoice, ClusterFile, Node, Script};

/// Returns the placeholders for the commands of a node, or for `setup`, `check` and adapters.
fn placeholder_names(file: &ClusterFile, node: Option<&Node>) -> Vec<String> {
    let mut own = vec!["peers", "members", "addresses"];
    if let Some(Node { machine, .. }) = node {
        own.extend(["name", "index", "ip", "dir"]);
        own.extend(
            machine.port.map(|_| "port").into_iter().chain(machine.peer_port.map(|_| "peer_port")),
        );
    }
    let mut names: Vec<_> = own.into_iter().map(str::to_owned).collect();
    for Machine { name, port, peer_port } in file.nodes.iter().map(|node| &node.machine) {
        names.push(format!("{name}.ip"));
        if port.or(*peer_port).is_some() {
            names.extend([name.clone(), format!("{name}.port")]);
        }
    }
    names
}

pub(crate) fn node_scripts(node: &Node) -> impl Iterator<Item = &Script> {
    let commands = node.first.iter().chain(&node.run).chain(node.lifecycle.health_command());
    commands.chain(node.env.iter().map(|(_, value)| value))
}

/// Returns the placeholders for a command about a node that runs outside it.
fn external_placeholder_names(file: &ClusterFile) -> Vec<String> {
    ["name", "index", "ip", "port"]
        .map(str::to_owned)
        .into_iter()
        .chain(placeholder_names(file, None))
        .collect()
}

/// Checks that all placeholders in a file are known.
pub(crate) fn check_placeholders(file: &ClusterFile) -> Result<(), Error> {
    let adapter = match &file.client {
        ClientChoice::Adapter(command) => Some(command),
        ClientChoice::BuiltIn(_) => None,
    };
    let of_nodes = file
        .nodes
        .iter()
        .map(|node| (node_scripts(node).collect(), placeholder_names(file, Some(node))));
    let mut groups: Vec<(Vec<&Script>, _)> = of_nodes.collect();
    let drivers = file.drivers.list.iter();
    let drivers = drivers.flat_map(|it| it.env.iter().map(|(_, value)| value).chain([&it.run]));
    let of_guest = file.setup.iter().chain(adapter).chain(&file.check).chain(drivers);
    groups.push((of_guest.collect(), placeholder_names(file, None)));
    groups.push((file.leader.iter().collect(), external_placeholder_names(file)));
    let commands = |is_sent: bool| {
        let chosen = file.commands.values().filter(|command| command.is_sent == is_sent);
        Vec::from_iter(chosen.flat_map(|command| [&command.begin].into_iter().chain(&command.end)))
    };
    groups.push((commands(true), external_placeholder_names(file)));
    let on_node = file.nodes.iter().find(|it| it.machine.port.is_some() && file.compose.is_none());
    let known = on_node.map_or_else(
        || external_placeholder_names(file),
        |node| placeholder_names(file, Some(node)),
    );
    groups.push((commands(false), known));
    for (scripts, known) in &groups {
        scripts.iter().try_for_each(|script| check_script(script, known))?;
    }
    Ok(())
}

/// Checks the placeholders of a command that runs on a node, or beside the nodes.
pub(crate) fn check_command(
    script: &Script,
    file: &ClusterFile,
    node: Option<usize>,
) -> Result<(), Error> {
    check_script(script, &placeholder_names(file, node.map(|index| &file.nodes[index])))
}

fn check_script(script: &Script, known: &[String]) -> Result<(), Error> {
    let filled = template::fill(&script.text, &mut |name| {
        known.iter().any(|it| it == name).then(String::new)
    });
    if let Err(name) = filled {
        let known: Vec<_> =
            known.iter().map(String::as_str).filter(|it| !it.contains('.')).collect();
        let text = unknown_name_message("placeholder", &name, &known);
        let text = format!("{text}; for the text {{{name}}}, write {{{{{name}}}}}");
        return Err(Error { line: script.line, text });
    }
    Ok(())
}

/// Checks that all servers listen on ports that squall chooses, as the proxies require.
pub(crate) fn check_ports(file: &ClusterFile) -> Result<(), Error> {
    for node in file.nodes.iter().filter(|node| node.machine.port.is_some()) {
        if !node_scripts(node).any(|script| script.text.contains("{port}")) {
            let name = &node.machine.name;
            let text = format!(
                "with proxies, all nodes share this computer's ports, so {name} must listen on \
                 {{port}} instead of a fixed number"
            );
            return Err(Error { line: node.line, text });
        }
    }
    Ok(())
}

/// Fills in a command that runs on machine `src`, which is a node or the guest. Placeholders such
/// as `{name}` describe `subject`.
pub(crate) fn expand(
    script: &Script,
    file: &ClusterFile,
    machines: &Rc<Machines>,
    (src, subject): (usize, usize),
) -> Result<String, Error> {
    let nodes = machines.nodes();
    // Nodes reach each other at their peer ports, but the guest is a client.
    let address = |dest: usize, is_client: bool| {
        let Machine { port, peer_port, .. } = nodes[dest].machine;
        let port = if is_client { port.or(peer_port) } else { peer_port.or(port) };
        machines.address(src, dest, port?).ok()
    };
    let peer = |dest| address(dest, src == machines.client_machine());
    let all = || (0..nodes.len()).filter(|node| !file.nodes[*node].is_helper);
    let mut value = |name: &str| {
        let list = |items: Vec<String>, separator| Some(items.join(separator));
        let own = nodes.get(subject);
        let is_remote = |_: &_| subject != src && ["ip", "port"].contains(&name);
        let qualified = own.filter(is_remote).map(|own| format!("{}.{name}", own.machine.name));
        let name = qualified.as_deref().unwrap_or(name);
        match (name, own) {
            ("name", Some(own)) => Some(own.machine.name.clone()),
            ("index", Some(_)) => Some(file.nodes[subject].index.to_string()),
            ("ip", Some(own)) => Some(own.ip.to_string()),
            ("dir", Some(own)) => Some(own.dir.display().to_string()),
            ("port", Some(own)) => own.machine.port.map(|port| port.to_string()),
            ("peer_port", Some(own)) => own.machine.peer_port.map(|port| port.to_string()),
            ("peers", _) => {
                list(all().filter(|dest| *dest != subject).filter_map(peer).collect(), ",")
            }
            ("members", _) => {
                let member =
                    |dest: usize| Some(format!("{}={}", nodes[dest].machine.name, peer(dest)?));
                list(all().filter_map(member).collect(), ",")
            }
            ("addresses", _) => {
                let targets = all().filter(|dest| nodes[*dest].machine.port.is_some());
                list(targets.filter_map(|dest| address(dest, true)).collect(), " ")
            }
            _ => {
                let find = |name: &str| nodes.iter().position(|node| node.machine.name == name);
                match name.rsplit_once('.').filter(|_| find(name).is_none()) {
                    None => peer(find(name)?),
                    Some((name, "port")) => Some(peer(find(name)?)?.rsplit(':').next()?.to_owned()),
                    Some((name, _)) => {
                        let host =
                            peer(find(name)?).and_then(|it| Some(it.split(':').next()?.to_owned()));
                        Some(host.unwrap_or(nodes[find(name)?].ip.to_string()))
                    }
                }
            }
        }
    };
    let failed = |name| Error { line: script.line, text: format!("cannot fill in {{{name}}}") };
    template::fill(&script.text, &mut value).map_err(failed)
}
