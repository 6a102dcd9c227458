//! Turns the services of a Compose file into nodes.

use squall_collections::{SortedSet, sort};
use squall_config::{Entry, Error};
use squall_machines::{ComposeFile, Machine, NODES_MAX, Service};
use squall_terminal::suggestions::unknown_name_message;
use squall_world::real::check_server_name;

use super::Node;
use super::drivers::service_names;
use crate::lifecycle::Lifecycle;

/// Returns a node for each service, and puts the services in the same order. `usual_port` is the
/// default port of the client's server. Also returns a warning if it is unclear which services are
/// the servers.
pub(super) fn parse_services(
    compose: &mut ComposeFile,
    root: &Entry,
    settings: &Entry,
    usual_port: Option<u16>,
) -> Result<(Vec<Node>, Option<String>), Error> {
    let all = root.get("services").unwrap_or(root);
    if compose.services.len() > NODES_MAX.into() {
        return Err(all.error(format!("a cluster can have at most {NODES_MAX} services")));
    }
    let ignored = ignored_services(settings, compose)?;
    mark_drivers(compose, settings);
    let is_helper = |service: &Service| {
        service.is_job || service.is_on_demand || ignored.contains(&service.name)
    };
    sort::by_key(&mut compose.services, is_helper);
    let given = settings.get("port").map(|port| port.number(1, u16::MAX)).transpose()?;
    let tested = || compose.services.iter().filter(|service| !is_helper(service));
    let is_listed = |port: &u16| tested().any(|service| service.ports.contains(port));
    let lists_ports = tested().any(|service| !service.ports.is_empty());
    let common = given.or(usual_port.filter(|port| is_listed(port) || !lists_ports));
    let (mut nodes, mut guessed) = (Vec::new(), Vec::new());
    for service in &compose.services {
        let name = service.name.clone();
        let entry = all.get(compose.declared_name(&name)).unwrap_or(all);
        check_server_name(&name).map_err(|why| entry.error(why))?;
        if let Some(key) = service.shares {
            let text = format!(
                "{name} uses another container through {key}, but every node must be separate"
            );
            return Err(entry.get(key).unwrap_or(entry).error(text));
        }
        let port = match (read_service_port(entry)?, common) {
            _ if is_helper(service) => None,
            (Some(own), _) => own,
            (None, Some(port)) => {
                (service.ports.contains(&port) || !is_listed(&port)).then_some(port)
            }
            (None, None) => service.ports.first().copied(),
        };
        if port.is_some()
            && read_service_port(entry)?.is_none()
            && !common.as_ref().is_some_and(is_listed)
        {
            guessed.push(name.clone());
        }

        let mut lifecycle = Lifecycle::from_compose(compose.definition(&name), entry)?;
        lifecycle.is_job = service.is_job;
        lifecycle.is_driver = service.is_on_demand;
        nodes.push(Node {
            group: compose.declared_name(&name).to_owned(),
            machine: Machine { name, port, peer_port: None },
            index: 1,
            line: entry.line,
            is_helper: is_helper(service),
            first: Vec::new(),
            run: Vec::new(),
            env: Vec::new(),
            lifecycle,
            exempt: entry.get("x-squall").and_then(|own| own.get("exempt")).cloned(),
        });
    }
    if nodes.iter().all(|node| node.machine.port.is_none()) {
        return Err(all.error("no service lists a port; name the clients' port as x-squall.port"));
    }
    let images: SortedSet<_> = tested().map(|service| compose.image(&service.name)).collect();
    let guess = (images.len() > 1 && !guessed.is_empty()).then(|| {
        format!(
            "it is unclear which services are the servers, so clients connect to {}; to choose, \
             set x-squall.port in each server, and list the other services under x-squall.ignore",
            guessed.join(", ")
        )
    });
    Ok((nodes, guess))
}

/// Returns the services under `ignore`, including all replicas of one that is scaled.
fn ignored_services(settings: &Entry, compose: &ComposeFile) -> Result<Vec<String>, Error> {
    let known: Vec<_> = compose.services.iter().map(|service| service.name.as_str()).collect();
    let mut ignored = Vec::new();
    for entry in settings.get("ignore").into_iter().flat_map(Entry::list) {
        let name = entry.text()?;
        let matches = known.iter().filter(|it| **it == name || compose.declared_name(it) == name);
        let count = ignored.len();
        ignored.extend(matches.map(|it| (*it).to_owned()));
        if ignored.len() == count {
            return Err(entry.error(unknown_name_message("service", &name, &known)));
        }
    }
    Ok(ignored)
}

/// Reads a service's own `x-squall.port`, in which `false` means that it has no clients.
fn read_service_port(service: &Entry) -> Result<Option<Option<u16>>, Error> {
    let Some(own) = service.get("x-squall") else { return Ok(None) };
    own.check_known_keys(&["port", "exempt"])?;
    let port = |port: &Entry| match port.flag() {
        Ok(false) => Ok(None),
        _ => port.number(1, u16::MAX).map(Some),
    };
    own.get("port").map(port).transpose()
}

/// Finds the settings that a test replaces, and those through which a service can escape it.
pub(super) fn find_unconfined_settings(root: &Entry) -> Vec<Error> {
    let mut warnings = Vec::new();
    for service in root.get("services").and_then(|it| it.table().ok()).unwrap_or_default() {
        let name = &service.key;
        if let Some(entry) = service.get("network_mode")
            && let Ok(mode @ ("host" | "none")) = entry.text().as_deref()
        {
            warnings.push(entry.error(format!(
                "{name} joins the test's network, in place of network_mode: {mode}"
            )));
        }
        let mut volumes = service.get("volumes").into_iter().flat_map(Entry::list);
        let socket = volumes.find(|it| it.json().to_string().contains("docker.sock"));
        warnings.extend(socket.map(|entry| {
            entry.error(format!(
                "{name} can control containers outside the test through docker.sock, even if it \
                 is mounted read-only"
            ))
        }));
    }
    warnings
}

fn mark_drivers(compose: &mut ComposeFile, settings: &Entry) {
    for service in &mut compose.services {
        service.is_on_demand =
            service_names(settings).flat_map(Entry::text).any(|it| it == service.name);
    }
}
