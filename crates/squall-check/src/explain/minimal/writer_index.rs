//! Finds the dependencies of a few transactions in a large history. Computing them for every
//! operation would take more time and memory than the check itself.

use std::hash::{BuildHasher, BuildHasherDefault};

use squall_history::{Operation, Value};

use crate::base::intern::{DeterministicHasher, to_u32};
use crate::base::micro_operation::{MicroOpKind, MicroOperation};

/// Maximum number of writer lookups for one anomaly. An anomaly that needs more gets no core.
const LOOKUPS_MAX: usize = 4_000_000;

/// An index from the hash of a key and value to the transactions that wrote them. A hash collision
/// only makes a part larger than necessary.
pub(super) struct WriterIndex(Vec<(u64, u32)>);

fn hash_key_value(key: &Value, value: &Value) -> u64 {
    BuildHasherDefault::<DeterministicHasher>::default().hash_one((key, value))
}

fn micro_operations<'h>(operation: &Operation<'h>) -> impl Iterator<Item = MicroOperation<'h>> {
    let steps = operation.value().as_list().unwrap_or_default();
    steps.iter().filter_map(MicroOperation::parse)
}

impl WriterIndex {
    pub(super) fn new(operations: &[Operation<'_>]) -> Self {
        let mut all = Vec::new();
        for (place, operation) in (0..).zip(operations) {
            let writes =
                micro_operations(operation).filter(|step| step.function != MicroOpKind::Read);
            all.extend(writes.map(|step| (hash_key_value(step.key, step.value), place)));
        }
        all.sort_unstable();
        Self(all)
    }

    fn writers(&self, key: &Value, value: &Value) -> impl Iterator<Item = u32> {
        let wanted = hash_key_value(key, value);
        let first = self.0.partition_point(|&(hash, _)| hash < wanted);
        self.0[first..].iter().take_while(move |(hash, _)| *hash == wanted).map(|&(_, op)| op)
    }

    /// Returns the sorted indices of the `named` operations and, transitively, of the writers of
    /// everything they read. Returns `None` if there are more than `count_max`.
    pub(super) fn dependency_closure(
        &self,
        operations: &[Operation<'_>],
        named: impl Iterator<Item = usize>,
        count_max: usize,
    ) -> Option<Vec<usize>> {
        let mut is_in = vec![false; operations.len()];
        let mut work: Vec<u32> = named.map(to_u32).collect();
        work.iter().for_each(|&op| is_in[op as usize] = true);
        let mut found: Vec<usize> = work.iter().map(|&op| op as usize).collect();
        let mut elements_left = LOOKUPS_MAX;
        while let Some(op) = work.pop() {
            for step in micro_operations(&operations[op as usize])
                .filter(|s| s.function == MicroOpKind::Read)
            {
                let one = std::slice::from_ref(step.value);
                let elements = match step.value {
                    Value::List(items) | Value::Set(items) => items,
                    _ => one,
                };
                elements_left = elements_left.checked_sub(elements.len())?;
                for writer in elements.iter().flat_map(|value| self.writers(step.key, value)) {
                    if !std::mem::replace(&mut is_in[writer as usize], true) {
                        found.push(writer as usize);
                        work.push(writer);
                    }
                }
            }
            if found.len() > count_max {
                return None;
            }
        }
        found.sort_unstable();
        Some(found)
    }
}
