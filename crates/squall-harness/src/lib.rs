//! Processes, ports and waiting, for the tests and benchmarks that use real servers.
//!
//! **Internal to squall.** Every function panics if it fails. `tests/harness` is the equivalent
//! for Python.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::ops::{Deref, DerefMut, Range};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

/// These lie below the ephemeral ports, so no outgoing connection takes one while its server is
/// down.
const PORTS: Range<u32> = 10_000..30_000;
/// A process reserves this many ports at once, by listening on the first of them.
const BLOCK_PORTS: u32 = 100;
/// A process releases its older blocks.
const BLOCKS_MAX: usize = 20;
/// The timeout for a response or an event that is certain to come. It only ends a test that hangs.
pub const TIMEOUT: Duration = Duration::from_secs(120);
/// No load extends a limit by more than this factor, so a test that hangs still ends.
const LOAD_FACTOR_MAX: f64 = 10.0;
/// The factors that [`with_enough_time`] tries. After the last, the test fails.
const TIME_FACTORS: [u64; 3] = [1, 4, 16];

/// A child process that is killed when it is dropped.
#[derive(Debug)]
pub struct ChildGuard(Child);

impl ChildGuard {
    /// Starts a process.
    #[track_caller]
    pub fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().unwrap_or_else(|error| panic!("cannot start {command:?}: {error}")))
    }

    /// Starts a process without input or output.
    #[track_caller]
    pub fn spawn_quietly(command: &mut Command) -> Self {
        Self::spawn(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()))
    }

    /// Starts a server without input or output, and waits until it accepts connections.
    #[track_caller]
    pub fn spawn_server(command: &mut Command, address: SocketAddr) -> Self {
        let mut server = Self::spawn_quietly(command);
        wait_until("the server accepts connections", || {
            let status = server.try_wait().ok().flatten();
            assert!(status.is_none(), "{command:?} has exited: {status:?}");
            TcpStream::connect(address).is_ok()
        });
        server
    }

    /// Kills the process unless it has exited, and waits for it.
    pub fn stop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

impl Deref for ChildGuard {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for ChildGuard {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Returns a free address on the loopback interface. No two calls return the same one, even in
/// different processes, so it stays free while its server is down.
#[must_use]
pub fn free_address() -> SocketAddr {
    /// The number of ports that have been tried, and the listeners that reserve their blocks.
    static STATE: Mutex<(u32, VecDeque<TcpListener>)> = Mutex::new((0, VecDeque::new()));
    let (tried, reservations) = &mut *STATE.lock().expect("no earlier call has panicked");

    // Processes start at different blocks, so that one rarely inherits another's closing sockets.
    let offset = std::process::id() * BLOCK_PORTS;
    for _ in PORTS {
        let port = PORTS.start + (offset + *tried) % (PORTS.end - PORTS.start);
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, u16::try_from(port).expect("a port")));
        let starts_block = tried.is_multiple_of(BLOCK_PORTS);
        *tried += 1;

        match TcpListener::bind(address) {
            Ok(listener) if starts_block => {
                reservations.push_front(listener);
                reservations.truncate(BLOCKS_MAX);
            }
            Ok(_) => return address,
            Err(_) if starts_block => *tried += BLOCK_PORTS - 1,
            Err(_) => {}
        }
    }
    panic!("no port is free");
}

/// Returns `count` results of [`free_address`].
#[must_use]
pub fn free_addresses(count: usize) -> Vec<SocketAddr> {
    (0..count).map(|_| free_address()).collect()
}

/// Returns the port of a [`free_address`].
#[must_use]
pub fn free_port() -> u16 {
    free_address().port()
}

/// Waits until `condition` holds. `what` describes it in the panic after a timeout.
#[track_caller]
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    wait_for_value(what, || condition().then_some(()));
}

/// Like [`wait_until`], but returns the first value of `poll`.
#[track_caller]
pub fn wait_for_value<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(is_within_limit(start.elapsed(), TIMEOUT), "timed out: {what}");
        thread::sleep(Duration::from_millis(1));
    }
}

/// Returns a deadline that has already passed, for a test that must not wait.
#[must_use]
pub fn expired_deadline() -> Instant {
    Instant::now()
}

/// Returns whether `elapsed` is below a limit that was chosen for an idle machine. If several
/// threads compete for each core, the limit grows by that factor.
#[must_use]
pub fn is_within_limit(elapsed: Duration, limit: Duration) -> bool {
    if elapsed < limit {
        return true;
    }

    // A machine whose load is unknown may be busy.
    let factor = threads_per_core().unwrap_or(LOAD_FACTOR_MAX);
    elapsed < limit.mul_f64(factor.clamp(1.0, LOAD_FACTOR_MAX))
}

/// Returns the number of runnable threads per core. It is known only on Linux.
fn threads_per_core() -> Option<f64> {
    let text = std::fs::read_to_string("/proc/loadavg").ok()?;
    let fields: Vec<f64> = text.split([' ', '/']).map_while(|it| it.parse().ok()).collect();
    let [last_minute, _, _, current, ..] = fields[..] else { return None };
    let cores = thread::available_parallelism().ok()?.get();

    // The average lags behind a load that has just begun.
    Some(last_minute.max(current) / cores as f64)
}

/// Returns the first value of `attempt`, which gets a growing factor for its durations.
///
/// This is for a run of a fixed length in real time. The attempt returns `None` only if the run was
/// too short for the precondition that `what` describes, and never because its result is wrong.
#[track_caller]
pub fn with_enough_time<T>(what: &str, attempt: impl FnMut(u64) -> Option<T>) -> T {
    let Some(value) = TIME_FACTORS.into_iter().find_map(attempt) else {
        panic!("no attempt had enough time: {what}")
    };
    value
}

/// Returns `all` if the variable `ALL_CASES` or `THOROUGH` is set, or else `sample`. A test uses it
/// to choose among distinct cases, all of which the full tier of CI runs.
pub fn sample_or_all<T>(sample: T, all: T) -> T {
    if std::env::var_os("ALL_CASES").is_some() { all } else { quick_or_thorough(sample, all) }
}

/// Returns `thorough` if the variable `THOROUGH` is set, as in the nightly searches, or else
/// `quick`. A test uses it to choose its number of seeds.
pub fn quick_or_thorough<T>(quick: T, thorough: T) -> T {
    if std::env::var_os("THOROUGH").is_some() { thorough } else { quick }
}
