//! Compares the checkers for sequential, causal and session consistency with brute force, and with
//! the examples in the literature. `HISTORIES=100000` raises the number of random histories.

use squall_check::Verdict;
use squall_check::checkers::{self, CheckSettings};
use squall_check::sessions::Guarantee::{self, Causal, MonotonicReads, ReadYourWrites, Sequential};
use squall_history::{Event, History, Kind, Process, Value};

use crate::simulated_objects::SplitMix64;

/// An operation. The value 0 stands for nil.
#[derive(Clone, Copy, Debug)]
struct Op {
    session: usize,
    is_write: bool,
    key: u64,
    value: u64,
    outcome: Kind,
}

fn build_history(ops: &[Op]) -> History {
    let mut history = History::default();
    for op in ops {
        let pair = |value| {
            Value::list([
                Value::uint(op.key),
                if value == 0 { Value::Nil } else { Value::uint(value) },
            ])
        };
        let process = || Process::Client(i64::try_from(op.session).expect("small"));
        let (f, asked) = if op.is_write { ("write", op.value) } else { ("read", 0) };
        history.push(Event::new(Kind::Invoke, process(), f, pair(asked)));
        history.push(Event::new(op.outcome, process(), f, pair(op.value)));
    }
    history
}

fn check(ops: &[Op], guarantee: Guarantee, steps_max: u64) -> squall_check::Outcome {
    let reading = CheckSettings { is_keyed: Some(true), steps_max, ..CheckSettings::standard() };
    (checkers::find(guarantee.name()).expect("registered").check)(&build_history(ops), &reading)
}

fn holds_by_checker(ops: &[Op], guarantee: Guarantee) -> bool {
    let verdict = check(ops, guarantee, 1_000_000).verdict;
    assert_ne!(verdict, Verdict::Unknown, "{ops:?}");
    verdict != Verdict::Broken
}

/// Parses sessions such as `wx1 ry0 | wy1 rx0`.
fn parse_sessions(text: &str) -> Vec<Op> {
    let op = |session, word: &str| Op {
        session,
        is_write: word.starts_with('w'),
        key: word.as_bytes()[1].into(),
        value: word[2..].parse().expect("a number"),
        outcome: Kind::Ok,
    };
    let sessions = text.split('|').enumerate();
    sessions
        .flat_map(|(at, words)| words.split_whitespace().map(move |word| op(at, word)))
        .collect()
}

#[test]
fn examples_from_the_literature_get_their_verdicts() {
    let weak = [Causal, ReadYourWrites, MonotonicReads];
    let examples: &[(&str, &str, &[Guarantee])] = &[
        // Tanenbaum and van Steen, Distributed Systems, 2nd edition.
        ("same order", "wx1 | wx2 | rx2 rx1 | rx2 rx1", Guarantee::ALL),
        ("opposite orders", "wx1 | wx2 | rx2 rx1 | rx1 rx2", &weak),
        ("concurrent writes", "wx1 wx3 | rx1 wx2 | rx1 rx3 rx2 | rx1 rx2 rx3", &weak),
        ("dependent writes", "wx1 | rx1 wx2 | rx2 rx1 | rx1 rx2", &[ReadYourWrites]),
        // Lamport 1979: both processes enter the critical section.
        ("mutual exclusion", "wa1 rb0 | wb1 ra0", &weak),
        // Bouajjani, Enea, Guerraoui and Hamza, POPL 2017.
        ("causal memory only", "wx1 rx2 | wx2 rx1", &weak),
        ("causal convergence only", "wz1 wx1 wy1 | wx2 rz0 ry1 rx2", &weak),
        ("neither of them", "wx1 | wx2 rx1 rx2", &[ReadYourWrites, MonotonicReads][..]),
        ("both, not sequential", "wx1 ry0 wy1 rx1 | wx2 ry0 wy2 rx2", &weak),
        ("not causal", "wx1 wy1 | ry1 wx2 | rx2 rx1", &[ReadYourWrites, MonotonicReads]),
        // Kleppmann, Designing Data-Intensive Applications, 1st edition, chapter 5.
        ("own write is missing", "wx1 rx0", &[MonotonicReads]),
        ("time goes backward", "wx1 | rx1 rx0", &[ReadYourWrites]),
        ("answer before question", "wq1 | rq1 wa1 | ra1 rq0", &weak[1..]),
    ];
    for (name, text, expected) in examples {
        let held = Guarantee::ALL
            .iter()
            .copied()
            .filter(|&it| holds_by_checker(&parse_sessions(text), it));
        assert_eq!(held.collect::<Vec<_>>(), *expected, "{name}");
    }
}

