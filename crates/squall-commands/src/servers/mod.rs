//! The `--cluster` flag: combines a cluster file with the other flags, and plans its runs.

pub(crate) mod report;
mod schedule;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_config::Entry;
use squall_servers::{Backend, ClusterFile, Knob, Overrides, Servers};
use squall_terminal::exit::Failure;
use squall_terminal::names::unknown;
use squall_terminal::out::{Status, plain, remark};
use squall_workbench::{Build, NodeChoice, POWER, Settings, check_plan};
use squall_world::real::CLUSTER;
use squall_world::{Bounds, EventPlan, Plan, Shape, World};

use crate::cli::{FROM_FILE, TestArgs};

/// The faults that real servers can be subjected to.
const FAULTS: &[&str] = &[
    "partition",
    "partition-one-way",
    "partition-ring",
    "partition-bridge",
    "kill",
    POWER,
    "pause",
    "drop",
    "delay",
    "dup",
    "reorder",
];

/// The defaults for real servers, where neither a flag nor the file sets a value.
const DEFAULTS: [(&str, &str); 5] = [
    ("time_limit", "30"),
    ("rate", "50"),
    ("recovery", "10"),
    ("init_timeout", "30"),
    ("rpc_timeout", "2"),
];

/// The default number of clients is at least this, so that even a single server sees races.
const CLIENTS_MIN: u64 = 5;

/// The parts of a test that only real servers have.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    knob: Knob,
    /// The file's own fault schedule, unless a flag replaces it.
    schedule: Vec<EventPlan>,
    /// The names of the faults in `--nemesis`.
    faults: Vec<String>,
}

/// A flag's value, which the file may supply if the user has not.
enum Slot<'a> {
    /// A flag that is [`FROM_FILE`] unless it was given.
    Defaulted(&'a mut String),
    Optional(&'a mut Option<String>),
}

impl Slot<'_> {
    fn of<'a>(args: &'a mut TestArgs, key: &str) -> Option<Slot<'a>> {
        Some(match key {
            "time_limit" => Slot::Defaulted(&mut args.time_limit),
            "rate" => Slot::Defaulted(&mut args.rate),
            "recovery" => Slot::Defaulted(&mut args.recovery),
            "init_timeout" => Slot::Defaulted(&mut args.init_timeout),
            "concurrency" => Slot::Optional(&mut args.concurrency),
            "pipeline" => Slot::Optional(&mut args.pipeline),
            "rpc_timeout" => Slot::Optional(&mut args.rpc_timeout),
            "consistency" => Slot::Optional(&mut args.consistency_models),
            "key_count" => Slot::Optional(&mut args.key_count),
            "max_txn_length" => Slot::Optional(&mut args.max_txn_length),
            "nemesis" if args.outage.is_none() => Slot::Optional(&mut args.nemesis),
            "nemesis_interval" => Slot::Optional(&mut args.nemesis_interval),
            _ => return None,
        })
    }

    /// Sets the value, unless it has one.
    fn fill(self, value: String) {
        match self {
            Slot::Defaulted(slot) if slot == FROM_FILE => *slot = value,
            Slot::Defaulted(_) => {}
            Slot::Optional(slot) => drop(slot.get_or_insert(value)),
        }
    }
}

/// Parses flags into settings for nodes with these names.
type Parse = fn(&TestArgs, Vec<String>, NodeChoice) -> Result<Settings, Failure>;

