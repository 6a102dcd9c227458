//! Plans are parsed strictly, and survive a round trip through text.

use std::sync::Arc;

use proptest::prelude::*;
use serde_json::{Value, json};
use squall_history::trace::Role;
use squall_node::Random;
use squall_world::faults::FAULTS;
use squall_world::{Bounds, EventPlan, Plan, World, parse_seed};

use crate::fixture::{Scenario, kill_fault, partition_fault};

fn valid_plan() -> Value {
    let events = vec![
        partition_fault(10, 20, json!([["n0"], ["n1", "n2"]])),
        kill_fault(50, 10, &["n2"], true),
    ];
    Scenario { events, ..Scenario::default() }.plan_value()
}

/// Applies `change` to a valid plan and returns the parse error.
fn parse_error_after(change: impl FnOnce(&mut Value)) -> String {
    let mut plan = valid_plan();
    change(&mut plan);
    Plan::parse(&plan.to_string()).expect_err("the plan is not in order").to_string()
}

fn first_event_mut(plan: &mut Value) -> &mut serde_json::Map<String, Value> {
    plan["events"][0].as_object_mut().unwrap()
}

/// Returns the parse error for an event with the trigger `when`.
fn trigger_parse_error(when: Value) -> String {
    parse_error_after(|plan| {
        first_event_mut(plan).remove("at_us");
        first_event_mut(plan).insert("when".to_owned(), when);
    })
}

/// Returns the parse error for a plan with `edit`.
fn edit_parse_error(edit: Value) -> String {
    parse_error_after(|plan| plan["edits"] = json!([edit]))
}

#[test]
fn unknown_keys_and_invalid_values_are_reported() {
    Plan::parse(&valid_plan().to_string()).unwrap();
    for (part, known) in [
        (parse_error_after(|plan| plan["nodez"] = json!(3)), "nodez"),
        (parse_error_after(|plan| plan["network"]["loss"] = json!(3)), "loss"),
        (parse_error_after(|plan| plan["ops"]["upto"] = json!(3)), "upto"),
        (parse_error_after(|plan| plan["phases"]["quiesce_ms"] = json!(3)), "quiesce_ms"),
        (parse_error_after(|plan| plan["disk"]["tear"] = json!(3)), "tear"),
        (parse_error_after(|plan| plan["network"]["dist"] = json!("pareto")), "pareto"),
        (parse_error_after(|plan| plan["clock"] = json!("lunar")), "lunar"),
        (
            parse_error_after(|plan| plan["expect"] = json!({ "verdict": "held", "mood": 1 })),
            "mood",
        ),
        (parse_error_after(|plan| plan["events"][0]["do"] = json!("flood")), "flood"),
        (parse_error_after(|plan| plan["events"][0]["sides"] = json!([])), "sides"),
        (parse_error_after(|plan| plan["events"][0]["groups"][0][0] = json!("n9")), "n9"),
        (parse_error_after(|plan| plan["events"][0]["groups"][0][0] = json!("store")), "store"),
        (parse_error_after(|plan| plan["events"][0]["groups"] = json!("n0")), "groups"),
        (parse_error_after(|plan| plan["events"][1]["nodes"][0] = json!("c3")), "c3"),
        (parse_error_after(|plan| plan["events"][1]["power"] = json!("yes")), "power"),
        (parse_error_after(|plan| plan["events"][1]["node"] = json!("n1")), "node"),
        (
            parse_error_after(|plan| plan["events"][1]["id"] = plan["events"][0]["id"].clone()),
            "two events",
        ),
        (parse_error_after(|plan| plan["nodes"] = json!([])), "no nodes"),
        (parse_error_after(|plan| plan["nodes"][1] = json!("n0")), "n0 twice"),
        (parse_error_after(|plan| plan["nodes"][1] = json!("..")), "\"..\""),
        (parse_error_after(|plan| plan["nodes"][1] = json!("a/b")), "\"a/b\""),
        (parse_error_after(|plan| plan["nodes"][1] = json!("c1")), "c1"),
        (parse_error_after(|plan| plan["nodes"][1] = json!("lin-tso")), "lin-tso"),
        (
            parse_error_after(|plan| plan["ops"]["to"] = json!(u64::MAX)),
            "18446744073709551615 slots",
        ),
        (parse_error_after(|plan| plan["disk"]["sync_us"] = json!([3, 2])), "[3,2]"),
        (parse_error_after(|plan| plan["seed"] = json!("0xfast")), "0xfast"),
        (parse_error_after(|plan| plan["format"] = json!("squall-map")), "squall-map"),
        (parse_error_after(|plan| plan["v"] = json!(2)), "2"),
        (parse_error_after(|plan| plan["generator"] = json!(99)), "99"),
        (parse_error_after(|plan| drop(plan.as_object_mut().unwrap().remove("ops"))), "ops"),
        (
            parse_error_after(|plan| {
                drop(plan["events"][0].as_object_mut().unwrap().remove("for_us"));
            }),
            "for_us",
        ),
        (
            parse_error_after(|plan| {
                drop(plan["events"][1].as_object_mut().unwrap().remove("nodes"));
            }),
            "nodes",
        ),
    ] {
        assert!(part.contains(known), "{known:?} is not named in: {part}");
    }
    // An error in an event identifies the event.
    assert!(parse_error_after(|plan| plan["events"][1]["node"] = json!("n1")).contains("event 2"));
    assert!(Plan::parse("{").is_err());
}

