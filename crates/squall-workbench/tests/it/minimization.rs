//! Failing plans are minimized until every remaining part is necessary.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use serde_json::json;
use squall_workbench::{
    CheckedRun, MinimizeError, MinimizeOptions, MinimizedPlan, RunVerdict, Settings, minimize,
};
use squall_world::{EventPlan, Plan};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

#[path = "../../../../benches/benchmarks/src/bin/bugs/injected_bugs.rs"]
mod injected_bugs;

/// Returns `settings` with `rule` disabled.
fn without_rule(rule: &str, settings: Settings) -> Settings {
    Settings { args: vec!["--without".into(), rule.into()], ..settings }
}

/// Returns a failing run of nodes that serve reads from memory, under partitions and kills.
fn run_with_stale_reads() -> (Arc<Plan>, CheckedRun) {
    let settings = without_rule("ask", with_faults(&["partition", "kill"], settings("lin-kv")));
    let plans = (0..20).map(|seed| generate_plan(&settings, seed));
    let mut runs = plans.map(|plan| (plan.clone(), run_and_check(&plan)));
    runs.find(|(_, checked)| checked.verdict == RunVerdict::Broken).expect("a seed that is broken")
}

fn minimize_plan(plan: &Arc<Plan>, checked: &CheckedRun, effort: MinimizeOptions) -> MinimizedPlan {
    minimize(plan, checked, effort, &AtomicBool::new(false)).expect("a broken run")
}

fn violated_guarantee(checked: &CheckedRun) -> Option<&str> {
    let mut broken = checked.promises.iter().filter(|(_, it)| !it.anomalies.is_empty());
    broken.next().map(|(name, _)| *name)
}

/// Returns whether a plan still violates a guarantee.
fn violates_guarantee(plan: Plan) -> bool {
    run_and_check(&Arc::new(plan)).verdict == RunVerdict::Broken
}

#[test]
fn every_part_of_a_minimized_plan_is_necessary() {
    let (plan, first) = run_with_stale_reads();
    let found = minimize_plan(&plan, &first, MinimizeOptions::BRIEF);
    let smallest = &found.plan;
    assert!(found.is_minimal);
    assert!(found.remaining_faults().count() <= 2 && found.operations.needed <= 6, "{found:#?}");
    assert_eq!(found.faults.len(), plan.events.len());
    assert_eq!(found.remaining_faults().count(), smallest.events.len());

    let again = run_and_check(&Arc::new(smallest.clone()));
    assert_eq!(
        (again.verdict, violated_guarantee(&again)),
        (RunVerdict::Broken, violated_guarantee(&first))
    );
    let expect = smallest.expect.as_ref().expect("a kept plan expects something");
    assert_eq!(
        (expect.verdict.as_str(), expect.promise.as_deref()),
        ("broken", violated_guarantee(&first))
    );
    assert_eq!(Plan::parse(&smallest.to_json()).as_ref(), Ok(smallest));

    for at in 0..smallest.events.len() {
        let mut plan = smallest.clone();
        let gone = plan.events.remove(at);
        assert!(!violates_guarantee(plan), "without {gone:?}");
    }
    for slot in (smallest.ops.from..smallest.ops.to).filter(|slot| smallest.ops.has_slot(*slot)) {
        let mut plan = smallest.clone();
        plan.ops.without.push(slot);
        assert!(!violates_guarantee(plan), "without the operation of slot {slot}");
    }
}

/// Minimizes failures as `cargo xtask bugs` does for every rule of every node.
#[test]
fn most_bugs_need_at_most_two_faults_and_six_operations() {
    let mut needed = Vec::new();
    for mistake in injected_bugs::all_injected_bugs().expect("the plans of Raft") {
        if !["unique-ids", "lock", "lin-kv", "broadcast"].contains(&mistake.node) {
            continue;
        }
        let plans = (0..5).map(|seed| generate_plan(&mistake.tests[0], seed));
        let mut runs = plans.map(|plan| (plan.clone(), run_and_check(&plan)));
        let broken = runs.find(|(_, checked)| checked.verdict == RunVerdict::Broken);
        let (plan, checked) = broken.unwrap_or_else(|| panic!("{} is not missed", mistake.rule));
        let found = minimize_plan(&plan, &checked, MinimizeOptions::BRIEF);
        println!("{} without {}: {:?}", mistake.node, mistake.rule, found.operations);
        needed.push((found.remaining_faults().count(), found.operations.needed));
    }
    assert!(needed.len() >= 10, "{needed:?}");
    let few = needed.iter().filter(|(faults, operations)| *faults <= 2 && *operations <= 6).count();
    assert!(2 * few > needed.len(), "{needed:?}");
}

#[test]
fn minimization_is_deterministic() {
    let (plan, checked) = run_with_stale_reads();
    let [one, other] = [(); 2].map(|()| minimize_plan(&plan, &checked, MinimizeOptions::BRIEF));
    assert_eq!(one, other);
}

