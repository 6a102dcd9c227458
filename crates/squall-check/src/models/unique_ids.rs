//! Checks that no id is issued twice.
//!
//! | applies | class | rule |
//! |---|---|---|
//! | always | `duplicate-id` | an id was acknowledged twice |
//! | [`Options::is_monotonic`] | `non-monotonic-id` | an id is not greater than one issued before it was requested |
//! | [`Options::is_dense`] | `id-gap` | more ids are missing from the range than there were unsuccessful requests |
//!
//! Sound and complete. An id may be any value: `1`, `1.0` and `"1"` are three distinct ids,
//! compared by the total order on values. Dense ids must be integers. Result: `:attempted-count`,
//! `:acknowledged-count`, `:duplicated-count`, `:duplicated` (id to count, for the 48 most
//! frequent), `:range` (lowest and highest id, or nils if there are none).

use std::cmp::Reverse;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Problem, Value};

use crate::base::anomaly::{Anomalies, Anomaly, DUPLICATE_ID, ID_GAP, NON_MONOTONIC_ID, OpRef};
use crate::base::intern::DeterministicMap;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

/// Maximum number of ids listed in `:duplicated`.
const DUPLICATED_MAX: usize = 48;

/// The optional guarantees to check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether each id must be greater than all ids issued before it was requested.
    pub is_monotonic: bool,
    /// Whether ids must be consecutive integers. Each unsuccessful request may have consumed one.
    pub is_dense: bool,
}

/// Checks the `generate` operations, whose `ok` value is the id.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let mut attempted_count = 0_u64;
    let mut acknowledged: Vec<(&Value, &Operation<'_>)> = Vec::new();
    let mut problems = operations.problems.clone();
    for operation in operations.list.iter().filter(|operation| operation.f() == "generate") {
        attempted_count += 1;
        if operation.outcome() == Kind::Ok && !operation.value().is_nil() {
            acknowledged.push((operation.value(), operation));
        } else if operation.outcome() == Kind::Ok && problems.len() < PROBLEMS_MAX {
            problems
                .push(operation.malformed_value_problem("a successful generate must return an id"));
        }
    }
    let mut anomalies = Anomalies::default();
    if options.is_monotonic {
        check_monotonic(&acknowledged, &mut anomalies);
    }
    let duplicates = find_duplicates(&acknowledged);
    if options.is_dense {
        acknowledged.sort_by_key(|(id, _)| *id);
        let missed_count = attempted_count - acknowledged.len() as u64;
        problems.extend(check_no_gaps(&acknowledged, missed_count, &mut anomalies));
    }
    let ids = || acknowledged.iter().map(|(id, _)| *id);
    let range = [ids().min(), ids().max()];
    let range = range.map(|end| end.cloned().unwrap_or_default());

    for (id, given) in &duplicates {
        anomalies.add(&DUPLICATE_ID, || duplicate_anomaly(id, given));
    }
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if acknowledged.is_empty() {
        let text = "no id was acknowledged";
        let how = Remedy::FewerFaults;
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let mut outcome = Outcome::new(
        verdict,
        [
            ("attempted-count", Value::uint(attempted_count)),
            ("acknowledged-count", Value::uint(acknowledged.len() as u64)),
            ("duplicated-count", Value::uint(duplicates.len() as u64)),
            ("duplicated", most_duplicated_ids(&duplicates)),
            ("range", Value::list(range)),
        ],
    );
    outcome.anomalies = anomalies.into_vec();
    outcome.reason = reason;
    if let Some(id) = find_duplicate_in_batches(&acknowledged) {
        let note = format!(
            "each list counts as one id; if the lists are batches of ids, {} was issued twice, so \
             record one event per id",
            id.to_edn()
        );
        outcome.add_result_field("note", note.into());
    }
    outcome.with_problems(problems)
}

/// Returns a number that appears twice if all ids are lists of more than two numbers. Such lists
/// may be batches, unlike `[node counter]` pairs.
fn find_duplicate_in_batches<'h>(
    acknowledged: &[(&'h Value, &Operation<'h>)],
) -> Option<&'h Value> {
    let mut seen = SortedSet::new();
    for (id, _) in acknowledged {
        let numbers = id.as_list().filter(|list| list.len() > 2)?;
        for number in numbers {
            number.as_int()?;
            if !seen.insert(number) {
                return Some(number);
            }
        }
    }
    None
}

