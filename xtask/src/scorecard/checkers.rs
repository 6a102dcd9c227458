//! Measures the checkers' time and memory as histories grow, using the `cost` benchmark.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Mutex;

use super::{Effort, Figure};
use crate::Error;
use crate::measure::{
    self, Program, ScratchDir, build_benchmark, describe_load_average, histories_dir,
};

/// The checker names that the program uses. Rows refer to them by index.
const CHECKERS: [&str; 5] =
    ["register", "register-1%-unknown", "register-100-clients", "set-full", "unique-ids"];
pub(super) const REGISTER: usize = 0;
pub(super) const REGISTER_UNKNOWN: usize = 1;
pub(super) const REGISTER_CONCURRENT: usize = 2;
pub(super) const SET_FULL: usize = 3;
pub(super) const UNIQUE_IDS: usize = 4;

/// The cases of the `cost` benchmark that have their own target. Rows refer to them by index.
const CASES: [&str; 11] = [
    "registers-1000-keys",
    "register-unique-values",
    "register-unique-values-broken",
    "register-cas-10-clients",
    "register-cas-30-clients",
    "register-cas-10-clients-broken",
    "list-append",
    "rw-register-linearizable-keys",
    "set-full",
    "kafka",
    "register-cas-30-clients-broken",
];
/// The indices of the cases with a million register or set operations.
const LARGE_CASES: [usize; 3] = [0, 1, 8];

/// Checks a case's history in memory and returns the milliseconds, megabytes and verdict.
fn case_cost(name: &str) -> Result<(f64, f64, String), Error> {
    let ran = Program::new(build_benchmark("cost")?).args(["case", name]).run_checked()?;
    let wrong = || Error::Answer(format!("unexpected output for case {name}: {:?}", ran.stdout));
    let fields: Vec<&str> = ran.stdout.trim().splitn(3, ' ').collect();
    let [ms, mb, verdict] = fields[..] else { return Err(wrong()) };
    let number = |text: &str| text.parse().map_err(|_| wrong());
    let expected = match name {
        // With 30 concurrent clients, the number of orderings may exceed the search budget.
        "register-cas-30-clients-broken" => &["broken", "unknown"][..],
        name if name.ends_with("broken") => &["broken"],
        _ => &["held"],
    };
    if !expected.contains(&verdict) {
        return Err(wrong());
    }
    Ok((number(ms)?, number(mb)?, verdict.to_owned()))
}

/// Returns the time to check a case, in seconds.
pub(super) fn case_time<const CASE: usize>(_: Effort) -> Result<Figure, Error> {
    let name = CASES[CASE];
    let (ms, mb, verdict) = case_cost(name)?;
    let note =
        format!("`cost case {name}`: {verdict}, best of 3; {mb} MB; {}", describe_load_average());
    Ok(Figure { value: ms / 1_000.0, note })
}

/// Returns the most memory that any checker needs for a million operations, in megabytes and
/// excluding the history itself.
pub(super) fn case_memory(_: Effort) -> Result<Figure, Error> {
    let costs = LARGE_CASES.map(|case| Ok((CASES[case], case_cost(CASES[case])?.1)));
    let costs: Vec<(&str, f64)> = costs.into_iter().collect::<Result<_, Error>>()?;
    let each: Vec<String> = costs.iter().map(|(name, mb)| format!("{name} {mb} MB")).collect();
    let value = costs.iter().map(|(_, mb)| *mb).fold(0.0, f64::max);
    Ok(Figure { value, note: format!("`cost case NAME`: {}", each.join(", ")) })
}

/// Returns the slowest checker's time for 1,000 operations, in milliseconds.
pub(super) fn small_history_time(_: Effort) -> Result<Figure, Error> {
    let cost = build_benchmark("cost")?;
    let all = (0..RUNS).map(|_| Program::new(&cost).args(["1000"]).run_checked());
    let output: String = all.map(|ran| Ok(ran?.stdout)).collect::<Result<_, Error>>()?;
    let names: BTreeSet<&str> =
        output.lines().filter_map(|line| line.split_whitespace().next()).collect();
    let times = names.iter().flat_map(|name| parse_costs(&output, name)).map(|cost| cost.ms);
    let (count, value) = times.fold((0, 0.0), |(count, max), ms| (count + 1, ms.max(max)));
    let note = format!(
        "`cost 1000`: slowest of {count} checkers, best of {RUNS}; {}",
        describe_load_average()
    );
    Ok(Figure { value, note })
}

/// The cached result of `squall check` on a file of a million transactions: the best time in
/// seconds and the peak memory in bytes.
static CACHED_FILE_COST: Mutex<Option<(f64, u64)>> = Mutex::new(None);

