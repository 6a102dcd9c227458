//! External input to a `raft-kv` member: third-party clients, garbage and modified data files.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use squall_harness::{TIMEOUT, wait_for_value, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;
use crate::pipelines::StopOnDrop;
use crate::shell::CommandOutput;

/// A timeout that is shorter than a member's wait for a leader.
const SHORT_TIMEOUT: Duration = Duration::from_millis(800);

/// An ordinary program that uses the unmodified redis-py library.
const REDIS_PY: &str = r#"
import sys, redis
one, two = (int(port) for port in sys.argv[1:])
for protocol in (2, 3):
    a = redis.Redis(port=one, protocol=protocol)
    b = redis.Redis(port=two, protocol=protocol, decode_responses=True)
    assert a.ping()
    assert a.set("greeting", "hello") is True
    assert b.get("greeting") == "hello"
    assert a.set("greeting", "again", nx=True) is None
    assert a.set("none", "again", xx=True) is None
    assert a.execute_command("CAS", "greeting", "hello", "bye") == 1
    assert b.get("greeting") == "bye"
    with a.pipeline(transaction=False) as many:
        for n in range(100):
            many.set(f"k{n}", n).get(f"k{n}")
        answers = many.execute()
    assert answers == [it for n in range(100) for it in (True, str(n).encode())], answers
    assert b.delete("greeting", "nobody", *(f"k{n}" for n in range(100))) == 101
    assert a.get("greeting") is None
    assert a.info()["raft_role"] in ("leader", "follower")
    assert a.info()["role"] == "master"
    lock = a.lock("lock")
    assert lock.acquire(blocking=False) and not b.lock("lock").acquire(blocking=False)
    held = a.lock("held", timeout=20)
    assert held.acquire(blocking=False) and held.extend(30) and 45_000 < a.pttl("held") <= 50_000
    assert held.extend(9, replace_ttl=True) and a.pttl("held") <= 9_000
    assert held.reacquire() and 15_000 < a.pttl("held") <= 20_000
    held.release()
    a.rpush("jobs", "one"), a.hset("user", mapping={"name": "Ada"}), a.zadd("top", {"x": 1.5})
    assert list(b.blpop("jobs")) == ["jobs", "one"] and b.hgetall("user") == {"name": "Ada"}
    assert b.zrange("top", 0, -1, withscores=True) in ([("x", 1.5)], [["x", 1.5]])
    a.delete("user", "top")
    lock.release()
    assert b.lock("lock").acquire(blocking=False)
    b.delete("lock")
    assert a.pipeline().set("n", 1, ex=100).incr("n").ttl("n").execute() == [True, 2, 100]
    with a.pipeline() as many:
        many.watch("n")
        b.incr("n")
        many.multi()
        try:
            many.set("n", 0).execute()
        except redis.WatchError:
            pass
        else:
            raise AssertionError("a watched key has changed")
    assert b.get("n") == "3" and "n" in list(b.scan_iter("[m-o]")) and b.delete("n")
    try:
        a.pfadd("visitors", "ada")
    except redis.ResponseError as error:
        assert "unknown command" in str(error)
    else:
        raise AssertionError("HyperLogLog is not supported")
print("done")
"#;

#[test]
#[ignore = "needs redis-py and redis-cli"]
fn unmodified_redis_clients_work() {
    let cluster = Cluster::new_started(3);
    cluster.call(0, &[b"SET", b"warm", b"up"]);
    let ports: Vec<_> = cluster.addresses().iter().map(|it| it.port().to_string()).collect();
    let output = Command::new("python3").args(["-c", REDIS_PY, &ports[0], &ports[1]]).output();
    CommandOutput::from_output("redis-py", output.unwrap())
        .assert_code(0)
        .assert_stdout_contains("done");
    let cli = |port: &str, line: &str| {
        Command::new("redis-cli").args(["-p", port]).args(line.split(' ')).output()
    };
    let output = cli(&ports[2], "SET greeting hello").expect("redis-cli is installed");
    CommandOutput::from_output("SET", output).assert_code(0).assert_stdout_contains("OK");
    let output = cli(&ports[0], "GET greeting").unwrap();
    CommandOutput::from_output("GET", output).assert_code(0).assert_stdout_contains("hello");
}

