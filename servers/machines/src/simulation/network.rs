//! The network between simulated machines.
//!
//! TCP is modeled as its users see it: segments arrive once and in order. One that a fault drops is
//! retransmitted with exponential backoff, and holds up those behind it. Datagrams can be lost,
//! duplicated and reordered.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use squall_collections::{SortedMap, SortedSet};
use squall_kernel::{Frame, NEVER, Segment};
use tokio::sync::mpsc::UnboundedSender;

use super::addresses::Addresses;
use super::variations::ActiveVariations;
use crate::Links;

/// Linux's shortest retransmission timeout.
const TIMEOUT_MS_MIN: u64 = 200;
/// Linux backs off further, which would only add to the time that a cluster needs to recover.
const TIMEOUT_MS_MAX: u64 = 1_600;
/// The parts of split writes delay a connection by at most this long. Later ones arrive together.
const GAPS_MS_MAX: u64 = 20;
/// The limit on the events that wait to be shown. Further ones are not.
const EVENTS_MAX: usize = 64;

pub(super) struct Network {
    pub(super) addresses: Addresses,
    links: Links,
    /// The route to each end of each open connection.
    routes: SortedMap<u64, Route>,
    /// What happens next, by its time and a sequence number.
    agenda: SortedMap<(u64, u64), Item>,
    scheduled: u64,
    /// The machines that have lost power.
    pub(super) dark: SortedSet<usize>,
    pub(super) events: Vec<Event>,
    pub(super) variations: ActiveVariations,
    pub(super) includes_guest: bool,
}

/// A change to a connection between two nodes, as the node that opened it sees it.
pub(super) struct Event {
    pub(super) node: usize,
    pub(super) what: &'static str,
    pub(super) peer: usize,
    pub(super) port: u16,
}

#[allow(clippy::large_enum_variant, reason = "few items are in flight at a time")]
enum Item {
    Segment(u64, Segment),
    Retransmission(u64),
    Frame(usize, Frame),
}

/// One direction of a connection.
#[derive(Default)]
struct Route {
    src: usize,
    dest: usize,
    /// The port that was connected to.
    port: u16,
    /// The task that receives the segments, if the end is in squall itself.
    client: Option<UnboundedSender<Segment>>,
    /// The segments that wait for a retransmission.
    held: VecDeque<Segment>,
    /// The retransmission timeout, or 0 if no retransmission is pending.
    timeout_ms: u64,
    last_arrival: u64,
    /// Whether the sender has been told that its segments are not acknowledged.
    is_stalled: bool,
    is_accepted: bool,
    has_finished: bool,
}

fn milliseconds(delay: Duration) -> u64 {
    u64::try_from(delay.as_millis()).unwrap_or(0)
}

/// Returns what the sender is told if a segment stalls. Only some segments can time out.
const fn stall_notice(segment: &Segment) -> Option<Segment> {
    match segment {
        Segment::Probe => Some(Segment::Stalled { is_probe: true }),
        Segment::Connect { .. } | Segment::Data { .. } | Segment::Finish => {
            Some(Segment::Stalled { is_probe: false })
        }
        _ => None,
    }
}

impl Network {
    pub(super) fn new(addresses: Vec<Ipv4Addr>, links: Links) -> Self {
        let (routes, agenda, scheduled, dark, events, variations) = Default::default();
        Self {
            addresses: Addresses::new(addresses),
            links,
            routes,
            agenda,
            scheduled,
            dark,
            events,
            variations,
            includes_guest: false,
        }
    }

    fn schedule(&mut self, time: u64, item: Item) {
        self.scheduled += 1;
        self.agenda.insert((time, self.scheduled), item);
    }

    pub(super) fn next_arrival(&self) -> u64 {
        self.agenda.first_key_value().map_or(NEVER, |((time, _), _)| *time)
    }

    pub(super) fn guest_address(&self) -> Ipv4Addr {
        self.addresses.of(self.addresses.len() - 1)
    }

    pub(super) fn machine_at(&self, address: SocketAddrV4) -> Option<usize> {
        self.addresses.owner(*address.ip())
    }

    fn is_between_nodes(&self, src: usize, dest: usize) -> bool {
        src != dest && src.max(dest) + 1 < self.addresses.len()
    }

    /// Returns the node that has an end, if the other end is on another node.
    pub(super) fn peer_at(&self, end: u64) -> Option<usize> {
        let route = self.routes.get(&end)?;
        self.is_varied(route.src, route.dest).then_some(route.dest)
    }

