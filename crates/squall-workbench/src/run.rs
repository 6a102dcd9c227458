//! Builds a World from a plan and runs it.

use std::any::Any;
use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_history::trace::{Header, Member, Role, TRACE_VERSION};
use squall_node::{ActorId, Rules};
use squall_workload::servers::Servers;
use squall_world::faults::DiskFault;
use squall_world::{
    Bounds, ClockKind, Guard, HUNT_VARIABLE, Host, HostIdentity, Plan, PlanError, ProcessPool,
    ProcessSpec, Processes, Report, SpawnMode, Twins, World,
};

use crate::clients::Clients;
use crate::knobs;
use crate::nodes::{self, BuiltInNode, NodeSetup};
use crate::panicking_clients::PanickingClients;
use crate::progress::is_hunt;
use crate::sandbox;
use crate::services::{SERVICES, Service};
use crate::shim::{self, LaunchMode};
use crate::workloads::{self, Workload};

const RELEASE_BEFORE_SYNC: &str = "release-before-sync";
const LYING_DISK: &str = "lying-disk";
const NO_CHECKSUMS: &str = "no-checksums";
const PANIC: &str = "panic";

/// The names of the law-breakers. In order, they send messages before their writes are durable,
/// make the disk ignore syncs, skip checksums on reads, and make squall itself panic.
pub const LAW_BREAKERS: &[&str] = &[RELEASE_BEFORE_SYNC, LYING_DISK, NO_CHECKSUMS, PANIC];

/// An error that prevents a plan from running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RunError {
    /// The plan is invalid or unsupported (exit code 65).
    Plan(String),
    /// A built-in node rejected its arguments (exit code 64).
    Node(String),
    /// A process could not be set up (exit code 69).
    Environment(String),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Plan(why) | Self::Node(why) | Self::Environment(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for RunError {}

impl From<PlanError> for RunError {
    fn from(error: PlanError) -> Self {
        Self::Plan(error.0)
    }
}

/// Builds the World of a plan in virtual time.
///
/// # Errors
/// If the plan refers to something that does not exist.
pub fn build(plan: &Arc<Plan>) -> Result<World, RunError> {
    build_with_bounds(plan, Bounds::WORKBENCH)
}

/// Like [`build`], but with the given bounds.
pub(crate) fn build_with_bounds(plan: &Arc<Plan>, bounds: Bounds) -> Result<World, RunError> {
    if plan.has_servers() {
        return Err(RunError::Plan("real servers cannot run in virtual time".to_owned()));
    }
    let build = WorldBuilder::new(plan, bounds)?;
    if has_program(plan) {
        sandbox::attach_program_nodes(build, plan)
    } else {
        build.build_with_built_in_nodes()
    }
}

/// Runs a plan in virtual time, writing the trace to `sink` if one is given.
///
/// # Errors
/// If the plan refers to something that does not exist.
pub fn run(plan: &Arc<Plan>, sink: Option<Box<dyn Write>>) -> Result<Report, RunError> {
    let mut world = build(plan)?;
    if let Some(sink) = sink {
        world.record(sink, &trace_header(plan));
    }
    Ok(world.run())
}

/// Returns the header line of a plan's trace.
#[must_use]
pub fn trace_header(plan: &Plan) -> Header {
    let member = |(name, role): &(&str, Role)| Member { name: (*name).to_owned(), role: *role };
    Header {
        v: TRACE_VERSION,
        kind: "trace".into(),
        squall: env!("CARGO_PKG_VERSION").to_owned(),
        workload: plan.workload.clone(),
        seed: format!("0x{:x}", plan.seed),
        plan: format!("{:016x}", plan.digest()),
        generator: plan.generator,
        clock: match plan.clock {
            ClockKind::Virtual => "virtual".into(),
            ClockKind::Wall => "wall".into(),
        },
        actors: actor_roles(plan).iter().map(member).collect(),
    }
}

/// Returns the actors in id order: nodes, services, servers, then the fault injector.
fn actor_roles(plan: &Plan) -> Vec<(&str, Role)> {
    let nodes = plan.nodes.iter().map(|name| (name.as_str(), Role::Node));
    let services = available_services(plan).map(|service| (service.name, Role::Service));
    let servers = server_names(plan).iter().map(|name| (name.as_str(), Role::Service));
    nodes.chain(services).chain(servers).chain([("nemesis", Role::Fault)]).collect()
}

/// Returns the description of the workload's own servers, if it has any.
fn workload_servers(plan: &Plan) -> Option<Servers> {
    workloads::descriptor(&plan.workload)?.servers
}

pub(crate) fn server_names(plan: &Plan) -> &'static [String] {
    workload_servers(plan).map_or(&[], |servers| servers.names(plan))
}

