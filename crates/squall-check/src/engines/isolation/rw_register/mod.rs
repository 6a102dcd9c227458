//! Read-write registers. A read identifies the writer of its value, but the order of writes must be
//! inferred from other sources (`versions.rs`).

mod versions;

use squall_history::Value;

use super::cycles;
use super::direct_anomalies::AnomalyFinder;
use super::evidence::{CandidateEdge, DependencyEvidence, EdgeProof, ReportVocabulary};
use super::graph::{RW, WR, WW};
use super::transactions::{Access, INITIAL_VERSION, NO_ID, Transactions, TxnOutcome, to_u32};
use super::{Options, Registers, ThinAir};
use crate::base::anomaly::{Anomalies, Anomaly, CYCLIC_VERSIONS, Class, EdgeKind, OPS_MAX};
use crate::engines::consistency::{self, Model};
use versions::{
    CALLER_ORDER, ExternalRead, INITIAL_FIRST, LINEARIZABLE, RepeatedRead, SEQUENTIAL, SOURCES,
    VersionCycle, Versions, WRITES_FOLLOW_READS,
};

/// Sources that rely on a guarantee that the checked models do not provide.
const ASSUMED_SOURCES: u8 = SEQUENTIAL | LINEARIZABLE;

/// An additional source of version order, beyond the reads and writes themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyOrder {
    /// The caller's assumptions about keys.
    Assumed,
    /// Process order. Under a model that preserves it, no process goes back to an older version.
    /// Any anomaly found this way depends on process order.
    Sessions,
    /// Real-time order. Transactions that take effect in this order make each key linearizable. Any
    /// anomaly found this way applies only to models that require real time.
    RealTime,
}

/// Dependency evidence for register transactions.
pub(super) struct RwRegister<'a, 'h> {
    txns: &'a Transactions<'h>,
    versions: Versions,
    sources: u8,
    is_strict: bool,
    order: KeyOrder,
    has_serial_order: bool,
}

impl<'a, 'h> RwRegister<'a, 'h> {
    pub(super) fn new(
        txns: &'a Transactions<'h>,
        options: &Options,
        registers: &Registers,
        order: KeyOrder,
    ) -> Self {
        let implied = match order {
            KeyOrder::Assumed => 0,
            KeyOrder::Sessions => SEQUENTIAL,
            KeyOrder::RealTime => LINEARIZABLE,
        };
        let sources = allowed_sources(options, registers) | implied;
        let versions = Versions::infer(txns, registers, sources);
        let is_strict = registers.thin_air == ThinAir::Broken;
        Self { txns, versions, sources, is_strict, order, has_serial_order: false }
    }

    /// Records that a valid serial order of all transactions was found.
    pub(super) fn with_serial_order(self) -> Self {
        Self { has_serial_order: true, ..self }
    }

    /// Adds the anomalies that need no dependency graph.
    pub(super) fn find_direct_anomalies(&self, found: &mut Anomalies) {
        let finder = AnomalyFinder { txns: self.txns, words: self.vocabulary() };
        finder.find_common_anomalies(self.is_strict, found);
        self.check_internal_consistency(&finder, found);
        for version_cycle in &self.versions.circles {
            found.add(&CYCLIC_VERSIONS, || self.version_cycle_anomaly(&finder, version_cycle));
        }
    }

    /// Checks each committed transaction for internal consistency.
    fn check_internal_consistency(&self, finder: &AnomalyFinder<'_, '_>, found: &mut Anomalies) {
        // For each key, the current transaction's first access, if it was a read, and the version
        // it last read or wrote.
        let mut first_read = vec![(NO_ID, NO_ID); self.txns.key_count()];
        let mut latest = vec![(NO_ID, NO_ID); self.txns.key_count()];
        for (txn, _) in (0..).zip(&self.txns.fates).filter(|(_, fate)| **fate == TxnOutcome::Ok) {
            let mops = self.txns.mop_range(txn);
            for (mop, access) in (to_u32(mops.start)..).zip(&self.txns.mops[mops]) {
                let key = access.key as usize;
                let before = (latest[key].0 == txn).then_some(latest[key].1);
                let now = match access.access {
                    Access::ReadVersion(version) => {
                        if before.is_none() {
                            first_read[key] = (txn, mop);
                        } else if before != Some(version) {
                            finder.report_internal_anomaly(mop, found);
                        }
                        version
                    }
                    Access::Write(element) => {
                        let (by, read) = first_read[key];
                        let returned =
                            |read: u32| self.txns.observed_version(self.txns.mops[read as usize]);
                        if by == txn && returned(read) == Some(Some(element)) {
                            finder.report_future_read(read, element, found);
                        }
                        self.version_after_write(access.key, element)
                    }
                    Access::ReadList { .. } | Access::UnknownRead => continue,
                };
                latest[key] = (txn, now);
            }
        }
    }

