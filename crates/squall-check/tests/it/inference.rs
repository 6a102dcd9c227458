//! Inference of the model and conventions that a history does not state, and the handling of
//! ambiguous cases.

use squall_check::checkers::{
    self, Ambiguity, CheckSettings, HistorySummary, InferredSettings, TypeMismatch,
};
use squall_check::linear::NilRead;
use squall_check::{Outcome, Verdict};
use squall_history::{History, Value, jsonl};

use crate::external_histories::parse_history;

/// Checks a history the way `squall check` does. Returns the checker and verdict, or the question
/// for the user.
pub(crate) fn check_history(mut history: History, reading: CheckSettings) -> (String, Outcome) {
    let Some(checker) = checkers::guess(&history) else {
        return ("which model?".to_owned(), Outcome::clone(&empty_outcome()));
    };
    let guessed = InferredSettings { model: true, keys: reading.is_keyed.is_none() };
    checker.normalize_with_keys(&mut history, reading.is_keyed);
    let reading = reading.infer_from(&history);
    let outcome = (checker.check)(&history, &reading);
    let said = match checker.find_ambiguity(&history, &reading, outcome.verdict, guessed) {
        Some(Ambiguity::Keys) => "which keys?".to_owned(),
        Some(Ambiguity::Names) => "which locks?".to_owned(),
        Some(Ambiguity::Answers) => "which answers?".to_owned(),
        Some(Ambiguity::Tokens) => "which tokens?".to_owned(),
        Some(Ambiguity::KeyTypes) => "which type?".to_owned(),
        Some(Ambiguity::Model(other)) => format!("{} or {other}?", checker.name),
        None => format!("{} {}", checker.name, outcome.verdict.as_str()),
    };
    (said, outcome)
}

fn empty_outcome() -> Outcome {
    let echo = checkers::find("echo").expect("a name");
    (echo.check)(&History::default(), &CheckSettings::standard())
}

fn check_lines(lines: &[&str]) -> String {
    check_history(parse_history(lines), CheckSettings::standard()).0
}

fn check_lines_keyed(is_keyed: bool, lines: &[&str]) -> String {
    check_history(
        parse_history(lines),
        CheckSettings { is_keyed: Some(is_keyed), ..CheckSettings::standard() },
    )
    .0
}

/// Checks a history whose events have a separate key field.
fn check_lines_with_key_fields(lines: &[(&str, &str)]) -> String {
    let line = |(about, value): &(&str, &str)| {
        let [process, kind, f, key] = about.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{about}");
        };
        let last = if f.ends_with('!') { ",\"final\":true" } else { "" };
        let f = f.trim_end_matches('!');
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":{key},\
             \"value\":{value}{last}}}\n"
        )
    };
    let text: String = lines.iter().map(line).collect();
    check_history(
        jsonl::read(text.as_bytes()).expect("a history").history,
        CheckSettings::standard(),
    )
    .0
}

#[test]
fn response_equal_to_its_key_is_a_value() {
    let write = |value: u8| [format!("0 invoke write [7 {value}]"), "0 ok write nil".to_owned()];
    for asked in ["[7 nil]", "7"] {
        let read = |value: u8| [format!("1 invoke read {asked}"), format!("1 ok read {value}")];
        let stale = [write(7), write(8), read(7)].concat();
        assert_eq!(check_lines(&stale.as_strs()), "register broken", "{asked}");
        let fresh = [write(8), write(7), read(7)].concat();
        assert_eq!(check_lines(&fresh.as_strs()), "register held", "{asked}");
    }
    // A delete returns a boolean, so a response that holds only the key just echoes the request.
    let deleted =
        ["0 invoke delete \"k\"", "0 ok delete \"k\"", "0 invoke get \"k\"", "0 ok get nil"];
    assert_eq!(check_lines(&deleted), "kv-delete held");
}

trait AsStrs {
    fn as_strs(&self) -> Vec<&str>;
}

impl AsStrs for Vec<String> {
    fn as_strs(&self) -> Vec<&str> {
        self.iter().map(String::as_str).collect()
    }
}

