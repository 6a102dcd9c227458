//! The dependency graph, with an edge from each transaction to those that must come after it.
//!
//! Real-time order takes at most one vertex and three edges per transaction. A **barrier** is a
//! vertex that represents a run of consecutive completions. Edges lead from a transaction to the
//! barrier of its completion, from each barrier to the next, and from the last barrier before an
//! invocation to the invoked transaction. Thus *a* ended before *b* began if and only if a path
//! through barriers leads from *a* to *b*.

use squall_history::Operation;

use super::evidence::DependencyEvidence;
use super::transactions::{TxnOutcome, to_u32};
use crate::base::anomaly::EdgeKind;

/// Edge kinds, as bit flags. For a key whose order is unreliable, they are shifted by
/// [`TAINT_SHIFT`].
pub(crate) const WW: u8 = 1;
/// See [`WW`].
pub(crate) const WR: u8 = 2;
/// See [`WW`].
pub(crate) const RW: u8 = 4;
/// See [`WW`].
pub(crate) const PROCESS: u8 = 8;
/// See [`WW`].
pub(crate) const REALTIME: u8 = 16;
/// Number of bits by which a tainted edge kind is shifted.
pub(crate) const TAINT_SHIFT: u8 = 5;
/// Mask of all untainted edge kinds.
pub(crate) const UNTAINTED_MASK: u8 = (1 << TAINT_SHIFT) - 1;

/// The time order that the graph includes in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeOrder {
    None,
    /// The order of transactions within each process.
    Process,
    /// Real-time order: a transaction precedes those invoked after it completed.
    Realtime,
}

/// An entry in an adjacency list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GraphArc {
    pub to: u32,
    pub kinds: u8,
}

/// The number of edges of each kind.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EdgeCounts {
    pub ww: u64,
    pub wr: u64,
    pub rw: u64,
    pub process: u64,
    pub realtime: u64,
}

/// A graph whose adjacency lists are stored in a single array.
#[derive(Default)]
pub(crate) struct Graph {
    starts: Vec<u32>,
    arcs: Vec<GraphArc>,
    pub counts: EdgeCounts,
}

impl Graph {
    pub(crate) fn vertex_count(&self) -> usize {
        self.starts.len() - 1
    }

    pub(crate) fn outgoing_arcs(&self, vertex: u32) -> &[GraphArc] {
        let vertex = vertex as usize;
        &self.arcs[self.starts[vertex] as usize..self.starts[vertex + 1] as usize]
    }

    /// Builds a graph from the arcs that `each` emits. It is called twice and must emit the same
    /// arcs both times. Returns `None` if there are more than `arcs_max`.
    pub(crate) fn from_arcs(
        vertices_count: usize,
        arcs_max: usize,
        each: impl Fn(&mut dyn FnMut(u32, GraphArc)),
    ) -> Option<Self> {
        let mut degrees = vec![0_u32; vertices_count + 1];
        let mut total = 0_usize;
        each(&mut |from, _| {
            total += 1;
            degrees[from as usize + 1] = degrees[from as usize + 1].saturating_add(1);
        });
        if total > arcs_max.min(u32::MAX as usize) {
            return None;
        }
        for vertex in 0..vertices_count {
            degrees[vertex + 1] += degrees[vertex];
        }
        let mut graph = Self {
            starts: degrees.clone(),
            arcs: vec![GraphArc::default(); total],
            counts: EdgeCounts::default(),
        };
        each(&mut |from, arc| {
            let place = &mut degrees[from as usize];
            graph.arcs[*place as usize] = arc;
            *place += 1;
        });
        graph.merge_parallel_arcs();
        Some(graph)
    }