#[test]
fn manual_faults_are_evaluated_in_order() {
    let settings = without_rule("life", settings("unique-ids"));
    let kill = |id: u64, at_us: u64, node: &str, power: bool| -> EventPlan {
        let event = json!({ "id": id, "at_us": at_us, "for_us": 100_000, "do": "kill",
                            "nodes": [node], "power": power });
        serde_json::from_value(event).expect("a fault")
    };
    let mut plan = Plan::clone(&generate_plan(&settings, 1));
    plan.events = vec![
        kill(7, 9_000_000, "n3", false),
        kill(2, 1_000_000, "n1", false),
        kill(5, 9_500_000, "n1", false),
    ];
    let plan = Arc::new(plan);
    let found = minimize_plan(&plan, &run_and_check(&plan), MinimizeOptions::FAULTS);
    let ids: Vec<_> = found.faults.iter().map(|fault| fault.id).collect();
    assert_eq!(ids, [7, 2, 5]);
    assert_eq!(found.remaining_faults().count(), 1, "{:?}", found.faults);
    assert!(found.remaining_faults().all(|fault| fault.text.starts_with("kill n")));
    assert_eq!(found.plan.ops, plan.ops, "operations stay");
    assert_eq!(found.operations.all, found.operations.needed);
}

#[test]
fn only_necessary_manual_requests_are_kept() {
    let none = Settings { rate_millionths: 0, ..settings("lin-kv") };
    let mut plan = Plan::clone(&generate_plan(&without_rule("ask", none), 1));
    let ask = |at_us: u64, node: &str, f: &str, args: &[&str]| {
        let (at_us, args) = (json!(at_us), json!(args));
        json!({ "at_us": at_us, "node": node, "f": f, "args": args })
    };
    let asks = [
        ask(100_000, "n1", "write", &["x", "1"]),
        ask(200_000, "n2", "write", &["y", "1"]),
        ask(600_000, "n1", "write", &["x", "2"]),
        ask(700_000, "n3", "read", &["y"]),
        ask(800_000, "n0", "read", &["x"]),
    ];
    plan.knobs.set("asks", asks.to_vec().into()).unwrap();
    let cut = json!({ "id": 1, "at_us": 500_000, "for_us": 1_000_000, "do": "partition",
                      "groups": [["n0"], ["n1", "n2", "n3", "n4"]] });
    plan.events = vec![serde_json::from_value(cut).expect("a fault")];
    let plan = Arc::new(plan);
    let found = minimize_plan(&plan, &run_and_check(&plan), MinimizeOptions::BRIEF);
    assert_eq!((found.operations.all, found.operations.needed), (5, 3));
    assert_eq!(json!(found.plan.knobs.clients.asks), json!([asks[0], asks[2], asks[4]]));
}

#[test]
fn a_lost_message_may_be_all_that_is_needed() {
    let settings = without_rule("push-again", settings("broadcast"));
    let mut plan = Plan::clone(&generate_plan(&settings, 1));
    let edit = |from: &str, k: u64| {
        let which = json!({ "from": from, "to": "n0", "name": "gossip", "k": k });
        serde_json::from_value(json!({ "drop": which })).expect("an edit")
    };
    plan.edits = vec![edit("n1", 0), edit("n2", 1)];
    let plan = Arc::new(plan);
    let first = run_and_check(&plan);
    assert_eq!(first.verdict, RunVerdict::Broken, "{:?}", first.unmet);
    let found = minimize_plan(&plan, &first, MinimizeOptions::BRIEF);
    assert_eq!(found.edits.iter().filter(|is_needed| **is_needed).count(), 1);
    assert_eq!(found.operations.needed, 1);
}

#[test]
fn failure_to_minimize_is_explained() {
    let error = |plan: &Arc<Plan>, checked: &CheckedRun, effort: MinimizeOptions| {
        minimize(plan, checked, effort, &AtomicBool::new(false)).expect_err("no smaller plan")
    };
    let held = generate_plan(&settings("echo"), 1);
    assert_eq!(
        error(&held, &run_and_check(&held), MinimizeOptions::BRIEF),
        MinimizeError::NotBroken
    );

    let (plan, first) = run_with_stale_reads();
    let short = MinimizeOptions { events_max: 100, ..MinimizeOptions::BRIEF };
    assert_eq!(error(&plan, &first, short), MinimizeError::TooLong);
    assert_eq!(error(&held, &first, MinimizeOptions::BRIEF), MinimizeError::NotRepeated);
    let mut program = Plan::clone(&plan);
    program.clock = squall_world::ClockKind::Wall;
    assert_eq!(error(&Arc::new(program), &first, MinimizeOptions::BRIEF), MinimizeError::Program);

    let few =
        minimize_plan(&plan, &first, MinimizeOptions { runs_max: 5, ..MinimizeOptions::BRIEF });
    assert!(!few.is_minimal && few.runs <= 5);
    assert!(violates_guarantee(few.plan), "the best plan so far is kept");
}
