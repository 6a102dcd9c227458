//! The path of a message, with one hook at send and one at delivery.

use std::borrow::Cow;

use squall_history::trace::{Kind, Line, Role};
use squall_node::{ActorId, Form, Lineage, Outgoing};
use xxhash_rust::xxh3::xxh3_64;

use super::message_faults::{BlockedSender, MessageFault};
use super::write_faults::WriteWatch;
use super::{Actor, End, Event, HistoryRecord, Observation, RecordKind, State, World};
use crate::Envelope;
use crate::edit::{Edit, OutgoingMessage};
use crate::envelope::{Symbol, SymbolTable};
use crate::host::{Finding, HostInput, Progress};
use crate::journal::{ActorFragments, SendRecord};
use crate::latency::Latency;
use crate::queue::Slot;
use crate::trigger::TriggerEvent;

/// The key in [`Report::marks`](crate::Report::marks) that counts the messages dropped by
/// partitions. It is absent if no partition began.
pub const CUT_MESSAGES: &str = "messages cut by partitions";
/// The reason given in the trace for a message that a partition dropped.
const PARTITION_REASON: &str = "cut";

/// Maximum number of delivery delays that are recorded.
const DELAY_SAMPLES_MAX: usize = 1 << 20;

/// Message counts for a group of actors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The number of messages sent.
    pub send: u64,
    /// The number of messages delivered.
    pub recv: u64,
    /// The number of distinct messages.
    pub msg: u64,
}

/// The message counts of a run: in total, to or from clients, and between servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Net {
    /// All messages.
    pub all: Counts,
    /// Messages from or to a client.
    pub clients: Counts,
    /// Messages between servers, including services.
    pub servers: Counts,
    /// Messages without a valid recipient.
    pub undeliverable: u64,
}

/// The state of the network.
#[derive(Clone, Debug)]
pub(super) struct Network {
    seed: u64,
    latency: Latency,
    message_count: u64,
    pub(super) symbols: SymbolTable,
    links: Vec<Link>,
    /// The link index for each sender and recipient. Among a thousand actors, most pairs never
    /// communicate and have [`NO_LINK`].
    link_indexes: Vec<Vec<LinkIndex>>,
    /// The total size of the bodies of in-flight messages.
    pub(super) body_bytes: usize,
    pub(super) counts: Net,
    /// The active per-message faults.
    pub(super) message_faults: Vec<MessageFault>,
    /// The nodes with a late request in flight. It may outlast its fault.
    pub(super) blocked_senders: Vec<BlockedSender>,
    /// The delays of the duplicates to be made of the message that is being posted.
    pub(super) duplicate_delays: Vec<u64>,
    /// The id of the latest message that was delayed or edited, and the `why` of its trace line.
    last_disturbed: Option<(u64, &'static str)>,
    /// The messages that a scheduler has dropped while they were in flight.
    pub(super) dropped_ids: Vec<u64>,
    pub(super) late_ns: Vec<u64>,
    records_lateness: bool,
    /// The trace text for a recipient that does not exist.
    unknown_recipient: ActorFragments,
    /// The stdout line numbers of the message being posted and the message being delivered; 0 if
    /// none.
    pub(super) posted_line: u32,
    pub(super) delivered_line: u32,
}

/// The index of a link in the list of all links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LinkIndex(u32);

const NO_LINK: LinkIndex = LinkIndex(u32::MAX);

/// The kind of route that a message takes, which determines its latency and how it is counted. If
/// the two ends differ, the greater value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    /// Between servers, including services.
    Servers,
    /// Between a node and a service on its own machine. The message bypasses the network and takes
    /// no time.
    Local,
    /// To or from a client. The message takes no time.
    Client,
}

/// The state of a message that has been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeliveryState {
    /// The message is in flight.
    InFlight,
    /// The message has arrived and is waiting for its busy recipient.
    Arrived,
    /// The recipient is spending its service time on the message.
    InService,
    /// The message will be dropped when it is due for delivery.
    PendingDrop,
}

