//! The calls that describe the machine. Every machine has the same hardware and limits.

use alloc::vec;
use alloc::vec::Vec;

use crate::Args;
use crate::abi::{EINVAL, EPERM, MICROSECOND, SECOND};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::DESCRIPTORS_MAX;
use crate::memory::{padded, words};
use crate::time::CLOCK_MONOTONIC;
use crate::time::cpu::{CLOCK_PROCESS_CPUTIME, CLOCK_THREAD_CPUTIME};

/// With one CPU, runtimes would start no parallel threads, and show fewer interleavings.
pub(crate) const CPUS: u32 = 2;
pub(crate) const MEMORY_BYTES: u64 = 8 << 30;
pub(crate) const RELEASE: &str = "6.1.0-squall";
/// The size of the first stack of a process.
const STACK_BYTES: u64 = 8 << 20;
/// The most that one `getrandom` returns.
const RANDOM_BYTES_MAX: u64 = 32 << 20;

const RLIMIT_STACK: usize = 3;
const RLIMIT_CORE: usize = 4;
const RLIMIT_NOFILE: usize = 7;
const RLIMITS: usize = 16;
const RUSAGE_CHILDREN: i32 = -1;
const RUSAGE_SELF: i32 = 0;
const RUSAGE_THREAD: i32 = 1;
const PR_SET_PDEATHSIG: u32 = 1;
const PR_SET_NAME: u32 = 15;
const PR_GET_NAME: u32 = 16;
const PR_SET_SECCOMP: u32 = 22;
const PR_SET_SYSCALL_USER_DISPATCH: u32 = 59;
/// The options of `prctl` that have no effect on a run: dumps, timer slack, adoption of
/// orphans, privileges and huge pages.
const HARMLESS_OPTIONS: [u32; 7] = [3, 4, 29, 36, 38, 41, 42];

/// The soft and the hard limit on each resource.
#[derive(Clone)]
pub(crate) struct Limits([[u64; 2]; RLIMITS]);

impl Default for Limits {
    fn default() -> Self {
        let mut limits = [[u64::MAX; 2]; RLIMITS];
        limits[RLIMIT_STACK][0] = STACK_BYTES;
        limits[RLIMIT_CORE][0] = 0;
        limits[RLIMIT_NOFILE] = [DESCRIPTORS_MAX.into(); 2];
        Self(limits)
    }
}

impl Limits {
    pub(crate) const fn descriptors(&self) -> u32 {
        self.0[RLIMIT_NOFILE][0] as u32
    }
}

impl Caller<'_> {
    pub(crate) fn getrandom(&mut self, [out, count, ..]: Args) -> Outcome {
        let mut bytes = vec![0; count.min(RANDOM_BYTES_MAX) as usize];
        self.kernel.entropy.fill(&mut bytes);
        self.store(out, &bytes).map(|_| bytes.len() as u64)
    }

    pub(crate) fn uname(&mut self, [out, ..]: Args) -> Outcome {
        let name = &self.kernel.config.name;
        let fields = ["Linux", name, RELEASE, "#1 SMP", self.host.architecture(), "(none)"];
        let bytes: Vec<_> = fields.iter().flat_map(|text| padded(text.as_bytes(), 65)).collect();
        self.store(out, &bytes)
    }

    pub(crate) fn sysinfo(&mut self, [out, ..]: Args) -> Outcome {
        let uptime = self.kernel.clock.get(CLOCK_MONOTONIC).unwrap_or(0) / SECOND;
        let fields = [uptime, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES / 2, 0, 0, 0, 0, 1, 0, 0, 1];
        self.store(out, &words(&fields))
    }

    pub(crate) fn getrusage(&mut self, [who, out, ..]: Args) -> Outcome {
        let busy = match who as i32 {
            RUSAGE_SELF => self.kernel.time_on(CLOCK_PROCESS_CPUTIME)?,
            RUSAGE_THREAD => self.kernel.time_on(CLOCK_THREAD_CPUTIME)?,
            RUSAGE_CHILDREN => 0,
            _ => return fail(EINVAL),
        };
        self.store(out, &padded(&words(&[busy / SECOND, busy % SECOND / MICROSECOND]), 144))
    }

    /// Only the limit on descriptors is enforced.
    pub(crate) fn prlimit(&mut self, [pid, resource, new, old, ..]: Args) -> Outcome {
        let new = (new != 0).then(|| self.load_words(new)).transpose()?;
        let limits = &mut self.process_by_id(pid)?.1.limits.0;
        let limit = limits.get_mut(resource as u32 as usize).ok_or(EINVAL)?;
        let previous = *limit;
        if let Some([soft, hard]) = new {
            require(soft <= hard, EINVAL)?;
            require(hard <= previous[1], EPERM)?;
            *limit = [soft, hard];
        }
        self.store_optional(old, &words(&previous))
    }

    pub(crate) fn getcpu(&mut self, [cpu, node, ..]: Args) -> Outcome {
        self.store_optional(cpu, &[0; 4])?;
        self.store_optional(node, &[0; 4])
    }

    pub(crate) fn prctl(&mut self, [option, argument, ..]: Args) -> Outcome {
        match option as u32 {
            PR_SET_NAME => {
                self.rename_process(argument);
                self.name_thread(argument)
            }
            PR_GET_NAME => self.store(argument, &padded(b"thread", 16)),
            PR_SET_PDEATHSIG => {
                require(argument <= 64, EINVAL)?;
                self.process().parent_death_signal = argument as u32;
                Ok(0)
            }
            PR_SET_SECCOMP => unsupported("filters its own system calls with seccomp"),
            PR_SET_SYSCALL_USER_DISPATCH => unsupported("traps its own system calls"),
            option if HARMLESS_OPTIONS.contains(&option) => Ok(0),
            option if self.kernel.is_container() => self.control_capabilities(option, argument),
            _ => fail(EINVAL),
        }
    }
}
