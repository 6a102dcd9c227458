//! Linearizability checking for compare-and-set registers, one per key (lin-kv), and for any object
//! with a sequential specification.
//!
//! A history is linearizable if its successful operations, plus any subset of those with unknown
//! outcomes, have an order that the object allows and that respects real time. The checker is
//! sound, and complete within its budget. If the budget runs out, the verdict is *unknown*, never
//! *held*.
//!
//! 1. The history is split into independent parts, by key (`register.rs`) or by the elements that
//!    operations touch (`object.rs`). Each part is checked separately.
//! 2. Operations that cannot affect the verdict are dropped (`prepare.rs`, [`Spec::is_droppable`]).
//! 3. Values that no operation could have written are detected without a search
//!    (`impossible_reads.rs`).
//! 4. Some histories need no search at all: registers with unique values (`zones.rs`), little
//!    contention (`greedy.rs`) or an obviously stale read (`stale_reads.rs`), as well as queues,
//!    grow-only sets and timestamps (`special_cases.rs`). Appendable strings are checked as
//!    registers (`strings.rs`).
//! 5. All other cases use a memoized depth-first search (`search.rs`), following Wing and Gong
//!    (1993) and Lowe (2017). It represents states as numbers: value ids for a register, and
//!    interned states for any other object (`model.rs`).
//!
//! Use [`check`] for registers and [`check_spec`] for a [`Spec`]. [`SPECS`] lists the named
//! specifications.
//!
//! The result for a keyed history contains `:results`, which maps each key to `{:linearizable {…}
//! :timeline {:valid? true} :valid? …}`, and `:failures`, the broken keys. The inner map contains
//! `:valid?` and, for a broken key, `:op` (the first operation that cannot be linearized),
//! `:previous-ok`, `:last-op`, `:configs` and `:final-paths` (at most ten each). For an unkeyed
//! history, the result is just the inner map. For an object that is split by element, `:results`
//! lists only the parts that did not hold.

mod spec;

pub mod specs;

mod model;

mod op;

mod register;

mod object;

mod initial_state;

mod special_cases;

mod strings;

mod prepare;

mod impossible_reads;

mod greedy;

mod stale_reads;

mod zones;

mod search;

mod step_cache;

mod memo;

mod explain;

use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use squall_collections::sort;
use squall_history::{History, Kind, Operation, Problem, Value};

use crate::base::anomaly::{Anomalies, Anomaly, REQUEST_MISMATCH};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use explain::PartitionOps;
pub(crate) use initial_state::WithInitialState;
use model::Model;
pub use object::check_spec;
use op::Op;
use prepare::PreparedOps;
use register::{Partition, Partitions, Register, RegisterConfig};
pub(crate) use register::{
    failed_on_missing_key, reports_failed_precondition, reports_missing_key,
};
use search::{DeadEnd, Limits, Search, SearchResult};
pub use spec::{Call, FastPathResult, OpParseError, Pattern, Spec, StringOp, TimedOp};
pub use specs::{NamedSpec, SPECS, find_spec};

/// The default for [`Options::steps_max`].
pub const STEPS_USUAL: u64 = 4_000_000;
/// Minimum number of operations that justifies a thread.
const OPS_PER_THREAD: usize = 20_000;
/// The default for [`Options::memo_bytes_max`].
pub const MEMO_BYTES_USUAL: usize = 512 << 20;

/// How to interpret a successful read of nil.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NilRead {
    /// The result is unknown, as in Knossos and Maelstrom.
    Any,
    /// The register had its initial value, nil, as in Porcupine's etcd logs.
    Initial,
}

/// How to interpret a failed compare-and-set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedCas {
    /// Ignore it, because it had no effect.
    Drop,
    /// Treat it as an observation that the register did not hold the expected value, unless its
    /// error indicates another cause.
    Observe,
}

/// How to interpret a history, and the budget for checking it.
#[derive(Clone, Debug)]
pub struct Options {
    /// Whether each value is a key-value pair.
    pub is_keyed: bool,
    /// See [`NilRead`].
    pub nil_read: NilRead,
    /// See [`FailedCas`].
    pub failed_cas: FailedCas,
    /// Maximum number of configurations visited per key, including repeat visits. A million take
    /// about a second with 100 clients on one key, and a tenth of that with ten. Default:
    /// 4,000,000, with which a key with 100,000 operations from 100 clients is decided or abandoned
    /// within about five seconds, and one with a million operations from ten clients is still
    /// decided. A higher limit decides more histories, in proportionally more time. It applies to
    /// each search; finding the shortest broken prefix takes about twenty more.
    pub steps_max: u64,
    /// Memory limit for the search, in bytes per key. Default: 512 MiB, which is enough for the
    /// default step limit and so matters only if that is raised.
    pub memo_bytes_max: usize,
    /// Whether to use the fast paths that decide some histories without a search. Default: on. Turn
    /// it off to compare them with the search.
    pub uses_special_cases: bool,
    /// Whether to explain where and why a history is broken. Default: on. Computing only the
    /// verdict takes a fraction of the time, which matters when thousands of histories are checked
    /// and few are inspected. In that mode, checking stops at the first broken key.
    pub explains: bool,
}

