//! Starts, signals and reaps the processes of a machine.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, getpid};
use serde_json::{Value, json};
use squall_collections::{SortedMap, SortedSet};
use squall_world::LockedSpawn;

use super::process_tree::descendants;
use super::{PowerSwitch, VolatileDisk, send_frame};
use crate::protocol::{ControlMessage, Frame, HolderRole, LaunchSpec, Status};
use crate::{LAST_SYNC_TIME, SYNC_WAIT, TEAR_WAIT, damage, sockets};

/// How often to check for processes that have exited.
const REAP_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum number of 1 ms pauses to wait for killed processes to die.
const KILL_PAUSES_MAX: u32 = 10_000;
/// Maximum size of a log. A larger one is emptied, so that the latest output is kept.
const LOG_BYTES_MAX: u64 = 256 << 20;

/// A request for the supervisor. `Attach` comes with the socket for the new process.
pub(super) type SupervisorRequest = (ControlMessage, Option<UnixStream>);

/// The reason why a process was started.
#[derive(Clone, Copy)]
enum ProcessPurpose {
    Server { incarnation: u32, index: usize },
    Request(u32),
    Attached,
}

pub(super) struct Supervisor {
    disk: Option<Box<dyn VolatileDisk + Send>>,
    power: PowerSwitch,
    /// Whether this is process 1 of a PID namespace that contains only the machine's processes.
    is_init: bool,
    running: SortedMap<Pid, ProcessPurpose>,
    /// The process groups that may still have members.
    groups: SortedSet<Pid>,
    logs: SortedMap<PathBuf, File>,
}

impl Supervisor {
    pub(super) fn new(
        disk: Option<Box<dyn VolatileDisk + Send>>,
        power: PowerSwitch,
        is_init: bool,
    ) -> Self {
        // Adopts orphans, so that they remain descendants.
        #[cfg(target_os = "linux")]
        nix::sys::prctl::set_child_subreaper(true).ok();
        let is_init = is_init && getpid().as_raw() == 1;
        Self {
            disk,
            power,
            is_init,
            running: SortedMap::new(),
            groups: SortedSet::new(),
            logs: SortedMap::new(),
        }
    }

    /// Executes orders until the channel closes, then kills all processes.
    pub(super) fn run(mut self, orders: &Receiver<SupervisorRequest>) {
        loop {
            match orders.recv_timeout(REAP_INTERVAL) {
                Ok(order) => self.execute(order),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return self.kill_all(),
            }
            self.reap();
            self.groups.retain(|group| killpg(*group, None).is_ok());
            for log in self.logs.values() {
                if log.metadata().is_ok_and(|log| log.len() > LOG_BYTES_MAX) {
                    log.set_len(0).ok();
                }
            }
        }
    }

    fn execute(&mut self, (order, socket): SupervisorRequest) {
        let done =
            |id, reply| send_frame(&Frame::Control(ControlMessage::Done { id, result: Ok(reply) }));
        match order {
            ControlMessage::Start { incarnation, launches } => {
                self.power.set_off(false);
                for (index, launch) in launches.iter().enumerate() {
                    self.start(launch, ProcessPurpose::Server { incarnation, index }, None);
                }
            }
            ControlMessage::Run { id, launch } => {
                self.start(&launch, ProcessPurpose::Request(id), None);
            }
            ControlMessage::Attach { id, launch } => {
                // If the command fails, its stream closes.
                done(id, Value::Null);
                self.start(&launch, ProcessPurpose::Attached, socket);
            }
            ControlMessage::Kill => self.kill_all(),
            ControlMessage::CutPower { id, tear } => done(id, json!(self.cut_power(tear))),
            ControlMessage::Damage { id, dir, damage, seed } => {
                // The damage must outlast a power loss that is in progress.
                let was_off = self.power.is_off();
                self.power.set_off(false);
                done(id, json!(damage::apply(&dir, damage, seed, true).ok().flatten()));
                self.power.set_off(was_off);
            }
            ControlMessage::Pause => self.signal(Signal::SIGSTOP),
            ControlMessage::Resume => self.signal(Signal::SIGCONT),
            ControlMessage::Sync { id } => {
                self.disk.iter().for_each(|disk| disk.sync());
                done(id, Value::Null);
            }
            ControlMessage::Barrier { id } => done(id, Value::Null),
            // Listing a busy computer's sockets takes seconds, and must not delay a fault.
            ControlMessage::Ports { id } => {
                thread::spawn(move || {
                    done(id, json!(sockets::listening_ports(&descendants(getpid()))));
                });
            }
            _ => {}
        }
    }

