//! One incarnation of a process node: three pipes and an inbox. The World's thread writes to stdin
//! and drains the inbox; the poller's thread reads the output pipes.
//!
//! Locks are taken in the order end, stdin, stdout, stderr, log, inbox, and none is held while
//! waiting for a pipe.

use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::process::Child;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use mio::unix::SourceFd;
use mio::unix::pipe::{Receiver, Sender};
use mio::{Interest, Registry, Token};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::ioctl_fionread;

use super::stdin::{EnqueueResult, Stdin};
use super::termination::TerminationState;
use crate::clock::LoopWaker;
use crate::host::Output;
use crate::host::process::budget::MemoryBudgets;
use crate::host::process::lines::{LINE_BYTES_MAX, LineSplitter};
use crate::host::process::log::{Log, Stderr};
use crate::host::process::stdout_parser::{NodeInfo, StdoutParser};

/// Once the inbox holds this many outputs, reading from the process pauses until it is drained.
const INBOX_OUTPUTS_MAX: usize = 1_024;
/// Once the inbox holds this many bytes of messages, reading pauses until it is drained.
const INBOX_BYTES_MAX: usize = 1 << 20;
/// A complete message without a trailing newline is accepted after this much silence.
const NEWLINE_TIMEOUT: Duration = Duration::from_millis(200);
/// If a process is still alive this long after closing a pipe, it closed the pipe on purpose.
const CLOSE_GRACE_PERIOD: Duration = Duration::from_millis(150);

/// One incarnation of a process.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) node_info: NodeInfo,
    pub(super) termination: Mutex<TerminationState>,
    pub(super) stdin: Mutex<Stdin>,
    pub(super) stdout: Mutex<Stdout>,
    pub(super) stderr: Mutex<(ReadEnd, Stderr)>,
    pub(super) log: Arc<Mutex<Log>>,
    inbox: Mutex<Inbox>,
    doorbell: (LoopWaker, usize),
    /// Whether the process runs in turns, where the World waits after each line and reads the
    /// output itself.
    is_turn_based: bool,
}

/// The read end of a pipe.
#[derive(Debug)]
pub(super) struct ReadEnd {
    pipe: Option<Receiver>,
    /// Whether all writers have closed the pipe. It may still contain unread data.
    is_hung_up: bool,
    closed: CloseState,
}

#[derive(Debug)]
pub(super) struct Stdout {
    pub(super) read_end: ReadEnd,
    pub(super) lines: LineSplitter,
    pub(super) parser: StdoutParser,
    /// The time since which a partial line has not grown, and whether it has been tried as a
    /// message.
    partial_line_idle: Option<(Instant, bool)>,
}

/// Whether a process has closed a pipe, and whether that has been reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum CloseState {
    #[default]
    Open,
    ClosedAt(Instant),
    Reported,
}

/// Outputs that are waiting for the World's thread.
#[derive(Debug, Default)]
struct Inbox {
    outputs: Vec<Output>,
    bytes: usize,
    has_notified: bool,
    is_full: bool,
}

/// The result of one read from a pipe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadStatus {
    /// More data may be available.
    More,
    /// The pipe is empty or closed, or the inbox is full.
    Exhausted,
}

/// The buffers that a reader borrows for one read, and the current time.
#[derive(Debug)]
pub(super) struct ReadBuffers<'a> {
    pub(super) now: Instant,
    pub(super) buffer: &'a mut [u8],
    /// Scratch space for outputs; empty before and after each read.
    pub(super) outputs: &'a mut Vec<Output>,
}

/// The event sources of a process that the poller watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EventSource {
    Stdin,
    Stdout,
    Stderr,
    Exit,
}

impl EventSource {
    pub(super) const ALL: [Self; 4] = [Self::Stdin, Self::Stdout, Self::Stderr, Self::Exit];
}

