//! Generates a plan from a seed. This makes every random choice that precedes a run.

mod leaders;
mod outages;
mod requested;
mod schedule;
mod twins;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_check::statistics::Target;
use squall_node::{Duration, Random, draw_key, hash_text, random_word};
use squall_workload::DOMAIN_SLOT;
use squall_world::build_id;
use squall_world::faults::FaultKind;
use squall_world::knobs::{Knobs, NameList, NilRead};
use squall_world::{
    ClockKind, DiskPlan, EventPlan, GENERATOR, NetworkPlan, OpsPlan, PhasesPlan, Plan, Trigger,
    node_id,
};

pub use self::leaders::{LeaderMessage, TrafficSummary};
pub use self::outages::OUTAGE_KINDS;
use self::requested::RequestedFault;
pub(crate) use self::requested::requested_name;
use super::settings::{NodeChoice, Settings};
use super::workloads::descriptor;

const PURPOSE_GAP: u64 = 1;
const DOMAIN_PLAN: u64 = 0x706c_616e_0000_0001;
const DOMAIN_TRIGGER: u64 = 0x6169_6d00_0000_0001;
/// Range of sync latencies for a built-in node's disk, in µs.
const SYNC_US: [u64; 2] = [200, 1_000];
/// Range of disk read latencies in µs, modeled on an uncached read from flash storage.
const READ_US: [u64; 2] = [50, 150];
/// Maximum attempts to draw a fault that affects at least one node. In a small cluster some draws
/// have no effect, and a single node can never be partitioned.
const DRAWS_MAX: u32 = 16;

/// The clock used in a run with external programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    /// The wall clock.
    Wall,
    /// Virtual time. The run ends if a program is found to use its own clock.
    Virtual,
    /// Virtual time, where the user guarantees that no program uses its own clock.
    Vouched,
}

/// Generates the plan for `settings` and `seed`. External programs run on the wall clock.
#[must_use]
pub fn plan(settings: &Settings, seed: u64) -> Plan {
    plan_with(settings, seed, Clock::Wall, &TrafficSummary::default())
}

/// Returns the request that a workload sends to the node at `index` before its first operation.
#[must_use]
pub fn setup_request(
    workload: &'static squall_workload::Workload,
    nodes: &[String],
    index: usize,
) -> Option<squall_workload::Request> {
    let usual = Settings::for_short_test(workload, NodeChoice::Program(std::path::PathBuf::new()));
    (workload.machine)(&plan(&Settings { nodes: nodes.to_vec(), ..usual }, 0)).setup(index)
}

/// Like [`plan`], but external programs run on `clock`. A run with only built-in nodes always uses
/// virtual time.
///
/// `traffic` comes from [`observe_traffic`](crate::observe_traffic). Most faults are triggered by
/// one of its message types, so that rare events such as elections are hit as often as common ones,
/// and some target the leader.
#[must_use]
pub fn plan_with(settings: &Settings, seed: u64, clock: Clock, traffic: &TrafficSummary) -> Plan {
    let is_wall = clock == Clock::Wall && settings.has_program();
    let mut knobs = build_knobs(settings);
    knobs.nodes.vouched |= clock == Clock::Vouched && settings.has_program();
    let mut plan = Plan {
        format: "squall-plan".to_owned(),
        v: 1,
        generator: GENERATOR,
        build: Some(build_id::current().to_owned()),
        workload: settings.workload.name.to_owned(),
        seed,
        clock: if is_wall { ClockKind::Wall } else { ClockKind::Virtual },
        nodes: settings.nodes.clone(),
        knobs,
        network: NetworkPlan {
            latency_us: settings.latency_ms.saturating_mul(1_000),
            dist: settings.dist,
        },
        disk: DiskPlan { sync_us: SYNC_US, read_us: READ_US },
        phases: PhasesPlan { main_ms: settings.time_limit_ms, recovery_ms: settings.recovery_ms },
        ops: generate_ops(settings, seed),
        events: match settings.fault_interval_ms {
            Settings::NO_FAULT_INTERVAL => {
                let usual = schedule::generate_events(settings, seed, &traffic.message_types);
                match &traffic.leader {
                    Some(sign) => leaders::add_leader_faults(settings, seed, sign, usual),
                    None => usual,
                }
            }
            interval_ms => generate_events(settings, seed, interval_ms),
        },
        edits: Vec::new(),
        law_breaker: settings.law_breaker.clone(),
        expect: None,
    };
    plan.events.iter_mut().for_each(trigger_on_write);
    outages::schedule_outages(&mut plan);
    twins::add_partitions(&mut plan);
    plan
}

