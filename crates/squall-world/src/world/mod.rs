//! The engine: one event queue and one loop, for both virtual and wall time.
//!
//! The loop handles one event at a time. It pops the event, drops it if it is obsolete, passes it
//! to the host of its actor, executes the host's outputs *in the order in which they were
//! produced*, and folds both into the hash. The engine alone controls time, event order, randomness
//! and the network.

mod amend;
mod assertions;
mod disks;
mod dispatch;
mod event_loop;
mod late;
mod lifecycle;
mod message_faults;
mod message_storm;
mod monitoring;
mod network;
mod outputs;
mod pause;
mod printed_messages;
mod read_latency;
mod real_network;
mod replicas;
mod report;
mod request_tracker;
mod service_time;
mod shown_state;
mod steering;
mod timed_edits;
mod triggers;
mod twins;
mod write_faults;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::io::Write;
use std::sync::Arc;

use squall_collections::SortedMap;
use squall_history::trace::{Header, Role};
use squall_node::{ActorId, Effect, Lineage, Position, Roster, Token};

use self::late::LateDeliveries;
use self::network::{DeliveryState, LinkIndex, Network, Route};
use self::timed_edits::{HeldMessage, MatchedEdit};
use self::triggers::Triggers;
use crate::clock::{Clock, LoopWaker};
use crate::faults::{DiskFailureMode, FaultAction};
use crate::host::{Finding, Host, Outputs, Phase};
use crate::journal::{ActorFragments, RollingHash, TraceWriter};
use crate::latency::Latency;
use crate::plan::{ClockKind, EventPlan, Plan, PlanError};
use crate::queue::{EventQueue, SLOTS_MAX, Slot};
use crate::real::RealNetwork;
use crate::{Envelope, Twins};

use self::outputs::UNSOLICITED;

pub use self::network::{CUT_MESSAGES, Counts, Net};
pub use self::report::{End, HistoryRecord, LifecycleTransition, RecordKind, Report};
pub use self::steering::Observation;

const DOMAIN_START: u64 = 0x7374_6172_7400_0001;
const DOMAIN_FAULT: u64 = 0x6661_756c_7400_0001;
const DOMAIN_POWER: u64 = 0x706f_7765_7200_0001;

/// Limits at which a run is aborted. Each field documents what happens when its limit is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Maximum number of events in a run. Exceeding it ends the run with [`End::EventStorm`].
    pub events_max: u64,
    /// Maximum number of events at one instant of virtual time. Exceeding it ends the run with
    /// [`End::InstantStorm`].
    pub instant_events_max: u64,
    /// Maximum number of queued events. Exceeding it ends the run with [`End::QueueFull`]. A small
    /// queued message takes about 200 bytes.
    pub queue_max: usize,
    /// Maximum total size of the bodies of in-flight messages. Exceeding it ends the run with
    /// [`End::QueueFull`].
    pub body_bytes_max: usize,
    /// Maximum number of in-flight messages on one directed link. Further messages are dropped.
    pub link_queue_max: u32,
}

impl Bounds {
    /// The limits for a workbench run. The queue stays under 1 GB of memory.
    pub const WORKBENCH: Self = Self {
        events_max: 50_000_000,
        instant_events_max: 1_000_000,
        queue_max: 4_000_000,
        body_bytes_max: 256 << 20,
        link_queue_max: 1_000_000,
    };
    /// The limits for each of many short runs.
    pub const SWARM: Self = Self { events_max: 400_000, ..Self::WORKBENCH };
}

/// The queue limit must be reached long before the slots run out, even if one step schedules many
/// events.
const _: () = assert!(Bounds::WORKBENCH.queue_max < SLOTS_MAX / 4);

/// A function that describes a binary message in human-readable form, given its name and body. It
/// returns `None` for unknown messages.
pub type Describe = fn(&str, &[u8]) -> Option<String>;

/// Whether a run's per-event hashes are recorded, or compared with those of another run.
#[derive(Clone, Debug, Default)]
pub enum Chain {
    /// Hashes are neither recorded nor compared.
    #[default]
    Off,
    /// One hash is recorded per event.
    Keep(Vec<u64>),
    /// Hashes are compared, and the run stops at the first difference.
    Compare {
        /// The hashes of the other run.
        hashes: Arc<[u64]>,
        /// The number of hashes compared so far.
        compared: usize,
    },
}

