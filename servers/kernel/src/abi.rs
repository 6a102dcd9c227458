//! The constants of Linux's system-call interface, as in `asm-generic`.

/// Defines constants of one type.
macro_rules! constants {
    ($type:ty: $($name:ident = $value:expr),* $(,)?) => {
        $(pub(crate) const $name: $type = $value;)*
    };
}

/// Defines the error numbers, and a function that names them.
macro_rules! errors {
    ($($name:ident = $value:literal),* $(,)?) => {
        constants! { i32: $($name = $value),* }

        pub(crate) const fn error_name(error: i32) -> Option<&'static str> {
            match error {
                $($name => Some(stringify!($name)),)*
                _ => None,
            }
        }
    };
}

errors! {
    EPERM = 1, ENOENT = 2, ESRCH = 3, EINTR = 4, EIO = 5, ENXIO = 6, E2BIG = 7, ENOEXEC = 8,
    EBADF = 9,
    ECHILD = 10, EAGAIN = 11, EACCES = 13, EFAULT = 14, EEXIST = 17, EXDEV = 18, ENODEV = 19,
    ENOMEM = 12, ENOTDIR = 20, EISDIR = 21, EFBIG = 27, ENOSPC = 28, EDEADLK = 35, ENOLCK = 37,
    EROFS = 30,
    EBUSY = 16, ENOSYS = 38, ENOTEMPTY = 39, EIDRM = 43, EOVERFLOW = 75, ENOBUFS = 105,
    EINVAL = 22, EMFILE = 24, ENOTTY = 25, ESPIPE = 29, EPIPE = 32, ERANGE = 34, ENAMETOOLONG = 36,
    ELOOP = 40, ENOTSOCK = 88, EDESTADDRREQ = 89, EMSGSIZE = 90, ENOPROTOOPT = 92,
    EPROTONOSUPPORT = 93, EOPNOTSUPP = 95, EAFNOSUPPORT = 97, EADDRINUSE = 98, EADDRNOTAVAIL = 99,
    ENETUNREACH = 101, ECONNABORTED = 103, ECONNRESET = 104, EISCONN = 106, ENOTCONN = 107,
    ETIMEDOUT = 110, ECONNREFUSED = 111, EALREADY = 114, EINPROGRESS = 115,
}

constants! { u64:
    O_WRONLY = 1, O_RDWR = 2, O_ACCMODE = 3, O_CREAT = 0o100, O_TRUNC = 0o1000, O_APPEND = 0o2000,
    O_NONBLOCK = 0o4000, O_DSYNC = 0o10000,
    O_CLOEXEC = 0o2_000_000, O_TMPFILE = 0o20_000_000, O_EXCL = 0o200, O_ASYNC = 0o20000,
    O_SYNC = 0o4_010_000, O_PATH = 0o10_000_000,
    AT_FDCWD = -100_i64 as u64, AT_SYMLINK_NOFOLLOW = 0x100, AT_EMPTY_PATH = 0x1000,
    AT_REMOVEDIR = 0x200, X_OK = 1, W_OK = 2, SEEK_CUR = 1, SEEK_END = 2,
    RWF_DSYNC = 2, RWF_SYNC = 4, RWF_APPEND = 0x10, RWF_ALL = 0x1f,
    IPC_CREAT = 0o1000, IPC_EXCL = 0o2000, IPC_RMID = 0,
    MSG_OOB = 1, MSG_PEEK = 2, MSG_TRUNC = 0x20, MSG_DONTWAIT = 0x40, MSG_WAITALL = 0x100,
    MSG_ERRQUEUE = 0x2000, MSG_NOSIGNAL = 0x4000,
}

#[cfg(target_arch = "aarch64")]
constants! { u64: O_DIRECTORY = 0o40000, O_NOFOLLOW = 0o100_000, O_DIRECT = 0o200_000 }
#[cfg(not(target_arch = "aarch64"))]
constants! { u64: O_DIRECT = 0o40000, O_DIRECTORY = 0o200_000, O_NOFOLLOW = 0o400_000 }

constants! { u32:
    S_IFMT = 0o170_000, S_IFIFO = 0o10000, S_IFCHR = 0o20000, S_IFDIR = 0o40000,
    S_IFREG = 0o100_000, S_IFLNK = 0o120_000, S_IFSOCK = 0o140_000,
    POLLIN = 1, POLLPRI = 2, POLLOUT = 4, POLLERR = 8, POLLHUP = 0x10, POLLNVAL = 0x20,
    POLLRDNORM = 0x40, POLLWRNORM = 0x100, POLLRDHUP = 0x2000,
    READABLE = POLLIN | POLLRDNORM, WRITABLE = POLLOUT | POLLWRNORM, ANY_EVENT = u32::MAX,
    SIGKILL = 9, SIGSEGV = 11, SIGPIPE = 13, SIGALRM = 14, SIGCHLD = 17, SIGCONT = 18, SIGSTOP = 19,
    SIGTSTP = 20, SIGTTIN = 21, SIGTTOU = 22, SIGURG = 23, SIGWINCH = 28, SIGRTMIN = 32,
    SIGVTALRM = 26, SIGPROF = 27, SIGIO = 29, SIGQUIT = 3, SIGABRT = 6,
    AF_UNIX = 1, AF_INET = 2, AF_INET6 = 10, AF_NETLINK = 16,
    SOCK_STREAM = 1, SOCK_DGRAM = 2, SOCK_SEQPACKET = 5,
    SOL_SOCKET = 1, IPPROTO_TCP = 6, IPPROTO_UDP = 17, IPPROTO_IPV6 = 41, IPV6_V6ONLY = 26,
    SO_REUSEADDR = 2, SO_KEEPALIVE = 9, SO_LINGER = 13, SO_REUSEPORT = 15, SO_RCVTIMEO = 20,
    SO_SNDTIMEO = 21, TCP_KEEPIDLE = 4, TCP_KEEPINTVL = 5, TCP_KEEPCNT = 6, TCP_SYNCNT = 7,
    TCP_USER_TIMEOUT = 18,
}

constants! { u64: MICROSECOND = 1_000, MILLISECOND = 1_000_000, SECOND = 1_000_000_000 }
