//! Finds cycles: operations that observed each other's messages circularly, or in violation of
//! real-time order.

use squall_collections::{SortedSet, sort};
use squall_history::Value;

use super::Options;
use super::columns::OpColumns;
use super::orders::OffsetOrders;
use super::report::Reporter;
use crate::base::anomaly::{Anomaly, Edge, EdgeKind, OPS_MAX};
use crate::engines::isolation::cycles::{self, Cycle, CycleSearchResult};
use crate::engines::isolation::graph::{Graph, GraphArc, TimeEdges, TimeOrder, WR, WW};
use crate::engines::isolation::{NO_ID, TxnOutcome, to_u32};

/// Searches for cycles. Returns `None` if the graph would be too large.
pub(super) fn find_cycles(
    columns: &OpColumns<'_>,
    orders: &OffsetOrders,
    options: &Options,
) -> Option<CycleSearchResult> {
    let clock = if options.is_realtime { TimeOrder::Realtime } else { TimeOrder::Process };
    let times = TimeEdges::new(&columns.ops, &columns.fates, clock);
    let vertices_count = columns.ops.len() + times.barriers_count as usize;
    let graph = Graph::from_arcs(vertices_count, options.edges_max, |emit| {
        emit_read_edges(columns, emit);
        if options.ww_deps {
            emit_order_edges(columns, orders, emit);
        }
        times.emit(emit);
    })?;
    let mut found = cycles::find_cycles(&graph, columns.ops.len(), options.steps_max);
    let key = |cycle: &Cycle| (cycle.steps.len(), cycle.steps.clone());
    sort::by_key(&mut found.list[..], key);
    Some(found)
}

/// Emits an edge from each message's sender to every successful operation that polled it.
fn emit_read_edges(columns: &OpColumns<'_>, emit: &mut dyn FnMut(u32, GraphArc)) {
    for (op, step) in columns.all_accesses().filter(|(_, step)| !step.is_send) {
        let writer = possible_writer(columns, step.message);
        if let Some(writer) = writer.filter(|&writer| writer != op)
            && columns.fates[op as usize] == TxnOutcome::Ok
        {
            emit(writer, GraphArc { to: op, kinds: WR });
        }
    }
}

/// Emits an edge from the sender of each message to the sender of the next one in its key.
fn emit_order_edges(
    columns: &OpColumns<'_>,
    orders: &OffsetOrders,
    emit: &mut dyn FnMut(u32, GraphArc),
) {
    for key in 0..to_u32(columns.key_count()) {
        for index in 1..orders.offset_count(key) {
            let at =
                |index: u32| possible_writer(columns, orders.entries_at(key, index)[0].message);
            if let (Some(from), Some(to)) = (at(index - 1), at(index))
                && from != to
            {
                emit(from, GraphArc { to, kinds: WW });
            }
        }
    }
}

fn possible_writer(columns: &OpColumns<'_>, message: u32) -> Option<u32> {
    let writer = columns.messages[message as usize].writer;
    (writer != NO_ID && columns.fates[writer as usize] != TxnOutcome::Failed).then_some(writer)
}

impl Reporter<'_, '_> {
    /// Builds the anomaly for a cycle.
    pub(super) fn cycle_anomaly(&self, cycle: &Cycle) -> Anomaly {
        let next = cycle.steps.iter().cycle().skip(1);
        let mut edges = Vec::new();
        for ((from, &(a, kind)), &(b, _)) in cycle.steps.iter().enumerate().zip(next) {
            let to = (from + 1) % cycle.steps.len();
            edges.push(self.build_edge((from, a), (to, b), kind));
        }
        let ops = cycle.steps.iter().take(OPS_MAX).map(|&(op, _)| self.op_ref(op));
        let first = cycle.steps.iter().chain(cycle.steps.first());
        let event =
            |&(op, _): &(u32, EdgeKind)| self.columns.ops[op as usize].last_event().to_value();
        let steps = edges.iter().map(edge_to_value).collect();
        let details = Value::record([
            ("type", Value::keyword(cycle.class.name)),
            ("cycle", first.map(event).collect()),
            ("steps", steps),
        ]);
        let edge_kinds: SortedSet<EdgeKind> = cycle.steps.iter().map(|step| step.1).collect();
        let title = match (cycle.steps.len(), edges.iter().find(|edge| edge.kind == EdgeKind::Wr)) {
            (2, Some(wr)) if edge_kinds.contains(&EdgeKind::Realtime) => {
                let (writer, reader) = (wr.from + 1, wr.to + 1);
                let value = format_value(&wr.value);
                format!(
                    "T{reader} polled {value} from key {} and finished before its sender, \
                     T{writer}, began",
                    format_value(&wr.key)
                )
            }
            (count, _) => {
                let against = if edge_kinds.contains(&EdgeKind::Realtime) {
                    ", or ran after it in real time"
                } else if edge_kinds.contains(&EdgeKind::Process) {
                    ", or ran after it in the same process"
                } else {
                    ""
                };
                format!(
                    "T1 to T{count} form a cycle: each polled or appended after a message from \
                     the previous one{against}"
                )
            }
        };
        edges.truncate(OPS_MAX);
        Anomaly::new(cycle.class, title, ops.collect()).with_edges(edges).with_details(details)
    }

