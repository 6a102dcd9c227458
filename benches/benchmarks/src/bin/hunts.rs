//! Measures how many `--without` mistakes `squall hunt` finds on one core, given only the flags of
//! the workload, beside a sweep with `--nemesis partition,kill`. The last line is a JSON summary.
//!
//! ```console
//! cargo run -p squall-benchmarks --bin hunts -- SQUALL [COUNT] [SECONDS] [hunt|sweep]
//! ```
#![allow(clippy::print_stdout, reason = "the program prints its results")]

use std::error::Error;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use serde_json::{Value, json};
use squall_node::Random;
use squall_workbench::nodes::rules;

/// The flags that describe a workload, rather than its load or its faults.
const WORKLOAD_FLAGS: [&str; 6] =
    ["--byzantine", "--key-count", "--pipeline", "--servers", "--slow-servers", "--stall"];
/// The seed that selects the mistakes, and the seed of each hunt.
const SEED: u64 = 64;
/// The number of seeds that a sweep runs between two looks at the clock.
const SEEDS: u64 = 10;

/// A built-in node with one rule disabled.
struct InjectedBug {
    workload: &'static str,
    node: &'static str,
    rule: String,
    flags: Vec<&'static str>,
}

fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let squall = args.first().ok_or("usage: hunts SQUALL [COUNT] [SECONDS] [hunt|sweep]")?;
    let count = args.get(1).map_or(Ok(40), |it| it.parse())?;
    let seconds = args.get(2).map_or(Ok(30), |it| it.parse())?;
    let mut mistakes = injected_bugs()?;
    Random::new(SEED).shuffle(&mut mistakes);
    println!("{} of {} mistakes", mistakes.len().min(count), mistakes.len());
    mistakes.truncate(count);
    let searches: [(&str, SearchFn); 2] = [("hunt", run_hunt), ("sweep", run_sweep)];
    let mut counts = json!({ "mistakes": mistakes.len() });
    for (name, search) in searches.iter().filter(|it| args.get(3).is_none_or(|only| only == it.0)) {
        let (next, found) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let work = || -> Result<(), String> {
            while let Some(mistake) = mistakes.get(next.fetch_add(1, Ordering::Relaxed)) {
                let start = Instant::now();
                let result = search(squall, mistake, seconds).map_err(|error| error.to_string())?;
                found.fetch_add(usize::from(result.is_some()), Ordering::Relaxed);
                let InjectedBug { workload, node, rule, .. } = mistake;
                let (took, result) =
                    (start.elapsed().as_secs_f64(), result.unwrap_or("not found".into()));
                println!("{name} {workload} {node} {rule}: {took:.1} s, {result}");
            }
            Ok(())
        };
        // Each search has one job, so one can run on each core.
        let cores = thread::available_parallelism().map_or(1, usize::from);
        thread::scope(|scope| {
            let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_for_each(|worker| worker.join().expect("no search panics"))
        })?;
        let found = found.into_inner();
        println!("{name}: {found} of {} found within {seconds} s each", mistakes.len());
        counts[name] = found.into();
    }
    println!("{counts}");
    Ok(())
}

/// Returns the rules of all built-in nodes, and those of Raft that have a plan in `tests/plans`.
fn injected_bugs() -> Result<Vec<InjectedBug>, Box<dyn Error>> {
    let mut all = Vec::new();
    for (workload, node, rule) in rules() {
        let words: Vec<&str> = rule.flags.split_whitespace().collect();
        // The number of Byzantine nodes that a protocol tolerates depends on the cluster's size.
        let has_twins = words.contains(&"--byzantine");
        let is_own =
            |flag: &str| WORKLOAD_FLAGS.contains(&flag) || (has_twins && flag == "--node-count");
        let flags = words.chunks(2).filter(|pair| is_own(pair[0])).flatten().copied().collect();
        all.push(InjectedBug { workload, node, rule: rule.name.to_owned(), flags });
    }
    let plans = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/plans").read_dir()?;
    let mut names: Vec<_> = plans.flatten().flat_map(|it| it.file_name().into_string()).collect();
    names.sort();
    let of_raft = names.iter().filter_map(|it| it.strip_prefix("raft_")?.strip_suffix(".json"));
    // That plan uses a law-breaker instead of `--without`.
    for rule in of_raft.filter(|rule| *rule != "no-checksums") {
        all.push(InjectedBug {
            workload: "lin-kv",
            node: "raft",
            rule: rule.into(),
            flags: Vec::new(),
        });
    }
    Ok(all)
}

/// A search that describes its finding, if it makes one within the time in seconds.
type SearchFn = fn(&str, &InjectedBug, u64) -> Result<Option<String>, Box<dyn Error>>;

fn run_hunt(
    squall: &str,
    bug: &InjectedBug,
    seconds: u64,
) -> Result<Option<String>, Box<dyn Error>> {
    let flags = format!("--budget {seconds} --seed {SEED} --json");
    let output = run_squall(squall, ("hunt", &flags), bug)?;
    let lines = String::from_utf8(output.stdout)?;
    let mut lines = lines.lines().flat_map(serde_json::from_str::<Value>);
    Ok(lines.find(|line| line["type"] == "counterexample").map(|line| {
        format!("{} operations, faults {}: {}", line["operations"], line["faults"], line["why"])
    }))
}

fn run_sweep(
    squall: &str,
    bug: &InjectedBug,
    seconds: u64,
) -> Result<Option<String>, Box<dyn Error>> {
    let begun = Instant::now();
    let firsts = (0..).map(|chunk| chunk * SEEDS);
    for first in firsts.take_while(|_| begun.elapsed().as_secs() < seconds) {
        let seeds = format!("{first}..{}", first + SEEDS);
        let flags = format!("--nemesis partition,kill --no-shrink --seeds {seeds}");
        if matches!(run_squall(squall, ("test", &flags), bug)?.status.code(), Some(1 | 76)) {
            return Ok(Some(format!("seeds {seeds}")));
        }
    }
    Ok(None)
}

fn run_squall(
    squall: &str,
    (verb, flags): (&str, &str),
    it: &InjectedBug,
) -> Result<Output, Box<dyn Error>> {
    let store = tempfile::TempDir::new()?;
    let mut command = Command::new(squall);
    command
        .args([verb, it.workload, "--impl", it.node, "--jobs", "1", "--store"])
        .arg(store.path());
    command.args(flags.split(' ')).args(&it.flags).args(["--", "--without", &it.rule]);
    let output = command.output()?;
    match output.status.code() {
        Some(0 | 1 | 2 | 76) => Ok(output),
        _ => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr)).into()),
    }
}
