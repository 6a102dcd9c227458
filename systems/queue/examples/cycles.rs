//! Measures the beanstalk port beside beanstalkd, in one run: `cycles SQUALL [SECONDS [PART]]`,
//! with the path of the binary. Needs `beanstalkd`.
//!
//! Prints one JSON object. A cycle is a job of 100 bytes that is put, reserved and deleted. Both
//! servers sync a job before they say that it is there (`-f 0`); squall also syncs who has it. Then
//! a million jobs wait on each: how much memory is that, and how much slower is a cycle than beside
//! a tenth of them?
#![allow(clippy::disallowed_methods, reason = "an example that measures needs a clock")]
#![allow(clippy::print_stdout, reason = "an example prints")]

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const PAIRS: usize = 5;
const PATIENCE: Duration = Duration::from_secs(10);
/// Jobs that wait, and how many of them are put together.
const MANY: usize = 1_000_000;
const BATCH: usize = 1_000;
const BODY: [u8; 100] = [b'x'; 100];

/// Servers that end with their owner.
struct Servers {
    children: Vec<Child>,
    address: SocketAddr,
}

impl Drop for Servers {
    fn drop(&mut self) {
        for child in &mut self.children {
            child.kill().ok();
            child.wait().ok();
        }
    }
}

/// Addresses on this machine that nobody uses.
fn addresses(count: usize) -> Vec<SocketAddr> {
    let open = || TcpListener::bind("127.0.0.1:0").expect("a free port");
    let held: Vec<_> = (0..count).map(|_| open()).collect();
    held.iter().map(|it| it.local_addr().expect("it has one")).collect()
}

fn start(command: &mut Command) -> Child {
    let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().expect("the server starts")
}

/// Members of squall. Clients ask the leader.
fn members(squall: &Path, count: usize, data: &Path) -> Servers {
    // At one time, or the same port may be given twice.
    let free = addresses(3 * count);
    let (peers, doors) = free.split_at(count);
    let name = |at: usize| format!("n{at}");
    let all = peers.iter().enumerate().map(|(at, peer)| format!("{}={peer}", name(at)));
    let all = all.collect::<Vec<_>>().join(",");
    let child = |at: usize| {
        let listen = format!("{},{}", doors[2 * at], doors[2 * at + 1]);
        let mut command = Command::new(squall);
        command.env("MAX_PENDING", (2 * MANY).to_string());
        command.args(["run", "queue", "--me", &name(at), "--members", &all, "--listen", &listen]);
        start(command.arg("--data").arg(data))
    };
    let children = (0..count).map(child).collect();
    let begin = Instant::now();
    // The leader answers soonest.
    let address = loop {
        assert!(begin.elapsed() < PATIENCE, "the members do not get ready");
        let took = |at: usize| {
            let address = doors[2 * at + 1];
            let mut client = Client::connect(address)?;
            (0..20).all(|_| client.cycle()).then_some(())?;
            let begin = Instant::now();
            (0..50).all(|_| client.cycle()).then(|| (begin.elapsed(), address))
        };
        let all: Option<Vec<_>> = (0..count).map(took).collect();
        if let Some((_, address)) = all.and_then(|all| all.into_iter().min()) {
            break address;
        }
        thread::sleep(Duration::from_millis(10));
    };
    Servers { children, address }
}

/// `sync_ms`: so often it syncs; 0: before every answer.
fn beanstalkd(data: &Path, sync_ms: &str) -> Servers {
    fs::create_dir_all(data).expect("a folder");
    let address = addresses(1)[0];
    let mut command = Command::new("beanstalkd");
    command.args(["-l", "127.0.0.1", "-p", &address.port().to_string(), "-f", sync_ms, "-b"]);
    let child = start(command.arg(data));
    let begin = Instant::now();
    while TcpStream::connect(address).is_err() {
        assert!(begin.elapsed() < PATIENCE, "beanstalkd does not get ready");
        thread::sleep(Duration::from_millis(1));
    }
    Servers { children: vec![child], address }
}

struct Client(BufReader<TcpStream>);

impl Client {
    fn connect(address: SocketAddr) -> Option<Self> {
        let stream = TcpStream::connect(address).ok()?;
        stream.set_nodelay(true).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).ok()?;
        Some(Self(BufReader::new(stream)))
    }

    /// The words of the answer; a body is read and forgotten.
    fn ask(&mut self, request: &[u8]) -> Option<Vec<String>> {
        self.0.get_mut().write_all(request).ok()?;
        let mut line = String::new();
        self.0.read_line(&mut line).ok()?;
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        if words.first()? == "RESERVED" {
            let mut body = vec![0; words.get(2)?.parse::<usize>().ok()? + 2];
            self.0.read_exact(&mut body).ok()?;
        }
        Some(words)
    }

    /// Puts a job, and does the next one.
    fn cycle(&mut self) -> bool {
        let put = [b"put 1 0 60 100\r\n", &BODY[..], b"\r\n"].concat();
        let done = self.ask(&put).filter(|words| words[0] == "INSERTED").and_then(|_| {
            let words = self.ask(b"reserve\r\n").filter(|words| words[0] == "RESERVED")?;
            self.ask(format!("delete {}\r\n", words[1]).as_bytes())
        });
        done.is_some_and(|words| words[0] == "DELETED")
    }
}

