//! One member: its inputs and outputs, and the rules for accepting a claim.

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{Duration, Instant, Random};

use crate::gossip::GossipQueue;
use crate::probe::Prober;
use crate::suspicion::Suspicion;
use crate::sync::StateSync;
use crate::table::MemberTable;
use crate::{Body, Claim, Config, Identity, MEMBERS_MAX, Packet, State};

/// Work for the host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Output {
    /// Send a packet to this address.
    Send(Arc<str>, Packet),
    /// Another member is new, or its state or address has changed.
    Changed(Claim),
    /// This member has refuted a claim about itself. One with another address means that it has
    /// moved, or that two members have the same name.
    Refuted(Claim),
}

/// One member of a group.
///
/// - A claim replaces another only if it [overrides](Claim::incarnation) it, so members that have
///   seen the same claims have the same view.
/// - Only a member raises its own incarnation, and it does so whenever it is accused.
/// - Every packet to an accused member repeats the accusation, so any contact leads to a
///   refutation.
#[derive(Clone, Debug)]
pub struct Swim {
    pub(crate) config: Config,
    pub(crate) own_claim: Claim,
    pub(crate) random: Random,
    pub(crate) table: MemberTable,
    pub(crate) prober: Prober,
    pub(crate) syncer: StateSync,
    suspicions: SortedMap<Arc<str>, Suspicion>,
    gossip: GossipQueue,
    next_gossip: Instant,
    output: Vec<Output>,
}

impl Swim {
    /// Creates a group of one. `seed` must differ between members, and between restarts.
    #[must_use]
    pub fn new(identity: Identity, config: Config, seed: u64, now: Instant) -> Self {
        let own_claim =
            Claim { member: identity, incarnation: 0, state: State::Alive, accuser: None };
        let (mut random, mut table) = (Random::new(seed), MemberTable::default());
        table.set_own_claim(own_claim.clone());
        // Members that start together must not act in step.
        let mut soon = |interval: Duration| now + Duration(random.below(interval.0.max(1)));
        let (probe_at, sync_at) = (soon(config.probe_interval), soon(config.sync_interval));
        let (prober, syncer) = (Prober::new(probe_at, &mut random), StateSync::new(sync_at));
        let (suspicions, gossip, output) = Default::default();
        Self {
            config,
            own_claim,
            random,
            table,
            prober,
            syncer,
            suspicions,
            gossip,
            next_gossip: now,
            output,
        }
    }

    /// Announces that this member is leaving. The host should keep it running for a few gossip
    /// intervals.
    pub fn leave(&mut self) {
        self.set_own_claim(self.own_claim.incarnation, State::Left);
    }

    /// Returns the latest claim about each member, this one included, ordered by name.
    pub fn members(&self) -> impl Iterator<Item = &Claim> {
        self.table.claims_after("")
    }

    /// Removes and returns the pending work.
    pub fn take_output(&mut self) -> Vec<Output> {
        core::mem::take(&mut self.output)
    }

    /// Returns the time of the next call to [`tick`](Self::tick). Any other call can change it.
    #[must_use]
    pub fn next_tick(&self) -> Instant {
        let gossip = (!self.gossip.is_empty()).then_some(self.next_gossip);
        let timers = self.suspicions.values().map(Suspicion::deadline).chain(gossip);
        timers.fold(self.prober.next_tick().min(self.syncer.next_tick()), Instant::min)
    }

    /// Does everything that is due. The host should first deliver the packets that have arrived.
    pub fn tick(&mut self, now: Instant) {
        self.tick_probes(now);
        self.tick_sync(now);
        let expired = self.suspicions.iter().filter(|(_, suspicion)| suspicion.deadline() <= now);
        let expired: Vec<_> =
            expired.filter_map(|(name, _)| self.table.get(name).cloned()).collect();
        for claim in expired {
            self.accuse_member(claim, State::Dead, now);
        }
        if now >= self.next_gossip && !self.gossip.is_empty() {
            self.next_gossip = now + self.config.gossip_interval;
            for peer in
                self.table.sample_live_members(self.config.gossip_fanout, "", &mut self.random)
            {
                if !self.gossip.is_empty() {
                    self.send(&peer.member, Body::Gossip);
                }
            }
        }
    }