impl Process {
    /// Wraps a child that has just been spawned with three pipes.
    pub(super) fn new(
        mut child: Child,
        node_info: NodeInfo,
        doorbell: (LoopWaker, usize),
        log: Arc<Mutex<Log>>,
        (budgets, is_turn_based): (&MemoryBudgets, bool),
    ) -> io::Result<Self> {
        let missing = || io::Error::other("the process has no pipe");
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        // From here on the process is killed if anything fails.
        let end = TerminationState::new(child);
        let stdin = Sender::from(stdin.ok_or_else(missing)?);
        let stdout = Receiver::from(stdout.ok_or_else(missing)?);
        let stderr = Receiver::from(stderr.ok_or_else(missing)?);
        stdin.set_nonblocking(true)?;
        stdout.set_nonblocking(true)?;
        stderr.set_nonblocking(true)?;
        let stdout = Stdout {
            read_end: ReadEnd::new(stdout),
            lines: LineSplitter::new(budgets.lines.new_reservation(), LINE_BYTES_MAX),
            parser: StdoutParser::new(node_info.clone()),
            partial_line_idle: None,
        };
        Ok(Self {
            node_info,
            termination: Mutex::new(end),
            stdin: Mutex::new(Stdin::new(stdin, budgets.writes.new_reservation())),
            stdout: Mutex::new(stdout),
            stderr: Mutex::new((
                ReadEnd::new(stderr),
                Stderr::new(budgets.lines.new_reservation()),
            )),
            log,
            inbox: Mutex::default(),
            doorbell,
            is_turn_based,
        })
    }

    /// Registers the process with the poller, using four tokens starting at `first`.
    pub(super) fn register(&self, registry: &Registry, first: usize) -> io::Result<()> {
        let token = |part: EventSource| Token(first + part as usize);
        let (readable, writable) = (Interest::READABLE, Interest::WRITABLE);
        if let Some(handle) = &lock(&self.termination).pidfd {
            registry.register(
                &mut SourceFd(&handle.as_raw_fd()),
                token(EventSource::Exit),
                readable,
            )?;
        }
        if let Some(pipe) = lock(&self.stdin).pipe() {
            registry.register(pipe, token(EventSource::Stdin), writable)?;
        }
        if self.is_turn_based {
            return Ok(());
        }
        if let Some(pipe) = &mut lock(&self.stdout).read_end.pipe {
            registry.register(pipe, token(EventSource::Stdout), readable)?;
        }
        if let Some(pipe) = &mut lock(&self.stderr).0.pipe {
            registry.register(pipe, token(EventSource::Stderr), readable)?;
        }
        Ok(())
    }

    /// Queues a line, including its newline, for the process's stdin.
    pub(super) fn send_line(&self, line: &[u8], is_init: bool) -> EnqueueResult {
        lock(&self.stdin).send_line(line, is_init)
    }

    /// Returns `true` if the process has not read all of its input.
    pub(super) fn has_unread_input(&self) -> bool {
        lock(&self.stdin).has_unread_input()
    }

    /// Returns `true` if the process has been sent `init`. All other messages are held back until
    /// then.
    pub(super) fn is_initialised(&self) -> bool {
        lock(&self.stdin).is_initialised()
    }

    /// Writes the queued lines.
    pub(super) fn flush(&self) {
        lock(&self.stdin).flush();
    }

    /// Moves all outputs from the inbox to `out`. Returns `true` if reading had been paused because
    /// the inbox was full.
    pub(super) fn collect_outputs(&self, out: &mut Vec<Output>) -> bool {
        let mut inbox = lock(&self.inbox);
        out.append(&mut inbox.outputs);
        inbox.bytes = 0;
        inbox.has_notified = false;
        std::mem::take(&mut inbox.is_full)
    }

    /// Hands outputs to the World's thread.
    pub(super) fn push_outputs(&self, outputs: &mut Vec<Output>, bytes: usize) {
        if outputs.is_empty() {
            return;
        }
        let mut inbox = lock(&self.inbox);
        inbox.outputs.append(outputs);
        inbox.bytes += bytes;
        if !std::mem::replace(&mut inbox.has_notified, true) {
            self.doorbell.0.notify_output(self.doorbell.1);
        }
    }

