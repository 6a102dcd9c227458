//! Tracks this member's clients, for states that need to know their identities and disconnects.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Instant, Node, PeerHint, Sender};

use super::{Group, Replicated};
use crate::message::Message;
use crate::record::{Departure, Event, Origin, RequestMode};
use crate::service::Service;
use crate::state::Owner;

/// Interval at which a departure is resent to the leader until it appears in the log.
const RESEND_INTERVAL: Duration = Duration::from_secs(1);
/// After this long without a message from a member, the leader treats its clients as disconnected.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(10);

/// The connected clients. Empty unless the state tracks owners.
#[derive(Clone, Debug)]
pub(super) struct Clients {
    /// See [`ClientPresence`](crate::presence::ClientPresence).
    era: u64,
    connected: SortedMap<ActorId, Client>,
    /// Disconnected clients, each with its last request ID and the time when the leader was
    /// notified.
    leaving: SortedMap<Owner, (u64, Option<Instant>)>,
    /// The leader to which `leaving` was last reported.
    notified_leader: Option<ActorId>,
    /// When the leader was last notified of a new era.
    era_announced_at: Option<Instant>,
    /// When this member last heard from each of the others. Used only while it leads.
    last_seen: SortedMap<ActorId, Instant>,
    /// The time of the last check for silent members.
    last_expiry_check: Instant,
}

#[derive(Clone, Copy, Debug)]
struct Client {
    first_request_id: u64,
    last_request_id: u64,
    /// Whether the client has sent a command.
    has_written: bool,
}

/// Returns the name that identifies a client on all members.
pub(crate) fn global_client_name<N: Node>(ctx: &Ctx<'_, N>, actor: ActorId) -> String {
    ctx.name(actor).map_or_else(|| format!("{actor:?}"), String::from)
}

impl Clients {
    pub(super) const fn new(incarnation: u32, now: Instant) -> Self {
        Self {
            era: (incarnation as u64) << 32,
            connected: SortedMap::new(),
            leaving: SortedMap::new(),
            notified_leader: None,
            era_announced_at: None,
            last_seen: SortedMap::new(),
            last_expiry_check: now,
        }
    }

    /// Returns the origin to attach to a request from one of this member's clients.
    pub(super) const fn origin(&self, member: ActorId, mode: RequestMode) -> Origin {
        Origin { member, era: self.era, mode }
    }

    /// Returns whether a client has disconnected, and the state has yet to be notified.
    pub(super) fn has_pending_departures(&self) -> bool {
        !self.leaving.is_empty()
    }

    /// Records a request from a client. Returns the ID of the client's first request.
    pub(super) fn record_request(&mut self, from: Sender) -> u64 {
        let number = from.msg_id.unwrap_or(0);
        let new = Client { first_request_id: number, last_request_id: number, has_written: false };
        let client = self.connected.entry(from.actor).or_insert(new);
        client.last_request_id = client.last_request_id.max(number);
        client.first_request_id
    }

    /// Records that a client has sent a command, so that the state is notified when it disconnects.
    pub(super) fn record_write(&mut self, actor: ActorId) {
        if let Some(client) = self.connected.get_mut(&actor) {
            client.has_written = true;
        }
    }
}

impl<S: Service> Group<S> {
    /// Cancels a departed client's blocking requests. If it had a connection, the state is
    /// notified.
    pub(super) fn on_client_disconnected(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        actor: ActorId,
        hint: PeerHint,
    ) {
        self.blocking.cancel_for_client(actor, ctx.now());
        self.mark_queued_requests_closed(actor, hint);
        let Some(client) = self.clients.connected.remove(&actor) else { return };
        if client.has_written && hint != PeerHint::Left {
            let owner =
                Owner { client: global_client_name(ctx, actor), first: client.first_request_id };
            self.clients.leaving.insert(owner, (client.last_request_id, None));
        }
    }

    /// Records that a message has arrived from `member`.
    pub(super) fn record_member_contact(&mut self, member: ActorId, now: Instant) {
        self.clients.last_seen.insert(member, now);
    }

    /// Reports departures to the leader, repeating each until it appears in the log.
    pub(super) fn report_departures(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, is_once: bool) {
        let (me, now) = (ctx.me(), ctx.now());
        let first = self.state.presence.current_era(me);
        if first > self.clients.era {
            ctx.reached("replica: a member learns that its clients were expired");
            // The state treats clients that are still connected as new ones.
            (self.clients.era, self.clients.connected) = (first, SortedMap::new());
        }
        let Some(leader) = self.leader(me) else { return };
        let is_due =
            |sent_at: Option<Instant>| sent_at.is_none_or(|at| now.since(at) >= RESEND_INTERVAL);
        let mut departures = Vec::new();
        if first < self.clients.era && is_due(self.clients.era_announced_at) {
            self.clients.era_announced_at = Some(now);
            departures.push(Departure::Era { member: me, era: self.clients.era - 1 });
        }
        // A leader that is handing over drops proposals, so its successor is notified at once.
        // Built-in nodes wait instead, so that their saved runs replay unchanged.
        let is_new_leader = is_once && self.clients.notified_leader.replace(leader) != Some(leader);
        for (owner, (last, sent_at)) in &mut self.clients.leaving {
            if is_new_leader || is_due(*sent_at) {
                *sent_at = Some(now);
                departures.push(Departure::Client {
                    member: me,
                    owner: owner.clone(),
                    last: *last,
                });
            }
        }
        for departure in departures {
            if leader == me {
                self.propose_departure(ctx, departure);
            } else {
                ctx.send(leader, &Message::Departure(departure));
            }
        }
        if leader == me && now.since(self.clients.last_expiry_check) >= RESEND_INTERVAL {
            self.expire_clients_of_unresponsive_members(ctx);
        }
    }

    /// Proposes a departure. If that fails, the reporting member sends it again.
    pub(super) fn propose_departure(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        departure: Departure,
    ) {
        self.propose_event(ctx, &Event::Departure(departure)).ok();
    }

    /// Stops reporting a departure once it is in the log.
    pub(super) fn on_departure_logged(&mut self, owner: &Owner) {
        self.clients.leaving.remove(owner);
    }

    /// Proposes the departure of all clients of members that have been silent for too long.
    fn expire_clients_of_unresponsive_members(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let (me, now) = (ctx.me(), ctx.now());
        // A new leader restarts the silence timers, since it has not yet heard from anyone.
        let is_fresh =
            now.since(self.clients.last_expiry_check) >= RESEND_INTERVAL.saturating_mul(3);
        self.clients.last_expiry_check = now;
        if is_fresh {
            self.clients.last_seen.clear();
        }
        let with_clients: Vec<_> = self.state.presence.members().collect();
        for (member, era) in with_clients {
            let seen_at = *self.clients.last_seen.entry(member).or_insert(now);
            if member != me && now.since(seen_at) >= MEMBER_TIMEOUT {
                ctx.reached("replica: a leader expires the clients of an unresponsive member");
                self.propose_departure(ctx, Departure::Era { member, era });
                self.clients.last_seen.insert(member, now);
            }
        }
    }
}
