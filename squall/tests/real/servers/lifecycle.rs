//! Restart policies, start order, stuck work, and hunts with several findings.

use super::applications::{ORDER, application_shell, run};
use super::hunts::hunt;
use super::run_cluster_test;
use crate::shell::{CommandOutput, Shell};

fn shell_with_nodes(nodes: &str) -> Shell {
    application_shell("plain", &format!("rate = 5\ncheck = 'true'\n{nodes}"), ORDER)
}

/// Returns a shell whose check runs `script` once there is a history.
fn shell_with_check(script: &str, settings: &str) -> Shell {
    let check = format!("rate = 5\ncheck = 'test -s $SQUALL_HISTORY || exit 0; {script}'");
    application_shell("plain", &format!("{check}\n{settings}"), ORDER)
}

fn simulate(shell: &Shell) -> CommandOutput {
    run_cluster_test(shell, "test.toml --clock virtual --nemesis none")
}

#[test]
fn a_node_waits_for_a_healthy_server_and_a_finished_job() {
    let shell = shell_with_nodes(
        "nodes.last = { run = 'cat migrated && exec tail -f up', depends_on = ['migrate'] }
         nodes.migrate = { run = 'cp up migrated', job = true, depends_on = ['db'] }
         nodes.db = { run = 'python3 -V; echo ok > up; exec tail -f up', healthcheck = 'cat up' }",
    );
    for backend in [simulate, run] {
        backend(&shell).assert_code(0);
        assert!(shell.read("store/latest/node-logs/last.log").starts_with("ok"));
    }
}

#[test]
fn a_covered_exit_is_an_event_and_an_uncovered_one_suggests_the_key() {
    let worker =
        "nodes.worker.run = ['true', 'test -f seen && sleep 9999; sleep 1; : > seen; false']";
    let shell = shell_with_nodes(&format!("{worker}\nnodes.worker.restart = 'on-failure'"));
    simulate(&shell).assert_code(0);
    assert!(shell.read("store/latest/node-logs/activity.jsonl").contains("policy restarts it"));

    let shell = shell_with_nodes(&worker.replace("'true', ", ""));
    simulate(&shell).assert_code(76).assert_stdout_contains("restart = ");
}

#[test]
fn a_slow_crash_loop_is_a_finding() {
    let shell = shell_with_nodes("nodes.worker = { run = 'sleep 15; false', restart = 'always' }");
    let ended = run_cluster_test(&shell, "test.toml --clock virtual --recovery 20");
    ended.assert_code(76).assert_stdout_contains("crash loop");
}

#[test]
#[ignore = "slow: simulates more than an hour"]
fn a_check_that_never_settles_is_stuck_work() {
    let shell = shell_with_check("echo request-1 is open; exit 2", "");
    let ended = hunt(&shell, "--runs 1 --nemesis none --no-shrink");
    ended.assert_code(1).assert_stdout_contains("Work is unfinished after 70 minutes");
    ended.assert_stdout_contains("--recovery");
}

#[test]
fn a_check_that_crashes_without_faults_too_is_an_error_in_the_test() {
    let ended = hunt(&shell_with_check("exit 7", ""), "--runs 2 --nemesis kill");
    ended.assert_code(2).assert_stdout_contains("error in the test");
}

#[test]
#[ignore = "slow: several seconds"]
fn an_accepted_finding_is_counted_and_hides_no_other() {
    let flags = "--runs 2 --nemesis none --no-shrink --keep-going";
    let shell = shell_with_check("echo known bug; false", "accept = ['known']");
    // Without any run that passes, the verdict is "not exercised".
    hunt(&shell, flags).assert_code(2).assert_stdout_contains("accepted   2 runs: known");

    let shell = shell_with_check("echo money lost; echo known bug; false", "accept = ['known']");
    hunt(&shell, flags).assert_code(1).assert_stdout_contains("finding 1  2 runs");
}

#[test]
#[ignore = "slow: hunts on simulated servers"]
fn an_exempt_node_is_never_killed() {
    let fragile = "nodes.fragile.run = 'mkdir {dir}/once && exec sleep 9999'";
    let flags = "--runs 4 --seed 1 --nemesis kill --no-shrink";
    hunt(&shell_with_nodes(fragile), flags).assert_code(76);
    let shell = shell_with_nodes(&format!("{fragile}\nnodes.fragile.exempt = ['kill']"));
    hunt(&shell, flags).assert_code(0);
}
