//! Bugs are detected, whether a flag enables them in a correct node or a law-breaker injects them.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use squall_workbench::{RunVerdict, SeedResult, Settings, Summary, sweep};
use squall_world::Shape;

use crate::fixture::{settings, with_faults, with_nodes};

/// Returns the first seed with a `broken` verdict, and the reason.
fn first_broken_seed(settings: &Settings, seeds: Range<u64>) -> Option<(u64, String)> {
    let stop = AtomicBool::new(false);
    let mut found: Option<(u64, String)> = None;
    let each = |row: SeedResult| {
        if row.verdict == RunVerdict::Broken && found.is_none() {
            stop.store(true, Ordering::Relaxed);
            found = Some((row.seed, row.why.unwrap_or_default()));
        }
    };
    sweep(settings, seeds, 2, &stop, each).unwrap();
    found
}

/// Asserts that the correct configuration holds for at least 60 seeds, including the seed `broken`.
fn assert_held(right: &Settings, broken: u64) {
    let mut summary = Summary::default();
    let seeds = 0..(broken + 1).max(60);
    sweep(right, seeds, 2, &AtomicBool::new(false), |row| summary.add(&row)).unwrap();
    assert_eq!(summary.verdict(), RunVerdict::Held, "{:?}", summary.verdicts);
}

fn exponential_latency_settings(node: &str) -> Settings {
    let settings = with_faults(&["partition", "kill"], settings(node));
    Settings { latency_ms: 20, dist: Shape::Exponential, ..settings }
}

#[test]
#[ignore = "slow: several seconds"]
fn reads_without_write_back_are_detected() {
    for node in ["abd", "abd-async"] {
        let right = exponential_latency_settings(node);
        let wrong = Settings { args: vec!["--no-write-back".to_owned()], ..right.clone() };
        let (seed, why) = first_broken_seed(&wrong, 0..1_000).expect("within 1,000 seeds");
        println!("{node} without write-back: broken at seed {seed}: {why}");
        assert_held(&right, seed);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn responses_sent_before_the_sync_are_detected() {
    // A kill must land within the millisecond that a sync takes and destroy the only copy. To make
    // that likely, use one node, many writes, frequent kills and a short client timeout.
    let right = Settings {
        rate_millionths: 200_000_000,
        fault_interval_ms: 250,
        time_limit_ms: 5_000,
        rpc_timeout_ms: Some(20),
        ..with_faults(&["kill"], with_nodes(1, settings("broadcast")))
    };
    let law_breaker = Some("release-before-sync".to_owned());
    let wrong = Settings { law_breaker, ..right.clone() };
    let (seed, why) = first_broken_seed(&wrong, 0..100).expect("within 100 seeds");
    println!("broadcast with release before sync: broken at seed {seed}: {why}");
    assert_held(&right, seed);
}

#[test]
fn unknown_law_breaker_is_reported() {
    let law_breaker = Some("gravity".to_owned());
    let plan = crate::fixture::generate_plan(&Settings { law_breaker, ..settings("echo") }, 1);
    let error = squall_workbench::run(&plan, None).expect_err("there is no such law").to_string();
    assert!(error.contains("gravity") && error.contains("release-before-sync"), "{error}");
}
