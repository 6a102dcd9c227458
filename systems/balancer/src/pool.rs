//! The set of back ends, and the choice among them.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use squall_balance::{Candidate, Picker, Policy, RetryBudget};
use squall_cluster::lock;

use crate::backend::{Backend, Endpoint, Lease};

/// The size of the retry budget. It must cover the requests in flight at a back end that crashes.
const RETRY_BURST: u64 = 1_000;

#[derive(Debug)]
pub(crate) struct Pool(Mutex<State>);

#[derive(Debug)]
struct State {
    backends: Vec<Arc<Backend>>,
    /// The names of drained targets, each with an address if only that one is drained. They stay
    /// drained if they leave and return.
    drained: BTreeSet<(String, Option<SocketAddr>)>,
    picker: Picker,
    budget: RetryBudget,
    /// The eligible back ends and their positions. Kept only to avoid allocations.
    candidates: (Vec<Candidate>, Vec<usize>),
}

impl Pool {
    pub(crate) fn new(policy: Policy) -> Self {
        let picker = Picker::new(policy, RandomState::new().hash_one(0));
        let (backends, drained, candidates) = Default::default();
        let budget = RetryBudget::new(RETRY_BURST);
        Self(Mutex::new(State { backends, drained, picker, budget, candidates }))
    }

    /// Replaces the list of back ends. Those that remain keep their state, and those that go finish
    /// their requests.
    pub(crate) fn set_endpoints(&self, endpoints: Vec<Endpoint>) {
        let old = self.backends();
        let backend = |endpoint: Endpoint| {
            let existing = old.iter().find(|backend| backend.endpoint == endpoint).cloned();
            existing.unwrap_or_else(|| Arc::new(Backend::new(endpoint)))
        };
        let new = endpoints.into_iter().map(backend).collect();
        let mut state = lock(&self.0);
        state.backends = new;
        state.update_draining_flags();
    }

    pub(crate) fn backends(&self) -> Vec<Arc<Backend>> {
        lock(&self.0).backends.clone()
    }

    /// Drains or resumes the back ends with this name or address, and returns them. Returns `None`
    /// if there are none, unless it resumes one that has left.
    pub(crate) fn set_draining(&self, name: &str, is_draining: bool) -> Option<Vec<Arc<Backend>>> {
        let mut state = lock(&self.0);
        let named: Vec<_> =
            state.backends.iter().filter(|backend| backend.matches_name(name)).cloned().collect();
        let (address, count) = (name.parse().ok(), state.drained.len());
        if !is_draining {
            state
                .drained
                .retain(|(own, at)| own != name && at.is_none_or(|at| Some(at) != address));
        }
        let was_drained = state.drained.len() < count;
        for Endpoint { target, label, addresses } in named.iter().map(|backend| &backend.endpoint) {
            let is_whole = name == target.name || name == target.address && address.is_none();
            let only = address.or(addresses.first().copied()).filter(|_| !is_whole);
            if is_draining {
                state.drained.insert((target.name.clone(), only));
            } else {
                let is_whole = is_whole || *label == target.name;
                state.drained.retain(|(own, at)| *own != target.name || !is_whole && *at != only);
            }
        }
        state.update_draining_flags();
        (was_drained || !named.is_empty()).then_some(named)
    }

    /// Chooses a back end that has not been `tried`. If none is healthy, it chooses one anyway,
    /// since their health checks may be wrong or out of date.
    pub(crate) fn pick(&self, key: u64, tried: &[Arc<Backend>]) -> Option<Lease> {
        let State { backends, picker, budget, candidates: (candidates, positions), .. } =
            &mut *lock(&self.0);
        if tried.is_empty() {
            budget.deposit();
        }
        eject_failing(backends);
        candidates.clear();
        positions.clear();
        let tiers: [fn(&Backend) -> bool; 3] =
            [Backend::is_healthy, |backend| backend.is_up.load(Relaxed), |_| true];
        for is_eligible in tiers {
            for (at, backend) in backends.iter().enumerate() {
                if is_eligible(backend)
                    && !backend.is_draining.load(Relaxed)
                    && !tried.iter().any(|other| Arc::ptr_eq(other, backend))
                {
                    candidates
                        .push(Candidate { id: backend.id, load: backend.in_flight.load(Relaxed) });
                    positions.push(at);
                }
            }
            if let Some(backend) = picker.pick(candidates, key).map(|at| &backends[positions[at]]) {
                backend.in_flight.fetch_add(1, Relaxed);
                backend.requests.fetch_add(1, Relaxed);
                return Some(Lease { backend: Arc::clone(backend), is_successful: false });
            }
        }
        None
    }

    /// Pays for one retry. Returns false if the budget is used up.
    pub(crate) fn try_spend_retry_budget(&self) -> bool {
        lock(&self.0).budget.withdraw()
    }
}

impl State {
    fn update_draining_flags(&self) {
        for backend in &self.backends {
            let Endpoint { target, addresses, .. } = &backend.endpoint;
            let mut scopes = addresses.iter().copied().map(Some).chain([None]);
            let is_drained = scopes.any(|at| self.drained.contains(&(target.name.clone(), at)));
            backend.is_draining.store(is_drained, Relaxed);
        }
    }
}

/// Ejects the back ends whose requests keep failing, up to half of those that are up. If more fail,
/// the requests are the likelier cause.
fn eject_failing(backends: &[Arc<Backend>]) {
    let up =
        || backends.iter().filter(|it| it.is_up.load(Relaxed) && !it.is_draining.load(Relaxed));
    for backend in up().filter(|backend| backend.is_healthy() && backend.is_failing()) {
        if up().filter(|it| it.is_ejected.load(Relaxed)).count() < up().count() / 2 {
            backend.eject();
        } else {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Target;

    /// Points the name `app` at one address, and returns whether its back end is draining.
    fn is_drained_at(pool: &Pool, address: &str) -> bool {
        let target = Target { name: "app".to_owned(), address: "app.test:80".to_owned() };
        let addresses = vec![address.parse().expect("an address")];
        pool.set_endpoints(vec![Endpoint { target, label: "app".to_owned(), addresses }]);
        pool.backends()[0].is_draining.load(Relaxed)
    }

    #[test]
    fn draining_follows_a_name_but_stays_with_an_address() {
        let (old, new) = ("192.0.2.1:80", "192.0.2.2:80");
        for (drained, covers_successor) in [(old, false), ("app", true), ("app.test:80", true)] {
            for resumed in [old, "app", "app.test:80"] {
                let pool = Pool::new(Policy::RoundRobin);
                assert!(!is_drained_at(&pool, old));
                pool.set_draining(drained, true).expect("the back end exists");
                assert_eq!(is_drained_at(&pool, new), covers_successor, "{drained}");
                assert!(is_drained_at(&pool, old), "{drained}");
                pool.set_draining(resumed, false).expect("the back end exists");
                assert!(!is_drained_at(&pool, old), "{drained}, then {resumed}");
            }
        }
    }
}
