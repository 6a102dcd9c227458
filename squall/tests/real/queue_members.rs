//! Kills queue members with real sockets and files while clients add tasks and workers process
//! them. Only synced data survives.
//!
//! CI runs a few rounds. Use, for example, `cargo xtask rounds 100` for more (`ROUNDS`).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use squall_harness::wait_until;
use squall_node::{Random, draw_key};
use squall_queue::client::Client;

use crate::members::{Cluster, round_count};

const TIMEOUT: Duration = Duration::from_secs(3);

/// The clients' view of the queue, based only on responses.
#[derive(Default)]
struct ClientView {
    accepted: Mutex<BTreeSet<String>>,
    done: Mutex<BTreeSet<String>>,
    /// Number of successful responses.
    responses: AtomicU64,
    is_stopping: AtomicBool,
}

impl ClientView {
    fn record_id(&self, ids: &Mutex<BTreeSet<String>>, id: &Value) {
        let id = id.as_str().unwrap().to_owned();
        ids.lock().unwrap_or_else(PoisonError::into_inner).insert(id);
        self.responses.fetch_add(1, Ordering::Relaxed);
    }

    fn produce(&self, mut client: Client) {
        while !self.is_stopping.load(Ordering::Relaxed) {
            let task = json!({ "type": "a", "payload": 1, "maxRetries": 99 });
            match client.request("/task", Some(&task), TIMEOUT) {
                Ok(reply) if reply.status == 202 => {
                    self.record_id(&self.accepted, &reply.body["taskId"]);
                }
                _ => thread::sleep(Duration::from_millis(10)),
            }
        }
    }

    /// Processes tasks until the producers have stopped and the queue is empty. A task whose lease
    /// expires is retried after a delay.
    fn consume(&self, mut client: Client) {
        let mut is_over = false;
        while !is_over {
            let wanted = json!({ "workerId": "w", "leaseMs": 500, "waitMs": 1_000 });
            match client.request("/dequeue", Some(&wanted), TIMEOUT) {
                Ok(reply) if reply.status == 200 => {
                    let (id, token) = (&reply.body["id"], &reply.body["lease"]["token"]);
                    let path = format!("/complete/{}", id.as_str().unwrap());
                    let report = json!({ "lease": token });
                    // Completion is idempotent, so retrying is safe. If the lease has expired,
                    // another worker gets the task.
                    wait_until("the end of a task is heard", || {
                        let reply = client.request(&path, Some(&report), TIMEOUT);
                        if matches!(&reply, Ok(reply) if reply.status == 200) {
                            self.record_id(&self.done, id);
                        }
                        reply.is_ok_and(|reply| reply.status < 500)
                    });
                }
                Ok(reply) if reply.status == 204 && self.is_stopping.load(Ordering::Relaxed) => {
                    let stats = client.request("/stats", None, TIMEOUT);
                    is_over = stats.is_ok_and(|reply| {
                        reply.body["pending"] == 0 && reply.body["processing"] == 0
                    });
                }
                _ => {}
            }
        }
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn queue_loses_no_tasks_when_killed_under_load() {
    let mut cluster = Cluster::for_system("queue", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let addresses: Vec<_> = cluster.addresses().iter().map(|at| format!("http://{at}")).collect();
    let client = |first: usize| {
        let mut addresses = addresses.clone();
        addresses.rotate_left(first);
        Client::new(addresses)
    };
    let seen = ClientView::default();
    let count = || seen.responses.load(Ordering::Relaxed);
    thread::scope(|scope| {
        for at in 0..3 {
            let (producer, worker, seen) = (client(at), client(at), &seen);
            scope.spawn(|| seen.produce(producer));
            scope.spawn(|| seen.consume(worker));
        }
        let mut random = Random::new(draw_key(1, 0, 0, 0));
        for round in 0..round_count(5) {
            let before = count();
            wait_until("tasks go on", || count() > before + 30);
            // Every third round kills all members, like a power failure: only the data on disk
            // survives.
            let one = random.pick(&[0, 1, 2]).copied();
            let struck = if round % 3 == 2 { vec![0, 1, 2] } else { one.into_iter().collect() };
            struck.iter().for_each(|&at| cluster.kill(at));
            struck.iter().for_each(|&at| cluster.start(at, ""));
        }
        seen.is_stopping.store(true, Ordering::Relaxed);
    });
    let [accepted, done] = [seen.accepted, seen.done].map(|ids| ids.into_inner().unwrap());
    let lost: Vec<_> = accepted.difference(&done).collect();
    println!("accepted: {}, done: {}, lost: {}", accepted.len(), done.len(), lost.len());
    assert_eq!(lost, Vec::<&String>::new());
}

/// As with `printf … | nc -N`: the client closes its sending side before it reads.
#[test]
fn a_half_closed_beanstalk_client_is_answered_at_every_member() {
    let mut cluster = Cluster::for_system("queue", 3);
    let ports = [0, 1, 2].map(|_| format!("127.0.0.1:{}", squall_harness::free_port()));
    (0..3).for_each(|at| cluster.start(at, &format!("--listen {}", ports[at])));
    for (address, port) in cluster.addresses().into_iter().zip(&ports) {
        crate::http_requests::wait_until_ready(address, "/stats");
        let say = |text: &str| {
            let heard =
                crate::robustness::exchange_bytes(port.parse().unwrap(), text.as_bytes(), true);
            String::from_utf8(heard).unwrap()
        };
        for _ in 0..10 {
            assert!(say("put 0 0 60 2\r\nhi\r\n").starts_with("INSERTED"));
        }
        assert_eq!(
            say("watch a\r\nignore default\r\nreserve\r\n").lines().last(),
            Some("TIMED_OUT")
        );
    }
}
