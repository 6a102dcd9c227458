//! Converts command-line arguments into validated settings. Later stages do not validate them
//! again.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_json::Value;
use squall_check::statistics::Target;
use squall_workbench::nodes::{self, BuiltInNode};
use squall_workbench::workloads::{WORKLOADS, Workload, descriptor};
use squall_workbench::{
    Assertion, ClockChoice, ClockPreference, LAW_BREAKERS, LWW_REPLICAS_MAX, NodeChoice,
    OPTION_LIMITS, OUTAGE_KINDS, POWER, RunPurpose, Settings, TOPOLOGIES, Topology,
};
use squall_world::faults::{FAULTS, Fault};
use squall_world::knobs::Knobs;
use squall_world::{Plan, Shape, check_node_name};

use super::command_line::CommandLine;
use super::message_log::LogOptions;
use super::nearby::DetectedNodeProgram;
use super::program::{find_program, find_script};
use super::values::{
    COUNT_LIMIT, parse_integer, parse_millionths, parse_milliseconds, parse_seconds_as_ms,
    parse_seed_flag, parse_seed_range,
};
use crate::check;
use crate::cli::TestArgs;
use crate::cli::modes::Verb;
use crate::platform::Cluster;
use crate::search_limits::parse_jobs;
use crate::shards::Shard;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, shell_quote};
use squall_terminal::suggestions::{is_typo, unknown_name_message};

/// Parses flags into settings for nodes with these names.
pub(crate) type SettingsParser =
    fn(&TestArgs, Vec<String>, NodeChoice) -> Result<Settings, Failure>;

/// A parsed and validated test command.
#[derive(Clone, Debug)]
pub(crate) struct TestRequest {
    pub(crate) settings: Settings,
    /// The real servers, if those are being tested.
    pub(crate) cluster: Option<Cluster>,
    /// Whether a program is being tested with the default workload because none was given.
    pub(crate) uses_default_workload: bool,
    /// The clock for programs. It is real time until they have been probed for virtual-time
    /// support.
    pub(crate) timing: ClockChoice,
    pub(crate) seed: Option<u64>,
    pub(crate) seeds: Option<Range<u64>>,
    pub(crate) shard: Option<Shard>,
    pub(crate) jobs: usize,
    pub(crate) test_count: u64,
    pub(crate) runs_twice: bool,
    pub(crate) shrinks: bool,
    pub(crate) store: PathBuf,
    pub(crate) is_json: bool,
    pub(crate) log_options: LogOptions,
    /// A user's node that was found nearby but not selected with `--bin`.
    pub(crate) nearby_node: Option<DetectedNodeProgram>,
    /// Whether [`SEEDS_PER_HASH_SEED`] consecutive seeds give programs the same hash seed.
    pub(crate) shares_hash_seeds: bool,
}

const DEFAULT_WORKLOAD: &str = "lin-kv";
/// Maximum node count. Larger values are almost certainly a mistake.
const NODES_MAX: u64 = 10_000;
/// Each hash seed needs a launcher of its own, whose start costs as much as five short runs.
const SEEDS_PER_HASH_SEED: u64 = 64;
const SERVICE_TIME_US_MAX: u64 = 10_000_000;

impl TestRequest {
    /// Parses and validates the arguments.
    pub(crate) fn from_args(args: &TestArgs) -> Result<Self, Failure> {
        args.check_mode(if args.is_hunt { Verb::Hunt } else { Verb::Test })?;
        if args.command.is_some() {
            return Err(Failure::usage("--command requires squall hunt or squall test"));
        }
        let (cluster, settings) = match &args.cluster {
            Some(file) => {
                let parse = |args: &TestArgs, nodes, node| {
                    parse_settings_for_nodes(args, nodes, (node, Vec::new()))
                };
                Cluster::read(file, args, parse).map(|(cluster, it)| (Some(cluster), it))?
            }
            None => (None, parse_settings(args)?),
        };
        let jobs = parse_jobs(args.jobs.as_deref())?;
        let seeds = args.seeds.as_deref().map(parse_seed_range).transpose()?;
        let shard = args.shard.as_deref().zip(seeds.as_ref());
        let shard = shard.map(|(text, seeds)| Shard::parse(text, seeds)).transpose()?;
        check_flag_conflicts(args, &settings)?;
        let nearby_node =
            CommandLine::current().or_else(|| CommandLine::current_for_subcommand("hunt"));
        let nearby_node =
            nearby_node.and_then(|_| DetectedNodeProgram::find(args, settings.workload.name));
        Ok(Self {
            nearby_node,
            shares_hash_seeds: false,
            uses_default_workload: args.workload.is_none()
                && args.words.is_empty()
                && cluster.is_none()
                && settings.has_program(),
            cluster,
            timing: ClockChoice::default(),
            settings,
            seed: args.seed.as_deref().map(|text| parse_seed_flag("--seed", text)).transpose()?,
            seeds,
            shard,
            jobs,
            test_count: parse_integer("--test-count", &args.test_count, 1..COUNT_LIMIT)?,
            runs_twice: args.double,
            shrinks: !args.no_shrink,
            store: PathBuf::from(&args.store),
            is_json: args.json,
            log_options: LogOptions {
                stderr: args.log_stderr,
                sent: args.log_net_send,
                received: args.log_net_recv,
                ..LogOptions::default()
            },
        })
    }

