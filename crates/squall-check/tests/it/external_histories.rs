//! Small histories that follow other tools' conventions, each checked with the matching checker.

use squall_check::checkers::{self, CheckSettings};
use squall_check::linear::NilRead;
use squall_check::{Outcome, Verdict};
use squall_history::{Event, History, Kind, Process, Value, to_name};

/// Parses events such as `0 ok read 1`. A `!` after the function, as in `read!`, marks the final
/// phase.
pub(crate) fn parse_history(lines: &[&str]) -> History {
    let event = |line: &&str| {
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        let [process, kind, f, value] = words[..] else { panic!("{line}") };
        let process = Process::Client(process.parse().expect("a number"));
        let kind = Kind::parse(kind).expect("a kind");
        let value = Value::from_edn(value).expect("a value");
        let mut event = Event::new(kind, process, to_name(f.trim_end_matches('!')), value);
        event.is_final = f.ends_with('!');
        event
    };
    History::new(lines.iter().map(event))
}

/// Returns a summary of the chosen checker, the verdict and the most severe anomaly class, along
/// with the outcome.
pub(crate) fn check_history(
    model: Option<&str>,
    mut history: History,
    reading: CheckSettings,
) -> (String, Outcome) {
    let checker = model.map_or_else(|| checkers::guess(&history), checkers::find);
    let checker = checker.expect("a checker");
    checker.normalize(&mut history);
    let outcome = checker.check_history(&history, &reading.infer_from(&history));
    let found = outcome.anomalies.first().map_or("", |anomaly| anomaly.class.name);
    (format!("{} {} {found}", checker.name, outcome.verdict.as_str()).trim().to_owned(), outcome)
}

fn check_lines(lines: &[&str]) -> String {
    check_history(None, parse_history(lines), CheckSettings::standard()).0
}

fn check_lines_with_model(model: &str, lines: &[&str]) -> String {
    check_history(Some(model), parse_history(lines), CheckSettings::standard()).0
}

#[test]
fn pending_add_may_take_effect_between_final_reads() {
    let lines = [
        "0 invoke add 7",
        "1 invoke read! nil",
        "1 ok read! []",
        "0 ok add 7",
        "1 invoke read! nil",
        "1 ok read! [7]",
    ];
    assert_eq!(check_lines(&lines), "set-full held");
    // If the add was acknowledged earlier, the first read must contain the element.
    let [add, read, found, added, rest @ ..] = lines;
    let lost = [&[add, added, read, found][..], &rest].concat();
    assert_eq!(check_lines(&lost), "set-full broken not-converged");
    // An add abandoned before the final phase takes effect by then or never.
    let given_up = [&[add, "0 info add 7", read, found][..], &rest].concat();
    assert_eq!(check_lines(&given_up), "set-full broken not-converged");
}

#[test]
fn echo_may_be_bare_or_wrapped_in_a_body() {
    assert_eq!(check_lines(&["0 invoke echo \"hi\"", "0 ok echo \"hi\""]), "echo held");
    assert_eq!(check_lines(&["0 invoke echo \"hi\"", "0 ok echo {\"echo\" \"hi\"}"]), "echo held");
    let other = check_lines(&["0 invoke echo \"hi\"", "0 ok echo \"ho\""]);
    assert_eq!(other, "echo broken request-mismatch");
}

#[test]
fn the_name_of_a_lock_may_be_a_number() {
    let twice = |name: i64, tokens: [i64; 2]| -> Vec<String> {
        let hold = |(client, token): (usize, i64)| {
            [
                format!("{client} invoke acquire {name}"),
                format!("{client} ok acquire {token}"),
                format!("{client} invoke release {name}"),
                format!("{client} ok release {name}"),
            ]
        };
        (0..).zip(tokens).flat_map(hold).collect()
    };
    let says = |lines: Vec<String>, model: Option<&str>| {
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        check_history(model, parse_history(&lines), CheckSettings::standard()).0
    };
    assert_eq!(says(twice(5, [5, 6]), None), "fenced held");
    assert_eq!(says(twice(5, [5, 3]), None), "fenced broken token-not-increasing");
    // Responses that only repeat the lock's name are not tokens, unless the user selects the fenced
    // model.
    assert_eq!(says(twice(1, [1, 1]), None), "owner-mutex held");
    let asked = says(twice(1, [1, 1]), Some("fenced"));
    assert_eq!(asked, "fenced broken token-not-increasing");
}