#[test]
fn impossible_triggers_edits_and_times_are_reported() {
    for (part, known) in [
        (parse_error_after(|plan| plan["events"][0]["after_us"] = json!(1)), "\"after_us\""),
        (parse_error_after(|plan| drop(first_event_mut(plan).remove("at_us"))), "neither"),
        (trigger_parse_error(json!({})), "none of them"),
        (trigger_parse_error(json!({ "sent": "ping", "note": "woke" })), "sent and note"),
        (trigger_parse_error(json!({ "sended": "ping" })), "sended"),
        (trigger_parse_error(json!({ "sent": 3 })), "integer"),
        (trigger_parse_error(json!({ "sent": "ping", "from": "n7" })), "n7"),
        (trigger_parse_error(json!({ "sent": "ping", "node": "n1" })), "\"node\""),
        (trigger_parse_error(json!({ "note": "woke", "to": "n1" })), "\"to\""),
        (trigger_parse_error(json!({ "note": "woke", "node": "n7" })), "n7"),
        (trigger_parse_error(json!({ "sync_end": "n7" })), "n7"),
        (trigger_parse_error(json!({ "sync_end": "n1", "node": "n1" })), "\"node\""),
        (trigger_parse_error(json!({ "sent": "ping", "nth": 0 })), "from 1"),
        (edit_parse_error(json!({ "drip": {} })), "drip"),
        (edit_parse_error(json!({ "drop": { "from": "n0", "to": "n1", "k": 0 } })), "name"),
        (
            edit_parse_error(json!({ "drop": { "from": "n0", "to": "n7", "name": "a", "k": 0 } })),
            "n7",
        ),
        (
            edit_parse_error(json!({ "delay": { "from": "n0", "to": "n1", "name": "a", "k": 0 } })),
            "by_us",
        ),
        (
            edit_parse_error(json!({ "drop": { "from": "cat", "to": "n1", "name": "a", "k": 0 } })),
            "\"cat\"",
        ),
        (trigger_parse_error(json!({ "sent": "ping", "to": "nemesis" })), "nemesis"),
        (trigger_parse_error(json!({ "sent": "ping", "to": "" })), "\"\""),
        (
            parse_error_after(|plan| plan["events"][0]["at_us"] = json!(u64::MAX)),
            "event 1 of the plan: at_us",
        ),
        (parse_error_after(|plan| plan["events"][0]["for_us"] = json!(u64::MAX)), "for_us"),
        (parse_error_after(|plan| plan["disk"]["read_us"] = json!([3, u64::MAX])), "read_us"),
        (parse_error_after(|plan| plan["disk"]["sync_us"] = json!([3, u64::MAX])), "sync_us"),
        (parse_error_after(|plan| plan["network"]["latency_us"] = json!(u64::MAX)), "latency_us"),
        (parse_error_after(|plan| plan["phases"]["recovery_ms"] = json!(u64::MAX)), "recovery_ms"),
        (parse_error_after(|plan| plan["phases"]["main_ms"] = json!(u64::MAX)), "main_ms"),
        (parse_error_after(|plan| plan["ops"]["gap_max_ns"] = json!(u64::MAX)), "gap_max_ns"),
        (parse_error_after(|plan| plan["disk"]["read_us"] = json!([3, 2])), "[3,2]"),
    ] {
        assert!(part.contains(known), "{known:?} is not named in: {part}");
    }
}