    /// Warns that a built-in node is being tested although the user has one of their own nearby.
    pub(crate) fn warn_about_nearby_node(&self) {
        self.nearby_node
            .iter()
            .for_each(|nearby| nearby.warn_not_selected(self.settings.workload.name));
    }

    /// Rejects the flags that need repeatable runs, once it is known that they use real time.
    pub(super) fn check_real_time_allowed(&self) -> Result<(), Failure> {
        let flag = match (self.runs_twice, self.shard) {
            (true, _) => "--double",
            (false, Some(_)) => "--shard",
            (false, None) => return Ok(()),
        };
        let why = self.timing.real_time_reason.as_deref().unwrap_or("--clock wall");
        Err(Failure::usage(format!(
            "{flag} requires virtual time, but this --bin runs in real time: {why}"
        )))
    }

    /// Selects the clock, given the value of `--clock`.
    pub(crate) fn select_clock(
        &self,
        flag: &str,
        purpose: RunPurpose,
    ) -> Result<ClockChoice, Failure> {
        let preference = match flag {
            "auto" => ClockPreference::Auto,
            "virtual" => ClockPreference::Virtual,
            "wall" => ClockPreference::Wall,
            _ => {
                return Err(Failure::usage(unknown_name_message(
                    "clock",
                    flag,
                    &["auto", "virtual", "wall"],
                )));
            }
        };
        let purpose = if self.runs_twice { RunPurpose::Determinism } else { purpose };
        Ok(ClockChoice::select(preference, &self.settings, purpose)?)
    }

    /// Returns whether the test runs the servers of a cluster file in virtual time.
    pub(crate) fn is_simulated_cluster(&self) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.is_simulated)
    }

    /// Generates the plan for a seed.
    pub(crate) fn generate_plan(&self, seed: u64) -> Plan {
        let mut plan = self.timing.plan(&self.settings, seed);
        if self.shares_hash_seeds && self.settings.has_program() && self.timing.is_virtual() {
            let first = seed - seed % SEEDS_PER_HASH_SEED;
            plan.knobs.nodes.hash_seed = u32::try_from(first & u64::from(u32::MAX)).ok();
        }
        match &self.cluster {
            Some(cluster) => cluster.adapt_plan(plan),
            None => plan,
        }
    }

    /// Returns the plan of a run that is reported by itself. Unless it is one of several seeds,
    /// every requested fault must take effect in it.
    pub(crate) fn plan_for_own_report(&self, seed: u64) -> Plan {
        let mut plan = self.generate_plan(seed);
        if self.seeds.is_none() {
            plan.knobs.checks.requested_faults = self.requested_faults();
        }
        plan
    }

    /// Returns the faults that must each take effect in some run.
    pub(crate) fn requested_faults(&self) -> Vec<String> {
        match &self.cluster {
            Some(cluster) => cluster.requested_faults.clone(),
            None => self.settings.fault_names().into_iter().map(str::to_owned).collect(),
        }
    }
}

/// Returns the entries of `--accept`.
pub(crate) fn parse_accepted(args: &TestArgs) -> Result<Vec<String>, Failure> {
    if args.accept.iter().any(|text| text.trim().is_empty()) {
        return Err(Failure::usage("--accept: an empty text would accept every finding"));
    }
    Ok(args.accept.iter().map(|text| text.trim().to_owned()).collect())
}

