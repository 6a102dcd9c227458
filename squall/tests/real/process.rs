//! Runs a command and tracks all the processes that it spawns.

use std::fs::{self, File};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Condvar, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use squall_harness::{ChildGuard, is_within_limit, wait_until};

use crate::process_table::{pids_with_variable, process_state, resident_kib};
use crate::shell::{CommandOutput, Shell, repo_path};

/// Maximum number of concurrent clusters. More would only compete for the CPU.
const RUNNING_MAX: usize = 4;
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A running command. All its descendants inherit a marker in their environment.
#[derive(Debug)]
pub(crate) struct RunningCommand<'a> {
    shell: &'a Shell,
    line: String,
    child: ChildGuard,
    marker: String,
    started: Instant,
    peak_kib: u64,
    _permit: ClusterPermit,
}

/// A finished command's output, duration and peak memory use.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) output: CommandOutput,
    pub(crate) elapsed: Duration,
    pub(crate) peak_mib: u64,
}

impl<'a> RunningCommand<'a> {
    /// Starts the binary with the arguments in `line`.
    pub(crate) fn start(shell: &'a Shell, line: &str) -> Self {
        Self::spawn(shell, shell.command(line), line)
    }

    /// Starts the binary with the arguments in `line`, and with `words` on its standard input.
    pub(crate) fn start_with_stdin(shell: &'a Shell, line: &str, words: &str) -> Self {
        let mut command = shell.command(line);
        fs::write(shell.path("typed"), words).unwrap();
        command.stdin(File::open(shell.path("typed")).unwrap());
        Self::spawn(shell, command, line)
    }

    /// Spawns `command`. `line` identifies it in failure messages.
    fn spawn(shell: &'a Shell, mut command: Command, line: &str) -> Self {
        static COUNTER: AtomicU32 = AtomicU32::new(0);
        let turn = ClusterPermit::acquire();
        let count = COUNTER.fetch_add(1, Ordering::Relaxed);
        let marker = format!("{}-{count}", std::process::id());
        let file = |name| Stdio::from(File::create(shell.path(name)).unwrap());
        command.env("STORM_MARK", &marker).stdout(file("out")).stderr(file("err"));
        let child = ChildGuard::spawn(&mut command);
        let line = line.to_owned();
        Self { shell, line, child, marker, started: Instant::now(), peak_kib: 0, _permit: turn }
    }

    /// Waits for the command and all its descendants to exit. Panics if the command runs longer
    /// than `seconds`, or correspondingly longer on a busy machine.
    #[track_caller]
    pub(crate) fn finish(mut self, seconds: u64) -> Outcome {
        let limit = Duration::from_secs(seconds);
        let status = loop {
            self.sample_memory();
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            let elapsed = self.started.elapsed();
            assert!(is_within_limit(elapsed, limit), "no verdict in {elapsed:?}: {}", self.line);
            thread::sleep(POLL_INTERVAL);
        };
        let elapsed = self.started.elapsed();
        self.assert_no_processes_left();
        let output = CommandOutput {
            command_line: self.line.clone(),
            code: status.code(),
            stdout: self.shell.read("out"),
            stderr: self.shell.read("err"),
        };
        Outcome { output, elapsed, peak_mib: self.peak_kib >> 10 }
    }

    /// Waits until at least `count` processes carry this command's marker.
    #[track_caller]
    pub(crate) fn wait_for_processes(&self, count: usize) {
        wait_until(&format!("{count} processes"), || pids_with_marker(&self.marker).len() >= count);
    }

    /// Waits until one of this command's processes has been paused.
    #[track_caller]
    pub(crate) fn wait_for_pause(&self) {
        let is_paused = |pid: &String| process_state(pid) == Some('T');
        wait_until("a paused process", || pids_with_marker(&self.marker).iter().any(is_paused));
    }

