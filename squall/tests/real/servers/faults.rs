//! The faults, the back ends, and cleaning up.

use std::fs;

use serde_json::json;
use squall_harness::wait_until;

use super::{
    RUN_LINE, SHORT_RUN_FLAGS, count_data_directories, example_shell, run_cluster_test,
    write_cluster_file, write_fault_schedule,
};
use crate::process::{RunningCommand, latest_results};

const ALL_FAULTS: &str = r#"
{ do = "partition", nodes = ["n2"], at = "0.2s", for = "0.6s" },
{ do = "partition-one-way", nodes = ["n1"], at = "1.5s", for = "0.6s" },
{ do = "partition-link", nodes = ["n1", "n2"], at = "2.3s", for = "0.5s" },
{ do = "delay", by = "50ms", at = "3s", for = "1s" },
{ do = "drop", percent = 50, at = "4s", for = "1s" },
{ do = "pause", nodes = ["n1"], at = "5s", for = "0.5s" },
{ do = "kill", at = "6s", for = "0.2s" },
"#;

#[test]
#[ignore = "needs namespaces and FUSE"]
fn namespaces_and_proxies_inject_every_fault_and_agree_on_the_verdicts() {
    let shell = example_shell();
    write_fault_schedule(&shell, ALL_FAULTS, &[]);
    for (network, named) in [("namespaces", "in namespaces"), ("proxies", "behind proxies")] {
        run_cluster_test(&shell, &format!("test.toml --time-limit 7 --network {network}"))
            .assert_code(0)
            .assert_stdout_contains(named);
        let each = json!({
            "partition": 1, "partition-one-way": 1, "delay": 1, "drop": 1, "pause": 1, "kill": 1,
            "partition-link": 1,
        });
        assert_eq!(latest_results(&shell)["faults"]["struck"], each, "{network}");
        run_cluster_test(&shell, &format!("weak.toml --network {network}")).assert_code(1);
    }
}

/// A node that appends to three files for as long as it runs, and first prints their sizes.
const WRITER_NODE: &str = r#"
[nodes.writer]
run = """
cd {dir}; touch buffered fsync osync
echo sizes $(stat -c %s buffered fsync osync)
while sleep 0.05; do
  echo | dd of=fsync oflag=append conv=notrunc,fsync status=none
  echo | dd of=osync oflag=append,sync conv=notrunc status=none
  echo >> buffered
done"""

[http.read]"#;

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_power_loss_discards_only_unsynced_writes_and_a_kill_discards_none() {
    let shell = example_shell();
    let faults = r#"{ do = "power", nodes = ["writer"], at = "2s", for = "0.1s" },
        { do = "kill", nodes = ["writer"], at = "4s", for = "0.1s" }"#;
    write_fault_schedule(&shell, faults, &[("[http.read]", WRITER_NODE)]);
    run_cluster_test(&shell, "test.toml --time-limit 5")
        .assert_code(0)
        .assert_stdout_contains("kill 1, power 1");
    let log = shell.read("store/latest/node-logs/writer.log");
    let numbers = |line: &str| line.split(' ').skip(1).map(|it| it.parse().unwrap()).collect();
    let sizes: Vec<Vec<i64>> =
        log.lines().filter(|it| it.starts_with("sizes")).map(numbers).collect();
    let [_, after_power, after_kill] = &sizes[..] else { panic!("{log}") };
    let lost = |sizes: &[i64]| sizes[1] - sizes[0];
    assert!(lost(after_power) > 3 && after_power[1] - after_power[2] <= 1, "{log}");
    assert!(lost(after_kill) <= lost(after_power) + 1 && after_kill[0] > after_power[0], "{log}");
}

