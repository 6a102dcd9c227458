//! The diagnostics that accompany a verdict.

use squall_check::checkers::CheckSettings;
use squall_check::consistency::Model;
use squall_check::isolation::{Registers, ThinAir};
use squall_check::linear::{self, specs};
use squall_check::{Verdict, answers};
use squall_history::{Event, History, Kind, Process, Value};

use crate::external_histories::{check_history, parse_history};

#[test]
fn edge_has_both_endpoints_and_a_reason() {
    let lines = [
        "0 invoke txn [[:w :x 1]]",
        "0 ok txn [[:w :x 1]]",
        "1 invoke txn [[:r :x nil]]",
        "1 ok txn [[:r :x nil]]",
    ];
    let (said, outcome) = check_history(None, parse_history(&lines), CheckSettings::standard());
    assert_eq!(said, "rw-register broken G-single-item-realtime");
    let told = outcome.anomalies[0].to_value();
    let edges = told.get("edges").and_then(Value::as_list).expect("edges");
    let rw = edges.iter().find(|edge| edge.get("kind") == Some(&Value::str("rw"))).expect("one");
    let names: Vec<String> =
        ["from", "to", "key", "value"].map(|name| rw.get(name).expect(name).to_edn()).into();
    assert!(names[..2] == ["\"T1\"", "\"T2\""] || names[..2] == ["\"T2\"", "\"T1\""], "{names:?}");
    assert_eq!(names[2..], [":x", "1"]);
    assert!(rw.get("why").and_then(Value::as_text).is_some_and(|why| why.contains("key :x")));
    // Even if unexplained values may be initial values, a written value comes after them.
    let registers = Registers { thin_air: ThinAir::Initial, ..Registers::standard() };
    let lenient = CheckSettings { registers, ..CheckSettings::standard() };
    assert_eq!(check_history(None, parse_history(&lines), lenient).0, said);
}

#[test]
fn answers_are_counted_by_kind() {
    let mut history = parse_history(&[
        "0 invoke put 1",
        "0 fail put 1",
        "1 invoke put 1",
        "1 fail put 1",
        "2 invoke put 1",
        "2 ok put 1",
    ]);
    history.events[1].error = Some(Value::keyword("crash"));
    history.events[3].error = Some(Value::keyword("crash"));
    let outcome = answers::check(&history, &answers::Options::default());
    let put = outcome.result.get("by-f").and_then(|by_f| by_f.get("put")).expect("a row");
    let counts = ["answered-count", "ok-count", "indefinite-error-count"];
    let counts = counts.map(|name| put.get(name).and_then(Value::as_int));
    assert_eq!(counts, [Some(3), Some(1), Some(2)]);
}

/// A polled message with no known sender may have come from a malformed send.
#[test]
fn malformed_send_may_explain_a_poll() {
    let poll = ["1 invoke poll [[:poll]]", "1 ok poll [[:poll {\"k\" [[0 5]]}]]"];
    let sent = ["0 invoke send [[:send \"k\" 4]]", "0 ok send [[:send \"k\" [1 4]]]"];
    let strange = ["0 invoke send [[:put 5]]", "0 ok send [[:put 5]]"];
    let says = |lines: &[[&str; 2]]| {
        check_history(None, parse_history(&lines.concat()), CheckSettings::standard()).0
    };
    assert_eq!(says(&[sent, poll]), "kafka broken phantom");
    assert_eq!(says(&[strange, sent, poll]), "kafka unknown unseen");
}

#[test]
fn an_element_cannot_be_read_before_its_add() {
    let read = ["1 invoke read nil", "1 ok read [1]"];
    let lines = [read, ["0 invoke add 1", "0 ok add 1"]].concat();
    assert_eq!(
        check_history(Some("set"), parse_history(&lines), CheckSettings::standard()).0,
        "set broken future-read"
    );
}

#[test]
fn lock_state_is_reported() {
    let hold = |client: u8, token: u8| {
        [
            format!("{client} invoke acquire nil"),
            format!("{client} ok acquire {token}"),
            format!("{client} invoke release nil"),
            format!("{client} ok release nil"),
        ]
    };
    let lines = [hold(0, 2), hold(1, 1)].concat();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let options = linear::Options::register();
    let outcome = linear::check_spec(&specs::Fenced, &parse_history(&lines), &options);
    let title = "no order of the operations explains acquire 1 by client 1: \
                 after all other operations the state is free, last token 2";
    assert_eq!(outcome.anomalies[0].title, title);
}

