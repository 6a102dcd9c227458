//! Tests the sharded store, including with unmodified Redis Cluster clients.

use std::fs;
use std::io;
use std::process::Command;
use std::time::Duration;

use squall_harness::{TIMEOUT, wait_until};
use squall_raft_kv::client::{Client, RedisReply};
use squall_raft_kv::workload::Load;

use crate::members::{Cluster, assert_history_holds};
use crate::shell::CommandOutput;

/// The time after which a client of the load records an unknown outcome.
const LOAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of hash slots per group. Some groups have one more.
const SLOTS_PER_GROUP: u32 = 16_384 / 12;

/// A program that uses the unmodified redis-py cluster client, which routes keys itself.
const REDIS_PY: &str = r#"
import sys, redis
from redis.cluster import RedisCluster
port = int(sys.argv[1])
c = RedisCluster(host="127.0.0.1", port=port, decode_responses=True)
assert len(c.get_primaries()) == 5, c.get_primaries()
for n in range(200): assert c.set(f"k{n}", n) is True
assert [c.get(f"k{n}") for n in range(200)] == [str(n) for n in range(200)]
assert set(c.scan_iter("k*")) == {f"k{n}" for n in range(200)}
count = lambda: sum(c.dbsize(target_nodes=node) for node in c.get_primaries())
assert count() == 200, count()
for n in range(200): assert c.execute_command("CLUSTER KEYSLOT", f"k{n}") == c.keyslot(f"k{n}")
with c.pipeline() as many:
    for n in range(100): many.incr(f"k{n}")
    assert many.execute() == [n + 1 for n in range(100)]
with c.lock("lock", timeout=9) as lock: assert lock.owned()
# A client that knows nothing of clusters finds every key at every member.
one = redis.Redis(port=port, decode_responses=True)
assert [one.get(f"k{n}") for n in range(100, 200)] == [str(n) for n in range(100, 200)]
assert one.dbsize() == c.dbsize(target_nodes=c.PRIMARIES) == 200
assert sorted(one.keys()) == sorted(one.scan_iter()) == sorted(c.keys(target_nodes=c.PRIMARIES))
with one.pipeline() as many:
    many.watch("{x}a"), many.multi(), many.set("{x}a", 1), many.incr("{x}b")
    assert many.execute() == [True, 1]
try: one.mset({"a": 1, "b": 2})
except redis.ResponseError as error: assert "same slot" in str(error), error
else: raise AssertionError("these keys are in different groups")
assert one.pipeline(transaction=False).set("last", 1).dbsize().execute()[0] is True
try: one.pipeline().set("k0", 7).dbsize().execute()
except redis.ResponseError as error: assert "transaction" in str(error), error
else: raise AssertionError("the number of keys is no part of a transaction")
assert c.get("k0") == "1" and one.flushall() and count() == 0
# Each member tells of the keys that it leads.
c.config_set("notify-keyspace-events", "KA")
events = redis.Redis(port=c.get_node_from_key("bell").port, decode_responses=True).pubsub()
events.subscribe("__keyspace@0__:bell")
assert events.get_message(timeout=30)["type"] == "subscribe"
c.set("bell", 1, px=1)
assert [events.get_message(timeout=30)["data"] for _ in range(3)] == ["set", "expire", "expired"]
print("done")
"#;

/// A program that uses ioredis and node-redis, each as both a cluster client and a plain client.
const JAVASCRIPT: &str = r#"
const assert = require("assert"), Redis = require("ioredis"), redis = require("redis");
const port = Number(process.argv[1]), url = `redis://127.0.0.1:${port}`;
const numbers = [...Array(50).keys()];
(async () => {
  const clients = [
    new Redis.Cluster([{ host: "127.0.0.1", port }]),
    new Redis(port, "127.0.0.1"),
    redis.createCluster({ rootNodes: [{ url }] }),
    redis.createClient({ url }),
  ];
  for (const client of clients.slice(2)) await client.connect();
  for (const [round, client] of clients.entries()) {
    const counts = await Promise.all(numbers.map((n) => client.incr(`js${n}`)));
    assert.deepEqual(counts, numbers.map(() => round + 1));
    const results = await client.multi().set("{js}a", "7").get("{js}a").exec();
    assert.deepEqual(results.flat().filter(Boolean), ["OK", "7"]);
  }
  const sizes = await Promise.all(clients[0].nodes("master").map((node) => node.dbsize()));
  const total = sizes.reduce((sum, size) => sum + size);
  assert.deepEqual([total, await clients[1].dbsize(), await clients[3].dbSize()], [51, 51, 51]);
  console.log("done");
  process.exit(0);
})();
"#;

