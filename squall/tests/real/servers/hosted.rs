//! `squall run --bin`, and the client for its HTTP endpoint.

use std::fs;

use super::{example_shell, run_cluster_test};
use crate::process::{RunningCommand, latest_results};
use crate::shell::Shell;

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_lessons_node_is_judged_on_real_sockets() {
    let shell = example_shell();
    shell.run("learn start 7 --lang python --dir lesson").assert_code(0);
    let file = r#"
        workload = "broadcast"
        client = "node"
        faults = [{ do = "kill", nodes = ["n2"], at = "1s", for = "1s" }]
        [nodes.n]
        count = 3
        port = 8001
        peer_port = 17001
        run = """squall run --bin lesson/node.py -w broadcast --me {name} --members {members} \
          --listen {ip}:{port} --data {dir} --insecure"""
    "#;
    fs::write(shell.path("node.toml"), file).unwrap();
    let args = "node.toml --time-limit 4 --recovery 5 --rate 20";
    run_cluster_test(&shell, args).assert_code(1);
    fs::write(shell.path("lesson/node.py"), shell.run("learn solution 7 --anyway").stdout).unwrap();
    run_cluster_test(&shell, args).assert_code(0);
    assert_eq!(latest_results(&shell)["faults"]["struck"]["kill"], 1);
}

#[test]
fn local_members_share_the_services_and_end_without_a_verdict() {
    let shell = Shell::new();
    let line = "run --bin squall -w lin-kv --port 0 --no-page -- node lin-kv";
    let script = "write x 7 at n1\nkill n1\nread x at n3\n";
    let ended = RunningCommand::start_with_stdin(&shell, line, script).finish(60).output;
    ended
        .assert_code(0)
        .assert_stdout_contains("You read x = 7 at n3")
        .assert_stdout_contains("have stopped");
    assert!(ended.stderr.contains("n3 listens on 127.0.0.1:"), "{ended:?}");
}

#[test]
fn a_member_refuses_other_machines_and_reports_a_program_that_exits() {
    let shell = Shell::new();
    let member = "run --bin false -w echo --me n1 --listen 127.0.0.1:0 --members";
    let open = shell.run(&format!("{member} n1=0.0.0.0:0"));
    assert!(open.assert_code(64).stderr.contains("--insecure"), "{open:?}");
    let ended = shell.run(&format!("{member} n1=127.0.0.1:0"));
    assert!(ended.assert_code(65).stderr.contains("exit status: 1"), "{ended:?}");
}

#[test]
fn the_compose_file_is_valid_yaml() {
    let shell = Shell::new();
    shell.run("new python g-set --dir mine").assert_code(0);
    let file = shell.run("run --bin mine/node.py -w g-set --print-compose").stdout;
    let nodes = &squall_config::Entry::from_yaml(&file).unwrap().json()["services"];
    assert!(["n1", "n3"].iter().all(|name| nodes[*name]["command"].is_array()), "{file}");
}
