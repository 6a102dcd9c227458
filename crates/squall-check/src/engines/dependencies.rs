//! Determines which operations must be removed together for a valid history to stay valid.

pub(crate) mod locks;

use squall_collections::sort;
use squall_history::{Kind, Operation, Value};

use crate::base::intern::DeterministicMap;
use crate::base::micro_operation::{MicroOpKind, MicroOperation};
use crate::engines::linear::failed_on_missing_key;

/// The values that an operation produces (`puts`) and observes (`observes`). Removing an operation
/// also removes all those that observe its values.
#[derive(Debug, Default)]
pub(crate) struct DataFlow {
    puts: Vec<Value>,
    observes: Vec<Value>,
    /// The values that the operation is a possible source of; `needs` lists those that require a
    /// source. Removing the last source of a value removes all operations that need it.
    supplies: Vec<Value>,
    needs: Vec<Value>,
    /// The rows that the operation belongs to. See [`SequenceRole`].
    rows: Vec<(Value, SequenceRole)>,
    /// The key that the operation acts on, or nil.
    key: Value,
    /// Whether the operation unconditionally overwrites the previous state.
    is_reset: bool,
    /// The operation's start and end, if it can observe only values produced before it ends.
    span: Option<(usize, usize)>,
}

/// An operation's role in a row, a sequence that must not have gaps. The operations before a gap
/// are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SequenceRole {
    /// Continues the row.
    Continue,
    /// Ends the row; a new one starts after it.
    End,
}

impl DataFlow {
    pub(crate) fn add_produced_value(&mut self, key: &Value, value: &Value) {
        self.puts.push(Value::list([key.clone(), value.clone()]));
    }

    pub(crate) fn add_observed_value(&mut self, key: &Value, value: &Value) {
        self.observes.push(Value::list([key.clone(), value.clone()]));
    }

    /// Ties the operation to all others that share this value, so that they are removed together.
    pub(crate) fn link_by_value(&mut self, key: &Value, value: &Value) {
        self.add_produced_value(key, value);
        self.add_observed_value(key, value);
    }

    pub(crate) fn mark_as_source(&mut self, key: &Value, value: &Value) {
        self.supplies.push(Value::list([key.clone(), value.clone()]));
    }

    pub(crate) fn require_source(&mut self, key: &Value, value: &Value) {
        self.needs.push(Value::list([key.clone(), value.clone()]));
    }

    pub(crate) fn add_to_sequence(&mut self, row: Value, place: SequenceRole) {
        self.rows.push((row, place));
    }
}

/// The dependencies between operations.
#[derive(Debug, Default)]
pub(crate) struct Dependencies {
    /// For each operation, the names that it puts, meets and vouches for.
    puts: Vec<Vec<usize>>,
    observes: Vec<Vec<usize>>,
    supplies: Vec<Vec<usize>>,
    /// For each name, the operations that put it, meet it (sorted by end) and need it.
    producers: Vec<Vec<usize>>,
    observers: Vec<Vec<usize>>,
    dependents: Vec<Vec<usize>>,
    rows: Vec<Vec<(usize, SequenceRole)>>,
    keys: Vec<Value>,
    is_reset: Vec<bool>,
    /// Each operation's start and end, or the full range if time is irrelevant.
    spans: Vec<(usize, usize)>,
}

/// Interns names as numbers.
#[derive(Default)]
struct NameInterner(DeterministicMap<Value, usize>);

impl NameInterner {
    fn intern(&mut self, name: Value) -> usize {
        let next = self.0.len();
        *self.0.entry(name).or_insert(next)
    }

    fn intern_all(&mut self, names: Vec<Value>) -> Vec<usize> {
        names.into_iter().map(|name| self.intern(name)).collect()
    }

    /// Interns an operation's names and adds the operation to `by_name` under each.
    fn intern_and_index(
        &mut self,
        op: usize,
        names: Vec<Value>,
        by_name: &mut Vec<Vec<usize>>,
    ) -> Vec<usize> {
        let numbers = self.intern_all(names);
        by_name.resize(self.0.len().max(by_name.len()), Vec::new());
        numbers.iter().for_each(|&name| by_name[name].push(op));
        numbers
    }
}