    /// Sorts each adjacency list and merges parallel arcs, combining their kinds.
    fn merge_parallel_arcs(&mut self) {
        let mut kept = 0;
        for vertex in 0..self.vertex_count() {
            let all = self.starts[vertex] as usize..self.starts[vertex + 1] as usize;
            self.arcs[all.clone()].sort_unstable();
            let begin = kept;
            for place in all {
                let arc = self.arcs[place];
                if kept > begin && self.arcs[kept - 1].to == arc.to {
                    self.arcs[kept - 1].kinds |= arc.kinds;
                } else {
                    self.arcs[kept] = arc;
                    kept += 1;
                }
            }
            self.starts[vertex] = to_u32(begin);
        }
        if let Some(last) = self.starts.last_mut() {
            *last = to_u32(kept);
        }
        self.arcs.truncate(kept);
    }
}

/// Builds the dependency graph of a history. Its vertices are the transactions, followed by the
/// barriers. Returns `None` if it has more than `arcs_max` edges.
pub(super) fn build_dependency_graph<'h>(
    evidence: &impl DependencyEvidence<'h>,
    clock: TimeOrder,
    arcs_max: usize,
) -> Option<Graph> {
    if evidence.min_edge_count() > arcs_max as u64 {
        return None;
    }
    let txns = evidence.txns();
    let times = TimeEdges::new(&txns.ops, &txns.fates, clock);
    let vertices_count = txns.count() + times.barriers_count as usize;
    let mut graph = Graph::from_arcs(vertices_count, arcs_max, |emit| {
        evidence.emit_arcs(emit);
        times.emit(emit);
    })?;
    let counts = &mut graph.counts;
    for arc in &graph.arcs {
        let kinds = arc.kinds | arc.kinds >> TAINT_SHIFT;
        for (kind, count) in [
            (WW, &mut counts.ww),
            (WR, &mut counts.wr),
            (RW, &mut counts.rw),
            (PROCESS, &mut counts.process),
            (REALTIME, &mut counts.realtime),
        ] {
            *count += u64::from(kinds & kind != 0);
        }
    }
    Some(graph)
}

/// The process or realtime edges for a [`TimeOrder`].
pub(crate) struct TimeEdges {
    order: TimeEdgeSource,
    txns_count: u32,
    pub barriers_count: u32,
}

/// The data from which time-order edges are generated.
enum TimeEdgeSource {
    None,
    /// See [`process_order_edges`].
    Processes(Vec<(u32, u32)>),
    /// There are three edges per transaction, so they are generated on demand rather than stored.
    Realtime(Vec<TimelineEvent>),
}

