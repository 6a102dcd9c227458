//! Message delivery: latency, partitions, and the links that are never cut.

use serde_json::json;
use squall_node::{Lineage, mix};
use squall_world::{Latency, Shape};

use crate::fixture::{Scenario, partition_fault, scripted_request};

/// Returns the largest distance between the empirical distribution of 20,000 drawn latencies and
/// `cumulative`.
fn ks_distance(shape: Shape, cumulative: impl Fn(f64) -> f64) -> f64 {
    let mean = 1_000_000;
    let count = 20_000_u64;
    let latency = Latency { mean_ns: mean, shape };
    let mut draws: Vec<u64> = (0..count).map(|i| latency.draw(42, Lineage(mix(i)))).collect();
    draws.sort_unstable();
    let rows = draws.iter().zip(1_u64..);
    rows.map(|(&draw, rank)| {
        let expected = cumulative(draw as f64 / mean as f64);
        let (below, upto) = ((rank - 1) as f64 / count as f64, rank as f64 / count as f64);
        (expected - below).abs().max((expected - upto).abs())
    })
    .fold(0.0, f64::max)
}

#[test]
fn latencies_follow_the_named_distribution() {
    // Kolmogorov-Smirnov test: a fair sample exceeds 1.63 / √n with a probability of 1%.
    let bound = 1.63 / 20_000_f64.sqrt();
    let uniform = ks_distance(Shape::Uniform, |x| (x / 2.0).min(1.0));
    let exponential = ks_distance(Shape::Exponential, |x| 1.0 - (-x).exp());
    println!("distance: uniform {uniform:.5}, exponential {exponential:.5}, bound {bound:.5}");
    assert!(uniform < bound && exponential < bound);
    // Sanity check: the test can tell the two distributions apart.
    assert!(ks_distance(Shape::Uniform, |x| 1.0 - (-x).exp()) > 10.0 * bound);
}

#[test]
fn zero_mean_gives_zero_latency() {
    for shape in Shape::ALL {
        let none = Latency { mean_ns: 0, shape };
        assert!((0..100).all(|i| none.draw(1, Lineage(i)) == 0));
        let some = Latency { mean_ns: 50, shape };
        assert!((0..100).all(|i| shape != Shape::Uniform || some.draw(1, Lineage(i)) < 100));
        assert!((0..100).all(|i| shape != Shape::Constant || some.draw(1, Lineage(i)) == 50));
    }
}

#[test]
fn cut_applies_at_delivery_time() {
    // Each case is (send time, outcome at n1), with a latency of 100 ms and a cut from 50 to 150
    // ms.
    for (at_ms, expected) in [
        (0, (1, 100_000, "cut")),
        (49, (1, 149_000, "cut")),
        (51, (1, 151_000, "recv")),
        (120, (1, 220_000, "recv")),
    ] {
        let stage = Scenario {
            latency_us: 100_000,
            events: vec![partition_fault(50, 100, json!([["n0"], ["n1", "n2"]]))],
            requests: vec![scripted_request(at_ms, 0, "pass", 1)],
            ..Scenario::default()
        };
        let ran = stage.run();
        let (n, at_us, why) = expected;
        assert_eq!(ran.message_outcomes("ping", "n1"), [(n, at_us, why.to_owned())]);
        // Lost messages count as sent but not as received.
        let received = u64::from(why == "recv");
        let servers = ran.report.net.servers;
        assert_eq!((servers.send, servers.recv), (1, received));
    }
}

#[test]
fn cut_does_not_affect_loopback_services_or_clients() {
    let groups = json!([["n0"], ["n1", "n2"]]);
    let stage = Scenario {
        latency_us: 10_000,
        events: vec![partition_fault(0, 900, groups)],
        requests: vec![
            scripted_request(100, 0, "mine", 1),
            scripted_request(100, 0, "serve", 2),
            scripted_request(100, 0, "pass", 3),
            scripted_request(100, 1, "pass", 4),
            scripted_request(100, 2, "pass", 5),
            scripted_request(100, 0, "put", 6),
        ],
        ..Scenario::default()
    };
    let ran = stage.run();
    let arrived = |n: u64| (n, 110_000, "recv".to_owned());
    let lost = |n: u64| (n, 110_000, "cut".to_owned());
    // A message from a node to itself has the normal latency, but is never cut.
    assert_eq!(ran.message_outcomes("ping", "n0"), [arrived(1), lost(5)]);
    assert_eq!(ran.message_outcomes("ping", "store"), [arrived(2)]);
    assert_eq!(ran.message_outcomes("ping", "n1"), [lost(3)]);
    assert_eq!(ran.message_outcomes("ping", "n2"), [arrived(4)]);
    // Client links have no latency, so the round trip takes only the 4 ms of the sync.
    assert_eq!(ran.responses()[&5], (104_000, json!(6)));
    assert_eq!(ran.report.net.clients.send, 7);
}

#[test]
fn one_way_cut_blocks_only_one_direction() {
    let one_way = json!({ "id": 1, "at_us": 0, "do": "partition-one-way", "for_us": 900_000,
                          "kind": "one-mute", "blocked": { "n1": ["n0"] } });
    let requests =
        vec![scripted_request(100, 0, "pass", 1), scripted_request(100, 1, "pass-back", 2)];
    let ran = Scenario { events: vec![one_way], requests, ..Scenario::default() }.run();
    assert_eq!(ran.message_outcomes("ping", "n1"), [(1, 100_000, "cut".to_owned())]);
    assert_eq!(ran.message_outcomes("ping", "n0"), [(2, 100_000, "recv".to_owned())]);
}

#[test]
fn link_stays_cut_until_all_overlapping_cuts_end() {
    let groups = json!([["n0"], ["n1", "n2"]]);
    let mut second = partition_fault(50, 100, groups.clone());
    second["id"] = json!(2);
    let events = vec![partition_fault(0, 100, groups), second];
    let requests = (0..4).map(|i| scripted_request(40 * i + 1, 0, "pass", i)).collect();
    let ran = Scenario { events, requests, ..Scenario::default() }.run();
    let fates: Vec<_> =
        ran.message_outcomes("ping", "n1").into_iter().map(|(n, _, why)| (n, why)).collect();
    let row = |n: u64, why: &str| (n, why.to_owned());
    assert_eq!(fates, [row(0, "cut"), row(1, "cut"), row(2, "cut"), row(3, "cut")]);
    let requests = vec![scripted_request(151, 0, "pass", 9)];
    let events = vec![
        partition_fault(0, 100, json!([["n0"], ["n1", "n2"]])),
        partition_fault(50, 100, json!([["n0"], ["n1", "n2"]])),
    ];
    let ran = Scenario { events, requests, ..Scenario::default() }.run();
    assert_eq!(ran.message_outcomes("ping", "n1"), [(9, 151_000, "recv".to_owned())]);
}

#[test]
fn message_to_an_actor_without_a_host_is_undeliverable() {
    // The fault injector is an actor, but has no host to receive messages.
    let requests = vec![scripted_request(10, 0, "haunt", 1)];
    let ran = Scenario { requests, ..Scenario::default() }.run();
    let sends = ran.lines_for("send", "n0");
    assert_eq!(sends.len(), 1, "{}", ran.trace);
    assert_eq!(sends[0]["fate"], "nowhere");
    assert_eq!(ran.report.net.undeliverable, 1);
}