/// A scheduled event.
#[derive(Clone, Debug)]
enum Event {
    Deliver {
        envelope: Envelope,
        sent: u64,
        /// The kind of route that the message takes.
        route: Route,
        transit: DeliveryState,
        link: LinkIndex,
        /// The line number in the sender's stdout, or 0 if the sender is not a process.
        line_no: u32,
    },
    Timer {
        actor: ActorId,
        incarnation: u32,
        token: Token,
        armed: u64,
        lineage: Lineage,
        name: Option<Box<str>>,
    },
    Synced {
        actor: ActorId,
        incarnation: u32,
        upto: Position,
        cause: u64,
        lineage: Lineage,
        /// The trace line that has already reported the sync, if it completed while the node was
        /// busy.
        told: Option<u64>,
    },
    /// A step's disk reads have completed, so its deferred effects are executed.
    ReadsCompleted {
        actor: ActorId,
        incarnation: u32,
        effects: Vec<Effect>,
        cause: u64,
    },
    /// A node that halted because of its disk may restart.
    RestartHalted {
        actor: ActorId,
        cause: u64,
    },
    /// A paused node resumes.
    Resume {
        actor: ActorId,
        incarnation: u32,
        cause: u64,
    },
    FaultBegin {
        fault: usize,
        cause: Option<u64>,
    },
    /// An edit of the plan applies to an in-flight message.
    ApplyEdit(Box<MatchedEdit>),
    /// A late delivery of the plan is due.
    LateDelivery(usize),
    /// A fault's trigger is armed.
    ArmTrigger(usize),
    FaultEnd(usize),
}

/// The lifecycle state of an actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Up,
    Down,
    Exited,
    Gone,
}

#[derive(Clone, Debug)]
struct Actor {
    name: Arc<str>,
    /// The precomputed trace fragments for the actor's messages.
    text: ActorFragments,
    role: Role,
    /// The category of the messages to and from this actor.
    route: Route,
    /// The index of the actor's host.
    host: Option<usize>,
    incarnation: u32,
    state: State,
    /// Whether the actor is in a step that is reading from its disk, or is serving a request.
    is_reading: bool,
    /// Whether the actor is reading or paused.
    is_busy: bool,
    /// The faults that keep the actor paused.
    paused_by: Vec<usize>,
    /// The active disk failures, each with the index of the fault that caused it.
    disk_faults: Vec<(usize, DiskFailureMode)>,
    /// Disk operations that cannot complete while the disk is stalled.
    stalled: Vec<Slot>,
    /// Whether the node halted because of its disk, and restarts when the disk recovers.
    waits_for_disk: bool,
    /// Whether a disk failure in this incarnation justifies a halt.
    may_halt: bool,
    /// Events that arrived while the actor was busy.
    inbox: VecDeque<Slot>,
    /// Whether the node is ready. After a restart, this is `false` until the node reports that it
    /// is.
    is_ready: bool,
    active_kills: u32,
    /// Whether squall has closed this incarnation's input, so that its exit is expected.
    is_input_closed: bool,
    printed_count: u64,
    instant_events: (u64, u64),
}

/// The engine's state for one fault of the plan.
#[derive(Clone, Debug)]
struct PlannedFault {
    act: FaultAction,
    description: Arc<str>,
    is_active: bool,
    is_over: bool,
    /// Whether the fault has affected any node.
    has_affected_node: bool,
}

impl PlannedFault {
    fn from_event(
        event: &EventPlan,
        of: &dyn Fn(&str) -> Option<ActorId>,
    ) -> Result<Self, PlanError> {
        let description = serde_json::to_string(&event.parameters).unwrap_or_default().into();
        let act = event.to_action(of)?;
        Ok(Self { act, description, is_active: false, is_over: false, has_affected_node: false })
    }
}

