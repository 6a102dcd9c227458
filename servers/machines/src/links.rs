//! The state of the links between nodes: which faults are active, and what they have affected.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use squall_collections::SortedMap;
use squall_node::{ActorId, Random};
use squall_world::faults::{FaultAction, NetworkFaultEffect};

use crate::http_messages::{self, HttpMessage};

/// Maximum number of HTTP messages that wait to be displayed. Further ones are not.
const HTTP_MESSAGES_MAX: usize = 1_000;

/// The links between the nodes. Clones share their state.
#[derive(Clone, Debug)]
pub struct Links(Arc<Mutex<LinksState>>);

#[derive(Debug)]
struct LinksState {
    latency: Duration,
    /// The active faults by id, and whether each has affected any traffic.
    faults: SortedMap<u64, (FaultAction, bool)>,
    traffic: Vec<Traffic>,
    random: Random,
    /// The HTTP messages since they were last taken, or `None` if nobody has ever asked.
    http: Option<Vec<HttpMessage>>,
}

/// The packets that a node has sent to other nodes. With proxies, each write counts as a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The number of packets.
    pub sent: u64,
    /// The number of packets that a fault has dropped, delayed or duplicated.
    pub affected: u64,
}

/// The effect of the active faults and the latency on one packet.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PacketOutcome {
    pub(crate) is_lost: bool,
    pub(crate) delay: Duration,
    /// The delay of a duplicate, if there is one.
    pub(crate) duplicate_delay: Option<Duration>,
}

fn actor_id(node: usize) -> ActorId {
    ActorId(u32::try_from(node).unwrap_or(u32::MAX))
}

impl Links {
    /// Creates healthy links between `nodes` nodes. `seed` selects the packets that faults affect.
    #[must_use]
    pub fn new(nodes: usize, latency: Duration, seed: u64) -> Self {
        let (traffic, random) = (vec![Traffic::default(); nodes], Random::new(seed));
        let state = LinksState { latency, faults: SortedMap::new(), traffic, random, http: None };
        Self(Arc::new(Mutex::new(state)))
    }

    fn lock_state(&self) -> MutexGuard<'_, LinksState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a network fault.
    pub fn begin_fault(&self, fault: u64, act: &FaultAction) {
        self.lock_state().faults.insert(fault, (act.clone(), false));
    }

    /// Ends a network fault, and returns whether it affected any traffic.
    #[must_use]
    pub fn end_fault(&self, fault: u64) -> bool {
        self.lock_state().faults.remove(&fault).is_some_and(|(_, has_struck)| has_struck)
    }

    /// Returns the traffic of each node so far.
    #[must_use]
    pub fn traffic(&self) -> Vec<Traffic> {
        self.lock_state().traffic.clone()
    }

    /// Returns the HTTP messages that have entered the proxies since the previous call.
    #[must_use]
    pub fn take_http_messages(&self) -> Vec<HttpMessage> {
        self.lock_state().http.replace(Vec::new()).unwrap_or_default()
    }

    /// Records the HTTP message with which `bytes` start, if they do.
    pub(crate) fn record_http_message(&self, src: usize, dest: usize, bytes: &[u8]) {
        let is_blocked = self.check_blocked(src, dest);
        let LinksState { http, traffic, .. } = &mut *self.lock_state();
        if let Some(messages) = http
            && src.max(dest) < traffic.len()
            && messages.len() < HTTP_MESSAGES_MAX
            && let Some((name, body)) = http_messages::parse(bytes)
        {
            messages.push(HttpMessage { src, dest, name, body, is_blocked, request: None });
        }
    }

    pub(crate) fn add_http_message(&self, message: HttpMessage) {
        let mut state = self.lock_state();
        let messages = state.http.as_mut().filter(|it| it.len() < HTTP_MESSAGES_MAX);
        if let Some(messages) = messages {
            messages.push(message);
        }
    }

    /// Returns whether traffic from `src` to `dest` is blocked, and records that it was.
    pub(crate) fn check_blocked(&self, src: usize, dest: usize) -> bool {
        let mut is_blocked = false;
        for (act, has_struck) in self.lock_state().faults.values_mut() {
            if matches!(
                act,
                FaultAction::Cut(links) if links.contains(&(actor_id(src), actor_id(dest)))
            ) {
                (is_blocked, *has_struck) = (true, true);
            }
        }
        is_blocked
    }

    /// Decides the fate of a packet. Traffic to and from clients is never affected.
    pub(crate) fn decide_packet_outcome(
        &self,
        src: usize,
        dest: usize,
        can_duplicate: bool,
    ) -> PacketOutcome {
        let is_lost = self.check_blocked(src, dest);
        let LinksState { latency, faults, traffic, random, .. } = &mut *self.lock_state();
        if src.max(dest) >= traffic.len() {
            return PacketOutcome::default();
        }
        let (mut fate, mut is_affected) =
            (PacketOutcome { is_lost, delay: *latency, duplicate_delay: None }, is_lost);
        for (act, has_struck) in faults.values_mut().filter(|_| !is_lost) {
            let FaultAction::Disturb(it) = act else { continue };
            let is_on_link =
                it.nodes.contains(&actor_id(src)) || it.nodes.contains(&actor_id(dest));
            if !is_on_link || !random.chance_ppm(it.ppm) {
                continue;
            }
            let delay = Duration::from_nanos(random.range(it.by_ns[0]..it.by_ns[1] + 1));
            match it.effect {
                NetworkFaultEffect::Loss => fate.is_lost = true,
                NetworkFaultEffect::Delay => fate.delay += delay,
                NetworkFaultEffect::Copy if can_duplicate => fate.duplicate_delay = Some(delay),
                NetworkFaultEffect::Copy => continue,
            }
            (is_affected, *has_struck) = (true, true);
        }
        traffic[src].sent += 1;
        traffic[src].affected += u64::from(is_affected);
        fate
    }
}
