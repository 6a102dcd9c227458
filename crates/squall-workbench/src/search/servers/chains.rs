//! Joins the plans of a round into one run, so that a brief hunt prepares its cluster only once.
//!
//! Without snapshots, half of a short run is spent on its start and on its final requests. A chain
//! has the same faults and as much load as its links, with a pause after each. If it does not hold,
//! the links run on their own, so that a finding is only as long as its episode.

use squall_world::faults::Family;
use squall_world::knobs::LoadChange;
use squall_world::{EventPlan, OpsPlan, Plan};

use super::ServerRun;
use super::episode::MS;
use super::explorer::Candidate;
use super::strategy::Strategy;

/// The time without requests between two links, in which the servers recover.
const PAUSE_US: u64 = 1_000 * MS;

pub(super) struct Chain {
    pub(super) candidate: Candidate,
    links: Vec<Link>,
}

struct Link {
    /// The position of its candidate in the round.
    index: usize,
    start_us: u64,
    end_us: u64,
}

impl Chain {
    /// Returns `None` unless at least two of the candidates can be joined.
    pub(super) fn join(candidates: &[Candidate]) -> Option<Self> {
        let mut suitable = candidates.iter().enumerate().filter(|(_, it)| can_be_link(it));
        let (index, first) = suitable.next()?;
        let mut plan = first.plan.clone();
        let mut links = vec![Link { index, start_us: 0, end_us: plan.phases.main_ms * MS }];

        for (index, candidate) in suitable {
            let start_us = append(&mut plan, &candidate.plan);
            links.push(Link { index, start_us, end_us: plan.phases.main_ms * MS });
        }
        let candidate = Candidate::new(Strategy::Extension, plan, None);
        (links.len() > 1).then_some(Self { candidate, links })
    }

    pub(super) fn contains(&self, index: usize) -> bool {
        self.links.iter().any(|link| link.index == index)
    }

    /// Passes the position of each link's candidate to `learn`, with the run as if that link had
    /// been alone: it has the link's signals, and an estimate of its cost.
    pub(super) fn split(&self, run: &mut ServerRun, mut learn: impl FnMut(usize, &ServerRun)) {
        // A run's cost counts only from its last reseed.
        let reseeds = &self.candidate.plan.knobs.servers.reseeds;
        let counted_from_us = reseeds.last().map_or(0, |reseed| reseed.at_us);
        let recovery_us = run.plan.phases.recovery_ms * MS;
        let counted_us = run.plan.phases.main_ms * MS + recovery_us - counted_from_us;

        let (signals, cost) = (std::mem::take(&mut run.signals), run.cost);
        for &Link { index, start_us, end_us } in &self.links {
            let own = signals.iter().filter(|signal| (start_us..end_us).contains(&signal.at_us));
            run.signals = own.cloned().collect();
            run.signals.iter_mut().for_each(|signal| signal.at_us -= start_us);
            run.cost = cost * (end_us - start_us + recovery_us) / counted_us.max(1);
            learn(index, run);
        }
    }
}

/// A command or a corruption may erase a node's data, which no cluster survives repeatedly.
fn can_be_link(candidate: &Candidate) -> bool {
    let Candidate { plan, survey, .. } = candidate;
    let is_repeatable = |event: &EventPlan| {
        event.at_us.is_some()
            && !matches!(event.fault().family, Family::Command | Family::Corruption)
    };
    let (clients, servers) = (&plan.knobs.clients, &plan.knobs.servers);
    survey.is_none()
        && plan.ops.from == 0
        && clients.asks.is_none()
        && servers.holds.is_empty()
        && servers.boot.is_some_and(|boot| !boot.is_cold)
        && plan.events.iter().all(is_repeatable)
}

/// Appends the faults, the load and the reseeds of a link. Returns the time at which it starts.
fn append(chain: &mut Plan, link: &Plan) -> u64 {
    let end_us = chain.phases.main_ms * MS;
    let start_us = end_us + PAUSE_US;
    let first_id = chain.events.iter().map(|event| event.id).max().unwrap_or(0);

    chain.events.extend(link.events.iter().map(|event| EventPlan {
        id: first_id + event.id,
        at_us: event.at_us.map(|at_us| start_us + at_us),
        ..event.clone()
    }));
    let (servers, added) = (&mut chain.knobs.servers, &link.knobs.servers);
    servers.leader_faults.extend(added.leader_faults.iter().map(|id| first_id + id));
    servers.reseeds.extend(added.reseeds.iter().cloned().map(|mut reseed| {
        reseed.at_us += start_us;
        reseed
    }));

    let loads = &mut chain.knobs.clients.loads;
    loads.retain(|change| change.at_us < end_us);
    loads.push(LoadChange { at_us: end_us, gap_max_ns: 0 });
    let shift = |change: &LoadChange| LoadChange { at_us: start_us + change.at_us, ..*change };
    loads.extend(link.knobs.clients.loads.iter().map(shift));

    chain.ops.to = OpsPlan::SLOTS_MAX.min(chain.ops.to + link.ops.to);
    chain.phases.main_ms = start_us / MS + link.phases.main_ms;
    start_us
}
