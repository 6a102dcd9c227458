//! Infers a partial order on the versions of each register.
//!
//! A register read reveals one version, but not its predecessors. The order is inferred from the
//! following sources, each represented by a bit.
//!
//! | source | rule |
//! |---|---|
//! | initial | a key's initial version precedes all others |
//! | wfr-keys | the version that a transaction read precedes the one it wrote |
//! | sequential-keys | a version that a process touched precedes those it touched later |
//! | linearizable-keys | a version precedes those touched by transactions that began later |
//! | version-order | the order supplied by the caller |
//!
//! A transaction *touches* the version it reads and the version it writes, in that order. The
//! versions of a key and their known order form a graph. Sources are added one at a time; if one
//! creates a cycle, the key is reported and that source is discarded for it.
//!
//! An initial version has edges only to versions without a written predecessor; the others follow
//! by transitivity.

use crate::engines::isolation::components::strongly_connected_components;
use crate::engines::isolation::cycles::nontrivial_components;
use crate::engines::isolation::graph::{Graph, GraphArc, TimelineEvent, timeline_events};
use crate::engines::isolation::transactions::{Access, NO_ID, Transactions, TxnOutcome, to_u32};
use crate::engines::isolation::{Registers, ThinAir};

/// A key's initial version precedes all others.
pub(super) const INITIAL_FIRST: u8 = 1;
/// Writes follow reads.
pub(super) const WRITES_FOLLOW_READS: u8 = 2;
/// Each key is sequentially consistent.
pub(super) const SEQUENTIAL: u8 = 4;
/// Each key is linearizable.
pub(super) const LINEARIZABLE: u8 = 8;
/// The order supplied by the caller.
pub(super) const CALLER_ORDER: u8 = 16;

/// All sources with their names, in the order in which they are added.
pub(super) const SOURCES: [(u8, &str); 5] = [
    (INITIAL_FIRST, "initial"),
    (WRITES_FOLLOW_READS, "wfr-keys"),
    (SEQUENTIAL, "sequential-keys"),
    (LINEARIZABLE, "linearizable-keys"),
    (CALLER_ORDER, "version-order"),
];

/// A transaction's external read and write of one key.
#[derive(Clone, Copy)]
pub(super) struct KeyAccess {
    pub key: u32,
    /// The version returned by the first access, or [`NO_ID`] if that was not a read.
    pub read: u32,
    /// The last version written, or [`NO_ID`].
    pub write: u32,
}

impl KeyAccess {
    fn first_version(self) -> u32 {
        if self.read == NO_ID { self.write } else { self.read }
    }

    fn last_version(self) -> u32 {
        if self.write == NO_ID { self.read } else { self.write }
    }
}

/// A read of another transaction's version from a key that the reader had already accessed.
#[derive(Clone, Copy)]
pub(super) struct RepeatedRead {
    /// Index of the reader's [`KeyAccess`] of the key.
    access: u32,
    /// The micro-operation.
    pub mop: u32,
    pub version: u32,
    /// The first external version that the transaction read from the key, or [`NO_ID`].
    pub first: u32,
}

/// A read of a version that the reader did not write itself.
pub(super) struct ExternalRead {
    pub key: u32,
    pub version: u32,
    /// The micro-operation, or `None` if it is the transaction's first access to the key.
    pub mop: Option<u32>,
}

/// A cycle in the version order of a key.
pub(super) struct VersionCycle {
    pub key: u32,
    pub versions: Vec<u32>,
    pub sources: u8,
}

/// An edge in the version order, with the sources that support it.
#[derive(Clone, Copy)]
struct VersionEdge {
    from: u32,
    to: u32,
    sources: u8,
}

/// The versions of all keys. Written versions share their element's number, and are followed by one
/// initial version per key.
pub(super) struct Versions {
    elements_count: u32,
    accesses: Vec<KeyAccess>,
    /// Offset of each transaction's first touch, followed by the total count.
    first_access: Vec<u32>,
    /// Sorted by transaction. Empty for a correct database, in which reads are repeatable.
    rereads: Vec<RepeatedRead>,
    graph: Graph,
    pub circles: Vec<VersionCycle>,
    has_known_position: Vec<bool>,
}

