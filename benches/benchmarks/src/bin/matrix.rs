//! Runs every built-in node under each fault that it must tolerate, and counts the failing seeds.
//!
//! ```console
//! cargo run --release -p squall-benchmarks --bin matrix -- [SEEDS] [COMBINED_SEEDS]
//! ```
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "the program prints its results")]

use std::error::Error;
use std::sync::atomic::AtomicBool;
use std::thread::available_parallelism;
use std::time::Instant;

use squall_workbench::nodes::{BuiltInNode, NODES};
use squall_workbench::{RunVerdict, Settings, Summary, sweep};
use squall_world::faults::{self, FAULTS, Fault};

/// The faults that are also injected in combination.
const COMBINED_FAULTS: [&str; 3] = ["partition", "kill", "pause"];
/// Faults that a node cannot recover from alone, because lost data must come from its peers.
const DATA_LOSS_FAULTS: [&str; 4] = ["disk-latent", "disk-rot", "disk-misdirect", "disk-meta"];
/// Nodes that exist to show how faults break them.
const FRAGILE_NODES: [&str; 2] = ["two-generals", "lowest-id"];

fn main() -> Result<(), Box<dyn Error>> {
    let mut counts = std::env::args().skip(1).map(|count| count.parse::<u64>());
    let (single, mixed) = (counts.next().unwrap_or(Ok(200))?, counts.next().unwrap_or(Ok(1_000))?);
    let alone = FAULTS.iter().filter(|fault| !DATA_LOSS_FAULTS.contains(&fault.name));
    let alone = alone.filter(|fault| !fault.affects_services());
    let mut columns: Vec<(String, Vec<&Fault>, u64)> =
        alone.map(|fault| (fault.name.to_owned(), vec![fault], single)).collect();
    columns.push((
        COMBINED_FAULTS.join(","),
        COMBINED_FAULTS.iter().filter_map(|name| faults::find(name)).collect(),
        mixed,
    ));
    let heads: Vec<_> = columns.iter().map(|(name, ..)| name.as_str()).collect();
    println!("Failing seeds, out of {single} per fault and {mixed} for the combination.");
    println!("Idle seeds had too little activity for a verdict.\n");
    println!(
        "| workload | node | {} |\n|---|---|{}",
        heads.join(" | "),
        "--:|".repeat(heads.len())
    );
    let (begun, mut seeds, mut is_good) = (Instant::now(), 0_u64, true);
    for node in NODES.iter().filter(|node| !FRAGILE_NODES.contains(&node.name)) {
        let mut cells = Vec::new();
        for (name, faults, count) in &columns {
            let summary = run_squall(node, faults, *count)?;
            let idle = summary.count(RunVerdict::NotExercised);
            let bad = summary.total() - summary.count(RunVerdict::Held) - idle;
            cells.push(if idle == 0 { bad.to_string() } else { format!("{bad} ({idle} idle)") });
            if bad > 0 {
                eprintln!("{} under {name}: {:?}", node.name, summary.verdicts);
            }
            seeds += count;
            is_good &= bad == 0;
        }
        println!("| {} | {} | {} |", node.workload, node.name, cells.join(" | "));
    }
    let seconds = begun.elapsed().as_secs().max(1);
    println!("\n{seeds} seeds in {seconds} s: {} per second", seeds / seconds);
    if is_good { Ok(()) } else { Err("at least one node failed".into()) }
}

fn run_squall(
    node: &'static BuiltInNode,
    faults: &[&'static Fault],
    seeds: u64,
) -> Result<Summary, String> {
    let settings = Settings { faults: faults.to_vec(), ..Settings::for_built_in(node) };
    let (jobs, mut summary) = (available_parallelism().map_or(1, usize::from), Summary::default());
    sweep(&settings, 0..seeds, jobs, &AtomicBool::new(false), |row| summary.add(&row))
        .map_err(|error| error.to_string())?;
    Ok(summary)
}
