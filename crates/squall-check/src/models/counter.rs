//! Checks counters (g-counter, pn-counter): final reads return exactly the sum of all adds.
//!
//! Operations are `add` (value: an integer) and `read` (`ok` value: an integer). An `add` is
//! *uncertain* if its outcome is unknown or it was still pending when the final phase began. A sum
//! is *acceptable* if it consists of all certain adds and any subset of the uncertain ones.
//!
//! | applies | rule |
//! |---|---|
//! | always | every read is the sum of a subset of the adds that began before it ended |
//! | always | every final read is an acceptable sum, and all final reads are equal unless an add ran concurrently |
//! | [`Options::is_bounded`] | every read lies between the lowest and highest totals possible while it ran |
//! | [`Options::is_grow_only`] | no client reads less than it previously read or added itself |
//!
//! Sound, and complete for these rules as long as the acceptable sums span at most 2^28 (less if
//! there are hundreds of distinct uncertain amounts). Beyond that, a final read between the lowest
//! and highest sum yields *unknown*. If there are too many sums to check the reads during the run
//! exactly, those need only lie between the lowest and highest. Without a final read, the verdict
//! is also *unknown*. Takes time proportional to the length of the history, plus the range of the
//! uncertain sums times the number of distinct uncertain amounts.
//!
//! Result: `:errors` (unacceptable final reads, or nil), `:final-reads`, `:acceptable` (the
//! acceptable sums as inclusive ranges, or nil if not computed), `:certain` (the sum of the
//! successful adds), `:uncertain-count`, `:read-count` and `:stale-read-count` (reads that miss an
//! add acknowledged before they began, which an eventually consistent counter allows).

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{History, Kind, Operation, Operations, Problem, Value};

use crate::base::anomaly;
use crate::base::anomaly::{
    Anomalies, Anomaly, COUNTER_OUT_OF_BOUNDS, NON_MONOTONIC_READ, NOT_CONVERGED, OpRef,
};
use crate::base::requests;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Verdict};

/// Maximum range of sums that is enumerated exactly.
const SUMS_MAX: u128 = 1 << 28;
/// Budget of 64-bit word operations for computing the acceptable sums. A CPU performs a few billion
/// per second.
const WORD_OPS_MAX: u128 = 1 << 28;
/// Budget of 64-bit word operations for computing the sums that a read during the run may return.
const READ_WORD_OPS_MAX: u128 = 1 << 24;
/// Maximum number of times that the acceptable sums are recomputed for final reads concurrent with
/// adds.
const RECOMPUTATIONS_MAX: usize = 16;
/// Maximum number of ranges of sums listed in the result.
const LISTED_RANGES_MAX: usize = 1_000;

/// The optional guarantees to check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether each read must be consistent with the adds before and during it, as for a
    /// linearizable counter. An eventually consistent counter may return stale reads.
    pub is_bounded: bool,
    /// Whether amounts are never negative. If so, the reads of each session (one client on one
    /// node) must never decrease, and must include the session's own acknowledged adds.
    pub is_grow_only: bool,
}

/// An add that did not fail.
struct Add<'h> {
    delta: i128,
    operation: &'h Operation<'h>,
}

/// A read that succeeded.
struct Read<'h> {
    value: i128,
    operation: &'h Operation<'h>,
}

