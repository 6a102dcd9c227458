//! Threads and processes: their creation, their ids and their end.

mod attributes;
mod exec;
pub(crate) mod futex;
pub(crate) mod mappings;
mod namespace;
mod proc_files;
pub(crate) mod semaphores;
pub(crate) mod shared_memory;
mod signal_calls;
pub(crate) mod signals;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cell::Cell;

use self::attributes::Scheduling;
use self::futex::FutexKey;
use self::mappings::SharedMapping;
use self::signals::{Action, CONTINUED, Signal, ThreadSignals};
use crate::abi::{EAGAIN, ECHILD, EINVAL, EPERM, ESRCH, SIGCHLD};
use crate::calls::{Caller, Outcome, Stop, require, unsupported};
use crate::container::users::Credentials;
use crate::descriptors::Descriptor;
use crate::disk::asynchronous::IoContext;
use crate::disk::locks::LockOwner;
use crate::kernel::{INIT, Kernel};
use crate::machine::Limits;
use crate::memory::integers;
use crate::scheduler::{Attempt, Chore, Wait};
use crate::switches::Breakpoints;
use crate::time::timers;
use crate::{Args, Command, Frame, NEVER};

/// The limits on a machine's threads and processes. Beyond them, `clone` fails with `EAGAIN`.
const THREADS_MAX: usize = 8_192;
const PROCESSES_MAX: usize = 256;

const CLONE_VM: u64 = 0x100;
const CLONE_FILES: u64 = 0x400;
const CLONE_PIDFD: u64 = 0x1000;
const CLONE_VFORK: u64 = 0x4000;
const CLONE_THREAD: u64 = 0x10000;
const CLONE_SETTLS: u64 = 0x80000;
const CLONE_PARENT_SETTID: u64 = 0x10_0000;
const CLONE_CHILD_CLEARTID: u64 = 0x20_0000;
const CLONE_CHILD_SETTID: u64 = 0x100_0000;
const CLONE_NAMESPACES: u64 = 0x7e02_0000;
const WNOHANG: u64 = 1;
const WSTOPPED: u64 = 2;
const WEXITED: u64 = 4;
const WCONTINUED: u64 = 8;
const WNOWAIT: u64 = 0x100_0000;
const RUSAGE_BYTES: usize = 144;

