//! Checks any object with a specification: parses its operations, splits them into independent
//! parts and checks each part.

use squall_collections::{SortedMap, sort};
use squall_history::{
    History, Kind, Operation, PROBLEMS_MAX, PackedOperations, Problem, ProblemCode, Value, shorten,
};

use super::explain::{self, PartitionOps, STATE_TEXT_MAX};
use super::model::{CachedModel, InternedSpec};
use super::op::Op;
use super::register::{NIL, Register};
use super::spec::{Call, FastPathResult, OpParseError, Pattern, Spec, TimedOp};
use super::strings::StringOps;
use super::{Options, PartitionResult, ResultLayout, merge_results};
use crate::base::anomaly::{Anomaly, OpRef, format_client};
use crate::base::intern::Interner;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

/// Checks a history against a specification. [`Options::nil_read`] and [`Options::failed_cas`]
/// apply only to registers and are ignored.
#[must_use]
pub fn check_spec<S: Spec>(spec: &S, history: &History, options: &Options) -> Outcome {
    let mut operations = history.packed_operations();
    let mut all_problems = std::mem::take(&mut operations.problems);
    if spec.has_owners() {
        all_problems.retain(|problem| problem.code != ProblemCode::E07);
    }
    let is_keyed = options.is_keyed || spec.is_keyed();
    let mut objects = OpsByKey::new(spec, is_keyed);
    for (number, operation) in (0..).zip(operations.iter()) {
        objects.add(number, operation);
    }
    let OpsByKey { mut list, problems, has_lost_write, .. } = objects;
    sort::by_key(&mut list[..], |object| object.key);
    all_problems.extend(problems);
    let mut checked = Vec::new();
    let mut is_split = false;
    for mut object in list {
        if options.can_stop_early(&checked) {
            break;
        }
        object.is_unreadable |= has_lost_write;
        all_problems.append(&mut object.problems);
        let components = split_into_components(spec, std::mem::take(&mut object.ops));
        is_split |= components.iter().any(|(element, _)| element.is_some());
        let mut mismatches = std::mem::take(&mut object.mismatches);
        for (element, ops) in components {
            let key = match (is_keyed, element) {
                (_, None) => object.key.clone(),
                (false, Some(element)) => element,
                (true, Some(element)) => Value::list([object.key.clone(), element]),
            };
            let mut part = Partition::new(spec, key, &operations, ops);
            part.subject.mismatches = std::mem::take(&mut mismatches);
            checked.push(part.check(object.is_unreadable, is_keyed, options));
        }
    }
    let layout = match (is_split, is_keyed) {
        (true, _) => ResultLayout::FailedOnly,
        (false, true) => ResultLayout::ByKey,
        (false, false) => ResultLayout::Single,
    };
    let text = "no operation has a result that could be checked";
    merge_results(checked, layout, Reason::new(ReasonCode::Empty, text, Remedy::RunLonger))
        .with_problems(all_problems)
}

/// Initial capacity of an object's operation list.
const OPS_CAPACITY: usize = 1 << 8;

/// A parsed operation.
struct ParsedOp<O> {
    op: O,
    /// Index among the history's operations.
    index: u32,
    /// Whether the operation definitely took effect.
    is_closed: bool,
}

/// The operations and problems of one key.
struct KeyOps<'h, O> {
    key: &'h Value,
    ops: Vec<ParsedOp<O>>,
    mismatches: Vec<Operation<'h>>,
    is_unreadable: bool,
    problems: Vec<Problem>,
}

struct OpsByKey<'s, 'h, S: Spec> {
    spec: &'s S,
    is_keyed: bool,
    keys: Interner<'h>,
    /// Indexed by key number.
    list: Vec<KeyOps<'h, S::Op>>,
    problems: Vec<Problem>,
    /// Whether any operation has an unreadable key.
    has_lost_write: bool,
}

impl<'s, 'h, S: Spec> OpsByKey<'s, 'h, S> {
    fn new(spec: &'s S, is_keyed: bool) -> Self {
        Self {
            spec,
            is_keyed,
            keys: Interner::default(),
            list: Vec::new(),
            problems: Vec::new(),
            has_lost_write: false,
        }
    }