/// The metadata that the network assigns to a message when it is sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct SendMetadata {
    pub(super) id: u64,
    pub(super) src: ActorId,
    pub(super) link: LinkIndex,
    pub(super) name: Symbol,
    /// The number of earlier messages with this name on the directed link.
    pub(super) k: u64,
    /// The event whose step sent the message, or `None` for unsolicited process output. Never
    /// hashed.
    cause: Option<u64>,
}

/// A directed link between two actors.
#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    sent_counts: Vec<(Symbol, u64)>,
    in_flight: u32,
    pub(super) cuts: u32,
}

impl Network {
    pub(super) fn new(seed: u64, latency: Latency) -> Self {
        Self {
            seed,
            latency,
            message_count: 0,
            symbols: SymbolTable::default(),
            links: Vec::new(),
            link_indexes: Vec::new(),
            body_bytes: 0,
            counts: Net::default(),
            message_faults: Vec::new(),
            blocked_senders: Vec::new(),
            duplicate_delays: Vec::new(),
            last_disturbed: None,
            dropped_ids: Vec::new(),
            late_ns: Vec::new(),
            records_lateness: false,
            unknown_recipient: ActorFragments::new("?"),
            posted_line: 0,
            delivered_line: 0,
        }
    }

    /// Returns the link from `src` to `dest`, creating it if necessary.
    pub(super) fn link(&mut self, src: ActorId, dest: ActorId) -> &mut Link {
        let place = self.link_index(src, dest);
        self.link_at(place)
    }

    #[inline(always)]
    fn link_at(&mut self, place: LinkIndex) -> &mut Link {
        &mut self.links[place.0 as usize]
    }

    #[inline(always)]
    fn link_index(&mut self, src: ActorId, dest: ActorId) -> LinkIndex {
        match self.link_indexes.get(src.index()).and_then(|places| places.get(dest.index())) {
            Some(&place) if place != NO_LINK => place,
            _ => self.add_link(src, dest),
        }
    }

    #[cold]
    fn add_link(&mut self, src: ActorId, dest: ActorId) -> LinkIndex {
        let place = LinkIndex(u32::try_from(self.links.len()).expect("fewer than 2^32 links"));
        self.links.push(Link::default());
        if self.link_indexes.len() <= src.index() {
            self.link_indexes.resize_with(src.index() + 1, Vec::new);
        }
        let places = &mut self.link_indexes[src.index()];
        if places.len() <= dest.index() {
            places.resize(dest.index() + 1, NO_LINK);
        }
        places[dest.index()] = place;
        place
    }

    /// Returns `true` if any message has been sent from `src` to `dest`.
    pub(super) fn has_sent(&mut self, src: ActorId, dest: ActorId) -> bool {
        !self.link(src, dest).sent_counts.is_empty()
    }

    /// Returns `true` if a message with this name has been sent from `src` to `dest`.
    pub(super) fn has_sent_message_type(
        &mut self,
        src: ActorId,
        dest: ActorId,
        name: &str,
    ) -> bool {
        let name = self.symbols.intern_cached(&Cow::Owned(name.to_owned()));
        self.link(src, dest).sent_counts.iter().any(|(carried, _)| *carried == name)
    }

    /// Returns the number of messages with this name on each link between actors that satisfy
    /// `is_one`. Links without such messages are omitted.
    pub(super) fn sent_counts_between(
        &self,
        name: Symbol,
        is_one: impl Fn(ActorId) -> bool,
    ) -> Vec<u64> {
        let is_at = |place: usize| u32::try_from(place).is_ok_and(|place| is_one(ActorId(place)));
        let senders = self.link_indexes.iter().enumerate().filter(|(src, _)| is_at(*src));
        let places = senders.flat_map(|(_, places)| places.iter().enumerate());
        let places = places.filter(|(dest, place)| is_at(*dest) && **place != NO_LINK);
        let of_name = |place: &LinkIndex| {
            let carried = &self.links[place.0 as usize].sent_counts;
            carried.iter().find(|(carried, _)| *carried == name).map(|(_, before)| before + 1)
        };
        places.filter_map(|(_, place)| of_name(place)).collect()
    }

