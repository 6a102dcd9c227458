//! Descriptions of cycles, and coverage statistics.

use squall_history::Value;

use super::cycles::Cycle;
use super::direct_anomalies::op_ref;
use super::evidence::{DependencyEvidence, EdgeProof, ReportVocabulary};
use super::graph::{Graph, PROCESS, REALTIME};
use super::transactions::{TxnOutcome, to_u32};
use crate::base::anomaly::{Anomaly, Edge, EdgeKind, OPS_MAX};

/// Maximum number of transactions that a title lists individually.
const TITLE_TXNS_MAX: usize = 4;

/// Describes cycles for reports.
pub(super) struct CycleReporter<'a, E> {
    pub evidence: &'a E,
}

impl<'h, E: DependencyEvidence<'h>> CycleReporter<'_, E> {
    /// Builds the anomaly for a cycle. Its details use Elle's format: `:type`, `:cycle`, `:steps`.
    pub(super) fn report_cycle(&self, cycle: &Cycle) -> Anomaly {
        let ops =
            cycle.steps.iter().take(OPS_MAX).map(|&(txn, _)| op_ref(self.evidence.txns(), txn));
        let mut edges = Vec::new();
        let mut steps = Vec::new();
        let next = cycle.steps.iter().cycle().skip(1);
        for ((from, &(a, kind)), &(b, _)) in cycle.steps.iter().enumerate().zip(next) {
            let to = (from + 1) % cycle.steps.len();
            let proof = self.find_proof(a, b, kind, cycle.is_tainted);
            edges.push(self.describe_edge((from, to), b, kind, &proof));
            steps.push(self.step_to_value(kind, &proof));
        }
        let first = cycle.steps.iter().chain(cycle.steps.first());
        let event = |&(txn, _): &(u32, EdgeKind)| {
            self.evidence.txns().ops[txn as usize].last_event().to_value()
        };
        let mut details = vec![
            ("type", Value::keyword(cycle.class.name)),
            ("cycle", first.map(event).collect()),
            ("steps", Value::from(steps)),
        ];
        if cycle.is_tainted {
            details.push(("tainted", Value::Bool(true)));
        }
        let title = cycle_title(cycle, &edges, self.evidence.vocabulary());
        edges.truncate(OPS_MAX);
        Anomaly::new(cycle.class, title, ops.collect())
            .with_edges(edges)
            .with_details(Value::record(details))
    }

    /// Returns a proof that `a` must come before `b`, preferring an untainted key.
    fn find_proof(&self, a: u32, b: u32, kind: EdgeKind, is_tainted: bool) -> EdgeProof {
        let keys_tried = if is_tainted { [false, true].as_slice() } else { &[false] };
        let proof = |&tainted: &bool| self.evidence.find_edge_proof(a, b, kind, tainted);
        keys_tried.iter().find_map(proof).unwrap_or_default()
    }

    fn describe_edge(
        &self,
        (from, to): (usize, usize),
        b: u32,
        kind: EdgeKind,
        proof: &EdgeProof,
    ) -> Edge {
        let names = (format!("T{}", from + 1), format!("T{}", to + 1));
        let names = (names.0.as_str(), names.1.as_str());
        let why = match kind {
            EdgeKind::Ww | EdgeKind::Wr | EdgeKind::Rw => {
                self.evidence.explain_proof(names, kind, proof)
            }
            EdgeKind::Process => {
                let process = &self.evidence.txns().ops[b as usize].invocation.process;
                let process = process.to_value().to_edn();
                format!("client {process} ran {} before {}", names.0, names.1)
            }
            EdgeKind::Realtime => format!("{} finished before {} began", names.0, names.1),
        };
        let value = if kind == EdgeKind::Rw { proof.after } else { proof.before };
        Edge {
            from,
            to,
            kind,
            key: proof.key.map(|key| self.evidence.txns().key_name(key).clone()),
            value: value.map(|element| self.evidence.element_value(proof.key, Some(element))),
            from_mop: proof.from_mop,
            to_mop: proof.to_mop,
            why,
        }
    }

    fn step_to_value(&self, kind: EdgeKind, proof: &EdgeProof) -> Value {
        let value = |element: Option<u32>| {
            element.map(|element| self.evidence.element_value(proof.key, Some(element)))
        };
        let number = |mop: Option<u32>| mop.map(|mop| Value::uint(mop.into()));
        let known = [
            ("type", Some(Value::keyword(kind.as_str()))),
            ("key", proof.key.map(|key| self.evidence.txns().key_name(key).clone())),
            ("value", value(proof.before)),
            ("value'", value(proof.after)),
            ("a-mop-index", number(proof.from_mop)),
            ("b-mop-index", number(proof.to_mop)),
        ];
        Value::record(known.into_iter().filter_map(|(name, value)| Some((name, value?))))
    }
}

