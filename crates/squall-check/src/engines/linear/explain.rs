//! Explains why an object is not linearizable, or why it could not be decided.

use squall_collections::{SortedMap, sort};
use squall_history::{Operation, PackedOperations, Value, shorten};

use super::Options;
use super::impossible_reads::ImpossibleRead;
use super::model::Model;
use super::op::Op;
use super::prepare::PreparedOps;
use super::register::Partition;
use super::search::{DeadEnd, DeadEndConfig, LinearizedOp, SearchProgress};
use crate::base::anomaly::{
    Anomaly, DOUBLE_CAS, NOT_LINEARIZABLE, OPS_MAX, OpRef, REQUEST_MISMATCH, format_client,
};
use crate::base::verdict::{Reason, ReasonCode, Verdict};

/// Number of final steps of each path shown in the result map.
const PATH_STEPS_SHOWN: usize = 32;
/// Maximum length of a state's description, in characters.
pub(super) const STATE_TEXT_MAX: usize = 120;
/// Maximum number of states listed in a title.
const STATES_SHOWN: usize = 6;
/// Maximum number of pending operations shown per configuration.
const PENDING_SHOWN: usize = 64;

/// The operations of one part, as needed for searching and reporting.
pub(super) trait PartitionOps<'h, M: Model> {
    /// Returns the part's key, or nil for an unkeyed history.
    fn key(&self) -> &Value;

    /// Returns the relevant operations, in order of invocation.
    fn ops(&self) -> &[Op<M::Action>];

    /// Returns the operations of the whole history.
    fn operations(&self) -> &'h PackedOperations<'h>;

    /// Returns the original operation from the history.
    fn operation(&self, op: &Op<M::Action>) -> Operation<'h> {
        op.original_operation(self.operations())
    }

    /// Returns the number of distinct register values, including the initial one.
    fn value_count(&self) -> usize {
        0
    }

    /// Returns the operations as known at time `end`: later ones are omitted, and those still in
    /// progress are open.
    fn ops_until(&self, end: usize) -> Vec<Op<M::Action>> {
        let begun = self.ops().iter().take_while(|op| op.start() < end);
        begun.map(|op| op.at_time(end)).collect()
    }

    /// Prepares the operations for a search: all of them, or only those known at time `until`.
    fn prepare(
        &self,
        model: &M,
        until: Option<usize>,
        options: &Options,
    ) -> PreparedOps<M::Action> {
        match until {
            None => model.prepare(self.ops(), self.value_count(), options),
            Some(end) => model.prepare(&self.ops_until(end), self.value_count(), options),
        }
    }

    /// Returns the end of the shortest broken prefix, if it can be found without a search.
    fn broken_prefix_end(&self, _: &PreparedOps<M::Action>, _: &Options) -> Option<usize> {
        None
    }

    /// Returns a more specific anomaly for the shortest broken prefix, if one applies.
    fn specific_anomaly(&self, _: &PreparedOps<M::Action>, _: &Options) -> Option<Anomaly> {
        None
    }

    /// Returns the noun that reports use for a state.
    fn state_noun(&self) -> &'static str;

    /// Returns a short description of a state.
    fn describe_state(&self, model: &M, state: u32) -> String;

    /// Returns a state as a map for the result.
    fn state_value(&self, model: &M, state: u32) -> Value {
        Value::record([("state", self.describe_state(model, state).into())])
    }

    /// Returns a short description of an operation.
    fn describe_op(&self, _: &M, op: &Op<M::Action>) -> String {
        self.operation(op).last_event().summary()
    }

    /// Describes an operation's observation from the client's view: `read 1 from key 7`.
    fn describe_observation(&self, _: &Op<M::Action>) -> Option<String> {
        None
    }

    /// Returns all states that the last operation of a broken prefix could legally have observed,
    /// if they can be computed.
    fn possible_states(&self, _: &Op<M::Action>, _: &Options) -> Option<Vec<u32>> {
        None
    }

    /// Returns the value that an action expects, or nil if there is none.
    fn expected_value(&self, _: M::Action) -> Value {
        Value::Nil
    }
}

/// Builds the result for one key, or for an unkeyed history.
pub(super) fn partition_result(verdict: Verdict, linearizable: Value, is_keyed: bool) -> Value {
    if !is_keyed {
        return linearizable;
    }
    Value::record([
        ("linearizable", linearizable),
        ("timeline", Value::record([("valid?", true.into())])),
        ("valid?", verdict.valid()),
    ])
}

