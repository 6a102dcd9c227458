//! Compares the rw-register checker with brute force: all transaction orders, and a direct
//! implementation of each anomaly's definition.

use std::cell::RefCell;
use std::collections::BTreeSet;

use proptest::prelude::*;
use squall_check::consistency::{Model, ruled_out};
use squall_check::isolation::{Options, Registers, list_append, rw_register};
use squall_check::{Outcome, Verdict};
use squall_history::{History, Kind, Operation, Value};

use crate::generate::config_with_cases;
use crate::transactions::{
    Family, RequiredOrder, ScheduleStep, generate_history, graph_cycle_classes,
    is_strictly_serializable, micro_ops, order_edge_kind, snapshot_isolation_history,
    steps_strategy,
};

/// Additional assumptions about version order: sequential keys and linearizable keys.
const ASSUMPTIONS: [(bool, bool); 4] = [(false, false), (true, false), (false, true), (true, true)];

fn register_options((sequential_keys, linearizable_keys): (bool, bool)) -> Registers {
    Registers { sequential_keys, linearizable_keys, ..Registers::standard() }
}

fn anomaly_names(outcome: &Outcome) -> BTreeSet<String> {
    outcome.anomalies.iter().map(|anomaly| anomaly.class.name.to_owned()).collect()
}

/// A transaction's external read of a key, and its last write to that key.
#[derive(Clone, PartialEq, Eq, Debug)]
struct KeyAccess {
    key: Value,
    read: Option<Value>,
    write: Option<Value>,
}

fn key_accesses(op: &Operation<'_>) -> Vec<KeyAccess> {
    let mut touches: Vec<KeyAccess> = Vec::new();
    for (writes, key, value) in micro_ops(op) {
        let is_seen = op.outcome() == Kind::Ok;
        let place = touches.iter().position(|touch| touch.key == *key).unwrap_or_else(|| {
            let read = (!writes && is_seen).then(|| value.clone());
            touches.push(KeyAccess { key: key.clone(), read, write: None });
            touches.len() - 1
        });
        if writes {
            touches[place].write = Some(value.clone());
        }
    }
    touches
}

/// Returns a transaction's first read of each key and any later reads of values that it did not
/// write, each with its last subsequent write to the key.
fn external_reads(op: &Operation<'_>) -> Vec<KeyAccess> {
    let mops = micro_ops(op);
    let read = |(at, &(writes, key, value)): (usize, &(bool, &Value, &Value))| {
        let is_first = !mops[..at].iter().any(|mop| mop.1 == key);
        let is_own = mops.iter().any(|mop| mop.0 && mop.1 == key && mop.2 == value);
        let write = mops[at..].iter().rev().find(|mop| mop.0 && mop.1 == key);
        let is_it = !writes && op.outcome() == Kind::Ok && (is_first || !is_own);
        is_it.then(|| KeyAccess {
            key: key.clone(),
            read: Some(value.clone()),
            write: write.map(|write| write.2.clone()),
        })
    };
    mops.iter().enumerate().filter_map(read).collect()
}

/// A reference checker that applies the definitions to all pairs of operations.
struct Oracle<'h> {
    ops: Vec<Operation<'h>>,
    failed: Vec<Operation<'h>>,
}

/// A key and two of its versions, the first of which precedes the second.
type VersionOrder = (Value, Value, Value);

impl<'h> Oracle<'h> {
    fn new(history: &'h History) -> Self {
        let all = history.operations().list;
        let (failed, ops) = all.into_iter().partition(|op| op.outcome() == Kind::Fail);
        Self { ops, failed }
    }

    fn has_written(op: &Operation<'_>, key: &Value, value: &Value) -> bool {
        micro_ops(op).iter().any(|mop| mop.0 && mop.1 == key && mop.2 == value)
    }

    fn writer(&self, key: &Value, value: &Value) -> Option<usize> {
        self.ops.iter().position(|op| Self::has_written(op, key, value))
    }