/// Gives a fault that waits for its node's next write that trigger.
pub(crate) fn trigger_on_write(event: &mut EventPlan) {
    if event.fault().waits_for_write() {
        let node = target_nodes(&event.parameters).next().map(str::to_owned);
        let write = Some(Trigger::ANY_FILE.to_owned());
        event.when = Some(Trigger { write, node, ..Trigger::default() });
    }
}

/// Returns the knobs of the settings, completed from their other fields.
fn build_knobs(settings: &Settings) -> Knobs {
    let mut knobs = settings.knobs.clone();
    let Knobs { nodes, clients, checks, workload, .. } = &mut knobs;

    match &settings.node {
        NodeChoice::Embedded(node) => {
            nodes.built_in = Some(node.name.to_owned());
            clients.functions = clients.functions.take().or(node.functions.map(NameList::new));
            if let Some(model) = node.model {
                checks.consistency_models.get_or_insert_with(|| model.to_owned());
            }
        }
        NodeChoice::Program(path) => nodes.bin = Some(path.clone()),
        NodeChoice::Own => nodes.own_node = true,
    }
    nodes.bins = settings.mixed.iter().cloned().collect();
    nodes.args.clone_from(&settings.args);
    nodes.node_cwd.clone_from(&settings.node_cwd);
    nodes.lww_replicas = settings.lww_replicas;
    workload.topology = Some(settings.topology.name.to_owned());

    clients.concurrency = Some(settings.concurrency);
    clients.init_timeout_ms = Some(settings.init_timeout_ms);
    clients.rpc_timeout_ms = Some(settings.rpc_timeout());
    clients.retries = settings.retries;
    let has_faults = !settings.has_program() && !settings.faults.is_empty();
    clients.progress |= settings.workload.shows_progress && (has_faults || nodes.byzantine > 0);

    let nil_read = if settings.nil_read_is_initial { NilRead::Initial } else { NilRead::Any };
    checks.nil_read = Some(nil_read);
    checks.availability_ppm = match settings.availability {
        Target::None => None,
        Target::Total => Some(1_000_000),
        Target::Millionths(min) => Some(min),
    };
    checks.asserts = settings.asserts.iter().map(ToString::to_string).collect();

    // A level of consistency may rule out some request types.
    let named = checks.consistency_models.as_deref();
    let level = named.and_then(|name| descriptor(settings.workload.name)?.level(name));
    if let Some(functions) = level.and_then(|level| level.functions) {
        clients.functions = Some(NameList::new(functions));
    }
    knobs
}

/// Returns as many slots as fit in the time limit. Gaps are keyed by slot number, so all slot times
/// are known in advance.
fn generate_ops(settings: &Settings, seed: u64) -> OpsPlan {
    if settings.rate_millionths == 0 {
        return OpsPlan::default();
    }
    // Twice the mean gap: 10^9 ns · 10^6 · 2 / rate.
    let gap_max_ns = 2_000_000_000_000_000 / settings.rate_millionths;
    let limit = settings.time_limit_ms.saturating_mul(1_000_000);
    let (mut to, mut time) = (0, 0_u64);
    while to < OpsPlan::SLOTS_MAX {
        time = time.saturating_add(slot_gap(seed, to, gap_max_ns).0);
        if time >= limit {
            break;
        }
        to += 1;
    }
    OpsPlan { from: 0, to, gap_max_ns, without: Vec::new(), only: Vec::new() }
}

/// Returns the time between the previous slot and `slot`.
pub(crate) fn slot_gap(seed: u64, slot: u64, gap_max_ns: u64) -> Duration {
    let mut random = Random::new(random_word(draw_key(seed, DOMAIN_SLOT, slot, PURPOSE_GAP), 0, 0));
    Duration(random.below(gap_max_ns.saturating_add(1)))
}

