//! Starts a cluster, and waits until it serves clients.
//!
//! The steps are: each node's `first` and `run`, its port, `setup`, the logins or adapters, a
//! harmless request to every node, the SDKs' set-up signal, a template's `first_` command, `check`,
//! and the witnesses. Whatever is on the disks by then counts as synced. A cold start leaves out
//! the harmless request, `check` and the witnesses, so that the load has the first requests.
//!
//! Each step has a limit in time, and a simulation also has one on messages; see `livelock.rs`.

use std::cell::RefCell;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use serde_json::json;
use squall_clients::Capabilities;
use squall_clients::adapter::Adapter;
use squall_collections::{SortedMap, SortedSet};
use squall_config::Error;
use squall_machines::{
    Change, ComposeStep, Exit, LaunchSpec, Machines, MachinesConfig, SimulationConfig, Status,
};
use squall_node::code;
use squall_terminal::exit::{Cause, Failure};
use squall_terminal::out::escape_for_display;
use squall_terminal::stop;
use squall_workload::{Machine, ProbeRequests, Turn};
use squall_world::Finding;
use squall_world::faults::FaultKind;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::{Instant, sleep, timeout};

use crate::antithesis::Sdk;
use crate::assertions::Assertions;
use crate::drivers::Drivers;
use crate::errors::{ErrorWatch, LogExcerpt, quote_server_logs};
use crate::expect::EXPECT;
use crate::faults::{Clocks, LostResponses, Nemesis};
use crate::file::{BROWSER, ClientChoice, Node, Script};
use crate::host::Mailbox;
use crate::lifecycle::RestartPolicy;
use crate::lifecycle::{Restarts, StartOrder};
use crate::logs::tail;
use crate::probes::Readiness;
use crate::queues::JobQueues;
use crate::runtime::{Cluster, RuntimeConfig, finding_output, is_expected_exit};
use crate::sessions::{Connector, PORT_POLL_INTERVAL, Sessions};
use crate::simulated::simulation_failure;
use crate::waits::Wait;
use crate::{MISSING_FEATURE, new_finding, record_capabilities};

/// The start fails if this many runs of `docker compose up` do.
const COMPOSE_ATTEMPTS_MAX: u32 = 5;
/// Maximum number of characters shown from a line of a log.
const LINE_CHARS_MAX: usize = 240;
const BROWSER_HINT: &str = "if the application needs a login, cookies or the host name localhost, \
    add a [browser] table; see squall help web-applications logins";

/// A reason why the cluster did not start, and the log that may explain it.
struct StartupError {
    error: Error,
    log: Option<PathBuf>,
    kind: ErrorKind,
}

enum ErrorKind {
    /// A program has failed, or the cluster file has a mistake.
    Failed,
    /// The servers are running, but a step has timed out.
    Late,
    /// The servers are running, and have caused this storm.
    Storm(Box<Finding>),
    /// An application has refused a login, or its first request until the step timed out.
    Refused { has_http_status: bool, may_need_browser: bool },
    /// `setup` or the check has failed, which the application's responses may have caused.
    Client,
}

pub(crate) enum StartupOutcome {
    Ready(Box<Cluster>, Capabilities),
    /// The servers never became ready, and the World has been sent a finding about that.
    NotReady(Box<Connector>),
}

impl From<Error> for StartupError {
    fn from(error: Error) -> Self {
        Self { error, log: None, kind: ErrorKind::Failed }
    }
}

impl StartupError {
    fn interrupted() -> Self {
        Error { line: 0, text: "interrupted while starting".to_owned() }.into()
    }

    fn from_storm(finding: Finding) -> Self {
        let error = Error { line: 0, text: format!("{}; {}", finding.what, finding.help) };
        Self { kind: ErrorKind::Storm(finding.into()), ..error.into() }
    }
}

fn startup_error(line: usize, text: String, log: &Path) -> StartupError {
    StartupError { log: Some(log.to_owned()), ..Error { line, text }.into() }
}

struct Startup<'a> {
    connector: Connector,
    exits: &'a mut UnboundedReceiver<Exit>,
    finished: SortedSet<usize>,
}