/// Returns the services available in a run.
fn available_services(plan: &Plan) -> impl Iterator<Item = &'static Service> {
    let has_program = has_program(plan);
    SERVICES.iter().filter(move |service| has_program || !service.is_local)
}

/// A World under construction.
#[derive(Debug)]
pub struct WorldBuilder {
    /// The World.
    pub world: World,
    plan: Arc<Plan>,
    node_setup: NodeSetup,
}

impl WorldBuilder {
    /// Creates a World with its services and clients, but no nodes yet.
    ///
    /// # Errors
    /// If the plan refers to something that does not exist.
    pub fn new(plan: &Arc<Plan>, bounds: Bounds) -> Result<Self, RunError> {
        let workload = check_plan(plan)?;
        let members = actor_roles(plan);
        let mut world = World::new(shim::with_minimum_latency(plan), &members, bounds)?;
        world.describe_bodies(squall_replica::describe);
        world.stop_on_message_storm();
        let actor = |at: usize| ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
        let nodes: Vec<ActorId> = (0..plan.nodes.len()).map(actor).collect();
        let node_setup = NodeSetup {
            me: ActorId(0),
            roster: Arc::new(world.roster()),
            members: nodes[..Twins::from_plan(plan).identity_count()].into(),
            rules: driver_rules(plan)?,
            // If there are external programs, the arguments are meant for them.
            args: if has_program(plan) { Vec::new() } else { node_args(plan) },
        };
        for (at, service) in available_services(plan).enumerate() {
            let me = actor(plan.nodes.len() + at);
            let host = (service.host)(NodeSetup { me, ..node_setup.clone() }, plan);
            if service.is_local {
                world.assign_local_host(me, host);
            } else {
                world.assign_host(me, host);
            }
        }
        if let Some(servers) = workload_servers(plan) {
            let first = plan.nodes.len() + available_services(plan).count();
            for index in 0..servers.names(plan).len() {
                let (me, launcher) = (actor(first + index), (servers.launch)(plan, index as u64));
                world.assign_host(me, NodeSetup { me, ..node_setup.clone() }.into_host(launcher));
            }
        }
        let clients = Clients::new(plan, workload, nodes, actor(members.len()));
        if plan.law_breaker.as_deref() == Some(PANIC) {
            world.assign_client_host(Box::new(PanickingClients(clients)));
        } else {
            world.assign_client_host(Box::new(clients));
        }
        Ok(Self { world, plan: Arc::clone(plan), node_setup })
    }

    /// Runs the plan's built-in node as every node, and returns the World.
    ///
    /// # Errors
    /// If the built-in node does not exist or rejects its arguments.
    pub fn build_with_built_in_nodes(self) -> Result<World, RunError> {
        let node = find_built_in_node(&self.plan)?;
        let host = node.host;
        self.build_with_hosts(host)
    }

    /// Creates every node with `host`, and returns the World.
    pub(crate) fn build_with_hosts(
        mut self,
        host: impl Fn(NodeSetup) -> Result<Box<dyn Host>, String>,
    ) -> Result<World, RunError> {
        for at in 0..self.plan.nodes.len() {
            self.add_node(at, &host)?;
        }
        match self.plan.law_breaker.as_deref() {
            Some(LYING_DISK) => self.world.inject_disk_fault_on_all(DiskFault::LyingSyncs),
            Some(NO_CHECKSUMS) => self.world.ignore_checksums(),
            _ => {}
        }
        Ok(self.world)
    }