impl Versions {
    /// Counts blind writes (those not preceded by a read of the key) to keys with several writers.
    pub(super) fn count_blind_writes(&self, txns: &Transactions<'_>) -> u64 {
        let is_write = |touch: &&KeyAccess| {
            touch.write != NO_ID && txns.possible_writer(touch.write).is_some()
        };
        let mut writes_count = vec![0_u64; txns.key_count()];
        self.accesses.iter().filter(is_write).for_each(|t| writes_count[t.key as usize] += 1);
        let is_blind =
            |touch: &&KeyAccess| touch.read == NO_ID && writes_count[touch.key as usize] > 1;
        self.accesses.iter().filter(is_write).filter(is_blind).count() as u64
    }

    /// Infers the version order from the given sources.
    pub(super) fn infer(txns: &Transactions<'_>, registers: &Registers, sources: u8) -> Self {
        let mut versions = Self {
            elements_count: to_u32(txns.elements.len()),
            accesses: Vec::new(),
            first_access: vec![0],
            rereads: Vec::new(),
            graph: Graph::default(),
            circles: Vec::new(),
            has_known_position: vec![false; txns.elements.len()],
        };
        versions.collect_accesses(txns);
        versions.collect_rereads(txns);
        let mut orders = versions.writes_follow_reads_edges(txns, sources);
        if sources & SEQUENTIAL != 0 {
            versions.add_process_edges(txns, &mut orders);
        }
        if sources & LINEARIZABLE != 0 {
            versions.add_real_time_edges(txns, &mut orders);
        }
        if sources & CALLER_ORDER != 0 {
            versions.add_explicit_order_edges(txns, registers, &mut orders);
        }
        let begun = |element: u32| {
            let known = &txns.elements[element as usize];
            let may_be_first = known.writer == NO_ID && registers.thin_air == ThinAir::Initial;
            !known.is_twice && !may_be_first && !txns.is_initial_value_written(known.key)
        };
        let accepted = versions.consistent_sources(txns, &orders, sources, begun);
        let key_of = |version: u32| versions.version_key(txns, version) as usize;
        orders.retain_mut(|order| {
            order.sources &= accepted[key_of(order.from)];
            order.sources != 0
        });
        versions.mark_known_positions(txns, &orders);
        versions.build_graph(txns, &orders, begun);
        versions
    }

    /// Returns a transaction's accesses to its keys. A failed transaction has none.
    pub(super) fn txn_accesses(&self, txn: u32) -> &[KeyAccess] {
        let [begin, end] = [txn, txn + 1].map(|txn| self.first_access[txn as usize] as usize);
        &self.accesses[begin..end]
    }

    /// Returns the transaction's repeated reads that observed a different version.
    pub(super) fn txn_rereads(&self, txn: u32) -> &[RepeatedRead] {
        let [begin, end] = [txn, txn + 1].map(|txn| {
            let touch = self.first_access[txn as usize];
            self.rereads.partition_point(|again| again.access < touch)
        });
        &self.rereads[begin..end]
    }

    /// Returns all external reads of a transaction.
    pub(super) fn external_reads(&self, txn: u32) -> impl Iterator<Item = ExternalRead> {
        let first = self.txn_accesses(txn).iter().filter(|touch| touch.read != NO_ID);
        let first =
            first.map(|touch| ExternalRead { key: touch.key, version: touch.read, mop: None });
        first.chain(self.txn_rereads(txn).iter().map(|again| ExternalRead {
            key: self.accesses[again.access as usize].key,
            version: again.version,
            mop: Some(again.mop),
        }))
    }

    /// Returns the successors of a version, each with its sources.
    pub(super) fn successors(&self, version: u32) -> &[GraphArc] {
        self.graph.outgoing_arcs(version)
    }

    /// Returns the element for a version, or `None` for an initial version.
    pub(super) fn element(&self, version: u32) -> Option<u32> {
        (version < self.elements_count).then_some(version)
    }