    fn ok_ops(&self) -> impl Iterator<Item = &Operation<'h>> {
        self.ops.iter().filter(|op| op.outcome() == Kind::Ok)
    }

    fn initial_version_orders(&self) -> BTreeSet<VersionOrder> {
        let values = self.ops.iter().flat_map(|op| {
            let seen = move |mop: &(bool, &Value, &Value)| mop.0 || op.outcome() == Kind::Ok;
            micro_ops(op).into_iter().filter(seen)
        });
        let known = values.filter(|mop| !mop.2.is_nil());
        known.map(|mop| (mop.1.clone(), Value::Nil, mop.2.clone())).collect()
    }

    fn read_write_orders(&self) -> BTreeSet<VersionOrder> {
        let of = |touch: KeyAccess| Some((touch.key, touch.read?, touch.write?));
        let all = self.ok_ops().flat_map(external_reads).filter_map(of);
        all.filter(|order| order.1 != order.2).collect()
    }

    /// Returns the version orders implied by transactions that `comes_before` orders.
    fn implied_version_orders(
        &self,
        comes_before: impl Fn(usize, usize) -> bool,
    ) -> BTreeSet<VersionOrder> {
        let mut orders = self.read_write_orders();
        for a in 0..self.ops.len() {
            for b in (0..self.ops.len()).filter(|&b| comes_before(a, b)) {
                for first in key_accesses(&self.ops[a]) {
                    for second in
                        key_accesses(&self.ops[b]).into_iter().filter(|t| t.key == first.key)
                    {
                        let last = first.write.clone().or_else(|| first.read.clone());
                        if let (Some(last), Some(next)) = (last, second.read.or(second.write))
                            && last != next
                        {
                            orders.insert((first.key.clone(), last, next));
                        }
                    }
                }
            }
        }
        orders
    }

    /// Returns the version order, and whether any source of ordering had to be discarded.
    fn version_orders(
        &self,
        (sequential, linearizable): (bool, bool),
    ) -> (BTreeSet<VersionOrder>, bool) {
        let is_ok = |op: usize| self.ops[op].outcome() == Kind::Ok;
        let process = |op: usize| &self.ops[op].invocation.process;
        let by_process = |a: usize, b: usize| is_ok(a) && a < b && process(a) == process(b);
        let by_time = |a: usize, b: usize| {
            is_ok(a) && self.ops[a].end.is_some_and(|end| end < self.ops[b].start)
        };
        let mut sources = vec![self.read_write_orders()];
        if sequential {
            sources.push(self.implied_version_orders(by_process));
        }
        if linearizable {
            sources.push(self.implied_version_orders(by_time));
        }
        let mut known = self.initial_version_orders();
        let mut is_cyclic = false;
        let keys: BTreeSet<Value> = known.iter().map(|order| order.0.clone()).collect();
        for source in sources {
            for key in &keys {
                let more = source.iter().filter(|order| order.0 == *key).cloned();
                let tried: BTreeSet<VersionOrder> = known.iter().cloned().chain(more).collect();
                if has_cycle(&tried, key) {
                    is_cyclic = true;
                } else {
                    known = tried;
                }
            }
        }
        (known, is_cyclic)
    }

    fn edge_kinds(&self, versions: &BTreeSet<VersionOrder>, a: usize, b: usize) -> Vec<char> {
        let mut kinds = Vec::new();
        let read = |op: usize, key: &Value, value: &Value| {
            let is_it = |touch: &KeyAccess| touch.key == *key && touch.read.as_ref() == Some(value);
            external_reads(&self.ops[op]).iter().any(is_it)
        };
        for (key, from, to) in versions.iter().filter(|_| a != b) {
            if self.writer(key, to) == Some(b) {
                kinds.extend((self.writer(key, from) == Some(a)).then_some('w'));
                kinds.extend(read(a, key, from).then_some('a'));
            }
        }
        for touch in external_reads(&self.ops[b]).into_iter().filter(|_| a != b) {
            let writer = touch.read.and_then(|read| self.writer(&touch.key, &read));
            kinds.extend((writer == Some(a)).then_some('r'));
        }
        // If a transaction reads two versions, one must follow the other; it does not matter which.
        for first in external_reads(&self.ops[a]) {
            for second in
                external_reads(&self.ops[a]).into_iter().filter(|read| read.key == first.key)
            {
                let [one, other] = [&first, &second]
                    .map(|touch| self.writer(&touch.key, touch.read.as_ref().expect("a read")));
                let is_missed = one.is_some() && one != Some(a) && one != other;
                kinds.extend((is_missed && other == Some(b) && a != b).then_some('a'));
            }
        }
        kinds.extend(order_edge_kind(&self.ops, a, b, RequiredOrder::Realtime).filter(|_| a != b));
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }

    fn cycle_classes(&self, versions: &BTreeSet<VersionOrder>) -> BTreeSet<String> {
        let all = 0..self.ops.len();
        let edges: Vec<Vec<Vec<char>>> = all
            .clone()
            .map(|a| all.clone().map(|b| self.edge_kinds(versions, a, b)).collect())
            .collect();
        graph_cycle_classes(&edges)
    }

    /// Returns the anomalies that can be found without a dependency graph.
    fn non_cycle_anomalies(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for op in self.ok_ops() {
            let mops = micro_ops(op);
            for (at, &(writes, key, value)) in mops.iter().enumerate().filter(|(_, mop)| !mop.0) {
                assert!(!writes);
                let before = mops[..at].iter().rev().find(|mop| mop.1 == key);
                let is_own = mops.iter().any(|mop| mop.0 && mop.1 == key && mop.2 == value);
                let is_later = mops[at..].iter().any(|mop| mop.0 && mop.1 == key && mop.2 == value);
                let mut is = |name: &str, holds: bool| {
                    found.extend(holds.then(|| name.to_owned()));
                };
                is("internal", before.is_some_and(|before| before.2 != value));
                is("future-read", before.is_none() && is_later);
                let is_failed = self.failed.iter().any(|op| Self::has_written(op, key, value));
                is("G1a", is_failed);
                let writer = self.writer(key, value);
                is("thin-air-read", !value.is_nil() && writer.is_none() && !is_failed);
                let is_last = writer.is_none_or(|writer| {
                    key_accesses(&self.ops[writer])
                        .iter()
                        .any(|touch| touch.write.as_ref() == Some(value))
                });
                is("G1b", !is_last && !is_own);
            }
        }
        // Find each first read of a key that is followed by a write.
        let updates: Vec<(Value, Value)> = self
            .ok_ops()
            .flat_map(|op| {
                let mops = micro_ops(op);
                let keys: BTreeSet<&Value> = mops.iter().map(|mop| mop.1).collect();
                keys.into_iter()
                    .filter_map(move |key| {
                        let read = mops.iter().position(|mop| !mop.0 && mop.1 == key)?;
                        let writes = mops[read..].iter().any(|mop| mop.0 && mop.1 == key);
                        writes.then(|| (key.clone(), mops[read].2.clone()))
                    })
                    .collect::<Vec<_>>()
            })
            .collect();
        let is_twice = |update| updates.iter().filter(|other| *other == update).count() > 1;
        found.extend(updates.iter().any(is_twice).then(|| "lost-update".to_owned()));
        found
    }
}

