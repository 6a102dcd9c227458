//! The `--cluster` flag: combines a cluster file with the other flags, and plans its runs.

pub(crate) mod backend;
pub(crate) mod exec;
pub(crate) mod failed_tests;
pub(crate) mod hunt;
mod hunted_faults;
pub(crate) mod progress;
pub(crate) mod replay_inputs;
mod schedule;
pub(crate) mod simulation;
pub(crate) mod variations;

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use squall_config::{Entry, Error};
use squall_servers::{Clock, ClusterFile, Overrides, ResultTally, Servers, check_power_loss};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, escape_for_display, print_stderr};
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::server_faults::{
    self as faults, CustomFaults, Exemptions, LEADER_SUFFIX, family,
};
use squall_workbench::server_hunt::ServerHunt;
use squall_workbench::{NodeChoice, POWER, Settings, WorldBuilder, check_plan};
use squall_world::faults::{Family, Property};
use squall_world::knobs::{Backend, ClusterKnob, Knobs};
use squall_world::variations::Variation;
use squall_world::{Bounds, ClockKind, EventPlan, Plan, Shape, World};

use self::hunted_faults::{FaultChoice, HuntedCluster, ViewFiles};
use self::schedule::Schedule;
use self::simulation::Shims;
use crate::cli::{FROM_FILE, TestArgs};
use crate::start_time::StartTime;
use crate::test::SettingsParser;

/// The defaults for real servers, where neither a flag nor the file sets a value.
const DEFAULTS: [(&str, &str); 6] = [
    ("retries", "0"),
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
    knob: ClusterKnob,
    /// The file's own fault schedule, unless a flag replaces it.
    schedule: Schedule,
    /// The faults of `--nemesis`, and the other settings that a hunt needs.
    pub(crate) hunt: ServerHunt,
    /// The faults that `--nemesis` or the file asks for, as opposed to those of a default hunt.
    pub(crate) requested_faults: Vec<String>,
    /// The faults that a hunt does not try, each with the reason.
    pub(crate) left_out: Vec<(String, String)>,
    /// The faults that a hunt tries instead if a trial run shows files outside `{dir}`.
    view_faults: Option<FaultChoice>,
    /// Whether the servers run in virtual time.
    pub(crate) is_simulated: bool,
    /// Their engine there, unless it is the system-call layer.
    pub(crate) shims: Option<Shims>,
    /// The reason why they cannot run in virtual time, if one is known without a trial run.
    pub(crate) real_time_reason: Option<String>,
    /// The wall clock at their start in virtual time.
    start_time: StartTime,
    /// How long they serve only reads after their start, if a trial run has shown that they do.
    warm_up_ms: Arc<OnceLock<u64>>,
}

/// A flag's value, which the file may supply if the user has not.
enum FlagSlot<'a> {
    /// A flag that is [`FROM_FILE`] unless it was given.
    Defaulted(&'a mut String),
    Optional(&'a mut Option<String>),
}

impl FlagSlot<'_> {
    fn for_key<'a>(args: &'a mut TestArgs, key: &str) -> Option<FlagSlot<'a>> {
        Some(match key {
            "time_limit" => FlagSlot::Defaulted(&mut args.time_limit),
            "rate" => FlagSlot::Defaulted(&mut args.rate),
            "recovery" => FlagSlot::Defaulted(&mut args.recovery),
            "init_timeout" => FlagSlot::Defaulted(&mut args.init_timeout),
            "retries" => FlagSlot::Defaulted(&mut args.retries),
            "concurrency" => FlagSlot::Optional(&mut args.concurrency),
            "pipeline" => FlagSlot::Optional(&mut args.pipeline),
            "rpc_timeout" => FlagSlot::Optional(&mut args.rpc_timeout),
            "consistency" => FlagSlot::Optional(&mut args.consistency_models),
            "key_count" => FlagSlot::Optional(&mut args.key_count),
            "max_txn_length" => FlagSlot::Optional(&mut args.max_txn_length),
            "nemesis" if args.outage.is_none() => FlagSlot::Optional(&mut args.nemesis),
            "nemesis_interval" => FlagSlot::Optional(&mut args.nemesis_interval),
            _ => return None,
        })
    }

    /// Sets the value, unless it has one.
    fn set_if_unset(self, value: String) {
        match self {
            FlagSlot::Defaulted(slot) if slot == FROM_FILE => *slot = value,
            FlagSlot::Defaulted(_) => {}
            FlagSlot::Optional(slot) => drop(slot.get_or_insert(value)),
        }
    }
}