    /// Runs the plan's built-in node as the node at index `at`.
    ///
    /// # Errors
    /// If the built-in node does not exist or rejects its arguments.
    pub fn add_built_in_node(&mut self, at: usize) -> Result<(), RunError> {
        let node = find_built_in_node(&self.plan)?;
        self.add_node(at, &node.host)
    }

    fn add_node(
        &mut self,
        at: usize,
        host: &impl Fn(NodeSetup) -> Result<Box<dyn Host>, String>,
    ) -> Result<(), RunError> {
        let actor = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
        let setup = NodeSetup {
            me: Twins::from_plan(&self.plan).identity(actor),
            ..self.node_setup.clone()
        };
        let mut host = host(setup).map_err(RunError::Node)?;
        host.act_as(actor);
        self.world.assign_host(actor, host);
        Ok(())
    }
}

/// Validates a plan's workload and knobs, and returns the workload.
///
/// # Errors
/// If the workload is unknown or a knob is invalid.
pub fn check_plan(plan: &Plan) -> Result<&'static Workload, RunError> {
    let workload = workloads::find(&plan.workload).ok_or_else(|| {
        RunError::Plan(format!("unknown workload {:?} in the plan", plan.workload))
    })?;
    knobs::check_knobs(plan, workload)?;
    Ok(workload)
}

/// The environment for the processes of a run.
#[derive(Debug)]
pub struct ProcessEnvironment {
    /// Kills the remaining processes if this process dies.
    pub guard: Option<Guard>,
    /// Whether this process may start other child processes during the run.
    pub births: SpawnMode,
    /// The parent of the nodes' data directories.
    pub data: PathBuf,
    /// The directory for node logs.
    pub logs: PathBuf,
    /// Whether to copy the nodes' stderr to this process's stderr.
    pub shows_stderr: bool,
    /// Additional environment variables.
    pub env: Vec<(OsString, OsString)>,
}

/// Builds the World for a plan in which some or all nodes are processes.
///
/// # Errors
/// If the plan refers to something that does not exist, or a process cannot be set up.
pub fn build_processes(
    plan: &Arc<Plan>,
    habitat: ProcessEnvironment,
) -> Result<(World, Processes), RunError> {
    build_with_input_logs(plan, habitat, None)
}

/// Like [`build_processes`], but also writes the input of each program to a file in `inputs`.
///
/// # Errors
/// If the plan refers to something that does not exist, or a process cannot be set up.
pub fn build_with_input_logs(
    plan: &Arc<Plan>,
    habitat: ProcessEnvironment,
    inputs: Option<&Path>,
) -> Result<(World, Processes), RunError> {
    let ProcessEnvironment { guard, births, data, logs, shows_stderr, env } = habitat;
    // Go source must be compiled before the World exists, because that starts the wall clock.
    for name in &plan.nodes {
        process_spec_with_env(plan, name, &data, &env)?;
    }
    let build = WorldBuilder::new(plan, Bounds::WORKBENCH)?;
    let environment = |error: io::Error| RunError::Environment(error.to_string());
    let processes = Processes::new(guard, births).map_err(environment)?;
    let log = |name: &str| -> io::Result<Box<dyn Write + Send>> {
        let log = File::create(logs.join(format!("{name}.log")))?;
        Ok(if shows_stderr { Box::new(TeeLog::new(log, name)) } else { Box::new(log) })
    };
    let process_context = ProcessContext {
        processes: &processes,
        data: &data,
        env: &env,
        log: &log,
        inputs,
        kept: None,
    };
    let world = add_program_nodes(build, plan, &process_context)?;
    Ok((world, processes))
}

/// The resources that external programs need in order to run.
pub(crate) struct ProcessContext<'a> {
    pub processes: &'a Processes,
    /// The parent of the nodes' data directories.
    pub data: &'a Path,
    /// Additional environment variables.
    pub env: &'a [(OsString, OsString)],
    /// Creates the log writer for a node.
    pub log: &'a dyn Fn(&str) -> io::Result<Box<dyn Write + Send>>,
    /// The directory in which the nodes' input is recorded, if any.
    pub inputs: Option<&'a Path>,
    /// A value that must outlive the processes.
    pub kept: Option<Arc<dyn Any + Send + Sync>>,
}

