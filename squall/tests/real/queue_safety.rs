//! Requests that must not make the queue run a task early, twice at once, or under another's ID.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::http_requests::{send, start_single_member, wait_until_ready};

fn post(queue: SocketAddr, path: &str, body: &Value) -> (u16, Value) {
    send(queue, &format!("POST {path} {body}"), "").unwrap()
}

/// Adds a task, and returns its ID.
fn add_task(queue: SocketAddr) -> String {
    let task = json!({ "type": "a", "payload": 1, "maxRetries": 9 });
    post(queue, "/task", &task).1["taskId"].as_str().unwrap().to_owned()
}

#[test]
fn a_restored_queue_does_not_reuse_task_ids() {
    let (mut cluster, queue) = start_single_member("queue", "/stats");
    let saved = add_task(queue);
    cluster.shell.run(&format!("backup saved --at {}", cluster.members[0].peers)).assert_code(0);
    let mut issued = vec![saved.clone(), add_task(queue)];

    // The second restore of the same backup must also avoid the IDs of the first.
    for data in ["first", "second"] {
        cluster.kill(0);
        cluster.shell.run(&format!("restore saved --data {data} --members n0")).assert_code(0);
        cluster.start(0, &format!("--data {data}"));
        wait_until_ready(queue, "/stats");
        let id = add_task(queue);
        assert!(!issued.contains(&id), "{id}");
        issued.push(id);
    }

    // Replaying the log assigns the same IDs again.
    cluster.kill(0);
    cluster.start(0, "--data second");
    wait_until_ready(queue, "/stats");
    let status = |id: &String| send(queue, &format!("GET /task/{id}"), "").unwrap().0;
    assert_eq!(issued.iter().map(status).collect::<Vec<_>>(), [200, 404, 404, 200]);
}

/// Waits for a task, and returns its lease.
fn take_task(queue: SocketAddr, worker: &str, lease_ms: u64) -> Value {
    let wanted = json!({ "workerId": worker, "leaseMs": lease_ms, "waitMs": 20_000 });
    let (status, mut task) = post(queue, "/dequeue", &wanted);
    assert_eq!(status, 200);
    task["lease"].take()
}

#[test]
fn a_worker_whose_lease_has_expired_cannot_end_the_next_attempt() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let id = add_task(queue);
    let expired = take_task(queue, "slow", 1);
    take_task(queue, "current", 600_000);

    for verb in ["heartbeat", "fail", "complete"] {
        for report in [json!({}), json!({ "workerId": "slow" }), json!({ "lease": expired })] {
            assert_eq!(post(queue, &format!("/{verb}/{id}"), &report).0, 409, "{verb} {report}");
        }
    }
    assert_eq!(post(queue, &format!("/complete/{id}"), &json!({ "workerId": "current" })).0, 200);
}

#[test]
fn another_worker_cannot_end_a_first_attempt() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let path = format!("/complete/{}", add_task(queue));
    take_task(queue, "current", 600_000);
    let complete = |worker: &str| post(queue, &path, &json!({ "workerId": worker })).0;
    assert_eq!([complete("from-before-a-restore"), complete("current")], [409, 200]);
}

#[test]
fn a_report_needs_no_lease_while_none_has_expired() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let id = add_task(queue);
    for outcome in ["fail", "complete"] {
        take_task(queue, "w", 600_000);
        for verb in ["heartbeat", outcome] {
            assert_eq!(post(queue, &format!("/{verb}/{id}"), &json!({})).0, 200, "{verb}");
        }
    }
}

#[test]
fn a_schedule_that_cannot_be_honored_is_refused() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    let add = |name: &str, value: Value| {
        post(queue, "/task", &json!({ "type": "a", "payload": { "delay": 5 }, name: value }))
    };

    let names = "delay delayMs delay_seconds DELAY dealy runAt run_at runat startTime executeAfter \
                 executeat exectueAt scheduledFor notBefore eta countdown cron publishAt dueDate";
    for name in names.split(' ') {
        let (status, body) = add(name, json!(60));
        assert_eq!(status, 400, "{name}");
        assert!(body["error"].as_str().unwrap().contains(name), "{body}");
    }
    for time in [5_000_u64, 1_900_000_000, 1_900_000_000_000_000, 1_900_000_000_000_000_000] {
        assert_eq!(add("executeAt", json!(time)).0, 400, "{time}");
    }
    let (_, refusal) = add("executeAt", json!("2030-01-01T00:00:00Z"));
    assert!(refusal["error"].as_str().unwrap().contains("milliseconds"), "{refusal}");
    assert_eq!(add("options", json!({ "delay": 5_000 })).0, 400);
    assert_eq!(post(queue, "/task?delay=5", &json!({ "type": "a", "payload": 1 })).0, 400);
    let with_header = |header: &str| {
        send(queue, r#"POST /task {"type": "a", "payload": 1}"#, &format!("{header}: 60\r\n"))
    };
    assert_eq!(with_header("X-Delay").unwrap().0, 400);
    assert_eq!(send(queue, "GET /stats", "").unwrap().1["pending"], 0);

    assert_eq!(with_header("X-Request-Start").unwrap().0, 202);
    for name in ["createdAt", "timestamp", "format", "metadata", "relay", "sender", "runId"] {
        assert_eq!(add(name, json!(60)).0, 202, "{name}");
    }
    assert_eq!([add("delay", json!(0)).0, add("executeAt", json!(0)).0], [202, 202]);

    let lease = take_task(queue, "w", 600_000);
    let fail = |name: &str| post(queue, "/fail/task-1", &json!({ "lease": lease, name: 60 })).0;
    assert_eq!([fail("retryAfter"), fail("runTime")], [400, 200]);
}

#[test]
fn a_requeue_does_not_run_a_scheduled_task_early() {
    let (_cluster, queue) = start_single_member("queue", "/stats");
    post(queue, "/task", &json!({ "type": "later", "payload": 1, "executeAt": 4e12 }));
    post(queue, "/task", &json!({ "type": "now", "payload": 1, "maxRetries": 1 }));
    post(queue, "/fail/task-2", &json!({ "lease": take_task(queue, "w", 600_000) }));

    let requeue = |id: &str| send(queue, &format!("POST /dlq/{id}/requeue"), "").unwrap();
    assert_eq!(requeue("task-1").0, 404);
    assert_eq!(requeue("task-2"), (200, json!({ "taskId": "task-2", "status": "pending" })));
    assert_eq!(post(queue, "/dequeue", &json!({ "type": "later" })).0, 204);
}