fn has_cycle(orders: &BTreeSet<VersionOrder>, key: &Value) -> bool {
    let mut all: BTreeSet<(&Value, &Value)> =
        orders.iter().filter(|order| order.0 == *key).map(|order| (&order.1, &order.2)).collect();
    loop {
        let more: Vec<(&Value, &Value)> = all
            .iter()
            .flat_map(|a| all.iter().filter(|b| a.1 == b.0).map(|b| (a.0, b.1)))
            .filter(|pair| !all.contains(pair))
            .collect();
        if all.iter().any(|pair| pair.0 == pair.1) {
            return true;
        }
        if more.is_empty() {
            return false;
        }
        all.extend(more);
    }
}

/// Asserts soundness under every assumption: a strictly serializable store is accepted, and a
/// rejected history has no valid order.
fn assert_sound(steps: &[ScheduleStep], is_right: bool) -> Result<bool, TestCaseError> {
    let history = generate_history(Family::RwRegister, steps, 6, is_right);
    let is_explained = is_strictly_serializable(Family::RwRegister, &history);
    prop_assert!(is_explained || !is_right);
    let mut is_broken = false;
    for assumed in ASSUMPTIONS {
        let outcome =
            rw_register(&history, &Options::strict_serializable(), &register_options(assumed));
        let told = format!("{:#?}\n{:?}", outcome.anomalies, history.events);
        prop_assert_ne!(outcome.verdict, Verdict::Unknown, "{}", told);
        is_broken |= outcome.verdict == Verdict::Broken;
        prop_assert!(!(is_broken && is_explained), "{}", told);
    }
    Ok(is_broken)
}

