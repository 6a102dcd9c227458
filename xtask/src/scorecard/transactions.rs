//! Compares the cost of `squall check` on invalid transaction histories with that on a valid
//! history of the same length.

use std::sync::Mutex;

use super::{Effort, Figure};
use crate::Error;
use crate::measure::{
    Program, ScratchDir, build_benchmark, build_release_binary, describe_load_average,
};

/// The names of the histories in the `cost` benchmark.
const VALID_HISTORY: &str = "list-append";
const INVALID_HISTORIES: [&str; 4] = [
    "list-append-stale-once",
    "list-append-stale-often",
    "list-append-lost",
    "list-append-stale-from-begin",
];
/// The number of runs, of which the fastest counts.
const RUNS: usize = 3;

/// The time and memory needed to check one file.
#[derive(Clone, Copy)]
struct CheckCost {
    seconds: f64,
    bytes: f64,
}

/// The cached costs, shared by both rows: the valid history first, then the invalid ones.
static COSTS: Mutex<Option<Vec<CheckCost>>> = Mutex::new(None);

/// Returns the worst time for an invalid history, relative to the valid one.
pub(super) fn worst_time_ratio(effort: Effort) -> Result<Figure, Error> {
    worst_ratio(effort, |cost| cost.seconds, |cost| format!("{:.1} s", cost.seconds))
}

/// Returns the worst peak memory for an invalid history, relative to the valid one.
pub(super) fn worst_memory_ratio(effort: Effort) -> Result<Figure, Error> {
    worst_ratio(effort, |cost| cost.bytes, |cost| format!("{:.2} GB", cost.bytes / 1e9))
}

fn worst_ratio(
    effort: Effort,
    of: impl Fn(&CheckCost) -> f64,
    describe: impl Fn(&CheckCost) -> String,
) -> Result<Figure, Error> {
    let mut known =
        COSTS.lock().map_err(|_| Error::Answer("an earlier benchmark panicked".to_owned()))?;
    let costs = match &*known {
        Some(costs) => costs,
        None => known.insert(measure_costs(effort)?),
    };
    let ratios = costs[1..].iter().map(|cost| of(cost) / of(&costs[0]));
    let value = ratios.fold(f64::NAN, f64::max);
    let names = [VALID_HISTORY].into_iter().chain(INVALID_HISTORIES);
    let each: Vec<String> =
        names.zip(costs).map(|(name, cost)| format!("{name} {}", describe(cost))).collect();
    let what = "`cost write NAME FILE; squall check FILE`";
    let note = format!("{what}: {}; best of {RUNS}; {}", each.join(", "), describe_load_average());
    Ok(Figure { value, note })
}

fn measure_costs(effort: Effort) -> Result<Vec<CheckCost>, Error> {
    let operations = match effort {
        Effort::Quick => "100000",
        Effort::Full => "1000000",
    };
    let scratch = ScratchDir::new("transactions")?;
    let names: Vec<&str> = [VALID_HISTORY].into_iter().chain(INVALID_HISTORIES).collect();
    let path = |name: &str| scratch.path().join(name).with_extension("jsonl");
    for name in &names {
        let write = Program::new(build_benchmark("cost")?).args(["write", name]);
        write.args([path(name)]).args([operations]).run_checked()?;
    }
    let mut costs = vec![CheckCost { seconds: f64::INFINITY, bytes: 0.0 }; names.len()];
    // Interleave the runs, so that changes in machine speed affect all histories equally.
    for _ in 0..RUNS {
        for (name, cost) in names.iter().zip(&mut costs) {
            let ran =
                Program::new(build_release_binary()?).args(["check"]).args([path(name)]).run()?;
            if ran.code != Some(i32::from(*name != VALID_HISTORY)) {
                return Err(Error::Answer(format!(
                    "unexpected verdict for {name}: {}",
                    ran.stdout
                )));
            }
            cost.seconds = ran.wall.as_secs_f64().min(cost.seconds);
            cost.bytes = (ran.resident_bytes_max.unwrap_or(0) as f64).max(cost.bytes);
        }
    }
    Ok(costs)
}
