//! Combines each service with its image, for a simulation.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use squall_collections::SortedSet;
use squall_compose::{Variables, array_items, object_fields, scalar_text, warn_once};
use squall_images::{Image, ImageRequest, ImageSources, resolve_in_root};
use squall_kernel::{Config, Container, Mount};

use super::file::{ComposeFile, Service};
use super::stop_signal::parse_signal;
use super::volumes::{self, to_bytes};

const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// The settings that need a real container.
const UNSUPPORTED_KEYS: [&str; 8] =
    ["devices", "gpus", "ipc", "pid", "post_start", "privileged", "provider", "volumes_from"];
/// The settings that a program may notice, but that have no effect.
const IGNORED_KEYS: [&str; 9] = [
    "cap_drop",
    "extra_hosts",
    "group_add",
    "mem_limit",
    "pids_limit",
    "pre_start",
    "read_only",
    "sysctls",
    "ulimits",
];
/// A larger `/etc/passwd` or `/etc/group` is ignored.
const DATABASE_BYTES_MAX: u64 = 16 << 20;

/// A service, as a simulated machine runs it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SimulatedService {
    /// The digest of its image.
    pub digest: String,
    /// Its entry point, followed by its command.
    pub args: Vec<String>,
    /// Its health check in Compose's syntax, with the image's settings as defaults.
    pub healthcheck: Value,
    pub(crate) env: Variables,
    pub(crate) working_dir: PathBuf,
    pub(crate) build_context: Option<PathBuf>,
    hostname: String,
    root: PathBuf,
    pub(crate) mounts: Vec<Mount>,
    pub(crate) container: Container,
    pub(crate) stop_signal: u32,
    /// The names under which the name server lists it, starting with its own.
    pub(crate) names: Vec<String>,
}

impl SimulatedService {
    /// Returns whether it has a volume that can lose power.
    #[must_use]
    pub fn has_disk(&self) -> bool {
        self.container.volumes.iter().any(|volume| volume.disk_contents.is_some())
    }

    /// Replaces the files of this computer with those of the service.
    pub(crate) fn configure(&self, config: &mut Config) {
        config.name.clone_from(&self.hostname);
        config.root = to_bytes(&self.root);
        config.mounts.clone_from(&self.mounts);
        config.shares_view = false;
        config.container = Some(self.container.clone());
    }
}

impl ComposeFile {
    /// Prepares the services of a [resolved](Self::resolve) file, in their order.
    /// `project_dir` is the directory of the cluster file.
    ///
    /// # Errors
    /// Names a setting that cannot be simulated, or an image that is unavailable.
    pub fn simulate(
        &self,
        project_dir: &Path,
        sources: &ImageSources,
    ) -> Result<Vec<SimulatedService>, String> {
        for Service { name, .. } in &self.services {
            let is_set = |key: &&str| {
                !matches!(self.definition(name)[key], Value::Null | Value::Bool(false))
            };
            let address = self.static_addresses(name).first().map(|_| "ipv4_address");
            if let Some(key) = UNSUPPORTED_KEYS.into_iter().find(is_set).or(address) {
                return Err(format!("{name} uses {key}, which cannot be simulated"));
            }
            for key in IGNORED_KEYS.into_iter().filter(is_set) {
                warn_once(format!("the simulation ignores {key} of {}", self.declared_name(name)));
            }
        }

        let images = self.services.iter().map(|service| self.find_image(&service.name, sources));
        let images = images.collect::<Result<Vec<_>, _>>()?;
        let mut services = Vec::new();
        for (service, image) in self.services.iter().zip(&images) {
            let described = describe_process(service, self.definition(&service.name), image);
            services.push(described.map_err(|why| format!("{} {why}", service.name))?);
        }

        let empty_dir = sources.empty_dir().map_err(|error| error.to_string())?;
        volumes::attach(self, &images, project_dir, &empty_dir, &mut services)?;
        Ok(services)
    }

    fn find_image(&self, service: &str, sources: &ImageSources) -> Result<Image, String> {
        let definition = self.definition(service);
        let names = match definition["image"].as_str() {
            Some(name) => vec![name.to_owned()],
            None if definition["build"].is_null() => {
                return Err(format!("{service} has neither image nor build"));
            }
            None => {
                ["-", "_"].map(|it| [&self.project, self.declared_name(service)].join(it)).into()
            }
        };

        // A service may use the image that another one builds.
        let others = object_fields(&self.resolved["services"]).map(|(_, other)| other);
        let mut candidates =
            [definition].into_iter().chain(others.filter(|it| it["image"] == names[0]));
        let build = candidates.find_map(|it| it.get("build")).unwrap_or(&Value::Null);

        let found = sources.find(&ImageRequest { service, names, build });
        found.map_err(|error| format!("cannot get the image of {service}: {error}"))
    }
}