/// Checks a history of adds and reads.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let (adds, reads, mut problems) = split_operations(&operations);
    let mut anomalies = Anomalies::default();
    let finals: Vec<&Read<'_>> = reads.iter().filter(|read| read.operation.is_final()).collect();
    let final_start = finals.first().map_or(usize::MAX, |read| read.operation.start);
    let sums = AcceptableSums::compute(&adds, final_start);
    let wrong = FinalReadsResult::check(&adds, &finals, final_start, &sums, &mut anomalies);
    // The final phase waits until timed-out adds have either arrived or been lost. Final reads may
    // differ only if an add starts or completes after they begin.
    let is_late =
        |add: &Add<'_>| add.operation.start > final_start || add.operation.end > Some(final_start);
    let differs = |read: &&&Read<'_>| read.value != finals[0].value;
    if let Some(other) = finals.iter().find(differs).filter(|_| !adds.iter().any(is_late)) {
        anomalies.add(&NOT_CONVERGED, || not_converged_anomaly(finals[0], other));
    }
    let begun = PrefixSums::new(adds.iter().map(|add| (add.operation.start, add.delta)).collect());
    for read in find_impossible_sums(&adds, &begun, &reads) {
        // Skip final reads that have already been reported.
        if !wrong.starts.contains(&read.operation.start) {
            anomalies.add(&COUNTER_OUT_OF_BOUNDS, || {
                let adds = &adds[..count_started_adds(&adds, read)];
                // Treat every add as uncertain, since none must have reached the node yet.
                out_of_bounds_anomaly(read, &AcceptableSums::compute(adds, 0).describe())
            });
        }
    }
    let out_of_bounds = find_out_of_bounds_reads(&adds, &begun, &reads);
    let stale_count = out_of_bounds.iter().filter(|(read, (low, _))| read.value < *low).count();
    if options.is_bounded {
        for &(read, bounds) in &out_of_bounds {
            anomalies
                .add(&COUNTER_OUT_OF_BOUNDS, || out_of_bounds_anomaly(read, &format_range(bounds)));
        }
    }
    if options.is_grow_only {
        find_non_monotonic_reads(&adds, &reads, &mut anomalies);
        for add in adds.iter().filter(|add| add.delta < 0) {
            problems.push(
                add.operation
                    .malformed_value_problem("a grow-only counter does not allow negative adds"),
            );
        }
        problems.truncate(squall_history::PROBLEMS_MAX);
    }
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if wrong.undecided.is_some() {
        (Verdict::Unknown, wrong.undecided)
    } else if finals.is_empty() {
        let text = "no read in the final phase returned a number";
        let how = "end the run with a recovery period and then reads; mark their events with \
             `\"final\":true`, or `:final? true` in EDN";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let errors = if wrong.errors.is_empty() { Value::Nil } else { Value::from(wrong.errors) };
    let pairs = [
        ("errors", errors),
        ("final-reads", finals.iter().map(|read| int_value(read.value)).collect()),
        ("acceptable", sums.to_value()),
        ("certain", int_value(sums.certain)),
        ("uncertain-count", Value::uint(sums.uncertain_count)),
        ("read-count", Value::uint(reads.len() as u64)),
        ("stale-read-count", Value::uint(stale_count as u64)),
    ];
    let mut outcome = Outcome::new(verdict, pairs);
    outcome.anomalies = anomalies.into_vec();
    outcome.reason = reason;
    let mismatches = requests::find_request_mismatches(&operations.list, &["add"]);
    problems.extend(operations.problems.iter().cloned());
    outcome.with_anomalies(mismatches).with_problems(problems)
}

/// The result of checking the final reads.
struct FinalReadsResult {
    errors: Vec<Value>,
    /// Start positions of the invalid reads.
    starts: SortedSet<usize>,
    undecided: Option<Reason>,
}

