//! The policies that choose a server.

use squall_node::{Random, mix};

/// A way to choose among the available servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Policy {
    /// Each server in turn.
    RoundRobin,
    /// The server with the fewest requests in flight. Tied servers take turns.
    LeastLoaded,
    /// The less loaded of two random servers (Mitzenmacher, 2001). Balancers that do not know about
    /// each other's requests then avoid choosing the same server.
    TwoChoices,
    /// Consistent hashing by highest random weight (Thaler and Ravishankar, 1998). A key moves only
    /// if its server leaves, or to a server that joins.
    Hash,
}

/// A server that can take a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// A number that identifies the server to all balancers, such as a hash of its address.
    pub id: u64,
    /// The number of requests in flight.
    pub load: u64,
}

/// A policy and its state.
#[derive(Clone, Debug)]
pub struct Picker {
    policy: Policy,
    cursor: usize,
    random: Random,
}

impl Picker {
    /// Creates a picker. `seed` should differ between balancers.
    #[must_use]
    pub const fn new(policy: Policy, seed: u64) -> Self {
        Self { policy, cursor: 0, random: Random::new(seed) }
    }

    /// Returns the position of the chosen server, or `None` if there is none. Only
    /// [`Policy::Hash`] uses the request's `key`.
    pub fn pick(&mut self, servers: &[Candidate], key: u64) -> Option<usize> {
        let count = servers.len();
        self.cursor = self.cursor.wrapping_add(1);
        let turn = self.cursor.checked_rem(count)?;
        let load = |at: &usize| servers[*at].load;
        match self.policy {
            Policy::RoundRobin => Some(turn),
            Policy::LeastLoaded => (turn..count).chain(0..turn).min_by_key(load),
            Policy::TwoChoices => {
                let first = self.random_below(count);
                let second = (first + 1 + self.random_below((count - 1).max(1))) % count;
                [first, second].into_iter().min_by_key(load)
            }
            Policy::Hash => (0..count).max_by_key(|at| mix(mix(servers[*at].id) ^ key)),
        }
    }

    fn random_below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).expect("it is below a usize")
    }
}