impl Dependencies {
    /// Builds the dependencies from each operation's [`DataFlow`].
    pub(crate) fn from_data_flows(all: Vec<DataFlow>) -> Self {
        let mut ties = Self::default();
        let (mut names, mut vouched, mut rows) =
            (NameInterner::default(), NameInterner::default(), NameInterner::default());
        for (op, traffic) in all.into_iter().enumerate() {
            ties.puts.push(names.intern_and_index(op, traffic.puts, &mut ties.producers));
            ties.observes.push(names.intern_and_index(op, traffic.observes, &mut ties.observers));
            ties.supplies.push(vouched.intern_all(traffic.supplies));
            vouched.intern_and_index(op, traffic.needs, &mut ties.dependents);
            for (row, place) in traffic.rows {
                let row = rows.intern(row);
                ties.rows.resize(rows.0.len(), Vec::new());
                ties.rows[row].push((op, place));
            }
            ties.keys.push(traffic.key);
            ties.is_reset.push(traffic.is_reset);
            ties.spans.push(traffic.span.unwrap_or((0, usize::MAX)));
        }
        ties.producers.resize(names.0.len(), Vec::new());
        ties.observers.resize(names.0.len(), Vec::new());
        let spans = &ties.spans;
        ties.observers.iter_mut().for_each(|ops| sort::by_key(ops, |&op| spans[op].1));
        ties.dependents.resize(vouched.0.len(), Vec::new());
        ties
    }

    /// Returns `kept` without the `leaving` operations and their dependents.
    pub(crate) fn remove_with_dependents(&self, kept: &[usize], leaving: &[usize]) -> Vec<usize> {
        let mut is_in = vec![false; self.puts.len()];
        kept.iter().for_each(|&op| is_in[op] = true);
        // For each name, the number of observers not yet removed. These are the ones that end
        // earliest.
        let mut left: Vec<usize> = self.observers.iter().map(Vec::len).collect();
        // For each name, the number of remaining operations that vouch for it.
        let mut vouchers: Vec<usize> = vec![0; self.dependents.len()];
        kept.iter().flat_map(|&op| &self.supplies[op]).for_each(|&name| vouchers[name] += 1);
        let mut work = leaving.to_vec();
        while !work.is_empty() {
            work.iter().for_each(|&op| is_in[op] = false);
            while let Some(op) = work.pop() {
                let begin = self.spans[op].0;
                let mut met = Vec::new();
                for &name in &self.puts[op] {
                    // An operation that ended before the value was produced cannot have observed
                    // it.
                    let ops = &self.observers[name][..left[name]];
                    let first = ops.partition_point(|&op| self.spans[op].1 < begin);
                    met.extend_from_slice(&ops[first..]);
                    left[name] = first;
                }
                for &name in &self.supplies[op] {
                    vouchers[name] -= 1;
                    if vouchers[name] == 0 {
                        met.extend_from_slice(&self.dependents[name]);
                    }
                }
                for other in met {
                    if std::mem::replace(&mut is_in[other], false) {
                        work.push(other);
                    }
                }
            }
            work = self.ops_before_gaps(&is_in);
        }
        kept.iter().copied().filter(|&op| is_in[op]).collect()
    }

    /// Returns the operations that precede a gap in a row.
    fn ops_before_gaps(&self, is_in: &[bool]) -> Vec<usize> {
        let mut found = Vec::new();
        for row in &self.rows {
            let (mut is_followed, mut has_gap) = (false, false);
            for &(op, place) in row.iter().rev() {
                match (is_in[op], place) {
                    (false, _) => has_gap |= is_followed,
                    (true, SequenceRole::End) => (is_followed, has_gap) = (false, false),
                    (true, SequenceRole::Continue) if has_gap => found.push(op),
                    (true, SequenceRole::Continue) => is_followed = true,
                }
            }
        }
        // An operation can belong to several rows.
        sort::ascending(&mut found);
        found.dedup();
        found
    }

