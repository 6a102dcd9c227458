//! Generating a plan from settings and a seed, and parsing it back from text.

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_workbench::nodes::NODES;
use squall_workbench::{NodeChoice, Settings, run};
use squall_world::faults::FaultKind;
use squall_world::{ClockKind, Plan};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

#[test]
fn a_plan_is_a_function_of_settings_and_seed() {
    for node in NODES {
        let settings =
            with_faults(&["partition", "partition-one-way", "kill"], settings(node.name));
        let mut digests = BTreeSet::new();
        for seed in 0..20 {
            let plan = generate_plan(&settings, seed);
            assert_eq!(plan.to_json(), generate_plan(&settings, seed).to_json());
            assert_eq!(plan.seed, seed);
            digests.insert(plan.digest());
        }
        assert_eq!(digests.len(), 20);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn run_depends_only_on_its_plan() {
    for node in NODES {
        let settings = with_faults(&["partition", "kill"], settings(node.name));
        let plan = generate_plan(&settings, 9);
        let read = Arc::new(Plan::parse(&plan.to_json()).unwrap());
        assert_eq!(run_and_check(&plan).hash, run_and_check(&read).hash, "{}", node.name);
    }
}

#[test]
fn faults_start_immediately_alternate_and_end_with_the_main_phase() {
    let settings = with_faults(&["partition", "partition-one-way", "kill"], settings("echo"));
    for seed in 0..50 {
        let plan = generate_plan(&settings, seed);
        let begin = |event: &squall_world::EventPlan| event.at_us.expect("no trigger is drawn");
        // The first fault starts immediately, unless it is a kill, which gives the nodes some time
        // first.
        assert_eq!(
            begin(&plan.events[0]) == 0,
            plan.events[0].kind != FaultKind::Kill,
            "seed {seed}"
        );
        assert!(plan.events.windows(2).all(|pair| pair[0].at_us <= pair[1].at_us));
        assert!(plan.events.iter().zip(1..).all(|(event, id)| event.id == id));
        let ends = plan.events.iter().map(|event| begin(event) + event.for_us);
        assert!(ends.clone().all(|end| end <= 10_000_000), "seed {seed}");
        for kind in ["partition", "partition-one-way", "kill"] {
            // Two faults of the same kind never overlap.
            let own: Vec<_> =
                plan.events.iter().filter(|event| event.kind.name() == kind).collect();
            let apart = |a: &squall_world::EventPlan, b: &squall_world::EventPlan| {
                begin(a) + a.for_us <= begin(b)
            };
            assert!(own.windows(2).all(|pair| apart(pair[0], pair[1])), "seed {seed}");
        }
    }
}

#[test]
fn adding_a_fault_kind_does_not_change_the_draws_of_another() {
    for seed in 0..20 {
        let parameters = |faults: &[&str]| -> Vec<_> {
            let plan = generate_plan(&with_faults(faults, settings("echo")), seed);
            let own = plan.events.iter().filter(|event| event.kind == FaultKind::Partition);
            own.map(|event| event.parameters.clone()).collect()
        };
        let (alone, beside) = (parameters(&["partition"]), parameters(&["partition", "kill"]));
        let common = alone.len().min(beside.len());
        assert_eq!(alone[..common], beside[..common], "seed {seed}");
    }
}

#[test]
fn only_built_in_nodes_lose_power() {
    let embedded = with_faults(&["kill"], settings("echo"));
    let foreign = Settings {
        node: NodeChoice::Program("/bin/node".into()),
        ..with_faults(&["kill"], settings("echo"))
    };
    let one = Settings { mixed: vec![("n0".to_owned(), "/bin/node".into())], ..embedded.clone() };
    let kills = |settings: &Settings| -> Vec<_> {
        let plans = (0..50).map(|seed| generate_plan(settings, seed));
        plans.flat_map(|plan| plan.events.clone()).map(|event| event.parameters).collect()
    };
    let power = |parameters: &&serde_json::Map<_, _>| parameters["power"] == true;
    let (ours, theirs, both) = (kills(&embedded), kills(&foreign), kills(&one));
    assert!(ours.iter().filter(power).count() > 50);
    assert_eq!(theirs.iter().filter(power).count(), 0);
    for ((ours, theirs), both) in ours.iter().zip(&theirs).zip(&both) {
        assert_eq!((&ours["nodes"], &ours["kind"]), (&theirs["nodes"], &theirs["kind"]));
        let is_only_foreign = ours["nodes"] == serde_json::json!(["n0"]);
        assert_eq!(both["power"] == true, ours["power"] == true && !is_only_foreign);
    }
}

#[test]
fn slot_count_matches_the_rate() {
    let counts = (0..20).map(|seed| generate_plan(&settings("echo"), seed).ops.to);
    let total: u64 = counts.sum();
    assert!((3_800..4_200).contains(&total), "200 in ten seconds, twenty times: {total}");
    let none = Settings { rate_millionths: 0, ..settings("echo") };
    assert_eq!(generate_plan(&none, 1).ops.to, 0);
    assert_eq!(run_and_check(&generate_plan(&none, 1)).verdict.as_str(), "not exercised");
}

#[test]
fn processes_run_in_wall_time() {
    let mut settings = settings("echo");
    assert_eq!(generate_plan(&settings, 1).clock, ClockKind::Virtual);
    settings.mixed = vec![("n1".to_owned(), "own".into())];
    assert_eq!(generate_plan(&settings, 1).clock, ClockKind::Wall);
    settings.mixed.clear();
    settings.node = NodeChoice::Program("own".into());
    assert_eq!(generate_plan(&settings, 1).clock, ClockKind::Wall);
}

#[test]
fn names_in_a_plan_must_exist() {
    let error = |change: fn(&mut Plan)| {
        let mut plan = Plan::clone(&generate_plan(&settings("echo"), 1));
        change(&mut plan);
        run(&Arc::new(plan), None).expect_err("the plan names what is not there").to_string()
    };
    assert!(error(|plan| plan.workload = "kafkaesque".to_owned()).contains("kafkaesque"));
    assert!(error(|plan| plan.knobs.nodes.built_in = Some("kv2".into())).contains("kv2"));
    let arg = |plan: &mut Plan| plan.knobs.nodes.args = vec!["--fast".into()];
    assert!(error(arg).contains("--fast"));
}

#[test]
fn triggers_cannot_observe_the_internals_of_a_program() {
    let mut plan = (*generate_plan(&settings("echo"), 1)).clone();
    plan.clock = ClockKind::Wall;
    let mut why = |knob: (&str, serde_json::Value), when: serde_json::Value| {
        plan.knobs.nodes.bin = None;
        plan.knobs.nodes.bins.clear();
        plan.knobs.set(knob.0, knob.1).unwrap();
        let kill = serde_json::json!({ "id": 1, "when": when, "for_us": 1, "do": "kill",
                                       "nodes": ["n1"], "power": false });
        plan.events = vec![serde_json::from_value(kill).unwrap()];
        squall_workbench::check_plan(&plan).err().map(|error| error.to_string())
    };
    let all = || ("bin", serde_json::json!("./node"));
    let one = || ("bins", serde_json::json!({ "n1": "./node" }));
    let name = |what: &str, name: &str| serde_json::json!({ what: name });
    assert_eq!(why(all(), name("sent", "echo_ok")), None);
    assert!(
        why(all(), name("write", "log")).unwrap().contains("every node is an external program")
    );
    assert_eq!(why(one(), name("note", "woke")), None, "another node may tell it");
    assert!(why(one(), name("sync_end", "n1")).unwrap().contains("event 1 of the plan: n1"));
    assert_eq!(why(one(), name("sync_end", "n2")), None);
    assert!(why(one(), serde_json::json!({ "note": "woke", "node": "n1" })).is_some());
}

#[test]
fn an_argument_that_is_named_like_a_secret_keeps_its_generator() {
    let mut plan = Plan::clone(&generate_plan(&settings("echo"), 1));
    let arguments = serde_json::json!({
        "password": "unique",
        "api_key": { "one_of": ["k3Xq9vLm2Zt8Rw4Y"] },
    });
    let operations = serde_json::json!([{ "name": "sign_up", "args": arguments }]);
    plan.knobs.set("operations", operations).unwrap();

    let saved = squall_workbench::plan_without_secrets(&plan);
    assert!(saved.contains(r#""password": "unique""#), "{saved}");
    assert!(!saved.contains("k3Xq9vLm2Zt8Rw4Y"), "{saved}");
    Plan::parse(&saved).unwrap();
}

#[test]
fn commands_keep_the_names_under_which_they_were_requested() {
    let names = ["kill-leader", "pause"].map(str::to_owned);
    let mut settings = settings("echo");
    squall_workbench::server_faults::CustomFaults::default().request(&names, &mut settings);
    assert_eq!(settings.fault_names(), names);
}