    /// Returns the version for an element, or the key's initial version if `element` is `None`.
    pub(super) fn version_id(&self, key: u32, element: Option<u32>) -> u32 {
        element.unwrap_or(self.elements_count + key)
    }

    /// Returns whether anything is known about an element's position, other than that it follows
    /// the initial version.
    pub(super) fn has_known_position(&self, element: u32) -> bool {
        self.has_known_position[element as usize]
    }

    fn version_key(&self, txns: &Transactions<'_>, version: u32) -> u32 {
        match self.element(version) {
            Some(element) => txns.elements[element as usize].key,
            None => version - self.elements_count,
        }
    }

    fn collect_accesses(&mut self, txns: &Transactions<'_>) {
        // For each key, the index of the current transaction's touch.
        let mut places = vec![NO_ID; txns.key_count()];
        for (txn, fate) in (0..).zip(&txns.fates) {
            let begin = to_u32(self.accesses.len());
            let mops = txns.mop_range(txn);
            for mop in txns.mops[mops].iter().filter(|_| *fate != TxnOutcome::Failed) {
                let place = &mut places[mop.key as usize];
                if *place == NO_ID || *place < begin {
                    *place = to_u32(self.accesses.len());
                    let version = txns.observed_version(*mop);
                    let read = version.map_or(NO_ID, |version| self.version_id(mop.key, version));
                    self.accesses.push(KeyAccess { key: mop.key, read, write: NO_ID });
                }
                if let Access::Write(element) = mop.access {
                    let is_known = txns.possible_writer(element).is_some();
                    let touch = &mut self.accesses[*place as usize];
                    touch.write = if is_known { element } else { NO_ID };
                }
            }
            self.first_access.push(to_u32(self.accesses.len()));
        }
    }

    fn collect_rereads(&mut self, txns: &Transactions<'_>) {
        // For each key, the index of the current transaction's touch, and the latest reader with
        // the first external version it read.
        let mut places = vec![NO_ID; txns.key_count()];
        let mut first_read = vec![(NO_ID, NO_ID); txns.key_count()];
        for (txn, _) in (0..).zip(&txns.fates).filter(|(_, fate)| **fate == TxnOutcome::Ok) {
            let mops = txns.mop_range(txn);
            if mops.len() == self.txn_accesses(txn).len() {
                continue;
            }
            let begin = self.first_access[txn as usize];
            let mut next = begin;
            for (mop, access) in (to_u32(mops.start)..).zip(&txns.mops[mops]) {
                let place = &mut places[access.key as usize];
                let is_touched = *place != NO_ID && *place >= begin;
                if !is_touched {
                    *place = next;
                    next += 1;
                }
                let Some(version) = txns.observed_version(*access) else { continue };
                if version.is_some_and(|element| txns.elements[element as usize].writer == txn) {
                    continue;
                }
                let version = self.version_id(access.key, version);
                let (by, first) = &mut first_read[access.key as usize];
                let before = if *by == txn { *first } else { NO_ID };
                if before == NO_ID {
                    (*by, *first) = (txn, version);
                }
                if is_touched && version != before {
                    self.rereads.push(RepeatedRead { access: *place, mop, version, first: before });
                }
            }
        }
    }

    /// Orders each version that a transaction read before the version it then wrote.
    fn writes_follow_reads_edges(&self, txns: &Transactions<'_>, sources: u8) -> Vec<VersionEdge> {
        let sources = sources & (WRITES_FOLLOW_READS | SEQUENTIAL | LINEARIZABLE);
        let mut orders = Vec::new();
        for (txn, _) in (0..).zip(&txns.fates).filter(|_| sources != 0) {
            for touch in self.txn_accesses(txn) {
                push_edge(&mut orders, touch.read, touch.write, sources);
            }
        }
        for again in self.rereads.iter().filter(|_| sources != 0) {
            let write = self.accesses[again.access as usize].write;
            if write != NO_ID && txns.elements[write as usize].writer_mop > again.mop {
                push_edge(&mut orders, again.version, write, sources);
            }
        }
        orders
    }

