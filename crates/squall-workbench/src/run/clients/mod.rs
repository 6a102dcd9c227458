//! All clients of a run, implemented as a single host in the World.
//!
//! The host drives the run through its phases: every node receives `init` and the workload's setup
//! request, operations start at their slots, the cluster heals and recovers, and every worker sends
//! its final requests. The host is plain data and its random draws are keyed by slot number, so a
//! run can be cloned, and a slot can be omitted without affecting the others.

mod calls;
pub(crate) mod convergence;
mod final_retries;
mod manual;
mod matching;
mod panicking;
mod phases;
mod pipeline;
mod retries;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use squall_collections::{SortedMap, SortedSet};
use squall_node::{ActorId, Bytes, Duration, Instant, Lineage, Moment, Token};
use squall_world::{
    Finding, Host, HostInput, LifecycleChange, Notice, Output, Outputs, Plan, Progress, Twins,
};

use squall_workload::{DOMAIN_SLOT, Machine, Request, Workload, slot_random};

pub(crate) use self::final_retries::is_read_only;
pub(super) use self::panicking::PanickingClients;
pub(crate) use self::retries::RETRIES_FIELD;
use crate::plan::generate::slot_gap;
use crate::plan::manual::{ManualActions, SlotRequest};
use squall_world::knobs::{ClientAction, Knobs};

const DOMAIN_INIT: u64 = 0x696e_6974_0000_0001;

/// The event field that names an operation's last request, if that differs from the operation's
/// name.
pub(crate) const REQUEST_FIELD: &str = "request";
/// The recovery time with which a hunt's violation must persist, in ms. A correct node with
/// exponential backoff may need more than the default.
pub(crate) const GENEROUS_RECOVERY_MS: u64 = 60_000;

/// Client timeouts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timeouts {
    /// Time allowed for a node to respond to `init`.
    pub(crate) init: Duration,
    /// Time after which the outcome of an operation is considered unknown.
    pub(crate) rpc: Duration,
}

impl Timeouts {
    /// Returns the timeouts configured in a plan.
    pub(crate) fn from_knobs(knobs: &Knobs) -> Self {
        Self {
            init: Duration::from_millis(knobs.clients.init_timeout_ms.unwrap_or(10_000)),
            rpc: Duration::from_millis(knobs.clients.rpc_timeout_ms.unwrap_or(5_000)),
        }
    }
}

/// Time allowed for an unresponsive node to flush its output after its input is closed.
const FLUSH_GRACE: Duration = Duration::from_millis(300);
/// In the final phase, a worker gives up after this long without progress.
const FINAL_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time allowed for a node to respond to `topology`.
const SETUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The host that runs all clients.
#[derive(Clone)]
pub(crate) struct Clients {
    plan: Arc<Plan>,
    workload: &'static Workload,
    machine: Box<dyn Machine>,
    timeouts: Timeouts,
    nodes: Vec<ActorId>,
    phase: Phase,
    /// The nodes that the workers send their requests to.
    targets: Vec<ActorId>,
    twins: Twins,
    /// The number of matching replies that complete a request, if it is sent to all nodes.
    matching_replies: Option<u64>,

    /// The manual actions, and the start of the main phase, from which their times are measured.
    manual_actions: ManualActions,
    main_phase_start: Instant,
    /// Number of manual clients so far. They are numbered downward from -1.
    manual_clients_count: i64,
    /// The requests that are due but must not overlap with the current one, each with the index of
    /// its node. Only the plan's manual requests get here, which limits their number.
    deferred_requests: VecDeque<(usize, SlotRequest)>,

    /// The first client, which exists in every run.
    first_client: ActorId,
    next_actor: u32,
    next_name: u64,
    last_token: u64,
    timers: SortedMap<u64, ClientTimer>,
    calls: SortedMap<ActorId, Call>,
    call_histories: SortedMap<ActorId, CallHistory>,

    workers: Vec<Worker>,
    /// Number of workers that run the workload. The rest send manual requests.
    regular_workers: usize,
    start_counts: SortedMap<ActorId, u64>,
    /// Clients whose `init` timed out. Their node may still flush a buffered response.
    timed_out_inits: SortedSet<ActorId>,
    /// Nodes that exited on their own.
    exited_nodes: SortedSet<ActorId>,
    /// Nodes that were killed and have not yet responded to a new `init`.
    down_nodes: SortedSet<ActorId>,
    /// Nodes that have been paused since they were sent `init`, and whether they are still paused.
    paused_nodes: SortedMap<ActorId, bool>,
    /// The maximum gap between two slots in ns, or 0 if the load has stopped.
    gap_max_ns: u64,
    /// The next slot and the token of its timer.
    next_slot: Option<(u64, u64)>,
    /// The time at which the next slot is due.
    slot_due: Instant,
    /// How late the previous slot fired on the wall clock. The next gap is shortened by this amount
    /// to maintain the requested rate.
    slot_delay: Duration,
    /// A slot that is waiting for an idle worker.
    waiting_slot: Option<u64>,
    pending_setup: usize,
    rounds: convergence::Rounds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Init,
    Setup,
    Main,
    /// The time limit has been reached, but some operations are still pending.
    Draining,
    Heal,
    Final,
    Done,
}

