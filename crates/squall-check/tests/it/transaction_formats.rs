//! Transactions in user-written forms: arbitrary function names, abbreviated reads and repeated
//! values.

use proptest::prelude::*;
use squall_check::Verdict;
use squall_check::checkers::CheckSettings;
use squall_check::consistency::Model;
use squall_check::isolation::{Options, Registers, list_append, rw_register};
use squall_history::formats::edn;
use squall_history::{Event, History, Value, jsonl};

use crate::external_histories::{check_history, parse_history};
use crate::generate::config_with_cases;
use crate::transactions::{self, Family, is_strictly_serializable, steps_strategy};

/// Checks a history in each file format, asserts that the results agree, and returns the result.
fn check_in_all_formats(model: Option<&str>, lines: &[&str]) -> String {
    let history = parse_history(lines);
    let from_edn = edn::read(edn::write(&history).as_bytes()).expect("EDN").history;
    let from_json = jsonl::read(jsonl::write(&history).as_bytes()).expect("JSON").history;
    let said = check_history(model, from_edn, CheckSettings::standard()).0;
    assert_eq!(check_history(model, from_json, CheckSettings::standard()).0, said);
    said
}

#[test]
fn transaction_is_recognised_by_its_value_not_its_function() {
    let stale = [
        "0 invoke insert [[:append :a 5]]",
        "0 ok insert [[:append :a 5]]",
        "1 invoke look [[:r :a nil]]",
        "1 ok look [[:r :a [5]]]",
        "2 invoke read [[:r :a nil]]",
        "2 ok read [[:r :a nil]]",
    ];
    for model in [None, Some("list-append")] {
        assert_eq!(
            check_in_all_formats(model, &stale),
            "list-append broken G-single-item-realtime"
        );
    }
    assert_eq!(check_in_all_formats(Some("txn-map"), &stale), "txn-map broken not-linearizable");
    assert_eq!(check_in_all_formats(None, &stale[..4]), "list-append held");

    // A read depends on the operation that wrote its value, whatever that operation's function name
    // is.
    let written = [
        "0 invoke write [[:w 8 1]]",
        "0 ok write [[:w 8 1]]",
        "1 invoke txn [[:r 8 nil] [:w 8 2]]",
        "1 ok txn [[:r 8 1] [:w 8 2]]",
    ];
    for (model, said) in [
        (None, "rw-register held"),
        (Some("rw-register"), "rw-register held"),
        (Some("txn-map"), "txn-map held"),
    ] {
        assert_eq!(check_in_all_formats(model, &written), said);
    }
}

#[test]
fn transactions_named_read_and_write_are_not_register_operations() {
    let lines = [
        "0 invoke write [[:w 4 9]]",
        "0 ok write [[:w 4 9]]",
        "1 invoke read [[:r 3 nil] [:r 4 nil]]",
        "1 ok read [[:r 3 nil] [:r 4 9]]",
    ];
    assert_eq!(check_in_all_formats(None, &lines), "rw-register held");
    // Other nested lists are ordinary register values.
    let lists = ["0 invoke write [[4 9]]", "0 ok write [[4 9]]", "0 invoke read nil"];
    let lists = [&lists[..], &["0 ok read [[4 9]]"]].concat();
    assert_eq!(check_in_all_formats(Some("register"), &lists), "register held");
}

#[test]
fn read_invocation_may_omit_nil() {
    let appended = ["0 invoke txn [[:append \"q\" 3]]", "0 ok txn [[:append \"q\" 3]]"];
    let reads = |found: &str| -> String {
        let ok = format!("1 ok txn [[:r \"q\" {found}]]");
        check_in_all_formats(None, &[&appended[..], &["1 invoke txn [[:r \"q\"]]", &ok]].concat())
    };
    assert_eq!(reads("[3]"), "list-append held");
    assert_eq!(reads("[]"), "list-append broken G-single-item-realtime");
    let lines = [
        "0 invoke txn [[:write \"q\" 3]]",
        "0 ok txn [[:write \"q\" 3]]",
        "1 invoke txn [[:read \"q\"]]",
        "1 ok txn [[:read \"q\" 3]]",
    ];
    assert_eq!(check_in_all_formats(None, &lines), "rw-register held");
    assert_eq!(check_in_all_formats(Some("txn-map"), &lines), "txn-map held");
}

#[test]
fn response_without_results_leaves_reads_unknown() {
    for (write, model) in [("append", "list-append"), ("w", "rw-register")] {
        let written = format!("txn [[:{write} 6 1]]");
        let lines = [
            &format!("0 invoke {written}"),
            &format!("0 ok {written}"),
            "1 invoke txn [[:r 6]]",
            "1 ok txn [[:r 6]]",
        ];
        assert_eq!(check_in_all_formats(None, &lines), format!("{model} not exercised"));
        assert_eq!(check_in_all_formats(Some("txn-map"), &lines), "txn-map held");
    }
}

