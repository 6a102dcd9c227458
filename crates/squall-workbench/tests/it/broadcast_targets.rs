//! The broadcast performance targets of challenges 3d and 3e.

use std::sync::atomic::AtomicBool;

use squall_harness::quick_or_thorough;
use squall_workbench::{Assertion, RunVerdict, Settings, sweep};

use crate::fixture::{settings, with_nodes};

#[test]
fn broadcast_meets_the_targets_of_both_challenges() {
    let asserts = ["msgs-per-op < 20", "stable-p50 < 400", "stable-max < 600"]
        .map(|text| Assertion::parse(text).unwrap());
    let settings = Settings {
        asserts: asserts.into(),
        rate_millionths: 100_000_000,
        time_limit_ms: 20_000,
        latency_ms: 100,
        ..with_nodes(25, settings("broadcast"))
    };
    let mut worst = [0_f64; 3];
    let each = |row: squall_workbench::SeedResult| {
        assert_eq!(row.verdict, RunVerdict::Held, "seed {}: {:?}", row.seed, row.why);
        assert_eq!(row.asserted.len(), worst.len());
        for (asserted, worst) in row.asserted.iter().zip(&mut worst) {
            let figure = asserted.figure.as_ref().expect("the figure is there");
            *worst = worst.max(figure.parse().unwrap());
        }
    };
    sweep(&settings, 0..quick_or_thorough(3, 20), 2, &AtomicBool::new(false), each).unwrap();
    let [per_op, median, max] = worst;
    println!("25 nodes, the worst: {per_op} msgs-per-op, median {median}, max {max} ms");
}