fn parse_knobs(args: &TestArgs, workload: &Workload) -> Result<Knobs, Failure> {
    let accepted = parse_accepted(args)?;
    let mut knobs = parse_workload_options(args, workload)?;
    knobs.checks.accepted = accepted;
    Ok(knobs)
}

/// Rejects a cluster that cannot fit in memory. Every node receives the names of all the others, so
/// memory use is quadratic in the node count.
pub(crate) fn check_nodes_fit_in_memory(nodes: usize) -> Result<(), Failure> {
    const BYTES_PER_PAIR: u64 = 48;
    /// Smaller clusters need so little memory that the check is skipped.
    const NODES_MIN: usize = 500;
    let needed = (nodes as u64).saturating_pow(2).saturating_mul(BYTES_PER_PAIR);
    let available = (nodes >= NODES_MIN).then(crate::platform::available_memory).flatten();
    match available.filter(|available| *available < needed) {
        None => Ok(()),
        Some(available) => Err(Failure::usage(format!(
            "{nodes} nodes need about {} MB of memory, but only {} MB is available; use fewer \
             nodes",
            needed / 1_000_000,
            available / 1_000_000
        ))),
    }
}

/// Rejects invalid combinations of flags.
fn check_flag_conflicts(args: &TestArgs, settings: &Settings) -> Result<(), Failure> {
    let wrong = |text: &str| Err(Failure::usage(text));
    if args.double && args.seeds.is_none() {
        return wrong("--double needs --seeds A..B, such as --seeds 0..100");
    }
    if args.double && !args.asserts.is_empty() {
        return wrong("--double only compares runs; remove --assert");
    }
    if args.double && args.junit.is_some() {
        return wrong("--double only compares runs; remove --junit");
    }
    if args.test_count != "1" && args.seeds.is_some() {
        return wrong("--test-count and --seeds both set the number of runs; use only one of them");
    }
    if args.test_count != "1" && args.seed.is_some() && !settings.has_program() {
        return wrong(
            "--test-count with --seed would repeat the same run, because virtual time is \
             deterministic; use --seeds A..B",
        );
    }
    if args.outage.is_some() && settings.nodes.len() < 3 {
        return wrong("--outage needs at least 3 nodes, so that a majority remains");
    }
    if args.node_cwd.is_some() && !settings.has_program() {
        return wrong(
            "--node-cwd applies only to programs (--bin); built-in nodes have no working directory",
        );
    }
    Ok(())
}

/// Parses the `--assert` flags, and checks that the workload reports their metrics.
fn parse_assertions(args: &TestArgs, workload: &Workload) -> Result<Vec<Assertion>, Failure> {
    let mut asserts = Vec::new();
    for text in &args.asserts {
        let wrong = |why| Failure::usage(format!("--assert: {why}"));
        let assertion = Assertion::parse(text).map_err(wrong)?;
        assertion.validate_for(workload).map_err(wrong)?;
        asserts.push(assertion);
    }
    Ok(asserts)
}

fn check_consistency_models(models: Option<&str>, workload: &Workload) -> Result<(), Failure> {
    match (models, descriptor(workload.name).filter(|it| !it.levels.is_empty())) {
        (Some(name), Some(keys)) if keys.level(name).is_none() => {
            let known: Vec<_> = keys.levels.iter().map(|level| level.name).collect();
            return Err(Failure::usage(unknown_name_message(
                "store consistency level",
                name,
                &known,
            )));
        }
        (Some(list), None) => drop(check::parse_models(Some(list))?),
        _ => {}
    }
    Ok(())
}