impl Cluster {
    /// Reads the cluster file, and returns it with the settings for its test.
    pub(crate) fn read(
        path: &Path,
        args: &TestArgs,
        parse: SettingsParser,
    ) -> Result<(Self, Settings), Failure> {
        let path = std::path::absolute(path)?;
        let workload = workload_from_args(args)?;
        let overrides = Overrides { workload, client: args.client.as_deref() };
        let shims = Shims::choose(args.engine.as_deref(), ClusterFile::is_compose_path(&path))?;
        let (file, is_simulated, real_time_reason) =
            backend::read_file(&path, overrides, args, shims.as_ref())?;
        let custom_faults = read_custom_faults(&file)?;
        let (mut settings, mut hunt) =
            parse_with_file_defaults((&file, &custom_faults), &path, args, parse)?;
        check_settings(&file, &settings)?;
        let invalid = |error| Failure::data(file.format_error(&error));
        hunt.exemptions = read_exemptions(&file, &custom_faults).map_err(invalid)?;
        let mut schedule =
            Schedule::read(&file.settings, &settings.nodes, &custom_faults).map_err(invalid)?;
        let own_kinds = schedule.extra_fault_kinds();
        if args.nemesis.is_some() || args.outage.is_some() || args.is_interactive || args.is_hunt {
            schedule = Schedule::default();
        }
        print_warnings(&file, &schedule, &settings);
        let network = backend::select(&file, args, is_simulated)?;
        if args.keep_ports && (network != Backend::Proxies || !args.is_interactive) {
            return Err(Failure::usage("--keep-ports requires squall play and --network proxies"));
        }
        read_knobs(&file, &mut settings.knobs).map_err(invalid)?;
        settings.knobs.checks.ignored_assertions.clone_from(&args.ignore_assertion);
        hunt.accepted.clone_from(&settings.knobs.checks.accepted);
        hunt.fails_on_errors = settings.knobs.checks.fail_on_errors;
        let requested_faults = hunt.faults.clone();
        let has_view = is_simulated && shims.is_none() && !file.is_compose();
        let view_files = if has_view { ViewFiles::Unseen } else { ViewFiles::Unprotected };
        let scope =
            HuntedCluster { file: &file, settings: &settings, network, is_simulated, view_files };
        let (left_out, view_faults) = choose_faults(scope, args, &mut hunt, own_kinds);
        hunt.custom_faults.request(&hunt.faults, &mut settings);
        let knob = ClusterKnob {
            file: path,
            client: args.client.clone(),
            network,
            power: false,
            view_power: false,
            targets: file.targets(),
            keep_ports: args.keep_ports,
        };
        let mut cluster = Self {
            knob,
            schedule,
            hunt,
            requested_faults,
            left_out,
            view_faults,
            is_simulated,
            shims: shims.filter(|_| is_simulated),
            real_time_reason,
            start_time: choose_start_time(args, is_simulated)?,
            warm_up_ms: Arc::default(),
        };
        cluster.check_faults(&file)?;
        cluster.knob.power =
            cluster.needs_power_loss() || args.is_interactive && check_power_loss(network).is_ok();
        cluster.knob.view_power = has_view && cluster.has_file_faults();
        Ok((cluster, settings))
    }