    fn is_varied(&self, src: usize, dest: usize) -> bool {
        self.is_between_nodes(src, dest)
            || self.includes_guest && src != dest && src.max(dest) < self.addresses.len()
    }

    pub(super) fn is_client(&self, end: u64) -> bool {
        self.routes.get(&end).is_some_and(|route| route.client.is_some())
    }

    /// Opens a route from a machine to an end in squall itself.
    pub(super) fn add_client(
        &mut self,
        machine: usize,
        end: u64,
        client: UnboundedSender<Segment>,
    ) {
        let route = Route { src: machine, dest: machine, client: Some(client), ..Route::default() };
        self.routes.insert(end, route);
    }

    pub(super) fn remove_client(&mut self, end: u64) {
        self.routes.remove(&end);
    }

    /// Keeps further segments from reaching `end` before `time`.
    pub(super) fn hold(&mut self, end: u64, time: u64) {
        if let Some(route) = self.routes.get_mut(&end) {
            route.last_arrival = route.last_arrival.max(time);
        }
    }

    /// Like [`Self::hold`], for each open connection from `src` to `dest`.
    pub(super) fn hold_all(&mut self, src: usize, dest: usize, time: u64) {
        for route in self.routes.values_mut().filter(|route| (route.src, route.dest) == (src, dest))
        {
            route.last_arrival = route.last_arrival.max(time);
        }
    }

    /// Sends a segment from machine `src` to `end`. It leaves at `time`.
    pub(super) fn send(&mut self, time: u64, src: usize, end: u64, mut segment: Segment) {
        if let Segment::Connect { dest, .. } = &mut segment {
            self.addresses.forward_from_guest(src, dest);
        }
        if let Segment::Connect { dest: address, .. } = segment
            && let Some(dest) = self.machine_at(address)
        {
            let route = |src, dest| Route { src, dest, port: address.port(), ..Route::default() };
            self.routes.extend([(end, route(src, dest)), (end ^ 1, route(dest, src))]);
        }
        match (self.routes.get_mut(&end), segment) {
            (Some(route), Segment::Gap) => {
                // Checks and adapters are not under test.
                let is_to_node = route.client.is_none() && route.dest + 1 < self.addresses.len();
                route.last_arrival +=
                    u64::from(is_to_node && route.last_arrival < time + GAPS_MS_MAX);
            }
            // A machine without power retransmits nothing.
            (Some(route), Segment::Vanish) if route.client.is_none() => {
                route.held.clear();
                let time = time.max(route.last_arrival);
                self.schedule(time, Item::Segment(end, Segment::Vanish));
            }
            (Some(route), segment) => {
                route.held.push_back(segment);
                if route.timeout_ms == 0 {
                    self.transmit(time, end);
                }
            }
            (None, Segment::Connect { .. } | Segment::Data { .. } | Segment::Probe) => {
                let reset = Frame::Segment { end: end ^ 1, segment: Segment::Reset };
                self.schedule(time, Item::Frame(src, reset));
            }
            (None, _) => {}
        }
    }

    /// Sends the held segments of a route, until one is lost or gets no acknowledgment.
    fn transmit(&mut self, time: u64, end: u64) {
        let Some(mut route) = self.routes.remove(&end) else { return };
        let (src, dest) = (route.src, route.dest);
        let is_exposed = self.is_between_nodes(src, dest);
        let lacks_ack =
            is_exposed && (self.links.check_blocked(dest, src) || self.dark.contains(&dest));
        let mut must_wait = lacks_ack && (route.timeout_ms > 0 || self.dark.contains(&dest));
        let first_held = route.held.iter().find_map(stall_notice);
        let held_before = route.held.len();
        while !must_wait && let Some(segment) = route.held.pop_front() {
            let fate = is_exposed.then(|| self.links.decide_packet_outcome(src, dest, false));
            let fate = fate.unwrap_or_default();
            must_wait = fate.is_lost || lacks_ack;
            if fate.is_lost {
                route.held.push_front(segment);
            } else {
                let jitter =
                    if self.is_varied(src, dest) { self.variations.draw_delay(end) } else { 0 };
                let arrival = time + milliseconds(fate.delay) + jitter;
                route.last_arrival = route.last_arrival.max(arrival);
                self.schedule(route.last_arrival, Item::Segment(end, segment));
            }
        }
        let has_progress = !lacks_ack && (route.held.len() < held_before || route.held.is_empty());
        if has_progress && std::mem::take(&mut route.is_stalled) {
            let frame = Frame::Segment { end: end ^ 1, segment: Segment::Acknowledged };
            self.schedule(time, Item::Frame(src, frame));
        }
        let notice = if lacks_ack { first_held } else { route.held.iter().find_map(stall_notice) };
        if let Some(segment) = notice.filter(|_| !route.is_stalled) {
            route.is_stalled = true;
            self.schedule(time, Item::Frame(src, Frame::Segment { end: end ^ 1, segment }));
        }
        let doubled = (2 * route.timeout_ms).clamp(TIMEOUT_MS_MIN, TIMEOUT_MS_MAX);
        route.timeout_ms = if must_wait { doubled } else { 0 };
        if must_wait {
            self.schedule(time + doubled, Item::Retransmission(end));
        }
        self.routes.insert(end, route);
    }

