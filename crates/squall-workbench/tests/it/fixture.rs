//! Test helpers that build settings as `squall test` does, and run one seed with its trace.

use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;
use squall_workbench::nodes::NODES;
use squall_workbench::{CheckedRun, Settings, TOPOLOGIES, check_run, plan, run};
use squall_world::Plan;
use squall_world::faults::find;

/// Returns the default settings: five nodes, 20 operations per second for ten seconds, and a fault
/// starting or ending every second.
pub(crate) fn settings(node: &str) -> Settings {
    let node = NODES.iter().find(|known| known.name == node).unwrap();
    let grid = TOPOLOGIES.iter().find(|shape| shape.name == "grid").unwrap();
    Settings { topology: grid, ..Settings::for_built_in(node) }
}

pub(crate) fn node_names(count: u64) -> Vec<String> {
    (0..count).map(|n| format!("n{n}")).collect()
}

/// Returns `settings` with the named faults.
pub(crate) fn with_faults(faults: &[&str], settings: Settings) -> Settings {
    Settings { faults: faults.iter().map(|name| find(name).unwrap()).collect(), ..settings }
}

/// Returns `settings` with `count` nodes and the default number of clients per node.
pub(crate) fn with_nodes(count: u64, settings: Settings) -> Settings {
    let concurrency = settings.workload.concurrency_per_node * count;
    Settings { nodes: node_names(count), concurrency, ..settings }
}

pub(crate) fn generate_plan(settings: &Settings, seed: u64) -> Arc<Plan> {
    Arc::new(plan(settings, seed))
}

/// Runs a plan and checks the result.
pub(crate) fn run_and_check(plan: &Arc<Plan>) -> CheckedRun {
    check_run(plan, run(plan, None).unwrap())
}

/// Runs a plan and returns the lines of its trace, without the header.
pub(crate) fn run_and_trace(plan: &Arc<Plan>) -> Vec<Value> {
    let sink = Sink::default();
    run(plan, Some(Box::new(sink.clone()))).unwrap();
    sink.lines()
}

/// A writer that collects its output in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sink(Rc<RefCell<Vec<u8>>>);

impl Sink {
    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.0.borrow().clone()).unwrap()
    }

    pub(crate) fn lines(&self) -> Vec<Value> {
        let text = self.text();
        text.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
