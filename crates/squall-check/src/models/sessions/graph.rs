//! A graph of ordering constraints between accesses.

use std::collections::VecDeque;

/// The reason that one access must precede another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OrderReason {
    /// One client performed them in this order.
    Session,
    /// The second returned the value that the first wrote.
    ReadsFrom,
    /// This read had to see the first write, but returned the second.
    Overwrites(usize),
    /// The first is this read, which returned a value that the second replaced.
    Misses(usize),
}

impl OrderReason {
    /// Returns the read from which the constraint was inferred.
    pub(super) const fn source_read(self) -> Option<usize> {
        match self {
            Self::Session | Self::ReadsFrom => None,
            Self::Overwrites(read) | Self::Misses(read) => Some(read),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct GraphArc {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) cause: OrderReason,
}

pub(super) struct Graph {
    pub(super) outgoing: Vec<Vec<GraphArc>>,
}

impl Graph {
    pub(super) fn new(size: usize) -> Self {
        Self { outgoing: vec![Vec::new(); size] }
    }

    pub(super) fn add(&mut self, arc: GraphArc) {
        self.outgoing[arc.from].push(arc);
    }

    pub(super) fn in_degrees(&self) -> Vec<usize> {
        let mut degrees = vec![0; self.outgoing.len()];
        self.outgoing.iter().flatten().for_each(|arc| degrees[arc.to] += 1);
        degrees
    }

    /// Returns a topological order, or else a short cycle.
    pub(super) fn topological_sort(&self) -> Result<Vec<usize>, Vec<GraphArc>> {
        let mut degrees = self.in_degrees();
        let mut order: Vec<usize> = (0..degrees.len()).filter(|&at| degrees[at] == 0).collect();
        let mut done = 0;
        while let Some(&at) = order.get(done) {
            done += 1;
            for arc in &self.outgoing[at] {
                degrees[arc.to] -= 1;
                order.extend((degrees[arc.to] == 0).then_some(arc.to));
            }
        }
        let Some(mut at) = degrees.iter().position(|&degree| degree > 0) else { return Ok(order) };
        // Every unsorted access has an unsorted predecessor, so a backward walk ends up on a cycle.
        let mut before = vec![0; degrees.len()];
        let unsorted = self.outgoing.iter().flatten().filter(|arc| degrees[arc.from] > 0);
        unsorted.for_each(|arc| before[arc.to] = arc.from);
        (0..degrees.len()).for_each(|_| at = before[at]);
        let first = self.shortest_path(at, at);
        let cycles =
            first.iter().take(CYCLE_STARTS_MAX).map(|arc| self.shortest_path(arc.to, arc.to));
        Err(cycles.min_by_key(Vec::len).unwrap_or_default())
    }

    /// Like [`Self::topological_sort`], but with additional arcs that are removed afterwards.
    pub(super) fn topological_sort_with(
        &mut self,
        arcs: &[GraphArc],
    ) -> Result<Vec<usize>, Vec<GraphArc>> {
        arcs.iter().for_each(|&arc| self.add(arc));
        let sorted = self.topological_sort();
        arcs.iter().for_each(|arc| _ = self.outgoing[arc.from].pop());
        sorted
    }

    /// Returns a shortest non-empty path, or no arcs if there is none.
    pub(super) fn shortest_path(&self, from: usize, to: usize) -> Vec<GraphArc> {
        let mut via: Vec<Option<GraphArc>> = vec![None; self.outgoing.len()];
        let mut queue = VecDeque::from([from]);
        while let Some(at) = queue.pop_front().filter(|_| via[to].is_none()) {
            for &arc in &self.outgoing[at] {
                if via[arc.to].is_none() {
                    via[arc.to] = Some(arc);
                    queue.push_back(arc.to);
                }
            }
        }
        let back = |arc: &GraphArc| via[arc.from].filter(|_| arc.from != from);
        let mut path: Vec<GraphArc> = std::iter::successors(via[to], back).collect();
        path.reverse();
        path
    }
}

/// Maximum number of accesses on a cycle from which a shorter one is sought.
const CYCLE_STARTS_MAX: usize = 16;
