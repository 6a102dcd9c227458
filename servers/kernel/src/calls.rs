//! The table of system calls.

use alloc::string::String;

use crate::Host;
use crate::kernel::Kernel;
use crate::processes::{Process, Thread};

/// The arguments of a system call.
pub type Args = [u64; 6];

/// The reason why a call has no result.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It failed with this error number.
    Error(i32),
    /// Its thread must wait, and then attempt it again.
    Block,
    /// Its thread has been delayed before it had an effect, and attempts it afresh.
    Yield,
    /// It does not return to its caller, as `exit` and `execve` do not.
    NoReturn,
    /// It cannot be simulated. The text completes "the program".
    Unsupported(String),
}

pub(crate) type Outcome<T = u64> = Result<T, Stop>;

impl From<i32> for Stop {
    fn from(error: i32) -> Self {
        Self::Error(error)
    }
}

pub(crate) fn fail<T>(error: i32) -> Outcome<T> {
    Err(Stop::Error(error))
}

/// Fails with `error` unless `condition` holds.
pub(crate) fn require(condition: bool, error: i32) -> Outcome<()> {
    if condition { Ok(()) } else { fail(error) }
}

pub(crate) fn unsupported<T>(what: impl Into<String>) -> Outcome<T> {
    Err(Stop::Unsupported(what.into()))
}

/// A thread that is making a call.
pub(crate) struct Caller<'a> {
    pub(crate) kernel: &'a mut Kernel,
    pub(crate) host: &'a mut dyn Host,
    pub(crate) tid: u32,
    pub(crate) pid: u32,
    /// Whether the call takes no time and switches no thread. That holds for calls on installed
    /// files, so that a longer `PATH` or a new cache file does not change a run.
    pub(crate) is_free: bool,
}

impl<'a> Caller<'a> {
    /// Returns a caller for clean-up work, which may use memory and real files, but has no thread.
    pub(crate) fn without_thread(kernel: &'a mut Kernel, host: &'a mut dyn Host, pid: u32) -> Self {
        Self { kernel, host, tid: 0, pid, is_free: true }
    }

    pub(crate) fn thread(&mut self) -> &mut Thread {
        self.kernel.threads.get_mut(&self.tid).expect("the calling thread exists")
    }

    pub(crate) fn process(&mut self) -> &mut Process {
        self.kernel.processes.get_mut(&self.pid).expect("the calling process exists")
    }
}

macro_rules! calls {
    ($($call:ident => $method:ident),* $(,)?) => {
        /// A system call that the model answers, with Linux's name and order of arguments.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Call {
            $(#[doc = concat!("`", stringify!($method), "`.")] $call,)*
        }

        impl Call {
            pub(crate) const fn name(self) -> &'static str {
                match self {
                    $(Self::$call => stringify!($method),)*
                }
            }
        }

        impl Caller<'_> {
            pub(crate) fn dispatch(&mut self, call: Call, args: Args) -> Outcome {
                match call {
                    $(Call::$call => self.$method(args),)*
                }
            }
        }
    };
}