    /// Waits until a subdirectory of `dir` contains a non-empty file called `name`.
    #[track_caller]
    pub(crate) fn wait_for_file(&self, dir: &str, name: &str) {
        let dir = self.shell.path(dir);
        let is_there = |run: fs::DirEntry| {
            fs::metadata(run.path().join(name)).is_ok_and(|file| file.len() > 0)
        };
        wait_until(name, || fs::read_dir(&dir).into_iter().flatten().flatten().any(is_there));
    }

    #[track_caller]
    pub(crate) fn assert_no_processes_left(&self) {
        wait_until("the end of all processes", || pids_with_marker(&self.marker).is_empty());
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal to the squall process only, not to its children.
    pub(crate) fn signal(&self, name: &str) {
        signal(&self.child, name);
    }

    fn sample_memory(&mut self) {
        self.peak_kib = self.peak_kib.max(resident_kib(self.child.id()).unwrap_or(0));
    }
}

/// Sends a signal, such as `INT`, to a child process.
pub(crate) fn signal(child: &Child, name: &str) {
    let signal: Signal = format!("SIG{name}").parse().unwrap();
    kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
}

/// Runs a command to completion.
#[track_caller]
pub(crate) fn run(shell: &Shell, line: &str) -> CommandOutput {
    RunningCommand::start(shell, line).finish(60).output
}

/// Runs the binary to completion with the given arguments.
#[track_caller]
pub(crate) fn run_args(shell: &Shell, words: &[String]) -> CommandOutput {
    let mut command = shell.command("");
    // A script can shadow installed programs by putting its own in `bin`.
    let path = std::env::var("PATH").unwrap_or_default();
    command.args(words).env("PATH", format!("{}:{path}", shell.path("bin").display()));
    // A message storm among Python nodes takes a long time on a busy machine.
    RunningCommand::spawn(shell, command, &words.join(" ")).finish(240).output
}

/// Returns the results of the latest run.
pub(crate) fn latest_results(shell: &Shell) -> Value {
    serde_json::from_str(&shell.read("store/latest/results.json")).unwrap()
}

/// Returns whether the verdict that `--json` printed lists an observation of this kind.
#[track_caller]
pub(crate) fn has_kind(ended: &CommandOutput, kind: &str) -> bool {
    ended.verdict()["observations"].as_array().unwrap().iter().any(|row| row["kind"] == kind)
}

/// Returns the `--bin` flag for a Python program in this repository.
pub(crate) fn python_bin_flag(program: &str) -> String {
    format!("--bin {}", repo_path(program).canonicalize().unwrap().display())
}

/// Returns the ids of the processes that carry `mark`.
fn pids_with_marker(mark: &str) -> Vec<String> {
    pids_with_variable(&format!("STORM_MARK={mark}")).0
}

/// A semaphore permit to run one cluster.
#[derive(Debug)]
struct ClusterPermit;

static PERMITS_TAKEN: (Mutex<usize>, Condvar) = (Mutex::new(0), Condvar::new());

impl ClusterPermit {
    fn acquire() -> Self {
        let taken = PERMITS_TAKEN.0.lock().unwrap();
        *PERMITS_TAKEN.1.wait_while(taken, |taken| *taken >= RUNNING_MAX).unwrap() += 1;
        Self
    }
}

impl Drop for ClusterPermit {
    fn drop(&mut self) {
        *PERMITS_TAKEN.0.lock().unwrap() -= 1;
        PERMITS_TAKEN.1.notify_one();
    }
}

/// Calls `act` on each item, several at a time. Panics if any call panics.
#[track_caller]
pub(crate) fn for_each_parallel<T: Sync>(items: &[T], act: impl Fn(&T) + Sync) {
    let next = AtomicU32::new(0);
    thread::scope(|scope| {
        for _ in 0..RUNNING_MAX {
            scope.spawn(|| {
                while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed) as usize) {
                    act(item);
                }
            });
        }
    });
}
