//! Ends a simulated run whose servers keep running without getting anywhere.
//!
//! Virtual time bounds every wait, but a second of it can take many seconds to simulate. So the
//! messages between servers have a limit too, which makes the work of a run repeatable and finite.

use squall_machines::{Storm, StormLimit};
use squall_world::Finding;
use squall_world::real::{MESSAGE_STORM, NOT_READY};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::new_finding;
use crate::runtime::{Observations, RuntimeCommand, finding_output};
use crate::sessions::Connector;
use crate::simulated::simulation_failure;
use crate::waits::show_simulated_time;

/// The default limit on messages in a row. Two nodes need at least eight minutes to reach it.
const MESSAGES_MAX: u64 = 1_000_000;
/// The default limit on repetitions. A test of the default length survives a busy polling loop.
const REPETITIONS_MAX: u64 = 100_000;
/// The default limit on repetitions while all ports are open, but no client has been served.
const UNREADY_REPETITIONS_MAX: u64 = 10_000;

/// The reason why a run ends early.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Livelock {
    Storm,
    NotReady,
}

impl Connector {
    /// Sets the limit for storms, in a simulation.
    pub(crate) fn limit_storms(&self, awaits_readiness: bool) {
        let limit = match self.config.plan.knobs.checks.storm_limit {
            Some(messages) => StormLimit::new(messages, messages),
            None if awaits_readiness => StormLimit::new(MESSAGES_MAX, UNREADY_REPETITIONS_MAX),
            None => StormLimit::new(MESSAGES_MAX, REPETITIONS_MAX),
        };
        if let Some(simulation) = self.machines.simulation() {
            simulation.set_storm_limit(limit);
        }
    }

    pub(crate) fn show_progress(&self) {
        if let Some(simulation) = self.machines.simulation() {
            show_simulated_time(simulation.now_ms());
        }
    }

    /// Waits for a storm, which in real time is forever.
    pub(crate) async fn wait_for_storm(&self) -> Finding {
        match self.machines.simulation() {
            Some(simulation) => self.describe_storm(simulation.wait_for_storm().await),
            None => std::future::pending().await,
        }
    }

    pub(crate) fn describe_storm(&self, storm: Storm) -> Finding {
        let Storm { nodes, messages, duration_ms, .. } = storm;
        let [first, second] = nodes.map(|node| &self.machines.nodes()[node].machine.name);
        let what = format!(
            "message storm: {first} and {second} exchanged {messages} messages in {duration_ms} \
             ms, without a pause"
        );
        let help = "look for a request that is repeated as soon as its response arrives; if this \
                    traffic is intended, raise storm_limit in the cluster file";
        new_finding(MESSAGE_STORM, first.clone(), what, String::new(), help)
    }

    /// Returns the finding for a step of the start-up that has timed out on a node.
    pub(crate) fn describe_unready(&self, node: usize, problem: &str) -> Finding {
        let name = self.machines.nodes()[node].machine.name.clone();
        let what = format!("the servers ran, but never became ready: {problem}");
        let help = "find out from their calls and logs what they are waiting for";
        new_finding(NOT_READY, name, what, String::new(), help)
    }

    /// Adds a finding to the servers' activity, where it ends the story. Returns its node's index.
    pub(crate) fn record_livelock(&self, finding: &Finding) -> usize {
        let mut names = self.machines.nodes().iter().map(|node| &node.machine.name);
        let node = names.position(|name| *name == finding.node).expect("the finding names a node");
        if let Some(simulation) = self.machines.simulation() {
            simulation.record_failure(simulation.now_ms(), node, finding.what.clone());
        }
        node
    }

    /// Passes a finding to the World, which then ends the run.
    pub(crate) fn end_run(&self, finding: Finding) {
        // A helper is not a node of the World.
        let node = self.record_livelock(&finding).min(self.mailboxes.len() - 1);
        let is_storm = finding.code == MESSAGE_STORM;
        self.livelock.set(Some(if is_storm { Livelock::Storm } else { Livelock::NotReady }));
        self.mailboxes[node].push_output(None, finding_output(node, finding));
    }

    /// Takes the place of a cluster that is not ready, and ignores the World until it has ended.
    pub(crate) async fn await_stop(
        self,
        mut commands: UnboundedReceiver<RuntimeCommand>,
    ) -> Observations {
        while !matches!(commands.recv().await, None | Some(RuntimeCommand::Stop(_))) {}

        let simulation = self.machines.simulation().expect("only simulated start-ups are judged");
        Observations {
            failure: simulation_failure(simulation),
            digest: Some(simulation.digest()),
            ..Observations::default()
        }
    }
}