impl FinalReadsResult {
    /// Checks the final reads against the acceptable sums.
    fn check(
        adds: &[Add<'_>],
        finals: &[&Read<'_>],
        final_start: usize,
        sums: &AcceptableSums,
        anomalies: &mut Anomalies,
    ) -> Self {
        // Cached sums that exclude adds begun after a read ended, keyed by the number of adds
        // included.
        let mut sums_before: SortedMap<usize, AcceptableSums> = SortedMap::new();
        let mut errors = Vec::new();
        let mut reported: SortedSet<usize> = SortedSet::new();
        let mut undecided = None;
        for read in finals {
            let begun_count = count_started_adds(adds, read);
            let own = if begun_count == adds.len() || sums_before.len() == RECOMPUTATIONS_MAX {
                sums
            } else {
                let before = || AcceptableSums::compute(&adds[..begun_count], final_start);
                sums_before.entry(begun_count).or_insert_with(before)
            };
            match own.contains(read.value) {
                Some(true) => {}
                Some(false) => {
                    errors.push(read.operation.last_event().to_value());
                    reported.insert(read.operation.start);
                    anomalies.add(&COUNTER_OUT_OF_BOUNDS, || wrong_sum_anomaly(read, own));
                }
                None => undecided = Some(too_many_sums_reason(read.value, own)),
            }
        }
        Self { errors, starts: reported, undecided }
    }
}

/// Splits the operations into adds that did not fail and successful reads, both in order of
/// invocation, and problems with malformed operations.
fn split_operations<'h>(
    operations: &'h Operations<'h>,
) -> (Vec<Add<'h>>, Vec<Read<'h>>, Vec<Problem>) {
    let (mut adds, mut reads, mut problems) = (Vec::new(), Vec::new(), Vec::new());
    for operation in &operations.list {
        match (operation.f(), operation.outcome()) {
            ("add", Kind::Fail) => {}
            ("add", _) => match operation.value().as_int() {
                Some(delta) => adds.push(Add { delta: delta.into(), operation }),
                // The add could have been of any amount.
                None => problems.push(
                    operation.hidden_operations_problem("the value of an add must be an integer"),
                ),
            },
            ("read", Kind::Ok) => match operation.value().as_int() {
                Some(value) => reads.push(Read { value: value.into(), operation }),
                None => problems
                    .push(operation.malformed_value_problem("a read must return an integer")),
            },
            ("read", _) => {}
            _ => problems
                .push(operation.malformed_value_problem("a counter supports only add and read")),
        }
    }
    problems.truncate(squall_history::PROBLEMS_MAX);
    (adds, reads, problems)
}

fn int_value(value: i128) -> Value {
    Value::number(&value.to_string()).unwrap_or_default()
}

/// The acceptable sums.
struct AcceptableSums {
    /// The sum of the adds that definitely took effect.
    certain: i128,
    /// The lowest and highest acceptable sums.
    range: (i128, i128),
    uncertain_count: u64,
    /// One bit per number in `range`, or `None` if the range is too large.
    bits: Option<BitSet>,
    /// The greatest common divisor of the uncertain amounts, or 0 if there are none.
    divisor: u128,
}

impl AcceptableSums {
    /// Computes the acceptable sums for reads that began at or after `start`. An add that had not
    /// completed by then is uncertain.
    fn compute(adds: &[Add<'_>], start: usize) -> Self {
        let mut certain = 0;
        let mut uncertain: SortedMap<i128, u64> = SortedMap::new();
        for add in adds {
            if add.operation.outcome() == Kind::Ok && add.operation.end < Some(start) {
                certain += add.delta;
            } else if add.delta != 0 {
                *uncertain.entry(add.delta).or_default() += 1;
            }
        }
        let sum_of = |is_wanted: fn(i128) -> bool| -> i128 {
            let wanted = uncertain.iter().filter(|(delta, _)| is_wanted(**delta));
            wanted.map(|(delta, count)| delta * i128::from(*count)).sum()
        };
        let (less, more) = (sum_of(i128::is_negative), sum_of(i128::is_positive));
        let width = (more - less).unsigned_abs();
        let words = width / 64
            * uncertain.values().map(|&count| binary_split(count).count() as u128).sum::<u128>();
        let is_quick = width < SUMS_MAX && words < WORD_OPS_MAX;
        let bits = usize::try_from(width).ok().filter(|_| is_quick).map(|width| {
            let mut bits = BitSet::new(width + 1);
            bits.set(usize::try_from(-less).unwrap_or(0));
            for (delta, count) in &uncertain {
                for part in binary_split(*count) {
                    bits.union_shifted(delta * i128::from(part));
                }
            }
            bits
        });
        let divisor = uncertain.keys().fold(0, |divisor, delta| gcd(divisor, delta.unsigned_abs()));
        Self {
            certain,
            range: (certain + less, certain + more),
            uncertain_count: uncertain.values().sum(),
            bits,
            divisor,
        }
    }

    /// Returns whether `sum` is acceptable, or `None` if the sums were too many to compute.
    fn contains(&self, sum: i128) -> Option<bool> {
        if !(self.range.0..=self.range.1).contains(&sum) {
            return Some(false);
        }
        if let Some(bits) = &self.bits {
            return Some(bits.contains(usize::try_from(sum - self.range.0).unwrap_or(usize::MAX)));
        }
        let is_multiple = (sum - self.certain).unsigned_abs().is_multiple_of(self.divisor);
        if is_multiple { None } else { Some(false) }
    }

    fn ranges(&self) -> Vec<(i128, i128)> {
        let Some(bits) = &self.bits else { return Vec::new() };
        let at = |place: usize| self.range.0 + i128::try_from(place).unwrap_or(0);
        bits.runs().take(LISTED_RANGES_MAX).map(|(first, last)| (at(first), at(last))).collect()
    }

    /// Formats the acceptable sums for a message.
    fn describe(&self) -> String {
        let ranges = self.ranges();
        if ranges.is_empty() {
            return format!("within the range {}", format_range(self.range));
        }
        let mut parts: Vec<_> = ranges.iter().take(4).map(|&range| format_range(range)).collect();
        if ranges.len() > 4 {
            parts.push("one of several higher values".to_owned());
        }
        let last = parts.pop().unwrap_or_default();
        if parts.is_empty() { last } else { format!("{} or {last}", parts.join(", ")) }
    }

    fn to_value(&self) -> Value {
        if self.bits.is_none() {
            return Value::Nil;
        }
        let pair = |(first, last)| Value::list([int_value(first), int_value(last)]);
        self.ranges().into_iter().map(pair).collect()
    }
}

fn format_range((first, last): (i128, i128)) -> String {
    if first == last { first.to_string() } else { format!("{first} to {last}") }
}

/// Splits `count` into 1 + 2 + 4 + … + remainder, whose subset sums cover 0 to `count`.
fn binary_split(count: u64) -> impl Iterator<Item = u64> {
    let mut left = count;
    let mut next = 1_u64;
    std::iter::from_fn(move || {
        let part = next.min(left);
        left -= part;
        next = next.saturating_mul(2);
        (part > 0).then_some(part)
    })
}

fn gcd(a: u128, b: u128) -> u128 {
    let (mut a, mut b) = (a, b);
    while b != 0 {
        (a, b) = (b, a % b);
    }
    a
}

/// A bit set of the integers from 0 to a fixed bound.
struct BitSet {
    words: Vec<u64>,
    count: usize,
}

impl BitSet {
    fn new(count: usize) -> Self {
        Self { words: vec![0; count.div_ceil(64)], count }
    }

