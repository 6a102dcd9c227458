//! `read` and `write` and their relatives, for every kind of file.

use alloc::vec;
use alloc::vec::Vec;

use super::{FileId, Object};
use crate::abi::{
    EAGAIN, EBADF, EINVAL, ENOTCONN, EOPNOTSUPP, EPIPE, ESPIPE, MSG_DONTWAIT, O_ACCMODE, O_WRONLY,
    POLLERR, POLLHUP, READABLE, RWF_ALL, SEEK_CUR, SO_RCVTIMEO, SO_SNDTIMEO, WRITABLE,
};
use crate::calls::{Caller, Outcome, fail, require};
use crate::memory::{Buffers, number, words};
use crate::scheduler::Wait;
use crate::{Arg, Args, Call, Frame};

/// The most that one `sendfile` copies, and that one read of random bytes returns.
const CHUNK_BYTES: u64 = 1 << 20;

impl Caller<'_> {
    pub(crate) fn read(&mut self, [fd, address, count, ..]: Args) -> Outcome {
        self.read_into(fd, &Buffers::one(address, count), None)
    }

    pub(crate) fn readv(&mut self, [fd, vector, count, ..]: Args) -> Outcome {
        let buffers = self.load_buffers(vector, count)?;
        self.read_into(fd, &buffers, None)
    }

    pub(crate) fn pread(&mut self, [fd, address, count, offset, ..]: Args) -> Outcome {
        self.read_into(fd, &Buffers::one(address, count), Some(offset))
    }

    pub(crate) fn preadv(&mut self, [fd, vector, count, offset, ..]: Args) -> Outcome {
        let buffers = self.load_buffers(vector, count)?;
        self.read_into(fd, &buffers, Some(offset))
    }

    pub(crate) fn write(&mut self, [fd, address, count, ..]: Args) -> Outcome {
        if self.kernel.probe == crate::probes::Probe::Running {
            return self.write_dump(address, count);
        }
        self.write_from(fd, &Buffers::one(address, count), None)
    }

    pub(crate) fn writev(&mut self, [fd, vector, count, ..]: Args) -> Outcome {
        let buffers = self.load_buffers(vector, count)?;
        self.write_from(fd, &buffers, None)
    }

    pub(crate) fn pwrite(&mut self, [fd, address, count, offset, ..]: Args) -> Outcome {
        self.write_from(fd, &Buffers::one(address, count), Some(offset))
    }

    pub(crate) fn pwritev(&mut self, [fd, vector, count, offset, ..]: Args) -> Outcome {
        let buffers = self.load_buffers(vector, count)?;
        self.write_from(fd, &buffers, Some(offset))
    }

    /// All data is cached, so no flag changes a read. An offset of -1 is the current position.
    pub(crate) fn preadv2(&mut self, [fd, vector, count, offset, _, flags]: Args) -> Outcome {
        require(flags & !RWF_ALL == 0 && (flags == 0 || self.real_fd(fd).is_ok()), EOPNOTSUPP)?;
        let buffers = self.load_buffers(vector, count)?;
        self.read_into(fd, &buffers, (offset != u64::MAX).then_some(offset))
    }

    pub(crate) fn pwritev2(&mut self, [fd, vector, count, offset, _, flags]: Args) -> Outcome {
        let buffers = self.load_buffers(vector, count)?;
        let offset = (offset != u64::MAX).then_some(offset);
        match self.file_of(fd)?.object {
            Object::Real(_) => self.write_real(fd, &buffers, offset, flags),
            _ if flags == 0 => self.write_from(fd, &buffers, offset),
            _ => fail(EOPNOTSUPP),
        }
    }

    fn read_into(&mut self, fd: u64, buffers: &Buffers, offset: Option<u64>) -> Outcome {
        let (id, length) = (self.lookup(fd)?, buffers.len());
        let file = self.kernel.file(id);
        let counter = match &mut file.object {
            Object::Real(_) => return self.read_real(fd, buffers, offset),
            Object::Random => {
                let mut bytes = vec![0; length.min(CHUNK_BYTES) as usize];
                self.kernel.entropy.fill(&mut bytes);
                return self.scatter(buffers, 0, &bytes);
            }
            _ if offset.is_some() => return fail(ESPIPE),
            _ if file.flags & O_ACCMODE == O_WRONLY => return fail(EBADF),
            Object::Stream(_) | Object::Listener(_) | Object::Datagrams(_) if length == 0 => {
                return Ok(0);
            }
            Object::Stream(_) => {
                let received = self.read_stream(id, buffers, 0)?;
                self.kernel.release_all(&received.files);
                return Ok(received.count);
            }
            &mut Object::Fifo(end) => return self.read_fifo(id, &end, buffers),
            Object::Inotify(_) => return self.read_events(id, buffers),
            Object::Datagrams(_) => return self.read_datagram(id, buffers, 0).map(|it| it.count),
            Object::Listener(_) => return fail(ENOTCONN),
            Object::Signals(set) => {
                let set = *set;
                return self.read_signal(id, set, buffers);
            }
            Object::Counter { .. } | Object::Timer { .. } if length < 8 => return fail(EINVAL),
            Object::Counter { value: value @ 1.., is_semaphore: true } => {
                *value -= 1;
                1
            }
            Object::Counter { value, .. } | Object::Timer { expirations: value, .. } => {
                core::mem::take(value)
            }
            Object::Log(_) | Object::Epoll(_) => return fail(EINVAL),
        };
        if counter == 0 {
            return self.wait_for_file(id, READABLE, 0);
        }
        self.kernel.notify(id, WRITABLE);
        self.scatter(buffers, 0, &words(&[counter]))
    }

    fn write_from(&mut self, fd: u64, buffers: &Buffers, offset: Option<u64>) -> Outcome {
        let (id, length) = (self.lookup(fd)?, buffers.len());
        let file = self.kernel.file(id);
        match file.object {
            Object::Real(_) => self.write_real(fd, buffers, offset, 0),
            Object::Random => Ok(length),
            Object::Log(command) => {
                let bytes = self.gather(buffers, 0, length)?;
                self.kernel.log(command, bytes);
                // A print statement can then be added without changing the schedule.
                self.is_free |= self.kernel.delays.is_some();
                Ok(length)
            }
            _ if offset.is_some() => fail(ESPIPE),
            _ if file.flags & O_ACCMODE == 0 => fail(EBADF),
            Object::Stream(_) => self.write_stream(id, buffers, 0, &[]),
            Object::Fifo(end) => self.write_fifo(id, &end, buffers),
            Object::Inotify(_) => fail(EBADF),
            Object::Datagrams(_) => self.write_datagram(id, buffers, None),
            Object::Listener(_) => self.fail_write(EPIPE, 0),
            Object::Counter { value, is_semaphore } => {
                let added = number(&self.gather(buffers, 0, 8)?);
                require(length == 8 && added != u64::MAX, EINVAL)?;
                let Some(value) = value.checked_add(added).filter(|sum| *sum < u64::MAX) else {
                    return self.wait_for_file(id, 0, 0);
                };
                self.kernel.file(id).object = Object::Counter { value, is_semaphore };
                self.kernel.notify(id, READABLE);
                Ok(8)
            }
            Object::Epoll(_) | Object::Timer { .. } | Object::Signals(_) => fail(EINVAL),
        }
    }

    /// Copies from a real file to a stream. Callers fall back to plain copying for other files.
    pub(crate) fn sendfile(&mut self, [to, from, position, count, ..]: Args) -> Outcome {
        let (id, from) = (self.lookup(to)?, self.real_fd(from)?);
        require(matches!(self.kernel.file(id).object, Object::Stream(_)), EINVAL)?;
        self.is_free = false;
        let offset = match position {
            0 => self.forward(Call::Lseek, [from, 0, SEEK_CUR])?,
            _ => self.load_words::<1>(position)?[0],
        };
        let length = self.wait_for_room(id, 1, 0)?.min(count).min(CHUNK_BYTES);
        let mut bytes = vec![0; length as usize];
        let args = [Arg::Value(from), Arg::Out(&mut bytes), Arg::Value(length), Arg::Value(offset)];
        let count = self.real(Call::Pread, &mut { args })?;
        bytes.truncate(count as usize);
        self.kernel.send_bytes(id, bytes);
        match position {
            0 => self.forward(Call::Lseek, [from, count, SEEK_CUR]),
            _ => self.store(position, &words(&[offset + count])),
        }
        .map(|_| count)
    }

    /// Waits until a file has one of `events`, or fails with `EAGAIN` if the call must not wait.
    pub(crate) fn wait_for_file<T>(&mut self, id: FileId, events: u32, flags: u64) -> Outcome<T> {
        let file = self.kernel.file(id);
        require(file.is_blocking() && flags & MSG_DONTWAIT == 0, EAGAIN)?;
        let option = if events == READABLE { SO_RCVTIMEO } else { SO_SNDTIMEO };
        let wait = Wait::Files(vec![(id, events | POLLERR | POLLHUP)]);
        match file.socket.as_ref().and_then(|socket| socket.timeout(option)) {
            Some(timeout) => self.wait(wait, Some(timeout)).and(fail(EAGAIN)),
            None => self.wait_restartably(wait),
        }
    }
}

impl crate::Kernel {
    fn log(&mut self, command: u32, new: Vec<u8>) {
        match self.outbox.last_mut() {
            Some(Frame::Log { command: last, bytes }) if *last == command => bytes.extend(new),
            _ => self.outbox.push(Frame::Log { command, bytes: new }),
        }
    }
}