#[test]
#[ignore = "needs valkey-glide"]
fn valkey_glide_connects_and_writes() {
    const PROGRAM: &str = r#"
import asyncio, sys, glide
async def main():
    address = glide.NodeAddress("127.0.0.1", int(sys.argv[1]))
    settings = glide.GlideClientConfiguration([address], request_timeout=30_000)
    client = await glide.GlideClient.create(settings)
    await client.set("color", "green")
    print(await client.get("color"))
    await client.close()
asyncio.run(main())
"#;
    let cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"warm", b"up"]);

    let port = cluster.addresses()[0].port().to_string();
    let output = Command::new("python3").args(["-c", PROGRAM, &port]).output().unwrap();
    CommandOutput::from_output("glide", output).assert_code(0).assert_stdout_contains("b'green'");
}

/// Sends `requests` in one write, and returns everything received until the member closes the
/// connection.
pub(crate) fn exchange_bytes(address: SocketAddr, requests: &[u8], ends: bool) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut half = stream.try_clone().unwrap();
    let mut heard = Vec::new();
    thread::scope(|scope| {
        scope.spawn(move || {
            half.write_all(requests).ok();
            if ends {
                half.shutdown(Shutdown::Write).unwrap();
            }
        });
        stream.read_to_end(&mut heard).unwrap();
    });
    heard
}

#[test]
#[ignore = "slow: several seconds"]
fn pipelined_requests_get_complete_responses() {
    let cluster = Cluster::new_started(3);
    let big = vec![b'x'; 1 << 20];
    cluster.wait_until_all_serve();
    cluster.call(0, &[b"SET", b"big", &big]);
    for member in &cluster.members {
        let address = member.clients;
        // The client pipelines its requests, and the responses exceed every buffer.
        let heard = exchange_bytes(address, &b"GET big\r\n".repeat(150), true);
        assert_eq!(heard.len(), 150 * (big.len() + "$1048576\r\n\r\n".len()));
        // More requests than a member accepts at once.
        let heard = exchange_bytes(address, &b"SET k v\r\nPING\r\n".repeat(15_000), true);
        assert_eq!(heard, b"+OK\r\n+PONG\r\n".repeat(15_000));
        // The member closes the connection after `QUIT`.
        assert_eq!(
            exchange_bytes(address, b"PING\r\nQUIT\r\nPING\r\n", false),
            b"+PONG\r\n+OK\r\n"
        );
        // Requests take effect in the order in which they were sent.
        let heard = exchange_bytes(
            address,
            &b"SET p old\r\nGET p\r\nSET p new\r\nDEL p\r\n".repeat(200),
            true,
        );
        let heard = String::from_utf8(heard).unwrap();
        assert_eq!(heard, "+OK\r\n$3\r\nold\r\n+OK\r\n:1\r\n".repeat(200));
        let long =
            [b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000000\r\n", &vec![b'x'; 9_000_000][..]].concat();
        let heard = exchange_bytes(address, &long, false);
        let says = "-ERR Protocol error: a value of 9000000 bytes exceeds the limit of 8388608\r\n";
        assert_eq!(String::from_utf8_lossy(&heard), says);
    }
}

#[test]
fn transaction_is_applied_and_http_post_is_ignored() {
    let cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"k", b"before"]);
    let address = cluster.members[0].clients;
    let heard = exchange_bytes(address, b"MULTI\r\nSET k after\r\nEXEC\r\nGET k\r\n", true);
    let heard = String::from_utf8_lossy(&heard).into_owned();
    assert_eq!(heard, "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n$5\r\nafter\r\n");
    let page = b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 12\r\n\r\nSET k page\n";
    assert_eq!(exchange_bytes(address, page, false), b"");
    assert_eq!(cluster.call(0, &[b"GET", b"k"]), RedisReply::Value(Some(b"after".to_vec())));
}

/// Invalid input for both ports: an HTTP request, an oversized request, a truncated request and
/// binary junk.
const GARBAGE: [&[u8]; 5] = [
    b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$999999999999\r\n",
    b"*2\r\n$3\r\nGET\r\n",
    &[0xff; 300],
    &[0; 300],
];

