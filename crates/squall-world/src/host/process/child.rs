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

use super::end::End;
use super::lines::{LINE_BYTES_MAX, Lines};
use super::log::{Log, Stderr};
use super::room::Budgets;
use super::speech::{NodeInfo, StdoutParser};
use super::stdin::{Stdin, Written};
use crate::host::Output;
use crate::wall::Doorbell;

/// Once the inbox holds this many outputs, reading from the process pauses until it is drained.
const INBOX_OUTPUTS_MAX: usize = 1_024;
/// Once the inbox holds this many bytes of messages, reading pauses until it is drained.
const INBOX_BYTES_MAX: usize = 1 << 20;
/// A complete message without a trailing newline is accepted after this much silence.
const QUIET: Duration = Duration::from_millis(200);
/// If a process is still alive this long after closing a pipe, it closed the pipe on purpose.
const CLOSED: Duration = Duration::from_millis(150);

/// One incarnation of a process.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) node_info: NodeInfo,
    pub(super) end: Mutex<End>,
    pub(super) stdin: Mutex<Stdin>,
    pub(super) stdout: Mutex<Stdout>,
    pub(super) stderr: Mutex<(ReadEnd, Stderr)>,
    pub(super) log: Arc<Mutex<Log>>,
    inbox: Mutex<Inbox>,
    doorbell: (Doorbell, usize),
    /// Whether the process runs in turns, where the World waits after each line and reads the
    /// output itself.
    is_in_turns: bool,
}

/// The read end of a pipe.
#[derive(Debug)]
pub(super) struct ReadEnd {
    pipe: Option<Receiver>,
    /// Whether all writers have closed the pipe. It may still contain unread data.
    is_hung_up: bool,
    closed: Closed,
}

#[derive(Debug)]
pub(super) struct Stdout {
    pub(super) read_end: ReadEnd,
    pub(super) lines: Lines,
    pub(super) speech: StdoutParser,
    /// The time since which a partial line has not grown, and whether it has been tried as a
    /// message.
    quiet: Option<(Instant, bool)>,
}

/// Whether a process has closed a pipe, and whether that has been reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Closed {
    #[default]
    No,
    Since(Instant),
    Told,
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
pub(super) enum Turn {
    /// More data may be available.
    More,
    /// The pipe is empty or closed, or the inbox is full.
    Dry,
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
pub(super) enum Part {
    Stdin,
    Stdout,
    Stderr,
    End,
}

impl Part {
    pub(super) const ALL: [Self; 4] = [Self::Stdin, Self::Stdout, Self::Stderr, Self::End];
}

impl Process {
    /// Wraps a child that has just been spawned with three pipes.
    pub(super) fn new(
        mut child: Child,
        node_info: NodeInfo,
        doorbell: (Doorbell, usize),
        log: Arc<Mutex<Log>>,
        (budgets, is_in_turns): (&Budgets, bool),
    ) -> io::Result<Self> {
        let missing = || io::Error::other("the process has no pipe");
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        // From here on the process is killed if anything fails.
        let end = End::new(child);
        let stdin = Sender::from(stdin.ok_or_else(missing)?);
        let stdout = Receiver::from(stdout.ok_or_else(missing)?);
        let stderr = Receiver::from(stderr.ok_or_else(missing)?);
        stdin.set_nonblocking(true)?;
        stdout.set_nonblocking(true)?;
        stderr.set_nonblocking(true)?;
        let stdout = Stdout {
            read_end: ReadEnd::new(stdout),
            lines: Lines::new(budgets.lines.share(), LINE_BYTES_MAX),
            speech: StdoutParser::new(node_info.clone()),
            quiet: None,
        };
        Ok(Self {
            node_info,
            end: Mutex::new(end),
            stdin: Mutex::new(Stdin::new(stdin, budgets.writes.share())),
            stdout: Mutex::new(stdout),
            stderr: Mutex::new((ReadEnd::new(stderr), Stderr::new(budgets.lines.share()))),
            log,
            inbox: Mutex::default(),
            doorbell,
            is_in_turns,
        })
    }

    /// Registers the process with the poller, using four tokens starting at `first`.
    pub(super) fn register(&self, registry: &Registry, first: usize) -> io::Result<()> {
        let token = |part: Part| Token(first + part as usize);
        let (readable, writable) = (Interest::READABLE, Interest::WRITABLE);
        if let Some(handle) = &lock(&self.end).handle {
            registry.register(&mut SourceFd(&handle.as_raw_fd()), token(Part::End), readable)?;
        }
        if let Some(pipe) = lock(&self.stdin).pipe() {
            registry.register(pipe, token(Part::Stdin), writable)?;
        }
        if self.is_in_turns {
            return Ok(());
        }
        if let Some(pipe) = &mut lock(&self.stdout).read_end.pipe {
            registry.register(pipe, token(Part::Stdout), readable)?;
        }
        if let Some(pipe) = &mut lock(&self.stderr).0.pipe {
            registry.register(pipe, token(Part::Stderr), readable)?;
        }
        Ok(())
    }

    /// Queues a line, including its newline, for the process's stdin.
    pub(super) fn send_line(&self, line: &[u8], is_init: bool) -> Written {
        lock(&self.stdin).send_line(line, is_init)
    }

    /// Returns `true` if the process has not read all of its input.
    pub(super) fn has_unread_input(&self) -> bool {
        lock(&self.stdin).is_unread()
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
    pub(super) fn collect(&self, out: &mut Vec<Output>) -> bool {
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
            self.doorbell.0.ring(self.doorbell.1);
        }
    }

