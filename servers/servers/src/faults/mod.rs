//! Applies faults to the machines, and records which of them tested anything.

mod clocks;
mod crash_points;
mod disk_failures;
pub(crate) mod holds;
pub(crate) mod leader;
mod lost_responses;
mod redeploys;
mod sent_commands;
mod stalls;

use std::cell::RefCell;
use std::rc::Rc;

use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_machines::{Change, Damage};
use squall_node::draw_key;
use squall_world::EventPlan;
use squall_world::faults::FaultKind;
use tokio::time::timeout;

pub(crate) use self::clocks::Clocks;
pub(crate) use self::lost_responses::LostResponses;
use self::sent_commands::SentCommands;
use crate::logs::Logs;
use crate::sessions::Connector;

const DOMAIN_DAMAGE: u64 = 0x6461_6d61_6765_0001;

/// Whether each fault whose effect can be observed has had one, by the id of its event.
#[derive(Clone, Default)]
pub(crate) struct FaultEffects(Rc<RefCell<SortedMap<u64, bool>>>);

impl FaultEffects {
    fn record(&self, id: u64, has_effect: bool) {
        *self.0.borrow_mut().entry(id).or_default() |= has_effect;
    }

    /// Records that a fault does not count, even if a part of it has had an effect.
    fn record_failure(&self, id: u64) {
        self.0.borrow_mut().insert(id, false);
    }

    pub(crate) fn ineffective_fault_ids(&self) -> Vec<u64> {
        self.0.borrow().iter().filter(|(_, has_effect)| !**has_effect).map(|(id, _)| *id).collect()
    }
}

pub(crate) struct Nemesis {
    connector: Connector,
    pub(crate) logs: Rc<Logs>,
    pub(crate) clocks: Clocks,
    pub(crate) effects: FaultEffects,
    pub(crate) sent_commands: SentCommands,
    /// The containers that have done their job, and are never started again.
    pub(crate) finished: SortedSet<usize>,
    /// The nodes that a redeploy has stopped, until their next start.
    redeployed: SortedSet<usize>,
    /// The fault that began last, which causes the kills that follow.
    latest_fault: Option<EventPlan>,
}

impl Nemesis {
    pub(crate) fn new(connector: Connector, clocks: Clocks, finished: SortedSet<usize>) -> Self {
        Self {
            logs: Rc::clone(connector.restarts.logs.get_or_init(|| Rc::new(Logs::new(&connector)))),
            effects: connector.lost_responses.effects.clone(),
            sent_commands: SentCommands::default(),
            latest_fault: None,
            redeployed: SortedSet::new(),
            connector,
            clocks,
            finished,
        }
    }

    /// Does the part of a fault that the World does not.
    pub(crate) fn apply_fault_event(&mut self, event: &EventPlan, begins: bool) {
        if begins {
            self.latest_fault = Some(event.clone());
        }
        let names = event.parameters.get("nodes").and_then(Value::as_array).into_iter().flatten();
        let all = &self.connector.config.plan.nodes;
        let nodes: Vec<_> = names.filter_map(|it| all.iter().position(|name| it == name)).collect();
        for node in nodes {
            match (event.kind, begins) {
                (FaultKind::BitFlip, false) => self.damage_disk(node, event.id, Damage::BitFlip),
                (FaultKind::Truncate, false) => {
                    self.damage_disk(node, event.id, Damage::Truncation);
                }
                (FaultKind::Command, _) => self.run_command(node, event, begins),
                (FaultKind::LoseResponse, _) => {
                    self.connector.lost_responses.set_active((node, event.id), begins);
                }
                (FaultKind::Redeploy, true) => self.redeploy(node),
                (FaultKind::Reset, true) => {
                    let simulation = self.connector.machines.simulation();
                    self.effects
                        .record(event.id, simulation.is_some_and(|it| it.reset_connections(node)));
                }
                (FaultKind::Stall | FaultKind::StallSync, true) => self.begin_stall(node, event),
                (FaultKind::Stall | FaultKind::StallSync, false) => self.end_stall(node, event.id),
                (FaultKind::ClockSkew, true) => self.clocks.begin_skew(node, event, &self.effects),
                (FaultKind::ClockSkew, false) => {
                    self.clocks.end_skew(node, event.id, &self.effects);
                }
                _ => {}
            }
        }
        // Kills and pauses are marked when they take effect.
        if !matches!(event.kind, FaultKind::Kill | FaultKind::Pause) {
            let (phase, description) =
                (if begins { "begins" } else { "ends" }, describe_fault(event));
            self.logs.append_marker_to_all(&format!("{} {phase}: {description}", event.kind));
        }
    }