    /// Returns the version that a read should observe immediately after `element` is written.
    fn version_after_write(&self, key: u32, element: u32) -> u32 {
        let value = self.txns.elements[element as usize].value;
        if self.txns.is_initial_value(key, value) { INITIAL_VERSION } else { element }
    }

    /// Builds the anomaly for a cycle of versions, listing their writers and readers.
    fn version_cycle_anomaly(
        &self,
        finder: &AnomalyFinder<'_, '_>,
        version_cycle: &VersionCycle,
    ) -> Anomaly {
        let key = self.txns.key_name(version_cycle.key);
        let mut txns = Vec::new();
        let mut values = Vec::new();
        for &version in version_cycle.versions.iter().take(OPS_MAX) {
            let element = self.versions.element(version);
            values.push(self.element_value(Some(version_cycle.key), element));
            let Some(element) = element else { continue };
            let known = &self.txns.elements[element as usize];
            let reader = (known.reader_mop != NO_ID).then(|| self.txns.txn_index(known.reader_mop));
            txns.extend(self.txns.possible_writer(element).into_iter().chain(reader));
        }
        txns.sort_unstable();
        txns.dedup();
        let named: Vec<String> = values.iter().map(Value::to_edn).collect();
        let title = format!(
            "versions {} of key {} have a cyclic order{}",
            named.join(", "),
            key.to_edn(),
            self.assumption_clause(version_cycle.sources)
        );
        let details = [
            ("key", key.clone()),
            ("scc", Value::list(values)),
            ("sources", source_names(version_cycle.sources)),
        ];
        finder.build_anomaly(&CYCLIC_VERSIONS, title, txns, &details)
    }

    /// Returns the writes of a transaction that may have committed, with their step numbers.
    fn writes(&self, txn: u32) -> impl Iterator<Item = (u32, u32)> {
        let mops = self.txns.mop_range(txn);
        let elements =
            (0..).zip(&self.txns.mops[mops]).filter_map(|(step, mop)| match mop.access {
                Access::Write(element) => Some((step, element)),
                Access::ReadList { .. } | Access::ReadVersion(_) | Access::UnknownRead => None,
            });
        elements.filter(move |&(_, element)| self.txns.possible_writer(element) == Some(txn))
    }

    /// Returns a successor of `version` that was written by `writer`.
    fn successor_written_by(&self, version: u32, writer: u32) -> Option<u32> {
        let mut after = self.versions.successors(version).iter();
        after.find_map(|arc| {
            let element = self.versions.element(arc.to)?;
            (self.txns.possible_writer(element) == Some(writer)).then_some(element)
        })
    }

    /// Returns the step in which a transaction first accessed a key.
    fn first_access_step(&self, txn: u32, key: u32) -> Option<u32> {
        let mops = &self.txns.mops[self.txns.mop_range(txn)];
        mops.iter().position(|mop| mop.key == key).map(to_u32)
    }

    fn ww_proof(&self, a: u32, b: u32) -> Option<EdgeProof> {
        self.writes(a).find_map(|(step, before)| {
            let after = self.successor_written_by(before, b)?;
            Some(EdgeProof {
                key: Some(self.txns.elements[before as usize].key),
                before: Some(before),
                after: Some(after),
                from_mop: Some(step),
                to_mop: Some(self.write_step_index(after)),
            })
        })
    }

    /// Returns the step in which a transaction read a version.
    fn read_step_index(&self, txn: u32, read: &ExternalRead) -> Option<u32> {
        match read.mop {
            Some(mop) => Some(self.txns.step_index(mop)),
            None => self.first_access_step(txn, read.key),
        }
    }

    fn wr_proof(&self, a: u32, b: u32) -> Option<EdgeProof> {
        self.versions.external_reads(b).find_map(|read| {
            let element = self.versions.element(read.version)?;
            (self.txns.possible_writer(element) == Some(a)).then(|| EdgeProof {
                key: Some(read.key),
                before: Some(element),
                after: None,
                from_mop: Some(self.write_step_index(element)),
                to_mop: self.read_step_index(b, &read),
            })
        })
    }

