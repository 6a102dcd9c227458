//! Measures the memory, throughput, restart time and backup time of one member with many keys.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Instant;

use serde_json::Value;
use squall_raft_kv::client::{Client, RedisReply};

use crate::cluster::Cluster;
use crate::servers::{Server, TIMEOUT, redis_command, send_command, start_redis, wait_until};
use crate::{measure_paired_medians, run_redis_benchmark};

/// The number of connections that share the work of writing or reading all keys.
const CONNECTIONS: usize = 8;
/// The number of requests in flight per connection.
const PIPELINE: usize = 500;

/// Formats a key the way `redis-benchmark` does.
fn format_key(number: usize) -> Vec<u8> {
    format!("key:{number:012}").into_bytes()
}

/// Returns a key's request and the expected response. The value is the key's number, padded to 100
/// digits.
fn request_and_response(number: usize, writes: bool) -> [String; 2] {
    let (key, value) =
        (format!("$16\r\nkey:{number:012}\r\n"), format!("$100\r\n{number:0100}\r\n"));
    match writes {
        true => [format!("*3\r\n$3\r\nSET\r\n{key}{value}"), "+OK\r\n".to_owned()],
        false => [format!("*2\r\n$3\r\nGET\r\n{key}"), value],
    }
}

/// Writes all keys, or verifies that they all have their expected values.
fn write_or_verify_keys(address: SocketAddr, keys: usize, writes: bool) {
    let part = |first: usize| {
        let mut stream = TcpStream::connect(address).expect("the server is running");
        stream.set_read_timeout(Some(TIMEOUT)).expect("the socket is open");
        for from in (first * PIPELINE..keys).step_by(CONNECTIONS * PIPELINE) {
            let (mut requests, mut expected) = (Vec::new(), Vec::new());
            for number in from..keys.min(from + PIPELINE) {
                let [request, answer] = request_and_response(number, writes);
                requests.extend(request.bytes());
                expected.extend(answer.bytes());
            }
            stream.write_all(&requests).expect("the server accepts the requests");
            let mut answers = vec![0; expected.len()];
            stream.read_exact(&mut answers).expect("the server responds");
            assert!(
                answers == expected,
                "unexpected responses starting at key {from}: {}",
                answers.escape_ascii()
            );
        }
    };
    thread::scope(|scope| {
        (0..CONNECTIONS).for_each(|first| drop(scope.spawn(move || part(first))));
    });
}

/// Resident memory in bytes.
fn resident_bytes(server: &Server) -> f64 {
    let status = fs::read_to_string(format!("/proc/{}/status", server.child.id()));
    let line = status.ok().and_then(|it| Some(it.split_once("VmRSS:")?.1.to_owned()));
    let kilobytes = line.and_then(|rest| rest.split_whitespace().next()?.parse::<f64>().ok());
    kilobytes.unwrap_or(f64::NAN) * 1_024.0
}

fn time_in_seconds(action: impl FnOnce()) -> f64 {
    let begin = Instant::now();
    action();
    begin.elapsed().as_secs_f64()
}

pub(crate) fn measure_large_dataset(squall: &Path, data: &Path, keys: u32) -> Value {
    let count = keys as usize;
    let (mut ours, mut theirs) =
        (Cluster::start_store(squall, &data.join("old"), 1), start_redis(data, 1));
    let both = [ours.servers[0].address, theirs[0].address];
    both.iter().for_each(|address| write_or_verify_keys(*address, count, true));
    let memory = measure_paired_medians(1, || {
        [&ours.servers[0], &theirs[0]].map(|it| resident_bytes(it) / f64::from(keys))
    });
    let snapshot =
        measure_paired_medians(3, || measure_backups(squall, data, [ours.peers[0], both[1]]));
    let (backup, restore) = measure_export_and_restore(squall, data, both[0], count);
    let set =
        measure_paired_medians(3, || both.map(|it| run_redis_benchmark(it, "set", 16, count)));
    // These keys are spread over all groups.
    let answers = |at| {
        for key in (0..100).map(format_key) {
            wait_until(|| {
                matches!(send_command(at, &[b"GET", &key]), Some(RedisReply::Value(Some(_))))
            });
        }
    };
    [&mut ours.servers[0], &mut theirs[0]].into_iter().for_each(Server::kill);
    let restart = measure_paired_medians(1, || {
        let member = time_in_seconds(|| {
            ours.restart(0);
            answers(both[0]);
        });
        let redis = time_in_seconds(|| {
            theirs[0] = Server::start(&mut redis_command(data, both[1]), both[1]);
            answers(both[1]);
        });
        [member * 1e3, redis * 1e3]
    });
    serde_json::json!({
        "memory": memory, "set": set, "restart": restart, "backup": backup, "restore": restore,
        "snapshot": snapshot,
    })
}

/// Returns the milliseconds taken by `squall backup` and by `redis-cli --rdb`.
fn measure_backups(squall: &Path, data: &Path, [member, redis]: [SocketAddr; 2]) -> [f64; 2] {
    // By default, Redis waits 5 s for more replicas before it sends a snapshot.
    send_command(redis, &[b"CONFIG", b"SET", b"repl-diskless-sync-delay", b"0"]);
    let (mut ours, mut theirs) = (Command::new(squall), Command::new("redis-cli"));
    ours.args(["backup", "--at", &member.to_string()]);
    theirs.args(["-p", &redis.port().to_string(), "--rdb"]);
    [ours, theirs].map(|mut command| {
        let file = data.join("snapshot");
        command.arg(&file).stdout(Stdio::null()).stderr(Stdio::null());
        let taken =
            time_in_seconds(|| assert!(command.status().expect("the program starts").success()));
        fs::remove_file(file).expect("the snapshot was written");
        taken * 1e3
    })
}

/// Returns the seconds taken by an export during writes, and by restoring it into a new member.
fn measure_export_and_restore(
    squall: &Path,
    data: &Path,
    from: SocketAddr,
    keys: usize,
) -> (f64, f64) {
    let run = |verb: &str, at: SocketAddr| {
        let mut command = Command::new(squall);
        command.arg(verb).arg(data.join("keys.resp")).args(["--at", &at.to_string()]);
        time_in_seconds(|| {
            assert!(command.stdout(Stdio::null()).status().expect("squall starts").success());
        })
    };
    let is_done = AtomicBool::new(false);
    let backup = thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = Client::connect(from, TIMEOUT).expect("the server is running");
            for number in (0..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                client
                    .call(&[b"SET", &format_key(keys + number), b"new"])
                    .expect("the server responds");
            }
        });
        let backup = run("backup", from);
        is_done.store(true, Ordering::Relaxed);
        backup
    });
    let new = Cluster::start_store(squall, &data.join("new"), 1);
    let restore = run("restore", new.servers[0].address);
    write_or_verify_keys(new.servers[0].address, keys, false);
    (backup, restore)
}
