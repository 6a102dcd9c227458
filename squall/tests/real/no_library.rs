//! Nodes written from the protocol description alone, without a library.

use squall_harness::sample_or_all;
use squall_workbench::workloads::WORKLOADS;

use crate::process::run;
use crate::shell::{HELD, Shell, repo_path};
use crate::starters::run_shell_command;

/// Builds a program with `build` and runs a workload on it.
fn assert_workload_holds(build: &str, load: &str) {
    let shell = Shell::new();
    let nodes = repo_path("tests/nodes").canonicalize().unwrap();
    let build = build.replace("NODES", &nodes.display().to_string());
    assert!(run_shell_command(&build, &shell.path("")), "{build}");
    run(&shell, &format!("test {load} --bin ./node")).assert_code(0).assert_last_line(HELD);
}

#[test]
#[ignore = "slow: several seconds"]
fn c_node_generates_unique_ids() {
    let load = "-w unique-ids --node-count 3 --rate 100 --time-limit 2 --recovery 0 \
        --nemesis partition,kill --nemesis-interval 1";
    assert_workload_holds("cc -o node NODES/ids.c", load);
}

#[test]
#[ignore = "needs Perl"]
fn perl_node_implements_a_set() {
    let load = "-w g-set --node-count 3 --rate 50 --time-limit 1 --recovery 0.5";
    assert_workload_holds("cp NODES/set.pl node", load);
}

#[test]
#[ignore = "needs Node.js"]
fn javascript_node_implements_registers() {
    let load = "-w lin-kv --node-count 1 --rate 100 --time-limit 1 --recovery 0";
    assert_workload_holds("cp NODES/kv.js node && chmod +x node", load);
}

#[test]
#[ignore = "needs Go"]
fn go_node_implements_a_counter() {
    let load = "-w g-counter --node-count 3 --rate 50 --time-limit 2 --recovery 1 \
        --nemesis partition --nemesis-interval 0.5";
    assert_workload_holds("cp NODES/sum.go main.go && go build -o node main.go", load);
}

#[test]
#[ignore = "slow: several seconds"]
fn run_without_responses_never_passes() {
    let shell = Shell::new();
    let node = repo_path("tests/nodes/silent.py").canonicalize().unwrap();
    for workload in WORKLOADS.iter().step_by(sample_or_all(3, 1)) {
        let load = "--node-count 1 --time-limit 0.3 --rpc-timeout 0.1 --recovery 0";
        let ended = run(&shell, &format!("test {} {load} --bin {}", workload.name, node.display()));
        assert!(matches!(ended.code, Some(1 | 2 | 76)), "{ended:#?}");
    }
}