/// Tells whether an item may follow the first list and precede the second.
type OrderPredicate<'f> = &'f dyn Fn(&[usize], usize, &[usize]) -> bool;

/// Returns whether `rest` has an order in which every item fits between the earlier and later ones.
fn has_valid_order(order: &mut Vec<usize>, rest: &[usize], fits: OrderPredicate<'_>) -> bool {
    rest.is_empty()
        || rest.iter().any(|&next| {
            let later: Vec<_> = rest.iter().copied().filter(|&other| other != next).collect();
            if !fits(order, next, &later) {
                return false;
            }
            order.push(next);
            let is_found = has_valid_order(order, &later, fits);
            order.pop();
            is_found
        })
}

/// Applies the definitions literally to operations that all took effect.
fn holds_by_definition(ops: &[Op], guarantee: Guarantee) -> bool {
    let all: Vec<usize> = (0..ops.len()).collect();
    let in_session = |a: usize, b: usize| a < b && ops[a].session == ops[b].session;
    let same_key = |a: usize, b: usize| ops[a].key == ops[b].key;
    let returns = |read: usize, write: usize| {
        !ops[read].is_write
            && ops[write].is_write
            && same_key(read, write)
            && ops[read].value == ops[write].value
    };
    if guarantee == Sequential {
        return has_valid_order(&mut Vec::new(), &all, &|before, next, later| {
            let current = before.iter().rfind(|&&it| ops[it].is_write && same_key(it, next));
            !later.iter().any(|&it| in_session(it, next))
                && (ops[next].is_write || ops[next].value == current.map_or(0, |&it| ops[it].value))
        });
    }
    let is_direct = |a, b| {
        returns(b, a)
            || in_session(a, b) && (guarantee == Causal || same_key(a, b) && ops[b].is_write)
    };
    let mut precedes: Vec<Vec<bool>> =
        all.iter().map(|&a| all.iter().map(|&b| is_direct(a, b)).collect()).collect();
    for &via in &all {
        for &a in &all {
            for &b in &all {
                precedes[a][b] |= precedes[a][via] && precedes[via][b];
            }
        }
    }
    let (writes, reads): (Vec<usize>, Vec<usize>) = all.iter().partition(|&&it| ops[it].is_write);
    let must_see = |read: usize, write: usize| match guarantee {
        _ if !same_key(read, write) => false,
        Causal => precedes[write][read],
        ReadYourWrites => in_session(write, read),
        _ => reads.iter().any(|&earlier| in_session(earlier, read) && returns(earlier, write)),
    };
    let is_explained = |&read: &usize| match ops[read].value {
        0 => !writes.iter().any(|&write| must_see(read, write)),
        _ => writes.iter().any(|&write| returns(read, write)),
    };
    let has_order = |session: usize| {
        has_valid_order(&mut Vec::new(), &writes, &|_, next, later| {
            let mut its_reads =
                reads.iter().filter(|&&it| ops[it].session == session && returns(it, next));
            !later.iter().any(|&it| precedes[it][next])
                && !its_reads.any(|&read| later.iter().any(|&newer| must_see(read, newer)))
        })
    };
    all.iter().all(|&it| !precedes[it][it])
        && reads.iter().all(is_explained)
        && ops.iter().all(|op| has_order(op.session))
}

/// Tries every subset of the writes whose outcome is unknown.
fn holds_by_brute_force(ops: &[Op], guarantee: Guarantee) -> bool {
    let unknown: Vec<_> =
        ops.iter().filter(|op| op.outcome == Kind::Info).map(|op| op.value).collect();
    (0..1 << unknown.len()).any(|subset: u32| {
        let took_effect = |op: &&Op| match op.outcome {
            Kind::Info => unknown
                .iter()
                .position(|&it| it == op.value)
                .is_some_and(|at| subset >> at & 1 == 1),
            outcome => outcome == Kind::Ok,
        };
        holds_by_definition(&ops.iter().filter(took_effect).copied().collect::<Vec<_>>(), guarantee)
    })
}