calls! {
    // Descriptors.
    Read => read, Readv => readv, Pread => pread, Preadv => preadv,
    Write => write, Writev => writev, Pwrite => pwrite, Pwritev => pwritev, Sendfile => sendfile,
    Close => close, CloseRange => close_range, Dup => dup, Dup2 => dup2, Dup3 => dup3,
    Fcntl => fcntl, Ioctl => ioctl, Pipe2 => pipe2, Eventfd2 => eventfd2,
    // Open files.
    Lseek => lseek, Fstat => fstat, Fsync => fsync, Sync => sync, Ftruncate => ftruncate,
    Fallocate => fallocate, Flock => flock, Getdents => getdents, Fchdir => fchdir,
    Fchmod => fchmod, Fchown => fchown, Fstatfs => fstatfs, Mmap => mmap, Msync => msync,
    MemfdCreate => memfd_create,
    // Paths.
    Openat => openat, Statat => statat, Faccessat => faccessat, Readlinkat => readlinkat,
    Mkdirat => mkdirat, Mknodat => mknodat, Unlinkat => unlinkat, Renameat2 => renameat2,
    Linkat => linkat, Symlinkat => symlinkat, Fchmodat => fchmodat, Fchownat => fchownat,
    Utimensat => utimensat, Truncate => truncate, Statfs => statfs, Chdir => chdir,
    Getcwd => getcwd,
    // Sockets.
    Socket => socket, Socketpair => socketpair, Bind => bind, Listen => listen, Accept4 => accept4,
    Connect => connect, Shutdown => shutdown, Getsockname => getsockname,
    Getpeername => getpeername, Setsockopt => setsockopt, Getsockopt => getsockopt,
    Sendto => sendto, Recvfrom => recvfrom, Sendmsg => sendmsg, Recvmsg => recvmsg,
    Sendmmsg => sendmmsg, Recvmmsg => recvmmsg,
    // Readiness.
    EpollCreate1 => epoll_create1, EpollCtl => epoll_ctl, EpollPwait => epoll_pwait,
    EpollPwait2 => epoll_pwait2, Poll => poll, Ppoll => ppoll, Select => select, Pselect => pselect,
    // Time.
    ClockGettime => clock_gettime, ClockGetres => clock_getres, Gettimeofday => gettimeofday,
    Time => time, Times => times, Nanosleep => nanosleep, ClockNanosleep => clock_nanosleep,
    SchedYield => sched_yield, Alarm => alarm, Setitimer => setitimer, Getitimer => getitimer,
    TimerCreate => timer_create, TimerSettime => timer_settime, TimerDelete => timer_delete,
    TimerfdCreate => timerfd_create, TimerfdSettime => timerfd_settime,
    TimerfdGettime => timerfd_gettime,
    // Threads and processes.
    Clone => clone, Execve => execve, Exit => exit, ExitGroup => exit_group, Wait4 => wait4,
    Waitid => waitid, Futex => futex, SetTidAddress => set_tid_address, Gettid => gettid,
    Getpid => getpid, Getppid => getppid, Getpgid => getpgid, Setpgid => setpgid, Setsid => setsid,
    Shmget => shmget, Shmat => shmat, Shmctl => shmctl,
    // Signals.
    Sigaction => sigaction, Sigprocmask => sigprocmask, Sigaltstack => sigaltstack,
    Sigreturn => sigreturn, Sigpending => sigpending, Sigsuspend => sigsuspend,
    Sigtimedwait => sigtimedwait, Kill => kill, Tgkill => tgkill, Signalfd4 => signalfd4,
    // The machine.
    Getrandom => getrandom, Uname => uname, Sysinfo => sysinfo, Getrusage => getrusage,
    Prlimit => prlimit, SchedGetaffinity => sched_getaffinity, Getcpu => getcpu, Prctl => prctl,
    // Not calls of Linux: the start of a command, and a thread that spins without any call.
    Start => start, Spin => spin,
    // The order of the variants is public, so further calls go at the end.
    Preadv2 => preadv2, Pwritev2 => pwritev2, Execveat => execveat, Getsid => getsid,
    TimerGettime => timer_gettime, Sigqueueinfo => sigqueueinfo,
    InotifyInit1 => inotify_init1, InotifyAddWatch => inotify_add_watch,
    InotifyRmWatch => inotify_rm_watch,
    IoSetup => io_setup, IoDestroy => io_destroy, IoSubmit => io_submit,
    IoGetevents => io_getevents,
    Semget => semget, Semtimedop => semtimedop, Semctl => semctl,
    Mprotect => mprotect, Munmap => munmap, Mremap => mremap, SetRobustList => set_robust_list,
    SchedSetaffinity => sched_setaffinity, SchedGetscheduler => sched_getscheduler,
    SchedSetscheduler => sched_setscheduler, SchedGetparam => sched_getparam,
    SchedSetparam => sched_setparam, SchedGetPriorityMin => sched_get_priority_min,
    SchedGetPriorityMax => sched_get_priority_max, SchedRrGetInterval => sched_rr_get_interval,
    Getpriority => getpriority, Setpriority => setpriority, Getresuid => getresuid,
    Getresgid => getresgid, Setresuid => setresuid, Setresgid => setresgid, Fadvise => fadvise,
    Getid => getid, Getgroups => getgroups, Setgroups => setgroups, Capget => capget,
    Capset => capset, Chroot => chroot,
}

impl Call {
    pub(crate) const fn transfers_data(self) -> bool {
        matches!(self, Self::Read | Self::Readv | Self::Pread | Self::Recvfrom | Self::Recvmsg)
            || matches!(self, Self::Write | Self::Writev | Self::Pwrite | Self::Fsync)
            || matches!(self, Self::Sendto | Self::Sendmsg)
    }

    /// Returns whether the call never takes time, because no program would wait by repeating it.
    pub(crate) const fn is_instant(self) -> bool {
        matches!(
            self,
            Self::Mprotect
                | Self::Munmap
                | Self::Mremap
                | Self::SetRobustList
                | Self::SchedSetaffinity
                | Self::SchedGetscheduler
                | Self::SchedSetscheduler
                | Self::SchedSetparam
                | Self::SchedGetPriorityMin
                | Self::SchedGetPriorityMax
                | Self::Getpriority
                | Self::Setpriority
                | Self::Getresuid
                | Self::Getresgid
                | Self::Fadvise
                | Self::Getid
        )
    }
}
