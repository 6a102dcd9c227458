//! The workers that start with a queue, so that its tasks are processed right away. Each is a
//! separate process and can be killed without affecting the others.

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

/// The number of workers.
pub(super) const COUNT: usize = 3;
/// The duration of a worker's lease on a task. Tasks take much less time.
const LEASE: Duration = Duration::from_secs(5);
/// How long a dequeue request waits for a task, and the timeout for that request.
const WAIT: Duration = Duration::from_secs(20);
const WAIT_TIMEOUT: Duration = Duration::from_secs(25);
/// The timeout for all other requests.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Upper bound on the working time that a payload requests with `takesMs`, so that the lease does
/// not expire.
const BUSY_MAX: Duration = Duration::from_secs(3);
/// The delay before retrying with the next member.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Starts the workers for the queue members that listen on `ports`.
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

/// Formats the list of workers for the terminal.
pub(super) fn listed(workers: &[Worker]) -> String {
    if workers.is_empty() {
        return String::new();
    }
    let mut text = "\nThese workers process tasks as they arrive:\n\n".to_owned();
    for (worker, process) in workers.iter().filter_map(|it| Some((it, it.process()?))) {
        writeln!(text, "  {}  process {process}", worker.name())
            .expect("writing to a string cannot fail");
    }
    text
}

/// Processes tasks as worker `name`. With a parent process, exits when standard input closes.
pub(super) fn work(name: &str, members: &[String], has_parent: bool) -> Result<u8, Failure> {
    if has_parent {
        thread::spawn(|| {
            io::stdin().read_to_end(&mut Vec::new()).ok();
            // Exit without finishing the current task; its lease will expire.
            process::exit(0);
        });
    }
    // PID 1 in a container receives only the signals for which it has a handler.
    thread::spawn(|| {
        crate::stop::wait();
        process::exit(0);
    });
    let mut client = Client::new(members.to_vec());
    let wanted = json!({
        "workerId": name, "leaseMs": LEASE.as_millis(), "waitMs": WAIT.as_millis(),
    });
    loop {
        match client.ask("/dequeue", Some(&wanted), WAIT_TIMEOUT) {
            Ok(Reply { status: 200, body: task }) => finish(&mut client, &task),
            Ok(Reply { status: 204, .. }) => {}
            // Retry with the next member.
            _ => thread::sleep(RETRY_DELAY),
        }
    }
}

/// Runs a task and reports its result, retrying until a member responds. The report is idempotent.
fn finish(client: &mut Client, task: &Value) {
    let busy = Duration::from_millis(task["payload"]["takesMs"].as_u64().unwrap_or(0));
    thread::sleep(busy.min(BUSY_MAX));
    let (end, mut report) = outcome(task);
    report["lease"] = task["lease"]["token"].clone();
    let path = format!("/{end}/{}", task["id"].as_str().unwrap_or_default());
    while !matches!(client.ask(&path, Some(&report), TIMEOUT), Ok(reply) if reply.status < 500) {
        thread::sleep(RETRY_DELAY);
    }
}

/// Returns the simulated result of a task, based on its type.
fn outcome(task: &Value) -> (&'static str, Value) {
    let payload = &task["payload"];
    let result = match task["type"].as_str().unwrap_or_default() {
        "fail" => return ("fail", json!({ "error": "tasks of type 'fail' always fail" })),
        "email" => json!({ "sent": true, "to": payload["to"] }),
        "image" => json!({ "processed": true, "url": payload["url"] }),
        "report" => json!({ "generated": true, "format": "pdf" }),
        _ => json!({ "result": "processed" }),
    };
    ("complete", json!({ "result": result }))
}