#[test]
fn power_is_refused_where_it_would_only_be_a_kill() {
    let shell = example_shell();
    let ended = run_cluster_test(&shell, "strong.toml --nemesis power --network proxies");
    assert!(ended.assert_code(69).stderr.contains("cannot discard unsynced writes"), "{ended:?}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn nothing_outlives_squall_when_it_is_killed() {
    for network in ["namespaces", "proxies"] {
        let shell = example_shell();
        // One process leaves its session, and all of n1 is paused.
        let daemon = r#"run = "(setsid sleep 600 &); python3 server.py""#;
        write_fault_schedule(
            &shell,
            r#"{ do = "pause", nodes = ["n1"], at = "0s", for = "60s" }"#,
            &[(RUN_LINE, daemon)],
        );
        let line = format!("test --cluster test.toml --time-limit 60 --network {network}");
        let running = RunningCommand::start(&shell, &line);
        running.wait_for_pause();
        running.wait_for_processes(10);
        assert!(count_data_directories(&shell) >= 3);
        running.signal("KILL");
        running.assert_no_processes_left();
        wait_until("the data to be removed", || count_data_directories(&shell) == 0);
    }
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_node_has_no_route_out_and_is_not_root() {
    let shell = example_shell();
    let report =
        format!("first = \"(id -u; hostname; cat /proc/net/route) > {{name}}.txt\"\n{RUN_LINE}");
    write_cluster_file(&shell, &[(RUN_LINE, &report)]);
    run_cluster_test(&shell, &format!("test.toml {SHORT_RUN_FLAGS}"));
    let text = shell.read("n2.txt");
    let lines: Vec<Vec<_>> =
        text.lines().map(|line| line.split_whitespace().take(2).collect()).collect();
    // The only route leads to 198.18.0.0.
    assert_eq!(lines, [&["1000"][..], &["n2"], &["Iface", "Destination"], &["eth0", "000012C6"]]);
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_server_that_exits_is_a_node_error_and_its_output_stays_text() {
    let shell = example_shell();
    let once = r#"run = """
mkdir {dir}/started && exec python3 server.py
printf '<script>alert(1)</script>\\033[2J corrupt log\\n'; exit 3
"""
"#;
    write_fault_schedule(
        &shell,
        r#"{ do = "kill", nodes = ["n3"], at = "0.5s", for = "0.1s" }"#,
        &[(RUN_LINE, once)],
    );
    let ended = run_cluster_test(&shell, "test.toml --time-limit 3 --recovery 0");
    ended
        .assert_code(76)
        .assert_stdout_contains("exit status 3")
        .assert_stdout_contains("corrupt log");
    assert!(!ended.stdout.contains('\u{1b}'));
    shell.run("view latest --out run.html").assert_code(0);
    for page in ["run.html", "store/latest/timeline.html", "store/latest/messages.svg"] {
        assert!(!shell.read(page).contains("<script>alert"), "{page}");
    }
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_run_has_junit_and_can_be_replayed_with_a_new_configuration() {
    let shell = example_shell();
    run_cluster_test(&shell, "weak.toml --junit junit.xml").assert_code(1);
    assert!(shell.read("junit.xml").contains("<failure"));
    shell.run("analyze latest").assert_code(1);
    fs::copy(shell.path("strong.toml"), shell.path("weak.toml")).unwrap();
    let replayed = RunningCommand::start(&shell, "replay latest").finish(120).output;
    replayed.assert_code(0).assert_stdout_contains("was broken, now held");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn faults_can_be_typed_in_squall_play() {
    let shell = example_shell();
    // A power loss first waits for a sync, so the node can still answer for a moment.
    let script = "write x 7 at n2\npower n1\nwait 2s\nread x at n1\nstart n1\nwait 4s\n\
                  read x at n3\nisolate n3\nwait 1s\nread x at n3\nheal\nfinish\n";
    let line = "play --cluster strong.toml --no-page --recovery 1 --seed 1";
    let ended = RunningCommand::start_with_stdin(&shell, line, script).finish(120).output;
    ended
        .assert_code(0)
        .assert_stdout_contains("n1 lost power.")
        .assert_stdout_contains("You were refused by n1")
        .assert_stdout_contains("You read x = 7 at n3");
    assert_eq!(latest_results(&shell)["faults"]["struck"], json!({ "partition": 1, "power": 1 }));
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn doctor_reports_that_power_losses_work() {
    let found = example_shell().run("doctor --json").json_lines();
    let power = found.iter().find(|it| it["name"] == "power").unwrap();
    assert_eq!(power["state"], "ok", "{power}");
}
