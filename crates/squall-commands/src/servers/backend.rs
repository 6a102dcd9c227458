//! Chooses between virtual time and the back ends of real time.

use std::path::{Path, PathBuf};

use squall_servers::{ClusterFile, Environment, Overrides, Simulation, check_power_loss};
use squall_terminal::exit::{Cause, Failure};
use squall_terminal::out::print_stderr;
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::server_faults::{
    CustomFaults, KILL_BETWEEN_WRITES, POWER, STALL, STALL_SYNC, TORN_WRITE, has, with_events,
};
use squall_world::faults::{FaultKind, Property};
use squall_world::knobs::{Backend, ServerKnobs};
use squall_world::{ClockKind, EventPlan, Plan};

use super::simulation::{Shims, impossible};
use crate::cli::TestArgs;

const CLOCKS: [&str; 3] = ["auto", "virtual", "wall"];
/// A simulated hunt shortens the recovery, which real servers need in full.
const REAL_RECOVERY_MS_MIN: u64 = 10_000;

/// Returns the cache for the images of a Compose file. A TOML file needs none.
pub(super) fn image_cache(file: &Path) -> Result<PathBuf, Failure> {
    match ClusterFile::is_compose_path(file) {
        true => Ok(squall_workbench::shim::cache_dir()?.canonicalize()?.join("images")),
        false => Ok(PathBuf::new()),
    }
}

/// Returns a cluster file, whether its servers are simulated, and any reason why they cannot be.
pub(super) fn read_file(
    path: &Path,
    overrides: Overrides<'_>,
    args: &TestArgs,
    shims: Option<&Shims>,
) -> Result<(ClusterFile, bool, Option<String>), Failure> {
    if !CLOCKS.contains(&&*args.clock) {
        return Err(Failure::usage(unknown_name_message("clock", &args.clock, &CLOCKS)));
    }
    let mut obstacle = match requested_backend(args)? {
        Some(backend) => Some(format!("--network {} runs in real time", backend.name())),
        None if args.is_interactive => Some("squall play runs servers in real time".to_owned()),
        None if shims.is_some() => None,
        None => Simulation::check().err(),
    };

    // An engine exists only in virtual time, so naming one asks for that.
    let names_engine = args.engine.as_ref().is_some_and(|name| name != "auto");
    if names_engine && args.clock == "wall" {
        return Err(Failure::usage(
            "--engine needs virtual time, so it conflicts with --clock wall",
        ));
    }
    let needs_virtual_time = args.clock == "virtual" || names_engine;
    let is_tried =
        obstacle.is_none() && (needs_virtual_time || args.clock == "auto" && args.is_hunt);
    if is_tried {
        let mut environment = Environment::inherit();
        environment.image_cache = image_cache(path)?;
        match ClusterFile::read_for_simulation(path, overrides, &environment, None) {
            Err(failure) if failure.cause() == Cause::NotSimulated => {
                obstacle = Some(failure.into_text());
            }
            result => return Ok((result?, true, None)),
        }
    }
    if let Some(why) = obstacle.as_ref().filter(|_| needs_virtual_time) {
        return Err(impossible(why));
    }

    match (ClusterFile::read(path, overrides), obstacle) {
        (Err(failure), Some(why)) if is_tried => {
            Err(Failure::environment(format!("{why}\nin real time: {}", failure.text())))
        }
        (file, obstacle) => Ok((file?, false, obstacle)),
    }
}

pub(super) fn select(
    file: &ClusterFile,
    args: &TestArgs,
    is_simulated: bool,
) -> Result<Backend, Failure> {
    match is_simulated {
        // Simulated machines have the addresses and ports that namespaces would have.
        true => Ok(Backend::Namespaces),
        false => file.select_backend(requested_backend(args)?),
    }
}

fn requested_backend(args: &TestArgs) -> Result<Option<Backend>, Failure> {
    let name = args.network.as_deref().unwrap_or("auto");
    match Backend::ALL.into_iter().find(|backend| backend.name() == name) {
        None if name != "auto" => {
            let known = [&["auto"][..], &Backend::ALL.map(Backend::name)].concat();
            Err(Failure::usage(unknown_name_message("--network back end", name, &known)))
        }
        found => Ok(found),
    }
}

/// Converts a plan of simulated servers, with the nearest fault that exists in real time for each.
pub(crate) fn convert_to_real_time(plan: &Plan) -> Result<Plan, Failure> {
    let mut knob = plan
        .knobs
        .servers
        .cluster
        .clone()
        .ok_or_else(|| Failure::usage("--clock applies only to the runs of a cluster file"))?;
    let overrides = Overrides { workload: Some(&plan.workload), client: knob.client.as_deref() };
    knob.network = ClusterFile::read(&knob.file, overrides)?.select_backend(None)?;
    knob.power &= check_power_loss(knob.network).is_ok();
    knob.view_power = false;

    let mut events = Vec::new();
    for event in &plan.events {
        let converted = convert_fault(event, knob.power, &plan.nodes);
        events.extend(converted.map(|converted| (converted, plan.targets_leader(event))));
    }

    let mut plan = with_events(Plan { clock: ClockKind::Wall, ..plan.clone() }, events);
    // The other knobs of servers apply only to a simulation.
    let ServerKnobs { followers, leader_faults, warm_up_ms, first_command, .. } =
        plan.knobs.servers;
    plan.knobs.servers = ServerKnobs {
        cluster: Some(knob),
        followers,
        leader_faults,
        warm_up_ms,
        first_command,
        ..ServerKnobs::default()
    };
    plan.phases.recovery_ms = plan.phases.recovery_ms.max(REAL_RECOVERY_MS_MIN);
    Ok(plan)
}

fn convert_fault(event: &EventPlan, has_power: bool, all: &[String]) -> Option<EventPlan> {
    let loses_power = event.parameters.get("power") == Some(&true.into());
    let name = if event.kind == FaultKind::Kill && loses_power { POWER } else { event.kind.name() };
    let substitute = match name {
        STALL | STALL_SYNC => "pause",
        KILL_BETWEEN_WRITES if loses_power && has_power => POWER,
        KILL_BETWEEN_WRITES => "kill",
        POWER | TORN_WRITE if !has_power => "kill",
        _ if has(name, Property::NeedsVirtualTime) => {
            print_stderr(&format!("squall: {name} is left out, because it needs virtual time"));
            return None;
        }
        _ => return Some(event.clone()),
    };

    print_stderr(&format!("squall: using {substitute} in place of {name}"));
    let nodes: Vec<String> = serde_json::from_value(event.parameters.get("nodes")?.clone()).ok()?;
    let EventPlan { kind, parameters, .. } =
        CustomFaults::default().build_event(substitute, &nodes, all);
    Some(EventPlan { kind, parameters, ..event.clone() })
}
