//! Groups a history's reads and writes into sessions, and infers the order between them.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Kind, Operation, PROBLEMS_MAX, Problem, Value};

use super::graph::{Graph, GraphArc, OrderReason};
use super::{Failure, proof};
use crate::base::anomaly::{ABORTED_READ, Anomaly, THIN_AIR_READ};
use crate::models::store::{is_missing_key_failure, split_key};

const NIL: &Value = &Value::Nil;

/// A read that succeeded, or a write that took effect.
pub(super) struct Access<'h> {
    pub(super) op: &'h Operation<'h>,
    pub(super) is_write: bool,
    /// The key and the value as they appear in the history.
    pub(super) pair: (&'h Value, &'h Value),
    pub(super) key: usize,
    pub(super) session: usize,
    /// The position within the session, counting from 1.
    rank: usize,
    /// For a read of a value other than nil, the write of that value.
    pub(super) source: Option<usize>,
}

pub(super) struct Sessions<'h> {
    /// All accesses, in order of invocation.
    pub(super) accesses: Vec<Access<'h>>,
    pub(super) members: Vec<Vec<usize>>,
    pub(super) key_count: usize,
    /// Each session's writes, by key.
    writes: Vec<SortedMap<usize, Vec<usize>>>,
}

/// Returns the key and the value of a write or a successful read.
fn key_and_value<'h>(
    op: &'h Operation<'h>,
    is_keyed: bool,
) -> Option<Option<(&'h Value, &'h Value)>> {
    let requested = || split_key(&op.invocation.value, is_keyed);
    match op.f() {
        "read" if op.outcome() == Kind::Ok => Some(split_key(op.value(), is_keyed)),
        "read" if !is_missing_key_failure(op) => None,
        "read" | "delete" => Some(requested().map(|(key, _)| (key, NIL))),
        "write" => Some(requested()),
        _ => None,
    }
}

fn intern<K: Ord>(numbers: &mut SortedMap<K, usize>, name: K) -> usize {
    let next = numbers.len();
    *numbers.entry(name).or_insert(next)
}

