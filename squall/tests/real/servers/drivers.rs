//! Drivers and test templates in a cluster file.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::hunts::hunt;
use super::run_cluster_test;
use crate::flaky_tests::assertion;
use crate::process::has_kind;
use crate::shell::Shell;

const SERVER: &str = "import socket, sys
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    server.accept()[0].close()
";

fn shell_with(settings: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), SERVER).unwrap();
    let node = r#"nodes.n = { port = 8000, run = "exec python3 -S server.py {ip} {port}" }"#;
    fs::write(shell.path("test.toml"), format!("{node}\n{settings}")).unwrap();
    shell
}

fn add_command(shell: &Shell, name: &str, script: &str) {
    let path = shell.path("template").join(name);
    fs::create_dir_all(shell.path("template")).unwrap();
    fs::write(&path, format!("#!/bin/sh -e\ncd $TMPDIR\n{script}")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

// Observations: failed-check, unfinished-check
#[test]
#[ignore = "slow: several seconds"]
fn the_exit_of_a_driver_decides_the_verdict() {
    for (command, clock, code, text) in [
        ("test $PORT = 8000", "virtual", 0, "the drivers succeed"),
        ("echo 'FAILED a.py::test_b - oops'; exit 1", "virtual", 1, "a.py::test_b failed"),
        ("exit 4", "wall --network proxies", 1, "api ended with exit"),
        ("echo '2 skipped in 0.01s'", "virtual", 2, "skipped all their tests"),
        ("echo '1 passed, 2 skipped in 0.01s'", "virtual", 0, "2 tests"),
        ("./missing", "virtual", 2, "was not found"),
        ("sleep 999", "virtual", 2, "still running"),
        ("echo [ > $ANTITHESIS_SDK_LOCAL_OUTPUT", "virtual", 2, "malformed"),
    ] {
        let driver = format!("run = \"{command}\"\nenv.PORT = \"{{n.port}}\"");
        let shell = shell_with(&format!("driver_timeout = 5\n[drivers.api]\n{driver}"));
        let flags = format!("test.toml --clock {clock} --time-limit 0.5 --recovery 0");
        run_cluster_test(&shell, &flags).assert_code(code).assert_stdout_contains(text);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn junit_has_each_failed_test_of_a_driver_with_its_own_assertion() {
    const SUITE: &str = "import unittest
class Suite(unittest.TestCase):
    def test_apples(self): self.fail('no apples')
    def test_pears(self): self.fail('no pears')
    def test_plums(self): pass
";
    let shell = shell_with("drivers.api = { run = \"python3 -B -m unittest suite\", count = 2 }");
    fs::write(shell.path("suite.py"), SUITE).unwrap();

    let flags = "test.toml --clock virtual --time-limit 0.5 --recovery 0 --junit test.xml";
    run_cluster_test(&shell, flags).assert_code(1);
    hunt(&shell, "--runs 1 --no-shrink --junit hunt.xml").assert_code(1);

    for file in ["test.xml", "hunt.xml"] {
        let xml = shell.read(file);
        let cases = Vec::from_iter(xml.split("<testcase ").skip(1));
        let [_run, apples, pears] = cases[..] else { panic!("{xml}") };
        for (case, own, other) in [(apples, "apples", "pears"), (pears, "pears", "apples")] {
            let (attributes, details) = case.split_once("squall replay ").expect(case);
            assert!(attributes.contains(&format!("test_{own}")), "{case}");
            assert!(attributes.contains(" time="), "{case}");
            assert!(attributes.contains(&format!("message=\"AssertionError: no {own}")), "{case}");
            assert!(details.contains(&format!("AssertionError: no {own}")), "{case}");
            assert!(!details.contains(&format!("no {other}")), "{case}");
        }
    }
}

// Observations: undecided-run, only-accepted-runs, only-skipped-tests
#[test]
#[ignore = "slow: six hunts on a simulated server"]
fn a_hunt_without_a_passing_run_is_inconclusive() {
    let hunt_driver = |command: &str| {
        let settings = "driver_timeout = 5\naccept = ['status 3']";
        let shell = shell_with(&format!("{settings}\ndrivers.api.run = \"{command}\""));
        hunt(&shell, "--runs 1 --no-shrink --time-limit 0.5 --json")
    };

    for (kind, command, twin) in [
        ("undecided-run", "sleep 999", "sleep 1"),
        ("only-accepted-runs", "exit 3", "true"),
        ("only-skipped-tests", "echo '2 skipped in 0.01s'", "echo '1 passed, 1 skipped in 0.01s'"),
    ] {
        let ended = hunt_driver(command);
        assert!(has_kind(ended.assert_code(2), kind), "{ended:#?}");
        let ended = hunt_driver(twin);
        assert!(!has_kind(ended.assert_code(0), kind), "{ended:#?}");
    }
}

#[test]
fn a_driver_gets_faults_only_if_it_tolerates_them() {
    let shell = shell_with("drivers.api.run = \"true\"");
    hunt(&shell, "--runs 3").assert_code(0).assert_stdout_contains("faults     none");
    assert!(hunt(&shell, "--nemesis kill").assert_code(64).stderr.contains("tolerates_faults"));
}

#[test]
#[ignore = "slow: starts many simulated commands"]
fn the_commands_of_a_template_run_at_their_times() {
    let shell = shell_with("test_template = \"template\"");
    let commands = [
        ("first_a", "mkdir busy"),
        ("parallel_driver_a", "test ! -e alone; : > busy/$$; sleep 0.4; rm busy/$$"),
        ("serial_driver_a", "mkdir alone; rmdir busy; sleep 0.4; mkdir busy; rmdir alone"),
        ("singleton_driver_a", "mkdir alone; rmdir busy; sleep 5; mkdir busy"),
        ("anytime_a", "$ANTITHESIS_STOP_FAULTS 1; sleep 20; : > late"),
        ("eventually_a", "sleep 30; test ! -e late"),
        ("finally_a", "rmdir busy; test -e late"),
    ];
    for (name, script) in commands {
        add_command(
            &shell,
            name,
            &format!("{script}\n{}", assertion("Sometimes", name, true, true)),
        );
    }
    add_command(&shell, "helper_a", "exit 1");
    let ended = hunt(&shell, "--runs 7 --nemesis pause --json");
    for (name, _) in commands {
        ended.assert_code(0).assert_stdout_contains(&format!("\"{name}\":"));
    }
    add_command(&shell, "anytime_a", &assertion("Always", "sum", true, false));
    hunt(&shell, "--runs 1").assert_code(1).assert_stdout_contains("\"sum\" at main.go:7");
    shell.run("replay").assert_stdout_contains("identical run");
    hunt(&shell, "--runs 1 --ignore-assertion sum --json").assert_stdout_contains("reaches");
    fs::write(shell.path("template/first_b"), "").unwrap();
    assert!(hunt(&shell, "").assert_code(65).stderr.contains("first_b is not executable"));
}

#[test]
fn every_first_command_is_tried_early_or_named() {
    let shell = shell_with("test_template = \"template\"");
    for name in ["a", "b", "c"] {
        add_command(&shell, &format!("first_{name}"), &format!(": > {name}"));
    }
    add_command(&shell, "singleton_driver_a", "test ! -e c");
    hunt(&shell, "--runs 2 --nemesis pause").assert_code(0).assert_stdout_contains("first_c");
    hunt(&shell, "--runs 3 --nemesis pause --no-shrink").assert_code(1);
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");
}

#[test]
fn drivers_change_no_real_file_but_the_check_of_a_test_delivers_its_report() {
    let shell = shell_with(
        "setup = \"echo setup > notes.txt\"\n\
         drivers.api.run = \"grep -q setup notes.txt && echo driver >> notes.txt\"\n\
         check = \"wc -l < notes.txt > report.txt\"",
    );
    fs::write(shell.path("notes.txt"), "original").unwrap();
    let ended = hunt(&shell, "--runs 4");
    assert!(!ended.assert_code(0).stderr.contains("booting the servers for each run"));
    assert!(!shell.path("report.txt").exists());

    run_cluster_test(&shell, "test.toml --clock virtual --time-limit 1 --recovery 0")
        .assert_code(0);
    assert!(shell.read("report.txt").trim().parse::<u64>().unwrap() > 1);
    assert_eq!(shell.read("notes.txt"), "original");
    assert!(shell.read("store/latest/changed-files.txt").contains("notes.txt"));

    let late = shell.run("replay --at 60 --exec true");
    assert!(late.assert_code(0).stderr.contains("after the end of the run"), "{}", late.stderr);
}
