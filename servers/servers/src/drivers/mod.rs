//! Runs a cluster file's drivers and the commands of its test template, on the guest.
//!
//! A *lane* runs one command at a time, from the start of the load until its end.

mod invocation;
mod logs;
mod output;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use squall_collections::SortedMap;
use squall_machines::{Change, LaunchSpec};
use squall_node::{Random, draw_key};
use squall_terminal::stop;
use squall_world::Finding;
use squall_world::real::{DRIVER_RUNS, DRIVER_UNFINISHED, SKIPPED_TESTS};
use tokio::sync::RwLock;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

pub use self::invocation::runner_variables;
pub use self::logs::last_driver_outputs;
pub use self::output::{TestCounts, TestOutput};
use crate::file::{Driver, Role};
use crate::new_finding;
use crate::runtime::Observations;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};

/// The name of the guest in findings and stories.
pub(crate) const GUEST_NAME: &str = "driver";
const DOMAIN: u64 = 0x6472_6976_6572_0001;
/// The number of a template's drivers that can run at once.
const TEMPLATE_LANES: usize = 3;
/// A simulated command takes almost no time, so a lane pauses for up to this long between two, or
/// for up to a third of the time so far.
const PAUSE_MS_MAX: u64 = 600;
/// Installs `$ANTITHESIS_STOP_FAULTS`. A plan's faults are fixed, so it waits for their end.
const INSTALL_STOP_FAULTS: &str = r#"printf '%s\n' '#!/bin/sh' \
    'until [ -e "$0.done" ]; do sleep 0.5; done' > stop-faults && chmod +x stop-faults"#;

pub(crate) struct Drivers {
    connector: Connector,
    /// A serial driver holds it exclusively, and parallel ones share it.
    exclusion: RwLock<()>,
    lanes: Cell<u64>,
    /// The commands that are running.
    running: RefCell<Vec<Driver>>,
    has_load_ended: Cell<bool>,
    /// Whether squall is killing the commands, whose exits then mean nothing.
    is_killing: Cell<bool>,
    successes: Cell<u64>,
    /// The most tests that one run of each driver has skipped.
    skipped_tests: RefCell<SortedMap<String, u64>>,
    /// The first failure. No command starts after it.
    failure: RefCell<Option<Finding>>,
}

impl Drivers {
    /// Runs a template's `first_` command. Returns `None` if the file has no drivers.
    pub(crate) async fn prepare(connector: Connector) -> Option<Rc<Self>> {
        connector.config.file.drivers.list.first()?;
        let this = Rc::new(Self {
            connector,
            exclusion: RwLock::new(()),
            lanes: Cell::new(0),
            running: RefCell::default(),
            has_load_ended: Cell::new(false),
            is_killing: Cell::new(false),
            successes: Cell::new(0),
            skipped_tests: RefCell::default(),
            failure: RefCell::default(),
        });
        this.run_helper(&format!("{INSTALL_STOP_FAULTS} && : > stop-faults.done")).await;
        if let Some(first) = this.choose_first_command() {
            this.run_to_end(&first).await;
        }
        this.successes.set(0);
        this.run_helper("rm stop-faults.done").await;
        if let Some(simulation) = this.connector.machines.simulation() {
            simulation.include_guest();
        }
        Some(this)
    }

    pub(crate) fn begin_load(self: &Rc<Self>) {
        for driver in &self.connector.config.file.drivers.list {
            if let Role::Plain { count, .. } = driver.role {
                (0..count).for_each(|_| self.start_lane(vec![driver.clone()]));
            }
        }
        let repeated = self.with_roles(&[Role::Parallel, Role::Serial]);
        let singletons = self.with_roles(&[Role::Singleton]);
        if self.random(0, 0).below((repeated.len() + singletons.len()) as u64)
            < singletons.len() as u64
        {
            self.start_lane(singletons);
        } else {
            (0..TEMPLATE_LANES).for_each(|_| self.start_lane(repeated.clone()));
        }
        self.start_lane(self.with_roles(&[Role::Anytime]));
    }

    pub(crate) fn end_load(&self) {
        self.has_load_ended.set(true);
    }

    /// Ends the running commands, and runs a template's last ones.
    pub(crate) async fn finish(self: &Rc<Self>) {
        let machines = &self.connector.machines;
        self.run_helper(": > stop-faults.done").await;
        let last = self.with_roles(&[Role::Eventually, Role::Finally]);
        let role = self.random(0, u64::MAX).pick(&last).map(|it| it.role);
        // Adapters run on the guest too, and must survive.
        if role == Some(Role::Eventually) && self.connector.adapters.is_empty() {
            let guest = machines.client_machine();
            self.wait_for_commands(|it| matches!(it.role, Role::Plain { .. })).await;
            self.is_killing.set(true);
            machines.apply_change(guest, Change::Kill { loses_power: false }).await;
            machines.wait_for_changes(guest).await;
        }
        self.wait_for_commands(|_| true).await;
        self.is_killing.set(false);
        if let Some(simulation) = machines.simulation() {
            simulation.end_delays();
        }
        for driver in last.iter().filter(|it| Some(it.role) == role) {
            self.run_to_end(driver).await;
        }
    }

