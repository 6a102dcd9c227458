//! The environment of a process: its pipes and clocks.

use std::fmt;
use std::io::{self, Read, Write};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, TryRecvError};
use std::thread;
use std::time::Instant as Clock;

use squall_node::Instant;

use crate::options::unix_time_ns;

/// The I/O and clocks that a process needs.
pub trait ProcessIo {
    /// Returns the monotonic time in nanoseconds since the process started.
    fn now(&self) -> Instant;

    /// Returns the wall-clock time in nanoseconds since 1970.
    fn wall(&self) -> u64;

    /// Waits until input arrives or the deadline `until` passes, and appends the available bytes to
    /// `into`. Returns `false` at the end of the input.
    ///
    /// # Errors
    /// Returns an error if reading fails. The process then exits.
    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool>;

    /// Writes complete lines. `lines` is empty if the turn produced no output.
    ///
    /// # Errors
    /// Returns an error if the output is closed. The process then exits.
    fn say(&mut self, lines: &[u8]) -> io::Result<()>;

    /// Writes a diagnostic line.
    fn remark(&mut self, line: &str);
}

/// The size of one input chunk. The reader thread blocks while [`CHUNKS_MAX`] chunks are unread.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 64;
/// Maximum input per turn, so that timers are not starved.
const TURN_BYTES_MAX: usize = 1 << 20;

/// Stdin, stdout, stderr and the system clocks.
pub struct Stdio {
    /// Chunks from the thread that reads stdin, which is started by the first wait with a deadline.
    /// The standard library has no other way to time out a read.
    input: Option<Receiver<io::Result<Vec<u8>>>>,
    buffer: Vec<u8>,
    started_at: Clock,
}

impl Stdio {
    /// Creates a handle to this process's pipes, with a clock that starts now.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "this is where the clock is read")]
    pub fn new() -> Self {
        Self { input: None, buffer: vec![0; CHUNK_BYTES], started_at: Clock::now() }
    }

    /// Waits for the first input chunk of a turn.
    fn recv_first_chunk(&mut self, until: Option<Instant>) -> Option<io::Result<Vec<u8>>> {
        let Some(until) = until else {
            return Some(match &self.input {
                Some(input) => input.recv().unwrap_or(Ok(Vec::new())),
                None => read_chunk(&mut self.buffer),
            });
        };
        let timeout = std::time::Duration::from_nanos(until.since(self.now()).0);
        match self.input.get_or_insert_with(spawn_stdin_reader).recv_timeout(timeout) {
            Ok(piece) => Some(piece),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => Some(Ok(Vec::new())),
        }
    }
}

/// Blocks until the next chunk of stdin is available. The chunk is empty at end of file.
fn read_chunk(buffer: &mut [u8]) -> io::Result<Vec<u8>> {
    io::stdin().read(buffer).map(|length| buffer[..length].to_vec())
}

/// Starts a thread that reads stdin until end of file.
#[allow(clippy::disallowed_methods, reason = "this is where the reader thread is spawned")]
fn spawn_stdin_reader() -> Receiver<io::Result<Vec<u8>>> {
    let (sender, input) = mpsc::sync_channel(CHUNKS_MAX);
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let read = read_chunk(&mut buffer);
            let is_over = !matches!(&read, Ok(piece) if !piece.is_empty());
            if sender.send(read).is_err() || is_over {
                return;
            }
        }
    });
    input
}

impl Default for Stdio {
    fn default() -> Self {
        Self::new()
    }
}

impl ProcessIo for Stdio {
    fn now(&self) -> Instant {
        Instant(u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn wall(&self) -> u64 {
        unix_time_ns()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        let mut next = self.recv_first_chunk(until);
        let mut taken = 0;
        while let Some(piece) = next {
            match piece {
                Ok(piece) if piece.is_empty() => return Ok(false),
                Ok(piece) => {
                    taken += piece.len();
                    into.extend_from_slice(&piece);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
            if taken >= TURN_BYTES_MAX {
                break;
            }
            next = match self.input.as_ref().map(Receiver::try_recv) {
                Some(Ok(piece)) => Some(piece),
                Some(Err(TryRecvError::Empty)) | None => None,
                Some(Err(TryRecvError::Disconnected)) => return Ok(false),
            };
        }
        Ok(true)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        let mut stdout = io::stdout().lock();
        stdout.write_all(lines)?;
        stdout.flush()
    }

    fn remark(&mut self, line: &str) {
        // If stderr fails, there is nowhere to report the error.
        drop(writeln!(io::stderr(), "{line}"));
    }
}

impl fmt::Debug for Stdio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Stdio for {:?}", self.started_at.elapsed())
    }
}
