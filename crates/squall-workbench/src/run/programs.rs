//! Starts a plan's external programs as the nodes of a World.

use std::any::Any;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_world::{
    Bounds, ClockKind, Guard, HUNT_VARIABLE, Plan, ProcessPool, ProcessSpec, Processes, SpawnMode,
    World,
};

use super::builder::WorldBuilder;
use super::power::{add_disk, report_syncs};
use super::recorded::{ListenerFactory, RecordedHost};
use super::shim::{self, LaunchMode};
use super::tee_log::TeeLog;
use crate::plan::RunError;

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
pub(crate) fn build_processes(
    plan: &Arc<Plan>,
    habitat: ProcessEnvironment,
) -> Result<(World, Processes), RunError> {
    build_with_input_logs(plan, habitat, None)
}

/// Builds a World with programs, and writes the input of each to a file in `inputs`.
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
        listen: None,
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
    /// The source of listeners, if the programs are recorded.
    pub listen: Option<&'a ListenerFactory>,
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
        let place = build.next_host_identity(at);
        let actor = place.actor;
        let data = spec.data.clone();
        let mut host = process_context.processes.create_host(spec, place, log);
        if let Some(inputs) = process_context.inputs {
            host = host.with_input_log(create_record(&inputs.join(format!("{name}.jsonl")))?);
        }
        if plan.clock == ClockKind::Virtual {
            host = host.with_turn_protocol(!plan.knobs.nodes.vouched);
        }
        if let Some(resource) = &process_context.kept {
            host = host.with_keep_alive(Arc::clone(resource));
        }
        let mut host = host.boxed();
        if let Some(listen) = process_context.listen.cloned() {
            host = Box::new(RecordedHost {
                inner: host,
                node: name.clone(),
                data: data.clone(),
                listen,
                listener: None,
            });
        }
        build.world.assign_host(actor, add_disk(host, plan, actor, &data)?);
    }
    Ok(build.world)
}

/// The directories in which each node's stderr and input are recorded.
#[derive(Clone, Copy)]
pub(crate) struct NodeRecords<'a> {
    pub logs: &'a Path,
    pub inputs: &'a Path,
}

fn create_record(path: &Path) -> Result<Box<dyn Write + Send>, RunError> {
    let file = File::create(path).map_err(|error| RunError::Environment(error.to_string()))?;
    Ok(Box::new(BufWriter::new(file)))
}

/// Like [`add_program_nodes`], but takes the processes from a pool.
pub(crate) fn add_pooled_nodes(
    mut build: WorldBuilder,
    plan: &Plan,
    pool: &ProcessPool,
    data: &Path,
    records: Option<NodeRecords<'_>>,
) -> Result<World, RunError> {
    for (at, name) in plan.nodes.iter().enumerate() {
        match process_spec_with_env(plan, name, data, &[])? {
            Some(spec) => {
                let place = build.next_host_identity(at);
                let data = spec.data.clone();
                let host = match records {
                    Some(NodeRecords { logs, inputs }) => {
                        let log = create_record(&logs.join(format!("{name}.log")))?;
                        let input = create_record(&inputs.join(format!("{name}.jsonl")))?;
                        pool.create_recorded_host(spec, &place, log, input)
                    }
                    None => pool.create_host(spec, &place),
                };
                let host = add_disk(host, plan, place.actor, &data)?;
                build.world.assign_host(place.actor, host);
            }
            None => build.add_built_in_node(at)?,
        }
    }
    Ok(build.world)
}

/// Returns the process that runs a node, with its data directory in `data`, or `None` for a
/// built-in node.
///
/// # Errors
/// If the node's program cannot be built.
pub fn process_spec(plan: &Plan, node: &str, data: &Path) -> Result<Option<ProcessSpec>, RunError> {
    process_spec_with_env(plan, node, data, &[])
}

pub(crate) fn process_spec_with_env(
    plan: &Plan,
    name: &str,
    data: &Path,
    env: &[(OsString, OsString)],
) -> Result<Option<ProcessSpec>, RunError> {
    let knobs = &plan.knobs;
    let Some(program) = knobs.program(name) else { return Ok(None) };
    let own = [timer_service_env_var(), ("SQUALL_ASSERTIONS".into(), "1".into())];
    let hunt = knobs.hunt.then(|| (HUNT_VARIABLE.into(), "1".into()));
    let hash_seed =
        knobs.nodes.hash_seed.map(|seed| ("PYTHONHASHSEED".into(), seed.to_string().into()));
    let spec = ProcessSpec {
        program: program.into(),
        args: knobs.nodes.args.iter().map(Into::into).collect(),
        directory: knobs.nodes.node_cwd.clone(),
        data: data.join(name),
        seed: plan.seed,
        env: env.iter().cloned().chain(own).chain(hunt).chain(hash_seed).collect(),
    };
    // In virtual time, even a script without a shim is started by a launcher.
    if plan.clock == ClockKind::Virtual && LaunchMode::from_plan(plan) == LaunchMode::Plain {
        shim::check_nodejs_of(&spec.program, &spec.args)?;
    }
    let has_hooks =
        shim::file_hooks::are_needed(plan) || shim::virtual_syncs::needs_hooks(&spec.program, plan);
    let mut spec =
        shim::prepare_launch_with(spec, LaunchMode::from_plan(plan), has_hooks, &plan.nodes)?;
    shim::file_hooks::request_marks(&mut spec, plan);
    shim::file_hooks::request_native_writes(&mut spec, plan);
    shim::file_hooks::allow_large_data(&mut spec, plan);
    report_syncs(&mut spec, plan)?;
    Ok(Some(spec))
}

/// Returns the environment variable that announces the `timer` service. Other harnesses reject
/// requests to that service.
#[must_use]
pub(crate) fn timer_service_env_var() -> (OsString, OsString) {
    ("SQUALL_TIMER".into(), "1".into())
}