    fn add_process_edges(&self, txns: &Transactions<'_>, orders: &mut Vec<VersionEdge>) {
        let mut order: Vec<u32> = (0..to_u32(txns.count())).collect();
        let process = |txn: u32| &txns.ops[txn as usize].invocation.process;
        order.sort_by(|&a, &b| process(a).cmp(process(b)).then(a.cmp(&b)));
        // For each key, the last version touched, tagged with its process's first transaction.
        let mut last = vec![(NO_ID, NO_ID); txns.key_count()];
        for group in order.chunk_by(|&a, &b| process(a) == process(b)) {
            for &txn in group {
                for touch in self.txn_accesses(txn) {
                    let (by, version) = &mut last[touch.key as usize];
                    if *by == group[0] {
                        push_edge(orders, *version, touch.first_version(), SEQUENTIAL);
                    }
                    if txns.fates[txn as usize] == TxnOutcome::Ok && touch.last_version() != NO_ID {
                        (*by, *version) = (group[0], touch.last_version());
                    }
                }
            }
        }
    }

    /// Adds real-time order. Each key's frontier holds the versions last touched by completed
    /// transactions. An entry is dropped once a transaction that began after it completes, so there
    /// is at most one per client.
    fn add_real_time_edges(&self, txns: &Transactions<'_>, orders: &mut Vec<VersionEdge>) {
        let mut frontiers: Vec<Vec<(usize, u32)>> = vec![Vec::new(); txns.key_count()];
        for (place, moment) in timeline_events(&txns.ops, &txns.fates).into_iter().enumerate() {
            match moment {
                TimelineEvent::Ignored => {}
                TimelineEvent::Begin(txn) => {
                    for touch in self.txn_accesses(txn) {
                        for &(_, version) in &frontiers[touch.key as usize] {
                            push_edge(orders, version, touch.first_version(), LINEARIZABLE);
                        }
                    }
                }
                TimelineEvent::End(txn) => {
                    let start = txns.ops[txn as usize].start;
                    for touch in self.txn_accesses(txn).iter().filter(|t| t.last_version() != NO_ID)
                    {
                        let frontier = &mut frontiers[touch.key as usize];
                        frontier.retain(|&(end, version)| {
                            end > start && version != touch.last_version()
                        });
                        frontier.push((place, touch.last_version()));
                    }
                }
            }
        }
    }

    fn add_explicit_order_edges(
        &self,
        txns: &Transactions<'_>,
        given: &Registers,
        orders: &mut Vec<VersionEdge>,
    ) {
        for (name, values) in &given.version_order {
            let mut before = NO_ID;
            for value in values {
                let Some((key, element)) = txns.lookup_ids(name, value) else { break };
                let version = match element {
                    _ if txns.is_initial_value(key, value) => self.version_id(key, None),
                    Some(element) if !txns.elements[element as usize].is_twice => element,
                    _ => continue,
                };
                push_edge(orders, before, version, CALLER_ORDER);
                before = version;
            }
        }
    }

    /// Returns, for each key, the sources that are consistent with each other.
    fn consistent_sources(
        &mut self,
        txns: &Transactions<'_>,
        orders: &[VersionEdge],
        sources: u8,
        begun: impl Fn(u32) -> bool + Copy,
    ) -> Vec<u8> {
        let mut accepted = vec![sources; txns.key_count()];
        let all = self.find_cycles(txns, orders, begun, &accepted);
        for version_cycle in &all {
            accepted[version_cycle.key as usize] = 0;
        }
        for (source, _) in SOURCES.iter().filter(|(source, _)| sources & source != 0) {
            if all.is_empty() {
                break;
            }
            let tried: Vec<u8> = accepted
                .iter()
                .map(|&accepted| if accepted == sources { accepted } else { accepted | source })
                .collect();
            let circles = self.find_cycles(txns, orders, begun, &tried);
            let before = std::mem::replace(&mut accepted, tried);
            for version_cycle in circles {
                accepted[version_cycle.key as usize] = before[version_cycle.key as usize];
                self.circles.push(version_cycle);
            }
        }
        accepted
    }

