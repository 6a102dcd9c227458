//! The default fault schedule: bursts of faults, each preceded by a calm period.
//!
//! - Every run has several bursts, however short it is.
//! - Their lengths range from less than an election timeout to well above the client timeout.
//! - A burst is one fault, or several that overlap.
//! - If the cluster is large enough, a fault leaves at least one node able to serve clients. The
//!   exception is a cluster-wide power loss, which is brief.
//! - Nodes take turns: each fault disables the nodes that have been healthy longest. The leader is
//!   likely to be among them, since a node that has just returned is seldom the leader.

use serde_json::{Map, Value};
use squall_collections::sort;
use squall_node::{Random, draw_key, hash_text};
use squall_world::faults::{Fault, FaultAction, FaultKind};
use squall_world::{EventPlan, Trigger, node_id};

use super::requested::RequestedFault;
use super::{
    DOMAIN_PLAN, DRAWS_MAX, downgrade_power_loss, make_global_power_loss, target_nodes,
    trigger_on_acknowledgment,
};
use crate::plan::settings::Settings;

const DOMAIN_BURSTS: u64 = 0x7374_6f72_6d00_0001;
const DOMAIN_ROTATION: u64 = 0x7475_726e_7300_0001;

/// A burst lasts at most 1/`BURST_DIVISOR` of the run and a calm period half as long, so every run
/// has at least three bursts.
const BURST_DIVISOR: u64 = 5;
/// Minimum and maximum length of a burst in ms, if the run is long enough.
const BURST_MS: [u64; 2] = [250, 10_000];
/// Minimum and maximum length of a calm period, in ms.
const QUIET_PERIOD_MS: [u64; 2] = [125, 5_000];
/// Minimum length of a burst in message latencies, since an election takes several messages.
const BURST_LATENCIES: u64 = 10;
/// Maximum length of a cluster-wide power loss in µs. Half of this is spent waiting for its
/// trigger.
const BLACKOUT_US: u64 = 400_000;

/// Returns the faults of a run, sorted by start time.
pub(super) fn generate_events(
    settings: &Settings,
    seed: u64,
    message_types: &[String],
) -> Vec<EventPlan> {
    let mut turns = NodeRotation::new(settings, seed);
    let mut events: Vec<EventPlan> = Vec::new();
    for ScheduledFault { fault, at_us, for_us } in schedule_bursts(settings, seed) {
        let nth = fault.count_in(&events);
        let mut random = Random::new(draw_key(seed, DOMAIN_PLAN, hash_text(fault.name), nth));
        let id = events.len() as u64 + 1;
        let parameters = turns.draw(fault.template(), &mut random);
        let mut event = EventPlan { id, parameters, ..EventPlan::at(fault.kind, at_us, for_us) };
        fault.label(&mut event);
        if fault.kind == FaultKind::Kill {
            add_kill_trigger(settings, &mut event, &mut random);
        }
        if !message_types.is_empty() && event.when.is_none() && random.below(4) > 0 {
            trigger_on_message(message_types, &mut event, &mut random);
        }
        downgrade_power_loss(settings, &mut event);
        events.push(event);
    }
    events
}

/// Makes half of all kills wait until a target has sent an acknowledgment. A quarter of all kills
/// become a cluster-wide power loss, the only fault that exposes data that is on no disk.
fn add_kill_trigger(settings: &Settings, event: &mut EventPlan, random: &mut Random) {
    if random.below(4) == 0 {
        make_global_power_loss(settings, event);
        event.for_us = event.for_us.min(BLACKOUT_US);
        trigger_on_acknowledgment(settings, event, random);
    } else if random.below(3) == 0 {
        trigger_on_acknowledgment(settings, event, random);
    }
}

/// Triggers a fault on a randomly chosen message type between nodes. A kill targets the sender or
/// the receiver. Half of these kills restart the node at once, to test what it has forgotten.
fn trigger_on_message(message_types: &[String], event: &mut EventPlan, random: &mut Random) {
    let sent = random.pick(message_types).cloned();
    let targets: Vec<String> = target_nodes(&event.parameters).map(str::to_owned).collect();
    let one = random.pick(&targets).cloned();
    let nth = Some(1 + random.below(4));
    let (from, to) = if random.below(2) == 0 { (one, None) } else { (None, one) };
    event.when = Some(Trigger { sent, from, to, nth, ..Trigger::default() });
    if event.kind == FaultKind::Kill && random.below(2) == 0 {
        event.for_us = event.for_us.min(BLACKOUT_US);
    }
}

/// A fault and the period in which it is in force.
#[derive(Clone, Copy, Debug)]
struct ScheduledFault<'s> {
    fault: RequestedFault<'s>,
    at_us: u64,
    for_us: u64,
}