    /// Returns the operations in `kept` that `reset` makes irrelevant: those on its key that ended
    /// before it began, and concurrent read-only ones. Returns none if a concurrent operation
    /// depends on the earlier state.
    pub(crate) fn overwritten_by(
        &self,
        operations: &[Operation<'_>],
        kept: &[usize],
        reset: usize,
    ) -> Vec<usize> {
        let (start, Some(end)) = (operations[reset].start, operations[reset].end) else {
            return Vec::new();
        };
        let mut gone = Vec::new();
        let is_beside = |&op: &usize| op != reset && self.keys[op] == self.keys[reset];
        for op in kept.iter().copied().filter(is_beside) {
            let operation = &operations[op];
            let has_ended = operation.end.is_some_and(|end| end < start);
            let only_looks = self.puts[op].is_empty();
            if has_ended || operation.start < end && only_looks {
                gone.push(op);
            } else if operation.start < end && operation.end.is_some() && !self.is_reset[op] {
                return Vec::new();
            }
        }
        // Keep a source for every value that is still read.
        let mut is_kept = vec![false; self.puts.len()];
        kept.iter().for_each(|&op| is_kept[op] = true);
        gone.iter().for_each(|&op| is_kept[op] = false);
        let mut is_vouched = vec![false; self.dependents.len()];
        let kept = kept.iter().filter(|&&op| is_kept[op]);
        kept.flat_map(|&op| &self.supplies[op]).for_each(|&name| is_vouched[name] = true);
        let mut last = Vec::new();
        for &op in gone.iter().rev() {
            for &name in &self.supplies[op] {
                let is_needed = self.dependents[name].iter().any(|&needer| is_kept[needer]);
                if is_needed && !std::mem::replace(&mut is_vouched[name], true) {
                    last.push(op);
                }
            }
        }
        if last.iter().any(|&op| !self.is_reset[op]) {
            return Vec::new();
        }
        gone.retain(|op| !last.contains(op));
        gone
    }

    /// Returns whether an operation unconditionally overwrites the previous state.
    pub(crate) fn is_reset(&self, op: usize) -> bool {
        self.is_reset[op]
    }

    /// Returns `ops` and the transitive producers of the values they observe, in order. Omits any
    /// that also depend on operations outside this set.
    pub(crate) fn dependency_closure(&self, ops: &[usize]) -> Vec<usize> {
        let mut is_in = vec![false; self.puts.len()];
        // For each name, the time up to which its putters have been added.
        let mut reached = vec![0; self.producers.len()];
        let mut work = ops.to_vec();
        ops.iter().for_each(|&op| is_in[op] = true);
        while let Some(op) = work.pop() {
            let end = self.spans[op].1;
            for &name in &self.observes[op] {
                if reached[name] >= end {
                    continue;
                }
                reached[name] = end;
                let producers = self.producers[name].iter().filter(|&&it| self.spans[it].0 < end);
                work.extend(producers.filter(|&&it| !std::mem::replace(&mut is_in[it], true)));
            }
        }
        let all: Vec<usize> = (0..is_in.len()).collect();
        let (kept, others): (Vec<usize>, Vec<usize>) = all.iter().partition(|&&op| is_in[op]);
        let can_all_stay = self.dependents.is_empty() && self.rows.is_empty();
        if can_all_stay { kept } else { self.remove_with_dependents(&all, &others) }
    }
}

/// The options for interpreting a history that affect its dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DependencyOptions {
    /// Whether each value is a key-value pair.
    pub is_keyed: bool,
    /// Whether a failed compare-and-set proves that the register held a different value.
    pub has_refusals: bool,
    /// Whether the anomaly concerns a value that should never have existed, rather than a missing
    /// one.
    pub is_about_sources: bool,
}

