//! The runtime that owns the machines and the clients' connections.

use std::cell::Cell;
use std::env;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use serde_json::Value;
use squall_clients::{Capabilities, ResultTally};
use squall_machines::{Change, Environment, Exit, Links, Simulation, Status};
use squall_node::ActorId;
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;
use squall_workload::{ProbeRequests, Workload};
use squall_world::knobs::ClusterKnob;
use squall_world::variations::Reseed;
use squall_world::{EventPlan, Finding, Line, Output, Phase, Plan, real};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::drivers::Drivers;
use crate::faults::Nemesis;
use crate::faults::leader::LeaderTracker;
use crate::host::Mailbox;
use crate::lifecycle::RestartPolicy;
use crate::logs::tail;
use crate::read_back::Written;
use crate::sessions::{Connector, PORT_POLL_INTERVAL, Sessions};
use crate::simulated::{LOGS_DIR, SQUALL_DIR, simulation_failure};
use crate::startup::StartupOutcome;
use crate::waits::show_simulated_time;
use crate::{ClusterFile, new_finding, startup, status};

/// The pause between two searches for traffic that bypasses the proxies.
const BYPASS_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often to update the packet counts.
const TRAFFIC_INTERVAL: Duration = Duration::from_secs(1);
/// How often to read the logs, adjust the clocks, and check that timers are punctual.
const TICK_INTERVAL: Duration = Duration::from_millis(25);
/// A timer that is this late shows that the computer has stalled.
const STALL_THRESHOLD: Duration = Duration::from_millis(400);

/// Everything that the runtime needs in order to start.
pub(crate) struct RuntimeConfig {
    pub(crate) file: ClusterFile,
    pub(crate) knob: ClusterKnob,
    pub(crate) plan: Plan,
    pub(crate) workload: &'static Workload,
    pub(crate) logs: PathBuf,
    pub(crate) links: Links,
    pub(crate) leader: LeaderTracker,
    /// The parent of the machines' files and their environment, if they run in virtual time.
    pub(crate) simulation: Option<(PathBuf, Environment)>,
    /// The tally for the file's HTTP mapping, if the caller checks that for mistakes.
    pub(crate) results: Option<ResultTally>,
}

impl RuntimeConfig {
    pub(crate) fn boot_seed(&self) -> u64 {
        self.plan.knobs.servers.boot.map_or(self.plan.seed, |boot| boot.seed)
    }

    /// Returns whether a run should end early because of a mistake in the mapping. A simulated run
    /// never does, since the tally depends on other runs and on the real clock.
    pub(crate) fn has_mistake_in_mapping(&self) -> bool {
        self.simulation.is_none() && self.results.as_ref().is_some_and(ResultTally::should_end_run)
    }

    pub(crate) fn command_log(&self) -> PathBuf {
        self.logs.join("commands.log")
    }

    pub(crate) fn adapter_log(&self, node: &str) -> PathBuf {
        self.logs.join(format!("{node}-adapter.log"))
    }

    pub(crate) fn health_log(&self, node: &str) -> PathBuf {
        self.logs.join(format!("{node}-health.log"))
    }

    /// Returns the `PATH` of commands, with which they can run `squall` even if it is not
    /// installed.
    pub(crate) fn search_path(&self) -> String {
        let parts = match &self.simulation {
            Some((_, environment)) => {
                let path = environment.variables.iter().find(|(name, _)| name == "PATH");
                [path.map(|(_, value)| value.into()), Some(PathBuf::from(SQUALL_DIR))]
            }
            None => {
                let own = env::current_exe().ok().and_then(|path| Some(path.parent()?.to_owned()));
                [env::var_os("PATH").map(PathBuf::from), own]
            }
        };
        Vec::from_iter(parts.iter().flatten().map(|it| it.to_string_lossy())).join(":")
    }

    /// Returns the path under which commands find a file among the logs.
    pub(crate) fn log_path_for_commands(&self, name: &str) -> PathBuf {
        if self.simulation.is_some() { Path::new(LOGS_DIR) } else { &self.logs }.join(name)
    }

    /// Returns the time that a node gets to start.
    pub(crate) fn init_timeout(&self) -> Duration {
        with_margin(self.plan.knobs.clients.init_timeout_ms)
    }

