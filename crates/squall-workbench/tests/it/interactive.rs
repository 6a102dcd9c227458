//! Interactive commands do not change the past of a run, and replaying the resulting plan
//! reproduces the run.

use std::sync::Arc;

use serde_json::{Value, json};
use squall_workbench::{ManualActions, build};
use squall_world::faults::FaultKind;
use squall_world::knobs::{LoadChange, ManualRequest};
use squall_world::{End, EventPlan, Plan, World};

use crate::fixture::{generate_plan, run_and_trace, settings};

const SECOND: u64 = 1_000_000_000;

/// Returns a plan that also accepts interactive requests.
fn interactive_plan(node: &str) -> Plan {
    let mut plan = Plan::clone(&generate_plan(&settings(node), 7));
    ManualActions { asks: Some(Vec::new()), ..ManualActions::default() }.write_to(&mut plan);
    plan
}

fn boot_world(plan: &Plan) -> World {
    let mut world = build(&Arc::new(plan.clone())).unwrap();
    world.boot();
    while world.main_phase_start_ns().is_none() {
        world.handle_next_event();
    }
    world
}

fn absolute_time_ns(world: &World, at_us: u64) -> u64 {
    world.main_phase_start_ns().unwrap() + at_us * 1_000
}

fn edit_manual_actions(plan: &mut Plan, change: impl FnOnce(&mut ManualActions)) {
    let mut by_hand = ManualActions::from_plan(plan);
    change(&mut by_hand);
    by_hand.write_to(plan);
}

/// A time in µs since the start of the main phase, and the change made to the plan at that time.
type TimedAction = (u64, fn(&mut Plan, u64));

/// Returns a sequence of interactive commands with their times.
fn sample_actions() -> Vec<TimedAction> {
    vec![
        (1_000_000, |plan, at_us| {
            let parameters = json!({ "kind": "one", "nodes": ["n1"], "power": true });
            let parameters = parameters.as_object().unwrap().clone();
            let event = EventPlan::at(FaultKind::Kill, at_us, 8_000_000);
            plan.events.push(EventPlan { id: 1, parameters, ..event });
        }),
        (1_500_001, |plan, at_us| {
            let (node, f) = ("n2".to_owned(), "write".to_owned());
            let args = vec!["x".to_owned(), "1".to_owned()];
            edit_manual_actions(plan, |it| {
                it.asks.as_mut().unwrap().push(ManualRequest { at_us, node, f, args });
            });
        }),
        (2_000_000, |plan, at_us| plan.events[0].for_us = at_us - 1_000_000),
        (2_500_000, |plan, at_us| {
            edit_manual_actions(plan, |it| {
                it.loads.push(LoadChange { at_us, gap_max_ns: SECOND / 50 });
            });
        }),
        (4_000_000, |plan, at_us| edit_manual_actions(plan, |it| it.finish_us = Some(at_us))),
    ]
}

#[test]
fn interactive_run_matches_a_replay_of_its_plan() {
    for node in ["raft", "lin-kv", "abd-async"] {
        let mut plan = interactive_plan(node);
        let mut steered = boot_world(&plan);
        for (at_us, action) in sample_actions() {
            let mut undisturbed = boot_world(&plan);
            action(&mut plan, at_us);
            let mut again = boot_world(&plan);
            let now = absolute_time_ns(&steered, at_us);
            for world in [&mut steered, &mut undisturbed, &mut again] {
                world.run_until(now);
            }
            assert_eq!(again.hash(), undisturbed.hash(), "{node}: the past is as it was");
            assert_eq!(again.hash(), steered.hash(), "{node}");
            steered.amend(&Arc::new(plan.clone())).unwrap();
            for world in [&mut steered, &mut undisturbed, &mut again] {
                world.run_until(now + SECOND / 4);
            }
            assert_eq!(again.hash(), steered.hash(), "{node}: the same from here on");
            assert_ne!(again.hash(), undisturbed.hash(), "{node}: something has happened");
        }
        let (again, steered) = (boot_world(&plan).run_to_completion(), steered.run_to_completion());
        assert_eq!((again.hash, again.end), (steered.hash, End::Done), "{node}");
        // The main phase was ended manually, long before its time limit.
        assert!(again.end_ns < 25 * SECOND, "{node}: {}", again.end_ns);
        assert_eq!(again.unmet, Vec::<String>::new());
    }
}

