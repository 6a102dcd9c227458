//! The two passes over the reads, and the comparison of the final reads.

use std::collections::BTreeMap;

use squall_history::{Operation, Value};

use super::Options;
use super::elements::{Elements, Read};

/// The sentinel that ends the linked list of unresolved elements.
const LIST_END: usize = usize::MAX;

/// The results of the passes, indexed by element id.
pub(super) struct PassResults<'h> {
    /// The last-invoked read that contains each element.
    pub last_present: Vec<Option<&'h Operation<'h>>>,
    /// The last-invoked read that lacks each element.
    pub last_absent: Vec<Option<&'h Operation<'h>>>,
    /// Final reads that lack an element that was known before the final phase.
    pub missing: BTreeMap<usize, Vec<&'h Operation<'h>>>,
    /// Final reads that lack an element that other final reads contain.
    pub differing: BTreeMap<usize, Vec<&'h Operation<'h>>>,
}

impl<'h> PassResults<'h> {
    pub(super) fn run(elements: &mut Elements<'h>, options: &Options) -> Self {
        let count = elements.list.len();
        let mut passes = Self {
            last_present: vec![None; count],
            last_absent: vec![None; count],
            missing: BTreeMap::new(),
            differing: BTreeMap::new(),
        };
        passes.scan_forward(elements);
        passes.scan_backward(elements);
        passes.compare_final_reads(elements, options);
        passes
    }

    fn scan_forward(&mut self, elements: &Elements<'h>) {
        for read in &elements.reads {
            for id in elements.contents(read) {
                self.last_present[id] = Some(read.operation);
            }
        }
    }

    /// Computes `last_absent` by scanning the reads backward, visiting only unresolved elements. An
    /// element stays in the list only if the read contains it, so the total work is linear in the
    /// size of all reads.
    fn scan_backward(&mut self, elements: &Elements<'h>) {
        let count = elements.list.len();
        let mut stamps = vec![usize::MAX; count];
        let mut next: Vec<usize> =
            (1..=count).map(|id| if id == count { LIST_END } else { id }).collect();
        let mut head = if count == 0 { LIST_END } else { 0 };
        for (number, read) in elements.reads.iter().enumerate().rev() {
            for id in elements.contents(read) {
                stamps[id] = number;
            }
            let mut before = LIST_END;
            let mut id = head;
            while id != LIST_END && id < read.watermark {
                let after = next[id];
                if stamps[id] == number {
                    before = id;
                } else {
                    self.last_absent[id] = Some(read.operation);
                    if before == LIST_END {
                        head = after;
                    } else {
                        next[before] = after;
                    }
                }
                id = after;
            }
        }
    }

    fn compare_final_reads(&mut self, elements: &Elements<'h>, options: &Options) {
        let is_final = |read: &&Read<'h>| read.operation.is_final();
        let finals: Vec<&Read<'h>> = elements.reads.iter().filter(is_final).collect();
        let mut present = vec![0_usize; elements.list.len()];
        for read in &finals {
            for id in elements.contents(read) {
                present[id] += 1;
            }
        }
        let mut known = Vec::new();
        let mut others = Vec::new();
        for (id, element) in elements.list.iter().enumerate() {
            if present[id] == finals.len() {
                continue;
            }
            if element.known_position().is_some_and(|at| at < elements.final_start) {
                known.push(id);
            } else if present[id] > 0
                && options.final_reads_agree
                && !element.is_added_after(elements.final_start)
            {
                // Excludes adds that were still in flight, since the cluster was not quiescent.
                others.push(id);
            }
        }
        let mut stamps = vec![usize::MAX; elements.list.len()];
        for (number, read) in finals.iter().enumerate() {
            for id in elements.contents(read) {
                stamps[id] = number;
            }
            for (ids, lists) in [(&known, &mut self.missing), (&others, &mut self.differing)] {
                for &id in ids.iter().filter(|&&id| stamps[id] != number) {
                    lists.entry(id).or_default().push(read.operation);
                }
            }
        }
    }
}

/// Returns a read's target node, or its client if the history names no node.
pub(super) fn target_node(read: &Operation<'_>) -> Value {
    let node = read.last_event().node.as_ref().or(read.invocation.node.as_ref());
    match node {
        Some(node) => Value::str(&**node),
        None => read.invocation.process.to_value(),
    }
}