    /// Records how late a delivery was. In virtual time, deliveries are never late.
    #[inline(always)]
    pub(super) fn record_excess_delay(&mut self, excess_ns: u64) {
        self.records_lateness |= excess_ns > 0;
        if self.records_lateness && self.late_ns.len() < DELAY_SAMPLES_MAX {
            self.late_ns.push(excess_ns);
        }
    }

    /// Returns the latency of a message in the absence of faults.
    #[inline(always)]
    fn base_latency(&self, route: Route, lineage: Lineage) -> u64 {
        if route == Route::Servers { self.latency.draw(self.seed, lineage) } else { 0 }
    }

    /// The delivery hook. Returns the reason for dropping a message that is due, if any: a cut or
    /// an edit of the plan. Messages from a node to itself are never cut.
    #[inline(always)]
    fn run_delivery_hook(
        &mut self,
        (link, id): (LinkIndex, u64),
        transit: DeliveryState,
        is_own: bool,
    ) -> Option<&'static str> {
        if matches!(transit, DeliveryState::Arrived | DeliveryState::InService) {
            return None;
        }
        let is_dropped = !self.dropped_ids.is_empty() && self.dropped_ids.contains(&id);
        let link = self.link_at(link);
        link.in_flight = link.in_flight.saturating_sub(1);
        if transit == DeliveryState::PendingDrop || is_dropped {
            return Some("drop");
        }
        (link.cuts > 0 && !is_own).then_some(PARTITION_REASON)
    }

    /// Removes the per-message fault of this plan event.
    pub(super) fn end_message_fault(&mut self, event: u64) {
        self.message_faults.retain(|fault| fault.event != event);
        self.duplicate_delays.clear();
    }

    /// Counts a new message, and returns its id.
    #[inline(always)]
    fn record_sent_message(&mut self, route: Route) -> u64 {
        self.update_counts(route, |counts| {
            counts.send += 1;
            counts.msg += 1;
        });
        self.message_count += 1;
        self.message_count - 1
    }

    fn update_counts(&mut self, route: Route, of: impl Fn(&mut Counts)) {
        let counts = match route {
            Route::Client => &mut self.counts.clients,
            Route::Servers => &mut self.counts.servers,
            Route::Local => return,
        };
        of(counts);
        of(&mut self.counts.all);
    }
}

impl Link {
    /// Counts a message and returns the number of earlier messages with this name on the link.
    fn count_message(&mut self, name: Symbol) -> u64 {
        match self.sent_counts.iter_mut().find(|(symbol, _)| *symbol == name) {
            Some((_, count)) => {
                *count += 1;
                *count
            }
            None => {
                self.sent_counts.push((name, 0));
                0
            }
        }
    }
}

impl World {
    /// Sends a message, taking its body.
    #[inline(always)]
    pub(super) fn send_message(
        &mut self,
        src: ActorId,
        message: &mut Outgoing,
        cause: Option<u64>,
    ) {
        if self.twins.pair_count() == 0 {
            self.send_to_actor(src, message, cause);
        } else {
            self.send_with_twins(src, message, cause);
        }
    }

