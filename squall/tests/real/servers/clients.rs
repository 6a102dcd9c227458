//! Adapters, and the clients for squall's own systems.

use std::fs;
use std::process::Command;

use super::{SHORT_RUN_FLAGS, example_shell, run_cluster_test};
use crate::process::{for_each_parallel, latest_results};
use crate::shell::Shell;

#[test]
#[ignore = "needs namespaces and FUSE"]
fn own_systems_hold_under_all_faults() {
    for_each_parallel(&["queue", "chat", "chat-websocket", "raft-kv", "store"], |system| {
        let shell = Shell::new();
        shell.run("new cluster squall --dir .").assert_code(0);
        let file = system.trim_end_matches("-websocket");
        let args = format!("{file}.toml --client {system} --time-limit 10 --rate 60");
        run_cluster_test(&shell, &format!("{args} --accept idle-fault")).assert_code(0);
        let struck = &latest_results(&shell)["faults"]["struck"];
        assert!(["kill", "power", "pause"].iter().all(|it| struck[it].is_u64()), "{struck}");
    });
}

#[test]
#[ignore = "needs namespaces, FUSE, Go and tsc"]
fn the_generated_adapters_hold_and_find_stale_reads() {
    let tsc = ["tsc", "--ignoreConfig", "--noCheck", "--module", "nodenext", "adapter.ts"];
    let builds: [(&str, &[&str], &str); 3] = [
        ("python", &["true"], "namespaces"),
        ("go", &["go", "build", "-o", "adapter", "."], "proxies"),
        ("ts", &tsc, "namespaces"),
    ];
    for_each_parallel(&builds, |(language, build, network)| {
        let shell = Shell::new();
        shell.run(&format!("new {language} adapter --dir .")).assert_code(0);
        let built = Command::new(build[0])
            .args(&build[1..])
            .current_dir(shell.path(""))
            .output()
            .expect(build[0]);
        assert!(built.status.success(), "{built:?}");
        let args = format!(
            "cluster.toml --nemesis partition --time-limit 5 --recovery 1 --network {network}"
        );
        run_cluster_test(&shell, &args).assert_code(0);
        let stale = shell.read("cluster.toml").replace("env = { ", "env = { READS = \"local\", ");
        fs::write(shell.path("cluster.toml"), stale).unwrap();
        run_cluster_test(&shell, &format!("{args} --rate 200")).assert_code(1);
    });
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn an_adapter_that_fails_is_reported_with_its_output() {
    let shell = Shell::new();
    shell.run("new python adapter --dir .").assert_code(0);
    let original = shell.read("cluster.toml");
    let cases = [
        (
            "echo no module named x >&2",
            "the adapter exited; its log ends with:\n  no module named x",
        ),
        ("echo hello; cat", "the adapter printed a line that is not a response: hello"),
    ];
    for (command, message) in cases {
        fs::write(shell.path("cluster.toml"), original.replace("python3 adapter.py", command))
            .unwrap();
        let ended = run_cluster_test(&shell, &format!("cluster.toml {SHORT_RUN_FLAGS}"));
        assert!(
            ended.assert_code(69).stderr.contains(&format!("cluster.toml:3: {message}")),
            "{ended:?}"
        );
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn an_http_service_holds_behind_proxies() {
    run_cluster_test(
        &example_shell(),
        "strong.toml --network proxies --nemesis none --time-limit 3",
    )
    .assert_code(0);
}
