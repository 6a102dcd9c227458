//! The traces of real members, merged in the order of their hybrid logical clocks.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::Stdio;

use squall_harness::{TIMEOUT, wait_until};
use squall_history::trace::{Header, Kind, Line};
use squall_raft_kv::client::{Client, RedisReply};

use crate::shell::Shell;

const WRITES: usize = 20;
const READS: usize = 20;

#[test]
fn every_cause_comes_before_its_effect() {
    let shell = Shell::new();
    let mut command = shell.command("run raft-kv --port 0 --trace seen");
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut ports = said.by_ref().filter_map(|line| {
        let (_, rest) = line.split_once("redis-cli -p ")?;
        rest.split_whitespace().next()?.parse::<u16>().ok()
    });
    let members = [(); 3].map(|()| SocketAddr::from(([127, 0, 0, 1], ports.next().unwrap())));
    let ask = |at: usize, parts: &[&[u8]]| {
        let client = Client::connect(members[at], TIMEOUT);
        client.and_then(|mut client| client.call(parts)).ok()
    };
    let mut written = 0;
    wait_until("writes", || {
        let answer = ask(0, &[b"SET", b"key", b"value"]);
        written += usize::from(matches!(answer, Some(RedisReply::Text(_))));
        written >= WRITES
    });
    let value = Some(RedisReply::Value(Some(b"value".to_vec())));
    // The writes needed only a majority, so one member may not have joined yet.
    wait_until("all members serve", || {
        (0..3).all(|at| {
            ask(at, &[b"GET", b"key"]).is_some_and(|it| !matches!(it, RedisReply::Error(_)))
        })
    });
    for _ in 0..READS {
        (0..3).for_each(|at| assert_eq!(ask(at, &[b"GET", b"key"]), value));
    }
    crate::process::signal(&child, "INT");
    let last = said.last();
    assert_eq!(child.wait().unwrap().code(), Some(0));
    assert_eq!(last.as_deref(), Some("The merged trace is in seen/trace.jsonl"));
    assert_valid_trace(&shell.read("seen/trace.jsonl"));
}

fn assert_valid_trace(trace: &str) {
    let (header, lines) = trace.split_once('\n').unwrap();
    let header: Header = serde_json::from_str(header).unwrap();
    assert_eq!(header.actors.len(), 3, "{header:?}");
    let lines: Vec<Line<'_>> =
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut heard: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for (at, line) in lines.iter().enumerate() {
        assert_eq!(line.e, at as u64);
        assert!(at == 0 || line.hlc >= lines[at - 1].hlc, "{line:?}");
        assert!(line.c.is_none_or(|cause| cause < line.e), "{line:?}");
        if line.k != Kind::Recv {
            continue;
        }
        // Every receive must follow its matching send.
        let sent = &lines[usize::try_from(line.of.unwrap()).unwrap()];
        assert_eq!((sent.k, sent.to.as_deref()), (Kind::Send, Some(&*line.a)), "{line:?}");
        assert!(sent.e < line.e && sent.hlc <= line.hlc, "{sent:?} {line:?}");
        *heard.entry((&sent.a, &line.a)).or_default() += 1;
    }
    let is_member = |name: &str| header.actors.iter().any(|actor| actor.name == name);
    let links = heard.iter().filter(|((from, _), count)| is_member(from) && **count > 0).count();
    assert!(links >= 4, "the leader and each follower hear each other: {heard:?}");
    // An up-to-date follower gets a read index instead of the value, and serves the read itself.
    assert!(lines.iter().any(|line| line.name.as_deref() == Some("read-index")));
    let synced = |name: &str| {
        lines.iter().any(|line| line.a == name && line.what_is_done.as_deref() == Some("synced"))
    };
    assert!(header.actors.iter().all(|actor| synced(&actor.name)), "all have kept something");
}
