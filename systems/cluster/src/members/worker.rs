//! Local worker processes, each of which can be killed, paused and restarted independently.

use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use squall_page::commands::Action;

/// A worker process, which is killed on drop.
#[derive(Debug)]
pub(crate) struct Worker {
    name: String,
    program: PathBuf,
    args: Vec<OsString>,
    /// The process, or `None` if the worker is not running.
    child: Option<Child>,
    is_paused: bool,
}

impl Worker {
    /// Starts a worker, which exits when its standard input is closed.
    pub(crate) fn start(name: &str, program: PathBuf, args: Vec<OsString>) -> io::Result<Self> {
        let (child, is_paused) = (None, false);
        let mut worker = Self { name: name.to_owned(), program, args, child, is_paused };
        worker.spawn()?;
        Ok(worker)
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the process id, if the worker is running.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    fn spawn(&mut self) -> io::Result<()> {
        let mut command = Command::new(&self.program);
        command.args(&self.args).stdin(Stdio::piped()).stdout(Stdio::null());
        self.child = Some(command.spawn()?);
        self.is_paused = false;
        Ok(())
    }

    /// Kills the process, like `kill -9`.
    fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // The process may already have been killed externally.
            child.kill().ok();
            child.wait().ok();
        }
    }

    fn set_paused(&mut self, is_paused: bool) -> io::Result<()> {
        let Some(child) = &self.child else { return Ok(()) };
        kill_process(Pid::from_child(child), if is_paused { Signal::STOP } else { Signal::CONT })?;
        self.is_paused = is_paused;
        Ok(())
    }

    /// Returns the exit status if the process has exited since the last call.
    pub(super) fn take_exit_status(&mut self) -> Option<String> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(status.to_string())
    }

    /// Executes an action on the worker and describes the result. The outer error is an OS error;
    /// the inner one explains why the action does not apply.
    pub(super) fn execute(&mut self, action: &Action) -> io::Result<Result<String, String>> {
        let (name, runs) = (self.name.clone(), self.child.is_some());
        let refused = |why: &str| Ok(Err(format!("{name} {why}")));
        let verb = match action {
            Action::Kill(_) | Action::Pause(_) | Action::Resume(_) if !runs => {
                return refused("is not running");
            }
            Action::Start(_) if runs => return refused("is already running"),
            Action::Kill(_) => {
                self.kill();
                "was killed"
            }
            Action::Start(_) | Action::Restart(_) => {
                self.kill();
                self.spawn()?;
                "restarted"
            }
            Action::Pause(_) => {
                self.set_paused(true)?;
                "was paused"
            }
            Action::Resume(_) => {
                self.set_paused(false)?;
                "resumed"
            }
            _ => {
                return refused(
                    "is a worker, which can only be killed, started, paused or resumed",
                );
            }
        };
        Ok(Ok(format!("{name} {verb}.")))
    }

    /// Restarts or resumes the worker, and describes that. Returns `None` if it is running.
    pub(super) fn end_fault(&mut self) -> io::Result<Option<String>> {
        let action = match &self.child {
            None => Action::Start(self.name.clone()),
            Some(_) if self.is_paused => Action::Resume(self.name.clone()),
            Some(_) => return Ok(None),
        };
        Ok(self.execute(&action)?.ok())
    }

    /// Returns the worker's name and state, for pages.
    pub(super) fn to_json(&self) -> Value {
        let incarnation = match &self.child {
            None => "down",
            Some(_) if self.is_paused => "paused",
            Some(_) => "up",
        };
        json!({ "name": self.name, "life": incarnation })
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.kill();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_can_be_killed_and_started_again() {
        let args = vec!["-c".into(), "read end".into()];
        let mut worker =
            Worker::start("worker-1", "/bin/sh".into(), args).expect("the shell starts");
        let mut execute = |action: fn(String) -> Action| {
            let output =
                worker.execute(&action("worker-1".to_owned())).expect("no OS error occurs");
            (output.unwrap_or_else(|why| why), worker.to_json()["life"].clone())
        };
        for (action, text, incarnation) in [
            (Action::Start as fn(String) -> Action, "worker-1 is already running", "up"),
            (Action::Pause, "worker-1 was paused.", "paused"),
            (Action::Kill, "worker-1 was killed.", "down"),
            (Action::Pause, "worker-1 is not running", "down"),
            (Action::Start, "worker-1 restarted.", "up"),
        ] {
            assert_eq!(execute(action), (text.to_owned(), incarnation.into()));
        }
    }
}
