//! Native asynchronous I/O. Each request completes while it is submitted, as on Linux for buffered
//! files.

use alloc::vec::Vec;

use crate::Args;
use crate::abi::{EAGAIN, EBADF, EINVAL, READABLE};
use crate::calls::{Caller, Outcome, Stop, fail, require, unsupported};
use crate::descriptors::Object;
use crate::memory::{Buffers, PAGE_BYTES, words};
use crate::processes::mappings::{MAP_ANONYMOUS, MAP_PRIVATE, PROT_READ};
use crate::scheduler::Wait;

const PREAD: u16 = 0;
const PWRITE: u16 = 1;
const FSYNC: u16 = 2;
const FDSYNC: u16 = 3;
const POLL: u16 = 5;
const PREADV: u16 = 7;
const PWRITEV: u16 = 8;
const HAS_EVENTFD: u64 = 1;
/// The limit on a context's unread completions. Further requests fail with `EAGAIN`.
const COMPLETIONS_MAX: usize = 65_536;

#[derive(Clone)]
pub(crate) struct IoContext {
    address: u64,
    /// Each is a `struct io_event`.
    completions: Vec<[u64; 4]>,
}

impl Caller<'_> {
    fn completions(&mut self, context: u64) -> Outcome<&mut Vec<[u64; 4]>> {
        let found = self.process().io_contexts.iter_mut().find(|it| it.address == context);
        Ok(&mut found.ok_or(EINVAL)?.completions)
    }

    pub(crate) fn io_setup(&mut self, [capacity, out, ..]: Args) -> Outcome {
        require(capacity as u32 > 0 && self.load_words(out)? == [0], EINVAL)?;
        require(capacity as u32 as usize <= COMPLETIONS_MAX, EAGAIN)?;
        // libaio looks for a ring at the context's address, and makes calls if it finds only zeros.
        let address =
            self.mmap([0, PAGE_BYTES, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, u64::MAX, 0])?;
        self.process().io_contexts.push(IoContext { address, completions: Vec::new() });
        self.store(out, &words(&[address]))
    }

    pub(crate) fn io_destroy(&mut self, [context, ..]: Args) -> Outcome {
        self.completions(context)?;
        self.process().io_contexts.retain(|it| it.address != context);
        self.kernel.wake_all(&Wait::Completions);
        self.munmap([context, PAGE_BYTES, 0, 0, 0, 0])
    }

    pub(crate) fn io_submit(&mut self, [context, count, list, ..]: Args) -> Outcome {
        require(count.cast_signed() >= 0, EINVAL)?;
        for index in self.thread().attempt.progress..count {
            // A node that is to be killed after a file operation must not make another.
            if self.kernel.is_paused {
                return self.stay_busy(0).map(|()| index);
            }
            match self.submit(context, list.wrapping_add(8 * index)) {
                Err(Stop::Error(_)) if index > 0 => return Ok(index),
                outcome => outcome?,
            }
            // The next request waits for the disk by itself.
            self.thread().attempt.is_retry = false;
            self.thread().attempt.progress += 1;
        }
        Ok(count)
    }

    fn submit(&mut self, context: u64, pointer: u64) -> Outcome<()> {
        require(self.completions(context)?.len() < COMPLETIONS_MAX, EAGAIN)?;
        let [request] = self.load_words(pointer)?;
        let [data, key_and_flags, opcode_and_fd, buffer, count, offset, _, notification] =
            self.load_words(request)?;
        let fd = opcode_and_fd >> 32;
        let opcode = opcode_and_fd as u16;
        if opcode == POLL || !matches!(self.file_of(fd)?.object, Object::Real(_)) {
            return unsupported("used io_submit on something other than a file");
        }
        let eventfd = (notification & HAS_EVENTFD != 0).then(|| self.lookup(notification >> 32));
        let eventfd = eventfd.transpose()?;
        let buffers = match opcode {
            PREADV | PWRITEV => self.load_buffers(buffer, count)?,
            _ => Buffers::one(buffer, count),
        };
        let outcome = match opcode {
            PREAD | PREADV => self.read_real(fd, &buffers, Some(offset)),
            PWRITE | PWRITEV => self.write_real(fd, &buffers, Some(offset), key_and_flags >> 32),
            FSYNC | FDSYNC => self.fsync([fd, 0, 0, 0, 0, 0]),
            _ => return fail(EINVAL),
        };
        let result = match outcome {
            Err(Stop::Error(error)) if error != EBADF => -i64::from(error) as u64,
            other => other?,
        };
        self.completions(context)?.push([data, request, result, 0]);
        self.kernel.wake_all(&Wait::Completions);
        if let Some(id) = eventfd
            && let Object::Counter { value, .. } = &mut self.kernel.file(id).object
        {
            *value = value.saturating_add(1);
            self.kernel.notify(id, READABLE);
        }
        Ok(())
    }

    pub(crate) fn io_getevents(
        &mut self,
        [context, least, most, out, timeout, _]: Args,
    ) -> Outcome {
        require(least <= most && most.cast_signed() >= 0, EINVAL)?;
        let timeout = self.load_duration(timeout, 1)?;
        let count = most.min(self.completions(context)?.len() as u64);
        if count < least {
            self.wait(Wait::Completions, timeout)?;
        }
        let events: Vec<_> = self.completions(context)?.drain(..count as usize).collect();
        self.store(out, &words(events.as_flattened())).map(|_| count)
    }
}
