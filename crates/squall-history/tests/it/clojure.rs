//! EDN values are equal exactly when they are equal in Clojure.

use squall_history::formats::edn;
use squall_history::{ProblemCode, Value};

fn parse_edn(text: &str) -> Value {
    Value::from_edn(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Each row holds several spellings of the same value.
const EQUIVALENT_SPELLINGS: &[&[&str]] = &[
    &["2", "+2", "2N", "4/2", "0x2", "0X02", "02", "2r10", "36r2"],
    &["31", "0x1F", "037"],
    &["-31", "-0x1f", "-037N", "-2R11111", "-62/2"],
    &["35", "36rZ", "36rz"],
    &["340282366920938463463374607431768211456N", "0x100000000000000000000000000000000"],
    &["3/4", "6/8", "+9/12"],
    &["-3/4", "-6/8"],
    &["1.5", "1.5M", "15e-1", "+01.50"],
    &["2.0", "2.", "2M", "2e0"],
    &["\\A", "\\u0041", "\\o101"],
    &["\"A\"", "\"\\u0041\"", "\"\\101\""],
    &["\\space", "\\u0020", "\\o40"],
    &["\" \"", "\"\\40\""],
    &["\"😀\"", "\"\\ud83d\\ude00\"", "\"\\uD83D\\uDE00\""],
    &[
        "#inst \"1985-04-12T23:20:50.52Z\"",
        "#inst \"1985-04-12T23:20:50.520-00:00\"",
        "#inst \"1985-04-13T00:50:50.520000000+01:30\"",
        "#inst \"1985-04-12T20:20:50.52-03:00\"",
    ],
    &["#inst \"2000-02-29\"", "#inst \"2000-02-29T00:00:00\"", "#inst \"2000-02-28T23:00-01:00\""],
    &["#inst \"2001\"", "#inst \"2001-01-01T00:00:00Z\"", "#inst \"2000-12-31T23:59:60\""],
    &["\"1985-04-12T23:20:50.520-00:00\""],
    &[
        "#uuid \"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\"",
        "#uuid \"F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6\"",
    ],
    &["\"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\""],
    &[
        "[1 2]",
        "(1 2)",
        "^:fresh [1 2]",
        "^{:a 1} ^String [1,2]",
        "#^x (1 #_3 2)",
        "#some/tag [1 2]",
    ],
    &[
        "{:jepsen/a 1, :b 2, \"c\" 3}",
        "#:jepsen{:a 1, :_/b 2, \"c\" 3}",
        "#:jepsen {:a 1 :_/b 2 \"c\" 3}",
    ],
    &["{:a 1, :b 2}", "{:b 2, :a 1}", "{:b 2,\u{a0}:a\u{2003}1}"],
    &["#my.Point{:a 1, :b 2}", "#my.Point {:b 2, :a 1}"],
    &["#my.Other{:a 1, :b 2}"],
    &[
        "#object[java.time.Instant 0x6cc2 \"2020-01-02T03:04:05Z\"]",
        "#object[java.time.Instant 0x11f \"2020-01-02T03:04:05Z\"]",
    ],
    &["#object[java.time.Instant 0x6cc2 \"2020-01-02T03:04:06Z\"]"],
];

#[test]
fn equal_values_are_equal_in_every_spelling() {
    let rows: Vec<Vec<Value>> = EQUIVALENT_SPELLINGS
        .iter()
        .map(|row| row.iter().map(|text| parse_edn(text)).collect())
        .collect();
    for (at, row) in rows.iter().enumerate() {
        for (spelled, text) in row.iter().zip(EQUIVALENT_SPELLINGS[at]) {
            assert_eq!(*spelled, row[0], "{text}");
            assert_eq!(
                parse_edn(&spelled.to_edn()),
                *spelled,
                "{text} is written as another datum"
            );
            assert_eq!(parse_edn(&spelled.to_edn_pretty()), *spelled, "{text}");
        }
        for other in &rows[..at] {
            assert_ne!(other[0], row[0]);
        }
    }
}

#[test]
fn invalid_edn_is_rejected_with_a_reason() {
    for (text, reason) in [
        ("08", "octal"),
        ("37r0", "between 2 and 36"),
        ("2r12", "invalid digit"),
        ("7/0", "cannot be 0"),
        ("1x", "invalid number"),
        ("\\u12", "character name"),
        ("\"\\ud83d\"", "surrogate"),
        ("\"\\ude00\\ud83d\"", "surrogate"),
        ("\"\\477\"", "octal"),
        ("#inst \"2001-02-29\"", "#inst needs"),
        ("#inst \"12.4.1985\"", "#inst needs"),
        ("#inst 1985", "#inst needs"),
        ("#uuid \"f81d4fae\"", "#uuid needs"),
        ("#<Object java.lang.Object@1f>", "cannot be parsed"),
        ("^:alone", "found the end of the input"),
        ("[\u{201c}a\u{201d}]", "typographic"),
    ] {
        let error = Value::from_edn(text).expect_err(text);
        assert!(error.message.contains(reason), "{text}: {error}");
    }
    // A huge non-decimal number is rejected quickly.
    assert!(Value::from_edn(format!("0x{}", "f".repeat(100_000))).is_err());
}

#[test]
fn duplicate_key_is_reported_once() {
    let event = |value: &str| format!("{{:type :ok, :process 0, :f :read, :value {value}}}\n");
    let text = [event("1"), event("{:a 1, :b 2, :a 3}"), event("{:a 1, :a 3}")].concat();
    let read = edn::read(text.as_bytes()).expect("a history");
    let told: Vec<_> = read.problems.iter().map(|p| (p.code, p.line, &*p.hint)).collect();
    let hint = "`:a` occurs twice in one object; the last value was used";
    assert_eq!(told, [(ProblemCode::E06, 2, hint)]);
    assert_eq!(read.history.events[1].value, parse_edn("{:b 2, :a 3}"));
}
