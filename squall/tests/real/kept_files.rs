//! Interrupted and concurrent commands, and unusual input files, cost the user no work.

use std::fs;
use std::process::Command;

use crate::process::{RunningCommand, run};
use crate::shell::Shell;

/// A test that lasts until it is stopped.
const LONG_TEST: &str = "test echo --bin echo/node.py -n n1 --clock wall --time-limit 600";

fn start_long_test<'s>(shell: &'s Shell, flags: &str) -> RunningCommand<'s> {
    shell.run("new python echo").assert_code(0);
    let running = RunningCommand::start(shell, &format!("{LONG_TEST} {flags}"));
    squall_harness::wait_until("the node's log", || {
        let mut runs = shell.path("store/echo").read_dir().into_iter().flatten().flatten();
        runs.any(|run| run.path().join("node-logs/n1.log").exists())
    });
    running
}

#[test]
fn clean_skips_a_run_in_progress_and_keeps_a_file_added_meanwhile() {
    let shell = Shell::new();
    let running = start_long_test(&shell, "");
    shell.run("clean --keep 0 --unverified").assert_stdout_contains("a running squall is using it");

    let dir = shell.path("store/echo").read_dir().unwrap().next().unwrap().unwrap().path();
    fs::write(dir.join("needed.json"), "mine").unwrap();
    running.signal("INT");
    running.finish(120);
    shell.run("clean --keep 0").assert_stdout_contains("no record of writing needed.json");

    fs::remove_file(dir.join("needed.json")).unwrap();
    shell.run("clean --keep 0").assert_stdout_contains("Removed 1 of 1");
}

#[test]
fn an_interrupted_test_leaves_the_earlier_report() {
    for signal in ["INT", "KILL"] {
        let shell = Shell::new();
        shell.run("test echo --time-limit 1 --store earlier --junit out.xml").assert_code(0);
        let earlier = shell.read("out.xml");
        let running = start_long_test(&shell, "--junit out.xml");
        running.signal(signal);
        running.finish(120);
        assert_eq!(shell.read("out.xml"), earlier, "{signal}");
    }
}

#[test]
fn ctrl_c_during_grading_keeps_the_earlier_grades() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python --dir ada/01-echo").assert_code(0);
    fs::write(shell.path("ada/01-echo/node.py"), "#!/bin/sh\nexit 1\n").unwrap();
    run(&shell, "learn grade ada --csv grades.csv");
    let earlier = shell.read("grades.csv");
    let program = "#!/usr/bin/env python3\nwhile True: pass\n";
    fs::write(shell.path("ada/01-echo/node.py"), program).unwrap();

    // The second process is the check, which starts once Ctrl-C is handled.
    let running = RunningCommand::start(&shell, "learn grade ada --csv grades.csv");
    running.wait_for_processes(2);
    running.signal("INT");
    running.finish(120).output.assert_code(130);
    assert_eq!(shell.read("grades.csv"), earlier);
}

#[test]
#[ignore = "needs perl"]
fn a_byte_order_mark_is_named_and_the_suggested_fix_works() {
    const TEST: &str = "test echo --bin echo/node.py -n n1 --time-limit 1 --recovery 0";
    let shell = Shell::new();
    shell.run("new python echo").assert_code(0);
    let program = shell.read("echo/node.py");
    let (_, code) = program.split_once('\n').unwrap();

    for text in [&program, &program.replace('\n', "\r\n"), code] {
        fs::write(shell.path("echo/node.py"), format!("\u{feff}{text}")).unwrap();
        let error = run(&shell, TEST).stderr;
        assert!(error.contains("byte order mark"), "{error}");

        let (_, fix) = error.split_once("try: ").unwrap();
        let fixed = Command::new("sh").args(["-c", fix]).current_dir(shell.path("")).status();
        assert!(fixed.unwrap().success());
        run(&shell, TEST).assert_code(0);
    }
}

#[test]
fn a_lesson_with_a_byte_order_mark_is_checked() {
    let shell = Shell::new();
    shell.run("learn start 1 --lang python --dir .").assert_code(0);
    fs::write(shell.path("node.py"), format!("\u{feff}{}", shell.read("node.py"))).unwrap();

    // The starter runs, and fails as it always does.
    let output = run(&shell, "learn check");
    assert!(output.assert_code(1).stderr.contains("byte order mark"), "{output:#?}");
}

#[test]
#[cfg(target_os = "linux")]
fn a_huge_line_is_refused_instead_of_aborting_the_check() {
    let shell = Shell::new();
    for start in [r#"{"process":0,"type":"ok","value":["#, "[{", "{:process 0 :value [", "0\t:ok\t"]
    {
        let script = r#"ulimit -v 500000
            { printf %s "$1"; yes 1, | tr -d '\n' | head -c 150000000; } | "$0" check -"#;
        let mut command = Command::new("sh");
        command.args(["-c", script, crate::shell::SQUALL, start]).current_dir(shell.path(""));
        let output = crate::shell::CommandOutput::from_output(start, command.output().unwrap());
        assert!(output.assert_code(65).stderr.contains("exceeds the limit of"), "{output:#?}");
    }
}