/// Returns the port at which other programs expect a node, if they may connect.
fn host_port(setting: &RuntimeConfig, node: &Node) -> Option<u16> {
    node.machine.port.filter(|_| setting.knob.keep_ports)?.checked_add(node.index - 1)
}

/// Returns the addresses at which other programs reach the nodes. Servers with a status route
/// speak HTTP, so they get a proxy that shows those programs' requests.
pub(crate) fn publish_ports(
    setting: &RuntimeConfig,
    machines: &Machines,
) -> Vec<(String, SocketAddr)> {
    let address = |(index, node): (usize, &Node)| {
        let (preferred, own) = (host_port(setting, node)?, &machines.nodes()[index]);
        let proxy =
            setting.file.status.as_ref().and_then(|_| machines.publish_port(index, preferred));
        Some((own.machine.name.clone(), (own.ip, proxy.or(own.machine.port)?).into()))
    };
    setting.file.nodes.iter().enumerate().filter_map(address).collect()
}

pub(crate) async fn start(
    setting: &Rc<RuntimeConfig>,
    mailboxes: &Arc<[Mailbox]>,
    (sender, exits): (UnboundedSender<Exit>, &mut UnboundedReceiver<Exit>),
) -> Result<StartupOutcome, Failure> {
    let preferred_port = |node| host_port(setting, node).filter(|_| setting.file.status.is_none());
    let blueprint = MachinesConfig {
        backend: setting.knob.network,
        nodes: setting.file.nodes.iter().map(|node| node.machine.clone()).collect(),
        compose: setting.file.compose.clone(),
        can_lose_power: setting.knob.power,
        preferred_ports: setting.file.nodes.iter().map(preferred_port).collect(),
        links: setting.links.clone(),
        logs: setting.logs.clone(),
    };
    let (machines, name) = match setting.simulation.clone() {
        Some((dir, environment)) => {
            let config = SimulationConfig::new(setting.boot_seed(), dir, stop::is_requested)
                .with_environment(environment);
            (Machines::simulate(blueprint, config, sender), "simulated")
        }
        None => (Machines::create(blueprint, sender).await, setting.knob.network.name()),
    };
    let machines = machines.map_err(|error| {
        Failure::environment(format!("the {name} back end failed: {error}; see squall doctor"))
    })?;
    let connector = Connector {
        config: Rc::clone(setting),
        machines: Rc::clone(&machines),
        mailboxes: Arc::clone(mailboxes),
        queues: Rc::new(JobQueues::new(machines.nodes().len())),
        adapters: SortedMap::new(),
        tokens: Rc::default(),
        probe_count: Rc::default(),
        assertions: Rc::new(Assertions::new(Arc::clone(mailboxes))),
        errors: Rc::new(ErrorWatch::new(setting)),
        sdk: Rc::new(Sdk::new(&setting.plan)),
        lost_responses: Rc::new(LostResponses::new(setting.plan.seed)),
        restarts: Rc::new(Restarts::new(machines.nodes().len())),
        numbering: Rc::default(),
        livelock: Rc::default(),
        is_final: false,
    };
    connector.supervise(exits);
    let startup = Startup { connector: connector.clone(), exits, finished: SortedSet::new() };
    let problem = match startup.run().await {
        Ok((cluster, abilities)) => return Ok(StartupOutcome::Ready(cluster.into(), abilities)),
        Err(problem) => problem,
    };

    let is_judged = setting.plan.knobs.checks.judges_startup;
    match describe_livelock(&problem, &connector) {
        Some(finding) if is_judged && machines.simulation().is_some() => {
            connector.end_run(finding);
            Ok(StartupOutcome::NotReady(connector.into()))
        }
        Some(_) => {
            let cause = match problem.kind {
                ErrorKind::Refused { has_http_status: true, .. } => Cause::RejectedOverHttp,
                ErrorKind::Refused { .. } => Cause::Rejected,
                _ => Cause::NotReady,
            };
            Err(explain_failure(problem, &connector).with_cause(cause))
        }
        None => Err(explain_failure(problem, &connector)),
    }
}