    pub(super) fn send_datagram(
        &mut self,
        time: u64,
        from: usize,
        (mut src, mut dest): (SocketAddrV4, SocketAddrV4),
        bytes: Vec<u8>,
    ) {
        self.addresses.forward_from_guest(from, &mut dest);
        let Some(to) = self.machine_at(dest) else { return };
        self.addresses.disguise_for_guest(to, &mut src);
        let fate = self.links.decide_packet_outcome(from, to, true);
        let delays = [Some(fate.delay), fate.duplicate_delay.map(|more| fate.delay + more)];
        for delay in delays.into_iter().flatten().filter(|_| !fate.is_lost) {
            let datagram = Frame::Datagram { src, dest, bytes: bytes.clone() };
            let jitter = self.variations.draw_delay((from * self.addresses.len() + to) as u64);
            self.schedule(time + milliseconds(delay) + jitter, Item::Frame(to, datagram));
        }
    }

    /// Resets the connections between a node and all others. Returns whether there were any.
    pub(super) fn reset_connections(&mut self, time: u64, node: usize) -> bool {
        let is_affected = |route: &Route| {
            self.is_between_nodes(route.src, route.dest) && [route.src, route.dest].contains(&node)
        };
        let affected = self.routes.iter().filter(|(_, route)| is_affected(route));
        let affected: Vec<_> = affected.map(|(end, route)| (*end, route.dest)).collect();
        for &(end, dest) in &affected {
            self.note(end, &Segment::Reset);
            self.routes.remove(&end);
            self.schedule(time, Item::Frame(dest, Frame::Segment { end, segment: Segment::Reset }));
        }
        !affected.is_empty()
    }

    /// Returns the next frame that has reached a machine by `now`. Clients get theirs directly.
    pub(super) fn take_arrival(&mut self, now: u64) -> Option<(usize, Frame)> {
        while self.next_arrival() <= now {
            match self.agenda.pop_first()?.1 {
                Item::Frame(machine, frame) => return Some((machine, frame)),
                Item::Retransmission(end) => self.transmit(now, end),
                Item::Segment(end, segment) => {
                    self.note(end, &segment);
                    let Some(route) = self.routes.get_mut(&end) else { continue };
                    if let Some(client) = &route.client {
                        client.send(segment).ok();
                        continue;
                    }
                    route.has_finished |= segment == Segment::Finish;
                    route.is_accepted |= segment == Segment::Accept;
                    let (dest, ends) = (route.dest, [end, end ^ 1]);
                    let is_done = |end: &u64| self.routes.get(end).is_none_or(|it| it.has_finished);
                    if segment == Segment::Reset || ends.iter().all(is_done) {
                        ends.iter().for_each(|end| drop(self.routes.remove(end)));
                    }
                    return Some((dest, Frame::Segment { end, segment }));
                }
            }
        }
        None
    }

    /// Records a segment that opens or ends a connection between nodes.
    fn note(&mut self, end: u64, segment: &Segment) {
        // The end that connects is the even one.
        let Some(route) = self.routes.get(&(end & !1)).filter(|_| self.events.len() < EVENTS_MAX)
        else {
            return;
        };
        let what = match segment {
            _ if !self.is_between_nodes(route.src, route.dest) => return,
            Segment::Accept => "connected to",
            Segment::Reset if route.is_accepted => "lost its connection to",
            Segment::Finish if end & 1 == 0 => "lost its connection to",
            _ => return,
        };
        self.events.push(Event { node: route.dest, what, peer: route.src, port: route.port });
    }
}
