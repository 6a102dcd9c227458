//! Requests and members at their limits: everything takes effect or nothing does.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use squall_harness::wait_until;
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;

fn connect(cluster: &Cluster, at: usize) -> Client {
    Client::connect(cluster.members[at].clients, Duration::from_secs(60)).unwrap()
}

fn run_transaction(client: &mut Client, commands: &[&[&[u8]]]) -> RedisReply {
    let (multi, exec): (&[&[u8]], &[&[u8]]) = (&[b"MULTI"], &[b"EXEC"]);
    client.pipeline([&[multi], commands, &[exec]].concat().into_iter()).unwrap().pop().unwrap()
}

fn info_field(cluster: &Cluster, at: usize, name: &str) -> String {
    let RedisReply::Value(Some(info)) = cluster.call(at, &[b"INFO"]) else { panic!("no INFO") };
    let info = String::from_utf8(info).unwrap();
    info.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(':')).unwrap_or("").to_owned()
}

/// Returns a member that forwards its requests.
fn follower(cluster: &Cluster) -> usize {
    // A write through each member waits until both know the leader.
    (0..2).for_each(|at| drop(cluster.call(at, &[b"XADD", b"ready", b"*", b"a", b"b"])));
    usize::from(info_field(cluster, 0, "raft_leader") == "n0")
}

#[test]
fn a_limit_that_redis_lacks_never_leaves_a_transaction_or_script_half_applied() {
    let (cluster, value) = (Cluster::new_started(1), vec![b'x'; 7 << 20]);
    (0..2).for_each(|_| drop(cluster.call(0, &[b"RPUSH", b"list", &value])));
    cluster.call(0, &[b"SET", b"text", &value]);
    let mut client = connect(&cluster, 0);
    let too_large: [&[&[u8]]; 5] = [
        &[b"LRANGE", b"list", b"0", b"-1"],
        &[b"MGET", b"text", b"text"],
        &[b"SETRANGE", b"text", b"9000000", b"x"],
        &[b"SETBIT", b"text", b"80000000", b"1"],
        &[b"LCS", b"text", b"text"],
    ];
    for command in too_large {
        let reply = run_transaction(&mut client, &[&[b"INCR", b"n"], command, &[b"DEL", b"list"]]);
        assert!(matches!(&reply, RedisReply::Error(it) if it.starts_with("EXECABORT")));
        let script = b"redis.call('incr', 'n') redis.pcall(unpack(ARGV)) redis.call('del', 'list')";
        let reply = client.call(&[&[&b"EVAL"[..], script, b"0"], command].concat()).unwrap();
        assert!(matches!(&reply, RedisReply::Error(it) if it.contains("had no effect")));
        assert_eq!(cluster.call(0, &[b"EXISTS", b"list", b"n"]), RedisReply::Number(1));
        assert_eq!(cluster.call(0, &[b"LLEN", b"list"]), RedisReply::Number(2));
    }
    // As in Redis, other errors leave the remaining commands in effect.
    run_transaction(&mut client, &[&[b"LRANGE", b"text", b"0", b"1"], &[b"INCR", b"n"]]);
    assert_eq!(cluster.call(0, &[b"INCR", b"n"]), RedisReply::Number(2));
}

#[test]
fn a_pop_or_claim_of_large_elements_returns_fewer_and_loses_none() {
    let (cluster, value) = (Cluster::new_started(2), vec![b'x'; 1 << 20]);
    cluster.call(0, &[b"XGROUP", b"CREATE", b"s", b"g", b"0", b"MKSTREAM"]);
    for _ in 0..18 {
        cluster.call(0, &[b"RPUSH", b"list", &value]);
        cluster.call(0, &[b"XADD", b"s", b"*", b"field", &value]);
        cluster.call(0, &[b"XREADGROUP", b"GROUP", b"g", b"dead", b"STREAMS", b"s", b">"]);
    }
    let (at, mut popped, mut claimed) = (follower(&cluster), 0, 0);
    while let RedisReply::List(elements) = cluster.call(at, &[b"LPOP", b"list", b"1000"])
        && !elements.is_empty()
    {
        popped += elements.len();
    }
    let mut cursor = b"0".to_vec();
    while cursor != b"0-0" {
        let reply = cluster.call(at, &[b"XAUTOCLAIM", b"s", b"g", b"heir", b"0", &cursor]);
        let RedisReply::List(reply) = reply else { panic!("XAUTOCLAIM failed") };
        let [RedisReply::Value(Some(next)), RedisReply::List(entries), _] = &reply[..] else {
            panic!("XAUTOCLAIM has no cursor")
        };
        (cursor, claimed) = (next.clone(), claimed + entries.len());
    }
    assert_eq!((popped, claimed), (18, 18));
}

#[test]
fn a_follower_forwards_a_transaction_that_repeats_long_scripts() {
    let cluster = Cluster::new_started(2);
    let mut client = connect(&cluster, follower(&cluster));
    let hashes = ["a", "b"].map(|key| {
        let source = format!("--{}\nreturn redis.call('incr', '{key}')", "x".repeat(200_000));
        match client.call(&[b"SCRIPT", b"LOAD", source.as_bytes()]).unwrap() {
            RedisReply::Value(Some(hash)) => hash,
            other => panic!("{other:?}"),
        }
    });
    let [a, b] = [0, 1].map(|at| [&b"EVALSHA"[..], &hashes[at], b"0"]);
    let commands = [[&a[..]].repeat(60), [&b[..], &a[..]].repeat(30)].concat();
    let reply = run_transaction(&mut client, &commands);
    assert!(matches!(&reply, RedisReply::List(all) if all.len() == 120), "{reply:?}");
    assert_eq!(cluster.call(0, &[b"INCR", b"a"]), RedisReply::Number(91));
    assert_eq!(cluster.call(0, &[b"INCR", b"b"]), RedisReply::Number(31));
}

