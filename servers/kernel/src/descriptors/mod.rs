//! Open files, and the descriptors that refer to them.
//!
//! All descriptor numbers are the model's. A real file has a second, real number, which is valid in
//! every process of the machine, because they share one table of real descriptors.

mod control;
mod transfer;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::Args;
use crate::abi::{EBADF, EINVAL, EMFILE, O_CLOEXEC, O_NONBLOCK, O_RDWR};
use crate::calls::{Caller, Outcome, require};
use crate::disk::RealFile;
use crate::disk::fifo::FifoEnd;
use crate::disk::inotify::Inotify;
use crate::kernel::Kernel;
use crate::net::datagram::Datagrams;
use crate::net::listener::Listener;
use crate::net::socket::Socket;
use crate::net::stream::Stream;
use crate::readiness::epoll::Epoll;
use crate::scheduler::Wait;

/// The limit on a process's descriptors. Further ones fail with `EMFILE`.
pub(crate) const DESCRIPTORS_MAX: u32 = 16_384;
const CLOSE_RANGE_CLOEXEC: u64 = 4;

pub(crate) type FileId = u64;

pub(crate) enum Object {
    Real(RealFile),
    Random,
    /// The output of this command.
    Log(u32),
    Stream(Stream),
    Listener(Listener),
    Datagrams(Datagrams),
    Fifo(FifoEnd),
    Inotify(Inotify),
    Epoll(Epoll),
    /// An `eventfd`.
    Counter {
        value: u64,
        is_semaphore: bool,
    },
    /// A `timerfd`. Its timer has the id of the file.
    Timer {
        expirations: u64,
        clock: u64,
    },
    /// A `signalfd` for this set.
    Signals(u64),
}

/// An open file description.
pub(crate) struct File {
    pub(crate) object: Object,
    pub(crate) socket: Option<Socket>,
    /// The access mode and the status flags.
    pub(crate) flags: u64,
    /// The process that gets `SIGIO`, or the negated group.
    pub(crate) owner: i32,
    /// The number of descriptors, mappings and messages that refer to it.
    pub(crate) references: u32,
    /// The epoll files that watch it, each with the descriptor under which it was added.
    pub(crate) watchers: Vec<(FileId, u32)>,
}

#[derive(Clone, Copy)]
pub(crate) struct Descriptor {
    pub(crate) file: FileId,
    pub(crate) closes_on_exec: bool,
}

#[derive(Default)]
pub(crate) struct Files {
    pub(crate) open: BTreeMap<FileId, File>,
    last_id: u64,
    /// A counter that grows whenever a file may have become ready.
    pub(crate) changes: u64,
}

impl File {
    pub(crate) const fn is_blocking(&self) -> bool {
        self.flags & O_NONBLOCK == 0
    }
}

impl Kernel {
    /// Returns a number that no file, timer or stream of this machine has had.
    pub(crate) const fn new_id(&mut self) -> u64 {
        self.files.last_id += 1;
        self.files.last_id
    }

    pub(crate) fn create_file(&mut self, object: Object, flags: u64) -> FileId {
        let (id, flags) = (self.new_id(), flags & !O_CLOEXEC);
        let file =
            File { object, socket: None, flags, owner: 0, references: 0, watchers: Vec::new() };
        self.files.open.insert(id, file);
        self.files.changes += 1;
        id
    }

    pub(crate) fn file(&mut self, id: FileId) -> &mut File {
        self.files.open.get_mut(&id).expect("a file exists while it is referred to")
    }

    /// Drops one reference to a file.
    pub(crate) fn release(&mut self, id: FileId) {
        assert!(self.file(id).references > 0, "each reference is released once");
        self.file(id).references -= 1;
        if self.file(id).references == 0 {
            self.destroy(id);
        }
    }

    pub(crate) fn destroy(&mut self, id: FileId) {
        let Some(file) = self.files.open.remove(&id) else { return };
        self.files.changes += 1;
        self.timers.remove(&id);
        self.stop_watching(id, &file);
        match file.object {
            Object::Real(real) => self.close_real(id, real, file.flags),
            Object::Fifo(end) => self.close_fifo(id, &end),
            Object::Inotify(_) => self.close_inotify(id),
            Object::Stream(stream) => self.close_stream(&stream, file.socket.as_ref()),
            Object::Listener(listener) => self.close_listener(listener),
            Object::Datagrams(_) => self.wake_all(&Wait::Backlog),
            _ => {}
        }
    }
}

