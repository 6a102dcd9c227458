//! The advice for a violated guarantee matches the faults that were injected.

use squall_check::text::Advice;
use squall_workbench::{Settings, Word};

use crate::bench::{judged, plan_of, settings, under};

/// Returns the advice for a counter that fails under `fault` with `rule` disabled.
fn advised(rule: &str, fault: &str) -> Vec<Advice> {
    let args = ["--without", rule].map(str::to_owned).to_vec();
    let settings = Settings { args, ..under(&[fault], settings("g-counter")) };
    let mut runs = (0..50).map(|seed| judged(&plan_of(&settings, seed)));
    let broken = runs.find(|run| run.word == Word::Broken).expect("a broken run");
    broken.advice(&broken.promises[0].1)
}

#[test]
fn advice_is_persistence_after_a_kill_and_retry_after_a_partition() {
    assert_eq!(advised("durable", "kill"), [Advice::WriteToDisk]);
    assert_eq!(advised("push-again", "partition"), [Advice::SendAgain]);
    assert_eq!(advised("push-again", "drop"), [Advice::Retry]);
    // Adding up the same totals repeatedly is not caused by any fault, so there is no advice.
    let without_fault = Settings {
        args: ["--without", "greater"].map(str::to_owned).to_vec(),
        ..settings("g-counter")
    };
    let run = judged(&plan_of(&without_fault, 1));
    assert_eq!((run.word, run.advice(&run.promises[0].1)), (Word::Broken, Vec::new()));
}
