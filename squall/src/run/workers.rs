//! Workers that come with a queue, so that its tasks get done at once. Each is a process of its
//! own: it can be killed, and the others go on.

use std::fmt::Write;
use std::io::{self, Read};
use std::process;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use squall_queue::client::{Client, Reply};

use super::addresses::Ports;
use crate::exit::Failure;
use crate::page::members::Worker;

/// How many there are.
pub(super) const COUNT: usize = 3;
/// How long a task belongs to one of them. Tasks take much less.
const LEASE: Duration = Duration::from_secs(5);
/// How long one waits for a task in a request, and for the answer to that.
const WAIT: Duration = Duration::from_secs(20);
const WAIT_PATIENCE: Duration = Duration::from_secs(25);
/// How long it waits for other answers.
const PATIENCE: Duration = Duration::from_secs(2);
/// A task keeps a worker busy for as long as its payload says in `takesMs`, but never longer than
/// this: its lease must last.
const BUSY_MAX: Duration = Duration::from_secs(3);
/// Before it asks the next member.
const REST: Duration = Duration::from_millis(100);

/// Starts the workers of a queue with these members.
pub(super) fn start(system: &str, ports: &[Ports]) -> Result<Vec<Worker>, Failure> {
    let program = std::env::current_exe()?;
    let members = ports.iter().map(|ports| format!("http://127.0.0.1:{}", ports.doors[0]));
    let members = members.collect::<Vec<_>>().join(",");
    let start = |number| {
        let name = format!("worker-{number}");
        let args = ["run", system, "--work-as", &name, "--listen", &members, "--with-parent"];
        Worker::start(&name, program.clone(), args.map(Into::into).into())
    };
    Ok((1..=COUNT).map(start).collect::<io::Result<_>>()?)
}

/// Who they are, as lines for the terminal.
pub(super) fn listed(workers: &[Worker]) -> String {
    if workers.is_empty() {
        return String::new();
    }
    let mut text = "\nWorkers do every task at once:\n\n".to_owned();
    for (worker, process) in workers.iter().filter_map(|it| Some((it, it.process()?))) {
        writeln!(text, "  {}  process {process}", worker.name()).expect("a string takes it");
    }
    text
}

/// Does tasks under this name; if it has a parent, until standard input ends.
pub(super) fn work(name: &str, members: &[String], has_parent: bool) -> Result<u8, Failure> {
    if has_parent {
        thread::spawn(|| {
            io::stdin().read_to_end(&mut Vec::new()).ok();
            // Nobody waits for what it is doing: its lease runs out.
            process::exit(0);
        });
    }
    // Process 1 of a container receives only the signals that it has a handler for.
    thread::spawn(|| {
        crate::stop::wait();
        process::exit(0);
    });
    let mut client = Client::new(members.to_vec());
    let wanted = json!({
        "workerId": name, "leaseMs": LEASE.as_millis(), "waitMs": WAIT.as_millis(),
    });
    loop {
        match client.ask("/dequeue", Some(&wanted), WAIT_PATIENCE) {
            Ok(Reply { status: 200, body: task }) => finish(&mut client, &task),
            Ok(Reply { status: 204, .. }) => {}
            // The next member may know more.
            _ => thread::sleep(REST),
        }
    }
}

/// Does a task, and tells it until somebody has heard that: to say it twice does no harm.
fn finish(client: &mut Client, task: &Value) {
    let busy = Duration::from_millis(task["payload"]["takesMs"].as_u64().unwrap_or(0));
    thread::sleep(busy.min(BUSY_MAX));
    let (end, mut report) = outcome(task);
    report["lease"] = task["lease"]["token"].clone();
    let path = format!("/{end}/{}", task["id"].as_str().unwrap_or_default());
    while !matches!(client.ask(&path, Some(&report), PATIENCE), Ok(reply) if reply.status < 500) {
        thread::sleep(REST);
    }
}

/// What comes of a task, by its type.
fn outcome(task: &Value) -> (&'static str, Value) {
    let payload = &task["payload"];
    let result = match task["type"].as_str().unwrap_or_default() {
        "fail" => return ("fail", json!({ "error": "tasks of the type fail do that" })),
        "email" => json!({ "sent": true, "to": payload["to"] }),
        "image" => json!({ "processed": true, "url": payload["url"] }),
        "report" => json!({ "generated": true, "format": "pdf" }),
        _ => json!({ "result": "processed" }),
    };
    ("complete", json!({ "result": result }))
}
