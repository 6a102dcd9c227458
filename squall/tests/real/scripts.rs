//! Lua scripts on real members: their limits, and their writes across a change of leader.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use squall_harness::wait_until;
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;

/// Runs a script until the answer is neither a timeout nor a request to retry.
fn eval(cluster: &Cluster, at: usize, source: &str) -> RedisReply {
    let mut answer = None;
    wait_until(source, || {
        let client = Client::connect(cluster.members[at].clients, Duration::from_secs(30));
        answer = client.and_then(|mut it| it.call(&[b"EVAL", source.as_bytes(), b"0"])).ok();
        answer
            .as_ref()
            .is_some_and(|it| !matches!(it, RedisReply::Error(it) if !it.starts_with("ERR")))
    });
    answer.unwrap()
}

#[test]
#[ignore = "slow: several seconds"]
fn runaway_scripts_are_stopped_and_write_nothing() {
    let cluster = Cluster::new_started(3);
    for runaway in [
        "local s = 'x' while true do s = s .. s end",
        "while true do pcall(string.rep, 'x', 2^30) end",
        "string.find(('a'):rep(100), ('a*'):rep(20) .. 'b')",
        "while true do redis.call('lpush', 'list', ('x'):rep(100000)) end",
        "string.find(('a'):rep(1e6), ('a?'):rep(1e6))",
        "local t = {} t[1] = t return cjson.encode(t)",
    ] {
        // The last script fails with an ordinary error, after which earlier writes would stay.
        let write = if runaway.contains("cjson") { "" } else { "redis.call('set', 'k', 1) " };
        let answer = eval(&cluster, 1, &format!("{write}{runaway}"));
        assert!(matches!(answer, RedisReply::Error(_)), "{runaway}: {answer:?}");
        assert_eq!(cluster.call(2, &[b"DBSIZE"]), RedisReply::Number(0), "{runaway}");
    }
    assert_eq!(eval(&cluster, 0, "return 7"), RedisReply::Number(7));
}

#[test]
fn scripts_cannot_reach_the_host_or_each_other() {
    let cluster = Cluster::new_started(1);
    for escape in [
        "return io",
        "return os",
        "return debug",
        "return require",
        "return loadstring",
        "return getfenv",
        "string.len = nil",
        "rawset(_G, 'left', 1)",
        "table.insert(redis, 1)",
        "getmetatable('').__index.len = nil",
        "setmetatable(_G, {})",
        "\x1bLua",
    ] {
        assert!(matches!(eval(&cluster, 0, escape), RedisReply::Error(_)), "{escape}");
    }
}

/// Members that ran the script themselves would disagree.
#[test]
fn a_script_runs_once_for_all_members() {
    let mut cluster = Cluster::new_started(3);
    let source = "local it = tostring({}) .. redis.call('time')[2] redis.call('set', 'k', it) \
                  return it";
    let value = eval(&cluster, 0, source);
    assert!(!matches!(value, RedisReply::Error(_)), "{value:?}");
    for at in 0..3 {
        cluster.kill(at);
        assert_eq!(cluster.call((at + 1) % 3, &[b"GET", b"k"]), value);
        cluster.start(at, "");
    }
}

#[test]
#[ignore = "slow: runs scripts up to their limits"]
fn a_script_beyond_a_limit_aborts_its_whole_transaction() {
    let cluster = Cluster::new_started(1);
    eval(&cluster, 0, "return 1");
    let mut client = Client::connect(cluster.members[0].clients, Duration::from_secs(30)).unwrap();
    client.call(&[b"MULTI"]).unwrap();
    client.call(&[b"SET", b"before", b"1"]).unwrap();
    for source in ["redis.call('set', 'k', 1)", "while true do end", "redis.call('incr', 'n')"] {
        client.call(&[b"EVAL", source.as_bytes(), b"0"]).unwrap();
    }
    let reply = client.call(&[b"EXEC"]).unwrap();
    let RedisReply::Error(text) = reply else { panic!("{reply:?}") };
    assert!(text.starts_with("EXECABORT") && text.contains("CPU"), "{text}");
    assert_eq!(cluster.call(0, &[b"DBSIZE"]), RedisReply::Number(0));
}

