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

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Operation, Process, Value};

use super::columns::{Act, Columns};
use super::committed;
use super::orders::Orders;
use super::walks::{Along, assigned};
use crate::engines::isolation::{Fate, NONE};
use crate::engines::ties::{Place, Rules, Traffic};

/// See [`crate::engines::ties::Traffics`].
pub(crate) fn traffic(operations: &[Operation<'_>], _: Rules) -> Vec<Traffic> {
    let columns = Columns::of(operations);
    let orders = Orders::of(&columns);
    let mut all: Vec<Traffic> = operations.iter().map(|_| Traffic::default()).collect();
    tie_messages(&columns, &mut all);
    tie_subscribers(&columns, &mut all);
    for along in [Along::Polls, Along::Sends] {
        for row in rows(&columns, &orders, along) {
            row.steps.iter().for_each(|&(op, place)| {
                all[op as usize].add_to_row(row.name.clone(), place);
            });
        }
    }
    committed::tie(operations, &mut all);
    all
}

fn tie_messages(columns: &Columns<'_>, all: &mut [Traffic]) {
    for (op, step) in columns.all_steps() {
        let message = &columns.messages[step.message as usize];
        let (key, value) = (columns.key_name(message.key), message.value);
        let traffic = &mut all[op as usize];
        let fate = columns.fates[op as usize];
        if step.is_send {
            traffic.put(key, value);
            if message.reader != NONE && fate != Fate::Failed {
                traffic.need(key, value);
            }
        } else {
            traffic.observe(key, value);
            if fate == Fate::Ok {
                traffic.supply(key, value);
            }
        }
    }
}

fn tie_subscribers(columns: &Columns<'_>, all: &mut [Traffic]) {
    let is_subscriber = |op: &Operation<'_>| op.f() == "subscribe";
    if !columns.ops.iter().any(is_subscriber) {
        return;
    }
    let name = Value::from("subscribe");
    for (op, traffic) in columns.ops.iter().zip(all.iter_mut()) {
        if is_subscriber(op) {
            traffic.supply(&name, &Value::Nil);
        }
    }
    for (op, _) in columns.all_steps().filter(|(_, step)| !step.is_send) {
        all[op as usize].need(&name, &Value::Nil);
    }
}

/// A process's polls of, or sends to, one key, along with the assignments that reset its position.
struct Row {
    name: Value,
    steps: Vec<(u32, Place)>,
    /// The last index seen. `is_rising` records whether the indices are strictly increasing.
    last: Option<u32>,
    is_rising: bool,
}

fn rows(columns: &Columns<'_>, orders: &Orders, along: Along) -> Vec<Row> {
    let mut rows: BTreeMap<(&Process, u32), Row> = BTreeMap::new();
    let mut keys: BTreeMap<&Process, BTreeSet<u32>> = BTreeMap::new();
    for (op, act) in (0..).zip(&columns.acts) {
        let operation = &columns.ops[op as usize];
        let process = &operation.invocation.process;
        let fate = columns.fates[op as usize];
        let keys = keys.entry(process).or_default();
        match act {
            Act::Moves if along.compares(fate) => {
                for step in columns.steps_of(op).iter().filter(|step| along.has(**step)) {
                    let key = columns.messages[step.message as usize].key;
                    keys.insert(key);
                    let name = || {
                        let (process, key) = (process.to_value(), columns.key_name(key).clone());
                        Value::list([process, key, Value::Bool(along == Along::Sends)])
                    };
                    let row = rows.entry((process, key)).or_insert_with(|| Row::of(name()));
                    row.add(op, orders.last_index(step.message));
                }
            }
            Act::Assigns if fate != Fate::Failed => {
                let (kept, goes_back) = assigned(columns, operation);
                let is_kept = |key: &u32| !goes_back && kept.binary_search(key).is_ok();
                for key in keys.iter().filter(|key| !is_kept(key)) {
                    let row = rows.get_mut(&(process, *key));
                    row.into_iter().for_each(|row| row.steps.push((op, Place::End)));
                }
                keys.retain(is_kept);
            }
            Act::Moves | Act::Assigns | Act::Other => {}
        }
    }
    let may_tear = |row: &Row| along == Along::Sends && row.is_rising;
    rows.into_values().filter(|row| !may_tear(row)).collect()
}

impl Row {
    fn of(name: Value) -> Self {
        Self { name, steps: Vec::new(), last: None, is_rising: true }
    }

    fn add(&mut self, op: u32, index: Option<u32>) {
        if self.steps.last() != Some(&(op, Place::Next)) {
            self.steps.push((op, Place::Next));
        }
        if index.is_some() {
            self.is_rising &= self.last < index;
            self.last = index;
        }
    }
}
