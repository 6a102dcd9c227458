//! Tracks this member's clients, for states that need to know their identities and disconnects.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use squall_node::{ActorId, Ctx, Duration, Instant, Node, PeerHint, Sender};

use super::{Group, Replicated};
use crate::message::Message;
use crate::record::{Departure, Event, Seat, Turn};
use crate::service::Service;
use crate::state::Owner;

/// Interval at which a departure is resent to the leader until it appears in the log.
const REPEAT_AFTER: Duration = Duration::from_secs(1);
/// After this long without a message from a member, the leader treats its clients as disconnected.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The connected clients. Empty unless the state tracks owners.
#[derive(Clone, Debug)]
pub(super) struct Clients {
    /// See [`Presence`](crate::presence::Presence).
    era: u64,
    there: BTreeMap<ActorId, Client>,
    /// Disconnected clients, each with its last request ID and the time when the leader was
    /// notified.
    leaving: BTreeMap<Owner, (u64, Option<Instant>)>,
    /// When the leader was last notified of a new era.
    era_announced_at: Option<Instant>,
    /// When this member last heard from each of the others. Used only while it leads.
    heard: BTreeMap<ActorId, Instant>,
    /// The time of the last check for silent members.
    looked: Instant,
}

#[derive(Clone, Copy, Debug)]
struct Client {
    first: u64,
    last: u64,
    /// Whether the client has sent a command.
    has_changed: bool,
}

/// Returns the name that identifies a client on all members.
pub(crate) fn name<N: Node>(ctx: &Ctx<'_, N>, actor: ActorId) -> String {
    ctx.name(actor).map_or_else(|| format!("{actor:?}"), String::from)
}

impl Clients {
    pub(super) const fn new(incarnation: u32, now: Instant) -> Self {
        Self {
            era: (incarnation as u64) << 32,
            there: BTreeMap::new(),
            leaving: BTreeMap::new(),
            era_announced_at: None,
            heard: BTreeMap::new(),
            looked: now,
        }
    }

    /// Returns the origin to attach to a request from one of this member's clients.
    pub(super) const fn seat(&self, member: ActorId, turn: Turn) -> Seat {
        Seat { member, era: self.era, turn }
    }

    /// Records a request from a client. Returns the ID of the client's first request.
    pub(super) fn meet(&mut self, from: Sender) -> u64 {
        let number = from.msg_id.unwrap_or(0);
        let new = Client { first: number, last: number, has_changed: false };
        let client = self.there.entry(from.actor).or_insert(new);
        client.last = client.last.max(number);
        client.first
    }

    /// Records that a client has sent a command, so that the state is notified when it disconnects.
    pub(super) fn changes(&mut self, actor: ActorId) {
        if let Some(client) = self.there.get_mut(&actor) {
            client.has_changed = true;
        }
    }
}

impl<S: Service> Group<S> {
    /// Cancels a departed client's blocking requests. If it had a connection, the state is
    /// notified.
    pub(super) fn client_gone(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        actor: ActorId,
        hint: PeerHint,
    ) {
        self.waits.leave(actor, ctx.now());
        let Some(client) = self.clients.there.remove(&actor) else { return };
        if client.has_changed && hint != PeerHint::Left {
            let owner = Owner { client: name(ctx, actor), first: client.first };
            self.clients.leaving.insert(owner, (client.last, None));
        }
    }

    /// Records that a message has arrived from `member`.
    pub(super) fn hear(&mut self, member: ActorId, now: Instant) {
        self.clients.heard.insert(member, now);
    }

    /// Reports departures to the leader, repeating each until it appears in the log.
    pub(super) fn report_departures(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let (me, now) = (ctx.me(), ctx.now());
        let first = self.state.presence.era_of(me);
        if first > self.clients.era {
            ctx.reached("replica: a member learns that its clients were expired");
            // The state treats clients that are still connected as new ones.
            (self.clients.era, self.clients.there) = (first, BTreeMap::new());
        }
        let Some(leader) = self.leader(me) else { return };
        let is_due = |told: Option<Instant>| told.is_none_or(|at| now.since(at) >= REPEAT_AFTER);
        let mut departures = Vec::new();
        if first < self.clients.era && is_due(self.clients.era_announced_at) {
            self.clients.era_announced_at = Some(now);
            departures.push(Departure::Era { member: me, era: self.clients.era - 1 });
        }
        for (owner, (last, told)) in &mut self.clients.leaving {
            if is_due(*told) {
                *told = Some(now);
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
        if leader == me && now.since(self.clients.looked) >= REPEAT_AFTER {
            self.expire_silent_members(ctx);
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
    pub(super) fn has_left(&mut self, owner: &Owner) {
        self.clients.leaving.remove(owner);
    }

    /// Proposes the departure of all clients of members that have been silent for too long.
    fn expire_silent_members(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let (me, now) = (ctx.me(), ctx.now());
        // A new leader restarts the silence timers, since it has not yet heard from anyone.
        let is_fresh = now.since(self.clients.looked) >= REPEAT_AFTER.times(3);
        self.clients.looked = now;
        if is_fresh {
            self.clients.heard.clear();
        }
        let with_clients: Vec<_> = self.state.presence.members().collect();
        for (member, era) in with_clients {
            let heard = *self.clients.heard.entry(member).or_insert(now);
            if member != me && now.since(heard) >= SILENCE_MAX {
                ctx.reached("replica: a leader expires the clients of an unresponsive member");
                self.propose_departure(ctx, Departure::Era { member, era });
                self.clients.heard.insert(member, now);
            }
        }
    }
}