    /// Sends a message to exactly the actor that it names.
    pub(super) fn send_to_actor(
        &mut self,
        src: ActorId,
        message: &mut Outgoing,
        cause: Option<u64>,
    ) {
        let name = self.network.symbols.intern_cached(&message.name);
        let dest = message.to;
        let to = self.actors.get(dest.index());
        let route = self.route(src, to);
        // The fault injector has no host, so it cannot receive messages.
        let is_known = to.is_some_and(|to| to.host.is_some() && to.state != State::Gone);
        let id = self.network.record_sent_message(route);
        let link_queue_max = self.bounds.link_queue_max;
        let place = self.network.link_index(src, dest);
        let link = self.network.link_at(place);
        let k = link.count_message(name);
        let is_full = is_known && link.in_flight >= link_queue_max;
        link.in_flight += u32::from(is_known && !is_full);
        let departure = || SendMetadata { id, src, link: place, name, k, cause };
        let ends = u64::from(dest.0) << 32 | u64::from(src.0);
        if route == Route::Servers {
            self.monitor_message_storm(src, name, k);
        }
        let (name_hash, body_hash) = (self.network.symbols.hash(name), xxh3_64(&message.body));
        self.hash.update_three_words([ends, name_hash, body_hash]);
        let mut delay = self.network.base_latency(route, message.lineage);
        let (is_struck, mut is_dropped) = (self.has_send_hook(), false);
        if is_struck {
            (delay, is_dropped) = self.run_send_hook(departure(), message, delay);
            if self.intercept_for_late_delivery(departure(), message, route) {
                return;
            }
        }
        let due = self.now.saturating_add(delay);
        let sent = self.journal.next_line_number();
        let fate = if is_known { is_dropped.then_some("drop") } else { Some("nowhere") };
        self.trace_send((departure(), 0), message, (due, fate));
        if self.triggers.is_armed() {
            self.match_message_triggers(src, dest, name, sent, true);
        }
        if !is_known {
            self.network.counts.undeliverable += 1;
        } else if is_dropped {
            self.network.link_at(place).in_flight -= u32::from(!is_full);
        } else if is_full {
            self.record_lost_message((dest, id), sent, "queue");
        } else {
            if is_struck && !self.network.duplicate_delays.is_empty() {
                self.send_duplicates(departure(), message, route);
            }
            self.network.body_bytes += message.body.len();
            let line_no = self.network.posted_line;
            if is_struck
                && let Some(touches) = self.match_timed_edits(departure(), message.to, (sent, due))
            {
                return self.send_with_timed_edits(departure(), message, route, touches);
            }
            self.queue.push_with(due, || Event::Deliver {
                envelope: Envelope {
                    id,
                    src,
                    dest,
                    lineage: message.lineage,
                    msg_id: message.msg_id,
                    in_reply_to: message.in_reply_to,
                    name,
                    form: message.form,
                    body: std::mem::take(&mut message.body),
                },
                sent,
                route,
                transit: DeliveryState::InFlight,
                link: place,
                line_no,
            });
        }
    }

    /// Returns whether any fault, edit or scheduler needs to see the messages that are sent.
    #[inline(always)]
    fn has_send_hook(&self) -> bool {
        !self.plan.edits.is_empty()
            || !self.network.message_faults.is_empty()
            || !self.network.blocked_senders.is_empty()
            || !self.late_deliveries.planned.is_empty()
            || self.observations.is_some()
    }

    /// Shows a message to the scheduler. Returns `true` if the plan delivers it late instead of as
    /// usual, in which case it has left its link.
    #[cold]
    fn intercept_for_late_delivery(
        &mut self,
        departure: SendMetadata,
        message: &Outgoing,
        route: Route,
    ) -> bool {
        let SendMetadata { id, src: from, name, k, .. } = departure;
        if route != Route::Local {
            self.record_observation(|| Observation::Sent { id, from, to: message.to, name, k });
        }
        let Some(due) = self.retain_for_late_delivery(departure, message) else { return false };
        self.network.last_disturbed = Some((id, "edit"));
        self.trace_send((departure, 0), message, (due, None));
        let link = self.network.link_at(departure.link);
        link.in_flight = link.in_flight.saturating_sub(1);
        true
    }

