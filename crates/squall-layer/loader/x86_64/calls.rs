//! The numbers of the system calls, and what happens to each.

use alloc::format;
use alloc::string::String;

use squall_kernel::{Args, Call};

use super::as_seen;

/// Defines the numbers of the calls that the loader makes itself.
macro_rules! numbers {
    ($($name:ident = $number:literal),*) => { $(pub(crate) const $name: u64 = $number;)* };
}

numbers! {
    READ = 0, WRITE = 1, OPEN = 2, CLOSE = 3, MMAP = 9, MUNMAP = 11, SIGACTION = 13,
    SIGPROCMASK = 14, PREAD = 17, SCHED_YIELD = 24, MREMAP = 25, SETITIMER = 38, GETPID = 39,
    CLONE = 56, WAIT4 = 61, KILL = 62, GETCWD = 79, GETPPID = 110, SIGALTSTACK = 131, PRCTL = 157,
    ARCH_PRCTL = 158, FUTEX = 202, EXIT_GROUP = 231
}

const AT_FDCWD: u64 = -100_i64 as u64;
const AT_SYMLINK_NOFOLLOW: u64 = 0x100;
const AT_REMOVEDIR: u64 = 0x200;
/// The flags of `creat`, and those of `fork` and `vfork` for `clone`.
const CREAT_FLAGS: u64 = 0o1101;
const FORK_FLAGS: u64 = 17;
const VFORK_FLAGS: u64 = 0x4111;
const MADV_DONTNEED: u64 = 4;
const MADV_FREE: u64 = 8;
const MADV_REMOVE: u64 = 9;
const MADV_WIPEONFORK: u64 = 18;
const ARCH_SET_FS: u64 = 0x1002;
const ARCH_GET_FS: u64 = 0x1003;
const EINVAL: i64 = -22;
const ENOSYS: i64 = -38;
const EOPNOTSUPP: i64 = -95;

/// What happens to a call.
pub(crate) enum Route {
    Model(Call, Args),
    /// The real kernel answers it, with these arguments.
    Real(Args),
    Remap,
    Break,
    SignalReturn,
    Constant(i64),
    Unknown,
}

macro_rules! table {
    ($($number:literal $call:ident),* $(,)?) => {
        /// Returns the call that has this number, if the model takes its arguments as they are.
        const fn call_with(number: u64) -> Option<Call> {
            match number {
                $($number => Some(Call::$call),)*
                _ => None,
            }
        }

        pub(crate) const fn number_of(call: Call) -> Option<u64> {
            match call {
                $(Call::$call => Some($number),)*
                _ => None,
            }
        }
    };
}

table! {
    0 Read, 1 Write, 3 Close, 5 Fstat, 7 Poll, 8 Lseek, 9 Mmap, 13 Sigaction, 14 Sigprocmask,
    16 Ioctl, 17 Pread, 18 Pwrite, 19 Readv, 20 Writev, 23 Select, 24 SchedYield, 26 Msync,
    29 Shmget, 30 Shmat, 31 Shmctl, 32 Dup,
    33 Dup2, 35 Nanosleep, 36 Getitimer, 37 Alarm, 38 Setitimer, 39 Getpid, 40 Sendfile, 41 Socket,
    42 Connect, 44 Sendto, 45 Recvfrom, 46 Sendmsg, 47 Recvmsg, 48 Shutdown, 49 Bind, 50 Listen,
    51 Getsockname, 52 Getpeername, 53 Socketpair, 54 Setsockopt, 55 Getsockopt, 56 Clone,
    59 Execve, 60 Exit, 61 Wait4, 62 Kill, 63 Uname, 72 Fcntl, 73 Flock, 74 Fsync, 76 Truncate,
    77 Ftruncate, 79 Getcwd, 80 Chdir, 81 Fchdir, 91 Fchmod, 93 Fchown, 96 Gettimeofday,
    98 Getrusage, 99 Sysinfo, 100 Times, 109 Setpgid, 110 Getppid, 112 Setsid, 121 Getpgid,
    127 Sigpending, 128 Sigtimedwait, 130 Sigsuspend, 131 Sigaltstack, 137 Statfs, 138 Fstatfs,
    157 Prctl, 162 Sync, 186 Gettid, 201 Time, 202 Futex, 204 SchedGetaffinity, 217 Getdents,
    218 SetTidAddress, 222 TimerCreate, 223 TimerSettime, 226 TimerDelete, 228 ClockGettime,
    229 ClockGetres, 230 ClockNanosleep, 231 ExitGroup, 233 EpollCtl, 234 Tgkill, 247 Waitid,
    257 Openat, 258 Mkdirat, 259 Mknodat, 260 Fchownat, 262 Statat, 263 Unlinkat, 265 Linkat,
    266 Symlinkat, 267 Readlinkat, 268 Fchmodat, 269 Faccessat, 270 Pselect, 271 Ppoll,
    280 Utimensat, 281 EpollPwait, 283 TimerfdCreate, 285 Fallocate, 286 TimerfdSettime,
    287 TimerfdGettime, 288 Accept4, 289 Signalfd4, 290 Eventfd2, 291 EpollCreate1, 292 Dup3,
    293 Pipe2, 295 Preadv, 296 Pwritev, 299 Recvmmsg, 302 Prlimit, 307 Sendmmsg, 309 Getcpu,
    316 Renameat2, 318 Getrandom, 319 MemfdCreate, 436 CloseRange, 441 EpollPwait2,
}

