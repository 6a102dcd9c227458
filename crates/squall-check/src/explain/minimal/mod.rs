//! Minimizes a broken history to the smallest part that shows the same anomaly.
//!
//! This is delta debugging (Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing
//! Input*, IEEE TSE 2002): remove halves, then quarters, and finally single operations, as long as
//! the remainder still shows the anomaly. A broken remainder is meaningful only if the same removal
//! would keep a valid history valid; a read whose write was removed proves nothing. Operations are
//! therefore removed together with all their dependents. Each checker defines these dependencies
//! (`engines/dependencies.rs`, `locks.rs` for locks, `kafka/dependencies.rs` for logs).

mod writer_index;

use squall_collections::{SortedMap, SortedSet};
use squall_history::{History, Kind, Operation, Value};

use crate::base::anomaly::{
    ABORTED_READ, Anomaly, Class, Core, DUPLICATED, FUTURE_READ, OPS_MAX, OpRef, PHANTOM,
    THIN_AIR_READ,
};
use crate::base::describe;
use crate::base::verdict::{Outcome, Verdict};
use crate::engines::dependencies::{DataFlowFn, Dependencies, DependencyOptions};
use crate::engines::isolation;
use crate::engines::linear::FailedCas;
use crate::foreign::checker::Checker;
use crate::foreign::failed_cas;
use crate::foreign::settings::CheckSettings;
use writer_index::WriterIndex;

/// Budget for minimization, as the total number of events checked across all trials.
const EVENTS_MAX: usize = 1_000_000;
/// Search budget for each trial, in steps. An undecided trial counts as not broken.
const STEPS_MAX: u64 = 20_000;
/// Maximum number of operations extracted from a large history for minimization.
const SUBHISTORY_OPS_MAX: usize = 40_000;
/// Maximum number of anomaly classes minimized per history.
const CLASSES_MAX: usize = 4;

impl Checker {
    /// Attaches a minimal counterexample to the first anomaly of each class in `outcome`, which
    /// must come from this checker. Takes about as long as checking a million events. Does nothing
    /// if the history has no invocations.
    pub fn find_cores(&self, history: &History, reading: &CheckSettings, outcome: &mut Outcome) {
        if isolation::has_invocations(history) {
            attach_cores(outcome, self, history, reading);
            describe::shorten_descriptions(outcome, history, self.traits.display_fields);
        }
    }

    /// Returns the history without the operations in `gone` (indices of invocations) and all that
    /// depend on them. A valid history stays valid.
    #[must_use]
    pub fn remove_operations(
        &self,
        history: &History,
        reading: &CheckSettings,
        gone: &[u64],
    ) -> History {
        remove_operations(self, history, reading, gone)
    }
}

/// Finds the core of the first anomaly of each class, starting with the most severe.
fn attach_cores(
    outcome: &mut Outcome,
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
) {
    if outcome.verdict != Verdict::Broken
        || outcome.problems.iter().any(|p| p.code.downgrades_verdict())
    {
        return;
    }
    let quick = CheckSettings {
        steps_max: STEPS_MAX.min(reading.steps_max),
        is_keyed: Some(reading.has_keys(history)),
        ..reading.clone()
    };
    let mut known: Option<Subhistory<'_>> = None;
    let mut large: Option<LargeHistory<'_>> = None;
    let mut done: Vec<&str> = Vec::new();
    for anomaly in outcome.anomalies.iter_mut().filter(|anomaly| !anomaly.is_allowed) {
        let class = anomaly.class.name;
        if done.contains(&class) || done.len() == CLASSES_MAX {
            continue;
        }
        done.push(class);
        let rules = DependencyOptions::new(
            history,
            &quick,
            is_unwritten_value_anomaly(checker, anomaly.class),
        );
        if checker.has_models && history.events.len() > EVENTS_MAX / CLASSES_MAX {
            let large = large.get_or_insert_with(|| LargeHistory::new(history));
            known = large.subhistory_for(anomaly, checker, history, rules);
            if known.is_none() {
                continue;
            }
        }
        known.take_if(|full| full.options != rules);
        let full = known.get_or_insert_with(|| Subhistory::from_history(checker, history, rules));
        let failed_cas = if rules.has_refusals { quick.failed_cas } else { FailedCas::Drop };
        let quick = CheckSettings { failed_cas, ..quick.clone() };
        let is_same = |part: &History| {
            let found = (checker.check)(part, &quick);
            found.verdict == Verdict::Broken
                && found
                    .anomalies
                    .iter()
                    .any(|other| other.class.name == class && !other.is_allowed)
        };
        let mut shrinking = Shrinker {
            history,
            full,
            has_same_anomaly: &is_same,
            events_left: EVENTS_MAX / CLASSES_MAX,
            trials: 0,
        };
        anomaly.core = shrinking.find_core(anomaly);
        anomaly.retitle_from_core(history, |part| (checker.check)(part, &quick));
    }
}

