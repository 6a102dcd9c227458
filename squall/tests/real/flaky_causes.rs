//! `--command`: the cause that a report gives for a failure.

use std::fs;

use crate::flaky_tests::run;
use crate::shell::{CommandOutput, Shell};

fn hunt(interpreter: &str, name: &str, source: &str) -> CommandOutput {
    let shell = Shell::new();
    fs::write(shell.path(name), source).unwrap();
    run(&shell, "hunt --runs 300", &format!("{interpreter} {name}"))
}

#[test]
#[ignore = "slow: hunts and shrinks a deadlock"]
fn a_deadlock_is_not_called_a_timeout_and_names_its_test_and_callers() {
    hunt("python3 -S", "transfers.py", include_str!("races/transfers.py"))
        .assert_code(1)
        .assert_stdout_contains("hangs in   test_refund")
        .assert_stdout_contains("called from transfers.py:16 in refund")
        .assert_stdout_contains("cause      a race that ends in a hang");
}

#[test]
fn a_tight_timeout_is_shown_with_its_line() {
    let source = "import threading\ndone = threading.Event()\n\
                  threading.Timer(0.07, done.set).start()\nassert done.wait(0.1)\n";
    hunt("python3 -S", "wait.py", source)
        .assert_code(1)
        .assert_stdout_contains("expired    a wait of 100 ms")
        .assert_stdout_contains(" s: wait.py:4")
        .assert_stdout_contains("tight timeout");
}

#[test]
fn no_timeout_is_blamed_if_none_has_expired() {
    let source = "import threading, time\nthreading.Thread().start()\n\
                  begun = time.monotonic()\nassert time.monotonic() - begun < 0.02\n";
    hunt("python3 -S", "elapsed.py", source)
        .assert_code(1)
        .assert_stdout_contains("cause      timing: the failure needs a stall");
}

#[test]
fn a_failed_test_comes_before_the_hang_that_follows_it() {
    let mocha = "printf '    1) loads\\n  0 passing (9ms)\\n  1 failing\\n'; sleep 1000";
    run(&Shell::new(), "test --seed 1", mocha)
        .assert_code(1)
        .assert_stdout_contains("! loads failed, and the command then did not end");
}

#[test]
#[ignore = "needs Node.js"]
fn a_race_in_node_names_both_callbacks() {
    hunt("node", "settings.cjs", include_str!("races/settings.cjs"))
        .assert_code(1)
        .assert_stdout_contains("callback   a timer of 20 ms, from settings.cjs:8")
        .assert_stdout_contains("overtook   a file operation, from settings.cjs:7");
}

#[test]
#[ignore = "needs Node.js"]
fn a_failure_that_was_not_shrunk_blames_no_callbacks() {
    let shell = Shell::new();
    fs::write(shell.path("settings.cjs"), include_str!("races/settings.cjs")).unwrap();
    let report = run(&shell, "hunt --runs 300 --no-shrink", "node settings.cjs");
    assert!(!report.assert_code(1).stdout.contains("overtook"), "{report:?}");
}

#[test]
fn a_hang_in_rust_lists_no_generated_lines() {
    let shell = Shell::new();
    let source = "use std::thread;\n#[test]\nfn waits() {\n    thread::park();\n}\n";
    fs::write(shell.path("hang.rs"), source).unwrap();
    let mut compiler = std::process::Command::new("rustc");
    compiler.args(["-g", "--test", "-o"]).arg(shell.path("hang")).arg(shell.path("hang.rs"));
    assert!(compiler.status().unwrap().success());

    let output = run(&shell, "test --seed 1", "./hang");
    output.assert_code(1).assert_stdout_contains("1 thread at hang.rs:4");
    let (_, waits) = output.stdout.split_once("waiting").unwrap();
    assert_eq!(waits.matches("hang.rs:").count(), 1, "{waits}");
}
