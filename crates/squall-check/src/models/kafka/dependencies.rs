//! Determines which log operations must be removed together for a valid history to stay valid.
//!
//! - Removing a send removes every poll of its message. Removing the last poll of a message removes
//!   its send, which would otherwise appear lost.
//! - A process's polls of a key must have no gaps. Removing one therefore removes the process's
//!   earlier polls of that key, back to its last assignment. (Removing the later ones would also
//!   work, but the anomaly is usually at the end.)
//! - A process's sends to a key may have gaps, provided that they are in order across all its
//!   assignments.
//! - Subscriptions relax the rules, so removing the last one removes all polls.
//! - A listing that is lower than a commit depends on every commit for its key, because one of them
//!   excuses it.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Operation, Process, Value};

use super::columns::{OpColumns, OpKind};
use super::committed_offsets;
use super::jumps::{AccessKind, parse_assignment};
use super::orders::OffsetOrders;
use crate::engines::dependencies::{DataFlow, DependencyOptions, SequenceRole};
use crate::engines::isolation::{NO_ID, TxnOutcome};

/// See [`crate::engines::dependencies::DataFlowFn`].
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let columns = OpColumns::from_operations(operations);
    let orders = OffsetOrders::from_columns(&columns);
    let mut all: Vec<DataFlow> = operations.iter().map(|_| DataFlow::default()).collect();
    link_messages(&columns, &mut all);
    link_subscribers(&columns, &mut all);
    for along in [AccessKind::Polls, AccessKind::Sends] {
        for row in access_sequences(&columns, &orders, along) {
            row.steps.iter().for_each(|&(op, place)| {
                all[op as usize].add_to_sequence(row.name.clone(), place);
            });
        }
    }
    committed_offsets::link_listings_to_commits(operations, &mut all);
    all
}

fn link_messages(columns: &OpColumns<'_>, all: &mut [DataFlow]) {
    for (op, step) in columns.all_accesses() {
        let message = &columns.messages[step.message as usize];
        let (key, value) = (columns.key_name(message.key), message.value);
        let traffic = &mut all[op as usize];
        let fate = columns.fates[op as usize];
        if step.is_send {
            traffic.add_produced_value(key, value);
            if message.reader != NO_ID && fate != TxnOutcome::Failed {
                traffic.require_source(key, value);
            }
        } else {
            traffic.add_observed_value(key, value);
            if fate == TxnOutcome::Ok {
                traffic.mark_as_source(key, value);
            }
        }
    }
}

fn link_subscribers(columns: &OpColumns<'_>, all: &mut [DataFlow]) {
    let is_subscriber = |op: &Operation<'_>| op.f() == "subscribe";
    if !columns.ops.iter().any(is_subscriber) {
        return;
    }
    let name = Value::from("subscribe");
    for (op, traffic) in columns.ops.iter().zip(all.iter_mut()) {
        if is_subscriber(op) {
            traffic.mark_as_source(&name, &Value::Nil);
        }
    }
    for (op, _) in columns.all_accesses().filter(|(_, step)| !step.is_send) {
        all[op as usize].require_source(&name, &Value::Nil);
    }
}

/// A process's polls of, or sends to, one key, along with the assignments that reset its position.
struct AccessSequence {
    name: Value,
    steps: Vec<(u32, SequenceRole)>,
    /// The last index seen. `is_increasing` records whether the indices are strictly increasing.
    last: Option<u32>,
    is_increasing: bool,
}

fn access_sequences(
    columns: &OpColumns<'_>,
    orders: &OffsetOrders,
    along: AccessKind,
) -> Vec<AccessSequence> {
    let mut rows: SortedMap<(&Process, u32), AccessSequence> = SortedMap::new();
    let mut keys: SortedMap<&Process, SortedSet<u32>> = SortedMap::new();
    for (op, act) in (0..).zip(&columns.acts) {
        let operation = &columns.ops[op as usize];
        let process = &operation.invocation.process;
        let fate = columns.fates[op as usize];
        let keys = keys.entry(process).or_default();
        match act {
            OpKind::SendOrPoll if along.should_compare(fate) => {
                for step in columns.op_accesses(op).iter().filter(|step| along.includes(**step)) {
                    let key = columns.messages[step.message as usize].key;
                    keys.insert(key);
                    let name = || {
                        let (process, key) = (process.to_value(), columns.key_name(key).clone());
                        Value::list([process, key, Value::Bool(along == AccessKind::Sends)])
                    };
                    let row =
                        rows.entry((process, key)).or_insert_with(|| AccessSequence::new(name()));
                    row.add(op, orders.last_index(step.message));
                }
            }
            OpKind::Assign if fate != TxnOutcome::Failed => {
                let (assigned, goes_back) = parse_assignment(columns, operation);
                let is_retained = |key: &u32| !goes_back && assigned.binary_search(key).is_ok();
                for key in keys.iter().filter(|key| !is_retained(key)) {
                    let row = rows.get_mut(&(process, *key));
                    row.into_iter().for_each(|row| row.steps.push((op, SequenceRole::End)));
                }
                keys.retain(is_retained);
            }
            OpKind::SendOrPoll | OpKind::Assign | OpKind::Other => {}
        }
    }
    let may_tear = |row: &AccessSequence| along == AccessKind::Sends && row.is_increasing;
    rows.into_values().filter(|row| !may_tear(row)).collect()
}

impl AccessSequence {
    fn new(name: Value) -> Self {
        Self { name, steps: Vec::new(), last: None, is_increasing: true }
    }

    fn add(&mut self, op: u32, index: Option<u32>) {
        if self.steps.last() != Some(&(op, SequenceRole::Continue)) {
            self.steps.push((op, SequenceRole::Continue));
        }
        if index.is_some() {
            self.is_increasing &= self.last < index;
            self.last = index;
        }
    }
}