    /// Returns the time that a node gets to respond.
    pub(crate) fn rpc_timeout(&self) -> Duration {
        with_margin(self.plan.knobs.clients.rpc_timeout_ms)
    }
}

/// Shortens a plan's timeout, so that the runtime's expires before the World's and can give the
/// reason.
fn with_margin(timeout_ms: Option<u64>) -> Duration {
    Duration::from_millis(timeout_ms.unwrap_or(1_000)) / 20 * 19
}

/// A message from the World.
#[derive(Debug)]
pub(crate) enum RuntimeCommand {
    Request {
        node: usize,
        client: String,
        body: Value,
        /// The time on the World's clock.
        history_ns: u64,
    },
    ChangeNode(usize, Change),
    /// Closes a client's connections.
    Disconnect(String),
    /// A fault begins, or ends.
    Fault(Box<EventPlan>, bool),
    EnterPhase(Phase),
    /// Stops the servers. If the run has served its final reads, this holds its history for the
    /// check, and the last probes come first.
    Stop(Option<String>),
}

/// What the runtime has found out besides the history.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    pub(crate) findings: Vec<Finding>,
    pub(crate) marks: Vec<(String, u64)>,
    /// The reason why a simulation has stopped.
    pub(crate) failure: Option<Failure>,
    /// A simulation's digest after the final checks.
    pub(crate) digest: Option<u64>,
}

/// The result of a start that leads to a run.
#[derive(Default)]
pub(crate) struct StartupInfo {
    /// `None` if the servers never became ready, and the run only reports that.
    pub(crate) abilities: Option<Capabilities>,
    /// The names and addresses of the nodes that other programs may connect to.
    pub(crate) addresses: Vec<(String, SocketAddr)>,
    /// The nodes that refused a request while another node served it.
    pub(crate) followers: Vec<String>,
}

/// A cluster that serves clients.
pub(crate) struct Cluster {
    pub(crate) connector: Connector,
    pub(crate) sessions: Sessions,
    pub(crate) nemesis: Nemesis,
    pub(crate) drivers: Option<Rc<Drivers>>,
    pub(crate) followers: Vec<String>,
    pub(crate) probes: Option<ProbeRequests>,
    /// The writes from before the first fault that must still be there at the end.
    pub(crate) witnesses: Vec<Written>,
}

/// The runtime's side of servers that have yet to start.
pub(crate) struct Launch {
    pub(crate) config: RuntimeConfig,
    pub(crate) mailboxes: Arc<[Mailbox]>,
    /// In virtual time, the mailboxes notify it.
    pub(crate) has_output: Option<Arc<Notify>>,
    pub(crate) orders: UnboundedReceiver<RuntimeCommand>,
}

/// Servers whose start-up has ended.
pub(crate) struct Started {
    outcome: StartupOutcome,
    orders: UnboundedReceiver<RuntimeCommand>,
    exits: UnboundedReceiver<Exit>,
}

impl Launch {
    /// Makes the file's own mapping count its results. That of a built-in client has no mistakes.
    pub(crate) fn count_results(&mut self, results: Option<ResultTally>) {
        let has_mapping = self.config.file.uses_mapping(self.config.knob.client.as_deref());
        self.config.results = results.filter(|_| has_mapping);
    }

    pub(crate) async fn start(self) -> Result<(Started, StartupInfo), Failure> {
        let config = Rc::new(self.config);
        let (sender, mut exits) = unbounded_channel();
        let outcome = startup::start(&config, &self.mailboxes, (sender, &mut exits)).await;
        let outcome = outcome.inspect_err(|_| show_simulated_time(0))?;
        let info = match &outcome {
            StartupOutcome::Ready(cluster, abilities) => StartupInfo {
                abilities: Some(abilities.clone()),
                addresses: startup::publish_ports(&config, &cluster.connector.machines),
                followers: cluster.followers.clone(),
            },
            StartupOutcome::NotReady(_) => StartupInfo::default(),
        };
        Ok((Started { outcome, orders: self.orders, exits }, info))
    }
}

impl Started {
    pub(crate) fn connector(&self) -> Connector {
        match &self.outcome {
            StartupOutcome::Ready(cluster, _) => cluster.connector.clone(),
            StartupOutcome::NotReady(connector) => Connector::clone(connector),
        }
    }

