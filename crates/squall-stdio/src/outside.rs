//! The world around a process: its pipes and its clock.

use std::fmt;
use std::io::{self, Read, Write};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, TryRecvError};
use std::thread;
use std::time::Instant as Clock;

use squall_node::Instant;

use crate::options::time_of_day;

/// What the process needs from outside.
pub trait Outside {
    /// Nanoseconds since the process began, never backwards.
    fn now(&self) -> Instant;

    /// Nanoseconds since 1970.
    fn wall(&self) -> u64;

    /// Waits for input, no longer than `until`, and appends what there is. Says whether more may
    /// come.
    ///
    /// # Errors
    /// If the input fails; the process then ends.
    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool>;

    /// Writes whole lines. Empty at the end of a turn that said nothing.
    ///
    /// # Errors
    /// If nobody listens any more; the process then ends.
    fn say(&mut self, lines: &[u8]) -> io::Result<()>;

    /// Tells people something.
    fn remark(&mut self, line: &str);
}

/// A piece of input. The reader waits while [`PIECES_MAX`] of them are unread.
const PIECE_BYTES: usize = 64 << 10;
const PIECES_MAX: usize = 64;
/// No more than this is taken in at one turn, so that timers have theirs.
const TURN_BYTES_MAX: usize = 1 << 20;

/// Stdin, stdout, stderr, and the clocks of the machine.
pub struct Stdio {
    /// What a thread reads from stdin, from the first wait with a deadline on. The standard library
    /// has no other way to end a wait for input.
    input: Option<Receiver<io::Result<Vec<u8>>>>,
    buffer: Vec<u8>,
    began: Clock,
}

impl Stdio {
    /// The pipes of this process, and a clock that begins now.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "this is where the clock is")]
    pub fn new() -> Self {
        Self { input: None, buffer: vec![0; PIECE_BYTES], began: Clock::now() }
    }

    /// The first piece of a turn.
    fn first(&mut self, until: Option<Instant>) -> Option<io::Result<Vec<u8>>> {
        let Some(until) = until else {
            return Some(match &self.input {
                Some(input) => input.recv().unwrap_or(Ok(Vec::new())),
                None => read_piece(&mut self.buffer),
            });
        };
        let timeout = std::time::Duration::from_nanos(until.since(self.now()).0);
        match self.input.get_or_insert_with(read_beside).recv_timeout(timeout) {
            Ok(piece) => Some(piece),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => Some(Ok(Vec::new())),
        }
    }
}

/// Waits for the next piece of stdin, which is empty at its end.
fn read_piece(buffer: &mut [u8]) -> io::Result<Vec<u8>> {
    io::stdin().read(buffer).map(|length| buffer[..length].to_vec())
}

/// Starts a thread that reads stdin to its end.
#[allow(clippy::disallowed_methods, reason = "this is where the thread is")]
fn read_beside() -> Receiver<io::Result<Vec<u8>>> {
    let (sender, input) = mpsc::sync_channel(PIECES_MAX);
    thread::spawn(move || {
        let mut buffer = vec![0; PIECE_BYTES];
        loop {
            let read = read_piece(&mut buffer);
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

impl Outside for Stdio {
    fn now(&self) -> Instant {
        Instant(u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    fn wall(&self) -> u64 {
        time_of_day()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        let mut next = self.first(until);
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
        // Where people cannot be told anything, there is nobody to tell that.
        drop(writeln!(io::stderr(), "{line}"));
    }
}

impl fmt::Debug for Stdio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Stdio for {:?}", self.began.elapsed())
    }
}
