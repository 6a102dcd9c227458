//! A World in virtual time, together with its trace so far.

use std::sync::Arc;

use squall_workbench::RunError;
use squall_world::{Plan, World};

use super::watch::Watch;

/// How soon after the start of the main phase a run can be changed, in ns.
const BEGUN_NS: u64 = 1_000_000;

/// A World that has been simulated up to a certain time.
#[derive(Debug)]
pub(super) struct Stage {
    pub(super) plan: Arc<Plan>,
    pub(super) world: World,
    pub(super) watch: Watch,
    /// The time up to which all events have been processed, in ns since the start.
    pub(super) known_ns: u64,
}

impl Stage {
    /// Runs `plan` up to the start of its main phase.
    pub(super) fn new(plan: &Arc<Plan>) -> Result<Self, RunError> {
        let mut world = squall_workbench::build(plan)?;
        let header = squall_workbench::header(plan);
        let watch = Watch::new(&header, &plan.nodes);
        world.record(Box::new(watch.inbox.clone()), &header);
        world.boot();
        while world.main_ns().is_none() && world.end().is_none() {
            world.turn();
        }
        // At this point the clients have started, but nothing else has happened.
        let known_ns = world.now_ns() + BEGUN_NS;
        let mut stage = Self { plan: Arc::clone(plan), world, watch, known_ns };
        stage.run(known_ns);
        Ok(stage)
    }

    /// Returns a copy, or `None` if the nodes cannot be cloned.
    pub(super) fn fork(&self) -> Option<Self> {
        let (mut world, watch) = (self.world.fork()?, self.watch.fork());
        world.record_on(Box::new(watch.inbox.clone()));
        Some(Self { plan: Arc::clone(&self.plan), world, watch, known_ns: self.known_ns })
    }

    /// Processes all events before `until_ns`.
    pub(super) fn run(&mut self, until_ns: u64) {
        self.world.run_until(until_ns);
        self.world.flush_trace();
        self.watch.read();
        self.known_ns = self.known_ns.max(until_ns);
    }

    /// Runs to the end.
    pub(super) fn run_on(&mut self) {
        while self.world.end().is_none() {
            self.world.turn();
        }
        self.run(self.world.now_ns() + 1);
    }

    /// Switches to an extended version of the plan.
    pub(super) fn amend(&mut self, plan: &Arc<Plan>) -> Result<(), String> {
        self.world.amend(plan).map_err(|error| error.to_string())?;
        self.plan = Arc::clone(plan);
        Ok(())
    }

    /// Converts ns since the start to plan time: µs since the start of the main phase, rounded up.
    pub(super) fn plan_us(&self, at_ns: u64) -> u64 {
        at_ns.saturating_sub(self.main_ns()).div_ceil(1_000)
    }

    /// Converts plan time to ns since the start.
    pub(super) fn at_ns(&self, plan_us: u64) -> u64 {
        self.main_ns() + plan_us * 1_000
    }

    fn main_ns(&self) -> u64 {
        self.world.main_ns().unwrap_or(0)
    }
}
