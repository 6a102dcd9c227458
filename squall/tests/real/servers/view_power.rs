//! Power losses for the files that a server keeps outside `{dir}`.

use std::fs;

use super::hunts::hunt;
use crate::shell::Shell;

const STATE: &str = r#"{"count": 1000}"#;
const COUNTS_EVERY_HIT: &str = r#"expect = [{ value = "show.count", start = 1000, adds = "hit" }]"#;

/// Returns a shell with a `test.toml` for `state_server.py`, and these further settings.
fn project(mode: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    let file = format!(
        r#"{settings}
nodes.app.port = 8000
nodes.app.run = "exec python3 -S server.py {mode}"
operations.hit = {{}}
operations.show = {{ read_only = true }}
http.hit = {{ ask = "POST /", 200 = {{}} }}
http.show = {{ ask = "GET /", 200 = {{ count = "/count" }} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("server.py"), include_str!("state_server.py")).unwrap();
    fs::write(shell.path("state.json"), STATE).unwrap();
    shell
}

fn assert_unchanged(shell: &Shell) {
    assert_eq!(fs::read_to_string(shell.path("state.json")).unwrap(), STATE);
    assert!(!shell.path("app.tmp").exists());
    assert!(!shell.path("access.log").exists());
}

fn assert_power_is_not_tried(shell: &Shell) {
    let output = hunt(shell, "--seed 1 --jobs 1 --runs 4");
    let report = Vec::from_iter(output.stdout.split_whitespace()).join(" ");
    assert!(report.contains("or changed a file of its own in a trial run"), "{report}");
}

#[test]
#[ignore = "slow: a hunt on a simulated server"]
fn a_default_hunt_finds_an_unsynced_rename_in_the_working_directory() {
    let shell = project("unsynced", COUNTS_EVERY_HIT);
    hunt(&shell, "--seed 1 --jobs 1 --no-shrink --runs 40").assert_code(1);
    shell.run("replay latest").assert_stdout_contains("identical run");
    assert_unchanged(&shell);
}

#[test]
#[ignore = "slow: two hunts on a simulated server"]
fn a_synced_rename_in_the_working_directory_survives_power_losses() {
    let shell = project("synced", COUNTS_EVERY_HIT);
    hunt(&shell, "--seed 1 --jobs 1 --runs 20").assert_code(0);

    // A requested fault that takes effect in no run would give exit code 2.
    hunt(&shell, "--seed 1 --jobs 1 --runs 20 --nemesis power,torn-write").assert_code(0);
    assert_unchanged(&shell);
}

#[test]
#[ignore = "slow: a hunt on a simulated server"]
fn a_server_that_writes_only_a_log_gets_no_power_losses() {
    let shell = project("only-logs", "");
    assert_power_is_not_tried(&shell);
}

#[test]
#[ignore = "slow: a hunt on two simulated servers"]
fn nodes_that_share_a_file_get_no_power_losses() {
    let shell = project("synced", "nodes.app.count = 2");
    assert_power_is_not_tried(&shell);
}