#[derive(Default)]
pub(crate) struct Thread {
    pub(crate) process: u32,
    pub(crate) context: Vec<u8>,
    pub(crate) attempt: Attempt,
    pub(crate) wait: Wait,
    pub(crate) deadline: u64,
    /// It gets no CPU before this time, even if its wait is over.
    pub(crate) stalled_until: u64,
    /// Its latest step and call, for `delays.rs`.
    pub(crate) last_step: u32,
    pub(crate) last_call: Option<crate::Call>,
    pub(crate) last_atomic: u32,
    /// The end of a delay that begins with its next `faccessat`; see `switches.rs`.
    pub(crate) deferred_stall: Option<u64>,
    /// Whether it belongs to a runtime, and never runs the program's code.
    pub(crate) is_internal: bool,
    /// The value of `Files::changes` at which none of the awaited files was ready.
    pub(crate) seen_changes: Cell<u64>,
    pub(crate) signals: ThreadSignals,
    /// The futex that is cleared and woken when the thread exits.
    exit_futex: u64,
    /// The address of its list of robust futexes, or 0.
    robust_list: u64,
    scheduling: Scheduling,
    pub(crate) cpu_ns: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Process {
    pub(crate) parent: u32,
    pub(crate) group: u32,
    session: u32,
    /// The command that it was started for. It is kept until the process has started.
    command: Option<Command>,
    pub(crate) thread_count: u32,
    pub(crate) descriptors: BTreeMap<u32, Descriptor>,
    pub(crate) cwd: Vec<u8>,
    pub(crate) executable: Vec<u8>,
    pub(crate) args: Vec<Vec<u8>>,
    /// Its name, its first environment and the uptime at its start, for a container's `/proc`.
    name: Vec<u8>,
    environment: Vec<u8>,
    started_ns: u64,
    actions: BTreeMap<u32, Action>,
    /// The signals that all its threads block.
    pending: Vec<Signal>,
    pub(crate) is_stopped: bool,
    /// Its status, once it has ended.
    status: Option<u32>,
    /// The status that reports its last stop or continuation, until its parent has waited for that.
    unreported_change: Option<u32>,
    pub(crate) parent_death_signal: u32,
    pub(crate) limits: Limits,
    pub(crate) breakpoints: Breakpoints,
    /// Only a container uses these.
    pub(crate) credentials: Credentials,
    pub(crate) mappings: Vec<SharedMapping>,
    pub(crate) io_contexts: Vec<IoContext>,
    pub(crate) cpu_ns: u64,
}

impl Kernel {
    /// Ends a process with a status as from `waitpid`.
    pub(crate) fn terminate(&mut self, pid: u32, status: u32) {
        let Some(process) = self.processes.get_mut(&pid).filter(|it| it.status.is_none()) else {
            return;
        };
        process.status = Some(status);
        let (parent, descriptors) = (process.parent, core::mem::take(&mut process.descriptors));
        let command = process.command.as_ref().map(|command| command.id);
        self.release_shared_resources(pid);
        self.threads.retain(|_, thread| thread.process != pid);
        self.current = self.current.filter(|id| self.threads.contains_key(id));
        self.timers.retain(
            |_, it| !matches!(it.action, timers::Action::Signal { process, .. } if process == pid),
        );
        descriptors.values().for_each(|descriptor| self.release(descriptor.file));
        self.chores.push_back(Chore::Reap(pid));
        self.outbox.extend(command.map(|command| Frame::Exited { command, status }));
        self.wake(parent, |wait| *wait == Wait::Child || *wait == Wait::Vfork(pid));
        self.send_signal(parent, None, Signal::for_exit(pid, status));
        if self.processes.get(&parent).is_none_or(Process::ignores_children) {
            self.processes.remove(&pid);
        }
        if self.is_container() {
            self.leave_container(pid);
        }
        self.processes.retain(|_, child| child.parent != pid || child.status.is_none());
        while let Some((&id, child)) = self.processes.iter_mut().find(|(_, it)| it.parent == pid) {
            child.parent = INIT;
            let signal = Signal { number: child.parent_death_signal, ..Signal::default() };
            self.send_signal(id, None, signal);
        }
    }

    /// Releases the locks, semaphores and mappings of a process that is ending.
    fn release_shared_resources(&mut self, pid: u32) {
        self.release_locks(LockOwner::Process(pid), None);
        self.undo_semaphores(pid);
        let lists = self.robust_lists(pid);
        self.release_mapped_files(&lists.mappings);
        // Without shared memory, no other process can wait for its futexes.
        if !lists.mappings.is_empty() {
            self.chores.push_back(Chore::ReleaseFutexes(pid, lists));
        }
    }

    /// Makes the threads of a process attempt their calls again, if they wait for this.
    fn wake(&mut self, pid: u32, is_awaited: impl Fn(&Wait) -> bool) {
        for thread in self.threads.values_mut() {
            if thread.process == pid && is_awaited(&thread.wait) {
                thread.wait = Wait::Nothing;
            }
        }
    }

    /// Adds a process that has one thread, and neither memory nor descriptors. Returns its ID.
    pub(crate) fn add_bare_process(&mut self, executable: &[u8]) -> u32 {
        let pid = self.add_thread(None, Thread::default());
        let executable = executable.to_vec();
        let process = Process { parent: INIT, thread_count: 1, executable, ..Process::default() };
        self.processes.insert(pid, process);
        pid
    }

