//! The advice for a violated guarantee matches the faults that were injected.

use squall_check::text::Advice;
use squall_workbench::{RunVerdict, Settings};

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

/// Returns the advice for a counter that fails under `fault` with `rule` disabled.
fn advice_for_failure(rule: &str, fault: &str) -> Vec<Advice> {
    let args = ["--without", rule].map(str::to_owned).to_vec();
    let settings = Settings { args, ..with_faults(&[fault], settings("g-counter")) };
    let mut runs = (0..50).map(|seed| run_and_check(&generate_plan(&settings, seed)));
    let broken = runs.find(|run| run.verdict == RunVerdict::Broken).expect("a broken run");
    broken.advice(&broken.promises[0].1)
}

#[test]
fn advice_is_persistence_after_a_kill_and_retry_after_a_partition() {
    assert_eq!(advice_for_failure("durable", "kill"), [Advice::WriteToDisk]);
    assert_eq!(advice_for_failure("push-again", "partition"), [Advice::SendAgain]);
    assert_eq!(advice_for_failure("push-again", "drop"), [Advice::Retry]);
    // Adding up the same totals repeatedly is not caused by any fault, so there is no advice.
    let without_fault = Settings {
        args: ["--without", "greater"].map(str::to_owned).to_vec(),
        ..settings("g-counter")
    };
    let run = run_and_check(&generate_plan(&without_fault, 1));
    assert_eq!((run.verdict, run.advice(&run.promises[0].1)), (RunVerdict::Broken, Vec::new()));
}
