//! Node clocks are skewed while a fault lasts. The monotonic clock never goes backward.

use serde_json::{Value, json};

use crate::fixture::{FinishedRun, Scenario, scripted_request};

/// The start time of every run, 2026-01-01T00:00:00Z, in µs.
const EPOCH_US: u64 = 1_767_225_600_000_000;

fn skew_fault(at_ms: u64, for_ms: u64, offset_us: i64, rate_ppm: i64) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "clock-skew", "for_us": for_ms * 1_000,
            "kind": "jump", "nodes": ["n1"], "offset_us": offset_us, "rate_ppm": rate_ppm })
}

/// Returns the readings of a clock, in µs, at the given times in ms.
fn clock_readings(name: &'static str, at: &[u64], events: Vec<Value>) -> Vec<u64> {
    let requests = at.iter().map(|&at| scripted_request(at, 1, name, 0)).collect();
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    (0..at.len()).map(|n| ran.responses()[&(n as u64)].1.as_u64().unwrap()).collect()
}

#[test]
fn wall_clock_is_skewed_until_the_fault_ends() {
    let said = clock_readings("wall", &[5, 15, 35], vec![skew_fault(10, 20, -7_000, 0)]);
    assert_eq!(said, [5_000, 8_000, 35_000].map(|us| EPOCH_US + us));
}

#[test]
fn monotonic_clock_keeps_its_drift_after_the_fault() {
    let fast = vec![skew_fault(10, 100, 0, 100_000)];
    assert_eq!(
        clock_readings("now", &[10, 60, 110, 210], fast.clone()),
        [10_000, 65_000, 120_000, 220_000]
    );
    let wall = clock_readings("wall", &[60, 210], fast);
    assert_eq!(wall, [65_000, 210_000].map(|us| EPOCH_US + us), "the wall clock is put right");
    let slow = vec![skew_fault(10, 100, 0, -100_000)];
    assert_eq!(clock_readings("now", &[60, 110, 210], slow), [55_000, 100_000, 200_000]);
}

#[test]
fn timers_use_the_clock_of_their_node() {
    let rings = |rate_ppm| {
        let requests = vec![scripted_request(10, 1, "ring", 100)];
        let ran = Scenario {
            requests,
            events: vec![skew_fault(5, 500, 0, rate_ppm)],
            ..Scenario::default()
        }
        .run();
        let at = |ran: &FinishedRun| ran.lines_for("timer", "n1")[0]["t"].as_u64().unwrap();
        at(&ran)
    };
    assert_eq!(rings(0), 110_000_000);
    // Deadlines are rounded up, so no timer fires early by its node's clock.
    assert_eq!(rings(250_000), 90_000_000);
    assert_eq!(rings(-200_000), 135_000_000);
}