/// Rewrites the steps so that every write follows a read of its key and no outcome is unknown.
fn insert_reads_before_writes(steps: &[ScheduleStep]) -> Vec<ScheduleStep> {
    let careful = |step: &ScheduleStep| {
        let read_first =
            |&(writes, key, late): &(bool, i64, bool)| [(false, key, late), (writes, key, late)];
        let outcome = if matches!(step.outcome, 1 | 2) { 9 } else { step.outcome };
        let mops = step.mops.iter().flat_map(read_first).collect();
        let mut step = step.clone();
        (step.mops, step.outcome) = (mops, outcome);
        step
    };
    steps.iter().map(careful).collect()
}

/// Asserts that the reported anomalies match the definitions and rule out the same models.
fn assert_matches_oracle(
    history: &History,
    assumed: (bool, bool),
) -> Result<BTreeSet<String>, TestCaseError> {
    let oracle = Oracle::new(history);
    let outcome = rw_register(history, &Options::strict_serializable(), &register_options(assumed));
    if outcome.verdict == Verdict::NotExercised {
        return Ok(BTreeSet::new());
    }
    let all = |assumed| {
        let (versions, is_cyclic) = oracle.version_orders(assumed);
        let mut alone = oracle.non_cycle_anomalies();
        alone.extend(is_cyclic.then(|| "cyclic-versions".to_owned()));
        (oracle.cycle_classes(&versions), alone)
    };
    let (mut there, mut alone) = all(assumed);
    // The requested model makes each key linearizable. Anomalies that follow only from this are
    // real-time anomalies.
    if there.is_empty() && alone.is_empty() {
        (there, alone) = all((assumed.0, true));
        let in_real_time =
            |name: String| format!("{}-realtime", name.trim_end_matches("-realtime"));
        there = there.into_iter().map(in_real_time).collect();
    }
    let found = anomaly_names(&outcome);
    let told = || format!("{:#?}\n{:?}", outcome.anomalies, history.events);
    // If the known dependencies form no cycle, the violation is found by trying all orders.
    if found.iter().eq(["not-linearizable"]) {
        prop_assert!(there.is_empty() && alone.is_empty(), "{:?} {:?} {}", there, alone, told());
        prop_assert!(!is_strictly_serializable(Family::RwRegister, history), "{}", told());
        return Ok(BTreeSet::new());
    }
    let is_cycle =
        |name: &String| name.starts_with('G') && !["G1a", "G1b"].contains(&name.as_str());
    let (cycles, others): (BTreeSet<_>, BTreeSet<_>) = found.into_iter().partition(is_cycle);
    prop_assert_eq!(&others, &alone, "{}", told());
    prop_assert!(cycles.is_subset(&there), "{:?} {:?} {}", cycles, there, told());
    // A version with no valid writer hides the versions that follow it.
    if !alone.contains("G1a") && !alone.contains("thin-air-read") {
        let refuted = |classes: &BTreeSet<String>| {
            let ruled_out = ruled_out(classes.iter().map(String::as_str));
            (ruled_out.weakest, ruled_out.others)
        };
        prop_assert_eq!(refuted(&cycles), refuted(&there), "{:?} {:?} {}", cycles, there, told());
    }
    for anomaly in outcome.anomalies.iter().filter(|anomaly| !anomaly.edges.is_empty()) {
        for edge in &anomaly.edges {
            let has_key = edge.key.is_some() && edge.to_mop.is_some() && edge.from_mop.is_some();
            prop_assert_eq!(has_key, ["ww", "wr", "rw"].contains(&edge.kind.as_str()));
        }
    }
    Ok(there.union(&alone).cloned().collect())
}