    /// Returns the cluster for a hunt on servers that keep files outside `{dir}`, if it differs.
    fn with_view_faults(&self) -> Option<Self> {
        let mut cluster = self.clone();
        let FaultChoice { faults, left_out } = cluster.view_faults.take()?;
        cluster.hunt.faults = faults;
        cluster.left_out = left_out;
        cluster.knob.power = cluster.needs_power_loss();
        cluster.knob.view_power = true;
        Some(cluster)
    }

    /// Returns whether a fault can cut the power, or waits for an operation on a file.
    fn has_file_faults(&self) -> bool {
        self.knob.power || self.find_fault_with(Property::NeedsDataDirectory).is_some()
    }

    /// Returns whether the test has any faults.
    pub(crate) const fn has_faults(&self) -> bool {
        !self.hunt.faults.is_empty() || !self.schedule.0.is_empty()
    }

    /// Returns whether `--nemesis` or the schedule has a fault with such a name.
    fn has_fault_matching(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        self.hunt
            .faults
            .iter()
            .filter(|name| !self.hunt.custom_faults.defines(name))
            .map(String::as_str)
            .chain(self.schedule.events().map(|event| event.kind.name()))
            .any(is_wanted)
    }

    /// Returns the name of a requested fault that has this property.
    fn find_fault_with(&self, property: Property) -> Option<&'static str> {
        let candidates = squall_world::faults::all().filter(|fault| fault.has(property));
        let mut names = candidates.map(|fault| fault.name);
        names.find(|name| self.has_fault_matching(|requested| requested == *name))
    }

    fn needs_power_loss(&self) -> bool {
        let loses_power = |event: &EventPlan| event.parameters.get("power") == Some(&true.into());
        self.has_fault_matching(|name| {
            faults::has(name.trim_end_matches(LEADER_SUFFIX), Property::NeedsPowerLoss)
        }) || self.schedule.events().any(loses_power)
    }

    /// Checks that the cluster and this computer support the requested faults.
    fn check_faults(&self, file: &ClusterFile) -> Result<(), Failure> {
        if let Some(name) = file.fault_intolerant_driver().filter(|_| self.has_faults()) {
            return Err(Failure::usage(format!(
                "an ordinary test fails when its server is down; if the driver {name} expects \
                 faults, set tolerates_faults = true"
            )));
        }
        let nodes = file.names().len();
        if !file.is_compose()
            && let Some(name) = self.find_fault_with(Property::ReplacesContainer)
        {
            let text = format!("{name} replaces containers, so it needs a Compose file");
            return Err(Failure::usage(text));
        }
        if !self.is_simulated
            && let Some(name) = self.find_fault_with(Property::NeedsVirtualTime)
        {
            let text = format!("{name} needs servers in virtual time; add --clock virtual");
            return Err(Failure::usage(text));
        }
        let network = self.knob.network;
        let power = (self.needs_power_loss() && !self.is_simulated)
            .then(|| (POWER, check_power_loss(network)));
        let clocks = (self.has_fault_matching(|it| family(it) == Family::ClockSkew)
            && !self.is_simulated)
            .then(|| ("clock-skew", Clock::check_supported(network)));
        for (name, checked) in power.into_iter().chain(clocks) {
            checked.map_err(|it| {
                Failure::environment(format!("{name}: {}; try: {}", it.why, it.remedy))
            })?;
        }
        let is_aimed = self.has_fault_matching(|it| it.ends_with(LEADER_SUFFIX))
            || self.schedule.0.iter().any(|(_, is_aimed)| *is_aimed);
        let problem = if self.has_fault_matching(faults::is_corruption_fault)
            && network == Backend::Compose
        {
            "bit-flip and truncate need --clock virtual, or a TOML file"
        } else if self.has_fault_matching(faults::is_corruption_fault) && nodes < 3 {
            "bit-flip and truncate corrupt only a minority, so they need at least three nodes"
        } else if is_aimed && !self.hunt.finds_leader {
            "this client cannot find the leader; in the cluster file, set leader to a command that \
             succeeds if {name}, at {ip}:{port}, is the leader"
        } else {
            return Ok(());
        };
        Err(Failure::usage(problem))
    }

    /// Turns a plan for a program into one for these servers.
    pub(crate) fn adapt_plan(&self, mut plan: Plan) -> Plan {
        plan.knobs.nodes.bin = None;
        if self.is_simulated {
            plan.clock = ClockKind::Virtual;
            self.start_time.add_to(&mut plan);
        }
        if let Some(shims) = &self.shims {
            shims.add_to(&mut plan);
        }
        plan.knobs.servers.cluster = Some(self.knob.clone());
        plan.knobs.servers.warm_up_ms = self.warm_up_ms.get().copied();
        self.hunt.custom_faults.fill_in_events(&mut plan, &self.hunt.faults);
        self.hunt.exemptions.apply(&mut plan);
        if self.schedule.0.is_empty() {
            plan
        } else {
            faults::with_events(plan, self.schedule.0.clone())
        }
    }
}

