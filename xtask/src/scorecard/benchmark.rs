//! Runs a benchmark once, and builds the figures of several rows from its JSON output.

use std::sync::OnceLock;

use serde_json::Value;

use super::report::format_quantity;
use super::{Effort, Figure};
use crate::measure::{Program, build_benchmark, build_release_binary, number_at};
use crate::{Error, root};

/// A benchmark whose rows share one run.
pub(super) struct Benchmark {
    run: fn(Effort) -> Result<Value, Error>,
    /// A failure is cached too, so that the next row does not repeat it.
    output: OnceLock<Result<Value, String>>,
}

impl Benchmark {
    pub(super) const fn new(run: fn(Effort) -> Result<Value, Error>) -> Self {
        Self { run, output: OnceLock::new() }
    }

    /// Returns the output. Only the first call runs the benchmark.
    pub(super) fn output(&self, effort: Effort) -> Result<&Value, Error> {
        let run = || (self.run)(effort).map_err(|error| error.to_string());
        self.output.get_or_init(run).as_ref().map_err(|error| Error::Program(error.clone()))
    }

    /// Returns the number at a JSON pointer into the output.
    pub(super) fn number(&self, effort: Effort, pointer: &str) -> Result<f64, Error> {
        number_at(self.output(effort)?, pointer)
    }

    /// Returns the number at a JSON pointer as a figure without a comparison.
    pub(super) fn figure(&self, effort: Effort, pointer: &str) -> Result<Figure, Error> {
        self.number(effort, pointer).map(absolute)
    }

    /// Returns the ratio of squall's result to the peer's, given a JSON pointer to each.
    pub(super) fn ratio(
        &self,
        effort: Effort,
        [ours, theirs]: [&str; 2],
        peer: &str,
        unit: &str,
    ) -> Result<Figure, Error> {
        Ok(ratio(self.number(effort, ours)?, self.number(effort, theirs)?, peer, unit))
    }
}

pub(super) const fn absolute(value: f64) -> Figure {
    Figure { value, note: String::new() }
}

/// Returns the ratio of two results, with both of them in the note.
pub(super) fn ratio(ours: f64, theirs: f64, peer: &str, unit: &str) -> Figure {
    let value = ours / theirs;
    let [ours, theirs] = [ours, theirs].map(|result| format_quantity(result, unit));
    Figure { value, note: format!("squall {ours}; {peer} {theirs}") }
}

/// Runs a program, and parses the last line of its output.
pub(super) fn last_json_line(program: Program) -> Result<Value, Error> {
    let output = program.run_checked()?.stdout;
    let line = output.lines().last().unwrap_or_default();
    serde_json::from_str(line).map_err(|error| Error::Answer(format!("{error}: {line:?}")))
}

/// Runs a program of `benches/benchmarks` on the release binary.
pub(super) fn run_program(name: &str, arguments: &[&str]) -> Result<Value, Error> {
    let program = Program::new(build_benchmark(name)?).args([build_release_binary()?]);
    last_json_line(program.args(arguments))
}

/// Runs a script of `benches/services` on the release binary.
pub(super) fn run_script(name: &str, argument: &str) -> Result<Value, Error> {
    let script = root().join("benches/services").join(name);
    let python = Program::new("python3").args(["-B"]).args([script, build_release_binary()?]);
    last_json_line(python.args([argument]))
}

/// Returns the command that builds and runs the separate workspace in `dir`.
pub(super) fn standalone_program(dir: &str) -> Program {
    let cargo = Program::new("cargo").args(["run", "--release", "--locked", "--quiet", "--"]);
    cargo.current_dir(&root().join(dir)).env("CARGO_TARGET_DIR", root().join("benches/target"))
}
