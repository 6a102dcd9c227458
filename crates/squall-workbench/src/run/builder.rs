//! Assembles a World from a plan's services, clients and nodes.

use std::sync::Arc;

use squall_history::trace::Role;
use squall_node::{ActorId, Launcher, Rules};
use squall_world::faults::DiskFault;
use squall_world::{Bounds, HostIdentity, Plan, Twins, World};

use super::clients::{Clients, PanickingClients};
use super::services::{SERVICES, Service};
use super::shim;
use crate::plan::RunError;
use crate::plan::nodes::{self, BuiltInNode, NodeSetup};
use crate::plan::validation::check_plan;
use crate::plan::workloads::{server_names, workload_servers};

const RELEASE_BEFORE_SYNC: &str = "release-before-sync";
const LYING_DISK: &str = "lying-disk";
const NO_CHECKSUMS: &str = "no-checksums";
const PANIC: &str = "panic";

/// The names of the law-breakers. In order, they send messages before their writes are durable,
/// make the disk ignore syncs, skip checksums on reads, and make squall itself panic.
pub const LAW_BREAKERS: &[&str] = &[RELEASE_BEFORE_SYNC, LYING_DISK, NO_CHECKSUMS, PANIC];

/// Returns the actors in id order: nodes, services, servers, then the fault injector.
pub(super) fn actor_roles(plan: &Plan) -> Vec<(&str, Role)> {
    let nodes = plan.nodes.iter().map(|name| (name.as_str(), Role::Node));
    let services = available_services(plan).map(|service| (service.name, Role::Service));
    let servers = server_names(plan).iter().map(|name| (name.as_str(), Role::Service));
    nodes.chain(services).chain(servers).chain([("nemesis", Role::Fault)]).collect()
}

/// Returns the services available in a run.
fn available_services(plan: &Plan) -> impl Iterator<Item = &'static Service> {
    let has_program = plan.has_program();
    SERVICES.iter().filter(move |service| has_program || !service.is_local)
}

/// A World under construction.
#[derive(Debug)]
pub struct WorldBuilder {
    /// The World.
    pub world: World,
    plan: Arc<Plan>,
    node_setup: NodeSetup,
    /// The caller's node, for a plan that has the knob `own_node`.
    pub(super) own_node: Option<Launcher>,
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
        // The messages between servers do not pass through the World.
        let monitor = squall_world::monitor::create(plan).map_err(RunError::Plan)?;
        if let Some(monitor) = monitor.filter(|_| !plan.has_servers()) {
            world.set_monitor(monitor);
        }
        let actor = |at: usize| ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
        let nodes: Vec<ActorId> = (0..plan.nodes.len()).map(actor).collect();
        let node_setup = NodeSetup {
            me: ActorId(0),
            roster: Arc::new(world.roster()),
            members: nodes[..Twins::from_plan(plan).identity_count()].into(),
            rules: driver_rules(plan)?,
            // If there are external programs, the arguments are meant for them.
            args: if plan.has_program() { Vec::new() } else { plan.knobs.nodes.args.clone() },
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
        Ok(Self { world, plan: Arc::clone(plan), node_setup, own_node: None })
    }

    /// Runs the plan's built-in node as every node, and returns the World.
    ///
    /// # Errors
    /// If the built-in node does not exist or rejects its arguments.
    pub(crate) fn build_with_built_in_nodes(mut self) -> Result<World, RunError> {
        (0..self.plan.nodes.len()).try_for_each(|at| self.add_built_in_node(at))?;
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
    pub(crate) fn add_built_in_node(&mut self, at: usize) -> Result<(), RunError> {
        let actor = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
        let me = Twins::from_plan(&self.plan).identity(actor);
        let setup = NodeSetup { me, ..self.node_setup.clone() };
        let mut host = match &self.own_node {
            Some(launcher) => setup.into_host(launcher.clone()),
            None => (find_built_in_node(&self.plan)?.host)(setup).map_err(RunError::Node)?,
        };
        host.act_as(actor);
        self.world.assign_host(actor, host);
        Ok(())
    }

    /// Returns the identity of the next host, which runs the node at index `at`.
    pub(crate) fn next_host_identity(&mut self, at: usize) -> HostIdentity {
        let Self { world, plan, .. } = self;
        let actor = ActorId(u32::try_from(at).expect("fewer than 2^32 actors"));
        let name = plan.nodes[Twins::from_plan(plan).identity(actor).index()].as_str().into();
        HostIdentity { actor, name, doorbell: world.doorbell(), place: world.next_host_index() }
    }
}

/// Returns the built-in node that a plan selects.
fn find_built_in_node(plan: &Plan) -> Result<&'static BuiltInNode, RunError> {
    let name = &plan.knobs.nodes.built_in;
    if plan.knobs.nodes.own_node {
        let why = "the plan tests a Rust node, which only its own test has: run it with \
                   squall_workbench::Trial";
        return Err(RunError::Plan(why.to_owned()));
    }
    let mut nodes = nodes::for_workload(&plan.workload);
    nodes.find(|node| name.as_ref().is_none_or(|name| node.name == name)).ok_or_else(|| {
        let name = name.as_deref().unwrap_or("any");
        RunError::Plan(format!("{} has no built-in node {name}", plan.workload))
    })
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
