//! epoll. As in Linux, a change to a file queues its watches, and a wait examines only that queue.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use super::from_milliseconds;
use crate::Args;
use crate::abi::{EEXIST, EINVAL, ELOOP, ENOENT, EPERM, O_ASYNC, POLLERR, POLLHUP, READABLE};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{File, FileId, Files, Object};
use crate::kernel::{Kernel, Random};
use crate::memory::{number, padded};
use crate::scheduler::Wait;

const ADD: u32 = 1;
const DELETE: u32 = 2;
const MODIFY: u32 = 3;
const EPOLLONESHOT: u32 = 1 << 30;
const EPOLLET: u32 = 1 << 31;

/// A watched file, and the descriptor under which it was added.
type Key = (FileId, u32);

#[derive(Default)]
pub(crate) struct Epoll {
    watches: BTreeMap<Key, Watch>,
    /// The watches that may have events.
    queue: VecDeque<Key>,
}

struct Watch {
    /// The wanted events and the flags, or 0 after a one-shot watch has fired.
    events: u32,
    data: u64,
    is_queued: bool,
}

impl Files {
    pub(crate) fn shuffle_ready_lists(&mut self, random: &mut Random) {
        for file in self.open.values_mut() {
            if let Object::Epoll(Epoll { queue, .. }) = &mut file.object {
                for last in 1..queue.len() {
                    queue.swap(last, random.below(last as u64 + 1) as usize);
                }
            }
        }
    }
}

impl Kernel {
    fn epoll_mut(&mut self, id: FileId) -> Outcome<&mut Epoll> {
        match &mut self.file(id).object {
            Object::Epoll(epoll) => Ok(epoll),
            _ => fail(EINVAL),
        }
    }

    /// Announces that a file may have gained these events.
    pub(crate) fn notify(&mut self, id: FileId, events: u32) {
        self.files.changes += 1;
        for index in 0..self.file(id).watchers.len() {
            let (epoll, fd) = self.file(id).watchers[index];
            self.queue_watch(epoll, (id, fd), events);
        }
        let file = self.file(id);
        if file.flags & O_ASYNC != 0 && events != 0 && !matches!(file.object, Object::Signals(_)) {
            let owner = file.owner;
            self.signal_owner(owner);
        }
    }

    fn queue_watch(&mut self, id: FileId, key: Key, events: u32) {
        let Ok(Epoll { watches, queue }) = self.epoll_mut(id) else { return };
        let Some(watch) = watches.get_mut(&key).filter(|it| it.events & events != 0) else {
            return;
        };
        if !core::mem::replace(&mut watch.is_queued, true) {
            queue.push_back(key);
        }
        self.notify(id, READABLE);
    }

    pub(super) fn has_events(&self, epoll: &Epoll, pid: u32) -> bool {
        epoll.queue.iter().any(|key| self.readiness(key.0, pid) & epoll.watches[key].events != 0)
    }

    /// Removes the watches of and by a file that has been closed.
    pub(crate) fn stop_watching(&mut self, id: FileId, file: &File) {
        for (epoll, fd) in &file.watchers {
            self.remove_watch(*epoll, (id, *fd));
        }
        if let Object::Epoll(epoll) = &file.object {
            for (watched, _) in epoll.watches.keys() {
                self.file(*watched).watchers.retain(|(watcher, _)| *watcher != id);
            }
        }
    }

    fn remove_watch(&mut self, id: FileId, key: Key) {
        if let Ok(epoll) = self.epoll_mut(id)
            && epoll.watches.remove(&key).is_some_and(|watch| watch.is_queued)
        {
            epoll.queue.retain(|queued| *queued != key);
        }
    }

    /// Returns whether `watcher` watches `id`, directly or through other epoll files.
    fn is_watched_by(&self, id: FileId, watcher: FileId) -> bool {
        let mut watchers = self.files.open[&id].watchers.iter();
        watchers.any(|(epoll, _)| *epoll == watcher || self.is_watched_by(*epoll, watcher))
    }
}

