//! Backward compatibility for library users and saved plans.

use squall_workbench::CheckedRun;

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

#[test]
fn promises_are_found_by_their_former_names() {
    let run = run_and_check(&generate_plan(&with_faults(&["partition"], settings("abd")), 1));
    for (former, current) in [
        ("every function answers", "every request type is answered"),
        (
            "every node goes on once all faults are over",
            "every node makes progress after the faults",
        ),
    ] {
        let named = run.promises.iter().find(|(name, _)| *name == current);
        let outcome = named.map(|(_, outcome)| outcome).expect(current);
        assert_eq!([run.outcome(former), run.outcome(current)], [Some(outcome); 2]);
    }
    assert_eq!(run.outcome("every node is red"), None);
}

#[test]
fn judged_can_be_constructed_from_its_fields() {
    let run = run_and_check(&generate_plan(&settings("echo"), 1));
    // Library users may destructure the struct exhaustively, so no field may be added.
    let CheckedRun {
        word,
        results,
        history,
        promises,
        asserted,
        findings,
        exits,
        end,
        hash,
        last,
        goals,
        unmet,
        faults,
        struck,
    } = run;
    let rebuilt = CheckedRun {
        word,
        results,
        history,
        promises: promises.into_iter().take(1).collect(),
        asserted,
        findings,
        exits,
        end,
        hash,
        last,
        goals,
        unmet,
        faults,
        struck,
    };
    assert_eq!((rebuilt.word, rebuilt.promises.len()), (word, 1));
}
