//! Restarts the servers whose exits a policy covers, and detects crash loops.
//!
//! The World does not see these restarts, so a node keeps its incarnation through them.

use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use squall_machines::{Change, Exit, LaunchSpec, Status};
use squall_terminal::stop;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use super::RestartPolicy;
use crate::check::RECOVERY_TIME_MAX;
use crate::logs::Logs;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};

/// As in Docker, the delay before a restart doubles within this range, and begins again after a
/// server has run for [`STABLE_TIME`].
const DELAY_MIN: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(60);
const STABLE_TIME: Duration = Duration::from_secs(10);
/// A server that fails less often than this is not in a crash loop.
const PROBATION_MAX: Duration = Duration::from_secs(60);
/// A crash loop has at least this many consecutive failures after the last fault.
const CRASH_LOOP_FAILURES: u32 = 5;

/// The servers of each machine, and their recent exits.
pub(crate) struct Restarts {
    nodes: RefCell<Vec<NodeState>>,
    /// It is set once the cluster is ready for the load.
    pub(crate) logs: OnceCell<Rc<Logs>>,
    faults_ended_at: Cell<Option<Instant>>,
    /// The number of restarts since the cluster was ready.
    pub(crate) count: Cell<u64>,
}

#[derive(Clone, Default)]
struct NodeState {
    launches: Vec<LaunchSpec>,
    /// The incarnation that it is supposed to be running.
    incarnation: Option<u32>,
    /// The number of restarts in this incarnation.
    attempts: u64,
    /// The time of the latest restart, unless that is still due.
    restarted_at: Option<Instant>,
    delay: Duration,
    /// The number of consecutive short runs that have failed.
    failures: u32,
    /// The start of this incarnation.
    started_at: Option<Instant>,
    /// The uptime that ends a series of failures. It outlasts that of the previous failure.
    probation: Duration,
    /// The number of its commands that have finished, and need no restart.
    finished_commands: usize,
    is_looping: bool,
    /// Whether an exit has been passed on to the runtime.
    has_ended: bool,
}

impl NodeState {
    const fn is_down(&self) -> bool {
        self.attempts > 0 && self.restarted_at.is_none()
    }

    fn is_stable(&self) -> bool {
        self.restarted_at.is_some_and(|at| at.elapsed() >= self.probation)
    }
}

impl Restarts {
    pub(crate) fn new(machines: usize) -> Self {
        let running = NodeState { incarnation: Some(0), ..NodeState::default() };
        Self {
            nodes: RefCell::new(vec![running; machines]),
            logs: OnceCell::new(),
            faults_ended_at: Cell::new(None),
            count: Cell::new(0),
        }
    }

    pub(crate) fn launches(&self, node: usize) -> Vec<LaunchSpec> {
        self.nodes.borrow()[node].launches.clone()
    }

    pub(crate) fn set_launches(&self, node: usize, launches: Vec<LaunchSpec>) {
        let state = &mut self.nodes.borrow_mut()[node];
        state.launches = launches;
        state.started_at = Some(Instant::now());
    }

    pub(crate) fn incarnation(&self, node: usize) -> Option<u32> {
        self.nodes.borrow()[node].incarnation
    }

    /// Notes that a fault has killed or started a node, which cancels any restart.
    pub(crate) fn set_incarnation(&self, node: usize, incarnation: Option<u32>) {
        let state = &mut self.nodes.borrow_mut()[node];
        let launches = std::mem::take(&mut state.launches);
        *state = NodeState {
            launches,
            incarnation,
            started_at: Some(Instant::now()),
            ..NodeState::default()
        };
    }

    pub(crate) fn has_restarted(&self, node: usize) -> bool {
        self.nodes.borrow()[node].attempts > 0
    }

    /// Returns the number of consecutive failures, if a node has been given up as a crash loop.
    pub(crate) fn crash_loop_length(&self, node: usize) -> Option<u32> {
        let state = &self.nodes.borrow()[node];
        state.is_looping.then_some(state.failures)
    }

    /// Forgives the failures so far, which the faults may have caused, and ends their backoff.
    pub(crate) fn end_faults(&self) {
        self.faults_ended_at.set(Some(Instant::now()));
        for state in self.nodes.borrow_mut().iter_mut() {
            state.failures = state.failures.min(1);
            state.delay = state.delay.min(DELAY_MIN);
        }
    }
}

impl Connector {
    /// Makes `exits` receive only the exits that no policy covers.
    pub(crate) fn supervise(&self, exits: &mut UnboundedReceiver<Exit>) {
        if self.config.file.nodes.iter().all(|it| it.lifecycle.restart == RestartPolicy::Never) {
            return;
        }
        let (sender, uncovered) = unbounded_channel();
        let mut all = std::mem::replace(exits, uncovered);
        let this = self.clone();
        spawn_local(async move {
            while let Some(exit) = all.recv().await {
                if !this.try_restart(&exit) {
                    sender.send(exit).ok();
                }
            }
        });
    }