#[test]
fn garbage_on_either_port_is_harmless() {
    let mut cluster = Cluster::new_started(3);
    cluster.wait_until_all_serve();
    cluster.call(0, &[b"SET", b"k", b"before"]);
    let ports: Vec<SocketAddr> =
        cluster.members.iter().flat_map(|member| [member.clients, member.peers]).collect();
    for address in ports {
        for bytes in GARBAGE {
            let mut stream = TcpStream::connect(address).unwrap();
            // The member may close the connection before the write completes.
            stream.write_all(bytes).ok();
            stream.shutdown(Shutdown::Write).ok();
            stream.read_to_end(&mut Vec::new()).ok();
        }
    }
    for at in 0..3 {
        assert_eq!(cluster.call(at, &[b"GET", b"k"]), RedisReply::Value(Some(b"before".to_vec())));
        let child = cluster.members[at].child.as_mut().unwrap();
        assert_eq!(child.try_wait().unwrap(), None, "it lives");
    }
}

#[test]
fn idle_connections_do_not_lock_out_a_member() {
    let mut cluster = Cluster::new_started(3);
    cluster.wait_until_all_serve();
    cluster.call(0, &[b"SET", b"k", b"before"]);
    cluster.kill(2);
    let peers = [0, 1].map(|at: usize| cluster.members[at].peers);
    let silent: Vec<_> = peers.iter().cycle().take(160).map(TcpStream::connect).collect();
    cluster.start(2, "");
    assert_eq!(cluster.call(2, &[b"GET", b"k"]), RedisReply::Value(Some(b"before".to_vec())));
    assert!(silent.iter().all(Result::is_ok));
}

/// Runs a member that is expected to exit, and kills it if it does not.
pub(crate) fn run_until_exit(line: &str, mut command: Command) -> CommandOutput {
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let begin = Instant::now();
    while child.try_wait().unwrap().is_none() && begin.elapsed() < TIMEOUT {
        thread::sleep(Duration::from_millis(2));
    }
    child.kill().ok();
    CommandOutput::from_output(line, child.wait_with_output().unwrap())
}

impl Cluster {
    /// Runs a member that is expected to fail at startup.
    pub(crate) fn start_expecting_failure(&self, at: usize, flags: &str) -> CommandOutput {
        self.run_expecting_failure(&self.command_line(at, flags))
    }

    pub(crate) fn run_expecting_failure(&self, line: &str) -> CommandOutput {
        run_until_exit(line, self.shell.command(line))
    }

    /// Returns the path and contents of each of a member's files, except the lock file.
    fn read_files(&self, at: usize) -> Vec<(PathBuf, Vec<u8>)> {
        let files = fs::read_dir(self.data_dir(at)).unwrap().map(|file| file.unwrap().path());
        let mut files: Vec<_> = files.filter(|path| !path.ends_with("LOCK")).collect();
        files.sort();
        files.into_iter().map(|path| (path.clone(), fs::read(&path).unwrap())).collect()
    }

    /// Returns the path of the newest Raft log segment.
    fn newest_log_segment(&self, at: usize) -> PathBuf {
        let files = self.read_files(at).into_iter().map(|(path, _)| path);
        let is_log = |path: &PathBuf| {
            path.to_string_lossy().contains("raft")
                && path.extension().is_some_and(|it| it == "log")
        };
        files.filter(is_log).max().unwrap()
    }
}

/// Asserts that the command exited with `code` and a one-line error that contains `says`.
#[track_caller]
pub(crate) fn assert_refused(ended: &CommandOutput, code: i32, says: &str) {
    ended.assert_code(code);
    assert!(ended.stderr.contains(says), "{says:?} is not in {ended:#?}");
    assert_eq!(ended.stderr.lines().count(), 1, "{ended:#?}");
}

#[test]
fn data_directory_has_one_owner() {
    let mut cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"k", b"v"]);
    assert_refused(&cluster.start_expecting_failure(0, ""), 69, "is in use by process");
    cluster.kill(0);
    let before = cluster.read_files(0);
    let line = cluster.command_line(0, "").replace("--me n0", "--me n9").replace("n0=", "n9=");
    fs::rename(cluster.data_dir(0), cluster.shell.path("raft-kv/n9")).unwrap();
    assert_refused(
        &cluster.run_expecting_failure(&line),
        78,
        "this directory belongs to n0 of n0, not to n9 of n9",
    );
    fs::rename(cluster.shell.path("raft-kv/n9"), cluster.data_dir(0)).unwrap();
    assert_eq!(cluster.read_files(0), before);
}

