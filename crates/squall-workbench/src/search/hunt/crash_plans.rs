//! Draws the short runs that aim kills at the writes which other runs cannot interrupt: those of a
//! restart, and those that bypass the file hooks.

use serde_json::{Value, json};
use squall_node::Random;
use squall_world::faults::FaultKind::{Kill, KillBetweenWrites, TornWrite};
use squall_world::{EventPlan, Plan};

use super::Hunt;
use super::plans::{fault_event, generate_plan, pick, short_settings};
use crate::plan::generate::{plan_with, trigger_on_write};
use crate::plan::settings::Settings;

/// The numbers of changes that precede a kill. Rewriting a file in place takes only two.
const CHANGE_COUNTS: &[u64] = &[1, 1, 1, 1, 2, 2, 3, 4, 5, 6];
/// The number of kills that wait for an ordinary step in a run on the layer.
const LAYER_KILLS: u64 = 4;
/// A request to a node that is down occupies its client for the rest of a short run. Crashes are
/// therefore brief, and there are spare clients.
const DOWNTIME_US: u64 = 20_000;
const CLIENTS_FACTOR: u64 = 8;

/// Returns a plan whose only faults are crashes, each with a further kill during the restart.
pub(super) fn restart_plan(hunt: &Hunt, seed: u64, random: &mut Random) -> Plan {
    let mut plan = generate_plan(hunt, &crash_settings(hunt), seed, &hunt.traffic);
    add_restart_kills(&mut plan, CHANGE_COUNTS, random);
    plan
}

/// Returns a plan whose kills with `on_restart` strike if a restart makes more than one change.
pub(super) fn restart_trial_plan(hunt: &Hunt) -> Plan {
    let mut plan = generate_plan(hunt, &crash_settings(hunt), 0, &hunt.traffic);
    add_restart_kills(&mut plan, &[1], &mut Random::new(0));
    plan
}

/// Returns a plan with kills between writes on the system-call layer, which sees every writer.
pub(super) fn native_writes_plan(hunt: &Hunt, seed: u64, random: &mut Random) -> Plan {
    let mut plan = plan_on_layer(hunt, crash_settings(hunt), seed);
    add_restart_kills(&mut plan, CHANGE_COUNTS, random);

    // The kills begin halfway, so that there is acknowledged data to lose.
    let period_us = plan.phases.main_ms * 1_000 / (2 * LAYER_KILLS);
    for number in LAYER_KILLS..2 * LAYER_KILLS {
        let node = random.pick(&plan.nodes).expect("a plan has nodes").clone();
        let kill = add_kill(&mut plan, &node, number * period_us, pick(random, CHANGE_COUNTS));
        if number.is_multiple_of(2) {
            kill.parameters.insert("sent".to_owned(), "first".into());
        }
    }
    plan
}

/// Returns a plan without faults that shows whether the programs can run on the layer.
pub(super) fn layer_trial_plan(hunt: &Hunt) -> Plan {
    plan_on_layer(hunt, short_settings(hunt, CLIENTS_FACTOR), 0)
}

fn plan_on_layer(hunt: &Hunt, mut settings: Settings, seed: u64) -> Plan {
    settings.knobs.nodes.shim = true;
    settings.knobs.nodes.layer = true;

    let mut plan = plan_with(&settings, seed, hunt.clock, &hunt.traffic);
    plan.knobs.hunt = true;
    plan.knobs.nodes.large_data |= hunt.files.has_large_data;
    plan
}

/// Includes torn writes, because some programs repair their files only after one.
fn crash_settings(hunt: &Hunt) -> Settings {
    let mut settings = short_settings(hunt, CLIENTS_FACTOR);
    settings.faults.clone_from(&hunt.faults);
    settings.faults.retain(|fault| matches!(fault.kind, Kill | KillBetweenWrites | TornWrite));
    settings
}

/// Shortens the crashes of a plan, and adds a kill during the restart of each of their nodes.
fn add_restart_kills(plan: &mut Plan, change_counts: &[u64], random: &mut Random) {
    for crash in &mut plan.events {
        crash.for_us = DOWNTIME_US;
        // So short a fault would rarely meet a write, and then be a plain kill.
        if crash.kind == TornWrite {
            crash.parameters.insert("waits".to_owned(), true.into());
        }
    }

    for crash in plan.events.clone() {
        let nodes = crash.parameters.get("nodes").and_then(Value::as_array);
        for node in nodes.into_iter().flatten().filter_map(Value::as_str) {
            let kill = add_kill(plan, node, crash.at_us.unwrap_or(0), pick(random, change_counts));
            kill.parameters.insert("on_restart".to_owned(), true.into());
        }
    }
}

/// Adds a kill that waits from `at_us` on for a step with more than `after` changes.
fn add_kill<'p>(plan: &'p mut Plan, node: &str, at_us: u64, after: u64) -> &'p mut EventPlan {
    let id = plan.events.iter().map(|event| event.id).max().unwrap_or(0) + 1;
    let power = plan.knobs.nodes.power;
    let parameters =
        json!({ "kind": "one", "nodes": [node], "power": power, "after": after, "waits": true });

    let event = EventPlan::at(KillBetweenWrites, at_us, DOWNTIME_US);
    let mut kill = fault_event(id, event, parameters);
    trigger_on_write(&mut kill);
    plan.events.push(kill);
    plan.events.last_mut().expect("an event was just added")
}