    fn rw_proof(&self, a: u32, b: u32) -> Option<EdgeProof> {
        let known = self.versions.external_reads(a).find_map(|read| {
            let after = self.successor_written_by(read.version, b)?;
            Some(EdgeProof {
                key: Some(read.key),
                before: self.versions.element(read.version),
                after: Some(after),
                from_mop: self.read_step_index(a, &read),
                to_mop: Some(self.write_step_index(after)),
            })
        });
        known.or_else(|| {
            let again =
                self.versions.txn_rereads(a).iter().find(|a| self.reread_writer(a) == Some(b))?;
            let after = self.versions.element(again.version)?;
            let key = self.txns.elements[after as usize].key;
            Some(EdgeProof {
                key: Some(key),
                before: self.versions.element(again.first),
                after: Some(after),
                from_mop: self.first_access_step(a, key),
                to_mop: Some(self.write_step_index(after)),
            })
        })
    }

    /// Returns the writer of the second of two versions that a transaction read from one key, if
    /// two different transactions wrote them. Whichever version is newer, the reader both saw and
    /// missed that write. Treating the second as the newer one yields the same cycles.
    fn reread_writer(&self, again: &RepeatedRead) -> Option<u32> {
        let [first, second] = [again.first, again.version].map(|version| {
            self.versions.element(version).and_then(|element| self.txns.possible_writer(element))
        });
        second.filter(|_| first.is_some() && first != second)
    }

    /// Returns a clause that states the assumption behind these sources.
    fn assumption_clause(&self, sources: u8) -> &'static str {
        if sources & CALLER_ORDER != 0 {
            ", according to the given version order"
        } else if sources & SEQUENTIAL != 0 && self.order == KeyOrder::Sessions {
            ", according to the order of each client's transactions"
        } else if sources & SEQUENTIAL != 0 {
            ", assuming that each key is sequentially consistent"
        } else if sources & LINEARIZABLE == 0 {
            ""
        } else if self.order == KeyOrder::RealTime {
            ", according to real-time order"
        } else {
            ", assuming that each key is linearizable"
        }
    }

    /// Returns the sources that order the second version of a proof after the first.
    fn proof_sources(&self, proof: &EdgeProof) -> u8 {
        let (Some(key), Some(after)) = (proof.key, proof.after) else { return 0 };
        let before = self.versions.version_id(key, proof.before);
        let arc = self.versions.successors(before).iter().find(|arc| arc.to == after);
        arc.map_or(0, |arc| arc.kinds)
    }
}

