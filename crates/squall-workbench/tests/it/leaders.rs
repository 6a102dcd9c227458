//! Faults that target leaders: which node is hit, when, and for which seeds.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use squall_workbench::{
    Clock, LeaderMessage, RunVerdict, Settings, TrafficSummary, observe_traffic, plan, plan_with,
};
use squall_world::{EventPlan, Plan};

use crate::fixture::{
    generate_plan, run_and_check, run_and_trace, settings, with_faults, with_nodes,
};

fn leader_fault_settings(faults: &[&str], nodes: u64) -> Settings {
    let settings = with_nodes(nodes, with_faults(faults, settings("raft")));
    Settings { fault_interval_ms: Settings::NO_FAULT_INTERVAL, ..settings }
}

fn observed_traffic(node: &str) -> TrafficSummary {
    observe_traffic(&generate_plan(&settings(node), 0)).unwrap().1
}

/// Generates plans for `seeds` seeds, and returns those whose first half targets leaders.
fn leader_fault_plans(settings: &Settings, seeds: u64) -> Vec<Plan> {
    let talk = TrafficSummary { message_types: Vec::new(), ..observed_traffic("raft") };
    let plans = (0..seeds).map(|seed| plan_with(settings, seed, Clock::Virtual, &talk));
    plans.filter(|plan| plan.events.iter().any(|event| event.at_us.is_none())).collect()
}

#[test]
fn leaders_are_detected_only_if_nodes_elect_them() {
    let sign = observed_traffic("raft").leader.unwrap();
    assert_eq!(sign.message_type, "beat");
    assert!((100_000..2_000_000).contains(&sign.elected_us), "{sign:?}");
    for node in ["echo", "broadcast", "lin-kv"] {
        assert_eq!(observed_traffic(node).leader, None, "{node}");
    }
}

#[test]
fn half_of_the_seeds_target_leaders_and_the_rest_keep_their_plans() {
    let settings = leader_fault_settings(&["partition"], 3);
    let talk = TrafficSummary { message_types: Vec::new(), ..observed_traffic("raft") };
    let mut storms_count = 0;
    for seed in 0..100 {
        let (usual, aimed) =
            (plan(&settings, seed), plan_with(&settings, seed, Clock::Virtual, &talk));
        if usual == aimed {
            continue;
        }
        storms_count += 1;
        let (storm, later): (Vec<&EventPlan>, _) =
            aimed.events.iter().partition(|event| event.at_us.is_none());
        assert_eq!(storm.len(), 6, "each of three nodes twice");
        let parameters = |event: &EventPlan| (event.at_us, event.parameters.clone());
        let kept = usual.events.iter().filter(|event| event.at_us >= Some(5_000_000));
        assert!(later.into_iter().map(parameters).eq(kept.map(parameters)), "seed {seed}");
        assert!(aimed.events.iter().zip(1..).all(|(event, id)| event.id == id));
    }
    assert!((35..65).contains(&storms_count), "{storms_count}");
}

/// If an election takes a third of the run, there is no time for a series of elections.
#[test]
fn short_runs_small_clusters_and_other_faults_do_not_target_leaders() {
    let short = Settings { time_limit_ms: 2_000, ..leader_fault_settings(&["partition"], 3) };
    for settings in [
        short,
        leader_fault_settings(&["partition"], 2),
        leader_fault_settings(&["kill", "pause"], 3),
    ] {
        assert!(leader_fault_plans(&settings, 20).is_empty());
    }
}

/// Returns, for each triggered partition in the trace, the isolated node and the sender of the
/// triggering message.
fn isolated_nodes_and_senders(plan: &Plan, word: &str) -> Vec<(Value, Value)> {
    let lines = run_and_trace(&Arc::new(plan.clone()));
    let cause = |line: &Value| {
        let cause = lines.iter().find(|cause| cause["e"] == line["c"])?;
        let sent = lines.iter().find(|sent| sent["e"] == cause["of"])?;
        (sent["name"] == word).then(|| sent["a"].clone())
    };
    let begins = lines.iter().filter(|line| line["k"] == "fault" && line["do"] == "begin");
    let cuts = begins.filter(|line| line["what"] == "partition");
    cuts.filter_map(|cut| Some((cut["targets"]["groups"][0][0].clone(), cause(cut)?))).collect()
}

#[test]
fn leader_and_its_successor_are_isolated() {
    let plans = leader_fault_plans(&leader_fault_settings(&["partition"], 3), 12);
    assert!(!plans.is_empty());
    for plan in plans {
        let struck = isolated_nodes_and_senders(&plan, "beat");
        assert!(struck.iter().all(|(struck, heard)| struck == heard), "{struck:?}");
        let leaders: BTreeSet<_> = struck.iter().map(|(node, _)| node.as_str()).collect();
        assert!(leaders.len() > 1, "{struck:?}");
        assert_eq!(run_and_check(&plan.into()).verdict, RunVerdict::Held);
    }
}

#[test]
fn with_kills_enabled_other_nodes_restart_when_the_leader_is_isolated() {
    let plans = leader_fault_plans(&leader_fault_settings(&["partition", "kill"], 5), 12);
    assert!(!plans.is_empty());
    for plan in plans {
        let storm: Vec<_> = plan.events.iter().filter(|event| event.at_us.is_none()).collect();
        assert_eq!(storm.len(), 10);
        for pair in storm.chunks(2) {
            let [cut, kill] = pair else { panic!("{pair:?}") };
            assert_eq!((cut.kind.name(), kill.kind.name()), ("partition", "kill"));
            assert_eq!((&cut.when, cut.after_us), (&kill.when, kill.after_us));
            assert_eq!(cut.parameters["groups"][1], kill.parameters["nodes"]);
            assert_eq!(cut.parameters["groups"][0], json!([cut.when.as_ref().unwrap().from]));
        }
    }
}

/// Responses must reach the leader before the fault starts, or it cannot act on them.
#[test]
fn slow_network_delays_the_fault() {
    let settings = Settings { latency_ms: 50, ..leader_fault_settings(&["partition"], 3) };
    let leader = Some(LeaderMessage { message_type: "beat".to_owned(), elected_us: 400_000 });
    let talk = TrafficSummary { message_types: Vec::new(), leader };
    let plans = (0..20).map(|seed| plan_with(&settings, seed, Clock::Virtual, &talk));
    let events: Vec<_> = plans.flat_map(|plan| plan.events).collect();
    let delays: Vec<_> = events.iter().filter_map(|event| event.after_us).collect();
    assert!(!delays.is_empty() && delays.iter().all(|&us| us >= 100_000), "{delays:?}");
}
