//! The findings and warnings about nodes, each with a twin that lacks it.

use squall_harness::wait_until;

use crate::hunt_findings::install_python;
use crate::process::{RunningCommand, has_kind, latest_results, run};
use crate::shell::Shell;

const TEST: &str =
    "test unique-ids --bin ./node.py --rate 10 --time-limit 2 --recovery 0 --seed 1 --no-shrink";
const ALONE: &str = "--node-count 1";
const HUNT: &str = "hunt unique-ids --bin ./node.py --node-count 1 --jobs 1 --no-shrink --json";

/// Hands out IDs, and is correct unless `BUG` names one of its bugs.
const ID_SERVICE: &str = r"
import itertools, os
counter = itertools.count()
node.on('ping')(lambda msg: node.reply(msg, {'type': 'ping_ok'}))
@node.on('init')
def init(msg):
    if BUG == 'refuses-init':
        raise RPCError(TEMPORARILY_UNAVAILABLE, 'busy')
    if os.path.exists('started') and not os.path.exists(__file__ + '.restarted'):
        # This file is beside the program, so it outlives the run.
        open(__file__ + '.restarted', 'w').close()
        always(BUG != 'fails-first-restart', 'the restart succeeds')
    open('started', 'w').close()
@node.on('generate')
def generate(msg):
    count = next(counter)
    always(BUG != 'violates-invariant', 'the invariant holds')
    os.write(1 if BUG == 'logs-to-stdout' else 2, b'generating\n')
    node.after(0, lambda: 1 / (BUG != 'raises'))
    for peer in node.peers:
        node.rpc(peer, {'type': 'unknown' if BUG == 'misnames-request' else 'ping'})
    if count == 3 and BUG == 'exits':
        os._exit(3)
    if count == 3 and BUG == 'ignores-one':
        return
    if count == 3 or BUG == 'refuses-all':
        raise RPCError(TEMPORARILY_UNAVAILABLE, 'busy')
    response = {'type': 'generate_ok', 'id': [node.id, node.fresh()]}
    for _ in range(2 if BUG == 'responds-twice' else 1):
        node.reply(msg, response)";

fn id_service(bug: &str) -> Shell {
    install_python(&format!("BUG = '{bug}'{ID_SERVICE}"))
}

/// Asserts that each bug gives this exit code and only its own finding code, and that the correct
/// node passes without any finding.
#[track_caller]
fn assert_findings(flags: &str, exit: i32, cases: &[(&str, &str)]) {
    let test = |bug: &str, exit: i32| {
        let shell = id_service(bug);
        run(&shell, &format!("{TEST} {flags}")).assert_code(exit);
        latest_results(&shell)["findings"].as_array().unwrap().clone()
    };

    for (bug, code) in cases {
        let findings = test(bug, exit);
        let has_only_code = findings.iter().all(|finding| finding["code"] == *code);
        assert!(!findings.is_empty() && has_only_code, "{bug}: {findings:#?}");
    }
    let findings = test("none", 0);
    assert!(findings.is_empty(), "{findings:#?}");
}

/// Asserts that a hunt is inconclusive with these observations, and that the correct node passes
/// without them.
#[track_caller]
fn assert_hunt_is_inconclusive(flags: &str, bug: &str, kinds: &[&str]) {
    for (bug, exit) in [(bug, 2), ("none", 0)] {
        let ended = run(&id_service(bug), &format!("{HUNT} {flags}"));
        for kind in kinds {
            assert_eq!(has_kind(ended.assert_code(exit), kind), exit != 0, "{kind}: {ended:#?}");
        }
    }
}

// Observations: failed-assertion
#[test]
fn a_failed_assertion_is_a_violation_although_the_ids_are_unique() {
    assert_findings(ALONE, 1, &[("violates-invariant", "always")]);
}

// Observations: protocol-violation, failed-start, crash
#[test]
fn an_invalid_line_a_failed_start_and_an_exit_are_node_errors() {
    let cases = [("logs-to-stdout", "SQ01"), ("refuses-init", "SQ03"), ("exits", "SQ06")];
    assert_findings(ALONE, 76, &cases);
}

// Observations: timeout, node-exception
#[test]
fn a_single_timeout_and_a_logged_exception_are_harmless() {
    assert_findings(ALONE, 0, &[("ignores-one", "SQ07"), ("raises", "SQ12")]);
}

// Observations: failed-peer-request
#[test]
fn a_request_that_a_peer_refuses_is_harmless() {
    assert_findings("--node-count 2", 0, &[("misnames-request", "SQ14")]);
}

// Observations: duplicate-response
#[test]
fn a_second_response_without_faults_is_a_node_error() {
    assert_findings(ALONE, 76, &[("responds-twice", "SQ05")]);
}

// Observations: duplicate-after-fault
#[test]
fn a_second_response_in_a_run_with_faults_is_harmless() {
    let flags = format!("{ALONE} --nemesis pause --nemesis-interval 0.5");
    assert_findings(&flags, 0, &[("responds-twice", "SQ05")]);
}

// Observations: refused-requests
#[test]
fn refusals_are_not_a_violation_but_leave_the_guarantee_untested() {
    assert_findings(ALONE, 2, &[("refuses-all", "SQ11")]);
}

// Observations: never-served, no-verdict
#[test]
fn a_hunt_in_which_no_request_succeeds_is_inconclusive() {
    assert_hunt_is_inconclusive("--runs 1", "refuses-all", &["never-served", "no-verdict"]);
}

// Observations: not-reproduced
#[test]
#[ignore = "slow: two hunts with restarts"]
fn a_failure_that_does_not_recur_is_inconclusive() {
    let flags = "--runs 3 --nemesis kill";
    assert_hunt_is_inconclusive(flags, "fails-first-restart", &["not-reproduced"]);
}

// Observations: interrupted
#[test]
#[ignore = "slow: waits for several runs of a hunt"]
fn an_interrupted_hunt_does_not_pass() {
    let count_starts = "open(__file__ + '.starts', 'a').write('.')";
    let shell = install_python(&format!("BUG = None{ID_SERVICE}\n{count_starts}"));
    let running = RunningCommand::start(&shell, &format!("{HUNT} --budget 10m --nemesis pause"));

    // The first starts belong to the trial runs.
    let starts = shell.path("node.py.starts");
    wait_until("the search", || starts.metadata().is_ok_and(|file| file.len() > 10));
    running.signal("INT");
    let ended = running.finish(60).output;
    assert!(has_kind(ended.assert_code(130), "interrupted"), "{ended:#?}");

    let ended = run(&shell, &format!("{HUNT} --runs 1"));
    assert!(!has_kind(ended.assert_code(0), "interrupted"), "{ended:#?}");
}