impl TimeEdges {
    /// Computes the time order of `ops`, given their outcomes. The operations are the first
    /// vertices of the graph.
    pub(crate) fn new(ops: &[Operation<'_>], fates: &[TxnOutcome], clock: TimeOrder) -> Self {
        assert!(ops.is_sorted_by_key(|op| op.start));
        let order = match clock {
            TimeOrder::None => TimeEdgeSource::None,
            TimeOrder::Process => TimeEdgeSource::Processes(process_order_edges(ops, fates)),
            TimeOrder::Realtime => TimeEdgeSource::Realtime(timeline_events(ops, fates)),
        };
        let mut times = Self { order, txns_count: to_u32(ops.len()), barriers_count: 0 };
        if let TimeEdgeSource::Realtime(moments) = &times.order {
            times.barriers_count = times.emit_realtime_edges(moments, &mut |_, _| {});
        }
        times
    }

    /// Emits all edges.
    pub(crate) fn emit(&self, emit: &mut dyn FnMut(u32, GraphArc)) {
        match &self.order {
            TimeEdgeSource::None => {}
            TimeEdgeSource::Processes(pairs) => {
                pairs.iter().for_each(|&(from, to)| emit(from, GraphArc { to, kinds: PROCESS }));
            }
            TimeEdgeSource::Realtime(moments) => {
                self.emit_realtime_edges(moments, &mut |from, to| {
                    emit(from, GraphArc { to, kinds: REALTIME });
                });
            }
        }
    }

    /// Emits the realtime edges and returns the number of barriers.
    fn emit_realtime_edges(
        &self,
        moments: &[TimelineEvent],
        emit: &mut dyn FnMut(u32, u32),
    ) -> u32 {
        let mut barriers_count = 0;
        let mut barrier = None;
        let mut is_closed = true;
        for moment in moments {
            match *moment {
                TimelineEvent::Ignored => {}
                TimelineEvent::Begin(txn) => {
                    is_closed = true;
                    if let Some(from) = barrier {
                        emit(from, txn);
                    }
                }
                TimelineEvent::End(txn) => {
                    if is_closed {
                        let next = self.txns_count + barriers_count;
                        barriers_count += 1;
                        if let Some(from) = barrier.replace(next) {
                            emit(from, next);
                        }
                        is_closed = false;
                    }
                    if let Some(to) = barrier {
                        emit(txn, to);
                    }
                }
            }
        }
        barriers_count
    }
}

/// Pairs each committed transaction with its successors in the same process that did not fail, up
/// to the next committed one. As with real time, a transaction with an unknown outcome has no
/// successors, because it may take effect later.
fn process_order_edges(ops: &[Operation<'_>], fates: &[TxnOutcome]) -> Vec<(u32, u32)> {
    let is_possible = |txn: &u32| fates[*txn as usize] != TxnOutcome::Failed;
    let mut order: Vec<u32> = (0..to_u32(ops.len())).filter(is_possible).collect();
    let process = |txn: u32| &ops[txn as usize].invocation.process;
    order.sort_by(|&a, &b| process(a).cmp(process(b)).then(a.cmp(&b)));
    let mut pairs = Vec::with_capacity(order.len());
    for group in order.chunk_by(|&a, &b| process(a) == process(b)) {
        let mut before = None;
        for &txn in group {
            pairs.extend(before.map(|before| (before, txn)));
            if fates[txn as usize] == TxnOutcome::Ok {
                before = Some(txn);
            }
        }
    }
    pairs
}

/// Returns the kind of time-order edge from `first` to `second`, if there is one.
pub(super) fn time_edge_kind(
    ops: &[Operation<'_>],
    fates: &[TxnOutcome],
    clock: TimeOrder,
    [first, second]: [u32; 2],
) -> Option<EdgeKind> {
    let [a, b] = [first, second].map(|op| &ops[op as usize]);
    let is_sure = fates[first as usize] == TxnOutcome::Ok;
    let has_ended = a.end.is_some_and(|end| end < b.start);
    let is_one_process = a.invocation.process == b.invocation.process && a.start < b.start;
    match clock {
        TimeOrder::Process if is_sure && is_one_process => Some(EdgeKind::Process),
        TimeOrder::Realtime if is_sure && has_ended => Some(EdgeKind::Realtime),
        TimeOrder::None | TimeOrder::Process | TimeOrder::Realtime => None,
    }
}

/// The event at one position in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimelineEvent {
    /// An event that does not affect the order.
    Ignored,
    /// The invocation of an operation that may have taken effect.
    Begin(u32),
    /// The completion of an operation that took effect.
    End(u32),
}

/// Returns the event at each position in the history.
pub(crate) fn timeline_events(ops: &[Operation<'_>], fates: &[TxnOutcome]) -> Vec<TimelineEvent> {
    let ends = ops.iter().filter_map(|op| op.end).max();
    let starts = ops.iter().map(|op| op.start).max();
    let mut moments = vec![TimelineEvent::Ignored; ends.max(starts).map_or(0, |last| last + 1)];
    for ((txn, op), fate) in (0..).zip(ops).zip(fates) {
        if *fate != TxnOutcome::Failed {
            moments[op.start] = TimelineEvent::Begin(txn);
        }
        if let (TxnOutcome::Ok, Some(end)) = (fate, op.end) {
            moments[end] = TimelineEvent::End(txn);
        }
    }
    moments
}
