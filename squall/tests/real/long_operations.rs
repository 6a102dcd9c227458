//! Long-running operations on the store while leaders crash and groups move.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::{fs, thread};

use squall_harness::{TIMEOUT, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;
use crate::store::{groups_per_leader, try_call};
use crate::whole_answers::advertised_addresses;

fn start_store(count: usize, founders: usize) -> Cluster {
    let mut cluster = Cluster::for_system("store", count);
    (0..founders).for_each(|at| cluster.start(at, &format!("--founders {founders}")));
    wait_until("all members lead", || groups_per_leader(&cluster, 0).len() == founders);
    cluster
}

/// Sets `k0`, `k1` and so on.
fn fill_keys(cluster: &Cluster, count: usize) -> BTreeSet<Vec<u8>> {
    cluster.call(0, &[b"GET", b"k0"]);
    let keys: Vec<_> = (0..count).map(|n| format!("k{n}").into_bytes()).collect();
    for chunk in keys.chunks(500) {
        let sets: Vec<[&[u8]; 3]> = chunk.iter().map(|key| [&b"SET"[..], key, b"v"]).collect();
        wait_until("all keys are set", || {
            let mut client = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
            let answers = client.pipeline(sets.iter().map(|set| &set[..])).unwrap();
            answers.iter().all(|answer| matches!(answer, RedisReply::Text(_)))
        });
    }
    keys.into_iter().collect()
}

#[test]
#[ignore = "slow: several seconds"]
fn scan_returns_every_key_while_groups_move() {
    let mut cluster = start_store(4, 3);
    let mut missing = fill_keys(&cluster, 2_000);
    // A cluster client scans each member, and gets only the keys that it leads.
    let cluster_ports = advertised_addresses(&cluster);
    let mut step = |at: usize, cursor: &[u8]| {
        let mut page = Vec::new();
        wait_until("a page", || {
            let mut client = Client::connect(cluster_ports[at], TIMEOUT).unwrap();
            let reply = client.call(&[b"SCAN", cursor, b"COUNT", b"50"]).unwrap();
            let RedisReply::List(found) = reply else { return false };
            page = found;
            true
        });
        let [RedisReply::Value(Some(next)), RedisReply::List(keys)] = &page[..] else {
            panic!("{page:?}")
        };
        missing.retain(|key| !keys.contains(&RedisReply::Value(Some(key.clone()))));
        next.clone()
    };
    let cursors = [0, 1, 2].map(|at| step(at, b"0"));
    cluster.start(3, "--founders 3");
    wait_until("the newcomer leads", || groups_per_leader(&cluster, 0).len() == 4);
    for (at, mut cursor) in cursors.into_iter().enumerate() {
        while cursor != b"0" {
            cursor = step(at, &cursor);
        }
    }
    assert_eq!(missing.len(), 0);
}

#[test]
#[ignore = "slow: several seconds"]
fn blocked_clients_get_their_element_or_an_error_after_groups_move() {
    let mut cluster = start_store(4, 3);
    fill_keys(&cluster, 100);
    let block = |n: usize| {
        let mut stream = TcpStream::connect(cluster.members[n % 3].clients).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(format!("BLPOP q{n} 0\r\n").as_bytes()).unwrap();
        stream
    };
    let blocked: Vec<_> = (0..36).map(block).collect();
    cluster.start(3, "--founders 3");
    wait_until("the load is even", || groups_per_leader(&cluster, 0) == [3; 4]);
    for (n, mut stream) in blocked.into_iter().enumerate() {
        cluster.call(0, &[b"RPUSH", format!("q{n}").as_bytes(), b"job"]);
        let mut first = [0];
        stream.read_exact(&mut first).unwrap_or_else(|error| panic!("q{n}: {error}"));
        assert!(b"*-".contains(&first[0]));
    }
}

#[test]
#[ignore = "slow: backs up and restores a real cluster"]
fn backup_and_restore_survive_a_leader_crash() {
    let mut cluster = start_store(3, 3);
    let keys = fill_keys(&cluster, 5_000);
    let elements: Vec<_> = (0..20_000).map(|n| format!("{n:0200}")).collect();
    for chunk in elements.chunks(1_000) {
        let head = [&b"RPUSH"[..], b"long"].into_iter();
        cluster.call(0, &head.chain(chunk.iter().map(String::as_bytes)).collect::<Vec<_>>());
    }
    let length = cluster.call(0, &[b"LLEN", b"long"]);
    for (verb, victim) in [("backup", 1), ("restore", 2)] {
        let line = format!("{verb} keys.resp --at {}", cluster.members[0].clients);
        let mut command = cluster.shell.command(&line);
        let running = thread::spawn(move || command.output().unwrap());
        cluster.kill(victim);
        let output = running.join().unwrap();
        assert!(output.status.success(), "{output:?}");
        cluster.start(victim, "");
        wait_until("all members lead", || groups_per_leader(&cluster, 0).len() == 3);
        if verb == "backup" {
            cluster.call(0, &[b"FLUSHALL"]);
        }
    }
    assert_eq!(cluster.call(1, &[b"LLEN", b"long"]), length);
    for key in keys.iter().step_by(25) {
        assert_eq!(cluster.call(1, &[b"GET", key]), RedisReply::Value(Some(b"v".to_vec())));
    }
}

#[test]
fn restore_writes_nothing_if_the_file_is_corrupt_near_the_end() {
    let cluster = Cluster::new_started(1);
    fill_keys(&cluster, 2_000);
    let at = format!("keys.resp --at {}", cluster.members[0].clients);
    cluster.shell.run(&format!("backup {at}")).assert_code(0);
    cluster.call(0, &[b"FLUSHALL"]);
    let whole = cluster.shell.read("keys.resp");
    let (start, end) = whole.rsplit_once("\r\nv\r\n").unwrap();
    fs::write(cluster.shell.path("keys.resp"), format!("{start}\r\nedited\r\n{end}")).unwrap();
    cluster.shell.run(&format!("restore {at}")).assert_code(65);
    assert_eq!(try_call(&cluster, 0, &[b"DBSIZE"]).unwrap(), RedisReply::Number(0));
}

#[test]
#[ignore = "needs strace"]
fn a_backup_syncs_its_directory_after_the_rename() {
    let cluster = Cluster::new_started(1);
    fill_keys(&cluster, 1);
    let (squall, at) = (crate::shell::SQUALL, cluster.members[0].clients);
    let line = format!("strace -fyo calls -e trace=fsync,/^rename {squall} backup b --at {at}");
    assert!(crate::starters::run_shell_command(&line, &cluster.shell.path("")));
    let (calls, directory) = (cluster.shell.read("calls"), cluster.shell.path(""));
    let directory = format!("<{}>)", directory.canonicalize().unwrap().display());
    assert!(calls.split_once("rename").unwrap().1.contains(&directory), "{calls}");
}