impl Options {
    /// Returns options for a single register: nil reads are unknown, failed compare-and-sets are
    /// ignored, and the budget is the default.
    #[must_use]
    pub fn register() -> Self {
        Self {
            is_keyed: false,
            nil_read: NilRead::Any,
            failed_cas: FailedCas::Drop,
            steps_max: STEPS_USUAL,
            memo_bytes_max: MEMO_BYTES_USUAL,
            uses_special_cases: true,
            explains: true,
        }
    }

    /// Returns options for one register per key, as in the lin-kv workload.
    #[must_use]
    pub fn lin_kv() -> Self {
        Self { is_keyed: true, ..Self::register() }
    }
}

impl Options {
    /// Returns whether checking can stop, because the last part is broken and only the verdict is
    /// needed.
    fn can_stop_early(&self, checked: &[PartitionResult]) -> bool {
        !self.explains && checked.last().is_some_and(|part| part.verdict == Verdict::Broken)
    }
}

/// The result of checking one part.
struct PartitionResult {
    key: Value,
    verdict: Verdict,
    result: Value,
    anomalies: Vec<Anomaly>,
    reason: Option<Reason>,
    is_exercised: bool,
}

/// How the results of the parts are presented.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultLayout {
    /// The result of the only part is the overall result.
    Single,
    /// All parts, by key.
    ByKey,
    /// Only the parts that did not hold, by key.
    FailedOnly,
}

/// Checks a history of `read`, `write` and `cas` operations. The value of a `cas` is the pair of
/// expected and new value.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    check_register(history, options, true)
}

/// Like [`check`], but with initial values, given as key-value pairs. The key nil denotes the
/// register of an unkeyed history, and supplies the default for keys that are not listed.
#[must_use]
pub fn check_from(history: &History, options: &Options, initial: &[(Value, Value)]) -> Outcome {
    check_all_registers(
        history,
        options,
        RegisterConfig { has_cas: true, needs_reason: false, initial },
    )
}

/// Like [`check_from`], but also checks those failed compare-and-sets whose error explicitly
/// reports a value mismatch.
pub(crate) fn check_with_failed_cas(
    history: &History,
    options: &Options,
    initial: &[(Value, Value)],
) -> Outcome {
    let options = Options { failed_cas: FailedCas::Observe, ..options.clone() };
    check_all_registers(
        history,
        &options,
        RegisterConfig { has_cas: true, needs_reason: true, initial },
    )
}

/// Checks a register, with or without compare-and-set.
fn check_register(history: &History, options: &Options, has_cas: bool) -> Outcome {
    check_all_registers(
        history,
        options,
        RegisterConfig { has_cas, needs_reason: false, initial: &[] },
    )
}

fn check_all_registers(
    history: &History,
    options: &Options,
    registers: RegisterConfig<'_>,
) -> Outcome {
    let mut operations = history.packed_operations();
    let mut problems: Vec<Problem> = std::mem::take(&mut operations.problems);
    let parts = register::split_by_key(&operations, options, registers);
    problems.extend(parts.problems.iter().cloned());
    let checked = check_partitions(&parts, options, &mut problems);
    let layout = if options.is_keyed { ResultLayout::ByKey } else { ResultLayout::Single };
    let text = "no operation has a result that could be checked";
    let is_read = |op: &Operation<'_>| op.f() == "read" && op.outcome() == Kind::Ok;
    let how = if options.nil_read == NilRead::Any && operations.iter().any(|op| is_read(&op)) {
        Remedy::InitialNilReads
    } else {
        Remedy::ValuesReadBack
    };
    merge_results(checked, layout, Reason::new(ReasonCode::Empty, text, how))
        .with_problems(problems)
}

