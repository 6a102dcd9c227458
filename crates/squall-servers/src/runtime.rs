//! The thread that owns the machines and the clients' connections.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use serde_json::Value;
use squall_clients::Abilities;
use squall_machines::{Change, Exit, Launch, Links, Machines, Status};
use squall_node::ActorId;
use squall_terminal::exit::Failure;
use squall_terminal::out::{plain, remark};
use squall_workload::Workload;
use squall_world::{Finding, Line, Output, Plan};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::LocalSet;

use crate::host::Mailbox;
use crate::sessions::Sessions;
use crate::{ClusterFile, Knob, finding, startup};

/// The pause between two searches for traffic that bypasses the proxies.
const BYPASS_INTERVAL: Duration = Duration::from_secs(5);
/// How often to update the packet counts.
const TICK: Duration = Duration::from_secs(1);
/// The number of lines, and at most bytes, shown from the end of a log.
const TAIL_LINES: usize = 10;
const TAIL_BYTES: u64 = 8 << 10;

/// Everything that the runtime needs in order to start.
pub(crate) struct Setting {
    pub(crate) file: ClusterFile,
    pub(crate) knob: Knob,
    pub(crate) plan: Plan,
    pub(crate) workload: &'static Workload,
    pub(crate) logs: PathBuf,
    pub(crate) links: Links,
}

impl Setting {
    /// Returns a timeout from the plan, less a margin, so that the runtime's expires before the
    /// World's and can give the reason.
    pub(crate) fn timeout(&self, knob: &str) -> Duration {
        Duration::from_millis(self.plan.number_knob(knob).unwrap_or(1_000)) / 20 * 19
    }
}

/// A message from the World's thread.
#[derive(Debug)]
pub(crate) enum Order {
    Request {
        node: usize,
        client: String,
        body: Value,
    },
    Change(usize, Change),
    /// Closes a client's connections.
    Disconnect(String),
    /// The final requests follow.
    Final,
    Stop,
}

/// The result of a successful start.
pub(crate) struct Started {
    pub(crate) abilities: Abilities,
    /// The names and addresses of the nodes that other programs may connect to.
    pub(crate) addresses: Vec<(String, SocketAddr)>,
}

/// A cluster that serves clients.
pub(crate) struct Cluster {
    pub(crate) machines: Rc<Machines>,
    /// The servers of each node.
    pub(crate) launches: Vec<Vec<Launch>>,
    pub(crate) sessions: Sessions,
    /// The containers that have done their job, and are never started again.
    pub(crate) finished: BTreeSet<usize>,
}

/// Starts the cluster, reports the outcome to `started`, and executes orders until it is stopped.
/// Returns the node and description of any traffic that bypassed the proxies.
pub(crate) fn run(
    setting: Setting,
    mailboxes: Arc<[Mailbox]>,
    orders: UnboundedReceiver<Order>,
    started: &mpsc::Sender<Result<Started, Failure>>,
) -> Option<(String, String)> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let setting = Rc::new(setting);
    let bypass = LocalSet::new().block_on(&runtime, async {
        let (sender, mut exits) = unbounded_channel();
        match startup::start(&setting, &mailboxes, (sender, &mut exits)).await {
            Ok((cluster, abilities)) => {
                let nodes = cluster.machines.nodes().iter().filter(|_| setting.knob.keep_ports);
                let addresses = nodes
                    .filter_map(|it| {
                        Some((it.machine.name.clone(), (it.ip, it.machine.port?).into()))
                    })
                    .collect();
                started.send(Ok(Started { abilities, addresses })).ok();
                cluster.serve(&setting, &mailboxes, orders, exits).await
            }
            Err(failure) => started.send(Err(failure)).ok().and(None),
        }
    });
    runtime.shutdown_background();
    bypass
}