    /// Reads once from stdout.
    pub(super) fn read_stdout(&self, buffers: &mut ReadBuffers<'_>) -> ReadStatus {
        if self.is_inbox_full() {
            return ReadStatus::Exhausted;
        }
        let mut stdout = lock(&self.stdout);
        let (read, turn) = stdout.read_end.read(buffers);
        stdout.parse_output(read, buffers);
        drop(stdout);
        self.push_outputs(buffers.outputs, read);
        turn
    }

    /// Reads once from stderr.
    pub(super) fn read_stderr(&self, buffers: &mut ReadBuffers<'_>) -> ReadStatus {
        let (read_end, stderr) = &mut *lock(&self.stderr);
        let (read, turn) = read_end.read(buffers);
        let mut log = lock(&self.log);
        let with = (&mut *log, &self.node_info);
        stderr.feed(&buffers.buffer[..read], buffers.now, with, buffers.outputs);
        drop(log);
        self.push_outputs(buffers.outputs, 0);
        turn
    }

    /// Waits up to `timeout` for output from the process, and reads it. Returns `false` if the
    /// process has closed its stdout. Only for a process that runs in turns, whose pipes the poller
    /// does not read.
    pub(super) fn wait_for_output(&self, timeout: Duration, buffers: &mut ReadBuffers<'_>) -> bool {
        let mut stdout = lock(&self.stdout);
        let mut stderr = lock(&self.stderr);
        let Some(voice) = &stdout.read_end.pipe else { return false };
        let mut fds = vec![PollFd::new(voice, PollFlags::IN)];
        fds.extend(stderr.0.pipe.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)));
        let timeout = Timespec { tv_sec: 0, tv_nsec: i64::from(timeout.subsec_nanos()) };
        // Ignore interruptions: the caller checks its deadline and calls again.
        poll(&mut fds, Some(&timeout)).ok();
        let [has_said, has_logged] =
            [0, 1].map(|at| fds.get(at).is_some_and(|fd| !fd.revents().is_empty()));
        drop(fds);
        if has_logged {
            let (read_end, lines) = &mut *stderr;
            let (read, _) = read_end.read(buffers);
            let mut log = lock(&self.log);
            let with = (&mut *log, &self.node_info);
            lines.feed(&buffers.buffer[..read], buffers.now, with, buffers.outputs);
        }
        if has_said {
            let (read, _) = stdout.read_end.read(buffers);
            stdout.parse_output(read, buffers);
        }
        stdout.read_end.pipe.is_some()
    }

    /// Returns the start of the last line sent to the process.
    pub(super) fn last_sent_line(&self) -> String {
        lock(&self.stdin).last_line()
    }

    /// Returns `true` if the process runs in turns, so that only the World's thread reads from it.
    pub(super) const fn is_turn_based(&self) -> bool {
        self.is_turn_based
    }

    /// Runs the periodic checks that no pipe event triggers: unterminated lines and closed pipes.
    pub(super) fn run_periodic_checks(&self, buffers: &mut ReadBuffers<'_>) {
        let now = buffers.now;
        let is_refused = lock(&self.stdin).take_broken_pipe_event(now, CLOSE_GRACE_PERIOD);
        let mut stdout = lock(&self.stdout);
        stdout.check_newline_timeout(buffers);
        let is_mute = stdout.read_end.take_close_event(now);
        drop(stdout);
        let is_silent = lock(&self.stderr).0.take_close_event(now);
        if is_mute {
            let what = "the process closed its stdout but is still running: it can no longer send \
                 messages";
            let help = "keep stdout open; a library that redirects it may have closed it";
            buffers.outputs.push(self.node_info.finding(
                "SQ07",
                String::new(),
                what.to_owned(),
                help,
            ));
        }
        if is_refused {
            let what = "the process closed its stdin but is still running: it can no longer \
                 receive messages";
            let help = "read stdin in a loop until end of file";
            buffers.outputs.push(self.node_info.finding(
                "SQ07",
                String::new(),
                what.to_owned(),
                help,
            ));
        }
        if is_silent {
            let text = "(the process closed its stderr)".to_owned();
            buffers.outputs.push(self.node_info.log_line(text));
        }
        self.push_outputs(buffers.outputs, 0);
    }

    /// Records that the other end of a pipe has been closed.
    pub(super) fn mark_hung_up(&self, part: EventSource) {
        match part {
            EventSource::Stdout => lock(&self.stdout).read_end.is_hung_up = true,
            EventSource::Stderr => lock(&self.stderr).0.is_hung_up = true,
            EventSource::Stdin => lock(&self.stdin).mark_broken_pipe(),
            EventSource::Exit => {}
        }
    }

    fn is_inbox_full(&self) -> bool {
        let mut inbox = lock(&self.inbox);
        inbox.is_full = inbox.outputs.len() >= INBOX_OUTPUTS_MAX || inbox.bytes >= INBOX_BYTES_MAX;
        inbox.is_full
    }
}

