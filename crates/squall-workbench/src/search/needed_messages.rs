//! Tests by replay whether a violation needs certain messages.
//!
//! The budget counts runs and trace lines, so the result is the same on every machine.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use squall_node::Launcher;
use squall_view::MessageKey;
use squall_world::{Bounds, ClockKind, Edit, MessageSelector, Plan, World};

use crate::run::determinism::SharedBuffer;
use crate::run::runner::Runner;
use crate::run::trace_header;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};
use crate::verdict::results::RunVerdict;

const REPLAYS_MAX: u64 = 30;
/// A run that is too long for this many replays gets none. Almost any change would avoid its
/// violation by chance.
const REPLAYS_MIN: u64 = 8;
/// Maximum number of trace lines in all replays together, with programs and with built-in nodes.
const PROGRAM_LINES_MAX: u64 = 100_000;
const BUILT_IN_LINES_MAX: u64 = 400_000;
/// Starting a program counts as this many lines.
const START_LINES: u64 = 300;

/// Returns the plan in which these messages are also dropped. Of a copy, only the copy is.
#[must_use]
pub fn without_messages(plan: &Plan, messages: &[MessageKey]) -> Plan {
    let drop = |it: &MessageKey| {
        let [from, to, name] = [&it.from, &it.to, &it.name].map(String::clone);
        Edit::Drop(MessageSelector { from, to, name, k: it.link })
    };
    let mut plan = Plan { expect: None, ..plan.clone() };
    plan.edits.extend(messages.iter().filter(|it| !it.is_copy).map(drop));
    for MessageKey { from, to, name, link, .. } in messages.iter().filter(|it| it.is_copy) {
        plan.knobs.late.retain(|late| {
            let is_same = late.from == *from && late.to == *to && late.name == *name;
            !(is_same && late.k == *link && late.copy)
        });
    }
    plan
}

/// Replays one failing run without some of its messages.
pub(crate) struct MessageTester<'a> {
    plan: &'a Arc<Plan>,
    hash: u64,
    own_node: Option<&'a Launcher>,
    stop: &'a AtomicBool,
    replays_left: u64,
    /// A runner that has reproduced the run.
    runner: Option<Runner>,
}

impl<'a> MessageTester<'a> {
    pub(crate) fn new(
        (plan, checked): (&'a Arc<Plan>, &CheckedRun),
        own_node: Option<&'a Launcher>,
        stop: &'a AtomicBool,
    ) -> Self {
        let starts = (plan.nodes.len() + plan.events.len()) as u64;
        let affordable = REPLAYS_MAX.min(match plan.has_program() {
            true => PROGRAM_LINES_MAX / (checked.last.1 + starts * START_LINES),
            false => BUILT_IN_LINES_MAX / checked.last.1.max(1),
        });
        // Each run of a program that hangs takes seconds.
        let is_possible =
            plan.clock == ClockKind::Virtual && !plan.has_servers() && !checked.has_hung();
        let replays_left = if is_possible && affordable >= REPLAYS_MIN { affordable } else { 0 };
        Self { plan, hash: checked.hash, own_node, stop, replays_left, runner: None }
    }

    /// Returns whether nothing fails without the messages, or `None` if that cannot be tested.
    pub(crate) fn passes_without(&mut self, messages: &[MessageKey]) -> Option<bool> {
        let plan = Arc::new(without_messages(self.plan, messages));
        let checked = run(self.take_replay()?, &plan)?;
        let has_failed = matches!(checked.verdict, RunVerdict::Broken | RunVerdict::NodeError);
        (!self.stop.load(Ordering::Relaxed)).then_some(!has_failed)
    }

    /// Returns the trace of the run without its faults, if it has any.
    pub(crate) fn calm_trace(&mut self) -> Option<String> {
        let mut plan = Plan { events: Vec::new(), edits: Vec::new(), ..Plan::clone(self.plan) };
        plan.knobs.late.clear();
        let plan = Some(Arc::new(plan)).filter(|it| it != self.plan)?;
        let record = |mut world: World| {
            let trace = SharedBuffer::default();
            world.record(Box::new(trace.clone()), &trace_header(&plan));
            world.run();
            trace.text()
        };
        self.take_replay()?.run(&plan, Bounds::WORKBENCH, record).ok()
    }

    fn take_replay(&mut self) -> Option<&Runner> {
        self.replays_left = self.replays_left.checked_sub(1)?;
        if self.runner.is_none() {
            let runners = [true, false].map(|it| Runner::new(it, self.own_node.cloned()));
            let is_exact = |it: &Runner| run(it, self.plan).is_some_and(|it| it.hash == self.hash);
            self.runner = runners.into_iter().find(is_exact);
            self.replays_left *= u64::from(self.runner.is_some());
        }
        self.runner.as_ref()
    }
}

fn run(runner: &Runner, plan: &Arc<Plan>) -> Option<CheckedRun> {
    let report = runner.run(plan, Bounds::WORKBENCH, World::run).ok()?;
    Some(check_run_without_minimizing(plan, report))
}