impl Anomaly {
    /// If the core contains a different case of the same class, reports that case instead, so that
    /// the title matches the operations shown below it.
    fn retitle_from_core(&mut self, history: &History, check: impl Fn(&History) -> Outcome) {
        let Some(core) = &self.core else { return };
        let is_in = |op: &OpRef| core.ops.iter().any(|other| other.invoke == op.invoke);
        // A title about a single operation lists the states that it could have observed.
        // Recomputing it from the core would give different states.
        let is_about_one = self.details.get("met").is_some();
        if self.ops.iter().all(is_in) || is_about_one && self.ops.first().is_some_and(is_in) {
            return;
        }
        let found = check(&core.extract_from(history)).anomalies.into_iter();
        let mut same = found.filter(|other| other.class == self.class && !other.is_allowed);
        let Some(mut told) = same.next() else { return };
        if let Some(met) = told.details.get("met").and_then(Value::as_text) {
            told.title = format!("{met}, which no order of the operations explains");
        }
        *self = Self { count: self.count, core: self.core.take(), ..told };
    }
}

/// Returns whether the anomaly is about a value that should never have existed. This changes the
/// dependencies only for registers and sets.
fn is_unwritten_value_anomaly(checker: &Checker, class: &Class) -> bool {
    let classes = [&THIN_AIR_READ, &ABORTED_READ, &FUTURE_READ, &PHANTOM, &DUPLICATED];
    checker.traits.has_unique_sources && classes.contains(&class)
}

impl DependencyOptions {
    fn new(history: &History, reading: &CheckSettings, is_about_sources: bool) -> Self {
        Self {
            is_keyed: reading.has_keys(history),
            // Failed compare-and-sets have no bearing on whether a value ever existed.
            has_refusals: !is_about_sources
                && (reading.failed_cas == FailedCas::Observe
                    || failed_cas::should_check_failed_cas(history)),
            is_about_sources,
        }
    }
}

/// A transactional history that is too large to recheck in full.
struct LargeHistory<'h> {
    operations: Vec<Operation<'h>>,
    writers: WriterIndex,
}

impl<'h> LargeHistory<'h> {
    fn new(history: &'h History) -> Self {
        let operations = history.operations().list;
        Self { writers: WriterIndex::new(&operations), operations }
    }

    /// Returns the anomaly's transactions and their transitive dependencies, if they are few enough
    /// to recheck repeatedly.
    fn subhistory_for(
        &self,
        anomaly: &Anomaly,
        checker: &Checker,
        history: &History,
        rules: DependencyOptions,
    ) -> Option<Subhistory<'h>> {
        let named: SortedSet<u64> = anomaly.ops.iter().map(|op| op.invoke).collect();
        let operations = self.operations.iter().enumerate();
        let named = operations.filter(|(_, op)| named.contains(&op.invocation.index));
        let named = named.map(|(place, _)| place);
        let places =
            self.writers.dependency_closure(&self.operations, named, SUBHISTORY_OPS_MAX)?;
        let operations: Vec<Operation<'h>> =
            places.into_iter().map(|place| self.operations[place]).collect();
        let part = Subhistory::from_operations(checker, history, operations, rules);
        Some(Subhistory { history_ops: self.operations.len(), ..part })
    }
}

