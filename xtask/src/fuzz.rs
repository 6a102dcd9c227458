//! The `fuzz` command, which briefly runs each target in `tests/fuzz/`.
//!
//! `cargo fuzz` has more features, but must be installed separately. Without a sanitizer, it only
//! needs compiler flags that stable Rust also supports. The fuzzed code has no `unsafe`, so a
//! sanitizer would find nothing.

use std::fs;
use std::path::Path;
use std::time::Instant;

use crate::measure::{Program, ProgramOutput, ScratchDir};
use crate::{Error, print_line, print_progress, root};

/// Compiler flags that instrument branches and comparisons to guide the fuzzer.
const FLAGS: &[&str] = &[
    "--cfg=fuzzing",
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
];
/// An input that takes longer than this counts as a hang.
const INPUT_SECONDS_MAX: u64 = 10;

/// How long to fuzz.
#[derive(Clone, Copy, Debug)]
pub enum Budget {
    /// A time limit shared by all targets.
    Seconds(u64),
    /// A number of inputs per target. The inputs are not fully reproducible, because randomly
    /// seeded hash tables affect the coverage that guides the fuzzer.
    Runs(u64),
}

/// Runs every target and returns `true` if no failing input was found. Inputs that failed in
/// earlier runs are tried first.
///
/// # Errors
/// Fails if the targets cannot be built, for example because there is no C++ compiler.
pub fn run(budget: Budget) -> Result<bool, Error> {
    let dir = root().join("tests/fuzz");
    let host = Program::new("rustc").args(["--print", "host-tuple"]).run()?;
    let host = host.stdout.trim();

    let started = Instant::now();
    print_progress("fuzz: building the targets");
    let built = cargo_command(&dir, host, "build").run()?;
    if built.code != Some(0) {
        return Err(Error::Program(format!("cannot build tests/fuzz/:\n{}", built.stderr)));
    }
    print_progress(&format!("fuzz: built in {:.1} s", started.elapsed().as_secs_f64()));

    let targets = list_targets(&dir.join("fuzz_targets"))?;
    let budget = match budget {
        Budget::Seconds(all) => Budget::Seconds((all / targets.len().max(1) as u64).max(1)),
        runs @ Budget::Runs(_) => runs,
    };
    let mut is_well = true;
    for target in &targets {
        is_well &= run_target(&dir, host, target, budget)?;
    }
    Ok(is_well)
}

/// Returns the sorted target names, one per file in the directory.
fn list_targets(dir: &Path) -> Result<Vec<String>, Error> {
    let failed = |error| Error::Io(dir.display().to_string(), error);
    let files = fs::read_dir(dir).map_err(failed)?.collect::<Result<Vec<_>, _>>();
    let names = files.map_err(failed)?.into_iter();
    let mut names: Vec<String> =
        names.filter_map(|file| Some(file.path().file_stem()?.to_str()?.to_owned())).collect();
    names.sort();
    Ok(names)
}

/// Runs one target and prints its result.
fn run_target(dir: &Path, host: &str, target: &str, budget: Budget) -> Result<bool, Error> {
    let artifacts = format!("artifacts/{target}");
    let scratch;
    let (corpus, limits) = match budget {
        Budget::Seconds(seconds) => {
            (format!("corpus/{target}"), vec![format!("-max_total_time={seconds}")])
        }
        // Start with an empty corpus, because one from earlier runs would change the inputs.
        Budget::Runs(count) => {
            scratch = ScratchDir::new("fuzz")?;
            let corpus = scratch.path().display().to_string();
            (corpus, vec![format!("-runs={count}"), "-seed=1".to_owned()])
        }
    };
    for made in [&corpus, &artifacts] {
        fs::create_dir_all(dir.join(made)).map_err(|error| Error::Io(made.clone(), error))?;
    }
    let ran = cargo_command(dir, host, "run")
        .args(["--bin", target, "--"])
        .args(limits)
        .args([&format!("-timeout={INPUT_SECONDS_MAX}"), "-dict=dictionary"])
        .args([&format!("-artifact_prefix={artifacts}/")])
        // New inputs are written to the first directory; the others are only read.
        .args([&corpus, &artifacts, "seeds"])
        .run()?;
    print_line(&format!("{target}: {}", summarize_result(&ran)))?;
    Ok(ran.code == Some(0))
}

/// Summarizes a target's result from libFuzzer's output.
fn summarize_result(ran: &ProgramOutput) -> String {
    let after = |words| ran.stderr.lines().find_map(|line| Some(line.split_once(words)?.1));
    if ran.code == Some(0) {
        return after("Done ").unwrap_or("done").to_owned();
    }
    // Lines that start with `#` only report progress.
    let report = ran.stderr.lines().filter(|line| !line.starts_with('#'));
    print_progress(&report.collect::<Vec<_>>().join("\n"));
    match after("Test unit written to ") {
        Some(input) => format!("failed on input tests/fuzz/{input}"),
        None => "failed".to_owned(),
    }
}

/// Returns a `cargo` command for the fuzz targets. Passing `--target` keeps the
/// instrumentation flags from applying to build scripts and procedural macros.
fn cargo_command(dir: &Path, host: &str, verb: &str) -> Program {
    Program::new("cargo")
        .current_dir(dir)
        .env("CARGO_ENCODED_RUSTFLAGS", FLAGS.join("\x1f"))
        .args([verb, "--quiet", "--release", "--locked", "--target", host])
}
