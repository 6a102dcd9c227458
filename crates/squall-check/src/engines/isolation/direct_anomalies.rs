//! Anomalies that are detectable without a graph, from one read or from two reads of the same
//! version. List-specific anomalies and internal consistency are checked in each family's module.

use squall_collections::sort;
use squall_history::Value;

use super::evidence::ReportVocabulary;
use super::transactions::{Access, Element, INITIAL_VERSION, NO_ID, Transactions, to_u32};
use crate::base::anomaly::{
    Anomalies, Anomaly, Class, FUTURE_READ, G1A, G1B, INTERNAL, LOST_UPDATE, OpRef,
    REQUEST_MISMATCH, THIN_AIR_READ,
};

/// Maximum number of operations listed for one lost update.
const LOST_UPDATE_OPS_MAX: usize = 64;

/// Returns a reference to a transaction's operation, for use in an anomaly.
pub(super) fn op_ref(txns: &Transactions<'_>, txn: u32) -> OpRef {
    OpRef::from_operation(&txns.ops[txn as usize])
}

/// Finds and describes the anomalies that need no dependency graph.
#[derive(Clone, Copy)]
pub(super) struct AnomalyFinder<'a, 'h> {
    pub txns: &'a Transactions<'h>,
    pub words: &'static ReportVocabulary,
}

impl AnomalyFinder<'_, '_> {
    /// Finds the anomalies common to all families. If `is_strict` is set, this includes reads of
    /// values that were never written.
    pub(super) fn find_common_anomalies(&self, is_strict: bool, found: &mut Anomalies) {
        self.find_request_mismatches(found);
        self.find_aborted_and_thin_air_reads(found, is_strict);
        self.find_intermediate_reads(found);
        self.find_lost_updates(found);
    }

    pub(super) fn element_value(&self, element: u32) -> &Value {
        self.txns.elements[element as usize].value
    }

    pub(super) fn mop_key(&self, mop: u32) -> &Value {
        self.txns.key_name(self.txns.mops[mop as usize].key)
    }

    /// Builds an anomaly that involves the given transactions.
    pub(super) fn build_anomaly(
        &self,
        class: &'static Class,
        title: String,
        txns: impl IntoIterator<Item = u32>,
        details: &[(&str, Value)],
    ) -> Anomaly {
        let mut ops: Vec<OpRef> = Vec::new();
        for txn in txns {
            let op = op_ref(self.txns, txn);
            if ops.last() != Some(&op) {
                ops.push(op);
            }
        }
        let indices = ops.iter().map(|op| Value::uint(op.index)).collect();
        let pairs = details.iter().map(|(name, value)| (*name, value.clone()));
        let details = Value::record(pairs.chain([("ops", indices)]));
        Anomaly::new(class, title, ops).with_details(details)
    }

    /// Returns the result of a read.
    pub(super) fn read_result(&self, mop: u32) -> Value {
        let read = self.txns.mops[mop as usize];
        match read.access {
            Access::ReadVersion(INITIAL_VERSION) => self.txns.initial_value(read.key),
            Access::ReadVersion(element) => self.element_value(element).clone(),
            Access::ReadList { .. } | Access::Write(_) | Access::UnknownRead => self
                .txns
                .list_contents(read)
                .iter()
                .map(|&element| self.element_value(element).clone())
                .collect(),
        }
    }

    /// Reports that a transaction read a value before writing it itself.
    pub(super) fn report_future_read(&self, mop: u32, element: u32, found: &mut Anomalies) {
        found.add(&FUTURE_READ, || {
            let (key, value) = (self.mop_key(mop), self.element_value(element));
            let (k, e, wrote) = (key.to_edn(), value.to_edn(), self.words.wrote);
            let title = format!("T1 read {e} from key {k} before it {wrote} that value");
            let details = [("key", key.clone()), ("element", value.clone())];
            self.build_anomaly(&FUTURE_READ, title, [self.txns.txn_index(mop)], &details)
        });
    }

    /// Reports a read that contradicts the transaction's own earlier reads or writes.
    pub(super) fn report_internal_anomaly(&self, mop: u32, found: &mut Anomalies) {
        found.add(&INTERNAL, || {
            let (key, wrote) = (self.mop_key(mop), self.words.wrote);
            let k = key.to_edn();
            let title = format!("T1's read of key {k} contradicts what it read or {wrote} earlier");
            let details = [("key", key.clone()), ("value", self.read_result(mop))];
            self.build_anomaly(&INTERNAL, title, [self.txns.txn_index(mop)], &details)
        });
    }

    fn find_request_mismatches(&self, found: &mut Anomalies) {
        for &txn in &self.txns.mismatches {
            found.add(&REQUEST_MISMATCH, || {
                let title = "the response to T1 does not match the operations in its request";
                let request = self.txns.ops[txn as usize].invocation.value.clone();
                self.build_anomaly(
                    &REQUEST_MISMATCH,
                    title.to_owned(),
                    [txn],
                    &[("asked", request)],
                )
            });
        }
    }