/// If only writes and compare-and-sets include a key, or only responses do, a two-element list may
/// be either a value or a key-value pair.
#[test]
fn ambiguous_pairs_prompt_only_if_the_verdict_depends_on_them() {
    let swapped = [
        "0 invoke write [3 3]",
        "0 ok write [3 3]",
        "0 invoke cas [3 [3 4]]",
        "0 ok cas [3 [3 4]]",
    ];
    assert_eq!(check_lines(&swapped), "which keys?");
    assert_eq!(check_lines_keyed(true, &swapped), "register held");
    assert_eq!(check_lines_keyed(false, &swapped), "register broken");
    let answered = [
        "0 invoke write [1 5]",
        "0 ok write [1 5]",
        "0 invoke write [2 6]",
        "0 ok write [2 6]",
        "1 invoke read nil",
        "1 ok read [1 5]",
    ];
    assert_eq!(check_lines(&answered), "which keys?");
    assert_eq!(check_lines_keyed(true, &answered), "register held");
    assert_eq!(check_lines_keyed(false, &answered), "register broken");
    // The user is not asked if both interpretations give the same verdict.
    let [one, ok, .., read, found] = answered;
    assert_eq!(check_lines(&[one, ok, read, found]), "register held");
    assert_eq!(check_lines(&[one, ok, read, "1 ok read [1 6]"]), "register broken");
}

/// A list that starts with the key may be either the value or a key-value pair.
#[test]
fn responses_starting_with_the_key_prompt_only_if_it_matters() {
    let write = ["0 invoke write [1 [1 2]]", "0 ok write [1 2]"];
    let read = ["1 invoke read [1 nil]", "1 ok read [1 2]"];
    assert_eq!(check_lines(&[write, read].concat()), "which answers?");
    let plain = ["0 invoke write [1 2]", "0 ok write 2"];
    assert_eq!(check_lines(&[plain, read].concat()), "register held");
    // Another response omits the key, so this response is assumed to omit it too.
    let bare = ["0 invoke write [1 9]", "0 ok write 9", "1 invoke read [1 nil]", "1 ok read 9"];
    assert_eq!(check_lines(&[&bare[..], &write, &read].concat()), "register held");
    // A separate key field resolves the ambiguity.
    let field = |answer| {
        check_lines_with_key_fields(&[
            ("0 invoke write 1", "[1,2]"),
            ("0 ok write 1", "[1,2]"),
            ("1 invoke read 1", "null"),
            ("1 ok read 1", answer),
        ])
    };
    assert_eq!(field("[1,2]"), "register held");
    assert_eq!(field("2"), "register broken");
    // A key may itself be a list.
    let place = ["0 invoke write [[4 nil] 2]", "0 ok write 2", "1 invoke read [4 nil]"];
    assert_eq!(check_lines(&[&place[..], &["1 ok read 2"]].concat()), "register held");
    assert_eq!(check_lines(&[&place[..], &["1 ok read 3"]].concat()), "register broken");
}

/// One key was never written, so its reads reveal nothing about the response format of the other
/// keys.
#[test]
fn reads_of_unwritten_keys_do_not_affect_inference() {
    let answered = |answer| {
        check_lines_with_key_fields(&[
            ("0 invoke write 4", "[4,8]"),
            ("0 ok write 4", "null"),
            ("1 invoke read 5", "null"),
            ("1 ok read 5", "null"),
            ("1 invoke read 4", "null"),
            ("1 ok read 4", answer),
        ])
    };
    assert_eq!(answered("8"), "register broken");
    assert_eq!(answered("[4,8]"), "register held");
}

#[test]
fn completion_may_omit_the_key_field() {
    let text = br#"{"process":0,"type":"invoke","f":"write","key":6,"value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"cas","key":6,"value":[1,3]}
{"process":0,"type":"ok","f":"cas","value":[1,3]}
{"process":0,"type":"invoke","f":"read","key":6}
{"process":0,"type":"ok","f":"read","value":3}"#;
    let history = jsonl::read(text).expect("a history").history;
    assert_eq!(check_history(history, CheckSettings::standard()).0, "register held");
}