/// Cycles for each second.
fn load(address: SocketAddr, clients: usize, length: Duration) -> f64 {
    let stop = AtomicBool::new(false);
    let count: u32 = thread::scope(|scope| {
        let work = || {
            let mut client = Client::connect(address).expect("somebody is there");
            let mut count = 0;
            while !stop.load(Ordering::Relaxed) {
                assert!(client.cycle(), "a cycle has failed");
                count += 1;
            }
            count
        };
        let all: Vec<_> = (0..clients).map(|_| scope.spawn(work)).collect();
        thread::sleep(length);
        stop.store(true, Ordering::Relaxed);
        all.into_iter().map(|it| it.join().expect("no client fails")).sum()
    });
    f64::from(count) / length.as_secs_f64()
}

/// Puts so many jobs, in batches.
fn fill(address: SocketAddr, count: usize) {
    let put = [b"put 1000 0 60 100\r\n", &BODY[..], b"\r\n"].concat();
    let mut client = Client::connect(address).expect("somebody is there");
    for _ in 0..count / BATCH {
        client.0.get_mut().write_all(&put.repeat(BATCH)).expect("it is taken");
        for _ in 0..BATCH {
            let mut line = String::new();
            client.0.read_line(&mut line).expect("an answer");
            assert!(line.starts_with("INSERTED"), "{line}");
        }
    }
}

/// Memory of a process, in bytes.
fn memory(child: &Child) -> f64 {
    let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
    kilobytes.unwrap_or(f64::NAN) * 1_024.0
}

/// With a million waiting jobs: the memory for each, and the rate of cycles as a part of that of a
/// second server with a tenth of the jobs. They take turns, as the speed of a disk drifts.
fn crowd([few, many]: [Servers; 2], length: Duration) -> (f64, f64) {
    let before = memory(&many.children[0]);
    fill(few.address, MANY / 10);
    fill(many.address, MANY);
    let pair = |_| load(many.address, 64, length) / load(few.address, 64, length);
    let rate = median((0..PAIRS).map(pair).collect());
    ((memory(&many.children[0]) - before) / MANY as f64, rate)
}

/// Both servers with a million jobs.
fn crowds(squall: &Path, data: &Path, length: Duration) -> [String; 2] {
    let ours = crowd(["few", "many"].map(|name| members(squall, 1, &data.join(name))), length);
    // Nobody waits until a million jobs are synced one by one.
    let theirs = ["their-few", "their-many"].map(|name| beanstalkd(&data.join(name), "1000"));
    let theirs = crowd(theirs, length);
    let ratio = ours.0 / theirs.0;
    [
        format!("\"memory\":[{ratio:.3},{:.0},{:.0}]", ours.0, theirs.0),
        format!("\"crowd\":[{:.3},{:.3}]", ours.1, theirs.1),
    ]
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let Some(squall) = args.first() else { return println!("cycles SQUALL [SECONDS [PART]]") };
    let seconds = args.get(1).and_then(|text| text.parse().ok()).unwrap_or(3);
    let data: PathBuf = std::env::temp_dir().join(format!("squall-cycles-{}", std::process::id()));
    let is_asked = |part: &str| args.get(2).is_none_or(|asked| asked == part);
    let peer = beanstalkd(&data.join("beanstalkd"), "0");
    let mut said = Vec::new();
    for (name, count, clients) in [("alone", 1, 64), ("alone_one_client", 1, 1), ("three", 3, 64)] {
        if !is_asked(name) {
            continue;
        }
        let ours = members(Path::new(squall), count, &data.join(name));
        let length = Duration::from_secs(seconds);
        let pair = |_| (load(ours.address, clients, length), load(peer.address, clients, length));
        let pairs: Vec<_> = (0..PAIRS).map(pair).collect();
        let ratio = median(pairs.iter().map(|(ours, theirs)| ours / theirs).collect());
        let ours = median(pairs.iter().map(|(ours, _)| *ours).collect());
        let theirs = median(pairs.iter().map(|(_, theirs)| *theirs).collect());
        said.push(format!("\"{name}\":[{ratio:.3},{ours:.0},{theirs:.0}]"));
    }
    if is_asked("crowd") {
        said.extend(crowds(Path::new(squall), &data, Duration::from_secs(seconds)));
    }
    println!("{{{}}}", said.join(","));
    drop(peer);
    fs::remove_dir_all(data).ok();
}