/// Parses the workload-specific options.
fn parse_workload_options(args: &TestArgs, workload: &Workload) -> Result<Knobs, Failure> {
    let models = args.consistency_models.as_deref();
    check_consistency_models(models, workload)?;

    let number = |flag: &str, text: &Option<String>| -> Result<Option<Value>, Failure> {
        let number =
            text.as_ref().map(|text| parse_integer(flag, text, 1..COUNT_LIMIT)).transpose()?;
        Ok(number.map(Value::from))
    };
    let stall = args.stall.as_ref().map(|text| text.trim_end_matches('s').to_owned());
    let given = [
        ("--consistency-models", "consistency_models", models.map(Value::from)),
        ("--pipeline", "pipeline", number("--pipeline", &args.pipeline)?),
        ("--key-count", "key_count", number("--key-count", &args.key_count)?),
        ("--servers", "servers", number("--servers", &args.servers)?),
        ("--slow-servers", "slow_servers", number("--slow-servers", &args.slow_servers)?),
        ("--byzantine", "byzantine", (parse_byzantine_count(args)? > 0).then_some(Value::Null)),
        (
            "--matching-replies",
            "matching_replies",
            number("--matching-replies", &args.matching_replies)?,
        ),
        ("--stall", "stall", number("--stall", &stall)?),
        ("--max-txn-length", "max_txn_length", number("--max-txn-length", &args.max_txn_length)?),
        (
            "--max-writes-per-key",
            "max_writes_per_key",
            number("--max-writes-per-key", &args.max_writes_per_key)?,
        ),
    ];
    let mut knobs = Knobs::default();
    for (flag, name, value) in given {
        let Some(value) = value else { continue };
        if !workload.options.contains(&name) {
            let of = WORKLOADS.iter().filter(|it| it.options.contains(&name)).map(|it| it.name);
            let of = of.collect::<Vec<_>>().join(", ");
            return Err(Failure::usage(format!(
                "{flag} applies to {of}, not to {}",
                workload.name
            )));
        }
        let limit = OPTION_LIMITS.iter().find(|(known, ..)| *known == name);
        if let Some((.., max)) = limit.filter(|(.., max)| value.as_u64() > Some(*max)) {
            return Err(Failure::usage(format!("{flag} {value}: the limit is {max}")));
        }
        // `Settings::with_byzantine` sets its own knob.
        if !value.is_null() {
            knobs.set(name, value).map_err(Failure::usage)?;
        }
    }
    knobs.nodes.power = has_power_loss(args.nemesis.as_deref());
    knobs.nodes.service_time_us = parse_service_time(args)?;
    knobs.checks.invariants.clone_from(&args.invariants);
    let has_random_turns = descriptor(workload.name).is_some_and(|it| it.has_random_turns);
    if has_random_turns && (!args.bin.is_empty() || args.cluster.is_some()) && !args.round_robin {
        knobs.clients.random_clients = true;
    }
    if let Some(kind) = args.outage.as_deref() {
        if !OUTAGE_KINDS.contains(&kind) {
            return Err(Failure::usage(unknown_name_message("outage kind", kind, OUTAGE_KINDS)));
        }
        knobs.checks.outage = Some(kind.to_owned());
    }
    Ok(knobs)
}

/// Returns the service time in µs, unless there is none.
fn parse_service_time(args: &TestArgs) -> Result<Option<u64>, Failure> {
    let Some(text) = &args.service_time else { return Ok(None) };
    let micros = parse_millionths("--service-time", text.trim_end_matches("ms"))? / 1_000;
    if micros > SERVICE_TIME_US_MAX {
        return Err(Failure::usage(format!("--service-time {text}: the limit is 10000 ms")));
    }
    Ok((micros > 0).then_some(micros))
}

fn parse_settings(args: &TestArgs) -> Result<Settings, Failure> {
    let (workload, _) = select_workload(args)?;
    if nodes::for_workload(workload.name).next().is_none() {
        let name = workload.name;
        return Err(Failure::usage(format!("{name} tests only real servers; add --cluster FILE")));
    }
    let nodes = node_names(args)?;
    check_nodes_fit_in_memory(nodes.len())?;
    let choice = select_nodes(args, workload, &nodes)?;
    let (count, size) = (parse_byzantine_count(args)?, nodes.len());
    if count >= size {
        return Err(Failure::usage(format!(
            "--byzantine {count} leaves no honest node in a cluster of {size}; raise --node-count"
        )));
    }
    Ok(parse_settings_for_nodes(args, nodes, choice)?.with_byzantine(count))
}

fn parse_byzantine_count(args: &TestArgs) -> Result<usize, Failure> {
    let count =
        parse_integer("--byzantine", args.byzantine.as_deref().unwrap_or("0"), 0..NODES_MAX)?;
    Ok(usize::try_from(count).unwrap_or(usize::MAX))
}

