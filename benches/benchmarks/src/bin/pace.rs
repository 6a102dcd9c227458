//! Measures how many short, intense Raft runs one core completes per minute, with and without
//! cross-checking the members' claims after every event.
//!
//! ```console
//! cargo run --release -p squall-benchmarks --bin pace -- [SEEDS]
//! ```
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

use std::error::Error;
use std::sync::Arc;
use std::time::Instant;

use squall_workbench::nodes::NODES;
use squall_workbench::{RunVerdict, Settings, build, check_run, plan};
use squall_world::faults;

/// The same faults that `cargo xtask soak raft` uses.
const FAULTS: [&str; 4] = ["partition", "kill", "pause", "disk"];

fn main() -> Result<(), Box<dyn Error>> {
    let seeds: u32 = std::env::args().nth(1).map_or(Ok(2_000), |count| count.parse())?;
    let raft =
        NODES.iter().find(|node| node.name == "raft").ok_or("the built-in raft node is missing")?;
    let settings = Settings {
        nodes: (0..3).map(|n| format!("n{n}")).collect(),
        concurrency: 6,
        rate_millionths: 100_000_000,
        time_limit_ms: 2_000,
        faults: FAULTS.iter().filter_map(|name| faults::find(name)).collect(),
        fault_interval_ms: 500,
        ..Settings::for_built_in(raft)
    };
    // Interleave the two variants, so that both run under the same machine load.
    let mut spent = [0.0; 2];
    for seed in 0..u64::from(seeds) {
        let plan = Arc::new(plan(&settings, seed));
        for (is_compared, spent) in [true, false].into_iter().zip(&mut spent) {
            let begun = Instant::now();
            let mut world = build(&plan)?;
            world.compare_claims(is_compared);
            let verdict = check_run(&plan, world.run()).verdict;
            *spent += begun.elapsed().as_secs_f64();
            if verdict == RunVerdict::Broken {
                return Err(format!("seed {seed} is broken").into());
            }
        }
    }
    let [with, without] = spent.map(|spent| f64::from(seeds) * 60.0 / spent);
    println!("{{\"with\":{with:.0},\"without\":{without:.0}}}");
    Ok(())
}
