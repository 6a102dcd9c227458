//! A process of the pool: a launcher, or a single incarnation of a program that has none.

use std::io::{self, Read, Write};
use std::process::Child;
use std::time::Duration;

use mio::unix::pipe::{Receiver, Sender};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};
use serde_json::{Map, Value, json};

use super::super::child::lock;
use super::super::poller::READ_BYTES;
use super::super::{ProcessSpec, SpawnMode, affinity, now};
use super::PoolState;
use super::launcher::Launcher;
use crate::host::process::turn_host::{OutputReceiver, Stream};

/// Timeout for a launcher's response, which may include the start of its interpreter.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_TIMEOUT: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

/// How late a program's real timers may fire. Go's runtime would otherwise wake a monitoring thread
/// in every turn.
const TIMER_SLACK_NS: u64 = 3_000_000;

pub(super) struct Worker {
    child: Child,
    stdin: Sender,
    stdout: Receiver,
    stderr: Receiver,
    buffer: Vec<u8>,
    /// The output of a new copy that arrived with the launcher's response, such as an assertion.
    early_output: Vec<u8>,
    /// The command, its environment and the hash seed, which are the same for all copies.
    identity: String,
    /// How many more copies the launcher may start. `None` if this is not a launcher.
    starts_left: Option<u32>,
    /// The process of the current copy, if the launcher forks.
    forked_pid: Option<Pid>,
    /// The CPU that the process is pinned to.
    cpu: Option<usize>,
}

impl Worker {
    /// Starts an incarnation with the additional environment `variables`.
    pub(super) fn start(
        pool: &PoolState,
        spec: &ProcessSpec,
        variables: &[(&str, String)],
    ) -> Option<Self> {
        let identity = format!("{:?}", (&spec.program, &spec.args, &spec.env, spec.hash_seed()));
        let idle = pool.take_idle(|it| it.identity == identity);
        let mut worker = idle.or_else(|| Self::spawn(pool, spec, variables, identity))?;
        // The pool may have moved to another thread.
        if worker.cpu.is_none() || worker.cpu != affinity::pinned_cpu() {
            affinity::pin_process(worker.process_group());
            worker.cpu = affinity::pinned_cpu();
        }
        if worker.starts_left.is_some() && worker.start_incarnation(spec, variables).is_none() {
            pool.discard(worker);
            return None;
        }
        Some(worker)
    }

    fn spawn(
        pool: &PoolState,
        spec: &ProcessSpec,
        variables: &[(&str, String)],
        identity: String,
    ) -> Option<Self> {
        let launcher = pool.uses_launchers.then(|| Launcher::for_spec(spec, &pool.dir)).flatten();
        let command = launcher.as_ref().map_or(spec, |(_, command)| command);
        set_timer_slack(TIMER_SLACK_NS);
        let spawned = command.spawn((&pool.run_id, SpawnMode::AmongOthers), variables);
        set_timer_slack(0);
        let mut child = spawned.ok()?;
        let worker = Self {
            stdin: child.stdin.take()?.into(),
            stdout: child.stdout.take()?.into(),
            stderr: child.stderr.take()?.into(),
            child,
            buffer: vec![0; READ_BYTES],
            early_output: Vec::new(),
            identity,
            starts_left: launcher.map(|(launcher, _)| launcher.starts_max),
            forked_pid: None,
            cpu: None,
        };
        worker.stdin.set_nonblocking(true).ok()?;
        lock(&pool.guard).iter_mut().for_each(|guard| guard.register_group(worker.process_group()));
        Some(worker)
    }

    fn start_incarnation(
        &mut self,
        spec: &ProcessSpec,
        variables: &[(&str, String)],
    ) -> Option<()> {
        let data = std::path::absolute(&spec.data).ok()?;
        let mut env: Map<String, Value> =
            variables.iter().map(|(name, value)| ((*name).to_owned(), json!(value))).collect();
        env.insert("SQUALL_DATA".to_owned(), json!(data.to_str()?));
        // The launcher is already in the working directory, if the user chose one.
        let cwd = data.to_str().filter(|_| spec.directory.is_none());
        let request = format!("#squall start {}\n", json!({ "cwd": cwd, "env": env }));
        self.forked_pid =
            Pid::from_raw(self.send_control_request(&request, "#squall started ")?.parse().ok()?);
        self.starts_left = self.starts_left.map(|left| left - 1);
        Some(())
    }

    /// Ends the current copy, and returns whether the worker can start another.
    pub(super) fn stop(&mut self) -> bool {
        if self.starts_left.is_none_or(|left| left == 0) {
            return false;
        }
        let request = match self.forked_pid.take() {
            // If the copy has exited, its id may belong to another process.
            Some(copy) if getpgid(Some(copy)) != Ok(self.process_group()) => return false,
            Some(copy) if kill_process(copy, Signal::KILL).is_err() => return false,
            Some(_) => "",
            None => "#squall stop\n",
        };
        let has_ended = self.send_control_request(request, "#squall ended").is_some();
        self.early_output.clear();
        has_ended
    }

    /// Sends a request to the launcher, and returns the rest of the line that starts with `prefix`.
    /// The other standard output is kept for the next exchange.
    fn send_control_request(&mut self, request: &str, prefix: &str) -> Option<String> {
        let (mut text, mut response) = (String::new(), None);
        self.exchange(request.as_bytes(), CONTROL_TIMEOUT, &mut |stream, bytes, _| {
            if stream == Stream::Stdout {
                text.push_str(&String::from_utf8_lossy(bytes));
            }
            let line = text.split_once(prefix).and_then(|(_, rest)| rest.split_once('\n'));
            response = line.map(|(line, _)| line.to_owned());
            response.is_some()
        })
        .ok()?;
        let (before, rest) = text.split_once(prefix)?;
        self.early_output = [before, rest.split_once('\n')?.1].concat().into_bytes();
        response
    }

    /// Writes `input`, and passes the output to `receive` until that returns `true`.
    pub(super) fn exchange(
        &mut self,
        mut input: &[u8],
        timeout: Duration,
        receive: OutputReceiver<'_>,
    ) -> io::Result<()> {
        let (begun, early) = (now(), std::mem::take(&mut self.early_output));
        // It precedes the input, so it can end the exchange only by being wrong.
        if !early.is_empty() && receive(Stream::Stdout, &early, begun) {
            return Ok(());
        }
        loop {
            if !input.is_empty() {
                match self.stdin.write(input) {
                    Ok(written) => input = &input[written..],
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

    pub(super) fn process_group(&self) -> Pid {
        Pid::from_child(&self.child)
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
        kill_process_group(self.process_group(), Signal::KILL).ok();
        self.child.wait().ok();
        super::super::orphans::reap_orphans();
    }
}
