//! When faults start and end and which nodes they spare, with and without a fault interval.

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_node::ActorId;
use squall_workbench::Settings;
use squall_world::faults::{FAULTS, FaultAction, FaultKind};
use squall_world::{EventPlan, Plan, node_id};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults, with_nodes};

/// A plan made by the released generator 1.
const GENERATOR_1_PLAN: &str = include_str!("generator_1.json");

#[test]
fn generator_1_plan_still_replays() {
    let plan = Arc::new(Plan::parse(GENERATOR_1_PLAN).unwrap());
    assert_eq!(plan.to_json(), GENERATOR_1_PLAN);
    let run = run_and_check(&plan);
    assert_eq!(
        (run.verdict, run.hash),
        (squall_workbench::RunVerdict::Held, run_and_check(&plan).hash)
    );
}

#[test]
fn explicit_interval_yields_the_same_plan_as_generator_1() {
    let kept = Plan::parse(GENERATOR_1_PLAN).unwrap();
    let settings = with_nodes(3, with_faults(&["partition", "kill"], settings("txn-list-append")));
    let plan = generate_plan(&Settings { latency_ms: 5, ..settings }, 1);
    // The old file also has a null knob.
    let knobs = kept.knobs.clone();
    assert_eq!((&plan.knobs.nodes, &plan.knobs.clients), (&knobs.nodes, &knobs.clients));
    assert_eq!(Plan { generator: 1, build: None, knobs, ..(*plan).clone() }, kept);
}

fn settings_without_fault_interval(faults: &[&str], nodes: u64, time_limit_ms: u64) -> Settings {
    let settings = with_nodes(nodes, with_faults(faults, settings("raft")));
    Settings { fault_interval_ms: Settings::NO_FAULT_INTERVAL, time_limit_ms, ..settings }
}

/// Returns the number of periods with faults and without faults before the end of the run.
fn count_faulty_and_healthy_periods(events: &[EventPlan], time_limit_ms: u64) -> (usize, usize) {
    let (mut storms, mut calm_phases, mut over_us) = (0, 0, 0);
    for event in events {
        let begin_us = event.at_us.unwrap();
        if begin_us > over_us {
            (storms, calm_phases) = (storms + 1, calm_phases + 1);
        }
        over_us = over_us.max(begin_us + event.for_us);
    }
    (storms, calm_phases + usize::from(over_us < time_limit_ms * 1_000))
}

#[test]
fn every_run_has_several_faults_and_calm_phases() {
    let mixes = [&["partition"][..], &["kill"], &["partition", "kill", "pause", "disk", "delay"]];
    for (mix, time_limit_ms) in
        mixes.iter().flat_map(|mix| [(mix, 200), (mix, 3_000), (mix, 60_000)])
    {
        let settings = settings_without_fault_interval(mix, 3, time_limit_ms);
        for seed in 0..50 {
            let plan = generate_plan(&settings, seed);
            let (storms, calm_phases) =
                count_faulty_and_healthy_periods(&plan.events, time_limit_ms);
            let told = format!("{mix:?} for {time_limit_ms} ms, seed {seed}: {:#?}", plan.events);
            assert!(storms >= 3 && calm_phases >= 3, "{storms} storms: {told}");
            assert!(
                mix.len() > 3
                    || plan.events.iter().map(|it| it.kind).collect::<BTreeSet<_>>().len()
                        == mix.len(),
                "{told}"
            );
        }
    }
}

/// Returns each event of a plan with its action.
fn events_with_actions(plan: &Plan) -> impl Iterator<Item = (&EventPlan, FaultAction)> {
    let of = |name: &str| node_id(&plan.nodes, name);
    plan.events.iter().map(move |event| (event, event.to_action(&of).unwrap()))
}

#[test]
fn every_fault_takes_effect_and_leaves_a_node_available() {
    for (fault, nodes) in FAULTS.iter().flat_map(|fault| [(fault, 3), (fault, 4), (fault, 7)]) {
        let settings = settings_without_fault_interval(&[fault.name], nodes, 20_000);
        for seed in 0..20 {
            let plan = generate_plan(&settings, seed);
            for (event, act) in events_with_actions(&plan) {
                assert!(act.affects_any_node(), "{event:?}");
                let is_blackout =
                    event.kind == FaultKind::Kill && event.parameters["kind"] == "all";
                let is_fair = act.unavailable_nodes(plan.nodes.len()).len() < plan.nodes.len();
                assert!(is_fair || is_blackout && event.for_us <= 400_000, "{event:?}");
            }
        }
    }
}

/// Nodes are isolated in turn, so the leader is soon isolated whichever node it is.
#[test]
fn partitions_isolate_each_node_in_turn() {
    let settings = settings_without_fault_interval(&["partition"], 3, 120_000);
    for seed in 0..20 {
        let plan = generate_plan(&settings, seed);
        let isolated: Vec<ActorId> =
            events_with_actions(&plan).flat_map(|(_, act)| act.unavailable_nodes(3)).collect();
        assert!(isolated.len() >= 3, "{:?}", plan.events);
        for three in isolated.windows(3) {
            assert_eq!(three.iter().collect::<BTreeSet<_>>().len(), 3, "{:?}", plan.events);
        }
    }
}