/// An operation that is not a transaction may have had any effect.
#[test]
fn no_operation_is_silently_dropped() {
    let lines = [
        "0 invoke txn [[:append 1 1]]",
        "0 ok txn [[:append 1 1]]",
        "1 invoke txn [[:r 1 nil]]",
        "1 ok txn [[:r 1 [1]]]",
        "2 invoke truncate 1",
        "2 ok truncate 1",
    ];
    for model in ["list-append", "rw-register", "txn-map"] {
        let (said, outcome) =
            check_history(Some(model), parse_history(&lines), CheckSettings::standard());
        assert_eq!(said, format!("{model} unknown"));
        let place = outcome.problems.iter().find(|problem| problem.raw.contains("truncate"));
        assert!(place.is_some(), "{:?}", outcome.problems);
    }
}

#[test]
fn a_value_may_be_written_twice() {
    let lines = [
        "0 invoke txn [[:w :x 0] [:w :y 0]]",
        "0 ok txn [[:w :x 0] [:w :y 0]]",
        "1 invoke txn [[:w :x 0]]",
        "1 ok txn [[:w :x 0]]",
        "2 invoke txn [[:r :x nil] [:w :y 1]]",
        "2 ok txn [[:r :x 0] [:w :y 1]]",
        "3 invoke txn [[:r :y nil]]",
        "3 ok txn [[:r :y 1]]",
    ];
    assert_eq!(check_in_all_formats(None, &lines), "rw-register held");
    let stale = [&lines[..7], &["3 ok txn [[:r :y 0]]"]].concat();
    let (said, outcome) = check_history(None, parse_history(&stale), CheckSettings::standard());
    assert_eq!(said, "rw-register broken not-linearizable");
    let ruled_out = outcome.result.get("not").expect("models");
    assert_eq!(*ruled_out, Value::set([Value::keyword("strict-serializable")]));
    // Under a model that allows stale reads, this read is valid and the history is inconclusive.
    let models = vec![Model::from_name("serializable").expect("a model")];
    let (said, _) = check_history(
        None,
        parse_history(&stale),
        CheckSettings { models, ..CheckSettings::standard() },
    );
    assert_eq!(said, "rw-register unknown");
}

#[test]
fn initial_value_may_be_written_again() {
    let lines = [
        "0 invoke txn [[:r :x nil]]",
        "0 ok txn [[:r :x 0]]",
        "1 invoke txn [[:w :x 1]]",
        "1 ok txn [[:w :x 1]]",
        "1 invoke txn [[:w :x 0]]",
        "1 ok txn [[:w :x 0]]",
        "0 invoke txn [[:r :x nil]]",
        "0 ok txn [[:r :x 0]]",
    ];
    let initial = vec![(Value::keyword("x"), Value::Int(0))];
    let registers = Registers { initial, ..Registers::standard() };
    let judge = |lines: &[&str]| {
        rw_register(&parse_history(lines), &Options::strict_serializable(), &registers).verdict
    };
    assert_eq!(judge(&lines), Verdict::Held);
    let stale = [&lines[..7], &["0 ok txn [[:r :x 1]]"]].concat();
    assert_eq!(judge(&stale), Verdict::Broken);
}

/// Maps the history onto three values, so that most are written more than once.
fn with_duplicate_values(history: &History) -> History {
    let few = |value: &Value| value.as_int().map_or_else(|| value.clone(), |int| (int % 3).into());
    let step = |step: &Value| {
        let parts = step.as_list().expect("a micro-operation");
        let value = match parts[2].as_list() {
            Some(items) => items.iter().map(few).collect(),
            None => few(&parts[2]),
        };
        Value::list([parts[0].clone(), parts[1].clone(), value])
    };
    let event = |event: &Event| {
        let value = event.value.as_list().expect("a transaction").iter().map(step).collect();
        Event { value, ..event.clone() }
    };
    History::new(history.events.iter().map(event))
}

proptest! {
    #![proptest_config(config_with_cases(300))]

    #[test]
    fn repeated_values_agree_with_brute_force(steps in steps_strategy(14), is_right: bool) {
        for family in Family::BOTH {
            let history = transactions::generate_history(family, &steps, 6, is_right);
            let history = with_duplicate_values(&history);
            let options = Options::strict_serializable();
            let outcome = match family {
                Family::ListAppend => list_append(&history, &options),
                Family::RwRegister => rw_register(&history, &options, &Registers::standard()),
            };
            let is_broken = !is_strictly_serializable(family, &history);
            prop_assert_eq!(outcome.verdict == Verdict::Broken, is_broken, "{:?}", history.events);
            prop_assert_ne!(outcome.verdict, Verdict::Unknown, "{:?}", history.events);
        }
    }
}