#[test]
fn an_invalid_knob_is_named() {
    for (knobs, expected) in [
        (json!({ "hunt": true, "retrys": 1 }), "unknown knob retrys"),
        (json!({ "hunt": true, "retries": "two" }), "invalid knob retries: invalid type"),
        (json!({ "nil_read": "none" }), "invalid knob nil_read: unknown variant"),
        (json!({ "reseeds": [{ "at_us": 1 }] }), "invalid knob reseeds: missing field"),
        (json!({ "engine": { "name": "jet" } }), "invalid knob engine: unknown variant"),
        (json!({ "cluster": { "file": "a.toml" } }), "invalid knob cluster: missing field"),
    ] {
        let mut plan = valid_plan();
        plan["knobs"] = knobs;
        let error = Plan::parse(&plan.to_string()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// Saved runs hold a digest of their plan.
#[test]
fn knobs_keep_their_json_until_they_change() {
    let knobs = json!({
        "asks": [{ "at_us": 1, "f": "read", "node": "n1" }],
        "availability_ppm": null,
        "cluster_revision": 3,
        "retries": 0,
    });
    let mut file = valid_plan();
    file["knobs"] = knobs.clone();
    let mut plan = Plan::parse(&file.to_string()).unwrap();
    assert_eq!(json!(plan.knobs), knobs);

    plan.knobs.clients.asks = None;
    plan.knobs.clients.retries = 2;
    let changed = json!({ "availability_ppm": null, "cluster_revision": 3, "retries": 2 });
    assert_eq!(json!(plan.knobs), changed);
}

#[test]
fn duplicate_keys_are_reported() {
    for (old, new) in [
        ("\"groups\":", "\"groups\":[],\"groups\":"),
        ("\"knobs\":{", "\"knobs\":{\"retries\":1,\"retries\":1,"),
        ("\"nodes\":", "\"nodes\":[],\"nodes\":"),
    ] {
        let mut plan = valid_plan();
        plan["knobs"] = json!({ "hunt": true });
        let text = plan.to_string();
        assert!(text.contains(old), "{old} is not in {text}");
        let why = Plan::parse(&text.replacen(old, new, 1)).expect_err("a key twice").to_string();
        assert!(why.contains("twice") || why.contains("duplicate field"), "{why}");
    }
}

#[test]
fn faults_in_an_unparsed_plan_may_target_only_nodes() {
    // A plan that is built in code has not been validated by `Plan::parse`.
    for stranger in ["store", "nemesis", "n9"] {
        let events = vec![partition_fault(10, 20, json!([["n0"], ["n1", "n2"]]))];
        let mut plan = Scenario { events, ..Scenario::default() }.plan().unwrap();
        plan.events[0].parameters["groups"][1][0] = json!(stranger);
        let members = [("n0", Role::Node), ("n1", Role::Node), ("n2", Role::Node)];
        let others = [("store", Role::Service), ("nemesis", Role::Fault)];
        let members = [&members[..], &others[..]].concat();
        let error = World::new(Arc::new(plan), &members, Bounds::SWARM).unwrap_err();
        assert!(error.to_string().contains(stranger), "{error}");
    }
}

#[test]
fn seeds_are_parsed_from_strings() {
    assert_eq!(parse_seed("0x5eed_0042"), Some(0x5eed_0042));
    assert_eq!(parse_seed("18446744073709551615"), Some(u64::MAX));
    assert_eq!(parse_seed("0xffff_ffff_ffff_ffff"), Some(u64::MAX));
    for wrong in ["", "0x", "-1", "1.5", "x5", "18446744073709551616", "_"] {
        assert_eq!(parse_seed(wrong), None, "{wrong:?}");
    }
}

fn arbitrary_plan() -> impl Strategy<Value = Plan> {
    let event = (0..FAULTS.len(), any::<u64>(), 0_u64..1 << 40, 0_u64..1 << 40);
    let slots = prop::collection::vec(any::<u64>(), 0..4);
    let numbers = (any::<u64>(), any::<u64>(), any::<[u64; 2]>(), 0_usize..3, 1_usize..8);
    (numbers, prop::collection::vec(event, 0..5), slots.clone(), slots).prop_map(
        |((seed, latency, sync, dist, nodes), events, without, only)| {
            let stage = Scenario {
                nodes,
                seed,
                latency_us: latency >> 13,
                sync_us: [sync[0].min(sync[1]) >> 13, sync[0].max(sync[1]) >> 13],
                dist: ["constant", "uniform", "exponential"][dist],
                ..Scenario::default()
            };
            let mut plan = stage.plan().unwrap();
            plan.ops.without = without;
            plan.ops.only = only;
            plan.law_breaker = latency.is_multiple_of(2).then(|| "release-before-sync".to_owned());
            plan.knobs.nodes.args = vec![latency.to_string(), "ü\n".to_owned()];
            for (id, (fault, key, at_us, for_us)) in events.into_iter().enumerate() {
                let parameters = (FAULTS[fault].draw)(&mut Random::new(key), &plan.nodes);
                let Value::Object(parameters) = parameters else { panic!("words are an object") };
                let kind = FAULTS[fault].kind;
                let id = id as u64;
                plan.events.push(EventPlan {
                    id,
                    parameters,
                    ..EventPlan::at(kind, at_us, for_us)
                });
            }
            plan
        },
    )
}

fn proptest_config() -> ProptestConfig {
    ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn plan_round_trips_through_text(plan in arbitrary_plan()) {
        let read = Plan::parse(&plan.to_json()).unwrap();
        prop_assert_eq!(&read, &plan);
        prop_assert_eq!(read.digest(), plan.digest());
        let mut other = plan.clone();
        other.seed ^= 1;
        prop_assert_ne!(other.digest(), plan.digest());
    }
}