/// The flag specifies that values have keys, but not whether responses repeat them.
#[test]
fn ambiguous_responses_prompt_even_if_keys_are_known() {
    let lines =
        ["0 invoke write [3 [3 6]]", "0 ok write nil", "1 invoke read 3", "1 ok read [3 6]"];
    assert_eq!(check_lines_keyed(true, &lines), "which answers?");
}

#[test]
fn nil_get_selects_the_kv_delete_model() {
    let lines = |found: &str| {
        let found = format!("0 ok get {found}");
        check_lines(&["0 invoke get \"k\"", &found, "0 invoke put [\"k\" \"v\"]", "0 ok put nil"])
    };
    assert_eq!(lines("nil"), "kv-delete held");
    assert_eq!(lines("\"\""), "kv held");
}

#[test]
fn key_field_works_for_every_object() {
    let held = [
        (
            "set-full",
            ["0 invoke add 1", "0 ok add 1", "0 invoke read 1", "0 ok read 1"],
            ["[1,2]", "[1,2]", "null", "[[1,2]]"],
        ),
        (
            "fifo",
            ["0 invoke enqueue 1", "0 ok enqueue 1", "1 invoke dequeue 1", "1 ok dequeue 1"],
            ["[1,9]", "null", "null", "[1,9]"],
        ),
        (
            "fenced",
            ["0 invoke acquire 1", "0 ok acquire 1", "1 invoke acquire 2", "1 ok acquire 2"],
            ["null", "1", "null", "1"],
        ),
        (
            "owner-mutex",
            ["0 invoke acquire 1", "0 ok acquire 1", "1 invoke acquire 2", "1 ok acquire 2"],
            ["null", "null", "null", "null"],
        ),
        (
            "counter",
            ["0 invoke add 5", "0 ok add 5", "0 invoke read! 5", "0 ok read! 5"],
            ["5", "5", "null", "5"],
        ),
        (
            "bank",
            ["0 invoke transfer 1", "0 ok transfer 1", "0 invoke read 1", "0 ok read 1"],
            ["{}", "{}", "null", "{\"a\":1}"],
        ),
        (
            "kv-delete",
            ["0 invoke put 1", "0 ok put 1", "0 invoke get 1", "0 ok get 1"],
            ["[1,9]", "null", "null", "[1,9]"],
        ),
        (
            "register",
            ["0 invoke write 1", "0 ok write 1", "0 invoke cas 1", "0 ok cas 1"],
            ["1", "1", "[1,9]", "null"],
        ),
    ];
    for (name, about, values) in held {
        let lines: Vec<_> = about.into_iter().zip(values).collect();
        let said = check_lines_with_key_fields(&lines);
        let verdict = if name == "bank" { "not exercised" } else { "held" };
        assert_eq!(said, format!("{name} {verdict}"));
    }
    let lock = [
        ("0 invoke acquire 1", "null"),
        ("0 ok acquire 1", "1"),
        ("1 invoke acquire 1", "null"),
        ("1 ok acquire 1", "2"),
    ];
    assert_eq!(check_lines_with_key_fields(&lock), "fenced broken");
    let queue = [
        ("0 invoke enqueue 1", "[1,9]"),
        ("0 ok enqueue 1", "[1,9]"),
        ("1 invoke dequeue 1", "null"),
        ("1 ok dequeue 1", "9"),
    ];
    assert_eq!(check_lines_with_key_fields(&queue), "fifo broken");
}

#[test]
fn collection_reads_are_not_inferred_as_a_register() {
    let lines = |read: &str| {
        let read = format!("1 ok read {read}");
        check_lines(&["0 invoke write 7", "0 ok write 7", "1 invoke read nil", &read])
    };
    assert_eq!(lines("#{7}"), "which model?");
    assert_eq!(lines("[7 7 7]"), "which model?");
    assert_eq!(lines("7"), "register held");
    // A single list among scalar results is treated as a wrong response from a register.
    let odd = [
        "0 invoke write 7",
        "0 ok write 7",
        "1 invoke read nil",
        "1 ok read 7",
        "1 invoke read nil",
        "1 ok read []",
    ];
    assert_eq!(check_lines(&odd), "register broken");
    let set = checkers::find("set-full").expect("a name");
    let history =
        parse_history(&["0 invoke write 7", "0 ok write 7", "1 invoke read nil", "1 ok read #{7}"]);
    assert_eq!((set.check)(&history, &CheckSettings::standard()).verdict, Verdict::Held);
}

