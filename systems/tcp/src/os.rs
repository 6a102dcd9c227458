//! Operating system services: listening sockets, the open-file limit, clocks and threads.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::time::{Duration, SystemTime};

use mio::net::TcpListener;
use mio::{Interest, Poll, Token};
use rustix::net::sockopt;
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

use crate::options::ServeError;
use crate::resolver::resolve;

/// Maximum number of clients, if the open-file limit allows that many.
const CLIENTS_MAX: usize = 10_000;
/// File descriptors reserved for the disk and for other members.
const RESERVED_FILES: usize = 256;
const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(60);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEP_ALIVE_PROBES: u32 = 3;

/// Binds a listener to `HOST:PORT` and registers it with `poll`.
pub(crate) fn listen(poll: &Poll, at: &str, token: Token) -> Result<TcpListener, ServeError> {
    let refused = |error| ServeError::Address(at.to_owned(), error);
    let address = resolve(at).ok_or_else(|| refused(io::Error::other("host not found")))?;
    let mut listener = TcpListener::bind(address).map_err(refused)?;
    poll.registry().register(&mut listener, token, Interest::READABLE)?;
    Ok(listener)
}

/// Makes an idle connection fail 90 s after its peer's machine has vanished. Errors are ignored,
/// since the next read reports a connection that is already broken.
pub(crate) fn enable_keep_alive(socket: &dyn AsFd) {
    sockopt::set_tcp_keepidle(socket, KEEP_ALIVE_IDLE).ok();
    sockopt::set_tcp_keepintvl(socket, KEEP_ALIVE_INTERVAL).ok();
    sockopt::set_tcp_keepcnt(socket, KEEP_ALIVE_PROBES).ok();
    sockopt::set_socket_keepalive(socket, true).ok();
}

/// Raises the open-file limit as far as possible, and returns the number of clients that it allows.
pub(crate) fn raise_open_file_limit() -> usize {
    rlimit::increase_nofile_limit(u64::MAX).ok();
    let files = getrlimit(Resource::Nofile).current;
    let files = files.and_then(|it| usize::try_from(it).ok()).unwrap_or(usize::MAX);
    CLIENTS_MAX.min(files.saturating_sub(RESERVED_FILES).max(files / 2))
}

/// Returns the system time in nanoseconds since the Unix epoch.
#[allow(clippy::disallowed_methods, reason = "a real member uses the system clocks")]
pub(crate) fn wall_ns() -> u64 {
    let wall = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    wall.map_or(0, |wall| u64::try_from(wall.as_nanos()).unwrap_or(u64::MAX))
}

/// Observes one thread from another.
#[derive(Debug)]
pub(crate) struct ThreadProbe {
    /// The thread's status file, on Linux.
    status: Option<File>,
    /// Without that file, the CPU time of the process at the last call.
    cpu_time: Duration,
}

impl ThreadProbe {
    /// An idle process uses less CPU time than this between two calls.
    const IDLE_CPU_TIME: Duration = Duration::from_millis(5);

    pub(crate) fn for_current_thread() -> Self {
        Self { status: File::open("/proc/thread-self/stat").ok(), cpu_time: Duration::ZERO }
    }

    /// Returns whether the thread is running or waiting for a CPU, as opposed to blocked.
    pub(crate) fn is_computing(&mut self) -> bool {
        let mut text = [0; 64];
        if self.status.as_ref().is_some_and(|file| file.read_at(&mut text, 0).is_ok()) {
            // The state follows the thread's name, which is in parentheses.
            return text
                .rsplit(|byte| *byte == b')')
                .next()
                .is_some_and(|it| it.starts_with(b" R"));
        }

        let now = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
        now.saturating_sub(std::mem::replace(&mut self.cpu_time, now)) > Self::IDLE_CPU_TIME
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn a_blocked_thread_is_not_computing() {
        let mut probe = ThreadProbe::for_current_thread();
        assert!(probe.is_computing());

        let observe = move || (0..10_000_000).any(|_| !probe.is_computing());
        assert!(thread::scope(|scope| scope.spawn(observe).join().unwrap()));
    }
}
