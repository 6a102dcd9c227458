//! Tests real servers: reads a cluster file, starts its servers, and connects them to the World.
//!
//! **Internal to squall.** It implements `--cluster` for third-party servers, on the network and
//! disks of `squall-machines`. For squall's own systems under `squall run`, see `squall-cluster`.
//!
//! ```text
//! World's thread                          runtime thread
//! ServerHost ── requests, kills ────────▶ sessions, machines ──▶ servers
//!            ◀── responses, exits ──────
//! Network ───── partitions, delays ─────▶ links
//! ```
//!
//! The World runs the workload and the fault schedule, as it does for any program. It sees the
//! clients' requests and responses, but no traffic between the servers. In virtual time, the same
//! code runs on simulated machines, and on the World's own thread and clock (`lockstep.rs`).
//!
//! # Invariants
//!
//! - A network fault counts only if it affected a packet. Any other fault whose effect can be
//!   observed counts only if it had one.
//! - The load starts only after every node with a port has responded to a client, and one has
//!   served it.
//! - Changes to a node are applied in order.
//! - This crate gives no verdict. The additional checks for real servers are in
//!   `verdict/servers/` of `squall-workbench`.

mod activity;
mod antithesis;
mod assertions;
mod check;
mod drivers;
mod errors;
mod expect;
mod faults;
mod file;
mod final_checks;
mod host;
mod inspection;
mod invariants;
mod lifecycle;
mod livelock;
mod lockstep;
mod logins;
mod logs;
mod numbering;
mod placeholders;
mod probes;
mod queues;
mod read_back;
mod runtime;
mod sessions;
mod setup;
mod simulated;
mod sources;
mod sqlite;
mod startup;
mod status;
mod waits;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use squall_clients::Capabilities;
use squall_machines::Links;
use squall_node::{ActorId, mix};
use squall_terminal::exit::Failure;
use squall_workload::Workload;
use squall_world::knobs::{ClusterKnob, NameList};
use squall_world::operations::OperationSpec;
use squall_world::{End, Finding, Plan, Report, World, real};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

pub use self::activity::ACTIVITY_FILE;
pub use self::antithesis::{FailedAssertion, SdkRecords};
pub use self::drivers::{TestCounts, TestOutput, last_driver_outputs, runner_variables};
pub use self::errors::LogExcerpt;
use self::faults::leader::LeaderTracker;
pub use self::file::{ClusterFile, Overrides, check_mapping};
use self::host::{Mailbox, Network, ServerHost};
pub use self::inspection::CommandOutput;
use self::lockstep::Pacer;
use self::runtime::{Launch, Observations, RuntimeCommand, RuntimeConfig, StartupInfo};
use self::simulated::RemoteClock;
pub use self::simulated::SimulatedServers;
pub use self::waits::{longest_wait, simulated_time};
pub use squall_clients::ResultTally;
pub use squall_machines::{
    ChangeKind, ChangedFiles, Clock, Environment, FileChange, HttpMessage, NodeDisk, ShimCommand,
    ShimLauncher, Simulation, Snapshots, Status, Unavailable, check_backend, check_power_loss,
    command, docker_version, holder_main, published_address,
};

/// The start of each line of an error that names a feature which a server was refused.
#[doc(hidden)]
pub(crate) const MISSING_FEATURE: &str = "simulated machines lack";

/// Running servers. Dropping this value stops them and removes their data.
#[derive(Debug)]
pub struct Servers {
    commands: UnboundedSender<RuntimeCommand>,
    runtime: Option<JoinHandle<Option<Observations>>>,
    plan: Arc<Plan>,
    leader: LeaderTracker,
    links: Links,
    mailboxes: Arc<[Mailbox]>,
    has_disks: bool,
    has_check: bool,
    addresses: Vec<(String, SocketAddr)>,
    /// The World's control of virtual time, if the runtime has a thread of its own.
    clock: Option<RemoteClock>,
}

impl Servers {
    /// Starts a plan's servers, and waits until they serve clients. Their output goes to `logs`.
    /// The plan is then restricted to the parts of the workload that the client supports. A caller
    /// that passes `results` must call [`check_mapping`] afterward, even if this fails.
    ///
    /// # Errors
    /// Fails if the cluster file is invalid, or if a server does not start.
    pub fn start(
        plan: &mut Plan,
        workload: &'static Workload,
        logs: PathBuf,
        results: Option<ResultTally>,
    ) -> Result<Self, Failure> {
        let (servers, mut launch) = Self::prepare(plan, workload, logs, None)?;
        launch.count_results(results);
        servers.spawn_runtime(plan, workload, move |started| runtime::run(launch, &started))
    }

