//! A cluster that replicates a `JobBoard` in a World.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use squall_history::trace::Role;
use squall_node::{ActorId, Duration, Moment, Roster, Rules};
use squall_replica::{Options, Replicated};
use squall_world::{
    Bounds, Factory, Host, HostInput, InProcess, LifecycleChange, Notice, Outputs, Plan, Progress,
    Report, World,
};

use crate::board::JobBoard;
use crate::clients::{ClientHost, CompletedRequest, SimClient};

/// Wraps the node in a runtime that treats a `bye` message as the client closing its connection.
struct DisconnectingHost(InProcess<Replicated<JobBoard>>);

impl Host for DisconnectingHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        let input = match input {
            HostInput::Message { envelope, name: "bye", .. } => {
                HostInput::Notice { node: envelope.src, notice: Notice::Exited }
            }
            input => input,
        };
        self.0.step(at, input, out)
    }

    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        incarnation: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        self.0.life(at, actor, incarnation, out)
    }

    fn has_disk(&self) -> bool {
        self.0.has_disk()
    }

    fn harm(&mut self, harm: squall_world::faults::DiskFault, key: u64) -> bool {
        self.0.harm(harm, key)
    }

    fn heal(&mut self) {
        self.0.heal();
    }

    fn has_clock(&self) -> bool {
        self.0.has_clock()
    }

    fn skew(&mut self, now: squall_node::Instant, skew: squall_world::faults::Skew) {
        self.0.skew(now, skew);
    }

    fn end_sync(&mut self) {
        self.0.end_sync();
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

/// The configuration of a run: cluster size, faults and duration.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) seed: u64,
    pub(crate) nodes: usize,
    pub(crate) events: Vec<Value>,
    /// The length of the phase with faults, which is followed by `recovery_phase_ms` without
    /// faults.
    pub(crate) fault_phase_ms: u64,
    pub(crate) recovery_phase_ms: u64,
    /// Whether the network never duplicates a message.
    pub(crate) never_duplicates: bool,
}

impl Scenario {
    pub(crate) fn node_names(&self) -> Vec<String> {
        (0..self.nodes).map(|at| format!("n{at}")).collect()
    }

    /// Runs the given clients against the cluster.
    pub(crate) fn run(&self, people: Vec<SimClient>) -> (Vec<CompletedRequest>, Report) {
        let mut events = self.events.clone();
        for (at, event) in events.iter_mut().enumerate() {
            event["id"] = json!(at + 1);
        }
        let plan = json!({
            "format": "squall-plan", "v": 1, "generator": 1, "workload": "board",
            "seed": format!("0x{:x}", self.seed), "clock": "virtual", "nodes": self.node_names(),
            "network": { "latency_us": 1_000, "dist": "uniform" },
            "disk": { "sync_us": [200, 1_000], "read_us": [0, 0] },
            "phases": { "main_ms": self.fault_phase_ms, "recovery_ms": self.recovery_phase_ms },
            "ops": { "from": 0, "to": 0, "gap_max_ns": 0 },
            "events": events, "edits": [],
        });
        let plan = Arc::new(Plan::parse(&plan.to_string()).unwrap());
        let nodes = plan.nodes.iter().map(|name| (name.as_str(), Role::Node));
        let members: Vec<_> = nodes.chain([("nemesis", Role::Fault)]).collect();
        let mut world = World::new(Arc::clone(&plan), &members, Bounds::SWARM).unwrap();
        let roster: Arc<Roster> = Arc::new(world.roster());
        let actor = |at: usize| ActorId(u32::try_from(at).unwrap());
        let all: Arc<[ActorId]> = (0..self.nodes).map(actor).collect();
        let mut options = Options { is_once: self.never_duplicates, ..Options::standard() };
        options.snapshot_entries = 60;
        options.raft.catch_up = 20;
        options.patience = Duration::from_secs(3);
        for me in (0..self.nodes).map(actor) {
            let options = options.clone();
            let factory: Factory<Replicated<JobBoard>> =
                Arc::new(move || Replicated::new(options.clone()));
            let (names, members) = (Arc::clone(&roster), Arc::clone(&all));
            let node = InProcess::new(me, names, members, factory, Rules::default());
            world.assign_host(me, Box::new(DisconnectingHost(node)));
        }
        let told = Arc::new(Mutex::new(Vec::new()));
        let first = actor(members.len());
        let ends = [self.fault_phase_ms, self.recovery_phase_ms];
        let crowd = ClientHost::new(first, self.nodes, people, ends, Arc::clone(&told));
        world.assign_client_host(Box::new(crowd));
        let report = world.run();
        assert!(report.findings.is_empty(), "seed {}: {:?}", self.seed, report.findings);
        let told = told.lock().unwrap().clone();
        (told, report)
    }
}
