//! The client `database`, and the commands that it sends as faults, on `database_server.py`.

use std::fs;

use super::run_cluster_test;
use crate::process::latest_results;
use crate::shell::Shell;

const CLUSTER: &str = r#"client = "database"
faults = [FAULTS]

[commands.move]
send = "MOVESLOTS 0 4095 a {name}"
send_at_end = "MOVESLOTS 0 4095 {name} a"

[nodes.n]
count = 2
port = 6380
peer_port = 7380
run = "python3 server.py"

[nodes.n.env]
NODE_ID = "{name}"
HOST = "{ip}"
PORT = "{port}"
PEER_PORT = "{peer_port}"
PEERS = "{members}"
DATA_DIR = "{dir}"
BUG = "MISTAKE"
"#;
const RUN: &str =
    "cluster.toml --clock virtual --engine shims --time-limit 5 --recovery 2 --rate 20";
const MOVE: &str = r#"{ do = "move", nodes = ["n2"], at = "1s", for = "1s" }"#;
const NOT_EXERCISED: &str = "move tested nothing";

fn database_shell(faults: &str, bug: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("database_server.py")).unwrap();
    let cluster = CLUSTER.replace("FAULTS", faults).replace("MISTAKE", bug);
    fs::write(shell.path("cluster.toml"), cluster).unwrap();
    shell
}

#[test]
#[ignore = "slow: simulates a cluster twice"]
fn a_sent_command_outlasts_a_crash_and_replays() {
    let kill = r#"{ do = "kill", nodes = ["leader"], at = "900ms", for = "2s" }"#;
    let shell = database_shell(&format!("{MOVE}, {kill}"), "none");
    run_cluster_test(&shell, RUN).assert_code(0);
    assert_eq!(latest_results(&shell)["faults"]["struck"]["move"], 1);

    let log = shell.read("store/latest/node-logs/commands.log");
    let acknowledged = log.lines().filter_map(|line| Some(line.split_once(" acknowledged ")?.1));
    assert!(acknowledged.eq(["MOVESLOTS 0 4095 a n2", "MOVESLOTS 0 4095 n2 a"]), "{log}");
    shell.run("replay latest").assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: simulates three clusters"]
fn a_command_that_never_succeeds_counts_only_if_a_fault_may_have_delayed_it() {
    for bug in ["no-moves", "busy"] {
        run_cluster_test(&database_shell(MOVE, bug), RUN).assert_stdout_contains(NOT_EXERCISED);
    }
    let pause = r#"{ do = "pause", nodes = ["n1"], at = "3s", for = "1s" }"#;
    run_cluster_test(&database_shell(&format!("{MOVE}, {pause}"), "busy"), RUN).assert_code(0);
}

#[test]
#[ignore = "slow: simulates two clusters"]
fn a_retry_that_is_executed_twice_is_found() {
    let args =
        format!("{RUN} -w g-counter --retries 3 --nemesis lose-response --nemesis-interval 1");
    run_cluster_test(&database_shell("", "none"), &args).assert_code(0);
    run_cluster_test(&database_shell("", "repeats"), &args).assert_code(1);
}

#[test]
#[ignore = "slow: simulates two clusters"]
fn transfers_hold_and_an_unknown_command_is_reported() {
    run_cluster_test(&database_shell("", "none"), &format!("{RUN} -w bank")).assert_code(0);
    run_cluster_test(&database_shell("", "no-del"), RUN)
        .assert_stdout_contains("SQ04")
        .assert_stdout_contains("DEL got the reply -ERR unknown command");
}

#[test]
fn settings_that_the_client_cannot_honor_are_refused() {
    let shell = database_shell("", "none");
    let error = |args: &str| run_cluster_test(&shell, &format!("cluster.toml {args}")).stderr;
    assert!(error("--client redis").contains("send needs the database client"));
    assert!(error("-w bank --retries 1").contains("sends no id"));

    let mixed = shell.read("cluster.toml").replace("send_at_end", "end");
    fs::write(shell.path("cluster.toml"), mixed).unwrap();
    assert!(error("").contains("either begin and end, or send and send_at_end"));
}
