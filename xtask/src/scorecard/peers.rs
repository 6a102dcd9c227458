//! Compares squall's checkers with third-party checkers, using the program in `benches/`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use serde_json::Value;

use super::checkers::write_transactions;
use super::{Effort, Figure};
use crate::measure::{self, Program, ScratchDir, describe_load_average, histories_dir, number_at};
use crate::{Error, root};

/// Histories that take the fastest peer at least this many milliseconds are compared individually.
/// The times of the others are summed.
const LONG_FILE_MS: f64 = 1.0;

/// Builds the `versus` program and returns its path.
pub(super) fn build_versus() -> Result<PathBuf, Error> {
    let dir = root().join("benches");
    let target = dir.join("target");
    let build = Program::new("cargo").args(["build", "--release", "--locked"]);
    build.current_dir(&dir).env("CARGO_TARGET_DIR", &target).run_checked()?;
    Ok(target.join("release/versus"))
}

/// The environment variable that points to a checkout of Porcupine to include in the comparison.
/// This requires Go.
const PORCUPINE_VAR: &str = "PORCUPINE";

/// Returns Porcupine's time per file in milliseconds, or an empty map if there is no checkout.
fn porcupine_times(versus: &Path) -> Result<BTreeMap<String, f64>, Error> {
    let Some(checkout) = std::env::var_os(PORCUPINE_VAR) else { return Ok(BTreeMap::new()) };
    let scratch = ScratchDir::new("porcupine")?;
    let path = |name: &str| scratch.path().join(name);
    let io = |path: PathBuf| move |error| Error::Io(path.display().to_string(), error);
    let source = root().join("benches/porcupine/main.go");
    fs::copy(&source, path("main.go")).map_err(io(source))?;
    let module = format!(
        "module versus\n\ngo 1.18\n\nrequire github.com/anishathalye/porcupine v0.0.0\n\n\
         replace github.com/anishathalye/porcupine => {}\n",
        Path::new(&checkout).display()
    );
    fs::write(path("go.mod"), module).map_err(io(path("go.mod")))?;
    let go = Program::new("go").current_dir(scratch.path()).args(["build", "-o", "judge", "."]);
    go.env("GOFLAGS", "-mod=mod").run_checked()?;
    let operations =
        Program::new(versus).args(["operations"]).args([&histories_dir()?]).run_checked()?;
    fs::write(path("operations"), operations.stdout).map_err(io(path("operations")))?;
    let ran = Program::new(path("judge")).args([path("operations")]).run_checked()?;
    let time = |line: &Value| {
        let file = line.get("file").and_then(Value::as_str).unwrap_or_default();
        Ok((file.to_owned(), number_at(line, "/porcupine")?))
    };
    ran.json_lines()?.iter().map(time).collect()
}

/// The cached times of squall and of the fastest peer for each file, in milliseconds.
static CACHED_TIMES: Mutex<Option<Vec<(String, f64, f64)>>> = Mutex::new(None);

fn measure_timings() -> Result<Vec<(String, f64, f64)>, Error> {
    let mut known = CACHED_TIMES
        .lock()
        .map_err(|_| Error::Answer("an earlier benchmark panicked".to_owned()))?;
    if let Some(known) = &*known {
        return Ok(known.clone());
    }
    let versus = build_versus()?;
    let porcupine = porcupine_times(&versus)?;
    let ran = Program::new(versus).args(["files"]).args([&histories_dir()?]).run_checked()?;
    let mut times = ran.json_lines()?.iter().map(parse_timing).collect::<Result<Vec<_>, _>>()?;
    for (file, _, best) in &mut times {
        *best = porcupine.get(file).map_or(*best, |ms| ms.min(*best));
    }
    Ok(known.insert(times).clone())
}

