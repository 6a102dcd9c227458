//! Helpers for benchmarks: running programs, measuring their wall time, memory and instruction
//! counts, and parsing squall's JSON output.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::{Error, root};

/// The interval at which a program's memory usage is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(2);

/// A builder for a child process with an empty standard input.
#[derive(Debug)]
pub struct Program {
    command: Command,
    name: String,
}

/// The output and resource usage of a finished program.
#[derive(Clone, Debug)]
pub struct ProgramOutput {
    /// The wall-clock time from start to exit.
    pub wall: Duration,
    /// The peak resident memory, excluding child processes. `None` if `/proc` is unavailable or the
    /// program exited before the first sample.
    pub resident_bytes_max: Option<u64>,
    /// The peak number of threads, or `None` if it could not be sampled.
    pub threads_max: Option<u64>,
    /// The exit code, or `None` if the program was killed by a signal.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

/// Returns a command that runs in the workspace root, without the variables that Cargo sets for
/// xtask. Build scripts watch those variables, so inheriting them would trigger large rebuilds.
pub(crate) fn workspace_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let is_ours = |prefix| name.to_string_lossy().starts_with(prefix);
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].into_iter().any(is_ours) {
            command.env_remove(&name);
        }
    }
    command.current_dir(root());
    command
}

impl Program {
    /// Creates a builder for the program with this path or name, to be run in the workspace root.
    pub fn new(program: impl AsRef<OsStr>) -> Self {
        let name = program.as_ref().to_string_lossy().into_owned();
        let mut command = workspace_command(program);
        command.stdin(Stdio::null());
        Self { command, name }
    }

    /// Appends arguments.
    #[must_use]
    pub fn args<A: AsRef<OsStr>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.command.args(arguments);
        self
    }

    /// Sets the working directory.
    #[must_use]
    pub fn current_dir(mut self, dir: &Path) -> Self {
        self.command.current_dir(dir);
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, key: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(key, value);
        self
    }

    /// Runs the program to completion, regardless of its exit status.
    ///
    /// # Errors
    /// Fails if the program cannot be started.
    pub fn run(mut self) -> Result<ProgramOutput, Error> {
        self.command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let failed = |error| Error::Io(self.name.clone(), error);
        let started = Instant::now();
        let child = self.command.spawn().map_err(failed)?;
        let (id, ended) = (child.id(), AtomicBool::new(false));
        let (output, wall, [resident_bytes_max, threads_max]) = thread::scope(|scope| {
            let looking = scope.spawn(|| measure_peak_usage(id, &ended));
            let output = child.wait_with_output();
            let wall = started.elapsed();
            ended.store(true, Ordering::Relaxed);
            (output, wall, looking.join().unwrap_or_default())
        });
        let Output { status, stdout, stderr } = output.map_err(failed)?;
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        let (stdout, stderr) = (text(stdout), text(stderr));
        let code = status.code();
        Ok(ProgramOutput { wall, resident_bytes_max, threads_max, code, stdout, stderr })
    }

    /// Runs the program to completion and requires it to succeed.
    ///
    /// # Errors
    /// Fails if the program cannot be started or does not exit with 0.
    pub fn run_checked(self) -> Result<ProgramOutput, Error> {
        let name = self.name.clone();
        let ran = self.run()?;
        if ran.code == Some(0) {
            return Ok(ran);
        }
        let end = ran.code.map_or_else(|| "a signal".into(), |code| format!("exit code {code}"));
        let last = ran.stderr.lines().rev().take(5).collect::<Vec<_>>();
        let last = last.into_iter().rev().collect::<Vec<_>>().join(" | ");
        Err(Error::Program(format!("{name} ended with {end}: {last}")))
    }
}

impl ProgramOutput {
    /// Parses standard output as JSON lines, the format of `squall --json`.
    ///
    /// # Errors
    /// Fails if a line is not valid JSON.
    pub fn json_lines(&self) -> Result<Vec<Value>, Error> {
        let lines = self.stdout.lines().filter(|line| !line.trim().is_empty());
        lines
            .map(|line| {
                let parsed = serde_json::from_str(line);
                parsed.map_err(|error| Error::Answer(format!("invalid JSON ({error}): {line}")))
            })
            .collect()
    }
}