#[test]
fn corrupt_files_are_reported_and_left_untouched() {
    let mut cluster = Cluster::new_started(1);
    for n in 0..40_u8 {
        cluster.call(0, &[b"SET", b"k", &[b'0' + n; 500]]);
    }
    cluster.kill(0);
    let log = cluster.newest_log_segment(0);
    let whole = fs::read(&log).unwrap();
    let refuse = |change: &dyn Fn(&mut Vec<u8>), says: &str| {
        let mut bytes = whole.clone();
        change(&mut bytes);
        fs::write(&log, bytes).unwrap();
        let before = cluster.read_files(0);
        assert_refused(&cluster.start_expecting_failure(0, ""), 65, says);
        let logs = |files: Vec<(PathBuf, Vec<u8>)>| -> Vec<_> {
            files
                .into_iter()
                .filter(|(path, _)| path.extension().is_some_and(|it| it == "log"))
                .collect()
        };
        assert_eq!(logs(cluster.read_files(0)), logs(before), "nothing was overwritten");
    };
    refuse(&|bytes| bytes[5_000] ^= 1, "damaged");
    refuse(&|bytes| bytes[8] = 9, "damaged header");
    refuse(&|bytes| bytes[..8].copy_from_slice(b"SQLite f"), "raft.00000001.log");
    fs::write(&log, &whole).unwrap();
    cluster.start(0, "");
    assert_eq!(cluster.call(0, &[b"GET", b"k"]), RedisReply::Value(Some(vec![b'0' + 39; 500])));
}

#[test]
fn directory_with_unrelated_files_is_left_untouched() {
    let cluster = Cluster::new(1);
    fs::create_dir_all(cluster.data_dir(0)).unwrap();
    for name in ["LOCK", "thesis.txt", "raft.00000001.log"] {
        let path = cluster.data_dir(0).join(name);
        fs::write(&path, "mine").unwrap();
        assert_refused(&cluster.start_expecting_failure(0, ""), 78, &format!("found {name},"));
        assert_eq!(fs::read(&path).unwrap(), b"mine");
        fs::remove_file(&path).unwrap();
        assert_eq!(fs::read_dir(cluster.data_dir(0)).unwrap().count(), 0, "nothing was put there");
    }
}

#[test]
fn invalid_member_lists_are_rejected() {
    let cluster = Cluster::new(1);
    for (members, flags, says) in [
        ("a=x:7,a=x:8", "", "a appears twice in --members"),
        ("a=x:7,b=x:7", "", "x:7 appears twice in --members"),
        ("a=x:0", "", "a needs a fixed port"),
        ("a=x", "", "is not a HOST:PORT address"),
        ("a", "", "expected a member as NAME=HOST:PORT"),
        ("../a=x:7", "", "invalid member name"),
        ("b=x:7", "", "--me a is not listed in --members: b"),
        ("a=x:7", "--recover c", "--recover c: unknown member; the members are a"),
    ] {
        let line = format!("run raft-kv --me a --members {members} {flags}");
        assert_refused(&cluster.run_expecting_failure(&line), 64, says);
    }
    assert_refused(
        &cluster.run_expecting_failure("run raft-kv --recover n7"),
        64,
        "the members are n1, n2, n3",
    );
}

#[test]
fn unwritable_data_directory_is_reported() {
    let cluster = Cluster::new(1);
    assert_refused(
        &cluster.start_expecting_failure(0, "--data /dev/null/nowhere"),
        74,
        "/dev/null/nowhere/n0",
    );
}

/// A member that loses its files also loses its votes and acknowledgements. It must not rejoin as
/// if it were new: together with a lagging member, it could form a majority that discards committed
/// entries.
#[test]
fn member_recovers_after_losing_its_files() {
    let mut cluster = Cluster::new_started(3);
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"before"])));
    cluster.kill(2);
    cluster.call(0, &[b"SET", b"k", b"precious"]);
    (0..2).for_each(|at| cluster.kill(at));
    fs::remove_dir_all(cluster.data_dir(1)).unwrap();
    cluster.start(2, "");
    let refused = cluster.start_expecting_failure(1, "--new-cluster");
    assert_refused(&refused, 78, "n1 has lost its data: n2 has a different directory");
    // The first attempt fails early, but later starts remember that recovery is needed.
    let taken = TcpListener::bind(cluster.members[1].clients).unwrap();
    assert_refused(&cluster.start_expecting_failure(1, "--recover n1"), 69, "cannot listen on");
    drop(taken);
    cluster.start(1, "");
    cluster.start(0, "");
    assert_eq!(cluster.call(1, &[b"GET", b"k"]), RedisReply::Value(Some(b"precious".to_vec())));
    // The member may serve requests before it counts toward a quorum again. Once it does, either of
    // the other two can be down.
    wait_until("its recovery to end", || match cluster.call(1, &[b"INFO"]) {
        RedisReply::Value(Some(info)) => !String::from_utf8(info).unwrap().contains("recovering"),
        other => panic!("{other:?}"),
    });
    for (away, value) in [(0, b"one"), (2, b"two")] {
        cluster.kill(away);
        cluster.call(1, &[b"SET", b"k", value]);
        cluster.start(away, "");
        assert_eq!(cluster.call(away, &[b"GET", b"k"]), RedisReply::Value(Some(value.to_vec())));
    }
}