#[test]
fn writes_with_a_token_belong_to_the_lock() {
    let lines = |names: [&str; 2]| -> Vec<String> {
        let [one, other] = names;
        [
            format!("0 invoke acquire \"{one}\""),
            "0 ok acquire 1".to_owned(),
            format!("0 invoke release \"{one}\""),
            format!("0 ok release \"{one}\""),
            format!("1 invoke acquire \"{other}\""),
            "1 ok acquire 2".to_owned(),
            "1 invoke write [2 \"b\"]".to_owned(),
            "1 ok write [2 \"b\"]".to_owned(),
            "0 invoke write [1 \"a\"]".to_owned(),
            "0 ok write [1 \"a\"]".to_owned(),
        ]
        .into()
    };
    let says =
        |lines: Vec<String>| check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(says(lines(["L", "L"])), "fenced broken stale-write-accepted");
    // The token could belong to either of two locks.
    assert_eq!(says(lines(["L", "M"])), "fenced unknown");
    let named = |line: String| line.replace("[2 \"b\"]", "[\"M\" [2 \"b\"]]");
    let named = |line: String| named(line).replace("[1 \"a\"]", "[\"L\" [1 \"a\"]]");
    assert_eq!(says(lines(["L", "M"]).into_iter().map(named).collect()), "fenced held");
}

/// Matches etcd's `applyCompare`: "Always fail if comparing a value on a key/keys that doesn't
/// exist".
#[test]
fn value_comparison_on_a_missing_key_fails() {
    let asked = r#"[["value" "!=" "k" "a"]] [["put" "k" "b"]] []"#;
    let answered = |answer: &str| {
        let lines = [format!("0 invoke txn [{asked}]"), format!("0 ok txn [[{asked}] {answer}]")];
        check_lines_with_model("etcd-kv", &[&lines[0], &lines[1]])
    };
    assert_eq!(answered("[false 1 []]"), "etcd-kv held");
    assert_eq!(answered("[true 2 [nil]]"), "etcd-kv broken not-linearizable");
}

#[test]
fn counter_read_cannot_include_a_future_add() {
    let lines = ["1 invoke read! nil", "1 ok read! 5", "0 invoke add 5", "0 ok add 5"];
    assert_eq!(check_lines(&lines), "counter broken counter-out-of-bounds");
}

#[test]
fn duplicate_set_element_is_detected() {
    let lines = ["0 invoke add 1", "0 ok add 1", "1 invoke read nil", "1 ok read [1 1]"];
    assert_eq!(check_lines_with_model("set", &lines), "set unknown");
    assert_eq!(check_lines(&lines), "set-full broken duplicated");
}

#[test]
fn keys_are_detected_in_alternative_read_formats() {
    let write = ["0 invoke write [\"x\" 1]", "0 ok write [\"x\" 1]"];
    let other = ["0 invoke write [\"y\" 2]", "0 ok write [\"y\" 2]"];
    let reads = [
        ["1 invoke read \"x\"", "1 ok read [\"x\" 1]"],
        ["1 invoke read \"x\"", "1 ok read 1"],
        ["1 invoke read [\"x\" nil]", "1 ok read 1"],
        ["1 invoke read [\"x\" nil]", "1 ok read [\"x\" 1]"],
    ];
    for read in reads {
        assert_eq!(check_lines(&[write, other, read].concat()), "register held", "{read:?}");
        let stale = [write, ["0 invoke write [\"x\" 3]", "0 ok write [\"x\" 3]"], read].concat();
        assert!(check_lines(&stale).starts_with("register broken"), "{read:?}");
    }
    // If no read names a key, the pairs are plain values.
    let values = ["0 invoke write [1 2]", "0 ok write [1 2]", "1 invoke read nil", "1 ok read 1"];
    assert_eq!(check_lines(&values), "register broken thin-air-read");
}