/// Gives a hunt its default faults, unless the user has chosen some. Returns the faults that it
/// leaves out, and the choice for servers with files outside `{dir}`, if that differs.
fn choose_faults(
    mut scope: HuntedCluster<'_>,
    args: &TestArgs,
    hunt: &mut ServerHunt,
    scheduled: std::collections::BTreeSet<String>,
) -> (Vec<(String, String)>, Option<FaultChoice>) {
    if !args.is_hunt {
        return (Vec::new(), None);
    }
    let custom_faults = hunt.custom_faults.clone();
    let all = custom_faults.all_names();
    let usual = scope.choose(&all, scheduled.clone());
    if scope.view_files == ViewFiles::Unseen {
        scope.view_files = ViewFiles::Assumed;
    }
    if args.nemesis.is_some() || scope.file.settings.get("nemesis").is_some() {
        return (scope.left_out(&all, &hunt.faults, true), None);
    }

    let wider = scope.choose(&all, scheduled);
    hunt.faults = usual.faults;
    (usual.left_out, (wider.faults.len() > hunt.faults.len()).then_some(wider))
}

fn print_warnings(file: &ClusterFile, schedule: &Schedule, settings: &Settings) {
    if schedule.events().any(|event| event.at_us >= Some(settings.time_limit_ms * 1_000)) {
        print_stderr(
            "squall: some of the file's faults start after the time limit, so they are skipped",
        );
    }
    let guess = file.guessed_servers_warning().map(str::to_owned);
    for warning in guess.into_iter().chain(file.warnings()) {
        print_stderr(&format!("squall: {}", escape_for_display(&warning)));
    }
}

fn choose_start_time(args: &TestArgs, is_simulated: bool) -> Result<StartTime, Failure> {
    if !is_simulated && args.start_time.is_some() {
        print_stderr("squall: --start-time has no effect in real time");
    }
    Ok(StartTime::chosen(args.start_time.as_deref())?.unwrap_or_else(StartTime::next_midnight))
}

fn read_custom_faults(file: &ClusterFile) -> Result<CustomFaults, Failure> {
    let entries = file.settings.get("commands").and_then(|it| it.table().ok());
    if let Some(entry) = entries.into_iter().flatten().find(|it| CustomFaults::is_reserved(&it.key))
    {
        let error = entry.error(format!("the name {} is reserved for a built-in fault", entry.key));
        return Err(Failure::data(file.format_error(&error)));
    }
    let mut faults = CustomFaults::default();
    for (name, restarts, removes) in file.fault_commands() {
        faults.add(name, restarts, removes);
    }
    Ok(faults)
}

fn read_exemptions(file: &ClusterFile, faults: &CustomFaults) -> Result<Exemptions, Error> {
    let known = [&faults.all_names()[..], &[Exemptions::ALL]].concat();
    let mut exemptions = Exemptions::default();
    for (node, entry) in file.exemptions() {
        let kind = entry.text()?;
        if !known.contains(&&*kind) {
            return Err(entry.error(unknown_name_message("fault", &kind, &known)));
        }
        exemptions.add(node, &kind);
    }
    Ok(exemptions)
}

