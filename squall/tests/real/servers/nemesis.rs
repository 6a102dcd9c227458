//! The opt-in faults: corruption, clock skew, faults aimed at the leader, and commands.

use std::fs;

use serde_json::{Value, json};

use super::{run_cluster_test, shell_with_set_servers};
use crate::process::latest_results;

#[test]
#[ignore = "needs namespaces, FUSE and curl"]
fn faults_follow_the_leader() {
    // The kill comes last, because there is no leader until the server has started again.
    let settings = r#"leader = "curl -sf {ip}:{port}/leader"
faults = [
    { do = "pause", nodes = "leader", at = "1s", for = "0.1s" },
    { do = "kill", nodes = ["leader"], at = "3s", for = "0.1s" },
]"#;
    let shell = shell_with_set_servers(3, "shared plain", settings);
    run_cluster_test(&shell, "test.toml")
        .assert_code(0)
        .assert_stdout_contains("kill-leader 1")
        .assert_stdout_contains("pause-leader 1");
    let log = |node| shell.read(&format!("store/latest/node-logs/{node}.log"));
    assert!(log("n2").contains("killed") && log("n2").contains("paused"));
    assert!(!log("n1").contains("killed"));
    let plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    assert_eq!(plan["events"][0]["nodes"], json!(["n2"]));
    let ended = run_cluster_test(
        &shell_with_set_servers(3, "shared plain", ""),
        "test.toml --nemesis kill-leader",
    );
    assert!(ended.assert_code(64).stderr.contains("set leader to a command"), "{ended:?}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_command_runs_around_a_restart_and_counts_only_if_it_succeeds() {
    let settings = r#"faults = [{ do = "replace", nodes = ["n2"], at = "1s", for = "0.5s" }]
commands.replace = { begin = "echo out {name}", end = "echo in {name}", restart = true }"#;
    let shell = shell_with_set_servers(2, "shared plain", settings);
    run_cluster_test(&shell, "test.toml").assert_code(0).assert_stdout_contains("replace 1");
    assert_eq!(shell.read("store/latest/node-logs/commands.log"), "out n2\nin n2\n");
    assert_eq!(shell.read("store/latest/node-logs/n2.log").matches("\nstarted").count(), 1);
    let shell =
        shell_with_set_servers(2, "shared plain", r#"commands.replace = { begin = "false" }"#);
    run_cluster_test(&shell, "test.toml --nemesis replace")
        .assert_code(2)
        .assert_stdout_contains("its command failed");
}

#[test]
#[ignore = "needs namespaces, FUSE, cc and libfaketime"]
fn clock_skew_counts_only_if_a_server_reads_its_clock() {
    let jump = r#"faults = [{ do = "clock-skew", by = "-10m", at = "1s", for = "1s" }]"#;
    let shell = shell_with_set_servers(1, "append wall-clock", jump);
    run_cluster_test(&shell, "test.toml").assert_code(0).assert_stdout_contains("clock-skew 1");
    let log = shell.read("store/latest/node-logs/n1.log");
    let mut skews: Vec<_> = log.lines().filter_map(|line| line.strip_prefix("skew ")).collect();
    skews.dedup();
    assert_eq!(skews, ["0", "-10", "0"]);
    let file = shell.read("test.toml").replace("exec python3", "LD_PRELOAD= exec python3");
    fs::write(shell.path("test.toml"), file).unwrap();
    run_cluster_test(&shell, "test.toml")
        .assert_code(2)
        .assert_stdout_contains("clock-skew tested nothing");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_corrupt_minority_may_refuse_to_start() {
    let shell = crate::shell::Shell::new();
    shell.run("new cluster squall --dir .").assert_code(0);
    run_cluster_test(&shell, "raft-kv.toml --nemesis bit-flip,truncate --time-limit 6 --rate 60")
        .assert_code(0);
    let struck = &latest_results(&shell)["faults"]["struck"];
    assert!(struck["bit-flip"] != json!(null) && struck["truncate"] != json!(null), "{struck}");
    let majority = r#"faults = [{ do = "bit-flip", nodes = ["n1", "n2"], at = "1s", for = "1s" }]"#;
    let ended = run_cluster_test(&shell_with_set_servers(3, "append plain", majority), "test.toml");
    assert!(ended.assert_code(65).stderr.contains("fewer than half of all nodes"), "{ended:?}");
}
