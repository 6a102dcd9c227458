//! Injects kills, pauses, partitions, full disks and failed syncs into `raft-kv` members in random
//! order, while clients write. Also tests how each fault appears to clients and in the log.
//!
//! CI runs a few rounds. Use `cargo xtask faults` for more (`ROUNDS`, `SEED`).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use squall_harness::{free_port, wait_until};
use squall_history::Kind;
use squall_node::{Random, draw_key};
use squall_raft_kv::client::{Client, RedisReply};
use squall_raft_kv::workload::Load;

use crate::members::{Cluster, assert_history_holds, round_count};
use crate::process::signal;
use crate::proxy::TcpProxy;
use crate::shell::Shell;

/// Client timeout. Members respond to every request within ten seconds, if only to report an
/// unknown outcome.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(15);
const MEMBER_COUNT: usize = 3;

/// A preloaded library that makes a member's system calls fail while a trigger file exists. On a
/// full disk, only the space freed since it filled up is available.
const SHIM: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

static int fails(const char *name, int error) {
    const char *path = getenv(name);
    if (!path || access(path, F_OK)) return 0;
    errno = error;
    return 1;
}
#define SYNC(name) \
    int name(int fd) { \
        int (*next)(int) = (int (*)(int))dlsym(RTLD_NEXT, #name); \
        return fails("SYNCS_FAIL", EIO) ? -1 : next(fd); \
    }
#define RESERVED (4 << 20)
static long left;
static int is_reserved;
static int is_refused(int fd, long from, long length) {
    struct stat file;
    if (!fstat(fd, &file) && file.st_blocks * 512L >= from + length) return 0;
    if (!fails("DISK_IS_FULL", ENOSPC)) {
        left = 0;
        is_reserved |= length == RESERVED;
        return 0;
    }
    if (length > left) return 1;
    left -= length;
    is_reserved |= length == RESERVED;
    return 0;
}
#define RESERVE(name, offset) \
    int name(int fd, int mode, offset from, offset length) { \
        int (*next)(int, int, offset, offset) = \
            (int (*)(int, int, offset, offset))dlsym(RTLD_NEXT, #name); \
        return is_refused(fd, from, length) ? -1 : next(fd, mode, from, length); \
    }
int unlink(const char *path) {
    int (*next)(const char *) = (int (*)(const char *))dlsym(RTLD_NEXT, "unlink");
    const char *name = strrchr(path, '/');
    int done = next(path);
    if (!done && name && !strcmp(name, "/SPARE") && is_reserved) {
        left += RESERVED;
        is_reserved = 0;
    }
    return done;
}
SYNC(fsync)
SYNC(fdatasync)
RESERVE(fallocate, off_t)
RESERVE(fallocate64, off64_t)
"#;

/// Three members with links that can be cut and disks that can fail.
struct FaultyCluster {
    cluster: Cluster,
    /// The proxy for each directed link, keyed by sender and receiver.
    proxies: BTreeMap<(usize, usize), TcpProxy>,
    shim: PathBuf,
}

impl FaultyCluster {
    /// Starts the cluster.
    fn new() -> Self {
        let cluster = Cluster::new(MEMBER_COUNT);
        let shim = build_shim(&cluster.shell);
        let pairs = (0..MEMBER_COUNT).flat_map(|from| (0..MEMBER_COUNT).map(move |to| (from, to)));
        let wire =
            |(from, to): (usize, usize)| ((from, to), TcpProxy::new(0, cluster.members[to].peers));
        let proxies = pairs.filter(|(from, to)| from != to).map(wire).collect();
        let mut stage = Self { cluster, proxies, shim };
        (0..MEMBER_COUNT).for_each(|at| stage.start(at));
        stage
    }

    /// Returns the path of the trigger file that enables the fault `what` on a member.
    fn trigger_file(&self, what: &str, at: usize) -> PathBuf {
        self.cluster.shell.path(&format!("{what}-{at}"))
    }

    fn start(&mut self, at: usize) {
        let mut line = self.cluster.command_line(at, "");
        for (other, member) in self.cluster.members.iter().enumerate() {
            if let Some(wire) = self.proxies.get(&(at, other)) {
                line = line.replace(&member.peers.to_string(), &wire.address.to_string());
            }
        }
        let mut command = self.cluster.shell.command(&line);
        command.env("LD_PRELOAD", &self.shim);
        command.env("SYNCS_FAIL", self.trigger_file("syncs-fail", at));
        command.env("DISK_IS_FULL", self.trigger_file("disk-is-full", at));
        self.cluster.start_logged(at, command);
    }

    /// Waits for a leader and returns its index.
    fn leader(&self) -> usize {
        let mut leader = None;
        wait_until("a leader", || {
            leader = (0..MEMBER_COUNT).find(|&at| self.info_field(at, "raft_role") == "leader");
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Returns a field of a member's `INFO` response, or an empty string if the member does not
    /// respond.
    fn info_field(&self, at: usize, name: &str) -> String {
        let client = Client::connect(self.cluster.members[at].clients, Duration::from_secs(2));
        let Ok(RedisReply::Value(Some(info))) = client.and_then(|mut it| it.call(&[b"INFO"]))
        else {
            return String::new();
        };
        let info = String::from_utf8(info).unwrap();
        let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.unwrap_or_default().to_owned()
    }

    /// Sends a request to a member, without retrying.
    fn call_once(&self, at: usize, parts: &[&[u8]]) -> RedisReply {
        let client = Client::connect(self.cluster.members[at].clients, CLIENT_TIMEOUT);
        client.and_then(|mut client| client.call(parts)).expect("every request has an end")
    }

    fn signal(&self, at: usize, name: &str) {
        if let Some(child) = &self.cluster.members[at].child {
            signal(child, name);
        }
    }
}

fn build_shim(shell: &Shell) -> PathBuf {
    let (source, shim) = (shell.path("shim.c"), shell.path("shim.so"));
    fs::write(&source, SHIM).unwrap();
    let mut command = Command::new("cc");
    command.args(["-shared", "-fPIC", "-o"]).args([&shim, &source]).arg("-ldl");
    let built = command.stderr(Stdio::inherit()).status().expect("a C compiler is installed");
    assert!(built.success(), "the shim does not compile");
    shim
}

/// Waits for the duration of a fault.
fn sleep_during_fault(time: Duration) {
    let begin = Instant::now();
    wait_until("time to pass", || begin.elapsed() >= time);
}

/// Returns whether an error message indicates a client timeout.
fn is_client_timeout(error: &str) -> bool {
    error.contains("os error 11") || error.contains("timed out")
}

const FAULTS: [&str; 5] = ["kill", "pause", "cut", "full disk", "failed sync"];

/// Injects a fault into the `struck` members, then heals it.
fn inject_and_heal(stage: &mut FaultyCluster, fault: &str, struck: &[usize], random: &mut Random) {
    let time = Duration::from_millis(100 + random.below(1_100));
    match fault {
        "kill" => {
            struck.iter().for_each(|&at| stage.cluster.kill(at));
            sleep_during_fault(time / 4);
            struck.iter().for_each(|&at| stage.start(at));
        }
        "pause" => {
            struck.iter().for_each(|&at| stage.signal(at, "STOP"));
            sleep_during_fault(time);
            struck.iter().for_each(|&at| stage.signal(at, "CONT"));
        }
        "cut" => {
            // Cut one direction or both.
            let ways = random.below(3);
            for ((from, to), wire) in &stage.proxies {
                let is_out = struck.contains(from) && ways != 1;
                wire.set_cut(is_out || struck.contains(to) && ways != 2);
            }
            sleep_during_fault(time);
            stage.proxies.values().for_each(|wire| wire.set_cut(false));
        }
        "full disk" => {
            let full: Vec<_> =
                struck.iter().map(|&at| stage.trigger_file("disk-is-full", at)).collect();
            full.iter().for_each(|path| drop(File::create(path).unwrap()));
            // Members preallocate disk space, so write enough to use it up.
            let ballast = vec![b'x'; 300_000];
            for _ in 0..20 {
                let at = usize::try_from(random.below(MEMBER_COUNT as u64)).unwrap();
                let client = Client::connect(stage.cluster.members[at].clients, CLIENT_TIMEOUT);
                // The member may still be starting.
                let Ok(mut client) = client else { continue };
                let answer = client.call(&[b"SET", b"ballast", &ballast]);
                assert!(!answer.is_err_and(|error| is_client_timeout(&error.to_string())));
            }
            sleep_during_fault(time / 2);
            full.iter().for_each(|path| fs::remove_file(path).unwrap());
        }
        _ => {
            let fail: Vec<_> =
                struck.iter().map(|&at| stage.trigger_file("syncs-fail", at)).collect();
            fail.iter().for_each(|path| drop(File::create(path).unwrap()));
            // A member that writes stops by itself. One with nothing to write is killed before it
            // reports a failure.
            sleep_during_fault(time / 4);
            struck.iter().for_each(|&at| stage.cluster.kill(at));
            fail.iter().for_each(|path| fs::remove_file(path).unwrap());
            struck.iter().for_each(|&at| stage.start(at));
        }
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn members_under_any_faults_lose_nothing_and_answer_every_request() {
    let mut stage = FaultyCluster::new();
    let seed = std::env::var("SEED").ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    let mut random = Random::new(draw_key(seed, 0, 0, 0));
    stage.cluster.call(0, &[b"SET", b"warm", b"up"]);
    let members = stage.cluster.addresses();
    let load = Load { members, clients: 6, keys: 8, seed, patience: CLIENT_TIMEOUT }.start();
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for round in 0..round_count(10) {
        // The first five rounds cover every fault, so that CI's short runs do too.
        let nth = if round < 5 { round } else { random.below(5) };
        let fault = FAULTS[usize::try_from(nth).unwrap()];
        *counts.entry(fault).or_default() += 1;
        let first = usize::try_from(random.below(MEMBER_COUNT as u64)).unwrap();
        let struck = match random.below(6) {
            0 => vec![0, 1, 2],
            1 => vec![first, (first + 1) % MEMBER_COUNT],
            _ => vec![first],
        };
        inject_and_heal(&mut stage, fault, &struck, &mut random);
        for at in 0..MEMBER_COUNT {
            let child = stage.cluster.members[at].child.as_mut();
            let ended = child.and_then(|child| child.try_wait().unwrap());
            assert_eq!(ended, None, "n{at} after {fault}: {}", stage.cluster.read_log(at));
        }
        // Sometimes skip the wait, so that the next fault hits before the members have recovered.
        if random.below(3) > 0 {
            let before = load.writes();
            wait_until("writes go on", || load.writes() > before + 20);
        }
    }
    let history = load.stop();
    let errors = history.events.iter().filter(|event| event.kind == Kind::Info);
    let errors: Vec<String> =
        errors.filter_map(|event| Some(format!("{:?}", event.error.as_ref()?))).collect();
    let endless = errors.iter().filter(|text| is_client_timeout(text)).count();
    let is_write = |f: &str| f != "read";
    let writes = history.events.iter().filter(|it| it.kind == Kind::Ok && is_write(&it.f));
    println!(
        "seed {seed}: {counts:?}; acknowledged writes: {}, unknown outcomes: {}, requests without \
         an end: {endless}",
        writes.count(),
        errors.len()
    );
    assert_eq!(endless, 0, "{errors:?}");
    assert_history_holds(&history);
    println!("lost writes: 0");
}

/// When both followers' disks are full, nothing can be committed and writes fail immediately.
#[test]
fn writes_are_refused_while_most_disks_are_full() {
    let stage = FaultyCluster::new();
    stage.cluster.wait_until_all_serve();
    stage.cluster.call(0, &[b"SET", b"k", b"v"]);
    let leader = stage.leader();
    let others: Vec<usize> = (0..MEMBER_COUNT).filter(|&at| at != leader).collect();
    let full: Vec<_> = others.iter().map(|&at| stage.trigger_file("disk-is-full", at)).collect();
    full.iter().for_each(|path| drop(File::create(path).unwrap()));
    let long = vec![b'x'; 300_000];
    let mut refused = 0;
    for _ in 0..60 {
        match stage.call_once(leader, &[b"SET", b"long", &long]) {
            RedisReply::Error(text) => {
                assert_eq!(text, "CLUSTERDOWN the disks of too many members are full");
                refused += 1;
            }
            answer => assert_eq!((answer, refused), (RedisReply::Text("OK".to_owned()), 0)),
        }
    }
    assert!(refused > 20, "{refused}");
    // Commands that free space are still accepted.
    let removed = stage.cluster.call(leader, &[b"DEL", b"long"]);
    assert_eq!(removed, RedisReply::Number(1));
    for &at in &others {
        let is_full = |line: &str| line.contains(" is full");
        wait_until("it is reported", || stage.cluster.read_log(at).lines().any(is_full));
        assert_eq!(stage.cluster.read_log(at).lines().filter(|line| is_full(line)).count(), 1);
    }
    full.iter().for_each(|path| fs::remove_file(path).unwrap());
    stage.cluster.call(leader, &[b"SET", b"long", &long]);
}

/// A value that does not fit even in the followers' reserved space blocks all later entries until
/// the leader changes.
#[test]
#[ignore = "slow: several seconds"]
fn oversized_value_does_not_prevent_freeing_space() {
    let stage = FaultyCluster::new();
    stage.cluster.wait_until_all_serve();
    stage.cluster.call(0, &[b"SET", b"k", b"v"]);
    let leader = stage.leader();
    for at in (0..MEMBER_COUNT).filter(|&at| at != leader) {
        drop(File::create(stage.trigger_file("disk-is-full", at)).unwrap());
    }
    let long = vec![b'x'; 6 << 20];
    wait_until("it is refused", || match stage.call_once(leader, &[b"SET", b"long", &long]) {
        RedisReply::Error(text) => text.contains("the disks of too many members are full"),
        _ => false,
    });
    assert_eq!(stage.cluster.call(leader, &[b"DEL", b"k"]), RedisReply::Number(1));
}

/// A leader that loses its followers fails requests promptly instead of letting them time out.
#[test]
fn isolated_leader_steps_down_and_returns_an_error() {
    let stage = FaultyCluster::new();
    stage.cluster.wait_until_all_serve();
    stage.cluster.call(0, &[b"SET", b"k", b"v"]);
    let leader = stage.leader();
    for ((from, to), wire) in &stage.proxies {
        wire.set_cut(*from == leader || *to == leader);
    }
    let mut text = String::new();
    wait_until("it hears nobody", || match stage.call_once(leader, &[b"SET", b"k", b"w"]) {
        RedisReply::Error(error) => {
            text = error;
            true
        }
        _ => false,
    });
    assert!(text.contains("replaced before the outcome") || text.contains("no leader"), "{text}");
    stage.proxies.values().for_each(|wire| wire.set_cut(false));
}

/// A follower has the wrong address for the leader, so it receives the leader's messages but cannot
/// reply.
#[test]
fn member_reports_that_it_cannot_reach_the_leader() {
    let mut stage = FaultyCluster::new();
    stage.cluster.wait_until_all_serve();
    stage.cluster.call(0, &[b"SET", b"k", b"v"]);
    let leader = stage.leader();
    let (at, port) = ((leader + 1) % MEMBER_COUNT, free_port());
    stage.cluster.kill(at);
    // Nothing listens on this port.
    stage.proxies.get_mut(&(at, leader)).unwrap().address.set_port(port);
    stage.start(at);
    wait_until("it hears the leader", || !stage.info_field(at, "raft_leader").is_empty());
    for request in [&[&b"GET"[..], b"k"][..], &[b"SET", b"k", b"w"]] {
        let answer = stage.call_once(at, request);
        let RedisReply::Error(text) = answer else { panic!("{answer:?}") };
        assert!(text.starts_with("CLUSTERDOWN") && text.contains("cannot connect"), "{text}");
    }
    let name = format!("n{leader}");
    let lines =
        |says: &str| stage.cluster.read_log(at).lines().filter(|line| line.contains(says)).count();
    let (lost, back) =
        (format!("no connection to {name} "), format!("reconnected to {name} after"));
    wait_until("it is reported", || lines(&lost) > 0);
    let _found = TcpProxy::new(port, stage.cluster.members[leader].peers);
    stage.cluster.call(at, &[b"SET", b"k", b"w"]);
    wait_until("it is reported, too", || lines(&back) > 0);
    assert_eq!((lines(&lost), lines(&back)), (1, 1));
}

/// A copy of a member's files is started elsewhere. The other members see a newer incarnation and
/// reject the original from then on.
#[test]
fn member_reports_that_its_files_were_used_elsewhere() {
    let mut stage = FaultyCluster::new();
    (0..MEMBER_COUNT).for_each(|at| drop(stage.cluster.call(at, &[b"SET", b"k", b"v"])));
    let at = (stage.leader() + 1) % MEMBER_COUNT;
    wait_until("all links are up", || stage.proxies.values().all(TcpProxy::has_connections));
    // If the original wrote anything more, the others would reject the copy as outdated instead.
    stage.signal(at, "STOP");
    let copy = stage.cluster.shell.path(&format!("copy/n{at}"));
    fs::create_dir_all(&copy).unwrap();
    for file in fs::read_dir(stage.cluster.data_dir(at)).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
    let line = stage.cluster.command_line(at, "--data copy");
    let own = [&stage.cluster.members[at].peers, &stage.cluster.members[at].clients];
    let line = own.into_iter().fold(line, |line, address| {
        line.replace(&address.to_string(), &format!("127.0.0.1:{}", free_port()))
    });
    let mut command = stage.cluster.shell.command(&line);
    let mut other = command.spawn().unwrap();
    wait_until("both peers have dropped the original for the copy", || {
        assert_eq!(other.try_wait().unwrap(), None, "the copy has exited");
        stage.proxies.iter().all(|(&(from, _), proxy)| from != at || !proxy.has_connections())
    });
    other.kill().unwrap();
    other.wait().unwrap();
    stage.signal(at, "CONT");
    wait_until("both peers reject the original", || {
        stage.cluster.read_log(at).matches("it rejected this member").count() >= 2
    });
    let answer = stage.call_once(at, &[b"GET", b"k"]);
    let RedisReply::Error(text) = answer else { panic!("{answer:?}") };
    assert!(text.starts_with("CLUSTERDOWN"), "{text}");
    stage.cluster.kill(at);
    stage.start(at);
    // The original files lack the state that the newer incarnation acknowledged.
    let is_old = |line: &str| line.contains("has an old copy of its data");
    wait_until("it says why it ends", || stage.cluster.read_log(at).lines().any(is_old));
}