/// Summarizes a cycle in one sentence. All edges but the last form a path from the first
/// transaction to the last, so the first must precede the last.
fn cycle_title(cycle: &Cycle, edges: &[Edge], words: &ReportVocabulary) -> String {
    let ReportVocabulary { wrote, write, a_write, .. } = words;
    let names = format_txn_labels(cycle.steps.len());
    let count = |kind: EdgeKind| edges.iter().filter(|edge| edge.kind == kind).count();
    let clock = |edge: &Edge| {
        let (a, b) = (edge.from + 1, edge.to + 1);
        match edge.kind {
            EdgeKind::Process => Some((a, b, format!("the same client ran T{a} before T{b}"))),
            EdgeKind::Realtime => Some((a, b, format!("T{a} finished before T{b} began"))),
            EdgeKind::Ww | EdgeKind::Wr | EdgeKind::Rw => None,
        }
    };
    let mut clocks = edges.iter().filter_map(clock);
    match (count(EdgeKind::Rw), edges.last(), clocks.next()) {
        (1, Some(missed), clock) => {
            let text =
                |value: &Option<Value>| value.as_ref().map_or_else(String::new, Value::to_edn);
            let (key, value) = (text(&missed.key), text(&missed.value));
            let (a, b) = (missed.from + 1, missed.to + 1);
            let clause = format!("T{a} did not see T{b}'s {write} of {value} to key {key}");
            let is_same = edges[0].key == missed.key && edges[0].value == missed.value;
            match (edges.len(), clock, edges[0].kind) {
                (2, Some((.., clock)), _) => format!("{clause}, although {clock}"),
                (2, None, EdgeKind::Wr) if is_same => {
                    format!("T{a} read key {key} both with and without T{b}'s {write} of {value}")
                }
                (2, None, _) if is_same => format!("{clause}, but {wrote} after it"),
                (2, None, EdgeKind::Wr) => format!("{clause}, but saw another {write} by T{b}"),
                (2, None, _) => format!("{clause}, but {wrote} after another {write} by T{b}"),
                (_, None, _) => format!("{clause}, but depends on it through other transactions"),
                (_, Some(_), _) => format!("{clause}, although T{b} must come before T{a}"),
            }
        }
        (0, _, None) if count(EdgeKind::Wr) == 0 => {
            format!("the {write}s of {names} have a cyclic order")
        }
        (0, _, None) => {
            format!("{names} have a cyclic dependency on each other's {write}s")
        }
        (0, _, Some((a, b, clock))) if clocks.next().is_none() => {
            format!("T{b} must come before T{a}, although {clock}")
        }
        (2, _, None) if edges.len() == 2 => {
            format!("{names} did not see each other's {write}s, so neither can come first")
        }
        (missed_count, _, None) if missed_count == edges.len() => {
            format!("{names} form a cycle in which each missed {a_write} by the next")
        }
        (_, _, None) => format!("no serial order of {names} explains their reads"),
        (_, _, Some((.., clock))) => {
            format!("no serial order of {names} explains their reads, because {clock}")
        }
    }
}

fn format_txn_labels(count: usize) -> String {
    if count > TITLE_TXNS_MAX {
        return format!("T1 to T{count}");
    }
    let names: Vec<String> = (1..count).map(|name| format!("T{name}")).collect();
    format!("{} and T{count}", names.join(", "))
}

/// Statistics on how much of a history its dependency graph covers.
pub(super) struct GraphCoverage {
    writes_count: u64,
    writes_placed_count: u64,
    reads_count: u64,
    reads_with_writer_count: u64,
    committed_count: u64,
    in_graph_count: u64,
    blind_write_count: u64,
    /// See [`DependencyEvidence::has_serial_order`].
    has_serial_order: bool,
    /// Number of reads at the writer's own node; `remote_read_count` counts those at other nodes.
    local_read_count: u64,
    remote_read_count: u64,
    /// Whether clients sent requests to more than one node.
    has_nodes: bool,
    edges: Value,
}