/// A subset of a history's operations, in order, with the dependencies between them.
struct Subhistory<'h> {
    /// Number of operations in the full history.
    history_ops: usize,
    operations: Vec<Operation<'h>>,
    /// See [`completion_positions`].
    ends: Vec<Option<usize>>,
    dependencies: Dependencies,
    data_flow_fn: DataFlowFn,
    options: DependencyOptions,
}

impl<'h> Subhistory<'h> {
    /// Returns the part that contains all operations of a history.
    fn from_history(checker: &Checker, history: &'h History, rules: DependencyOptions) -> Self {
        Self::from_operations(checker, history, history.operations().list, rules)
    }

    fn from_operations(
        checker: &Checker,
        history: &History,
        operations: Vec<Operation<'h>>,
        options: DependencyOptions,
    ) -> Self {
        let ends = completion_positions(history, &operations);
        let data_flow_fn = checker.data_flow;
        let dependencies = Dependencies::from_data_flows(data_flow_fn(&operations, options));
        Self {
            history_ops: operations.len(),
            operations,
            ends,
            dependencies,
            data_flow_fn,
            options,
        }
    }

    /// Restricts the part to the `kept` operations and recomputes their dependencies.
    fn restrict_to(&self, kept: &[usize]) -> Self {
        let operations: Vec<Operation<'h>> = kept.iter().map(|&op| self.operations[op]).collect();
        let ends = kept.iter().map(|&op| self.ends[op]).collect();
        let dependencies =
            Dependencies::from_data_flows((self.data_flow_fn)(&operations, self.options));
        Self { operations, ends, dependencies, ..*self }
    }

    fn all_indices(&self) -> Vec<usize> {
        (0..self.operations.len()).collect()
    }
}

/// Returns the position of each operation's completion, including `info` completions.
fn completion_positions(history: &History, operations: &[Operation<'_>]) -> Vec<Option<usize>> {
    let events = history.events.iter().enumerate();
    let infos = events.filter(|(_, event)| event.kind == Kind::Info);
    let infos: SortedMap<u64, usize> = infos.map(|(place, event)| (event.index, place)).collect();
    let end = |operation: &Operation<'_>| {
        let info = operation.completion.and_then(|info| infos.get(&info.index).copied());
        operation.end.or(info)
    };
    operations.iter().map(end).collect()
}

/// See [`Checker::remove_operations`].
fn remove_operations(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    gone: &[u64],
) -> History {
    let whole =
        Subhistory::from_history(checker, history, DependencyOptions::new(history, reading, false));
    let operations = &whole.operations;
    let is_gone = |&op: &usize| gone.contains(&operations[op].invocation.index);
    let leaving: Vec<usize> = whole.all_indices().into_iter().filter(is_gone).collect();
    let left = whole.dependencies.remove_with_dependents(&whole.all_indices(), &leaving);
    let ops = left.into_iter().map(|op| OpRef::from_operation(&operations[op])).collect();
    Core { ops, is_minimal: false, trials: 0, history_ops: operations.len() }.extract_from(history)
}

/// One search for a core.
struct Shrinker<'a, 'h> {
    history: &'h History,
    full: &'a Subhistory<'h>,
    has_same_anomaly: &'a dyn Fn(&History) -> bool,
    events_left: usize,
    trials: u32,
}

