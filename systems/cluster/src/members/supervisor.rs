//! Supervises the member processes.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use super::Members;
use super::process::ProcessEvent;
use squall_terminal::out::print_stderr;
use squall_terminal::stop;

/// How often to check whether shutdown was requested.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Supervises the members until they exit.
#[derive(Debug)]
pub(crate) struct Supervisor {
    members: Members,
    inbox: Receiver<ProcessEvent>,
}

impl Supervisor {
    /// Creates a supervisor that receives the members' events from `inbox`.
    pub(super) const fn new(members: Members, inbox: Receiver<ProcessEvent>) -> Self {
        Self { members, inbox }
    }

    /// Waits up to `timeout` until all members are reachable. If one fails to start, stops the
    /// others, since the cause probably applies to all of them, and returns its exit code.
    pub(crate) fn wait_until_reachable(&self, timeout: Duration) -> Option<u8> {
        let begun = Instant::now();
        while begun.elapsed() < timeout && !stop::is_requested() {
            self.poll_once();
            let cluster = self.members.lock_cluster();
            if cluster.has_failed_member() {
                let code = cluster.max_exit_code();
                drop(cluster);
                self.shutdown();
                return Some(code);
            }
            if cluster.are_ports_open() {
                break;
            }
        }
        // From now on, report any member that exits.
        self.members.lock_cluster().has_started = true;
        None
    }

    /// Waits up to `timeout` for a leader to be elected.
    pub(crate) fn wait_for_leader(&self, timeout: Duration) {
        let begun = Instant::now();
        while begun.elapsed() < timeout
            && !stop::is_requested()
            && self.members.describe_leaders().is_none()
        {
            self.poll_once();
        }
    }

    /// Prints events until shutdown is requested or no member is left. Returns the highest exit
    /// code of the members that exited on their own.
    pub(crate) fn run_until_shutdown(&self) -> u8 {
        let (bell, rung) = mpsc::sync_channel(1);
        let members = self.members.clone();
        // Print from a separate thread, so that unread output blocks nothing else.
        thread::spawn(move || rung.into_iter().all(|()| members.print_pending_events().is_ok()));
        while !stop::is_requested() {
            self.poll_once();
            let cluster = self.members.lock_cluster();
            if cluster.event_log.pending_count() > 0 {
                // If the channel is full, a wake-up is already pending.
                bell.try_send(()).ok();
            }
            if let Some(code) = cluster.failure_exit_code() {
                drop(cluster);
                self.members.print_pending_events().ok();
                print_stderr(
                    "all members have exited; run the same command to restart them with their data",
                );
                return code;
            }
        }
        self.shutdown();
        self.members.lock_cluster().max_exit_code()
    }

    /// Polls the members if due, and briefly handles their events.
    fn poll_once(&self) {
        self.members.lock_cluster().forward_drain_request();
        self.members.lock_cluster().maybe_poll_status();
        match self.inbox.recv_timeout(POLL_INTERVAL) {
            Ok(event) => {
                let mut cluster = self.members.lock_cluster();
                cluster.handle_event(event);
                while let Ok(event) = self.inbox.try_recv() {
                    cluster.handle_event(event);
                }
            }
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {}
        }
    }

    /// Stops all members. Each exits on its own Ctrl-C signal or when its standard input closes.
    fn shutdown(&self) {
        while !self.members.lock_cluster().request_exit() {
            self.poll_once();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use super::super::Launch;
    use super::*;
    use crate::{ClientProfile, Profile};

    const SHELL: Profile =
        Profile { name: "shell", clients: &ClientProfile::EXTERNAL, panel: None };

    #[test]
    fn a_member_that_ends_after_a_slow_start_is_reported() {
        let launch = Launch {
            name: "n1".to_owned(),
            clients: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            program: "/bin/sh".into(),
            // This process exits on its first status request.
            args: ["-c", "read status; echo 'squall: the disk is full' >&2; exit 74"]
                .map(Into::into)
                .into(),
            is_later: false,
        };
        let (members, watch) = Members::start(SHELL, vec![launch]).expect("the shell starts");
        assert_eq!(watch.wait_until_reachable(Duration::ZERO), None);
        while members.lock_cluster().is_alive(0) {
            watch.poll_once();
        }
        let text = members.lock_cluster().event_log.pending_text_from(0);
        assert!(text.contains("n1 exited unexpectedly: the disk is full"), "{text}");
    }
}