    /// Schedules the duplicates of a message. Each has its own lineage, so handling it yields
    /// different draws than the original.
    #[cold]
    pub(super) fn send_duplicates(
        &mut self,
        departure: SendMetadata,
        message: &Outgoing,
        route: Route,
    ) {
        let (src, dest) = (departure.src, message.to);
        for (copy, delay) in (1..).zip(std::mem::take(&mut self.network.duplicate_delays)) {
            let due = self.now.saturating_add(delay);
            let sent = self.journal.next_line_number();
            self.trace_send((departure, copy), message, (due, None));
            let link = departure.link;
            self.network.link_at(link).in_flight += 1;
            self.network.body_bytes += message.body.len();
            let envelope = Envelope {
                id: departure.id,
                src,
                dest,
                lineage: message.lineage.child(copy),
                msg_id: message.msg_id,
                in_reply_to: message.in_reply_to,
                name: departure.name,
                form: message.form,
                body: message.body.clone(),
            };
            let line_no = self.network.posted_line;
            let transit = DeliveryState::InFlight;
            let event = Event::Deliver { envelope, sent, route, transit, link, line_no };
            self.queue.push(due, event);
        }
    }

    /// The send hook. Returns the message's delay and whether it is lost. Faults that drop,
    /// duplicate, delay or modify a message belong here and nowhere else.
    #[cold]
    fn run_send_hook(
        &mut self,
        departure: SendMetadata,
        message: &Outgoing,
        delay: u64,
    ) -> (u64, bool) {
        let (faulty_delay, is_lost) = self.apply_message_faults(departure, message, delay);
        let (edited_delay, is_dropped) = self.apply_edits(departure, message.to, faulty_delay);
        let ordered_delay = self.keep_order(departure.src, message.to, edited_delay);

        if is_dropped || edited_delay > faulty_delay {
            self.network.last_disturbed = Some((departure.id, "edit"));
        } else if ordered_delay > delay && !is_lost {
            self.network.last_disturbed = Some((departure.id, "fault"));
        }
        (ordered_delay, is_lost || is_dropped)
    }

    /// Applies the plan's `drop` and `delay` edits to a message.
    #[cold]
    fn apply_edits(&mut self, departure: SendMetadata, to: ActorId, mut delay: u64) -> (u64, bool) {
        let name = self.network.symbols.text(departure.name);
        let (from, to) = (self.actor_name(departure.src), self.actor_name(to));
        let leaving = OutgoingMessage { from, to, name, link_sequence: departure.k };
        let mut is_dropped = false;
        let mut blocks = false;
        let (now, mut met) = (self.now, Vec::new());
        for (at, edit) in self.plan.edits.iter().enumerate() {
            if !edit.applies_to(leaving) {
                continue;
            }
            let longer = match edit {
                Edit::Drop(_) => {
                    is_dropped = true;
                    0
                }
                Edit::Delay(longer) => {
                    blocks |= longer.blocks;
                    longer.by_us.saturating_mul(1_000)
                }
                // These edits apply later, at their own time.
                Edit::Hold(_) | Edit::Deliver(_) | Edit::Repeat(_) | Edit::Lose(_) => continue,
            };
            delay = delay.saturating_add(longer);
            met.push((at, now.saturating_add(longer)));
        }
        if blocks {
            let until_ns = now.saturating_add(delay);
            self.network.blocked_senders.push(BlockedSender { node: departure.src, until_ns });
        }
        if !met.is_empty() {
            self.hash.update_three_words([delay, u64::from(is_dropped), departure.id]);
        }
        for (at, until_ns) in met {
            self.edits_matched[at] = true;
            let what = RecordKind::Edited { until_ns };
            self.history.push(HistoryRecord { time_ns: now, what });
        }
        (delay, is_dropped)
    }

    /// Matches a sent or delivered message against the armed triggers.
    #[cold]
    fn match_message_triggers(
        &mut self,
        src: ActorId,
        dest: ActorId,
        name: Symbol,
        line: u64,
        leaves: bool,
    ) {
        let of = |id: ActorId| self.actors.get(id.index()).map_or("?", |actor| &*actor.name);
        let (name, from, to) = (self.network.symbols.text(name), of(src), of(dest));
        let happening = if leaves {
            TriggerEvent::Sent { name, from, to }
        } else {
            TriggerEvent::Received { name, from, to }
        };
        self.triggers.match_event(happening, line);
    }

