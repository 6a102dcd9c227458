//! A process of the pool: a launcher, or a single incarnation of a program that has none.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::process::Child;
use std::sync::Arc;
use std::time::Duration;

use mio::unix::pipe::{Receiver, Sender};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};

use super::super::poller::READ_BYTES;
use super::super::{ProcessSpec, SpawnMode, affinity, now, with_spawn_lock};
use super::launcher::LaunchCommand;
use super::template::Template;
use super::{Cleanup, PoolState};
use crate::host::process::turn_host::{OutputReceiver, Stream};

/// Timeout for a launcher's response, which may include the start of its interpreter.
pub(super) const CONTROL_TIMEOUT: Duration = Duration::from_secs(15);
/// A copy that prints more before its launcher responds is abandoned.
const EARLY_BYTES_MAX: usize = 1 << 20;
const POLL_TIMEOUT: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

/// How late a program's real timers may fire. Go's runtime would otherwise wake a monitoring thread
/// in every turn.
const TIMER_SLACK_NS: u64 = 3_000_000;

pub(super) struct Worker {
    owner: Owner,
    /// The ID of the process, and of its group.
    group: Pid,
    cleanup: Arc<Cleanup>,
    stdin: Sender,
    stdout: Receiver,
    stderr: Receiver,
    buffer: Vec<u8>,
    /// The output of a new copy that arrived with the launcher's response, such as an assertion.
    early_output: Vec<u8>,
    early_log: Vec<u8>,
    /// See [`LaunchCommand::identity`].
    identity: String,
    /// How many more copies the launcher may start. `None` if this is not a launcher.
    starts_left: Option<u32>,
    /// The process of the current copy, if the launcher forks.
    forked_pid: Option<Pid>,
    /// The CPU that the process is pinned to.
    cpu: Option<usize>,
}

/// The party that reaps a worker.
enum Owner {
    Squall(Child),
    Template(Arc<Template>),
}

impl Worker {
    /// Starts an incarnation with the additional environment `variables`.
    pub(super) fn start(
        pool: &PoolState,
        spec: &ProcessSpec,
        variables: &[(&str, String)],
    ) -> Option<Self> {
        // A new process inherits the CPU of this thread.
        affinity::pin_thread();
        let cpu = affinity::pinned_cpu();
        let Some(command) = pool.launch_command(spec) else {
            return Self::spawn(pool, spec, variables);
        };

        let identity = command.identity(spec);
        let mut worker = pool
            .take_idle(|it| it.cpu == cpu && it.identity == identity)
            .or_else(|| pool.take_idle(|it| it.identity == identity))
            .or_else(|| Self::start_launcher(pool, &command, spec, variables))?;
        if worker.cpu != cpu {
            affinity::pin_process(worker.group);
            worker.cpu = cpu;
        }

        let request = command.start_request(spec, variables)?;
        worker.forked_pid =
            Pid::from_raw(worker.send_control_request(&request, "#squall started ")?.parse().ok()?);
        worker.starts_left = worker.starts_left.map(|left| left - 1);
        Some(worker)
    }

    fn start_launcher(
        pool: &PoolState,
        command: &LaunchCommand,
        copy: &ProcessSpec,
        variables: &[(&str, String)],
    ) -> Option<Self> {
        let identity = command.identity(copy);
        let spec = command.to_spec(copy);
        let mut worker = if command.launcher.has_template {
            let run = (pool.cleanup.run_id.as_str(), SpawnMode::AmongOthers);
            let spawn_python = |streams| spec.spawn_with_streams(run, variables, streams).ok();
            let spawn = || Template::spawn(&pool.cleanup, spawn_python);
            Self::fork(pool, pool.template(&identity, spawn)?)?
        } else {
            Self::spawn(pool, &spec, variables)?
        };

        worker.identity = identity;
        worker.starts_left = Some(command.launcher.starts_max);
        Some(worker)
    }

    fn spawn(pool: &PoolState, spec: &ProcessSpec, variables: &[(&str, String)]) -> Option<Self> {
        set_timer_slack(TIMER_SLACK_NS);
        let spawned = spec.spawn((&pool.cleanup.run_id, SpawnMode::AmongOthers), variables);
        set_timer_slack(0);

        let mut child = spawned.ok()?;
        let pipes =
            [child.stdin.take()?.into(), child.stdout.take()?.into(), child.stderr.take()?.into()];
        Self::new(pool, Pid::from_child(&child), Owner::Squall(child), pipes)
    }

    fn fork(pool: &PoolState, template: Arc<Template>) -> Option<Self> {
        let (their_stdin, stdin) = with_spawn_lock(io::pipe).ok()?;
        let (stdout, their_stdout) = with_spawn_lock(io::pipe).ok()?;
        let (stderr, their_stderr) = with_spawn_lock(io::pipe).ok()?;
        let group =
            template.fork([their_stdin.as_fd(), their_stdout.as_fd(), their_stderr.as_fd()])?;
        Self::new(
            pool,
            group,
            Owner::Template(template),
            [stdin.into(), stdout.into(), stderr.into()],
        )
    }

