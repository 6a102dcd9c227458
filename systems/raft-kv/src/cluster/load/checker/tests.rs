//! Histories of one key, written as `n: w7` (client n writes 7), `n: ok`, `n: r`, `n: =7`.

use squall_collections::SortedMap;
use squall_history::Process;

use super::*;

fn parse_events(script: &str) -> Vec<Event> {
    let mut invoked = SortedMap::new();
    let event = |(index, step): (u64, &str)| {
        let (process, what) = step.trim().split_once(": ").expect("client: what");
        let process: i64 = process.parse().expect("a number");
        let (kind, f, value) = match what.split_at(1) {
            ("w", value) => (Kind::Invoke, "write", parse_value(value)),
            ("r", _) => (Kind::Invoke, "read", Value::Nil),
            ("=", "nil") => (Kind::Ok, "read", Value::Nil),
            ("=", value) => (Kind::Ok, "read", parse_value(value)),
            _ => {
                let kind = Kind::parse(what).expect("a kind");
                (kind, "write", invoked.remove(&process).expect("a write"))
            }
        };
        if kind == Kind::Invoke {
            invoked.insert(process, value.clone());
        }
        let value = Value::list([Value::str("squall-load:1"), value]);
        let mut event = Event::new(kind, Process::Client(process), f, value);
        event.index = index;
        event
    };
    (0..).zip(script.split(',')).map(event).collect()
}

/// Checks a history. Returns the anomaly class, the number of lost writes and the number of events
/// still held.
fn check_history(script: &str) -> (Json, u64, usize) {
    let mut checker = OnlineChecker::default();
    for event in parse_events(script) {
        checker.process_events(vec![event]);
    }
    let registers = checker.registers.values().flatten();
    let remembered = registers.map(|it| it.events.len() + it.indeterminate_writes.len()).sum();
    let verdict = checker.verdict();
    assert_eq!(verdict["word"] == "broken", checker.violation.is_some());
    (verdict["class"].clone(), checker.lost_write_count(), remembered)
}

#[test]
fn a_register_that_keeps_its_promise_holds_and_is_forgotten() {
    for (script, remembered) in [
        ("1: r, 1: =nil, 1: w1, 1: ok, 2: r, 2: =1", 0),
        // A read that is concurrent with a write may return either value.
        ("1: w1, 1: ok, 1: w2, 2: r, 2: =1, 1: ok, 2: r, 2: =2", 0),
        ("1: w1, 1: ok, 1: w2, 2: r, 2: =2, 1: ok, 2: r, 2: =2", 0),
        // A failed write is not expected to be visible.
        ("1: w1, 1: ok, 1: w2, 1: fail, 2: r, 2: =1", 0),
        // A failed write is discarded at once, without waiting for a successful read.
        ("1: w1, 1: ok, 2: r, 2: =1, 1: w2, 1: fail, 2: r, 2: fail", 0),
        // A write with an unknown outcome may take effect at any time or never, until a read
        // observes it.
        ("1: w1, 1: ok, 1: w2, 1: info, 2: r, 2: =1", 1),
        ("1: w1, 1: ok, 1: w2, 1: info, 2: r, 2: =1, 2: r, 2: =1, 2: r, 2: =2", 0),
        ("1: w2, 1: info, 3: w3, 3: ok, 2: r, 2: =3, 2: r, 2: =2", 0),
    ] {
        assert_eq!(check_history(script), (Json::Null, 0, remembered), "{script}");
    }
}

#[test]
fn acknowledged_writes_that_are_gone_are_counted_once() {
    for (script, lost) in [
        ("1: w1, 1: ok, 2: r, 2: =nil", 1),
        ("1: w1, 1: ok, 1: w2, 1: ok, 2: r, 2: =1", 1),
        // The first read overlaps nothing, so the events before it have been discarded.
        ("1: w1, 1: ok, 2: r, 2: =1, 1: w2, 1: ok, 2: r, 2: =1, 2: r, 2: =1", 1),
        ("1: w1, 1: ok, 2: r, 2: =1, 2: r, 2: =nil, 2: r, 2: =nil", 1),
        ("1: w1, 1: ok, 2: r, 2: =1, 1: w2, 1: ok, 2: r, 2: =2, 2: r, 2: =1", 1),
        // Two clients notice the same loss.
        ("1: w1, 1: ok, 2: r, 3: r, 2: =nil, 3: =nil", 1),
        // A write with an unknown outcome takes effect at most once.
        ("1: w1, 1: info, 2: r, 2: =1, 3: w2, 3: ok, 2: r, 2: =2, 2: r, 2: =1", 1),
    ] {
        let (class, count, _) = check_history(script);
        assert_eq!((class, count), ("not-linearizable".into(), lost), "{script}");
    }
}

#[test]
fn a_key_with_too_many_events_is_not_judged_any_more() {
    // The pending read prevents the segment from ending, so all writes are retained.
    let writes = (1..=EVENTS_MAX / 2).map(|value| format!(", 1: w{value}, 1: ok"));
    let script = format!("3: r{}, 2: r, 2: ={}", writes.collect::<String>(), EVENTS_MAX / 2);
    let mut events = parse_events(&script);
    let last = events.split_off(events.len() - 2);
    let mut checker = OnlineChecker::default();
    assert_eq!(checker.process_events(events), None);
    assert_eq!(checker.process_events(last), None);
    assert_eq!((&checker.verdict()["word"], checker.lost_write_count()), (&"unknown".into(), 0));
}