#[test]
fn two_of_five_members_recover_at_once() {
    let mut cluster = Cluster::new_started(5);
    cluster.wait_until_all_serve();
    cluster.call(0, &[b"SET", b"k", b"before"]);
    (3..5).for_each(|at| cluster.kill(at));
    (3..5).for_each(|at| fs::remove_dir_all(cluster.data_dir(at)).unwrap());
    (3..5).for_each(|at| cluster.start(at, &format!("--recover n{at}")));
    for at in 3..5 {
        assert_eq!(cluster.call(at, &[b"GET", b"k"]), RedisReply::Value(Some(b"before".to_vec())));
        wait_until("its recovery to end", || match cluster.call(at, &[b"INFO"]) {
            RedisReply::Value(Some(info)) => {
                !String::from_utf8(info).unwrap().contains("recovering")
            }
            other => panic!("{other:?}"),
        });
    }
}

/// Two groups have used the same names and addresses. A member started with the wrong group's files
/// must not bring down the others, or cause advice to discard valid files.
#[test]
fn member_with_files_from_another_group_stays_isolated() {
    let mut cluster = Cluster::new_started(3);
    let dir = |name: &str| cluster.shell.path(name);
    let (current, first, own) = (dir("raft-kv"), dir("first"), dir("own"));
    let get = |cluster: &Cluster, at: usize| cluster.call(at, &[b"GET", b"k"]);
    // Make sure that all members have connected to each other.
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"first"])));
    (0..3).for_each(|at| cluster.kill(at));
    fs::rename(&current, &first).unwrap();
    (0..3).for_each(|at| cluster.start(at, "--new-cluster"));
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"second"])));
    (0..3).for_each(|at| cluster.kill(at));
    fs::rename(first.join("n0"), &own).unwrap();
    fs::rename(current.join("n0"), first.join("n0")).unwrap();
    fs::remove_dir_all(&current).unwrap();
    fs::rename(&first, &current).unwrap();
    (0..3).for_each(|at| cluster.start(at, ""));
    let value = RedisReply::Value(Some(b"first".to_vec()));
    assert_eq!((get(&cluster, 1), get(&cluster, 2)), (value.clone(), value.clone()));
    cluster.kill(0);
    fs::remove_dir_all(current.join("n0")).unwrap();
    fs::rename(&own, current.join("n0")).unwrap();
    cluster.start(0, "");
    wait_until("the right files to be taken", || get(&cluster, 0) == value);
}

/// A member whose list swaps two addresses connects to the wrong peers. The handshake names the
/// intended peer, so no member concludes that its files are invalid.
#[test]
fn swapped_peer_addresses_are_harmless() {
    let mut cluster = Cluster::new_started(3);
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"v"])));
    cluster.kill(0);
    let line = cluster.command_line(0, "");
    let [one, two] = [1, 2].map(|at: usize| cluster.members[at].peers.to_string());
    let mixed = line.replace(&one, "?").replace(&two, &one).replace('?', &two);
    cluster.start_with_command(0, cluster.shell.command(&mixed));
    // The member cannot reply, so it may never commit if its log is behind a new leader's.
    wait_until("it hears the leader", || match cluster.call(0, &[b"INFO"]) {
        RedisReply::Value(Some(info)) => String::from_utf8(info).unwrap().contains("raft_leader:n"),
        other => panic!("{other:?}"),
    });
    cluster.call(1, &[b"SET", b"k", b"w"]);
    cluster.call(2, &[b"SET", b"k", b"x"]);
    cluster.kill(0);
    // The order of the member list does not matter.
    let (head, tail) = line.split_once("n0=").unwrap();
    let (first, rest) = tail.split_once(',').unwrap();
    let (rest, flags) = rest.split_once(' ').unwrap();
    let turned = cluster.shell.command(&format!("{head}{rest},n0={first} {flags}"));
    cluster.start_with_command(0, turned);
    assert_eq!(cluster.call(0, &[b"GET", b"k"]), RedisReply::Value(Some(b"x".to_vec())));
}

