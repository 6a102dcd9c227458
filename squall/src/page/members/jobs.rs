//! Polls a queue's state for pages: the task count in each state, and the task that each worker
//! holds.

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use squall_queue::client::Client;

use super::cluster::Cluster;
use super::lock;

/// The polling interval while a page is open.
const ASKED_EVERY: Duration = Duration::from_millis(150);
/// Timeout for a member's response.
const TIMEOUT: Duration = Duration::from_millis(800);
/// The route that lists the first 50 running tasks.
const RUNNING: &str = "/running?limit=50";

/// Keeps [`Cluster::tasks`] up to date while a page is open.
pub(super) fn follow(cluster: Arc<Mutex<Cluster>>) {
    thread::spawn(move || {
        let members = lock(&cluster).members.iter().map(|it| it.launch.clients).collect::<Vec<_>>();
        let mut client = Client::new(members.iter().map(|at| format!("http://{at}")).collect());
        loop {
            thread::sleep(ASKED_EVERY);
            if lock(&cluster).is_watched()
                && let Some(tasks) = ask(&mut client)
            {
                lock(&cluster).tasks = tasks;
            }
        }
    });
}

/// Fetches the queue's state. Returns `None` if the member cannot provide it; the next request then
/// goes to the next member.
fn ask(client: &mut Client) -> Option<Value> {
    let mut known = |path| {
        let reply = client.ask(path, None, TIMEOUT).ok()?;
        (reply.status == 200).then_some(reply.body)
    };
    let (stats, running) = (known("/stats")?, known(RUNNING)?);
    let task = |task: &Value| {
        let (id, lease) = (&task["id"], &task["lease"]);
        json!({ "id": id, "worker": lease["workerId"], "attempt": lease["attempt"] })
    };
    let running: Vec<_> = running["tasks"].as_array()?.iter().map(task).collect();
    Some(json!({
        "waiting": stats["pending"],
        "running": stats["processing"],
        "done": stats["completed"],
        "failed": stats["failed"],
        "held": running,
    }))
}