#[test]
fn foreign_or_invalid_plan_is_rejected() {
    let plan = interactive_plan("raft");
    let mut world = boot_world(&plan);
    let other = Plan { seed: 8, ..plan.clone() };
    assert!(world.amend(&Arc::new(other)).is_err());
    let mut wrong = plan;
    edit_manual_actions(&mut wrong, |it| {
        let (node, f, args) = ("n9".to_owned(), "read".to_owned(), vec!["x".to_owned()]);
        it.asks.as_mut().unwrap().push(ManualRequest { at_us: 0, node, f, args });
    });
    let why = build(&Arc::new(wrong)).unwrap_err().to_string();
    assert!(why.contains("unknown node n9"), "{why}");
}

/// Applies `edits` to the first message from n0 to n1, which has a latency of 10 ms. Returns the
/// events of that message, each with its time in µs since the send.
fn outcomes_after_edits(edits: &[(&str, u64)]) -> Vec<(u64, String)> {
    let mut plan = interactive_plan("raft");
    plan.network.latency_us = 10_000;
    // Clients send a final request, so the run continues after the cluster has healed.
    plan.knobs.clients.progress = true;
    let is_it = |line: &&Value| {
        line["k"] == "send" && line["a"] == "n0" && line["to"] == "n1" && line["link"] == 0
    };
    let lines = run_and_trace(&Arc::new(plan.clone()));
    let main = lines.iter().find(|line| line["k"] == "phase" && line["name"] == "main").unwrap();
    let sent = lines.iter().find(is_it).unwrap();
    let time_us = |line: &Value| line["t"].as_u64().unwrap().div_ceil(1_000);
    let since_main = time_us(sent) - time_us(main);
    for (what, after_us) in edits {
        let (at_us, name) = (since_main + after_us, &sent["name"]);
        let edit =
            json!({ *what: { "from": "n0", "to": "n1", "name": name, "k": 0, "at_us": at_us } });
        plan.edits.push(serde_json::from_value(edit).unwrap());
    }
    let edited = run_and_trace(&Arc::new(plan));
    let e = usize::try_from(sent["e"].as_u64().unwrap()).unwrap();
    assert_eq!(edited[..=e], lines[..=e], "the past is as it was");
    let of = |line: &&Value| line["of"] == sent["e"] || line["copy"] == 1;
    let told = |line: &Value| {
        let what = ["do", "why", "copy"].iter().find(|key| !line[**key].is_null());
        let what = what.map_or("arrives".to_owned(), |key| line[*key].to_string());
        (time_us(line) - time_us(sent), what.trim_matches('"').to_owned())
    };
    edited.iter().filter(of).map(told).collect()
}

#[test]
fn message_can_be_edited_in_flight() {
    type Case<'a> = (&'a [(&'a str, u64)], &'a [(u64, &'a str)]);
    let cases: [Case<'_>; 6] = [
        (&[], &[(10_000, "arrives")]),
        (&[("lose", 4_000)], &[(4_000, "lose"), (4_000, "drop")]),
        (&[("deliver", 4_000)], &[(4_000, "deliver"), (4_000, "arrives")]),
        (
            &[("hold", 4_000), ("deliver", 30_000)],
            &[(4_000, "hold"), (30_000, "deliver"), (30_000, "arrives")],
        ),
        (&[("repeat", 4_000)], &[(4_000, "repeat"), (4_000, "1"), (10_000, "arrives")]),
        // The message has already arrived.
        (&[("lose", 11_000)], &[(10_000, "arrives")]),
    ];
    for (edits, expected) in cases {
        let expected: Vec<_> =
            expected.iter().map(|(at, what)| (*at, (*what).to_owned())).collect();
        assert_eq!(outcomes_after_edits(edits), expected, "{edits:?}");
    }
}

#[test]
fn held_message_is_delivered_when_the_cluster_heals() {
    let fates = outcomes_after_edits(&[("hold", 4_000)]);
    let [(4_000, hold), (at_us, arrives)] = &fates[..] else { panic!("{fates:?}") };
    assert_eq!((&**hold, &**arrives), ("hold", "arrives"));
    assert!(*at_us > 9_000_000, "the main phase takes ten seconds: {at_us}");
}