pub(crate) fn try_call(cluster: &Cluster, at: usize, parts: &[&[u8]]) -> io::Result<RedisReply> {
    Client::connect(cluster.members[at].clients, TIMEOUT)?.call(parts)
}

/// Returns the number of groups that each leader leads, as seen by the member `at`.
pub(crate) fn groups_per_leader(cluster: &Cluster, at: usize) -> Vec<u32> {
    let Ok(RedisReply::Value(Some(nodes))) = try_call(cluster, at, &[b"CLUSTER", b"NODES"]) else {
        return Vec::new();
    };
    let nodes = String::from_utf8(nodes).unwrap();
    let slots = |range: &str| {
        let (first, last) = range.split_once('-').unwrap();
        last.parse::<u32>().unwrap() - first.parse::<u32>().unwrap() + 1
    };
    let ranges = nodes.lines().filter_map(|line| Some(line.split_once(" connected ")?.1));
    ranges.map(|ranges| ranges.split(' ').map(slots).sum::<u32>() / SLOTS_PER_GROUP).collect()
}

/// Returns whether the member `at` sees leadership spread evenly over five members.
fn is_balanced(cluster: &Cluster, at: usize) -> bool {
    let mut led = groups_per_leader(cluster, at);
    led.sort_unstable();
    led == [2, 2, 2, 3, 3]
}

/// Three members found the cluster. While clients write, two more join and the first one leaves.
#[test]
#[ignore = "slow: moves every shard under load"]
fn members_join_and_leave_while_clients_write() {
    let mut cluster = Cluster::for_system("store", 5);
    (0..3).for_each(|at| cluster.start(at, "--founders 3"));
    wait_until("three members lead", || groups_per_leader(&cluster, 1).len() == 3);
    let RedisReply::Value(Some(first)) = cluster.call(0, &[b"CLUSTER", b"MYID"]) else {
        panic!("a member has a name")
    };
    // Clients use only the founders that stay in the cluster.
    let (members, timeout) = (cluster.addresses()[1..3].to_vec(), Duration::from_secs(2));
    let load = Load { members, clients: 6, keys: 8, seed: 1, patience: timeout }.start();
    for (at, count) in [(3, 4), (4, 5)] {
        cluster.start(at, "--founders 3");
        wait_until("a newcomer leads", || groups_per_leader(&cluster, 1).len() == count);
    }
    let RedisReply::Text(_) = cluster.call(1, &[b"CLUSTER", b"FORGET", &first]) else {
        panic!("the others have its groups now")
    };
    let first = String::from_utf8(first).unwrap();
    wait_until("the first one has nothing left to do", || {
        let Ok(RedisReply::Value(Some(nodes))) = try_call(&cluster, 1, &[b"CLUSTER", b"NODES"])
        else {
            return false;
        };
        !String::from_utf8(nodes).unwrap().contains(&first)
    });
    cluster.kill(0);
    let before = load.writes();
    wait_until("writes go on", || load.writes() > before + 100);
    assert_history_holds(&load.stop());
}