    fn add_thread(&mut self, process: Option<u32>, thread: Thread) -> u32 {
        self.last_id += 1;
        let process = process.unwrap_or(self.last_id);
        self.threads.insert(self.last_id, Thread { process, deadline: NEVER, ..thread });
        self.last_id
    }
}

impl Caller<'_> {
    /// A child that would share its parent's memory until `execve` gets a copy instead.
    pub(crate) fn clone(&mut self, [flags, stack, parent_out, child_out, tls, _]: Args) -> Outcome {
        if self.thread().attempt.is_retry {
            return Ok(self.thread().attempt.progress);
        }
        let is_thread = flags & CLONE_THREAD != 0;
        require(flags & CLONE_PIDFD == 0, EINVAL)?;
        let is_shared = flags & CLONE_FILES != 0 || flags & (CLONE_VM | CLONE_VFORK) == CLONE_VM;
        if flags & CLONE_NAMESPACES != 0 || is_shared && !is_thread {
            return unsupported("created a namespace, or a process that shares its resources");
        }
        require(self.kernel.threads.len() < THREADS_MAX, EAGAIN)?;
        require(is_thread || self.kernel.has_room_for_process(), EAGAIN)?;
        let given = |flag: u64, value: u64| (flags & flag != 0).then_some(value);
        let thread = Thread {
            context: self
                .host
                .copy_context(Some(stack).filter(|it| *it != 0), given(CLONE_SETTLS, tls)),
            signals: self.thread().signals.inherit(!is_thread),
            scheduling: self.thread().scheduling,
            exit_futex: given(CLONE_CHILD_CLEARTID, child_out).unwrap_or(0),
            attempt: Attempt {
                call: Some((
                    crate::Call::Start,
                    [given(CLONE_CHILD_SETTID, child_out).unwrap_or(0); 6],
                )),
                ..Attempt::default()
            },
            ..Thread::default()
        };
        let id = self.kernel.add_thread(is_thread.then_some(self.pid), thread);
        self.store_optional(given(CLONE_PARENT_SETTID, parent_out).unwrap_or(0), &integers(&[id]))?;
        if is_thread {
            self.process().thread_count += 1;
            self.note_new_thread();
            return Ok(id.into());
        }
        let (parent, pending) = (self.pid, Vec::new());
        let child = Process {
            parent,
            pending,
            command: None,
            thread_count: 1,
            unreported_change: None,
            parent_death_signal: 0,
            io_contexts: Vec::new(),
            cpu_ns: 0,
            started_ns: self.kernel.clock.uptime(),
            ..Clone::clone(self.process())
        };
        child.descriptors.values().for_each(|it| self.kernel.file(it.file).references += 1);
        self.kernel.retain_mapped_files(&child.mappings);
        self.kernel.processes.insert(id, child);
        self.kernel.chores.push_back(Chore::Fork { parent, child: id });
        if flags & CLONE_VFORK == 0 {
            return Ok(id.into());
        }
        self.thread().attempt.progress = id.into();
        self.wait_restartably(Wait::Vfork(id))
    }

    pub(crate) fn exit(&mut self, args: Args) -> Outcome {
        if self.process().thread_count == 1 {
            return self.exit_group(args);
        }
        self.process().thread_count -= 1;
        let mut lists = self.kernel.robust_lists(self.pid);
        lists.heads.retain(|(tid, _)| *tid == self.tid);
        self.release_robust_futexes(&lists);
        let futex = self.thread().exit_futex;
        if futex != 0 && self.store(futex, &[0; 4]).is_ok() {
            let key = FutexKey::new(self.pid, &lists.mappings, futex);
            self.kernel.wake_futex(key, u32::MAX, u64::MAX);
        }
        self.kernel.threads.remove(&self.tid);
        Err(Stop::NoReturn)
    }

    pub(crate) fn exit_group(&mut self, [code, ..]: Args) -> Outcome {
        self.kernel.terminate(self.pid, (code as u32 & 0xff) << 8);
        Err(Stop::NoReturn)
    }

    pub(crate) fn wait4(&mut self, [selector, out, options, usage, ..]: Args) -> Outcome {
        let Some((pid, status)) = self.take_child(selector as i32, options | WEXITED)? else {
            return Ok(0);
        };
        self.store_optional(out, &integers(&[status]))?;
        self.store_optional(usage, &[0; RUSAGE_BYTES]).map(|_| pid.into())
    }

    pub(crate) fn waitid(&mut self, [kind, id, out, options, usage, _]: Args) -> Outcome {
        let selector = *[-1, id as i32, -(id as i32)].get(kind as u32 as usize).ok_or(EINVAL)?;
        let child = self.take_child(selector, options)?;
        let signal = child.map(|(pid, status)| Signal::for_exit(pid, status)).unwrap_or_default();
        self.store_optional(out, &signal.info())?;
        self.store_optional(usage, &[0; RUSAGE_BYTES])
    }

