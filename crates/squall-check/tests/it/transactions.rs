//! Generators of small valid and invalid transaction histories, and reference definitions for
//! checking them.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use squall_history::{Event, History, Kind, Operation, Process, Value};

/// The data model of a transaction. A register is modeled as the last element of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    ListAppend,
    RwRegister,
}

impl Family {
    pub(crate) const BOTH: [Self; 2] = [Self::ListAppend, Self::RwRegister];

    /// Returns the result of reading `list` in this family.
    pub(crate) fn read_result(self, list: &[Value]) -> Value {
        match (self, list.last()) {
            (_, None) => Value::Nil,
            (Self::ListAppend, _) => Value::from(list.to_vec()),
            (Self::RwRegister, Some(last)) => last.clone(),
        }
    }

    fn write_function_name(self) -> &'static str {
        match self {
            Self::ListAppend => "append",
            Self::RwRegister => "w",
        }
    }
}

/// A random choice of the next process to run, and of the transaction that it may start.
#[derive(Clone, Debug)]
pub(crate) struct ScheduleStep {
    process: usize,
    /// For each micro-operation: whether it writes, its key, and whether it takes effect at
    /// completion.
    pub mops: Vec<(bool, i64, bool)>,
    /// Selects the outcome: `fail` (0), `info` (1 and 2) or `ok`.
    pub outcome: u8,
    /// Selects the bug in an invalid history. 0: none, the transaction is atomic; 1: reads miss the
    /// last element; 2: a failed transaction's effects persist; otherwise the micro-operations take
    /// effect at two different times.
    bug_selector: u8,
}

pub(crate) fn steps_strategy(count: usize) -> impl Strategy<Value = Vec<ScheduleStep>> {
    let mops = prop::collection::vec((any::<bool>(), 0..2_i64, any::<bool>()), 1..4);
    let step =
        (0..3_usize, mops, 0..12_u8, 0..6_u8).prop_map(|(process, mops, outcome, bug_selector)| {
            ScheduleStep { process, mops, outcome, bug_selector }
        });
    prop::collection::vec(step, 2..count)
}

struct PendingTxn {
    step: ScheduleStep,
    appended: Vec<i64>,
    results: Vec<Option<Vec<i64>>>,
}

#[derive(Default)]
struct Store {
    lists: BTreeMap<i64, Vec<i64>>,
    next_value: i64,
}

impl Store {
    fn execute(&mut self, pending: &mut PendingTxn, is_now: impl Fn(bool) -> bool, misses: bool) {
        for (at, &(appends, key, late)) in pending.step.mops.iter().enumerate() {
            if !is_now(late) {
                continue;
            }
            let list = self.lists.entry(key).or_default();
            if appends {
                list.push(pending.appended[at]);
            } else {
                let len = list.len() - usize::from(misses && !list.is_empty());
                pending.results[at] = Some(list[..len].to_vec());
            }
        }
    }
}