impl<'h> DependencyEvidence<'h> for RwRegister<'_, 'h> {
    fn txns(&self) -> &Transactions<'h> {
        self.txns
    }

    fn vocabulary(&self) -> &'static ReportVocabulary {
        &ReportVocabulary::WRITE
    }

    /// Counts the successors of every version read. The total is large if many transactions read a
    /// version that many others overwrote.
    fn min_edge_count(&self) -> u64 {
        let reads =
            (0..to_u32(self.txns.count())).flat_map(|txn| self.versions.external_reads(txn));
        reads.map(|read| self.versions.successors(read.version).len() as u64).sum()
    }

    fn for_each_edge(&self, emit: &mut dyn FnMut(CandidateEdge)) {
        let writer = |version: u32| {
            self.versions.element(version).and_then(|element| self.txns.possible_writer(element))
        };
        for txn in 0..to_u32(self.txns.count()) {
            for ExternalRead { key, version, .. } in self.versions.external_reads(txn) {
                emit(CandidateEdge { from: writer(version), to: Some(txn), kind: WR, key });
                for arc in self.versions.successors(version) {
                    emit(CandidateEdge { from: Some(txn), to: writer(arc.to), kind: RW, key });
                }
            }
            for again in self.versions.txn_rereads(txn) {
                let key = self.txns.mops[again.mop as usize].key;
                emit(CandidateEdge {
                    from: Some(txn),
                    to: self.reread_writer(again),
                    kind: RW,
                    key,
                });
            }
        }
        for element in 0..to_u32(self.txns.elements.len()) {
            let key = self.txns.elements[element as usize].key;
            for arc in self.versions.successors(element) {
                emit(CandidateEdge { from: writer(element), to: writer(arc.to), kind: WW, key });
            }
        }
    }

    /// Contradictory sources are discarded, so the remaining order is always reliable.
    fn is_tainted(&self, _key: u32) -> bool {
        false
    }

    fn find_edge_proof(
        &self,
        a: u32,
        b: u32,
        kind: EdgeKind,
        _is_tainted: bool,
    ) -> Option<EdgeProof> {
        match kind {
            EdgeKind::Ww => self.ww_proof(a, b),
            EdgeKind::Wr => self.wr_proof(a, b),
            EdgeKind::Rw => self.rw_proof(a, b),
            EdgeKind::Process | EdgeKind::Realtime => None,
        }
    }

    fn explain_proof(&self, (a, b): (&str, &str), kind: EdgeKind, proof: &EdgeProof) -> String {
        let k = proof.key.map_or_else(String::new, |key| self.txns.key_name(key).to_edn());
        let text = |element: Option<u32>| self.element_value(proof.key, element).to_edn();
        let (before, after) = (text(proof.before), text(proof.after));
        let sources = self.proof_sources(proof);
        let assumption_clause = self.assumption_clause(sources);
        match kind {
            EdgeKind::Wr => format!("{b} read {before} from key {k}, which {a} wrote"),
            EdgeKind::Ww if sources & WRITES_FOLLOW_READS != 0 => {
                format!("{b} read {a}'s {before} from key {k} and then wrote {after}")
            }
            EdgeKind::Ww => {
                format!("{b} wrote {after} to key {k} after {a}'s {before}{assumption_clause}")
            }
            _ if sources & WRITES_FOLLOW_READS != 0 && proof.before.is_some() => {
                format!("{a} read {before} from key {k}, as did {b}, which then wrote {after}")
            }
            _ if sources & (WRITES_FOLLOW_READS | INITIAL_FIRST) != 0 => {
                format!("{a} read key {k} without {b}'s {after}")
            }
            _ if sources == 0 => format!("{a} read {before} from key {k}, and then {b}'s {after}"),
            _ => format!(
                "{a} read {before} from key {k}, and {b}'s {after} came later{assumption_clause}"
            ),
        }
    }

    fn reported_class(&self, class: &'static Class) -> &'static Class {
        match self.order {
            KeyOrder::Assumed => class,
            KeyOrder::Sessions => cycles::process_variant(class),
            KeyOrder::RealTime => cycles::realtime_variant(class),
        }
    }

    fn has_known_position(&self, element: u32) -> bool {
        self.versions.has_known_position(element)
    }

    fn blind_write_count(&self) -> u64 {
        self.versions.count_blind_writes(self.txns)
    }

    fn has_serial_order(&self) -> bool {
        self.has_serial_order
    }

    /// Writes follow reads only from read-committed up, so anomalies inferred from that rule do not
    /// rule out weaker models. The same edges also demonstrate cyclic information flow (`G1c`).
    fn refuting_class(&self, class: &'static str) -> &'static str {
        if self.order == KeyOrder::RealTime && class == "cyclic-versions" {
            return "G2-item-realtime";
        }
        // Models weaker than session snapshot isolation allow a process to read older versions.
        if self.order == KeyOrder::Sessions && !class.starts_with("G2") {
            return "G-single-item-process";
        }
        let by_wfr = self
            .versions
            .circles
            .iter()
            .all(|version_cycle| version_cycle.sources & !WRITES_FOLLOW_READS == INITIAL_FIRST);
        match class {
            "G0" if self.sources & WRITES_FOLLOW_READS != 0 => "G1c",
            "G0-process" if self.sources & WRITES_FOLLOW_READS != 0 => "G1c-process",
            "G0-realtime" if self.sources & WRITES_FOLLOW_READS != 0 => "G1c-realtime",
            "cyclic-versions" if by_wfr => "G1c",
            class => class,
        }
    }

    fn extra_fields(&self) -> Vec<(&'static str, Value)> {
        let mut pairs = vec![("version-sources", source_names(self.sources))];
        let assumed = match self.order {
            KeyOrder::Assumed => self.sources & ASSUMED_SOURCES,
            KeyOrder::Sessions => self.sources & LINEARIZABLE,
            KeyOrder::RealTime => self.sources & SEQUENTIAL,
        };
        if assumed != 0 {
            pairs.push(("assumed", source_names(assumed)));
        }
        pairs
    }
}

/// Returns the version-order sources that the options allow.
fn allowed_sources(options: &Options, registers: &Registers) -> u8 {
    let read_committed = Model::from_name("read-committed").expect("the name is in `MODELS`");
    let is_weaker =
        |model: &Model| consistency::has_rules(*model) && !model.implies(read_committed);
    let has_wfr = registers.wfr_keys && !options.models.iter().any(is_weaker);
    let used = [
        (INITIAL_FIRST, true),
        (WRITES_FOLLOW_READS, has_wfr),
        (SEQUENTIAL, registers.sequential_keys),
        (LINEARIZABLE, registers.linearizable_keys && options.has_real_time),
        (CALLER_ORDER, !registers.version_order.is_empty()),
    ];
    used.iter().filter(|(_, is_used)| *is_used).map(|(source, _)| source).sum()
}

fn source_names(sources: u8) -> Value {
    let used = SOURCES.iter().filter(|(source, _)| sources & source != 0);
    used.map(|(_, name)| Value::keyword(*name)).collect()
}
