//! Reads a Compose file, and rewrites it for a test.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Map, Value, json};
use squall_compose::{
    PROFILES_VARIABLE, ProjectFiles, Variables, apply_env_files, array_items, check_references,
    directory_of, display, object_fields, split_commands,
};
use squall_config::Entry;

use super::bind_mounts::{self, MountCopies};
use super::replicas::{self, REPLICA_KEY};
use super::{capture_output, find_compose_command, run_docker};
use crate::Environment;

/// The keys of a service that conflict with a holder's network, or would hide a fault.
const REPLACED_KEYS: &[&str] = &[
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
    "profiles",
    "x-squall",
    REPLICA_KEY,
];

/// A Compose file with its variables, includes and defaults resolved.
#[derive(Clone, Debug)]
pub struct ComposeFile {
    /// The services that `up` would start.
    pub services: Vec<Service>,
    pub(super) command: &'static [&'static str],
    /// A project name that is unique to this process, so that no existing container is touched.
    /// In a simulation, it is the usual name.
    pub(super) project: String,
    pub(super) resolved: Value,
    sources: Vec<PathBuf>,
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
    /// Always 1, since each replica is a service of its own.
    pub replicas: u64,
    /// The key with which it shares another container's network, or reaches into a container
    /// outside the project.
    pub shares: Option<&'static str>,
    /// The host paths that it mounts as writable. A test uses copies of them.
    pub writable_binds: Vec<String>,
    /// Whether it starts only when it is run as a command.
    pub is_on_demand: bool,
    pub(crate) hostname: String,
    /// All names under which other services can reach it.
    pub(crate) aliases: Vec<String>,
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

fn find_container_sharing_option(service: &Value) -> Option<&'static str> {
    let starts = |value: &Value, prefix| value.as_str().is_some_and(|it| it.starts_with(prefix));
    let is_outside = |key: &&str| {
        array_items(&service[*key]).chain([&service[*key]]).any(|it| starts(it, "container:"))
    };
    let sidecar = starts(&service["network_mode"], "service:").then_some("network_mode");
    sidecar.or_else(|| ["network_mode", "volumes_from", "pid", "ipc"].into_iter().find(is_outside))
}

impl Service {
    fn from_json(name: &str, service: &Value, all: &Value) -> Self {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let networks =
            object_fields(&service["networks"]).flat_map(|(_, it)| array_items(&it["aliases"]));
        let own = [&service["hostname"], &service["container_name"], &service[REPLICA_KEY]["of"]];
        let own =
            own.into_iter().chain(networks).chain(array_items(&service[REPLICA_KEY]["containers"]));
        let links = object_fields(all).flat_map(|(_, other)| array_items(&other["links"]));
        let links = links.filter_map(|link| link.as_str()?.strip_prefix(name)?.strip_prefix(':'));
        let aliases = links.map(str::to_owned).chain(own.filter_map(text));
        let awaits = |(_, other): (_, &Value)| {
            other["depends_on"][name]["condition"] == "service_completed_successfully"
        };
        let ports = array_items(&service["ports"]).chain(array_items(&service["expose"]));
        let writable =
            array_items(&service["volumes"]).filter_map(bind_mounts::bind_source).filter(|it| it.1);
        let mut aliases: Vec<_> = aliases.filter(|alias| alias != name).collect();
        aliases.insert(0, name.to_owned());
        Self {
            name: name.to_owned(),
            ports: ports.filter_map(container_port).collect(),
            is_job: object_fields(all).any(awaits),
            replicas: 1,
            is_on_demand: false,
            shares: find_container_sharing_option(service),
            writable_binds: writable.map(|(source, _)| source.to_owned()).collect(),
            hostname: text(&service["hostname"]).unwrap_or_else(|| name.to_owned()),
            aliases,
        }
    }
}

impl ComposeFile {
    /// Has Compose resolve a file, together with its override file or those in `COMPOSE_FILE`.
    ///
    /// # Errors
    /// Fails if Compose is unavailable or rejects the file.
    pub fn read(path: &Path) -> Result<Self, String> {
        Self::read_with_services(path, &[])
    }