/// The files of two members are deleted, but not those of the third. Its data may be valuable, so
/// the other two must not start a new group without it.
#[test]
#[ignore = "slow: several seconds"]
fn new_group_does_not_start_next_to_an_old_member() {
    let mut cluster = Cluster::new_started(3);
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"precious"])));
    (0..3).for_each(|at| cluster.kill(at));
    (0..2).for_each(|at| fs::remove_dir_all(cluster.data_dir(at)).unwrap());
    cluster.start(0, "--new-cluster");
    let mut command = cluster.shell.command(&cluster.command_line(1, "--new-cluster"));
    let mut child = squall_harness::ChildGuard::spawn(command.stderr(Stdio::piped()));
    let mut said = String::new();
    BufReader::new(child.stderr.take().unwrap()).read_line(&mut said).unwrap();
    assert!(said.contains("waiting for n2: a new group starts once all"), "{said:?}");
    cluster.members[1].child = Some(child);
    cluster.start(2, "");
    let mut child = cluster.members[1].child.take().unwrap();
    wait_until("it ends", || child.try_wait().unwrap().is_some());
    assert_eq!(child.wait().unwrap().code(), Some(78));
    let ended = cluster.start_expecting_failure(1, "");
    ended.assert_code(78);
    assert!(
        ended.stderr.contains("n1 has lost its data: n2 has a different directory"),
        "{ended:#?}"
    );
}

/// A clean shutdown records the state of the files, so later truncation or deletion is detected.
#[test]
fn truncated_or_missing_files_are_reported() {
    let mut cluster = Cluster::new_started(1);
    for n in 0..40_u8 {
        cluster.call(0, &[b"SET", b"k", &[b'0' + n; 500]]);
    }
    let mut child = cluster.members[0].child.take().unwrap();
    crate::process::signal(&child, "INT");
    assert_eq!(child.wait().unwrap().code(), Some(0));
    let before = cluster.read_files(0);
    let restore = |(path, bytes): &(PathBuf, Vec<u8>)| fs::write(path, bytes).unwrap();
    let log = cluster.newest_log_segment(0);
    for cut in [0, 100, 5_000, records_end_offset(&fs::read(&log).unwrap()) as u64 - 200] {
        fs::OpenOptions::new().write(true).open(&log).unwrap().set_len(cut).unwrap();
        assert_refused(&cluster.start_expecting_failure(0, ""), 65, "damaged data: log raft");
        before.iter().for_each(restore);
    }
    for name in ["vote", "member", "incarnation"] {
        let is_it = |path: &PathBuf| path.file_name().unwrap().to_string_lossy().starts_with(name);
        let (path, _) = before.iter().find(|(path, _)| is_it(path)).unwrap();
        fs::remove_file(path).unwrap();
        assert_refused(
            &cluster.start_expecting_failure(0, ""),
            65,
            &format!("damaged data: cell {name}"),
        );
        before.iter().for_each(restore);
    }
    cluster.start(0, "");
    assert_eq!(cluster.call(0, &[b"GET", b"k"]), RedisReply::Value(Some(vec![b'0' + 39; 500])));
}

/// Returns the offset at which a log's records end and its zero padding begins.
fn records_end_offset(log: &[u8]) -> usize {
    log.iter().rposition(|byte| *byte != 0).unwrap() + 1
}

