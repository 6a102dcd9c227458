//! Identifies the commit, date and machine of a measurement.

use std::fs;
use std::thread;

use crate::measure::Program;

/// Returns the current commit, with `+changes` appended if any file other than the scorecard is
/// modified.
pub(super) fn current_commit() -> String {
    let hash = first_output_line("git", &["rev-parse", "--short=10", "HEAD"]);
    let changed = ["status", "--porcelain", "--", ".", ":!docs/scorecard.md"];
    let is_clean = first_output_line("git", &changed).is_empty();
    if is_clean { hash } else { hash + "+changes" }
}

/// Returns today's date in UTC.
pub(super) fn current_date() -> String {
    first_output_line("date", &["-u", "+%Y-%m-%d"])
}

/// Describes the processor, core count, operating system and compiler.
pub(super) fn describe_machine() -> String {
    let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = processors.lines().find(|line| line.starts_with("model name"));
    let model = model.and_then(|line| line.split_once(':')).map_or("", |(_, model)| model.trim());
    let model = if model.is_empty() { std::env::consts::ARCH } else { model };
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let (system, rustc) = (std::env::consts::OS, first_output_line("rustc", &["--version"]));
    format!("{model}, {cores} cores, {system}, {rustc}")
}

/// Returns the first line of a program's output, or an empty string if it fails.
fn first_output_line(program: &str, arguments: &[&str]) -> String {
    let ran = Program::new(program).args(arguments).run_checked();
    ran.ok().and_then(|ran| ran.stdout.lines().next().map(String::from)).unwrap_or_default()
}