    /// Like [`ComposeFile::read`], but includes these services, whatever their profiles.
    ///
    /// # Errors
    /// Fails if Compose is unavailable or rejects the file.
    pub fn read_with_services(path: &Path, requested: &[String]) -> Result<Self, String> {
        let command = find_compose_command()?;
        let project = format!("squall-{:08x}", crate::nonce() >> 32);
        let found = ProjectFiles::find(path, to_text(std::env::vars_os()))?;
        let mut file = Self::new(command, project, Value::Null);

        let mut config = file.compose_command(&found.files[0]);
        for other in &found.files[1..] {
            config.arg("--file").arg(other);
        }
        let profiles = found.profiles();
        let visible = [profiles, profiles_of(path, requested)].concat();
        config.env(PROFILES_VARIABLE, visible.join(",")).arg("config");
        file.resolved =
            Entry::from_yaml(&capture_output(&mut config)?).map_err(|error| error.text)?.json();
        file.list_services(&found, requested)
    }

    /// Resolves a file without Compose, given the environment. The result can only be
    /// [simulated](Self::simulate).
    ///
    /// # Errors
    /// Fails if the file is invalid, or uses a feature that only Compose has.
    pub fn resolve(
        path: &Path,
        requested: &[String],
        variables: &[(OsString, OsString)],
    ) -> Result<Self, String> {
        let environment = Environment { variables: variables.to_vec(), ..Environment::default() };
        Self::resolve_in(path, requested, &environment)
    }

    /// Like [`ComposeFile::resolve`], for the environment of a run.
    ///
    /// # Errors
    /// Fails if the project is invalid.
    pub fn resolve_in(
        path: &Path,
        requested: &[String],
        environment: &Environment,
    ) -> Result<Self, String> {
        // A file may name a variable that simulated programs do not inherit, such as `GITHUB_SHA`.
        let volatile = std::env::vars_os().filter(|(name, _)| Environment::is_volatile(name));
        let mut variables = to_text(volatile.chain(environment.variables.iter().cloned()));
        variables.insert("PWD".to_owned(), directory_of(path).to_string_lossy().into_owned());

        let mut found = ProjectFiles::find(path, variables)?;
        let resolved = squall_compose::resolve(&mut found)?;
        let file = Self::new(&["docker", "compose"], found.name.clone(), resolved);
        let mut file = file.list_services(&found, requested)?;

        for Service { name, .. } in file.services.clone() {
            let completed = file.complete_service(&name, &mut found);
            completed.map_err(|why| format!("{}: {name}: {why}", display(path)))?;
        }
        Ok(Self { sources: found.sources, ..file })
    }