/// The purpose of a client timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientTimer {
    Slot(u64),
    /// A manual request is due.
    ManualRequest(usize),
    /// A manual load change is due.
    LoadChange(usize),
    MainPhaseEnd,
    Recovered,
    /// The recovery time can begin if all redeployed services have started.
    RedeployPoll,
    /// A worker's next request in the final phase is due.
    NextFinalRequest(usize),
    /// All workers have made their final requests to real servers.
    RoundEnded,
    /// A request is due to be retried.
    Backoff(ActorId, u64),
    /// A request has timed out.
    Timeout(ActorId, u64),
    /// The grace period of a node whose input was closed has expired. Holds the client that sent
    /// its `init`.
    FlushGrace(ActorId),
}

/// A pending request.
#[derive(Clone, Debug)]
struct Call {
    node: ActorId,
    msg_id: u64,
    request: Request,
    purpose: CallPurpose,
    /// Number of retries so far.
    retries: u64,
    /// For a follow-up request, the operation's first request and its result.
    first_request: Option<Box<(Request, String)>>,
}

/// A client's past requests and responses.
#[derive(Clone, Debug, Default)]
struct CallHistory {
    /// The id of the latest request. Ids start at 1.
    last_request_id: u64,
    /// Requests that were retried, and may therefore get several responses.
    retried_ids: SortedSet<u64>,
    /// Ids of the requests that were answered.
    answered_ids: SortedSet<u64>,
    /// The latest response and the id of its request, for reporting duplicate responses.
    last_response: Option<(u64, Bytes)>,
    replies: matching::Replies,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallPurpose {
    Init,
    /// The `init` request to a restarted node.
    Reinit,
    Setup,
    Operation(usize),
}

#[derive(Clone, Debug)]
struct Worker {
    process: i64,
    /// For a manual worker, the index of the node that it sends requests to.
    manual_target: Option<usize>,
    client: Option<ActorId>,
    last_msg_id: u64,
    is_busy: bool,
    is_final: bool,
    has_finished: bool,
    /// The worker's next request in the final phase.
    next_final_request: Option<Request>,
    /// The time at which the worker entered the final phase or last made progress in it.
    progressed_at: Instant,
    /// Requests sent behind the open one, in order.
    queued: VecDeque<pipeline::QueuedCall>,
    retries: final_retries::RetryState,
}

impl Worker {
    fn new(process: i64) -> Self {
        Self {
            process,
            manual_target: None,
            client: None,
            last_msg_id: 0,
            is_busy: false,
            is_final: false,
            has_finished: false,
            next_final_request: None,
            progressed_at: Instant(0),
            queued: VecDeque::new(),
            retries: final_retries::RetryState::default(),
        }
    }
}

impl Clients {
    /// Creates the clients of a plan. `first_client` is the lowest unused actor id.
    pub(crate) fn new(
        plan: &Arc<Plan>,
        workload: &'static Workload,
        nodes: Vec<ActorId>,
        first_client: ActorId,
    ) -> Self {
        let knobs = &plan.knobs;
        let concurrency = knobs.clients.concurrency.unwrap_or(nodes.len() as u64);
        let concurrency = i64::try_from(concurrency).unwrap_or(i64::MAX);
        let (machine, twins) = ((workload.machine)(plan), Twins::from_plan(plan));
        let is_target = |id: &ActorId| {
            plan.is_target(&plan.nodes[id.index()])
                && (machine.uses_byzantine_nodes() || !twins.is_byzantine(*id))
        };
        let targets = nodes.iter().copied().filter(is_target).collect();
        Self {
            workload,
            machine,
            plan: Arc::clone(plan),
            timeouts: Timeouts::from_knobs(knobs),
            targets,
            twins,
            matching_replies: matching::required_replies(plan, knobs),
            nodes,
            phase: Phase::Init,
            manual_actions: ManualActions::from_plan(plan),
            main_phase_start: Instant(0),
            manual_clients_count: 0,
            deferred_requests: VecDeque::new(),
            first_client,
            next_actor: first_client.0,
            next_name: 0,
            last_token: 0,
            timers: SortedMap::new(),
            calls: SortedMap::new(),
            call_histories: SortedMap::new(),
            workers: (0..concurrency).map(Worker::new).collect(),
            regular_workers: usize::try_from(concurrency).unwrap_or(usize::MAX),
            start_counts: SortedMap::new(),
            timed_out_inits: SortedSet::new(),
            exited_nodes: SortedSet::new(),
            down_nodes: SortedSet::new(),
            paused_nodes: SortedMap::new(),
            gap_max_ns: plan.ops.gap_max_ns,
            next_slot: None,
            slot_due: Instant(0),
            slot_delay: Duration(0),
            waiting_slot: None,
            pending_setup: 0,
            rounds: convergence::Rounds::default(),
        }
    }