#[test]
fn lock_ownership_prompts_only_if_it_matters() {
    let taken = ["0 invoke acquire nil", "0 ok acquire nil"];
    let freed =
        |client: u8| [format!("{client} invoke release nil"), format!("{client} ok release nil")];
    let says = |client: u8| {
        let freed = freed(client);
        check_lines(&[taken[0], taken[1], &freed[0], &freed[1]])
    };
    assert_eq!(says(0), "owner-mutex held");
    assert_eq!(says(1), "owner-mutex or mutex?");
    let twice = [taken, taken].concat();
    assert_eq!(check_lines(&twice), "owner-mutex or reentrant?");
    let both = [taken, ["1 invoke acquire nil", "1 ok acquire nil"]].concat();
    assert_eq!(check_lines(&both), "owner-mutex broken");
}

/// A numeric argument may be either the lock's name or a lease duration.
#[test]
fn numeric_acquire_arguments_prompt_only_if_it_matters() {
    let both = |one: &str, other: &str| -> Vec<String> {
        [(0, one), (1, other)]
            .iter()
            .flat_map(|(client, name)| {
                [format!("{client} invoke acquire {name}"), format!("{client} ok acquire nil")]
            })
            .collect()
    };
    assert_eq!(check_lines(&both("30", "60").as_strs()), "which locks?");
    assert_eq!(check_lines_keyed(true, &both("30", "60").as_strs()), "owner-mutex held");
    assert_eq!(check_lines_keyed(false, &both("30", "60").as_strs()), "owner-mutex broken");
    assert_eq!(check_lines(&both("30", "30").as_strs()), "owner-mutex broken");
}

/// A string argument is ambiguous too. It is taken to be a lock name if several clients acquire it.
#[test]
fn per_client_lock_names_prompt_only_if_it_matters() {
    let acquire = |client: u8, name: &str| {
        [format!("{client} invoke acquire {name}"), format!("{client} ok acquire nil")]
    };
    let release = |client: u8, name: &str| {
        [format!("{client} invoke release {name}"), format!("{client} ok release nil")]
    };
    let both = [acquire(0, "\"a\""), acquire(1, "\"b\"")].concat();
    assert_eq!(check_lines(&both.as_strs()), "which locks?");
    assert_eq!(check_lines_keyed(true, &both.as_strs()), "owner-mutex held");
    assert_eq!(check_lines_keyed(false, &both.as_strs()), "owner-mutex broken");
    let shared = [acquire(2, "\"b\""), release(2, "\"b\"")].concat();
    assert_eq!(check_lines(&[shared, both].concat().as_strs()), "owner-mutex held");
    // Per-client names have no effect when they accompany a lock name.
    let pairs = |locks: [&str; 2]| {
        let [one, other] = locks;
        let all = [acquire(0, &format!("[{one} \"a\"]")), acquire(1, &format!("[{other} \"b\"]"))];
        check_lines(&all.concat().as_strs())
    };
    assert_eq!(pairs(["1", "1"]), "owner-mutex broken");
}

#[test]
fn functions_unique_to_a_model_select_it() {
    let puts = [
        "0 invoke put [\"k\" 1]",
        "0 ok put nil",
        "0 invoke append [\"k\" 2]",
        "0 info append nil",
    ];
    assert!(check_lines(&puts).starts_with("kv "), "{}", check_lines(&puts));
    assert!(check_lines(&["0 invoke dequeue nil", "0 ok dequeue nil"]).starts_with("fifo"));
    assert_eq!(check_lines(&["0 invoke read nil", "0 ok read 1"]), "which model?");
}

#[test]
fn names_and_revisions_distinguish_store_models() {
    let several = [
        "0 invoke write [[:x 1] [:y 2]]",
        "0 ok write nil",
        "1 invoke read [[:x nil] [:y nil]]",
        "1 ok read [[:x 1] [:y 2]]",
    ];
    assert_eq!(check_lines(&several), "multi-register held");
    let etcd = [
        "0 invoke put [:k 1]",
        "0 ok put [[:k 1] 2]",
        "1 invoke get :k",
        "1 ok get [:k [1 2 2 1 2]]",
    ];
    assert_eq!(check_lines(&etcd), "etcd-kv held");
}

