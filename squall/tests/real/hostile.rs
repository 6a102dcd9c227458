//! Nodes that abuse the test harness. The run must still reach a verdict in time, leave no
//! processes behind and use bounded memory.

use std::time::Duration;

use squall_harness::is_within_limit;

use crate::process::{RunningCommand, for_each_parallel, latest_results, python_bin_flag};
use crate::process_table::process_state;
use crate::shell::{CommandOutput, Shell};

/// Each case is a node behavior, the expected exit code and the expected finding code, if any.
const MODES: &[(&str, i32, &str)] = &[
    ("huge-line", 76, "SQ01"),
    ("bad-utf8", 76, "SQ01"),
    ("children", 0, ""),
    // Elsewhere, squall cannot find a process that has left its node's group.
    #[cfg(target_os = "linux")]
    ("daemon", 0, ""),
    #[cfg(target_os = "linux")]
    ("bare-daemon", 0, ""),
    #[cfg(target_os = "linux")]
    ("early-daemon", 0, ""),
    ("deep-json", 76, "SQ04"),
    ("big-int", 0, ""),
    ("never-reads", 1, "SQ07"),
];

#[test]
#[ignore = "slow: several seconds"]
fn hostile_nodes_do_no_harm() {
    let bin = python_bin_flag("tests/nodes/hostile.py");
    for_each_parallel(MODES, |(mode, code, finding)| {
        let shell = Shell::new();
        let line = format!(
            "test -w echo {bin} --node-count 1 --rate 10 --time-limit 1 --recovery 1 --seed 1 \
             -- --mode {mode}"
        );
        let outcome = RunningCommand::start(&shell, &line).finish(16 + 10);
        outcome.output.assert_code(*code);
        assert!(
            is_within_limit(outcome.elapsed, Duration::from_secs(16)),
            "{mode}: {:?}",
            outcome.elapsed
        );
        assert!(outcome.peak_mib < 500, "{mode}: {} MiB", outcome.peak_mib);
        if mode.ends_with("daemon") {
            let log = shell.read("store/latest/node-logs/n0.log");
            let daemon = log.strip_prefix("daemon ").expect("its number");
            assert_eq!(process_state(daemon), None, "{mode}: the daemon lives");
        }
        let results = latest_results(&shell);
        let findings = results["findings"].as_array().unwrap();
        let codes: Vec<_> = findings.iter().map(|one| one["code"].as_str().unwrap()).collect();
        let expected = Some(*finding).filter(|code| !code.is_empty());
        assert_eq!(codes, expected.into_iter().collect::<Vec<_>>(), "{mode}");
    });
}

#[test]
fn flood_of_bad_lines_is_counted_as_a_lower_bound() {
    let shell = Shell::new();
    let line = "test -w echo --bin yes --node-count 1 --time-limit 1 --recovery 0 --init-timeout 1";
    let ended = RunningCommand::start(&shell, line).finish(16 + 10).output;
    ended
        .assert_code(76)
        .assert_stdout_contains("(at least 100 times)")
        .assert_stdout_contains(" more lines on its");
}

/// A program may depend on the name under which it was invoked.
#[test]
fn symlinked_program_is_not_resolved() {
    let shell = Shell::new();
    std::os::unix::fs::symlink("/bin/sh", shell.path("the-link")).unwrap();
    let line = "test -w echo --bin ./the-link --node-count 1 --time-limit 1 --recovery 0 -- -c";
    let output = shell.command(line).arg("echo $0 >&2").output().unwrap();
    CommandOutput::from_output(line, output).assert_code(76);
    let log = shell.read("store/latest/node-logs/n0.log");
    assert!(log.lines().next().is_some_and(|line| line.ends_with("/the-link")), "{log}");
}
