//! HTTP clients of a member that receives `SIGTERM`.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use serde_json::json;
use squall_cluster::Client;
use squall_harness::{quick_or_thorough, wait_for_value, wait_until};

use crate::http_requests::{send, wait_until_ready};
use crate::members::Cluster;
use crate::pipelines::StopOnDrop;
use crate::process::signal;
use crate::service::Service;

const TIMEOUT: Duration = Duration::from_secs(60);
const CLIENTS: usize = 16;
/// The number of responses before and after each stop.
const RESPONSES_PER_PHASE: u64 = 100;

/// Adds tasks until `is_over`, and returns the status of each response.
fn add_tasks(balancer: &str, responses: &AtomicU64, is_over: &AtomicBool) -> Vec<u16> {
    let mut client = Client::new(vec![format!("http://{balancer}")]);
    let task = json!({ "type": "email", "payload": 1 });
    let mut statuses = Vec::new();
    while !is_over.load(Relaxed) {
        statuses.push(client.request("/task", Some(&task), TIMEOUT).unwrap().status);
        responses.fetch_add(1, Relaxed);
    }
    statuses
}

/// Stops a member while clients add tasks through a balancer. Returns the responses' statuses.
fn stop_under_load(cluster: &mut Cluster, victim: usize) -> Vec<u16> {
    let members: Vec<_> = cluster.addresses().iter().map(ToString::to_string).collect();
    let balancer = Service::start(&format!("run balancer --port 0 --to {}", members.join(",")));
    let address = balancer.addresses[0].as_str();

    let responses = AtomicU64::new(0);
    let is_over = AtomicBool::new(false);
    let wait_for_responses = || {
        let goal = responses.load(Relaxed) + RESPONSES_PER_PHASE;
        wait_until("more responses", || responses.load(Relaxed) >= goal);
    };
    thread::scope(|scope| {
        let stop = StopOnDrop(&is_over);
        let mut clients = Vec::new();
        for _ in 0..CLIENTS {
            clients.push(scope.spawn(|| add_tasks(address, &responses, &is_over)));
        }

        wait_for_responses();
        let mut member = cluster.members[victim].child.take().unwrap();
        signal(&member, "TERM");
        assert!(member.wait().unwrap().success());
        wait_for_responses();

        drop(stop);
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    })
}

fn start_member(cluster: &mut Cluster, at: usize) {
    let mut command = cluster.shell.command(&cluster.command_line(at, ""));
    command.env("MAX_PENDING", "10000000");
    cluster.start_with_command(at, command);
}

#[test]
#[ignore = "slow: several seconds"]
fn posts_behind_the_balancer_get_no_502_and_run_once() {
    let mut cluster = Cluster::for_system("queue", 3);
    (0..3).for_each(|at| start_member(&mut cluster, at));

    let mut statuses = Vec::new();
    for victim in (0..3).cycle().take(quick_or_thorough(3, 30)) {
        cluster.addresses().into_iter().for_each(|it| wait_until_ready(it, "/stats"));
        statuses.extend(stop_under_load(&mut cluster, victim));
        start_member(&mut cluster, victim);
    }

    // On a busy machine, a slow election can make a member itself respond with 503 or 504.
    assert_eq!(statuses.iter().find(|it| !matches!(it, 202 | 503 | 504)), None);
    let count = |status: u16| statuses.iter().filter(|it| **it == status).count() as u64;
    let stored = wait_for_value("the number of tasks", || {
        send(cluster.members[0].clients, "GET /stats", "")?.1["pending"].as_u64()
    });
    assert!((count(202)..=count(202) + count(504)).contains(&stored), "{stored} tasks");
}

/// Connects to a member, and sends a request once the member has begun to stop. Returns the
/// response, which is empty if the member has closed the connection.
fn post_during_a_stop() -> String {
    let mut cluster = Cluster::for_system("queue", 1);
    cluster.start(0, "");
    let address = cluster.members[0].clients;
    wait_until_ready(address, "/stats");

    let mut stream = TcpStream::connect(address).unwrap();
    signal(cluster.members[0].child.as_ref().unwrap(), "TERM");
    wait_until("the port is closed", || TcpStream::connect(address).is_err());

    let body = r#"{"type":"email","payload":1}"#;
    let head = format!("POST /task HTTP/1.1\r\nHost: {address}\r\nContent-Length: {}", body.len());
    let mut response = String::new();
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).ok();
    stream.read_to_string(&mut response).ok();
    response
}

#[test]
fn a_post_that_crosses_a_stop_is_answered_and_ends_its_connection() {
    // On a busy machine, an attempt can outlast the time for which an idle connection is kept.
    let response = wait_for_value("a response", || {
        let response = post_during_a_stop();
        (!response.is_empty()).then_some(response)
    });
    assert!(response.starts_with("HTTP/1.1 202"), "{response}");
    assert!(response.contains("connection: close\r\n"), "{response}");
}
