//! Servers on the shims, which must get the same verdicts as on the layer or a real kernel.

use std::fs;

use serde_json::Value;

use super::shell_with_set_servers;
use crate::process::for_each_parallel;
use crate::shell::{CommandOutput, Shell};

const TWO_POWER_LOSSES: &str = r#"rate = 10
faults = [{ do = "power", at = "1s", for = "0.1s" }, { do = "power", at = "3s", for = "0.1s" }]"#;

fn test_on_shims(shell: &Shell) -> CommandOutput {
    shell.run("test --cluster test.toml --engine shims --seed 1")
}

fn replace_in(shell: &Shell, file: &str, old: &str, new: &str) {
    let text = shell.read(file);
    assert!(text.contains(old), "{old:?} is not in {text}");
    fs::write(shell.path(file), text.replace(old, new)).unwrap();
}

#[test]
#[ignore = "slow: several seconds"]
fn a_power_loss_discards_unsynced_appends_overwrites_and_names() {
    let cases = [
        ("append", 0),
        ("unsynced", 1),
        ("rename", 1),
        ("rename-and-sync", 0),
        ("dsync", 0),
        ("dsync-header", 1),
        ("sync", 0),
    ];
    for_each_parallel(&cases, |(storage, code)| {
        let shell = shell_with_set_servers(1, &format!("{storage} plain"), TWO_POWER_LOSSES);
        test_on_shims(&shell).assert_code(*code).assert_stdout_contains("the shims, as requested");
    });
}

#[test]
#[ignore = "slow: several seconds"]
fn a_failure_replays_and_names_a_source_file_that_has_changed() {
    let shell = shell_with_set_servers(1, "rename plain", TWO_POWER_LOSSES);
    test_on_shims(&shell).assert_code(1);
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");

    replace_in(&shell, "server.py", "== \"rename-and-sync\"", "== \"rename\"");
    shell.run("replay").assert_code(0).assert_stdout_contains("server.py");
}

#[test]
fn the_load_ends_at_the_first_violation() {
    let shell = Shell::new();
    let file = r#"workload = "lin-kv"
time_limit = "60s"
rate = 20
recovery = "0s"
nodes.n = { count = 2, port = 8000, run = "python3 server.py" }
http.read = { ask = "GET /{key}", 200 = { value = "" } }
http.write = { ask = "PUT /{key}/{value}", 200 = {} }
"#;
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("server.py"), include_str!("unreplicated_server.py")).unwrap();
    test_on_shims(&shell).assert_code(1);

    let plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    assert!(plan["knobs"]["finish_us"].as_u64().unwrap() <= 5_000_000, "{plan}");
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_finds_a_reply_that_precedes_its_write() {
    let shell = shell_with_set_servers(1, "append reply-first", "");
    let hunt = "hunt --cluster test.toml --engine shims --nemesis kill-between-writes,kill,power";
    shell.run(&format!("{hunt} --runs 40 --seed 1 --no-shrink")).assert_code(1);
}

#[test]
#[ignore = "slow: several seconds"]
fn a_peer_notices_a_kill_but_not_a_power_loss() {
    for_each_parallel(&[("kill", true), ("power", false)], |(fault, is_noticed)| {
        let faults =
            format!(r#"faults = [{{ do = "{fault}", nodes = "n1", at = "1s", for = "0.3s" }}]"#);
        let shell = shell_with_set_servers(2, "append watch", &format!("rate = 5\n{faults}"));
        test_on_shims(&shell);
        let log = shell.read("store/latest/node-logs/n2.log");
        assert!(log.contains("connected"), "{log}");
        assert_eq!(log.contains("disconnected"), *is_noticed, "{log}");
    });
}

#[test]
fn a_change_outside_the_data_directory_is_refused_before_it_happens() {
    let shell = shell_with_set_servers(1, "outside plain", "");
    let ended = test_on_shims(&shell);
    assert!(ended.assert_code(69).stderr.contains("outside its data directory"), "{ended:#?}");
    assert!(!shell.path("shared").exists());
}

#[test]
fn a_program_without_a_shim_is_named_and_never_started() {
    let shell = shell_with_set_servers(1, "append plain", "");
    replace_in(&shell, "test.toml", "exec python3 server.py append plain", "touch started");
    let ended = test_on_shims(&shell);
    assert!(ended.assert_code(69).stderr.contains("cannot run n1: it runs touch"), "{ended:#?}");
    assert!(!shell.path("started").exists());
}

#[test]
fn a_shell_script_changes_the_data_and_sleeps_in_virtual_time() {
    let shell = shell_with_set_servers(1, "append plain", "setup = 'sleep 20'\nrate = 5");
    let script = "echo 1 > $DATA/marker; exec python3";
    replace_in(&shell, "test.toml", "exec python3", script);
    replace_in(&shell, "server.py", "load()\nprint(", "FILE.with_name('marker').unlink()\nprint(");
    shell.run("test --cluster test.toml --engine shims --seed 1 --nemesis power").assert_code(0);
}

#[test]
#[cfg(target_os = "linux")]
fn a_cluster_file_gets_the_shims_where_the_layer_is_missing() {
    let shell = shell_with_set_servers(1, "append plain", "rate = 5");
    let test = ["test", "--cluster", "test.toml", "--clock", "virtual", "--seed", "1"];
    let ended = super::platforms::run_confined(&shell, &["--no-dispatch", "--no-seccomp"], &test);
    ended.assert_code(0).assert_stdout_contains("the shims, because the system-call layer");

    // The plan names its engine, so it has the same hash where the layer exists.
    shell.run("replay").assert_code(0).assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn an_error_with_the_path_of_the_data_keeps_the_hash() {
    let shell = shell_with_set_servers(1, "append plain", "rate = 5");
    let failure =
        "if int(body) % 2:\n        return 500, str(FILE)\n    if BEHAVIOR == \"odd-only\"";
    replace_in(&shell, "server.py", "if BEHAVIOR == \"odd-only\"", failure);
    test_on_shims(&shell).assert_stdout_contains("/squall-data/set");
    shell.run("replay").assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_thread_that_keeps_reading_a_closed_socket_ends_the_run() {
    let shell = shell_with_set_servers(1, "append plain", "rate = 5");
    let spin = "a, b = socket.socketpair()\n        b.close()\n        \
                while not a.recv(1): pass\n        body =";
    replace_in(&shell, "server.py", "body =", spin);
    let ended = test_on_shims(&shell);
    assert!(ended.assert_code(69).stderr.contains("keeps reading from a socket"), "{ended:#?}");
}