    fn new(pool: &PoolState, group: Pid, owner: Owner, pipes: [OwnedFd; 3]) -> Option<Self> {
        pool.cleanup.register(group);
        let [stdin, stdout, stderr] = pipes;
        let worker = Self {
            owner,
            group,
            cleanup: Arc::clone(&pool.cleanup),
            stdin: stdin.into(),
            stdout: stdout.into(),
            stderr: stderr.into(),
            buffer: vec![0; READ_BYTES],
            early_output: Vec::new(),
            early_log: Vec::new(),
            identity: String::new(),
            starts_left: None,
            forked_pid: None,
            cpu: None,
        };
        worker.stdin.set_nonblocking(true).ok()?;
        Some(worker)
    }

    /// Ends the current copy, and returns whether the worker can start another.
    pub(super) fn stop(&mut self) -> bool {
        if self.starts_left.is_none_or(|left| left == 0) {
            return false;
        }
        let request = match self.forked_pid.take() {
            // If the copy has exited, its id may belong to another process.
            Some(copy) if getpgid(Some(copy)) != Ok(self.group) => return false,
            Some(copy) if kill_process(copy, Signal::KILL).is_err() => return false,
            Some(_) => "",
            None => "#squall stop\n",
        };
        let has_ended = self.send_control_request(request, "#squall ended").is_some();
        self.early_output.clear();
        self.early_log.clear();
        has_ended
    }

    /// Sends a request to the launcher, and returns the rest of the line that starts with `prefix`.
    /// The other output is kept for the next exchange.
    fn send_control_request(&mut self, request: &str, prefix: &str) -> Option<String> {
        let mut text = String::new();
        let mut log = Vec::new();
        let mut response = None;
        self.exchange(&mut request.as_bytes(), CONTROL_TIMEOUT, &mut |stream, bytes, _| {
            match stream {
                Stream::Stdout => text.push_str(&String::from_utf8_lossy(bytes)),
                Stream::Stderr => log.extend_from_slice(bytes),
            }
            let line = text.split_once(prefix).and_then(|(_, rest)| rest.split_once('\n'));
            response = line.map(|(line, _)| line.to_owned());
            response.is_some() || text.len() + log.len() > EARLY_BYTES_MAX
        })
        .ok()?;
        let (before, rest) = text.split_once(prefix)?;
        self.early_output = [before, rest.split_once('\n')?.1].concat().into_bytes();
        self.early_log = log;
        response
    }

    /// Writes `input`, and passes the output to `receive` until that returns `true`.
    pub(super) fn exchange(
        &mut self,
        input: &mut &[u8],
        timeout: Duration,
        receive: OutputReceiver<'_>,
    ) -> io::Result<()> {
        let (begun, early) = (now(), std::mem::take(&mut self.early_output));
        if !self.early_log.is_empty() {
            receive(Stream::Stderr, &std::mem::take(&mut self.early_log), begun);
        }
        // It precedes the input, so it can end the exchange only by being wrong.
        if !early.is_empty() && receive(Stream::Stdout, &early, begun) {
            return Ok(());
        }
        loop {
            if !input.is_empty() {
                match self.stdin.write(input) {
                    Ok(written) => *input = &input[written..],
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    Err(error) => return Err(error),
                }
            }
            let mut fds = [
                PollFd::new(&self.stderr, PollFlags::IN),
                PollFd::new(&self.stdout, PollFlags::IN),
                PollFd::new(&self.stdin, PollFlags::OUT),
            ];
            // After an interruption, no pipe is ready.
            poll(&mut fds[..if input.is_empty() { 2 } else { 3 }], Some(&POLL_TIMEOUT)).ok();
            let ready = [0, 1].map(|index| !fds[index].revents().is_empty());
            let pipes = [(Stream::Stderr, &mut self.stderr), (Stream::Stdout, &mut self.stdout)];
            for ((stream, pipe), _) in pipes.into_iter().zip(ready).filter(|(_, ready)| *ready) {
                match pipe.read(&mut self.buffer)? {
                    0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                    read if receive(stream, &self.buffer[..read], begun) => return Ok(()),
                    _ => {}
                }
            }
            if now().duration_since(begun) > timeout {
                return Err(io::ErrorKind::TimedOut.into());
            }
        }
    }

    /// Returns the process that runs the current copy.
    pub(super) fn copy_id(&self) -> Pid {
        self.forked_pid.unwrap_or(self.group)
    }
}

/// Sets the timer slack of this thread, which its children inherit. 0 restores the default.
#[cfg(target_os = "linux")]
fn set_timer_slack(ns: u64) {
    rustix::thread::set_current_timer_slack(std::num::NonZeroU64::new(ns)).ok();
}

#[cfg(not(target_os = "linux"))]
const fn set_timer_slack(_: u64) {}

impl Drop for Worker {
    fn drop(&mut self) {
        kill_process_group(self.group, Signal::KILL).ok();
        match &mut self.owner {
            Owner::Squall(child) => drop(child.wait()),
            Owner::Template(template) => template.reap(self.group),
        }
        self.cleanup.unregister(self.group);
        super::super::orphans::reap_orphans();
    }
}