/// Returns a finding if the servers are running, and nothing suggests that the simulation has kept
/// them from becoming ready.
fn describe_livelock(problem: &StartupError, connector: &Connector) -> Option<Finding> {
    if let Some(simulation) = connector.machines.simulation()
        && (simulation.failure().is_some() || !simulation.missing_services().is_empty())
    {
        return None;
    }

    match &problem.kind {
        ErrorKind::Failed | ErrorKind::Client => None,
        ErrorKind::Storm(finding) => Some(Finding::clone(finding)),
        ErrorKind::Late | ErrorKind::Refused { .. } => {
            let mut logs = connector.machines.nodes().iter().map(|node| &node.log);
            let node = logs.position(|log| Some(log) == problem.log.as_ref()).unwrap_or(0);
            Some(connector.describe_unready(node, &problem.error.text))
        }
    }
}

fn explain_failure(problem: StartupError, connector: &Connector) -> Failure {
    let Connector { config: setting, machines, .. } = connector;
    let simulation = machines.simulation();
    if let Some(failure) = simulation.and_then(|it| simulation_failure(it)) {
        return failure;
    }
    let mut text = setting.file.format_error(&problem.error);
    let mut summary = text.lines().next().unwrap_or_default().to_owned();
    let mut cause = Cause::Other;
    if let Some(log) = problem.log {
        let owner = machines.nodes().iter().position(|node| node.log == log);
        if let Some(node) = owner {
            machines.save_log(node);
        }
        let tail = tail(&log);
        text.push_str(if tail.is_empty() { "; its log is empty" } else { "; its log ends with:" });
        for line in tail.lines() {
            text.push_str(&format!(
                "\n  {}",
                escape_for_display(&line.chars().take(LINE_CHARS_MAX).collect::<String>())
            ));
        }

        // The end of a long stack trace has only the frames of libraries.
        let exception = LogExcerpt::read(&log, &setting.file.project_dir()).exception;
        let is_refused = matches!(problem.kind, ErrorKind::Refused { .. });
        if let Some(exception) = exception.filter(|_| is_refused) {
            text.push_str(&format!("\nits last exception is {}", escape_for_display(&exception)));
        }

        // A command that talks to a server sees only the symptom.
        if owner.is_none() {
            let has_exception = quote_server_logs(connector, &log, &mut text);

            // The application has run far enough to fail by itself, unless it lacked a service.
            let lacks_service = simulation.is_some_and(|it| !it.missing_services().is_empty());
            if matches!(problem.kind, ErrorKind::Client) && has_exception && !lacks_service {
                cause = Cause::Rejected;
            }
        }
    }
    if matches!(problem.kind, ErrorKind::Refused { may_need_browser: true, .. }) {
        text.push_str(&format!("\n{BROWSER_HINT}"));
    }
    text.extend(setting.file.guessed_servers_warning().map(|guess| format!("\n{guess}")));
    if let Some(missing) = simulation.map(|it| it.missing_features()) {
        for feature in missing {
            text.push_str(&format!("\n{MISSING_FEATURE} {feature}"));
            summary.push_str(&format!("; {MISSING_FEATURE} {feature}"));
        }
    } else if setting.plan.events.iter().any(|event| event.kind == FaultKind::ClockSkew) {
        text.push_str(
            "\nclock-skew loads libfaketime into the servers, which hangs some, such as Redis",
        );
    }
    Failure::environment(text).with_summary(summary).with_cause(cause)
}

