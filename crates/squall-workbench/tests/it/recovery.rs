//! Runs that end before the nodes have had time to recover from faults.

use squall_workbench::{RunVerdict, Settings};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults, with_nodes};

/// Returns settings in which clients send requests for 3 s, and most faults last until the end of
/// that period.
fn short_recovery_settings(node: &str, recovery_ms: u64) -> Settings {
    let settings = with_faults(&["partition-bridge", "kill"], with_nodes(5, settings(node)));
    Settings { time_limit_ms: 3_000, recovery_ms, fault_interval_ms: 10_000, ..settings }
}

#[test]
fn correct_nodes_are_not_blamed_when_the_run_is_too_short() {
    for node in ["broadcast", "g-set", "g-counter", "pn-counter", "raft", "raft-txn", "local-txn"] {
        let mut idle = 0;
        for (seed, recovery_ms) in (0..15).flat_map(|seed| [(seed, 0), (seed, 1_000)]) {
            let checked =
                run_and_check(&generate_plan(&short_recovery_settings(node, recovery_ms), seed));
            let told = (checked.verdict, checked.explain_verdict());
            assert!(checked.verdict <= RunVerdict::NotExercised, "{node}, seed {seed}: {told:?}");
            idle += u32::from(checked.verdict == RunVerdict::NotExercised);
        }
        println!("{node}: {idle} of 30 runs were too short");
    }
}

#[test]
fn faulty_node_is_detected_given_enough_recovery_time() {
    let without = |recovery_ms| {
        let args = vec!["--without".to_owned(), "push-again".to_owned()];
        let settings = Settings { args, ..short_recovery_settings("broadcast", recovery_ms) };
        let checked = (0..15).map(|seed| run_and_check(&generate_plan(&settings, seed)));
        let said = checked.flat_map(|checked| checked.promises).find(|(_, outcome)| {
            outcome.reason.as_ref().is_some_and(|reason| reason.text.contains("in transit"))
                || !outcome.anomalies.is_empty()
        });
        said.map(|(_, outcome)| outcome).unwrap()
    };
    let hurried = without(0);
    assert!(hurried.reason.unwrap().how_to_decide.contains("--recovery "));
    assert_eq!(without(10_000).anomalies[0].class.name, "not-converged");
}
