//! Reads and validates a cluster file, which is either TOML or a Docker Compose file.

mod client;
mod commands;
mod compose;
mod drivers;
mod nodes;
mod operations;
mod other_formats;
mod secrets;
mod services;

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use squall_collections::SortedMap;
use squall_config::{Entry, Error};
use squall_machines::{ComposeFile, Environment, Machine, SimulatedService, check_backend};
use squall_terminal::exit::Failure;
use squall_terminal::files::text_reader;
use squall_world::Plan;
use squall_world::knobs::Backend;
use squall_world::operations::{OPERATIONS, OperationSpec};

pub(crate) use self::client::{BROWSER, ClientChoice};
pub(crate) use self::commands::FaultCommand;
use self::drivers::{DRIVERS, DriverSettings, TEMPLATE};
pub(crate) use self::drivers::{Driver, Role};
use crate::expect::{self, EXPECT, Rule};
use crate::lifecycle::Lifecycle;
use crate::placeholders;

/// Maximum size of a cluster file. A larger one is rejected.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The keys that both formats have. A Compose file has them under `x-squall`.
const COMMON_KEYS: &[&str] = &[
    "workload",
    OPERATIONS,
    "client",
    "http",
    BROWSER,
    "setup",
    "check",
    EXPECT,
    "accept",
    "faults",
    "leader",
    "status",
    "commands",
    DRIVERS,
    TEMPLATE,
    "driver_timeout",
    "antithesis_dir",
    "storm_limit",
    "shards",
    "fail_on_errors",
];

/// The flags that take precedence over the file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Overrides<'a> {
    /// The workload's name.
    pub workload: Option<&'a str>,
    /// The name of a built-in client.
    pub client: Option<&'a str>,
}

/// A validated cluster file.
#[derive(Debug)]
pub struct ClusterFile {
    path: PathBuf,
    /// The top-level keys.
    pub settings: Entry,
    /// The workload's name.
    pub workload: String,
    pub(crate) client: ClientChoice,
    /// Whether the client is built in or an HTTP mapping, and passes on the ids of requests.
    has_request_ids: bool,
    /// The file's own workload. Empty if it uses a built-in one.
    pub(crate) operations: Vec<OperationSpec>,
    /// The command that judges the cluster after recovery.
    pub(crate) check: Option<Script>,
    /// The invariants that squall checks itself, before that command.
    pub(crate) rules: Vec<Rule>,
    pub(crate) drivers: DriverSettings,
    /// All machines. Those that are never subject to faults come last.
    pub(crate) nodes: Vec<Node>,
    pub(crate) setup: Vec<Script>,
    /// The command that succeeds if a node is the leader.
    pub(crate) leader: Option<Script>,
    /// The path at which a node reports its status, for the page.
    pub(crate) status: Option<String>,
    /// The faults that the file defines, by name.
    pub(crate) commands: SortedMap<String, FaultCommand>,
    pub(crate) compose: Option<ComposeFile>,
    /// The service of each node, if a Compose file is simulated.
    pub(crate) services: Vec<SimulatedService>,
    /// An explanation, if the Compose file does not show which services are the servers.
    pub(crate) guess_warning: Option<String>,
    /// The settings that a test cannot honor or confine, or that are probably mistakes.
    warnings: Vec<Error>,
}

/// A machine and its commands.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) machine: Machine,
    /// The name of its table or service.
    pub(crate) group: String,
    /// Its position in its group, starting at 1.
    pub(crate) index: u16,
    /// The line that declares its port, or else the node itself.
    pub(crate) line: usize,
    /// Whether it only supports the cluster, and is no node of the plan.
    pub(crate) is_helper: bool,
    pub(crate) first: Vec<Script>,
    pub(crate) run: Vec<Script>,
    pub(crate) env: Vec<(String, Script)>,
    pub(crate) lifecycle: Lifecycle,
    /// The kinds of fault that it is spared.
    exempt: Option<Entry>,
}

/// A string with placeholders, and its line.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub(crate) text: String,
    pub(crate) line: usize,
}

impl Script {
    fn from_entry(entry: &Entry) -> Result<Self, Error> {
        Ok(Self { text: entry.text()?, line: entry.line })
    }