impl Cluster {
    async fn serve(
        mut self,
        setting: &Setting,
        mailboxes: &[Mailbox],
        mut orders: UnboundedReceiver<Order>,
        mut exits: UnboundedReceiver<Exit>,
    ) -> Option<(String, String)> {
        let mut running = vec![Some(0); mailboxes.len()];
        let mut ticks = tokio::time::interval(TICK);
        // With `--keep-ports`, connections from other programs are expected.
        let (machines, is_closed) = (Rc::clone(&self.machines), !setting.knob.keep_ports);
        tokio::task::spawn_local(async move {
            while is_closed && machines.find_bypass().await.is_none() {
                tokio::time::sleep(BYPASS_INTERVAL).await;
            }
        });
        loop {
            tokio::select! {
                order = orders.recv() => match order.unwrap_or(Order::Stop) {
                    Order::Request { node, client, body } => {
                        self.sessions.submit(node, client, body);
                    }
                    Order::Change(node, change) => {
                        self.change(node, change, &mut running[node]).await;
                    }
                    Order::Disconnect(client) => self.sessions.disconnect(&client),
                    Order::Final => {
                        for node in 0..running.len() {
                            self.machines.settle(node).await;
                        }
                        self.sessions.begin_final_phase();
                    }
                    Order::Stop => break,
                },
                Some(exit) = exits.recv() => {
                    if is_job_done(setting, &exit) {
                        self.finished.insert(exit.node);
                    } else if running[exit.node].take_if(|it| *it == exit.incarnation).is_some() {
                        self.report(setting, &exit, &mailboxes[exit.node]).await;
                    }
                }
                _ = ticks.tick() => mailboxes.iter().for_each(Mailbox::ring),
            }
        }
        let (node, what) = self.machines.find_bypass().await.filter(|_| is_closed)?;
        Some((self.machines.nodes()[node].machine.name.clone(), what))
    }

    async fn change(&self, node: usize, mut change: Change, running: &mut Option<u32>) {
        match &mut change {
            _ if self.finished.contains(&node) => return,
            Change::Start { incarnation, launches } => {
                *running = Some(*incarnation);
                launches.clone_from(&self.launches[node]);
            }
            Change::Kill { .. } => *running = None,
            Change::Pause | Change::Resume => {}
        }
        self.machines.change(node, change).await;
    }

    /// Reports that a server has exited on its own, and kills the rest of its node.
    async fn report(&self, setting: &Setting, exit: &Exit, mailbox: &Mailbox) {
        self.machines.change(exit.node, Change::Kill { loses_power: false }).await;
        self.machines.save_log(exit.node);
        let node = &self.machines.nodes()[exit.node];
        let what = format!("the server exited unexpectedly: {}", exit.status);
        // Such a run has no end at which to report it, and its clients see only closed connections.
        if setting.knob.keep_ports {
            let log = tail(&node.log);
            let lines: Vec<_> = log.lines().map(|line| format!("\n  {}", plain(line))).collect();
            let (name, status) = (&node.machine.name, &exit.status);
            remark(&format!("squall: {name} has crashed ({status}):{}", lines.concat()));
        }
        let help = "read the end of its log above; the rest is in node-logs";
        let found = finding("SQ06", node.machine.name.clone(), what, tail(&node.log), help);
        let (actor, status) = (actor(exit.node), exit.status.to_string());
        mailbox.put(Some(exit.incarnation), report(exit.node, found));
        mailbox.put(Some(exit.incarnation), Output::Exit { actor, status });
    }
}

/// Returns whether an exit is harmless: that of a helper, or of a container that has done its job.
pub(crate) fn is_job_done(setting: &Setting, exit: &Exit) -> bool {
    let node = &setting.file.nodes[exit.node];
    let is_job = setting.file.compose.is_some() && node.machine.port.is_none();
    node.is_helper || is_job && exit.status == Status::Code(0)
}

pub(crate) fn actor(node: usize) -> ActorId {
    ActorId(u32::try_from(node).expect("the number of nodes is limited"))
}

/// Returns the output that reports a finding about a node.
pub(crate) fn report(node: usize, finding: Finding) -> Output {
    Output::Line(Line { actor: actor(node), text: finding.what.clone(), finding: Some(finding) })
}

/// Returns the last lines of a log.
pub(crate) fn tail(path: &Path) -> String {
    let mut bytes = Vec::new();
    if let Ok(mut log) = File::open(path) {
        let length = log.metadata().map_or(0, |log| log.len());
        log.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES))).ok();
        log.take(TAIL_BYTES).read_to_end(&mut bytes).ok();
    }
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}
