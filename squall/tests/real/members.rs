//! Kills `raft-kv` members with real sockets and files while clients write. Only synced data
//! survives, because unsynced bytes are held in process memory.
//!
//! CI runs a few rounds. Use, for example, `cargo xtask rounds 200` for more (`ROUNDS`).

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use squall_check::linear::{self, NilRead, Options};
use squall_check::{Outcome, Verdict};
use squall_harness::{ChildGuard, TIMEOUT, free_address, wait_until};
use squall_history::History;
use squall_node::{Random, draw_key};
use squall_raft_kv::client::{Client, RedisReply};
use squall_raft_kv::workload::{Load, RunningLoad};

use crate::shell::Shell;

/// Returns the number of rounds: `$ROUNDS` if it is set, or else `usual`.
pub(crate) fn round_count(usual: u64) -> u64 {
    std::env::var("ROUNDS").ok().and_then(|text| text.parse().ok()).unwrap_or(usual)
}

/// A cluster of member processes whose data survives restarts.
pub(crate) struct Cluster {
    system: &'static str,
    /// The members are killed before their directory is removed.
    pub(crate) members: Vec<Member>,
    pub(crate) shell: Shell,
}

pub(crate) struct Member {
    pub(crate) clients: SocketAddr,
    pub(crate) peers: SocketAddr,
    pub(crate) child: Option<ChildGuard>,
}

impl Cluster {
    pub(crate) fn new(count: usize) -> Self {
        Self::for_system("raft-kv", count)
    }

    pub(crate) fn for_system(system: &'static str, count: usize) -> Self {
        let member = |_| Member { clients: free_address(), peers: free_address(), child: None };
        Self { system, shell: Shell::new(), members: (0..count).map(member).collect() }
    }

    pub(crate) fn new_started(count: usize) -> Self {
        let mut cluster = Self::new(count);
        (0..count).for_each(|at| cluster.start(at, ""));
        cluster
    }

    /// Returns the command line that starts a member.
    pub(crate) fn command_line(&self, at: usize, flags: &str) -> String {
        let all = self.members.iter().enumerate();
        let all: Vec<_> = all.map(|(at, it)| format!("n{at}={}", it.peers)).collect();
        let (system, clients) = (self.system, self.members[at].clients);
        format!("run {system} --me n{at} --members {} --listen {clients} {flags}", all.join(","))
    }

    pub(crate) fn start(&mut self, at: usize, flags: &str) {
        let command = self.shell.command(&self.command_line(at, flags));
        self.start_with_command(at, command);
    }

    pub(crate) fn start_with_command(&mut self, at: usize, mut command: Command) {
        self.members[at].child = Some(ChildGuard::spawn(command.stderr(Stdio::null())));
    }

    /// Starts a member and appends its standard error to a log file that is kept across restarts.
    pub(crate) fn start_logged(&mut self, at: usize, mut command: Command) {
        let log = self.shell.path(&format!("log-{at}"));
        let log = fs::OpenOptions::new().create(true).append(true).open(log).unwrap();
        self.members[at].child = Some(ChildGuard::spawn(command.stderr(log)));
    }

    /// Returns the contents of a member's log file.
    pub(crate) fn read_log(&self, at: usize) -> String {
        self.shell.read(&format!("log-{at}"))
    }

    pub(crate) fn kill(&mut self, at: usize) {
        self.members[at].child = None;
    }

    pub(crate) fn addresses(&self) -> Vec<SocketAddr> {
        self.members.iter().map(|member| member.clients).collect()
    }

    fn start_load(&self, clients: u64, seed: u64) -> RunningLoad {
        let timeout = Duration::from_secs(2);
        Load { members: self.addresses(), clients, keys: 8, seed, patience: timeout }.start()
    }

    pub(crate) fn data_dir(&self, at: usize) -> PathBuf {
        self.shell.path(&format!("raft-kv/n{at}"))
    }

    /// Waits until every member has joined and knows the leader. A write needs only a majority.
    pub(crate) fn wait_until_all_serve(&self) {
        for at in 0..self.members.len() {
            self.call(at, &[b"DEL", b"absent"]);
        }
    }