    /// Handles a packet.
    pub fn receive(&mut self, packet: Packet, now: Instant) {
        let Packet { sender, body, claims } = packet;
        let from = sender.member.clone();
        self.apply_claim(sender, true, now);
        let is_page = matches!(body, Body::Page(..));
        for mut claim in claims {
            let known = self.table.get(&claim.member.name).map(|known| known.state);
            // The far side of a healed partition considers everyone here dead. Let them refute it.
            if is_page && claim.state == State::Dead && known.is_some_and(State::is_live) {
                claim.state = State::Suspect;
            }
            // The members in a page are new only to this one.
            self.apply_claim(claim, !is_page || known.is_some(), now);
        }
        match body {
            Body::Ping(number, name) if name == self.own_claim.member.name => {
                self.send(&from, Body::Ack(number));
            }
            Body::PingFor(number, target) => self.begin_relay((from, number), &target, now),
            Body::Ack(number) => self.handle_ack(number),
            Body::Nack(number) => self.prober.handle_nack(number, &from),
            Body::Pull(after, digest) => self.send_page(&from, after, digest),
            Body::Page(after, next) => self.handle_page(&from, &after, next, now),
            Body::Ping(..) | Body::Gossip => {}
        }
    }

    pub(crate) fn accuse_member(&mut self, claim: Claim, state: State, now: Instant) {
        let accuser = Some(Arc::clone(&self.own_claim.member.name));
        self.apply_claim(Claim { state, accuser, ..claim }, true, now);
    }

    /// Applies a claim if it is news, and then passes it on if `spreads` is set.
    fn apply_claim(&mut self, claim: Claim, spreads: bool, now: Instant) {
        let name = Arc::clone(&claim.member.name);
        if name == self.own_claim.member.name {
            return self.refute(claim);
        }
        let is_change = match self.table.get(&name) {
            // Accepting a dead stranger would keep forgotten members alive in gossip.
            None if !claim.state.is_live() || self.table.len() >= MEMBERS_MAX => return,
            None => true,
            Some(old) if claim.overrides(old) => {
                old.state != claim.state || old.member != claim.member
            }
            Some(old) => {
                let suspicion = self.suspicions.get_mut(&name).filter(|_| !old.overrides(&claim));
                if suspicion.is_some_and(|suspicion| suspicion.confirm(claim.accuser.as_ref())) {
                    self.gossip.push(claim);
                }
                return;
            }
        };
        self.table.set_peer_claim(claim.clone(), now, &mut self.random);
        self.suspicions.remove(&name);
        if claim.state == State::Suspect {
            let mut suspicion = Suspicion::new(&self.config, self.table.live_count(), now);
            suspicion.confirm(claim.accuser.as_ref());
            self.suspicions.insert(name, suspicion);
        }
        self.output.extend(is_change.then(|| Output::Changed(claim.clone())));
        if spreads {
            self.gossip.push(claim);
        }
    }

    /// Overrides a claim about this member, unless it is outdated or true (SWIM §4.2).
    fn refute(&mut self, claim: Claim) {
        let is_moved = claim.member != self.own_claim.member && !self.own_claim.overrides(&claim);
        if self.own_claim.state == State::Left || !(claim.overrides(&self.own_claim) || is_moved) {
            return;
        }
        // No member ever gets this far by counting.
        let Some(incarnation) = claim.incarnation.checked_add(1) else { return };
        self.set_own_claim(incarnation, State::Alive);
        if claim.state != State::Alive {
            self.prober.raise_health_multiplier(1, &self.config);
        }
        self.output.push(Output::Refuted(claim));
    }

    fn set_own_claim(&mut self, incarnation: u64, state: State) {
        (self.own_claim.incarnation, self.own_claim.state) = (incarnation, state);
        self.table.set_own_claim(self.own_claim.clone());
        self.gossip.push(self.own_claim.clone());
    }

    /// Sends a packet with as much gossip as fits.
    pub(crate) fn send(&mut self, to: &Identity, body: Body) {
        let mut claims = Vec::from_iter(self.claim_to_refute(to));
        let digits = self.table.live_count().ilog10() + 1;
        self.gossip.fill_packet(&mut claims, self.config.retransmit_factor * digits);
        self.send_claims(&to.address, body, claims);
    }

    /// Returns the claim about `member` that it needs to refute, if there is one (Lifeguard).
    pub(crate) fn claim_to_refute(&self, member: &Identity) -> Option<Claim> {
        let known = self.table.get(&member.name);
        known.filter(|known| known.state != State::Alive || known.member != *member).cloned()
    }

    pub(crate) fn send_claims(&mut self, address: &Arc<str>, body: Body, claims: Vec<Claim>) {
        let packet = Packet { sender: self.own_claim.clone(), body, claims };
        self.output.push(Output::Send(Arc::clone(address), packet));
    }
}