/// JSON object keys are always strings.
#[test]
fn numeric_log_keys_may_be_returned_as_strings() {
    let lines = |key: &str| {
        [
            format!("0 invoke send [[\"send\" {key} 5]]"),
            format!("0 ok send [[\"send\" {key} [0 5]]]"),
            "1 invoke poll [[\"poll\"]]".to_owned(),
            "1 ok poll [[\"poll\" {\"0\" [[0 5]]}]]".to_owned(),
        ]
    };
    for key in ["0", "\"0\""] {
        let (_, outcome) = check_history(
            None,
            parse_history(&lines(key).each_ref().map(String::as_str)),
            CheckSettings::standard(),
        );
        assert_eq!(outcome.anomalies, [], "{key}");
    }
}

#[test]
fn nil_read_after_a_write_gets_a_note() {
    let write = ["0 invoke write 1", "0 ok write 1", "0 invoke read nil", "0 ok read 1"];
    let lines = [&write[..], &["1 invoke read nil", "1 ok read nil"]].concat();
    let note = |lines: &[&str], reading| {
        let (said, outcome) = check_history(None, parse_history(lines), reading);
        (said, outcome.result.get("note").is_some())
    };
    assert_eq!(note(&lines, CheckSettings::standard()), ("register held".to_owned(), true));
    // A read that starts before the write may return nil.
    let begun = [&["1 invoke read nil"], &write[..], &["1 ok read nil"]].concat();
    assert_eq!(note(&begun, CheckSettings::standard()), ("register held".to_owned(), false));
    let strict = CheckSettings { nil_read: NilRead::Initial, ..CheckSettings::standard() };
    assert_eq!(note(&lines, strict).0, "register broken not-linearizable");
}

/// Strict serializability makes each key linearizable, so an overwritten value cannot be read
/// again.
#[test]
fn real_time_orders_the_versions_of_registers() {
    let txn = |client: usize, steps: &str, done: &str| {
        [format!("{client} invoke txn {steps}"), format!("{client} ok txn {done}")]
    };
    let stale: Vec<String> = [
        txn(0, "[[:w :x 1]]", "[[:w :x 1]]"),
        txn(1, "[[:w :x 2]]", "[[:w :x 2]]"),
        txn(2, "[[:r :x nil]]", "[[:r :x 1]]"),
    ]
    .concat();
    let stale: Vec<&str> = stale.iter().map(String::as_str).collect();
    let (said, outcome) = check_history(None, parse_history(&stale), CheckSettings::standard());
    assert_eq!(said, "rw-register broken cyclic-versions");
    let not = outcome.result.get("not").expect("what is ruled out").to_edn();
    assert_eq!(not, "#{:strict-serializable}");
    // A model without real-time order allows the stale read.
    let model = squall_check::consistency::Model::from_name("serializable");
    let reading =
        CheckSettings { models: model.into_iter().collect(), ..CheckSettings::standard() };
    assert_eq!(check_history(None, parse_history(&stale), reading).0, "rw-register held");
}

/// A client retries a failed append in a transaction with another append.
#[test]
fn failed_append_may_be_retried_after_another() {
    let refused = ["0 invoke txn [[:append :k 5]]", "0 fail txn [[:append :k 5]]"];
    let repeated = [
        "0 invoke txn [[:append :k 6] [:append :k 5]]",
        "0 ok txn [[:append :k 6] [:append :k 5]]",
    ];
    let read =
        |list: &str| ["1 invoke txn [[:r :k]]".to_owned(), format!("1 ok txn [[:r :k {list}]]")];
    let says = |list: &str| {
        let read = read(list);
        check_lines(&[&refused[..], &repeated, &[&read[0], &read[1]]].concat())
    };
    assert_eq!(says("[6 5]"), "list-append held");
    assert_eq!(says("[5 6]"), "list-append broken incompatible-order");
}