impl Stdout {
    /// Parses the bytes that were just read.
    pub(super) fn parse_output(&mut self, read: usize, buffers: &mut ReadBuffers<'_>) {
        if read > 0 {
            self.partial_line_idle = None;
        }
        let (speech, outputs) = (&mut self.parser, &mut *buffers.outputs);
        self.lines.feed(&buffers.buffer[..read], &mut |piece, no| {
            speech.parse_output(piece, no, outputs);
        });
    }

    /// Accepts a pending message if its newline has not arrived in time.
    fn check_newline_timeout(&mut self, buffers: &mut ReadBuffers<'_>) {
        if self.lines.partial_line().is_empty() {
            return;
        }
        // More of the line has arrived but has not been read yet.
        if self.read_end.pipe.as_ref().is_some_and(has_unread_data) {
            self.partial_line_idle = None;
            return;
        }
        let (since, was_tried) = self.partial_line_idle.get_or_insert((buffers.now, false));
        if !*was_tried && buffers.now.duration_since(*since) >= NEWLINE_TIMEOUT {
            *was_tried = true;
            self.finish_line(buffers);
        }
    }

    /// Accepts the current partial line if it is a complete message that lacks only its newline.
    pub(super) fn finish_line(&mut self, buffers: &mut ReadBuffers<'_>) -> bool {
        let (line, no) = (self.lines.partial_line(), self.lines.partial_line_number());
        let is_message = self.parser.handle_partial_line(line, no, buffers.outputs);
        if is_message {
            self.lines.discard_partial();
        }
        is_message
    }
}

impl ReadEnd {
    const fn new(pipe: Receiver) -> Self {
        Self { pipe: Some(pipe), is_hung_up: false, closed: CloseState::Open }
    }

    /// Reads once into the loan's buffer.
    pub(super) fn read(&mut self, buffers: &mut ReadBuffers<'_>) -> (usize, ReadStatus) {
        let Some(pipe) = &mut self.pipe else { return (0, ReadStatus::Exhausted) };
        match pipe.read(buffers.buffer) {
            Ok(0) => {}
            // A short read means that the pipe is empty; later data will raise a new event.
            Ok(n) if n < buffers.buffer.len() && !self.is_hung_up => {
                return (n, ReadStatus::Exhausted);
            }
            Ok(n) => return (n, ReadStatus::More),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                return (0, ReadStatus::More);
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return (0, ReadStatus::Exhausted);
            }
            Err(_) => {}
        }
        self.pipe = None;
        self.closed = CloseState::ClosedAt(buffers.now);
        (0, ReadStatus::Exhausted)
    }

    /// Closes the pipe without reporting the closure.
    pub(super) fn close(&mut self) {
        self.pipe = None;
        self.closed = CloseState::Reported;
    }

    /// Returns `true`, once only, when the pipe has stayed closed for [`CLOSE_GRACE_PERIOD`].
    fn take_close_event(&mut self, now: Instant) -> bool {
        let is_closed = matches!(
            self.closed,
            CloseState::ClosedAt(since) if now.duration_since(since) >= CLOSE_GRACE_PERIOD
        );
        if is_closed {
            self.closed = CloseState::Reported;
        }
        is_closed
    }
}

/// Returns `true` if the pipe has unread data.
fn has_unread_data(pipe: &Receiver) -> bool {
    ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0)
}

/// Locks a mutex, ignoring poisoning. This is safe because no guarded state is ever left half
/// updated.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