/// Parses all flags except those that select the nodes.
fn parse_settings_for_nodes(
    args: &TestArgs,
    nodes: Vec<String>,
    (node, mixed): (NodeChoice, Vec<(String, PathBuf)>),
) -> Result<Settings, Failure> {
    let (workload, words) = select_workload(args)?;
    let has_program = matches!(node, NodeChoice::Program(_)) || !mixed.is_empty();
    let mut node_args: Vec<String> = words.to_vec();
    node_args.extend(args.args.iter().cloned());
    if let NodeChoice::Program(program) = &node {
        find_script(program, &mut node_args, args.node_cwd.as_deref().map(Path::new))?;
    }
    if !has_program && let Some(text) = args.explain_node_args(workload.name, &node_args) {
        return Err(Failure::usage(text));
    }
    Ok(Settings {
        workload,
        node,
        mixed,
        args: node_args,
        rate_millionths: parse_millionths("--rate", &args.rate)?,
        time_limit_ms: parse_seconds_as_ms("--time-limit", &args.time_limit, 1)?,
        recovery_ms: parse_seconds_as_ms("--recovery", &args.recovery, 0)?,
        latency_ms: parse_milliseconds("--latency", &args.latency, 0..86_400_001)?,
        dist: parse_latency_distribution(&args.latency_dist)?,
        faults: parse_faults(args.nemesis.as_deref())?,
        fault_interval_ms: match &args.nemesis_interval {
            None => Settings::NO_FAULT_INTERVAL,
            Some(text) => parse_seconds_as_ms("--nemesis-interval", text, 1)?,
        },
        topology: parse_topology(&args.topology)?,
        concurrency: parse_concurrency(args.concurrency.as_deref(), workload, nodes.len() as u64)?,
        asserts: parse_assertions(args, workload)?,
        knobs: parse_knobs(args, workload)?,
        command_names: Vec::new(),
        fixed: std::iter::empty().collect(),
        availability: parse_availability(args.availability.as_deref())?,
        nil_read_is_initial: match args.nil_read.as_deref().unwrap_or("initial") {
            "any" => false,
            "initial" => true,
            other => {
                return Err(Failure::usage(unknown_name_message(
                    "--nil-read rule",
                    other,
                    &["any", "initial"],
                )));
            }
        },
        init_timeout_ms: parse_seconds_as_ms("--init-timeout", &args.init_timeout, 1)?,
        rpc_timeout_ms: match &args.rpc_timeout {
            None => None,
            Some(text) => Some(parse_seconds_as_ms("--rpc-timeout", text, 1)?),
        },
        retries: parse_integer("--retries", &args.retries, 0..1_001)?,
        lww_replicas: match &args.lww_replicas {
            None => None,
            Some(text) => Some(parse_integer("--lww-replicas", text, 1..LWW_REPLICAS_MAX + 1)?),
        },
        law_breaker: parse_law_breaker(args.law_breaker.as_deref())?,
        node_cwd: args.node_cwd.as_ref().map(PathBuf::from),
        nodes,
    })
}

/// Selects the workload from `-w` or the first positional argument, defaulting to lin-kv. Also
/// returns the remaining arguments, which are passed to the nodes.
fn select_workload(args: &TestArgs) -> Result<(&'static Workload, &[String]), Failure> {
    let (name, words) = match (&args.workload, args.words.split_first()) {
        (Some(name), _) => (name.as_str(), &args.words[..]),
        (None, Some((first, rest))) => (first.as_str(), rest),
        (None, None) => (DEFAULT_WORKLOAD, &args.words[..]),
    };
    let found = descriptor(name);
    found.map(|found| (found.workload, words)).ok_or_else(|| {
        let known: Vec<_> = WORKLOADS.iter().map(|workload| workload.name).collect();
        let is_related = is_typo(name, &known) || workload_of_node(name).is_some();
        if args.workload.is_none()
            && !is_related
            && let Some(text) = args.explain_missing_flag()
        {
            return Failure::usage(text);
        }
        if Path::new(name).is_file() {
            return Failure::usage(file_as_workload_error(name, args));
        }
        if let Some(workload) = workload_of_node(name) {
            return Failure::usage(format!(
                "{name} is a built-in node, not a workload; did you mean {workload} --impl {name}?"
            ));
        }
        Failure::usage(unknown_name_message("workload", name, &known))
    })
}

/// Returns the workload of the built-in node with this name. If it has several, the default
/// workload comes first.
pub(crate) fn workload_of_node(name: &str) -> Option<&'static str> {
    let mut workloads = [DEFAULT_WORKLOAD].into_iter().chain(WORKLOADS.iter().map(|it| it.name));
    workloads.find(|workload| nodes::for_workload(workload).any(|node| node.name == name))
}