impl Cluster {
    /// Reads the cluster file, and returns it with the settings for its test.
    pub(crate) fn read(
        path: &Path,
        args: &TestArgs,
        parse: Parse,
    ) -> Result<(Self, Settings), Failure> {
        let path = std::path::absolute(path)?;
        let (workload, rest) = match (&args.workload, &args.words[..]) {
            (None, [first, rest @ ..]) => (Some(first.as_str()), rest),
            (named, rest) => (named.as_deref(), rest),
        };
        if let Some(word) = rest.iter().chain(&args.args).next() {
            return Err(Failure::usage(format!(
                "unexpected {word:?}: servers get their arguments from the file"
            )));
        }
        let file =
            ClusterFile::read(&path, Overrides { workload, client: args.client.as_deref() })?;
        let (settings, faults) = combine(&file, &path, args, parse)?;
        if settings.dist != Shape::Constant || args.clock == "virtual" {
            return Err(Failure::usage("real servers run in real time, with a constant --latency"));
        }
        let (client, targets) = (args.client.clone(), file.targets());
        if settings.concurrency < targets.len() as u64 {
            let (given, needed) = (settings.concurrency, targets.len());
            return Err(Failure::usage(format!(
                "--concurrency {given}: each of the {needed} nodes with a port needs a client"
            )));
        }
        let invalid = |error| Failure::data(file.describe(&error));
        let mut schedule = schedule::read(&file.settings, &settings.nodes).map_err(invalid)?;
        if args.nemesis.is_some() || args.outage.is_some() || args.is_interactive {
            schedule.clear();
        }
        if schedule.iter().any(|event| event.at_us >= Some(settings.time_limit_ms * 1_000)) {
            remark(
                "squall: some of the file's faults start after the time limit, so they are skipped",
            );
        }
        for bind in file.writable_binds().collect::<std::collections::BTreeSet<_>>() {
            remark(&format!(
                "squall: containers can write to {}, which is not reset between runs",
                plain(bind)
            ));
        }
        let network = file.backend(args.network.as_deref().map(backend).transpose()?.flatten())?;
        if args.keep_ports && (network != Backend::Proxies || !args.is_interactive) {
            return Err(Failure::usage("--keep-ports requires squall play and --network proxies"));
        }
        let needs_power = faults.iter().any(|it| it == POWER) || schedule.iter().any(loses_power);
        let power = match (needs_power || args.is_interactive).then(|| network.check_power()) {
            Some(Err(it)) if needs_power => {
                return Err(Failure::environment(format!("power: {}; try: {}", it.why, it.remedy)));
            }
            checked => matches!(checked, Some(Ok(()))),
        };
        let knob =
            Knob { file: path, client, network, power, targets, keep_ports: args.keep_ports };
        Ok((Self { knob, schedule, faults }, settings))
    }

    /// Returns whether the test has any faults.
    pub(crate) const fn has_faults(&self) -> bool {
        !self.faults.is_empty() || !self.schedule.is_empty()
    }

    /// Turns a plan for a program into one for these servers.
    pub(crate) fn adapt(&self, mut plan: Plan) -> Plan {
        plan.knobs.remove("bin");
        plan.knobs.insert(CLUSTER.to_owned(), serde_json::json!(self.knob));
        let has = |name: &str| self.faults.iter().any(|fault| fault == name);
        // If both are requested, power losses and plain kills alternate.
        for (nth, kill) in plan.events.iter_mut().filter(|it| it.what == "kill").enumerate() {
            let power = has(POWER) && (!has("kill") || nth % 2 == 0);
            kill.words.insert("power".to_owned(), power.into());
        }
        if !self.schedule.is_empty() {
            plan.events.clone_from(&self.schedule);
        }
        plan
    }
}

fn loses_power(event: &EventPlan) -> bool {
    event.words.get("power") == Some(&true.into())
}

fn backend(name: &str) -> Result<Option<Backend>, Failure> {
    match Backend::ALL.into_iter().find(|backend| backend.name() == name) {
        None if name != "auto" => {
            let known = [&["auto"][..], &Backend::ALL.map(Backend::name)].concat();
            Err(Failure::usage(unknown("--network back end", name, &known)))
        }
        found => Ok(found),
    }
}