    /// Reads the cluster file, and returns the World's side and the runtime's.
    fn prepare(
        plan: &mut Plan,
        workload: &'static Workload,
        logs: PathBuf,
        mut simulation: Option<(PathBuf, Environment)>,
    ) -> Result<(Self, Launch), Failure> {
        let knob = plan
            .knobs
            .servers
            .cluster
            .clone()
            .ok_or_else(|| Failure::data("the plan has no knob cluster"))?;
        let overrides = Overrides { workload: Some(workload.name), client: knob.client.as_deref() };
        let file = match &mut simulation {
            Some((_, environment)) => {
                let file = ClusterFile::read_for_simulation(
                    &knob.file,
                    overrides,
                    environment,
                    Some(plan),
                )?;
                environment.services.clone_from(&file.services);
                file
            }
            None => ClusterFile::read(&knob.file, overrides)?,
        };
        if !file.services.is_empty() {
            let owned = |(service, digest): (&str, &str)| (service.to_owned(), digest.to_owned());
            plan.knobs.servers.images = file.image_digests().map(owned).collect();
        }
        check_file_fits_plan(&file, plan, &knob)?;
        if let Some(dir) = &file.drivers.antithesis_dir {
            let needs_simulation = || Failure::usage("antithesis_dir needs --clock virtual");
            let (_, environment) = simulation.as_mut().ok_or_else(needs_simulation)?;
            environment.mounts.push((dir.clone(), "/opt/antithesis".into()));
        }
        plan.knobs.servers.followers.clear();
        let latency = Duration::from_micros(plan.network.latency_us);
        let links = Links::new(plan.nodes.len(), latency, plan.seed);
        let has_output = simulation.is_some().then(|| Arc::new(Notify::new()));
        let mailboxes: Arc<[Mailbox]> =
            plan.nodes.iter().map(|_| Mailbox::new(has_output.clone())).collect();
        let (commands, orders) = unbounded_channel();
        let leader = LeaderTracker::default();
        let servers = Self {
            commands,
            runtime: None,
            plan: Arc::new(plan.clone()),
            leader: leader.clone(),
            links: links.clone(),
            mailboxes: Arc::clone(&mailboxes),
            has_disks: knob.power,
            has_check: file.has_check(),
            addresses: Vec::new(),
            clock: None,
        };
        let plan = plan.clone();
        let results = None;
        let config =
            RuntimeConfig { file, knob, plan, workload, logs, links, leader, simulation, results };
        Ok((servers, Launch { config, mailboxes, has_output, orders }))
    }

    /// Calls `run` on a new thread, and waits until it reports that the servers have started.
    fn spawn_runtime(
        mut self,
        plan: &mut Plan,
        workload: &Workload,
        run: impl FnOnce(mpsc::Sender<Result<StartupInfo, Failure>>) -> Option<Observations>
        + Send
        + 'static,
    ) -> Result<Self, Failure> {
        let (started, outcome) = mpsc::channel();
        self.runtime = Some(thread::spawn(move || run(started)));
        let info = outcome.recv().map_err(|_| Failure::environment("the servers did not start"))?;
        self.record_startup(plan, workload, info?);
        Ok(self)
    }

    fn record_startup(&mut self, plan: &mut Plan, workload: &Workload, info: StartupInfo) {
        if let Some(abilities) = &info.abilities {
            record_capabilities(plan, workload, abilities);
        }
        if !info.followers.is_empty() {
            plan.knobs.servers.followers = info.followers;
        }
        self.addresses = info.addresses;
    }

    /// Returns each node's name and address if `--keep-ports` was given, and otherwise nothing.
    #[must_use]
    pub fn addresses(&self) -> &[(String, SocketAddr)] {
        &self.addresses
    }

    /// Returns the HTTP messages between nodes since the previous call. Only proxies report them.
    #[must_use]
    pub fn take_http_messages(&self) -> Vec<HttpMessage> {
        self.links.take_http_messages()
    }

    /// Makes the servers the nodes of a World.
    pub fn attach_to_world(&self, world: &mut World) {
        self.attach_with_pacer(world, self.clock.as_ref().and_then(RemoteClock::take_pacer));
    }

    fn attach_with_pacer(&self, world: &mut World, pacer: Option<Pacer>) {
        for node in 0..self.mailboxes.len() {
            let actor = ActorId(u32::try_from(node).expect("the number of nodes is limited"));
            self.mailboxes[node].set_waker(world.doorbell(), world.next_host_index());
            world.assign_host(actor, Box::new(ServerHost::new(self, actor)));
        }
        world.attach(Box::new(Network {
            links: self.links.clone(),
            commands: self.commands.clone(),
            leader: self.leader.clone(),
            plan: Arc::clone(&self.plan),
            pacer,
        }));
    }