/// The response holds the previous value, which may equal the value being written.
#[test]
fn response_may_omit_the_argument() {
    let put = ["0 invoke put-if-absent [1 5]", "0 ok put-if-absent true"];
    let again = ["1 invoke put-if-absent [1 6]", "1 ok put-if-absent true"];
    assert_eq!(check_lines(&put), "kv-delete held");
    assert_eq!(check_lines(&[put, again].concat()), "kv-delete broken");
    let swap = |old: &str| {
        let old = format!("1 ok get-and-set {old}");
        check_lines(&[put[0], put[1], "1 invoke get-and-set [1 7]", &old])
    };
    assert_eq!(swap("5"), "kv-delete held");
    assert_eq!(swap("6"), "kv-delete broken");
    assert_eq!(swap("[1 [7 5]]"), "kv-delete held");
    assert_eq!(swap("[7 6]"), "kv-delete broken");
}

#[test]
fn response_may_be_a_plain_acknowledgement() {
    for (write, cas, read) in [
        ("5", "[5 6]", "nil"),
        ("[:k 5]", "[:k [5 6]]", "[:k nil]"),
        ("[:k 5]", "[:k [5 6]]", ":k"),
    ] {
        let lines = |done: &str, found: u8| {
            let lines = [
                format!("0 invoke write {write}"),
                "0 ok write \"OK\"".to_owned(),
                format!("0 invoke cas {cas}"),
                format!("0 ok cas {done}"),
                format!("1 invoke read {read}"),
                if read == "nil" {
                    format!("1 ok read {found}")
                } else {
                    format!("1 ok read [:k {found}]")
                },
            ];
            check_lines(&lines.each_ref().map(String::as_str))
        };
        for (done, found, verdict) in [
            ("true", 6, "held"),
            ("true", 5, "broken"),
            ("false", 5, "held"),
            ("false", 6, "broken"),
        ] {
            assert_eq!(lines(done, found), format!("register {verdict}"), "{write} {done} {found}");
        }
    }
    let other = ["0 invoke write 5", "0 ok write 7"];
    assert_eq!(check_lines(&other), "register broken");
    for (model, add, read) in [
        ("set-full", "add 5", "read [5]"),
        ("fifo", "enqueue 5", "dequeue 5"),
        ("kv-delete", "put [:k 5]", "get [:k 5]"),
        ("kv", "append [:k \"a\"]", "get [:k \"a\"]"),
    ] {
        let (f, _) = add.split_once(' ').expect("a value");
        let (g, _) = read.split_once(' ').expect("a value");
        let asked = if model.starts_with("kv") { "[:k nil]" } else { "nil" };
        let lines = [
            format!("0 invoke {add}"),
            format!("0 ok {f} true"),
            format!("1 invoke {g} {asked}"),
            format!("1 ok {read}"),
        ];
        assert_eq!(check_lines(&lines.each_ref().map(String::as_str)), format!("{model} held"));
    }
}

#[test]
fn equal_numbers_are_one_value_for_every_model() {
    for (written, read) in [("1", "1.0"), ("1500", "1.5e3"), ("0", "-0.0"), ("2.50", "2.5")] {
        let lines = |f: &str, g: &str, read: &str| {
            let lines = [
                format!("0 invoke {f} {written}"),
                format!("0 ok {f} nil"),
                format!("1 invoke {g} nil"),
                format!("1 ok {g} {read}"),
            ];
            check_lines(&lines.each_ref().map(String::as_str))
        };
        assert_eq!(lines("write", "read", read), "register held", "{read}");
        assert_eq!(lines("add", "read", &format!("[{read}]")), "set-full held", "{read}");
        assert_eq!(lines("enqueue", "dequeue", read), "fifo held", "{read}");
        assert_eq!(lines("write", "read", "1.25"), "register broken");
    }
}

