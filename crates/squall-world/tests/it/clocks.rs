//! Node clocks are skewed while a fault lasts. The monotonic clock never goes backward.

use serde_json::{Value, json};

use crate::stage::{Ran, Stage, say};

/// The start time of every run, 2026-01-01T00:00:00Z, in µs.
const EPOCH_US: u64 = 1_767_225_600_000_000;

fn skew(at_ms: u64, for_ms: u64, offset_us: i64, rate_ppm: i64) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "clock-skew", "for_us": for_ms * 1_000,
            "kind": "jump", "nodes": ["n1"], "offset_us": offset_us, "rate_ppm": rate_ppm })
}

/// Returns the readings of a clock, in µs, at the given times in ms.
fn asked(name: &'static str, at: &[u64], events: Vec<Value>) -> Vec<u64> {
    let lines = at.iter().map(|&at| say(at, 1, name, 0)).collect();
    let ran = Stage { lines, events, ..Stage::default() }.run();
    (0..at.len()).map(|n| ran.answers()[&(n as u64)].1.as_u64().unwrap()).collect()
}

#[test]
fn wall_clock_is_skewed_until_the_fault_ends() {
    let said = asked("wall", &[5, 15, 35], vec![skew(10, 20, -7_000, 0)]);
    assert_eq!(said, [5_000, 8_000, 35_000].map(|us| EPOCH_US + us));
}

#[test]
fn monotonic_clock_keeps_its_drift_after_the_fault() {
    let fast = vec![skew(10, 100, 0, 100_000)];
    assert_eq!(asked("now", &[10, 60, 110, 210], fast.clone()), [10_000, 65_000, 120_000, 220_000]);
    let wall = asked("wall", &[60, 210], fast);
    assert_eq!(wall, [65_000, 210_000].map(|us| EPOCH_US + us), "the wall clock is put right");
    let slow = vec![skew(10, 100, 0, -100_000)];
    assert_eq!(asked("now", &[60, 110, 210], slow), [55_000, 100_000, 200_000]);
}

#[test]
fn timers_use_the_clock_of_their_node() {
    let rings = |rate_ppm| {
        let lines = vec![say(10, 1, "ring", 100)];
        let ran =
            Stage { lines, events: vec![skew(5, 500, 0, rate_ppm)], ..Stage::default() }.run();
        let at = |ran: &Ran| ran.at("timer", "n1")[0]["t"].as_u64().unwrap();
        at(&ran)
    };
    assert_eq!(rings(0), 110_000_000);
    // Deadlines are rounded up, so no timer fires early by its node's clock.
    assert_eq!(rings(250_000), 90_000_000);
    assert_eq!(rings(-200_000), 135_000_000);
}