proptest! {
    #![proptest_config(config_with_cases(500))]

    #[test]
    fn correct_stores_are_accepted(steps in steps_strategy(14)) {
        assert_sound(&steps, true)?;
    }

    #[test]
    fn rejected_histories_have_no_valid_order(steps in steps_strategy(14)) {
        assert_sound(&steps, false)?;
    }

    #[test]
    fn checker_is_complete_when_all_versions_are_known(steps in steps_strategy(14)) {
        let steps = insert_reads_before_writes(&steps);
        for is_right in [true, false] {
            let history = generate_history(Family::RwRegister, &steps, 5, is_right);
            // The reads of a transaction with an unknown outcome are not recorded.
            if history.operations().list.iter().any(|op| op.outcome() == Kind::Info) {
                continue;
            }
            let outcome =
                rw_register(&history, &Options::strict_serializable(), &Registers::standard());
            let is_explained = is_strictly_serializable(Family::RwRegister, &history);
            let is_broken = outcome.verdict == Verdict::Broken;
            prop_assert_eq!(is_broken, !is_explained, "{:#?} {:?}", outcome, history.events);
        }
    }

    #[test]
    fn anomalies_are_reported_as_defined(steps in steps_strategy(16), assumed in 0..4_usize) {
        let history = generate_history(Family::RwRegister, &steps, 6, false);
        assert_matches_oracle(&history, ASSUMPTIONS[assumed])?;
    }

    #[test]
    fn snapshot_store_satisfies_snapshot_isolation(steps in steps_strategy(18)) {
        let model = Model::from_name("snapshot-isolation").expect("a model");
        for family in Family::BOTH {
            let history = snapshot_isolation_history(family, &steps);
            let options = Options::models([model]);
            let outcome = match family {
                Family::ListAppend => list_append(&history, &options),
                Family::RwRegister => rw_register(&history, &options, &Registers::standard()),
            };
            prop_assert_ne!(outcome.verdict, Verdict::Broken, "{:#?}", outcome.anomalies);
        }
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn both_verdicts_and_all_classes_are_common() {
    let counts = RefCell::new((0, 0, BTreeSet::new()));
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for case in 0..1500 {
        let tree = steps_strategy(18).new_tree(&mut runner).expect("steps");
        let steps = proptest::strategy::ValueTree::current(&tree);
        let mut counts = counts.borrow_mut();
        if assert_sound(&steps, false).expect("agreement") {
            counts.0 += 1;
        } else {
            counts.1 += 1;
        }
        let history = generate_history(Family::RwRegister, &steps, 6, false);
        counts.2.extend(assert_matches_oracle(&history, ASSUMPTIONS[case % 4]).expect("agreement"));
    }
    let (broken, held, classes) = counts.into_inner();
    assert!(broken > 300 && held > 300, "{broken} {held}");
    assert!(classes.len() >= 15, "{classes:?}");
}
