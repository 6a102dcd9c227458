//! Runs the cluster file's `check`, a program that judges the state of the cluster, and the
//! `expect` rules, which count as a part of it.

mod output;
mod retries;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_machines::Status;
use squall_terminal::stop;
use squall_world::Finding;
use squall_world::real::{
    CHECK_CRASHED, CHECK_FAILED, CHECK_UNSETTLED, NEVER_FINISHES, NEVER_RECOVERS,
};
use tokio::time::{sleep, timeout};

use self::output::Ending;
pub(crate) use self::retries::RECOVERY_TIME_MAX;
use self::retries::Retries;
use crate::file::Script;
use crate::logs::{MARKER_PREFIX, read_file_range};
use crate::new_finding;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};
use crate::waits::Wait;

/// The variable that holds the path of the history.
const HISTORY_VARIABLE: &str = "SQUALL_HISTORY";
const HISTORY_FILE: &str = "history.jsonl";
const READ_LOG: &str = "read node-logs/check.log";
/// The exit code for "not settled yet".
const UNSETTLED: Status = Status::Code(2);
/// The number of bytes that are read from the end of the output.
const OUTPUT_BYTES_MAX: u64 = 256 << 10;
/// The number of lines that a finding quotes, and the maximum number of characters in each.
const QUOTED_LINES: usize = 6;
const LINE_CHARS_MAX: usize = 300;

/// The outcome of one attempt, unless the check passed.
enum Failure {
    Violation(String),
    Unsettled,
    /// The check itself has failed. The text completes "the check".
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
    pub(crate) async fn run_initial_check(&self) -> Result<(), String> {
        let text = match self.run_until_settled("", &mut Retries::before_load(self)).await {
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
    pub(crate) async fn run_final_check(&self, history: &str) -> (u64, Option<Finding>) {
        self.wait_for_internal_ports().await;
        if let Some(simulation) = self.machines.simulation() {
            simulation.track_guest_changes();
        }
        let mut retries = Retries::after_load(self);
        let failure = self.run_until_settled(history, &mut retries).await;

        let waited = format_duration(retries.waited());
        let has_faults = !self.config.plan.events.is_empty();
        let finding = |(failure, output): (Failure, String)| {
            let (code, what, help) = match failure {
                Failure::Violation(text) => (CHECK_FAILED, text, READ_LOG),
                Failure::Unsettled if retries.proves_stuck_work() => {
                    let last = output.trim_end().lines().next_back().unwrap_or("exit status 2");
                    let what = format!(
                        "work is unfinished after {waited}, when the check still reports: {}",
                        truncate(last)
                    );
                    (
                        NEVER_FINISHES,
                        what,
                        "read node-logs/check.log; to wait longer, raise --recovery",
                    )
                }
                Failure::Unsettled => (
                    CHECK_UNSETTLED,
                    format!("check did not settle within {waited}"),
                    "the cluster may be stuck; if it is only slow, raise --init-timeout",
                ),
                // The hunt confirms that the check passes without the faults.
                Failure::Crash(text) if has_faults && retries.checks_liveness() => {
                    let what =
                        format!("never recovers: for {waited} after the faults, the check {text}");
                    (
                        NEVER_RECOVERS,
                        what,
                        "read node-logs/check.log; to wait longer, raise --init-timeout",
                    )
                }
                Failure::Crash(text) if has_faults => (
                    CHECK_CRASHED,
                    format!("check {text}, for {waited} after the faults"),
                    "if it passes with --nemesis none, the servers never recover; squall hunt \
                     finds the cause of that",
                ),
                Failure::Crash(text) => (
                    CHECK_CRASHED,
                    format!("check {text}, which is an error in the test"),
                    "exit with 0 if the invariants hold, 1 if not, and 2 to be run again",
                ),
            };
            new_finding(code, "check".to_owned(), what, last_lines(&output), help)
        };
        if stop::is_requested() { (0, None) } else { (retries.attempts, failure.map(finding)) }
    }

    /// Repeats the check as long as `retries` allows. Returns the last failure and its output.
    async fn run_until_settled(
        &self,
        history: &str,
        retries: &mut Retries<'_>,
    ) -> Option<(Failure, String)> {
        let path = self.config.log_path_for_commands(HISTORY_FILE);
        if let Err(error) = fs::write(self.config.logs.join(HISTORY_FILE), history) {
            let text = format!("cannot be given its history ({error})");
            return Some((Failure::Crash(text), String::new()));
        }
        let _wait = Wait::begin("the check to pass");
        loop {
            self.append_to_check_log(&format!("{MARKER_PREFIX}: {}", retries.begin_attempt()));
            let (failure, output) = match (self.apply_rules(history).await, &self.config.file.check)
            {
                ((None, _), Some(check)) => self.run_once(check, &path).await,
                (outcome, _) => outcome,
            };
            let failure = failure?;
            if !retries.wait_for_next(&failure, &output).await {
                return Some((failure, output));
            }
        }
    }

    fn append_to_check_log(&self, text: &str) {
        let file = File::options().create(true).append(true).open(self.check_log());
        file.and_then(|mut file| writeln!(file, "{text}")).ok();
    }

    /// Evaluates the `expect` rules, and returns what a command with the same rules would.
    async fn apply_rules(&self, history: &str) -> (Option<Failure>, String) {
        let (failure, output) = match self.evaluate_rules(history).await {
            Ok(violations) => {
                let Some(last) = violations.last() else { return (None, String::new()) };
                (Failure::Violation(truncate(last)), violations.join("\n"))
            }
            Err(text) => (Failure::Crash(truncate(&text)), text),
        };
        self.append_to_check_log(&output);
        (Some(failure), output)
    }

    async fn run_once(&self, check: &Script, history: &Path) -> (Option<Failure>, String) {
        let (log, guest) = (self.check_log(), self.machines.client_machine());
        let length = || log.metadata().map_or(0, |it| it.len());
        let (start, limit) = (length(), self.config.init_timeout());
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
        // A Go program also exits with 2 after a panic.
        (&UNSETTLED, Ending::Exception(text)) if text.starts_with("panic: ") => {
            Failure::Crash(format!("raised {}", truncate(&text)))
        }
        (&UNSETTLED, _) => Failure::Unsettled,
        (_, Ending::Assertion(text)) | (Status::Code(1), Ending::Line(text)) => {
            Failure::Violation(truncate(&text))
        }
        (_, Ending::Exception(text)) => Failure::Crash(format!("raised {}", truncate(&text))),
        (_, Ending::Line(_)) => Failure::Crash(format!("ended with {status}")),
    }
}

fn format_duration(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..600 => format!("{seconds} s"),
        seconds => format!("{} minutes", seconds / 60),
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