    /// Finds cycles in the version order that `sources` imply for each key.
    fn find_cycles(
        &self,
        txns: &Transactions<'_>,
        orders: &[VersionEdge],
        begun: impl Fn(u32) -> bool,
        sources: &[u8],
    ) -> Vec<VersionCycle> {
        let versions_count = txns.elements.len() + txns.key_count();
        let graph = Graph::from_arcs(versions_count, usize::MAX, |emit| {
            for element in (0..self.elements_count).filter(|&element| begun(element)) {
                let key = txns.elements[element as usize].key;
                emit(self.version_id(key, None), GraphArc { to: element, kinds: INITIAL_FIRST });
            }
            for order in orders {
                let key = self.version_key(txns, order.from) as usize;
                if order.sources & sources[key] != 0 {
                    emit(order.from, GraphArc { to: order.to, kinds: order.sources });
                }
            }
        });
        let Some(graph) = graph else { return Vec::new() };
        let component = strongly_connected_components(versions_count, |version, cursor| {
            let arc = graph.outgoing_arcs(version).get(*cursor as usize)?;
            *cursor += 1;
            Some(arc.to)
        });
        let version_cycle = |versions: Vec<u32>| {
            let key = self.version_key(txns, versions[0]);
            VersionCycle { key, versions, sources: sources[key as usize] }
        };
        nontrivial_components(&component, versions_count).into_iter().map(version_cycle).collect()
    }

    /// Marks the elements whose position is known.
    fn mark_known_positions(&mut self, txns: &Transactions<'_>, orders: &[VersionEdge]) {
        for version in orders.iter().flat_map(|order| [order.from, order.to]) {
            if let Some(element) = self.element(version) {
                self.has_known_position[element as usize] = true;
            }
        }
        // If a key has only one write, it must directly follow the initial version.
        let mut written = vec![(0_u32, NO_ID); txns.key_count()];
        for element in (0..self.elements_count).filter(|&e| txns.possible_writer(e).is_some()) {
            let (count, last) = &mut written[txns.elements[element as usize].key as usize];
            (*count, *last) = (*count + 1, element);
        }
        for (_, only) in written.into_iter().filter(|(count, _)| *count == 1) {
            self.has_known_position[only as usize] = true;
        }
    }

    fn build_graph(
        &mut self,
        txns: &Transactions<'_>,
        orders: &[VersionEdge],
        begun: impl Fn(u32) -> bool,
    ) {
        let is_written = |version: u32| {
            self.element(version).is_some_and(|element| txns.possible_writer(element).is_some())
        };
        let mut follows = vec![false; txns.elements.len()];
        for order in orders.iter().filter(|order| is_written(order.from)) {
            if let Some(element) = self.element(order.to) {
                follows[element as usize] = true;
            }
        }
        let is_next = |element: &u32| {
            let known = &txns.elements[*element as usize];
            let is_seen = known.is_final || known.reader_mop != NO_ID;
            is_written(*element) && is_seen && !follows[*element as usize] && begun(*element)
        };
        let next: Vec<u32> = (0..self.elements_count).filter(is_next).collect();
        let versions_count = txns.elements.len() + txns.key_count();
        let graph = Graph::from_arcs(versions_count, usize::MAX, |emit| {
            for &element in &next {
                let key = txns.elements[element as usize].key;
                emit(self.version_id(key, None), GraphArc { to: element, kinds: INITIAL_FIRST });
            }
            for order in orders {
                emit(order.from, GraphArc { to: order.to, kinds: order.sources });
            }
        });
        self.graph = graph.expect("the number of edges is bounded by the size of the columns");
    }
}

/// Records that `from` precedes `to`, if both versions are known and distinct.
fn push_edge(orders: &mut Vec<VersionEdge>, from: u32, to: u32, sources: u8) {
    if from != NO_ID && to != NO_ID && from != to {
        orders.push(VersionEdge { from, to, sources });
    }
}