/// Returns an error message with the correct syntax for a command such as `squall test node.py`.
fn file_as_workload_error(name: &str, args: &TestArgs) -> String {
    let bin = match args.bin.first() {
        Some(program) => format!("{} -- {}", shell_quote(program), shell_quote(name)),
        None if name.contains('/') => shell_quote(name).into_owned(),
        None => shell_quote(&format!("./{name}")).into_owned(),
    };
    format!("{name} is a file, not a workload; to test it: squall test -w echo --bin {bin}")
}

fn node_names(args: &TestArgs) -> Result<Vec<String>, Failure> {
    if let Some(count) = &args.node_count {
        let count = parse_integer("--node-count", count, 1..NODES_MAX + 1)?;
        return Ok((0..count).map(|at| format!("n{at}")).collect());
    }
    let mut names: Vec<String> = Vec::new();
    if let Some(file) = &args.nodes_file {
        let text = fs::read_to_string(file)
            .map_err(|error| Failure::no_input(format!("--nodes-file {file}: {error}")))?;
        names.extend(text.lines().map(|line| line.trim().to_owned()));
    }
    if let Some(list) = &args.nodes {
        names.extend(list.split(',').map(|name| name.trim().to_owned()));
    }
    names.extend(args.node.iter().cloned());
    if let ([name], None) = (&names[..], &args.nodes_file)
        && let Ok(count) = name.parse::<u32>()
    {
        let usage = if args.node.is_empty() { "--nodes takes names" } else { "-n takes a name" };
        print_stderr(&format!(
            "squall: {usage}, so this tests one node called {count}; for {count} nodes, use \
             --node-count {count}"
        ));
    }
    names.retain(|name| !name.is_empty());
    let is_named = args.nodes_file.is_some() || args.nodes.is_some() || !args.node.is_empty();
    if names.is_empty() && is_named {
        return Err(Failure::usage(
            "--nodes, --node or --nodes-file was given, but lists no nodes",
        ));
    }
    if names.is_empty() {
        names = (1..=5).map(|at| format!("n{at}")).collect();
    }
    if names.len() as u64 > NODES_MAX {
        return Err(Failure::usage(format!(
            "{} node names were given; the limit is {NODES_MAX}",
            names.len()
        )));
    }
    let mut seen = std::collections::BTreeSet::new();
    for name in &names {
        if !seen.insert(name) {
            return Err(Failure::usage(format!("two nodes are named {name}")));
        }
        check_node_name(name).map_err(Failure::usage)?;
    }
    Ok(names)
}

/// Selects each node's implementation: `--bin`, `--impl`, or the workload's default built-in node.
fn select_nodes(
    args: &TestArgs,
    workload: &'static Workload,
    nodes: &[String],
) -> Result<(NodeChoice, Vec<(String, PathBuf)>), Failure> {
    let mut program = None;
    let mut mixed = Vec::new();
    for bin in &args.bin {
        match bin.split_once('=') {
            Some((node, file)) if nodes.iter().any(|name| name == node) => {
                mixed.push((node.to_owned(), find_program(file)?));
            }
            Some((node, _)) if !node.contains(['/', '.']) && !Path::new(bin).exists() => {
                let known: Vec<_> = nodes.iter().map(String::as_str).collect();
                return Err(Failure::usage(format!(
                    "--bin {bin}: {}",
                    unknown_name_message("node", node, &known)
                )));
            }
            _ if program.is_some() => {
                let text =
                    format!("--bin {bin}: a second program needs a node name, as in n2=FILE");
                return Err(Failure::usage(text));
            }
            _ => program = Some(find_program(bin)?),
        }
    }
    let node = match (program, &args.implementation) {
        (Some(program), None) => NodeChoice::Program(program),
        (None, name) => NodeChoice::Embedded(find_built_in_node(workload, name.as_deref())?),
        (Some(_), Some(_)) => {
            return Err(Failure::usage(
                "--impl selects a built-in node and --bin selects a program; use only one of them",
            ));
        }
    };
    Ok((node, mixed))
}