impl Caller<'_> {
    pub(crate) fn lookup(&mut self, fd: u64) -> Outcome<FileId> {
        Ok(self.process().descriptors.get(&(fd as u32)).ok_or(EBADF)?.file)
    }

    pub(crate) fn file_of(&mut self, fd: u64) -> Outcome<&mut File> {
        let id = self.lookup(fd)?;
        Ok(self.kernel.file(id))
    }

    /// Creates a file that can be read and written, and returns its descriptor.
    pub(crate) fn open_object(&mut self, object: Object, flags: u64) -> Outcome {
        let id = self.kernel.create_file(object, O_RDWR | flags & O_NONBLOCK);
        self.install(id, flags)
    }

    /// Gives a file the lowest free descriptor.
    pub(crate) fn install(&mut self, file: FileId, flags: u64) -> Outcome {
        self.install_from(0, file, flags)
    }

    /// Returns the first unused descriptor from `lowest` on.
    pub(crate) fn free_descriptor(&mut self, lowest: u32) -> Outcome<u32> {
        let used = self.process().descriptors.range(lowest..).zip(lowest..);
        let fd = lowest + used.take_while(|((used, _), fd)| *used == fd).count() as u32;
        require(fd < self.process().limits.descriptors(), EMFILE).map(|()| fd)
    }

    fn install_from(&mut self, lowest: u32, file: FileId, flags: u64) -> Outcome {
        let fd = self.free_descriptor(lowest).inspect_err(|_| {
            if self.kernel.file(file).references == 0 {
                self.kernel.destroy(file);
            }
        })?;
        self.install_at(fd, file, flags);
        Ok(fd.into())
    }

    pub(crate) fn install_at(&mut self, fd: u32, file: FileId, flags: u64) {
        self.kernel.file(file).references += 1;
        let descriptor = Descriptor { file, closes_on_exec: flags & O_CLOEXEC != 0 };
        if let Some(replaced) = self.process().descriptors.insert(fd, descriptor) {
            self.release(replaced.file);
        }
    }

    pub(crate) fn remove_descriptor(&mut self, fd: u32) -> Outcome {
        let removed = self.process().descriptors.remove(&fd).ok_or(EBADF)?;
        self.release(removed.file);
        Ok(0)
    }

    /// Drops a descriptor's reference, and the process's locks on its file.
    fn release(&mut self, id: FileId) {
        if let Object::Real(real) = &self.kernel.file(id).object {
            let (fd, area) = (real.fd, real.area);
            self.is_free = self.kernel.is_free(area);
            self.unlock_on_close(fd);
        }
        self.kernel.release(id);
    }

    pub(crate) fn close(&mut self, [fd, ..]: Args) -> Outcome {
        self.remove_descriptor(fd as u32)
    }

    pub(crate) fn close_range(&mut self, [first, last, flags, ..]: Args) -> Outcome {
        require(first as u32 <= last as u32, EINVAL)?;
        let mut closed = Vec::new();
        for (fd, descriptor) in self.process().descriptors.range_mut(first as u32..=last as u32) {
            descriptor.closes_on_exec = true;
            closed.extend((flags & CLOSE_RANGE_CLOEXEC == 0).then_some(*fd));
        }
        closed.into_iter().try_fold(0, |_, fd| self.remove_descriptor(fd))
    }

    pub(crate) fn dup(&mut self, [fd, ..]: Args) -> Outcome {
        let file = self.lookup(fd)?;
        self.install(file, 0)
    }

    pub(crate) fn dup2(&mut self, [old, new, ..]: Args) -> Outcome {
        match old as u32 == new as u32 {
            true => self.lookup(old).map(|_| new),
            false => self.dup3([old, new, 0, 0, 0, 0]),
        }
    }

    pub(crate) fn dup3(&mut self, [old, new, flags, ..]: Args) -> Outcome {
        require(old as u32 != new as u32, EINVAL)?;
        require((new as u32) < self.process().limits.descriptors(), EBADF)?;
        let file = self.lookup(old)?;
        self.install_at(new as u32, file, flags);
        Ok((new as u32).into())
    }

    pub(crate) fn eventfd2(&mut self, [value, flags, ..]: Args) -> Outcome {
        let (value, is_semaphore) = ((value as u32).into(), flags & 1 != 0);
        self.open_object(Object::Counter { value, is_semaphore }, flags)
    }
}
