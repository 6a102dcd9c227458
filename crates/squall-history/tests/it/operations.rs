//! Pairing invocations with their completions.

use squall_history::{
    Event, History, Kind, Operation, ProblemCode, Process, TimedCall, Value, jsonl,
};

fn event(kind: Kind, process: i64, value: i64) -> Event {
    Event::new(kind, Process::Client(process), "write", Value::Int(value))
}

fn problem_codes(history: &History) -> Vec<ProblemCode> {
    history.operations().problems.iter().map(|problem| problem.code).collect()
}

#[test]
fn intervals() {
    let mut nemesis = event(Kind::Info, 0, 0);
    nemesis.process = Process::NEMESIS;
    let history = History::new([
        event(Kind::Invoke, 0, 1),
        event(Kind::Invoke, 1, 2),
        nemesis,
        event(Kind::Info, 1, 2),
        event(Kind::Ok, 0, 1),
        event(Kind::Invoke, 0, 3),
        event(Kind::Fail, 0, 3),
        event(Kind::Invoke, 2, 4),
    ]);
    let paired = history.operations();
    assert!(paired.problems.is_empty());
    let seen: Vec<_> = paired.list.iter().map(|op| (op.start, op.end, op.outcome())).collect();
    let expected = [
        (0, Some(4), Kind::Ok),
        (1, None, Kind::Info),
        (5, Some(6), Kind::Fail),
        (7, None, Kind::Info),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn malformed_orders() {
    let completion = History::new([event(Kind::Ok, 0, 1)]);
    assert_eq!(problem_codes(&completion), [ProblemCode::E03]);
    let twice = History::new([event(Kind::Invoke, 0, 1), event(Kind::Invoke, 0, 2)]);
    assert_eq!(problem_codes(&twice), [ProblemCode::E04]);
    assert_eq!(twice.operations().list.len(), 2);
    let retired = History::new([
        event(Kind::Invoke, 0, 1),
        event(Kind::Info, 0, 1),
        event(Kind::Invoke, 0, 2),
    ]);
    assert_eq!(problem_codes(&retired), [ProblemCode::E07]);
    let mut order = History::new([event(Kind::Invoke, 0, 1), event(Kind::Ok, 0, 1)]);
    order.events[0].index = 9;
    assert_eq!(problem_codes(&order), [ProblemCode::E06]);
    assert!(!ProblemCode::E06.downgrades_verdict());
}

/// A reported event number must identify the event in the order that was checked.
#[test]
fn events_are_numbered_in_checked_order() {
    let mut history = History::new((0..4).map(|value| event(Kind::Invoke, value, value)));
    assert_eq!(history.reindex_by_position(), None);
    for (event, index) in history.events.iter_mut().zip([3, 7, 5, 9]) {
        event.index = index;
    }
    let problem = history.reindex_by_position().expect("5 comes after 7");
    assert_eq!((problem.code, problem.event), (ProblemCode::E06, Some(2)));
    let indices: Vec<u64> = history.events.iter().map(|event| event.index).collect();
    assert_eq!(indices, [0, 1, 2, 3]);
    assert_eq!(history.reindex_by_position(), None);
}

/// Returns the start, end, outcome and value of each operation.
fn operation_summaries(history: &History) -> Vec<(usize, Option<usize>, Kind, i64)> {
    let row = |op: &Operation<'_>| {
        (op.start, op.end, op.outcome(), op.value().as_int().expect("an integer"))
    };
    history.operations().list.iter().map(row).collect()
}

#[test]
fn an_operation_without_invocation_may_have_begun_long_before() {
    let history = History::new([
        event(Kind::Invoke, 0, 1),
        event(Kind::Ok, 0, 1),
        event(Kind::Ok, 1, 2),
        event(Kind::Info, 2, 3),
        event(Kind::Fail, 3, 4),
        event(Kind::Invoke, 1, 5),
        event(Kind::Ok, 1, 5),
        // This process has already completed an earlier operation.
        event(Kind::Ok, 0, 6),
        event(Kind::Ok, 0, 7),
    ]);
    // Two missing invocations are placed before the first event, and two later in the history.
    let expected = [
        (0, Some(5), Kind::Ok, 2),
        (1, None, Kind::Info, 3),
        (2, Some(3), Kind::Ok, 1),
        (4, Some(10), Kind::Ok, 6),
        (8, Some(9), Kind::Ok, 5),
        (11, Some(12), Kind::Ok, 7),
    ];
    assert_eq!(operation_summaries(&history), expected);
    assert_eq!(problem_codes(&history), [ProblemCode::E03; 5]);
}

#[test]
fn response_completes_the_matching_invocation() {
    let of = |events: &[(Kind, i64)]| {
        let events = events.iter().map(|&(kind, value)| event(kind, 0, value));
        operation_summaries(&History::new(events))
    };
    let (invoke, ok) = (Kind::Invoke, Kind::Ok);
    // The first operation is abandoned when the second starts, whichever response arrives first.
    let expected = [(0, None, Kind::Info, 1), (1, Some(3), ok, 2)];
    assert_eq!(of(&[(invoke, 1), (invoke, 2), (ok, 1), (ok, 2)]), expected);
    let expected = [(0, None, Kind::Info, 1), (1, Some(2), ok, 2)];
    assert_eq!(of(&[(invoke, 1), (invoke, 2), (ok, 2), (ok, 1)]), expected);
    // The two requests are identical, so the response could belong to either.
    let expected = [(0, None, Kind::Info, 1), (1, None, Kind::Info, 1)];
    assert_eq!(of(&[(invoke, 1), (invoke, 1), (ok, 1)]), expected);
    // With one pending operation, a mismatched response completes it with a wrong result.
    assert_eq!(of(&[(invoke, 1), (ok, 2)]), [(0, Some(1), ok, 2)]);
    // With two pending operations, a mismatched response becomes a separate operation that the
    // process does not order.
    let expected = [(0, None, Kind::Info, 3), (1, None, Kind::Info, 1), (2, None, Kind::Info, 2)];
    assert_eq!(of(&[(invoke, 1), (invoke, 2), (ok, 3)]), expected);
}

#[test]
fn problems_have_a_location() {
    for (text, code, line, column) in [
        ("{\"type\":\"invoke\"}\n{\"type\":}\n", ProblemCode::E01, 2, 9),
        ("{\"type\":\"maybe\"}\n", ProblemCode::E02, 1, 1),
        ("{\"f\":\"read\"}\n", ProblemCode::E02, 1, 1),
        ("{\"type\":\"ok\",\"process\":1.5}\n", ProblemCode::E02, 1, 1),
        ("\0\0\n", ProblemCode::E01, 1, 1),
        ("[1]\n", ProblemCode::E01, 1, 1),
        ("{\"type\":\"ok\",\"f\":\"\u{fffd}\"}{}\n", ProblemCode::E01, 1, 24),
        ("{\"type", ProblemCode::E01, 1, 7),
        ("{\"type\":7,\"process\":0}\n", ProblemCode::E02, 1, 1),
        ("{\"type\":\"ok\",\"time\":0.5,\"value\":[}\n", ProblemCode::E01, 1, 34),
    ] {
        let problem = jsonl::read(text.as_bytes()).expect_err("a problem");
        assert_eq!((problem.code, problem.line, problem.column), (code, line, column), "{text}");
    }
    let bytes = b"{\"type\":\"ok\",\"f\":\"\xff\"}\n";
    let problem = jsonl::read(bytes).expect_err("not UTF-8");
    assert_eq!(problem.column, 19);
    assert!(problem.hint.contains("not UTF-8"), "{problem}");
}

#[test]
fn partially_written_file_is_readable() {
    let read =
        jsonl::read(b"{\"type\":\"invoke\",\"process\":0}\n{\"type\":\"o").expect("a history");
    assert_eq!(read.history.events.len(), 1);
    assert_eq!(read.problems[0].code, ProblemCode::E09);
    assert!(jsonl::read(b"").expect("an empty history").history.events.is_empty());
}

#[test]
fn calls_become_events_in_time_order() {
    let call = |process, from_ns, to_ns, answered: Option<i64>| TimedCall {
        process,
        f: "read",
        asked: Value::Nil,
        answered: answered.map(Value::Int),
        from_ns,
        to_ns,
    };
    // Calls may be given in any order. Calls that share a timestamp are concurrent, and a client
    // that continues after a timeout becomes a new process.
    let calls = vec![call(1, 10, 20, Some(2)), call(0, 0, 10, None), call(0, 10, 15, Some(1))];
    let history = History::from_calls(calls);
    let operations = history.operations();
    assert!(operations.problems.is_empty(), "{:?}", operations.problems);
    let spans: Vec<_> = operations.list.iter().map(|op| (op.start, op.end, op.outcome())).collect();
    assert_eq!(spans[0], (0, None, Kind::Info));
    assert_eq!(spans.len(), 3);
    let [_, (first, Some(first_end), _), (second, Some(_), _)] = spans[..] else {
        panic!("{spans:?}")
    };
    assert!(second < first_end && first < second, "{spans:?}");
    // Consecutive calls with zero duration.
    let history = History::from_calls((0..3).map(|n| call(0, 7, 7, Some(n))));
    let values: Vec<_> = history.events.iter().map(|event| event.value.as_int()).collect();
    assert_eq!(values, [None, Some(0), None, Some(1), None, Some(2)]);
}

/// Packing does not change the operations, even if some invocations are missing.
#[test]
fn operations_can_be_packed() {
    let history = History::new([
        event(Kind::Ok, 2, 9),
        event(Kind::Invoke, 0, 1),
        event(Kind::Invoke, 1, 2),
        event(Kind::Info, 1, 2),
        event(Kind::Ok, 0, 1),
        event(Kind::Invoke, 0, 3),
    ]);
    let (packed, operations) = (history.packed_operations(), history.operations());
    let of = |op: &Operation<'_>| {
        (op.invocation.index, op.completion.map(|event| event.index), op.start, op.end)
    };
    let all: Vec<_> = packed.iter().map(|op| of(&op)).collect();
    assert_eq!(all, operations.list.iter().map(of).collect::<Vec<_>>());
    assert_eq!((all[0], all.len()), ((0, Some(0), 0, Some(1)), 4));
    assert_eq!(packed.get(3).map(|op| op.f()), Some("write"));
    assert!(packed.get(4).is_none());
    assert_eq!(packed.problems, operations.problems);
}