fn read_accepted(file: &ClusterFile) -> Result<Vec<String>, Error> {
    let read = |entry: &Entry| match entry.text()?.trim() {
        "" => Err(entry.error("an empty text would accept every finding")),
        text => Ok(text.to_owned()),
    };
    file.settings.get("accept").into_iter().flat_map(Entry::list).map(read).collect()
}

/// Copies the settings of a file that its plans record as knobs.
fn read_knobs(file: &ClusterFile, knobs: &mut Knobs) -> Result<(), Error> {
    knobs.workload.operations = file.operations().to_vec();
    knobs.checks.accepted.extend(read_accepted(file)?);

    if let Some(entry) = file.settings.get("storm_limit") {
        let Ok(messages @ 1..) = entry.text()?.parse::<u32>() else {
            return Err(entry.error("expected a number of messages from 1 to 4294967295"));
        };
        knobs.checks.storm_limit = Some(messages.into());
    }
    if let Some(entry) = file.settings.get("shards") {
        let Ok(shards @ 1..) = entry.text()?.parse::<u32>() else {
            return Err(entry.error("expected a number of shards from 1 to 4294967295"));
        };
        knobs.servers.shards = Some(shards.into());
    }

    knobs.checks.fail_on_errors =
        file.settings.get("fail_on_errors").map_or(Ok(true), Entry::flag)?;
    Ok(())
}

/// Returns the workload that the command line names, if any.
fn workload_from_args(args: &TestArgs) -> Result<Option<&str>, Failure> {
    let (workload, rest) = match (&args.workload, &args.words[..]) {
        (None, [first, rest @ ..]) => (Some(first.as_str()), rest),
        (named, rest) => (named.as_deref(), rest),
    };
    match rest.iter().chain(&args.args).next() {
        Some(arg) => Err(Failure::usage(format!(
            "unexpected {arg:?}: servers get their arguments from the file"
        ))),
        None => Ok(workload),
    }
}

/// Rejects the settings that these servers or their client cannot honor.
fn check_settings(file: &ClusterFile, settings: &Settings) -> Result<(), Failure> {
    let (given, needed) = (settings.concurrency, file.targets().len());
    let problem = if settings.dist != Shape::Constant {
        "the servers of a cluster file need a constant --latency".to_owned()
    } else if given < needed as u64 {
        format!("--concurrency {given}: each of the {needed} nodes with a port needs a client")
    } else if settings.retries > 0 && !file.supports_retries() {
        "--retries needs an HTTP mapping or an adapter, which can pass on {request_id}; for this \
         workload, the built-in client sends no id by which a server could recognize a retry"
            .to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::usage(problem))
}

