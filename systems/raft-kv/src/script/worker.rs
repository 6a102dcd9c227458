//! The process that runs a member's scripts.
//!
//! Lua counts no instructions inside its library functions, and a pattern can backtrack for hours.
//! A process can be killed at any point, and takes nothing with it if it crashes. Each message is a
//! frame with a list of byte strings, the first of which is its type.

use std::cell::RefCell;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use std::{env, fs};

use squall_node::binary::{Reader, put_bytes};
use squall_wire::{read_frame, write_frame};

use super::lua::Interpreter;
use super::{CommandExecutor, Job, Outcome};

/// A script is stopped after this long.
const TIME_MAX: Duration = Duration::from_millis(200);
/// Time that is spent waiting for a CPU does not count, up to this total. The worker must also
/// start within it.
const WALL_TIME_MAX: Duration = Duration::from_secs(3);
/// How long a script may block the member's own thread. It is far below the election timeout.
const INLINE_WALL_TIME_MAX: Duration = Duration::from_millis(30);
/// The interval at which a silent worker's time is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

const READY: &[u8] = b"ready";
const CALL: &[u8] = b"call";
const REPLY: &[u8] = b"reply";
const EXCEEDED: &[u8] = b"exceeded";

static WORKER_ARG: OnceLock<&'static str> = OnceLock::new();

thread_local! {
    static INTERPRETER: RefCell<Interpreter> = RefCell::new(Interpreter::new());
}

/// Makes scripts run in a child process: this program, which must call [`worker_main`] when it is
/// started with `argument`. Without this, they run in the member's thread, with no time limit.
pub fn isolate(argument: &'static str) {
    WORKER_ARG.get_or_init(|| argument);
}

fn idle_workers() -> MutexGuard<'static, Vec<Worker>> {
    static IDLE_WORKERS: Mutex<Vec<Worker>> = Mutex::new(Vec::new());
    IDLE_WORKERS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn take_idle_worker() -> Option<Worker> {
    std::iter::from_fn(|| idle_workers().pop())
        .find_map(|mut worker| matches!(worker.child.try_wait(), Ok(None)).then_some(worker))
}

/// Runs a script. Also returns how long that took.
pub(crate) fn run(job: Job<'_>, commands: CommandExecutor<'_>) -> (Outcome, Duration) {
    let Some(argument) = WORKER_ARG.get() else {
        return (INTERPRETER.with_borrow_mut(|it| it.run(job, commands)), Duration::ZERO);
    };
    let worker = match take_idle_worker().map_or_else(|| Worker::start(argument), Ok) {
        Ok(worker) => worker,
        Err(error) => return (Err(format!("the member's resources ({error})")), TIME_MAX),
    };
    let mut clock = RunTimer::start(worker.child.id(), WALL_TIME_MAX);
    let outcome = worker.run_and_release(job, commands, &mut clock).unwrap_or_else(|error| {
        Err(match error.kind() {
            ErrorKind::TimedOut => format!("{TIME_MAX:?}"),
            _ => "the interpreter's stack or buffers".to_owned(),
        })
    });
    (outcome, clock.spent)
}

/// Like [`run`], but gives up if the script is slow, or if a worker would have to be started.
pub(crate) fn try_run_inline(
    job: Job<'_>,
    commands: CommandExecutor<'_>,
) -> Option<(Outcome, Duration)> {
    if WORKER_ARG.get().is_none() {
        return Some(run(job, commands));
    }
    let worker = take_idle_worker()?;
    let mut clock = RunTimer::start(worker.child.id(), INLINE_WALL_TIME_MAX);
    let outcome = worker.run_and_release(job, commands, &mut clock).ok()?;
    Some((outcome, clock.started_at.elapsed()))
}

/// Serves the member that started this process, until it exits.
///
/// # Errors
/// Fails if standard input is not that member's socket.
pub fn worker_main() -> io::Result<()> {
    exit_with_parent()?;
    let mut pipe = Pipe::new(io::stdin().as_fd().try_clone_to_owned()?.into());
    let mut interpreter = Interpreter::new();
    pipe.send(&[READY])?;
    loop {
        let message = pipe.receive(&mut || Ok(()))?;
        let [flags, source, count, rest @ ..] = &message[..] else { return Ok(()) };
        let count = String::from_utf8_lossy(count).parse().unwrap_or(0);
        let (keys, args) = rest.split_at(rest.len().min(count));
        let job =
            Job { source, keys, args, is_resp3: flags[0] == 1, is_compile_only: flags[1] == 1 };
        let outcome = interpreter.run(job, &mut |words| {
            let call: Vec<&[u8]> =
                [CALL].into_iter().chain(words.iter().map(Vec::as_slice)).collect();
            let reply = pipe.send(&call).and_then(|()| pipe.receive(&mut || Ok(())));
            reply.ok().and_then(|mut it| it.pop()).unwrap_or_else(|| b"-ERR too long\r\n".to_vec())
        });
        match outcome {
            Ok(reply) => pipe.send(&[REPLY, &reply])?,
            Err(limit) => pipe.send(&[EXCEEDED, limit.as_bytes()])?,
        }
    }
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
            std::thread::sleep(TIME_MAX);
        }
        std::process::exit(1)
    };
    std::thread::Builder::new().spawn(watch).map(drop)
}

struct Worker {
    child: Child,
    pipe: Pipe,
}