/// Returns the entries of a result other than `:valid?`.
pub(super) fn fields_without_valid(result: &Value) -> Vec<(String, Value)> {
    let Value::Map(pairs) = result else { return Vec::new() };
    let named = pairs.iter().filter_map(|(k, v)| k.as_text().map(|k| (k.to_owned(), v.clone())));
    named.filter(|(key, _)| key != "valid?").collect()
}

/// Returns the prefix that names a key in an anomaly's title.
pub(super) fn key_prefix(key: &Value) -> String {
    if key.is_nil() { String::new() } else { format!("key {}: ", key.to_edn()) }
}

/// Builds the anomaly for a completion that does not match its invocation.
pub(super) fn mismatch_anomaly(key: &Value, operation: &Operation<'_>) -> Anomaly {
    let title = format!(
        "{}{} requested {} but got a response to {}",
        key_prefix(key),
        format_client(operation),
        operation.invocation.summary(),
        operation.last_event().summary(),
    );
    Anomaly::new(&REQUEST_MISMATCH, title, vec![OpRef::from_operation(operation)])
}

/// Builds the anomaly for a value that no operation could have written.
pub(super) fn impossible_value_anomaly(
    part: &Partition<'_>,
    found: &ImpossibleRead<'_>,
) -> Anomaly {
    let observation = part.describe_observation(&found.op).unwrap_or_default();
    let why = match (found.class.name, found.source) {
        ("future-read", Some(source)) => {
            format!("but {} did not start writing it until later", format_client(&source))
        }
        (_, Some(source)) => format!("but the write by {} failed", format_client(&source)),
        (_, None) => "but no client wrote it".to_owned(),
    };
    let operation = part.operation(&found.op);
    let title = format!("{} {observation}, {why}", format_client(&operation));
    let ops = found.source.iter().chain([&operation]).map(OpRef::from_operation).collect();
    Anomaly::new(found.class, title, ops).with_details(Value::record([("key", part.key.clone())]))
}

/// Builds the anomaly for a value that compare-and-sets replaced more often than it was set.
/// `given_count` is the number of times it may have been set.
pub(super) fn double_cas_anomaly(
    part: &Partition<'_>,
    value: u32,
    taken: &[&Op],
    given_count: usize,
) -> Anomaly {
    let mut taken: Vec<Operation<'_>> = taken.iter().map(|op| part.operation(op)).collect();
    sort::by_key(&mut taken[..], |operation| operation.start);
    let clients: Vec<String> = taken.iter().map(format_client).collect();
    let who = match clients.as_slice() {
        [first, second] => format!("{first} and {second} both"),
        all => format!("{} compare-and-set operations", all.len()),
    };
    let value = shorten(part.value(value).to_edn(), STATE_TEXT_MAX);
    let why = match given_count {
        1 => "which was set only once",
        _ => "which was not set that many times",
    };
    let title = format!("{}{who} replaced {value}, {why}", key_prefix(&part.key));
    let ops = taken.iter().rev().take(OPS_MAX).map(OpRef::from_operation).collect();
    let details = Value::record([("key", part.key.clone())]);
    Anomaly::new(&DOUBLE_CAS, title, ops).with_details(details)
}

/// Builds the result map for a value that no operation could have written.
pub(super) fn impossible_read_result(part: &Partition<'_>, found: &ImpossibleRead<'_>) -> Value {
    let previous = previous_completed_op(&part.ops, &found.op);
    Value::record([
        ("valid?", false.into()),
        ("anomaly", Value::keyword(found.class.name)),
        ("op", last_event_value(part, Some(&found.op))),
        ("previous-ok", last_event_value(part, previous)),
    ])
}

/// Builds an anomaly that reports non-linearizability without details.
pub(super) fn not_linearizable_anomaly(key: &Value) -> Anomaly {
    let title = format!("{}the operations are not linearizable", key_prefix(key));
    Anomaly::new(&NOT_LINEARIZABLE, title, Vec::new())
        .with_details(Value::record([("key", key.clone())]))
}