impl Caller<'_> {
    pub(crate) fn epoll_create1(&mut self, [flags, ..]: Args) -> Outcome {
        self.open_object(Object::Epoll(Epoll::default()), flags)
    }

    pub(crate) fn epoll_ctl(&mut self, [epoll, operation, fd, event, ..]: Args) -> Outcome {
        let size = self.host.epoll_event_bytes();
        let event =
            if operation as u32 == DELETE { vec![0; size] } else { self.load_bytes(event, size)? };
        let (id, key) = (self.lookup(epoll)?, (self.lookup(fd)?, fd as u32));
        let object = &self.kernel.file(key.0).object;
        require(!matches!(object, Object::Real(_) | Object::Random | Object::Log(_)), EPERM)?;
        let known = self.kernel.epoll_mut(id)?.watches.get(&key).map(|watch| watch.is_queued);
        require(id != key.0, EINVAL)?;
        match (operation as u32, known) {
            (ADD, None) if self.kernel.is_watched_by(id, key.0) => return fail(ELOOP),
            (ADD, None) => self.kernel.file(key.0).watchers.push((id, key.1)),
            (ADD, Some(_)) => return fail(EEXIST),
            (MODIFY, Some(_)) => {}
            (DELETE, Some(_)) => {
                self.kernel.file(key.0).watchers.retain(|watcher| *watcher != (id, key.1));
                self.kernel.remove_watch(id, key);
                return Ok(0);
            }
            (MODIFY | DELETE, None) => return fail(ENOENT),
            _ => return fail(EINVAL),
        }
        let events = number(&event[..4]) as u32 | POLLERR | POLLHUP;
        let watch =
            Watch { events, data: number(&event[size - 8..]), is_queued: known == Some(true) };
        self.kernel.epoll_mut(id)?.watches.insert(key, watch);
        self.kernel.queue_watch(id, key, self.kernel.readiness(key.0, self.pid));
        Ok(0)
    }

    pub(crate) fn epoll_pwait(&mut self, args: Args) -> Outcome {
        self.collect_events(args, from_milliseconds(args[3]))
    }

    pub(crate) fn epoll_pwait2(&mut self, args: Args) -> Outcome {
        let timeout = self.load_duration(args[3], 1)?;
        self.collect_events(args, timeout)
    }

    fn collect_events(
        &mut self,
        [fd, out, most, _, mask, _]: Args,
        timeout: Option<u64>,
    ) -> Outcome {
        require(most as i32 > 0, EINVAL)?;
        let (id, size) = (self.lookup(fd)?, self.host.epoll_event_bytes());
        self.replace_mask_during_call(mask)?;
        let (mut count, mut bytes) = (0, Vec::new());
        for _ in 0..self.kernel.epoll_mut(id)?.queue.len() {
            let queue = &mut self.kernel.epoll_mut(id)?.queue;
            let Some(key) = (count < most as u32).then(|| queue.pop_front()).flatten() else {
                break;
            };
            let readiness = self.kernel.readiness(key.0, self.pid);
            let Epoll { watches, queue } = self.kernel.epoll_mut(id)?;
            let Some(watch) = watches.get_mut(&key) else { continue };
            let events = readiness & watch.events;
            watch.is_queued = events != 0 && watch.events & (EPOLLET | EPOLLONESHOT) == 0;
            queue.extend(watch.is_queued.then_some(key));
            if events != 0 {
                bytes.extend(padded(&events.to_le_bytes(), size - 8));
                bytes.extend(watch.data.to_le_bytes());
                count += 1;
                watch.events = if watch.events & EPOLLONESHOT == 0 { watch.events } else { 0 };
            }
        }
        match count {
            0 => self.wait(Wait::Files(vec![(id, READABLE)]), timeout).map(|()| 0),
            _ => self.store(out, &bytes).map(|_| count.into()),
        }
    }
}
