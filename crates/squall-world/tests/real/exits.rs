//! Processes that exit on their own or fail to start.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use crate::fixture::{ECHO, INIT, Scenario, shell_node_script};

#[test]
fn immediate_exit_is_reported_with_the_tail_of_stderr() {
    let node =
        "#!/bin/sh\nfor n in 1 2 3 4 5 6 7 8 9 10 11 12; do echo \"oops $n\" >&2; done\nexit 3\n";
    let outcome = Scenario::from_script(node).run_until_exit();
    assert_eq!(outcome.report.exits, [("n0".to_owned(), "exit status 3".to_owned())]);
    let finding = outcome.single_finding();
    assert_eq!(finding.code, "SQ06");
    assert!(finding.raw.starts_with("oops 3\n") && finding.raw.ends_with("oops 12"));
    assert!(finding.what.contains("exit status 3"), "{}", finding.what);
    outcome.assert_no_leftovers();
}

#[test]
fn later_crash_is_reported_with_the_message_being_handled() {
    let outcome = Scenario::from_script(&shell_node_script(
        "",
        INIT,
        "echo half a line; printf '{\"src\":'; kill -9 $$",
    ))
    .run_until_exit();
    assert_eq!(outcome.report.exits, [("n0".to_owned(), "signal 9 (SIGKILL)".to_owned())]);
    let findings = outcome.findings();
    let codes: Vec<_> = findings.iter().map(|finding| finding.code).collect();
    assert_eq!(codes, ["SQ01", "SQ01", "SQ06"]);
    assert!(findings[1].what.contains("in the middle of a line"), "{}", findings[1].what);
    assert!(findings[2].what.contains(r#""echo":"hi""#), "{}", findings[2].what);
    assert!(outcome.logs[0].contains("half a line"), "{}", outcome.logs[0]);
}

#[test]
fn messages_sent_before_exit_are_delivered() {
    let outcome = Scenario::from_script(&shell_node_script("", INIT, &format!("{ECHO}; exit 0")))
        .run_until_exit();
    assert_eq!(outcome.responses.len(), 1);
    assert_eq!(outcome.report.exits, [("n0".to_owned(), "exit status 0".to_owned())]);
    assert_eq!(outcome.single_finding().code, "SQ06");
}

#[test]
fn exit_at_end_of_input_is_not_an_error() {
    // The node writes its withheld output just before it exits.
    let stage = Scenario::from_script(&(shell_node_script("", INIT, ECHO) + "say late 2\n"));
    let requests = vec![r#"{"type":"close"}"#.to_owned()];
    let outcome = Scenario { requests, ..stage }.run_until_exit();
    assert!(outcome.findings().is_empty(), "{:?}", outcome.findings());
    assert_eq!(outcome.responses.len(), 1);
    assert_eq!(outcome.report.exits, [("n0".to_owned(), "exit status 0".to_owned())]);
}

/// Asserts that a program fails to start, with a finding that contains `what` and `help`.
fn assert_start_fails(name: &str, text: Option<&str>, mode: u32, what: &str, help: &str) {
    let mut stage =
        Scenario { time_limit: Duration::from_millis(100), ..Scenario::from_script("") };
    let program = stage.dir.path().join(name);
    if let Some(text) = text {
        fs::write(&program, text).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(mode)).unwrap();
    }
    stage.programs = vec![program.clone()];
    let outcome = stage.run();
    let finding = outcome.single_finding();
    assert_eq!(finding.code, "SQ09");
    assert!(finding.what.contains(what), "{}", finding.what);
    let dir = program.ancestors().find(|dir| dir.is_dir()).unwrap();
    let help = help.replace("FOLDER", &dir.display().to_string());
    let is_path = !help.starts_with("--bin FILE");
    let help = if is_path { help.replace("FILE", &program.display().to_string()) } else { help };
    assert!(finding.help.contains(&help), "{}", finding.help);
    assert_eq!(outcome.report.exits, [("n0".to_owned(), "not started".to_owned())]);
}

#[test]
fn failure_to_start_is_reported_with_a_suggested_fix() {
    assert_start_fails("nothing.py", None, 0, "does not exist", "ls ");
    assert_start_fails("node1", None, 0, "does not exist", "node0");
    assert_start_fails("plain.py", Some("#!/bin/sh\n"), 0o644, "not executable", "chmod +x FILE");
    let wrong = "#!/no/python3.99\n";
    assert_start_fails(
        "a.py",
        Some(wrong),
        0o755,
        "/no/python3.99",
        "perl -pi -e 's|.*|#!/usr/bin/env python3| if $. == 1' FILE",
    );
    let wrong = "#!/usr/bin/env no-such-language\n";
    assert_start_fails("b", Some(wrong), 0o755, "no-such-language", "install no-such-language");
    let windows = "#!/bin/sh\r\n";
    assert_start_fails("c", Some(windows), 0o755, "carriage return", "perl -pi -e 's/\\r$//' FILE");
    assert_start_fails("../", None, 0, "is a directory", "/../PROGRAM");
    let none = "no/such/folder/node";
    assert_start_fails(none, None, 0, "does not exist", "ls FOLDER");
    assert_start_fails("/dev/null", None, 0, "is a device", "--bin FILE, where");
    assert_start_fails("empty", Some(""), 0o755, "is empty", "ls -l FILE");
    assert_start_fails("random", Some("\u{1}\0\u{2}"), 0o755, "neither a script nor", "file FILE");
    let other = "\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x02\0\x08\0";
    assert_start_fails(
        "mips",
        Some(other),
        0o755,
        "it was built for mips, but this",
        "build it for",
    );
    assert_start_fails(
        "main.go",
        Some("package main\n"),
        0o755,
        "compiled",
        "compile it, and pass",
    );
}
