//! Reads a Compose file, and rewrites it for a test.

use std::path::Path;
use std::process::Command;

use serde_json::{Map, Value, json};
use squall_config::Entry;

use super::{docker, find, output};

/// The keys of a service that conflict with a holder's network, or would hide a fault.
const REPLACED: &[&str] = &[
    "networks",
    "ports",
    "expose",
    "links",
    "external_links",
    "extra_hosts",
    "hostname",
    "domainname",
    "dns",
    "dns_opt",
    "dns_search",
    "mac_address",
    "logging",
    "x-squall",
];

/// A Compose file with its variables, includes and defaults resolved.
#[derive(Clone, Debug)]
pub struct ComposeFile {
    /// The services that `up` would start.
    pub services: Vec<Service>,
    pub(super) command: &'static [&'static str],
    /// A project name that is unique to this process, so that no existing container is touched.
    pub(super) project: String,
    resolved: Value,
}

/// A service of a Compose file.
#[derive(Clone, Debug)]
pub struct Service {
    /// The service's name.
    pub name: String,
    /// The TCP ports that it publishes or exposes, as seen from inside the container.
    pub ports: Vec<u16>,
    /// Whether another service waits for this one to finish.
    pub is_job: bool,
    /// The number of containers that the file asks for.
    pub replicas: u64,
    /// The key with which it shares another container's network, or reaches into a container
    /// outside the project.
    pub shares: Option<&'static str>,
    /// The host paths that it can write to.
    pub writable_binds: Vec<String>,
    pub(crate) hostname: String,
    /// All names under which other services can reach it.
    pub(crate) aliases: Vec<String>,
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the container's port in `80`, `"8080:80/tcp"` or `{target: 80}`.
fn container_port(port: &Value) -> Option<u16> {
    if port["protocol"] == "udp" {
        return None;
    }
    let port = port.get("target").unwrap_or(port);
    let text = port.as_str().map_or_else(|| port.to_string(), str::to_owned);
    text.rsplit(':').next()?.trim_end_matches("/tcp").parse().ok()
}

/// Returns the host path of a bind mount that is not read-only.
fn writable_bind(volume: &Value) -> Option<String> {
    let Some(short) = volume.as_str() else {
        let is_writable = volume["type"] == "bind" && volume["read_only"] != true;
        return volume["source"].as_str().filter(|_| is_writable).map(str::to_owned);
    };
    let mut parts = short.split(':');
    let (source, _, mode) = (parts.next()?, parts.next()?, parts.next().unwrap_or_default());
    (source.starts_with('/') && !mode.split(',').any(|it| it == "ro")).then(|| source.to_owned())
}

fn shared(service: &Value) -> Option<&'static str> {
    let starts = |value: &Value, prefix| value.as_str().is_some_and(|it| it.starts_with(prefix));
    let is_outside = |key: &&str| {
        items(&service[*key]).chain([&service[*key]]).any(|it| starts(it, "container:"))
    };
    let sidecar = starts(&service["network_mode"], "service:").then_some("network_mode");
    sidecar.or_else(|| ["network_mode", "volumes_from", "pid", "ipc"].into_iter().find(is_outside))
}

impl Service {
    fn of(name: &str, service: &Value, all: &Value) -> Self {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let networks = fields(&service["networks"]).flat_map(|(_, it)| items(&it["aliases"]));
        let own = [&service["hostname"], &service["container_name"]].into_iter().chain(networks);
        let links = fields(all).flat_map(|(_, other)| items(&other["links"]));
        let links = links.filter_map(|link| link.as_str()?.strip_prefix(name)?.strip_prefix(':'));
        let aliases = links.map(str::to_owned).chain(own.filter_map(text));
        let awaits = |(_, other): (_, &Value)| {
            other["depends_on"][name]["condition"] == "service_completed_successfully"
        };
        let ports = items(&service["ports"]).chain(items(&service["expose"]));
        Self {
            name: name.to_owned(),
            ports: ports.filter_map(container_port).collect(),
            is_job: fields(all).any(awaits),
            replicas: service["deploy"]["replicas"]
                .as_u64()
                .or(service["scale"].as_u64())
                .unwrap_or(1),
            shares: shared(service),
            writable_binds: items(&service["volumes"]).filter_map(writable_bind).collect(),
            hostname: text(&service["hostname"]).unwrap_or_else(|| name.to_owned()),
            aliases: [name.to_owned()].into_iter().chain(aliases).collect(),
        }
    }
}

impl ComposeFile {
    /// Has Compose resolve a file.
    ///
    /// # Errors
    /// Fails if Compose is unavailable or rejects the file.
    pub fn read(path: &Path) -> Result<Self, String> {
        let (command, project) = (find()?, format!("squall-{:08x}", crate::nonce() >> 32));
        let mut file = Self { services: Vec::new(), command, project, resolved: Value::Null };
        let text = output(file.command(path).arg("config"))?;
        file.resolved = Entry::from_yaml(&text).map_err(|error| error.text)?.json();
        let all = &file.resolved["services"];
        let started = fields(all).filter(|(_, it)| items(&it["profiles"]).next().is_none());
        file.services = started.map(|(name, service)| Service::of(name, service, all)).collect();
        Ok(file)
    }

    pub(super) fn command(&self, file: &Path) -> Command {
        let mut command = Command::new(self.command[0]);
        command
            .args(&self.command[1..])
            .args(["--project-name", &self.project, "--file"])
            .arg(file);
        command
    }

    /// Returns the names of the services whose images are not on this machine.
    pub(super) fn missing_images(&self) -> Vec<&str> {
        let is_missing = |name: &&str| {
            let image = self.resolved["services"][*name]["image"].as_str();
            image.is_some_and(|image| docker(["image", "inspect", image]).is_err())
        };
        self.services.iter().map(|service| service.name.as_str()).filter(is_missing).collect()
    }

    pub(super) fn container(&self, node: usize) -> String {
        format!("{}-{}", self.project, self.services[node].name)
    }

    pub(super) fn holder(&self, node: usize) -> String {
        format!("{}--holder-{node}", self.project)
    }

    /// Returns the file to run. It is JSON, which is also YAML.
    pub(super) fn rewritten(&self) -> Value {
        let mut file = self.resolved.as_object().cloned().unwrap_or_default();
        file.retain(|key, _| !["networks", "name", "x-squall"].contains(&key.as_str()));
        // Every volume is new and belongs to this project, even one that is named or external, so
        // the test can neither see nor delete the user's data.
        let volumes = fields(&self.resolved["volumes"]).map(|(name, _)| (name.clone(), json!({})));
        file.insert("volumes".to_owned(), volumes.collect());
        let mut services = Map::new();
        for (node, Service { name, .. }) in self.services.iter().enumerate() {
            let original = fields(&self.resolved["services"][name]);
            let kept = original.filter(|(key, _)| !REPLACED.contains(&key.as_str()));
            let mut service: Value = kept.map(|(key, it)| (key.clone(), it.clone())).collect();
            service["network_mode"] = format!("container:{}", self.holder(node)).into();
            service["container_name"] = self.container(node).into();
            service["restart"] = "no".into();
            if let Some(deploy) = service.get_mut("deploy").and_then(Value::as_object_mut) {
                deploy.remove("restart_policy");
            }
            services.insert(name.clone(), service);
        }
        file.insert("services".to_owned(), services.into());
        file.into()
    }
}