/// A register is recognized under any of the common names for reads and writes.
#[test]
fn register_function_aliases_are_recognised() {
    for (write, read) in [("w", "r"), ("set", "get"), ("put", "get"), ("Write", "Read")] {
        for model in [None, Some("register")] {
            let judge = |found: i64| {
                let (first, second) = (format!("0 invoke {write} 7"), format!("0 ok {write} 7"));
                let (asked, said) =
                    (format!("1 invoke {read} nil"), format!("1 ok {read} {found}"));
                check_history(
                    model,
                    parse_history(&[&first, &second, &asked, &said]),
                    CheckSettings::standard(),
                )
                .0
            };
            assert_eq!(judge(7), "register held", "{write}");
            assert_eq!(judge(8), "register broken thin-air-read", "{write}");
        }
    }
    // A register that is given scalars never returns a collection.
    let set = parse_history(&["0 invoke set 7", "0 ok set 7", "1 invoke get nil", "1 ok get [7]"]);
    assert!(checkers::guess(&set).is_none());
}

#[test]
fn a_store_without_any_key_has_one_value() {
    let lines = |found: &str| {
        let found = format!("1 ok get {found}");
        let lines = ["0 invoke put 7", "0 ok put nil", "0 invoke delete nil", "0 ok delete true"];
        check_lines(&[&lines[..], &["1 invoke get nil", &found]].concat())
    };
    assert_eq!(lines("nil"), "kv-delete held");
    assert_eq!(lines("7"), "kv-delete broken not-linearizable");
}

/// Redis responds to an append with the new length.
#[test]
fn append_may_return_a_length() {
    for (asked, said) in [("[\"x\" \"a\"]", "1"), ("[\"x\" \"a\"]", "[\"x\" 1]"), ("\"a\"", "1")] {
        let (asked, said) = (format!("0 invoke append {asked}"), format!("0 ok append {said}"));
        let key = if asked.contains('x') { "\"x\"" } else { "nil" };
        let read = format!("0 invoke get {key}");
        assert_eq!(check_lines(&[&asked, &said, &read, "0 ok get \"a\""]), "kv held", "{said}");
        assert_eq!(
            check_lines(&[&asked, &said, &read, "0 ok get \"\""]),
            "kv broken not-linearizable"
        );
    }
}

#[test]
fn lengths_in_transactions_are_distinguished_from_mismatches() {
    let judge = |answers: [i64; 2], read: &str| {
        let [first, second] = answers.map(|answer| format!("0 ok txn [[:append :x {answer}]]"));
        let read = format!("1 ok txn [[:r :x {read}]]");
        let lines = [
            "0 invoke txn [[:append :x 7]]",
            &first,
            "0 invoke txn [[:append :x 9]]",
            &second,
            "1 invoke txn [[:r :x nil]]",
            &read,
        ];
        let mut history = parse_history(&lines);
        let checker = checkers::find("list-append").expect("a checker");
        let has_lengths = checker.restore_arguments(&mut history);
        (has_lengths, check_history(None, history, CheckSettings::standard()).1.verdict)
    };
    assert_eq!(judge([1, 2], "[7 9]"), (true, Verdict::Held));
    assert_eq!(judge([7, 9], "[7 9]"), (false, Verdict::Held));
    // The responses are not lengths, or no read confirms that they are.
    assert_eq!(judge([1, 3], "[7 9]"), (false, Verdict::Broken));
    assert_eq!(judge([1, 2], "nil"), (false, Verdict::Broken));
}

