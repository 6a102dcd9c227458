//! Runs `squall test` and caches the results, so that several rows can share one run.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::Value;

use super::Figure;
use crate::measure::{self, Program, ScratchDir, number_at};
use crate::{Error, root};

/// The result of one `squall test` command.
#[derive(Clone, Debug)]
pub(super) struct TestResult {
    /// The command line, as a user would type it.
    pub(super) command: String,
    pub(super) wall: Duration,
    pub(super) resident_bytes_max: Option<u64>,
    pub(super) threads_max: Option<u64>,
    /// The JSON line with the verdict, or null if there is none.
    pub(super) verdict: Value,
    /// The lines of `sweep.jsonl`; empty for a single run.
    pub(super) seeds: Vec<Value>,
}

/// The cached results, keyed by arguments.
static CACHED_RESULTS: Mutex<BTreeMap<String, Arc<TestResult>>> = Mutex::new(BTreeMap::new());

/// Runs `squall test` with these space-separated arguments in the workspace root, using a temporary
/// run directory. The argument `squall` is replaced with the binary's path.
///
/// # Errors
/// Fails if squall cannot be run or prints no result.
pub(super) fn run_test_cached(arguments: &str) -> Result<Arc<TestResult>, Error> {
    let known =
        CACHED_RESULTS.lock().unwrap_or_else(PoisonError::into_inner).get(arguments).cloned();
    if let Some(trial) = known {
        return Ok(trial);
    }
    let trial = Arc::new(run(arguments)?);
    let mut trials = CACHED_RESULTS.lock().unwrap_or_else(PoisonError::into_inner);
    trials.insert(arguments.to_owned(), Arc::clone(&trial));
    Ok(trial)
}

fn run(arguments: &str) -> Result<TestResult, Error> {
    let (squall, scratch) = (measure::build_release_binary()?, ScratchDir::new("trial")?);
    let store = scratch.path().join("store");
    let path_of = |arg: &str| if arg == "squall" { squall.clone() } else { arg.into() };
    let program = Program::new(&squall).args(["test", "--json", "--store"]).args([&store]);
    let ran = program.args(arguments.split(' ').map(path_of)).run()?;
    let command = format!("squall test {arguments}");
    let last = ran.stdout.lines().last().unwrap_or_default();
    if last.is_empty() {
        let why = ran.stderr.lines().last().unwrap_or_default();
        return Err(Error::Program(format!("`{command}` printed no result: {why:?}")));
    }
    let verdict: Value = serde_json::from_str(last).unwrap_or_default();
    let seeds = match verdict.pointer("/paths/sweep").and_then(Value::as_str) {
        Some(path) => read_json_lines(&root().join(path))?,
        None => Vec::new(),
    };
    let (wall, resident_bytes_max, threads_max) =
        (ran.wall, ran.resident_bytes_max, ran.threads_max);
    Ok(TestResult { command, wall, resident_bytes_max, threads_max, verdict, seeds })
}

/// Reads and parses a JSON Lines file.
pub(super) fn read_json_lines(path: &Path) -> Result<Vec<Value>, Error> {
    let text = fs::read_to_string(path);
    let text = text.map_err(|error| Error::Io(path.display().to_string(), error))?;
    let parsed = text.lines().map(|line| {
        serde_json::from_str(line)
            .map_err(|error| Error::Answer(format!("{}: {error}", path.display())))
    });
    parsed.collect()
}

impl TestResult {
    /// Returns the verdict, such as `held`.
    pub(super) fn verdict_name(&self) -> &str {
        self.verdict["verdict"].as_str().unwrap_or("no verdict")
    }

    /// Returns the number of seeds per verdict.
    pub(super) fn verdict_counts(&self) -> BTreeMap<&str, usize> {
        let mut words = BTreeMap::new();
        for seed in &self.seeds {
            *words.entry(seed["verdict"].as_str().unwrap_or("no verdict")).or_default() += 1;
        }
        words
    }

    /// Returns the number of seeds with the given verdict.
    pub(super) fn seeds_with_verdict(&self, verdict: &str) -> usize {
        self.verdict_counts().get(verdict).copied().unwrap_or(0)
    }

    /// Formats the number of seeds per verdict for a note.
    pub(super) fn format_verdict_counts(&self) -> String {
        let words = self.verdict_counts();
        let counts = words.iter().map(|(verdict, count)| format!("{verdict} {count}"));
        counts.collect::<Vec<_>>().join(", ")
    }

    /// Returns the wall time in seconds.
    pub(super) fn seconds(&self) -> f64 {
        self.wall.as_secs_f64()
    }

    /// Returns the named metric of every seed.
    ///
    /// # Errors
    /// Fails if a seed lacks the metric.
    pub(super) fn metric_per_seed(&self, name: &str) -> Result<Vec<f64>, Error> {
        let pointer = format!("/figures/{name}");
        self.seeds.iter().map(|seed| number_at(seed, &pointer)).collect()
    }

    /// Returns the number at `pointer` in the results of a single run.
    ///
    /// # Errors
    /// Fails if the value is missing or not a number.
    pub(super) fn result_at(&self, pointer: &str) -> Result<f64, Error> {
        number_at(&self.verdict, &format!("/results{pointer}"))
    }

    /// Returns a figure whose note is prefixed with the command line.
    pub(super) fn figure(&self, value: f64, note: &str) -> Figure {
        Figure { value, note: format!("`{}`: {note}", self.command) }
    }
}

/// Runs each command and counts those that held.
///
/// # Errors
/// Fails if a command cannot be run.
pub(super) fn count_held(commands: &[String]) -> Result<Figure, Error> {
    let (mut value, mut notes) = (0.0, Vec::new());
    for arguments in commands {
        let trial = run_test_cached(arguments)?;
        value += if trial.verdict_name() == "held" { 1.0 } else { 0.0 };
        notes.push(format!("`{}`: {}", trial.command, trial.verdict_name()));
    }
    Ok(Figure { value, note: notes.join("; ") })
}

/// Converts a count to `f64`.
pub(super) fn count_to_f64(count: usize) -> f64 {
    count as f64
}

/// Returns `part` as a percentage of `whole`, or NaN if both are zero.
pub(super) fn percent(part: usize, whole: usize) -> f64 {
    100.0 * count_to_f64(part) / count_to_f64(whole)
}
