//! Runs the cluster file's `check`, a program that judges the state of the cluster.

mod output;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_machines::Status;
use squall_terminal::stop;
use squall_world::Finding;
use squall_world::real::{CHECK_CRASHED, CHECK_FAILED, CHECK_UNSETTLED};
use tokio::time::{Instant, sleep, timeout};

use self::output::Ending;
use crate::file::Script;
use crate::logs::{MARKER_PREFIX, read_file_range};
use crate::new_finding;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};

/// The variable that holds the path of the history.
const HISTORY_VARIABLE: &str = "SQUALL_HISTORY";
const HISTORY_FILE: &str = "history.jsonl";
/// The exit code for "not settled yet".
const UNSETTLED: Status = Status::Code(2);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long a check may stay unsettled before the load. Many programs also exit with 2 if they are
/// called wrongly.
const INITIAL_SETTLE_TIME: Duration = Duration::from_secs(10);
/// A check whose output keeps changing may take this many times `init_timeout` to settle.
const SETTLE_FACTOR_MAX: u32 = 10;
/// In a hunt on simulated servers, an unsettled check backs off for this long. That exceeds the
/// hour after which Celery redelivers a task, which is the longest common default.
const BACKOFF_TIME_MAX: Duration = Duration::from_secs(70 * 60);
/// Servers that are busy even when idle get only this many turns of that time.
const BACKOFF_TURNS_MAX: u64 = 200_000;
/// The number of bytes that are read from the end of the output.
const OUTPUT_BYTES_MAX: u64 = 256 << 10;
/// The number of lines that a finding quotes, and the maximum number of characters in each.
const QUOTED_LINES: usize = 6;
const LINE_CHARS_MAX: usize = 300;

/// The outcome of one attempt, unless the check passed.
enum Failure {
    Violation(String),
    Unsettled,
    /// A mistake in the check itself. The text completes "the check".
    Crash(String),
}

impl Connector {
    pub(crate) fn check_log(&self) -> PathBuf {
        self.config.logs.join("check.log")
    }

    /// Runs the check on a cluster without data.
    ///
    /// # Errors
    /// Describes how it failed. That is a mistake in the test.
    pub(crate) async fn run_initial_check(&self, check: &Script) -> Result<(), String> {
        let limit = INITIAL_SETTLE_TIME.min(self.config.timeout("init_timeout_ms"));
        let text = match self.run_until_settled(check, "", [limit; 2]).await.1 {
            None => return Ok(()),
            Some((Failure::Violation(_), _)) => "reports a violation".to_owned(),
            Some((Failure::Unsettled, _)) => {
                "keeps exiting with 2, so it is misused or never settles,".to_owned()
            }
            Some((Failure::Crash(text), _)) => format!("{text},"),
        };
        Err(format!("error in the test: the check {text} before any load"))
    }

    /// Runs the check after recovery. Returns the number of attempts, and a finding unless it held.
    pub(crate) async fn run_final_check(
        &self,
        check: &Script,
        history: &str,
    ) -> (u64, Option<Finding>) {
        self.wait_for_internal_ports().await;
        if let Some(simulation) = self.machines.simulation() {
            simulation.track_guest_changes();
        }
        let (limit, begun) = (self.config.timeout("init_timeout_ms"), Instant::now());
        let (attempts, failure) =
            self.run_until_settled(check, history, [limit, limit * SETTLE_FACTOR_MAX]).await;
        let finding = |(failure, output): (Failure, String)| {
            let (code, what, help) = match failure {
                Failure::Violation(text) => (CHECK_FAILED, text, "read node-logs/check.log"),
                Failure::Unsettled => (
                    CHECK_UNSETTLED,
                    format!("check did not settle within {} s", begun.elapsed().as_secs()),
                    "the cluster may be stuck; if it is only slow, raise --init-timeout",
                ),
                Failure::Crash(text) => (
                    CHECK_CRASHED,
                    format!("check {text}, which is an error in the test"),
                    "exit with 0 if the invariants hold, 1 if not, and 2 to be run again",
                ),
            };
            new_finding(code, "check".to_owned(), what, last_lines(&output), help)
        };
        if stop::is_requested() { (0, None) } else { (attempts, failure.map(finding)) }
    }

