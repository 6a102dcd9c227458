//! Lets minutes pass for a service in real time, by advancing its clocks while it is idle.
//!
//! [`VARIABLE`] holds the total time skipped so far, and the path of a Unix socket, to which
//! the course's hook in each of the service's processes connects. squall sends the new total as a
//! line. The hook applies it, lets the due timers run, and responds with the time until the next
//! timer, or with `unsupported`. All times are in microseconds. No step passes a timer, so the
//! timers fire as often, and in the same order, as they would in real time.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

const VARIABLE: &str = "SQUALL_FAST_CLOCK";
/// A process that is not idle within this time cannot be fast-forwarded.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) const UNSUPPORTED: &str = "Its long waits need a Python, Node.js or Go server without \
     SQLite, signal timers or a native event loop, or a check on Linux.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// The rule has not asked to skip time.
    Off,
    On,
    /// A process has refused a step.
    Failed,
}

pub(crate) struct FastClock {
    path: PathBuf,
    listener: UnixListener,
    processes: Vec<BufReader<UnixStream>>,
    mode: Mode,
    skipped: Duration,
    /// Whether the service is down, so that no process has to agree to a step.
    is_down: bool,
}

impl FastClock {
    pub(super) fn listen(dir: &Path) -> io::Result<Self> {
        let path = dir.join("clock");
        let listener = UnixListener::bind(&path)?;
        listener.set_nonblocking(true)?;
        Ok(Self {
            path,
            listener,
            processes: Vec::new(),
            mode: Mode::Off,
            skipped: Duration::ZERO,
            is_down: true,
        })
    }

    /// Records that the service starts, and returns the variable for its hook.
    pub(super) fn record_start(&mut self) -> (OsString, OsString) {
        self.is_down = false;
        let mut value = OsString::from(format!("{} ", self.skipped.as_micros()));
        value.push(&self.path);
        (VARIABLE.into(), value)
    }

    pub(super) fn record_kill(&mut self) {
        self.accept_processes();
        self.processes.clear();
        self.is_down = true;
    }

    pub(super) const fn skipped(&self) -> Duration {
        self.skipped
    }

    pub(super) fn is_on(&self) -> bool {
        self.mode == Mode::On
    }

    pub(super) fn has_failed(&self) -> bool {
        self.mode == Mode::Failed
    }

    /// Starts to skip time, and returns whether the running service supports that.
    pub(super) fn turn_on(&mut self) -> bool {
        if self.mode == Mode::Off {
            self.advance(Duration::ZERO);
            let is_supported = !self.processes.is_empty() && !self.has_failed();
            self.mode = if is_supported { Mode::On } else { Mode::Off };
        }
        self.is_on()
    }

    /// Skips `step`, and returns how long the service will then be idle.
    pub(super) fn advance(&mut self, step: Duration) -> Duration {
        self.skipped += step;
        self.accept_processes();

        let mut idle = Duration::MAX;
        for mut process in std::mem::take(&mut self.processes) {
            match exchange(&mut process, self.skipped) {
                Ok(own) => idle = idle.min(own),
                Err(error) if has_exited(&error) => continue,
                Err(_) => self.mode = Mode::Failed,
            }
            self.processes.push(process);
        }

        let is_starting = self.processes.is_empty() && !self.is_down;
        if is_starting || self.has_failed() { Duration::ZERO } else { idle }
    }

    fn accept_processes(&mut self) {
        while let Ok((stream, _)) = self.listener.accept() {
            // On macOS, a stream inherits the mode of its listener.
            let blocking = stream.set_nonblocking(false);
            if blocking.and_then(|()| stream.set_read_timeout(Some(RESPONSE_TIMEOUT))).is_ok() {
                self.processes.push(BufReader::new(stream));
            }
        }
    }
}

fn exchange(process: &mut BufReader<UnixStream>, skipped: Duration) -> io::Result<Duration> {
    process.get_mut().write_all(format!("{}\n", skipped.as_micros()).as_bytes())?;

    let mut response = String::new();
    if process.read_line(&mut response)? == 0 {
        return Err(ErrorKind::BrokenPipe.into());
    }
    response.trim().parse().map(Duration::from_micros).map_err(io::Error::other)
}

fn has_exited(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
}
