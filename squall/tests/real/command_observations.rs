//! Each kind of observation about a `--command`, with a twin that lacks it.

use std::fs;

use serde_json::Value;

use crate::flaky_tests::{assertion, run};
use crate::process::has_kind;
use crate::shell::Shell;

const HUNT: &str = "hunt --runs 2";
const REAL_HUNT: &str = "hunt --clock wall --runs 4";
const PASS: &str = "echo '1 passed in 0.01s'";
const SKIP: &str = "echo '1 skipped in 0.01s'";
const HIDDEN_FAILURE: &str = "echo '1 failed in 0.01s' | cat";

/// Asserts that `command` has the observation and the exit code, and that `twin` passes without it.
#[track_caller]
fn assert_observed(kind: &str, code: i32, line: &str, command: &str, twin: &str) {
    let line = format!("{line} --json");
    let ended = run(&Shell::new(), &line, command);
    assert!(has_kind(ended.assert_code(code), kind), "{ended:#?}");
    let ended = run(&Shell::new(), &line, twin);
    assert!(!has_kind(ended.assert_code(0), kind), "{ended:#?}");
}

// Observations: hidden-failure
#[test]
fn a_hidden_failure_is_inconclusive() {
    assert_observed("hidden-failure", 2, HUNT, HIDDEN_FAILURE, PASS);

    let shell = Shell::new();
    run(&shell, "test --junit out.xml", HIDDEN_FAILURE).assert_code(2);
    assert!(shell.read("out.xml").contains("<error"));
}

#[test]
fn an_accepted_observation_is_listed_and_stays_accepted_in_a_replay() {
    let shell = Shell::new();
    let ended = run(&shell, "test --accept hidden-failure", HIDDEN_FAILURE);
    ended.assert_code(0).assert_stdout_contains("accepted   a test failed");
    assert_eq!(
        shell.run("replay --json").assert_code(0).verdict()["accepted"]["hidden-failure"],
        1
    );
}

// Observations: no-tests
#[test]
fn a_command_without_tests_is_inconclusive_even_if_that_is_accepted() {
    assert_observed("no-tests", 2, "test --accept no-tests", SKIP, PASS);
}

// Observations: undecided-command
#[test]
fn a_command_that_never_ends_is_undecided() {
    assert_observed("undecided-command", 2, HUNT, "mkfifo $TMPDIR/f; cat $TMPDIR/f", PASS);
}

// Observations: simulation-gap
#[test]
fn a_missing_server_matters_only_if_the_command_fails() {
    let connect =
        "python3 -S -c 'import socket; socket.socket(socket.AF_UNIX).connect(\"own.sock\")'";
    assert_observed("simulation-gap", 2, HUNT, connect, &format!("{connect}; {PASS}"));
}

// Observations: missing-service
#[test]
fn tests_that_pass_without_a_service_get_a_warning() {
    assert_observed("missing-service", 0, HUNT, &format!("cat ./docker.sock; {PASS}"), PASS);
}

// Observations: skipped-runs
#[test]
fn later_runs_that_skip_all_tests_get_a_warning() {
    let command = format!("mkdir once 2> /dev/null && {PASS} || {SKIP}");
    assert_observed("skipped-runs", 0, REAL_HUNT, &command, PASS);
}

// Observations: unclear-cause
#[test]
fn a_failure_on_leftover_files_has_an_unclear_cause() {
    assert_observed("unclear-cause", 1, REAL_HUNT, "mkdir once", "mkdir -p once");
}

// Observations: repeated-build
#[test]
fn a_build_in_every_run_gets_a_warning() {
    let build = |files: u32| format!("for n in $(seq {files}); do echo > part$n; done");
    assert_observed("repeated-build", 0, HUNT, &build(60), &build(2));
}

// Observations: never-true
#[test]
fn a_goal_that_is_never_met_is_harmless() {
    let goal = |is_met| assertion("Sometimes", "full", true, is_met);
    assert_observed("never-true", 0, HUNT, &goal(false), &goal(true));
}

// Observations: real-time
#[test]
fn a_run_in_real_time_gets_a_warning() {
    for clock in ["wall", "virtual"] {
        let ended = run(&Shell::new(), &format!("test --json --clock {clock}"), PASS);
        assert_eq!(has_kind(ended.assert_code(0), "real-time"), clock == "wall");
    }
}

// Observations: changed-replay
#[test]
fn a_replay_of_another_versions_plan_gets_a_warning() {
    let shell = Shell::new();
    run(&shell, "test", PASS).assert_code(0);
    assert!(!has_kind(shell.run("replay --json").assert_code(0), "changed-replay"));

    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    plan["build"] = "0123abc".into();
    fs::write(shell.path("old.json"), plan.to_string()).unwrap();
    assert!(has_kind(shell.run("replay old.json --json").assert_code(0), "changed-replay"));
}

// Observations: undelivered-files
#[test]
fn changes_to_a_file_in_use_get_a_warning() {
    let shell = Shell::new();
    let change = || run(&shell, "test --json", "echo more >> data");
    fs::write(shell.path("data"), "first\n").unwrap();
    assert!(!has_kind(change().assert_code(0), "undelivered-files"));

    let _writer = fs::File::options().append(true).open(shell.path("data")).unwrap();
    assert!(has_kind(change().assert_code(0), "undelivered-files"));
}

// Observations: fewer-switches, idle-fault
#[test]
fn lost_switches_are_inconclusive_only_if_they_were_requested() {
    let source = "import threading\ndef depth():\n    try: return depth() + 1\n    \
                  except RecursionError: return 0\nbefore = depth()\n\
                  threading.Thread().start()\nassert depth() == before\n";
    let shell = Shell::new();
    let hunt = |flags: &str| run(&shell, &format!("{HUNT} {flags}"), "python3 -S check.py");
    let requested = "--json --variations thread-delays,lock-switches";

    fs::write(shell.path("check.py"), source).unwrap();
    assert!(has_kind(hunt("--json").assert_code(0), "fewer-switches"));
    assert!(has_kind(hunt(requested).assert_code(2), "idle-fault"));
    hunt(&format!("{requested} --accept idle-fault")).assert_code(0);

    fs::write(shell.path("check.py"), "import threading\nthreading.Thread().start()\n").unwrap();
    assert!(!has_kind(hunt(requested).assert_code(0), "fewer-switches"));
}