impl<'h> Sessions<'h> {
    pub(super) fn from_operations(
        operations: &'h [Operation<'h>],
        is_keyed: bool,
        problems: &mut Vec<Problem>,
    ) -> Result<Self, Failure> {
        let mut all = Vec::new();
        for op in operations {
            match key_and_value(op, is_keyed) {
                Some(Some(pair)) => all.push((op, op.f() != "read", pair)),
                Some(None) if problems.len() < PROBLEMS_MAX => {
                    problems.push(op.malformed_value_problem("expected a [KEY VALUE] pair"));
                }
                _ => {}
            }
        }
        let read: SortedSet<_> = all.iter().filter(|it| !it.1).map(|it| it.2).collect();
        let (mut keys, mut processes) = (SortedMap::new(), SortedMap::new());
        let (mut written, mut failed) = (SortedMap::new(), SortedMap::new());
        let mut sessions =
            Self { accesses: Vec::new(), members: Vec::new(), key_count: 0, writes: Vec::new() };
        for (op, is_write, pair) in all {
            if is_write && op.outcome() == Kind::Fail {
                failed.insert(pair, op);
            } else if !is_write || op.outcome() == Kind::Ok || read.contains(&pair) {
                let at = sessions.accesses.len();
                if is_write && (pair.1.is_nil() || written.insert(pair, at).is_some()) {
                    return Err(Failure::non_unique_write(pair.0, pair.1));
                }
                let key = intern(&mut keys, pair.0);
                let session = intern(&mut processes, op.invocation.process.to_value());
                sessions.push(Access { op, is_write, pair, key, session, rank: 0, source: None });
            }
        }
        sessions.key_count = keys.len();
        for read in sessions.accesses.iter_mut().filter(|it| !it.is_write && !it.pair.1.is_nil()) {
            let source = written.get(&read.pair).copied();
            read.source =
                Some(source.ok_or_else(|| {
                    unwritten_read_failure(read, failed.get(&read.pair).copied())
                })?);
        }
        Ok(sessions)
    }

    fn push(&mut self, access: Access<'h>) {
        if access.session == self.members.len() {
            self.members.push(Vec::new());
            self.writes.push(SortedMap::new());
        }
        let (at, members) = (self.accesses.len(), &mut self.members[access.session]);
        members.push(at);
        if access.is_write {
            self.writes[access.session].entry(access.key).or_default().push(at);
        }
        self.accesses.push(Access { rank: members.len(), ..access });
    }

    /// Returns the graph of session order and of the writes that reads returned.
    pub(super) fn causal_order(&self) -> Graph {
        let mut graph = Graph::new(self.accesses.len());
        for pair in self.members.iter().flat_map(|members| members.windows(2)) {
            graph.add(GraphArc { from: pair[0], to: pair[1], cause: OrderReason::Session });
        }
        for (to, access) in self.accesses.iter().enumerate() {
            if let Some(from) = access.source {
                graph.add(GraphArc { from, to, cause: OrderReason::ReadsFrom });
            }
        }
        graph
    }

    /// Returns each read together with the writes of `writer` to its key, if there are any.
    fn reads_with_writes(
        &self,
        writer: usize,
    ) -> impl Iterator<Item = (usize, &Access<'h>, &[usize])> {
        let reads = self.accesses.iter().enumerate().filter(|(_, access)| !access.is_write);
        reads.filter_map(move |(at, read)| {
            Some((at, read, &self.writes[writer].get(&read.key)?[..]))
        })
    }

    /// Returns the new arcs that follow from this rule: if a write of `writer` precedes a read of
    /// its key, then it precedes the write that the read returned. `order` is topological.
    pub(super) fn infer_write_order_arcs(
        &self,
        graph: &Graph,
        order: &[usize],
        writer: usize,
    ) -> Vec<GraphArc> {
        if self.writes[writer].is_empty() {
            return Vec::new();
        }
        // For each access, the rank of the writer's last access that does not follow it.
        let mut latest = vec![0; order.len()];
        self.members[writer].iter().for_each(|&at| latest[at] = self.accesses[at].rank);
        for arc in order.iter().flat_map(|&at| &graph.outgoing[at]) {
            latest[arc.to] = latest[arc.to].max(latest[arc.from]);
        }
        let infer = |(at, read, writes): (usize, &Access<'_>, &[usize])| {
            let rank = |write: usize| self.accesses[write].rank;
            let seen = *writes[..writes.partition_point(|&it| rank(it) <= latest[at])].last()?;
            match read.source {
                Some(source) if rank(seen) <= latest[source] => None,
                Some(to) => Some(GraphArc { from: seen, to, cause: OrderReason::Overwrites(at) }),
                None => Some(GraphArc { from: at, to: seen, cause: OrderReason::Misses(at) }),
            }
        };
        self.reads_with_writes(writer).filter_map(infer).collect()
    }

    /// Returns the new arcs that follow from this rule, which holds only in a total order: a read
    /// precedes every write of `writer` to its key that follows the write that it returned.
    pub(super) fn infer_anti_dependency_arcs(
        &self,
        graph: &Graph,
        order: &[usize],
        writer: usize,
    ) -> Vec<GraphArc> {
        if self.writes[writer].is_empty() {
            return Vec::new();
        }
        // For each access, the rank of the writer's first access that does not precede it.
        let mut earliest = vec![usize::MAX; order.len()];
        self.members[writer].iter().for_each(|&at| earliest[at] = self.accesses[at].rank);
        for arc in order.iter().rev().flat_map(|&at| &graph.outgoing[at]) {
            earliest[arc.from] = earliest[arc.from].min(earliest[arc.to]);
        }
        let infer = |(at, read, writes): (usize, &Access<'_>, &[usize])| {
            let rank = |write: usize| self.accesses[write].rank;
            let min_rank = read.source.map_or(0, |source| earliest[source]);
            let later = &writes[writes.partition_point(|&it| rank(it) < min_rank)..];
            let to = *later.iter().find(|&&write| Some(write) != read.source)?;
            (rank(to) < earliest[at]).then_some(GraphArc {
                from: at,
                to,
                cause: OrderReason::Misses(at),
            })
        };
        self.reads_with_writes(writer).filter_map(infer).collect()
    }
}

fn unwritten_read_failure<'h>(read: &Access<'h>, failed: Option<&'h Operation<'h>>) -> Failure {
    let (class, why) = match failed {
        Some(_) => (&ABORTED_READ, "the write of that value had failed"),
        None => (&THIN_AIR_READ, "that value was never written"),
    };
    let title = format!("{}, but {why}", proof::describe_read(read));
    let ops = failed.into_iter().chain([read.op]);
    Failure::Violation(Box::new(Anomaly::with_subject(class, title, ("key", read.pair.0), ops)))
}