    /// Starts, kills, pauses or resumes a node's servers.
    pub(crate) fn apply_change(&mut self, node: usize, mut change: Change) {
        let text = match &mut change {
            _ if self.finished.contains(&node) => return,
            Change::Start { incarnation, launches } => {
                self.connector.restarts.set_incarnation(node, Some(*incarnation));
                *launches = self.connector.restarts.launches(node);
                self.clocks.record_restart(node);
                self.redeployed.remove(&node);
                "restarted"
            }
            Change::Kill { loses_power: false } if self.redeployed.contains(&node) => return,
            Change::Kill { loses_power } if self.kill_at_crash_point(node, *loses_power) => return,
            Change::Kill { .. } if self.fail_disk(node) => return,
            Change::Kill { loses_power: true } => return self.cut_power(node),
            Change::Kill { .. } => {
                self.connector.restarts.set_incarnation(node, None);
                "killed"
            }
            Change::Pause => "paused",
            Change::Resume => "resumed",
        };
        let (machines, logs) = (Rc::clone(&self.connector.machines), Rc::clone(&self.logs));
        self.connector.queues.push(node, async move {
            // The marker precedes the output that the change causes, and follows any that it ends.
            let causes_output = matches!(change, Change::Start { .. } | Change::Resume);
            causes_output.then(|| logs.append_marker(node, text));
            machines.apply_change(node, change).await;
            machines.wait_for_changes(node).await;
            (!causes_output).then(|| logs.append_marker(node, text));
        });
    }

    fn damage_seed(&self, id: u64, node: usize) -> u64 {
        draw_key(self.connector.config.plan.seed, DOMAIN_DAMAGE, id, node as u64)
    }

    fn cut_power(&mut self, node: usize) {
        self.connector.restarts.set_incarnation(node, None);
        let latest = self.latest_fault.as_ref();
        let id = latest.map_or(0, |event| event.id);
        let is_torn = latest.is_some_and(|event| event.fault().tears_writes());
        let tear = is_torn.then(|| self.damage_seed(id, node));
        let (machines, logs) = (Rc::clone(&self.connector.machines), Rc::clone(&self.logs));
        let effects = self.effects.clone();
        let writes = self.latest_fault.as_ref().and_then(|it| it.parameters.get("after")?.as_u64());
        self.connector.queues.push(node, async move {
            let has_effect = match machines.simulation().zip(writes) {
                Some((simulation, writes)) => simulation.cut_power_after(node, tear, writes).await,
                None => machines.cut_power(node, tear).await,
            };
            effects.record(id, has_effect);
            logs.append_marker(node, "killed by a power loss");
            // The fault waits for a sync, so this may be well after its start.
            logs.add_line_to_trace(node, "[squall] the power fails now");
        });
    }

    fn damage_disk(&self, node: usize, id: u64, damage: Damage) {
        let (machines, logs) = (Rc::clone(&self.connector.machines), Rc::clone(&self.logs));
        let (effects, seed) = (self.effects.clone(), self.damage_seed(id, node));
        self.connector.queues.push(node, async move {
            let description = machines.corrupt_file(node, damage, seed).await;
            effects.record(id, description.is_some());
            if let Some(text) = description {
                logs.damaged.borrow_mut().insert(node);
                logs.append_marker(node, &text);
                logs.add_line_to_trace(node, &format!("squall {text}"));
            }
        });
    }

    /// Runs one half of a command from the cluster file. It counts only if both halves succeed.
    fn run_command(&mut self, node: usize, event: &EventPlan, begins: bool) {
        if begins && event.parameters.get("restart") == Some(&true.into()) {
            self.apply_change(node, Change::Kill { loses_power: false });
        }
        if event.parameters.get("remove") == Some(&true.into()) {
            self.logs.damaged.borrow_mut().insert(node);
        }
        let (connector, logs) = (self.connector.clone(), Rc::clone(&self.logs));
        let (id, effects) = (event.id, self.effects.clone());
        let name =
            event.parameters.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
        if let Some(command) = connector.config.file.commands.get(&name)
            && command.is_sent
        {
            if begins {
                self.sent_commands.begin(&connector, &logs, (id, node), command);
            } else {
                self.sent_commands.end(id, node);
            }
            return;
        }

        self.connector.queues.push(node, async move {
            let Connector { config, machines, .. } = &connector;
            let command = config.file.commands.get(&name);
            let script =
                command.and_then(|it| if begins { Some(&it.begin) } else { it.end.as_ref() });
            let Some(script) = script else { return };
            // A container has no shell that squall could rely on.
            let machine =
                if config.file.compose.is_some() { machines.client_machine() } else { node };
            let failure =
                match connector.prepare_launch(script, (machine, node), &config.command_log()) {
                    Ok(launch) => {
                        match timeout(config.init_timeout(), machines.run(machine, launch)).await {
                            Ok(result) => {
                                result.err().map(|status| format!("failed with {status}"))
                            }
                            Err(_) => Some("did not finish within --init-timeout".to_owned()),
                        }
                    }
                    Err(error) => Some(format!("failed: {}", error.text)),
                };
            if begins || failure.is_some() {
                effects.0.borrow_mut().insert(id, failure.is_none());
            }
            if let Some(failure) = failure {
                logs.append_marker(node, &format!("the command {name} {failure}"));
                logs.add_line_to_trace(node, &format!("the command {name} {failure}"));
            }
        });
    }
}

/// Formats the targets and parameters of a fault.
fn describe_fault(event: &EventPlan) -> String {
    let parameters =
        event.parameters.iter().filter(|(key, value)| *key != "kind" && !value.is_boolean());
    parameters
        .map(|(key, value)| format!("{key} {value}").replace('"', ""))
        .collect::<Vec<_>>()
        .join(", ")
}
