//! Which files are ready, and `poll` and `select`.

pub(crate) mod epoll;

use alloc::vec::Vec;

use crate::abi::{
    EBADF, EINVAL, MICROSECOND, MILLISECOND, POLLERR, POLLHUP, POLLIN, POLLNVAL, POLLOUT, POLLPRI,
    READABLE, WRITABLE,
};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::{DESCRIPTORS_MAX, FileId, Object};
use crate::kernel::Kernel;
use crate::memory::number;
use crate::scheduler::Wait;
use crate::{Args, NEVER};

/// The events that put a descriptor into each of the three sets of `select`.
const SELECT_EVENTS: [u32; 3] = [POLLIN | POLLHUP | POLLERR, POLLOUT | POLLERR, POLLPRI];

/// Returns `events` if `condition` holds.
pub(crate) const fn when(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}

/// Converts a timeout in ms, where a negative one is none.
fn from_milliseconds(timeout: u64) -> Option<u64> {
    u64::try_from(timeout as i32).ok().map(|ms| ms * MILLISECOND)
}

impl Kernel {
    /// Returns a file's events, as the process `pid` sees them. A closed file ends every wait.
    pub(crate) fn readiness(&self, id: FileId, pid: u32) -> u32 {
        let Some(file) = self.files.open.get(&id) else { return u32::MAX };
        let error = when(file.socket.as_ref().is_some_and(|socket| socket.error != 0), POLLERR);
        error
            | match &file.object {
                Object::Real(_) | Object::Random | Object::Log(_) => READABLE | WRITABLE,
                Object::Stream(stream) => stream.readiness(),
                Object::Listener(listener) => when(!listener.queue.is_empty(), READABLE),
                Object::Datagrams(datagrams) => datagrams.readiness(),
                Object::Fifo(end) => self.fifo_readiness(id, end),
                Object::Inotify(inotify) => when(!inotify.events.is_empty(), READABLE),
                Object::Epoll(epoll) => when(self.has_events(epoll, pid), READABLE),
                Object::Counter { value, .. } => {
                    when(*value > 0, POLLIN) | when(*value < u64::MAX - 1, POLLOUT)
                }
                Object::Timer { expirations, .. } => when(*expirations > 0, POLLIN),
                Object::Signals(set) => {
                    let mut threads = self.threads.values().filter(|it| it.process == pid);
                    when(threads.any(|thread| self.pending_signals(thread) & set != 0), POLLIN)
                }
            }
    }
}

impl Caller<'_> {
    pub(crate) fn poll(&mut self, [list, count, timeout, ..]: Args) -> Outcome {
        self.poll_list(list, count, from_milliseconds(timeout))
    }

    pub(crate) fn ppoll(&mut self, [list, count, timeout, mask, ..]: Args) -> Outcome {
        let duration = self.load_duration(timeout, 1)?;
        self.replace_mask_during_call(mask)?;
        self.poll_list(list, count, duration)
    }

    fn poll_list(&mut self, list: u64, count: u64, timeout: Option<u64>) -> Outcome {
        require(count as u32 <= DESCRIPTORS_MAX, EINVAL)?;
        let mut entries = self.load_bytes(list, 8 * count as u32 as usize)?;
        let (mut ready, mut files) = (0, Vec::new());
        for entry in entries.as_chunks_mut::<8>().0 {
            let fd = number(&entry[..4]);
            let wanted = number(&entry[4..6]) as u32 | POLLERR | POLLHUP;
            let found = match self.lookup(fd) {
                _ if (fd as i32) < 0 => 0,
                Ok(id) => {
                    files.push((id, wanted));
                    self.kernel.readiness(id, self.pid) & wanted
                }
                Err(_) => POLLNVAL,
            };
            entry[6..].copy_from_slice(&(found as u16).to_le_bytes());
            ready += u64::from(found != 0);
        }
        self.store(list, &entries)?;
        if ready == 0 {
            self.wait(Wait::Files(files), timeout)?;
        }
        Ok(ready)
    }

    pub(crate) fn select(&mut self, args: Args) -> Outcome {
        self.select_sets(args, MICROSECOND)
    }

    pub(crate) fn pselect(&mut self, args: Args) -> Outcome {
        if args[5] != 0 {
            let [mask] = self.load_words(args[5])?;
            self.replace_mask_during_call(mask)?;
        }
        self.select_sets(args, 1)
    }

    fn select_sets(&mut self, [count, read, write, other, timeout, _]: Args, unit: u64) -> Outcome {
        require(count as i32 >= 0, EINVAL)?;
        let (duration, count) =
            (self.load_duration(timeout, unit)?, (count as u32).min(DESCRIPTORS_MAX) as usize);
        let (mut ready, mut files, mut results) = (0, Vec::new(), Vec::new());
        for (address, events) in [read, write, other].into_iter().zip(SELECT_EVENTS) {
            let length = if address == 0 { 0 } else { count.div_ceil(64) * 8 };
            let set = self.load_bytes(address, length)?;
            let mut found = alloc::vec![0; length];
            for fd in (0..count.min(length * 8)).filter(|fd| set[fd / 8] >> (fd % 8) & 1 != 0) {
                let id = self.lookup(fd as u64).map_err(|_| EBADF)?;
                files.push((id, events));
                if self.kernel.readiness(id, self.pid) & events != 0 {
                    found[fd / 8] |= 1 << (fd % 8);
                    ready += 1;
                }
            }
            results.push((address, found));
        }
        let waited = if ready == 0 { self.wait(Wait::Files(files), duration) } else { Ok(()) };
        if let Some(duration) = duration.filter(|_| self.thread().deadline != NEVER) {
            let left = self.thread().deadline.saturating_sub(self.kernel.clock.now);
            // Linux ignores a timeout that it cannot update.
            self.store_duration(timeout, left.min(duration), unit).ok();
        }
        waited?;
        results.iter().try_fold(0, |_, (address, set)| self.store_optional(*address, set))?;
        Ok(ready)
    }
}