    pub(crate) fn report(&self, seen: &mut Observations) {
        seen.findings.extend(self.failure.borrow().clone());
        seen.marks.push((DRIVER_RUNS.to_owned(), self.successes.get()));
        let skipped = self.skipped_tests.borrow().values().sum();
        seen.marks.extend((skipped > 0).then(|| (SKIPPED_TESTS.to_owned(), skipped)));
    }

    fn choose_first_command(&self) -> Option<Driver> {
        let config = &self.connector.config;
        let commands = self.with_roles(&[Role::First]);
        let planned = config.plan.knobs.servers.first_command.as_deref();
        let named = commands.iter().find(|command| Some(command.name.as_str()) == planned);
        named.or_else(|| Random::new(config.boot_seed()).pick(&commands)).cloned()
    }

    fn with_roles(&self, roles: &[Role]) -> Vec<Driver> {
        let all = self.connector.config.file.drivers.list.iter();
        all.filter(|it| roles.contains(&it.role)).cloned().collect()
    }

    /// Returns a lane's random numbers at a time. They do not depend on later parts of the plan.
    fn random(&self, lane: u64, at_ms: u64) -> Random {
        let plan = &self.connector.config.plan;
        let reseed = plan.knobs.servers.reseeds.iter().rfind(|it| it.at_us / 1_000 <= at_ms);
        Random::new(draw_key(reseed.map_or(plan.seed, |it| it.seed), DOMAIN, lane, at_ms))
    }

    fn start_lane(self: &Rc<Self>, choices: Vec<Driver>) {
        self.lanes.update(|count| count + 1);
        spawn_local(Rc::clone(self).run_lane(self.lanes.get(), choices));
    }

    async fn run_lane(self: Rc<Self>, lane: u64, choices: Vec<Driver>) {
        let begun = Instant::now();
        // The first reseed must come first.
        sleep(Duration::from_millis(1)).await;
        for round in 1.. {
            let at_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(0);
            let mut random = self.random(lane, at_ms);
            let Some(driver) = random.pick(&choices) else { return };
            let guards = match driver.role {
                Role::Serial => (None, Some(self.exclusion.write().await)),
                Role::Parallel => (Some(self.exclusion.read().await), None),
                _ => (None, None),
            };
            if self.has_load_ended.get() || self.failure.borrow().is_some() {
                return;
            }
            self.invoke(driver, lane, round).await;
            drop(guards);
            if matches!(driver.role, Role::Singleton | Role::Plain { repeats: false, .. }) {
                return;
            }
            let is_simulated = self.connector.machines.simulation().is_some();
            let pause_ms = random.below(PAUSE_MS_MAX.max(at_ms / 3)) * u64::from(is_simulated);
            sleep(PORT_POLL_INTERVAL + Duration::from_millis(pause_ms)).await;
        }
    }

    async fn run_to_end(self: &Rc<Self>, driver: &Driver) {
        if self.failure.borrow().is_none() {
            let this = Rc::clone(self);
            let driver = driver.clone();
            spawn_local(async move { this.invoke(&driver, 1, 1).await });
            sleep(Duration::from_millis(1)).await;
            self.wait_for_commands(|_| true).await;
        }
    }

    async fn wait_for_commands(&self, is_awaited: fn(&&Driver) -> bool) {
        let limit = self.connector.config.file.drivers.timeout;
        let begun = Instant::now();
        let awaited = || self.running.borrow().iter().find(is_awaited).map(|it| it.name.clone());
        while let Some(name) = awaited().filter(|_| self.failure.borrow().is_none()) {
            if begun.elapsed() > limit || stop::is_requested() {
                let seconds = begun.elapsed().as_secs();
                let what = format!("{name} was still running after {seconds} s without faults");
                let help = "raise driver_timeout, or define a long-running program as a node";
                let finding = new_finding(DRIVER_UNFINISHED, name, what, String::new(), help);
                self.failure.replace(Some(finding));
            }
            sleep(PORT_POLL_INTERVAL).await;
            self.connector.poll_sdk();
        }
    }

    /// Runs a short command of squall's own in the guest's directory.
    async fn run_helper(&self, command: &str) {
        let Connector { config, machines, .. } = &self.connector;
        let launch = LaunchSpec {
            command: command.to_owned(),
            env: Vec::new(),
            cwd: machines.guest_dir().to_owned(),
            log: "/dev/null".into(),
        };
        let run = machines.run(machines.client_machine(), launch);
        // It fails only if the guest is gone, which the drivers then report.
        tokio::time::timeout(config.init_timeout(), run).await.ok();
    }
}