    /// Waits until each node that has failed has either stayed up or been given up. Returns
    /// whether none was given up.
    pub(crate) async fn await_stable_nodes(&self) -> bool {
        let any = |is_wanted: fn(&NodeState) -> bool| {
            self.restarts.nodes.borrow()[..self.mailboxes.len()].iter().any(is_wanted)
        };
        // Several nodes could keep each other from being stable at the same time.
        let deadline = Instant::now() + self.crash_loop_time() + 2 * (DELAY_MAX + PROBATION_MAX);
        while any(|it| it.failures > 0 && !it.has_ended && !it.is_stable())
            && Instant::now() < deadline
            && !stop::is_requested()
        {
            sleep(PORT_POLL_INTERVAL).await;
        }
        !any(|it| it.is_looping)
    }

    /// A server may fail until a lease expires. Only virtual time can afford to wait for that.
    fn crash_loop_time(&self) -> Duration {
        let least =
            if self.machines.simulation().is_some() { RECOVERY_TIME_MAX } else { Duration::ZERO };
        self.config.init_timeout().max(least)
    }

    /// Schedules a restart. Returns `false` if the runtime must handle the exit instead.
    fn try_restart(&self, exit: &Exit) -> bool {
        let Restarts { nodes, logs, faults_ended_at, .. } = &*self.restarts;
        let state = &mut nodes.borrow_mut()[exit.node];
        if state.incarnation != Some(exit.incarnation) || state.is_down() || state.has_ended {
            return state.is_down();
        }

        let policy = self.config.file.nodes[exit.node].lifecycle.restart;
        let has_failed = exit.status != Status::Code(0);
        if !has_failed && matches!(policy, RestartPolicy::OnFailure { .. }) {
            state.finished_commands += 1;
            if state.finished_commands < state.launches.len() {
                return true;
            }
        }

        let uptime =
            state.restarted_at.or(state.started_at).map_or(Duration::ZERO, |at| at.elapsed());
        if uptime >= STABLE_TIME {
            state.delay = Duration::ZERO;
        }
        if state.is_stable() {
            state.failures = 0;
        }
        state.probation = (2 * uptime).clamp(STABLE_TIME, PROBATION_MAX);
        state.failures = if has_failed { state.failures + 1 } else { 0 };
        state.is_looping = state.failures >= CRASH_LOOP_FAILURES
            && faults_ended_at.get().is_some_and(|at| at.elapsed() >= self.crash_loop_time());

        let is_covered = match policy {
            RestartPolicy::Never => false,
            RestartPolicy::Always => true,
            RestartPolicy::OnFailure { attempts_max } => {
                has_failed && state.attempts < attempts_max
            }
        };
        let is_hopeless = match logs.get() {
            Some(logs) => logs.damaged.borrow().contains(&exit.node),
            None => exit.status.start_error().is_some(),
        };
        state.has_ended = !is_covered || is_hopeless || state.is_looping;
        if state.has_ended {
            return false;
        }

        state.attempts += 1;
        state.finished_commands = 0;
        state.restarted_at = None;
        state.delay = (2 * state.delay).clamp(DELAY_MIN, DELAY_MAX);
        self.report_covered_exit(exit);
        self.queue_change(exit.node, Change::Kill { loses_power: false });
        spawn_local(self.clone().restart_after_delay(exit.node, exit.incarnation));
        true
    }

    fn report_covered_exit(&self, exit: &Exit) {
        let text = format!("ends with {}, and its policy restarts it", exit.status);
        if let Some(logs) = self.restarts.logs.get().filter(|_| exit.node < self.mailboxes.len()) {
            self.restarts.count.update(|count| count + 1);
            logs.append_marker(exit.node, &text);
            if exit.status != Status::Code(0) {
                self.errors.record_crash(exit.node);
            }
            logs.add_line_to_trace(exit.node, &format!("[squall] the server {text}"));
        }
        if let Some(simulation) = self.machines.simulation() {
            simulation.record_exit(exit.node, text);
        }
    }

    async fn restart_after_delay(self, node: usize, incarnation: u32) {
        let exited_at = Instant::now();
        while exited_at.elapsed() < self.restarts.nodes.borrow()[node].delay {
            sleep(DELAY_MIN).await;
        }
        if self.restarts.incarnation(node) == Some(incarnation) {
            self.restarts.nodes.borrow_mut()[node].restarted_at = Some(Instant::now());
            let launches = self.restarts.launches(node);
            self.queue_change(node, Change::Start { incarnation, launches });
        }
    }

    fn queue_change(&self, node: usize, change: Change) {
        let machines = Rc::clone(&self.machines);
        self.queues.push(node, async move {
            machines.apply_change(node, change).await;
            machines.wait_for_changes(node).await;
        });
    }
}