/// Parses the flags, with the file's keys as their defaults. The keys are applied one at a time, so
/// that an error can name its line. Also returns the faults and the settings of a hunt.
fn parse_with_file_defaults(
    (file, commands): (&ClusterFile, &CustomFaults),
    path: &Path,
    args: &TestArgs,
    parse: SettingsParser,
) -> Result<(Settings, ServerHunt), Failure> {
    let mut args =
        TestArgs { workload: Some(file.workload.clone()), words: Vec::new(), ..args.clone() };
    let at = |entry: &Entry, failure: Failure| {
        Failure::data(file.format_error(&entry.error(failure.into_text())))
    };
    let attempt = |args: &TestArgs| {
        fill_defaults_and_parse(args.clone(), (file.names(), commands), path.to_owned(), parse)
    };
    let is_unknown = squall_workbench::workloads::find(&file.workload).is_none();
    let mut result = attempt(&args).map_err(|failure| match file.settings.get("workload") {
        Some(entry) if is_unknown && entry.text().as_ref() == Ok(&file.workload) => {
            at(entry, failure)
        }
        _ => failure,
    })?;
    for entry in ClusterFile::FLAGS.iter().filter_map(|key| file.settings.get(key)) {
        let words = entry.list().iter().map(Entry::text).collect::<Result<Vec<_>, _>>();
        let value = words.map_err(|error| Failure::data(file.format_error(&error)))?.join(",");
        let is_for_tests = ["time_limit", "rate", "nemesis"].contains(&entry.key.as_str());
        if args.is_interactive && is_for_tests || args.is_hunt && entry.key == "time_limit" {
            continue;
        }
        if entry.key == "variations" {
            // The flag changes the file's set, as that changes the default set.
            let lists = [Some(value), args.variations.take()].into_iter().flatten();
            let lists = lists.map(|list| if list.is_empty() { "none".to_owned() } else { list });
            args.variations = Some(lists.collect::<Vec<_>>().join(","));
        } else if let Some(slot) = FlagSlot::for_key(&mut args, &entry.key) {
            slot.set_if_unset(value);
        }
        result = attempt(&args).map_err(|failure| at(entry, failure))?;
    }
    let (settings, mut hunt) = result;
    hunt.finds_leader = file.can_find_leader();
    hunt.has_operations = !file.operations().is_empty();
    hunt.has_drivers = file.has_drivers();
    hunt.has_check = file.has_check();
    hunt.first_commands = file.first_commands();
    Ok((settings, hunt))
}

/// Fills in the remaining defaults, and parses the flags.
fn fill_defaults_and_parse(
    mut args: TestArgs,
    (nodes, commands): (Vec<String>, &CustomFaults),
    path: PathBuf,
    parse: SettingsParser,
) -> Result<(Settings, ServerHunt), Failure> {
    let mut hunt = ServerHunt::default();
    hunt.has_fixed_rate = args.rate != FROM_FILE;
    hunt.has_fixed_recovery = args.recovery != FROM_FILE;
    hunt.custom_faults = commands.clone();
    hunt.variations = variations::parse(args.variations.as_deref(), Variation::ALL)?;
    hunt.has_chosen_lock_switches =
        variations::asks_for(args.variations.as_deref(), Variation::LockSwitches);
    let interactive =
        [("time_limit", "1h"), ("rate", "2")].into_iter().filter(|_| args.is_interactive);
    let hunting = args.is_hunt.then_some(("time_limit", "12"));
    for (key, value) in interactive.chain(hunting).chain(DEFAULTS).collect::<Vec<_>>() {
        if let Some(slot) = FlagSlot::for_key(&mut args, key) {
            slot.set_if_unset(value.to_owned());
        }
    }
    hunt.faults = commands.parse(&args.nemesis.take().unwrap_or_default())?;
    let mut settings = parse(&args, nodes, NodeChoice::Program(path))?;
    if args.concurrency.is_none() {
        settings.concurrency *= CLIENTS_MIN.div_ceil(settings.concurrency);
    }
    Ok((settings, hunt))
}

/// The desired limit on open files. Each pair of nodes has proxied connections, and macOS allows
/// only 256 by default.
pub(crate) const OPEN_FILES_TARGET: u64 = 10_240;

/// Starts a plan's servers, and builds the World around them. Their output goes to `logs`. The plan
/// is restricted to the requests that their client supports.
pub(crate) fn start(
    plan: &mut Arc<Plan>,
    logs: &Path,
    results: Option<ResultTally>,
) -> Result<(World, Servers), Failure> {
    let workload = check_plan(plan)?;
    let mut status = StatusLine::new();
    // If this fails, a server that runs into the limit is reported as not started.
    rlimit::increase_nofile_limit(OPEN_FILES_TARGET).ok();
    status.set("starting the servers");
    let servers =
        Servers::start(Arc::make_mut(plan), workload, std::path::absolute(logs)?, results)?;
    status.clear();
    for (node, address) in servers.addresses() {
        print_stderr(&format!("{node} listens on {address}"));
    }
    let mut world = WorldBuilder::new(plan, Bounds::WORKBENCH)?.world;
    servers.attach_to_world(&mut world);
    Ok((world, servers))
}