#[test]
fn no_checker_is_inferred_for_unknown_functions() {
    for known in ["add-and-get 1", "contains 1", "enqueue 1", "acquire nil", "get 1", "next nil"] {
        let lines = [format!("0 invoke {known}"), "1 invoke dance nil".to_owned()];
        let history = parse_history(&[&lines[0], &lines[1]]);
        let guess = squall_check::checkers::guess(&history).map(|checker| checker.name);
        assert_eq!(guess, None, "{known}");
    }
}

/// The weakest models prohibit a write cycle, provided that it does not depend on reads.
#[test]
fn write_cycle_rules_out_read_uncommitted() {
    let ruled_out = |lines: &[&str], order: [(&str, [i64; 2]); 2], model: &str| {
        let order = order.map(|(key, values)| (Value::keyword(key), values.map(Value::Int).into()));
        let registers = Registers { version_order: order.into(), ..Registers::standard() };
        let models = Model::from_name(model).into_iter().collect();
        let reading = CheckSettings { registers, models, ..CheckSettings::standard() };
        let (said, outcome) = check_history(None, parse_history(lines), reading);
        let class = said.strip_prefix("rw-register broken ").expect("it is broken").to_owned();
        (class, outcome.result.get("not").expect("models").to_edn())
    };
    let says = |class: &str, not: &str| (class.to_owned(), format!("#{{:{not}}}"));
    let beside = [
        "0 invoke txn [[:w :x 1] [:w :y 1]]",
        "1 invoke txn [[:w :x 2] [:w :y 2]]",
        "0 ok txn [[:w :x 1] [:w :y 1]]",
        "1 ok txn [[:w :x 2] [:w :y 2]]",
    ];
    let crossed = [("x", [1, 2]), ("y", [2, 1])];
    let found = ruled_out(&beside, crossed, "read-uncommitted");
    assert_eq!(found, says("G0", "read-uncommitted"));
    // Orders inferred from reads apply only from read committed upward, and may be part of the
    // cycle.
    let found = ruled_out(&beside, crossed, "serializable");
    assert_eq!(found, says("G0", "read-committed"));

    let [one, other, one_ok, other_ok] = beside;
    let after = [one, one_ok, other, other_ok];
    let reversed = [("x", [2, 1]), ("y", [2, 1])];
    let found = ruled_out(&after, reversed, "strong-read-uncommitted");
    assert_eq!(found, says("G0-realtime", "strong-read-uncommitted"));
    let session = after.map(|line| line.replace("1 invoke", "0 invoke").replace("1 ok", "0 ok"));
    let session = session.each_ref().map(String::as_str);
    let found = ruled_out(&session, reversed, "strong-session-read-uncommitted");
    assert_eq!(found, says("G0-process", "strong-session-read-uncommitted"));
}

#[test]
fn response_for_another_key_is_a_mismatch() {
    let lines = [
        "0 invoke enqueue [\"a\" 1]",
        "0 ok enqueue [\"b\" 1]",
        "1 invoke dequeue [\"a\" nil]",
        "1 ok dequeue [\"a\" 1]",
    ];
    let (said, outcome) = check_history(None, parse_history(&lines), CheckSettings::standard());
    assert_eq!(said, "fifo unknown");
    assert!(outcome.problems[0].hint.contains("a different key"), "{:?}", outcome.problems);
}

/// An operation without an invocation is drawn as a point.
#[test]
fn operation_without_an_invocation_is_drawn_as_a_point() {
    let lines = ["0 invoke generate nil", "0 ok generate 7", "1 ok generate 7"];
    let (said, outcome) = check_history(None, parse_history(&lines), CheckSettings::standard());
    assert_eq!(said, "unique-ids broken duplicate-id");
    let text = outcome.explain();
    let point = text.lines().find(|line| line.contains("client 1")).expect("a line");
    assert!(point.contains("├ ") && !point.contains("├─"), "{text}");
}

