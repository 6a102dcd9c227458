//! Buffered writes to a process's stdin. Lines that are due at the same time are written in one
//! batch, and the remainder is written once the pipe has space.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use mio::unix::pipe::Sender;

use crate::host::process::budget::Reservation;
use crate::host::process::lines::{SHOWN_BYTES_MAX, truncate_line};

/// Maximum number of bytes queued for a node that is not reading. Further messages are dropped,
/// which is reported once.
pub(crate) const WRITE_QUEUE_BYTES_MAX: usize = 64 << 20;

/// The queue is flushed once it reaches this size, even if the batch is not complete.
const BATCH_BYTES: usize = 1 << 14;

/// Maximum capacity that a per-process buffer keeps between messages. `init` lists every node, so
/// keeping space for it would take memory quadratic in the number of nodes.
const IDLE_BYTES_MAX: usize = 2 << 10;

/// Empties a buffer, and frees it if it has grown large.
pub(super) fn clear_and_shrink(buffer: &mut Vec<u8>) {
    buffer.clear();
    if buffer.capacity() > IDLE_BYTES_MAX {
        *buffer = Vec::new();
    }
}

/// Returns whether a pipe holds data. On macOS, `FIONREAD` is always 0 for the write end, but
/// `fstat` reports the buffered bytes as its size.
fn has_buffered_bytes(pipe: &Sender) -> bool {
    if cfg!(target_os = "macos") {
        return rustix::fs::fstat(pipe).is_ok_and(|status| status.st_size > 0);
    }
    rustix::io::ioctl_fionread(pipe).is_ok_and(|bytes| bytes > 0)
}

/// The stdin of one incarnation.
///
/// - `init` is always written first; earlier messages are held back.
/// - Queued data is written before anything new, so that lines stay in order.
#[derive(Debug)]
pub(super) struct Stdin {
    pipe: Option<Sender>,
    share: Reservation,
    is_initialised: bool,
    pre_init_input: Vec<u8>,
    queue: Vec<u8>,
    /// The number of bytes of the queue that have already been written.
    written: usize,
    /// Whether the last write found the pipe full. The poller signals when it has space again.
    is_blocked: bool,
    closes_when_written: bool,
    has_dropped: bool,
    /// The time at which the process closed its end, and whether that has been reported.
    broken_pipe: Option<(Instant, bool)>,
    /// The start of the last line, which the node may be handling.
    last_line: Vec<u8>,
}

/// The result of queueing a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EnqueueResult {
    /// The line was queued, written, or silently discarded.
    Accepted,
    /// The line was the first to be dropped in this incarnation. Holds the reason and the number of
    /// queued bytes.
    FirstDropped(DropReason, usize),
}

/// Why a line was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DropReason {
    /// The node is not reading, and its queue is full.
    QueueFull,
    /// The node's queue exceeds its own share, and other nodes have used up the shared budget.
    OverBudget,
}

impl Stdin {
    pub(super) const fn new(pipe: Sender, share: Reservation) -> Self {
        Self {
            pipe: Some(pipe),
            share,
            is_initialised: false,
            pre_init_input: Vec::new(),
            queue: Vec::new(),
            written: 0,
            is_blocked: false,
            closes_when_written: false,
            has_dropped: false,
            broken_pipe: None,
            last_line: Vec::new(),
        }
    }

    pub(super) const fn pipe(&mut self) -> Option<&mut Sender> {
        self.pipe.as_mut()
    }

    /// Returns `true` once `init` has been queued, after which messages are no longer held back.
    pub(super) const fn is_initialised(&self) -> bool {
        self.is_initialised
    }

    /// Queues a line, including its newline. It is written by the next [`Self::flush`] at the
    /// latest.
    pub(super) fn send_line(&mut self, line: &[u8], is_init: bool) -> EnqueueResult {
        if self.pipe.is_none() || self.closes_when_written {
            return EnqueueResult::Accepted;
        }
        let waiting = self.pre_init_input.len() + self.queue.len() - self.written;
        let full = if waiting + line.len() > WRITE_QUEUE_BYTES_MAX {
            Some(DropReason::QueueFull)
        } else {
            (!self.share.try_reserve(line.len())).then_some(DropReason::OverBudget)
        };
        if let Some(full) = full {
            let is_first = !std::mem::replace(&mut self.has_dropped, true);
            return if is_first {
                EnqueueResult::FirstDropped(full, waiting)
            } else {
                EnqueueResult::Accepted
            };
        }
        if !self.is_initialised && !is_init {
            self.pre_init_input.extend_from_slice(line);
            return EnqueueResult::Accepted;
        }
        self.last_line.clear();
        self.last_line.extend_from_slice(&line[..line.len().min(SHOWN_BYTES_MAX)]);
        self.queue.extend_from_slice(line);
        if is_init && !self.is_initialised {
            self.is_initialised = true;
            self.queue.append(&mut self.pre_init_input);
        }
        if self.queue.len() - self.written >= BATCH_BYTES {
            self.flush();
        }
        EnqueueResult::Accepted
    }

    /// Writes the queued data, unless the pipe is known to be full.
    pub(super) fn flush(&mut self) {
        if !self.is_blocked {
            self.write_queued();
        }
    }