impl Startup<'_> {
    async fn await_ports(&mut self) -> Result<(), StartupError> {
        let Connector { config, machines, .. } = self.connector.clone();
        for (node, placed) in machines.nodes().iter().enumerate() {
            let (connector, name) = (self.connector.clone(), &placed.machine.name);
            let text = format!("{name} did not open port {}", placed.machine.port.unwrap_or(0));
            let late = || startup_error(config.file.nodes[node].line, text, &placed.log);
            self.wait_for_step(connector.wait_for_port(node), late).await?;
        }
        let connector = self.connector.clone();
        let late = || Error { line: 0, text: "the servers did not start".to_owned() }.into();
        self.wait_for_step(connector.wait_for_internal_ports(), late).await
    }

    async fn run(mut self) -> Result<(Cluster, Capabilities), StartupError> {
        let Connector { config, machines, .. } = self.connector.clone();
        let clocks = Clocks::create(&config.plan, &machines);
        let clocks = clocks.map_err(|it| Error { line: 0, text: format!("clock-skew: {it}") })?;
        self.connector.limit_storms(false);
        self.start_servers(&clocks).await?;
        self.await_ports().await?;
        self.run_setup().await?;
        self.log_in().await?;
        let abilities = match &config.file.client {
            ClientChoice::BuiltIn(protocol) => protocol.capabilities(),
            ClientChoice::Adapter(command) => self.start_adapters(command).await?,
        };
        let mut plan = config.plan.clone();
        plan.seed = config.boot_seed();
        record_capabilities(&mut plan, config.workload, &abilities);
        let mut workload = (config.workload.machine)(&plan);
        let probes = workload.probes();
        self.connector.limit_storms(true);
        let is_cold = plan.knobs.servers.boot.is_some_and(|boot| boot.is_cold);
        let followers = match is_cold {
            true => Vec::new(),
            false => self.await_ready_and_empty(&mut *workload, probes.as_ref()).await?,
        };
        self.connector.limit_storms(false);
        if let Some(ms) = config.plan.knobs.servers.warm_up_ms {
            let _wait = Wait::begin("the servers to warm up");
            let warm_up = sleep(std::time::Duration::from_millis(ms));
            self.wait_with_timeout(u64::MAX, warm_up, || unreachable!("there is no limit")).await?;
        }
        let drivers = self.prepare_drivers().await?;
        self.await_leader().await?;
        if !is_cold {
            self.try_check().await?;
        }
        // A check may compare the data with the history, which lacks the witnesses.
        let may_have_faults = !plan.events.is_empty() || plan.knobs.servers.boot.is_some();
        let needs_witnesses = may_have_faults && !is_cold && !config.file.has_check();
        let witnesses = match probes.as_ref().filter(|_| needs_witnesses) {
            Some(probes) => self.wait_for_requests(self.connector.write_witnesses(probes)).await?,
            None => Vec::new(),
        };
        machines.sync().await;
        if let Some(simulation) = machines.simulation() {
            simulation.end_boot();
        }
        let cluster = Cluster {
            sessions: Sessions::new(self.connector.clone(), workload),
            nemesis: Nemesis::new(self.connector.clone(), clocks, self.finished),
            drivers,
            probes,
            witnesses,
            connector: self.connector,
            followers,
        };
        Ok((cluster, abilities))
    }

    async fn run_setup(&mut self) -> Result<(), StartupError> {
        let connector = self.connector.clone();
        if connector.config.file.setup.is_empty() {
            return Ok(());
        }

        let log = connector.setup_log();
        let late = || unreachable!("the steps have limits");
        let result = self.wait_with_timeout(u64::MAX, connector.run_setup(), late).await?;
        result.map_err(|error| StartupError { error, log: Some(log), kind: ErrorKind::Client })
    }

    async fn log_in(&mut self) -> Result<(), StartupError> {
        let connector = self.connector.clone();
        let file = &connector.config.file;
        let Some(protocol) = file.client.protocol().filter(|client| client.has_login()) else {
            return Ok(());
        };

        let late = || unreachable!("the steps have limits");
        let result = self.wait_with_timeout(u64::MAX, connector.log_in(protocol), late).await?;
        result.map_err(|(node, error)| {
            let line = file.settings.get(BROWSER).map_or(0, |table| table.line);
            let text = escape_for_display(&error.text).to_string();
            let log = &connector.machines.nodes()[node].log;
            let has_http_status = error.code != code::TIMEOUT;
            let kind = ErrorKind::Refused { has_http_status, may_need_browser: false };
            StartupError { kind, ..startup_error(line, text, log) }
        })
    }

    async fn prepare_drivers(&mut self) -> Result<Option<Rc<Drivers>>, StartupError> {
        let connector = self.connector.clone();
        let _wait = Wait::begin("the drivers to be ready");
        let steps = async {
            connector.wait_for_sdk_setup().await;
            Drivers::prepare(connector).await
        };
        self.wait_with_timeout(u64::MAX, steps, || unreachable!("the steps have limits")).await
    }

    /// Runs the file's check, if it has one, so that a mistake in it is not blamed on the servers.
    async fn try_check(&mut self) -> Result<(), StartupError> {
        let connector = self.connector.clone();
        let file = &connector.config.file;
        if !file.has_check() {
            return Ok(());
        }

        let entry = file.settings.get("check").or(file.settings.get(EXPECT));
        let line = entry.map_or(0, |entry| entry.line);
        let failed = |text: String| StartupError {
            kind: ErrorKind::Client,
            ..startup_error(line, text, &connector.check_log())
        };
        // The check has its own time limits.
        let attempt = connector.run_initial_check();
        self.wait_with_timeout(u64::MAX, attempt, || failed(String::new())).await?.map_err(failed)
    }

    /// Waits for a step. Fails if it takes too long, a server exits, or the user interrupts.
    async fn wait_for_step<T>(
        &mut self,
        step: impl Future<Output = T>,
        late: impl FnOnce() -> StartupError,
    ) -> Result<T, StartupError> {
        let limit_ms = self.connector.config.plan.knobs.clients.init_timeout_ms.unwrap_or(0);
        self.wait_with_timeout(limit_ms, step, late).await
    }

    async fn wait_with_timeout<T>(
        &mut self,
        limit_ms: u64,
        step: impl Future<Output = T>,
        late: impl FnOnce() -> StartupError,
    ) -> Result<T, StartupError> {
        let (begun, mut step) = (Instant::now(), Box::pin(step));
        while begun.elapsed().as_millis() < limit_ms.into() {
            if let Ok(result) = timeout(PORT_POLL_INTERVAL, &mut step).await {
                return Ok(result);
            }
            self.check_progress()?;
        }
        let mut problem = StartupError { kind: ErrorKind::Late, ..late() };
        let seconds = std::time::Duration::from_millis(limit_ms).as_secs_f64();
        problem.error.text.push_str(&format!(" within {seconds} s (--init-timeout)"));
        Err(problem)
    }

    /// Waits for a series of requests, each of which has its own timeout. Fails on a storm, or if
    /// the user interrupts.
    async fn wait_for_requests<T>(
        &self,
        requests: impl Future<Output = T>,
    ) -> Result<T, StartupError> {
        let mut requests = pin!(requests);
        let interruptible = poll_fn(|context| {
            if stop::is_requested() {
                return Poll::Ready(Err(StartupError::interrupted()));
            }
            self.connector.show_progress();
            requests.as_mut().poll(context).map(Ok)
        });

        let _wait = Wait::begin("the first requests to complete");
        tokio::select! {
            biased;
            result = interruptible => result,
            storm = self.connector.wait_for_storm() => Err(StartupError::from_storm(storm)),
        }
    }

    /// Fails if a server has exited or caused a storm, or the user has interrupted.
    fn check_progress(&mut self) -> Result<(), StartupError> {
        let Connector { config, machines, .. } = &self.connector;
        if stop::is_requested() || machines.simulation().is_some_and(|it| it.failure().is_some()) {
            return Err(StartupError::interrupted());
        }
        if config.has_mistake_in_mapping() {
            return Err(Error { line: 0, text: "the mapping has a mistake".to_owned() }.into());
        }
        self.connector.show_progress();
        if let Some(storm) = machines.simulation().and_then(|simulation| simulation.storm()) {
            return Err(StartupError::from_storm(self.connector.describe_storm(storm)));
        }

        let Ok(exit) = self.exits.try_recv() else { return Ok(()) };
        let node = &config.file.nodes[exit.node];
        let has_succeeded = exit.status == Status::Code(0);
        if is_expected_exit(config, &exit) && (has_succeeded || !node.lifecycle.is_job) {
            self.finished.insert(exit.node);
            return Ok(());
        }

        let may_need_others = config.file.nodes.len() > 1 && exit.status.start_error().is_none();
        let hint = match (has_succeeded, node.machine.port) {
            (true, None) => ", but must stay in the foreground unless it has job = true",
            (true, Some(_)) => ", but must stay in the foreground",
            _ if may_need_others => " (if it needs another node, set depends_on or restart)",
            _ => "",
        };
        let line = node.run.get(exit.command).map_or(node.line, |command| command.line);
        let text = format!("{} ended with {}{hint}", node.machine.name, exit.status);
        Err(startup_error(line, text, &machines.nodes()[exit.node].log))
    }

    fn prepare_launch(
        &self,
        script: &Script,
        machine: usize,
        log: &Path,
    ) -> Result<LaunchSpec, Error> {
        self.connector.prepare_launch(script, (machine, machine), log)
    }

    async fn run_script(
        &mut self,
        script: &Script,
        machine: usize,
        what: &str,
        log: &Path,
    ) -> Result<(), StartupError> {
        let (machines, launch) =
            (Rc::clone(&self.connector.machines), self.prepare_launch(script, machine, log)?);
        let late = || startup_error(script.line, format!("{what} did not finish"), log);
        let _wait = Wait::begin(format!("{what} to finish"));
        let result = self.wait_for_step(machines.run(machine, launch), late).await?;
        result.map_err(|status| {
            startup_error(script.line, format!("{what} failed with {status}"), log)
        })
    }

    /// Starts the nodes in the order of their dependencies, and otherwise in that of the file.
    async fn start_servers(&mut self, clocks: &Clocks) -> Result<(), StartupError> {
        let Connector { config, machines, .. } = self.connector.clone();
        let log = config.logs.join("docker-compose.log");
        let late = || startup_error(0, "Compose did not start all services".to_owned(), &log);
        let failed = |error: std::io::Error| startup_error(0, error.to_string(), &log);
        let mut wait = Wait::begin("Compose to build and pull the images");
        // Building and pulling images may take any amount of time.
        for step in [ComposeStep::Build, ComposeStep::Pull] {
            self.wait_with_timeout(u64::MAX, machines.run_compose_step(step, &log), late)
                .await?
                .map_err(failed)?;
        }
        wait.update("Compose to start the services");
        // Until `up` has succeeded, only another `up` restarts a service that has failed.
        let restarts =
            config.file.nodes.iter().any(|it| it.lifecycle.restart != RestartPolicy::Never);
        for attempt in 1.. {
            match self
                .wait_for_step(machines.run_compose_step(ComposeStep::Start, &log), late)
                .await?
            {
                Ok(()) => break,
                Err(_) if restarts && attempt < COMPOSE_ATTEMPTS_MAX => {}
                Err(error) => return Err(failed(error)),
            }
        }
        if config.file.is_compose() && machines.simulation().is_none() {
            return Ok(());
        }

        let order = StartOrder::new(self.connector.clone());
        let failed = |(error, log): (Error, _)| StartupError { log: Some(log), ..error.into() };
        loop {
            if let Some(node) = order.next(&self.finished) {
                wait.update(format!("{} to start", config.file.nodes[node].machine.name));
                self.start_node(node, clocks).await?;
                order.record_start(node)?;
            } else if order.is_complete(&self.finished).map_err(failed)? {
                return Ok(());
            } else {
                if let Some(text) = order.describe_wait(&self.finished) {
                    wait.update(text);
                }
                sleep(PORT_POLL_INTERVAL).await;
                self.check_progress()?;
            }
        }
    }

    async fn start_node(&mut self, index: usize, clocks: &Clocks) -> Result<(), StartupError> {
        let Connector { config, machines, restarts, .. } = self.connector.clone();
        let node = &config.file.nodes[index];
        let log = &machines.nodes()[index].log;
        for script in &node.first {
            self.run_script(script, index, &format!("first on {}", node.machine.name), log).await?;
        }

        let launches = node.run.iter().map(|script| self.prepare_launch(script, index, log));
        let mut launches = launches.collect::<Result<Vec<_>, _>>()?;
        if config.file.is_compose() && !node.lifecycle.is_driver {
            launches.push(self.connector.service_launch(index, log));
        }
        launches.iter_mut().for_each(|launch| launch.env.extend(clocks.env_vars(index)));
        restarts.set_launches(index, launches.clone());
        machines.apply_change(index, Change::Start { incarnation: 0, launches }).await;
        Ok(())
    }

    /// Starts an adapter for each node that has a port. They all have the same abilities.
    async fn start_adapters(&mut self, command: &Script) -> Result<Capabilities, StartupError> {
        let Connector { config, machines, mailboxes, .. } = self.connector.clone();
        let (mut addresses, mut abilities) = (SortedMap::new(), Capabilities::default());
        for node in self.connector.client_facing_nodes() {
            addresses.insert(
                &machines.nodes()[node].machine.name,
                self.address_for_adapter(node).await?,
            );
        }
        for node in self.connector.client_facing_nodes() {
            let name = &machines.nodes()[node].machine.name;
            let log = config.adapter_log(name);
            let failed =
                |why: &dyn std::fmt::Display| startup_error(command.line, why.to_string(), &log);
            let stream = machines
                .spawn_attached(self.prepare_launch(command, machines.client_machine(), &log)?)
                .await;
            let (mailboxes, context) = (Arc::clone(&mailboxes), (name.clone(), log.clone()));
            let on_failure = move |why: &str| {
                let help = "an adapter must keep running, and print only responses to stdout";
                let found = new_finding("SQ06", context.0, why.to_owned(), tail(&context.1), help);
                mailboxes[node].push_output(None, finding_output(node, found));
            };
            let (assertions, subject) = (Rc::clone(&self.connector.assertions), name.clone());
            let on_message = Box::new(move |it: &_| assertions.record((node, &subject), it));
            let stream = stream.map_err(|error| failed(&error))?;
            let adapter = Adapter::with_assertions(name, stream, Box::new(on_failure), on_message);
            let timeout_ms = u64::try_from(config.rpc_timeout().as_millis()).ok();
            let init = json!({
                "type": "init", "node_id": name, "node_ids": config.plan.nodes,
                "address": addresses[name], "addresses": addresses, "timeout_ms": timeout_ms,
            });
            let _wait = Wait::begin("the adapter to answer init");
            let late = || failed(&"the adapter did not answer init");
            abilities = self
                .wait_for_step(adapter.init(&init), late)
                .await?
                .map_err(|error| failed(&error.text))?;
            if let Some(text) = find_unsupported_requests(&config, &abilities) {
                return Err(Error { line: command.line, text }.into());
            }
            self.connector.adapters.insert(node, adapter);
        }
        Ok(abilities)
    }

    async fn address_for_adapter(&self, node: usize) -> Result<String, Error> {
        let Connector { config, machines, .. } = &self.connector;
        let (placed, line) = (&machines.nodes()[node], config.file.nodes[node].line);
        let (name, port) = (&placed.machine.name, placed.machine.port.unwrap_or(0));
        if machines.connect_to(node, placed.ip, port).await.is_err() {
            let text =
                format!("{name} listens only on 127.0.0.1; adapters need it on {{ip}} or 0.0.0.0");
            return Err(Error { line, text });
        }
        machines
            .address(machines.client_machine(), node, port)
            .map_err(|it| Error { line, text: it.to_string() })
    }

    /// Waits until the nodes serve a harmless request, and checks that they have no data. Returns
    /// the followers that refuse it.
    async fn await_ready_and_empty(
        &mut self,
        workload: &mut dyn Machine,
        probes: Option<&ProbeRequests>,
    ) -> Result<Vec<String>, StartupError> {
        // The first final request changes nothing in a cluster that has no data yet.
        let request = workload.last(Turn { slot: 0, worker: 0, process: 0, is_down: false });
        let (connector, states) = (self.connector.clone(), RefCell::default());
        let blame = |node: usize, text: String| {
            let placed = &connector.machines.nodes()[node];
            let text = format!("{} {text}", placed.machine.name);
            startup_error(connector.config.file.nodes[node].line, text, &placed.log)
        };
        let last_error = RefCell::new(None);
        let late = || {
            let unserved = |node: usize| match SortedMap::get(&states.borrow(), &node) {
                Some(Readiness::Serving(_)) => None,
                Some(Readiness::Refusing(why, _) | Readiness::Starting(why)) => {
                    Some((node, why.clone()))
                }
                None => Some((node, "no response".to_owned())),
            };
            let (node, why) =
                connector.client_facing_nodes().into_iter().find_map(unserved).unwrap_or_default();
            last_error.replace(Some(why));
            blame(node, format!("served no {}", request.as_ref().map_or("request", |it| it.f)))
        };
        let ready =
            self.wait_for_step(connector.await_readiness(request.as_ref(), &states), late).await;
        ready.map_err(|mut problem| {
            let why = last_error
                .take()
                .map(|it| format!("; the client's last error was: {}", escape_for_display(&it)));
            problem.error.text.extend(why);
            if matches!(problem.kind, ErrorKind::Late) {
                problem.kind = classify_unready(&connector.config, &states.borrow());
            }
            problem
        })?;
        let mut followers = Vec::new();
        for (node, state) in states.take() {
            match (state, probes) {
                (Readiness::Serving(first), Some(probes)) => {
                    let search = connector.find_leftover_data(node, first, probes);
                    if let Some(data) = self.wait_for_requests(search).await? {
                        let data: String = data.to_string().chars().take(LINE_CHARS_MAX).collect();
                        let text = format!(
                            "has data before the test has written any: {}; remove what an earlier \
                             run left, or keep the data in {{dir}} or in a volume",
                            escape_for_display(&data)
                        );
                        return Err(blame(node, text).error.into());
                    }
                }
                (Readiness::Serving(_), None) => {}
                _ => followers.push(connector.config.plan.nodes[node].clone()),
            }
        }
        Ok(followers)
    }

    /// Waits until some node is the leader, if a fault is aimed at it.
    async fn await_leader(&mut self) -> Result<(), StartupError> {
        let connector = self.connector.clone();
        let RuntimeConfig { plan, file, leader, .. } = &*connector.config;
        let is_needed = plan.knobs.servers.boot.is_some_and(|boot| boot.awaits_leader)
            || plan.events.iter().any(|event| plan.targets_leader(event));
        let claimants = std::cell::Cell::new(0);
        // Such a command cannot tell the leader from the followers.
        let is_undiscerning = || {
            file.leader.is_some() && claimants.get() == connector.client_facing_nodes().len().max(2)
        };
        let found = async {
            while is_needed && (claimants.get() == 0 || is_undiscerning()) {
                sleep(2 * PORT_POLL_INTERVAL).await;
                claimants.set(leader.find_initial_leader(&connector).await);
            }
        };
        let late = || {
            let text = match (&file.leader, is_undiscerning()) {
                (None, _) => "no node became the leader",
                (_, true) => "the leader command succeeded on every node, and never on only one",
                (_, false) => "the leader command succeeded on no node",
            };
            match &file.leader {
                Some(it) => {
                    startup_error(it.line, text.to_owned(), &connector.config.command_log())
                }
                None => Error { line: 0, text: text.to_owned() }.into(),
            }
        };
        let _wait = Wait::begin("a leader");
        self.wait_for_step(found, late).await
    }
}