/// Adds the plan's external programs to the World, and uses its built-in node for all other nodes.
pub(crate) fn add_program_nodes(
    mut build: WorldBuilder,
    plan: &Arc<Plan>,
    process_context: &ProcessContext<'_>,
) -> Result<World, RunError> {
    for (at, name) in plan.nodes.iter().enumerate() {
        let Some(spec) =
            process_spec_with_env(plan, name, process_context.data, process_context.env)?
        else {
            build.add_built_in_node(at)?;
            continue;
        };
        if let Err(why) = spec.check() {
            return Err(RunError::Environment(format!(
                "SQ09 {name}: {}; try: {}",
                why.what, why.help
            )));
        }
        let log = (process_context.log)(name);
        let log = log.map_err(|error| RunError::Environment(error.to_string()))?;
        let (world, place) = next_host_identity(&mut build, at);
        let actor = place.actor;
        let mut host = process_context.processes.create_host(spec, place, log);
        if let Some(inputs) = process_context.inputs {
            let file = File::create(inputs.join(format!("{name}.jsonl")));
            let file = file.map_err(|error| RunError::Environment(error.to_string()))?;
            host = host.with_input_log(Box::new(BufWriter::new(file)));
        }
        if plan.clock == ClockKind::Virtual {
            host = host.with_turn_protocol(!is_virtual_time_forced(plan));
        }
        if let Some(resource) = &process_context.kept {
            host = host.with_keep_alive(Arc::clone(resource));
        }
        world.assign_host(actor, Box::new(host));
    }
    Ok(build.world)
}

/// Like [`add_program_nodes`], but takes the processes from a pool.
pub(crate) fn add_pooled_nodes(
    mut build: WorldBuilder,
    plan: &Plan,
    pool: &ProcessPool,
    data: &Path,
) -> Result<World, RunError> {
    for (at, name) in plan.nodes.iter().enumerate() {
        match process_spec_with_env(plan, name, data, &[])? {
            Some(spec) => {
                let (world, place) = next_host_identity(&mut build, at);
                world.assign_host(place.actor, pool.create_host(spec, &place));
            }
            None => build.add_built_in_node(at)?,
        }
    }
    Ok(build.world)
}

/// Returns the World, and the identity in it of the next host, which runs the node at index `at`.
fn next_host_identity(build: &mut WorldBuilder, at: usize) -> (&mut World, HostIdentity) {
    let WorldBuilder { world, plan, .. } = build;
    let actor = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
    let name = plan.nodes[Twins::from_plan(plan).identity(actor).index()].as_str().into();
    let place =
        HostIdentity { actor, name, doorbell: world.doorbell(), place: world.next_host_index() };
    (world, place)
}

/// Returns the process that runs a node, with its data directory in `data`, or `None` for a
/// built-in node.
///
/// # Errors
/// If the node's program cannot be built.
pub fn process_spec(plan: &Plan, node: &str, data: &Path) -> Result<Option<ProcessSpec>, RunError> {
    process_spec_with_env(plan, node, data, &[])
}

fn process_spec_with_env(
    plan: &Plan,
    name: &str,
    data: &Path,
    env: &[(OsString, OsString)],
) -> Result<Option<ProcessSpec>, RunError> {
    let Some(program) = program_path(plan, name) else { return Ok(None) };
    let own = [timer_service_env_var(), ("SQUALL_ASSERTIONS".into(), "1".into())];
    let hunt = is_hunt(plan).then(|| (HUNT_VARIABLE.into(), "1".into()));
    let hash_seed = plan.number_knob(HASH_SEED_KNOB);
    let hash_seed = hash_seed.map(|seed| ("PYTHONHASHSEED".into(), seed.to_string().into()));
    let spec = ProcessSpec {
        program: program.into(),
        args: node_args(plan).into_iter().map(Into::into).collect(),
        directory: plan.text_knob("node_cwd").map(PathBuf::from),
        data: data.join(name),
        seed: plan.seed,
        env: env.iter().cloned().chain(own).chain(hunt).chain(hash_seed).collect(),
    };
    Ok(Some(shim::prepare_launch(spec, LaunchMode::from_plan(plan))?))
}