    /// Delivers a message that is due, in place and without copying. Returns the recipient if it is
    /// too busy to handle the message.
    #[inline(always)]
    pub(super) fn deliver(&mut self, slot: &Slot, due: u64) -> Option<ActorId> {
        let Event::Deliver { envelope, sent, route, transit, link, line_no } =
            self.queue.event(slot)
        else {
            return None;
        };
        let (src, dest, id, name) = (envelope.src, envelope.dest, envelope.id, envelope.name);
        let (sent, route, line_no) = (*sent, *route, *line_no);
        let receiver = &self.actors[dest.index()];
        let lost = self.network.run_delivery_hook((*link, id), *transit, src == dest);
        // A message to an actor that is not up is lost, unless a real client is to find that out.
        let is_down = receiver.state != State::Up
            && (receiver.role != Role::Node || self.real_network.is_none());
        let lost = lost.or_else(|| is_down.then_some("down"));
        if lost.is_none() && (receiver.is_busy || self.needs_service(envelope, route, *transit)) {
            self.hold_message(dest, slot);
            return Some(dest);
        }
        self.network.body_bytes -= envelope.body.len();
        if let Some(why) = lost {
            self.record_lost_message((dest, id), sent, why);
            return None;
        }
        let host = receiver.host?;
        self.network.record_excess_delay(self.now.saturating_sub(due));
        self.network.update_counts(route, |counts| counts.recv += 1);
        let e = self.journal.next_line_number();
        self.out.clear();
        let at = self.current_moment(e, envelope.lineage);
        let text = self.network.symbols.text(name);
        // Nodes cannot tell twins apart.
        let identity = self.twins.identity(src);
        let disguised = (identity != src && receiver.role == Role::Node)
            .then(|| Box::new(Envelope { src: identity, ..envelope.clone() }));
        let envelope = disguised.as_deref().unwrap_or(envelope);
        let from = &*self.actors[envelope.src.index()].name;
        if let Some(monitoring) = &mut self.monitoring {
            monitoring.add_delivery(from, receiver, route, &envelope.body);
        }
        let input = HostInput::Message { to: dest, envelope, name: text, src: from };
        let watch = self.triggers.is_armed().then(|| {
            let node = (dest, &*receiver.name);
            WriteWatch::start(&self.triggers, &self.plan, node, text, &mut *self.hosts[host])
        });
        if self.hosts[host].step(at, input, &mut self.out) == Progress::Busy
            && self.unflushed.last() != Some(&host)
        {
            self.unflushed.push(host);
        }
        if self.journal.is_enabled() {
            self.journal.write_receive((e, self.now), &self.actors[dest.index()].text, sent);
        } else {
            self.journal.skip_line();
        }
        self.hash_event(3, dest, id);
        self.record_observation(|| match route {
            Route::Local => Observation::Timer { actor: dest },
            _ => Observation::Received { id, from: src, to: dest, name },
        });
        if self.triggers.is_armed() {
            self.match_message_triggers(src, dest, name, e, false);
        }
        if let Some(watch) = watch.flatten() {
            self.interrupt_write(&watch, host, at.lineage.0, e);
        }
        if let Event::Deliver { envelope, .. } = self.queue.event_mut(slot) {
            self.out.effects.recycle_buffer(&mut envelope.body);
        }
        // A node's findings concern itself, not the message that it received.
        let is_node = self.actors[dest.index()].role == Role::Node;
        self.network.delivered_line = if is_node { 0 } else { line_no };
        self.execute_outputs(e);
        self.network.delivered_line = 0;
        None
    }

