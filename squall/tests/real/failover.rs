//! Pipelining clients whose own member stays up while another is killed or stopped.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;

use squall_harness::{TIMEOUT, free_address, wait_for_value, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;
use crate::pipelines::StopOnDrop;
use crate::process::signal;
use crate::store::groups_per_leader;

const KEYS: usize = 16;
const INCREMENTS: usize = 400;

/// Increments counters in pipelines until `is_over`, and returns the errors. Each reply must
/// continue its counter, so an increment that took effect cannot have been reported as an error.
fn count(member: SocketAddr, rounds: &AtomicU64, is_over: &AtomicBool) -> Vec<String> {
    let mut client = Client::connect(member, TIMEOUT).unwrap();
    let keys: Vec<_> = (0..KEYS).map(|key| format!("counter{key}")).collect();
    let requests = keys.iter().cycle().take(INCREMENTS).map(|key| [b"INCR", key.as_bytes()]);
    let requests: Vec<[&[u8]; 2]> = requests.collect();

    let mut counters = [0; KEYS];
    let mut errors = Vec::new();
    while !is_over.load(Relaxed) {
        let replies = client.pipeline(requests.iter().map(|it| &it[..])).unwrap();
        for (reply, key) in replies.into_iter().zip((0..KEYS).cycle()) {
            if let RedisReply::Error(text) = reply {
                errors.push(text);
            } else {
                counters[key] += 1;
                assert_eq!(reply, RedisReply::Number(counters[key]), "after {:?}", errors.last());
            }
        }
        rounds.fetch_add(1, Relaxed);
    }
    errors
}

/// Sends a signal to a member while a client of the next one counts. Returns that client's errors.
fn end_under_load(mut cluster: Cluster, victim: usize, signal_name: &str) -> Vec<String> {
    let survivor = (victim + 1) % cluster.members.len();
    for key in 0..KEYS {
        cluster.call(survivor, &[b"DEL", format!("counter{key}").as_bytes()]);
    }

    let address = cluster.members[survivor].clients;
    let rounds = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let stop = StopOnDrop(&is_over);
        let client = scope.spawn(|| count(address, &rounds, &is_over));
        let wait_for_rounds = || {
            let goal = rounds.load(Relaxed) + 3;
            wait_until("more rounds", || rounds.load(Relaxed) >= goal || client.is_finished());
        };

        wait_for_rounds();
        let child = cluster.members[victim].child.as_mut().unwrap();
        signal(child, signal_name);
        assert_eq!(child.wait().unwrap().success(), signal_name == "TERM");
        cluster.call(survivor, &[b"GET", b"counter0"]);
        wait_for_rounds();

        drop(stop);
        client.join().unwrap()
    })
}

fn start_with_leader() -> (Cluster, usize) {
    let cluster = Cluster::new_started(3);
    let leads = |at: &usize| {
        let RedisReply::Value(Some(info)) = cluster.call(*at, &[b"INFO"]) else { return false };
        String::from_utf8_lossy(&info).contains("raft_role:leader")
    };
    cluster.wait_until_all_serve();
    let leader = wait_for_value("a leader", || (0..3).find(leads));
    (cluster, leader)
}

#[test]
fn pipelined_writes_get_their_replies_when_the_leader_is_killed() {
    let (cluster, leader) = start_with_leader();
    let errors = end_under_load(cluster, leader, "KILL");
    // After a slow election, new requests may be refused.
    assert_eq!(errors.iter().find(|it| !it.starts_with("CLUSTERDOWN")), None);
}

#[test]
fn relayed_writes_that_took_effect_get_their_replies() {
    let mut cluster = Cluster::for_system("store", 5);
    (0..5).for_each(|at| cluster.start(at, ""));
    wait_until("all members lead", || groups_per_leader(&cluster, 1).len() == 5);
    let errors = end_under_load(cluster, 0, "KILL");
    assert_eq!(errors.iter().find(|it| it.contains("newer request")), None);
}

#[test]
fn a_planned_stop_causes_no_error() {
    let (cluster, leader) = start_with_leader();
    assert_eq!(end_under_load(cluster, leader, "TERM").first(), None);
}

pub(crate) fn get(address: SocketAddr, path: &str) -> String {
    let mut response = String::new();
    if let Ok(mut stream) = TcpStream::connect(address) {
        write!(stream, "GET {path} HTTP/1.0\r\nhost: {address}\r\n\r\n").unwrap();
        stream.read_to_string(&mut response).unwrap();
    }
    response
}

#[test]
fn a_stopping_member_is_not_ready_but_finishes_and_counts_its_requests() {
    let mut cluster = Cluster::for_system("queue", 1);
    let metrics = free_address();
    cluster.start(0, &format!("--metrics {metrics}"));
    wait_until("it is ready", || get(metrics, "/readyz").ends_with("ok\n"));

    let address = cluster.members[0].clients;
    assert!(get(address, "/healthz").ends_with("ok\n"));
    let text = get(metrics, "/metrics");
    assert!(text.contains("squall_requests_total{source=\"http\"} 1\n"), "{text}");
    assert!(text.contains("_seconds_bucket{source=\"http\",le=\"10\"} 1\n"), "{text}");

    // The interim response shows that the request has reached its handler.
    let body = r#"{"type":"email","payload":1}"#;
    let mut stream = TcpStream::connect(address).unwrap();
    let head = "POST /task HTTP/1.1\r\ncontent-type: application/json\r\nexpect: 100-continue";
    write!(stream, "{head}\r\nhost: {address}\r\ncontent-length: {}\r\n\r\n", body.len()).unwrap();
    stream.read_exact(&mut [0; "HTTP/1.1 100 Continue\r\n\r\n".len()]).unwrap();

    let child = cluster.members[0].child.as_mut().unwrap();
    signal(child, "TERM");
    wait_until("it is not ready", || get(metrics, "/readyz").contains("stopping"));

    let mut response = String::new();
    stream.write_all(body.as_bytes()).unwrap();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 20"), "{response}");
    assert!(child.wait().unwrap().success());
}
