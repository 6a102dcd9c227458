//! Backward compatibility for saved plans.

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