/// A write with no key and an unknown outcome could have done anything, so it is reported.
#[test]
fn write_without_a_key_is_reported_even_if_its_outcome_is_unknown() {
    let lines = [
        "0 invoke write 5",
        "0 info write 5",
        "1 invoke write [\"x\" 1]",
        "1 ok write [\"x\" 1]",
        "2 invoke read [\"x\" nil]",
        "2 ok read [\"x\" 1]",
    ];
    let options = linear::Options { is_keyed: true, ..linear::Options::register() };
    let outcome = linear::check(&parse_history(&lines), &options);
    assert_eq!(outcome.problems.len(), 1);
}

/// Returns the invocation and completion of a successful operation, given as `0 read nil -> 1`, or
/// as `0 write 1` if it has no result.
fn event_lines(operation: &str) -> [String; 2] {
    let (asked, answered) = operation.split_once(" -> ").unwrap_or((operation, ""));
    let words: Vec<&str> = asked.splitn(3, ' ').collect();
    let [client, f, argument] = words[..] else { panic!("{operation}") };
    let answer = if answered.is_empty() { argument } else { answered };
    [format!("{client} invoke {f} {argument}"), format!("{client} ok {f} {answer}")]
}

fn history_from_lines(lines: &[String]) -> History {
    parse_history(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Builds a history of sequential, successful operations.
pub(crate) fn sequential_history(operations: &[&str]) -> History {
    history_from_lines(
        &operations.iter().flat_map(|operation| event_lines(operation)).collect::<Vec<_>>(),
    )
}

/// Builds a history of `count` concurrent operations, optionally preceded by `first`.
fn concurrent_history(
    first: Option<&str>,
    count: usize,
    operation: impl Fn(usize) -> String,
) -> History {
    let (begins, ends_of_all): (Vec<String>, Vec<String>) = (1..=count)
        .map(|client| event_lines(&format!("{client} {}", operation(client))).into())
        .unzip();
    let first = first.into_iter().flat_map(|first| event_lines(&format!("0 {first}")));
    history_from_lines(&first.chain(begins).chain(ends_of_all).collect::<Vec<_>>())
}

/// Returns a step budget that suffices for a few operations, but not for [`MANY_OPS`].
fn small_budget_options() -> linear::Options {
    let register = linear::Options::register();
    linear::Options { steps_max: 5, uses_special_cases: false, ..register }
}

const MANY_OPS: usize = 30;

#[test]
fn read_only_operations_cost_no_steps() {
    let cases = [
        ("pn-counter", "add 2", "read nil -> 2"),
        ("set", "add 1", "contains 1 -> [1 true]"),
        ("fifo", "enqueue 1", "peek nil -> 1"),
        ("mutex", "acquire nil", "try-acquire nil -> false"),
        ("owner-mutex", "acquire nil", "try-acquire nil -> false"),
        ("reentrant", "acquire nil", "try-acquire nil -> false"),
        ("kv", "put [:k \"a\"]", "get [:k nil] -> [:k \"a\"]"),
        ("kv-delete", "put [:k 1]", "get [:k nil] -> [:k 1]"),
        ("multi-register", "write [[:x 1]]", "read [[:x nil]] -> [[:x 1]]"),
        ("txn-map", "txn [[:w :x 1]]", "txn [[:r :x nil]] -> [[:r :x 1]]"),
        ("etcd-kv", "put [:k 1] -> [[:k 1] 2]", "get :k -> [:k [1 2 2 1 2]]"),
        (
            "etcd-kv",
            "put [:k 1] -> [[:k 1] 2]",
            "txn [[] [[:get :k]] []] -> [[[] [[:get :k]] []] [true 2 [[1 2 2 1]]]]",
        ),
    ];
    for (name, first, look) in cases {
        let spec = linear::find_spec(name).expect("a specification");
        let outcome = spec.check(
            &concurrent_history(Some(first), MANY_OPS, |_| look.to_owned()),
            &small_budget_options(),
        );
        assert_eq!(outcome.verdict, Verdict::Held, "{name}: {:?}", outcome.reason);
    }
}

#[test]
fn independent_operations_are_checked_separately() {
    type OpFormatter = fn(usize) -> String;
    let cases: [(&str, OpFormatter); 4] = [
        ("set", |at| format!("add {at}")),
        ("id-gen", |at| format!("next nil -> {at}")),
        ("multi-register", |at| format!("write [[{at} 1]]")),
        ("txn-map", |at| format!("txn [[:w {at} 1]]")),
    ];
    for (name, touch) in cases {
        let spec = linear::find_spec(name).expect("a specification");
        let outcome =
            spec.check(&concurrent_history(None, MANY_OPS, touch), &small_budget_options());
        assert_eq!(outcome.verdict, Verdict::Held, "{name}: {:?}", outcome.reason);
    }
}

/// The report includes the object's state at the point where no operation could follow.
#[test]
fn object_state_is_reported() {
    let cases: &[(&str, &[&str], &str)] = &[
        ("pn-counter", &["0 add 2", "0 read nil -> 3"], "2"),
        ("set", &["0 add 1", "0 contains 1 -> [1 false]"], "#{1}"),
        ("fifo", &["0 enqueue 1", "0 enqueue 2", "0 dequeue nil -> 2"], "[1 2]"),
        ("id-gen", &["0 next nil -> 7", "0 next nil -> 7"], "#{7}"),
        ("tso", &["0 ts nil -> 5", "0 ts nil -> 3"], "last timestamp 5"),
        ("mutex", &["0 acquire nil", "1 acquire nil"], "taken"),
        ("owner-mutex", &["0 acquire nil", "1 release nil"], "held by client 0"),
        ("reentrant", &["0 acquire nil", "1 release nil"], "held by client 0, 1 time"),
        ("kv", &["0 put [:k \"a\"]", "0 get [:k nil] -> [:k \"b\"]"], "\"a\""),
        ("kv-delete", &["0 put [:k 1]", "0 get [:k nil] -> [:k 2]"], "1"),
        ("multi-register", &["0 write [[:x 1]]", "0 read [[:x nil]] -> [[:x 2]]"], "{:x 1}"),
        ("txn-map", &["0 txn [[:w :x 1]]", "0 txn [[:r :x nil]] -> [[:r :x 2]]"], "{:x 1}"),
        (
            "etcd-kv",
            &["0 put [:k 1]", "0 get :k -> [:k [2 2 2 1 2]]"],
            "{:k [1 2 2 1]} at revision 2",
        ),
    ];
    let options = linear::Options { uses_special_cases: false, ..linear::Options::register() };
    for &(name, operations, state) in cases {
        let spec = linear::find_spec(name).expect("a specification");
        let outcome = spec.check(&sequential_history(operations), &options);
        let title = outcome.anomalies.first().map_or("", |anomaly| &anomaly.title);
        assert!(
            title.ends_with(&format!("after all other operations the state is {state}")),
            "{name}: {title}"
        );
    }
}

/// etcd deletes a half-open range, which excludes the second key.
#[test]
fn deleted_range_is_half_open() {
    let spec = linear::find_spec("etcd-kv").expect("a specification");
    let verdict = |found: &str| {
        let get = format!("0 get {found}");
        let operations = [
            "0 put [1 :a] -> [[1 :a] 2]",
            "0 put [2 :b] -> [[2 :b] 3]",
            "0 put [3 :c] -> [[3 :c] 4]",
            "0 delete [2 3] -> [[2 3] [1 5]]",
            &get,
        ];
        spec.check(&sequential_history(&operations), &linear::Options::register()).verdict
    };
    for kept in ["1 -> [1 [:a 2 2 1 5]]", "3 -> [3 [:c 4 4 1 5]]", "2 -> [2 [nil 0 0 0 5]]"] {
        assert_eq!(verdict(kept), Verdict::Held, "{kept}");
    }
    assert_eq!(verdict("2 -> [2 [:b 3 3 1 5]]"), Verdict::Broken);
}

/// If two reads contradict each other, the first of the longest reads determines the order.
#[test]
fn no_edges_are_inferred_from_an_inconsistent_order() {
    // The first transaction saw the second's append to z, yet appended to y before it. The order of
    // their appends to x is unknown.
    let (_, outcome) = check_history(
        None,
        sequential_history(&[
            "0 txn [[:append :x 1] [:append :y 3]]",
            "1 txn [[:append :x 2] [:append :y 1] [:r :z nil]] \
             -> [[:append :x 2] [:append :y 1] [:r :z [1]]]",
            "4 txn [[:append :x 3] [:append :y 2] [:append :z 1]]",
            "2 txn [[:r :x nil] [:r :y nil]] -> [[:r :x [1 2]] [:r :y [1 2]]]",
            "2 txn [[:r :x nil] [:r :y nil]] -> [[:r :x [1 3]] [:r :y [1 3]]]",
        ]),
        CheckSettings::standard(),
    );
    let circle = outcome.anomalies.iter().find(|anomaly| anomaly.class.name == "G1c");
    let circle = circle.expect("a circle");
    let title = "T1 and T2 have a cyclic dependency on each other's appends";
    assert_eq!(circle.title, title);
    let text = outcome.explain();
    assert!(
        text.contains("T1 must come before T2: T2 appended 2 to key :y after T1's 1"),
        "{text}"
    );
}

#[test]
fn lost_updates_are_detected_despite_an_inconsistent_order() {
    let operations = [
        "0 txn [[:append :x 1]]",
        "1 txn [[:append :x 2]]",
        "2 txn [[:r :x nil]] -> [[:r :x [1 2]]]",
        "1 txn [[:append :x 3]]",
        "4 txn [[:r :x nil] [:append :x 4]] -> [[:r :x [1 3]] [:append :x 4]]",
        "5 txn [[:r :x nil] [:append :x 5]] -> [[:r :x [1 3]] [:append :x 5]]",
    ];
    let (_, outcome) =
        check_history(None, sequential_history(&operations), CheckSettings::standard());
    let classes: Vec<&str> = outcome.anomalies.iter().map(|found| found.class.name).collect();
    assert_eq!(classes, ["incompatible-order", "incompatible-order", "lost-update"]);
}

#[test]
fn abandoned_search_reports_its_depth() {
    let lines = [
        "0 invoke write 1",
        "1 invoke write 2",
        "0 ok write 1",
        "1 ok write 2",
        "0 invoke read nil",
        "0 ok read 1",
        "0 invoke read nil",
        "0 ok read 2",
    ];
    let deepest = |steps_max: u64| {
        let register = linear::Options::register();
        let options = linear::Options { steps_max, uses_special_cases: false, ..register };
        let reason =
            linear::check(&parse_history(&lines), &options).reason.expect("it is given up");
        reason.numbers.iter().find(|(name, _)| *name == "deepest_op").map(|&(_, index)| index)
    };
    // Until the search has backtracked, it has no deepest attempt to report.
    assert_eq!([1, 2].map(deepest), [None, Some(3)]);
}

/// An operation with an unknown outcome may take effect after all later operations of its process.
#[test]
fn process_order_applies_only_to_completed_operations() {
    let lines = [
        "0 invoke txn [[:w :x 1]]",
        "0 info txn [[:w :x 1]]",
        "0 invoke txn [[:w :x 2]]",
        "0 ok txn [[:w :x 2]]",
        "1 invoke txn [[:r :x nil]]",
        "1 ok txn [[:r :x 2]]",
        "1 invoke txn [[:r :x nil]]",
        "1 ok txn [[:r :x 1]]",
    ];
    let verdict = |lines: &[&str]| {
        let registers =
            Registers { sequential_keys: true, wfr_keys: false, ..Registers::standard() };
        let reading = CheckSettings { registers, ..CheckSettings::standard() };
        check_history(None, parse_history(lines), reading).0
    };
    // A process that continues after an unknown outcome is reported as a separate problem.
    assert_eq!(verdict(&lines), "rw-register unknown");
    let ended = lines.map(|line| line.replace("info", "ok"));
    assert_eq!(
        verdict(&ended.each_ref().map(String::as_str)),
        "rw-register broken cyclic-versions"
    );
}

/// If a transaction reads one version and writes another, their order follows without any
/// assumption.
#[test]
fn certain_order_is_explained_without_an_assumption() {
    let lines = [
        "0 invoke txn [[:r :x nil] [:w :x 2]]",
        "1 invoke txn [[:r :x nil] [:w :x 1]]",
        "0 ok txn [[:r :x 1] [:w :x 2]]",
        "1 ok txn [[:r :x 2] [:w :x 1]]",
    ];
    let (_, outcome) = check_history(None, parse_history(&lines), CheckSettings::standard());
    let circle = outcome.anomalies.iter().find(|found| found.class.name == "cyclic-versions");
    let title = "versions 1, 2 of key :x have a cyclic order";
    assert_eq!(circle.map(|found| &*found.title), Some(title));
}

/// A client's read of a counter may omit its own add if that add has an unknown outcome.
#[test]
fn session_must_see_only_its_acknowledged_adds() {
    let lines = ["0 invoke add 5", "0 ok add 5", "0 invoke read nil", "0 ok read 0"];
    let says = |lines: &[&str]| {
        check_history(Some("g-counter"), parse_history(lines), CheckSettings::standard()).0
    };
    assert_eq!(says(&lines), "g-counter broken non-monotonic-read");
    let lost = lines.map(|line| line.replace("ok add", "info add"));
    // A process that continues after an unknown outcome is reported as a separate problem.
    assert_eq!(says(&lost.each_ref().map(String::as_str)), "g-counter unknown");
}

/// A string counts toward the memory budget once, however many strings share it as a prefix.
#[test]
fn appends_are_charged_only_for_the_added_text() {
    let piece = "a".repeat(1000);
    let appends: Vec<String> = (0..100).map(|_| format!("0 append [:k {piece:?}]")).collect();
    let history = sequential_history(&appends.iter().map(String::as_str).collect::<Vec<_>>());
    let spec = linear::find_spec("kv").expect("a specification");
    let verdict = |memo_bytes_max: usize| {
        let usual = linear::Options::register();
        let options = linear::Options { memo_bytes_max, uses_special_cases: false, ..usual };
        spec.check(&history, &options).verdict
    };
    assert_eq!([1 << 16, 1 << 18].map(verdict), [Verdict::Unknown, Verdict::Held]);
}

#[test]
fn mutual_polls_are_explained() {
    let lines = [
        "0 invoke txn [[:send :a 1] [:poll]]",
        "1 invoke txn [[:send :b 2] [:poll]]",
        "0 ok txn [[:send :a [0 1]] [:poll {:b [[0 2]]}]]",
        "1 ok txn [[:send :b [0 2]] [:poll {:a [[0 1]]}]]",
    ];
    let (said, outcome) = check_history(None, parse_history(&lines), CheckSettings::standard());
    assert_eq!(said, "kafka broken G1c");
    let title =
        "T1 to T2 form a cycle: each polled or appended after a message from the previous one";
    assert_eq!(outcome.anomalies[0].title, title);
}

#[test]
fn nil_cannot_be_enqueued() {
    let (said, outcome) = check_history(
        None,
        sequential_history(&["0 enqueue nil", "0 dequeue nil"]),
        CheckSettings::standard(),
    );
    assert_eq!((&*said, &*outcome.problems[0].hint), ("fifo unknown", "nil cannot be enqueued"));
}

#[test]
fn wrong_store_model_hints_at_the_right_one() {
    let operations = ["0 put [:k \"a\"]", "0 get [:j nil]"];
    let (said, outcome) =
        check_history(Some("kv"), sequential_history(&operations), CheckSettings::standard());
    assert_eq!(said, "kv unknown");
    assert!(outcome.problems[0].hint.contains("kv-delete"), "{:?}", outcome.problems);
}

/// Lock names are not fencing tokens, regardless of the order in which the locks are released.
#[test]
fn lock_names_may_be_numbers() {
    let operations = ["0 acquire 1", "0 acquire 2", "0 release 1", "0 release 2"];
    assert_eq!(
        check_history(None, sequential_history(&operations), CheckSettings::standard()).0,
        "owner-mutex held"
    );
}

/// Either of two values may have been dequeued, so the report names neither.
#[test]
fn unknown_dequeue_leaves_the_remaining_value_unnamed() {
    let history =
        sequential_history(&["0 enqueue 1", "0 enqueue 2", "0 enqueue 3", "1 dequeue nil -> 3"]);
    let title = |history: &History| {
        let outcome = linear::check_spec(&specs::Fifo, history, &linear::Options::register());
        outcome.anomalies[0].title.clone()
    };
    assert!(title(&history).ends_with("which was enqueued earlier"));
    let mut unknown = history.clone();
    let dequeue = Event::new(Kind::Invoke, Process::Client(2), "dequeue", Value::Nil);
    unknown.events.insert(0, dequeue);
    let said = title(&History::new(unknown.events));
    assert_eq!(said, "client 1 dequeued 3 ahead of a value that was enqueued earlier");
}