/// Minimum number of reads at the writer's own node for the absence of reads at other nodes to be
/// significant.
const LOCAL_READS_MIN: u64 = 20;

impl GraphCoverage {
    pub(super) fn compute<'h>(evidence: &impl DependencyEvidence<'h>, graph: &Graph) -> Self {
        let txns = evidence.txns();
        let mut coverage = Self {
            writes_count: 0,
            writes_placed_count: 0,
            reads_count: 0,
            reads_with_writer_count: 0,
            committed_count: 0,
            in_graph_count: 0,
            blind_write_count: evidence.blind_write_count(),
            has_serial_order: evidence.has_serial_order(),
            local_read_count: 0,
            remote_read_count: 0,
            has_nodes: false,
            edges: Value::Nil,
        };
        for element in 0..to_u32(txns.elements.len()) {
            if txns.possible_writer(element).is_some() {
                coverage.writes_count += 1;
                coverage.writes_placed_count += u64::from(evidence.has_known_position(element));
            }
        }
        let node = |txn: u32| txns.ops[txn as usize].invocation.node.as_deref();
        for reader in 0..to_u32(txns.fates.len()) {
            for read in &txns.mops[txns.mop_range(reader)] {
                let Some(Some(last)) = txns.observed_version(*read) else { continue };
                coverage.reads_count += 1;
                let Some(writer) = txns.possible_writer(last) else { continue };
                coverage.reads_with_writer_count += 1;
                if let (Some(here), Some(there)) = (node(reader), node(writer)) {
                    coverage.local_read_count += u64::from(here == there);
                    coverage.remote_read_count += u64::from(here != there);
                }
            }
        }
        coverage.has_nodes = {
            let mut nodes = (0..to_u32(txns.fates.len())).filter_map(node);
            nodes.next().is_some_and(|first| nodes.any(|other| other != first))
        };
        let mut is_in_graph = vec![false; graph.vertex_count()];
        for (txn, _) in (0..).zip(&txns.fates) {
            for arc in
                graph.outgoing_arcs(txn).iter().filter(|arc| arc.kinds & !(PROCESS | REALTIME) != 0)
            {
                is_in_graph[txn as usize] = true;
                is_in_graph[arc.to as usize] = true;
            }
        }
        for (fate, is_in_graph) in txns.fates.iter().zip(is_in_graph) {
            coverage.committed_count += u64::from(*fate == TxnOutcome::Ok);
            coverage.in_graph_count += u64::from(*fate == TxnOutcome::Ok && is_in_graph);
        }
        let counts = graph.counts;
        coverage.edges = Value::record([
            ("ww", Value::uint(counts.ww)),
            ("wr", Value::uint(counts.wr)),
            ("rw", Value::uint(counts.rw)),
            ("process", Value::uint(counts.process)),
            ("realtime", Value::uint(counts.realtime)),
        ]);
        coverage
    }

    /// Returns a caveat, if any, for a result without anomalies.
    pub(super) fn caveat(&self) -> Option<String> {
        if self.has_nodes && self.local_read_count >= LOCAL_READS_MIN && self.remote_read_count == 0
        {
            let note =
                "no read returned a value written on another node: the replicas never converged";
            return Some(note.to_owned());
        }
        if self.has_serial_order {
            return None;
        }
        if self.writes_placed_count * 2 < self.writes_count {
            let note = "the order of most writes is unknown, so G0 and many other cycles would go \
                 undetected";
            return Some(note.to_owned());
        }
        let (writes, they, them) = match self.blind_write_count {
            0 => return None,
            1 => ("one write".to_owned(), "it", "it"),
            count => (format!("{count} writes"), "they", "them"),
        };
        Some(format!(
            "the order of {writes} is only partly known, because {they} overwrote a value without \
             reading it; a cycle through {them} may go undetected"
        ))
    }

    pub(super) fn into_value(self) -> Value {
        Value::record([
            ("write-count", Value::uint(self.writes_count)),
            ("write-placed-count", Value::uint(self.writes_placed_count)),
            ("read-count", Value::uint(self.reads_count)),
            ("read-with-writer-count", Value::uint(self.reads_with_writer_count)),
            ("committed-count", Value::uint(self.committed_count)),
            ("in-graph-count", Value::uint(self.in_graph_count)),
            ("edge-count", self.edges),
        ])
    }
}
