//! The interface through which a transaction family supplies ordering evidence.

use squall_history::Value;

use super::graph::{GraphArc, TAINT_SHIFT};
use super::transactions::Transactions;
use crate::base::anomaly::{Class, EdgeKind};

/// Dependencies between transactions, with their proofs.
pub(super) trait DependencyEvidence<'h> {
    /// Returns the transactions being analyzed.
    fn txns(&self) -> &Transactions<'h>;

    /// Returns this family's vocabulary for reports.
    fn vocabulary(&self) -> &'static ReportVocabulary;

    /// Returns a cheap lower bound on the number of edges, before duplicates are merged.
    fn min_edge_count(&self) -> u64;

    /// Emits every edge, with the key that it comes from.
    fn for_each_edge(&self, emit: &mut dyn FnMut(CandidateEdge));

    /// Returns whether the version order of a key is unreliable.
    fn is_tainted(&self, key: u32) -> bool;

    /// Returns a proof that `a` must come before `b`, using only tainted keys or only untainted
    /// keys.
    fn find_edge_proof(
        &self,
        a: u32,
        b: u32,
        kind: EdgeKind,
        is_tainted: bool,
    ) -> Option<EdgeProof>;

    /// Explains a proof in one sentence.
    fn explain_proof(&self, names: (&str, &str), kind: EdgeKind, proof: &EdgeProof) -> String;

    /// Returns whether an element's position in its key's version order is known.
    fn has_known_position(&self, element: u32) -> bool;

    /// Returns the number of blind writes, for which the overwritten version is unknown.
    fn blind_write_count(&self) -> u64 {
        0
    }

    /// Returns whether a valid serial order of all transactions is known, even if the dependencies
    /// alone do not determine one.
    fn has_serial_order(&self) -> bool {
        false
    }

    /// Returns the class to report for a cycle, given the class that its edges indicate.
    fn reported_class(&self, class: &'static Class) -> &'static Class {
        class
    }

    /// Returns the class to use in place of `class` when determining which models are ruled out.
    fn refuting_class(&self, class: &'static str) -> &'static str {
        class
    }

    /// Returns additional fields for the result.
    fn extra_fields(&self) -> Vec<(&'static str, Value)> {
        Vec::new()
    }

    /// Emits the edges as graph arcs.
    fn emit_arcs(&self, emit: &mut dyn FnMut(u32, GraphArc)) {
        self.for_each_edge(&mut |CandidateEdge { from, to, kind, key }| {
            if let (Some(from), Some(to)) = (from, to)
                && from != to
            {
                let shift = if self.is_tainted(key) { TAINT_SHIFT } else { 0 };
                emit(from, GraphArc { to, kinds: kind << shift });
            }
        });
    }

    /// Returns the value of an element, or the key's initial value if `element` is `None`.
    fn element_value(&self, key: Option<u32>, element: Option<u32>) -> Value {
        match (element, key) {
            (Some(element), _) => self.txns().elements[element as usize].value.clone(),
            (None, Some(key)) => self.txns().initial_value(key),
            (None, None) => Value::Nil,
        }
    }

    /// Returns the index, within its transaction, of the micro-operation that wrote an element.
    fn write_step_index(&self, element: u32) -> u32 {
        self.txns().step_index(self.txns().elements[element as usize].writer_mop)
    }
}

/// A candidate edge. It is used only if both ends are transactions that may have committed.
pub(super) struct CandidateEdge {
    pub from: Option<u32>,
    pub to: Option<u32>,
    pub kind: u8,
    pub key: u32,
}

/// The evidence for an edge.
#[derive(Clone, Copy, Default)]
pub(super) struct EdgeProof {
    pub key: Option<u32>,
    /// The element that the first transaction wrote, or the last element of the version it read.
    pub before: Option<u32>,
    /// The element that the second transaction wrote.
    pub after: Option<u32>,
    pub from_mop: Option<u32>,
    pub to_mop: Option<u32>,
}

/// The vocabulary that reports use for a family's operations.
pub(super) struct ReportVocabulary {
    /// The verb for a write, in the past tense: `appended`.
    pub wrote: &'static str,
    /// The noun for a write, without and with an article: `append`, `an append`.
    pub write: &'static str,
    pub a_write: &'static str,
    /// Describes the result of a read, given the key and the last element written.
    pub saw: fn(&str, &str) -> String,
}

impl ReportVocabulary {
    pub(super) const APPEND: Self = Self {
        wrote: "appended",
        write: "append",
        a_write: "an append",
        saw: |key, element| format!("key {key} ending in {element}"),
    };
    pub(super) const WRITE: Self = Self {
        wrote: "wrote",
        write: "write",
        a_write: "a write",
        saw: |key, value| format!("{value} from key {key}"),
    };
}
