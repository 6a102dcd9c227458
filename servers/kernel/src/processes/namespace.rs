//! The process IDs of a container, and the special rules for process 1; see `pid_namespaces(7)`.
//!
//! IDs begin again at every start. With `init: true`, process 1 is Docker's init, which is modeled
//! as a process without threads: it reaps orphans, and passes signals on to the main command.

use alloc::vec::Vec;

use super::signals::{Action, SIG_DFL, SIG_IGN, Signal};
use super::{PROCESSES_MAX, Process};
use crate::abi::{SIGABRT, SIGCHLD, SIGKILL, SIGSTOP};
use crate::kernel::{INIT, Kernel};

const FIRST_PID: u32 = 1;
/// The usual ID of the command under Docker's init. The runtime's threads have used the lower ones.
const PID_UNDER_INIT: u32 = 7;
const INIT_PATH: &[u8] = b"/sbin/docker-init";
/// The limit on a container's processes, including zombies. Beyond it, `clone` fails with `EAGAIN`.
pub(super) const PIDS_MAX: usize = 32_768;

impl Kernel {
    /// Returns the ID under which programs see the process that starts the commands.
    pub(crate) fn outside_pid(&self) -> u32 {
        if self.is_container() { 0 } else { INIT }
    }

    pub(super) fn is_first_process(&self, pid: u32) -> bool {
        pid == FIRST_PID && self.is_container()
    }

    fn main_pid(&self) -> u32 {
        let has_init = self.config.container.as_ref().is_some_and(|it| it.has_init);
        if has_init { PID_UNDER_INIT } else { FIRST_PID }
    }

    /// Starts the container for its main command, unless it runs. Returns the command's parent.
    pub(super) fn start_container(&mut self) -> u32 {
        if !self.is_container() || self.processes.contains_key(&FIRST_PID) {
            return self.outside_pid();
        }

        // A health check may have started while the container was down.
        self.kill_processes();
        self.retired_ids += self.last_id;
        self.last_id = self.main_pid() - 1;

        // Each start also has a new network namespace.
        self.network.time_wait.clear();
        if self.main_pid() == FIRST_PID {
            return self.outside_pid();
        }

        let mut init = Process {
            group: FIRST_PID,
            session: FIRST_PID,
            thread_count: 1,
            executable: INIT_PATH.into(),
            args: Vec::from([INIT_PATH.into()]),
            started_ns: self.clock.uptime(),
            ..Process::default()
        };
        init.name_after(INIT_PATH);
        init.actions.insert(SIGCHLD, Action { handler: SIG_IGN, ..Action::default() });
        self.processes.insert(FIRST_PID, init);
        FIRST_PID
    }

    pub(crate) fn kill_processes(&mut self) {
        while let Some(pid) = self.processes.keys().next().copied() {
            self.terminate(pid, SIGKILL);
            self.processes.remove(&pid);
        }
    }

    /// Ends the container with its main command, and gives any other's zombies to process 1.
    pub(super) fn leave_container(&mut self, pid: u32) {
        if pid == FIRST_PID || pid == self.main_pid() {
            return self.kill_processes();
        }
        if self.processes.get(&FIRST_PID).is_none_or(Process::ignores_children) {
            return;
        }

        let mut exits = Vec::new();
        for (id, child) in &mut self.processes {
            if child.parent == pid
                && let Some(status) = child.status
            {
                child.parent = FIRST_PID;
                exits.push(Signal::for_exit(*id, status));
            }
        }
        for signal in exits {
            self.wake(FIRST_PID, |wait| *wait == super::Wait::Child);
            self.send_signal(FIRST_PID, None, signal);
        }
    }

    /// Many commands never reap the orphans that they adopt, so zombies have a higher limit.
    pub(super) fn has_room_for_process(&self) -> bool {
        if !self.is_container() {
            return self.processes.len() < PROCESSES_MAX;
        }
        let running = self.processes.values().filter(|it| it.status.is_none()).count();
        running < PROCESSES_MAX && self.processes.len() < PIDS_MAX
    }

    /// Sends a signal from outside, as `docker stop` does.
    pub(crate) fn signal_container(&mut self, number: u32) {
        match number {
            SIGKILL => self.kill_processes(),
            _ => self.send_signal(FIRST_PID, None, Signal { number, ..Signal::default() }),
        }
    }

    /// Returns the process that receives a signal for `pid`, unless the signal is dropped.
    pub(super) fn signal_recipient(&self, pid: u32, number: u32) -> Option<u32> {
        match number {
            _ if !self.is_first_process(pid) => Some(pid),
            SIGKILL | SIGSTOP => None,
            SIGCHLD => Some(pid),
            _ => Some(self.main_pid()),
        }
    }

    /// Returns the effect of a signal on a process. Process 1 ignores those without a handler.
    pub(super) fn signal_action(&self, pid: u32, number: u32) -> Action {
        let own = self.processes.get(&pid).and_then(|process| process.actions.get(&number));
        let mut action = own.copied().unwrap_or_default();

        // `abort` would go on to crash with `SIGSEGV`, which hides the cause.
        if action.handler == SIG_DFL && self.is_first_process(pid) && number != SIGABRT {
            action.handler = SIG_IGN;
        }
        action
    }
}
