//! The `check` of a cluster file.

use std::fs;

use squall_harness::with_enough_time;

use super::applications::{ORDER, application_shell, run};
use crate::process::RunningCommand;
use crate::shell::Shell;

/// Returns a shell whose check passes before the load, and afterwards runs `command`.
fn shell_with_check(command: &str) -> Shell {
    let settings = "check = '[ ! -s \"$SQUALL_HISTORY\" ] || sh check.sh'";
    let shell = application_shell("plain", settings, ORDER);
    fs::write(shell.path("check.sh"), command).unwrap();
    shell
}

#[test]
fn a_failed_check_is_quoted_with_its_operation_in_reports_and_junit() {
    let shell = shell_with_check("echo looking; echo 'request-2 was charged <twice>' >&2; exit 1");
    let headline = "The check failed: request-2 was charged <twice>.";
    super::run_cluster_test(&shell, "test.toml --network proxies --junit out.xml")
        .assert_code(1)
        .assert_stdout_contains(headline)
        .assert_stdout_contains("app  order request-2")
        .assert_stdout_contains("check      looking");
    assert!(shell.read("out.xml").contains("<failure type=\"broken\" message=\"the check failed"));
    shell.run("analyze latest").assert_code(1).assert_stdout_contains(headline);
}

#[test]
#[ignore = "slow: several runs of servers"]
fn a_crashed_check_is_an_error_in_the_test_and_a_failed_assertion_is_not() {
    let caught = "import traceback\ntry: 1 / 0\nexcept Exception: traceback.print_exc()\n";
    for (program, code, text) in [
        ("assert 1 == 2, 'a is not b'".to_owned(), 1, "AssertionError: a is not b"),
        (format!("{caught}exit('too many')"), 1, "check failed: too many"),
        ("{}['orders']".to_owned(), 2, "raised KeyError: 'orders'"),
        ("raise ValueError('a\\nb')".to_owned(), 2, "raised ValueError: a"),
        ("raise OSError(chr(10).join('ab'))".to_owned(), 2, "raised OSError"),
        ("exit(3)".to_owned(), 2, "ended with exit status 3"),
    ] {
        let shell = shell_with_check("python3 check.py");
        fs::write(shell.path("check.py"), program).unwrap();
        run(&shell).assert_code(code).assert_stdout_contains(text);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn an_unsettled_check_is_repeated_and_a_hung_one_is_stopped() {
    run(&shell_with_check("echo >> attempts; [ $(wc -l < attempts) -ge 3 ] || exit 2"))
        .assert_code(0);

    for (command, text) in
        [("exit 2", "did not settle"), ("exec tail -f /dev/null", "did not finish")]
    {
        // The check's timeout also limits the start of the server.
        let ended = with_enough_time("the server starts", |factor| {
            let flags = format!("test.toml --network proxies --init-timeout {}", 4 * factor);
            let ended = super::run_cluster_test(&shell_with_check(command), &flags);
            (ended.code != Some(69)).then_some(ended)
        });
        ended.assert_code(2).assert_stdout_contains(text);
    }
}

#[test]
fn a_check_that_fails_before_the_load_stops_the_test() {
    let ended = run(&application_shell("plain", "check = 'echo no table; false'", ORDER));
    let text = &ended.assert_code(69).stderr;
    assert!(text.contains("test.toml:3: error in the test") && text.contains("no table"), "{text}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn the_shop_holds_and_a_hunt_finds_its_bugs() {
    let shell = Shell::new();
    shell.run("new cluster shop --dir .").assert_code(0);
    super::run_cluster_test(&shell, "cluster.toml").assert_code(0);
    let file = shell.read("cluster.toml");
    for (bug, text) in [("stock-race", "needs      no faults"), ("ignore-request-id", " orders.")] {
        let faulty = file.replace("run = \"", &format!("run = \"BUG={bug} "));
        fs::write(shell.path("test.toml"), faulty).unwrap();
        let ended = RunningCommand::start(&shell, "hunt --cluster test.toml --seed 1 --clock wall")
            .finish(300);
        ended.output.assert_code(1).assert_stdout_contains(text);
    }
}