impl Worker {
    fn start(argument: &str) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        // This path still works after an upgrade has replaced the program's file.
        let is_linux = cfg!(target_os = "linux");
        let program = if is_linux { "/proc/self/exe".into() } else { env::current_exe()? };
        let mut command = Command::new(program);
        command.arg(argument).stdin(OwnedFd::from(theirs)).stdout(Stdio::null());
        let mut worker = Self { child: command.spawn()?, pipe: Pipe::new(ours) };
        drop(command);
        worker.pipe.socket.set_read_timeout(Some(WALL_TIME_MAX))?;
        worker.pipe.socket.set_write_timeout(Some(WALL_TIME_MAX))?;
        worker.pipe.receive(&mut || Err(ErrorKind::TimedOut.into()))?;
        worker.pipe.socket.set_read_timeout(Some(CHECK_INTERVAL))?;
        Ok(worker)
    }

    /// Runs a script, and keeps the worker for the next one unless it failed.
    fn run_and_release(
        mut self,
        job: Job<'_>,
        commands: CommandExecutor<'_>,
        clock: &mut RunTimer,
    ) -> io::Result<Outcome> {
        let outcome = self.run(job, commands, clock)?;
        idle_workers().push(self);
        Ok(outcome)
    }

    fn run(
        &mut self,
        job: Job<'_>,
        commands: CommandExecutor<'_>,
        clock: &mut RunTimer,
    ) -> io::Result<Outcome> {
        let (flags, count) =
            ([job.is_resp3, job.is_compile_only].map(u8::from), job.keys.len().to_string());
        let mut message = vec![&flags[..], job.source, count.as_bytes()];
        message.extend(job.keys.iter().chain(job.args).map(Vec::as_slice));
        self.pipe.send(&message)?;
        loop {
            let mut message = self.pipe.receive(&mut || clock.check_deadline())?;
            let rest = message.split_off(message.len().min(1));
            let in_time = clock.check_deadline();
            match message.first().map(Vec::as_slice) {
                Some(CALL) => in_time.and_then(|()| self.pipe.send(&[&commands(rest)]))?,
                Some(REPLY) => return Ok(Ok(rest.concat())),
                _ => return Ok(Err(String::from_utf8_lossy(&rest.concat()).into_owned())),
            }
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // Both fail only if the process is already gone.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Measures a run, without the time that the member and the worker wait for a CPU.
struct RunTimer {
    worker_pid: u32,
    started_at: Instant,
    spent: Duration,
    wall_time_max: Duration,
    /// The time of the last measurement, and the total waiting time then.
    last_measurement: (Duration, Option<Duration>),
}

#[allow(
    clippy::disallowed_methods,
    reason = "only the leader runs scripts, and logs their effects"
)]
impl RunTimer {
    fn start(worker_pid: u32, wall_time_max: Duration) -> Self {
        let (spent, last_measurement) = Default::default();
        Self { worker_pid, started_at: Instant::now(), spent, wall_time_max, last_measurement }
    }

    /// Fails once the time is up. The waiting time is read only during long runs.
    fn check_deadline(&mut self) -> io::Result<()> {
        let (elapsed, (then, waited_then)) = (self.started_at.elapsed(), self.last_measurement);
        if elapsed < CHECK_INTERVAL {
            self.spent = elapsed;
        } else if elapsed - then >= CHECK_INTERVAL {
            let waited = cpu_wait_time(&self.worker_pid.to_string()) + cpu_wait_time("thread-self");
            self.spent = match waited_then {
                Some(before) => {
                    (self.spent + (elapsed - then)).saturating_sub(waited.saturating_sub(before))
                }
                None => CHECK_INTERVAL,
            };
            self.last_measurement = (elapsed, Some(waited));
        }
        let is_over = self.spent > TIME_MAX || elapsed > self.wall_time_max;
        if is_over { Err(ErrorKind::TimedOut.into()) } else { Ok(()) }
    }
}

/// Returns how long a task has waited for a CPU, or zero if the platform does not report it.
fn cpu_wait_time(task: &str) -> Duration {
    let text = fs::read_to_string(format!("/proc/{task}/schedstat")).unwrap_or_default();
    Duration::from_nanos(text.split(' ').nth(1).and_then(|it| it.parse().ok()).unwrap_or(0))
}

struct Pipe {
    socket: UnixStream,
    input: Vec<u8>,
    buffer: Vec<u8>,
}

impl Pipe {
    fn new(socket: UnixStream) -> Self {
        Self { socket, input: Vec::new(), buffer: vec![0; 64 << 10] }
    }

    fn send(&mut self, parts: &[&[u8]]) -> io::Result<()> {
        let (mut payload, mut frame) = (Vec::new(), Vec::new());
        parts.iter().for_each(|part| put_bytes(&mut payload, part));
        write_frame(&mut frame, &payload).map_err(io::Error::other)?;
        self.socket.write_all(&frame)
    }

    /// Waits for a message, and calls `on_timeout` after each read that times out.
    fn receive(
        &mut self,
        on_timeout: &mut dyn FnMut() -> io::Result<()>,
    ) -> io::Result<Vec<Vec<u8>>> {
        loop {
            if let Some(frame) = read_frame(&self.input).map_err(io::Error::other)? {
                let mut from = Reader::new(frame.payload);
                let parts = std::iter::from_fn(|| from.bytes().ok().map(<[u8]>::to_vec)).collect();
                // The two sides take turns, so nothing follows.
                self.input.clear();
                return Ok(parts);
            }
            match self.socket.read(&mut self.buffer) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(count) => self.input.extend_from_slice(&self.buffer[..count]),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => on_timeout()?,
                Err(error) => return Err(error),
            }
        }
    }
}
