//! The queue's panel: the number of tasks in each state, and the task that each worker holds.

use std::time::Duration;

use serde_json::{Value, json};
use squall_cluster::{Client, Panel};

pub(super) const PANEL: Panel = Panel {
    name: "tasks",
    script: include_str!("../../panel/panel.js"),
    style: include_str!("../../panel/panel.css"),
    fetch: fetch_queue_state,
};

/// Timeout for a member's response.
const TIMEOUT: Duration = Duration::from_millis(800);
/// The routes that list the first 50 running tasks, and the first 50 running samples.
const RUNNING_TASKS_PATHS: [&str; 2] = ["/running?limit=50", "/samples/running?limit=50"];

/// Fetches the queue's state. Returns `None` if the member cannot provide it; the next request then
/// goes to the next member.
fn fetch_queue_state(client: &mut Client) -> Option<Value> {
    let mut known = |path| {
        let reply = client.request(path, None, TIMEOUT).ok()?;
        (reply.status == 200).then_some(reply.body)
    };
    let stats = known("/stats")?;
    let task = |task: &Value| {
        let (id, lease) = (&task["id"], &task["lease"]);
        json!({ "id": id, "worker": lease["workerId"], "attempt": lease["attempt"] })
    };
    let mut running = Vec::new();
    for path in RUNNING_TASKS_PATHS {
        running.extend(known(path)?["tasks"].as_array()?.iter().map(task));
    }
    Some(json!({
        "waiting": stats["pending"],
        "running": stats["processing"],
        "done": stats["completed"],
        "failed": stats["failed"],
        "held": running,
    }))
}
