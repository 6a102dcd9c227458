//! Append-only lists. Reads reveal the order of the elements, and thus of their writers.

pub(super) mod lists;

mod orders;

mod direct_anomalies;

use super::direct_anomalies::AnomalyFinder;
use super::evidence::{CandidateEdge, DependencyEvidence, EdgeProof, ReportVocabulary};
use super::graph::{RW, WR, WW};
use super::transactions::{Access, MicroOp, NO_ID, Transactions, TxnOutcome, to_u32};
use crate::base::anomaly::{Anomalies, EdgeKind};
use orders::ElementOrders;

/// Dependency evidence for list-append transactions.
pub(super) struct ListAppend<'a, 'h> {
    txns: &'a Transactions<'h>,
    orders: ElementOrders,
}

impl<'a, 'h> ListAppend<'a, 'h> {
    pub(super) fn new(txns: &'a Transactions<'h>) -> Self {
        Self { txns, orders: ElementOrders::infer(txns) }
    }

    /// Adds the anomalies that need no graph.
    pub(super) fn find_direct_anomalies(&self, found: &mut Anomalies) {
        let finder = AnomalyFinder { txns: self.txns, words: self.vocabulary() };
        finder.find_common_anomalies(true, found);
        direct_anomalies::find_list_anomalies(&finder, &self.orders, found);
    }

    /// Returns a transaction's micro-operations with their step numbers, for only tainted keys or
    /// only untainted keys.
    fn accesses(&self, txn: u32, tainted: bool) -> impl Iterator<Item = (u32, MicroOp)> {
        let mops = self.txns.mop_range(txn);
        let all = (0..).zip(self.txns.mops[mops].iter().copied());
        all.filter(move |(_, mop)| self.orders.is_tainted[mop.key as usize] == tainted)
    }

    fn ww_proof(&self, a: u32, b: u32, tainted: bool) -> Option<EdgeProof> {
        self.accesses(b, tainted).find_map(|(step, mop)| {
            let Access::Write(element) = mop.access else { return None };
            if self.txns.possible_writer(element) != Some(b) {
                return None;
            }
            let before = self.orders.predecessor(self.txns, element).flatten()?;
            (self.txns.possible_writer(before) == Some(a)).then(|| EdgeProof {
                key: Some(mop.key),
                before: Some(before),
                after: Some(element),
                from_mop: Some(self.write_step_index(before)),
                to_mop: Some(step),
            })
        })
    }

    fn wr_proof(&self, a: u32, b: u32, tainted: bool) -> Option<EdgeProof> {
        self.accesses(b, tainted).find_map(|(step, mop)| {
            let element = self.txns.observed_version(mop)??;
            (self.txns.possible_writer(element) == Some(a)).then(|| EdgeProof {
                key: Some(mop.key),
                before: Some(element),
                after: None,
                from_mop: Some(self.write_step_index(element)),
                to_mop: Some(step),
            })
        })
    }

    fn rw_proof(&self, a: u32, b: u32, tainted: bool) -> Option<EdgeProof> {
        self.accesses(a, tainted).find_map(|(step, mop)| {
            let version = self.txns.observed_version(mop)?;
            let mut after = self.orders.successors(mop.key, version).iter().copied();
            let element = after.find(|&next| self.txns.possible_writer(next) == Some(b))?;
            Some(EdgeProof {
                key: Some(mop.key),
                before: version,
                after: Some(element),
                from_mop: Some(step),
                to_mop: Some(self.write_step_index(element)),
            })
        })
    }
}

impl<'h> DependencyEvidence<'h> for ListAppend<'_, 'h> {
    fn txns(&self) -> &Transactions<'h> {
        self.txns
    }

    fn vocabulary(&self) -> &'static ReportVocabulary {
        &ReportVocabulary::APPEND
    }

    /// Counts the rw edges. Only these can be numerous, which happens if many reads miss many
    /// appends that are never read.
    fn min_edge_count(&self) -> u64 {
        let reads = self
            .txns
            .mops
            .iter()
            .filter_map(|mop| Some((mop.key, self.txns.observed_version(*mop)?)));
        reads.map(|(key, version)| self.orders.successors(key, version).len() as u64).sum()
    }

    fn for_each_edge(&self, emit: &mut dyn FnMut(CandidateEdge)) {
        let writer = |element: u32| self.txns.possible_writer(element);
        for (txn, _) in (0..).zip(&self.txns.fates).filter(|(_, fate)| **fate == TxnOutcome::Ok) {
            for read in &self.txns.mops[self.txns.mop_range(txn)] {
                let Some(version) = self.txns.observed_version(*read) else { continue };
                let key = read.key;
                if let Some(element) = version {
                    emit(CandidateEdge { from: writer(element), to: Some(txn), kind: WR, key });
                }
                for &next in self.orders.successors(key, version) {
                    emit(CandidateEdge { from: Some(txn), to: writer(next), kind: RW, key });
                }
            }
        }
        for key in 0..to_u32(self.txns.key_count()) {
            let order = self.orders.ordered_elements(key);
            for pair in order.windows(2) {
                emit(CandidateEdge { from: writer(pair[0]), to: writer(pair[1]), kind: WW, key });
            }
            if let Some(&last) = order.last() {
                for &next in self.orders.unread_elements(key) {
                    emit(CandidateEdge { from: writer(last), to: writer(next), kind: WW, key });
                }
            }
        }
    }

    fn is_tainted(&self, key: u32) -> bool {
        self.orders.is_tainted[key as usize]
    }

    fn find_edge_proof(
        &self,
        a: u32,
        b: u32,
        kind: EdgeKind,
        is_tainted: bool,
    ) -> Option<EdgeProof> {
        match kind {
            EdgeKind::Ww => self.ww_proof(a, b, is_tainted),
            EdgeKind::Wr => self.wr_proof(a, b, is_tainted),
            EdgeKind::Rw => self.rw_proof(a, b, is_tainted),
            EdgeKind::Process | EdgeKind::Realtime => None,
        }
    }

    fn explain_proof(&self, (a, b): (&str, &str), kind: EdgeKind, proof: &EdgeProof) -> String {
        let key = proof.key.map_or_else(String::new, |key| self.txns.key_name(key).to_edn());
        let text = |element: Option<u32>| self.element_value(None, element).to_edn();
        let (before, after) = (text(proof.before), text(proof.after));
        match kind {
            EdgeKind::Wr => {
                format!("{b} read {}, which {a} appended", (self.vocabulary().saw)(&key, &before))
            }
            EdgeKind::Ww => format!("{b} appended {after} to key {key} after {a}'s {before}"),
            EdgeKind::Rw | EdgeKind::Process | EdgeKind::Realtime => {
                format!("{a} read key {key} without {b}'s {after}")
            }
        }
    }

    fn has_known_position(&self, element: u32) -> bool {
        self.orders.places[element as usize] != NO_ID
    }
}
