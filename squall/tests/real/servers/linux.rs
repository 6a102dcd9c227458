//! Tests simulated system calls under faults. `squall-layer` tests them without faults.

use std::fs;

use super::{run_cluster_test, shell_with_set_servers};

/// Runs a function of `linux.py` on each node, and returns the last node's log.
fn probe(function: &str, nodes: usize, fault: &str) -> String {
    let shell = shell_with_set_servers(nodes, "append plain", &format!("faults = [{{ {fault} }}]"));
    fs::write(shell.path("linux.py"), include_str!("linux.py")).unwrap();
    let run = format!("python3 linux.py {function} & exec");
    let file = shell.read("test.toml").replace("exec", &run);
    fs::write(shell.path("test.toml"), file).unwrap();
    run_cluster_test(&shell, "test.toml --clock virtual --rate 2 --time-limit 9");
    shell.read(&format!("store/latest/node-logs/n{nodes}.log"))
}

#[test]
fn a_power_loss_keeps_the_synced_pages_the_inodes_and_the_times() {
    let log = probe("power_loss", 1, r#"do = "power", at = "2s", for = "1s""#);
    assert!(log.contains("kept [0, 2, 0] True"), "{log}");
    let identities: Vec<_> = log.lines().filter(|line| line.starts_with("identity")).collect();
    assert!(matches!(identities[..], [before, after] if before == after), "{log}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_connection_times_out_only_if_a_partition_outlasts_its_limit() {
    let log = probe("timeouts", 2, r#"do = "partition", nodes = "n1", at = "1s", for = "2.5s""#);
    assert!(log.contains("short keep-alive ETIMEDOUT"), "{log}");
    assert!(log.contains("short user timeout ETIMEDOUT") && !log.contains("long"), "{log}");
}

#[test]
fn a_wait_until_a_wall_clock_time_follows_a_jump() {
    let log = probe("wall_clock", 1, r#"do = "clock-skew", by = "5m", at = "1s", for = "1s""#);
    assert!(log.contains("the minute is over"), "{log}");
}
