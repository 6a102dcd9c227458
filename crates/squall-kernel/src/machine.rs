//! The calls that describe the machine. Every machine has the same hardware and limits.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use crate::Args;
use crate::abi::{EINVAL, EPERM, MICROSECOND, SECOND};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::DESCRIPTORS_MAX;
use crate::memory::{padded, words};
use crate::time::CLOCK_MONOTONIC;

/// With one CPU, runtimes would start no parallel threads, and show fewer interleavings.
pub(crate) const CPUS: u32 = 2;
pub(crate) const MEMORY_BYTES: u64 = 8 << 30;
pub(crate) const RELEASE: &str = "6.1.0-squall";
/// The size of the first stack of a process.
const STACK_BYTES: u64 = 8 << 20;
/// The most that one `getrandom` returns.
const RANDOM_BYTES_MAX: u64 = 32 << 20;

const RLIMIT_STACK: u32 = 3;
const RLIMIT_CORE: u32 = 4;
const RLIMIT_NOFILE: u32 = 7;
const RLIMITS: u32 = 16;
const PR_GET_NAME: u32 = 16;
const PR_SET_SECCOMP: u32 = 22;
const PR_SET_SYSCALL_USER_DISPATCH: u32 = 59;
/// The options of `prctl` that have no effect on a run: the signal for a parent's death, dumps,
/// names, timer slack, adoption of orphans, privileges and huge pages.
const HARMLESS_OPTIONS: [u32; 9] = [1, 3, 4, 15, 29, 36, 38, 41, 42];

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

    pub(crate) fn getrusage(&mut self, [_, out, ..]: Args) -> Outcome {
        let busy = self.kernel.clock.busy;
        self.store(out, &padded(&words(&[busy / SECOND, busy % SECOND / MICROSECOND]), 144))
    }

    /// Lowering a limit succeeds, but has no effect.
    pub(crate) fn prlimit(&mut self, [_, resource, new, old, ..]: Args) -> Outcome {
        let limits = match resource as u32 {
            RLIMIT_STACK => [STACK_BYTES, u64::MAX],
            RLIMIT_CORE => [0, u64::MAX],
            RLIMIT_NOFILE => [DESCRIPTORS_MAX.into(); 2],
            ..RLIMITS => [u64::MAX; 2],
            _ => return fail(EINVAL),
        };
        require(new == 0 || self.load_words::<2>(new)?[1] <= limits[1], EPERM)?;
        self.store_optional(old, &words(&limits))
    }

    pub(crate) fn sched_getaffinity(&mut self, [_, size, out, ..]: Args) -> Outcome {
        require(size as u32 >= 8, EINVAL)?;
        self.store(out, &words(&[(1 << CPUS) - 1])).map(|_| 8)
    }

    pub(crate) fn getcpu(&mut self, [cpu, node, ..]: Args) -> Outcome {
        self.store_optional(cpu, &[0; 4])?;
        self.store_optional(node, &[0; 4])
    }

    pub(crate) fn prctl(&mut self, [option, argument, ..]: Args) -> Outcome {
        match option as u32 {
            PR_GET_NAME => self.store(argument, &padded(b"thread", 16)),
            option @ (PR_SET_SECCOMP | PR_SET_SYSCALL_USER_DISPATCH) => {
                unsupported(format!("filters its own system calls (prctl option {option})"))
            }
            option => require(HARMLESS_OPTIONS.contains(&option), EINVAL).map(|()| 0),
        }
    }
}
