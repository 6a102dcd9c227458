//! A planned stop: the member takes no new requests, hands over, and finishes the ones that it has.

use squall_node::liveness::Drain;
use squall_node::{ActorId, Duration, Instant};

use super::Runtime;
use super::connections::ConnectionRole;
use crate::client::ConnectionStage;

/// The member exits after this long, even with unfinished work. Docker allows 10 s by default.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(5);
/// Clients are disconnected after this long in any case, which leaves time to release their jobs.
const CLIENT_TIME_MAX: Duration = Duration::from_millis(4_500);
/// The interval at which the member checks the work of other threads.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The interval at which long polls are ended. Their handlers may start new ones at once.
const EXPIRY_INTERVAL: Duration = Duration::from_millis(100);
/// The time that clients get to receive their last responses. Closing a socket with unread input
/// resets the connection, which discards the output that the kernel has not sent.
const LINGER_TIME: Duration = Duration::from_millis(100);

const UNFINISHED_MESSAGE: &str = "stopping with unfinished requests or an incomplete handover";

#[derive(Clone, Copy, Debug)]
pub(super) struct StopTimes {
    started_at: Instant,
    next_expiry: Instant,
    /// When the member first had no more work for its own connections.
    done_at: Option<Instant>,
}

impl Runtime<'_> {
    /// Takes a step toward stopping. Returns whether the member may exit.
    pub(super) fn drain(&mut self) -> bool {
        let now = self.now();
        let mut drain = Drain::default();
        let mut times = self.stopping.unwrap_or_else(|| {
            self.refuse_new_requests();
            self.peers.heartbeats.due = now;
            StopTimes { started_at: now, next_expiry: now, done_at: None }
        });
        if now >= times.next_expiry {
            times.next_expiry = now + EXPIRY_INTERVAL;
            drain.pollers = self.callers.actors();
        }

        for (index, member) in (0..self.peers.links.len()).zip((0..).map(ActorId)) {
            if index != self.options.me && self.is_responsive(index, now) {
                drain.reachable.push(member);
                if !self.peers.heartbeats.is_stopping(index) {
                    drain.successors.push(member);
                }
            }
        }
        let has_unsent_effects = !self.effects.list.is_empty();
        self.handle_control_request(&mut drain);

        let is_node_done = !drain.is_handing_over
            && !self.has_waiting_clients(drain.has_requests || has_unsent_effects);
        let has_lingered =
            is_node_done && now.since(*times.done_at.get_or_insert(now)) >= LINGER_TIME;
        self.stopping = Some(times);

        // The node must see its clients leave, or their reserved jobs would wait until this member
        // is presumed dead. It reports that work in the next step.
        let elapsed = now.since(times.started_at);
        let has_clients = !self.inbound.by_actor.is_empty();
        if has_clients && (has_lingered || elapsed >= CLIENT_TIME_MAX) {
            if !is_node_done {
                self.log(UNFINISHED_MESSAGE.to_owned());
            }
            self.disconnect_clients();
        }

        let are_servers_idle = self.handles.drain_servers.is_none_or(|is_idle| is_idle());
        let is_done = is_node_done && are_servers_idle && !has_clients;
        let is_late = elapsed >= DRAIN_TIME_MAX;
        if is_late && !is_done {
            self.log(UNFINISHED_MESSAGE.to_owned());
        }
        is_done || is_late
    }

    fn disconnect_clients(&mut self) {
        let tokens: Vec<_> = self.inbound.by_actor.values().copied().collect();
        for token in tokens {
            self.disconnect(token);
        }
    }

    /// Closes the listener, and each connection once its accepted requests are answered.
    fn refuse_new_requests(&mut self) {
        self.client_listener = None;
        self.second_client_listener = None;
        for (token, inbound) in &mut self.inbound.connections {
            if let ConnectionRole::Client(client) = &mut inbound.role
                && client.stage != ConnectionStage::Draining
            {
                client.stage = ConnectionStage::Closing;
                self.inbound.needs_flush.insert(*token);
            }
        }
    }

    /// While the node is not working on any request, the unanswered ones are blocking requests.
    fn has_waiting_clients(&self, is_node_working: bool) -> bool {
        self.inbound.connections.values().any(|inbound| match &inbound.role {
            ConnectionRole::Client(client) if is_node_working => {
                !client.all_responses_sent(&inbound.connection)
            }
            ConnectionRole::Client(client) => {
                !client.is_subscriber && inbound.connection.unsent_bytes() > 0
            }
            _ => false,
        })
    }
}
