//! The process that tries a script's slow [pattern matches](super::patterns).
//!
//! A request is five byte strings, each after its length. The worker sends one byte whenever it is
//! ready for a request.

use std::env;
use std::io::{self, BufReader, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use mlua::{BString, Variadic};

use super::patterns::create_trial;

const FIELDS: usize = 5;
/// How long a worker may take to start, and to read a request.
const IO_TIMEOUT: Duration = Duration::from_secs(3);

static WORKER_ARG: OnceLock<&'static str> = OnceLock::new();

/// Makes scripts run on threads of their own, and try slow pattern matches in a child process: this
/// program, which must call [`worker_main`] when it is started with `argument`. Without this, they
/// run in the member's thread, and a pattern match has no time limit.
pub fn isolate(argument: &'static str) {
    WORKER_ARG.get_or_init(|| argument);
}

pub(crate) fn is_isolated() -> bool {
    WORKER_ARG.get().is_some()
}

/// Serves the member that started this process, until it exits.
///
/// # Errors
/// Fails if standard input is not that member's socket.
pub fn worker_main() -> io::Result<()> {
    exit_with_parent()?;
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut input = BufReader::new(&socket);
    let (lua, trial) = create_trial().map_err(|error| io::Error::other(error.to_string()))?;
    loop {
        (&socket).write_all(&[1])?;
        let fields: Variadic<_> =
            (0..FIELDS).map(|_| read_field(&mut input)).collect::<io::Result<_>>()?;
        // The script gets any error from its own match.
        if trial.call::<()>(fields).is_err() || lua.used_memory() > super::lua::IDLE_BYTES_MAX {
            lua.gc_collect().ok();
        }
    }
}

fn read_field(input: &mut impl Read) -> io::Result<BString> {
    let mut length = [0; size_of::<usize>()];
    input.read_exact(&mut length)?;
    let mut bytes = vec![0; usize::from_le_bytes(length)];
    input.read_exact(&mut bytes).map(|()| bytes.into())
}

/// Ends this process when the member does. A worker that is stuck in a library function would not
/// notice that its socket has closed.
#[cfg(target_os = "linux")]
fn exit_with_parent() -> io::Result<()> {
    Ok(rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?)
}

/// Ends this process when the member does, by polling: an orphan gets a new parent.
#[cfg(not(target_os = "linux"))]
fn exit_with_parent() -> io::Result<()> {
    let member = rustix::process::getppid();
    let watch = move || {
        while rustix::process::getppid() == member {
            std::thread::sleep(Duration::from_millis(200));
        }
        std::process::exit(1)
    };
    std::thread::Builder::new().spawn(watch).map(drop)
}

pub(super) struct Worker {
    child: Child,
    socket: UnixStream,
}

impl Worker {
    pub(super) fn start() -> io::Result<Self> {
        let (socket, theirs) = UnixStream::pair()?;
        // This path still works after an upgrade has replaced the program's file.
        let is_linux = cfg!(target_os = "linux");
        let program = if is_linux { "/proc/self/exe".into() } else { env::current_exe()? };
        let mut command = Command::new(program);
        command.args(WORKER_ARG.get()).stdin(OwnedFd::from(theirs)).stdout(Stdio::null());
        let mut worker = Self { child: command.spawn()?, socket };
        drop(command);
        worker.socket.set_write_timeout(Some(IO_TIMEOUT))?;
        worker.wait_until_ready(IO_TIMEOUT).map(|()| worker)
    }

    pub(super) fn if_running(mut self) -> Option<Self> {
        matches!(self.child.try_wait(), Ok(None)).then_some(self)
    }

    /// Performs a trial. After an error, the worker must be dropped.
    pub(super) fn call(&mut self, fields: [&[u8]; FIELDS], timeout: Duration) -> io::Result<()> {
        let mut request = Vec::new();
        for field in fields {
            request.extend(field.len().to_le_bytes());
            request.extend(field);
        }
        self.socket.write_all(&request)?;
        self.wait_until_ready(timeout)
    }

    fn wait_until_ready(&mut self, timeout: Duration) -> io::Result<()> {
        self.socket.set_read_timeout(Some(timeout))?;
        self.socket.read_exact(&mut [0])
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // Both fail only if the process is already gone.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
