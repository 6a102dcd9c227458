//! Starts and controls a member's process.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::Sender;
use std::thread;

use rustix::process::{Pid, Signal, kill_process};

use squall_terminal::out::print_stderr;

/// The settings for starting a member.
#[derive(Clone, Debug)]
pub struct Launch {
    /// The member's name.
    pub name: String,
    /// The address on which the member serves clients.
    pub clients: SocketAddr,
    /// The executable.
    pub program: PathBuf,
    /// Its arguments.
    pub args: Vec<OsString>,
    /// Whether the member starts on demand rather than with the cluster.
    pub is_later: bool,
}

/// One incarnation of a member: the member's index and its number of earlier incarnations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Incarnation {
    pub(crate) member: usize,
    pub(crate) number: u64,
}

/// An event from a member's process.
#[derive(Debug)]
pub(crate) enum ProcessEvent {
    /// A line of standard output; see `channel.rs`.
    Output(Incarnation, String),
    /// The process has exited and closed its standard error. Holds the last line written there.
    Exited(Incarnation, String),
}

/// A running or paused process.
#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    /// Standard input, or `None` once the process has been asked to exit.
    input: Option<ChildStdin>,
    pub(super) is_paused: bool,
}

impl Process {
    /// Starts a member that ignores messages from the members in `deaf_to`.
    pub(super) fn start(
        launch: &Launch,
        deaf_to: &[String],
        incarnation: Incarnation,
        events: &Sender<ProcessEvent>,
    ) -> io::Result<Self> {
        let mut command = Command::new(&launch.program);
        command.args(&launch.args);
        if !deaf_to.is_empty() {
            command.arg("--deaf-to").arg(deaf_to.join(","));
        }
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
        let (input, output, log) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let sender = events.clone();
        thread::spawn(move || {
            for line in read_lines(output) {
                sender.send(ProcessEvent::Output(incarnation, line)).ok();
            }
        });
        let ended = events.clone();
        thread::spawn(move || {
            let mut last = String::new();
            for line in read_lines(log) {
                print_stderr(&line);
                last = line;
            }
            ended.send(ProcessEvent::Exited(incarnation, last)).ok();
        });
        Ok(Self { child, input, is_paused: false })
    }

    /// Writes a line to the member's standard input. Does nothing if the process has exited.
    pub(super) fn write_line(&mut self, line: &str) {
        if let Some(input) = &mut self.input {
            input.write_all(format!("{line}\n").as_bytes()).ok();
        }
    }

    /// Kills the process abruptly, like a power loss, and waits for it to exit.
    pub(super) fn kill(mut self) -> io::Result<ExitStatus> {
        self.child.kill()?;
        self.child.wait()
    }

    /// Suspends or resumes the process.
    pub(super) fn set_paused(&mut self, is_paused: bool) -> io::Result<()> {
        let signal = if is_paused { Signal::STOP } else { Signal::CONT };
        kill_process(Pid::from_child(&self.child), signal)?;
        self.is_paused = is_paused;
        Ok(())
    }

    /// Asks the process to exit by closing its standard input.
    pub(super) fn request_exit(&mut self) {
        if self.is_paused {
            // This fails harmlessly if the process has already exited.
            self.set_paused(false).ok();
        }
        self.input = None;
    }

    /// Waits for the process and returns its exit status.
    pub(super) fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait()
    }
}

/// Iterates over the lines of a pipe until it is closed.
fn read_lines(pipe: Option<impl Read>) -> impl Iterator<Item = String> {
    let lines = pipe.into_iter().flat_map(|pipe| BufReader::new(pipe).split(b'\n'));
    lines.map_while(Result::ok).map(|line| String::from_utf8_lossy(&line).into_owned())
}