    /// Executes orders until it is stopped.
    pub(crate) async fn serve(self) -> Observations {
        match self.outcome {
            StartupOutcome::Ready(cluster, _) => cluster.serve(self.orders, self.exits).await,
            StartupOutcome::NotReady(connector) => connector.await_stop(self.orders).await,
        }
    }
}

/// Runs a cluster in real time, and reports to `outcome` whether it has started.
pub(crate) fn run(
    launch: Launch,
    outcome: &mpsc::Sender<Result<StartupInfo, Failure>>,
) -> Option<Observations> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let observations = LocalSet::new().block_on(&runtime, async {
        match launch.start().await {
            Ok((started, info)) => {
                outcome.send(Ok(info)).ok();
                Some(started.serve().await)
            }
            Err(failure) => outcome.send(Err(failure)).ok().and(None),
        }
    });
    runtime.shutdown_background();
    observations
}

impl Cluster {
    async fn serve(
        mut self,
        mut orders: UnboundedReceiver<RuntimeCommand>,
        mut exits: UnboundedReceiver<Exit>,
    ) -> Observations {
        let Connector { config, machines, mailboxes, .. } = self.connector.clone();
        let (mut ticks, mut traffic) = (interval(TICK_INTERVAL), interval(TRAFFIC_INTERVAL));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let stall = Rc::new(Cell::new(Duration::ZERO));
        if machines.simulation().is_none() {
            spawn_local(track_timer_delay(Rc::clone(&stall)));
        }
        // With `--keep-ports`, connections from other programs are expected.
        let is_closed = !config.knob.keep_ports;
        spawn_local(async move {
            while is_closed && machines.find_bypass().await.is_none() {
                sleep(BYPASS_CHECK_INTERVAL).await;
            }
        });
        let connector = self.connector.clone();
        let history = loop {
            tokio::select! {
                biased;
                order = orders.recv() => match order.unwrap_or(RuntimeCommand::Stop(None)) {
                    RuntimeCommand::Request { node, client, body, history_ns } => {
                        self.sessions.submit(node, client, body, history_ns);
                    }
                    RuntimeCommand::ChangeNode(node, change) => {
                        self.nemesis.logs.end_error_watch();
                        self.nemesis.apply_change(node, change);
                    }
                    RuntimeCommand::Disconnect(client) => self.sessions.disconnect(&client),
                    RuntimeCommand::Fault(event, begins) => {
                        self.nemesis.logs.end_error_watch();
                        self.nemesis.apply_fault_event(&event, begins);
                    }
                    RuntimeCommand::EnterPhase(phase) => self.enter_phase(phase).await,
                    RuntimeCommand::Stop(history) => break history,
                },
                Some(exit) = exits.recv() => self.handle_exit(&exit),
                storm = connector.wait_for_storm(), if connector.livelock.get().is_none() => {
                    connector.end_run(storm);
                }
                _ = ticks.tick() => {
                    connector.show_progress();
                    self.nemesis.logs.poll();
                    self.connector.poll_sdk();
                    self.show_connections();
                    self.nemesis.clocks.tick(&self.nemesis.effects);
                    // Lets the World's thread fetch the HTTP messages between the nodes.
                    mailboxes.first().filter(|_| !is_closed).into_iter().for_each(Mailbox::wake);
                }
                _ = traffic.tick() => {
                    mailboxes.iter().for_each(Mailbox::wake);
                    self.stop_on_mistake();
                }
            }
        };
        self.finish(history, exits, &stall).await
    }