/// Runs the steps on a store and returns the history. Unless `is_right` is set, the store has the
/// bugs that the steps select.
pub(crate) fn generate_history(
    family: Family,
    steps: &[ScheduleStep],
    txns_max: usize,
    is_right: bool,
) -> History {
    let mut history = History::default();
    let mut store = Store::default();
    let mut pending: Vec<Option<PendingTxn>> = (0..3).map(|_| None).collect();
    let mut ids = [0_i64, 1, 2];
    let mut begun = 0;
    for step in steps {
        let process = Process::Client(ids[step.process]);
        let Some(mut txn) = pending[step.process].take() else {
            if begun == txns_max {
                continue;
            }
            begun += 1;
            let appended = step.mops.iter().map(|_| {
                store.next_value += 1;
                store.next_value
            });
            let appended = appended.collect();
            let results = vec![None; step.mops.len()];
            let mut txn = PendingTxn { step: step.clone(), appended, results };
            let is_split = !is_right && step.bug_selector > 2;
            if is_split {
                store.execute(&mut txn, |late| !late, false);
            } else if step.outcome > 5 {
                store.execute(&mut txn, |_| true, !is_right && step.bug_selector == 1);
            }
            let value = txn_value(family, &txn, false);
            history.push(Event::new(Kind::Invoke, process, "txn", value));
            pending[step.process] = Some(txn);
            continue;
        };
        let of_txn = txn.step.clone();
        let is_split = !is_right && of_txn.bug_selector > 2;
        if is_split {
            store.execute(&mut txn, |late| late, false);
        } else if of_txn.outcome > 2 && of_txn.outcome <= 5 {
            store.execute(&mut txn, |_| true, !is_right && of_txn.bug_selector == 1);
        } else if of_txn.outcome == 1 || (!is_right && of_txn.bug_selector == 2) {
            store.execute(&mut txn, |_| true, false);
        }
        let kind = match of_txn.outcome {
            0 => Kind::Fail,
            1 | 2 => Kind::Info,
            _ => Kind::Ok,
        };
        if kind == Kind::Info {
            ids[step.process] += 10;
        }
        history.push(Event::new(kind, process, "txn", txn_value(family, &txn, kind == Kind::Ok)));
    }
    history
}

fn txn_value(family: Family, txn: &PendingTxn, with_results: bool) -> Value {
    let mops = txn.step.mops.iter().enumerate().map(|(at, &(appends, key, _))| {
        let (f, value) = match (appends, &txn.results[at]) {
            (true, _) => (family.write_function_name(), Value::Int(txn.appended[at])),
            (false, Some(list)) if with_results => {
                let list: Vec<Value> = list.iter().map(|&int| int.into()).collect();
                ("r", family.read_result(&list))
            }
            (false, _) => ("r", Value::Nil),
        };
        Value::list([Value::keyword(f), Value::Int(key), value])
    });
    mops.collect()
}

/// Runs the steps under snapshot isolation: a transaction reads the state as of its start, and
/// fails if another has since written one of its keys.
pub(crate) fn snapshot_isolation_history(family: Family, steps: &[ScheduleStep]) -> History {
    let mut history = History::default();
    let mut store = Store::default();
    let mut pending: Vec<Option<(PendingTxn, Store)>> = (0..3).map(|_| None).collect();
    for step in steps {
        let process = step.process;
        let client = Process::Client(i64::try_from(process).expect("few"));
        let Some((mut txn, mut seen)) = pending[process].take() else {
            let mut next = || {
                store.next_value += 1;
                store.next_value
            };
            let appended = step.mops.iter().map(|_| next()).collect();
            let results = vec![None; step.mops.len()];
            let txn = PendingTxn { step: step.clone(), appended, results };
            history.push(Event::new(Kind::Invoke, client, "txn", txn_value(family, &txn, false)));
            let seen = Store { lists: store.lists.clone(), next_value: 0 };
            pending[process] = Some((txn, seen));
            continue;
        };
        let begun = seen.lists.clone();
        seen.execute(&mut txn, |_| true, false);
        let mut written = txn.step.mops.iter().filter(|mop| mop.0).map(|mop| mop.1);
        let is_alone = written.all(|key| {
            begun.get(&key).map_or(0, Vec::len) == store.lists.get(&key).map_or(0, Vec::len)
        });
        for (_, key, _) in txn.step.mops.iter().filter(|mop| mop.0 && is_alone) {
            let list = seen.lists.get(key).cloned().unwrap_or_default();
            store.lists.insert(*key, list);
        }
        let kind = if is_alone { Kind::Ok } else { Kind::Fail };
        history.push(Event::new(kind, client, "txn", txn_value(family, &txn, is_alone)));
    }
    history
}

/// Returns a transaction's micro-operations as `(is_write, key, value)`.
pub(crate) fn micro_ops<'h>(op: &Operation<'h>) -> Vec<(bool, &'h Value, &'h Value)> {
    let mops = op.value().as_list().expect("a transaction");
    let parts = mops.iter().map(|mop| mop.as_list().expect("a micro-operation"));
    parts.map(|parts| (parts[0].as_text() != Some("r"), &parts[1], &parts[2])).collect()
}