    /// Retries a request to a member until the response is not an error.
    pub(crate) fn call(&self, at: usize, parts: &[&[u8]]) -> RedisReply {
        let mut answer = None;
        wait_until("an answer", || {
            let client = Client::connect(self.members[at].clients, TIMEOUT);
            answer = client.and_then(|mut client| client.call(parts)).ok();
            answer.as_ref().is_some_and(|answer| !matches!(answer, RedisReply::Error(_)))
        });
        answer.unwrap()
    }
}

fn check_history(history: &History) -> Outcome {
    let options = Options { nil_read: NilRead::Initial, ..Options::lin_kv() };
    linear::check(history, &options)
}

#[track_caller]
pub(crate) fn assert_history_holds(history: &History) {
    let outcome = check_history(history);
    assert_eq!(outcome.verdict, Verdict::Held, "{}", outcome.explain());
}

#[test]
fn members_killed_under_load_lose_nothing() {
    let mut cluster = Cluster::new_started(3);
    let load = cluster.start_load(6, 1);
    let mut random = Random::new(draw_key(1, 0, 0, 0));
    for round in 0..round_count(5) {
        let before = load.writes();
        wait_until("writes go on", || load.writes() > before + 30);
        // Every third round kills all members, like a power failure: only the data on disk
        // survives.
        let one = random.pick(&[0, 1, 2]).copied();
        let struck = if round % 3 == 2 { vec![0, 1, 2] } else { one.into_iter().collect() };
        struck.iter().for_each(|&at| cluster.kill(at));
        struck.iter().for_each(|&at| cluster.start(at, ""));
    }
    let before = load.writes();
    wait_until("writes go on", || load.writes() > before + 30);
    assert_history_holds(&load.stop());
}

/// Negative control: the load generator and the checker detect the loss of acknowledged writes.
#[test]
fn clients_detect_lost_data() {
    let mut cluster = Cluster::new_started(3);
    let load = cluster.start_load(3, 2);
    wait_until("writes", || load.writes() > 100);
    (0..3).for_each(|at| cluster.kill(at));
    (0..3).for_each(|at| fs::remove_dir_all(cluster.data_dir(at)).unwrap());
    (0..3).for_each(|at| cluster.start(at, "--new-cluster"));
    assert_eq!(check_history(&load.stop()).verdict, Verdict::Broken);
}

/// A single member is its own majority, so everything that it acknowledges must be on its disk.
#[test]
fn nothing_is_acknowledged_after_a_failed_sync() {
    for number in 1..=round_count(5) {
        let mut cluster = Cluster::new(1);
        cluster.start(0, &format!("--fail-sync {number}"));
        let load = cluster.start_load(4, number);
        let mut child = cluster.members[0].child.take().unwrap();
        wait_until("it ends", || child.try_wait().unwrap().is_some());
        assert_eq!(child.wait().unwrap().code(), Some(74), "sync {number}");
        cluster.start(0, "");
        assert_history_holds(&load.stop());
    }
}

/// One member's disk fails, at a different sync each round. The others continue, and the member
/// rejoins.
#[test]
fn member_exits_and_rejoins_after_a_disk_failure() {
    let mut cluster = Cluster::new(3);
    (0..2).for_each(|at| cluster.start(at, ""));
    let load = cluster.start_load(4, 7);
    for number in 1..=round_count(3) {
        cluster.start(2, &format!("--fail-sync {}", number * 7));
        let mut child = cluster.members[2].child.take().unwrap();
        wait_until("it ends", || child.try_wait().unwrap().is_some());
        let before = load.writes();
        wait_until("the others go on", || load.writes() > before + 10);
    }
    cluster.start(2, "");
    assert_history_holds(&load.stop());
}

/// A system call made by a member, as recorded by strace.
struct Syscall {
    begin: f64,
    end: f64,
    text: String,
}

