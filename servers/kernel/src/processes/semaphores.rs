//! System V semaphores. Killing the machine's processes removes them, as in a container.

use alloc::vec;
use alloc::vec::Vec;

use crate::Args;
use crate::abi::{
    E2BIG, EAGAIN, EEXIST, EFBIG, EIDRM, EINVAL, ENOENT, ENOSPC, ERANGE, IPC_CREAT, IPC_EXCL,
    IPC_RMID, SECOND,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::kernel::Kernel;
use crate::memory::{integers, number, words};
use crate::scheduler::Wait;

const IPC_NOWAIT: u64 = 0o4000;
const SEM_UNDO: u64 = 0x1000;
const IPC_SET: u64 = 1;
const IPC_STAT: u64 = 2;
const GETPID: u64 = 11;
const GETVAL: u64 = 12;
const GETALL: u64 = 13;
const SETVAL: u64 = 16;
const SETALL: u64 = 17;
/// Linux's limits on the sets, a set's semaphores, a call's operations and a value.
const SETS_MAX: usize = 32_000;
const SEMAPHORES_MAX: usize = 32_000;
const OPERATIONS_MAX: usize = 500;
const VALUE_MAX: i32 = 32_767;
const OPERATION_BYTES: usize = 6;

pub(crate) struct SemaphoreSet {
    id: u32,
    key: u32,
    mode: u32,
    /// The wall time of the last operation in seconds, which shows that the set is initialized.
    used_at: u64,
    semaphores: Vec<Semaphore>,
}

#[derive(Clone, Default)]
struct Semaphore {
    value: i32,
    last_process: u32,
    /// The amount to add when each of these processes exits.
    adjustments: Vec<(u32, i32)>,
}

impl Semaphore {
    fn adjust_on_exit(&mut self, pid: u32, change: i32) {
        match self.adjustments.iter_mut().find(|(process, _)| *process == pid) {
            Some((_, adjustment)) => *adjustment = adjustment.saturating_add(change),
            None => self.adjustments.push((pid, change)),
        }
    }
}

impl Kernel {
    fn semaphore_set(&mut self, id: u64) -> Outcome<&mut SemaphoreSet> {
        Ok(self.semaphores.iter_mut().find(|set| set.id == id as u32).ok_or(EINVAL)?)
    }

    /// Reverts the operations that a process has made with `SEM_UNDO`.
    pub(super) fn undo_semaphores(&mut self, pid: u32) {
        for semaphore in self.semaphores.iter_mut().flat_map(|set| &mut set.semaphores) {
            if let Some(at) = semaphore.adjustments.iter().position(|it| it.0 == pid) {
                let (_, change) = semaphore.adjustments.swap_remove(at);
                semaphore.value = semaphore.value.saturating_add(change).clamp(0, VALUE_MAX);
            }
        }
        self.wake_all(&Wait::Semaphores);
    }
}

impl Caller<'_> {
    pub(crate) fn semget(&mut self, [key, count, flags, ..]: Args) -> Outcome {
        let key = key as u32;
        let count = count as u32 as usize;
        if let Some(set) = self.kernel.semaphores.iter().find(|set| set.key == key && key != 0) {
            require(flags & (IPC_CREAT | IPC_EXCL) != IPC_CREAT | IPC_EXCL, EEXIST)?;
            return require(count <= set.semaphores.len(), EINVAL).map(|()| set.id.into());
        }
        require(key == 0 || flags & IPC_CREAT != 0, ENOENT)?;
        require((1..=SEMAPHORES_MAX).contains(&count), EINVAL)?;
        require(self.kernel.semaphores.len() < SETS_MAX, ENOSPC)?;
        let id = self.kernel.semaphore_sets_created;
        self.kernel.semaphore_sets_created += 1;
        let semaphores = vec![Semaphore::default(); count];
        let mode = flags as u32 & 0o777;
        self.kernel.semaphores.push(SemaphoreSet { id, key, mode, used_at: 0, semaphores });
        Ok(id.into())
    }

    /// Applies all operations, or none. Without a timeout, it serves as `semop`.
    pub(crate) fn semtimedop(&mut self, [id, list, count, timeout, ..]: Args) -> Outcome {
        let count = count as u32 as usize;
        require(count > 0, EINVAL).and(require(count <= OPERATIONS_MAX, E2BIG))?;
        let operations = self.load_bytes(list, count * OPERATION_BYTES)?;
        let timeout = self.load_duration(timeout, 1)?;
        let missing = if self.thread().attempt.is_retry { EIDRM } else { EINVAL };
        let now = self.kernel.clock.wall() / SECOND;
        let set = self.kernel.semaphore_set(id).map_err(|_| missing)?;
        let mut indexes =
            operations.as_chunks::<OPERATION_BYTES>().0.iter().map(|it| number(&it[..2]));
        require(indexes.all(|index| index < set.semaphores.len() as u64), EFBIG)?;
        let mut changed = set.semaphores.clone();
        for operation in operations.as_chunks::<OPERATION_BYTES>().0 {
            let [index, change, flags] = [0, 2, 4].map(|at| number(&operation[at..at + 2]));
            let change = i32::from(change as i16);
            let semaphore = &mut changed[index as usize];
            semaphore.value += change;
            if semaphore.value < 0 || change == 0 && semaphore.value != 0 {
                require(flags & IPC_NOWAIT == 0, EAGAIN)?;
                return self.wait(Wait::Semaphores, timeout).and(fail(EAGAIN));
            }
            require(semaphore.value <= VALUE_MAX, ERANGE)?;
            semaphore.last_process = self.pid;
            if flags & SEM_UNDO != 0 {
                semaphore.adjust_on_exit(self.pid, -change);
            }
        }
        set.semaphores = changed;
        set.used_at = now;
        self.kernel.wake_all(&Wait::Semaphores);
        Ok(0)
    }

    pub(crate) fn semctl(&mut self, [id, index, command, argument, ..]: Args) -> Outcome {
        let [user, group] = self.credentials();
        let set = self.kernel.semaphore_set(id)?;
        let index = index as u32 as usize;
        let count = set.semaphores.len();
        // The upper bits select the layout of the structures, of which there is only one here.
        match command & 0xff {
            GETVAL => Ok(set.semaphores.get(index).ok_or(EINVAL)?.value as u64),
            GETPID => Ok(set.semaphores.get(index).ok_or(EINVAL)?.last_process.into()),
            GETALL => {
                let values = set.semaphores.iter().flat_map(|it| (it.value as u16).to_le_bytes());
                let values: Vec<u8> = values.collect();
                self.store(argument, &values)
            }
            SETVAL => self.set_semaphores(id, index, &[argument as i32]),
            SETALL => {
                let bytes = self.load_bytes(argument, 2 * count)?;
                let values: Vec<_> = bytes.chunks(2).map(|value| number(value) as i32).collect();
                self.set_semaphores(id, 0, &values)
            }
            IPC_STAT => {
                let owner = integers(&[set.key, user, group, user, group, set.mode]);
                // On x86-64, an unused word follows each of the two times.
                let rest = match cfg!(target_arch = "x86_64") {
                    true => words(&[0, 0, 0, set.used_at, 0, 0, 0, count as u64, 0, 0]),
                    false => words(&[0, 0, 0, set.used_at, 0, count as u64, 0, 0]),
                };
                self.store(argument, &[owner, rest].concat())
            }
            // All processes have the same user, so permissions have no effect.
            IPC_SET => Ok(0),
            IPC_RMID => {
                self.kernel.semaphores.retain(|set| set.id != id as u32);
                self.kernel.wake_all(&Wait::Semaphores);
                Ok(0)
            }
            _ => unsupported("asked semctl for statistics, such as GETNCNT"),
        }
    }

    fn set_semaphores(&mut self, id: u64, first: usize, values: &[i32]) -> Outcome {
        require(values.iter().all(|value| (0..=VALUE_MAX).contains(value)), ERANGE)?;
        let semaphores = &mut self.kernel.semaphore_set(id)?.semaphores;
        let semaphores = semaphores.get_mut(first..first + values.len()).ok_or(EINVAL)?;
        for (semaphore, &value) in semaphores.iter_mut().zip(values) {
            *semaphore = Semaphore { value, last_process: self.pid, adjustments: Vec::new() };
        }
        self.kernel.wake_all(&Wait::Semaphores);
        Ok(0)
    }
}