    /// Reports reads of elements that were never written or whose writer failed, each with its
    /// first reader.
    fn find_aborted_and_thin_air_reads(&self, found: &mut Anomalies, is_strict: bool) {
        let wrote = self.words.wrote;
        let has_failed = |element: &Element<'_>| self.txns.has_failed(element.writer);
        let is_unwritten = is_strict && !self.txns.is_unreadable;
        for element in self.txns.elements.iter().filter(|element| element.reader_mop != NO_ID) {
            let is_strange = has_failed(element) || (is_unwritten && element.writer == NO_ID);
            if !is_strange {
                continue;
            }
            let reader = self.txns.txn_index(element.reader_mop);
            let key = self.txns.key_name(element.key);
            let details = [("key", key.clone()), ("element", element.value.clone())];
            let (k, e) = (key.to_edn(), element.value.to_edn());
            if has_failed(element) {
                found.add(&G1A, || {
                    let title =
                        format!("T2 read {e} from key {k}, which T1 {wrote}, but T1 failed");
                    self.build_anomaly(&G1A, title, [element.writer, reader], &details)
                });
            } else {
                found.add(&THIN_AIR_READ, || {
                    let title =
                        format!("T1 read {e} from key {k}, but no transaction {wrote} that value");
                    self.build_anomaly(&THIN_AIR_READ, title, [reader], &details)
                });
            }
        }
    }

    /// Reports reads of a write that was not its transaction's last write to the key.
    fn find_intermediate_reads(&self, found: &mut Anomalies) {
        for (mop, read) in (0..).zip(&self.txns.mops) {
            let Some(Some(last)) = self.txns.observed_version(*read) else { continue };
            let element = &self.txns.elements[last as usize];
            let Some(writer) = self.txns.possible_writer(last).filter(|_| !element.is_final) else {
                continue;
            };
            let reader = self.txns.txn_index(mop);
            if reader == writer {
                continue;
            }
            found.add(&G1B, || {
                let (k, e) = (self.mop_key(mop).to_edn(), element.value.to_edn());
                let (saw, write) = ((self.words.saw)(&k, &e), self.words.write);
                let title = format!("T2 read {saw}, an intermediate {write} by T1");
                let details =
                    [("key", self.mop_key(mop).clone()), ("element", element.value.clone())];
                self.build_anomaly(&G1B, title, [writer, reader], &details)
            });
        }
    }

    /// Reports transactions that read the same version of a key and then each wrote to it.
    fn find_lost_updates(&self, found: &mut Anomalies) {
        let mut first_read = vec![NO_ID; self.txns.key_count()];
        let mut last_listed = vec![NO_ID; self.txns.key_count()];
        // Key and version are packed into one integer. Conflicting reads have no version number,
        // and go into `odd`.
        let mut updates: Vec<(u64, u32)> = Vec::new();
        let mut odd: Vec<u32> = Vec::new();
        for (txn, _) in (0..).zip(&self.txns.fates) {
            let mops = self.txns.mop_range(txn);
            let begin = to_u32(mops.start);
            let is_own = |mop: u32| mop != NO_ID && mop >= begin;
            for (mop, access) in (begin..).zip(&self.txns.mops[mops]) {
                let key = access.key as usize;
                match access.access {
                    Access::ReadList { .. } | Access::ReadVersion(_)
                        if !is_own(first_read[key]) =>
                    {
                        first_read[key] = mop;
                    }
                    Access::Write(_) if is_own(first_read[key]) && !is_own(last_listed[key]) => {
                        last_listed[key] = mop;
                        let mop = first_read[key];
                        let read = self.txns.mops[mop as usize];
                        match read.access {
                            _ if self.txns.observed_version(read).is_none() => {}
                            Access::ReadList { len: version, odd: NO_ID }
                            | Access::ReadVersion(version) => {
                                updates.push((u64::from(read.key) << 32 | u64::from(version), mop));
                            }
                            _ => odd.push(mop),
                        }
                    }
                    Access::ReadList { .. }
                    | Access::ReadVersion(_)
                    | Access::Write(_)
                    | Access::UnknownRead => {}
                }
            }
        }
        updates.sort_unstable();
        for group in updates.chunk_by(|a, b| a.0 == b.0).filter(|group| group.len() > 1) {
            found.add(&LOST_UPDATE, || {
                self.lost_update_anomaly(&group.iter().map(|&(_, mop)| mop).collect::<Vec<_>>())
            });
        }
        let version = |mop: &u32| {
            let read = self.txns.mops[*mop as usize];
            (read.key, self.txns.list_contents(read))
        };
        sort::by(&mut odd[..], |a, b| version(a).cmp(&version(b)).then(a.cmp(b)));
        for group in odd.chunk_by(|a, b| version(a) == version(b)).filter(|g| g.len() > 1) {
            found.add(&LOST_UPDATE, || self.lost_update_anomaly(group));
        }
    }

    fn lost_update_anomaly(&self, group: &[u32]) -> Anomaly {
        let key = self.mop_key(group[0]);
        let title = format!(
            "{} transactions read the same version of key {} and then each {} to it",
            group.len(),
            key.to_edn(),
            self.words.wrote
        );
        let parties = group.iter().take(LOST_UPDATE_OPS_MAX).map(|&mop| self.txns.txn_index(mop));
        let details = [("key", key.clone()), ("value", self.read_result(group[0]))];
        self.build_anomaly(&LOST_UPDATE, title, parties, &details)
    }
}
