//! Starts commands on simulated machines, and reports their ends.

use std::fs::File;
use std::io::Write;

use nix::sys::signal::Signal;
use squall_kernel::Frame;
use tokio::sync::oneshot;

use super::{Simulation, State};
use crate::{Exit, LaunchSpec, Status};

/// The limit on what one command logs. The rest is dropped.
const LOG_BYTES_MAX: usize = 256 << 20;

/// The reason why a command was started.
pub(super) enum Purpose {
    Server { incarnation: u32, index: usize },
    Request(oneshot::Sender<Status>),
    Attached { stdin: u64, stdout: u64 },
}

/// A command whose processes may still write to its log.
pub(super) struct Running {
    pub(super) purpose: Option<Purpose>,
    log: Option<File>,
    logged_bytes: usize,
}

impl Running {
    pub(super) fn log(&mut self, bytes: &[u8]) {
        self.logged_bytes += bytes.len();
        if let Some(log) = self.log.as_mut().filter(|_| self.logged_bytes <= LOG_BYTES_MAX) {
            log.write_all(bytes).ok();
        }
    }
}

/// Decodes a status from `waitpid`.
pub(crate) fn decode_status(status: u32) -> Status {
    match Signal::try_from((status & 0x7f).cast_signed()) {
        Ok(signal) => Status::Signal(signal.as_str().to_owned()),
        Err(_) => Status::Code((status >> 8).cast_signed()),
    }
}

impl State {
    pub(super) fn spawn(&mut self, machine: usize, launch: &LaunchSpec, purpose: Purpose) {
        let mut command = self.environment.command_on(machine, launch);
        if command.is_main {
            self.set_running(machine, true);
        }

        let machine = &mut self.machines[machine];
        machine.last_command += 1;
        command.id = machine.last_command;
        if let Purpose::Attached { stdin, stdout } = purpose {
            (command.stdin, command.stdout) = (Some(stdin), Some(stdout));
        }
        let log = File::options().create(true).append(true).open(&launch.log).ok();
        machine
            .commands
            .insert(command.id, Running { purpose: Some(purpose), log, logged_bytes: 0 });
        machine.inbox.push(Frame::Spawn { command });
    }

    pub(super) fn report_exit(&mut self, node: usize, id: u32, status: u32) {
        let status = decode_status(status);
        let commands = &mut self.machines[node].commands;
        match commands.get_mut(&id).and_then(|running| running.purpose.take()) {
            Some(Purpose::Server { incarnation, index }) => {
                self.exits.send(Exit { node, incarnation, command: index, status }).ok();
                self.set_running(node, false);
            }
            Some(Purpose::Request(waiter)) => {
                commands.remove(&id);
                waiter.send(status).ok();
            }
            Some(Purpose::Attached { .. }) | None => {}
        }
    }
}

impl Simulation {
    pub(crate) fn start_servers(&self, node: usize, incarnation: u32, launches: &[LaunchSpec]) {
        self.change(|state| {
            state.network.dark.remove(&node);
            for (index, launch) in launches.iter().enumerate() {
                state.spawn(node, launch, Purpose::Server { incarnation, index });
            }
        });
    }

    pub(crate) async fn run(&self, machine: usize, launch: &LaunchSpec) -> Result<(), Status> {
        let (sender, status) = oneshot::channel();
        self.change(|state| state.spawn(machine, launch, Purpose::Request(sender)));
        match status.await {
            Ok(Status::Code(0)) => Ok(()),
            Ok(status) => Err(status),
            Err(_) => Err(Status::Signal(Signal::SIGKILL.as_str().to_owned())),
        }
    }
}
