//! The demo worker that `squall run queue` starts. It only pretends to work, so it takes only
//! sample tasks.

use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::client::{Client, Reply};
use crate::http::SAMPLES_PATH;

/// The duration of a worker's lease on a task. Tasks take much less time.
const LEASE: Duration = Duration::from_secs(5);
/// How long a dequeue request waits for a task, and the timeout for that request.
const DEQUEUE_WAIT: Duration = Duration::from_secs(20);
const DEQUEUE_TIMEOUT: Duration = Duration::from_secs(25);
/// The timeout for all other requests.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Upper bound on the working time that a payload requests with `takesMs`, so that the lease does
/// not expire.
const WORK_TIME_MAX: Duration = Duration::from_secs(3);
/// The delay before retrying with the next member.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Processes sample tasks until the process is stopped.
pub(super) fn run_worker(name: &str, members: &[String]) -> ! {
    let mut client =
        Client::new(members.iter().map(|url| format!("{url}{SAMPLES_PATH}")).collect());
    let wanted = json!({
        "workerId": name, "leaseMs": LEASE.as_millis(), "waitMs": DEQUEUE_WAIT.as_millis(),
    });
    loop {
        match client.request("/dequeue", Some(&wanted), DEQUEUE_TIMEOUT) {
            Ok(Reply { status: 200, body: task }) => process_task(&mut client, &task),
            Ok(Reply { status: 204, .. }) => {}
            // Retry with the next member.
            _ => thread::sleep(RETRY_DELAY),
        }
    }
}

/// Runs a task and reports its result, retrying until a member responds. The report is idempotent.
fn process_task(client: &mut Client, task: &Value) {
    let busy = Duration::from_millis(task["payload"]["takesMs"].as_u64().unwrap_or(0));
    thread::sleep(busy.min(WORK_TIME_MAX));
    let (end, mut report) = simulate_task(task);
    report["lease"] = task["lease"]["token"].clone();
    let path = format!("/{end}/{}", task["id"].as_str().unwrap_or_default());
    while !matches!(client.request(&path, Some(&report), TIMEOUT), Ok(reply) if reply.status < 500)
    {
        thread::sleep(RETRY_DELAY);
    }
}

/// Returns the simulated result of a task, based on its type.
fn simulate_task(task: &Value) -> (&'static str, Value) {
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