/// Returns the faults of all bursts, sorted by start time.
fn schedule_bursts(settings: &Settings, seed: u64) -> Vec<ScheduledFault<'_>> {
    let end_us = settings.time_limit_ms.saturating_mul(1_000);
    let bursts = LengthDistribution::new(settings, BURST_DIVISOR, BURST_MS, BURST_LATENCIES);
    let calm =
        LengthDistribution::new(settings, 2 * BURST_DIVISOR, QUIET_PERIOD_MS, BURST_LATENCIES / 2);
    let mut strikes: Vec<ScheduledFault<'_>> = Vec::new();
    let mut kinds = RequestedFault::list(settings);
    let mut now_us = 0;
    for nth in 0.. {
        let mut random = Random::new(draw_key(seed, DOMAIN_BURSTS, 0, nth as u64));
        let at_us = now_us + calm.sample_us(&mut random);
        if kinds.is_empty() || at_us >= end_us {
            break;
        }
        let for_us = bursts.sample_us(&mut random).min(end_us - at_us);
        now_us = at_us + for_us;
        // Use every kind once before repeating any.
        let turn = nth % kinds.len();
        if turn == 0 {
            random.shuffle(&mut kinds);
        }
        strikes.push(ScheduledFault { fault: kinds[turn], at_us, for_us });
        // Half of the bursts include a second kind of fault, a quarter a third kind, and so on.
        let mut others = kinds.clone();
        others.remove(turn);
        random.shuffle(&mut others);
        let count = others.iter().take_while(|_| random.below(2) == 0).count();
        for fault in others.into_iter().take(count) {
            let (one, other) = (random.below(for_us), random.below(for_us));
            let (from_us, for_us) = (one.min(other), one.abs_diff(other) + 1);
            strikes.push(ScheduledFault { fault, at_us: at_us + from_us, for_us });
        }
    }
    sort::by_key(&mut strikes, |strike| strike.at_us);
    strikes
}

/// The distribution of burst or calm lengths. It is roughly log-uniform: each halving of the
/// maximum length is equally likely.
struct LengthDistribution {
    longest_us: u64,
    halvings: u64,
}

impl LengthDistribution {
    /// Returns lengths of at most 1/`part` of the run. Within that limit, they lie between
    /// `least_ms` and `most_ms` and cover at least `messages` message latencies.
    fn new(settings: &Settings, part: u64, [least_ms, most_ms]: [u64; 2], messages: u64) -> Self {
        let least_ms = least_ms.max(messages.saturating_mul(settings.latency_ms));
        let run_us = settings.time_limit_ms.saturating_mul(1_000);
        let least_us = least_ms.saturating_mul(1_000);
        let most_us = most_ms.saturating_mul(1_000).max(least_us.saturating_mul(2));
        let longest_us = most_us.min(run_us / part).max(1);
        Self { longest_us, halvings: u64::from((longest_us / least_us).max(2).ilog2()) }
    }

    fn sample_us(&self, random: &mut Random) -> u64 {
        let longest_us = self.longest_us >> random.below(self.halvings);
        longest_us - random.below(longest_us / 2 + 1)
    }
}

/// The order in which nodes are disabled.
struct NodeRotation<'s> {
    nodes: &'s [String],
    /// All nodes, starting with those that have been healthy longest.
    queue: Vec<String>,
}

impl<'s> NodeRotation<'s> {
    fn new(settings: &'s Settings, seed: u64) -> Self {
        let mut queue = settings.nodes.clone();
        Random::new(draw_key(seed, DOMAIN_ROTATION, 0, 0)).shuffle(&mut queue);
        Self { nodes: &settings.nodes, queue }
    }

    /// Draws the parameters of a fault: first its shape, then the nodes that it affects.
    fn draw(&mut self, fault: &Fault, random: &mut Random) -> Map<String, Value> {
        let of = |name: &str| node_id(self.nodes, name);
        let mut shape = random.clone();
        let mut disabled = Vec::new();
        for _ in 0..DRAWS_MAX {
            let before = random.clone();
            let parameters = fault.draw_fair(random, self.nodes);
            let Some(act) =
                (fault.load)(&parameters, &of).ok().filter(FaultAction::affects_any_node)
            else {
                continue;
            };
            (shape, disabled) = (before, act.unavailable_nodes(self.nodes.len()));
            if disabled.len() < self.nodes.len() {
                break;
            }
        }
        // Repeating the draws with the nodes reordered gives the same fault on different nodes.
        let targets: Vec<String> = self.queue.drain(..disabled.len()).collect();
        let (mut first, mut rest) = (targets.iter(), self.queue.iter());
        let is_target = |at: usize| disabled.iter().any(|id| id.index() == at);
        let next = |at| if is_target(at) { first.next() } else { rest.next() };
        let placed: Vec<String> = (0..self.nodes.len()).filter_map(next).cloned().collect();
        self.queue.extend(targets);
        match fault.draw_fair(&mut shape, &placed) {
            Value::Object(parameters) => parameters,
            _ => Map::new(),
        }
    }
}
