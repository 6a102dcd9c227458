//! The `squall check` command, which reads histories and prints their verdicts.

mod convert;
mod counterexample;
mod file;
mod flags;
mod ignored_fields;
mod input;
mod line_limit;
mod notes;
mod report;
mod request;
mod selection;

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use serde_json::json;
use squall_check::Verdict;
use squall_workbench::{Job, RunVerdict, WorkerPool};

use crate::cli::CheckArgs;
use squall_terminal::exit::{DATA, Failure};
use squall_terminal::out::{Painter, StatusLine, escape_for_display, print_stderr, print_stdout};

use file::CheckedHistory;
pub(crate) use flags::parse_models;
use request::CheckRequest;

/// The file name that denotes standard input.
const STDIN: &str = "-";

/// Refresh interval of the progress line.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// Checks all files in parallel, and reports the results in command-line order.
pub fn run(args: &CheckArgs) -> Result<u8, Failure> {
    let request = CheckRequest::from_args(args)?;
    let done = request.check_all();
    let paint = Painter::stdout();
    let mut text = String::new();
    let mut worst = None;
    let mut exit = 0;
    for (file, result) in args.files.iter().zip(done) {
        match result {
            Ok(checked) => {
                worst = worst.max(Some(checked.outcome.verdict));
                if args.json {
                    text.push_str(&checked.to_json_line(file));
                    text.push('\n');
                } else {
                    checked.write_text(file, paint, &mut text);
                }
            }
            // An error in one file does not prevent the others from being reported.
            Err(failure) if args.files.len() == 1 && !args.json => return Err(failure),
            Err(failure) => {
                print_stderr(&format!("squall: {}", escape_for_display(failure.text())));
                exit = exit.max(failure.code());
                if args.json {
                    let line = json!({ "v": 1, "type": "check", "file": file, "verdict": "unknown",
                                       "error": failure.text() });
                    text.push_str(&format!("{line}\n"));
                }
            }
        }
    }
    // A violation in one file takes precedence over a read error in another.
    if exit == 0 || worst == Some(Verdict::Broken) {
        exit = worst.map_or(DATA, |worst| RunVerdict::from(worst).exit_code());
    }
    if args.json {
        let verdict =
            if exit >= DATA { Verdict::Unknown } else { worst.unwrap_or(Verdict::Unknown) };
        let files = args.files.len();
        let line = json!({ "v": 1, "type": "verdict", "verdict": verdict.as_str(), "exit": exit,
                           "files": files });
        text.push_str(&line.to_string());
    }
    print_stdout(text.trim_end())?;
    Ok(exit)
}

impl CheckRequest<'_> {
    fn check_all(&self) -> Vec<Result<CheckedHistory, Failure>> {
        let (mut results, done, never) = (Vec::new(), AtomicUsize::new(0), AtomicBool::new(false));
        let check = |job: &Job<'_>| {
            let result = self.check_file(&self.files[job.index()]);
            done.fetch_add(1, Ordering::Relaxed);
            Ok::<_, Infallible>(result)
        };
        std::thread::scope(|scope| {
            // The progress thread exits when the sender is dropped, even after a panic.
            let ((_over, is_over), done) = (mpsc::channel(), &done);
            scope.spawn(move || self.show_progress(&is_over, || done.load(Ordering::Relaxed)));
            let pool = WorkerPool::new(0..self.files.len() as u64, self.jobs, &never);
            let Ok(()) = pool.run(check, |result| results.push(result));
        });
        results
    }

    /// Shows a progress line on the terminal after the first second, until `is_over` disconnects.
    fn show_progress(&self, is_over: &mpsc::Receiver<()>, finished_count: impl Fn() -> usize) {
        let begun = crate::test::now();
        let mut status = StatusLine::new();
        while is_over.recv_timeout(PROGRESS_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
            let seconds = crate::test::now().saturating_sub(begun).as_secs();
            match self.files {
                _ if seconds == 0 => {}
                [file] => {
                    status.set(&format!("checking {}, {seconds} s", escape_for_display(file)));
                }
                files => {
                    let (done, all) = (finished_count(), files.len());
                    status.set(&format!("checking: {done} of {all} files done, {seconds} s"));
                }
            }
        }
    }
}
