//! Measures failover by killing a leader while a client writes to its keys.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use serde_json::{Value, json};
use squall_raft_kv::client::{Client, RedisReply};

use crate::cluster::{Cluster, find_key_leader};
use crate::servers::{TIMEOUT, median, send_command, wait_until};

const KILLS: usize = 5;
/// The number of acknowledged writes before each kill.
const WRITES: usize = 1_000;

pub(crate) fn measure_failover(squall: &Path, data: &Path) -> Value {
    let kills = |mut cluster: Cluster| {
        let (ms, lost): (_, Vec<_>) =
            (0..KILLS).map(|round| kill_leader_and_measure(&mut cluster, round)).unzip();
        json!({ "ms": median(ms), "lost": lost.iter().sum::<usize>() })
    };
    json!({
        "ours": kills(Cluster::start_store(squall, data, 3)),
        "redis": kills(Cluster::start_redis(data)),
    })
}

/// Returns the milliseconds from the kill to the next write, and the number of acknowledged writes
/// that were lost.
fn kill_leader_and_measure(cluster: &mut Cluster, round: usize) -> (f64, usize) {
    let key = |number: usize| format!("{{round {round}}}{number}");
    let ok = Some(RedisReply::Text("OK".to_owned()));
    let leader =
        find_key_leader(cluster.servers[0].address, &key(0)).expect("the cluster is stable");
    let at = cluster
        .servers
        .iter()
        .position(|server| node_id(server.address) == node_id(leader))
        .expect("the leader is one of the servers");
    let other = cluster.servers[(at + 1) % cluster.servers.len()].address;
    let count = AtomicUsize::new(0);
    let killed = thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = Client::connect(leader, TIMEOUT).expect("the server is running");
            // A Redis replica that has just restarted receives writes only after a short delay.
            client.call(&[b"SET", key(0).as_bytes(), b"1"]).expect("the server responds");
            client.call(&[b"WAIT", b"1", b"0"]).expect("the server responds to WAIT");
            let next = || key(count.load(Ordering::Relaxed));
            while client.call(&[b"SET", next().as_bytes(), b"1"]).ok() == ok {
                count.fetch_add(1, Ordering::Relaxed);
            }
        });
        wait_until(|| count.load(Ordering::Relaxed) > WRITES);
        cluster.servers[at].kill();
        Instant::now()
    });
    let (last, mut heir) = (key(usize::MAX), None);
    wait_until(|| {
        heir = find_key_leader(other, &last);
        heir.and_then(|heir| send_command(heir, &[b"SET", last.as_bytes(), b"1"])) == ok
    });
    let ms = killed.elapsed().as_secs_f64() * 1e3;
    let mut client = Client::connect(heir.expect("the new leader has responded"), TIMEOUT)
        .expect("the server is running");
    let is_lost = |number: &usize| {
        client.call(&[b"GET", key(*number).as_bytes()]).expect("the server responds")
            == RedisReply::Value(None)
    };
    let lost = (0..count.into_inner()).filter(is_lost).count();
    cluster.restart(at);
    cluster.wait_until_stable();
    (ms, lost)
}

/// Identifies a server, which may tell cluster clients another port than the one it was given.
fn node_id(server: SocketAddr) -> Option<RedisReply> {
    send_command(server, &[b"CLUSTER", b"MYID"])
}