    fn add(&mut self, index: u32, operation: Operation<'h>) {
        if operation.outcome() == Kind::Fail {
            return;
        }
        let Some((key, argument)) = self.split_key(&operation.invocation.value) else {
            self.has_lost_write = true;
            if self.problems.len() < PROBLEMS_MAX {
                self.problems.push(
                    operation.malformed_value_problem("the value must be a [key value] pair"),
                );
            }
            return;
        };
        let (process, f) = (&operation.invocation.process, operation.f());
        let unknown = Call { process, f, argument, result: None };
        let call = match operation.outcome() {
            Kind::Ok => match self.split_key(operation.value()) {
                Some((same, result)) if same == key => Ok(Call { result: Some(result), ..unknown }),
                _ => Err(OpParseError::Shape("the response has a different key than the request")),
            },
            Kind::Fail | Kind::Info | Kind::Invoke => Ok(unknown),
        };
        let read = call.and_then(|call| self.spec.read(&call));
        let of_key = self.keys.intern(key) as usize;
        if of_key == self.list.len() {
            self.list.push(KeyOps {
                key,
                ops: Vec::with_capacity(OPS_CAPACITY),
                mismatches: Vec::new(),
                is_unreadable: false,
                problems: Vec::new(),
            });
        }
        let object = &mut self.list[of_key];
        let is_closed = operation.outcome() == Kind::Ok && read.is_ok();
        let op = match read {
            Ok(op) => op,
            Err(misfit) => {
                match misfit {
                    OpParseError::Mismatch => object.mismatches.push(operation),
                    OpParseError::Shape(hint) if object.problems.len() < PROBLEMS_MAX => {
                        object.problems.push(operation.malformed_value_problem(hint));
                    }
                    OpParseError::Shape(_) => {}
                }
                // If the request is still valid, treat the operation as if it had no response.
                self.spec.read(&unknown).unwrap_or_else(|_| {
                    object.is_unreadable = true;
                    None
                })
            }
        };
        object.ops.extend(op.map(|op| ParsedOp { op, index, is_closed }));
    }

    /// Splits a value into its key and payload. The key is nil in an unkeyed history.
    fn split_key(&self, value: &'h Value) -> Option<(&'h Value, &'h Value)> {
        if self.is_keyed { value.as_pair() } else { Some((&NIL, value)) }
    }
}

/// An independent group of operations, named by the smallest element they touch, or `None` if the
/// object is not split.
type Component<O> = (Option<Value>, Vec<ParsedOp<O>>);

/// Splits the operations of one object into components, in order.
fn split_into_components<S: Spec>(spec: &S, ops: Vec<ParsedOp<S::Op>>) -> Vec<Component<S::Op>> {
    let touched: Option<Vec<Vec<Value>>> =
        ops.iter().map(|read| spec.partition(&read.op)).collect();
    let Some(touched) = touched else { return vec![(None, ops)] };
    if touched.is_empty() {
        return vec![(None, ops)];
    }
    let (names, places) = group_connected(&touched);
    if names.is_empty() {
        return vec![(None, Vec::new())];
    }
    let mut found: Vec<Component<S::Op>> =
        names.into_iter().map(|name| (Some(name), Vec::new())).collect();
    for (read, place) in ops.into_iter().zip(places) {
        // An operation that touches nothing is always legal.
        if let Some(place) = place {
            found[place].1.push(read);
        }
    }
    found
}

/// Groups elements that are touched together. Returns each component's smallest element, in order,
/// and each operation's component index.
fn group_connected(touched: &[Vec<Value>]) -> (Vec<Value>, Vec<Option<usize>>) {
    let mut ids: SortedMap<&Value, usize> =
        touched.iter().flatten().map(|element| (element, 0)).collect();
    for (number, id) in (0..).zip(ids.values_mut()) {
        *id = number;
    }
    // In this union-find forest, the root is always the smallest element, so it names its
    // component.
    let mut parents: Vec<usize> = (0..ids.len()).collect();
    for elements in touched {
        for pair in elements.windows(2) {
            let roots = [&pair[0], &pair[1]].map(|element| find_root(&mut parents, ids[element]));
            parents[roots[0].max(roots[1])] = roots[0].min(roots[1]);
        }
    }
    let mut names = Vec::new();
    let mut places = vec![0; parents.len()];
    for (element, at) in &ids {
        if parents[*at] == *at {
            places[*at] = names.len();
            names.push((*element).clone());
        }
    }
    let place = |own: &Vec<Value>| Some(places[find_root(&mut parents, ids[own.first()?])]);
    (names, touched.iter().map(place).collect())
}

fn find_root(parents: &mut [usize], mut at: usize) -> usize {
    while parents[at] != at {
        parents[at] = parents[parents[at]];
        at = parents[at];
    }
    at
}

/// The operations of one part, with the object that they are checked against.
struct Partition<'s, 'h, S: Spec> {
    subject: ErasedPartition<'h>,
    object: InternedSpec<'s, S>,
}

/// The operations of one part, independent of the specification's type.
struct ErasedPartition<'h> {
    key: Value,
    operations: &'h PackedOperations<'h>,
    ops: Vec<Op<u32>>,
    mismatches: Vec<Operation<'h>>,
}

