//! `squall run balancer`.

mod cache;
mod clients;
mod failures;
mod metrics;
mod origin;
mod thresholds;
mod tls;

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Barrier};

use serde_json::json;
use squall_harness::wait_until;

use self::origin::{Origin, connect_and_write, get, ok_response, receive, send, start_balancer};
use crate::process::RunningCommand;
use crate::service::Service;
use crate::shell::Shell;

fn collect_responses(balancer: &Service, path: impl Fn(u32) -> String) -> String {
    (0..12).map(|at| get(balancer, &path(at))).collect()
}

/// An origin that responds only after the test has waited at the barrier.
fn blocking_origin(name: &'static str) -> (Origin, Arc<Barrier>) {
    let barrier = Arc::new(Barrier::new(2));
    let own = Arc::clone(&barrier);
    let respond = move |_: &str| {
        own.wait();
        ok_response("Cache-Control: max-age=1000\r\n", name)
    };
    (Origin::new(respond), barrier)
}

#[test]
fn policies_take_turns_or_follow_the_key() {
    let origins = ["a", "b", "c"].map(Origin::start_named);
    let turns = start_balancer(&origins.each_ref(), "--policy round-robin");
    assert_eq!(collect_responses(&turns, |_| "/".into()), "bca".repeat(4));
    let hashes = [(); 2].map(|()| start_balancer(&origins.each_ref(), "--policy hash"));
    let spread = hashes
        .each_ref()
        .map(|it| collect_responses(it, |at| format!("/{at}?{}", it.addresses[0])));
    assert_eq!(spread[0], spread[1]);
}

#[test]
fn a_busy_back_end_is_avoided_and_finishes_its_request_at_shutdown() {
    let ((slow, barrier), fast) = (blocking_origin("slow"), Origin::start_named("."));
    let mut balancer = start_balancer(&[&fast, &slow], "");
    let waiting = send(&balancer, "GET /", "");
    wait_until("the request has arrived", || slow.request_heads().len() == 1);
    assert_eq!(collect_responses(&balancer, |_| "/".into()), ".".repeat(12));
    balancer.terminate();
    wait_until("the port is closed", || {
        std::net::TcpStream::connect(&balancer.addresses[0]).is_err()
    });
    barrier.wait();
    assert_eq!((receive(waiting), balancer.exit_code()), ((200, "slow".into()), Some(0)));
}

#[test]
fn only_idempotent_requests_are_repeated_after_a_broken_response() {
    let (crashing, good) = (
        Origin::new(|_| ok_response("", "complete").replace("plete", "")),
        Origin::start_named("."),
    );
    let balancer = start_balancer(&[&crashing, &good], "--policy round-robin");
    assert_eq!([(); 3].map(|()| get(&balancer, "/")), ["."; 3]);
    let posts = [(); 2].map(|()| receive(send(&balancer, "POST /", "")));
    assert!(
        posts.iter().any(|(status, body)| *status == 502 && body.contains("unknown")),
        "{posts:?}"
    );
    let count =
        |origin: &Origin| origin.request_heads().iter().filter(|it| it.starts_with("post")).count();
    assert_eq!([count(&crashing), count(&good)], [1, 1]);
}

#[test]
fn any_request_is_repeated_if_it_was_not_sent_and_none_after_a_timeout() {
    let ((stuck, barrier), closed) =
        (blocking_origin(""), squall_cluster::ReservedPort::new(0).unwrap());
    let to = format!("--to {} --timeout 1 --policy round-robin", closed.address);
    let balancer = start_balancer(&[&stuck], &to);
    assert_eq!(receive(send(&balancer, "POST /", "")).0, 504);
    barrier.wait();
    assert_eq!(stuck.request_heads().len(), 1);
    assert_eq!(balancer.request("/status", None)["backends"][1]["state"], "down");
}

#[test]
fn unhealthy_and_draining_back_ends_get_no_requests() {
    let is_healthy = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_healthy);
    let a = Origin::new(move |_| {
        ok_response("", "a").replace("200", if flag.load(SeqCst) { "200" } else { "500" })
    });
    let balancer = start_balancer(&[&a, &Origin::start_named("b")], "--health /healthz");
    let state = || balancer.request("/status", None)["backends"][0]["state"].take();
    wait_until("a is down", || {
        state() == "down" && collect_responses(&balancer, |_| "/".into()) == "b".repeat(12)
    });
    is_healthy.store(true, SeqCst);
    wait_until("a is up", || get(&balancer, "/") == "a");
    balancer.request(&format!("/drain/{}", a.address), Some(json!({})));
    assert_eq!(collect_responses(&balancer, |_| "/".into()), "b".repeat(12));
    balancer.request(&format!("/resume/{}", a.address), Some(json!({})));
    wait_until("a is back", || get(&balancer, "/") == "a");
}