    /// Returns the id and the status of a child that has ended, stopped or continued.
    fn take_child(&mut self, selector: i32, options: u64) -> Outcome<Option<(u32, u32)>> {
        let mut children = self.select_processes(selector);
        children.retain(|pid| self.kernel.processes[pid].parent == self.pid);
        require(!children.is_empty(), ECHILD)?;
        for pid in children {
            let child = self.process_by_id(pid.into())?.1;
            let (status, option) = match (child.status, child.unreported_change) {
                (Some(status), _) => (status, WEXITED),
                (None, Some(CONTINUED)) => (CONTINUED, WCONTINUED),
                (None, Some(status)) => (status, WSTOPPED),
                (None, None) => continue,
            };
            if options & option == 0 {
                continue;
            }
            if options & WNOWAIT == 0 {
                child.unreported_change = None;
                if option == WEXITED {
                    self.kernel.processes.remove(&pid);
                }
            }
            return Ok(Some((pid, status)));
        }
        if options & WNOHANG == 0 { self.wait_restartably(Wait::Child) } else { Ok(None) }
    }

    /// Returns the processes that the first argument of `kill` or `wait4` stands for.
    fn select_processes(&mut self, selector: i32) -> Vec<u32> {
        let own_group = self.process().group;
        let is_selected = |(pid, process): &(&u32, &Process)| match selector {
            -1 => **pid != self.pid && !self.kernel.is_first_process(**pid),
            0 => process.group == own_group,
            1.. => **pid == selector.unsigned_abs(),
            _ => process.group == selector.unsigned_abs(),
        };
        self.kernel.processes.iter().filter(is_selected).map(|(pid, _)| *pid).collect()
    }

    pub(crate) fn set_tid_address(&mut self, [address, ..]: Args) -> Outcome {
        self.thread().exit_futex = address;
        Ok(self.tid.into())
    }

    pub(crate) fn gettid(&mut self, _: Args) -> Outcome {
        Ok(self.tid.into())
    }

    pub(crate) fn getpid(&mut self, _: Args) -> Outcome {
        Ok(self.pid.into())
    }

    pub(crate) fn getppid(&mut self, _: Args) -> Outcome {
        Ok(self.process().parent.into())
    }

    pub(crate) fn process_by_id(&mut self, pid: u64) -> Outcome<(u32, &mut Process)> {
        let pid = if pid as u32 == 0 { self.pid } else { pid as u32 };
        Ok((pid, self.kernel.processes.get_mut(&pid).ok_or(ESRCH)?))
    }

    pub(crate) fn getsid(&mut self, [pid, ..]: Args) -> Outcome {
        Ok(self.process_by_id(pid)?.1.session.into())
    }

    pub(crate) fn getpgid(&mut self, [pid, ..]: Args) -> Outcome {
        Ok(self.process_by_id(pid)?.1.group.into())
    }

    pub(crate) fn setpgid(&mut self, [pid, group, ..]: Args) -> Outcome {
        require(group as i32 >= 0, EINVAL)?;
        let (pid, process) = self.process_by_id(pid)?;
        process.group = if group as u32 == 0 { pid } else { group as u32 };
        Ok(0)
    }

    pub(crate) fn setsid(&mut self, _: Args) -> Outcome {
        // A command may have been started by a shell, and would then not lead its group.
        let (pid, process) = self.process_by_id(0)?;
        require(process.group != pid || process.command.is_some(), EPERM)?;
        process.session = pid;
        self.setpgid([0; 6]).map(|_| self.pid.into())
    }
}

impl Process {
    pub(crate) fn has_handler(&self, signal: u32) -> bool {
        self.actions.get(&signal).is_some_and(|it| it.handler != 0 && !it.ignores(signal))
    }

    fn ignores_children(&self) -> bool {
        self.status.is_some() || self.actions.get(&SIGCHLD).is_some_and(Action::reaps_children)
    }
}
