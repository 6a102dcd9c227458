//! Process termination, whether the process exits on its own or squall kills it.

use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ExitStatus};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

use super::child::{Process, ReadBuffers, ReadStatus, Stdout, lock};
use super::{linux, orphans};
use crate::host::Output;
use crate::host::process::findings::STDERR_TAIL_LINES;

/// Maximum number of reads after a process has exited; enough for more than a pipe can hold.
const DRAIN_READS_MAX: usize = 64;
/// How long to wait for a killed process when nothing can proceed until it is dead.
pub(super) const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the World waits for a process that a fault kills. After that the poller reaps it, since
/// a process with a lot of memory can be slow to die.
pub(super) const FAULT_KILL_TIMEOUT: Duration = Duration::from_millis(2);
/// Initial interval between checks on a dying process.
const POLL_INTERVAL_MIN: Duration = Duration::from_micros(50);
/// Maximum interval between checks on a dying process.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(5);

/// The termination state of a process.
#[derive(Debug)]
pub(super) struct TerminationState {
    child: Child,
    group: Pid,
    /// A handle that becomes readable when the process exits; `None` on platforms without one.
    pub(super) pidfd: Option<OwnedFd>,
    was_killed: bool,
    input_was_closed: bool,
    is_finished: bool,
    /// Whether the output that was left in the pipes has been read.
    is_drained: bool,
}

impl TerminationState {
    pub(super) fn new(child: Child) -> Self {
        let group = Pid::from_child(&child);
        Self {
            pidfd: linux::open_pidfd(group),
            child,
            group,
            was_killed: false,
            input_was_closed: false,
            is_finished: false,
            is_drained: false,
        }
    }

    /// Returns `true` if the process has exited. It is left as a zombie, so that its pid cannot be
    /// reused.
    fn has_exited(&self) -> bool {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        // macOS also reports a child that is only stopped.
        let status = waitid(WaitId::Pid(self.group), options).ok().flatten();
        status.is_some_and(|status| status.exited() || status.killed() || status.dumped())
    }

    /// Kills the whole process group, unless it is already gone.
    fn kill(&mut self) {
        if !self.is_finished {
            // Ignore the error: it means that no process is left to kill.
            kill_process_group(self.group, Signal::KILL).ok();
        }
    }

    /// Waits up to `timeout` for the process to die.
    fn reap(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let (mut waited, mut pause) = (Duration::ZERO, POLL_INTERVAL_MIN);
        loop {
            match self.child.try_wait() {
                Ok(Some(status)) => {
                    orphans::reap_orphans();
                    return Some(status);
                }
                Ok(None) if waited < timeout => {
                    std::thread::sleep(pause);
                    waited += pause;
                    pause = (pause * 2).min(POLL_INTERVAL_MAX);
                }
                Ok(None) | Err(_) => return None,
            }
        }
    }
}

impl Drop for TerminationState {
    fn drop(&mut self) {
        if !self.is_finished {
            self.kill();
            self.reap(KILL_TIMEOUT);
        }
    }
}

impl Process {
    pub(super) fn group_id(&self) -> Pid {
        lock(&self.termination).group
    }

    /// Sends a signal to the whole process group, to stop or continue it.
    pub(super) fn signal_group(&self, signal: Signal) {
        let end = lock(&self.termination);
        if !end.is_finished {
            kill_process_group(end.group, signal).ok();
        }
    }

    /// Closes the process's stdin. A subsequent exit is not reported as a problem.
    pub(super) fn close_input(&self) {
        lock(&self.termination).input_was_closed = true;
        lock(&self.stdin).close();
    }

    /// Kills the process group. A process that has already exited is not counted as killed.
    pub(super) fn kill_group(&self) {
        let mut end = lock(&self.termination);
        if !end.is_finished && !end.was_killed {
            end.was_killed = !end.has_exited();
            end.kill();
        }
    }

    /// The poller's variant of [`Process::poll_exit`]. It ignores a process in turns that exited on
    /// its own, because the World's thread must detect that.
    pub(super) fn poll_exit_from_poller(&self, buffers: &mut ReadBuffers<'_>) -> bool {
        let is_ours = !self.is_turn_based() || lock(&self.termination).was_killed;
        is_ours && self.poll_exit(buffers)
    }

    /// Checks whether the process has exited, and reports an unprompted exit. Returns `true` if the
    /// incarnation is over.
    pub(super) fn poll_exit(&self, buffers: &mut ReadBuffers<'_>) -> bool {
        let mut end = lock(&self.termination);
        // A killed process only needs to be reaped here; `kill_and_wait` reads its remaining
        // output.
        if !end.is_finished && end.was_killed {
            end.is_finished = end.reap(Duration::ZERO).is_some();
        }
        if end.is_finished || !end.has_exited() {
            return end.is_finished;
        }
        let status = self.await_exit(&mut end, KILL_TIMEOUT, buffers);
        let status = status.map_or_else(|| "unknown".to_owned(), describe_status);
        buffers.outputs.push(Output::Exit { actor: self.node_info.actor, status });
        self.push_outputs(buffers.outputs, 0);
        true
    }