    fn set(&mut self, bit: usize) {
        self.words[bit / 64] |= 1 << (bit % 64);
    }

    fn contains(&self, bit: usize) -> bool {
        bit < self.count && self.words[bit / 64] >> (bit % 64) & 1 == 1
    }

    /// Unions the set with itself shifted by `by`. No member is shifted out of bounds, because the
    /// bounds cover every possible sum.
    fn union_shifted(&mut self, by: i128) {
        let places = usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX);
        let (words, bits) = (places / 64, places % 64);
        let length = self.words.len();
        if words >= length {
            return;
        }
        if by > 0 {
            for at in (words..length).rev() {
                let low = self.words[at - words] << bits;
                let carried =
                    (bits > 0 && at > words).then(|| self.words[at - words - 1] >> (64 - bits));
                self.words[at] |= low | carried.unwrap_or(0);
            }
        } else {
            for at in 0..length - words {
                let high = self.words[at + words] >> bits;
                let carried = (bits > 0 && at + words + 1 < length)
                    .then(|| self.words[at + words + 1] << (64 - bits));
                self.words[at] |= high | carried.unwrap_or(0);
            }
        }
    }

    /// Returns the runs of consecutive members as inclusive `(first, last)` pairs.
    fn runs(&self) -> impl Iterator<Item = (usize, usize)> {
        let mut at = 0;
        std::iter::from_fn(move || {
            while at < self.count && !self.contains(at) {
                // Skip empty words in one step.
                at = if at.is_multiple_of(64) && self.words[at / 64] == 0 {
                    at + 64
                } else {
                    at + 1
                };
            }
            if at >= self.count {
                return None;
            }
            let first = at;
            while self.contains(at) {
                at += 1;
            }
            Some((first, at - 1))
        })
    }
}

/// Returns the number of adds that began before `read` ended. `adds` must be in order of
/// invocation.
fn count_started_adds(adds: &[Add<'_>], read: &Read<'_>) -> usize {
    let end = read.operation.end.unwrap_or(usize::MAX);
    adds.partition_point(|add| add.operation.start < end)
}

/// Returns the reads that are not the sum of any subset of the adds begun before they ended. If
/// there are too many sums, only reads outside their range are detected.
fn find_impossible_sums<'r, 'h>(
    adds: &[Add<'_>],
    begun: &PrefixSums,
    reads: &'r [Read<'h>],
) -> Vec<&'r Read<'h>> {
    let range = begun.sums_before(usize::MAX);
    let width = (range.1 - range.0).unsigned_abs();
    let is_quick = width / 64 * (adds.len() as u128) < READ_WORD_OPS_MAX;
    let mut bits = usize::try_from(width).ok().filter(|_| is_quick).map(|width| {
        let mut bits = BitSet::new(width + 1);
        bits.set(usize::try_from(-range.0).unwrap_or(0));
        bits
    });
    let mut by_end: Vec<(usize, &Read<'h>)> =
        reads.iter().filter_map(|read| Some((read.operation.end?, read))).collect();
    sort::by_key(&mut by_end[..], |(end, _)| *end);
    let mut next = adds.iter().peekable();
    let mut found = Vec::new();
    for (end, read) in by_end {
        let bounds = begun.sums_before(end);
        let is_between = (bounds.0..=bounds.1).contains(&read.value);
        let is_sum = match &mut bits {
            Some(bits) if is_between => {
                while let Some(add) = next.next_if(|add| add.operation.start < end) {
                    bits.union_shifted(add.delta);
                }
                usize::try_from(read.value - range.0).is_ok_and(|place| bits.contains(place))
            }
            _ => is_between,
        };
        if !is_sum {
            found.push(read);
        }
    }
    sort::by_key(&mut found[..], |read| read.operation.start);
    found
}

/// Returns the reads outside the range of totals possible while they ran, each with that range.
fn find_out_of_bounds_reads<'r, 'h>(
    adds: &[Add<'h>],
    begun: &PrefixSums,
    reads: &'r [Read<'h>],
) -> Vec<(&'r Read<'h>, (i128, i128))> {
    let succeeded = adds.iter().filter(|add| add.operation.outcome() == Kind::Ok);
    let certain = succeeded.filter_map(|add| Some((add.operation.end?, add.delta)));
    let certain = PrefixSums::new(certain.collect());
    let mut found = Vec::new();
    for read in reads {
        let Some(end) = read.operation.end else { continue };
        let (must, may) = (certain.sums_before(read.operation.start), begun.sums_before(end));
        let (low, high) = (must.1 + may.0, may.1 + must.0);
        if !(low..=high).contains(&read.value) {
            found.push((read, (low, high)));
        }
    }
    found
}

/// Finds reads that return less than their session previously read or added itself.
fn find_non_monotonic_reads<'h>(adds: &[Add<'h>], reads: &[Read<'h>], anomalies: &mut Anomalies) {
    let session =
        |operation: &'h Operation<'h>| (&operation.invocation.process, &operation.invocation.node);
    let mut steps: Vec<(usize, Result<&Add<'h>, &Read<'h>>)> = Vec::new();
    let is_ok = |add: &&Add<'_>| add.operation.outcome() == Kind::Ok && 0 < add.delta;
    steps.extend(adds.iter().filter(is_ok).map(|add| (add.operation.start, Ok(add))));
    steps.extend(reads.iter().map(|read| (read.operation.start, Err(read))));
    sort::by_key(&mut steps[..], |(start, _)| *start);
    // Each session's sum of adds, and its highest read.
    let mut known: SortedMap<_, (i128, Option<&Read<'h>>)> = SortedMap::new();
    for (_, step) in steps {
        match step {
            Ok(add) => known.entry(session(add.operation)).or_default().0 += add.delta,
            Err(read) => {
                let (own, last) = known.entry(session(read.operation)).or_default();
                match last {
                    Some(last) if read.value < last.value => {
                        anomalies.add(&NON_MONOTONIC_READ, || non_monotonic_anomaly(last, read));
                    }
                    _ if read.value < *own => {
                        let own = *own;
                        anomalies.add(&NON_MONOTONIC_READ, || missing_own_adds_anomaly(read, own));
                    }
                    _ => *last = Some(read),
                }
            }
        }
    }
}

/// Prefix sums of the negative and of the positive amounts, by history position.
struct PrefixSums {
    positions: Vec<usize>,
    sums: Vec<(i128, i128)>,
}

impl PrefixSums {
    fn new(mut amounts: Vec<(usize, i128)>) -> Self {
        amounts.sort_unstable();
        let (mut positions, mut sums) = (Vec::new(), vec![(0, 0)]);
        let (mut less, mut more) = (0, 0);
        for (place, amount) in amounts {
            if amount < 0 {
                less += amount;
            } else {
                more += amount;
            }
            positions.push(place);
            sums.push((less, more));
        }
        Self { positions, sums }
    }

    fn sums_before(&self, place: usize) -> (i128, i128) {
        self.sums[self.positions.partition_point(|&known| known < place)]
    }
}

fn format_client(read: &Read<'_>) -> String {
    anomaly::format_client(read.operation)
}

fn wrong_sum_anomaly(read: &Read<'_>, sums: &AcceptableSums) -> Anomaly {
    let (who, value, sum) = (format_client(read), read.value, sums.describe());
    let why = match sums.uncertain_count {
        0 => String::new(),
        1 => "; 1 add has an unknown outcome".to_owned(),
        count => format!("; {count} adds have an unknown outcome"),
    };
    let title =
        format!("the final read by {who} returned {value}, but the sum of all adds is {sum}{why}");
    Anomaly::new(&COUNTER_OUT_OF_BOUNDS, title, vec![OpRef::from_operation(read.operation)])
}

fn out_of_bounds_anomaly(read: &Read<'_>, allowed: &str) -> Anomaly {
    let title = format!(
        "{} read {}, but the sum of the adds that had begun by then was {allowed}",
        format_client(read),
        read.value,
    );
    Anomaly::new(&COUNTER_OUT_OF_BOUNDS, title, vec![OpRef::from_operation(read.operation)])
}

fn non_monotonic_anomaly(last: &Read<'_>, read: &Read<'_>) -> Anomaly {
    let title = format!("{} read {} and later {}", format_client(read), last.value, read.value);
    let ops = [last, read].map(|read| OpRef::from_operation(read.operation));
    Anomaly::new(&NON_MONOTONIC_READ, title, ops.to_vec())
}

fn missing_own_adds_anomaly(read: &Read<'_>, own: i128) -> Anomaly {
    let (client, value) = (format_client(read), read.value);
    let title = match own {
        0 => format!("{client} read {value}, but the counter started at 0"),
        _ => format!("{client} read {value} after it had added {own}"),
    };
    Anomaly::new(&NON_MONOTONIC_READ, title, vec![OpRef::from_operation(read.operation)])
}

fn not_converged_anomaly(one: &Read<'_>, other: &Read<'_>) -> Anomaly {
    let title = format!(
        "the final read by {} returned {}, but the one by {} returned {}",
        format_client(one),
        one.value,
        format_client(other),
        other.value,
    );
    let ops = [one, other].map(|read| OpRef::from_operation(read.operation));
    Anomaly::new(&NOT_CONVERGED, title, ops.to_vec())
}

fn too_many_sums_reason(value: i128, sums: &AcceptableSums) -> Reason {
    let (low, high) = sums.range;
    let text = format!(
        "a final read of {value} lies between {low} and {high}, but {} adds with unknown outcomes \
         allow too many sums to check",
        sums.uncertain_count
    );
    let how = "reduce the number of adds that time out, or add smaller amounts";
    Reason::new(ReasonCode::BudgetMemory, text, how)
}
