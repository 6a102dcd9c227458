//! Finds the current leader, and aims faults at it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};
use squall_clients::Protocol;
use squall_collections::sort;
use squall_world::EventPlan;
use squall_world::faults::FaultKind;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::sessions::Connector;

/// The pause between two searches for the leader.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// How long a node may take to respond, at least. One that is paused never does.
const TIMEOUT_MIN: Duration = Duration::from_millis(500);
/// A slow `leader` command may take this many times as long as it did before the first fault.
const TIMEOUT_FACTOR: u32 = 3;

/// The state that the runtime shares with the World's thread.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderTracker(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The nodes that claimed to lead when they were last asked. The last is the next target.
    claimants: Vec<String>,
    /// The events that have begun, with their actual targets.
    retargeted: Vec<EventPlan>,
    /// The ids of the events for which there was no leader.
    missed: Vec<u64>,
    /// The time that the latest search took before the load began.
    baseline_search_time: Duration,
    /// All nodes, if faults are to be spread over the leaders of several shards.
    sharded_nodes: Vec<String>,
    /// The number of claimants before the load began.
    shard_count: usize,
}

impl State {
    /// Returns the leader for a fault that was planned for `target`.
    fn choose_leader(&self, target: &str) -> Option<&String> {
        // With more claimants than shards, one has been deposed, and the newest is the safe choice.
        let position = self.sharded_nodes.iter().position(|name| name == target);
        let Some(position) = position.filter(|_| self.claimants.len() <= self.shard_count) else {
            return self.claimants.last();
        };

        // A saved plan names the leader that it hit, and its replay must hit that one again.
        let turn = (position + self.retargeted.len()).checked_rem(self.claimants.len())?;
        self.claimants.iter().find(|name| *name == target).or(self.claimants.get(turn))
    }
}

impl LeaderTracker {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the event with the leader in the place of its one target. If there is no leader,
    /// returns an event that does nothing.
    pub(crate) fn retarget_to_leader(&self, event: &EventPlan) -> Option<EventPlan> {
        let mut state = self.state();
        let mut parameters = Value::Object(event.parameters.clone());
        let blocked = parameters["blocked"].as_object().and_then(|it| it.keys().next().cloned());
        let listed = parameters["nodes"][0].as_str().or(parameters["groups"][0][0].as_str());
        let target = listed.map(str::to_owned).or(blocked);
        let leader = target.as_ref().and_then(|target| state.choose_leader(target)).cloned();
        let (Some(target), Some(leader)) = (target.clone(), leader) else {
            state.missed.push(event.id);
            let parameters =
                json!({ "kind": "one", "nodes": [target?], "name": "" }).as_object()?.clone();
            return Some(EventPlan { kind: FaultKind::Command, parameters, ..event.clone() });
        };
        for key in ["nodes", "groups", "blocked"] {
            parameters
                .get_mut(key)
                .into_iter()
                .for_each(|names| swap_names(names, [&target, &leader]));
        }
        // The leaders of several shards take turns.
        state.claimants.rotate_right(1);
        state
            .retargeted
            .push(EventPlan { parameters: parameters.as_object()?.clone(), ..event.clone() });
        state.retargeted.last().cloned()
    }

    /// Returns an event with the targets that it had when it began.
    pub(crate) fn with_actual_targets(&self, event: &EventPlan) -> EventPlan {
        self.state().retargeted.iter().find(|aimed| aimed.id == event.id).unwrap_or(event).clone()
    }

    pub(crate) fn missed_event_ids(&self) -> Vec<u64> {
        self.state().missed.clone()
    }

    /// Looks for the leader before the load begins. Returns the number of claimants.
    pub(crate) async fn find_initial_leader(&self, connector: &Connector) -> usize {
        let (setting, begun) = (&connector.config, Instant::now());
        let is_command = setting.file.leader.is_some();
        let limit = if is_command { setting.init_timeout() } else { TIMEOUT_MIN };
        let count = self.find_leader(connector, limit).await;
        let mut state = self.state();
        state.baseline_search_time = if is_command { begun.elapsed() } else { Duration::ZERO };
        state.shard_count = count;
        if setting.file.client.protocol().is_some_and(Protocol::has_leader_per_shard) {
            state.sharded_nodes.clone_from(&setting.plan.nodes);
        }
        count
    }

    /// Asks every node whether it leads. A new claimant is more likely to be right than an old one.
    async fn find_leader(&self, connector: &Connector, limit: Duration) -> usize {
        let query = |node| {
            let connector = connector.clone();
            (
                node,
                spawn_local(
                    async move { timeout(limit, claims_leadership(&connector, node)).await },
                ),
            )
        };
        let mut found = Vec::new();
        for (node, answer) in
            connector.client_facing_nodes().into_iter().map(query).collect::<Vec<_>>()
        {
            if matches!(answer.await, Ok(Ok(true))) {
                found.push(connector.config.plan.nodes[node].clone());
            }
        }
        let claimants = &mut self.state().claimants;
        sort::by_key(&mut found, |name| {
            claimants.iter().position(|it| it == name).unwrap_or(usize::MAX)
        });
        *claimants = found;
        claimants.len()
    }

    /// Looks for the leader shortly before each fault that needs it. The load begins now.
    pub(crate) async fn find_leader_before_faults(self, connector: Connector) {
        let (plan, begun) = (&connector.config.plan, Instant::now());
        let events = plan.events.iter().filter(|event| plan.targets_leader(event));
        let limit = TIMEOUT_MIN.max(self.state().baseline_search_time * TIMEOUT_FACTOR);
        let reseeds = &plan.knobs.servers.reseeds;
        for due in events.filter_map(|it| Some(begun + Duration::from_micros(it.at_us?))) {
            let start = due.checked_sub(limit + 2 * SEARCH_INTERVAL).unwrap_or(begun);
            // Runs that branch at a reseed must not differ before it.
            let branches = reseeds.iter().map(|it| begun + Duration::from_micros(it.at_us));
            sleep_until(branches.filter(|time| *time <= due).fold(start, Instant::max)).await;
            while Instant::now() < due {
                self.find_leader(&connector, limit).await;
                sleep(SEARCH_INTERVAL).await;
            }
        }
    }
}

async fn claims_leadership(connector: &Connector, node: usize) -> bool {
    let Connector { config, machines, .. } = connector;
    let Some(script) = &config.file.leader else {
        return connector.new_session(node, "c0").is_leader().await.unwrap_or(false);
    };
    match connector.prepare_launch(script, (machines.client_machine(), node), &config.command_log())
    {
        Ok(launch) => machines.run(machines.client_machine(), launch).await.is_ok(),
        Err(_) => false,
    }
}

/// Exchanges two names throughout a value.
fn swap_names(value: &mut Value, [a, b]: [&str; 2]) {
    let other = |name: &str| {
        if name == a {
            b
        } else if name == b {
            a
        } else {
            name
        }
        .to_owned()
    };
    match value {
        Value::String(name) => *name = other(name),
        Value::Array(items) => items.iter_mut().for_each(|item| swap_names(item, [a, b])),
        Value::Object(pairs) => {
            pairs.values_mut().for_each(|item| swap_names(item, [a, b]));
            *pairs = std::mem::take(pairs).into_iter().map(|(key, it)| (other(&key), it)).collect();
        }
        _ => {}
    }
}