fn parse_timing(line: &Value) -> Result<(String, f64, f64), Error> {
    let wrong = || Error::Answer(format!("expected the timings of a file, but got: {line}"));
    let members = line.as_object().ok_or_else(wrong)?;
    let others = members.iter().filter(|(name, _)| !["file", "squall"].contains(&name.as_str()));
    let best = others.filter_map(|(_, ms)| ms.as_f64()).fold(f64::INFINITY, f64::min);
    let file = members.get("file").and_then(Value::as_str).ok_or_else(wrong)?;
    Ok((file.to_owned(), number_at(line, "/squall")?, best))
}

/// Describes how the times were measured.
fn describe_method() -> &'static str {
    if std::env::var_os(PORCUPINE_VAR).is_some() {
        "`versus files`, including Porcupine"
    } else {
        "`versus files`, without $PORCUPINE"
    }
}

/// Returns squall's worst time relative to the fastest peer, among the files that reach
/// [`LONG_FILE_MS`].
pub(super) fn long_files_time_ratio(_: Effort) -> Result<Figure, Error> {
    let times = measure_timings()?;
    let long: Vec<_> = times.iter().filter(|(.., best)| *best >= LONG_FILE_MS).collect();
    let value = long.iter().map(|(_, ours, best)| ours / best).fold(f64::NAN, f64::max);
    let each = long.iter().map(|(file, ours, best)| format!("{file} {ours:.3} vs. {best:.3} ms"));
    let each = each.collect::<Vec<_>>().join(", ");
    Ok(Figure {
        value,
        note: format!("{}: {each}; {}", describe_method(), describe_load_average()),
    })
}

/// Returns squall's total time relative to the fastest peer, for the files below [`LONG_FILE_MS`].
pub(super) fn short_files_time_ratio(_: Effort) -> Result<Figure, Error> {
    let times = measure_timings()?;
    let short = || times.iter().filter(|(.., best)| *best < LONG_FILE_MS);
    let ours: f64 = short().map(|(_, ours, _)| ours).sum();
    let best: f64 = short().map(|(.., best)| best).sum();
    let count = short().count();
    let note = format!(
        "{}: {count} files, {ours:.2} vs. {best:.2} ms; {}",
        describe_method(),
        describe_load_average()
    );
    Ok(Figure { value: ours / best, note })
}

/// Counts the verdicts on which squall and a peer disagree for no known reason.
pub(super) fn count_unexplained_disagreements<const TRANSACTIONS: bool>(
    _: Effort,
) -> Result<Figure, Error> {
    let what = if TRANSACTIONS { "transactions" } else { "registers" };
    // `versus` exits with 1 if it finds any, so the exit code is not checked.
    let ran = Program::new(build_versus()?).args([what, "10000"]).run()?;
    let last = ran.stdout.lines().last().unwrap_or_default();
    let line: Value = serde_json::from_str(last)
        .map_err(|_| Error::Answer(format!("unexpected output from versus {what}: {last:?}")))?;
    let note = format!("`versus {what} 10000`: {last}");
    Ok(Figure { value: number_at(&line, "/unexplained")?, note })
}

/// Returns squall's time relative to adya for a file of a million transactions.
pub(super) fn large_file_time_ratio(_: Effort) -> Result<Figure, Error> {
    let scratch = ScratchDir::new("transactions")?;
    let path = scratch.path().join("history.jsonl");
    write_transactions(&path)?;
    let ours = Program::new(measure::build_release_binary()?)
        .args(["check"])
        .args([&path])
        .run_checked()?;
    let theirs = Program::new(build_versus()?).args(["large"]).args([&path]).run_checked()?;
    let (seconds, other) = (ours.wall.as_secs_f64(), theirs.wall.as_secs_f64());
    let gigabytes = |bytes: Option<u64>| bytes.unwrap_or(0) as f64 / 1e9;
    let note = format!(
        "`squall check FILE` {seconds:.1} s, {:.2} GB; `versus large FILE` {other:.1} s, {:.2} GB",
        gigabytes(ours.resident_bytes_max),
        gigabytes(theirs.resident_bytes_max)
    );
    Ok(Figure { value: seconds / other, note })
}