/// Returns a service without its volumes. An error follows the service's name.
fn describe_process(
    service: &Service,
    definition: &Value,
    image: &Image,
) -> Result<SimulatedService, String> {
    let defaults = &image.config["config"];
    let setting = |key: &str, image_key: &str| {
        let own = scalar_text(&definition[key]).filter(|text| !text.is_empty());
        own.or_else(|| scalar_text(&defaults[image_key])).unwrap_or_default()
    };

    // A service's entry point also discards the image's command.
    let parts = match (&definition["entrypoint"], &definition["command"]) {
        (Value::Null, Value::Null) => [&defaults["Entrypoint"], &defaults["Cmd"]],
        (Value::Null, command) => [&defaults["Entrypoint"], command],
        (entry_point, command) => [entry_point, command],
    };
    let mut args = [to_words(parts[0])?, to_words(parts[1])?].concat();
    if args.first().is_some_and(String::is_empty) {
        args.remove(0);
    }
    if args.is_empty() {
        return Err("has no command".to_owned());
    }

    let signal = setting("stop_signal", "StopSignal");
    let stop_signal =
        parse_signal(&signal).ok_or_else(|| format!("has the unknown stop signal {signal}"))?;

    let mut names = service.aliases.clone();
    let mut seen = SortedSet::new();
    names.retain(|name| seen.insert(name.to_lowercase()));

    let (mut container, home) = look_up_user(&setting("user", "User"), &image.root)?;
    container.has_init = definition["init"] == true || definition["init"] == "true";
    let mut env = Variables::new();
    let usual = [("PATH", DEFAULT_PATH), ("HOSTNAME", &service.hostname), ("HOME", &home)];
    let of_image = array_items(&defaults["Env"]).filter_map(|it| it.as_str()?.split_once('='));
    env.extend(usual.into_iter().chain(of_image).map(|(name, it)| (name.into(), it.into())));
    for (name, value) in object_fields(&definition["environment"]) {
        match value.as_str() {
            Some(value) => env.insert(name.clone(), value.to_owned()),
            None => env.remove(name),
        };
    }

    Ok(SimulatedService {
        digest: image.digest.clone(),
        args,
        healthcheck: merge_healthchecks(&defaults["Healthcheck"], &definition["healthcheck"]),
        env,
        working_dir: Path::new("/").join(setting("working_dir", "WorkingDir")),
        build_context: definition["build"]["context"].as_str().map(PathBuf::from),
        hostname: service.hostname.clone(),
        root: image.root.clone(),
        mounts: Vec::new(),
        container,
        stop_signal,
        names,
    })
}

/// Compose splits a string as a shell would, but runs no shell.
fn to_words(command: &Value) -> Result<Vec<String>, String> {
    match scalar_text(command) {
        Some(text) => {
            // It has no comments either.
            let words =
                shlex::split(&text.replace('#', "\0")).ok_or("has a command with an open quote")?;
            Ok(words.iter().map(|word| word.replace('\0', "#")).collect())
        }
        None => Ok(array_items(command).filter_map(scalar_text).collect()),
    }
}

fn merge_healthchecks(of_image: &Value, own: &Value) -> Value {
    let mut merged = json!({ "test": of_image["Test"] });
    merged["retries"] = of_image["Retries"].as_u64().filter(|count| *count > 0).into();
    for (key, image_key) in [
        ("interval", "Interval"),
        ("timeout", "Timeout"),
        ("start_period", "StartPeriod"),
        ("start_interval", "StartInterval"),
    ] {
        let ns = of_image[image_key].as_u64().filter(|ns| *ns > 0);
        merged[key] = ns.map(|ns| format!("{ns}ns")).into();
    }
    for (key, value) in object_fields(own) {
        merged[key] = value.clone();
    }
    merged
}

/// Returns the IDs and the home directory for `USER[:GROUP]`, each a name or a number.
fn look_up_user(text: &str, root: &Path) -> Result<(Container, String), String> {
    let read = |name: &str| {
        let path = root.join(resolve_in_root(root, Path::new(name)).ok()?);
        path.metadata().ok().filter(|it| it.len() <= DATABASE_BYTES_MAX)?;
        Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned())
    };
    let files = ["/etc/passwd", "/etc/group"].map(|name| read(name).unwrap_or_default());
    let [users, groups] = files.each_ref().map(|file| {
        let rows = file.lines().map(|line| Vec::from_iter(line.split(':')));
        Vec::from_iter(rows.filter(|row| row.len() >= 4))
    });
    // In both files, the third field is the ID.
    let id_of = |name: &str, rows: &[Vec<&str>]| {
        let id = rows.iter().find(|row| row[0] == name).map_or(name, |row| row[2]);
        id.parse::<u32>().map_err(|_| format!("runs as {name}, which its image does not define"))
    };

    let (user, group) = text.split_once(':').unwrap_or((text, ""));
    let mut container = Container::default();
    container.user = if user.is_empty() { 0 } else { id_of(user, &users)? };
    let account = users.iter().find(|row| row[2].parse() == Ok(container.user));

    container.groups = match (group, account) {
        ("", None) => vec![0],
        ("", Some(account)) => {
            let joined = groups.iter().filter(|row| row[3].split(',').any(|it| it == account[0]));
            [account[3]].into_iter().chain(joined.map(|row| row[2])).flat_map(str::parse).collect()
        }
        (group, _) => vec![id_of(group, &groups)?],
    };
    let home = account.and_then(|row| row.get(5)).copied().unwrap_or("/");
    Ok((container, home.to_owned()))
}