#[test]
fn a_closed_connection_does_not_block_behind_a_slow_script() {
    let cluster = Cluster::new_started(1);
    eval(&cluster, 0, "return 1");
    let mut worker = TcpStream::connect(cluster.members[0].clients).unwrap();
    worker.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let slow = "for i = 1, 2e7 do end return 'done'";
    worker.write_all(format!("EVAL \"{slow}\" 0\r\nBLPOP jobs 0\r\n").as_bytes()).unwrap();
    worker.shutdown(Shutdown::Write).unwrap();
    let mut replies = String::new();
    worker.read_to_string(&mut replies).unwrap();
    assert!(replies.contains("done") && replies.ends_with("*-1\r\n"), "{replies}");
}

#[test]
fn a_script_does_not_wait_for_the_end_of_another_clients_pipeline() {
    let cluster = Cluster::new_started(1);
    eval(&cluster, 0, "return 1");
    let mut producer = TcpStream::connect(cluster.members[0].clients).unwrap();
    producer.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let slow = "local n = redis.call('incr', 'n') \
                if redis.call('exists', 'stop') == 0 then for i = 1, 1e7 do end end return n";
    producer.write_all(format!("EVAL \"{slow}\" 0\r\n").repeat(100).as_bytes()).unwrap();
    let mut replies = BufReader::new(producer).lines().map(Result::unwrap);
    assert_eq!(replies.next().unwrap(), ":1");
    let done = eval(&cluster, 0, "redis.call('set', 'stop', 1) return redis.call('get', 'n') + 0");
    assert!(matches!(done, RedisReply::Number(..100)), "{done:?}");
    for n in 2..=100 {
        assert_eq!(replies.next().unwrap(), format!(":{n}"));
    }
}

#[test]
fn a_script_can_make_many_calls_and_search_long_strings() {
    let cluster = Cluster::new_started(1);
    let source = "for i = 1, 30000 do redis.call('set', i, i) end \
                  local removed = 0 \
                  for key in (('1,2,3,4,'):rep(10000)):gmatch('(%d+)%s*,') do \
                    removed = removed + redis.call('del', key, key .. ':logs') \
                  end return removed";
    // A script that is stopped for lack of a CPU has no effect, so it can be repeated.
    let reply =
        squall_harness::wait_for_value("enough CPU time", || match eval(&cluster, 0, source) {
            RedisReply::Error(text) if text.contains("waits for a CPU") => None,
            reply => Some(reply),
        });
    assert_eq!(reply, RedisReply::Number(4));
    assert_eq!(cluster.call(0, &[b"DBSIZE"]), RedisReply::Number(29_996));
}

/// A repeated script starts on the member's thread, and may have to start over on another.
#[test]
fn a_script_that_starts_over_writes_once() {
    let cluster = Cluster::new_started(1);
    eval(&cluster, 0, "return 1");
    let mut stream = TcpStream::connect(cluster.members[0].clients).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();

    let mut pipeline = String::new();
    for work in [
        "",
        "pcall(string.rep, 'x', 2)",
        "for i = 1, 2e6 do end",
        "local s = 'x' for i = 1, 20 do s = s .. s end",
    ] {
        let source = format!("local n = redis.call('incr', 'n') {work} return n");
        let hash = squall_raft_kv::script::load(source.as_bytes());
        cluster.call(0, &[b"SCRIPT", b"LOAD", source.as_bytes()]);
        pipeline += &format!("EVALSHA {hash} 0\r\n").repeat(4);
        pipeline += "INCR n\r\n";
    }
    stream.write_all(pipeline.as_bytes()).unwrap();

    let mut replies = BufReader::new(stream).lines();
    for count in 1..=pipeline.lines().count() {
        assert_eq!(replies.next().unwrap().unwrap(), format!(":{count}"));
    }
}

#[test]
fn scripts_of_several_groups_take_turns_with_the_large_allowance() {
    const SOURCE: &[u8] = b"local pages, text = {}, ('x'):rep(1e5) redis.call('incr', KEYS[1]) \
        for i = 1, 400 do text = text .. '.' pages[i] = text end \
        return redis.call('incr', KEYS[1])";
    const KEYS: [&[u8]; 4] = [b"a", b"b", b"c", b"d"];

    let mut cluster = Cluster::for_system("store", 1);
    cluster.start(0, "");
    for key in KEYS {
        cluster.call(0, &[b"DEL", key]);
    }

    let address = cluster.members[0].clients;
    let clients = KEYS.map(|key| {
        std::thread::spawn(move || {
            Client::connect(address, Duration::from_secs(30))?.call(&[b"EVAL", SOURCE, b"1", key])
        })
    });
    for client in clients {
        assert_eq!(client.join().unwrap().unwrap(), RedisReply::Number(2));
    }
}
