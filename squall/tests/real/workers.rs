//! The behavior of `raft-kv` that job queues rely on.

use std::io::{Read, Write};
use std::net::TcpStream;

use squall_harness::{TIMEOUT, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;

fn info(cluster: &Cluster, at: usize, name: &str) -> u64 {
    let RedisReply::Value(Some(text)) = cluster.call(at, &[b"INFO"]) else { panic!("no INFO") };
    let text = String::from_utf8(text).unwrap();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.unwrap().parse().unwrap()
}

/// Returns a worker that waits for a job, and that every member knows about.
fn block_worker(cluster: &Cluster, at: usize) -> TcpStream {
    let blocked = info(cluster, at, "blocked_clients");
    let mut worker = TcpStream::connect(cluster.members[at].clients).unwrap();
    worker.set_read_timeout(Some(TIMEOUT)).unwrap();
    worker.write_all(b"BLMOVE jobs active LEFT LEFT 0\r\n").unwrap();
    wait_until("a blocked worker", || info(cluster, at, "blocked_clients") > blocked);
    cluster.call(at, &[b"SET", b"barrier", b"1"]);
    (0..cluster.members.len()).for_each(|at| drop(cluster.call(at, &[b"GET", b"barrier"])));
    worker
}

fn read_job(mut worker: TcpStream) -> u8 {
    let mut reply = *b"$1\r\n0\r\n";
    worker.read_exact(&mut reply).unwrap();
    reply[4]
}

#[test]
fn workers_on_all_members_get_jobs_in_the_order_in_which_they_blocked() {
    let cluster = Cluster::new_started(3);
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"barrier", b"1"])));
    let blocked = || (0..3).map(|at| info(&cluster, at, "blocked_clients")).sum::<u64>();
    // A stalled machine can make a member miss its turn. Without turns, no round is in order.
    wait_until("a round in order", || {
        let workers = [0, 1, 2, 2, 1, 0].map(|at| block_worker(&cluster, at));
        for (job, left) in (b'1'..).zip((0..6).rev()) {
            cluster.call(0, &[b"RPUSH", b"jobs", &[job]]);
            wait_until("a served worker", || blocked() == left);
        }
        workers.map(read_job) == *b"123456"
    });
    let [departed, waiting] = [0, 1].map(|at| block_worker(&cluster, at));
    drop(departed);
    wait_until("a departure", || blocked() == 1);
    cluster.call(2, &[b"RPUSH", b"jobs", b"7"]);
    assert_eq!(read_job(waiting), b'7');
}

#[test]
fn a_full_store_accepts_a_script_only_if_it_removes_before_it_adds() {
    let mut cluster = Cluster::new(1);
    cluster.start(0, "--max-memory 2MiB");
    let job = vec![b'x'; 200_000];
    cluster.call(0, &[b"RPUSH", b"jobs", &job]);
    let mut client = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
    while let RedisReply::Number(_) = client.call(&[b"RPUSH", b"jobs", &job]).unwrap() {}
    assert_eq!(info(&cluster, 0, "maxmemory"), 2 << 20);
    assert!(info(&cluster, 0, "used_memory") > 1 << 20);
    assert!(info(&cluster, 0, "connected_clients") >= 2);
    let mut reserve_from = |list: &[u8]| {
        let source = b"redis.call('LPOP', KEYS[1]) return redis.call('ZADD', 'active', 1, ARGV[1])";
        client.call(&[b"EVAL", source, b"1", list, &job]).unwrap()
    };
    assert!(matches!(reserve_from(b"empty"), RedisReply::Error(it) if it.starts_with("OOM")));
    assert_eq!(reserve_from(b"jobs"), RedisReply::Number(1));
    let mut claim = |from: &[u8], to: &[u8]| {
        let source = b"redis.call('RPOPLPUSH', KEYS[1], KEYS[2]) \
                       return redis.call('SETNX', 'lock', ARGV[1]:rep(3))";
        client.call(&[b"EVAL", source, b"2", from, to, &job]).unwrap()
    };
    assert!(matches!(claim(b"empty", b"taken"), RedisReply::Error(it) if it.starts_with("OOM")));
    assert!(matches!(claim(b"jobs", b"jobs"), RedisReply::Error(it) if it.starts_with("OOM")));
    assert_eq!(claim(b"jobs", b"taken"), RedisReply::Number(1));
}

#[test]
#[cfg(target_os = "linux")]
fn idle_client_connections_have_a_keep_alive_timer() {
    for system in ["raft-kv", "queue"] {
        let mut cluster = Cluster::for_system(system, 1);
        cluster.start(0, "");
        let address = cluster.members[0].clients;
        wait_until("an open port", || TcpStream::connect(address).is_ok());
        let client = TcpStream::connect(address).unwrap();
        let own_port = client.local_addr().unwrap().port();
        let row =
            format!(":{:04X} 0100007F:{own_port:04X} 01 00000000:00000000 02:", address.port());
        wait_until(system, || std::fs::read_to_string("/proc/net/tcp").unwrap().contains(&row));
    }
}