fn list_items(value: &Value) -> &[Value] {
    value.as_list().unwrap_or_default()
}

/// Returns whether some order of all successful transactions and a subset of the unknown ones
/// explains every read and respects real time. Slow, but obviously correct.
pub(crate) fn is_strictly_serializable(family: Family, history: &History) -> bool {
    is_serializable(family, history, RequiredOrder::Realtime)
}

/// Like `is_strictly_serializable`, but respects the order given by `clock` instead of real time.
pub(crate) fn is_serializable(family: Family, history: &History, clock: RequiredOrder) -> bool {
    let operations = history.operations().list;
    let possible: Vec<Operation<'_>> =
        operations.into_iter().filter(|op| op.outcome() != Kind::Fail).collect();
    can_extend_order((family, clock), &possible, &mut vec![false; possible.len()], &BTreeMap::new())
}

type State<'h> = BTreeMap<&'h Value, Vec<Value>>;

fn can_extend_order<'h>(
    (family, clock): (Family, RequiredOrder),
    ops: &[Operation<'h>],
    done: &mut [bool],
    state: &State<'h>,
) -> bool {
    if ops.iter().zip(&*done).all(|(op, done)| *done || op.outcome() != Kind::Ok) {
        return true;
    }
    for next in 0..ops.len() {
        let waits =
            |other: usize| !done[other] && order_edge_kind(ops, other, next, clock).is_some();
        if done[next] || (0..ops.len()).any(waits) {
            continue;
        }
        if let Some(after) = apply_txn(family, &ops[next], state) {
            done[next] = true;
            if can_extend_order((family, clock), ops, done, &after) {
                return true;
            }
            done[next] = false;
        }
    }
    false
}

fn apply_txn<'h>(family: Family, op: &Operation<'h>, state: &State<'h>) -> Option<State<'h>> {
    let mut state = state.clone();
    for (writes, key, value) in micro_ops(op) {
        let list = state.entry(key).or_default();
        if writes {
            list.push(value.clone());
        } else if op.outcome() == Kind::Ok
            && family.read_result(list) != normalize_read(family, value)
        {
            return None;
        }
    }
    Some(state)
}

/// Normalizes the result of a read, mapping an empty list to nil.
fn normalize_read(family: Family, value: &Value) -> Value {
    if family == Family::ListAppend { family.read_result(list_items(value)) } else { value.clone() }
}

/// The order that transactions must respect in addition to their dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequiredOrder {
    None,
    Process,
    Realtime,
}

/// Returns the classes of all cycles, by examining every pair of transactions and every simple
/// cycle. The reads of each key must be consistent. Slow, but obviously correct.
pub(crate) fn cycle_classes(history: &History, clock: RequiredOrder) -> BTreeSet<String> {
    let operations = history.operations().list;
    let ops: Vec<Operation<'_>> =
        operations.into_iter().filter(|op| op.outcome() != Kind::Fail).collect();
    let edges: Vec<Vec<Vec<char>>> = (0..ops.len())
        .map(|a| (0..ops.len()).map(|b| edge_kinds(&ops, a, b, clock)).collect())
        .collect();
    graph_cycle_classes(&edges)
}

/// Returns the classes of all simple cycles. `edges[a][b]` lists the reasons why `a` must precede
/// `b`.
pub(crate) fn graph_cycle_classes(edges: &[Vec<Vec<char>>]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for first in 0..edges.len() {
        collect_cycle_classes(edges, &mut vec![first], &mut Vec::new(), &mut found);
    }
    found
}

/// Returns the longest list that a successful transaction read from `key`.
fn longest_read<'h>(ops: &[Operation<'h>], key: &Value) -> &'h [Value] {
    let reads = ops.iter().filter(|op| op.outcome() == Kind::Ok).flat_map(micro_ops);
    let lists = reads.filter(|mop| !mop.0 && mop.1 == key).map(|mop| list_items(mop.2));
    lists.max_by_key(|list| list.len()).unwrap_or_default()
}