/// Returns the number at a JSON pointer, such as `/net/servers/msgs-per-op`.
///
/// # Errors
/// Fails if the value is missing or not a number.
pub fn number_at(value: &Value, pointer: &str) -> Result<f64, Error> {
    let number = value.pointer(pointer).and_then(Value::as_f64);
    number.ok_or_else(|| Error::Answer(format!("expected a number at {pointer}")))
}

/// Returns the results of the latest saved run under `dir`.
///
/// # Errors
/// Fails if there is no saved run or its results cannot be read.
pub fn latest_results(dir: &Path) -> Result<Value, Error> {
    let path = dir.join("store/latest/results.json");
    let text = fs::read(&path).map_err(|error| Error::Io(path.display().to_string(), error))?;
    serde_json::from_slice(&text)
        .map_err(|error| Error::Answer(format!("{}: {error}", path.display())))
}

/// A set of measurements and their median.
#[derive(Clone, Debug, PartialEq)]
pub struct Median {
    /// The median.
    pub value: f64,
    /// All measurements, in ascending order.
    pub all: Vec<f64>,
}

impl Median {
    /// Computes the median. For an even count, this is the lower of the two middle values.
    ///
    /// # Errors
    /// Fails if `all` is empty.
    pub fn from_samples(mut all: Vec<f64>) -> Result<Self, Error> {
        all.sort_by(f64::total_cmp);
        match all.get(all.len().saturating_sub(1) / 2) {
            Some(&value) => Ok(Self { value, all }),
            None => Err(Error::Answer("nothing was measured".into())),
        }
    }
}

/// Runs a program `times` times and returns its median wall time in seconds.
///
/// # Errors
/// Fails if any run fails.
pub fn median_wall_time(times: usize, program: impl Fn() -> Program) -> Result<Median, Error> {
    let walls = (0..times).map(|_| Ok(program().run_checked()?.wall.as_secs_f64()));
    Median::from_samples(walls.collect::<Result<_, Error>>()?)
}

/// Describes the one-minute load average, as context for wall-clock measurements.
#[must_use]
pub fn describe_load_average() -> String {
    let averages = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let last_minute = averages.split(' ').next().unwrap_or_default();
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let last_minute = if last_minute.is_empty() { "unknown" } else { last_minute };
    format!("load {last_minute} on {cores} cores")
}

/// Builds the release binary if necessary and returns its path.
///
/// # Errors
/// Fails if the build fails.
pub fn build_release_binary() -> Result<PathBuf, Error> {
    build_executable(&["--release", "--package", "squall"])
}

/// Builds the debug binary if necessary and returns its path.
///
/// # Errors
/// Fails if the build fails.
pub fn build_debug_binary() -> Result<PathBuf, Error> {
    build_executable(&["--package", "squall"])
}

/// Builds a program of `benches/benchmarks` in release mode, and returns its path.
///
/// # Errors
/// Fails if the build fails.
pub fn build_benchmark(name: &str) -> Result<PathBuf, Error> {
    // Selecting squall too gives the dependencies the same features, so that its build is reused.
    build_executable(&[
        "--release",
        "--package",
        "squall",
        "--package",
        "squall-benchmarks",
        "--bin",
        name,
    ])
}

/// Runs `cargo build` and returns the path of the resulting executable.
fn build_executable(what: &[&str]) -> Result<PathBuf, Error> {
    let build = Program::new("cargo").args(["build", "--message-format=json", "--locked"]);
    let built = build.args(what).run_checked()?;
    let artifacts = built.json_lines()?;
    let mut binaries = artifacts.iter().filter_map(|line| line.get("executable")?.as_str());
    let binary = binaries.next_back().map(PathBuf::from);
    binary.ok_or_else(|| Error::Answer("cargo did not report an executable".into()))
}