/// Builds the anomaly for an operation that cannot be linearized.
pub(super) fn dead_end_anomaly<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &mut M,
    prepared: &PreparedOps<M::Action>,
    found: &DeadEnd,
    options: &Options,
) -> Anomaly {
    let blocking = &prepared.closed[found.blocking];
    // Only registers can list all states that the operation could have observed. For other objects,
    // use the states in which the search got stuck.
    let observation = part.possible_states(blocking, options);
    let set_by =
        last_writers(part, model, prepared, (blocking, observation.as_deref().unwrap_or_default()));
    let (was, states) = match observation {
        Some(states) => (format!("the {} was", part.state_noun()), states),
        None => {
            let mut states: Vec<u32> = found.configs.iter().map(|config| config.state).collect();
            sort::ascending(&mut states);
            states.dedup();
            let is = if found.has_more { "can be" } else { "is" };
            (format!("after all other operations the {} {is}", part.state_noun()), states)
        }
    };
    let listed = states.iter().take(STATES_SHOWN).map(|&state| part.describe_state(model, state));
    let mut listed: Vec<String> = listed.collect();
    if states.len() > STATES_SHOWN {
        listed.push(format!("one of {} others", states.len() - STATES_SHOWN));
    }
    // If the operation is legal in one of these states, the conflict lies elsewhere.
    let fits = states.iter().any(|&state| model.step(blocking.action, state).is_some());
    let operation = part.operation(blocking);
    let who = format_client(&operation);
    let no_order = |why: &str| {
        let what = part.describe_op(model, blocking);
        format!(
            "{}no order of the operations explains {what} by {who}{why}",
            key_prefix(part.key())
        )
    };
    let title = match (listed.as_slice(), part.describe_observation(blocking)) {
        ([], _) => no_order(""),
        _ if fits => no_order(": every position that suits it makes another operation invalid"),
        (listed, Some(observation)) => {
            format!("{who} {observation}, but {was} {}", listed.join(" or "))
        }
        (listed, None) => no_order(&format!(": {was} {}", listed.join(" or "))),
    };
    let pending = found.configs.first().map_or(&[][..], |config| &config.pending);
    let others = pending.iter().filter(|&&number| number != found.blocking);
    let others = others.map(|&number| part.operation(&prepared.closed[number]));
    let previous = previous_completed_op(part.ops(), blocking).map(|op| part.operation(op));
    let ops = [operation].into_iter().chain(set_by.iter().copied()).chain(previous).chain(others);
    let observation = part
        .describe_observation(blocking)
        .map(|observation| ("met", Value::from(format!("{who} {observation}"))));
    let writers = set_by.iter().map(|op| Value::uint(OpRef::from_operation(op).index)).collect();
    let details = Value::record(observation.into_iter().chain([
        ("key", part.key().clone()),
        ("set_by", writers),
        ("blocked", OpRef::from_operation(&operation).index.to_string().into()),
        ("candidates", explain_candidates(part, model, prepared, found)),
    ]));
    let mut ops: Vec<OpRef> = ops.take(64).map(|op| OpRef::from_operation(&op)).collect();
    let mut seen = Vec::new();
    ops.retain(|op| {
        !seen.contains(&op.invoke) && {
            seen.push(op.invoke);
            true
        }
    });
    Anomaly::new(&NOT_LINEARIZABLE, title, ops).with_details(details)
}

/// Returns the operations that last set the states listed in the title.
fn last_writers<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &M,
    prepared: &PreparedOps<M::Action>,
    (blocking, states): (&Op<M::Action>, &[u32]),
) -> Vec<Operation<'h>> {
    let setter = |&state: &u32| {
        let all = prepared.closed.iter().chain(&prepared.open);
        let sets = all.filter(|op| model.produced_state(op.action) == Some(state));
        let before = sets.filter(|op| Some(op.start()) < blocking.end());
        before.max_by_key(|op| op.start()).map(|op| part.operation(op))
    };
    states.iter().take(STATES_SHOWN).filter_map(setter).collect()
}

/// Explains why each pending operation could not come next in the first deepest configuration: it
/// was illegal, it leads to a state in which the blocked operation is still illegal, or the search
/// got stuck after both.
fn explain_candidates<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &mut M,
    prepared: &PreparedOps<M::Action>,
    found: &DeadEnd,
) -> Value {
    let Some(config) = found.configs.first() else { return Value::list([]) };
    let blocked = prepared.closed[found.blocking].action;
    let closed = config.pending.iter().map(|&number| &prepared.closed[number]);
    let open = config.open.iter().map(|&number| &prepared.open[number]);
    let row = |op: &Op<M::Action>| {
        let after = model.step(op.action, config.state);
        let result = match after {
            None => "illegal",
            Some(after) if model.step(blocked, after).is_none() => "dead",
            Some(_) => "exhausted",
        };
        let leads_to = after.map_or(Value::Nil, |after| part.describe_state(model, after).into());
        Value::record([
            ("op", Value::uint(part.operation(op).last_event().index)),
            ("result", result.into()),
            ("expected", part.expected_value(op.action)),
            ("state", part.describe_state(model, config.state).into()),
            ("leads_to", leads_to),
        ])
    };
    closed.chain(open).take(PENDING_SHOWN).map(row).collect()
}