    /// Reads once from stdout.
    pub(super) fn read_stdout(&self, buffers: &mut ReadBuffers<'_>) -> Turn {
        if self.is_full() {
            return Turn::Dry;
        }
        let mut stdout = lock(&self.stdout);
        let (read, turn) = stdout.read_end.read(buffers);
        stdout.parse_output(read, buffers);
        drop(stdout);
        self.push_outputs(buffers.outputs, read);
        turn
    }

    /// Reads once from stderr.
    pub(super) fn read_stderr(&self, buffers: &mut ReadBuffers<'_>) -> Turn {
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
    pub(super) fn listen(&self, timeout: Duration, buffers: &mut ReadBuffers<'_>) -> bool {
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
    pub(super) fn last_sent(&self) -> String {
        lock(&self.stdin).last()
    }

    /// Returns `true` if the process runs in turns, so that only the World's thread reads from it.
    pub(super) const fn is_in_turns(&self) -> bool {
        self.is_in_turns
    }

    /// Runs the periodic checks that no pipe event triggers: unterminated lines and closed pipes.
    pub(super) fn look(&self, buffers: &mut ReadBuffers<'_>) {
        let now = buffers.now;
        let is_refused = lock(&self.stdin).is_refused(now, CLOSED);
        let mut stdout = lock(&self.stdout);
        stdout.look(buffers);
        let is_mute = stdout.read_end.is_closed_since(now);
        drop(stdout);
        let is_silent = lock(&self.stderr).0.is_closed_since(now);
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
            buffers.outputs.push(self.node_info.remark(text));
        }
        self.push_outputs(buffers.outputs, 0);
    }

    /// Records that the other end of a pipe has been closed.
    pub(super) fn hang_up(&self, part: Part) {
        match part {
            Part::Stdout => lock(&self.stdout).read_end.is_hung_up = true,
            Part::Stderr => lock(&self.stderr).0.is_hung_up = true,
            Part::Stdin => lock(&self.stdin).refuse(),
            Part::End => {}
        }
    }

    fn is_full(&self) -> bool {
        let mut inbox = lock(&self.inbox);
        inbox.is_full = inbox.outputs.len() >= INBOX_OUTPUTS_MAX || inbox.bytes >= INBOX_BYTES_MAX;
        inbox.is_full
    }
}

impl Stdout {
    /// Parses the bytes that were just read.
    pub(super) fn parse_output(&mut self, read: usize, buffers: &mut ReadBuffers<'_>) {
        if read > 0 {
            self.quiet = None;
        }
        let (speech, outputs) = (&mut self.speech, &mut *buffers.outputs);
        self.lines.feed(&buffers.buffer[..read], &mut |piece, no| {
            speech.parse_output(piece, no, outputs);
        });
    }

    /// Accepts a pending message if its newline has not arrived in time.
    fn look(&mut self, buffers: &mut ReadBuffers<'_>) {
        if self.lines.partial().is_empty() {
            return;
        }
        // More of the line has arrived but has not been read yet.
        if self.read_end.pipe.as_ref().is_some_and(has_more) {
            self.quiet = None;
            return;
        }
        let (since, was_tried) = self.quiet.get_or_insert((buffers.now, false));
        if !*was_tried && buffers.now.duration_since(*since) >= QUIET {
            *was_tried = true;
            self.finish_line(buffers);
        }
    }

    /// Accepts the current partial line if it is a complete message that lacks only its newline.
    pub(super) fn finish_line(&mut self, buffers: &mut ReadBuffers<'_>) -> bool {
        let (line, no) = (self.lines.partial(), self.lines.partial_no());
        let is_message = self.speech.unfinished(line, no, buffers.outputs);
        if is_message {
            self.lines.forget();
        }
        is_message
    }
}

impl ReadEnd {
    const fn new(pipe: Receiver) -> Self {
        Self { pipe: Some(pipe), is_hung_up: false, closed: Closed::No }
    }

    /// Reads once into the loan's buffer.
    pub(super) fn read(&mut self, buffers: &mut ReadBuffers<'_>) -> (usize, Turn) {
        let Some(pipe) = &mut self.pipe else { return (0, Turn::Dry) };
        match pipe.read(buffers.buffer) {
            Ok(0) => {}
            // A short read means that the pipe is empty; later data will raise a new event.
            Ok(n) if n < buffers.buffer.len() && !self.is_hung_up => return (n, Turn::Dry),
            Ok(n) => return (n, Turn::More),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return (0, Turn::More),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return (0, Turn::Dry),
            Err(_) => {}
        }
        self.pipe = None;
        self.closed = Closed::Since(buffers.now);
        (0, Turn::Dry)
    }

    /// Closes the pipe without reporting the closure.
    pub(super) fn close(&mut self) {
        self.pipe = None;
        self.closed = Closed::Told;
    }

    /// Returns `true`, once only, when the pipe has stayed closed for [`CLOSED`].
    fn is_closed_since(&mut self, now: Instant) -> bool {
        let is_closed =
            matches!(self.closed, Closed::Since(since) if now.duration_since(since) >= CLOSED);
        if is_closed {
            self.closed = Closed::Told;
        }
        is_closed
    }
}

/// Returns `true` if the pipe has unread data.
fn has_more(pipe: &Receiver) -> bool {
    ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0)
}

/// Locks a mutex, ignoring poisoning. This is safe because no guarded state is ever left half
/// updated.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
