//! Faults that are administrative commands, which the cluster file's client sends.
//!
//! A command is repeated until it is acknowledged, so it may outlast its fault. It does not use its
//! node's queue, where it would delay a kill or a restart.

use std::cell::Cell;
use std::fs::File;
use std::io::Write;
use std::rc::Rc;
use std::time::Duration;

use squall_clients::{MALFORMED_REPLY_CODE, PROBE_CLIENT};
use squall_collections::SortedMap;
use squall_world::faults::FaultKind;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::FaultEffects;
use crate::file::{FaultCommand, Script};
use crate::logs::Logs;
use crate::placeholders;
use crate::sessions::{Connector, timeout_refusal};

/// The time that a node has for its reply. The next node is tried after it.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(2_500);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// A command that is still unacknowledged after this long has failed, unless a fault delayed it.
const COMPLETION_TIME_MAX: Duration = Duration::from_secs(5);
/// Other faults may delay a command for this long after their end.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(15);

/// The commands of a run, by the id of their event and by their node.
#[derive(Default)]
pub(crate) struct SentCommands {
    running: SortedMap<(u64, usize), Running>,
    healed_at: Option<Instant>,
}

struct Running {
    delivery: Rc<Delivery>,
    task: JoinHandle<()>,
    /// Signals the end of the fault.
    end: Option<oneshot::Sender<()>>,
}

/// Sends both halves of one fault.
struct Delivery {
    connector: Connector,
    logs: Rc<Logs>,
    effects: FaultEffects,
    id: u64,
    node: usize,
    /// The text of the command that has yet to be acknowledged, and the time of its first attempt.
    pending: Cell<Option<(String, Instant)>>,
}

impl SentCommands {
    pub(super) fn begin(
        &mut self,
        connector: &Connector,
        logs: &Rc<Logs>,
        (id, node): (u64, usize),
        command: &FaultCommand,
    ) {
        let delivery = Rc::new(Delivery {
            connector: connector.clone(),
            logs: Rc::clone(logs),
            effects: connector.lost_responses.effects.clone(),
            id,
            node,
            pending: Cell::new(None),
        });
        let (end, has_ended) = oneshot::channel();
        let halves = (command.begin.clone(), command.end.clone());
        let task = spawn_local(Rc::clone(&delivery).run(halves, has_ended));
        self.running.insert((id, node), Running { delivery, task, end: Some(end) });
    }

    pub(super) fn end(&mut self, id: u64, node: usize) {
        let running = self.running.get_mut(&(id, node));
        if let Some(end) = running.and_then(|running| running.end.take()) {
            end.send(()).ok();
        }
    }

    pub(crate) fn record_end_of_faults(&mut self) {
        self.healed_at = Some(Instant::now());
    }

    /// Stops repeating the commands that have not been acknowledged.
    pub(crate) fn abandon(&mut self) {
        let is_recovering = self.healed_at.is_none_or(|time| time.elapsed() < RECOVERY_TIME_MAX);
        for Running { delivery, task, .. } in std::mem::take(&mut self.running).into_values() {
            task.abort();
            let Some((text, since)) = delivery.pending.take() else { continue };
            delivery.report(&format!("{text} was not acknowledged before the final requests"));

            let events = &delivery.connector.config.plan.events;
            let has_other_faults = events.iter().any(|event| event.kind != FaultKind::Command);
            let may_be_delayed = has_other_faults && is_recovering;
            if since.elapsed() >= COMPLETION_TIME_MAX && !may_be_delayed {
                delivery.effects.record_failure(delivery.id);
            }
        }
    }
}

impl Delivery {
    async fn run(
        self: Rc<Self>,
        (begin, end): (Script, Option<Script>),
        has_ended: oneshot::Receiver<()>,
    ) {
        self.send(&begin).await;
        if let Some(end) = end
            && has_ended.await.is_ok()
        {
            self.send(&end).await;
        }
    }

    async fn send(&self, script: &Script) {
        let Connector { config, machines, .. } = &self.connector;
        let place = (machines.client_machine(), self.node);
        let failure = match placeholders::expand(script, &config.file, machines, place) {
            Ok(text) => self.repeat_until_acknowledged(&text).await,
            Err(error) => Some(error.text),
        };

        self.pending.set(None);
        if let Some(failure) = failure {
            self.effects.record_failure(self.id);
            self.report(&format!("the command failed: {failure}"));
        }
    }

    /// Tries the nodes in turn, starting with the fault's. Returns the error if one rejects it.
    async fn repeat_until_acknowledged(&self, text: &str) -> Option<String> {
        self.pending.set(Some((text.to_owned(), Instant::now())));
        self.report(&format!("squall sends {text}"));

        let words: Vec<_> = text.split_whitespace().collect();
        let nodes = self.connector.client_facing_nodes();
        let first = nodes.iter().position(|node| *node == self.node).unwrap_or(0);
        for &node in nodes.iter().cycle().skip(first) {
            let name = &self.connector.config.plan.nodes[node];
            let mut session = self.connector.new_session(node, PROBE_CLIENT);
            let reply = timeout(ATTEMPT_TIMEOUT, session.send_admin_command(&words)).await;
            match reply.unwrap_or_else(|_| Err(timeout_refusal())) {
                Ok(()) => {
                    self.report(&format!("{name} acknowledged {text}"));
                    return None;
                }
                Err(error) if error.code == MALFORMED_REPLY_CODE => return Some(error.text),
                Err(error) => self.log(&format!("{text} on {name}: {}", error.text)),
            }
            sleep(RETRY_INTERVAL).await;
        }
        Some("no node has a port for clients".to_owned())
    }

    /// Adds a line to the trace, to the node's log and to the log of commands.
    fn report(&self, text: &str) {
        self.logs.append_marker(self.node, text);
        self.logs.add_line_to_trace(self.node, text);
        self.log(text);
    }

    fn log(&self, text: &str) {
        let path = self.connector.config.command_log();
        let log = File::options().create(true).append(true).open(path);
        log.and_then(|mut log| writeln!(log, "{text}")).ok();
    }
}