/// Builds the result map for a search that found no valid order.
pub(super) fn dead_end_result<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &M,
    prepared: &PreparedOps<M::Action>,
    found: &DeadEnd,
) -> Value {
    let blocking = &prepared.closed[found.blocking];
    let first_path = found.configs.first().map_or(&[][..], |config| &config.path);
    let last_op = first_path.last().map(|&(taken, _)| resolve_op(prepared, taken));
    let configs = found.configs.iter().map(|config| config_to_value(part, model, prepared, config));
    // Most paths share the same steps.
    let mut steps: SortedMap<(LinearizedOp, u32), Value> = SortedMap::new();
    let mut step = |&(taken, state): &(LinearizedOp, u32)| {
        let describe = || {
            let op = last_event_value(part, Some(resolve_op(prepared, taken)));
            Value::record([("op", op), ("model", part.state_value(model, state))])
        };
        steps.entry((taken, state)).or_insert_with(describe).clone()
    };
    let mut path = |config: &DeadEndConfig| -> Value {
        let first = config.path.len().saturating_sub(PATH_STEPS_SHOWN);
        config.path[first..].iter().map(&mut step).collect()
    };
    let paths: Value = found.configs.iter().map(&mut path).collect();
    Value::record([
        ("valid?", false.into()),
        ("op", last_event_value(part, Some(blocking))),
        ("previous-ok", last_event_value(part, previous_completed_op(part.ops(), blocking))),
        ("last-op", last_event_value(part, last_op)),
        ("configs", configs.collect()),
        ("final-paths", paths),
    ])
}

fn config_to_value<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &M,
    prepared: &PreparedOps<M::Action>,
    config: &DeadEndConfig,
) -> Value {
    let last_op = config.path.last().map(|&(taken, _)| resolve_op(prepared, taken));
    let pending = config.pending.iter().take(PENDING_SHOWN);
    let pending = pending.map(|&number| last_event_value(part, Some(&prepared.closed[number])));
    Value::record([
        ("model", part.state_value(model, config.state)),
        ("last-op", last_event_value(part, last_op)),
        ("pending", pending.collect()),
    ])
}

fn resolve_op<A>(prepared: &PreparedOps<A>, taken: LinearizedOp) -> &Op<A> {
    match taken {
        LinearizedOp::Closed(number) => &prepared.closed[number],
        LinearizedOp::Open(number) => &prepared.open[number],
    }
}

fn last_event_value<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    op: Option<&Op<M::Action>>,
) -> Value {
    op.map_or(Value::Nil, |op| part.operation(op).last_event().to_value())
}

/// Returns the last operation that completed before `op` did.
fn previous_completed_op<'a, A>(ops: &'a [Op<A>], op: &Op<A>) -> Option<&'a Op<A>> {
    let before = ops.iter().filter(|other| other.end().is_some() && other.end() < op.end());
    before.max_by_key(|other| other.end())
}

/// Explains why the search was abandoned.
pub(super) fn budget_exhausted_reason<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    prepared: &PreparedOps<M::Action>,
    spent: &SearchProgress,
) -> Reason {
    let (code, budget) = if spent.is_memory {
        (ReasonCode::BudgetMemory, "memory")
    } else {
        (ReasonCode::BudgetSteps, "steps")
    };
    let mut reason = Reason::new(
        code,
        format!(
            "{}the search ran out of {budget} after {} configurations",
            key_prefix(part.key()),
            spent.configurations,
        ),
        "use more keys, a shorter history or a larger budget, or reduce the number of operations \
         with unknown outcomes",
    );
    reason.numbers = vec![
        ("ops", part.ops().len() as u64),
        ("open_ops", prepared.open_before_count as u64),
        ("open_ops_kept", prepared.open.len() as u64),
        ("concurrency", spent.concurrency),
        ("configurations", spent.configurations),
    ];
    if let Some(deepest) = &spent.deepest {
        let index = part.operation(&prepared.closed[deepest.blocking]).last_event().index;
        reason.numbers.push(("deepest_op", index));
    }
    reason
}