/// Generates up to ten operations. Most reads return an earlier write, and a few any other value.
fn random_ops(seed: u64) -> Vec<Op> {
    let chance = &mut SplitMix64(seed);
    let (mut sessions, keys) =
        (Vec::from_iter(0..2 + chance.random_below(3)), 1 + chance.random_below(3));
    let mut ops: Vec<Op> = Vec::new();
    for number in 1..=4 + chance.random_below(7) {
        let (client, key) = (chance.random_below(sessions.len()), chance.random_below(keys) as u64);
        let (session, is_write) = (sessions[client], chance.random_below(5) < 2);
        let written: Vec<_> = ops.iter().filter(|op| op.is_write && op.key == key).collect();
        let (value, outcome) = match (is_write, chance.random_below(16)) {
            (true, 0) => (number as u64, Kind::Fail),
            (true, 1 | 2) => (number as u64, Kind::Info),
            (true, _) => (number as u64, Kind::Ok),
            (false, 0) => (chance.random_below(8) as u64, Kind::Ok),
            (false, _) => (
                written.get(chance.random_below(written.len() + 1)).map_or(0, |op| op.value),
                Kind::Ok,
            ),
        };
        if outcome == Kind::Info {
            sessions[client] = 10 + number;
        }
        ops.push(Op { session, is_write, key, value, outcome });
    }
    ops
}

/// Generates a history for other tests. With an even seed, every read returns the latest write.
pub(crate) fn random_history(seed: u64) -> History {
    let (mut ops, mut latest) = (random_ops(seed), [0; 3]);
    ops.retain(|op| op.outcome == Kind::Ok);
    for op in ops.iter_mut().filter(|_| seed.is_multiple_of(2)) {
        let latest = &mut latest[usize::try_from(op.key).expect("small")];
        *latest = if op.is_write { op.value } else { *latest };
        op.value = *latest;
    }
    build_history(&ops)
}

#[test]
fn random_histories_get_the_verdicts_of_brute_force() {
    let count = std::env::var("HISTORIES").map_or(3_000, |text| text.parse().unwrap());
    let mut held = [0_u64; 4];
    for seed in 0..count {
        let ops = random_ops(seed);
        let verdicts = Vec::from_iter(Guarantee::ALL.iter().map(|&it| holds_by_checker(&ops, it)));
        for (at, &guarantee) in Guarantee::ALL.iter().enumerate() {
            assert_eq!(
                verdicts[at],
                holds_by_brute_force(&ops, guarantee),
                "{guarantee:?}, seed {seed}: {ops:?}"
            );
            assert!(verdicts[at] || !verdicts[..at.min(2)].contains(&true), "seed {seed}");
            held[at] += u64::from(verdicts[at]);
        }
    }
    println!("of {count} histories, {:?} hold in {held:?}", Guarantee::ALL);
    assert!(held[0] < held[1] && held.iter().all(|&it| it > count / 4 && it < count), "{held:?}");
}

/// Inference finds no cycle here: either order of the writes to x and either order of those to y
/// is possible by itself, and only the search rules out all four combinations.
const NEEDS_SEARCH: &str = "wx1 wa1 | wx2 wb1 | wy1 wc1 | wy2 wd1 | ra1 rb1 ry1 | ra1 rb1 ry2 | \
     rc1 rd1 rx1 | rc1 rd1 rx2";

#[test]
fn sequential_consistency_is_decided_by_search_or_unknown_at_the_step_limit() {
    let ops = parse_sessions(NEEDS_SEARCH);
    let broken = check(&ops, Sequential, 1_000_000);
    assert!(broken.anomalies[0].title.starts_with("every order"), "{broken:?}");
    assert!(holds_by_checker(&ops, Causal));
    assert_eq!(check(&ops, Sequential, 0).verdict, Verdict::Unknown);
    assert!(holds_by_checker(&ops[..ops.len() - 1], Sequential));
}

#[test]
fn repeated_values_are_unknown() {
    for &guarantee in Guarantee::ALL {
        assert_eq!(
            check(&parse_sessions("wx1 rx1 | wx1"), guarantee, 100).verdict,
            Verdict::Unknown
        );
    }
}

#[test]
fn a_store_that_always_reads_nil_never_holds() {
    for &guarantee in Guarantee::ALL {
        let verdict = |text| check(&parse_sessions(text), guarantee, 100).verdict;
        assert_eq!(verdict("wx1 | rx0 rx0"), Verdict::NotExercised);
        assert_eq!(verdict("wx1 | rx0 rx1"), Verdict::Held);
    }
}
