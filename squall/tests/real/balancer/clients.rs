//! Third-party clients and servers, and squall's own systems, on both sides of the balancer.

use std::process::Command;

use serde_json::json;
use squall_cluster::Client;
use squall_harness::{TIMEOUT, wait_until};

use crate::members::Cluster;
use crate::service::Service;
use crate::shell::repo_path;

#[test]
#[ignore = "needs Node.js and ws"]
fn websockets_and_large_bodies_pass_between_node_clients_and_servers() {
    let script = repo_path("tests/clients/through-balancer.js");
    let output = Command::new("node").arg(script).arg(crate::shell::SQUALL).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_queue_keeps_one_address_when_a_member_is_killed() {
    let mut cluster = Cluster::for_system("queue", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let to: Vec<_> = cluster.addresses().iter().map(ToString::to_string).collect();
    let balancer = Service::start(&format!("run balancer --port 0 --to {}", to.join(",")));
    let mut client = Client::new(vec![format!("http://{}", balancer.addresses[0])]);
    let mut ask = |path: &str, body| client.request(path, body, TIMEOUT).unwrap();
    let (task, mut id) = (json!({ "type": "email", "payload": {} }), None);
    wait_until("a task is added", || {
        id = ask("/task", Some(&task)).body["taskId"].as_str().map(str::to_owned);
        id.is_some()
    });
    cluster.kill(0);
    let path = format!("/task/{}", id.unwrap());
    wait_until("the task is found three times", || (0..3).all(|_| ask(&path, None).status == 200));
}
