//! The guarantees that the services do and do not provide, checked against their notes in the
//! trace.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_workbench::{RunVerdict, Settings};

use crate::fixture::{generate_plan, run_and_check, run_and_trace, settings, with_nodes};

/// Returns settings for the `lin-kv` node backed by `service`.
fn service_settings(service: &str) -> Settings {
    let settings = Settings { args: vec![service.to_owned()], ..settings("lin-kv") };
    Settings { time_limit_ms: 5_000, rate_millionths: 50_000_000, ..with_nodes(2, settings) }
}

fn service_events<'t>(
    trace: &'t [Value],
    kind: &str,
    service: &str,
) -> impl Iterator<Item = &'t Value> {
    trace.iter().filter(move |line| line["k"] == kind && line["a"] == service)
}

#[test]
#[ignore = "slow: several seconds"]
fn seq_kv_reads_are_stale_but_monotonic() {
    let mut stale_seeds = 0;
    for seed in 0..100 {
        let trace = run_and_trace(&generate_plan(&service_settings("seq-kv"), seed));
        let mut seen: BTreeMap<u64, u64> = BTreeMap::new();
        let mut stale = 0;
        for note in service_events(&trace, "note", "seq-kv") {
            let field = |name: &str| note["fields"][name].as_u64().unwrap();
            let state = field("state");
            let before = seen.insert(field("client"), state).unwrap_or(0);
            assert!(before <= state, "seed {seed}: {note} after {before}");
            stale += u64::from(state < field("newest"));
        }
        stale_seeds += u64::from(stale > 0);
    }
    println!("stale answers in {stale_seeds} of 100 seeds");
    assert!(stale_seeds >= 95, "{stale_seeds}");
}

#[test]
fn only_lin_kv_is_linearizable() {
    let words = |service: &str| {
        let judge = |seed| run_and_check(&generate_plan(&service_settings(service), seed)).verdict;
        (0..20).map(judge).filter(|word| *word == RunVerdict::Broken).count()
    };
    assert_eq!(words("lin-kv"), 0);
    for service in ["seq-kv", "lww-kv"] {
        let broken = words(service);
        println!("{service}: {broken} of 20 seeds are not linearizable");
        assert!(broken >= 18, "{service}: {broken}");
    }
}

#[test]
fn lww_kv_with_one_replica_loses_no_writes() {
    for seed in 0..20 {
        let settings = Settings { lww_replicas: Some(1), ..service_settings("lww-kv") };
        assert_eq!(
            run_and_check(&generate_plan(&settings, seed)).verdict,
            RunVerdict::Held,
            "seed {seed}"
        );
    }
}

#[test]
fn lww_kv_replicas_converge_quickly() {
    let (mut longest, mut most) = (0, 0);
    for seed in 0..50 {
        let settings = Settings {
            rate_millionths: 1_000_000,
            time_limit_ms: 20_000,
            ..service_settings("lww-kv")
        };
        let trace = run_and_trace(&generate_plan(&settings, seed));
        let mut since = None;
        for view in service_events(&trace, "view", "lww-kv") {
            let now = view["t"].as_u64().unwrap();
            // While the replicas differ, every change in their lag is traced.
            longest = longest.max(since.map_or(0, |since| now - since));
            since = (view["fields"]["behind"] != 0).then_some(now);
            most = most.max(view["fields"]["behind"].as_u64().unwrap());
        }
    }
    println!("replicas differed for at most {} ms without getting closer", longest / 1_000_000);
    assert!((50_000_000..1_000_000_000).contains(&longest), "{longest} ns");
    assert_eq!(most, 4, "there are five, and one has taken the change");
}
