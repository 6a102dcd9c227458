//! `squall run gossip`.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpStream, UdpSocket};

use serde_json::Value;
use squall_harness::{TIMEOUT, wait_until, with_enough_time};
use squall_node::Random;

use crate::process::RunningCommand;
use crate::service::Service;
use crate::shell::Shell;

pub(crate) fn start_agent(name: &str, seed: Option<&Service>, flags: &str) -> Service {
    let join = seed.map_or(String::new(), |seed| format!("--join {}", udp_address(seed)));
    Service::start(&format!("run gossip --me {name} --listen 127.0.0.1:0 {join} {flags}"))
}

fn udp_address(agent: &Service) -> &str {
    agent.line.split([' ', ';']).nth(3).unwrap()
}

fn member_summary(member: &Value) -> String {
    format!("{} {}", member["name"].as_str().unwrap(), member["state"].as_str().unwrap())
}

fn member_summaries(agent: &Service) -> Vec<String> {
    agent.request("/members", None)["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(member_summary)
        .collect()
}

#[test]
#[ignore = "slow: several seconds"]
fn agents_join_through_any_member_and_stream_crashes_and_departures() {
    let a = start_agent("a", None, "");
    let mut b = start_agent("b", Some(&a), "");
    let c = start_agent("c", Some(&b), "");
    for one in [&a, &b, &c] {
        wait_until("all have joined", || {
            member_summaries(one) == ["a alive", "b alive", "c alive"]
        });
    }
    let mut stream = TcpStream::connect(&a.addresses[0]).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    write!(stream, "GET /changes HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
    let lines = BufReader::new(stream).lines().map(Result::unwrap);
    let mut changes =
        lines.filter_map(|line| line.parse().ok()).map(|it: Value| member_summary(&it));
    assert!(changes.any(|change| change.starts_with("c ")));
    drop(c);
    assert!(changes.any(|change| change == "c suspect"));
    assert!(changes.any(|change| change == "c dead"));
    b.terminate();
    assert!(changes.any(|change| change == "b left"));
    assert_eq!(b.exit_code(), Some(0));
}

#[test]
fn packets_with_another_key_or_no_meaning_are_dropped() {
    let shell = Shell::new();
    let key = |name: &str, text: &str| {
        fs::write(shell.path(name), text).unwrap();
        format!("--key {}", shell.path(name).display())
    };
    let a = start_agent(
        "a",
        None,
        &key("a", "the new secret of the group\nthe old secret of the group\n"),
    );
    let rotating = "\u{feff}the old secret of the group\r\nthe new secret of the group\r\n";
    let _stranger = start_agent("stranger", Some(&a), &key("c", "a secret of another group"));
    wait_until("a warning", || a.log().contains("--key differs"));
    let (socket, mut random) = (UdpSocket::bind("127.0.0.1:0").unwrap(), Random::new(1));
    for length in (0..3_000).step_by(37) {
        let noise: Vec<u8> = (0..length).map(|_| random.next_u64().to_le_bytes()[0]).collect();
        socket.send_to(&noise, udp_address(&a)).unwrap();
    }
    let _b = start_agent("b", Some(&a), &key("b", rotating));
    wait_until("b has joined", || member_summaries(&a) == ["a alive", "b alive"]);
    assert_eq!(a.log().matches("dropped").count(), 1, "{}", a.log());
}

#[test]
fn unsafe_and_unusable_flags_are_refused() {
    let shell = Shell::new();
    fs::write(shell.path("short"), "secret").unwrap();
    for (flags, code, says) in [
        ("--listen 0.0.0.0:0", 78, "--key FILE"),
        ("--listen 127.0.0.1:0 --key short", 78, "at least 16"),
        ("--listen 127.0.0.1:0 --http 0.0.0.0:0", 78, "--insecure"),
        ("--join somewhere", 64, "HOST:PORT"),
        ("--me a --node-count 3", 64, "--node-count"),
    ] {
        let ended = shell.run(&format!("run gossip {flags}"));
        assert!(ended.assert_code(code).stderr.contains(says), "{ended:?}");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn a_local_group_takes_faults_from_the_terminal() {
    let shell = Shell::new();
    let line = "run gossip --port 0 --no-page --node-count 3";
    let ended = with_enough_time("a member suspects n3", |factor| {
        let script =
            format!("wait {}s\nisolate n3\nwait {}s\nstatus\nexit\n", 3 * factor, 5 * factor);
        let ended =
            RunningCommand::start_with_stdin(&shell, line, &script).finish(60 * factor).output;
        ended.assert_code(0).stderr.contains(" suspects n3.").then_some(ended)
    });
    ended.assert_stdout_contains("n1  alive ").assert_stdout_contains("cut: ");
}
