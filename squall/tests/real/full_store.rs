//! Members with much data or slow requests behave like fresh ones.

use std::time::Duration;

use squall_harness::{free_address, wait_until};
use squall_node::Random;
use squall_raft_kv::client::{Client, RedisReply};

use crate::failover::get;
use crate::members::Cluster;

fn connect(cluster: &Cluster, at: usize) -> Client {
    cluster.call(at, &[b"DEL", b"ready"]);
    Client::connect(cluster.members[at].clients, Duration::from_secs(60)).unwrap()
}

fn info(cluster: &Cluster, field: &str) -> u64 {
    let RedisReply::Value(Some(info)) = cluster.call(0, &[b"INFO"]) else { panic!("no text") };
    let info = String::from_utf8(info).unwrap();
    info.lines().find_map(|it| it.strip_prefix(field)?.strip_prefix(':')?.parse().ok()).unwrap()
}

fn push(client: &mut Client, count: usize) -> RedisReply {
    let mut words: Vec<&[u8]> = vec![b"RPUSH", b"list"];
    words.resize(2 + count, &[b'x'; 100]);
    client.call(&words).unwrap()
}

#[test]
fn deleted_collections_make_room_at_once_and_are_freed_while_idle() {
    let mut cluster = Cluster::new(1);
    cluster.start(0, "--max-memory 5MB");
    let mut client = connect(&cluster, 0);
    for _ in 0..5 {
        assert_eq!(push(&mut client, 20_000), RedisReply::Number(20_000));
        assert_eq!(client.call(&[b"DEL", b"list"]).unwrap(), RedisReply::Number(1));
    }
    wait_until("all memory is free", || info(&cluster, "used_memory") == 0);
}

#[test]
fn a_restarted_member_is_not_ready_until_it_has_loaded_its_data() {
    let mut cluster = Cluster::new_started(1);
    let mut client = connect(&cluster, 0);
    for round in 1..=30 {
        assert_eq!(push(&mut client, 10_000), RedisReply::Number(round * 10_000));
    }
    let used = info(&cluster, "used_memory");

    let metrics = free_address();
    cluster.kill(0);
    cluster.start(0, &format!("--metrics {metrics}"));
    wait_until("it is ready", || get(metrics, "/readyz").ends_with("ok\n"));
    assert_eq!(info(&cluster, "used_memory"), used);
}

#[test]
fn failed_scripts_count_as_errors() {
    let metrics = free_address();
    let mut cluster = Cluster::new(1);
    cluster.start(0, &format!("--metrics {metrics}"));
    let mut client = connect(&cluster, 0);
    let errors = || {
        let name = "squall_request_errors_total{source=\"tcp\"} ";
        get(metrics, "/metrics").lines().find_map(|it| it.strip_prefix(name)?.parse::<u64>().ok())
    };

    let before = errors().unwrap();
    for source in ["return -1", "error('mine')", "return ('x'):rep(13e6)"] {
        client.call(&[b"EVAL", source.as_bytes(), b"0"]).unwrap();
    }
    assert_eq!(errors(), Some(before + 2));
}

/// The pipelines cross the limits on a batch's requests and bytes, on a large request, and on a
/// script that is tried inline.
#[test]
fn pipelines_of_any_size_match_a_model() {
    const APPEND: &[u8] = b"return redis.call('APPEND', 'k', ARGV[1])";
    let cluster = Cluster::new_started(1);
    let mut client = connect(&cluster, 0);
    let mut random = Random::new(1);

    let shapes = [(3, 1), (4, 1), (1_023, 1), (1_025, 1), (60, 4_000), (9, 16_300), (5, 65_400)];
    for (count, size) in shapes {
        let mut new_part =
            |n: usize| vec![n.to_le_bytes()[0]; size + usize::try_from(random.below(128)).unwrap()];
        let parts: Vec<_> = (0..count).map(&mut new_part).collect();

        let mut model = Vec::new();
        let mut requests: Vec<Vec<&[u8]>> = Vec::new();
        let mut expected = Vec::new();
        for part in &parts {
            let kind = if model.is_empty() { 0 } else { random.below(3) };
            requests.push(match kind {
                0 => vec![b"APPEND", b"k", part],
                1 => vec![b"EVAL", APPEND, b"0", part],
                _ => vec![b"STRLEN", b"k"],
            });
            if kind < 2 {
                model.extend_from_slice(part);
            }
            expected.push(RedisReply::Number(model.len().try_into().unwrap()));
        }

        assert_eq!(client.pipeline(requests.iter().map(|it| &it[..])).unwrap(), expected);
        assert!(client.call(&[b"GETDEL", b"k"]).unwrap() == RedisReply::Value(Some(model)));
    }
}
