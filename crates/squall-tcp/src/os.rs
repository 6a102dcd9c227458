//! Operating system services: listening sockets, the open-file limit and the wall clock.

use std::io;
use std::os::fd::AsFd;
use std::time::{Duration, SystemTime};

use mio::net::TcpListener;
use mio::{Interest, Poll, Token};
use rustix::net::sockopt;
use rustix::process::{Resource, getrlimit};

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