    /// Repeats the check while it is unsettled: until its output has not changed for `idle_limit`,
    /// or for at most `total_limit`. Returns the number of attempts, and the last one's failure.
    async fn run_until_settled(
        &self,
        check: &Script,
        history: &str,
        [idle_limit, total_limit]: [Duration; 2],
    ) -> (u64, Option<(Failure, String)>) {
        let path = self.config.log_path_for_commands(HISTORY_FILE);
        if let Err(error) = fs::write(self.config.logs.join(HISTORY_FILE), history) {
            let text = format!("cannot be given its history ({error})");
            return (0, Some((Failure::Crash(text), String::new())));
        }
        let (begun, mut attempts) = (Instant::now(), 0);
        let (mut previous, mut changed_at) = (String::new(), begun);
        let backs_off = !history.is_empty() && self.config.plan.boot().is_some();
        let turns = || self.machines.simulation().filter(|_| backs_off).map(|it| it.turns());
        let last_turn = turns().map(|turns| turns + BACKOFF_TURNS_MAX);
        loop {
            attempts += 1;
            let phase = if history.is_empty() { "before the load" } else { "after recovery" };
            let (failure, output) =
                self.run_once(check, &path, &format!("{phase}, attempt {attempts}")).await;
            if output != previous {
                (previous, changed_at) = (output.clone(), Instant::now());
            }
            let has_time = changed_at.elapsed() < idle_limit && begun.elapsed() < total_limit
                || begun.elapsed() < BACKOFF_TIME_MAX && turns() < last_turn;
            if !matches!(failure, Some(Failure::Unsettled)) || !has_time || stop::is_requested() {
                return (attempts, failure.map(|failure| (failure, output)));
            }
            let delay = if backs_off { begun.elapsed() + RETRY_DELAY } else { RETRY_DELAY };
            let due = (Instant::now() + delay).min(begun + BACKOFF_TIME_MAX);
            sleep(RETRY_DELAY).await;
            while Instant::now() < due && turns() < last_turn && !stop::is_requested() {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn run_once(
        &self,
        check: &Script,
        history: &Path,
        label: &str,
    ) -> (Option<Failure>, String) {
        let (log, guest) = (self.check_log(), self.machines.client_machine());
        let length = || log.metadata().map_or(0, |it| it.len());
        let file = File::options().create(true).append(true).open(&log);
        file.and_then(|mut file| writeln!(file, "{MARKER_PREFIX}: {label}")).ok();
        let (start, limit) = (length(), self.config.timeout("init_timeout_ms"));
        let result = match self.prepare_launch(check, (guest, guest), &log) {
            Ok(mut launch) => {
                launch.env.push((HISTORY_VARIABLE.to_owned(), history.display().to_string()));
                tokio::select! {
                    biased;
                    result = timeout(limit, self.machines.run(guest, launch)) => result.ok(),
                    () = interruption() => Some(Err(Status::Failed("an interruption".to_owned()))),
                }
            }
            Err(error) => Some(Err(Status::Failed(error.text))),
        };
        // A log that grows too large is emptied.
        let start = if length() < start { 0 } else { start };
        let start = start.max(length().saturating_sub(OUTPUT_BYTES_MAX));
        let output = read_file_range(&log, start, OUTPUT_BYTES_MAX).unwrap_or_default();
        let output = String::from_utf8_lossy(&output).into_owned();
        let failure = match result {
            Some(result) => result.err().map(|status| classify(&status, &output)),
            None => Some(Failure::Crash("did not finish within --init-timeout".to_owned())),
        };
        (failure, output)
    }
}

pub(crate) async fn interruption() {
    while !stop::is_requested() {
        sleep(PORT_POLL_INTERVAL).await;
    }
}

fn classify(status: &Status, output: &str) -> Failure {
    match (status, Ending::of(output)) {
        (&UNSETTLED, _) => Failure::Unsettled,
        (_, Ending::Assertion(text)) | (Status::Code(1), Ending::Line(text)) => {
            Failure::Violation(truncate(&text))
        }
        (_, Ending::Exception(text)) => Failure::Crash(format!("raised {}", truncate(&text))),
        (_, Ending::Line(_)) => Failure::Crash(format!("ended with {status}")),
    }
}

fn truncate(line: &str) -> String {
    line.chars().take(LINE_CHARS_MAX).collect()
}

/// Returns the end of an output, without the frames of a Python traceback.
fn last_lines(output: &str) -> String {
    let mut is_in_frames = false;
    let is_quoted = |line: &&str| {
        is_in_frames = line.starts_with("Traceback (") || is_in_frames && line.starts_with(' ');
        !is_in_frames && !line.trim().is_empty()
    };
    let lines: Vec<_> = output.lines().filter(is_quoted).map(truncate).collect();
    lines[lines.len().saturating_sub(QUOTED_LINES)..].join("\n")
}
