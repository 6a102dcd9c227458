//! Failure detection: direct and indirect probes (SWIM §3.1), and local health (Lifeguard).

use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{Duration, Instant, Random};

use crate::{Body, Claim, Config, Identity, State, Swim};

/// Maximum number of probes in progress on behalf of others. Further requests are ignored.
const RELAYS_MAX: usize = 1_024;

#[derive(Clone, Debug)]
pub(crate) struct Prober {
    /// Lifeguard's local health multiplier.
    pub(crate) health_multiplier: u64,
    last_number: u32,
    /// The end of the current interval.
    next_probe: Instant,
    /// The probe of this interval, until it succeeds.
    current: Option<Probe>,
    relays: SortedMap<u32, RelayedProbe>,
}

#[derive(Clone, Debug)]
struct Probe {
    number: u32,
    /// The claim about the target when the probe began.
    target: Claim,
    /// When to ask for help, or `None` if that has been done.
    timeout: Option<Instant>,
    /// The helpers that have not responded yet.
    helpers: Vec<Arc<str>>,
}

/// A probe on behalf of another member.
#[derive(Clone, Debug)]
struct RelayedProbe {
    /// The requester, and the number of its probe.
    origin: (Identity, u32),
    deadline: Instant,
}

impl Prober {
    pub(crate) fn new(first: Instant, random: &mut Random) -> Self {
        // A late response to an earlier incarnation must not match a new probe.
        let last_number = (random.next_u64() >> 32) as u32;
        Self {
            health_multiplier: 0,
            last_number,
            next_probe: first,
            current: None,
            relays: SortedMap::new(),
        }
    }

    pub(crate) fn next_tick(&self) -> Instant {
        let timeout = self.current.as_ref().and_then(|probe| probe.timeout);
        self.relays
            .values()
            .map(|relay| relay.deadline)
            .chain(timeout)
            .fold(self.next_probe, Instant::min)
    }

    pub(crate) fn raise_health_multiplier(&mut self, steps: u64, config: &Config) {
        self.health_multiplier = (self.health_multiplier + steps).min(config.slowness_max);
    }

    pub(crate) fn handle_nack(&mut self, number: u32, helper: &Identity) {
        if let Some(probe) = self.current.as_mut().filter(|probe| probe.number == number) {
            probe.helpers.retain(|name| *name != helper.name);
        }
    }

    const fn next_sequence_number(&mut self) -> u32 {
        self.last_number = self.last_number.wrapping_add(1);
        self.last_number
    }
}

impl Swim {
    pub(crate) fn tick_probes(&mut self, now: Instant) {
        let expired = self.prober.relays.iter().filter(|(_, relay)| relay.deadline <= now);
        for number in expired.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.end_relay(number, Body::Nack);
        }
        let timeout = self.prober.current.as_ref().and_then(|probe| probe.timeout);
        if timeout.is_some_and(|timeout| timeout <= now) {
            self.send_indirect_probes(now);
        } else if self.prober.next_probe <= now {
            if let Some(failed) = self.prober.current.take() {
                // Silent helpers suggest that the fault lies with this member.
                self.prober.raise_health_multiplier(failed.helpers.len() as u64, &self.config);
                self.accuse_member(failed.target, State::Suspect, now);
            }
            self.begin_probe(now);
        }
    }

    fn begin_probe(&mut self, now: Instant) {
        let stretch = 1 + self.prober.health_multiplier;
        self.prober.next_probe = now + self.config.probe_interval.saturating_mul(stretch);
        let target = self.table.next_probe_target(&mut self.random).cloned();
        let Some(target) = target.filter(|_| self.own_claim.state != State::Left) else { return };
        let number = self.prober.next_sequence_number();
        self.send(&target.member, Body::Ping(number, Arc::clone(&target.member.name)));
        let timeout = Some(now + self.config.probe_timeout.saturating_mul(stretch));
        self.prober.current = Some(Probe { number, target, timeout, helpers: Vec::new() });
    }

    fn send_indirect_probes(&mut self, now: Instant) {
        let Some(mut probe) = self.prober.current.take() else { return };
        let target = &probe.target.member;
        self.send(target, Body::Ping(probe.number, Arc::clone(&target.name)));
        for helper in self.table.sample_live_members(
            self.config.indirect_probes,
            &target.name,
            &mut self.random,
        ) {
            self.send(&helper.member, Body::PingFor(probe.number, target.clone()));
            probe.helpers.push(helper.member.name);
        }
        // The helpers get their full time, even if this member has been paused.
        self.prober.next_probe = self.prober.next_probe.max(now + self.config.probe_timeout);
        self.prober.current = Some(Probe { timeout: None, ..probe });
    }

    pub(crate) fn begin_relay(&mut self, origin: (Identity, u32), target: &Identity, now: Instant) {
        if self.prober.relays.len() < RELAYS_MAX {
            let number = self.prober.next_sequence_number();
            // The nack must arrive before the requester's interval ends.
            let deadline = now + Duration(self.config.probe_timeout.0 / 5 * 4);
            self.prober.relays.insert(number, RelayedProbe { origin, deadline });
            self.send(target, Body::Ping(number, Arc::clone(&target.name)));
        }
    }

    fn end_relay(&mut self, number: u32, response: fn(u32) -> Body) {
        if let Some(RelayedProbe { origin: (requester, number), .. }) =
            self.prober.relays.remove(&number)
        {
            self.send(&requester, response(number));
        }
    }

    pub(crate) fn handle_ack(&mut self, number: u32) {
        if self.prober.current.take_if(|probe| probe.number == number).is_some() {
            self.prober.health_multiplier = self.prober.health_multiplier.saturating_sub(1);
        }
        self.end_relay(number, Body::Ack);
    }
}
