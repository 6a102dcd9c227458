//! `squall play` with external programs, in virtual and wall-clock time.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

use squall_harness::{TIMEOUT, wait_until};

use crate::process::RunningCommand;
use crate::shell::{CommandOutput, Shell};

#[test]
fn a_thousand_paxos_nodes_are_refused_with_the_limit() {
    let shell = Shell::new();
    let ended = shell.run("play consensus --node-count 1000 --no-page");
    ended.assert_code(64);
    assert!(ended.stderr.contains("at most 500 nodes"), "{}", ended.stderr);

    shell.run("play consensus --impl committee --node-count 501 --no-page").assert_code(0);
}

/// The starter node does not forward broadcasts, which manual reads reveal.
#[test]
fn a_value_is_missing_at_the_other_node() {
    let shell = Shell::new();
    shell.run("new python broadcast").assert_code(0);
    let line = "play broadcast --bin broadcast/node.py --node-count 2 --rate 0 --recovery 0.1 \
                --latency 1 --no-page --clock wall";
    let mut command = shell.command(line);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let words = "broadcast 7 at n0\nread at n0\nread at n1\ncut n0 n1\nstatus\nback 1s\nkill n1\n";
    child.stdin.take().unwrap().write_all(words.as_bytes()).unwrap();
    let ended = CommandOutput::from_output(line, child.wait_with_output().unwrap());
    // The history does not yet prove that the value is permanently lost.
    ended
        .assert_code(2)
        .assert_stdout_contains("You broadcast 7 at n0.")
        .assert_stdout_contains("You read one value: 7 at n0.")
        .assert_stdout_contains("You read no values at n1.")
        .assert_stdout_contains("n0–n1 was cut.\n")
        .assert_stdout_contains("n0–n1 is cut\n")
        .assert_stdout_contains("cannot be paused or rewound")
        .assert_stdout_contains("n1 was killed.")
        .assert_stdout_contains("kill 1, partition 1");
    shell.run("replay latest").assert_stdout_contains("new run with the same fault schedule");
}

/// The node library signals the end of each step, so external programs can be rewound too.
#[test]
fn programs_in_virtual_time_can_be_rewound() {
    let shell = Shell::new();
    shell.run("new python broadcast").assert_code(0);
    let line = "play broadcast --bin broadcast/node.py --node-count 2 --rate 0 --no-page";
    let words = "wait 1s\nbroadcast 7 at n0\nread at n0\nwait 1s\nback 2s\nread at n0\nfinish\n";
    let ended = RunningCommand::start_with_stdin(&shell, line, words).finish(60).output;
    ended
        .assert_stdout_contains("You read one value: 7 at n0.")
        .assert_stdout_contains("You read no values at n0.")
        .assert_stdout_contains("2 nodes, node.py, virtual time");
    shell.run("replay latest").assert_stdout_contains("identical run: hash");
}

#[test]
fn blocking_command_blocks_neither_the_page_nor_ctrl_c() {
    let shell = Shell::new();
    shell.run("new python broadcast").assert_code(0);
    let line = "play broadcast --bin broadcast/node.py --node-count 2 --rate 0 --page 0 \
                --clock wall --rpc-timeout 600";
    // A paused node does not respond, so the read blocks.
    for (words, last) in
        [("wait 10m\n", "> wait 10m\n"), ("pause n1\nread at n1\n", "> read at n1\n")]
    {
        let running = RunningCommand::start_with_stdin(&shell, line, words);
        wait_until(last, || shell.read("out").contains(last));
        let out = shell.read("out");
        let address = out.strip_prefix("http://").and_then(|url| url.split('/').next()).unwrap();
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let request = format!("GET /rows HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.1 200 OK"), "{answer}");
        assert!(shell.read("out").ends_with(last), "the command has ended: {}", shell.read("out"));
        running.signal("INT");
        // An interrupted session has no final verdict, which does not count as a failure.
        running.finish(60).output.assert_code(0).assert_stdout_contains("interrupted");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn exited_program_can_be_restarted() {
    let shell = Shell::new();
    shell.run("new python echo").assert_code(0);
    let node = shell.read("echo/node.py");
    let ends =
        "def echo(msg):\n    if msg[\"echo\"] == \"end\":\n        __import__(\"os\")._exit(3)\n";
    fs::write(shell.path("echo/node.py"), node.replace("def echo(msg):\n", ends)).unwrap();
    let line = "play echo --bin echo/node.py --node-count 1 --rate 0 --no-page \
                --recovery 0.1 --clock wall";
    let words = "echo end at n0\nstatus\nstart n0\nstatus\nstart n0\n";
    let running = RunningCommand::start_with_stdin(&shell, line, words);
    let ended = running.finish(60).output;
    ended
        .assert_stdout_contains("n0  exited on its own")
        .assert_stdout_contains("> start n0\nn0 was restarted.\n> status\nn0  running")
        .assert_stdout_contains("> start n0\nn0 was not killed");
}
