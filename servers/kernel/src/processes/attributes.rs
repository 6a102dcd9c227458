//! A process's user and its scheduling parameters. Outside a container, it has no privileges. The
//! parameters are only recorded: the seed alone decides which thread runs.

use crate::Args;
use crate::abi::{EACCES, EINVAL, EPERM, ESRCH, MILLISECOND};
use crate::calls::{Caller, Outcome, fail, require};
use crate::container::users::{GROUP, USER};
use crate::machine::CPUS;
use crate::memory::{integers, words};

const SCHED_OTHER: u32 = 0;
const SCHED_FIFO: u32 = 1;
const SCHED_RR: u32 = 2;
const SCHED_BATCH: u32 = 3;
const SCHED_IDLE: u32 = 5;
const SCHED_RESET_ON_FORK: u32 = 0x4000_0000;
const PRIO_USER: u32 = 2;
const ALL_CPUS: u8 = (1 << CPUS) - 1;
/// The id that leaves a user or group unchanged.
const UNCHANGED: u32 = u32::MAX;

#[derive(Clone, Copy, Default)]
pub(crate) struct Scheduling {
    policy: u32,
    nice: i32,
    excluded_cpus: u8,
}

/// Returns the lowest and the highest priority of a policy.
fn priorities(policy: u32) -> Outcome<[u32; 2]> {
    match policy {
        SCHED_OTHER | SCHED_BATCH | SCHED_IDLE => Ok([0, 0]),
        SCHED_FIFO | SCHED_RR => Ok([1, 99]),
        _ => fail(EINVAL),
    }
}

impl Caller<'_> {
    fn scheduling(&mut self, tid: u64) -> Outcome<&mut Scheduling> {
        let tid = if tid as u32 == 0 { self.tid } else { tid as u32 };
        Ok(&mut self.kernel.threads.get_mut(&tid).ok_or(ESRCH)?.scheduling)
    }

    pub(crate) fn sched_getaffinity(&mut self, [tid, size, out, ..]: Args) -> Outcome {
        require(size as u32 >= 8, EINVAL)?;
        let cpus = ALL_CPUS & !self.scheduling(tid)?.excluded_cpus;
        self.store(out, &words(&[cpus.into()])).map(|_| 8)
    }

    pub(crate) fn sched_setaffinity(&mut self, [tid, size, mask, ..]: Args) -> Outcome {
        let cpus = self.load_bytes(mask, 1)?[0];
        let scheduling = self.scheduling(tid)?;
        require(size > 0 && cpus & ALL_CPUS != 0, EINVAL)?;
        scheduling.excluded_cpus = !cpus;
        Ok(0)
    }

    pub(crate) fn sched_getscheduler(&mut self, [tid, ..]: Args) -> Outcome {
        require(tid as i32 >= 0, EINVAL)?;
        if tid as u32 == crate::INIT {
            return Ok(SCHED_OTHER.into());
        }
        Ok(self.scheduling(tid)?.policy.into())
    }

    pub(crate) fn sched_setscheduler(
        &mut self,
        args @ [tid, policy, priority, ..]: Args,
    ) -> Outcome {
        self.sched_getscheduler(args)?;
        let policy = policy as u32 & !SCHED_RESET_ON_FORK;
        let [lowest, highest] = priorities(policy)?;
        require((lowest..=highest).contains(&self.load_u32(priority)?), EINVAL)?;
        require(highest == 0, EPERM)?;
        self.scheduling(tid)?.policy = policy;
        Ok(0)
    }

    pub(crate) fn sched_getparam(&mut self, args @ [_, out, ..]: Args) -> Outcome {
        self.sched_getscheduler(args)?;
        self.store(out, &integers(&[0]))
    }

    pub(crate) fn sched_setparam(&mut self, args @ [tid, priority, ..]: Args) -> Outcome {
        let policy = self.sched_getscheduler(args)?;
        self.sched_setscheduler([tid, policy, priority, 0, 0, 0])
    }

    pub(crate) fn sched_get_priority_min(&mut self, [policy, ..]: Args) -> Outcome {
        Ok(priorities(policy as u32)?[0].into())
    }

    pub(crate) fn sched_get_priority_max(&mut self, [policy, ..]: Args) -> Outcome {
        Ok(priorities(policy as u32)?[1].into())
    }

    pub(crate) fn sched_rr_get_interval(&mut self, args @ [_, out, ..]: Args) -> Outcome {
        self.sched_getscheduler(args)?;
        self.store_duration(out, MILLISECOND, 1)
    }

    /// A group or a user stands for the calling thread.
    fn nice_value(&mut self, which: u64, who: u64) -> Outcome<&mut i32> {
        require(which as u32 <= PRIO_USER, EINVAL)?;
        Ok(&mut self.scheduling(if which as u32 == 0 { who } else { 0 })?.nice)
    }

    /// The result is offset, so that it cannot look like an error.
    pub(crate) fn getpriority(&mut self, [which, who, ..]: Args) -> Outcome {
        if let Some(result) = self.handle_python_hook(which as u32, who as u32)? {
            return Ok(result);
        }
        Ok((20 - *self.nice_value(which, who)?) as u64)
    }

    pub(crate) fn setpriority(&mut self, [which, who, value, ..]: Args) -> Outcome {
        let nice = self.nice_value(which, who)?;
        require(value as i32 >= *nice, EACCES)?;
        *nice = (value as i32).min(19);
        Ok(0)
    }

    pub(crate) fn getresuid(&mut self, args: Args) -> Outcome {
        self.store_ids(args, USER)
    }

    pub(crate) fn getresgid(&mut self, args: Args) -> Outcome {
        self.store_ids(args, GROUP)
    }

    fn store_ids(&mut self, args: Args, kind: usize) -> Outcome {
        let ids = match self.kernel.is_container() {
            true => self.process().credentials.ids[kind],
            false => [self.host.credentials()[kind]; 3],
        };
        args.into_iter().zip(ids).try_fold(0, |_, (out, id)| self.store(out, &integers(&[id])))
    }

    pub(crate) fn setresuid(&mut self, args: Args) -> Outcome {
        self.set_ids(args, USER)
    }

    pub(crate) fn setresgid(&mut self, args: Args) -> Outcome {
        self.set_ids(args, GROUP)
    }

    fn set_ids(&mut self, args: Args, kind: usize) -> Outcome {
        if self.kernel.is_container() {
            return self.process().credentials.set_ids(kind, args);
        }
        let own = self.host.credentials()[kind];
        if args[..3].iter().all(|id| [own, UNCHANGED].contains(&(*id as u32))) {
            return Ok(0);
        }
        self.kernel.report_missing("the privilege to change the user or group");
        fail(EPERM)
    }
}