/// Checks all registers of a history, in parallel if it is large, and appends the problems of their
/// operations. The result does not depend on the number of threads.
fn check_partitions(
    parts: &Partitions<'_>,
    options: &Options,
    problems: &mut Vec<Problem>,
) -> Vec<PartitionResult> {
    let threads = match parts.op_count() / OPS_PER_THREAD {
        0 | 1 => 1,
        most => most.min(parts.len()).min(thread::available_parallelism().map_or(1, NonZero::get)),
    };
    let next = AtomicUsize::new(0);
    // If only the verdict is needed, parts after the first broken one are skipped.
    let last = AtomicUsize::new(parts.len());
    let work = || {
        let mut done = Vec::with_capacity(parts.len() / threads.max(1));
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(part) = parts.get(at, options) else { return done };
            let checked =
                (at <= last.load(Ordering::Relaxed)).then(|| check_partition(&part, options));
            let is_broken = checked.as_ref().is_some_and(|part| part.verdict == Verdict::Broken);
            if !options.explains && is_broken {
                last.fetch_min(at, Ordering::Relaxed);
            }
            done.push((at, checked, part.problems));
        }
    };
    let mut done = thread::scope(|scope| {
        let others: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
        let mut done = work();
        for other in others {
            done.extend(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        done
    });
    sort::by_key(&mut done[..], |(at, ..)| *at);
    let last = last.into_inner();
    let mut all = Vec::with_capacity(done.len());
    for (at, checked, of_part) in done {
        problems.extend(of_part);
        all.extend(checked.filter(|_| at <= last));
    }
    all
}

/// Merges the results of all parts, in key order. `if_empty` is the reason to report if no part is
/// exercised.
fn merge_results(parts: Vec<PartitionResult>, layout: ResultLayout, if_empty: Reason) -> Outcome {
    let mut verdict = Verdict::Held;
    let mut reason = None;
    let mut anomalies = Anomalies::default();
    let mut is_exercised = false;
    let mut results = Vec::new();
    let mut failures = Vec::new();
    for part in parts {
        verdict = verdict.merge(part.verdict);
        is_exercised |= part.is_exercised;
        reason = reason.or(part.reason);
        part.anomalies.into_iter().for_each(|found| anomalies.add(found.class, || found));
        if part.verdict == Verdict::Broken {
            failures.push(part.key.clone());
        }
        if layout != ResultLayout::FailedOnly || part.verdict != Verdict::Held {
            results.push((part.key, part.result));
        }
    }
    if verdict == Verdict::Broken {
        reason = None;
    } else if !is_exercised && verdict == Verdict::Held {
        verdict = Verdict::NotExercised;
        reason = Some(if_empty);
    }
    let mut outcome = if layout == ResultLayout::Single {
        let inner = results.pop().map(|(_, result)| result);
        let pairs = inner.into_iter().flat_map(|result| explain::fields_without_valid(&result));
        let pairs: Vec<(String, Value)> = pairs.collect();
        Outcome::new(verdict, pairs.iter().map(|(key, value)| (key.as_str(), value.clone())))
    } else {
        let pairs = [("results", Value::map(results)), ("failures", Value::from(failures))];
        Outcome::new(verdict, pairs)
    };
    outcome.anomalies = anomalies.into_vec();
    outcome.reason = reason;
    outcome
}

/// Checks the register of one key.
fn check_partition(part: &Partition<'_>, options: &Options) -> PartitionResult {
    let mut checked = PartitionResult {
        key: part.key.clone(),
        verdict: Verdict::Held,
        result: Value::Nil,
        anomalies: part
            .mismatches
            .iter()
            .map(|op| explain::mismatch_anomaly(&part.key, op))
            .collect(),
        reason: None,
        is_exercised: part.is_exercised(),
    };
    let linearizable = if part.is_known_linearizable() {
        Value::record([("valid?", true.into())])
    } else if let Some(finding) = impossible_reads::first_impossible_read(part) {
        checked.anomalies.push(explain::impossible_value_anomaly(part, &finding));
        explain::impossible_read_result(part, &finding)
    } else {
        checked.run_search(part, &mut Register, options)
    };
    checked.finish(linearizable, part.is_unreadable, options.is_keyed);
    checked
}

impl PartitionResult {
    /// Runs the search and returns the result map.
    fn run_search<'h, M: Model>(
        &mut self,
        part: &impl PartitionOps<'h, M>,
        model: &mut M,
        options: &Options,
    ) -> Value {
        let limits = Limits::from_options(options);
        let prepared = part.prepare(model, None, options);
        match model.check_linearizability(&prepared, &limits, options) {
            SearchResult::Linearizable => Value::record([("valid?", true.into())]),
            SearchResult::NotLinearizable(_) if !options.explains => {
                self.anomalies.push(explain::not_linearizable_anomaly(part.key()));
                Value::record([("valid?", false.into())])
            }
            SearchResult::NotLinearizable(_) => {
                let (prefix, deadlock) =
                    shortest_broken_prefix(part, model, &prepared, options, limits);
                let named = part.specific_anomaly(&prefix, options);
                self.anomalies.push(named.unwrap_or_else(|| {
                    explain::dead_end_anomaly(part, model, &prefix, &deadlock, options)
                }));
                explain::dead_end_result(part, model, &prefix, &deadlock)
            }
            SearchResult::Exhausted(spent) => {
                let reason = explain::budget_exhausted_reason(part, &prepared, &spent);
                let pairs = [("valid?", Verdict::Unknown.valid()), ("reason", reason.to_value())];
                self.verdict = Verdict::Unknown;
                self.reason = Some(reason);
                Value::record(pairs)
            }
        }
    }

    /// Sets the final verdict and result.
    fn finish(&mut self, linearizable: Value, is_unreadable: bool, is_keyed: bool) {
        if is_unreadable {
            // A malformed operation could have done anything, so the others cannot be proven wrong.
            self.verdict = Verdict::Unknown;
            self.reason = Some(Reason::new(
                ReasonCode::MalformedInput,
                "an operation is malformed, so the value it wrote is unknown",
                "repair the history, or remove the operations that are reported as malformed",
            ));
            self.anomalies.retain(|anomaly| *anomaly.class == REQUEST_MISMATCH);
        }
        if !self.anomalies.is_empty() {
            self.verdict = Verdict::Broken;
        }
        self.result = explain::partition_result(self.verdict, linearizable, is_keyed);
    }
}

