//! Sweeps of every built-in node under every combination of faults.

use std::sync::atomic::AtomicBool;

use squall_harness::quick_or_thorough;
use squall_workbench::{RunVerdict, Settings, Summary, sweep};
use squall_world::Shape;

use crate::fixture::{generate_plan, run_and_check, settings, with_faults};

fn seed_count() -> u64 {
    quick_or_thorough(12, 60)
}

fn assert_sweeps_hold(node: &str) {
    let mixes: &[&[&str]] = &[
        &[],
        &["partition"],
        &["partition-one-way"],
        &["kill"],
        &["partition", "partition-one-way", "kill"],
    ];
    for mix in mixes {
        let settings = with_faults(mix, settings(node));
        let mut summary = Summary::default();
        let mut wrong = Vec::new();
        let each = |row: squall_workbench::SeedResult| {
            summary.add(&row);
            if !matches!(row.verdict, RunVerdict::Held | RunVerdict::NotExercised) {
                wrong.push((row.seed, row.verdict, row.why));
            }
        };
        sweep(&settings, 0..seed_count(), 2, &AtomicBool::new(false), each).unwrap();
        let (words, faults) = (&summary.verdicts, &summary.faults);
        println!("{node} under {mix:?}: {words:?}, faults {faults:?}");
        assert!(wrong.is_empty(), "{node} under {mix:?}: {wrong:?}");
        assert_eq!(summary.total(), seed_count());
        assert_eq!(summary.verdict(), RunVerdict::Held, "{node} under {mix:?}: {words:?}");
        assert!(mix.iter().all(|kind| faults.contains_key(*kind)), "all kinds of faults came");
    }
}

#[test]
fn echo_holds() {
    assert_sweeps_hold("echo");
}

#[test]
fn unique_ids_hold() {
    assert_sweeps_hold("unique-ids");
}

#[test]
fn broadcast_holds() {
    assert_sweeps_hold("broadcast");
}

#[test]
fn the_proxy_holds() {
    assert_sweeps_hold("lin-kv");
}

#[test]
fn the_quorum_register_holds() {
    assert_sweeps_hold("abd");
}

#[test]
fn the_quorum_register_in_async_style_holds() {
    assert_sweeps_hold("abd-async");
}

#[test]
fn rows_do_not_depend_on_the_number_of_threads() {
    let settings = with_faults(&["partition", "kill"], settings("broadcast"));
    let rows = |jobs| {
        let mut rows = Vec::new();
        let stop = AtomicBool::new(false);
        sweep(&settings, 5..25, jobs, &stop, |row| rows.push(row.to_json_line())).unwrap();
        rows
    };
    let one = rows(1);
    assert_eq!(one.len(), 20);
    assert!(one[0].starts_with("{\"seed\":\"0x5\",\"verdict\":"), "{}", one[0]);
    assert_eq!(one, rows(3));
}

/// The nodes do not know the link latency. Clients of lin-kv time out after ten times the latency.
#[test]
fn slow_links_cause_no_violations() {
    for (node, latency_ms) in [
        ("broadcast", 1_000),
        ("lin-kv", 450),
        ("lin-kv", 1_000),
        ("lin-kv", 10_000),
        ("abd", 450),
        ("abd", 1_000),
        ("abd", 10_000),
        ("abd-async", 1_000),
    ] {
        let settings = Settings { latency_ms, time_limit_ms: 60_000, ..settings(node) };
        for dist in [Shape::Constant, Shape::Exponential] {
            let checked = run_and_check(&generate_plan(&Settings { dist, ..settings.clone() }, 1));
            let word = checked.verdict.as_str();
            assert_eq!(word, "held", "{node} at {latency_ms} ms, {}", dist.name());
        }
    }
}