/// Each sync records the length of the log, so truncation is detected unless the machine lost
/// power.
#[test]
fn log_truncated_after_a_kill_is_reported() {
    let mut cluster = Cluster::new_started(1);
    for n in 0..40_u8 {
        cluster.call(0, &[b"SET", b"k", &[b'0' + n; 500]]);
    }
    // The length is recorded after the write is acknowledged, but before the next request is
    // served.
    cluster.call(0, &[b"GET", b"k"]);
    cluster.kill(0);
    let log = cluster.newest_log_segment(0);
    let bytes = fs::read(&log).unwrap();
    let end = records_end_offset(&bytes);
    for cut in [1, 200, end / 2] {
        fs::write(&log, &bytes[..end - cut]).unwrap();
        assert_refused(&cluster.start_expecting_failure(0, ""), 65, "damaged data: log raft");
    }
    fs::write(&log, bytes).unwrap();
    cluster.start(0, "");
    assert_eq!(cluster.call(0, &[b"GET", b"k"]), RedisReply::Value(Some(vec![b'0' + 39; 500])));
}

#[test]
fn new_group_rejects_recover_and_starts_without_it() {
    let mut cluster = Cluster::new(3);
    (0..2).for_each(|at| cluster.start(at, ""));
    assert_refused(
        &cluster.start_expecting_failure(2, "--recover n2"),
        78,
        "n2 has nothing to recover",
    );
    cluster.start(2, "");
    cluster.call(2, &[b"SET", b"k", b"v"]);
}

/// A read sent while there is no leader is served by the next leader. It fails only if the election
/// takes too long.
#[test]
fn reads_survive_a_leader_crash() {
    let mut cluster = Cluster::new_started(3);
    let value = RedisReply::Value(Some(b"v".to_vec()));
    (0..3).for_each(|at| drop(cluster.call(at, &[b"SET", b"k", b"v"])));
    let leads = |at: &usize| match cluster.call(*at, &[b"INFO"]) {
        RedisReply::Value(Some(info)) => String::from_utf8(info).unwrap().contains("role:leader"),
        _ => false,
    };
    let leader = wait_for_value("a leader", || (0..3).find(leads));
    let other = cluster.members[(leader + 1) % 3].clients;
    let reads = AtomicU32::new(0);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let stop = StopOnDrop(&is_over);
        let reading = scope.spawn(|| {
            let mut client = Client::connect(other, TIMEOUT).unwrap();
            while !is_over.load(Ordering::Relaxed) {
                let asked = Instant::now();
                let answer = client.call(&[b"GET", b"k"]).unwrap();
                assert!(answer == value || asked.elapsed() > SHORT_TIMEOUT, "{answer:?}");
                if answer == value {
                    reads.fetch_add(1, Ordering::Relaxed);
                }
            }
        });
        let wait_for_reads = || {
            let goal = reads.load(Ordering::Relaxed) + 100;
            wait_until("reads", || reads.load(Ordering::Relaxed) > goal || reading.is_finished());
        };

        wait_for_reads();
        cluster.kill(leader);
        wait_for_reads();
        drop(stop);
        reading.join().unwrap();
    });
}

/// Writes beyond the group's capacity are delayed by backpressure instead of being rejected.
#[test]
fn concurrent_large_writes_are_all_accepted() {
    let cluster = Cluster::new_started(3);
    cluster.wait_until_all_serve();
    let value = [b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$262144\r\n", &[b'x'; 262_144][..], b"\r\n"];
    let requests = value.concat().repeat(16);
    thread::scope(|scope| {
        for client in 0..21 {
            let (address, requests) = (cluster.members[client % 3].clients, &requests);
            scope.spawn(move || {
                let heard = exchange_bytes(address, requests, true);
                assert_eq!(String::from_utf8_lossy(&heard), "+OK\r\n".repeat(16));
            });
        }
    });
}

/// A member whose disk fills up during writes exits, and the others continue.
#[test]
fn full_disk_affects_only_its_own_member() {
    let mut cluster = Cluster::new(3);
    let line = cluster.command_line(2, "");
    let mut command = Command::new("bash");
    command.args([
        "-c",
        "trap '' XFSZ; ulimit -f 500; exec \"$0\" $1",
        crate::shell::SQUALL,
        &line,
    ]);
    command.current_dir(cluster.shell.path(""));
    cluster.start_with_command(2, command);
    (0..2).for_each(|at| cluster.start(at, ""));
    let mut child = cluster.members[2].child.take().unwrap();
    let big = vec![b'x'; 1 << 20];
    wait_until("the third ends", || {
        cluster.call(0, &[b"SET", b"k", &big]);
        child.try_wait().unwrap().is_some()
    });
    assert_eq!(child.wait().unwrap().code(), Some(74));
    assert_eq!(cluster.call(1, &[b"SET", b"k", b"v"]), RedisReply::Text("OK".to_owned()));
}