#[test]
#[ignore = "slow: several seconds"]
fn time_that_passed_without_writes_survives_a_restart() {
    let mut cluster = Cluster::new_started(1);
    let wait_for_four_ticks_and_restart = |cluster: &mut Cluster| {
        let commit = || info_field(cluster, 0, "raft_commit").parse::<u64>().unwrap();
        let first = commit();
        wait_until("the leader to log the time", || commit() >= first + 4);
        cluster.kill(0);
        cluster.start(0, "");
    };
    cluster.call(0, &[b"SET", b"key", b"value", b"PX", b"600000"]);
    assert_eq!(info_field(&cluster, 0, "db0"), "keys=1,expires=1,avg_ttl=0");
    wait_for_four_ticks_and_restart(&mut cluster);
    assert!(matches!(cluster.call(0, &[b"PTTL", b"key"]), RedisReply::Number(1..=598_500)));

    cluster.call(0, &[b"DEL", b"key"]);
    cluster.call(0, &[b"XGROUP", b"CREATE", b"s", b"g", b"0", b"MKSTREAM"]);
    cluster.call(0, &[b"XADD", b"s", b"*", b"field", b"value"]);
    cluster.call(0, &[b"XREADGROUP", b"GROUP", b"g", b"dead", b"STREAMS", b"s", b">"]);
    wait_for_four_ticks_and_restart(&mut cluster);
    let idle = cluster.call(0, &[b"XPENDING", b"s", b"g", b"IDLE", b"1500", b"-", b"+", b"1"]);
    assert!(matches!(idle, RedisReply::List(pending) if pending.len() == 1));
}

#[test]
fn idle_clients_leave_descriptors_for_the_members_files() {
    let mut cluster = Cluster::new(1);
    let mut command = Command::new("sh");
    let line = cluster.command_line(0, "");
    command.args(["-c", "ulimit -n 160; exec \"$0\" $1", env!("CARGO_BIN_EXE_squall"), &line]);
    command.current_dir(cluster.shell.path(""));
    cluster.start_with_command(0, command);
    cluster.call(0, &[b"SET", b"key", b"value"]);
    let mut client = connect(&cluster, 0);
    let idle: Vec<_> = (0..200).map(|_| TcpStream::connect(cluster.members[0].clients)).collect();
    for _ in 0..20 {
        let reply = client.call(&[b"SET", b"key", &vec![b'x'; 1 << 20]]).unwrap();
        assert_eq!(reply, RedisReply::Text("OK".into()));
    }
    drop(idle);
    assert_eq!(cluster.call(0, &[b"STRLEN", b"key"]), RedisReply::Number(1 << 20));
}

fn read_files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap_or_default())).collect()
}

#[test]
fn a_rescue_writes_nothing_and_saves_what_precedes_the_damage() {
    let mut cluster = Cluster::new_started(1);
    for value in ["intact value", "damaged value", "later value"] {
        cluster.call(0, &[b"SET", value.as_bytes(), value.as_bytes()]);
    }
    cluster.kill(0);
    for (path, mut bytes) in read_files(&cluster.data_dir(0)) {
        if let Some(at) = bytes.windows(13).position(|it| it == b"damaged value") {
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    let before = read_files(&cluster.data_dir(0));
    let line = format!("backup saved --data {}", cluster.data_dir(0).display());
    assert!(cluster.shell.run(&line).assert_code(65).stderr.contains("--skip-lost"));
    let rescue = cluster.shell.run(&format!("{line} --skip-lost"));
    assert!(rescue.assert_code(0).stderr.contains("may lack the latest writes"));
    assert!(fs::read(cluster.shell.path("saved")).unwrap().windows(6).any(|it| it == b"intact"));
    assert!(read_files(&cluster.data_dir(0)) == before);
}

#[test]
#[cfg(target_os = "linux")]
fn idle_connections_keep_neither_large_requests_nor_their_replies() {
    let mut cluster = Cluster::new(1);
    cluster.start(0, "--max-memory 16MiB");
    let value = vec![b'x'; 2 << 20];
    cluster.call(0, &[b"SET", b"page", &value]);
    let resident_mib = || {
        let pid = cluster.members[0].child.as_ref().unwrap().id();
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
        let line = status.lines().find_map(|it| it.strip_prefix("RssAnon:")).unwrap();
        line.split_whitespace().next().unwrap().parse::<u64>().unwrap() >> 10
    };
    let mut pool: Vec<_> = (0..100).map(|_| connect(&cluster, 0)).collect();
    for client in &mut pool {
        client.call(&[b"EXISTS", &value]).unwrap();
        let reply = run_transaction(client, &[&[b"GET", b"page"]]);
        assert!(matches!(reply, RedisReply::List(_)));
    }
    assert!(resident_mib() < 120, "{} MiB", resident_mib());
}

#[test]
fn a_script_cannot_store_a_value_that_a_client_could_not() {
    let cluster = Cluster::new_started(1);
    let script = b"redis.call('set', 'a', 1) redis.call('set', 'b', ('x'):rep(9000000))";
    cluster.call(0, &[b"DEL", b"a"]);
    let mut client = connect(&cluster, 0);
    let reply = client.call(&[b"EVAL", script, b"0"]).unwrap();
    assert!(matches!(&reply, RedisReply::Error(it) if it.contains("had no effect")), "{reply:?}");
    assert_eq!(cluster.call(0, &[b"DBSIZE"]), RedisReply::Number(0));
}