/// A whole distributed system: actors, network, disks, faults, time and randomness.
pub struct World {
    plan: Arc<Plan>,
    clock: Clock,
    now: u64,
    /// How long each request occupies a node.
    service_time_ns: u64,
    queue: EventQueue<Event>,
    actors: Vec<Actor>,
    names: SortedMap<Arc<str>, ActorId>,
    hosts: Vec<Box<dyn Host>>,
    clients: Option<usize>,
    /// Hosts that have received input since the last flush. May contain duplicates.
    unflushed: Vec<usize>,
    network: Network,
    twins: Twins,
    /// The network between the nodes, if they are real servers.
    real_network: Option<Box<dyn RealNetwork>>,
    monitoring: Option<monitoring::Monitoring>,
    faults: Vec<PlannedFault>,
    triggers: Triggers,
    /// For each edit of the plan, whether it has matched a message.
    edits_matched: Vec<bool>,
    journal: TraceWriter,
    hash: RollingHash,
    chain: Chain,
    bounds: Bounds,
    out: Outputs,
    events: u64,
    instant_events: u64,
    phase: Option<Phase>,
    /// The start of the main phase. All times in the plan are relative to it.
    main_ns: u64,
    /// Messages that are held until the cluster heals.
    held_messages: Vec<HeldMessage>,
    late_deliveries: LateDeliveries,
    /// The events that a scheduler has not taken yet, or `None` if there is no scheduler.
    observations: Option<Vec<Observation>>,
    history: Vec<HistoryRecord>,
    history_index: u64,
    findings: Vec<(u64, Finding)>,
    exits: Vec<(ActorId, String)>,
    marks: BTreeMap<String, u64>,
    /// The function that describes binary bodies in the trace.
    describe: Option<Describe>,
    /// Whether a message storm ends the run.
    stops_on_message_storm: bool,
    /// The first value reported for each claim on which nodes must agree, and the node that
    /// reported it.
    first_claims: SortedMap<(u64, &'static str), (u64, assertions::Claimant)>,
    /// The values that programs have passed to `agree`.
    claims: assertions::ReportedValues,
    /// The state that each program has shown in its current incarnation, if the run is traced.
    shown_states: SortedMap<ActorId, shown_state::ShownState>,
    /// `None` unless the plan is from a hunt.
    printed_now: Option<printed_messages::InstantSendCounts>,
    /// Statistics on the requests between node processes.
    requests: request_tracker::RequestTracker,
    end: Option<End>,
}

impl World {
    /// Creates a World for this plan. `members` lists the actors in id order: the plan's nodes,
    /// then the services, then the fault injector. Clients are added later.
    ///
    /// # Errors
    /// Fails if the plan is invalid, for example if it names an unknown fault or node.
    pub fn new(
        plan: Arc<Plan>,
        members: &[(&str, Role)],
        bounds: Bounds,
    ) -> Result<Self, PlanError> {
        plan.check()?;
        let mut names = SortedMap::new();
        let mut actors = Vec::new();
        for &(name, role) in members {
            let id = ActorId(u32::try_from(actors.len()).expect("fewer than 2^32 actors"));
            let name: Arc<str> = Arc::from(name);
            names.insert(Arc::clone(&name), id);
            actors.push(Actor::new(name, role));
        }
        // Faults affect only nodes: services and the fault injector are never partitioned or
        // killed.
        let is_node = |id: &ActorId| members.get(id.index()).is_some_and(|m| m.1 == Role::Node);
        let of = |name: &str| names.get(name).copied().filter(is_node);
        let faults = plan.events.iter().map(|event| PlannedFault::from_event(event, &of));
        let faults = faults.collect::<Result<_, _>>()?;
        let latency = Latency {
            mean_ns: plan.network.latency_us.saturating_mul(1_000),
            shape: plan.network.dist,
        };
        let out = new_output_buffer(&plan);
        Ok(Self {
            late_deliveries: LateDeliveries::new(plan.knobs.late.clone()),
            observations: None,
            service_time_ns: plan.knobs.nodes.service_time_us.unwrap_or(0).saturating_mul(1_000),
            printed_now: (plan.knobs.hunt).then(Default::default),
            claims: assertions::ReportedValues::new(),
            shown_states: SortedMap::new(),
            edits_matched: vec![false; plan.edits.len()],
            clock: Clock::new(plan.clock),
            now: 0,
            queue: EventQueue::new(),
            network: Network::new(plan.seed, latency),
            twins: Twins::from_plan(&plan),
            real_network: None,
            monitoring: None,
            plan,
            actors,
            names,
            hosts: Vec::new(),
            clients: None,
            unflushed: Vec::new(),
            faults,
            triggers: Triggers::default(),
            journal: TraceWriter::default(),
            hash: RollingHash::default(),
            chain: Chain::Off,
            bounds,
            out,
            events: 0,
            instant_events: 0,
            phase: None,
            main_ns: 0,
            held_messages: Vec::new(),
            history: Vec::new(),
            history_index: 0,
            findings: Vec::new(),
            exits: Vec::new(),
            marks: BTreeMap::new(),
            describe: None,
            stops_on_message_storm: false,
            first_claims: SortedMap::new(),
            requests: request_tracker::RequestTracker::default(),
            end: None,
        })
    }

    /// Returns the names and ids of all actors so far.
    #[must_use]
    pub fn roster(&self) -> Roster {
        let mut roster = Roster::new();
        for actor in &self.actors {
            roster.add(&actor.name);
        }
        roster
    }

    /// Assigns an actor its own host.
    pub fn assign_host(&mut self, actor: ActorId, host: Box<dyn Host>) {
        self.actors[actor.index()].host = Some(self.hosts.len());
        self.hosts.push(host);
    }

    /// Assigns a host to a service that is local to every node's machine. Messages to and from the
    /// service take no time, are never lost, and are not counted. The service is notified when a
    /// node's incarnation ends.
    pub fn assign_local_host(&mut self, service: ActorId, host: Box<dyn Host>) {
        self.actors[service.index()].route = Route::Local;
        self.assign_host(service, host);
    }