    fn build_edge(&self, (from, a): (usize, u32), (to, b): (usize, u32), kind: EdgeKind) -> Edge {
        let (a_name, b_name) = (format!("T{}", from + 1), format!("T{}", to + 1));
        let columns = self.columns;
        let sent = |op: u32, message: u32| {
            let mut steps = columns.op_accesses(op).iter();
            steps.find(|step| step.is_send && step.message == message).map(|step| step.mop)
        };
        let mut edge = Edge {
            from,
            to,
            kind,
            key: None,
            value: None,
            from_mop: None,
            to_mop: None,
            why: String::new(),
        };
        match kind {
            EdgeKind::Wr | EdgeKind::Rw => {
                let is_it = |message: u32| columns.messages[message as usize].writer == a;
                let mut steps = columns.op_accesses(b).iter();
                let polled = steps.find(|step| !step.is_send && is_it(step.message));
                if let Some(polled) = polled {
                    let (key, value) = self.key_and_value(polled.message);
                    edge.why = format!(
                        "{b_name} polled {} from key {}, which {a_name} sent",
                        value.to_edn(),
                        key.to_edn()
                    );
                    (edge.key, edge.value) = (Some(key), Some(value));
                    edge.from_mop = sent(a, polled.message);
                    edge.to_mop = Some(polled.mop);
                }
            }
            EdgeKind::Ww => {
                let before = |message: u32| {
                    let key = columns.messages[message as usize].key;
                    let index = self.orders.first_index(message)?.checked_sub(1)?;
                    let before = self.orders.entries_at(key, index)[0].message;
                    (columns.messages[before as usize].writer == a).then_some(before)
                };
                let mut steps = columns.op_accesses(b).iter().filter(|step| step.is_send);
                let pair = steps.find_map(|step| Some((before(step.message)?, step)));
                if let Some((before, step)) = pair {
                    let (key, value) = self.key_and_value(before);
                    let next = self.key_and_value(step.message).1;
                    edge.why = format!(
                        "{b_name}'s {} directly follows {a_name}'s {} in key {}",
                        next.to_edn(),
                        value.to_edn(),
                        key.to_edn()
                    );
                    (edge.key, edge.value) = (Some(key), Some(value));
                    (edge.from_mop, edge.to_mop) = (sent(a, before), Some(step.mop));
                }
            }
            EdgeKind::Process => {
                let process = &columns.ops[b as usize].invocation.process;
                let process = process.to_value().to_edn();
                edge.why = format!("process {process} ran {a_name} before {b_name}");
            }
            EdgeKind::Realtime => edge.why = format!("{a_name} finished before {b_name} began"),
        }
        edge
    }
}

fn edge_to_value(edge: &Edge) -> Value {
    let mop = |mop: Option<u32>| mop.map(|mop| Value::uint(mop.into()));
    let known = [
        ("type", Some(Value::keyword(edge.kind.as_str()))),
        ("key", edge.key.clone()),
        ("value", edge.value.clone()),
        ("a-mop-index", mop(edge.from_mop)),
        ("b-mop-index", mop(edge.to_mop)),
    ];
    Value::record(known.into_iter().filter_map(|(name, value)| Some((name, value?))))
}

fn format_value(value: &Option<Value>) -> String {
    value.as_ref().map_or_else(String::new, Value::to_edn)
}
