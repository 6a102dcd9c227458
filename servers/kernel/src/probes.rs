//! Collects the stacks of all threads, at one step of a run that is then discarded.
//!
//! Python, Go and the JVM each dump their own stacks on a signal, while the program's other threads
//! are frozen. Of any other process, squall gets the raw stacks, and unwinds them itself.

use alloc::vec::Vec;

use crate::abi::{MILLISECOND, SIGABRT, SIGQUIT};
use crate::calls::{Caller, Outcome};
use crate::kernel::Kernel;
use crate::memory::PAGE_BYTES;
use crate::processes::signals::Signal;
use crate::scheduler::Chore;
use crate::switches::is_python;
use crate::{Frame, NEVER, RawStack};

/// Further threads and outer frames are left out, and a longer write is short.
const THREADS_MAX: usize = 64;
const STACK_BYTES_MAX: u64 = 256 << 10;
const WRITE_BYTES_MAX: u64 = 64 << 10;
/// By then, the JVM has asked its threads to stop at their next safepoints.
const SAFEPOINT_NS: u64 = 20 * MILLISECOND;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Probe {
    #[default]
    Off,
    /// It begins once this thread, or 0, has given up the CPU.
    Due(u32),
    Running,
}

impl Probe {
    pub(crate) const fn is_due(self) -> bool {
        matches!(self, Self::Due(_))
    }
}

impl Kernel {
    pub(crate) fn begin_probe(&mut self, probed: u32) {
        self.probe = Probe::Running;
        let owner = self.threads.get(&probed).map_or(0, |thread| thread.process);
        self.outbox.push(Frame::Probing { process: owner, thread: probed });

        for (id, thread) in &mut self.threads {
            thread.stalled_until = match self.processes[&thread.process].is_jvm() {
                true if thread.is_internal || *id == thread.process => 0,
                true => self.clock.now + SAFEPOINT_NS,
                false => NEVER,
            };
        }

        for pid in Vec::from_iter(self.processes.keys().copied()) {
            let process = &self.processes[&pid];
            let reporter = if pid == owner && !process.is_jvm() { probed } else { pid };
            let Some(thread) = self.threads.get_mut(&reporter) else { continue };

            let number = if is_python(&process.executable) {
                SIGABRT
            } else if process.is_go() || process.is_jvm() {
                SIGQUIT
            } else {
                self.chores.push_back(Chore::CopyStacks(pid));
                continue;
            };
            thread.stalled_until = 0;
            self.send_signal(pid, Some(reporter), Signal { number, ..Signal::default() });
        }
    }
}

impl Caller<'_> {
    /// A test runner may have redirected the output, so every write counts as part of the dump.
    pub(crate) fn write_dump(&mut self, address: u64, count: u64) -> Outcome {
        let count = count.min(WRITE_BYTES_MAX);
        let bytes = self.load_bytes(address, count as usize)?;
        self.kernel.outbox.push(Frame::StackDump { process: self.pid, bytes });
        Ok(count)
    }

    pub(crate) fn copy_stacks(&mut self) {
        let threads = self.kernel.threads.iter().filter(|(_, it)| it.process == self.pid);
        let mut stacks = Vec::new();
        for (id, thread) in threads.take(THREADS_MAX) {
            let [instruction, start, frame, link] = self.host.pointers(*id, &thread.context);
            stacks.push(RawStack {
                thread: *id,
                instruction,
                start,
                frame,
                link,
                bytes: Vec::new(),
            });
        }

        for RawStack { start, bytes, .. } in &mut stacks {
            while let copied @ ..STACK_BYTES_MAX = bytes.len() as u64
                && let at = start.wrapping_add(copied)
                && let Ok(page) = self.load_bytes(at, (PAGE_BYTES - at % PAGE_BYTES) as usize)
            {
                bytes.extend(page);
            }
        }
        let maps = self.host.memory_map();
        self.kernel.outbox.push(Frame::RawStacks { process: self.pid, maps, stacks });
    }
}