    /// Sets the host for all clients, which opens them one at a time.
    pub fn assign_client_host(&mut self, host: Box<dyn Host>) {
        self.clients = Some(self.hosts.len());
        for actor in self.actors.iter_mut().filter(|actor| actor.role == Role::Client) {
            actor.host = self.clients;
        }
        self.hosts.push(host);
    }

    /// Writes the trace of the run to `sink`.
    pub fn record(&mut self, sink: Box<dyn Write>, header: &Header) {
        self.journal = TraceWriter::new(sink, header);
        self.out.effects.observing = true;
    }

    /// Adds a human-readable description to binary messages in the trace.
    pub fn describe_bodies(&mut self, describe: Describe) {
        self.describe = Some(describe);
    }

    /// Makes the run end if nodes exchange far more messages than client requests and elapsed time
    /// can explain.
    pub fn stop_on_message_storm(&mut self) {
        self.stops_on_message_storm = true;
    }

    /// Sets whether the claims on which nodes must agree are compared. This is on by default.
    pub fn compare_claims(&mut self, is_on: bool) {
        self.out.effects.agreeing = is_on;
    }

    /// Sets whether this run's hashes are recorded or compared.
    pub fn chain(&mut self, chain: Chain) {
        self.chain = chain;
    }

    /// Returns the doorbell, which a process host rings when it has output, and which can stop the
    /// run from another thread.
    #[must_use]
    pub fn doorbell(&self) -> LoopWaker {
        self.clock.waker()
    }

    /// Returns the index that the next host will get. A process host passes it when it rings the
    /// doorbell.
    #[must_use]
    pub fn next_host_index(&self) -> usize {
        self.hosts.len()
    }

    /// Returns a copy of the World without its trace, or `None` if a host cannot be cloned. Works
    /// only in virtual time.
    #[must_use]
    pub fn fork(&self) -> Option<Self> {
        if self.plan.clock == ClockKind::Wall || self.monitoring.is_some() {
            return None;
        }
        let hosts = self.hosts.iter().map(|host| host.fork()).collect::<Option<Vec<_>>>()?;
        Some(Self {
            service_time_ns: self.service_time_ns,
            plan: Arc::clone(&self.plan),
            clock: Clock::new(self.plan.clock),
            now: self.now,
            queue: self.queue.clone(),
            actors: self.actors.clone(),
            names: self.names.clone(),
            hosts,
            clients: self.clients,
            unflushed: Vec::new(),
            network: self.network.clone(),
            twins: self.twins,
            real_network: None,
            monitoring: None,
            faults: self.faults.clone(),
            triggers: self.triggers.clone(),
            edits_matched: self.edits_matched.clone(),
            journal: self.journal.without_sink(),
            hash: self.hash.clone(),
            chain: self.chain.clone(),
            bounds: self.bounds,
            out: new_output_buffer(&self.plan),
            events: self.events,
            instant_events: self.instant_events,
            phase: self.phase,
            main_ns: self.main_ns,
            held_messages: self.held_messages.clone(),
            late_deliveries: self.late_deliveries.clone(),
            observations: self.observations.clone(),
            claims: self.claims.clone(),
            shown_states: self.shown_states.clone(),
            printed_now: self.printed_now.clone(),
            history: self.history.clone(),
            history_index: self.history_index,
            findings: self.findings.clone(),
            exits: self.exits.clone(),
            marks: self.marks.clone(),
            describe: self.describe,
            stops_on_message_storm: self.stops_on_message_storm,
            first_claims: self.first_claims.clone(),
            requests: self.requests.clone(),
            end: self.end.clone(),
        })
    }
}

/// Creates the output buffer. Writes are reported only when observing, so enable that if a trigger
/// waits for one.
fn new_output_buffer(plan: &Plan) -> Outputs {
    let mut out = Outputs::default();
    out.effects.observing = plan.events.iter().any(EventPlan::waits_for_write);
    out.effects.agreeing = true;
    out
}

impl Actor {
    fn new(name: Arc<str>, role: Role) -> Self {
        Self {
            text: ActorFragments::new(&name),
            name,
            role,
            route: if role == Role::Client { Route::Client } else { Route::Servers },
            host: None,
            incarnation: 0,
            state: State::Up,
            is_reading: false,
            is_busy: false,
            paused_by: Vec::new(),
            disk_faults: Vec::new(),
            stalled: Vec::new(),
            waits_for_disk: false,
            may_halt: false,
            inbox: VecDeque::new(),
            is_ready: true,
            active_kills: 0,
            is_input_closed: false,
            printed_count: 0,
            instant_events: (0, 0),
        }
    }
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("World")
            .field("now_ns", &self.now)
            .field("actors", &self.actors.len())
            .field("events", &self.events)
            .field("waiting", &self.queue.len())
            .finish_non_exhaustive()
    }
}
