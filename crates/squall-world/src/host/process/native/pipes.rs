//! The pipes to the process of a [`StandaloneProcess`](crate::StandaloneProcess).

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

use super::guard::{Guard, kill_marked_processes};
use super::mark::new_run_id;
use crate::host::process::interrupt::is_interrupted;
use crate::host::process::standalone::{LINES_MAX, StandaloneError};
use crate::host::process::{LINE_BYTES_MAX, LOG_BYTES_MAX, ProcessSpec, SpawnMode, now};

/// The interval between checks for an interruption.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Dropping this value kills the process and its descendants.
#[derive(Debug)]
pub(crate) struct Pipes {
    child: Child,
    run: String,
    guard: Option<Guard>,
    input: Sender<String>,
    output: Receiver<Vec<u8>>,
}

impl Pipes {
    #[expect(clippy::disallowed_methods, reason = "the threads only move bytes through pipes")]
    pub(crate) fn open(
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        log: File,
        mut guard: Option<Guard>,
    ) -> Result<Self, StandaloneError> {
        let run = new_run_id();
        guard.iter_mut().for_each(|guard| guard.register_run(&run));
        let spawned = spec.spawn((&run, SpawnMode::AmongOthers), variables);
        let mut child = spawned.map_err(|why| StandaloneError::Failed(why.what))?;
        guard.iter_mut().for_each(|guard| guard.register_group(Pid::from_child(&child)));

        let ((input, queued), (lines, output)) = (channel(), sync_channel(LINES_MAX));
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        thread::spawn(move || stdin.map(|stdin| write_lines(stdin, &queued)));
        thread::spawn(move || stdout.map(|stdout| read_lines(stdout, &lines)));
        thread::spawn(move || stderr.map(|stderr| copy_log(stderr, log)));
        Ok(Self { child, run, guard, input, output })
    }

    pub(crate) fn exit_status(&mut self) -> Option<String> {
        self.child.try_wait().ok().flatten().map(|status| status.to_string())
    }

    pub(crate) fn write_line(&mut self, line: String) {
        self.input.send(line).ok();
    }

    /// Returns `None` if no line arrives in time.
    pub(crate) fn read_line(
        &mut self,
        timeout: Duration,
    ) -> Result<Option<Vec<u8>>, StandaloneError> {
        let begun = now();
        while !is_interrupted() {
            let left = timeout.saturating_sub(now().duration_since(begun));
            match self.output.recv_timeout(left.min(POLL_INTERVAL)) {
                Ok(line) => return Ok(Some(line)),
                Err(RecvTimeoutError::Timeout) if left.is_zero() => return Ok(None),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(StandaloneError::Failed("it has exited".to_owned()));
                }
            }
        }
        Err(StandaloneError::Failed("it was interrupted".to_owned()))
    }
}

impl Drop for Pipes {
    fn drop(&mut self) {
        let group = Pid::from_child(&self.child);
        if self.exit_status().is_none() {
            kill_process_group(group, Signal::KILL).ok();
            self.child.wait().ok();
        }
        kill_marked_processes(&self.run, &[]);
        if let Some(mut guard) = self.guard.take() {
            guard.unregister_group(group);
            guard.shutdown();
        }
    }
}

fn write_lines(mut stdin: ChildStdin, lines: &Receiver<String>) -> io::Result<()> {
    lines.iter().try_for_each(|line| stdin.write_all(line.as_bytes()))
}

fn read_lines(stdout: impl Read, lines: &SyncSender<Vec<u8>>) {
    let mut reader = BufReader::new(stdout);
    loop {
        let mut line = Vec::new();
        let read = reader.by_ref().take(LINE_BYTES_MAX as u64).read_until(b'\n', &mut line);
        if !matches!(read, Ok(1..)) || lines.send(line).is_err() {
            return;
        }
    }
}

fn copy_log(mut stderr: impl Read, mut log: File) -> io::Result<u64> {
    io::copy(&mut stderr.by_ref().take(LOG_BYTES_MAX), &mut log)?;
    io::copy(&mut stderr, &mut io::sink())
}