#[test]
#[ignore = "needs redis-py, ioredis and node-redis"]
fn cluster_clients_find_their_keys() {
    let mut cluster = Cluster::for_system("store", 5);
    (0..5).for_each(|at| cluster.start(at, ""));
    let ports: Vec<_> = cluster.addresses().iter().map(|it| it.port().to_string()).collect();
    // Key counts and keyspace events come from leaders, so wait until leadership is balanced.
    wait_until("all members lead about as many groups", || {
        (0..5).all(|at| is_balanced(&cluster, at))
    });
    let output = Command::new("python3").args(["-c", REDIS_PY, &ports[0]]).output();
    CommandOutput::from_output("redis-py", output.unwrap())
        .assert_code(0)
        .assert_stdout_contains("done");
    let output = Command::new("node").args(["-e", JAVASCRIPT, &ports[0]]).output();
    CommandOutput::from_output("ioredis and node-redis", output.unwrap())
        .assert_code(0)
        .assert_stdout_contains("done");
    // Each key has three replicas, so losing one member loses no data.
    for key in 0..30_u8 {
        cluster.call(usize::from(key % 5), &[b"SET", &[b'a', key], &[key]]);
    }
    cluster.kill(1);
    for key in 0..30_u8 {
        let asked = [0, 2, 3, 4][usize::from(key % 4)];
        let value = RedisReply::Value(Some(vec![key]));
        wait_until("the others answer", || {
            try_call(&cluster, asked, &[b"GET", &[b'a', key]]).is_ok_and(|answer| answer == value)
        });
    }
}

#[test]
#[ignore = "needs redis-py"]
fn subscribers_on_all_members_get_each_message_once_and_in_order() {
    let mut cluster = Cluster::for_system("store", 5);
    (0..5).for_each(|at| cluster.start(at, ""));
    // Delivery is at most once, so wait until leadership has stopped moving.
    wait_until("all members lead about as many groups", || {
        (0..5).all(|at| is_balanced(&cluster, at))
    });
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/clients/store_pubsub.py");
    let ports = cluster.addresses().into_iter().map(|it| it.port().to_string());
    let output = Command::new("python3").arg(program).args(ports).output();
    CommandOutput::from_output("redis-py", output.unwrap())
        .assert_code(0)
        .assert_stdout_contains("done");
}

/// With two of three members down, the survivor refuses reads unless the client accepts stale ones.
#[test]
#[ignore = "slow: several seconds"]
fn member_without_a_quorum_serves_only_stale_reads() {
    for system in ["raft-kv", "store"] {
        let mut cluster = Cluster::for_system(system, 3);
        (0..3).for_each(|at| cluster.start(at, ""));
        cluster.call(1, &[b"SET", b"x", b"1"]);
        let value = RedisReply::Value(Some(b"1".to_vec()));
        let peek = |cluster: &Cluster, question: &[&[u8]]| {
            let mut client = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
            assert_eq!(client.call(&[b"SQ.STALE", b"ON"]).unwrap(), RedisReply::Text("OK".into()));
            client.call(question).unwrap()
        };
        wait_until("it is there", || peek(&cluster, &[b"GET", b"x"]) == value);
        (1..3).for_each(|at| cluster.kill(at));
        let mut client = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
        let answer = client.call(&[b"GET", b"x"]).unwrap();
        assert!(matches!(answer, RedisReply::Error(_)), "{system}: {answer:?}");
        wait_until("a stale read", || peek(&cluster, &[b"GET", b"x"]) == value);
        // Writes still fail, even if stale reads are allowed.
        let answer = peek(&cluster, &[b"SET", b"x", b"2"]);
        assert!(matches!(answer, RedisReply::Error(_)), "{system}: {answer:?}");
        // Libraries send `READONLY` by default, so it must not allow them.
        assert_eq!(client.call(&[b"READONLY"]).unwrap(), RedisReply::Text("OK".into()));
        assert!(matches!(client.call(&[b"GET", b"x"]).unwrap(), RedisReply::Error(_)));
        assert_eq!(client.call(&[b"SQ.STALE", b"ON"]).unwrap(), RedisReply::Text("OK".into()));
        assert_eq!(client.call(&[b"GET", b"x"]).unwrap(), value);
        assert_eq!(client.call(&[b"SQ.STALE", b"OFF"]).unwrap(), RedisReply::Text("OK".into()));
        assert!(matches!(client.call(&[b"GET", b"x"]).unwrap(), RedisReply::Error(_)));
    }
}