/// Counts the instructions that a program executes, using callgrind. Unlike time, this count is
/// unaffected by machine load. Returns `None` if `valgrind` is not installed.
///
/// # Errors
/// Fails if the program fails under valgrind.
pub fn count_instructions(program: &Path, arguments: &[&str]) -> Result<Option<u64>, Error> {
    if Program::new("valgrind").args(["--version"]).run().is_err() {
        return Ok(None);
    }
    let scratch = ScratchDir::new("callgrind")?;
    let options = ["--tool=callgrind", "--callgrind-out-file=/dev/null"];
    let counted = Program::new("valgrind").args(options).args([program]).args(arguments);
    let counted = counted.current_dir(scratch.path()).run_checked()?;
    match parse_instruction_count(&counted.stderr) {
        Some(count) => Ok(Some(count)),
        None => Err(Error::Answer("callgrind did not print an instruction count".into())),
    }
}

/// Extracts the count from a callgrind line such as `==1== Collected : 123`.
fn parse_instruction_count(report: &str) -> Option<u64> {
    let line = report.lines().rev().find(|line| line.contains("Collected"))?;
    line.rsplit(':').next()?.trim().parse().ok()
}

/// Returns `$HISTORIES_DIR`, the directory of third-party histories.
///
/// # Errors
/// Fails if the variable is not set.
pub fn histories_dir() -> Result<PathBuf, Error> {
    let unset = || Error::Usage("set HISTORIES_DIR to the directory of the histories".into());
    let path = PathBuf::from(std::env::var_os("HISTORIES_DIR").ok_or_else(unset)?);
    let unreadable = |error| Error::Io(format!("HISTORIES_DIR={}", path.display()), error);
    path.canonicalize().map_err(unreadable)
}

/// A temporary directory that is removed on drop.
#[derive(Debug)]
pub struct ScratchDir {
    path: PathBuf,
}

impl ScratchDir {
    /// Creates an empty directory whose name includes `purpose`.
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub fn new(purpose: &str) -> Result<Self, Error> {
        let directory = tempfile::TempDir::with_prefix(format!("squall-xtask-{purpose}-"));
        let failed = |error| Error::Io("a temporary directory".to_owned(), error);
        Ok(Self { path: directory.map_err(failed)?.keep() })
    }

    /// Returns the directory's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.path));
    }
}

/// Samples a process until it exits, and returns its peak memory in bytes and its peak thread
/// count.
fn measure_peak_usage(process: u32, ended: &AtomicBool) -> [Option<u64>; 2] {
    let path = format!("/proc/{process}/status");
    let (mut memory, mut threads) = (None, None);
    while !ended.load(Ordering::Relaxed) {
        if let Ok(status) = fs::read_to_string(&path) {
            memory =
                memory.max(parse_status_field(&status, "VmHWM:").map(|kilobytes| kilobytes * 1024));
            threads = threads.max(parse_status_field(&status, "Threads:"));
        }
        thread::sleep(SAMPLE_INTERVAL);
    }
    [memory, threads]
}

fn parse_status_field(status: &str, name: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_the_middle_one() {
        let median = Median::from_samples(vec![3.0, 1.0, 2.0]).expect("the list is not empty");
        assert_eq!(median, Median { value: 2.0, all: vec![1.0, 2.0, 3.0] });
        let median = Median::from_samples(vec![4.0, 1.0, 3.0, 2.0]).expect("the list is not empty");
        assert!((median.value - 2.0).abs() < 1e-9);
        assert!(Median::from_samples(Vec::new()).is_err());
    }

    #[test]
    fn counts_of_callgrind_are_found() {
        let report =
            "==7== Events    : Ir\n==7== Collected : 221340\n==7== \n==7== I refs: 221,340";
        assert_eq!(parse_instruction_count(report), Some(221_340));
        assert_eq!(parse_instruction_count("==7== Terminated"), None);
    }

    #[test]
    fn numbers_of_a_process_are_found_by_name() {
        assert_eq!(
            parse_status_field("Name:\tx\nVmHWM:\t     120 kB\nVmRSS: 8 kB", "VmHWM:"),
            Some(120)
        );
        assert_eq!(parse_status_field("Name:\tx\n", "Threads:"), None);
    }

    #[test]
    fn numbers_are_found_by_pointer() {
        let value = serde_json::json!({"net": {"servers": {"msgs-per-op": 22.5}}});
        let number = number_at(&value, "/net/servers/msgs-per-op").expect("the pointer exists");
        assert!((number - 22.5).abs() < 1e-9);
        assert!(number_at(&value, "/net/all").is_err());
    }
}
