//! `squall doctor` on machines with and without squall's prerequisites.

use crate::shell::{CommandOutput, Shell};

#[test]
fn working_machine_is_reported_as_ok() {
    let ended = Shell::new().run("doctor");
    ended
        .assert_code(0)
        .assert_stdout_contains("✓ ok       store")
        .assert_last_line("squall works here; try: squall test broadcast");
}

#[test]
fn missing_prerequisite_is_reported_with_a_fix() {
    let shell = Shell::new();
    let ended = shell.run("doctor --store /dev/null/store");
    ended
        .assert_code(69)
        .assert_stdout_contains("✗ missing  store")
        .assert_stdout_contains("a different directory with --store");
    let lines = shell.run("doctor --store /dev/null/store --json");
    assert_eq!(lines.verdict()["exit"], 69);
    assert_eq!(lines.json_lines()[0]["state"], "missing");
    // Language toolchains are optional.
    let line = "doctor";
    let ended =
        CommandOutput::from_output(line, shell.command(line).env("PATH", "").output().unwrap());
    ended.assert_code(0).assert_stdout_contains("– absent   python");
    ended
        .assert_stdout_contains("– absent   typescript")
        .assert_stdout_contains("– absent   docker");
}
