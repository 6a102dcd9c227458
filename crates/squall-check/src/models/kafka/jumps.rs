//! Tracks how processes move along each key, both within an operation and from one operation to the
//! next.
//!
//! Consecutive messages should be one index apart. A larger distance is a skip, and a smaller one
//! is a backward move. A message without an index is assumed to be in order.

use squall_collections::{SortedMap, sort};
use squall_history::{Name, Operation, Process, Value};

use super::columns::{MessageAccess, OpColumns, OpKind};
use super::orders::OffsetOrders;
use crate::engines::isolation::{NO_ID, TxnOutcome, to_u32};

/// A skip or a backward move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OffsetJump {
    /// The distance, in indices.
    pub delta: i64,
    /// The operation and message at each end. Both operations are the same for a jump within one
    /// operation.
    pub from: (u32, u32),
    pub to: (u32, u32),
}

/// The jumps of either polls or sends. Skips are sorted by descending delta, and backward moves by
/// ascending delta.
#[derive(Default)]
pub(super) struct OffsetJumps {
    pub inner_skips: Vec<OffsetJump>,
    pub inner_backs: Vec<OffsetJump>,
    pub skips: Vec<OffsetJump>,
    pub backs: Vec<OffsetJump>,
}

impl OffsetJumps {
    fn sort(&mut self) {
        for skips in [&mut self.inner_skips, &mut self.skips] {
            sort::by_key(&mut skips[..], |jump| (-jump.delta, jump.from, jump.to));
        }
        for backs in [&mut self.inner_backs, &mut self.backs] {
            backs.sort_unstable();
        }
    }
}

/// Which messages to track.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AccessKind {
    /// Polled messages. Only successful operations advance a process's position.
    Polls,
    /// Sent messages. Any operation that did not fail advances a process's position.
    Sends,
}

impl AccessKind {
    pub(super) fn includes(self, step: MessageAccess) -> bool {
        step.is_send == (self == Self::Sends)
    }

    /// Returns whether an operation with this outcome is compared with its predecessor.
    pub(super) fn should_compare(self, fate: TxnOutcome) -> bool {
        self == Self::Polls || fate != TxnOutcome::Failed
    }

    fn advances_position(self, fate: TxnOutcome) -> bool {
        fate == TxnOutcome::Ok || self == Self::Sends && fate == TxnOutcome::Unknown
    }
}

/// A process's position on each key: the last operation that advanced it, and that operation's last
/// message.
type Positions = SortedMap<u32, (u32, u32)>;

/// Finds the jumps of all processes.
pub(super) fn find_jumps(
    columns: &OpColumns<'_>,
    orders: &OffsetOrders,
    traversal: AccessKind,
) -> OffsetJumps {
    let mut walk = JumpFinder {
        columns,
        orders,
        traversal,
        found: OffsetJumps::default(),
        ends: vec![(NO_ID, NO_ID); columns.key_count()],
        touched: Vec::new(),
    };
    let mut positions: SortedMap<&Process, Positions> = SortedMap::new();
    for (op, act) in (0..).zip(&columns.acts) {
        let operation = &columns.ops[op as usize];
        let fate = columns.fates[op as usize];
        match act {
            OpKind::SendOrPoll => {
                walk.check_within_op(op);
                let process = positions.entry(&operation.invocation.process).or_default();
                walk.check_between_ops(op, fate, process);
            }
            OpKind::Assign if fate != TxnOutcome::Failed => {
                let process = positions.entry(&operation.invocation.process).or_default();
                let (assigned, goes_back) = parse_assignment(columns, operation);
                process.retain(|key, _| !goes_back && assigned.binary_search(key).is_ok());
            }
            OpKind::Assign | OpKind::Other => {}
        }
    }
    walk.found.sort();
    walk.found
}

/// Returns an assignment's keys in ascending order, and whether its `seek-to-beginning?` field is
/// set. If it is not, the process keeps its position on keys that it already had.
pub(super) fn parse_assignment(
    columns: &OpColumns<'_>,
    operation: &Operation<'_>,
) -> (Vec<u32>, bool) {
    let other = operation.invocation.other.iter().chain(&operation.last_event().other);
    let is_true = |(name, value): &(Name, Value)| {
        name.trim_end_matches('?') == "seek-to-beginning" && *value == Value::Bool(true)
    };
    let mut keys = key_ids(columns, operation.value());
    keys.sort_unstable();
    keys.dedup();
    (keys, other.into_iter().any(is_true))
}