impl<'h> Shrinker<'_, 'h> {
    /// Returns the core of an anomaly, unless it is too large to be useful.
    fn find_core(&mut self, anomaly: &Anomaly) -> Option<Core> {
        let mut part = self.full.restrict_to(&self.initial_subset(anomaly)?);
        // Overwritten operations are removed in bulk. Repeat, because the remainder may have
        // further overwritten operations or fewer dependencies.
        let is_minimal = loop {
            let mut kept = part.all_indices();
            self.remove_overwritten(&part, &mut kept);
            let is_done = self.shrink(&part, &mut kept);
            let is_smaller = kept.len() < part.operations.len();
            if is_smaller {
                part = part.restrict_to(&kept);
            }
            if !is_done || !is_smaller {
                break is_done;
            }
        };
        let ops = &part.operations;
        (ops.len() <= OPS_MAX).then(|| Core {
            ops: ops.iter().map(OpRef::from_operation).collect(),
            is_minimal,
            trials: self.trials,
            history_ops: self.full.history_ops,
        })
    }

    /// Returns the first starting set that shows the anomaly: its operations and their
    /// dependencies, the history up to the end of the last of them, or the whole history.
    fn initial_subset(&mut self, anomaly: &Anomaly) -> Option<Vec<usize>> {
        let Subhistory { operations, dependencies, .. } = self.full;
        let all = self.full.all_indices();
        let named: SortedSet<u64> = anomaly.ops.iter().map(|op| op.invoke).collect();
        let is_named = |op: &usize| named.contains(&operations[*op].invocation.index);
        let named: Vec<usize> = all.iter().copied().filter(is_named).collect();
        let last = named.iter().filter_map(|&op| operations[op].end).max();
        let rest = dependencies.dependency_closure(&named);
        if self.is_still_broken(self.full, &rest) {
            return Some(rest);
        }
        let is_later = |op: &usize| Some(operations[*op].start) > last;
        let later: Vec<usize> = all.iter().copied().filter(is_later).collect();
        let begun = dependencies.remove_with_dependents(&all, &later);
        if self.is_still_broken(self.full, &begun) {
            return Some(begun);
        }
        self.is_still_broken(self.full, &all).then_some(all)
    }

    /// Removes the operations overwritten by the latest reset that preserves the anomaly.
    fn remove_overwritten(&mut self, of: &Subhistory<'h>, kept: &mut Vec<usize>) {
        for reset in kept.clone().into_iter().rev().filter(|&op| of.dependencies.is_reset(op)) {
            // A scan costs as much as a trial.
            self.events_left = self.events_left.saturating_sub(kept.len());
            if self.events_left == 0 {
                return;
            }
            let gone = of.dependencies.overwritten_by(&of.operations, kept, reset);
            if gone.is_empty() {
                continue;
            }
            // Both lists are in history order.
            let mut gone = gone.into_iter().peekable();
            let stays = |op: &usize| gone.next_if_eq(op).is_none();
            let part: Vec<usize> = kept.iter().copied().filter(stays).collect();
            if self.is_still_broken(of, &part) {
                *kept = part;
                return;
            }
        }
    }

    /// Removes as many operations as possible. Returns `false` if the budget ran out.
    fn shrink(&mut self, of: &Subhistory<'h>, kept: &mut Vec<usize>) -> bool {
        let mut length = kept.len().div_ceil(2);
        loop {
            let mut is_smaller = false;
            // Work backward, because dependents come after their dependencies.
            let mut end = kept.len();
            while end > 0 {
                let begin = end.saturating_sub(length);
                let part = of.dependencies.remove_with_dependents(kept, &kept[begin..end]);
                if self.events_left == 0 {
                    return false;
                }
                if self.is_still_broken(of, &part) {
                    is_smaller = true;
                    // Continue with the remaining operations before `begin`, some of which may have
                    // been removed too.
                    end = part.iter().filter(|&&op| op < kept[begin]).count();
                    *kept = part;
                } else {
                    end = begin;
                }
            }
            if length > 1 {
                length = length.div_ceil(2);
            } else if !is_smaller {
                return true;
            }
        }
    }

    fn is_still_broken(&mut self, of: &Subhistory<'h>, part: &[usize]) -> bool {
        if part.is_empty() || self.events_left == 0 {
            return false;
        }
        let mut places: Vec<usize> = Vec::new();
        for &op in part {
            places.push(of.operations[op].start);
            places.extend(of.ends[op]);
        }
        places.sort_unstable();
        self.events_left = self.events_left.saturating_sub(places.len());
        self.trials += 1;
        let events = places.iter().map(|&place| self.history.events[place].clone()).collect();
        (self.has_same_anomaly)(&History { header: self.history.header.clone(), events })
    }
}