#[test]
fn value_of_a_different_type_is_reported() {
    let find = |written: &str, read: &str| {
        let read = format!("1 ok read {read}");
        let written = format!("0 invoke write {written}");
        let lines = [&*written, "0 ok write nil", "1 invoke read nil", &read];
        let (_, outcome) = check_history(parse_history(&lines), CheckSettings::standard());
        TypeMismatch::find(&parse_history(&lines), &outcome)
            .map(|found| (found.written, found.read))
    };
    assert_eq!(find("4", "\"4\""), Some((4.into(), "4".into())));
    assert_eq!(find("\"4\"", "4"), Some(("4".into(), 4.into())));
    assert_eq!(find(":idle", "\"idle\""), Some((Value::keyword("idle"), "idle".into())));
    assert_eq!(find("4", "5"), None);
}

#[test]
fn initial_value_is_compared_numerically() {
    let fraction = Value::from_json("7.0").expect("a number");
    for lines in [["0 invoke cas [7 8]", "0 ok cas nil"], ["0 invoke cas [7.00 8]", "0 ok cas nil"]]
    {
        let mut reading = CheckSettings::standard();
        reading.registers.initial = vec![(Value::Nil, fraction.clone())];
        assert_eq!(check_history(parse_history(&lines), reading).0, "register held");
    }
}

#[test]
fn initial_values_are_detected_but_not_assumed() {
    let initial = |lines: &[&str]| {
        let mut history = parse_history(lines);
        let checker = checkers::guess(&history).expect("a checker");
        checker.normalize(&mut history);
        let reading = CheckSettings::standard().infer_from(&history);
        let outcome = (checker.check)(&history, &reading);
        let value = checker.infer_initial_value(&history, &reading, &outcome);
        (outcome.verdict, value.map(|value| value.to_edn()))
    };
    let is = |value: &str| (Verdict::Broken, Some(value.to_owned()));
    let read = ["0 invoke read nil", "0 ok read 0"];
    let cas = ["1 invoke cas [0 3]", "1 ok cas [0 3]"];
    assert_eq!(initial(&[read, cas].concat()), is("0"));
    assert_eq!(initial(&[cas, read].concat()), (Verdict::Broken, None));
    // Every key starts with the same initial value.
    let keyed = [
        "0 invoke read [1 nil]",
        "0 ok read [1 \"\"]",
        "0 invoke read [2 nil]",
        "0 ok read [2 \"\"]",
        "0 invoke write [1 5]",
        "0 ok write [1 5]",
    ];
    assert_eq!(initial(&keyed), is("\"\""));
    let differs = [&keyed[..3], &["0 ok read [2 9]"], &keyed[4..]].concat();
    assert_eq!(initial(&differs), (Verdict::Broken, None));
    let txns = ["0 invoke txn [[:r :x nil] [:w :y 1]]", "0 ok txn [[:r :x 0] [:w :y 1]]"];
    assert_eq!(initial(&txns), is("0"));
    // With an initial value set, a read of an empty register counts as a thin-air read.
    let checker = checkers::find("txn-map").expect("a name");
    let mut reading = CheckSettings { nil_read: NilRead::Initial, ..CheckSettings::standard() };
    assert_eq!((checker.check)(&parse_history(&txns), &reading).verdict, Verdict::Broken);
    reading.registers.initial = vec![(Value::Nil, 0.into())];
    assert_eq!((checker.check)(&parse_history(&txns), &reading).verdict, Verdict::Held);
    reading.registers.initial = vec![(Value::keyword("x"), 1.into())];
    assert_eq!((checker.check)(&parse_history(&txns), &reading).verdict, Verdict::Broken);
}

#[test]
fn a_sight_can_be_built_from_its_fields() {
    // Callers may list every field in a struct literal, so adding a field would break them.
    let sight = HistorySummary {
        functions: ["read", "write"].into(),
        reads_lists: false,
        appends: false,
        writes: false,
        puts_others: false,
        acquires_tokens: false,
        polls: false,
    };
    let fitting = checkers::CHECKERS.iter().find(|checker| (checker.fits)(&sight));
    assert_eq!(fitting.map(|checker| checker.name), Some("register"));
}