    /// Creates a client.
    fn open_client(&mut self, out: &mut Outputs) -> ActorId {
        let actor = ActorId(self.next_actor);
        let name = format!("c{}", self.next_name);
        self.next_actor += 1;
        self.next_name += 1;
        out.list.push(Output::Open { actor, name: name.into() });
        actor
    }

    fn close_client(&mut self, client: ActorId, out: &mut Outputs) {
        self.calls.remove(&client);
        self.timed_out_inits.remove(&client);
        self.call_histories.remove(&client);
        out.list.push(Output::Close { actor: client });
    }

    fn arm_timer(
        &mut self,
        after: Duration,
        due: ClientTimer,
        lineage: Lineage,
        out: &mut Outputs,
    ) {
        self.last_token += 1;
        self.timers.insert(self.last_token, due);
        let name = out.is_recording().then(|| due.name());
        // Client timers do not belong to a particular client, so any client id will do.
        let actor = ActorId(self.next_actor.saturating_sub(1));
        let lineage = lineage.child(self.last_token);
        out.list.push(Output::Arm { actor, token: Token(self.last_token), after, lineage, name });
    }

    fn report_finding(&self, node: ActorId, finding: Finding, out: &mut Outputs) {
        let text = finding.what.clone();
        let finding = Some(finding);
        out.list.push(Output::Line(squall_world::Line { actor: node, text, finding }));
    }

    fn node_name(&self, node: ActorId) -> &str {
        self.plan.nodes.get(node.index()).map_or("?", String::as_str)
    }
}

impl ClientTimer {
    fn name(self) -> String {
        match self {
            Self::Slot(slot) => ["slot ", itoa::Buffer::new().format(slot)].concat(),
            Self::ManualRequest(_) => "by hand".to_owned(),
            Self::LoadChange(_) => "load".to_owned(),
            Self::MainPhaseEnd => "time limit".to_owned(),
            Self::Recovered => "recovery over".to_owned(),
            Self::NextFinalRequest(worker) => format!("worker {worker} goes on"),
            Self::RoundEnded => "final requests served".to_owned(),
            Self::Backoff(..) => "retry".to_owned(),
            Self::Timeout(..) => "client time-out".to_owned(),
            Self::FlushGrace(_) => "last words".to_owned(),
            Self::RedeployPoll => "await redeploys".to_owned(),
        }
    }
}

impl Host for Clients {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        let earlier_outputs = out.list.len();
        match input {
            HostInput::Begin => self.start_init_phase(at, out),
            HostInput::Message { to, envelope, name, .. } => {
                self.handle_message(at, to, envelope, name, out);
            }
            HostInput::Timer { token, .. } => match self.timers.remove(&token.0) {
                Some(due) => self.handle_timer(at, due, out),
                None => out.stale = true,
            },
            HostInput::Notice { node, notice: Notice::Started } => {
                self.exited_nodes.remove(&node);
                self.paused_nodes.remove(&node);
                self.send_init(at, node, CallPurpose::Reinit, out);
            }
            HostInput::Notice { node, notice: Notice::Paused } => {
                self.paused_nodes.insert(node, true);
            }
            HostInput::Notice { node, notice: Notice::Resumed } => {
                self.paused_nodes.insert(node, false);
            }
            HostInput::Notice { node, notice: Notice::Killed } => {
                self.handle_node_killed(node, out);
            }
            HostInput::Notice { node, notice: Notice::Exited } => self.handle_node_exit(node, out),
            HostInput::Notice { node, notice: Notice::NotReading } => {
                self.report_unread_init(node, out);
            }
            HostInput::Notice { notice: Notice::Misaddressed, .. } => {
                self.handle_misaddressed_message(out);
            }
            HostInput::Synced { .. } => {}
        }
        if self.plan.knobs.servers.cluster.is_some() && self.workload.has_final {
            self.copy_operations(at, &out.list[earlier_outputs..]);
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: LifecycleChange, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn amend(&mut self, at: Moment, plan: &Arc<Plan>, out: &mut Outputs) {
        self.plan = Arc::clone(plan);
        self.schedule_added_actions(at, ManualActions::from_plan(plan), out);
    }

    fn schedule_client_action(&mut self, at: Moment, action: &ClientAction, out: &mut Outputs) {
        self.add_manual_action(at, action, out);
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        Some(Box::new(self.clone()))
    }
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clients").field("phase", &self.phase).finish_non_exhaustive()
    }
}