    /// Reads a command or a list of commands.
    fn list_from_entry(entry: Option<&Entry>) -> Result<Vec<Self>, Error> {
        entry.into_iter().flat_map(Entry::list).map(Self::from_entry).collect()
    }
}

impl ClusterFile {
    /// The keys that set the default of the flag with the same name.
    pub const FLAGS: &[&str] = &[
        "time_limit",
        "rate",
        "concurrency",
        "pipeline",
        "recovery",
        "init_timeout",
        "rpc_timeout",
        "retries",
        "consistency",
        "key_count",
        "max_txn_length",
        "nemesis",
        "nemesis_interval",
        "variations",
    ];

    /// Reads a cluster file. Its extension determines its format.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid, or if it needs Compose and that is unavailable.
    pub fn read(path: &Path, overrides: Overrides<'_>) -> Result<Self, Failure> {
        Self::read_with(path, overrides, None)
    }

    /// Like [`ClusterFile::read`], but needs no Compose, and unpacks the images of a Compose file.
    ///
    /// # Errors
    /// Also fails, with the cause `NotSimulated`, if the services need Docker.
    pub fn read_for_simulation(
        path: &Path,
        overrides: Overrides<'_>,
        environment: &Environment,
        plan: Option<&Plan>,
    ) -> Result<Self, Failure> {
        let mut file = Self::read_with(path, overrides, Some(environment))?;
        file.prepare_services(environment, plan).map(|()| file)
    }

    fn read_with(
        path: &Path,
        overrides: Overrides<'_>,
        environment: Option<&Environment>,
    ) -> Result<Self, Failure> {
        let text = read_text(path)?;
        let invalid = |error: Error| Failure::data(error.in_file(&display_path(path)));
        other_formats::check_format(path, &text).map_err(invalid)?;

        if Self::is_compose_path(path) {
            return Self::read_compose(path, &text, overrides, environment);
        }
        let root = Entry::from_toml(&text).map_err(invalid)?;
        Self::from_root_entry(path, root, None, overrides).map_err(invalid)
    }

    /// Returns whether a path has the extension of a Compose file.
    #[must_use]
    pub fn is_compose_path(path: &Path) -> bool {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        extension == "yaml" || extension == "yml"
    }

    fn from_root_entry(
        path: &Path,
        root: Entry,
        mut compose: Option<ComposeFile>,
        overrides: Overrides<'_>,
    ) -> Result<Self, Error> {
        let (settings, own): (Entry, &[&str]) = match compose {
            Some(_) => {
                (root.get("x-squall").cloned().unwrap_or_default(), &["port", "ignore", "images"])
            }
            None => (root.clone(), &["nodes"]),
        };
        settings.check_known_keys(&[COMMON_KEYS, own, Self::FLAGS].concat())?;
        let mut warnings = services::find_unconfined_settings(&root);
        warnings.extend(check_key_order(&settings)?);
        let mut operations = operations::parse_operations(&settings)?;
        let (client, workload, port) = client::parse_client(&settings, overrides, &operations)?;
        let (nodes, guess_warning) = match &mut compose {
            Some(compose) => services::parse_services(compose, &root, &settings, port)?,
            None => (nodes::parse_nodes(&settings)?, None),
        };
        operations::assign_nodes(&settings, &mut operations, &nodes)?;
        let check = settings.get("check").map(Script::from_entry).transpose()?;
        if let Some(Script { line, .. }) = check.as_ref().filter(|it| it.text.trim().is_empty()) {
            return Err(Error { line: *line, text: "check has an empty command".to_owned() });
        }
        let file = Self {
            path: path.to_owned(),
            has_request_ids: client::is_mapping(&settings, overrides)
                || matches!(&client, ClientChoice::BuiltIn(own) if own.supports_retries(&workload)),
            warnings,
            rules: expect::parse_rules(&settings, &operations)?,
            operations,
            check,
            drivers: drivers::parse_drivers(
                &settings,
                compose.as_ref(),
                path.parent().unwrap_or(path),
            )?,
            setup: Script::list_from_entry(settings.get("setup"))?,
            leader: settings.get("leader").map(Script::from_entry).transpose()?,
            status: settings.get("status").map(Entry::text).transpose()?,
            commands: commands::parse_fault_commands(&settings, &client)?,
            settings,
            workload,
            client,
            nodes,
            compose,
            services: Vec::new(),
            guess_warning,
        };
        file.register_secrets(path);
        placeholders::check_placeholders(&file)?;
        Ok(file)
    }

