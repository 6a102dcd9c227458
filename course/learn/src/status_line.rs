//! A status line that shows the progress of a long check.

use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use squall_terminal::out::StatusLine;

use crate::check::{CheckEvent, CheckListener};
use crate::platform;

/// How often the line is redrawn.
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);

/// Shows a title, the current step and the elapsed time, until it is dropped.
pub(crate) struct StatusTicker {
    steps: Option<Sender<String>>,
    thread: Option<JoinHandle<()>>,
    /// The listener that gets the steps instead of the terminal, and the number of the star.
    listener: Option<(CheckListener, usize)>,
}

impl StatusTicker {
    pub(crate) fn start(title: String) -> Self {
        let (steps, inbox) = channel();
        let thread = thread::spawn(move || {
            let (begun, mut status, mut step) = (Instant::now(), StatusLine::new(), String::new());
            loop {
                let wait =
                    platform::describe_wait().map(|subject| format!(", waiting for {subject}"));
                let wait = wait.unwrap_or_default();
                status.set(&format!("{title} … {step}{} s{wait}", begun.elapsed().as_secs()));
                match inbox.recv_timeout(REDRAW_INTERVAL) {
                    Ok(next) => step = next,
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        });
        Self { steps: Some(steps), thread: Some(thread), listener: None }
    }

    pub(crate) fn for_star(star: usize, title: &str, listener: Option<CheckListener>) -> Self {
        let Some(listener) = listener else {
            return Self::start(format!("{} {title}", "★".repeat(star)));
        };
        listener(&CheckEvent::Step { star, step: String::new() });
        Self { steps: None, thread: None, listener: Some((listener, star)) }
    }

    /// Shows that run number `index`, counted from 0, of `count` runs has begun.
    pub(crate) fn begin_run(&self, index: usize, count: usize) {
        if count > 1 {
            self.begin_step(&format!("run {} of {count}", index + 1));
        }
    }

    pub(crate) fn begin_step(&self, step: &str) {
        if let Some((listener, star)) = self.listener {
            listener(&CheckEvent::Step { star, step: step.to_owned() });
        }
        self.steps.iter().for_each(|steps| drop(steps.send(format!("{step}, "))));
    }
}

impl Drop for StatusTicker {
    fn drop(&mut self) {
        self.steps = None;
        // The line must be gone before anything else is printed.
        self.thread.take().map(JoinHandle::join);
    }
}
