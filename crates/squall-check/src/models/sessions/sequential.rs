//! Sequential consistency: infers the orderings that every solution has, then searches for one.
//!
//! Inference alone finds most violations, as a cycle. The search then builds the order from the
//! front. A write may run once every read of its key's current value has run. Reads and unread
//! writes run as early as possible, which loses no solution, so only the other writes are choices.

use squall_collections::SortedSet;

use super::accesses::Sessions;
use super::graph::{Graph, GraphArc};
use super::{Failure, Guarantee, proof};
use crate::base::anomaly::{Anomaly, NOT_SEQUENTIAL, OPS_MAX, OpRef};
use crate::base::verdict::{Reason, ReasonCode};

/// Maximum number of rounds of inference. The search is complete after any number of them.
const ROUNDS_MAX: usize = 16;

pub(super) fn check(sessions: &Sessions<'_>, steps_max: u64) -> Result<(), Failure> {
    let violation = |cycle: Vec<GraphArc>| {
        Failure::Violation(Box::new(proof::cycle_anomaly(sessions, Guarantee::Sequential, &cycle)))
    };
    let mut graph = sessions.causal_order();
    let mut order = graph.topological_sort().map_err(violation)?;
    for _ in 0..ROUNDS_MAX {
        let infer = |writer| {
            [
                sessions.infer_write_order_arcs(&graph, &order, writer),
                sessions.infer_anti_dependency_arcs(&graph, &order, writer),
            ]
        };
        let arcs: Vec<GraphArc> = (0..sessions.members.len()).flat_map(infer).flatten().collect();
        if arcs.is_empty() {
            break;
        }
        arcs.into_iter().for_each(|arc| graph.add(arc));
        order = graph.topological_sort().map_err(violation)?;
    }
    OrderSearch::new(sessions, &graph).run(steps_max)
}

struct OrderSearch<'s, 'h> {
    sessions: &'s Sessions<'h>,
    graph: &'s Graph,
    /// For each access, the number of its predecessors that have not run.
    blockers: Vec<usize>,
    /// For each write, the number of reads that return it.
    readers: Vec<usize>,
    /// For each key, the number of reads of its current value that have not run.
    unread: Vec<usize>,
    /// For each session, the number of its accesses that have run. This determines the state.
    done: Vec<usize>,
    order: Vec<usize>,
    steps: u64,
}

impl<'s, 'h> OrderSearch<'s, 'h> {
    fn new(sessions: &'s Sessions<'h>, graph: &'s Graph) -> Self {
        let (mut readers, mut unread) =
            (vec![0; sessions.accesses.len()], vec![0; sessions.key_count]);
        for read in sessions.accesses.iter().filter(|access| !access.is_write) {
            match read.source {
                Some(source) => readers[source] += 1,
                None => unread[read.key] += 1,
            }
        }
        let (blockers, done) = (graph.in_degrees(), vec![0; sessions.members.len()]);
        Self { sessions, graph, blockers, readers, unread, done, order: Vec::new(), steps: 0 }
    }

    fn next_access(&self, session: usize) -> Option<usize> {
        self.sessions.members[session].get(self.done[session]).copied()
    }

    /// Returns a session's next access, if it can run now.
    fn next_ready_access(&self, session: usize) -> Option<usize> {
        let at = self.next_access(session)?;
        let access = &self.sessions.accesses[at];
        (self.blockers[at] == 0 && (!access.is_write || self.unread[access.key] == 0)).then_some(at)
    }

    fn push(&mut self, at: usize) {
        let access = &self.sessions.accesses[at];
        let unread = &mut self.unread[access.key];
        *unread = if access.is_write { self.readers[at] } else { *unread - 1 };
        self.graph.outgoing[at].iter().for_each(|arc| self.blockers[arc.to] -= 1);
        self.done[access.session] += 1;
        self.order.push(at);
        self.steps += 1;
    }

    fn rewind(&mut self, length: usize) {
        for at in self.order.drain(length..).rev() {
            let access = &self.sessions.accesses[at];
            let unread = &mut self.unread[access.key];
            *unread = if access.is_write { 0 } else { *unread + 1 };
            self.graph.outgoing[at].iter().for_each(|arc| self.blockers[arc.to] += 1);
            self.done[access.session] -= 1;
        }
    }

    /// Runs every access that is not a choice. Returns the choices, with the earliest one last.
    fn run_forced_accesses(&mut self) -> Vec<usize> {
        loop {
            let before = self.order.len();
            for session in 0..self.done.len() {
                while let Some(at) =
                    self.next_ready_access(session).filter(|&at| self.readers[at] == 0)
                {
                    self.push(at);
                }
            }
            if self.order.len() == before {
                let choices: SortedSet<_> =
                    (0..self.done.len()).filter_map(|it| self.next_ready_access(it)).collect();
                return choices.into_iter().rev().collect();
            }
        }
    }

    fn run(mut self, steps_max: u64) -> Result<(), Failure> {
        let size = self.sessions.accesses.len();
        // Only states with several choices can be expensive to explore again.
        let mut visited: SortedSet<Box<[usize]>> = SortedSet::new();
        let mut stack: Vec<(usize, Vec<usize>)> = Vec::new();
        let mut furthest = (0, Vec::new());
        loop {
            let choices = self.run_forced_accesses();
            if self.order.len() == size {
                return Ok(());
            }
            if choices.is_empty() && self.order.len() >= furthest.0 {
                let stuck = (0..self.done.len()).filter_map(|session| self.next_access(session));
                furthest = (self.order.len(), stuck.collect());
            }
            // States are remembered only once the first attempt has failed.
            let is_new = furthest.1.is_empty() || choices.len() < 2 || {
                self.steps += self.done.len() as u64;
                visited.insert(self.done.as_slice().into())
            };
            if is_new {
                stack.push((self.order.len(), choices));
            }
            while stack.pop_if(|(_, choices)| choices.is_empty()).is_some() {}
            let next =
                stack.last_mut().and_then(|(length, choices)| Some((*length, choices.pop()?)));
            let Some((length, write)) = next else {
                return Err(self.no_order_failure(&furthest.1));
            };
            if self.steps > steps_max.saturating_add(size as u64) {
                let text = format!("no order was found or ruled out within {steps_max} steps");
                let how = "check a shorter history, or raise the limit with `squall check --steps`";
                return Err(Failure::Unknown(Reason::new(ReasonCode::BudgetSteps, text, how)));
            }
            self.rewind(length);
            self.push(write);
        }
    }

    fn no_order_failure(&self, stuck: &[usize]) -> Failure {
        let title = "every order of the operations fails; the longest one cannot continue with any \
                     of these";
        let ops = stuck
            .iter()
            .take(OPS_MAX)
            .map(|&at| OpRef::from_operation(self.sessions.accesses[at].op));
        Failure::Violation(Box::new(Anomaly::new(&NOT_SEQUENTIAL, title.to_owned(), ops.collect())))
    }
}
