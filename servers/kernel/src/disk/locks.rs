//! Record locks, as `fcntl` takes them. The real kernel cannot keep them, because it would see all
//! of a machine's processes as one owner. `peer_locks.rs` extends them to other machines.

use alloc::vec::Vec;
use core::ops::Range;

use super::InodeKey;
use crate::abi::{
    EAGAIN, EBADF, EDEADLK, EINVAL, ENOLCK, EOVERFLOW, O_ACCMODE, O_WRONLY, SEEK_CUR, SEEK_END,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::FileId;
use crate::kernel::Kernel;
use crate::memory::words;
use crate::scheduler::Wait;
use crate::{Call, SharedLock};

const F_RDLCK: u16 = 0;
const F_WRLCK: u16 = 1;
const F_UNLCK: u16 = 2;
/// The limit on a machine's locks. Further ones fail with `ENOLCK`.
const LOCKS_MAX: usize = 65_536;
/// Linux follows a chain of waiting processes this far to find a deadlock.
const DEADLOCK_STEPS_MAX: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockOwner {
    Process(u32),
    File(FileId),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockCommand {
    Test,
    Try,
    Wait,
}

/// The locks of one owner on one file never overlap.
#[derive(Clone)]
pub(super) struct Lock {
    pub(super) inode: InodeKey,
    /// The inode number that programs see, if other machines can lock the file too.
    pub(super) shared_inode: Option<u64>,
    owner: LockOwner,
    kind: u16,
    bytes: Range<u64>,
}

impl Lock {
    fn conflicts_with(&self, other: &Self) -> bool {
        self.inode == other.inode
            && self.owner != other.owner
            && self.bytes.start.max(other.bytes.start) < self.bytes.end.min(other.bytes.end)
            && matches!((self.kind, other.kind), (F_WRLCK, F_RDLCK | F_WRLCK) | (F_RDLCK, F_WRLCK))
    }

    /// Returns the lock as other machines see it, if it concerns them.
    pub(super) fn to_shared(&self) -> Option<SharedLock> {
        let inode = self.shared_inode.filter(|_| self.kind != F_UNLCK)?;
        Some(SharedLock { inode, ..self.describe() })
    }

    /// Returns what `F_GETLK` reports about the lock, which does not include its file.
    const fn describe(&self) -> SharedLock {
        SharedLock {
            inode: 0,
            start: self.bytes.start,
            end: self.bytes.end,
            is_exclusive: self.kind == F_WRLCK,
            process: if let LockOwner::Process(pid) = self.owner { pid } else { u32::MAX },
        }
    }
}

/// Returns the `struct flock` of a lock.
fn encode(lock: &SharedLock) -> Vec<u8> {
    let kind = if lock.is_exclusive { F_WRLCK } else { F_RDLCK };
    let length = if lock.end == u64::MAX { 0 } else { lock.end - lock.start };
    words(&[kind.into(), lock.start, length, lock.process.into()])
}

impl Kernel {
    /// Releases an owner's locks on one file, or on all.
    pub(crate) fn release_locks(&mut self, owner: LockOwner, inode: Option<InodeKey>) {
        let count = self.disk.locks.len();
        self.disk.locks.retain(|it| it.owner != owner || inode.is_some_and(|key| key != it.inode));
        if self.disk.locks.len() < count {
            self.wake_all(&Wait::Lock(owner));
        }
    }

    /// Replaces the owner's locks in a range, and merges adjacent ones of the same kind.
    fn set_lock(&mut self, mut new: Lock) {
        let Range { start, end } = new.bytes;
        let touches = |it: &mut Lock| {
            (it.inode, it.owner) == (new.inode, new.owner)
                && it.bytes.start <= end
                && start <= it.bytes.end
        };
        let touched: Vec<_> = self.disk.locks.extract_if(.., touches).collect();
        for old in touched {
            if old.kind == new.kind {
                new.bytes = new.bytes.start.min(old.bytes.start)..new.bytes.end.max(old.bytes.end);
                continue;
            }
            for bytes in [old.bytes.start..start, end..old.bytes.end] {
                self.disk.locks.extend((!bytes.is_empty()).then_some(Lock { bytes, ..old }));
            }
        }
        self.wake_all(&Wait::Lock(new.owner));
        self.disk.locks.extend((new.kind != F_UNLCK).then_some(new));
    }

    fn would_deadlock(&self, waiter: LockOwner, holder: LockOwner) -> bool {
        let awaited_by = |owner: &LockOwner| {
            self.threads.values().find_map(|thread| match thread.wait {
                Wait::Lock(next @ LockOwner::Process(_))
                    if *owner == LockOwner::Process(thread.process) =>
                {
                    Some(next)
                }
                _ => None,
            })
        };
        core::iter::successors(Some(holder), awaited_by)
            .take(DEADLOCK_STEPS_MAX)
            .any(|it| it == waiter)
    }
}

impl Caller<'_> {
    pub(crate) fn lock_records(
        &mut self,
        fd: u64,
        owner: LockOwner,
        command: LockCommand,
        address: u64,
    ) -> Outcome {
        let lock = self.load_lock(fd, owner, address)?;
        if self.kernel.is_container()
            && self.path_of(fd).is_ok_and(|path| self.kernel.is_in_shared_volume(&path))
        {
            return unsupported("locked a part of a file in a volume that services share");
        }
        let conflicts = self.kernel.disk.locks.iter().filter(|it| it.conflicts_with(&lock));
        let conflict = conflicts.min_by_key(|it| it.bytes.start).cloned();
        let peer_conflict = self.kernel.find_peer_conflict(&lock);
        if command == LockCommand::Test {
            require(lock.kind != F_UNLCK, EINVAL)?;
            return match conflict.as_ref().map(Lock::describe).or(peer_conflict) {
                Some(conflict) => self.store(address, &encode(&conflict)),
                None => self.store(address, &F_UNLCK.to_le_bytes()),
            };
        }
        let mode = self.file_of(fd)?.flags & O_ACCMODE;
        require(!matches!((lock.kind, mode), (F_RDLCK, O_WRONLY) | (F_WRLCK, 0)), EBADF)?;
        if let Some(conflict) = conflict {
            require(command == LockCommand::Wait, EAGAIN)?;
            require(!self.kernel.would_deadlock(owner, conflict.owner), EDEADLK)?;
            return self.wait_restartably(Wait::Lock(conflict.owner));
        }
        if peer_conflict.is_some() {
            require(command == LockCommand::Wait, EAGAIN)?;
            return self.retry_lock_later();
        }
        require(lock.kind == F_UNLCK || self.kernel.disk.locks.len() < LOCKS_MAX, ENOLCK)?;
        let (kind, bytes) = (lock.kind, lock.bytes.clone());
        self.kernel.set_lock(lock);
        self.note_sqlite_lock(fd, kind, bytes);
        Ok(0)
    }

    fn load_lock(&mut self, fd: u64, owner: LockOwner, address: u64) -> Outcome<Lock> {
        let [kind_and_whence, start, length] = self.load_words(address)?;
        let real = self.real_fd(fd)?;
        let stat = self.stat_real_fd(real)?;
        let base = match kind_and_whence >> 16 & 0xffff {
            0 => 0,
            SEEK_CUR => self.forward(Call::Lseek, [real, 0, SEEK_CUR])?,
            SEEK_END => stat.size,
            _ => return fail(EINVAL),
        };
        let start = base.checked_add_signed(start.cast_signed()).ok_or(EINVAL)?;
        let bytes = match length.cast_signed() {
            0 => start..u64::MAX,
            1.. => start..start.checked_add(length).ok_or(EOVERFLOW)?,
            negative => start.checked_add_signed(negative).ok_or(EINVAL)?..start,
        };
        let kind = kind_and_whence as u16;
        require(kind <= F_UNLCK, EINVAL)?;
        Ok(Lock { inode: stat.key(), shared_inode: self.shared_inode(fd), owner, kind, bytes })
    }

    /// Closing any descriptor of a file releases all of the process's locks on that file.
    pub(crate) fn unlock_on_close(&mut self, real_fd: u64) {
        let owner = LockOwner::Process(self.pid);
        if self.kernel.disk.locks.iter().any(|lock| lock.owner == owner)
            && let Ok(stat) = self.stat_real_fd(real_fd)
        {
            self.kernel.release_locks(owner, Some(stat.key()));
        }
    }
}
