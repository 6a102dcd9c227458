//! Compares the counter and bank checkers with naive implementations of their rules.

use proptest::prelude::*;
use squall_check::{Outcome, Verdict, bank, counter};
use squall_history::{Event, History, Kind, Process, Value};

/// An operation, with its function, argument, outcome and result.
#[derive(Clone, Debug)]
struct Op {
    f: &'static str,
    argument: i64,
    outcome: Kind,
    result: i64,
    is_final: bool,
    /// Positions of the invocation and the completion in the history.
    span: (u8, u8),
}

fn build_history(ops: &[Op]) -> History {
    let mut events: Vec<(u8, usize, bool)> = Vec::new();
    for (at, op) in ops.iter().enumerate() {
        let (begin, end) = (op.span.0.min(op.span.1), op.span.0.max(op.span.1));
        events.push((begin, at, true));
        events.push((end, at, false));
    }
    // At equal positions, invocations come before completions, so that the operations overlap.
    events.sort_by_key(|&(place, at, begins)| (place, !begins, at));
    let event = |(_, at, begins): (u8, usize, bool)| {
        let op = &ops[at];
        let asked = if op.f == "add" { Value::Int(op.argument) } else { Value::Nil };
        let got = if op.f == "add" { Value::Int(op.argument) } else { Value::Int(op.result) };
        let process = Process::Client(i64::try_from(at).expect("few"));
        let (kind, value) = if begins { (Kind::Invoke, asked) } else { (op.outcome, got) };
        let mut event = Event::new(kind, process, op.f, value);
        event.is_final = op.is_final;
        event
    };
    History::new(events.into_iter().map(event))
}

/// Returns the start and end positions of an operation.
fn span(op: &Op) -> (u8, u8) {
    (op.span.0.min(op.span.1), op.span.0.max(op.span.1))
}

/// Returns the start position and list index of the first successful final read. The index breaks
/// ties between operations that start at the same position.
fn first_final_read(ops: &[Op]) -> Option<(u8, usize)> {
    let finals = ops.iter().enumerate().filter(|(_, op)| op.is_final && op.outcome == Kind::Ok);
    finals.map(|(at, op)| (span(op).0, at)).min()
}

/// Returns whether an add completed before the final reads began.
fn precedes_final_reads(op: &Op, ops: &[Op]) -> bool {
    first_final_read(ops).is_none_or(|(place, _)| span(op).1 < place)
}

/// Returns every possible sum of the definite adds and a subset of the other adds that had started
/// by `end`.
fn possible_sums(ops: &[Op], end: u8, is_certain: impl Fn(&Op) -> bool) -> Vec<i64> {
    let adds = || ops.iter().filter(|op| op.f == "add" && op.outcome != Kind::Fail);
    let mut sums = vec![adds().filter(|op| is_certain(op)).map(|op| op.argument).sum()];
    for op in adds().filter(|op| !is_certain(op) && span(op).0 <= end) {
        sums.extend(sums.clone().iter().map(|sum: &i64| sum + op.argument));
    }
    sums
}

/// Returns every valid result of a final read that completes at `end`: the sum of the successful
/// adds and any subset of those that are unknown or concurrent with the final reads.
fn acceptable_sums(ops: &[Op], end: u8) -> Vec<i64> {
    possible_sums(ops, end, |op| op.outcome == Kind::Ok && precedes_final_reads(op, ops))
}

fn arb_ops() -> impl Strategy<Value = Vec<Op>> {
    let outcome = prop_oneof![4 => Just(Kind::Ok), 2 => Just(Kind::Info), 1 => Just(Kind::Fail)];
    let op = (any::<bool>(), -6_i64..7, outcome, -20_i64..21, any::<bool>(), any::<(u8, u8)>());
    let op = op.prop_map(|(is_add, argument, outcome, result, is_final, span)| {
        let f = if is_add { "add" } else { "read" };
        Op { f, argument, outcome, result, is_final: is_final && !is_add, span }
    });
    prop::collection::vec(op, 1..9)
}