pub(crate) fn route(number: u64, args: Args) -> Route {
    if let Some(call) = call_with(number) {
        return Route::Model(call, args);
    }
    match (number, args) {
        (15, _) => Route::SignalReturn,
        (12, _) => Route::Break,
        (MREMAP, _) => Route::Remap,
        // getuid, getgid, geteuid and getegid.
        (102 | 104 | 107 | 108, _) => {
            Route::Constant(as_seen(super::raw(number, args) as u32).into())
        }
        // mprotect, munmap, mincore, umask, and the other calls that get groups and capabilities.
        (10 | MUNMAP | 27 | 95 | 115 | 118 | 120 | 125, _)
        | (ARCH_PRCTL, [ARCH_SET_FS | ARCH_GET_FS, ..])
        | (28, [_, _, MADV_DONTNEED | MADV_REMOVE | MADV_WIPEONFORK, ..]) => Route::Real(args),
        // The kernel would free these pages at a time of its own choosing.
        (28, [start, length, MADV_FREE, ..]) => {
            Route::Real([start, length, MADV_DONTNEED, 0, 0, 0])
        }
        (ARCH_PRCTL, _) | (28, [_, _, 19..=u64::MAX, ..]) => Route::Constant(EINVAL),
        // getpriority, whose result is offset by 20.
        (140, _) => Route::Constant(20),
        // Hints about memory, files and scheduling; robust futexes; shmdt; and membarrier, none of
        // whose commands is supported or needed.
        (
            28
            | 67
            | 141
            | 142
            | 144..=147
            | 149..=152
            | 187
            | 203
            | 221
            | 251
            | 252
            | 273
            | 277
            | 324,
            _,
        ) => Route::Constant(0),
        // Extended attributes.
        (188..=199, _) => Route::Constant(EOPNOTSUPP),
        // Calls that kernels and containers often lack: NUMA policies, splice, perf_event_open,
        // copy_file_range, preadv2, protection keys, statx, rseq, pidfds, io_uring, clone3,
        // openat2, faccessat2 and fchmodat2.
        (237..=239 | 275 | 298 | 326..=332 | 334 | 424..=427 | 434 | 435 | 437..=439 | 452, _) => {
            Route::Constant(ENOSYS)
        }
        _ => {
            modernize(number, args).map_or(Route::Unknown, |(call, args)| Route::Model(call, args))
        }
    }
}

/// Translates a call into the general one that has replaced it.
const fn modernize(number: u64, [a, b, c, d, ..]: Args) -> Option<(Call, Args)> {
    const CWD: u64 = AT_FDCWD;
    let (call, [a, b, c, d, e]) = match number {
        2 => (Call::Openat, [CWD, a, b, c, 0]),
        4 => (Call::Statat, [CWD, a, b, 0, 0]),
        6 => (Call::Statat, [CWD, a, b, AT_SYMLINK_NOFOLLOW, 0]),
        21 => (Call::Faccessat, [CWD, a, b, 0, 0]),
        22 => (Call::Pipe2, [a, 0, 0, 0, 0]),
        34 => (Call::Sigsuspend, [0; 5]),
        43 => (Call::Accept4, [a, b, c, 0, 0]),
        57 => (Call::Clone, [FORK_FLAGS, 0, 0, 0, 0]),
        58 => (Call::Clone, [VFORK_FLAGS, 0, 0, 0, 0]),
        75 => (Call::Fsync, [a, 0, 0, 0, 0]),
        82 => (Call::Renameat2, [CWD, a, CWD, b, 0]),
        83 => (Call::Mkdirat, [CWD, a, b, 0, 0]),
        84 => (Call::Unlinkat, [CWD, a, AT_REMOVEDIR, 0, 0]),
        85 => (Call::Openat, [CWD, a, CREAT_FLAGS, b, 0]),
        86 => (Call::Linkat, [CWD, a, CWD, b, 0]),
        87 => (Call::Unlinkat, [CWD, a, 0, 0, 0]),
        88 => (Call::Symlinkat, [a, CWD, b, 0, 0]),
        89 => (Call::Readlinkat, [CWD, a, b, c, 0]),
        90 => (Call::Fchmodat, [CWD, a, b, 0, 0]),
        92 => (Call::Fchownat, [CWD, a, b, c, 0]),
        94 => (Call::Fchownat, [CWD, a, b, c, AT_SYMLINK_NOFOLLOW]),
        97 => (Call::Prlimit, [0, a, 0, b, 0]),
        111 => (Call::Getpgid, [0; 5]),
        124 => (Call::Getpgid, [a, 0, 0, 0, 0]),
        133 => (Call::Mknodat, [CWD, a, b, c, 0]),
        160 => (Call::Prlimit, [0, a, b, 0, 0]),
        200 => (Call::Tgkill, [0, a, b, 0, 0]),
        213 => (Call::EpollCreate1, [0; 5]),
        232 => (Call::EpollPwait, [a, b, c, d, 0]),
        264 => (Call::Renameat2, [a, b, c, d, 0]),
        282 => (Call::Signalfd4, [a, b, c, 0, 0]),
        284 => (Call::Eventfd2, [a, 0, 0, 0, 0]),
        306 => (Call::Sync, [0; 5]),
        _ => return None,
    };
    Some((call, [a, b, c, d, e, 0]))
}

/// Names an unsupported call, if it is a common one.
pub(crate) fn describe_call(number: u64) -> String {
    let name = match number {
        64 => "semget (System V semaphores)",
        68 => "msgget (System V message queues)",
        101 => "ptrace",
        105 | 106 | 113 | 114 | 116 | 117 | 119 => "for changing its user or group",
        135 => "personality",
        161 => "chroot",
        206 => "io_setup (native asynchronous I/O)",
        240 => "mq_open",
        253 | 294 => "inotify_init",
        272 => "unshare",
        317 => "seccomp",
        322 => "execveat",
        _ => return format!("number {number}"),
    };
    name.into()
}
