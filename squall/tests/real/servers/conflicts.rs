//! Hunts that aim between a read and its write, under a load too light for a race by chance.

use std::fs;

use super::hunts::hunt;
use crate::shell::Shell;

const NODES: &str = r#"variations = ["none", "slow-calls"]
recovery = 1
nodes.db = { peer_port = 8000, run = "exec python3 -S counters.py store" }
nodes.app = { port = 8000, run = "exec python3 -S counters.py app {db.ip}" }
"#;

fn shell_with(workload: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("counters.py"), include_str!("counters.py")).unwrap();
    fs::write(shell.path("test.toml"), format!("{NODES}{workload}")).unwrap();
    shell
}

fn counters(operation: &str) -> Shell {
    shell_with(&format!(
        r#"check = "python3 -S counters.py check {{db.ip}}"
rate = 1
operations.add.args = {{ item = "hot-key" }}
http.add = {{ ask = "POST /{operation}/{{item}}", 200 = {{}} }}
"#
    ))
}

/// Hunts for a finding that must replay, and whose report must have all the `parts`.
fn assert_found(shell: &Shell, flags: &str, parts: &[&str]) {
    let ended = hunt(shell, &format!("--seed 1 {flags}"));
    let report = Vec::from_iter(ended.assert_code(1).stdout.split_whitespace()).join(" ");
    for part in parts {
        assert!(report.contains(part), "no {part:?} in {}", ended.stdout);
    }
    shell.run("replay latest").assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_lost_update_is_provoked_and_shown_although_the_check_names_no_key() {
    let parts = ["no faults; 2 operations", "slow-calls", "conflict:", "read copy:"];
    assert_found(&counters("racy"), "--runs 3 --nemesis none", &parts);
}

/// That release wrote the plan, so never regenerate it. Only the project's path was replaced.
#[test]
fn a_plan_of_d5b41e5_still_holds_a_call_back() {
    let shell = counters("racy");
    fs::write(shell.path("bug.json"), include_str!("../../data/d5b41e5/holds.json")).unwrap();

    let ended = shell.run("replay bug.json");
    ended.assert_code(1).assert_stdout_contains("a copy differs");
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn the_lost_update_of_a_burst_is_reproduced_with_two_requests() {
    let shell = counters("racy");
    let cluster = fs::read_to_string(shell.path("test.toml")).unwrap();
    fs::write(shell.path("test.toml"), cluster.replace("rate = 1\n", "")).unwrap();
    let parts = ["no faults; 2 operations", "tried 1 run", "conflict:", "read copy:"];
    assert_found(&shell, "--runs 1 --nemesis none", &parts);
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn a_lock_expires_only_if_the_hunt_may_stall_its_holder() {
    let shell = counters("locked");
    hunt(&shell, "--seed 1 --runs 8 --nemesis none").assert_code(0);
    assert_found(&shell, "--runs 4 --nemesis stall", &["took lock:", "for only 9"]);
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn a_crash_between_two_writes_shows_the_one_that_is_missing() {
    let parts = ["the response never arrives", "its next steps are: INCR copy:"];
    assert_found(&counters("twofold"), "--runs 4 --nemesis kill", &parts);
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn the_requests_of_a_driver_overtake_each_other() {
    let shell = shell_with("drivers.test.run = \"python3 -S counters.py driver {app.ip}\"");
    assert_found(&shell, "--runs 24", &["conflict:", "read copy:"]);
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn a_lost_update_of_a_file_shows_its_reads() {
    let cluster = r#"variations = ["none"]
recovery = 1
nodes.app = { port = 8000, run = "exec python3 -S file_counter.py app {dir}" }
drivers.test.run = "python3 -S file_counter.py driver {app.ip}"
"#;
    let shell = Shell::new();
    fs::write(shell.path("file_counter.py"), include_str!("file_counter.py")).unwrap();
    fs::write(shell.path("test.toml"), cluster).unwrap();

    let parts = ["conflict:", "read count.json at", "wrote to count.json", "file.read()"];
    assert_found(&shell, "--runs 2 --nemesis none", &parts);
}