    /// Runs the final checks. `stall` is the longest delay of a timer.
    async fn finish(
        mut self,
        history: Option<String>,
        mut exits: UnboundedReceiver<Exit>,
        stall: &Cell<Duration>,
    ) -> Observations {
        let Connector { config, mailboxes, .. } = self.connector.clone();
        let mut observations = Observations::default();
        while history.is_some() && self.connector.errors.may_have_hung() && !stop::is_requested() {
            sleep(PORT_POLL_INTERVAL).await;
            self.nemesis.logs.poll();
        }
        self.nemesis.logs.end_error_watch();
        if !config.knob.keep_ports && !config.plan.knobs.clients.one_at_a_time {
            // The final checks may wait for more than an hour of virtual time.
            let is_watched = self.connector.livelock.get().is_none();
            tokio::select! {
                biased;
                () = self.run_final_checks(history.as_deref(), &mut observations) => {}
                () = wait_for_mistake(&config), if config.simulation.is_none() => {}
                storm = self.connector.wait_for_storm(), if is_watched => {
                    self.connector.record_livelock(&storm);
                    observations.findings.push(storm);
                }
            }
        }
        while let Ok(exit) = exits.try_recv() {
            self.handle_exit(&exit);
        }
        self.nemesis.logs.read_to_end();
        self.connector.finish_sdk(&mut observations);
        observations.findings.extend(mailboxes.iter().flat_map(Mailbox::take_findings));
        observations.marks.extend(self.connector.assertions.take_marks());
        let stall_ms = u64::try_from(stall.get().as_millis()).unwrap_or(u64::MAX);
        self.connector.errors.record_stall(stall_ms);
        self.connector.errors.report(&config, &self.followers, &mut observations);
        if let count @ 1.. = self.connector.restarts.count.get() {
            observations.marks.push((real::RESTARTS.to_owned(), count));
        }
        let idle = self
            .nemesis
            .effects
            .ineffective_fault_ids()
            .into_iter()
            .chain(config.leader.missed_event_ids());
        observations.marks.extend(idle.map(|id| (format!("{}{id}", real::IDLE_FAULT_PREFIX), 1)));
        if stall.get() >= STALL_THRESHOLD {
            observations.marks.push((real::STALL_MS.to_owned(), stall_ms));
        }
        observations.failure =
            self.connector.machines.simulation().and_then(|it| simulation_failure(it));
        observations.digest = self.connector.machines.simulation().map(|it| it.digest());
        observations
    }

    fn stop_on_mistake(&self) {
        if self.connector.config.has_mistake_in_mapping() {
            self.connector.mailboxes.iter().for_each(Mailbox::stop_world);
        }
    }

    /// Adds the changes to the connections between simulated nodes to the trace.
    fn show_connections(&self) {
        let simulation = self.connector.machines.simulation();
        for (node, text) in simulation.into_iter().flat_map(|it| it.take_connection_events()) {
            self.nemesis.logs.add_connection_to_trace(node, &text);
        }
    }

    async fn enter_phase(&mut self, phase: Phase) {
        match phase {
            Phase::Main => {
                self.nemesis.logs.mark_load_start();
                if let Some(simulation) = self.connector.machines.simulation() {
                    simulation.begin_load();
                    crate::faults::holds::apply_holds(simulation, &self.connector.config.plan);
                    let reseeds = &self.connector.config.plan.knobs.servers.reseeds;
                    spawn_local(apply_reseeds(Rc::clone(simulation), reseeds.clone()));
                }
                if let Some(drivers) = &self.drivers {
                    drivers.begin_load();
                }
                spawn_local(
                    self.connector
                        .config
                        .leader
                        .clone()
                        .find_leader_before_faults(self.connector.clone()),
                );
                let Connector { config, mailboxes, .. } = &self.connector;
                let has_port = |node: &usize| config.file.nodes[*node].machine.port.is_some();
                for node in (0..mailboxes.len()).filter(has_port) {
                    if let Some(path) = config.file.status.clone() {
                        spawn_local(status::poll(self.connector.clone(), node, path));
                    }
                }
            }
            Phase::Heal => {
                self.nemesis.logs.append_marker_to_all("the load and the faults end");
                self.connector.restarts.end_faults();
                self.nemesis.sent_commands.record_end_of_faults();
                // The delays continue until the drivers have ended.
                if let Some(drivers) = &self.drivers {
                    drivers.end_load();
                } else if let Some(simulation) = self.connector.machines.simulation() {
                    simulation.end_delays();
                }
            }
            Phase::Final => {
                self.nemesis.sent_commands.abandon();
                for node in 0..self.connector.mailboxes.len() {
                    self.connector.wait_for_pending_changes(node).await;
                }
                self.nemesis.logs.append_marker_to_all("the final requests begin");
                self.sessions.begin_final_phase();
            }
        }
    }