fn find_built_in_node(
    workload: &Workload,
    name: Option<&str>,
) -> Result<&'static BuiltInNode, Failure> {
    let known: Vec<_> = nodes::for_workload(workload.name).collect();
    let found = match name {
        None => known.first().copied(),
        Some(name) => known.iter().find(|node| node.name == name).copied(),
    };
    found.ok_or_else(|| {
        let names: Vec<_> = known.iter().map(|node| node.name).collect();
        let what = format!("built-in {} node", workload.name);
        Failure::usage(unknown_name_message(&what, name.unwrap_or(""), &names))
    })
}

fn parse_latency_distribution(name: &str) -> Result<Shape, Failure> {
    let found = Shape::ALL.into_iter().find(|shape| shape.name() == name);
    found.ok_or_else(|| {
        Failure::usage(unknown_name_message(
            "latency distribution",
            name,
            &Shape::ALL.map(Shape::name),
        ))
    })
}

fn parse_topology(name: &str) -> Result<&'static Topology, Failure> {
    let found = TOPOLOGIES.iter().find(|topology| topology.name == name);
    found.ok_or_else(|| {
        let known: Vec<_> = TOPOLOGIES.iter().map(|topology| topology.name).collect();
        Failure::usage(unknown_name_message("topology", name, &known))
    })
}

fn parse_law_breaker(name: Option<&str>) -> Result<Option<String>, Failure> {
    match name {
        Some(name) if !LAW_BREAKERS.contains(&name) => {
            Err(Failure::usage(unknown_name_message("--law-breaker defect", name, LAW_BREAKERS)))
        }
        name => Ok(name.map(str::to_owned)),
    }
}

fn parse_faults(list: Option<&str>) -> Result<Vec<&'static Fault>, Failure> {
    let names = list.unwrap_or("").split(',').filter(|name| name.trim() != "none");
    let names: Vec<_> = names.map(|it| if it.trim() == POWER { "kill" } else { it }).collect();
    let faults = squall_world::faults::parse_list(&names.join(",")).map_err(|name| {
        if squall_world::faults::find(name).is_some() {
            return Failure::usage(format!("the fault {name} needs real servers; see --cluster"));
        }
        let known: Vec<_> = FAULTS.iter().map(|fault| fault.name).chain([POWER]).collect();
        Failure::usage(unknown_name_message("fault", name, &known))
    })?;
    match faults.iter().find(|fault| fault.waits_for_write() && has_power_loss(list)) {
        Some(Fault { name, .. }) => {
            Err(Failure::usage(format!("--nemesis: power and {name} need separate runs")))
        }
        None => Ok(faults),
    }
}

fn has_power_loss(list: Option<&str>) -> bool {
    list.unwrap_or("").split(',').any(|name| name.trim() == POWER)
}

/// Parses `N` or `Nn`. Some workloads need a multiple of the node count.
fn parse_concurrency(text: Option<&str>, workload: &Workload, nodes: u64) -> Result<u64, Failure> {
    let unit = workload.concurrency_per_node * nodes;
    let Some(text) = text else { return Ok(unit) };
    let (digits, factor) = match text.strip_suffix('n') {
        Some(digits) => (digits, nodes),
        None => (text, 1),
    };
    let wrong = || {
        let text =
            format!("--concurrency {text}: expected N, or Nn for N times the number of nodes");
        Failure::usage(text)
    };
    let number = digits.parse::<u64>().ok().and_then(|n| n.checked_mul(factor));
    let number = number.filter(|n| (1..=1_000_000).contains(n)).ok_or_else(wrong)?;
    if workload.concurrency_per_node > 1 && number % unit != 0 {
        let below = number / unit * unit;
        let near =
            if below == 0 { unit.to_string() } else { format!("{below} or {}", below + unit) };
        return Err(Failure::usage(format!(
            "--concurrency {text}: {} needs a multiple of {} times the node count ({nodes}); \
             nearest: {near}",
            workload.name, workload.concurrency_per_node
        )));
    }
    Ok(number)
}

fn parse_availability(text: Option<&str>) -> Result<Target, Failure> {
    match text {
        None => Ok(Target::None),
        Some("total") => Ok(Target::Total),
        Some(text) => {
            let min = parse_millionths("--availability", text).ok();
            let min = min.and_then(|min| u32::try_from(min).ok());
            let min = min.filter(|min| *min <= 1_000_000);
            min.map(Target::Millionths).ok_or_else(|| {
                Failure::usage(format!(
                    "--availability {text}: expected total, or a number from 0 to 1"
                ))
            })
        }
    }
}
