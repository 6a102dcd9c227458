//! Hunts for violations of linearizability in the adapter and the library.

use raft_adapter::{Bug, Member};
use squall_workbench::{RunVerdict, Trial};

/// Both hunts share this budget, so the correct adapter must survive a hunt that finds the planted
/// bug. That takes from 200 to over 7,000 runs, depending on the seed.
const RUNS: u64 = 15_000;

#[test]
fn the_adapter_is_linearizable() {
    let trial = Trial::new("lin-kv", || Member::new(None));
    trial.hunt(RUNS).assert_held();
    trial.nemesis("partition,partition-link,kill").assert_held(0..20);
}

#[test]
fn a_vote_that_is_not_saved_is_found_and_shrunk() {
    let report = Trial::new("lin-kv", || Member::new(Some(Bug::VoteNotSaved))).hunt(RUNS);
    println!("{report}");
    let finding = report.finding.expect("the hunt finds the bug");
    // Two leaders in one term overwrite committed entries. Either a client notices that first, or
    // a follower panics because its log has become shorter than its commit index.
    assert!(matches!(finding.run.verdict, RunVerdict::Broken | RunVerdict::NodeError), "{finding}");
    assert!(finding.operation_count() <= 10 && finding.fault_count() <= 10, "{finding}");

    Trial::new("lin-kv", || Member::new(None)).assert_replay_held(finding.dir.unwrap());
}