fn key_ids(columns: &OpColumns<'_>, names: &Value) -> Vec<u32> {
    let names: &[Value] = match names {
        Value::List(names) | Value::Set(names) => names,
        _ => &[],
    };
    names.iter().filter_map(|name| columns.key_id(name)).collect()
}

/// Returns the keys assigned to or revoked from a process during an operation. They come from its
/// `rebalance-log` field, a list of maps with `keys`.
fn rebalanced_keys(columns: &OpColumns<'_>, operation: &Operation<'_>) -> Vec<u32> {
    let other = &operation.last_event().other;
    let log = other.iter().find(|(name, _)| name == "rebalance-log").map(|(_, log)| log);
    let entries = log.and_then(Value::as_list).unwrap_or_default().iter();
    let keys = entries.filter_map(|entry| entry.get("keys"));
    keys.flat_map(|keys| key_ids(columns, keys)).collect()
}

struct JumpFinder<'a, 'h> {
    columns: &'a OpColumns<'h>,
    orders: &'a OffsetOrders,
    traversal: AccessKind,
    found: OffsetJumps,
    /// For each key, the first and last message of the current operation.
    ends: Vec<(u32, u32)>,
    /// The keys that have an entry in `ends`.
    touched: Vec<u32>,
}

impl JumpFinder<'_, '_> {
    /// Compares consecutive messages within one operation, and records the first and last for each
    /// key.
    fn check_within_op(&mut self, op: u32) {
        for key in self.touched.drain(..) {
            self.ends[key as usize] = (NO_ID, NO_ID);
        }
        let along = self.traversal;
        let steps =
            self.columns.op_accesses(op).iter().copied().filter(|step| along.includes(*step));
        let exempt = match along {
            AccessKind::Polls => rebalanced_keys(self.columns, &self.columns.ops[op as usize]),
            AccessKind::Sends => Vec::new(),
        };
        for MessageAccess { message, .. } in steps {
            let key = self.columns.messages[message as usize].key;
            let (first, last) = &mut self.ends[key as usize];
            let before = std::mem::replace(last, message);
            if before == NO_ID {
                *first = message;
                self.touched.push(key);
                continue;
            }
            let delta = self.orders.distance(before, message);
            let jump = OffsetJump { delta, from: (op, before), to: (op, message) };
            if delta != 1 && !exempt.contains(&key) {
                let found = &mut self.found;
                let list = if delta > 1 { &mut found.inner_skips } else { &mut found.inner_backs };
                list.push(jump);
            }
        }
    }

    /// Compares an operation with its process's previous position, then advances that position.
    fn check_between_ops(&mut self, op: u32, fate: TxnOutcome, positions: &mut Positions) {
        self.touched.sort_unstable();
        for &key in &self.touched {
            let (first, last) = self.ends[key as usize];
            if let Some(&from) = positions.get(&key)
                && self.traversal.should_compare(fate)
            {
                let delta = self.orders.distance(from.1, first);
                let jump = OffsetJump { delta, from, to: (op, first) };
                match delta {
                    1 => {}
                    2.. => self.found.skips.push(jump),
                    _ => self.found.backs.push(jump),
                }
            }
            if self.traversal.advances_position(fate) {
                positions.insert(key, (op, last));
            }
        }
    }
}

/// Returns up to `max` of the messages that a jump skipped.
pub(super) fn skipped_messages(
    columns: &OpColumns<'_>,
    orders: &OffsetOrders,
    jump: &OffsetJump,
    max: usize,
) -> Vec<Value> {
    let key = columns.messages[jump.to.1 as usize].key;
    let (Some(from), Some(to)) = (orders.last_index(jump.from.1), orders.last_index(jump.to.1))
    else {
        return Vec::new();
    };
    let indices = (from + 1..to.min(from.saturating_add(to_u32(max) + 1))).take(max);
    let at = indices.filter_map(|index| orders.entries_at(key, index).first());
    at.map(|entry| columns.messages[entry.message as usize].value.clone()).collect()
}