#[test]
fn back_ends_follow_a_gossip_group() {
    let origins = ["a", "b"].map(Origin::start_named);
    let flags = origins.each_ref().map(|it| format!("--service-port {}", it.address.port()));
    let a = crate::gossip::start_agent("a", None, &flags[0]);
    let balancer =
        Service::start(&format!("run balancer --port 0 --members-from {}", a.addresses[0]));
    let b = crate::gossip::start_agent("b", Some(&a), &flags[1]);
    wait_until("b is used", || get(&balancer, "/") == "b");
    b.terminate();
    wait_until("b is gone", || collect_responses(&balancer, |_| "/".into()) == "a".repeat(12));
}

#[test]
fn malformed_requests_get_an_error_and_reach_no_back_end() {
    let origin = Origin::start_named("fine");
    let balancer = start_balancer(&[&origin], "");
    let huge = format!("X: {}\r\n", "x".repeat(1 << 20));
    for (headers, status) in [
        ("Host: another\r\n", 400),
        ("Content-Length: 1\r\nContent-Length: 2\r\n", 400),
        ("Content-Length: -1\r\n", 400),
        ("Folded: a\r\n b\r\n", 400),
        ("Transfer-Encoding: gzip, chunked\r\n", 501),
        (&format!("X-Forwarded-For: {}\r\n", "127.0.0.1, ".repeat(50)), 508),
        (&format!("X: {}\r\n", "x".repeat(140_000)), 431),
        (&huge, 431),
    ] {
        assert_eq!(receive(send(&balancer, "POST /", headers)).0, status, "{headers:.80}");
    }
    assert_eq!(receive(connect_and_write(&balancer, "\u{16}\u{3}\u{1}\r\n\r\n")).0, 400);
    assert_eq!(origin.request_heads(), [""; 0]);
    assert_eq!(get(&balancer, "/"), "fine");
}

#[test]
fn hop_by_hop_headers_and_contradictory_lengths_are_not_passed_on() {
    let origin = Origin::start_named("");
    let balancer = start_balancer(&[&origin], "");
    let headers = "Connection: x-hop, host\r\nX-Hop: 1\r\nUpgrade: h2c\r\nX-Forwarded-For: a\r\n\
                   Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n";
    receive(send(&balancer, "POST http://other/path?query", headers));
    let head = origin.request_heads().remove(0);
    let mut lines: Vec<_> = head.trim().lines().collect();
    lines.sort_unstable();
    assert_eq!(
        lines[..3],
        ["host: other", "post /path?query http/1.1", "transfer-encoding: chunked"]
    );
    assert_eq!(lines[3..], ["x-forwarded-for: a, 127.0.0.1", "x-forwarded-proto: http"]);
}

#[test]
fn the_demonstration_serves_through_a_kill() {
    let shell = Shell::new();
    let script = "slow 50 at b1\nkill b2\nkill b3\nget x at lb\nstatus\nexit\n";
    let ended = RunningCommand::start_with_stdin(&shell, "run balancer --port 0 --no-page", script)
        .finish(60)
        .output;
    ended
        .assert_code(0)
        .assert_stdout_contains("got /x from b1")
        .assert_stdout_contains("b2  not running");
}

#[test]
fn unusable_flags_are_refused() {
    let shell = Shell::new();
    for (flags, code, says) in [
        ("--to example.invalid", 64, "HOST:PORT"),
        ("--to https://example.invalid:1", 64, "HTTPS"),
        ("--to example.invalid:1 --hash-on client", 64, "--policy hash"),
        ("--to 127.0.0.2:1 --admin 0.0.0.0:0", 78, "--insecure"),
        ("--to 127.0.0.2:1 --tls-cert site.pem", 64, "--tls-key"),
        ("--tls-cert site.pem --tls-key site.key", 64, "--to"),
        ("--to 127.0.0.2:1 --tls-cert absent.pem --tls-key absent.key", 78, "absent.pem"),
        ("--cache 10", 64, "at least 1MiB"),
    ] {
        let ended = shell.run(&format!("run balancer --port 0 {flags}"));
        assert!(ended.assert_code(code).stderr.contains(says), "{ended:?}");
    }
}