/// Returns the shortest broken prefix of a broken part, and the point at which its search gets
/// stuck: the operation that completes last in it.
///
/// That operation is the one that no order gets past. An order that reaches it linearizes
/// everything before it, so no shorter prefix is broken. Conversely, any valid order of this prefix
/// would get past it.
fn shortest_broken_prefix<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &mut M,
    prepared: &PreparedOps<M::Action>,
    options: &Options,
    limits: Limits,
) -> (PreparedOps<M::Action>, DeadEnd) {
    let ends = || part.ops().iter().filter_map(Op::end);
    let farthest = Limits { looks_ahead: false, ..limits };
    let known = part.broken_prefix_end(prepared, options);
    let known = known.or_else(|| match Search::new(model, prepared, &farthest).run() {
        SearchResult::NotLinearizable(deadlock) => prepared.closed[deadlock.blocking].end(),
        SearchResult::Linearizable | SearchResult::Exhausted(_) => None,
    });
    let end = match known {
        // A derived end lies just before the completion that it was derived from.
        Some(end) => ends()
            .filter(|&other| other >= end)
            .min()
            .expect("an operation completes at or after this position"),
        None => {
            let mut ends: Vec<usize> = ends().collect();
            ends.sort_unstable();
            bisect_broken_prefix(part, model, &ends, options, limits)
        }
    };
    let prefix = part.prepare(model, Some(end), options);
    let last = prefix.closed.iter().position(|op| op.end() == Some(end));
    let last = last.expect("the prefix ends with this completion");
    let towards_it = Limits { blamed: Some(last), ..limits };
    let deadlock = match Search::new(model, &prefix, &towards_it).run() {
        SearchResult::NotLinearizable(deadlock) => Some(deadlock),
        SearchResult::Exhausted(spent) => spent.deepest,
        // Unreachable unless the specification violates its contract.
        SearchResult::Linearizable => None,
    };
    let nothing = DeadEnd { blocking: last, configs: Vec::new(), has_more: false };
    (prefix, deadlock.filter(|found| found.blocking == last).unwrap_or(nothing))
}

/// Finds the end of the shortest broken prefix by binary search, which works because every prefix
/// of a linearizable history is linearizable. An undecided prefix counts as not broken.
fn bisect_broken_prefix<'h, M: Model>(
    part: &impl PartitionOps<'h, M>,
    model: &mut M,
    ends: &[usize],
    options: &Options,
    limits: Limits,
) -> usize {
    let (mut low, mut high) = (0, ends.len() - 1);
    while low < high {
        let middle = usize::midpoint(low, high);
        let prefix = part.prepare(model, Some(ends[middle]), options);
        match model.check_linearizability(&prefix, &limits, options) {
            SearchResult::NotLinearizable(_) => high = middle,
            SearchResult::Linearizable | SearchResult::Exhausted(_) => low = middle + 1,
        }
    }
    ends[high]
}
