//! Compares the logical clock checker with the definition, evaluated on every pair of events.

use squall_check::{Verdict, clocks};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::seeds;
use crate::simulated_objects::SplitMix64;

const NODES: usize = 3;

/// An event on a node, with its causal predecessors.
struct NodeEvent {
    node: usize,
    is_sent: bool,
    letter: i64,
    stamp: [i64; NODES],
    causes: Vec<usize>,
}

/// Generates message events among three nodes. If `lies` is set, some timestamp components are
/// raised or lowered.
fn generate_events(chance: &mut SplitMix64, has_vectors: bool, lies: bool) -> Vec<NodeEvent> {
    let mut events: Vec<NodeEvent> = Vec::new();
    let mut clocks = [[0_i64; NODES]; NODES];
    let mut under_way: Vec<(usize, usize)> = Vec::new();
    for number in 0..12_i64 {
        let node = chance.random_below(NODES);
        let mut causes: Vec<usize> =
            (0..events.len()).rfind(|&it| events[it].node == node).into_iter().collect();
        let own = if has_vectors { node } else { 0 };
        let letter = under_way.iter().position(|(_, to)| *to == node);
        let got = letter.filter(|_| chance.random_below(3) > 0).map(|at| under_way.remove(at).0);
        if let Some(sent) = got {
            causes.push(sent);
            let theirs = events[sent].stamp;
            clocks[node].iter_mut().zip(theirs).for_each(|(mine, it)| *mine = it.max(*mine));
        }
        clocks[node][own] += 1;
        if lies && chance.random_below(8) == 0 {
            let at = if has_vectors { chance.random_below(NODES) } else { 0 };
            clocks[node][at] += [-1, 1][chance.random_below(2)];
        }
        let letter = got.map_or(number, |sent| events[sent].letter);
        if got.is_none() {
            under_way.push((events.len(), (node + 1 + chance.random_below(NODES - 1)) % NODES));
        }
        events.push(NodeEvent {
            node,
            is_sent: got.is_none(),
            letter,
            stamp: clocks[node],
            causes,
        });
    }
    events
}

fn build_history(events: &[NodeEvent], has_vectors: bool) -> History {
    let mut history = History::default();
    let mut add = |node: usize, kind, f: &'static str, value| {
        let process = Process::Client(i64::try_from(node).expect("small"));
        let mut event = Event::new(kind, process, f, value);
        event.other = vec![("node".into(), format!("n{node}").into())];
        event.is_final = f == "diary";
        history.push(event);
    };
    for event in events.iter().filter(|event| event.is_sent) {
        let got = events.iter().find(|it| !it.is_sent && it.letter == event.letter);
        let to = format!("n{}", got.map_or((event.node + 1) % NODES, |got| got.node));
        let value = Value::record([("to", to.into()), ("letter", event.letter.into())]);
        add(event.node, Kind::Invoke, "post", value.clone());
        add(event.node, Kind::Ok, "post", value);
    }
    for node in 0..NODES {
        let diary = events.iter().filter(|event| event.node == node).map(|event| {
            let what = if event.is_sent { "sent" } else { "got" };
            let numbers = event.stamp.iter().enumerate();
            let numbers = numbers.map(|(of, &it)| (Value::from(format!("n{of}")), it.into()));
            let stamp = if has_vectors { Value::map(numbers) } else { event.stamp[0].into() };
            Value::list([what.into(), event.letter.into(), stamp])
        });
        let diary = Value::list(diary.collect::<Vec<_>>());
        add(node, Kind::Invoke, "diary", Value::Nil);
        add(node, Kind::Ok, "diary", diary);
    }
    history
}

/// Returns whether the timestamps reflect causality. A Lamport timestamp must exceed those of its
/// causes, and a vector timestamp must exceed exactly those of its causes.
fn are_timestamps_valid(events: &[NodeEvent], has_vectors: bool) -> bool {
    let mut led: Vec<Vec<bool>> = Vec::new();
    for event in events {
        let mut all = vec![false; events.len()];
        for &cause in &event.causes {
            all[cause] = true;
            all.iter_mut().zip(&led[cause]).for_each(|(mine, it)| *mine |= it);
        }
        led.push(all);
    }
    let is_less = |a: &NodeEvent, b: &NodeEvent| {
        a.stamp != b.stamp && a.stamp.iter().zip(b.stamp).all(|(a, b)| *a <= b)
    };
    (0..events.len()).all(|effect| {
        (0..events.len()).filter(|cause| *cause != effect).all(|cause| {
            let says = is_less(&events[cause], &events[effect]);
            if led[effect][cause] { says } else { !has_vectors || !says }
        })
    })
}

pub(crate) fn random_history(seed: u64) -> History {
    let has_vectors = seed % 4 > 1;
    build_history(&generate_events(&mut SplitMix64(seed), has_vectors, seed % 2 == 1), has_vectors)
}

#[test]
fn timestamp_verdicts_match_the_definition() {
    let mut counts = [0, 0];
    for seed in seeds(4_000) {
        let has_vectors = seed % 4 > 1;
        let events = generate_events(&mut SplitMix64(seed), has_vectors, seed % 2 == 1);
        let history = build_history(&events, has_vectors);
        let outcome = clocks::check(&history);
        let is_right = are_timestamps_valid(&events, has_vectors);
        counts[usize::from(is_right)] += 1;
        let expected = if is_right { Verdict::Held } else { Verdict::Broken };
        let is_empty = !events.iter().any(|event| !event.is_sent);
        let expected = if is_right && is_empty { Verdict::NotExercised } else { expected };
        let text = || format!("seed {seed}: {outcome:#?}\n{}", edn::write(&history));
        assert_eq!(outcome.verdict, expected, "{}", text());
    }
    assert!(counts.iter().all(|count| *count > 500), "{counts:?}");
}

#[test]
fn only_vector_clocks_detect_concurrency() {
    let count = |seed: u64| {
        let outcome = clocks::check(&random_history(seed));
        outcome.result.get("concurrent-count").and_then(Value::as_int).unwrap()
    };
    assert_eq!((count(0), count(4)), (0, 0));
    assert!(count(2) > 0 && count(6) > 0);
}

#[test]
fn message_must_be_logged_and_have_a_sender() {
    let checked = |diary: &str| {
        let lines = [
            "0 invoke post {:to \"n1\" :letter 7}",
            "0 ok post {:to \"n1\" :letter 7}",
            "0 invoke diary! nil",
            &format!("0 ok diary! [{diary}]"),
            "1 invoke diary! nil",
            "1 ok diary! [[\"got\" 7 5]]",
        ];
        let history = crate::external_histories::parse_history(&lines);
        crate::external_histories::check_history(
            Some("clocks"),
            history,
            crate::metamorphic::default_settings(),
        )
        .0
    };
    assert_eq!(checked("[\"sent\" 7 4]"), "clocks held");
    assert_eq!(checked("[\"sent\" 7 5]"), "clocks broken effect-before-cause");
    assert_eq!(checked(""), "clocks broken lost");
    assert_eq!(checked("[\"sent\" 7 4] [\"got\" 8 5]"), "clocks broken phantom");
}