/// The knob that fixes the seed of Python's string hashes, which otherwise follows the plan's seed.
pub(crate) const HASH_SEED_KNOB: &str = "hash_seed";

/// Returns whether the user has guaranteed that the programs do not use their own clocks.
pub(crate) fn is_virtual_time_forced(plan: &Plan) -> bool {
    plan.knobs.get(FORCE_VIRTUAL_KNOB) == Some(&true.into())
}

/// The knob set by `--clock virtual`.
pub(crate) const FORCE_VIRTUAL_KNOB: &str = "vouched";

/// Returns the environment variable that announces the `timer` service. Other harnesses reject
/// requests to that service.
#[must_use]
pub fn timer_service_env_var() -> (OsString, OsString) {
    ("SQUALL_TIMER".into(), "1".into())
}

/// A log writer that also copies each line to stderr, prefixed with the node's name.
struct TeeLog {
    log: File,
    name: String,
    is_mid_line: bool,
}

impl TeeLog {
    fn new(log: File, name: &str) -> Self {
        Self { log, name: format!("{name}: "), is_mid_line: false }
    }

    fn prefix_lines(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut named = Vec::with_capacity(bytes.len() + self.name.len());
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            if !self.is_mid_line {
                named.extend_from_slice(self.name.as_bytes());
            }
            named.extend_from_slice(line);
            self.is_mid_line = !line.ends_with(b"\n");
        }
        named
    }
}

impl Write for TeeLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.log.write(bytes)?;
        // Only the log file matters; stderr may be closed.
        io::stderr().write_all(&self.prefix_lines(&bytes[..count])).ok();
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.log.flush()
    }
}

/// Returns the built-in node that a plan selects.
fn find_built_in_node(plan: &Plan) -> Result<&'static BuiltInNode, RunError> {
    let mut nodes = nodes::for_workload(&plan.workload);
    let found = match plan.text_knob("impl") {
        None => nodes.next(),
        Some(name) => nodes.find(|node| node.name == name),
    };
    found.ok_or_else(|| {
        let name = plan.text_knob("impl").unwrap_or("any");
        RunError::Plan(format!("{} has no built-in node {name}", plan.workload))
    })
}

/// Returns whether any node in the plan is an external program.
#[must_use]
pub fn has_program(plan: &Plan) -> bool {
    let bins = plan.knobs.get("bins").and_then(serde_json::Value::as_object);
    plan.text_knob("bin").is_some()
        || plan.has_servers()
        || bins.is_some_and(|bins| !bins.is_empty())
}

/// Returns whether `node` is an external program.
pub(crate) fn is_program(plan: &Plan, node: &str) -> bool {
    plan.has_servers() || program_path(plan, node).is_some()
}

/// Returns the path of a node's program, or `None` for a built-in node.
fn program_path<'p>(plan: &'p Plan, node: &str) -> Option<&'p str> {
    let own = plan.knobs.get("bins").and_then(|bins| bins[node].as_str());
    own.or_else(|| plan.text_knob("bin"))
}

fn node_args(plan: &Plan) -> Vec<String> {
    let args = plan.knobs.get("args").and_then(serde_json::Value::as_array);
    let text = |arg: &serde_json::Value| arg.as_str().map(str::to_owned);
    args.into_iter().flatten().filter_map(text).collect()
}

fn driver_rules(plan: &Plan) -> Result<Rules, RunError> {
    let mut rules = Rules { release_before_sync: false, buggify: Some(plan.seed) };
    match plan.law_breaker.as_deref() {
        None | Some(PANIC) => {}
        Some(RELEASE_BEFORE_SYNC) => rules.release_before_sync = true,
        // These affect the disk rather than the node's rules.
        Some(LYING_DISK | NO_CHECKSUMS) => {}
        Some(other) => {
            let known = LAW_BREAKERS.join(", ");
            return Err(RunError::Plan(format!(
                "unknown law-breaker {other:?}; expected one of: {known}"
            )));
        }
    }
    Ok(rules)
}