/// Returns the expected verdict by evaluating the rules literally.
fn expected_verdict(ops: &[Op], is_bounded: bool) -> Verdict {
    let reads: Vec<&Op> =
        ops.iter().filter(|op| op.f == "read" && op.outcome == Kind::Ok).collect();
    let finals: Vec<&&Op> = reads.iter().filter(|op| op.is_final).collect();
    let is_quiet = ops.iter().enumerate().filter(|(_, op)| op.f == "add").all(|(at, op)| {
        let has_begun = first_final_read(ops).is_some_and(|first| (span(op).0, at) < first);
        op.outcome == Kind::Fail
            || has_begun && (op.outcome == Kind::Info || precedes_final_reads(op, ops))
    });
    let fits = |read: &Op| {
        let (mut low, mut high) = (0, 0);
        for add in ops.iter().filter(|op| op.f == "add" && op.outcome != Kind::Fail) {
            // At equal positions, completions follow invocations and keep their list order.
            let is_before = add.outcome == Kind::Ok && span(add).1 < span(read).0;
            let is_begun = span(add).0 <= span(read).1;
            if add.argument > 0 {
                low += if is_before { add.argument } else { 0 };
                high += if is_begun { add.argument } else { 0 };
            } else {
                low += if is_begun { add.argument } else { 0 };
                high += if is_before { add.argument } else { 0 };
            }
        }
        (low..=high).contains(&read.result)
    };
    let is_possible =
        |read: &Op| possible_sums(ops, span(read).1, |_| false).contains(&read.result);
    let differ = || is_quiet && finals.iter().any(|read| read.result != finals[0].result);
    let is_broken =
        finals.iter().any(|read| !acceptable_sums(ops, span(read).1).contains(&read.result))
            || differ()
            || reads.iter().any(|read| !is_possible(read))
            || is_bounded && reads.iter().any(|read| !fits(read));
    match (is_broken, finals.is_empty()) {
        (true, _) => Verdict::Broken,
        (false, true) => Verdict::Unknown,
        (false, false) => Verdict::Held,
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4_000, failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn counters_are_checked_according_to_the_rules(
        mut ops in arb_ops(), is_right in any::<bool>(),
    ) {
        if is_right {
            // Half of the histories end with a read of the correct sum.
            let sum = *acceptable_sums(&ops, u8::MAX).last().expect("there is one");
            ops.iter_mut().filter(|op| op.is_final).for_each(|op| op.result = sum);
        }
        for is_bounded in [false, true] {
            let options = counter::Options { is_bounded, is_grow_only: false };
            let outcome = counter::check(&build_history(&ops), &options);
            let expected = expected_verdict(&ops, is_bounded);
            prop_assert_eq!(outcome.verdict, expected, "{:?}", outcome.anomalies);
        }
    }

    #[test]
    fn acceptable_sums_are_listed(ops in arb_ops()) {
        let outcome = counter::check(&build_history(&ops), &counter::Options::default());
        let ranges = outcome.result.get("acceptable").and_then(Value::as_list).expect("ranges");
        let mut listed = Vec::new();
        for range in ranges {
            let (first, last) = range.as_pair().expect("a pair");
            listed.extend(first.as_int().expect("one")..=last.as_int().expect("one"));
        }
        let mut sums = acceptable_sums(&ops, u8::MAX);
        sums.sort_unstable();
        sums.dedup();
        prop_assert_eq!(listed, sums);
    }
}

fn check_adds(deltas: &[(i64, Kind)], last: i64) -> Outcome {
    let mut ops: Vec<Op> = deltas
        .iter()
        .zip(0..)
        .map(|(&(argument, outcome), at)| Op {
            f: "add",
            argument,
            outcome,
            result: 0,
            is_final: false,
            span: (at, at),
        })
        .collect();
    let (f, argument, outcome, span) = ("read", 0, Kind::Ok, (250, 251));
    ops.push(Op { f, argument, outcome, result: last, is_final: true, span });
    counter::check(&build_history(&ops), &counter::Options::default())
}

#[test]
fn maelstrom_documentation_example() {
    let uncertain = [5, -1, -1].map(|delta| (delta, Kind::Info));
    let deltas = [&[(10, Kind::Ok)][..], &uncertain].concat();
    let acceptable = |last| check_adds(&deltas, last).result.get("acceptable").map(Value::to_edn);
    assert_eq!(acceptable(8).as_deref(), Some("[[8 10] [13 15]]"));
    for (last, verdict) in [(8, Verdict::Held), (10, Verdict::Held), (11, Verdict::Broken)] {
        assert_eq!(check_adds(&deltas, last).verdict, verdict, "{last}");
    }
    let title = &check_adds(&deltas, 12).anomalies[0].title;
    let sums = "the sum of all adds is 8 to 10 or 13 to 15; 3 adds have an unknown outcome";
    assert!(title.contains(sums), "{title}");
}

/// Uses larger amounts and more duplicates than the random histories do.
#[test]
fn every_sum_of_uncertain_adds_is_acceptable() {
    for deltas in [&[1; 9][..], &[37, 41, 41, 59, 70, 64], &[-37, -41, 130, -64, 1]] {
        let uncertain: Vec<(i64, Kind)> = deltas.iter().map(|&delta| (delta, Kind::Info)).collect();
        let mut sums = vec![0];
        deltas.iter().for_each(|delta| sums.extend(sums.clone().iter().map(|sum| sum + delta)));
        for last in -200..400 {
            let is_broken = check_adds(&uncertain, last).verdict == Verdict::Broken;
            assert_eq!(is_broken, !sums.contains(&last), "{deltas:?} {last}");
        }
    }
}

#[test]
fn very_large_amounts_are_decided_as_far_as_possible() {
    let huge = [(i64::MAX, Kind::Info), (i64::MAX, Kind::Ok), (6, Kind::Info)];
    assert_eq!(
        check_adds(&huge, i64::MAX).verdict,
        Verdict::Unknown,
        "it may be, and is not worked out"
    );
    assert_eq!(check_adds(&huge, -1).verdict, Verdict::Broken);
    let even = [(4_000_000_000, Kind::Info), (6, Kind::Info)];
    assert_eq!(check_adds(&even, 3).verdict, Verdict::Broken, "all sums are even");
    assert_eq!(check_adds(&even, 8).verdict, Verdict::Unknown);
    assert!(check_adds(&even, 8).reason.expect("a reason").text.contains("too many sums"));
}

fn check_balances(reads: &[&str], options: &bank::Options) -> Outcome {
    let events = reads.iter().flat_map(|read| {
        let value = Value::from_edn(read).expect("EDN");
        let client = Process::Client(1);
        [
            Event::new(Kind::Invoke, client.clone(), "read", Value::Nil),
            Event::new(Kind::Ok, client, "read", value),
        ]
    });
    bank::check(&History::new(events), options)
}

#[test]
fn bank_total_must_stay_constant() {
    let usual = bank::Options::default();
    for (reads, class) in [
        (&["{0 5, 1 5}", "{0 3, 1 7}"][..], None),
        (&["{0 5, 1 5}", "{0 0, 1 10}"], None),
        (&["{0 5, 1 5}", "{0 3, 1 8}"], Some("wrong-total")),
        (&["{0 5, 1 5}", "{0 -1, 1 11}"], Some("negative-value")),
        (&["{0 5, 1 5}", "{0 5, 1 nil}"], Some("nil-balance")),
        (&["{0 5, 1 5}", "{0 5, 2 5}"], Some("unexpected-key")),
    ] {
        let outcome = check_balances(reads, &usual);
        let found = outcome.anomalies.first().map(|anomaly| anomaly.class.name);
        assert_eq!(found, class, "{reads:?}");
        let verdict = if class.is_some() { Verdict::Broken } else { Verdict::Held };
        assert_eq!(outcome.verdict, verdict);
    }
    let total = bank::Options { total: Some(9), ..bank::Options::default() };
    assert_eq!(check_balances(&["{0 5, 1 5}"], &total).verdict, Verdict::Broken);
    let debts = bank::Options { may_be_negative: true, ..bank::Options::default() };
    assert_eq!(check_balances(&["{0 5, 1 5}", "{0 -1, 1 11}"], &debts).verdict, Verdict::Held);
    assert_eq!(check_balances(&[], &usual).verdict, Verdict::NotExercised);
    assert_eq!(
        check_balances(&["[1 2]"], &usual).verdict,
        Verdict::Unknown,
        "no map, and nothing else"
    );
}

/// Hundreds of distinct large amounts have too many subset sums to enumerate quickly.
#[test]
fn too_many_sums_are_not_enumerated() {
    let uncertain: Vec<(i64, Kind)> = (1..200).map(|at| (at * 5_000, Kind::Info)).collect();
    assert_eq!(check_adds(&uncertain, 50_000).verdict, Verdict::Unknown);
    assert_eq!(check_adds(&uncertain, 50_001).verdict, Verdict::Broken);
}
