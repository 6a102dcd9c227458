//! Compares the isolation checker with brute force, and with itself on equivalent histories.

use std::cell::RefCell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use squall_check::consistency::{Model, implied_anomalies};
use squall_check::isolation::{Options, list_append};
use squall_check::{Outcome, Verdict};
use squall_history::History;

use crate::generate::config_with_cases;
use crate::transactions::{
    Family, RequiredOrder, ScheduleStep, cycle_classes, is_serializable, is_strictly_serializable,
    steps_strategy,
};

/// Transaction orders, each with the consistency model that respects it.
const CLOCKS: [(RequiredOrder, &str); 3] = [
    (RequiredOrder::None, "serializable"),
    (RequiredOrder::Process, "strong-session-serializable"),
    (RequiredOrder::Realtime, "strict-serializable"),
];

fn parse_model(name: &str) -> Model {
    Model::from_name(name).expect("a model")
}

fn generate_history(steps: &[ScheduleStep], txns_max: usize, is_right: bool) -> History {
    crate::transactions::generate_history(Family::ListAppend, steps, txns_max, is_right)
}

fn check_strict(history: &History) -> Outcome {
    list_append(history, &Options::strict_serializable())
}

fn anomaly_names(outcome: &Outcome) -> BTreeSet<&'static str> {
    outcome.anomalies.iter().map(|anomaly| anomaly.class.name).collect()
}

/// Asserts that the checker accepts strictly serializable histories and rejects all others.
fn assert_matches_oracle(steps: &[ScheduleStep], is_right: bool) -> Result<bool, TestCaseError> {
    let history = generate_history(steps, 6, is_right);
    let outcome = check_strict(&history);
    let is_explained = is_strictly_serializable(Family::ListAppend, &history);
    let is_broken = outcome.verdict == Verdict::Broken;
    prop_assert_eq!(is_broken, !is_explained, "{:#?}\n{:?}", outcome.anomalies, history.events);
    prop_assert_ne!(outcome.verdict, Verdict::Unknown);
    prop_assert!(is_explained || !is_right);
    Ok(is_broken)
}

/// Asserts that the reported cycles imply the same anomaly classes as the set of all cycles.
fn assert_classes_match(history: &History) -> Result<usize, TestCaseError> {
    let mut count = 0;
    for (clock, name) in CLOCKS {
        let outcome = list_append(history, &Options::models([parse_model(name)]));
        let mut all = anomaly_names(&outcome);
        if all.contains("incompatible-order") || all.contains("duplicate-elements") {
            continue;
        }
        all.retain(|name| name.starts_with('G') && !["G1a", "G1b"].contains(name));
        let there = cycle_classes(history, clock);
        count += there.len();
        let found = implied_anomalies(all.iter().copied());
        let expected = implied_anomalies(there.iter().map(String::as_str));
        prop_assert!(found.is_subset(&expected), "{found:?} {expected:?}\n{:?}", history.events);
        for missing in expected.difference(&found) {
            // This is the only class that may be missed when writes form a cycle; see `cycles.rs`.
            let may_be_missed =
                missing.starts_with("G-nonadjacent") && found.contains("G1c-realtime");
            prop_assert!(may_be_missed, "{missing}: {found:?}\n{:?}", history.events);
        }
        for anomaly in outcome.anomalies.iter().filter(|anomaly| !anomaly.edges.is_empty()) {
            prop_assert!(there.contains(anomaly.class.name), "{anomaly:#?}");
            prop_assert_eq!(anomaly.edges.len(), anomaly.ops.len());
            for edge in &anomaly.edges {
                let has_key = edge.key.is_some() && edge.to_mop.is_some();
                prop_assert_eq!(has_key, ["ww", "wr", "rw"].contains(&edge.kind.as_str()));
            }
        }
    }
    Ok(count)
}

proptest! {
    #![proptest_config(config_with_cases(500))]

    #[test]
    fn correct_stores_are_accepted(steps in steps_strategy(14)) {
        assert_matches_oracle(&steps, true)?;
    }

    #[test]
    fn invalid_histories_are_rejected(steps in steps_strategy(14)) {
        assert_matches_oracle(&steps, false)?;
    }

    #[test]
    fn each_order_of_transactions_is_respected(steps in steps_strategy(14)) {
        let history = generate_history(&steps, 6, false);
        for (clock, name) in CLOCKS {
            let outcome = list_append(&history, &Options::models([parse_model(name)]));
            let is_explained = is_serializable(Family::ListAppend, &history, clock);
            let is_broken = outcome.verdict == Verdict::Broken;
            prop_assert_eq!(is_broken, !is_explained, "{}\n{:?}", name, history.events);
        }
    }

    #[test]
    fn classes_are_confirmed_by_enumerating_all_cycles(steps in steps_strategy(18)) {
        assert_classes_match(&generate_history(&steps, 8, false))?;
    }
}

#[test]
fn both_verdicts_and_all_classes_are_common() {
    let counts = RefCell::new((0, 0, BTreeSet::new()));
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for _ in 0..1500 {
        let tree = steps_strategy(18).new_tree(&mut runner).expect("steps");
        let steps = proptest::strategy::ValueTree::current(&tree);
        let mut counts = counts.borrow_mut();
        if assert_matches_oracle(&steps, false).expect("agreement") {
            counts.0 += 1;
        } else {
            counts.1 += 1;
        }
        for clock in [RequiredOrder::Realtime, RequiredOrder::Process] {
            counts.2.extend(cycle_classes(&generate_history(&steps, 8, false), clock));
        }
    }
    let (broken, held, classes) = counts.into_inner();
    assert!(broken > 300 && held > 300, "{broken} {held}");
    assert!(classes.len() >= 13, "{classes:?}");
}

proptest! {
    #![proptest_config(config_with_cases(100))]

    #[test]
    fn small_budget_never_gives_a_wrong_verdict(
        steps in steps_strategy(18), steps_max in 0..40_u64,
    ) {
        let history = generate_history(&steps, 8, false);
        for name in ["strict-serializable", "consistent-view", "snapshot-isolation"] {
            let whole = Options::models([parse_model(name)]);
            let small = Options { steps_max, ..whole.clone() };
            let (small, whole) = (list_append(&history, &small), list_append(&history, &whole));
            prop_assert!(small.verdict == whole.verdict || small.verdict == Verdict::Unknown);
        }
    }
}