/// Formats successful operations as event lines, given each one's function, argument and result.
fn format_calls(all: &[(&str, &str, &str)]) -> Vec<String> {
    let lines = all
        .iter()
        .flat_map(|(f, asked, said)| [format!("0 invoke {f} {asked}"), format!("0 ok {f} {said}")]);
    lines.collect()
}

fn check_calls(model: Option<&str>, all: &[(&str, &str, &str)]) -> String {
    let lines = format_calls(all);
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    check_history(model, parse_history(&lines), CheckSettings::standard()).0
}

#[test]
fn unknown_functions_are_not_silently_ignored() {
    for (model, all) in [
        ("set-full", &[("add", "1", "1"), ("insert", "2", "2"), ("read!", "nil", "[1]")][..]),
        ("set-full", &[("add", "2", "2"), ("remove", "2", "2"), ("read!", "nil", "[]")]),
        ("echo", &[("echo", "\"a\"", "\"a\""), ("shout", "\"x\"", "\"y\"")]),
        ("unique-ids", &[("generate", "nil", "1"), ("create", "nil", "1")]),
        ("counter", &[("increment", "1", "1"), ("read!", "nil", "1")]),
        ("owner-mutex", &[("acquire", "nil", "nil"), ("unlock", "nil", "nil")]),
    ] {
        assert_eq!(check_calls(Some(model), all), format!("{model} unknown"), "{all:?}");
    }
    // A duplicate ID is a violation regardless of what the unrecognized operations did.
    let twice = [("generate", "nil", "1"), ("create", "nil", "7"), ("generate", "nil", "1")];
    assert_eq!(check_calls(Some("unique-ids"), &twice), "unique-ids broken duplicate-id");
}

#[test]
fn unparsable_amount_gives_unknown() {
    assert_eq!(
        check_calls(None, &[("add", "\"5\"", "\"5\""), ("read!", "nil", "5")]),
        "counter unknown"
    );
}

#[test]
fn missing_key_error_after_a_put_is_a_lost_write() {
    for error in ["key-does-not-exist", "20", "[20 \"not found\"]"] {
        let lines = ["0 invoke put [\"x\" 1]", "0 ok put [\"x\" 1]", "1 invoke get [\"x\" nil]"];
        let mut history = parse_history(&[&lines[..], &["1 fail get [\"x\" nil]"]].concat());
        let last = history.events.last_mut().expect("an event");
        last.error = Some(Value::from_edn(error).expect("EDN"));
        let (said, _) = check_history(None, history, CheckSettings::standard());
        assert!(said.starts_with("kv-delete broken"), "{error}: {said}");
    }
}

#[test]
fn server_result_is_not_a_request_mismatch() {
    for (all, said) in [
        (
            &[("add", "\"a\"", "1"), ("add", "\"b\"", "0"), ("read!", "nil", "[\"a\" \"b\"]")][..],
            "set-full held",
        ),
        (
            &[("enqueue", "\"a\"", "1"), ("enqueue", "\"b\"", "2"), ("dequeue", "nil", "\"a\"")],
            "fifo held",
        ),
        (&[("add", "1", "true"), ("add", "1", "false"), ("read!", "nil", "[1]")], "set-full held"),
        (
            &[("read", "nil", "{0 1}"), ("transfer", "nil", "false"), ("read", "nil", "{0 1}")],
            "bank held",
        ),
        // A numeric response could be a different element.
        (&[("add", "1", "2"), ("read!", "nil", "[1]")], "set-full broken request-mismatch"),
    ] {
        assert_eq!(check_calls(None, all), said, "{all:?}");
    }
    let tried =
        ["0 invoke acquire nil", "0 ok acquire true", "1 invoke acquire nil", "1 ok acquire false"];
    assert_eq!(check_lines_with_model("owner-mutex", &tried), "owner-mutex held");
}