/// Returns the ids that were issued more than once, each with its operations.
fn find_duplicates<'h>(
    given: &[(&'h Value, &'h Operation<'h>)],
) -> SortedMap<&'h Value, Vec<&'h Operation<'h>>> {
    let mut first: DeterministicMap<&Value, &Operation<'_>> = DeterministicMap::default();
    first.reserve(given.len());
    let mut duplicates: SortedMap<&Value, Vec<&Operation<'_>>> = SortedMap::new();
    for &(id, operation) in given {
        if let Some(first) = first.insert(id, operation) {
            duplicates.entry(id).or_insert_with(|| vec![first]).push(operation);
        }
    }
    duplicates
}

/// Finds ids that are not greater than all previously issued ids. `given` must be in order of
/// invocation.
fn check_monotonic(given: &[(&Value, &Operation<'_>)], anomalies: &mut Anomalies) {
    let mut ended: Vec<usize> = (0..given.len()).collect();
    sort::by_key(&mut ended[..], |&at| given[at].1.end);
    let mut ended = ended.into_iter().peekable();
    let mut greatest: Option<usize> = None;
    for &(id, operation) in given {
        while let Some(before) = ended.next_if(|&at| given[at].1.end < Some(operation.start)) {
            if greatest.is_none_or(|greatest| given[greatest].0 < given[before].0) {
                greatest = Some(before);
            }
        }
        if let Some(&(greater, first)) = greatest.map(|at| &given[at])
            && id <= greater
        {
            anomalies.add(&NON_MONOTONIC_ID, || {
                let title = format!(
                    "client {} received {}, but later client {} received {}",
                    first.invocation.process.to_value().to_edn(),
                    greater.to_edn(),
                    operation.invocation.process.to_value().to_edn(),
                    id.to_edn()
                );
                let ops = vec![OpRef::from_operation(first), OpRef::from_operation(operation)];
                Anomaly::new(&NON_MONOTONIC_ID, title, ops)
            });
        }
    }
}

/// Reports a gap if more ids are missing than there were unsuccessful requests. Returns a problem
/// for the first id that is not an integer.
fn check_no_gaps(
    sorted: &[(&Value, &Operation<'_>)],
    missed_count: u64,
    anomalies: &mut Anomalies,
) -> Option<Problem> {
    let int = |&(id, operation): &(&Value, &Operation<'_>)| {
        id.as_int().ok_or_else(|| operation.malformed_value_problem("dense ids must be integers"))
    };
    let ids: Result<Vec<i64>, Problem> = sorted.iter().map(int).collect();
    let ids = match ids {
        Ok(ids) => ids,
        Err(problem) => return Some(problem),
    };
    let missing = |pair: &[i64]| (i128::from(pair[1]) - i128::from(pair[0]) - 1).max(0);
    let missing_count: i128 = ids.windows(2).map(missing).sum();
    if missing_count <= i128::from(missed_count) {
        return None;
    }
    let widest = (1..ids.len()).max_by_key(|&at| (missing(&ids[at - 1..=at]), ids.len() - at))?;
    anomalies.add(&ID_GAP, || {
        let title = format!(
            "{missing_count} ids are missing, with the largest gap between {} and {}, but only \
             {missed_count} requests were unsuccessful",
            ids[widest - 1],
            ids[widest]
        );
        let ops = sorted[widest - 1..=widest]
            .iter()
            .map(|(_, operation)| OpRef::from_operation(operation));
        Anomaly::new(&ID_GAP, title, ops.collect())
    });
    None
}

/// Returns the most frequently duplicated ids, with their counts.
fn most_duplicated_ids(duplicates: &SortedMap<&Value, Vec<&Operation<'_>>>) -> Value {
    let mut list: Vec<(&Value, usize)> =
        duplicates.iter().map(|(id, given)| (*id, given.len())).collect();
    sort::by_key(&mut list[..], |&(_, count)| Reverse(count));
    list.truncate(DUPLICATED_MAX);
    Value::map(list.into_iter().map(|(id, count)| (id.clone(), Value::uint(count as u64))))
}

fn duplicate_anomaly(id: &Value, given: &[&Operation<'_>]) -> Anomaly {
    let title = format!("the id {} was issued {} times", id.to_edn(), given.len());
    let ops = given.iter().take(64).map(|operation| OpRef::from_operation(operation)).collect();
    Anomaly::new(&DUPLICATE_ID, title, ops)
}
