//! Clusters with followers or old data, stalls, and the explanation of a failure.
//! `tests/servers/matrix.py` checks that no loss of data is `held`.

use std::fs;

use squall_harness::wait_until;

use super::{run_cluster_test, shell_with_set_servers};
use crate::process::{RunningCommand, latest_results};
use crate::shell::Shell;

const KILL: &str = r#"faults = [{ do = "kill", nodes = ["n1"], at = "2s", for = "0.2s" }]"#;

// Observations: refusing-followers
#[test]
#[ignore = "needs namespaces and FUSE"]
fn followers_may_refuse_requests() {
    run_cluster_test(&shell_with_set_servers(3, "append refuse", KILL), "test.toml")
        .assert_code(0)
        .assert_stdout_contains("n2, n3 refused requests from the start");
    let plain = run_cluster_test(&shell_with_set_servers(1, "append plain", KILL), "test.toml");
    assert!(!plain.assert_code(0).stdout.contains("refused requests from the start"));
    let lossy = shell_with_set_servers(2, "unsynced refuse", &KILL.replace("kill", "power"));
    run_cluster_test(&lossy, "test.toml")
        .assert_code(1)
        .assert_stdout_contains("from n2: HTTP 421 ask the leader");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn redirects_are_followed_only_to_nodes() {
    let shell = shell_with_set_servers(2, "append http://n1:8000", "");
    let ended = run_cluster_test(&shell, "test.toml");
    assert!(ended.assert_code(0).stdout.contains(" 0 failed, 0 unknown"), "{}", ended.stdout);
    let shell = shell_with_set_servers(2, "append http://elsewhere.invalid", "");
    run_cluster_test(&shell, "test.toml").assert_stdout_contains("n2 refused requests");
    assert!(shell.read("store/latest/history.txt").contains("it is not a node of the cluster"));
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_mapping_can_branch_on_the_body() {
    // The error is a status 200, so an add that it rejects would otherwise look lost.
    let shell = shell_with_set_servers(1, "append odd-only", "init_timeout = 5");
    run_cluster_test(&shell, "test.toml")
        .assert_stdout_contains("no add succeeded after the final reads")
        .assert_code(2);
    assert_eq!(latest_results(&shell)["workload"]["lost-count"], 0);
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn data_from_an_earlier_run_is_refused() {
    let shell = shell_with_set_servers(1, "outside plain", "");
    fs::write(shell.path("shared"), "5\n").unwrap();
    let ended = run_cluster_test(&shell, "test.toml");
    assert!(ended.assert_code(69).stderr.contains("n1 has data before the test"), "{ended:?}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_backlog_is_not_lost_data() {
    let shell = shell_with_set_servers(1, "append backlog", "");
    run_cluster_test(&shell, "test.toml --recovery 0").assert_code(0);
    assert!(shell.read("store/latest/history.edn").contains(":round 2"));
    shell.run("analyze latest").assert_code(0);
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn endless_elections_are_not_a_backlog() {
    const SERVER: &str = r#"import http.server, itertools, socketserver
terms = itertools.count()
class Candidate(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"term": %d, "leader": null}' % next(terms))
socketserver.TCPServer(("", 8000), Candidate).serve_forever()
"#;
    const CLUSTER: &str = r#"workload = "election"
nodes.n = { count = 1, port = 8000, run = "exec python3 server.py" }
http.leader = { ask = "GET /", 200 = { term = "/term", leader = "/leader" } }
"#;
    let shell = Shell::new();
    fs::write(shell.path("server.py"), SERVER).unwrap();
    fs::write(shell.path("test.toml"), CLUSTER).unwrap();
    run_cluster_test(&shell, "test.toml --time-limit 1 --recovery 1")
        .assert_code(1)
        .assert_stdout_contains("no node knows of a leader");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn final_writes_that_are_discarded_are_broken() {
    run_cluster_test(&shell_with_set_servers(1, "append discard-late", ""), "test.toml")
        .assert_code(1)
        .assert_stdout_contains("16 of 16 writes that were acknowledged after the last fault");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_power_loss_interrupts_a_sync_that_the_server_does_not_wait_for() {
    let cuts = "faults = [{ do = 'power', at = '1s', for = '0.1s' }, \
                { do = 'power', at = '2.4s', for = '0.1s' }, \
                { do = 'power', at = '3.6s', for = '0.1s' }]";
    run_cluster_test(&shell_with_set_servers(1, "background plain", cuts), "test.toml")
        .assert_code(1);
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn logs_share_a_clock_with_faults_and_operations() {
    let shell = shell_with_set_servers(1, "append plain", KILL);
    run_cluster_test(&shell, "test.toml").assert_code(0);
    let log = shell.read("store/latest/node-logs/n1.log");
    let events: Vec<_> = log.lines().map(|line| line.rsplit(": ").next().unwrap()).collect();
    assert_eq!(events[..4], ["started", "the load begins", "killed", "restarted"]);
    // On a busy machine, the load may end before the server has started again.
    assert!(events[4..].contains(&"started"), "{log}");
    let trace = shell.read("store/latest/trace.jsonl");
    let position = |text| trace.find(text).unwrap();
    assert!(position(r#""do":"kill""#) < position(r#""text":"started""#));
    shell.run("view latest --out run.html").assert_code(0);
}

// Observations: computer-stall
#[test]
#[ignore = "needs namespaces and FUSE"]
fn after_a_stall_timeouts_are_unknown_but_lost_data_is_still_broken() {
    // Two nodes that never replicate do not converge, which a stall could explain.
    let power = KILL.replace("kill", "power");
    for (count, storage, faults, code) in [(2, "append", "", 2), (1, "unsynced", &*power, 1)] {
        let shell = shell_with_set_servers(count, &format!("{storage} plain"), faults);
        let running = RunningCommand::start(&shell, "test --seed 1 --cluster test.toml");
        let log = |name: &str| {
            let run = fs::read_dir(shell.path("store/g-set")).ok()?.next()?.ok()?.path();
            fs::read_to_string(run.join("node-logs").join(name)).ok()
        };
        wait_until("the load", || log("n1.log").is_some_and(|it| it.contains("the load begins")));
        running.signal("STOP");
        let stopped = std::time::Instant::now();
        wait_until("the stall to be long enough", || stopped.elapsed().as_millis() > 600);
        running.signal("CONT");
        running
            .finish(120)
            .output
            .assert_code(code)
            .assert_stdout_contains("this computer paused the test");
    }

    // Simulated servers cannot notice a stall, so nothing excuses the same two nodes.
    let shell = shell_with_set_servers(2, "append plain", "");
    let simulated = shell.run("test --seed 1 --cluster test.toml --clock virtual");
    assert!(!simulated.assert_code(1).stdout.contains("this computer paused the test"));
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_hunt_finds_the_fault_that_is_needed_and_repeats_it() {
    let shell = shell_with_set_servers(1, "unsynced plain", "");
    let line =
        "hunt --cluster test.toml --clock wall --seed 1 --time-limit 3 --nemesis pause,power";
    let ended = RunningCommand::start(&shell, line).finish(200).output;
    ended
        .assert_code(1)
        .assert_stdout_contains("needs      power 1")
        .assert_stdout_contains("reproduces in 3 of 3 repeats");
    assert_eq!(latest_results(&shell)["verdict"], "broken");
    let runs = fs::read_dir(shell.path("store/g-set")).unwrap().count();
    assert_eq!(runs, 2, "only the finding and the link to it remain");
}
