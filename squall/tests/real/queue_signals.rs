//! The queue's reactions to `SIGUSR1` and `SIGTERM`.

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command};
use std::time::Duration;

use squall_harness::{ChildGuard, free_address, free_addresses, wait_for_value, wait_until};

use crate::http_requests::{send, wait_until_ready};
use crate::members::Cluster;
use crate::process::signal;
use crate::robustness::exchange_bytes;
use crate::shell::Shell;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Adds a job whose lease outlasts the test.
const PUT: &str = "put 0 0 3600 2\r\nhi\r\n";

fn exchange(address: SocketAddr, requests: &str) -> String {
    let requests = format!("{requests}quit\r\n");
    String::from_utf8(exchange_bytes(address, requests.as_bytes(), false)).unwrap()
}

/// Returns a running cluster, and its members' beanstalk addresses.
fn start_queue(count: usize) -> (Cluster, Vec<SocketAddr>) {
    let mut cluster = Cluster::for_system("queue", count);
    let addresses = free_addresses(count);
    for (at, address) in addresses.iter().enumerate() {
        cluster.start(at, &format!("--listen {address}"));
    }
    cluster.addresses().into_iter().for_each(|it| wait_until_ready(it, "/stats"));
    (cluster, addresses)
}

fn wait_until_draining(address: SocketAddr) {
    wait_until("drain mode", || {
        TcpStream::connect(address).is_ok()
            && exchange(address, "stats\r\n").contains("draining: true")
    });
}

fn assert_drains(server: &Child, address: SocketAddr) {
    assert_eq!(exchange(address, PUT), "INSERTED 1\r\n");

    // A second signal changes nothing.
    for _ in 0..2 {
        signal(server, "USR1");
        wait_until_draining(address);
    }

    let oversized = format!("put 0 0 60 70000\r\n{}\r\n", "x".repeat(70_000));
    for (requests, responses) in [
        (PUT, "DRAINING\r\n"),
        ("put 0 0 60 2\r\nhixx", "EXPECTED_CRLF\r\n"),
        (oversized.as_str(), "JOB_TOO_BIG\r\n"),
        ("reserve\r\nrelease 1 0 0\r\n", "RESERVED 1 2\r\nhi\r\nRELEASED\r\n"),
        ("reserve\r\nbury 1 0\r\n", "RESERVED 1 2\r\nhi\r\nBURIED\r\n"),
        ("kick 1\r\ndelete 1\r\n", "KICKED 1\r\nDELETED\r\n"),
        ("peek-ready\r\n", "NOT_FOUND\r\n"),
    ] {
        assert_eq!(exchange(address, requests), responses, "{requests:.40}");
    }
}

#[test]
fn sigusr1_drains_a_member_instead_of_killing_it() {
    let (cluster, addresses) = start_queue(1);
    let member = &cluster.members[0];
    assert_drains(member.child.as_ref().unwrap(), addresses[0]);

    let (status, body) =
        send(member.clients, r#"POST /task {"type":"a","payload":1}"#, "").unwrap();
    assert_eq!((status, body["error"].as_str()), (503, Some("Draining")));
}

#[test]
#[ignore = "needs beanstalkd"]
fn beanstalkd_drains_in_the_same_way() {
    let address = free_address();
    let mut command = Command::new("beanstalkd");
    command.args(["-l", &address.ip().to_string(), "-p", &address.port().to_string()]);
    assert_drains(&ChildGuard::spawn_server(&mut command, address), address);
}

#[test]
fn sigusr1_to_the_supervisor_drains_every_member() {
    let shell = Shell::new();
    let mut command = shell.command("run queue --port 0 --no-page --no-workers");
    let mut supervisor =
        ChildGuard::spawn(command.stdout(File::create(shell.path("out")).unwrap()));
    wait_until("the cluster has started", || shell.read("out").contains("Type what to do"));

    signal(&supervisor, "USR1");
    let listing = shell.read("out");
    assert_eq!(listing.matches(" beanstalk ").count(), 3, "{listing}");
    for rest in listing.split(" beanstalk ").skip(1) {
        let port = rest.split_whitespace().next().unwrap();
        let address = format!("127.0.0.1:{port}").parse().unwrap();
        wait_until_draining(address);
        assert_eq!(exchange(address, PUT), "DRAINING\r\n");
    }

    signal(&supervisor, "TERM");
    assert!(supervisor.wait().unwrap().success());
}

/// Returns a connection that holds a new job.
fn reserve_new_job(address: SocketAddr) -> TcpStream {
    wait_until("a job is added", || exchange(address, PUT).starts_with("INSERTED"));
    wait_for_value("a job is reserved", || {
        let mut worker = TcpStream::connect(address).unwrap();
        worker.set_read_timeout(Some(TIMEOUT)).unwrap();
        worker.write_all(b"reserve\r\n").unwrap();

        let mut line = String::new();
        BufReader::new(&worker).read_line(&mut line).unwrap();
        line.starts_with("RESERVED").then_some(worker)
    })
}

#[test]
fn reserved_jobs_are_ready_as_soon_as_their_member_has_stopped() {
    let (mut cluster, addresses) = start_queue(3);

    // Stopping each member in turn covers a leader.
    for (victim, &address) in addresses.iter().enumerate() {
        wait_until_ready(cluster.members[victim].clients, "/stats");
        let _busy = reserve_new_job(address);
        let mut blocked = reserve_new_job(address);
        blocked.write_all(b"watch empty\r\nignore default\r\nreserve\r\n").unwrap();
        wait_until("it blocks", || exchange(address, "stats\r\n").contains("current-waiting: 1"));

        let mut member = cluster.members[victim].child.take().unwrap();
        signal(&member, "TERM");
        assert!(member.wait().unwrap().success());

        // Reads are linearizable, so the first response must show the release.
        let survivor = cluster.members[(victim + 1) % 3].clients;
        let reserved = wait_for_value("the statistics", || {
            send(survivor, "GET /stats", "")?.1["processing"].as_u64()
        });
        assert_eq!(reserved, 0, "n{victim}");
        cluster.start(victim, &format!("--listen {address}"));
    }
}