/// Schedules faults at random gaps, uniform up to twice the interval. Each step picks a kind of
/// fault and toggles it on or off. The first step is at time 0 if its kind begins at once.
fn generate_events(settings: &Settings, seed: u64, interval_ms: u64) -> Vec<EventPlan> {
    let mut events: Vec<EventPlan> = Vec::new();
    // The index in `events` and the start time of each active fault.
    let mut active: BTreeMap<&str, (usize, u64)> = BTreeMap::new();
    let end_us = settings.time_limit_ms.saturating_mul(1_000);
    let interval_us = interval_ms.saturating_mul(1_000);
    let faults = RequestedFault::list(settings);
    let mut at_us = 0;
    for turn in 0_u64.. {
        if at_us >= end_us {
            break;
        }
        let mut random = Random::new(draw_key(seed, DOMAIN_PLAN, 0, turn));
        let Some(fault) = random.pick(&faults).copied() else { break };
        if turn == 0 && !fault.template().begins_at_once {
            at_us = random.below(2 * interval_us + 1).min(end_us - 1);
        }
        match active.remove(fault.name) {
            Some((begun, begun_us)) => events[begun].for_us = at_us - begun_us,
            None => {
                active.insert(fault.name, (events.len(), at_us));
                events.push(generate_event(settings, seed, fault, &events, at_us));
            }
        }
        at_us = at_us.saturating_add(random.below(2 * interval_us + 1));
    }
    for (begun, begun_us) in active.into_values() {
        events[begun].for_us = end_us - begun_us;
    }
    let kills = events.iter_mut().filter(|event| event.kind == FaultKind::Kill);
    for event in kills {
        let mut random = Random::new(draw_key(seed, DOMAIN_TRIGGER, event.id, 0));
        if random.below(2) == 0 {
            add_kill_trigger(settings, event, &mut random);
            downgrade_power_loss(settings, event);
        }
    }
    events
}

fn generate_event(
    settings: &Settings,
    seed: u64,
    fault: RequestedFault<'_>,
    before: &[EventPlan],
    at_us: u64,
) -> EventPlan {
    let of = |name: &str| node_id(&settings.nodes, name);
    let nth = fault.count_in(before);
    let mut random = Random::new(draw_key(seed, DOMAIN_PLAN, hash_text(fault.name), nth));
    let id = before.len() as u64 + 1;
    let mut event = EventPlan { id, ..EventPlan::at(fault.kind, at_us, 0) };
    for _ in 0..DRAWS_MAX {
        if let Value::Object(parameters) = (fault.template().draw)(&mut random, &settings.nodes) {
            event.parameters = parameters;
        }
        if event.to_action(&of).is_ok_and(|act| act.affects_any_node()) {
            break;
        }
    }
    downgrade_power_loss(settings, &mut event);
    fault.label(&mut event);
    event
}

/// Turns a power loss into a plain kill if it targets only external programs, whose unsynced writes
/// cannot be discarded.
fn downgrade_power_loss(settings: &Settings, event: &mut EventPlan) {
    let loses_power = event.parameters.get("power") == Some(&json!(true));
    if settings.loses_power() {
        event.parameters.entry("power").and_modify(|power| *power = json!(true));
    } else if loses_power
        && !target_nodes(&event.parameters).any(|name| is_built_in(settings, name))
    {
        event.parameters.insert("power".to_owned(), json!(false));
    }
}

/// Delays a kill until one of its targets sends a client response or a protocol message that others
/// rely on. Durability bugs show up right after such an acknowledgment, and rarely at other times.
/// This applies to half of all kills, and half of those become a cluster-wide power loss.
fn add_kill_trigger(settings: &Settings, event: &mut EventPlan, random: &mut Random) {
    if random.below(2) == 0 {
        make_global_power_loss(settings, event);
    }
    trigger_on_acknowledgment(settings, event, random);
}

/// Turns a kill into a power loss on all nodes.
fn make_global_power_loss(settings: &Settings, event: &mut EventPlan) {
    let parameters = json!({ "kind": "all", "nodes": settings.nodes, "power": true });
    event.parameters.extend(parameters.as_object().cloned().into_iter().flatten());
}

/// Delays a kill until one of its targets has sent a response that others rely on.
fn trigger_on_acknowledgment(settings: &Settings, event: &mut EventPlan, random: &mut Random) {
    let operations = settings.knobs.workload.operations.iter();
    let functions = settings.workload.functions.iter().map(|function| function.name);
    let requests = functions.chain(operations.map(|operation| operation.name.as_str()));
    let answers = requests.map(|name| format!("{name}_ok"));
    let own = match &settings.node {
        NodeChoice::Embedded(node) => node.promises,
        NodeChoice::Program(_) | NodeChoice::Own => &[],
    };
    let names: Vec<_> = answers.chain(own.iter().map(|&name| name.to_owned())).collect();
    let nodes: Vec<_> = target_nodes(&event.parameters).collect();
    let (sent, from) = (random.pick(&names).cloned(), random.pick(&nodes).map(|&it| it.to_owned()));
    event.when = sent.is_some().then(|| Trigger { sent, from, ..Trigger::default() });
}

fn target_nodes(parameters: &serde_json::Map<String, Value>) -> impl Iterator<Item = &str> {
    let nodes = parameters.get("nodes").and_then(Value::as_array);
    nodes.into_iter().flatten().filter_map(Value::as_str)
}

fn is_built_in(settings: &Settings, node: &str) -> bool {
    !matches!(settings.node, NodeChoice::Program(_))
        && settings.mixed.iter().all(|(name, _)| name != node)
}