    /// Records in a plan which nodes its faults hit, if they were aimed at the leader.
    pub fn record_fault_targets(&self, plan: &mut Plan) {
        plan.events.iter_mut().for_each(|event| *event = self.leader.with_actual_targets(event));
    }

    /// Checks that the servers still accept writes, stops them, and adds the observations about
    /// them to the run's report.
    pub fn finish(self, report: &mut Report) {
        self.finish_with_history(report, |_| String::new());
    }

    /// Like [`Servers::finish`], but gives the file's check the history that `format` returns.
    pub fn finish_with_history(self, report: &mut Report, format: impl FnOnce(&Report) -> String) {
        // Only a simulation can fail.
        self.finish_simulation(report, format).ok();
    }

    /// Like [`Servers::finish_with_history`], for servers in virtual time whose World has ended.
    ///
    /// # Errors
    /// Fails if a program did something that cannot be simulated. The report then means nothing.
    pub(crate) fn finish_simulation(
        mut self,
        report: &mut Report,
        format: impl FnOnce(&Report) -> String,
    ) -> Result<(), Failure> {
        let history = self.prepare_final_checks(report, format);
        add_observations(report, self.stop(history).unwrap_or_default())
    }

    /// Adds the packet counts to a report. Returns the check's history if the run is complete.
    fn prepare_final_checks(
        &self,
        report: &mut Report,
        format: impl FnOnce(&Report) -> String,
    ) -> Option<String> {
        let traffic = self.links.traffic();
        let sent = traffic.iter().map(|node| node.sent).sum();
        let affected = traffic.iter().map(|node| node.affected).sum();
        report
            .marks
            .extend([(real::PACKETS.to_owned(), sent), (real::AFFECTED.to_owned(), affected)]);
        let is_complete = report.end == End::Done && report.exits.is_empty();
        is_complete.then(|| if self.has_check { format(report) } else { String::new() })
    }

    fn stop(&mut self, history: Option<String>) -> Option<Observations> {
        self.commands.send(RuntimeCommand::Stop(history)).ok();
        self.clock = None;
        self.runtime.take()?.join().ok()?
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        self.stop(None);
    }
}

fn add_observations(report: &mut Report, observations: Observations) -> Result<(), Failure> {
    let Observations { findings, marks, failure, digest } = observations;
    report.findings.extend(findings.into_iter().map(|finding| (report.lines, finding)));
    report.marks.extend(marks);
    report.hash = digest.map_or(report.hash, |digest| mix(report.hash ^ digest));
    failure.map_or(Ok(()), Err)
}

/// Checks that a file still has everything that a plan refers to.
fn check_file_fits_plan(
    file: &ClusterFile,
    plan: &Plan,
    knob: &ClusterKnob,
) -> Result<(), Failure> {
    if file.names() != plan.nodes || file.targets() != knob.targets {
        let file = knob.file.display();
        return Err(Failure::data(format!("{file} no longer has the nodes of this plan")));
    }
    let commands = plan.events.iter().filter_map(|event| event.parameters.get("name")?.as_str());
    if let Some(name) = commands.clone().find(|name| !file.commands.contains_key(*name)) {
        let file = knob.file.display();
        return Err(Failure::data(format!("{file} no longer has the command {name:?}")));
    }
    if let Some(name) = find_changed_operation(plan, file) {
        let file = knob.file.display();
        return Err(Failure::data(format!(
            "{file} no longer has the operation {name:?} with the arguments of this plan"
        )));
    }
    Ok(())
}

/// Returns the name of an operation of the plan that the file can no longer send.
fn find_changed_operation(plan: &Plan, file: &ClusterFile) -> Option<String> {
    let planned = plan.knobs.workload.operations.clone();
    let is_known = |old: &OperationSpec| {
        file.operations
            .iter()
            .any(|new| new.name == old.name && new.args.keys().eq(old.args.keys()))
    };
    planned.into_iter().find(|it| !is_known(it)).map(|it| it.name)
}

/// Records the client's abilities in the knobs that workloads read.
fn record_capabilities(plan: &mut Plan, workload: &Workload, abilities: &Capabilities) {
    let all = workload.functions.iter().map(|function| function.name);
    let supports =
        |name: &&str| abilities.functions.as_ref().is_none_or(|it| it.iter().any(|f| f == name));
    let functions: Vec<_> = all.filter(supports).collect();
    let clients = &mut plan.knobs.clients;
    let lacks_some = functions.len() < workload.functions.len();
    clients.functions = lacks_some.then(|| NameList::new(&functions));
    clients.fields = abilities.fields.as_deref().map(NameList::new);
}

fn new_finding(code: &'static str, node: String, what: String, raw: String, help: &str) -> Finding {
    Finding { code, node, line_no: None, column: None, raw, what, help: help.to_owned() }
}
