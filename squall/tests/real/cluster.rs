//! Clusters of correct nodes: our Python nodes, built-in nodes as processes, a mix of both, and
//! third-party nodes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use crate::process::{for_each_parallel, latest_results, python_bin_flag, run};
use crate::shell::{HELD, Shell};

/// Gossip Glomers 3b and 3c, shortened.
const FAULT_FREE: &str = "-w broadcast --node-count 5 --rate 10 --time-limit 2 --recovery 2";
const PARTITIONED: &str = "-w broadcast --node-count 5 --rate 10 --time-limit 3 --recovery 2 \
    --nemesis partition --nemesis-interval 1 --seed 1";

#[test]
#[ignore = "slow: several seconds"]
fn python_nodes_pass() {
    let (echo, broadcast) =
        (python_bin_flag("nodes/python/echo.py"), python_bin_flag("nodes/python/broadcast.py"));
    let lines = [
        format!("test -w echo {echo} --node-count 1 --rate 20 --time-limit 2"),
        format!("test {FAULT_FREE} {broadcast}"),
        format!("test {PARTITIONED} {broadcast}"),
    ];
    for_each_parallel(&lines, |line| assert_run_holds(line));
}

#[test]
#[ignore = "slow: several seconds"]
fn built_in_nodes_pass_as_processes() {
    let lines = [
        format!("test {FAULT_FREE} --bin squall -- node broadcast"),
        format!("test {PARTITIONED} --bin squall -- node broadcast"),
        "test -w echo --node-count 1 --rate 50 --time-limit 1 --bin squall -- node echo".into(),
        "test -w unique-ids --node-count 3 --rate 100 --time-limit 1 --availability total \
         --bin squall -- node unique-ids"
            .into(),
        "test -w lin-kv --node-count 3 --rate 50 --time-limit 1 --bin squall -- node lin-kv".into(),
        "test -w broadcast --node-count 3 --rate 20 --time-limit 3 --recovery 2 --seed 1 \
         --nemesis kill --nemesis-interval 1 --bin squall -- node broadcast"
            .into(),
    ];
    for_each_parallel(&lines, |line| assert_run_holds(line));
}

/// Arguments after `--` go to external programs, not to in-process nodes.
#[test]
#[ignore = "slow: several seconds"]
fn python_and_built_in_nodes_interoperate() {
    let broadcast = python_bin_flag("nodes/python/broadcast.py");
    let lines = [
        format!("test {PARTITIONED} {broadcast} --bin n0=squall --bin n3=squall -- node broadcast"),
        format!("test {PARTITIONED} {broadcast} --bin n2=squall --bin n4=squall -- node broadcast"),
        // Nodes without a `--bin` flag are built-in nodes that run in-process.
        format!("test {FAULT_FREE} {}", broadcast.replace("--bin ", "--bin n1=")),
        format!("test {FAULT_FREE} --bin n2=squall -- node broadcast"),
    ];
    for_each_parallel(&lines, |line| assert_run_holds(line));
}

/// A handler whose response cannot be serialized as JSON fails, and the client gets an error
/// immediately.
#[test]
fn python_nodes_return_an_error_for_unserializable_responses() {
    let node = python_bin_flag("tests/nodes/unwritable.py");
    let shell = Shell::new();
    let line = format!("test -w echo {node} --node-count 1 --rate 10 --time-limit 1 --recovery 1");
    run(&shell, &line).assert_code(1);
    let history = shell.read("store/latest/history.txt");
    assert!(history.contains("crash") && !history.contains("net-timeout"), "{history}");
}

/// The node is killed faster than it can start. An incarnation must not be blamed for responses
/// that the previous one never sent.
#[test]
#[ignore = "slow: several seconds"]
fn slow_starting_node_passes_under_kills() {
    let echo = python_bin_flag("nodes/python/echo.py");
    let shell = Shell::new();
    let echo = echo.trim_start_matches("--bin ");
    let slow = shell.path("slow");
    fs::write(&slow, format!("#!/bin/sh\nsleep 0.4\nexec '{echo}'\n")).unwrap();
    fs::set_permissions(&slow, fs::Permissions::from_mode(0o755)).unwrap();
    let slow = slow.display();
    assert_run_holds(&format!(
        "test -w echo --bin {slow} --node-count 1 --rate 20 --time-limit 6 --seed 1 \
         --nemesis kill --nemesis-interval 0.5 --init-timeout 3 --rpc-timeout 2 --concurrency 9"
    ));
}

#[track_caller]
fn assert_run_holds(line: &str) {
    let shell = Shell::new();
    let line = line.replacen("test ", "test --clock wall ", 1);
    let ended = run(&shell, &line);
    ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains("real time");
    assert_eq!(ended.stderr, "", "{ended:#?}");
    assert_eq!(latest_results(&shell)["findings"], serde_json::json!([]), "{ended:#?}");
}

#[test]
fn wall_clock_run_is_replayed_from_its_schedule() {
    let shell = Shell::new();
    let line = "test -w echo --node-count 1 --rate 20 --time-limit 1 --clock wall \
                --bin squall -- node echo";
    run(&shell, line).assert_code(0);
    let runs = || fs::read_dir(shell.path("store/echo")).unwrap().count();
    let before = runs();
    let ended = run(&shell, "replay latest");
    ended.assert_code(0);
    ended
        .assert_stdout_contains("new run with the same fault schedule: held, previously also held");
    // The replay is saved too, so it can be replayed in turn.
    assert_eq!(runs(), before + 1);
    let dir = ended.stdout.lines().find_map(|line| line.split_once("  saved in   "));
    let (_, dir) = dir.unwrap_or_else(|| panic!("{ended:#?}"));
    assert!(shell.path(dir).join("trace.jsonl").is_file(), "{ended:#?}");
    assert_eq!(shell.path(dir).canonicalize().unwrap(), latest_run_dir(&shell));
}

fn latest_run_dir(shell: &Shell) -> PathBuf {
    shell.path("store/latest").canonicalize().unwrap()
}

#[test]
fn wall_clock_seeds_run_sequentially_until_one_fails() {
    let shell = Shell::new();
    let line = "--node-count 1 --rate 20 --time-limit 0.5 --recovery 0 --clock wall \
                --bin squall -- node";
    let ended = run(&shell, &format!("test -w echo --seeds 3..5 {line} echo"));
    ended.assert_code(0).assert_stdout_contains("seed 0x3\n").assert_stdout_contains("seed 0x4\n");
    assert!(ended.stderr.contains("2 seeds take about"), "{ended:#?}");
    // Echo nodes never respond to requests for an id.
    let ended = run(&shell, &format!("test -w unique-ids --seeds 1..3 {line} echo"));
    ended.assert_code(2).assert_stdout_contains("seed 0x2\n");
}

#[test]
#[ignore = "slow: several seconds"]
fn log_stderr_shows_node_output() {
    let bin = python_bin_flag("tests/nodes/switch.py");
    let shell = Shell::new();
    let line = format!("test -w echo {bin} --node-count 1 --rate 20 --time-limit 1 --log-stderr");
    let ended = run(&shell, &format!("{line} -- --bug dies-later"));
    let said = ended.stderr.lines().find(|line| line.contains("giving up at request 5"));
    assert!(said.is_some_and(|line| line.starts_with("n0: ")), "{ended:#?}");
    assert!(shell.read("store/latest/node-logs/n0.log").contains("giving up at request 5"));
}
