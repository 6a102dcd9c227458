//! Named pipes. Each has a real directory entry, which is never opened.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::InodeKey;
use crate::Stat;
use crate::abi::{
    ANY_EVENT, ENXIO, EPIPE, O_ACCMODE, O_NONBLOCK, O_RDWR, O_WRONLY, POLLERR, POLLHUP, READABLE,
    WRITABLE,
};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::Buffers;
use crate::net::stream::{PIPE_BUF, PIPE_BYTES};
use crate::readiness::when;
use crate::scheduler::Wait;

/// A named pipe that is open. Its data is discarded when its last file is closed.
#[derive(Default)]
pub(super) struct Fifo {
    pub(super) inode: InodeKey,
    bytes: VecDeque<u8>,
    readers: Vec<FileId>,
    writers: Vec<FileId>,
    /// The files whose other end has not been opened yet.
    unpaired: Vec<FileId>,
}

/// An open file of a named pipe.
#[derive(Clone, Copy)]
pub(crate) struct FifoEnd {
    pub(super) inode: InodeKey,
    /// The attributes that the program sees.
    pub(super) stat: Stat,
}

impl Fifo {
    fn room(&self) -> u64 {
        PIPE_BYTES - self.bytes.len() as u64
    }
}

impl Kernel {
    fn fifo_index(&self, end: &FifoEnd) -> usize {
        let index = self.disk.fifos.iter().position(|fifo| fifo.inode == end.inode);
        index.expect("a named pipe exists while it is open")
    }

    fn fifo(&mut self, end: &FifoEnd) -> &mut Fifo {
        let index = self.fifo_index(end);
        &mut self.disk.fifos[index]
    }

    pub(crate) fn fifo_length(&self, end: &FifoEnd) -> usize {
        self.disk.fifos[self.fifo_index(end)].bytes.len()
    }

    pub(crate) fn fifo_readiness(&self, id: FileId, end: &FifoEnd) -> u32 {
        let fifo = &self.disk.fifos[self.fifo_index(end)];
        let has_hung_up = fifo.writers.is_empty() && !fifo.unpaired.contains(&id);
        let reading = when(!fifo.bytes.is_empty(), READABLE) | when(has_hung_up, POLLHUP);
        let writing =
            when(fifo.room() >= PIPE_BUF, WRITABLE) | when(fifo.readers.is_empty(), POLLERR);
        when(fifo.readers.contains(&id), reading) | when(fifo.writers.contains(&id), writing)
    }

    fn notify_fifo(&mut self, end: &FifoEnd, events: u32) {
        let fifo = self.fifo(end);
        for id in [&fifo.readers[..], &fifo.writers].concat() {
            self.notify(id, events);
        }
    }

    pub(crate) fn close_fifo(&mut self, id: FileId, end: &FifoEnd) {
        let fifo = self.fifo(end);
        for files in [&mut fifo.readers, &mut fifo.writers, &mut fifo.unpaired] {
            files.retain(|file| *file != id);
        }
        self.notify_fifo(end, ANY_EVENT);
        self.disk.fifos.retain(|fifo| !fifo.readers.is_empty() || !fifo.writers.is_empty());
    }
}

impl Caller<'_> {
    pub(super) fn open_fifo(&mut self, inode: InodeKey, stat: Stat, flags: u64) -> Outcome {
        let mode = flags & O_ACCMODE;
        let known = self.kernel.disk.fifos.iter().find(|fifo| fifo.inode == inode);
        let has_readers = known.is_some_and(|fifo| !fifo.readers.is_empty());
        require(has_readers || mode != O_WRONLY || flags & O_NONBLOCK == 0, ENXIO)?;
        if known.is_none() {
            self.kernel.disk.fifos.push(Fifo { inode, ..Fifo::default() });
        }
        let end = FifoEnd { inode, stat };
        let id = self.kernel.create_file(Object::Fifo(end), flags & (O_ACCMODE | O_NONBLOCK));
        let fifo = self.kernel.fifo(&end);
        fifo.readers.extend((mode != O_WRONLY).then_some(id));
        fifo.writers.extend(matches!(mode, O_WRONLY | O_RDWR).then_some(id));
        if fifo.readers.is_empty() || fifo.writers.is_empty() {
            fifo.unpaired.push(id);
        } else {
            fifo.unpaired.clear();
            self.kernel.wake_all(&Wait::FifoPeer);
        }
        // The file counts as open while the call waits, and is closed if the process dies.
        self.thread().attempt.progress = self.install(id, flags)?;
        self.await_fifo_peer()
    }

    /// Completes an `open` whose descriptor is the call's progress.
    pub(super) fn await_fifo_peer(&mut self) -> Outcome {
        let fd = self.thread().attempt.progress;
        let id = self.lookup(fd)?;
        self.is_free = false;
        let is_unpaired = self.kernel.disk.fifos.iter().any(|fifo| fifo.unpaired.contains(&id));
        if !is_unpaired || !self.kernel.file(id).is_blocking() {
            return Ok(fd);
        }
        if self.thread().signals.has_deliverable() {
            self.remove_descriptor(fd as u32)?;
        }
        self.wait_restartably(Wait::FifoPeer)
    }

    pub(crate) fn read_fifo(&mut self, id: FileId, end: &FifoEnd, buffers: &Buffers) -> Outcome {
        let fifo = self.kernel.fifo(end);
        if fifo.bytes.is_empty() && !fifo.writers.is_empty() && buffers.len() > 0 {
            return self.wait_for_file(id, READABLE, 0);
        }
        let bytes: Vec<u8> = fifo.bytes.iter().take(buffers.len() as usize).copied().collect();
        let count = self.scatter(buffers, 0, &bytes)?;
        self.kernel.fifo(end).bytes.drain(..bytes.len());
        self.kernel.notify_fifo(end, WRITABLE);
        Ok(count)
    }

    pub(crate) fn write_fifo(&mut self, id: FileId, end: &FifoEnd, buffers: &Buffers) -> Outcome {
        let length = buffers.len();
        let done = self.thread().attempt.progress;
        let room = self.kernel.fifo(end).room();
        if length > 0 && self.kernel.fifo(end).readers.is_empty() {
            let outcome = self.fail_write(EPIPE, 0);
            return self.settle(outcome);
        }
        // A small write is atomic.
        if length <= room || length > PIPE_BUF {
            let bytes = self.gather(buffers, done, room)?;
            self.thread().attempt.progress += bytes.len() as u64;
            self.kernel.fifo(end).bytes.extend(bytes);
            self.kernel.notify_fifo(end, READABLE);
        }
        if self.thread().attempt.progress == length {
            return Ok(length);
        }
        let outcome = self.wait_for_file(id, WRITABLE, 0);
        self.settle(outcome)
    }
}