/// A member that has just started has not yet heard from its peers or replayed its log.
#[test]
#[ignore = "slow: several seconds"]
fn stale_reads_never_come_from_a_member_that_is_starting() {
    for system in ["raft-kv", "store"] {
        let mut cluster = Cluster::for_system(system, 3);
        (0..3).for_each(|at| cluster.start(at, ""));
        // A new group starts only once all its members are up.
        (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"x", b"0"])));
        for value in [b"1", b"2", b"3"] {
            cluster.kill(0);
            cluster.call(1, &[b"SET", b"x", value]);
            cluster.start(0, "");
            let mut read = None;
            wait_until("a read", || {
                let requests: [&[&[u8]]; 2] = [&[b"SQ.STALE", b"ON"], &[b"GET", b"x"]];
                let client = Client::connect(cluster.members[0].clients, TIMEOUT);
                let answers = client.and_then(|mut client| client.pipeline(requests.into_iter()));
                read = answers.ok().and_then(|mut answers| answers.pop());
                matches!(read, Some(RedisReply::Value(_)))
            });
            assert_eq!(read, Some(RedisReply::Value(Some(value.to_vec()))), "{system}");
        }
    }
}

/// With two of three members down, the survivor accepts writes whose consistency level needs no
/// quorum.
#[test]
fn write_without_a_majority_survives_a_restart_and_replicates() {
    const FLAGS: &str = "--level cart:=r1w1 --level pair:=r2w2";
    let mut cluster = Cluster::for_system("store", 3);
    (0..3).for_each(|at| cluster.start(at, FLAGS));
    for key in ["cart:ada", "cart:bob", "pair:1", "plain"] {
        cluster.call(1, &[b"SET", key.as_bytes(), b"old"]);
    }
    (1..3).for_each(|at| cluster.kill(at));
    let mut client = Client::connect(cluster.members[0].clients, TIMEOUT).unwrap();
    let mut ask = |line: &str| {
        let parts: Vec<_> = line.split(' ').map(str::as_bytes).collect();
        client.call(&parts).unwrap()
    };
    let (ok, new) = (RedisReply::Text("OK".into()), RedisReply::Value(Some(b"new".to_vec())));
    assert_eq!([ask("SET cart:ada new"), ask("GET cart:ada")], [ok.clone(), new.clone()]);
    assert!(matches!(ask("DEL cart:bob"), RedisReply::Number(_)));
    assert!(matches!(ask("GET pair:1"), RedisReply::Error(_)));
    assert!(matches!(ask("SQ.LEVEL often"), RedisReply::Error(text) if text.contains("r1w1")));
    assert_eq!([ask("SQ.LEVEL eventual"), ask("SET plain new")], [ok.clone(), ok]);
    cluster.kill(0);
    (0..3).for_each(|at| cluster.start(at, ""));
    let (gone, old) = (RedisReply::Value(None), RedisReply::Value(Some(b"old".to_vec())));
    // A backup omits leaderless writes that have not reached their group.
    let expected = [("cart:ada", &new), ("plain", &new), ("pair:1", &old), ("cart:bob", &gone)];
    for (key, value) in expected {
        wait_until("its leader has it", || cluster.call(2, &[b"GET", key.as_bytes()]) == *value);
    }
    // A backup reads from the leaders, regardless of a key's consistency level.
    cluster.kill(0);
    cluster.start(0, FLAGS);
    wait_until("all members lead", || groups_per_leader(&cluster, 0).len() == 3);
    let backup = format!("backup keys.resp --at {}", cluster.members[0].clients);
    let output = cluster.shell.run(&backup);
    assert!(output.stdout.contains("3 keys"), "{}{}", output.stdout, output.stderr);
}