    /// Handles a server that has exited. Unless that was expected, it kills the rest of its node.
    fn handle_exit(&mut self, exit: &Exit) {
        let Connector { config, machines, mailboxes, .. } = &self.connector;
        if is_expected_exit(config, exit) {
            self.nemesis.finished.insert(exit.node);
            return;
        } else if self.connector.restarts.incarnation(exit.node) != Some(exit.incarnation) {
            return;
        }
        let (node, mailbox) = (&machines.nodes()[exit.node], &mailboxes[exit.node]);
        let log = tail(&node.log);
        self.connector.errors.discard();
        let crash_loop = self.connector.restarts.crash_loop_length(exit.node);
        self.nemesis.logs.append_marker(exit.node, &format!("ended with {}", exit.status));
        self.connector.restarts.set_incarnation(exit.node, None);
        self.nemesis.apply_change(exit.node, Change::Kill { loses_power: false });
        if self.nemesis.logs.damaged.borrow().contains(&exit.node) {
            let text =
                format!("the server exited, as a corrupted or removed one may ({})", exit.status);
            return self.nemesis.logs.add_line_to_trace(exit.node, &text);
        }
        let what = match crash_loop {
            Some(count) => format!(
                "the server is in a crash loop: {}, {count} times in a row after the last fault",
                exit.status
            ),
            None => format!("the server exited unexpectedly: {}", exit.status),
        };
        // Such a run has no end at which to report it, and its clients see only closed connections.
        if config.knob.keep_ports {
            let lines: Vec<_> =
                log.lines().map(|line| format!("\n  {}", escape_for_display(line))).collect();
            let (name, status) = (&node.machine.name, &exit.status);
            print_stderr(&format!("squall: {name} has crashed ({status}):{}", lines.concat()));
        }
        let mut help = "read the end of its log above; the rest is in node-logs".to_owned();
        if config.file.nodes[exit.node].lifecycle.restart == RestartPolicy::Never {
            let key =
                if config.file.is_compose() { "restart: always" } else { "restart = \"always\"" };
            help.push_str(&format!(". If a supervisor restarts it in production, set {key}"));
        }
        let found = new_finding("SQ06", node.machine.name.clone(), what, log, &help);
        let (actor, status) = (actor_id(exit.node), exit.status.to_string());
        mailbox.push_output(Some(exit.incarnation), finding_output(exit.node, found));
        mailbox.push_output(Some(exit.incarnation), Output::Exit { actor, status });
    }
}

/// Waits for a mistake in the mapping, which would make the final checks retry for a long time.
async fn wait_for_mistake(config: &RuntimeConfig) {
    while !config.has_mistake_in_mapping() {
        sleep(TRAFFIC_INTERVAL).await;
    }
}

/// Applies each reseed at its time. The load begins now.
async fn apply_reseeds(simulation: Rc<Simulation>, reseeds: Vec<Reseed>) {
    let begun = Instant::now();
    for reseed in reseeds {
        sleep(Duration::from_micros(reseed.at_us).saturating_sub(begun.elapsed())).await;
        simulation.reseed(&reseed);
    }
}

/// Keeps track of the longest delay of a timer.
async fn track_timer_delay(longest: Rc<Cell<Duration>>) {
    loop {
        let begun = Instant::now();
        sleep(TICK_INTERVAL).await;
        longest.set(longest.get().max(begun.elapsed().saturating_sub(TICK_INTERVAL)));
    }
}

/// Returns whether an exit is harmless: that of a helper, or of a worker that has done its job.
pub(crate) fn is_expected_exit(setting: &RuntimeConfig, exit: &Exit) -> bool {
    let node = &setting.file.nodes[exit.node];
    let may_finish = setting.file.is_compose() || node.lifecycle.restart != RestartPolicy::Never;
    let is_job = may_finish && node.machine.port.is_none();
    node.is_helper || is_job && exit.status == Status::Code(0)
}

pub(crate) fn actor_id(node: usize) -> ActorId {
    ActorId(u32::try_from(node).expect("the number of nodes is limited"))
}

/// Returns the output that reports a finding about a node.
pub(crate) fn finding_output(node: usize, finding: Finding) -> Output {
    Output::Line(Line { actor: actor_id(node), text: finding.what.clone(), finding: Some(finding) })
}
