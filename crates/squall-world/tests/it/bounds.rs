//! Exceeding each limit ends the run with a distinct reason.

use serde_json::json;
use squall_world::{Bounds, End};

use crate::fixture::{NEVER_US, Scenario, scripted_request};

fn scenario_with_bounds(bounds: Bounds, word: &str, n: u64) -> Scenario {
    Scenario {
        nodes: 2,
        bounds,
        requests: vec![scripted_request(1, 0, word, n)],
        ..Scenario::default()
    }
}

#[test]
fn event_limit_ends_the_run() {
    let bounds = Bounds { events_max: 500, ..Bounds::SWARM };
    let stage = Scenario { latency_us: 10, ..scenario_with_bounds(bounds, "toss", 1) };
    let report = stage.run().report;
    assert_eq!(report.end, End::EventStorm);
    assert_eq!(report.events, 501);
}

#[test]
fn stalled_time_reports_the_two_busiest_actors() {
    let bounds = Bounds { instant_events_max: 999, ..Bounds::SWARM };
    let report = scenario_with_bounds(bounds, "toss", 1).run().report;
    let End::InstantStorm { busiest } = report.end else { panic!("{:?}", report.end) };
    let names: Vec<_> = busiest.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, ["n0", "n1"]);
    // Counting starts at half of the limit.
    assert!(busiest.iter().all(|(_, count)| (249..=251).contains(count)), "{busiest:?}");
    assert_eq!(report.end_ns, 1_000_000);

    let alone = scenario_with_bounds(bounds, "spin", 1).run().report.end;
    let End::InstantStorm { busiest } = alone else { panic!("{alone:?}") };
    assert_eq!(busiest[0].0, "n0");
    assert!(busiest[0].1 >= 499);
}

#[test]
fn queue_limit_ends_the_run() {
    let bounds = Bounds { queue_max: 100, ..Bounds::SWARM };
    assert_eq!(scenario_with_bounds(bounds, "clog", 90).run().report.end, End::Done);
    assert_eq!(scenario_with_bounds(bounds, "clog", 200).run().report.end, End::QueueFull);
}

#[test]
fn in_flight_byte_limit_ends_the_run() {
    // A ping is 21 or 22 bytes, and the client's messages add a few more.
    let bounds = Bounds { body_bytes_max: 1_000, ..Bounds::SWARM };
    let flood = |n| Scenario { latency_us: 5_000, ..scenario_with_bounds(bounds, "flood", n) };
    assert_eq!(flood(40).run().report.end, End::Done);
    assert_eq!(flood(50).run().report.end, End::QueueFull);
    // Delivered messages no longer count toward the limit.
    let requests = (0..20).map(|n| scripted_request(n * 10, 0, "flood", 40)).collect();
    let again = Scenario { requests, ..flood(0) };
    assert_eq!(again.run().report.end, End::Done);
}

#[test]
fn full_link_drops_the_newest_messages() {
    let bounds = Bounds { link_queue_max: 10, ..Bounds::SWARM };
    let stage = Scenario { latency_us: 5_000, ..scenario_with_bounds(bounds, "flood", 12) };
    let ran = stage.run();
    assert_eq!(ran.report.end, End::Done);
    let row = |n: u64| match n {
        10 | 11 => (n, 1_000, "queue".to_owned()),
        _ => (n, 6_000, "recv".to_owned()),
    };
    let mut fates = ran.message_outcomes("ping", "n1");
    fates.sort();
    assert_eq!(fates, (0..12).map(row).collect::<Vec<_>>());
    let net = ran.report.net;
    assert_eq!((net.servers.send, net.servers.recv), (12, 10));
    assert_eq!(net.undeliverable, 0, "there was somebody to receive it");
}

#[test]
fn very_long_virtual_run_completes() {
    let stage = Scenario { end_us: u64::MAX / 2_000, ..Scenario::default() };
    let mut world = stage.world();
    world.boot();
    world.run_until(1_000);
    assert_eq!(world.end(), None);
    let ran = stage.run();
    assert_eq!(ran.report.end, End::Done);
    assert_eq!(json!(ran.report.end_ns), json!(stage.end_us * 1_000));
}

#[test]
fn empty_event_queue_ends_the_run() {
    let stage = Scenario { end_us: NEVER_US, ..scenario_with_bounds(Bounds::SWARM, "ring", 30) };
    let ran = stage.run();
    assert_eq!(ran.report.end, End::Quiet, "the clients were not done");
    assert_eq!(ran.report.end_ns, 31_000_000, "the last timer rang");
}