impl<'s, 'h, S: Spec> Partition<'s, 'h, S> {
    fn new(
        spec: &'s S,
        key: Value,
        operations: &'h PackedOperations<'h>,
        reads: Vec<ParsedOp<S::Op>>,
    ) -> Self {
        let mut object = InternedSpec::new(spec, reads.len());
        let mut ops = Vec::with_capacity(reads.len());
        for ParsedOp { op, index, is_closed } in reads {
            // An open observer has no result to explain.
            if is_closed || !spec.is_observer(&op) {
                let operation = operations.get(index as usize);
                let operation = operation.expect("the index refers to one of these operations");
                let op = Op::new(object.intern_op(op), index, &operation);
                ops.push(if is_closed { op } else { op.with_end(None) });
            }
        }
        Self { subject: ErasedPartition { key, operations, ops, mismatches: Vec::new() }, object }
    }

    fn check(mut self, is_unreadable: bool, is_keyed: bool, options: &Options) -> PartitionResult {
        let special =
            if options.uses_special_cases { self.try_fast_path() } else { FastPathResult::None };
        let Self { subject, object } = &mut self;
        let texts = if options.uses_special_cases {
            let on_text = |id| object.spec.on_text(object.op(id));
            StringOps::from_ops(&subject.key, subject.operations, &subject.ops, &on_text)
        } else {
            None
        };
        if let Some(texts) = texts {
            let mut search =
                |checked: &mut PartitionResult| checked.run_search(&texts, &mut Register, options);
            return subject.check(special, &mut search, is_unreadable, is_keyed);
        }
        let mut table = object.build_model();
        let mut search =
            |checked: &mut PartitionResult| checked.run_search(&*subject, &mut table, options);
        subject.check(special, &mut search, is_unreadable, is_keyed)
    }

    fn try_fast_path(&self) -> FastPathResult {
        let timed = |op: &Op<u32>| TimedOp {
            op: self.object.op(op.action),
            start: op.start(),
            end: op.end(),
        };
        let timed: Vec<TimedOp<'_, S::Op>> = self.subject.ops.iter().map(timed).collect();
        self.object.spec.special_case(&timed)
    }
}

impl ErasedPartition<'_> {
    fn check(
        &self,
        special: FastPathResult,
        search: &mut dyn FnMut(&mut PartitionResult) -> Value,
        is_unreadable: bool,
        is_keyed: bool,
    ) -> PartitionResult {
        let mut checked = PartitionResult {
            key: self.key.clone(),
            verdict: Verdict::Held,
            result: Value::Nil,
            anomalies: self
                .mismatches
                .iter()
                .map(|op| explain::mismatch_anomaly(&self.key, op))
                .collect(),
            reason: None,
            is_exercised: self.ops.iter().any(|op| op.end().is_some()),
        };
        let linearizable = match special {
            FastPathResult::Linearizable => Value::record([("valid?", true.into())]),
            FastPathResult::Broken(pattern) => {
                let operations: Vec<Operation<'_>> = pattern
                    .ops
                    .iter()
                    .map(|&at| self.ops[at].original_operation(self.operations))
                    .collect();
                checked.anomalies.push(pattern_anomaly(&self.key, &pattern, &operations));
                let op = operations.first().map_or(Value::Nil, |op| op.last_event().to_value());
                let class = Value::keyword(pattern.class.name);
                Value::record([("valid?", false.into()), ("anomaly", class), ("op", op)])
            }
            FastPathResult::None => search(&mut checked),
        };
        checked.finish(linearizable, is_unreadable, is_keyed);
        checked
    }
}

fn pattern_anomaly(key: &Value, pattern: &Pattern, operations: &[Operation<'_>]) -> Anomaly {
    let who = operations.first().map_or_else(String::new, format_client);
    let title = format!("{}{who} {}", explain::key_prefix(key), pattern.text);
    let ops = operations.iter().take(64).map(OpRef::from_operation).collect();
    let details = Value::record([("key", key.clone())]);
    Anomaly::new(pattern.class, title, ops).with_details(details)
}

impl<'h> PartitionOps<'h, CachedModel<'_>> for ErasedPartition<'h> {
    fn key(&self) -> &Value {
        &self.key
    }

    fn ops(&self) -> &[Op<u32>] {
        &self.ops
    }

    fn operations(&self) -> &'h PackedOperations<'h> {
        self.operations
    }

    fn state_noun(&self) -> &'static str {
        "state"
    }

    fn describe_state(&self, table: &CachedModel<'_>, state: u32) -> String {
        shorten(table.object.describe_state(state), STATE_TEXT_MAX)
    }

    fn describe_op(&self, table: &CachedModel<'_>, op: &Op<u32>) -> String {
        let text = table.object.describe_op(op.action);
        if text.is_empty() { self.operation(op).last_event().summary() } else { text }
    }
}
