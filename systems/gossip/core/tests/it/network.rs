//! Members on a lossy network, in virtual time.

use std::collections::{BTreeMap, BTreeSet};

use squall_node::{Duration, Instant, Random};
use squall_swim::{Body, Claim, Config, Identity, Output, Packet, State, Swim};

pub(crate) struct Network {
    pub(crate) now: Instant,
    /// `None` for a member that has crashed.
    pub(crate) members: Vec<Option<Swim>>,
    pub(crate) loss_percent: u64,
    /// Members below this index cannot reach the others.
    pub(crate) cut: usize,
    /// For each member, the time until which it is paused.
    pub(crate) paused: Vec<Instant>,
    /// Every change that a member has reported.
    pub(crate) changes: Vec<(Instant, usize, Claim)>,
    pub(crate) pings: u64,
    pub(crate) packets: u64,
    config: Config,
    random: Random,
    /// The packets in flight, by arrival time and serial number.
    in_flight: BTreeMap<(Instant, u64), (usize, Packet)>,
    timers: BTreeSet<(Instant, usize)>,
    armed: Vec<Instant>,
}

pub(crate) fn member_index(claim: &Claim) -> usize {
    claim.member.name().parse().unwrap()
}

impl Network {
    /// Starts a group whose members join through the first one, and waits until all know each
    /// other.
    pub(crate) fn new(count: usize, config: Config, seed: u64) -> Self {
        let (changes, in_flight, timers) = Default::default();
        let mut network = Self {
            now: Instant(0),
            members: vec![None; count],
            loss_percent: 0,
            cut: 0,
            paused: vec![Instant(0); count],
            changes,
            pings: 0,
            packets: 0,
            config,
            random: Random::new(seed),
            in_flight,
            timers,
            armed: vec![Instant(0); count],
        };
        (0..count).for_each(|at| network.start(at));
        network.run_until_converged(120);
        network.changes.clear();
        network
    }

    pub(crate) fn start(&mut self, at: usize) {
        let identity = Identity::new(&at.to_string(), &at.to_string()).unwrap();
        let mut member = Swim::new(identity, self.config, self.random.next_u64(), self.now);
        member.join("0");
        self.members[at] = Some(member);
        self.flush(at);
    }

    /// Carries out a member's output, and sets its timer.
    pub(crate) fn flush(&mut self, at: usize) {
        self.timers.remove(&(self.armed[at], at));
        let Some(member) = &mut self.members[at] else { return };
        // After a pause, the waiting packets are delivered first.
        self.armed[at] = member.next_tick().max(self.now).max(self.paused[at]);
        self.timers.insert((self.armed[at], at));
        for output in member.take_output() {
            match output {
                Output::Changed(claim) => self.changes.push((self.now, at, claim)),
                Output::Send(address, packet) => {
                    let to: usize = address.parse().unwrap();
                    self.packets += 1;
                    self.pings += u64::from(matches!(packet.body, Body::Ping(..)));
                    let is_cut = (at < self.cut) != (to < self.cut);
                    if !is_cut && self.random.below(100) >= self.loss_percent {
                        let due = self.now + Duration::from_micros(self.random.range(200..5_000));
                        self.in_flight.insert((due, self.packets), (to, packet));
                    }
                }
                _ => {}
            }
        }
    }

    pub(crate) fn run(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            let packet =
                self.in_flight.first_key_value().map_or(Instant(u64::MAX), |(key, _)| key.0);
            let (timer, mut at) = self.timers.first().copied().unwrap_or((Instant(u64::MAX), 0));
            self.now = packet.min(timer).min(end);
            if self.now == end {
                return;
            } else if packet <= timer {
                let ((_, serial), (to, packet)) = self.in_flight.pop_first().unwrap();
                if self.paused[to] > self.now {
                    self.in_flight.insert((self.paused[to], serial), (to, packet));
                    continue;
                }
                self.members[to].iter_mut().for_each(|it| it.receive(packet.clone(), self.now));
                at = to;
            } else if self.paused[at] <= self.now {
                self.members[at].iter_mut().for_each(|member| member.tick(self.now));
            }
            self.flush(at);
        }
    }

    /// Returns whether every running member considers exactly the running members live.
    pub(crate) fn has_converged(&self) -> bool {
        let running = self.members.iter().flatten().count();
        self.members.iter().flatten().all(|member| {
            let live = || member.members().filter(|claim| claim.state.is_live());
            live().count() == running
                && live().all(|claim| self.members[member_index(claim)].is_some())
        })
    }

    /// Returns the number of seconds until all views are right. Panics after `limit`.
    #[track_caller]
    pub(crate) fn run_until_converged(&mut self, limit: u64) -> u64 {
        for seconds in 0..=limit {
            if self.has_converged() {
                return seconds;
            }
            self.run(1);
        }
        panic!("the views still differ after {limit} s");
    }

    /// Returns the members that someone has declared dead.
    pub(crate) fn members_declared_dead(&self) -> BTreeSet<usize> {
        let claims = self.changes.iter().map(|(_, _, claim)| claim);
        claims.filter(|claim| claim.state == State::Dead).map(member_index).collect()
    }
}