    const fn new(command: &'static [&'static str], project: String, resolved: Value) -> Self {
        Self { services: Vec::new(), command, project, resolved, sources: Vec::new() }
    }

    fn complete_service(&mut self, name: &str, found: &mut ProjectFiles) -> Result<(), String> {
        check_references(self.definition(name), &self.resolved)?;
        let service = &mut self.resolved["services"][name];
        split_commands(name, service)?;
        apply_env_files(service, found)
    }

    fn list_services(mut self, found: &ProjectFiles, requested: &[String]) -> Result<Self, String> {
        let profiles = found.profiles();
        let services = replicas::expand_replicas(&self.resolved["services"], &found.name)?;
        self.resolved = self.resolved.as_object().cloned().unwrap_or_default().into();
        self.resolved["services"] = services;

        let all = &self.resolved["services"];
        let mut needed = Vec::from_iter(requested);
        for index in 0.. {
            let Some(name) = needed.get(index) else { break };
            for (dependency, _) in object_fields(&all[name]["depends_on"]) {
                needed.extend((!needed.contains(&dependency)).then_some(dependency));
            }
        }

        for (name, service) in object_fields(all) {
            let mut own = array_items(&service["profiles"]).peekable();
            if own.peek().is_none()
                || needed.contains(&name)
                || own.any(|own| profiles.iter().any(|it| own == it || it == "*"))
            {
                self.services.push(Service::from_json(name, service, all));
            }
        }
        Ok(self)
    }

    /// Returns the files of the section `secrets`.
    pub fn secret_files(&self) -> impl Iterator<Item = &Path> {
        let secrets = self.resolved["secrets"].as_object().into_iter().flatten();
        secrets.filter_map(|(_, secret)| secret["file"].as_str()).map(Path::new)
    }

    /// Returns the Compose files and env files from which it was [resolved](Self::resolve).
    #[must_use]
    pub fn sources(&self) -> &[PathBuf] {
        &self.sources
    }

    /// Returns the project with its enabled services, for a comparison with Compose.
    #[doc(hidden)]
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut project = self.resolved.clone();
        project["name"] = json!(self.project);
        project["services"] = json!({});
        for Service { name, ports, .. } in &self.services {
            project["services"][name] = self.definition(name).clone();
            project["services"][name]["tcp_ports"] = json!(ports);
        }
        project
    }

    /// Returns the resolved settings of a service.
    #[must_use]
    pub fn definition(&self, service: &str) -> &Value {
        &self.resolved["services"][service]
    }

    /// Returns the name under which the file declares a service, or the service of a replica.
    #[must_use]
    pub fn declared_name(&self, service: &str) -> &str {
        self.resolved["services"][service][REPLICA_KEY]["of"].as_str().unwrap_or_default()
    }

    /// Returns a service's image, or else its build context.
    #[must_use]
    pub fn image(&self, service: &str) -> &str {
        let service = &self.resolved["services"][service];
        let sources = [&service["image"], &service["build"]["context"], &service["build"]];
        sources.into_iter().find_map(Value::as_str).unwrap_or_default()
    }

    /// Returns the bind mounts that need copies, which go to `dir`.
    pub(super) fn mount_copies(&self, dir: PathBuf) -> MountCopies {
        let services = self.services.iter().map(|it| &self.resolved["services"][&it.name]);
        MountCopies::from_volumes(
            services.flat_map(|service| array_items(&service["volumes"])),
            dir,
        )
    }

    pub(super) fn compose_command(&self, file: &Path) -> Command {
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
            image.is_some_and(|image| run_docker(["image", "inspect", image]).is_err())
        };
        self.services.iter().map(|service| service.name.as_str()).filter(is_missing).collect()
    }

    pub(super) fn container_name(&self, node: usize) -> String {
        format!("{}-{}", self.project, self.services[node].name)
    }

    pub(super) fn holder_name(&self, node: usize) -> String {
        format!("{}--holder-{node}", self.project)
    }

    /// Returns the file to run. It is JSON, which is also YAML.
    pub(super) fn rewrite_for_test(&self, copies: &MountCopies) -> Value {
        let mut file = self.resolved.as_object().cloned().unwrap_or_default();
        file.retain(|key, _| !["networks", "name", "x-squall"].contains(&key.as_str()));
        // Every volume is new and belongs to this project, even one that is named or external, so
        // the test can neither see nor delete the user's data.
        let volumes =
            object_fields(&self.resolved["volumes"]).map(|(name, _)| (name.clone(), json!({})));
        file.insert("volumes".to_owned(), volumes.collect());
        let mut services = Map::new();
        for (node, Service { name, .. }) in self.services.iter().enumerate() {
            let original = object_fields(&self.resolved["services"][name]);
            let retained = original.filter(|(key, _)| !REPLACED_KEYS.contains(&key.as_str()));
            let mut service: Value = retained.map(|(key, it)| (key.clone(), it.clone())).collect();
            service["network_mode"] = format!("container:{}", self.holder_name(node)).into();
            service["container_name"] = self.container_name(node).into();
            service["restart"] = "no".into();
            if let Some(deploy) = service.get_mut("deploy").and_then(Value::as_object_mut) {
                deploy.remove("restart_policy");
            }
            let volumes = service.get_mut("volumes").and_then(Value::as_array_mut);
            volumes.into_iter().flatten().for_each(|volume| copies.redirect_volume(volume));
            services.insert(name.clone(), service);
        }
        file.insert("services".to_owned(), services.into());
        file.into()
    }
}

fn to_text(variables: impl Iterator<Item = (OsString, OsString)>) -> Variables {
    let text = |it: OsString| it.to_string_lossy().into_owned();
    variables.map(|(name, value)| (text(name), text(value))).collect()
}

fn profiles_of(path: &Path, services: &[String]) -> Vec<String> {
    let root = std::fs::read_to_string(path).ok().and_then(|text| Entry::from_yaml(&text).ok());
    let lists =
        services.iter().filter_map(|it| root.as_ref()?.get("services")?.get(it)?.get("profiles"));
    lists.flat_map(Entry::list).flat_map(Entry::text).collect()
}
