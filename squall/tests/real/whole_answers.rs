//! A plain client of the store gets all keys and events, and a cluster client each of them once.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

use squall_harness::{TIMEOUT, free_port, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;
use crate::store::groups_per_leader;

const KEY_COUNT: usize = 60;

fn call(address: SocketAddr, line: &str) -> RedisReply {
    let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
    Client::connect(address, TIMEOUT).unwrap().call(&words).unwrap()
}

fn texts(reply: RedisReply) -> Vec<String> {
    let RedisReply::List(values) = reply else { panic!("{reply:?}") };
    let text = |value| match value {
        RedisReply::Value(Some(bytes)) => String::from_utf8(bytes).unwrap(),
        value => panic!("{value:?}"),
    };
    values.into_iter().map(text).collect()
}

fn sorted(mut keys: Vec<String>) -> Vec<String> {
    keys.sort();
    keys
}

fn all_keys() -> Vec<String> {
    sorted((0..KEY_COUNT).map(|number| format!("key:{number}")).collect())
}

fn write_keys(cluster: &Cluster) {
    all_keys().iter().for_each(|key| drop(cluster.call(0, &[b"SET", key.as_bytes(), b"1"])));
}

fn scan(cluster: &Cluster, at: usize) -> Vec<String> {
    let (mut keys, mut cursor) = (BTreeSet::new(), b"0".to_vec());
    loop {
        let RedisReply::List(page) = cluster.call(at, &[b"SCAN", &cursor]) else {
            panic!("no page")
        };
        let Ok([RedisReply::Value(Some(next)), found]) = <[_; 2]>::try_from(page) else {
            panic!("a page has a cursor and keys")
        };
        keys.extend(texts(found));
        if next == b"0" {
            return keys.into_iter().collect();
        }
        cursor = next;
    }
}

/// Returns the addresses to which the store sends cluster clients.
pub(crate) fn advertised_addresses(cluster: &Cluster) -> Vec<SocketAddr> {
    let RedisReply::Value(Some(nodes)) = cluster.call(0, &[b"CLUSTER", b"NODES"]) else {
        panic!("no nodes")
    };
    let address = |line: &str| line.split([' ', '@']).nth(1).unwrap().parse().unwrap();
    String::from_utf8(nodes).unwrap().lines().map(address).collect()
}

/// Subscribes to the names of keys that are set, and to the channel `end`.
fn subscribe(address: SocketAddr) -> impl Iterator<Item = String> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(b"SUBSCRIBE __keyevent@0__:set end\r\n").unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert!(lines.any(|line| line == ":2"));
    lines.take_while(|line| line != "end").filter(|line| line.starts_with("key:"))
}

#[test]
#[ignore = "slow: several seconds"]
fn plain_clients_get_every_key_and_event_and_cluster_clients_each_once() {
    // With four members, each lacks a replica of some groups.
    let mut cluster = Cluster::for_system("store", 4);
    (0..4).for_each(|at| cluster.start(at, ""));
    wait_until("an even load", || (0..4).all(|at| groups_per_leader(&cluster, at) == [3; 4]));
    cluster.call(0, &[b"CONFIG", b"SET", b"notify-keyspace-events", b"E$"]);
    let advertised = advertised_addresses(&cluster);
    let plain_subscribers: Vec<_> = cluster.addresses().into_iter().map(subscribe).collect();
    let cluster_subscribers: Vec<_> = advertised.iter().copied().map(subscribe).collect();

    write_keys(&cluster);

    for (at, events) in plain_subscribers.into_iter().enumerate() {
        assert_eq!(sorted(events.take(KEY_COUNT).collect()), all_keys());
        assert_eq!(sorted(texts(cluster.call(at, &[b"KEYS", b"key:*"]))), all_keys());
        assert_eq!(scan(&cluster, at), all_keys());
        assert_eq!(cluster.call(at, &[b"DBSIZE"]), RedisReply::Number(60));
    }

    cluster.call(0, &[b"PUBLISH", b"end", b"now"]);
    assert_eq!(sorted(cluster_subscribers.into_iter().flatten().collect()), all_keys());
    let keys = advertised.iter().flat_map(|address| texts(call(*address, "KEYS key:*")));
    assert_eq!(sorted(keys.collect()), all_keys());

    // `redis-cli --cluster` counts its first member's keys on the connection that found the others.
    let mut seed = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
    seed.call(&[b"CLUSTER", b"NODES"]).unwrap();
    assert_eq!(seed.call(&[b"DBSIZE"]).unwrap(), call(advertised[0], "DBSIZE"));

    // Some groups now lack a majority, so no answer can be whole.
    (2..4).for_each(|at| cluster.kill(at));
    let count = call(cluster.members[0].clients, "DBSIZE");
    assert!(matches!(count, RedisReply::Error(_)), "{count:?}");
}

#[test]
fn a_port_for_both_kinds_of_client_refuses_answers_that_could_be_wrong() {
    let mut cluster = Cluster::for_system("store", 1);
    let redis_port = cluster.members[0].clients;
    cluster.start(0, &format!("--announce {redis_port}"));
    write_keys(&cluster);

    assert_eq!(advertised_addresses(&cluster), [redis_port]);
    assert_eq!(scan(&cluster, 0), all_keys());
    for line in ["KEYS *", "DBSIZE", "PSUBSCRIBE __keyspace@0__:*"] {
        let reply = call(redis_port, line);
        assert!(
            matches!(&reply, RedisReply::Error(text) if text.contains("--cluster-port")),
            "{reply:?}"
        );
    }
    let export = cluster.shell.run(&format!("backup keys.resp --at {redis_port}"));
    export.assert_code(0).assert_stdout_contains("60 keys");

    let port = free_port();
    cluster.kill(0);
    cluster.start(0, &format!("--announce {redis_port} --cluster-port {port}"));
    assert_eq!(cluster.call(0, &[b"DBSIZE"]), RedisReply::Number(60));
    assert_eq!(advertised_addresses(&cluster), [SocketAddr::new(redis_port.ip(), port)]);
}