pub(super) fn seconds_from_file(_: Effort) -> Result<Figure, Error> {
    file_cost_figure(|(seconds, _)| seconds)
}

pub(super) fn gigabytes_from_file(_: Effort) -> Result<Figure, Error> {
    file_cost_figure(|(_, bytes)| bytes as f64 / 1e9)
}

fn file_cost_figure(of: impl Fn((f64, u64)) -> f64) -> Result<Figure, Error> {
    let mut known = CACHED_FILE_COST
        .lock()
        .map_err(|_| Error::Answer("an earlier benchmark panicked".to_owned()))?;
    let found = match *known {
        Some(found) => found,
        None => *known.insert(cost_from_file("list-append")?),
    };
    let what = "`cost write list-append FILE; squall check FILE`: held";
    let note = format!("{what}, best of {RUNS}; {}", describe_load_average());
    Ok(Figure { value: of(found), note })
}

/// Runs `squall check` on a file with the case's history, and returns the best time in seconds and
/// the peak memory in bytes.
fn cost_from_file(case: &str) -> Result<(f64, u64), Error> {
    let scratch = ScratchDir::new(case)?;
    let path = scratch.path().join("history.jsonl");
    write_case(case, &path)?;
    let mut found = (f64::INFINITY, 0);
    for _ in 0..RUNS {
        let squall = Program::new(measure::build_release_binary()?);
        let ran = squall.args(["check"]).args([&path]).run_checked()?;
        found.0 = ran.wall.as_secs_f64().min(found.0);
        found.1 = ran.resident_bytes_max.unwrap_or(0).max(found.1);
    }
    Ok(found)
}

/// Writes the history of the `list-append` case to `path`.
pub(super) fn write_transactions(path: &Path) -> Result<(), Error> {
    write_case("list-append", path)
}

fn write_case(case: &str, path: &Path) -> Result<(), Error> {
    let write = Program::new(build_benchmark("cost")?).args(["write", case]);
    write.args([path]).run_checked().map(drop)
}

/// Returns the peak memory of `squall check` on a file of a million register operations, in
/// megabytes.
pub(super) fn register_file_memory(_: Effort) -> Result<Figure, Error> {
    let costs = [0, 1].map(|case| Ok((CASES[case], cost_from_file(CASES[case])?)));
    let costs: Vec<(&str, (f64, u64))> = costs.into_iter().collect::<Result<_, Error>>()?;
    let megabytes = |bytes: u64| bytes as f64 / 1e6;
    let each = costs.iter().map(|(case, (seconds, bytes))| {
        format!("{case} {:.0} MB, {seconds:.2} s", megabytes(*bytes))
    });
    let each: Vec<String> = each.collect();
    let value = costs.iter().map(|(_, (_, bytes))| megabytes(*bytes)).fold(0.0, f64::max);
    let note = format!(
        "`cost write CASE FILE; squall check FILE`: {}; {}",
        each.join("; "),
        describe_load_average()
    );
    Ok(Figure { value, note })
}

/// Times `squall check` on the longest of Porcupine's invalid key-value histories, in seconds.
pub(super) fn porcupine_kv_time(_: Effort) -> Result<Figure, Error> {
    let path = histories_dir()?.join("kv/c50-bad.txt");
    let mut best = f64::INFINITY;
    for _ in 0..RUNS {
        let ran =
            Program::new(measure::build_release_binary()?).args(["check"]).args([&path]).run()?;
        if ran.code != Some(1) {
            let output = ran.stdout + &ran.stderr;
            return Err(Error::Answer(format!(
                "expected the verdict broken for {}, but got: {output}",
                path.display()
            )));
        }
        best = ran.wall.as_secs_f64().min(best);
    }
    let note = format!(
        "`squall check kv/c50-bad.txt`: broken, best of {RUNS}; {}",
        describe_load_average()
    );
    Ok(Figure { value: best, note })
}

/// Returns the total time to check all real-world histories with a known verdict, in milliseconds.
pub(super) fn real_histories_time(_: Effort) -> Result<Figure, Error> {
    let mut files = Vec::new();
    let mut dirs = vec![histories_dir()?];
    while let Some(dir) = dirs.pop() {
        let failed = |error| Error::Io(dir.display().to_string(), error);
        for entry in std::fs::read_dir(&dir).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            let is_history =
                ["edn", "log", "txt"].iter().any(|&end| path.extension() == Some(end.as_ref()));
            if path.is_dir() {
                dirs.push(path);
            } else if is_history {
                files.push(path);
            }
        }
    }
    let check =
        Program::new(measure::build_release_binary()?).args(["check", "--json", "--jobs", "1"]);
    let ran = check.args(&files).run()?;
    let times = ran.json_lines()?;
    let times = times.iter().filter_map(|line| line.pointer("/stats/check_ms")?.as_f64());
    let times: Vec<f64> = times.collect();
    let slowest = times.iter().copied().fold(0.0, f64::max);
    let note =
        format!("{} files, slowest {slowest:.1} ms; {}", times.len(), describe_load_average());
    Ok(Figure { value: times.iter().sum(), note })
}