#[test]
fn nil_get_means_the_same_with_and_without_keys() {
    let bare = [("put", "7", "nil"), ("get", "nil", "nil")];
    assert_eq!(check_calls(None, &bare), "kv-delete broken not-linearizable");
    let keyed = [("put", "[\"x\" 7]", "nil"), ("get", "[\"x\" nil]", "nil")];
    assert_eq!(check_calls(None, &keyed), "kv-delete broken not-linearizable");
    let before = [("get", "nil", "nil"), ("put", "7", "nil"), ("get", "nil", "7")];
    assert_eq!(check_calls(None, &before), "kv-delete held");
}

#[test]
fn unknown_bank_function_may_change_the_total() {
    let all = [("read", "nil", "{0 5 1 5}"), ("deposit", "3", "3"), ("read", "nil", "{0 5 1 8}")];
    assert_eq!(check_calls(Some("bank"), &all), "bank unknown");
    assert_eq!(check_calls(Some("bank"), &[all[0], all[2]]), "bank broken wrong-total");
}

#[test]
fn violation_of_a_stricter_guarantee_is_noted() {
    let stricter = |all: &[(&str, &str, &str)]| {
        let lines = format_calls(all);
        let mut history = parse_history(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        let checker = checkers::guess(&history).expect("a checker");
        checker.normalize(&mut history);
        let reading = CheckSettings::standard().infer_from(&history);
        let verdict = checker.check_history(&history, &reading).verdict;
        checker.find_stricter_rejecting_checker(&history, &reading, verdict).map(|it| it.name)
    };
    let late = [("add", "1", "1"), ("read", "nil", "[]"), ("read", "nil", "[1]")];
    assert_eq!(stricter(&late), Some("set"));
    assert_eq!(stricter(&[late[0], late[2]]), None);
    let late = [("add", "1", "1"), ("read", "nil", "0"), ("read!", "nil", "1")];
    assert_eq!(stricter(&late), Some("pn-counter"));
}

#[test]
fn request_is_shown_if_the_response_adds_nothing() {
    let all = [("write", "1", "1"), ("cas", "[2 3]", "true"), ("read", "nil", "3")];
    let lines = format_calls(&all);
    let (_, outcome) = check_history(
        None,
        parse_history(&lines.iter().map(String::as_str).collect::<Vec<_>>()),
        CheckSettings::standard(),
    );
    let texts: Vec<&str> = outcome.anomalies[0].ops.iter().map(|op| op.text.as_str()).collect();
    assert!(texts.contains(&"cas [2 3]"), "{texts:?}");
}

/// A `false` response to an `add` means that the element was either rejected or already present.
#[test]
fn add_returning_false_may_or_may_not_be_present() {
    for found in ["[]", "[1]"] {
        let all = [("add", "1", "false"), ("add", "2", "2"), ("read!", "nil", found)];
        assert!(check_calls(None, &all).starts_with("set-full broken"), "{found}");
        let found = found.replace(']', " 2]");
        let all = [("add", "1", "false"), ("add", "2", "2"), ("read!", "nil", &found)];
        assert_eq!(check_calls(None, &all), "set-full held", "{found}");
    }
}

#[test]
fn common_lock_refusals_are_recognised() {
    for no in ["\"busy\"", "\"DENIED\"", "false", "\"false\"", "nil"] {
        let lines = ["0 invoke acquire \"L\"", "0 ok acquire \"OK\"", "1 invoke acquire \"L\""];
        let refused = format!("1 ok acquire {no}");
        assert_eq!(check_lines(&[&lines[..], &[&refused]].concat()), "owner-mutex held", "{no}");
        let got = "1 ok acquire \"OK\"";
        let found = check_lines(&[&lines[..], &[got]].concat());
        assert_eq!(found, "owner-mutex broken mutual-exclusion");
    }
    let cas = |answer: &str| {
        let second = format!("0 ok cas {answer}");
        let lines = ["0 invoke write 5", "0 ok write 5", "0 invoke cas [5 6]", "0 ok cas \"OK\""];
        let lines = [&lines[..], &["0 invoke cas [5 7]", &second]].concat();
        check_lines(&[&lines[..], &["0 invoke read nil", "0 ok read 6"]].concat())
    };
    assert_eq!(cas("nil"), "register held");
    assert_eq!(cas("\"OK\""), "register broken double-cas");
}

#[test]
fn total_or_length_is_not_a_request_mismatch() {
    let sum = [("add", "3", "3"), ("add", "4", "7"), ("read!", "nil", "7")];
    assert_eq!(check_calls(None, &sum), "counter held");
    let lengths = [("enqueue", "10", "1"), ("enqueue", "20", "2"), ("dequeue", "nil", "10")];
    assert_eq!(check_calls(None, &lengths), "fifo held");
    assert_eq!(
        check_calls(None, &[lengths[0], lengths[1], ("dequeue", "nil", "20")]),
        "fifo broken order"
    );
    // The response is too large to be the queue's length.
    let other = [("enqueue", "10", "20"), ("dequeue", "nil", "10")];
    assert_eq!(check_calls(None, &other), "fifo broken request-mismatch");
}

#[test]
fn response_may_omit_the_argument() {
    let all = [("add", "1", "1"), ("contains", "1", "true"), ("remove", "1", "true")];
    let then = |answer| check_calls(None, &[&all[..], &[("contains", "1", answer)]].concat());
    assert_eq!(then("false"), "set held");
    assert_eq!(then("true"), "set broken not-linearizable");
}

#[test]
fn a_success_with_an_error_proves_nothing() {
    let lines = ["0 invoke put [\"x\" 1]", "0 ok put [\"x\" 1]", "1 invoke get [\"x\" nil]"];
    let says = |error: Option<Value>| {
        let mut history = parse_history(&[&lines[..], &["1 ok get [\"x\" nil]"]].concat());
        history.events.last_mut().expect("an event").error = error;
        check_history(Some("kv-delete"), history, CheckSettings::standard()).0
    };
    assert_eq!(says(Some("connection reset".into())), "kv-delete held");
    assert_eq!(says(Some("".into())), "kv-delete broken not-linearizable");
    assert_eq!(says(None), "kv-delete broken not-linearizable");
}

#[test]
fn common_not_found_errors_are_recognised() {
    let lines = ["0 invoke put [\"x\" 1]", "0 ok put [\"x\" 1]", "1 invoke get [\"x\" nil]"];
    let says = |error: &str| {
        let mut history = parse_history(&[&lines[..], &["1 fail get [\"x\" nil]"]].concat());
        history.events.last_mut().expect("an event").error = Some(error.into());
        check_history(None, history, CheckSettings::standard()).1.verdict
    };
    for error in ["Not Found", "no such key", "KeyError: 'x'", "404", "ErrNoKey", "redis: nil"] {
        assert_eq!(says(error), Verdict::Broken, "{error}");
    }
    for error in ["host not found", "timeout", "not the leader"] {
        assert_eq!(says(error), Verdict::Held, "{error}");
    }
}

#[test]
fn transfers_may_open_accounts() {
    let all = [
        ("read", "nil", "{:a 10}"),
        ("transfer", "{:from :a :to :b :amount 4}", "nil"),
        ("read", "nil", "{:a 6 :b 4}"),
    ];
    assert_eq!(check_calls(None, &all), "bank held");
    let other = ("read", "nil", "{:a 6 :c 4}");
    assert_eq!(check_calls(None, &[all[0], all[1], other]), "bank broken unexpected-key");
}

#[test]
fn cas_may_return_the_previous_value() {
    let all = [("write", "1", "nil"), ("cas", "[1 2]", "1"), ("read", "nil", "2")];
    assert_eq!(check_calls(None, &all), "register held");
    let refused = [("write", "1", "nil"), ("cas", "[3 2]", "1"), ("read", "nil", "1")];
    assert_eq!(check_calls(None, &refused), "register held");
    let all = [("write", "1", "nil"), ("cas", "[1 2]", "1"), ("read", "nil", "1")];
    assert!(check_calls(None, &all).starts_with("register broken"));
}
