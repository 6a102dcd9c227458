//! The servers of a cluster file in virtual time.

use std::fs;

use serde_json::{Value, json};
use squall_harness::{sample_or_all, wait_until};

use super::{example_shell, run_cluster_test, shell_with_set_servers, write_cluster_file};
use crate::private_view::has_file_named;
use crate::process::{RunningCommand, latest_results};
use crate::shell::{CommandOutput, Shell};

const POWER_LOSS: &str = r#"faults = [{ do = "power", at = "2s", for = "1s" }]"#;

fn simulate(shell: &Shell) -> CommandOutput {
    run_cluster_test(shell, "test.toml --clock virtual")
}

fn hunt(shell: &Shell, flags: &str) -> CommandOutput {
    RunningCommand::start(shell, &format!("hunt --cluster test.toml {flags}")).finish(300).output
}

#[test]
#[ignore = "slow: three full-length runs of simulated servers"]
fn an_unchanged_file_gets_its_verdict_and_replays_exactly() {
    let shell = example_shell();
    let ended = run_cluster_test(&shell, "weak.toml --clock virtual --rate 15");
    ended.assert_code(1).assert_stdout_contains("weak.toml in virtual time");
    assert!(shell.read("store/latest/trace.jsonl").contains("[network] connected to n1:8000"));
    shell.run("replay latest").assert_code(1).assert_stdout_contains("identical run");
    fs::write(shell.path("weak.toml"), shell.read("strong.toml")).unwrap();
    shell.run("replay latest").assert_code(0).assert_stdout_contains("was broken, now held");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_power_loss_keeps_exactly_what_was_synced() {
    let lossy = ["unsynced", "rename", "dsync-header"].map(|storage| (storage, 1));
    let safe = ["append", "rename-and-sync", "dsync", "syncfs"].map(|storage| (storage, 0));
    let count = sample_or_all(2, usize::MAX);
    for (storage, code) in lossy.into_iter().take(count).chain(safe.into_iter().take(count)) {
        let shell = shell_with_set_servers(1, &format!("{storage} plain"), POWER_LOSS);
        simulate(&shell).assert_code(code);
    }
}

#[test]
fn a_script_in_the_data_directory_is_still_executable_after_a_power_loss() {
    let shell = shell_with_set_servers(1, "append plain", POWER_LOSS);
    let first =
        "first = \"echo 'exec $@' > {dir}/start; chmod +x {dir}/start\"\nrun = \"{dir}/start";
    fs::write(shell.path("test.toml"), shell.read("test.toml").replace("run = \"exec", first))
        .unwrap();
    simulate(&shell).assert_code(0);
}

#[test]
fn the_load_waits_for_a_server_that_serves_only_reads_at_first() {
    let shell = shell_with_set_servers(1, "append slow-start", "rate = 5");
    simulate(&shell).assert_code(0).assert_stdout_contains(" 0 failed");
}

#[test]
fn a_torn_write_leaves_a_partial_record() {
    let faults = r#"faults = [{ do = "torn-write", at = "1s", for = "1s" }]"#;
    let shell = shell_with_set_servers(1, "append plain", faults);
    let ended = run_cluster_test(&shell, "test.toml --clock virtual");
    ended.assert_stdout_contains("the log ends with the partial record");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_node_is_killed_right_after_a_file_operation() {
    let faults = r#"faults = [{ do = "kill-between-writes", at = "1s", for = "1s" }]"#;
    let shell = shell_with_set_servers(1, "rename plain", faults);
    simulate(&shell).assert_code(0);
    assert!(shell.read("store/latest/node-logs/n1.log").contains(" s: killed after "));
    let refused = run_cluster_test(&example_shell(), "strong.toml --nemesis kill-between-writes");
    assert!(refused.assert_code(64).stderr.contains("add --clock virtual"));
}

#[test]
#[ignore = "slow: several seconds"]
fn a_crash_at_the_end_of_its_wait_counts_as_a_fault() {
    let faults = r#"faults = [{ do = "kill-between-writes", at = "1s", for = "1s" }]"#;
    let shell = shell_with_set_servers(1, "unsynced plain", faults);
    simulate(&shell).assert_code(0);
    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    plan["events"][0]["point"] = "removing absent, then creating absent".into();

    for (loses_power, name, code) in [(false, "kill-between-writes", 0), (true, "power", 1)] {
        plan["events"][0]["power"] = loses_power.into();
        plan["knobs"]["cluster"]["power"] = loses_power.into();
        fs::write(shell.path("late.json"), plan.to_string()).unwrap();
        let replayed = shell.run("replay late.json");
        let report = &replayed.assert_code(code).stdout;
        assert!(report.contains(&format!("faults     {name} 1")), "{report}");
        assert!(!report.contains("did not count"), "{report}");
        let says_wait = report.contains("power loss n1 (first waits for a file");
        assert_eq!(says_wait, loses_power, "{report}");
    }
}

#[test]
fn only_a_shrunk_run_may_omit_an_operation() {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("set_server.py")).unwrap();
    let file = r#"check = "true"
time_limit = "1s"
recovery = "1s"
operations.common = { weight = 1000 }
operations.rare = { weight = 1 }
http.common = { ask = "GET /", 200 = {} }
http.rare = { ask = "GET /", 200 = {} }
[nodes.n1]
port = 8000
run = "exec python3 server.py append plain"
env = { NAME = "{name}", DATA = "{dir}" }
"#;
    fs::write(shell.path("test.toml"), file).unwrap();
    let flags = "test.toml --clock virtual --nemesis none --rate 5";
    run_cluster_test(&shell, flags).assert_code(2).assert_stdout_contains("load included no rare");

    // Shrinking replaces the load with a list of requests.
    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    plan["ops"]["from"] = plan["ops"]["to"].clone();
    plan["knobs"]["asks"] =
        json!([{ "at_us": 1000, "node": "n1", "f": "@slot", "args": ["0", "0"] }]);
    fs::write(shell.path("shrunk.json"), plan.to_string()).unwrap();
    let replayed = shell.run("replay shrunk.json");
    replayed.assert_code(0).assert_stdout_contains("every operation in this run succeeds");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_kills_a_server_between_its_response_and_its_write() {
    let flags = "--clock virtual --nemesis kill-between-writes --seed 1 --no-shrink --runs";
    let shell = shell_with_set_servers(1, "unsynced reply-first", "");
    hunt(&shell, &format!("{flags} 40")).assert_code(1);
    let log = shell.read("store/latest/node-logs/n1.log");
    assert!(log.contains("killed after sending a message, and before changing"), "{log}");

    hunt(&shell_with_set_servers(1, "unsynced plain", ""), &format!("{flags} 10")).assert_code(0);
}

#[test]
#[ignore = "slow: two runs of two simulated servers"]
fn a_reset_ends_an_idle_connection_and_a_partition_does_not() {
    for (fault, is_ended) in [("reset", true), ("partition", false)] {
        let faults =
            format!(r#"faults = [{{ do = "{fault}", nodes = "n1", at = "1s", for = "2s" }}]"#);
        let shell = shell_with_set_servers(2, "append watch", &faults);
        simulate(&shell);
        let log = shell.read("store/latest/node-logs/n2.log");
        assert!(log.contains("connected"), "{log}");
        assert_eq!(log.contains("disconnected"), is_ended, "{log}");
    }
}

#[test]
fn a_skew_moves_only_the_wall_clock() {
    let faults = r#"faults = [{ do = "clock-skew", by = "-5m", at = "1s", for = "1s" }]"#;
    let shell = shell_with_set_servers(1, "append wall-clock", faults);
    simulate(&shell).assert_code(0);
    let log = shell.read("store/latest/node-logs/n1.log");
    assert!(log.contains("skew -5\n") && log.contains("skew 0\n"), "{log}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_chooses_virtual_time_and_its_finding_is_shrunk_and_replays() {
    let shell = shell_with_set_servers(1, "unsynced plain", "");
    let ended = hunt(&shell, "--runs 4 --time-limit 3 --rate 5 --nemesis pause,power");
    ended.assert_code(1).assert_stdout_contains("test.toml in virtual time");
    ended.assert_stdout_contains("needs      power 1");
    assert_eq!(latest_results(&shell)["verdict"], "broken");
    shell.run("replay latest").assert_code(1).assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: hunts in real time"]
fn an_unsupported_call_is_an_error_in_virtual_time_and_moves_a_hunt_to_real_time() {
    let shell = example_shell();
    fs::write(shell.path("ipc.py"), "import ctypes; ctypes.CDLL(None).msgget(7, 0)").unwrap();
    write_cluster_file(&shell, &[(super::RUN_LINE, "run = \"python3 ipc.py; python3 server.py\"")]);
    let error = simulate(&shell).assert_code(69).stderr.clone();
    assert!(
        error.contains("--clock virtual is not possible: n1 made the unsupported system call"),
        "{error}"
    );
    let ended = hunt(&shell, "--budget 1 --time-limit 1 --recovery 0");
    assert!(
        ended.stderr.contains("using real time: n1 made the unsupported system call"),
        "{}",
        ended.stderr
    );
    assert!(!ended.stdout.contains("test.toml in virtual time"), "{}", ended.stdout);
}

#[test]
fn a_server_that_fails_by_itself_shows_its_log_and_its_system_calls() {
    let shell = example_shell();
    write_cluster_file(&shell, &[(super::RUN_LINE, "run = \"cat absent.conf\"")]);
    let ended = run_cluster_test(&shell, "test.toml --clock virtual --log-syscalls n1");
    let error = &ended.assert_code(69).stderr;
    assert!(error.contains("absent.conf") && !error.contains("not possible"), "{error}");
    let calls = shell.read("store/n1-syscalls.log");
    assert!(calls.lines().any(|it| it.contains("\"absent.conf\"") && it.ends_with("= ENOENT")));

    // The next run replaces that log, but no other file.
    run_cluster_test(&shell, "test.toml --clock virtual --log-syscalls n1").assert_code(69);
    fs::write(shell.path("store/n1-syscalls.log"), "mine").unwrap();
    run_cluster_test(&shell, "test.toml --clock virtual --log-syscalls n1").assert_code(73);
    assert_eq!(shell.read("store/n1-syscalls.log"), "mine");
}

#[test]
fn servers_that_differ_between_two_runs_are_not_called_deterministic() {
    let shell = example_shell();
    let run = "run = \"cat counter; exec python3 server.py\"";
    write_cluster_file(&shell, &[(super::RUN_LINE, run)]);

    // Another program keeps changing a file that the servers read.
    let ended = std::thread::scope(|scope| {
        let test = scope.spawn(|| simulate(&shell));
        for count in (0_u64..).take_while(|_| !test.is_finished()) {
            fs::write(shell.path("next"), count.to_string()).unwrap();
            fs::rename(shell.path("next"), shell.path("counter")).unwrap();
        }
        test.join().unwrap()
    });
    assert!(ended.assert_code(69).stderr.contains("two runs of one seed differed"));
}

#[test]
fn no_process_of_a_spinning_server_survives_squall() {
    for signal in ["INT", "KILL"] {
        let shell = example_shell();
        let spin = "run = \"echo > spinning; while :; do :; done\"";
        write_cluster_file(&shell, &[(super::RUN_LINE, spin)]);
        let running = RunningCommand::start(&shell, "test --cluster test.toml --clock virtual");
        wait_until("the server to spin", || has_file_named(&shell.path(""), "spinning"));
        running.signal(signal);
        running.finish(60);
    }
}

#[test]
#[ignore = "needs namespaces, unshare and ip"]
fn a_command_that_fails_only_in_the_simulation_is_not_a_finding() {
    let ended = crate::flaky_tests::run(&Shell::new(), "hunt", "test ! -d /squall-data");
    ended.assert_code(2).assert_stdout_contains("one outside");
}

#[test]
fn a_server_does_not_start_before_its_certificate_was_issued() {
    let shell = shell_with_set_servers(1, "append plain", "");
    let issued = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let check = format!("test $(date +%s) -ge {issued} && exec python3");
    fs::write(shell.path("test.toml"), shell.read("test.toml").replace("exec python3", &check))
        .unwrap();

    let line = format!("test --cluster test.toml --clock virtual {}", super::SHORT_RUN_FLAGS);
    let output = shell.command(&line).env_remove("SQUALL_START_TIME").output().unwrap();
    CommandOutput::from_output(&line, output).assert_code(0);
    shell.run("replay").assert_code(0).assert_stdout_contains("identical run");
    shell.run("replay --start-time 2020-01-01").assert_code(69);
}