/// The number of runs. Only the fastest counts, because the others include noise.
const RUNS: usize = 2;
/// The cached output of all runs of the program, concatenated.
static CACHED_OUTPUT: Mutex<Option<String>> = Mutex::new(None);

/// A checker's time for a history, and its verdict.
struct Cost {
    operations: f64,
    ms: f64,
    verdict: String,
}

/// Returns the largest factor by which a checker's time grows when the history doubles.
pub(super) fn growth_factor<const CHECKER: usize>(effort: Effort) -> Result<Figure, Error> {
    let (costs, note) = measure_costs(CHECKERS[CHECKER], effort)?;
    let growth = costs.windows(2).map(|pair| {
        let doublings = (pair[1].operations / pair[0].operations).log2();
        // Times under a millisecond are too noisy to compare, so they are rounded up.
        (pair[1].ms.max(1.0) / pair[0].ms.max(1.0)).powf(1.0 / doublings)
    });
    Ok(Figure { value: growth.fold(f64::NAN, f64::max), note })
}

/// Returns the longest time until a checker decides or gives up, in seconds, over all sizes. A
/// hundred clients on one register allow 2^100 states, so the search has a budget. When that runs
/// out, the verdict is `unknown` and states the reason.
pub(super) fn max_decision_time<const CHECKER: usize>(effort: Effort) -> Result<Figure, Error> {
    let (costs, note) = measure_costs(CHECKERS[CHECKER], effort)?;
    let value = costs.iter().map(|cost| cost.ms / 1_000.0).fold(f64::NAN, f64::max);
    Ok(Figure { value, note })
}

/// Returns a checker's cost at each history size, and a note for the report.
fn measure_costs(checker: &str, effort: Effort) -> Result<(Vec<Cost>, String), Error> {
    let mut output = CACHED_OUTPUT
        .lock()
        .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
    let sizes = match effort {
        Effort::Quick => "10000 40000",
        Effort::Full => "10000 100000 1000000",
    };
    if output.is_none() {
        let cost = build_benchmark("cost")?;
        let all = (0..RUNS).map(|_| Program::new(&cost).args(sizes.split(' ')).run_checked());
        *output = Some(all.map(|ran| Ok(ran?.stdout)).collect::<Result<_, Error>>()?);
    }
    let costs = parse_costs(output.as_deref().unwrap_or_default(), checker);
    let each = costs.iter().map(|cost| {
        let Cost { operations, ms, verdict } = cost;
        format!("{operations} operations {ms} ms {verdict}")
    });
    let command = format!("`cargo run --release -p squall-benchmarks --bin cost -- {sizes}`");
    let note = format!(
        "{command}: {}; best of {RUNS}; {}",
        each.collect::<Vec<_>>().join(", "),
        describe_load_average()
    );
    Ok((costs, note))
}

/// Parses a checker's lines, of the form `name operations 12 ms verdict`, and keeps the best time
/// for each size.
fn parse_costs(output: &str, checker: &str) -> Vec<Cost> {
    let mut costs: Vec<Cost> = Vec::new();
    for line in output.lines() {
        let [name, operations, ms, "ms", verdict] = line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            continue;
        };
        let (Ok(operations), Ok(ms), true) = (operations.parse(), ms.parse(), name == checker)
        else {
            continue;
        };
        match costs.iter_mut().find(|cost| cost.operations.total_cmp(&operations).is_eq()) {
            Some(cost) => cost.ms = cost.ms.min(ms),
            None => costs.push(Cost { operations, ms, verdict: verdict.to_owned() }),
        }
    }
    costs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_of_a_checker_are_found() {
        let output = "register  10000   51 ms  held\nread edn  10000  83 ms  1 MiB\nregister  \
                    20000  9 ms  unknown\nset-full 1 2 ms held\nregister  10000  40 ms  held\n";
        let costs = parse_costs(output, "register");
        let found = costs.iter().map(|cost| (cost.ms, &*cost.verdict)).collect::<Vec<_>>();
        assert_eq!(found, [(40.0, "held"), (9.0, "unknown")]);
    }
}