/// A checker-specific function that computes the [`DataFlow`] of each operation.
pub(crate) type DataFlowFn = fn(&[Operation<'_>], DependencyOptions) -> Vec<DataFlow>;

/// No dependencies: any operation can be removed on its own.
pub(crate) fn no_data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    operations.iter().map(|_| DataFlow::default()).collect()
}

/// Returns the interval during which an operation may have taken effect.
fn effect_interval(operation: &Operation<'_>) -> Option<(usize, usize)> {
    Some((operation.start, operation.end.unwrap_or(usize::MAX)))
}

/// Dependencies for a generic object. `read` and `get` only observe its state; all other operations
/// both observe and change it.
pub(crate) fn object_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let (key, _) = split_key(&operation.invocation.value, rules.is_keyed);
        let mut traffic = DataFlow { span: effect_interval(operation), ..DataFlow::default() };
        match operation.f() {
            "read" | "get" => traffic.add_observed_value(key, &Value::Nil),
            _ if operation.outcome() == Kind::Fail => {}
            f => {
                traffic.link_by_value(key, &Value::Nil);
                traffic.is_reset = f == "put";
            }
        }
        traffic.key = key.clone();
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Dependencies for a key-value store. A read depends on the writes of the value it returns, and a
/// delete counts as a write of nil.
pub(crate) fn store_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let (key, written) = split_key(&operation.invocation.value, rules.is_keyed);
        let mut traffic =
            DataFlow { span: effect_interval(operation), key: key.clone(), ..DataFlow::default() };
        match (operation.f(), operation.outcome()) {
            ("read", Kind::Ok) => {
                traffic.add_observed_value(key, split_key(operation.value(), rules.is_keyed).1);
            }
            ("read", _) => {}
            ("delete", _) => traffic.add_produced_value(key, &Value::Nil),
            _ => traffic.add_produced_value(key, written),
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Maximum number of substrings that [`string_data_flow`] looks up to find the words in reads.
const SUBSTRINGS_MAX: usize = 1 << 24;

/// Dependencies for appendable strings. A read depends on every word that it contains; other reads
/// stay valid without that word.
pub(crate) fn string_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    fn key_and_text(value: &Value, rules: DependencyOptions) -> (&Value, &str) {
        let (key, text) = split_key(value, rules.is_keyed);
        (key, text.as_text().unwrap_or_default())
    }
    let is_write = |operation: &&Operation<'_>| ["put", "append"].contains(&operation.f());
    let written =
        || operations.iter().filter(is_write).map(|op| key_and_text(&op.invocation.value, rules).1);
    let read = || {
        operations.iter().filter(|op| op.f() == "get").map(|op| key_and_text(op.value(), rules).1)
    };
    let words: DeterministicMap<&str, ()> = written().map(|word| (word, ())).collect();
    let mut lens: Vec<usize> = written().map(str::len).collect();
    sort::ascending(&mut lens);
    lens.dedup();
    let pieces_count = read().map(str::len).sum::<usize>().saturating_mul(lens.len());
    // A write of the empty string cannot be traced in reads.
    if words.contains_key("") || pieces_count > SUBSTRINGS_MAX {
        return object_data_flow(operations, rules);
    }
    // Without appends, a string is a register, and removing the write of a value that was read
    // would create a different anomaly.
    let appends = operations.iter().any(|op| op.f() == "append");
    let traffic = |operation: &Operation<'_>| {
        let mut traffic = DataFlow { span: effect_interval(operation), ..DataFlow::default() };
        let (key, text) = key_and_text(operation.value(), rules);
        if !appends && operation.f() == "get" {
            traffic.add_observed_value(key, &text.into());
            if operation.outcome() == Kind::Ok && !text.is_empty() {
                traffic.require_source(key, &text.into());
            }
        } else if operation.f() == "get" {
            let starts = 0..text.len();
            let pieces = starts.flat_map(|start| lens.iter().map(move |len| start..start + len));
            let found = pieces.filter_map(|piece| words.get_key_value(text.get(piece)?));
            found.for_each(|(&word, ())| traffic.add_observed_value(key, &word.into()));
        } else if operation.outcome() != Kind::Fail {
            let word = key_and_text(&operation.invocation.value, rules).1.into();
            traffic.add_produced_value(key, &word);
            traffic.is_reset = operation.f() == "put";
            if !appends {
                traffic.mark_as_source(key, &word);
            }
        }
        traffic.key = key.clone();
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Dependencies for a single object, ignoring keys. `read` and `get` only observe its state.
pub(crate) fn unkeyed_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    object_data_flow(operations, DependencyOptions { is_keyed: false, ..rules })
}

/// Dependencies for registers. Reads and compare-and-sets depend on the writes of the value they
/// observe. They are also removed with the last attempt to write that value, even a late or failed
/// one, because their anomaly would otherwise change class. A compare-and-set of a value to itself
/// counts as a read.
pub(crate) fn register_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let (key, argument) = split_key(&operation.invocation.value, rules.is_keyed);
        let mut traffic = DataFlow { span: effect_interval(operation), ..DataFlow::default() };
        let outcome = operation.outcome();
        traffic.key = key.clone();
        let pair = argument.as_pair().filter(|(expected, new)| expected != new);
        let new = match operation.f() {
            "write" => Some(argument),
            "cas" => pair.map(|(_, new)| new),
            _ => None,
        };
        if let Some(new) = new {
            traffic.mark_as_source(key, new);
            if outcome != Kind::Fail {
                traffic.add_produced_value(key, new);
                // Any change of the value may explain a failed compare-and-set.
                traffic.puts.extend(rules.has_refusals.then(|| key.clone()));
            }
        }
        let found = match operation.f() {
            "write" => {
                traffic.is_reset = outcome != Kind::Fail;
                None
            }
            "read" | "cas" if failed_on_missing_key(operation) => Some(&Value::Nil),
            "cas" if outcome == Kind::Fail => {
                traffic.observes.extend(rules.has_refusals.then(|| key.clone()));
                None
            }
            "cas" => argument.as_pair().map(|(expected, _)| expected),
            _ if outcome == Kind::Ok => Some(split_key(operation.value(), rules.is_keyed).1),
            _ => None,
        };
        if let Some(found) = found {
            traffic.add_observed_value(key, found);
            if outcome == Kind::Ok && !found.is_nil() {
                traffic.require_source(key, found);
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Dependencies for queues. All operations on one value are removed together. Every operation
/// depends on dequeues with an unknown outcome.
pub(crate) fn queue_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        let outcome = operation.outcome();
        let (key, value) = split_key(operation.value(), rules.is_keyed);
        match operation.f() {
            "enqueue" => traffic.link_by_value(key, value),
            "peek" if outcome == Kind::Ok => traffic.add_observed_value(key, value),
            "dequeue" if outcome == Kind::Ok && !value.is_nil() => {
                traffic.link_by_value(key, value);
            }
            "dequeue" if outcome == Kind::Info => traffic.puts.push(key.clone()),
            _ => {}
        }
        traffic.observes.push(key.clone());
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Dependencies for grow-only sets. All operations that involve an element are removed together,
/// because a missing element may be an anomaly only if another read saw it. If the anomaly is not
/// about missing elements, reads depend only on the additions that they observed.
pub(crate) fn set_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        let (key, value) = split_key(operation.value(), rules.is_keyed);
        let added = || split_key(&operation.invocation.value, rules.is_keyed).1;
        match (operation.f(), value) {
            ("read", Value::List(found) | Value::Set(found)) if rules.is_about_sources => {
                for element in found.iter() {
                    traffic.add_observed_value(key, element);
                    traffic.require_source(key, element);
                }
            }
            ("read", Value::List(found) | Value::Set(found)) => {
                found.iter().for_each(|element| traffic.link_by_value(key, element));
            }
            ("read", _) => {}
            _ if rules.is_about_sources => {
                traffic.mark_as_source(key, added());
                if operation.outcome() != Kind::Fail {
                    traffic.add_produced_value(key, added());
                }
            }
            _ => traffic.link_by_value(key, added()),
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Dependencies for transactions. Each depends on the writers of the values it read.
pub(crate) fn transaction_data_flow(
    operations: &[Operation<'_>],
    _: DependencyOptions,
) -> Vec<DataFlow> {
    let traffic = |operation: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        let steps = operation.value().as_list().unwrap_or_default();
        let steps = steps.iter().filter_map(MicroOperation::parse).filter(|step| !step.is_open);
        for MicroOperation { function, key, value, .. } in steps {
            match (function, value) {
                (MicroOpKind::Read, Value::List(items) | Value::Set(items)) => {
                    items.iter().for_each(|item| traffic.add_observed_value(key, item));
                }
                (MicroOpKind::Read, found) => traffic.add_observed_value(key, found),
                (MicroOpKind::Write | MicroOpKind::Append, value) => {
                    traffic.add_produced_value(key, value);
                }
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

/// Splits a value into its key and payload. The key is nil in an unkeyed history.
fn split_key(value: &Value, is_keyed: bool) -> (&Value, &Value) {
    match value.as_pair() {
        Some(pair) if is_keyed => pair,
        _ => (&Value::Nil, value),
    }
}