    /// Writes as much queued data as the pipe accepts.
    pub(super) fn write_queued(&mut self) {
        let queue = std::mem::take(&mut self.queue);
        self.written += self.write(&queue[self.written..]);
        self.queue = queue;
        if self.pipe.is_none() || self.written == self.queue.len() {
            self.clear_queue();
            if self.closes_when_written {
                self.pipe = None;
            }
        } else if self.written > self.queue.len() / 2 {
            self.share.release(self.written);
            self.queue.drain(..self.written);
            self.written = 0;
        }
    }

    /// Empties the queue.
    fn clear_queue(&mut self) {
        self.share.release(self.queue.len());
        self.written = 0;
        clear_and_shrink(&mut self.queue);
    }

    /// Returns the number of bytes that the pipe accepted. Closes the pipe if its reader is gone.
    fn write(&mut self, bytes: &[u8]) -> usize {
        let mut taken = 0;
        self.is_blocked = false;
        while let Some(pipe) = &mut self.pipe
            && taken < bytes.len()
        {
            match pipe.write(&bytes[taken..]) {
                Ok(n) => taken += n,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.is_blocked = true;
                    return taken;
                }
                Err(_) => self.pipe = None,
            }
        }
        taken
    }

    /// Returns `true` if the process has not read all of its input.
    pub(super) fn has_unread_input(&self) -> bool {
        self.written < self.queue.len() || self.pipe.as_ref().is_some_and(has_buffered_bytes)
    }

    /// Records that the process has closed its end of the pipe.
    pub(super) fn mark_broken_pipe(&mut self) {
        self.pipe = None;
    }

    /// Closes the pipe once all queued data has been written.
    pub(super) fn close(&mut self) {
        self.closes_when_written = true;
        self.write_queued();
    }

    /// Returns `true`, once only, if the process closed its end at least `since` ago while ours was
    /// still open.
    pub(super) fn take_broken_pipe_event(&mut self, now: Instant, since: Duration) -> bool {
        if self.pipe.is_some() || self.closes_when_written {
            return false;
        }
        let (begin, was_told) = self.broken_pipe.get_or_insert((now, false));
        let is_long = now.duration_since(*begin) >= since;
        is_long && !std::mem::replace(was_told, is_long)
    }

    /// Returns the start of the last line that was written.
    pub(super) fn last_line(&self) -> String {
        truncate_line(self.last_line.trim_ascii_end())
    }

    /// Closes the pipe and discards all unwritten data.
    pub(super) fn abort(&mut self) {
        self.share.release(self.pre_init_input.len());
        self.pre_init_input = Vec::new();
        self.clear_queue();
        self.closes_when_written = true;
        self.pipe = None;
    }
}

#[cfg(test)]
mod tests {
    use mio::unix::pipe::{Receiver, new as pipe};

    use super::*;
    use crate::host::process::budget::MemoryBudgets;

    /// Writes to a pipe that is never read, until the first line is dropped.
    fn fill_unread_pipe(budgets: &MemoryBudgets) -> (Stdin, Receiver, DropReason, usize) {
        let (sender, receiver) = pipe().expect("a pipe");
        let mut stdin = Stdin::new(sender, budgets.writes.new_reservation());
        assert_eq!(stdin.send_line(b"{}\n", true), EnqueueResult::Accepted);
        let line = vec![b'x'; 1 << 20];
        loop {
            if let EnqueueResult::FirstDropped(full, waiting) = stdin.send_line(&line, false) {
                return (stdin, receiver, full, waiting >> 20);
            }
        }
    }

    #[test]
    fn input_is_unread_until_it_has_left_the_pipe() {
        let (sender, mut receiver) = pipe().expect("a pipe");
        let mut stdin = Stdin::new(sender, MemoryBudgets::new().writes.new_reservation());
        stdin.send_line(b"{}\n", true);
        stdin.flush();
        assert!(stdin.has_unread_input());
        io::Read::read_exact(&mut receiver, &mut [0; 3]).expect("the line was written");
        assert!(!stdin.has_unread_input());
    }

    #[test]
    fn nodes_that_do_not_read_leave_room_for_others() {
        let budgets = MemoryBudgets::new();
        (0..4).for_each(|_| budgets.add_node());
        let deaf: Vec<_> = (0..3).map(|_| fill_unread_pipe(&budgets)).collect();
        let drops: Vec<_> = deaf.iter().map(|(_, _, full, mib)| (*full, *mib)).collect();
        assert_eq!(
            drops,
            [
                (DropReason::QueueFull, 63),
                (DropReason::OverBudget, 62),
                (DropReason::OverBudget, 31)
            ]
        );
        let (sender, _receiver) = pipe().expect("a pipe");
        let mut right = Stdin::new(sender, budgets.writes.new_reservation());
        assert_eq!(right.send_line(b"{\"init\":1}\n", true), EnqueueResult::Accepted);
        let line = vec![b'y'; 1 << 20];
        for _ in 0..31 {
            assert_eq!(
                right.send_line(&line, false),
                EnqueueResult::Accepted,
                "the node has its own share"
            );
        }
    }
}