    /// Kills all processes and discards their unsynced writes, during their next write if `tear`
    /// has a seed, and otherwise during their next sync. Returns whether that tested the disk.
    fn cut_power(&mut self, tear: Option<u64>) -> bool {
        let was_off = self.power.is_off();
        if let Some(disk) = self.disk.as_ref().filter(|_| tear.is_some() && !was_off) {
            disk.tear_next_write(true);
            for _ in (0..TEAR_WAIT.as_millis()).take_while(|_| !self.power.is_off()) {
                thread::sleep(Duration::from_millis(1));
            }
            disk.tear_next_write(false);
        } else if let Some(disk) = self.disk.as_ref().filter(|_| !was_off) {
            for _ in (0..SYNC_WAIT.as_millis()).take_while(|_| !disk.stall_syncs()) {
                thread::sleep(Duration::from_millis(1));
            }
            thread::sleep(LAST_SYNC_TIME);
        }
        let has_torn = !was_off && self.power.is_off();
        // A process that is stopped first cannot react to a failing disk or network.
        self.signal(Signal::SIGSTOP);
        self.power.set_off(true);
        self.kill_all();
        let is_used = self.disk.as_ref().is_some_and(|disk| disk.cut_power(tear.unwrap_or(0)));
        if tear.is_some() { has_torn } else { is_used }
    }

    fn start(&mut self, launch: &LaunchSpec, purpose: ProcessPurpose, socket: Option<UnixStream>) {
        match self.spawn(launch, socket) {
            Ok(pid) => {
                self.running.insert(pid, purpose);
                self.groups.insert(pid);
            }
            Err(error) => report_exit(purpose, Status::Failed(format!("cannot start sh: {error}"))),
        }
    }

    fn spawn(&mut self, launch: &LaunchSpec, socket: Option<UnixStream>) -> io::Result<Pid> {
        let log = File::options().create(true).append(true).open(&launch.log)?;
        self.logs.insert(launch.log.clone(), log.try_clone()?);
        let mut command = if self.is_init {
            HolderRole::Unprivileged(launch.command.clone()).command()?
        } else {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", &launch.command]);
            shell
        };
        match socket.map(OwnedFd::from) {
            Some(socket) => command.stdin(socket.try_clone()?).stdout(socket),
            None => command.stdin(Stdio::null()).stdout(log.try_clone()?),
        };
        // A proxy would carry test traffic off the machine.
        for name in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(name).env_remove(name.to_uppercase());
        }
        command.stderr(log).envs(launch.env.iter().cloned()).current_dir(&launch.cwd);
        let child = command.process_group(0).spawn_locked()?;
        Ok(Pid::from_raw(child.id().cast_signed()))
    }

    /// Reports the processes that have exited. Returns whether any child remains.
    fn reap(&mut self) -> bool {
        loop {
            let (pid, status) = match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
                Ok(WaitStatus::Exited(pid, code)) => (pid, Status::Code(code)),
                Ok(WaitStatus::Signaled(pid, signal, _)) => {
                    (pid, Status::Signal(signal.as_str().to_owned()))
                }
                Ok(_) => return true,
                Err(_) => return false,
            };
            if let Some(purpose) = self.running.remove(&pid) {
                report_exit(purpose, status);
            }
        }
    }

    fn signal(&self, signal: Signal) {
        if self.is_init {
            kill(Pid::from_raw(-1), signal).ok();
            return;
        }
        for group in &self.groups {
            killpg(*group, signal).ok();
        }
        // Some servers, such as PostgreSQL, put each process in its own group.
        for pid in descendants(getpid()) {
            kill(pid, signal).ok();
        }
    }

    fn kill_all(&mut self) {
        for purpose in std::mem::take(&mut self.running).into_values() {
            if let ProcessPurpose::Request(_) = purpose {
                report_exit(purpose, Status::Signal(Signal::SIGKILL.as_str().to_owned()));
            }
        }
        for _ in 0..KILL_PAUSES_MAX {
            self.signal(Signal::SIGKILL);
            self.groups.clear();
            if !self.reap() {
                return;
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}

fn report_exit(purpose: ProcessPurpose, status: Status) {
    send_frame(&Frame::Control(match purpose {
        ProcessPurpose::Server { incarnation, index } => {
            ControlMessage::Exited { incarnation, index, status }
        }
        ProcessPurpose::Request(id) if status == Status::Code(0) => {
            ControlMessage::Done { id, result: Ok(Value::Null) }
        }
        ProcessPurpose::Request(id) => ControlMessage::Done { id, result: Err(status) },
        ProcessPurpose::Attached => return,
    }));
}
