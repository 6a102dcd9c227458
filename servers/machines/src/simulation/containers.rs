//! The work of a container engine: it lists the running containers in their name servers, stops
//! them gracefully, and replaces them.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use squall_kernel::{Frame, NameRecord, Segment, TEMP_DIRS};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::commands::Purpose;
use super::live::{Reply, Request};
use super::{ActivityKind, Simulation, State};
use crate::Status;
use crate::compose::stop_signal::signal_name;

/// A description names this many discarded files, and counts the others.
const NAMED_FILES_MAX: usize = 3;
/// Files in these directories are seldom data, so they are named last.
const VOLATILE_DIRS: [&str; 5] = ["/etc", "/run", "/var/cache", "/var/log", "/var/run"];

/// The engine's view of one machine.
#[derive(Default)]
pub(super) struct ContainerState {
    is_running: bool,
    /// Whether its name server needs new records. That alone causes no turn.
    has_stale_names: bool,
    /// The retired addresses to which it has connected, each of which is recorded once.
    stale_peers: Vec<Ipv4Addr>,
}

impl State {
    pub(super) fn set_running(&mut self, node: usize, is_running: bool) {
        self.machines[node].container.is_running = is_running;
        for machine in self.machines.iter_mut().take(self.environment.services.len()) {
            machine.container.has_stale_names = true;
        }
    }

    /// Brings a machine's name server up to date in its next turn.
    pub(super) fn refresh_names(&mut self, index: usize) {
        if !std::mem::take(&mut self.machines[index].container.has_stale_names) {
            return;
        }

        let mut records = Vec::new();
        for (node, service) in self.environment.services.iter().enumerate() {
            if !self.machines[node].container.is_running {
                continue;
            }
            for name in &service.names {
                let mut record = NameRecord::default();
                record.name.clone_from(name);
                record.ip = self.network.addresses.of(node).to_bits();
                records.push(record);
            }
        }
        self.machines[index].inbox.push(Frame::NameRecords { records });
    }

    /// Records a service's attempt to connect to a container that has been replaced.
    pub(super) fn note_stale_address(&mut self, node: usize, segment: &Segment) {
        if let Segment::Connect { dest, .. } = segment
            && node < self.environment.services.len()
            && let Some(owner) = self.network.addresses.former_owner(*dest.ip())
            && self.machines[owner].container.is_running
            && !self.machines[node].container.stale_peers.contains(dest.ip())
        {
            self.machines[node].container.stale_peers.push(*dest.ip());
            let name = &self.machines[owner].name;
            let text = format!("connects to {dest}, the address of {name} before its redeploy");
            self.record(node, ActivityKind::Redeploy(text));
        }
    }
}

impl Simulation {
    /// Returns the node that now has an address.
    pub(crate) fn node_at(&self, ip: Ipv4Addr) -> Option<usize> {
        let addresses = &self.state.borrow().network.addresses;
        addresses.owner(ip).filter(|machine| machine + 1 < addresses.len())
    }

    /// Stops a service, and replaces its container with one that has not started. `report` receives
    /// a description of each step. Any other node is only killed.
    pub async fn redeploy(&self, node: usize, grace_period: Duration, report: &dyn Fn(&str)) {
        let service = self.state().environment.services.get(node).cloned();
        let Some(service) = service else {
            return self.kill(node, false);
        };

        if let Some(ending) = self.stop(node, service.stop_signal, grace_period, report).await {
            report(&ending);
            self.record_exit(node, ending);
        }
        self.kill(node, false);

        let (ip, discarded) = self.change(|state| {
            let ip = state.network.addresses.renew(node);
            state.apply(node, Frame::Recreate { ip: ip.to_bits() });
            (ip, state.execute(node, Request::DiscardLayer))
        });
        let mut steps = vec![format!("gets a new container, at {ip}")];
        if let Some(Reply::LayerDiscarded { files }) = discarded {
            steps.extend(describe_discarded(files));
        }
        for text in steps {
            report(&text);
            self.state().record(node, ActivityKind::Redeploy(text));
        }
    }

    /// Signals the main command, and waits for its exit. Describes the outcome, if it was running.
    async fn stop(
        &self,
        node: usize,
        signal: u32,
        grace_period: Duration,
        report: &dyn Fn(&str),
    ) -> Option<String> {
        let (sender, exit) = oneshot::channel();
        self.change(|state| {
            // This exit is neither a crash nor the end of a job, so nobody else learns of it.
            let machine = &mut state.machines[node];
            let mut purposes = machine.commands.values_mut().filter_map(|it| it.purpose.as_mut());
            *purposes.find(|it| matches!(it, Purpose::Server { .. }))? = Purpose::Request(sender);

            // Like Docker, this resumes a paused container, which could not handle the signal.
            machine.inbox.extend([Frame::Resume, Frame::SignalContainer { signal }]);
            Some(())
        })?;

        let name = signal_name(signal);
        report(&format!("receives {name}"));
        Some(match timeout(grace_period, exit).await {
            Ok(Ok(Status::Signal(cause))) if cause == name => format!("is terminated by {name}"),
            Ok(status) => format!("stops on {name}: {}", status.ok()?),
            Err(_) => {
                let seconds = grace_period.as_secs_f64();
                format!("is killed, because it still runs {seconds} s after {name}")
            }
        })
    }
}

fn describe_discarded(mut files: Vec<PathBuf>) -> Option<String> {
    files.retain(|path| !path.iter().any(|name| name == "__pycache__"));
    let is_volatile =
        |path: &&PathBuf| VOLATILE_DIRS.iter().chain(&TEMP_DIRS).any(|dir| path.starts_with(dir));
    let (volatile, others): (Vec<_>, Vec<_>) = files.iter().partition(is_volatile);

    let named = others.iter().chain(&volatile).take(NAMED_FILES_MAX);
    let mut list = Vec::from_iter(named.map(|path| path.to_string_lossy())).join(", ");
    if files.len() > NAMED_FILES_MAX {
        list.push_str(&format!(" and {} more", files.len() - NAMED_FILES_MAX));
    }
    (!files.is_empty()).then(|| format!("loses the files outside its volumes: {list}"))
}