    /// Returns the names of the nodes.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.nodes.iter().filter(|it| !it.is_helper).map(|it| it.machine.name.clone()).collect()
    }

    /// Returns the names of the nodes that serve clients.
    #[must_use]
    pub fn targets(&self) -> Vec<String> {
        let targets = self.nodes.iter().filter(|it| it.machine.port.is_some());
        targets.map(|it| it.machine.name.clone()).collect()
    }

    /// Returns the name of each fault that the file defines, whether it restarts its node, and
    /// whether it removes it.
    pub fn fault_commands(&self) -> impl Iterator<Item = (&str, bool, bool)> {
        self.commands.iter().map(|(name, it)| (name.as_str(), it.restarts, it.removes))
    }

    /// Returns the name of a node for each entry of its `exempt`.
    pub fn exemptions(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.nodes.iter().flat_map(|node| {
            node.exempt.iter().flat_map(Entry::list).map(|entry| (&*node.machine.name, entry))
        })
    }

    /// Returns whether the file or its client can tell which node is the leader.
    #[must_use]
    pub fn can_find_leader(&self) -> bool {
        self.leader.is_some()
            || matches!(&self.client, ClientChoice::BuiltIn(it) if it.can_find_leader())
    }

    /// Returns the file's own operations, if it has any.
    #[must_use]
    pub fn operations(&self) -> &[OperationSpec] {
        &self.operations
    }

    /// Returns whether the file has a `check` or `expect` rules.
    #[must_use]
    pub const fn has_check(&self) -> bool {
        self.check.is_some() || !self.rules.is_empty()
    }

    /// Returns whether the file has drivers or a test template.
    #[must_use]
    pub const fn has_drivers(&self) -> bool {
        !self.drivers.list.is_empty()
    }

    /// Returns the name of a driver that does not tolerate faults, if there is one.
    #[must_use]
    pub fn fault_intolerant_driver(&self) -> Option<&str> {
        self.drivers.list.iter().find(|it| !it.tolerates_faults).map(|it| it.name.as_str())
    }

    /// Returns the names of the test template's `first_` commands.
    #[must_use]
    pub fn first_commands(&self) -> Vec<String> {
        let commands = self.drivers.list.iter().filter(|it| it.role == Role::First);
        commands.map(|it| it.name.clone()).collect()
    }

    /// Returns whether the client can pass a request's id on, as a mapping or an adapter can.
    #[must_use]
    pub const fn supports_retries(&self) -> bool {
        self.has_request_ids || matches!(self.client, ClientChoice::Adapter(_))
    }

    /// Returns warnings about the file's settings, each with its line.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.warnings.iter().map(|warning| self.format_error(warning))
    }

    /// Returns whether any command refers to its node's data directory, or a service has a disk.
    #[must_use]
    pub fn uses_data_directory(&self) -> bool {
        self.nodes.iter().flat_map(placeholders::node_scripts).any(|it| it.text.contains("{dir}"))
            || self.services.iter().any(SimulatedService::has_disk)
    }

    /// Returns a warning if squall had to guess which services are the servers.
    #[must_use]
    pub fn guessed_servers_warning(&self) -> Option<&str> {
        self.guess_warning.as_deref()
    }

    /// Returns whether two nodes are known to be servers of the same cluster.
    pub(crate) fn are_peers(&self, a: usize, b: usize) -> bool {
        let image =
            |node: usize| Some(self.compose.as_ref()?.image(&self.nodes[node].machine.name));
        self.guess_warning.is_none() || image(a) == image(b)
    }

    /// Returns the host paths that containers mount as writable. A test uses copies of them.
    pub fn writable_binds(&self) -> impl Iterator<Item = &String> {
        self.compose.iter().flat_map(|it| &it.services).flat_map(|it| &it.writable_binds)
    }

    /// Formats an error as `FILE:LINE: TEXT`.
    #[must_use]
    pub fn format_error(&self, error: &Error) -> String {
        error.in_file(&display_path(&self.path))
    }

    /// Returns whether the client is the file's HTTP mapping, given the value of `--client`.
    pub(crate) fn uses_mapping(&self, client: Option<&str>) -> bool {
        client::is_mapping(&self.settings, Overrides { workload: None, client })
    }

    /// Returns the directory in which commands run.
    pub(crate) fn directory(&self) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("/")).to_owned()
    }

    /// Returns the directory of the application's code, as its stack traces spell it.
    pub(crate) fn project_dir(&self) -> String {
        let dir = self.directory();
        dir.canonicalize().unwrap_or(dir).to_string_lossy().into_owned()
    }

    /// Returns whether this is a Compose file.
    #[must_use]
    pub const fn is_compose(&self) -> bool {
        self.compose.is_some()
    }

    /// Checks the requested back end, or picks the best one that works here.
    ///
    /// # Errors
    /// Fails if the back end is unavailable or cannot run this file.
    pub fn select_backend(&self, requested: Option<Backend>) -> Result<Backend, Failure> {
        let unavailable = match (requested, self.compose.is_some()) {
            (None | Some(Backend::Compose), true) => return Ok(Backend::Compose),
            (_, true) | (Some(Backend::Compose), false) => {
                let text = "--network: Compose files, and only those, use the compose back end";
                return Err(Failure::usage(text));
            }
            (Some(Backend::Proxies), false) => String::new(),
            (_, false) => match check_backend(Backend::Namespaces) {
                Ok(()) => return Ok(Backend::Namespaces),
                Err(it) => format!("namespaces are unavailable: {}; try: {}", it.why, it.remedy),
            },
        };
        if requested == Some(Backend::Namespaces) {
            return Err(Failure::environment(unavailable));
        }
        match placeholders::check_ports(self) {
            Ok(()) => Ok(Backend::Proxies),
            Err(error) => Err(Failure::environment(
                format!("{}\n{unavailable}", self.format_error(&error)).trim_end(),
            )),
        }
    }
}