/// A backup taken from one store under load can be restored into another.
#[test]
fn backup_restores_all_keys_into_another_store() {
    let [mut old, mut new] =
        [("store", 3), ("raft-kv", 1)].map(|(it, count)| Cluster::for_system(it, count));
    for cluster in [&mut old, &mut new] {
        (0..cluster.members.len()).for_each(|at| cluster.start(at, ""));
    }
    for number in 0..40_u8 {
        old.call(0, &[b"SET", &[b'k', number], &[number, b'\r', b'\n']]);
        old.call(1, &[b"RPUSH", &[b'l', number], b"b", b"a", b"b"]);
        old.call(2, &[b"ZADD", &[b'z', number], b"1.5", b"one", b"-inf", b"two"]);
    }
    old.call(0, &[b"HSET", b"h", b"field", b""]);
    old.call(0, &[b"PEXPIREAT", b"h", b"33000000000000"]);
    let load =
        Load { members: old.addresses(), clients: 3, keys: 8, seed: 1, patience: LOAD_TIMEOUT };
    let load = load.start();
    wait_until("writes", || load.writes() > 10);
    let (from, to) = (old.members[0].clients, new.members[0].clients);
    old.shell
        .run(&format!("backup keys.resp --at {from}"))
        .assert_code(0)
        .assert_stdout_contains("keys.");
    assert_history_holds(&load.stop());
    let file = old.shell.path("keys.resp");
    let restore = format!("restore {} --at {to}", file.display());
    old.shell.run(&restore).assert_code(0).assert_stdout_contains("keys were restored");
    for number in 0..40_u8 {
        let ask = |parts: &[&[u8]]| assert_eq!(new.call(0, parts), old.call(0, parts), "{number}");
        ask(&[b"GET", &[b'k', number]]);
        ask(&[b"LRANGE", &[b'l', number], b"0", b"-1"]);
        ask(&[b"ZRANGE", &[b'z', number], b"0", b"-1", b"WITHSCORES"]);
    }
    assert_eq!(new.call(0, &[b"PEXPIRETIME", b"h"]), RedisReply::Number(33_000_000_000_000));
    // A restore never overwrites keys without `--merge`, and rejects a truncated backup.
    assert!(old.shell.run(&restore).assert_code(64).stderr.contains("--merge"));
    let whole = fs::read(&file).unwrap();
    fs::write(&file, &whole[..whole.len() - 20]).unwrap();
    let ended = old.shell.run(&format!("{restore} --merge"));
    assert!(ended.assert_code(65).stderr.contains("incomplete"));
}

/// The member's groups have changed since the cluster was founded, so it must learn them from the
/// other members.
#[test]
#[ignore = "slow: several seconds"]
fn member_recovers_its_groups_after_losing_its_files() {
    let mut cluster = Cluster::for_system("store", 4);
    (0..4).for_each(|at| cluster.start(at, "--founders 3"));
    wait_until("all members lead", || groups_per_leader(&cluster, 0).len() == 4);
    for key in 0..30_u8 {
        cluster.call(0, &[b"SET", &[b'a', key], &[key]]);
    }
    cluster.kill(1);
    fs::remove_dir_all(cluster.shell.path("store-data/n1")).unwrap();
    cluster.start(1, "--founders 3 --recover n1");
    wait_until("it leads again", || groups_per_leader(&cluster, 0).len() == 4);
    wait_until("it counts in all groups", || {
        let info = try_call(&cluster, 1, &[b"CLUSTER", b"INFO"]);
        let Ok(RedisReply::Value(Some(info))) = info else { return false };
        String::from_utf8(info).unwrap().contains("recovering:0")
    });
    cluster.kill(0);
    for key in 0..30_u8 {
        assert_eq!(cluster.call(1, &[b"GET", &[b'a', key]]), RedisReply::Value(Some(vec![key])));
    }
}

/// Its node does not start until it has joined the others, but clients can already connect.
#[test]
fn recovering_member_refuses_requests_while_it_is_alone() {
    let mut cluster = Cluster::for_system("store", 3);
    cluster.start(0, "--recover n0");
    let mut client = None;
    wait_until("it listens", || {
        client = Client::connect(cluster.members[0].clients, TIMEOUT).ok();
        client.is_some()
    });
    let reply = client.unwrap().call(&[b"GET", b"k"]).unwrap();
    assert!(matches!(&reply, RedisReply::Error(it) if it.starts_with("CLUSTERDOWN")), "{reply:?}");
}
