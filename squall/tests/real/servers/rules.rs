//! The rules against wrong verdicts.

use std::collections::BTreeSet;
use std::fs;

use super::{
    RUN_LINE, SHORT_RUN_FLAGS, example_shell, read_operation_events, run_cluster_test,
    write_cluster_file, write_fault_schedule,
};
use crate::process::latest_results;

const KILL: &str = r#"{ do = "kill", nodes = ["n3"], at = "0.5s", for = "0.3s" }"#;

/// squall's queue behind a mapping that has no priorities, delays, keys, limits or dead letters.
const PLAIN_QUEUE: &str = r#"
workload = "queue"
concurrency = 4
faults = [{ do = "pause", at = "1s", for = "0.7s" }]

[nodes.n1]
port = 3000
peer_port = 17001
run = "squall run queue --me n1 --members {members} --listen {ip}:{port} --data {dir} --insecure"

[http.enqueue]
ask = "POST /task"
body = { type = "test", payload = "{job}", maxRetries = 100 }
202 = { id = "/taskId" }

[http.dequeue]
ask = "POST /dequeue"
body = { workerId = "{client}", leaseMs = "{lease_ms}", waitMs = 0 }
200 = { id = "/id", job = "/payload", token = "/lease/token" }
204 = "not-yet"

[http.complete]
ask = "POST /complete/{id}"
body = { lease = "{token}" }
200 = {}
409 = "precondition-failed"
"#;

#[test]
#[ignore = "needs namespaces and FUSE"]
fn only_what_the_client_passes_on_is_promised() {
    let shell = example_shell();
    fs::write(shell.path("test.toml"), PLAIN_QUEUE).unwrap();
    run_cluster_test(&shell, "test.toml --time-limit 4 --recovery 1 --rpc-timeout 0.5")
        .assert_code(0)
        .assert_stdout_contains("not tested fail, heartbeat, dead_letters");
    let is_enqueue = |op: &serde_json::Value| op["f"] == "enqueue" && op["do"] == "invoke";
    let enqueued: Vec<_> = read_operation_events(&shell).into_iter().filter(is_enqueue).collect();
    assert!(enqueued.len() > 16, "{enqueued:?}");
    // Each job has only its value, and is enqueued once.
    for (job, op) in (1..).zip(&enqueued) {
        assert_eq!(op["value"], serde_json::json!({ "job": job }));
    }
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_node_that_never_comes_back_is_not_held() {
    let shell = example_shell();
    let once = r#"run = "mkdir {dir}/started || exec sleep 600; python3 server.py""#;
    write_fault_schedule(&shell, KILL, &[(RUN_LINE, once)]);
    run_cluster_test(&shell, "test.toml --time-limit 3 --recovery 0")
        .assert_code(2)
        .assert_stdout_contains("no final request succeeded on n3");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn final_requests_go_to_every_node_and_are_retried() {
    let shell = example_shell();
    let slow = r#"run = "mkdir {dir}/started || sleep 6; python3 server.py""#;
    write_fault_schedule(&shell, KILL, &[(RUN_LINE, slow)]);
    run_cluster_test(&shell, "test.toml --time-limit 3 --recovery 0").assert_code(0);
    let last: Vec<_> =
        read_operation_events(&shell).into_iter().filter(|op| op["final?"] == true).collect();
    let nodes = |outcome: &str| {
        let ended = last.iter().filter(|op| op["do"] == outcome);
        ended.map(|op| op["to"].as_str().unwrap()).collect::<BTreeSet<_>>()
    };
    assert_eq!(nodes("ok"), ["n1", "n2", "n3"].into());
    assert!(nodes("fail").contains("n3"), "{last:?}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn data_that_is_lost_in_a_long_outage_is_read_back() {
    let shell = example_shell();
    // Timeouts during the pause make the clients move on to new keys.
    let faults =
        r#"{ do = "pause", at = "2s", for = "3s" }, { do = "kill", at = "5s", for = "9s" }"#;
    write_fault_schedule(
        &shell,
        faults,
        &[(RUN_LINE, r#"run = "rm -f {dir}/*; python3 server.py""#)],
    );
    run_cluster_test(&shell, "test.toml --time-limit 6 --rpc-timeout 0.2")
        .assert_code(1)
        .assert_stdout_contains("read nil");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_store_that_answers_404_after_losing_its_data_is_broken() {
    let shell = example_shell();
    let forgetful = r#"run = "rm -f {dir}/*; python3 server.py""#;
    let changes = [(RUN_LINE, forgetful), ("count = 3", "count = 1"), ("lin-kv", "store")];
    write_fault_schedule(&shell, r#"{ do = "kill", at = "1s", for = "9s" }"#, &changes);
    let text = shell.read("test.toml");
    fs::write(shell.path("test.toml"), text.split("[http.cas]").next().unwrap()).unwrap();
    run_cluster_test(&shell, "test.toml --consistency durable --time-limit 3 --recovery 0")
        .assert_code(1)
        .assert_stdout_contains("forgotten-write");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_partition_that_drops_no_packet_does_not_count() {
    let shell = example_shell();
    // The backups talk only to the primary.
    let idle = r#"{ do = "partition", nodes = ["n2"], from = ["n3"], at = "0.5s", for = "1s" }"#;
    write_fault_schedule(&shell, idle, &[]);
    for network in ["namespaces", "proxies"] {
        run_cluster_test(
            &shell,
            &format!("test.toml --time-limit 3 --recovery 0 --network {network}"),
        )
        .assert_code(2)
        .assert_stdout_contains("no fault took effect: partition");
        assert_eq!(latest_results(&shell)["faults"]["in-force"], serde_json::json!([]));
    }
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn short_partitions_get_a_warning_about_longer_timeouts() {
    let shell = example_shell();
    let ended = run_cluster_test(&shell, "strong.toml --nemesis partition --time-limit 5");
    ended.assert_code(0).assert_stdout_contains("the longest partition or pause took 0.");
    assert!(
        !run_cluster_test(&shell, &format!("strong.toml {SHORT_RUN_FLAGS}"))
            .stdout
            .contains("longest")
    );
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn there_is_no_advice_about_messages_that_squall_cannot_see() {
    let shell = example_shell();
    let ended = run_cluster_test(&shell, "weak.toml");
    ended.assert_code(1).assert_stdout_contains("not-linearizable");
    assert!(!ended.stdout.replace("messages.svg", "").contains("message"), "{}", ended.stdout);
    assert!(latest_results(&shell)["advice"].is_null());
}

#[test]
#[ignore = "slow: several seconds"]
fn a_connection_that_bypasses_the_proxies_makes_the_verdict_unknown() {
    let shell = example_shell();
    // The backups learn the primary's real port from a file.
    let direct = r#"run = """
echo {port} > {name}.port; until [ -s n1.port ]; do sleep 0.1; done
MEMBERS=n1=127.0.0.1:$(cat n1.port) python3 server.py
"""
"#;
    write_cluster_file(&shell, &[(RUN_LINE, direct)]);
    run_cluster_test(
        &shell,
        "test.toml --nemesis none --time-limit 3 --recovery 0 --network proxies",
    )
    .assert_code(2)
    .assert_stdout_contains("? unknown")
    .assert_stdout_contains("bypassed the proxies");
    shell.run("analyze latest").assert_code(2).assert_stdout_contains("bypassed the proxies");
}
