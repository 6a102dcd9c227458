//! `squall hunt` with built-in nodes.

use std::fs;

use serde_json::Value;
use squall_harness::quick_or_thorough;

use crate::shell::{BROKEN, CommandOutput, Shell};

/// A Paxos acceptor that forgets its accepted value when it restarts.
const WITHOUT_DURABLE_ACCEPT: &str = "-- --without durable-accept";
const SYNOD: &str = "hunt consensus --impl synod";

fn finding(ended: &CommandOutput) -> Value {
    ended.json_lines().into_iter().find(|line| line["type"] == "counterexample").expect("a finding")
}

/// Removes what differs between two equal hunts: the paths of their runs.
fn without_paths(ended: &CommandOutput) -> Vec<Value> {
    let mut lines = ended.json_lines();
    for line in &mut lines {
        line.as_object_mut().unwrap().retain(|key, _| key != "run" && key != "runs");
    }
    lines
}

#[test]
fn a_finding_is_shrunk_explained_and_replays_with_the_same_hash() {
    let shell = Shell::new();
    let ended = shell.run(&format!("{SYNOD} --runs 500 {WITHOUT_DURABLE_ACCEPT}"));
    ended.assert_code(1).assert_last_line(BROKEN).assert_stdout_contains("What happened");
    ended
        .assert_stdout_contains("needs      ")
        .assert_stdout_contains("kill ")
        .assert_stdout_contains("shrunk from ");
    let size =
        &serde_json::from_str::<Value>(&shell.read("store/latest/finding.json")).unwrap()["size"];
    let faults = size["faults"].as_object().unwrap().values().map(|it| it.as_u64().unwrap());
    assert!(size["operations"].as_u64() <= Some(8) && faults.sum::<u64>() <= 6, "{size}");
    shell.run("replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
    shell.run("replay store/latest/original.json").assert_code(1);
}

#[test]
#[ignore = "slow: several seconds"]
fn the_result_is_the_same_for_any_number_of_jobs_and_shards() {
    let shell = Shell::new();
    let hunt = format!("{SYNOD} --runs {} --seed 3 --json", quick_or_thorough(24, 300));
    let whole = shell.run(&format!("{hunt} --jobs 1 {WITHOUT_DURABLE_ACCEPT}"));
    let expected = without_paths(whole.assert_code(1));
    assert!(whole.verdict()["schedules"]["tried"].as_u64() > Some(1), "{whole:?}");
    assert_eq!(
        without_paths(&shell.run(&format!("{hunt} --jobs 3 {WITHOUT_DURABLE_ACCEPT}"))),
        expected
    );
    for index in 0..4 {
        shell.run(&format!(
            "{hunt} --shard {index}/4 --store shards/{index} {WITHOUT_DURABLE_ACCEPT}"
        ));
    }
    let merged = shell.run("merge shards --json --store merged --junit merged.xml");
    assert_eq!(without_paths(merged.assert_code(1)), expected);
    assert!(shell.read("merged.xml").contains("<failure"));
    shell
        .run("replay latest --store merged")
        .assert_code(1)
        .assert_stdout_contains("✓ identical run");

    fs::remove_dir_all(shell.path("shards/2")).unwrap();
    assert!(
        shell.run("merge shards").assert_code(65).stderr.contains("missing or unfinished: 2/4")
    );
    shell.run(&format!("{hunt} --shard 2/4 --store shards/2"));
    assert!(shell.run("merge shards").assert_code(65).stderr.contains("from different hunts"));
}

#[test]
fn a_clean_hunt_says_what_it_tried_and_that_it_is_no_proof() {
    let shell = Shell::new();
    let ended = shell.run(&format!("{SYNOD} --runs 40"));
    ended
        .assert_code(0)
        .assert_stdout_contains("40 runs on 3 to 5 nodes")
        .assert_stdout_contains("not a proof");
    assert!(!shell.path("store/latest").exists());
}

#[test]
fn nemesis_restricts_the_faults() {
    let shell = Shell::new();
    let ended = shell
        .run(&format!("{SYNOD} --runs 60 --nemesis partition,dup --json {WITHOUT_DURABLE_ACCEPT}"));
    let faults = ended.assert_code(0).verdict()["faults"].clone();
    assert_eq!(faults.as_object().unwrap().keys().collect::<Vec<_>>(), ["dup", "partition"]);
    let calm = shell.run("hunt echo --runs 2 --nemesis none --json").assert_code(0).verdict();
    assert!(calm["faults"].as_object().unwrap().is_empty(), "{calm}");
    let ended = shell.run("hunt membership --runs 2 --nemesis kill,delay --json");
    assert!(ended.assert_code(2).stderr.contains("left out: delay"), "{ended:?}");
}

#[test]
fn the_next_hunt_tries_a_saved_finding_first_unless_it_must_be_deterministic() {
    let shell = Shell::new();
    let first = finding(&shell.run(&format!("{SYNOD} --runs 500 --json {WITHOUT_DURABLE_ACCEPT}")));
    let again = finding(&shell.run(&format!("{SYNOD} --json {WITHOUT_DURABLE_ACCEPT}")));
    assert_eq!((&again["origin"]["saved"], &again["hash"]), (&first["run"], &first["hash"]));
    shell
        .run(&format!("{SYNOD} --runs 5 --nemesis partition {WITHOUT_DURABLE_ACCEPT}"))
        .assert_code(0);
    // The finding needs a restart, and concerns another node.
    for other in [format!("--nemesis partition {WITHOUT_DURABLE_ACCEPT}"), String::new()] {
        let ended = shell.run(&format!("{SYNOD} --budget 100ms --json {other}"));
        assert_eq!(ended.verdict()["runs"], serde_json::json!([]));
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn correct_nodes_of_every_workload_raise_no_alarm() {
    let shell = Shell::new();
    let runs = quick_or_thorough(3, 6);
    for workload in squall_workbench::workloads::WORKLOADS {
        let ended = shell.run(&format!("hunt {} --runs {runs} --json", workload.name));
        ended.assert_code(0);
    }
}

#[test]
fn flags_that_cannot_apply_are_usage_errors() {
    let shell = Shell::new();
    for (flags, part) in [
        ("", "name a workload"),
        ("echo --shard 0/2", "--shard needs --runs"),
        ("echo --double", "--double applies to squall test"),
        ("echo --runs 0", "--runs 0"),
        ("echo --budget soon", "--budget soon"),
        ("echo --runs 5 --budget 5", "cannot be used with"),
    ] {
        let ended = shell.run(&format!("hunt {flags}"));
        assert!(ended.assert_code(64).stderr.contains(part), "{ended:?}");
    }
}

#[test]
fn a_passing_test_suggests_a_hunt() {
    let ended = Shell::new().run("test lin-kv --impl abd --time-limit 3 --rate 20 --seed 1");
    ended.assert_code(0).assert_stdout_contains("squall hunt lin-kv --impl abd\n");
}