fn parse_syscalls(text: &str) -> Vec<Syscall> {
    // Lines have the form `PID TIME CALL <SECONDS>`. The two halves of an interrupted call are
    // matched by thread id.
    let mut open: std::collections::BTreeMap<&str, (f64, String)> = Default::default();
    let mut all = Vec::new();
    for line in text.lines() {
        let Some((thread, rest)) = line.split_once(' ') else { continue };
        let Some((time, what)) = rest.trim_start().split_once(' ') else { continue };
        let time: f64 = time.parse().unwrap();
        if let Some(what) = what.strip_suffix(" <unfinished ...>") {
            open.insert(thread, (time, what.to_owned()));
            continue;
        }
        let (begin, head) = match what.starts_with("<... ") {
            true => open.remove(thread).unwrap_or_default(),
            false => (time, String::new()),
        };
        let took = what.rsplit_once('<').and_then(|(_, it)| it.strip_suffix('>')?.parse().ok());
        let took: f64 = took.unwrap_or(0.0);
        all.push(Syscall { begin, end: begin + took, text: head + what });
    }
    all
}

#[test]
#[ignore = "needs strace"]
fn a_write_is_acknowledged_after_a_majority_has_synced_it() {
    let mut cluster = Cluster::new(3);
    for at in 0..3 {
        let mut command = Command::new("strace");
        let kinds = "trace=fdatasync,write,pwrite64,writev,pwritev,sendto";
        command.args(["-f", "-ttt", "-T", "-s", "100000", "-e", kinds, "-o", &format!("s{at}")]);
        let line = cluster.command_line(at, "--with-parent");
        let member = cluster.shell.command(&line);
        command.arg(member.get_program()).args(member.get_args());
        command.current_dir(cluster.shell.path("")).stdin(Stdio::piped());
        cluster.start_with_command(at, command);
    }
    cluster.call(0, &[b"SET", b"warm", b"up"]);
    assert_eq!(
        cluster.call(0, &[b"SET", b"k", b"a-rare-value"]),
        RedisReply::Text("OK".to_owned())
    );
    for member in &mut cluster.members {
        // Closing standard input stops the member, and strace exits with it.
        let mut child = member.child.take().unwrap();
        drop(child.stdin.take());
        child.wait().unwrap();
    }
    let logs: Vec<_> =
        (0..3).map(|at| parse_syscalls(&cluster.shell.read(&format!("s{at}")))).collect();
    let is_ack = |call: &&Syscall| call.text.contains("\"+OK\\r\\n\"");
    let acknowledged = logs[0].iter().rfind(is_ack).expect("an answer").begin;
    let synced = |log: &&Vec<Syscall>| {
        let to_disk =
            |call: &&Syscall| call.text.starts_with("pwrite") && call.text.contains("a-rare-value");
        let written = log.iter().find(to_disk).map_or(f64::MAX, |call| call.end);
        let covers = |call: &Syscall| call.begin >= written && call.end < acknowledged;
        log.iter().any(|call| call.text.contains("fdatasync") && covers(call))
    };
    assert!(logs.iter().filter(synced).count() >= 2);
}

#[test]
fn data_and_backups_are_private_to_their_owner() {
    let cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"key", b"secret"]);
    cluster.shell.run(&format!("backup saved --at {}", cluster.addresses()[0])).assert_code(0);
    let files = fs::read_dir(cluster.data_dir(0)).unwrap().map(|it| it.unwrap().path());
    for path in files.chain([cluster.data_dir(0), cluster.shell.path("saved")]) {
        let mode = std::os::unix::fs::MetadataExt::mode(&path.metadata().unwrap());
        assert_eq!(mode & 0o077, 0, "{}", path.display());
    }
}

#[test]
fn a_rescue_ignores_a_damaged_log_only_on_request() {
    let mut cluster = Cluster::new_started(2);
    for value in ["damaged value", "later value", "last value"] {
        cluster.call(0, &[b"SET", b"key", value.as_bytes()]);
    }
    (0..2).for_each(|at| cluster.kill(at));
    for path in fs::read_dir(cluster.data_dir(0)).unwrap().map(|it| it.unwrap().path()) {
        let mut bytes = fs::read(&path).unwrap_or_default();
        if let Some(at) = bytes.windows(13).position(|it| it == b"damaged value") {
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    let [first, second] = [0, 1].map(|at| cluster.data_dir(at).display().to_string());
    let line = format!("backup saved --data {first} --data {second}");
    let refused = cluster.shell.run(&line);
    assert!(refused.assert_code(65).stderr.contains("--skip-lost"), "{refused:?}");
    cluster.shell.run(&format!("{line} --skip-lost")).assert_code(0);
    assert!(fs::read(cluster.shell.path("saved")).unwrap().windows(4).any(|it| it == b"last"));
}
