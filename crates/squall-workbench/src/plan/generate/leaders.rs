//! A fault schedule that isolates each leader soon after its election.
//!
//! - Every node has its own faults, which are triggered when others receive its messages as leader.
//!   The schedule thus hits whichever node is elected, and then its successor.
//! - Without kills, each node is isolated twice. An isolated leader holds entries that no other
//!   node has. It returns, replicates them and is isolated again, so that its successor may
//!   overwrite them (Raft §5.4.2, figure 8).
//! - With kills, each node is isolated once, and all others restart at that moment. They must still
//!   remember their votes when the former leader requests a vote in the same term (Raft §5.2).
//!
//! The schedule covers the first half of the run.

use serde_json::json;
use squall_node::{Random, draw_key};
use squall_world::faults::FaultKind;
use squall_world::{EventPlan, Trigger};

use super::downgrade_power_loss;
use crate::plan::settings::Settings;

const DOMAIN_LEADERS: u64 = 0x6c65_6164_0000_0001;

/// Minimum length of the schedule, in election timeouts.
const ELECTIONS_MIN: u64 = 6;
/// How long a leader is isolated, as a percentage of the election timeout. A successor is elected
/// in the meantime.
const ISOLATED_PERCENT: [u64; 2] = [200, 300];
/// Isolation times when the other nodes restart. Most leaders return before their successor's
/// voters time out. One stays away longer, so that another node has time to replace it.
const SHORT_ISOLATION_PERCENT: [u64; 2] = [130, 200];
const LONG_ISOLATION_PERCENT: [u64; 2] = [300, 500];
/// Downtime of a restart in µs, short enough that no message is missed.
const RESTART_US: u64 = 1_000;
/// Delay in µs between the responses to a leader's message and its isolation. Few client requests
/// reach the leader in that time.
const ISOLATION_DELAY_US: [u64; 2] = [1_000, 10_000];

/// A summary of the traffic between nodes in a fault-free run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrafficSummary {
    /// The message types that were seen.
    pub message_types: Vec<String>,
    /// The message that identifies a leader, if the nodes elect one.
    pub leader: Option<LeaderMessage>,
}

/// A message type that exactly one node sends, and that all others receive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderMessage {
    /// The message type.
    pub message_type: String,
    /// The time at which it was first sent, in µs since the start. This is about one election
    /// timeout.
    pub elected_us: u64,
}

/// For half of all seeds, replaces the faults that `usual` has in the first half of the run with
/// faults that target leaders.
pub(super) fn add_leader_faults(
    settings: &Settings,
    seed: u64,
    leader_message: &LeaderMessage,
    usual: Vec<EventPlan>,
) -> Vec<EventPlan> {
    let half_us = settings.time_limit_ms.saturating_mul(1_000) / 2;
    let may = |kind| settings.faults.iter().any(|fault| fault.kind == kind);
    let is_long_enough = half_us / ELECTIONS_MIN >= leader_message.elected_us;
    let mut random = Random::new(draw_key(seed, DOMAIN_LEADERS, 0, 0));
    if random.below(2) == 0
        || !may(FaultKind::Partition)
        || !is_long_enough
        || settings.nodes.len() < 3
    {
        return usual;
    }
    let last = random.pick(&settings.nodes);
    let mut faults = LeaderFaults { settings, leader_message, random, events: Vec::new() };
    for node in &settings.nodes {
        if may(FaultKind::Kill) {
            let is_last = last == Some(node);
            faults.isolate(
                node,
                1,
                if is_last { LONG_ISOLATION_PERCENT } else { SHORT_ISOLATION_PERCENT },
            );
            faults.restart_others(node);
        } else {
            faults.isolate(node, 1, ISOLATED_PERCENT);
            let nth = faults.deliveries_after_reelection();
            faults.isolate(node, nth, ISOLATED_PERCENT);
        }
    }
    let later = usual.into_iter().filter(|event| event.at_us.is_some_and(|at_us| at_us >= half_us));
    let all = faults.events.into_iter().chain(later);
    all.zip(1..).map(|(event, id)| EventPlan { id, ..event }).collect()
}

struct LeaderFaults<'s> {
    settings: &'s Settings,
    leader_message: &'s LeaderMessage,
    random: Random,
    events: Vec<EventPlan>,
}

impl LeaderFaults<'_> {
    /// Isolates `node` soon after the `nth` delivery of a message that it sent as leader.
    fn isolate(&mut self, node: &str, nth: u64, [least, most]: [u64; 2]) {
        let percent = self.random.range(least..most + 1);
        let answers_us = self.settings.latency_ms.saturating_mul(2_000);
        let after_us = answers_us + self.random.range(ISOLATION_DELAY_US[0]..ISOLATION_DELAY_US[1]);
        let (received, from) =
            (Some(self.leader_message.message_type.clone()), Some(node.to_owned()));
        let parameters = json!({ "kind": "one", "groups": [[node], self.other_nodes(node)] });
        self.events.push(EventPlan {
            at_us: None,
            when: Some(Trigger { received, from, nth: Some(nth), ..Trigger::default() }),
            after_us: Some(after_us),

            parameters: parameters.as_object().cloned().unwrap_or_default(),
            ..EventPlan::at(
                FaultKind::Partition,
                0,
                self.leader_message.elected_us.saturating_mul(percent) / 100,
            )
        });
    }

    /// Restarts all nodes except `node` when the most recently added fault begins.
    fn restart_others(&mut self, node: &str) {
        let Some(last) = self.events.last().cloned() else { return };
        let parameters =
            json!({ "kind": "others", "nodes": self.other_nodes(node), "power": true });
        let parameters = parameters.as_object().cloned().unwrap_or_default();
        let mut event = EventPlan { kind: FaultKind::Kill, for_us: RESTART_US, parameters, ..last };
        downgrade_power_loss(self.settings, &mut event);
        self.events.push(event);
    }

    /// Returns how many of a leader's messages have been delivered once it is reelected and has
    /// replicated its entries. All other nodes receive its first message. All but the next leader
    /// receive one when it returns, one when it is elected and one with its entries. Either of the
    /// last two works as a trigger.
    fn deliveries_after_reelection(&mut self) -> u64 {
        let others_count = self.settings.nodes.len() as u64 - 1;
        others_count + self.random.range(2..4) * (others_count - 1)
    }

    fn other_nodes(&self, node: &str) -> Vec<&str> {
        self.settings.nodes.iter().map(String::as_str).filter(|other| *other != node).collect()
    }
}