/// Finds top-level keys that follow a table's header, which makes them part of that table. In `env`
/// they are valid, so that yields only a warning.
fn check_key_order(settings: &Entry) -> Result<Option<Error>, Error> {
    let misplaced = |table: &Entry| {
        let is_top_level =
            |it: &&Entry| [COMMON_KEYS, ClusterFile::FLAGS].concat().contains(&&*it.key);
        let entry = table.table().ok()?.iter().find(is_top_level)?;
        let (key, table) = (&entry.key, &table.key);
        Some(entry.error(format!(
            "{key} is inside the table {table} here; as a setting, it belongs above the first table"
        )))
    };
    let sections =
        ["nodes", "http", "commands", DRIVERS].into_iter().filter_map(|key| settings.get(key));
    let operations = settings.get(OPERATIONS);
    let tables: Vec<_> =
        sections.chain(operations).filter_map(|it| it.table().ok()).flatten().collect();
    match tables.iter().copied().find_map(misplaced) {
        Some(error) => Err(error),
        None => Ok(tables.iter().filter_map(|it| it.get("env")).find_map(misplaced)),
    }
}

/// Returns a path as the user would type it.
fn display_path(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(path).display().to_string()
}

/// Reads a text file, and gives it Unix line endings.
fn read_text(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| text_reader(file).take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| {
            Failure::no_input(format!("cannot read {}: {error}", display_path(path)))
        })?;
    let invalid = |line, text: &str| {
        Failure::data(Error { line, text: text.to_owned() }.in_file(&display_path(path)))
    };
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(invalid(0, "a cluster file can be at most 1 MiB"));
    }
    let first_invalid = std::str::from_utf8(&bytes).err().map(|error| error.valid_up_to());
    if let Some(at) = first_invalid.or_else(|| bytes.iter().position(|byte| *byte == 0)) {
        let line = bytes[..at].split(|byte| *byte == b'\n').count();
        return Err(invalid(line, "the file is not UTF-8 text; save it as UTF-8"));
    }
    Ok(String::from_utf8_lossy(&bytes).replace("\r\n", "\n"))
}

/// Reports the mistake that a [`crate::ResultTally`] has found in the mapping of a plan's file.
///
/// # Errors
/// Fails with the file's name and line if there is a `mistake`.
pub fn check_mapping(plan: &Plan, mistake: Option<Error>) -> Result<(), Failure> {
    match mistake.zip(plan.knobs.servers.cluster.as_ref()) {
        Some((error, knob)) => Err(Failure::data(error.in_file(&display_path(&knob.file)))),
        None => Ok(()),
    }
}