    /// Kills the process and waits for it to die, keeping the output that it printed earlier.
    /// Returns `true` if it is dead. Its pipes are closed in either case.
    pub(super) fn kill_and_wait(&self, timeout: Duration, buffers: &mut ReadBuffers<'_>) -> bool {
        self.kill_group();
        let mut end = lock(&self.termination);
        // The poller may have reaped the process since it was killed.
        if !end.is_finished || !end.is_drained {
            self.await_exit(&mut end, timeout, buffers);
            self.push_outputs(buffers.outputs, 0);
        }
        end.is_finished
    }

    /// Reads what is left in the pipes, then closes everything.
    fn await_exit(
        &self,
        end: &mut TerminationState,
        timeout: Duration,
        buffers: &mut ReadBuffers<'_>,
    ) -> Option<ExitStatus> {
        // Children that outlive the process must not keep acting as the node.
        end.kill();
        let status = end.reap(timeout);
        end.is_finished = status.is_some();
        let is_own_end = !end.was_killed;
        self.drain_pipes(is_own_end, buffers);
        end.is_drained = true;
        let last_sent = {
            let mut stdin = lock(&self.stdin);
            stdin.abort();
            stdin.last_line()
        };
        if let Some(status) = status
            && is_own_end
        {
            let finding = self.report_unexpected_exit(status, &last_sent);
            if !end.input_was_closed {
                buffers.outputs.push(finding);
            }
        }
        if status.is_none() && timeout == KILL_TIMEOUT {
            let text = "(the process could not be killed within 5 s)".to_owned();
            buffers.outputs.push(self.node_info.log_line(text));
        }
        lock(&self.log).flush();
        status
    }

    /// Reads the output that remains in the pipes.
    fn drain_pipes(&self, is_own_end: bool, buffers: &mut ReadBuffers<'_>) {
        let mut stdout = lock(&self.stdout);
        for _ in 0..DRAIN_READS_MAX {
            let (read, turn) = stdout.read_end.read(buffers);
            stdout.parse_output(read, buffers);
            if turn == ReadStatus::Exhausted {
                break;
            }
        }
        let has_more = !stdout.lines.partial_line().is_empty();
        if is_own_end && has_more && !stdout.finish_line(buffers) {
            let Stdout { lines, parser, .. } = &mut *stdout;
            parser.report_truncated_line(
                lines.partial_line(),
                lines.partial_line_number(),
                buffers.outputs,
            );
        }
        // A process that was killed may have been about to write the newline.
        if is_own_end {
            stdout.parser.report_pending_missing_newline(buffers.outputs);
        }
        stdout.lines.discard_partial();
        stdout.parser.report_suppressed_lines(buffers.outputs);
        stdout.read_end.close();
        drop(stdout);
        for _ in 0..DRAIN_READS_MAX {
            if self.read_stderr(buffers) == ReadStatus::Exhausted {
                break;
            }
        }
        let (read_end, stderr) = &mut *lock(&self.stderr);
        stderr.finish();
        read_end.close();
    }

    /// Logs an unexpected exit and returns the finding for it.
    fn report_unexpected_exit(&self, status: ExitStatus, last_sent: &str) -> Output {
        let status = describe_status(status);
        let stdout = lock(&self.stdout).parser.tail.all_lines();
        let stderr = lock(&self.stderr).1.tail.last_lines(STDERR_TAIL_LINES);
        let note = format!("squall: the process exited unexpectedly: {status}\n");
        let last = format!("squall: the last lines of its stdout were:\n{stdout}\n");
        let mut log = lock(&self.log);
        log.write(note.as_bytes());
        log.write(last.as_bytes());
        drop(log);
        self.node_info.exit_finding(&status, last_sent, stderr)
    }
}

/// Signal numbers and their names.
const SIGNALS: [(i32, &str); 12] = [
    (1, "SIGHUP"),
    (2, "SIGINT"),
    (3, "SIGQUIT"),
    (4, "SIGILL"),
    (5, "SIGTRAP"),
    (6, "SIGABRT"),
    (8, "SIGFPE"),
    (9, "SIGKILL"),
    (11, "SIGSEGV"),
    (13, "SIGPIPE"),
    (14, "SIGALRM"),
    (15, "SIGTERM"),
];

/// Describes an exit status.
fn describe_status(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => match SIGNALS.iter().find(|(known, _)| *known == signal) {
            Some((_, name)) => format!("signal {signal} ({name})"),
            None => format!("signal {signal}"),
        },
        (None, None) => status.to_string(),
    }
}