/// Parses the flags, with the file's keys as their defaults. The keys are applied one at a time, so
/// that an error can name its line. Also returns the names of the requested faults.
fn combine(
    file: &ClusterFile,
    path: &Path,
    args: &TestArgs,
    parse: Parse,
) -> Result<(Settings, Vec<String>), Failure> {
    let mut args =
        TestArgs { workload: Some(file.workload.clone()), words: Vec::new(), ..args.clone() };
    let at = |entry: &Entry, failure: Failure| {
        Failure::data(file.describe(&entry.error(failure.into_text())))
    };
    let attempt = |args: &TestArgs| complete(args.clone(), file.names(), path.to_owned(), parse);
    let is_unknown = squall_workbench::workloads::find(&file.workload).is_none();
    let mut result = attempt(&args).map_err(|failure| match file.settings.get("workload") {
        Some(entry) if is_unknown && entry.text().as_ref() == Ok(&file.workload) => {
            at(entry, failure)
        }
        _ => failure,
    })?;
    for entry in ClusterFile::FLAGS.iter().filter_map(|key| file.settings.get(key)) {
        let words = entry.list().iter().map(Entry::text).collect::<Result<Vec<_>, _>>();
        let value = words.map_err(|error| Failure::data(file.describe(&error)))?.join(",");
        let is_for_tests = ["time_limit", "rate", "nemesis"].contains(&entry.key.as_str());
        if args.is_interactive && is_for_tests {
            continue;
        }
        if let Some(slot) = Slot::of(&mut args, &entry.key) {
            slot.fill(value);
        }
        result = attempt(&args).map_err(|failure| at(entry, failure))?;
    }
    Ok(result)
}

/// Fills in the remaining defaults, and parses the flags.
fn complete(
    mut args: TestArgs,
    nodes: Vec<String>,
    path: PathBuf,
    parse: Parse,
) -> Result<(Settings, Vec<String>), Failure> {
    let interactive =
        [("time_limit", "1h"), ("rate", "2")].into_iter().filter(|_| args.is_interactive);
    for (key, value) in interactive.chain(DEFAULTS).collect::<Vec<_>>() {
        if let Some(slot) = Slot::of(&mut args, key) {
            slot.fill(value.to_owned());
        }
    }
    let listed = args.nemesis.take().unwrap_or_default();
    let listed = listed.split(',').map(str::trim).filter(|name| !["", "none"].contains(name));
    let mut names: Vec<String> = Vec::new();
    for name in listed {
        if !FAULTS.contains(&name) {
            return Err(Failure::usage(unknown("fault for real servers", name, FAULTS)));
        }
        if !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    args.nil_read.get_or_insert_with(|| "initial".to_owned());
    let mut settings = parse(&args, nodes, NodeChoice::Program(path))?;
    if args.concurrency.is_none() {
        settings.concurrency *= CLIENTS_MIN.div_ceil(settings.concurrency);
    }
    let fault =
        |name: &String| squall_world::faults::find(if name == POWER { "kill" } else { name });
    settings.faults = names.iter().filter_map(fault).collect();
    Ok((settings, names))
}

/// Each pair of nodes has proxied connections, and macOS allows only 256 open files by default.
/// If this fails, a server that runs into the limit is reported as not started.
fn raise_open_file_limit() {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    // macOS refuses more, whatever the hard limit says.
    const WANTED: u64 = 10_240;
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        setrlimit(Resource::RLIMIT_NOFILE, WANTED.min(hard).max(soft), hard).ok();
    }
}

/// Starts a plan's servers, and builds the World around them. Their output goes to `logs`. The plan
/// is restricted to the requests that their client supports.
pub(crate) fn start(plan: &mut Arc<Plan>, logs: &Path) -> Result<(World, Servers), Failure> {
    let workload = check_plan(plan)?;
    let mut status = Status::new();
    raise_open_file_limit();
    status.set("starting the servers");
    let servers = Servers::start(Arc::make_mut(plan), workload, std::path::absolute(logs)?)?;
    status.clear();
    for (node, address) in servers.addresses() {
        remark(&format!("{node} listens on {address}"));
    }
    let mut world = Build::new(plan, Bounds::WORKBENCH)?.world;
    servers.settle(&mut world);
    Ok((world, servers))
}