/// Returns the kind of error for nodes that have not served their first request in time.
fn classify_unready(config: &RuntimeConfig, states: &SortedMap<usize, Readiness>) -> ErrorKind {
    let refuses = |state: &Readiness| matches!(state, Readiness::Refusing(..));
    if config.file.operations.is_empty() || !states.values().any(refuses) {
        return ErrorKind::Late;
    }

    let has_browser = config.file.settings.get(BROWSER).is_some();
    ErrorKind::Refused {
        has_http_status: states.values().any(|state| state.status().is_some()),
        may_need_browser: !has_browser && states.values().any(Readiness::may_need_browser),
    }
}

/// Describes the problem if an adapter supports too few request types for a test.
fn find_unsupported_requests(config: &RuntimeConfig, abilities: &Capabilities) -> Option<String> {
    let supported = abilities.functions.as_ref()?;
    let is_supported = |name: &str| supported.iter().any(|it| it == name);
    if !config.file.operations.is_empty() {
        let name = &config.file.operations.iter().find(|it| !is_supported(&it.name))?.name;
        return Some(format!("the adapter does not list the operation {name} in its functions"));
    }
    let known: Vec<_> = config.workload.functions.iter().map(|it| it.name).collect();
    let (workload, names) = (config.workload.name, known.join(", "));
    (!known.into_iter().any(is_supported))
        .then(|| format!("the adapter supports none of {workload}'s requests: {names}"))
}