/// Returns the kinds of edges from `a` to `b`: `w` (ww), `r` (wr), `a` (rw, an anti-dependency),
/// `p` (process order) and `t` (real time).
fn edge_kinds(ops: &[Operation<'_>], a: usize, b: usize, clock: RequiredOrder) -> Vec<char> {
    let mut kinds = Vec::new();
    let (first, second) = (&ops[a], &ops[b]);
    if a == b {
        return kinds;
    }
    let wrote = |op: &Operation<'_>, key: &Value, value: &Value| {
        micro_ops(op).iter().any(|mop| mop.0 && mop.1 == key && mop.2 == value)
    };
    for (appends, key, value) in micro_ops(second).into_iter().filter(|mop| mop.0) {
        assert!(appends);
        let order = longest_read(ops, key);
        let before = match order.iter().position(|element| element == value) {
            Some(place) => &order[..place],
            None => order,
        };
        if before.last().is_some_and(|last| wrote(first, key, last)) {
            kinds.push('w');
        }
        let misses = |mop: &(bool, &Value, &Value)| {
            !mop.0 && mop.1 == key && list_items(mop.2).last() == before.last()
        };
        if first.outcome() == Kind::Ok && micro_ops(first).iter().any(misses) {
            kinds.push('a');
        }
    }
    let saw = |mop: &(bool, &Value, &Value)| {
        !mop.0 && list_items(mop.2).last().is_some_and(|last| wrote(first, mop.1, last))
    };
    if second.outcome() == Kind::Ok && micro_ops(second).iter().any(saw) {
        kinds.push('r');
    }
    kinds.extend(order_edge_kind(ops, a, b, clock));
    kinds
}

/// Returns `p` (process order) or `t` (real time) if `clock` orders `a` before `b`.
pub(crate) fn order_edge_kind(
    ops: &[Operation<'_>],
    a: usize,
    b: usize,
    clock: RequiredOrder,
) -> Option<char> {
    let (first, second) = (&ops[a], &ops[b]);
    let is_ok = first.outcome() == Kind::Ok;
    let same = first.invocation.process == second.invocation.process;
    let is_over = first.end.is_some_and(|end| end < second.start);
    match clock {
        RequiredOrder::None => None,
        RequiredOrder::Process => (is_ok && same && a < b).then_some('p'),
        RequiredOrder::Realtime => (is_ok && is_over).then_some('t'),
    }
}

fn collect_cycle_classes(
    edges: &[Vec<Vec<char>>],
    path: &mut Vec<usize>,
    kinds: &mut Vec<char>,
    found: &mut BTreeSet<String>,
) {
    let last = path[path.len() - 1];
    for next in path[0]..edges.len() {
        if next != path[0] && path.contains(&next) {
            continue;
        }
        for &kind in &edges[last][next] {
            kinds.push(kind);
            if next == path[0] {
                found.extend(classify_cycle(kinds));
            } else {
                path.push(next);
                collect_cycle_classes(edges, path, kinds, found);
                path.pop();
            }
            kinds.pop();
        }
    }
}

/// Returns the class of a cycle, or `None` if it has no dependency edges.
fn classify_cycle(kinds: &[char]) -> Option<String> {
    let count = |kind: char| kinds.iter().filter(|other| **other == kind).count();
    let next = kinds.iter().cycle().skip(1);
    let is_adjacent = kinds.iter().zip(next).any(|pair| pair == (&'a', &'a'));
    let base = match count('a') {
        0 if count('r') > 0 => "G1c",
        0 if count('w') > 0 => "G0",
        0 => return None,
        1 => "G-single-item",
        _ if is_adjacent => "G2-item",
        _ => "G-nonadjacent-item",
    };
    let form = if count('t') > 0 {
        "-realtime"
    } else if count('p') > 0 {
        "-process"
    } else {
        ""
    };
    Some(format!("{base}{form}"))
}