    pub(super) fn record_lost_message(
        &mut self,
        (dest, id): (ActorId, u64),
        sent: u64,
        why: &'static str,
    ) {
        if why == PARTITION_REASON
            && let Some(count) = self.marks.get_mut(CUT_MESSAGES)
        {
            *count += 1;
        }
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Lost, &self.actors[dest.index()].name);
        line.of = Some(sent);
        line.why = Some(why.into());
        self.journal.write_line(&line);
        self.hash_event(4, dest, id);
        self.record_observation(|| Observation::Lost { id });
    }

    /// Records all messages that are still in flight at the end of the run as lost.
    pub(super) fn drop_in_flight_messages(&mut self) {
        if !self.journal.is_enabled() {
            return;
        }
        for id in 0..self.actors.len() {
            self.discard_inbox(ActorId(u32::try_from(id).expect("fewer than 2^32 actors")), "end");
        }
        while let Some((_, slot)) = self.queue.pop() {
            let Event::Deliver { envelope, sent, .. } = self.queue.event(&slot) else { continue };
            let e = self.journal.next_line_number();
            let mut line =
                Line::new(e, self.now, Kind::Lost, &self.actors[envelope.dest.index()].name);
            line.of = Some(*sent);
            line.why = Some("end".into());
            self.journal.write_line(&line);
        }
    }

    /// Records a finding about an actor and writes it to the trace. The number of findings is
    /// capped, in case a node misbehaves endlessly.
    pub(super) fn record_finding(&mut self, actor: ActorId, finding: Finding, cause: Option<u64>) {
        self.record_finding_with(actor, finding, (cause, None));
    }

    /// Like [`World::record_finding`], with `fields` for the trace line.
    pub(super) fn record_finding_with(
        &mut self,
        actor: ActorId,
        finding: Finding,
        (cause, fields): (Option<u64>, Option<&serde_json::value::RawValue>),
    ) {
        if self.findings.len() >= FINDINGS_MAX || self.ignores_errors_from(actor) {
            return;
        }
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Line, &self.actors[actor.index()].name);
        (line.c, line.fields) = (cause, fields);
        line.code = Some(finding.code.into());
        line.text = Some(finding.what.as_str().into());
        self.journal.write_line(&line);
        if finding.exception().is_some() {
            self.marks.entry(crate::exception::FIRST_EXCEPTION_NS.to_owned()).or_insert(self.now);
        }
        self.findings.push((e, finding));
    }

    #[inline(always)]
    pub(super) fn trace_send(
        &mut self,
        departure: (SendMetadata, u64),
        message: &Outgoing,
        due: (u64, Option<&'static str>),
    ) {
        if self.journal.is_enabled() {
            self.write_send_line(departure, message, due);
        } else {
            self.journal.skip_line();
        }
    }

    #[inline(never)]
    fn write_send_line(
        &mut self,
        (departure, copy): (SendMetadata, u64),
        message: &Outgoing,
        (due, fate): (u64, Option<&'static str>),
    ) {
        let dest = self.actors.get(message.to.index());
        let disturbed = self.network.last_disturbed.filter(|it| it.0 == departure.id && copy == 0);
        self.journal.write_send(&SendRecord {
            line_number: self.journal.next_line_number(),
            time_ns: self.now,
            src: &self.actors[departure.src.index()].text,
            cause: departure.cause,
            dest: dest.map_or(&self.network.unknown_recipient, |actor| &actor.text),
            id: departure.id,
            link: departure.k,
            name: self.network.symbols.trace_fragment(departure.name),
            msg_id: message.msg_id,
            in_reply_to: message.in_reply_to,
            due: fate.is_none().then_some(due),
            fate,
            why: disturbed.map(|(_, why)| why),
            copy: Some(copy).filter(|&copy| copy > 0),
            held_from: message.held_from.map(|at| at.0),
            text: match message.form {
                Form::Json => None,
                Form::Binary => self.describe.and_then(|it| it(&message.name, &message.body)),
            },
            body: (message.form, &message.body),
        });
    }

    #[inline(always)]
    fn route(&self, src: ActorId, to: Option<&Actor>) -> Route {
        let route = |actor: Option<&Actor>| actor.map_or(Route::Servers, |actor| actor.route);
        route(self.actors.get(src.index())).max(route(to))
    }

    /// Stops the run if its trace can no longer be written.
    pub(super) fn stop_if_trace_failed(&mut self) {
        if self.journal.has_failed() && self.end.is_none() {
            self.end = Some(End::Interrupted);
        }
    }
}

/// Maximum number of findings. Later ones are dropped, since the first are the most informative.
const FINDINGS_MAX: usize = 10_000;
