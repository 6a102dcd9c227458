//! Measures what a page that looks costs a busy cluster: `watched SQUALL [SECONDS]`, with the path
//! of the binary.
//!
//! Members serve 50 clients by turns alone and while somebody asks their page for news 30 times a
//! second, as a browser does. Prints one JSON object: `ratio` is the median, over all pairs, of the
//! writes while somebody looks for each write while nobody does.
#![allow(clippy::disallowed_methods, reason = "an example that measures needs a clock")]
#![allow(clippy::print_stdout, reason = "an example prints")]

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use squall_raft_kv::client::Client;

const CLIENTS: usize = 50;
const PAIRS: usize = 15;
const PATIENCE: Duration = Duration::from_secs(10);
/// A page draws 30 pictures a second.
const LOOK_EVERY: Duration = Duration::from_millis(33);

/// The cluster, which ends with its owner.
struct Cluster {
    child: Child,
    page: String,
    /// What the page asks of those who look at it.
    key: String,
    clients: Vec<SocketAddr>,
}

impl Cluster {
    /// Starts it, and reads from its output where everything is.
    fn start(squall: &str, data: &str) -> Self {
        let mut command = Command::new(squall);
        command.args(["run", "raft-kv", "--port", "0", "--page", "0", "--data", data]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().expect("squall starts");
        let output = BufReader::new(child.stdout.take().expect("it is piped"));
        let (mut page, mut key, mut clients) = (String::new(), String::new(), Vec::new());
        for line in output.lines().map_while(Result::ok) {
            if let Some((address, rest)) = line.split_once("/?key=") {
                page = address.trim_start_matches("http://").to_owned();
                key = rest.split(' ').next().unwrap_or_default().to_owned();
            }
            if let Some((_, rest)) = line.split_once("redis-cli -p ") {
                let port = rest.split_whitespace().next().and_then(|port| port.parse().ok());
                clients.push(SocketAddr::from((Ipv4Addr::LOCALHOST, port.expect("a port"))));
            }
            if clients.len() == 3 {
                break;
            }
        }
        Self { child, page, key, clients }
    }

    /// Asks for everything that has happened since there were so many rows. Gives their new number.
    fn look(&self, rows: usize) -> usize {
        let mut stream = TcpStream::connect(&self.page).expect("the page is there");
        let Self { page, key, .. } = self;
        let request = format!(
            "GET /rows?rows={rows} HTTP/1.1\r\nhost: {page}\r\nx-squall-key: {key}\r\n\
             connection: close\r\n\r\n"
        );
        let mut answer = String::new();
        let asked = stream.write_all(request.as_bytes());
        asked.and_then(|()| stream.read_to_string(&mut answer)).expect("an answer");
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        rows + answer.matches("[\"").count()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Writes a second, and how often somebody has looked meanwhile.
fn load(cluster: &Cluster, is_watched: bool, length: Duration) -> (f64, u32) {
    let stop = AtomicBool::new(false);
    let is_over = || stop.load(Ordering::Relaxed);
    thread::scope(|scope| {
        let write = |number: usize| {
            let address = cluster.clients[number % cluster.clients.len()];
            let mut client = Client::connect(address, PATIENCE).expect("somebody is there");
            let key = format!("key:{number}");
            let mut count = 0_u32;
            while !is_over() {
                client.ask(&[b"SET", key.as_bytes(), &[b'x'; 100]]).expect("an answer");
                count += 1;
            }
            count
        };
        let watch = || {
            let (mut rows, mut looks) = (0, 0);
            while is_watched && !is_over() {
                rows = cluster.look(rows);
                looks += 1;
                thread::sleep(LOOK_EVERY);
            }
            looks
        };
        let watcher = scope.spawn(watch);
        let clients: Vec<_> =
            (0..CLIENTS).map(|number| scope.spawn(move || write(number))).collect();
        thread::sleep(length);
        stop.store(true, Ordering::Relaxed);
        let count: u32 = clients.into_iter().map(|it| it.join().expect("no client fails")).sum();
        let looks = watcher.join().expect("the page answers");
        (f64::from(count) / length.as_secs_f64(), looks)
    })
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let Some(squall) = args.first() else {
        println!("watched SQUALL [SECONDS]");
        return;
    };
    let seconds = args.get(1).and_then(|text| text.parse().ok()).unwrap_or(1);
    let length = Duration::from_secs(seconds);
    let data = std::env::temp_dir().join(format!("squall-watched-{}", std::process::id()));
    let cluster = Cluster::start(squall, &data.display().to_string());
    load(&cluster, true, length);
    let pair = |number: usize| {
        // Whoever comes second has the warmer machine.
        let first = number.is_multiple_of(2);
        let (one, other) = (load(&cluster, first, length), load(&cluster, !first, length));
        if first { (one, other) } else { (other, one) }
    };
    let pairs: Vec<_> = (0..PAIRS).map(pair).collect();
    let ratio = median(pairs.iter().map(|((watched, _), (alone, _))| watched / alone).collect());
    let alone = median(pairs.iter().map(|(_, (alone, _))| *alone).collect());
    let looks = median(pairs.iter().map(|((_, looks), _)| f64::from(*looks)).collect());
    let looks = looks / length.as_secs_f64();
    println!("{{\"ratio\":{ratio:.3},\"alone\":{alone:.0},\"looks\":{looks:.0}}}");
    drop(cluster);
    fs::remove_dir_all(data).ok();
}
