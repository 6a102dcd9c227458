//! `--byzantine`, and the protocols that do and do not tolerate it.

use crate::shell::Shell;

const LOAD: &str = "--rate 20 --time-limit 10 --latency 10 --no-shrink";

#[test]
#[ignore = "slow: sweeps of PBFT"]
fn pbft_tolerates_one_byzantine_node_of_four_but_not_two() {
    let shell = Shell::new();
    let test = format!("test -w lin-kv --impl pbft --node-count 4 {LOAD}");
    shell.run(&format!("{test} --byzantine 1 --seeds 0..10")).assert_code(0);
    let ended = shell.run(&format!("{test} --byzantine 2 --seed 0"));
    ended.assert_code(1);
    assert!(ended.stdout.contains("4 nodes (2 Byzantine)"), "{}", ended.stdout);
    assert!(ended.stdout.contains("disagree on \"the committed request"), "{}", ended.stdout);
}

#[test]
fn one_byzantine_node_of_three_makes_raft_and_paxos_disagree() {
    let shell = Shell::new();
    for (node, sign) in [("raft", "two nodes disagree on"), ("synod", "disagreement: ")] {
        let workload = if node == "raft" { "lin-kv" } else { "consensus" };
        let test = format!("test -w {workload} --impl {node} --node-count 3 --byzantine 1 {LOAD}");
        assert!(
            (0..5).any(|seed| shell.run(&format!("{test} --seed {seed}")).stdout.contains(sign))
        );
    }
}

#[test]
fn a_cluster_needs_an_honest_node_and_a_workload_that_can_judge_it() {
    let shell = Shell::new();
    for (flags, message) in [
        ("lin-kv --node-count 3 --byzantine 3", "leaves no honest node"),
        ("echo --byzantine 1", "--byzantine applies to"),
        ("lin-kv --node-count 3 --matching-replies 4", "between 1 and 3"),
    ] {
        let ended = shell.run(&format!("test -w {flags}"));
        ended.assert_code(64);
        assert!(ended.stderr.contains(message), "{}", ended.stderr);
    }
}
