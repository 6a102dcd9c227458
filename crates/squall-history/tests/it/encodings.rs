//! The same events in every format, saved with the encodings and line endings that users, editors
//! and Windows produce.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use squall_history::formats::{self, edn};
use squall_history::{Event, History, Kind, Process, Value, jsonl, text};

/// A function that encodes text as the bytes of a file.
type EncodeFn = fn(&str) -> Vec<u8>;

const ENCODINGS: &[(&str, EncodeFn)] = &[
    ("as it is", |text| text.into()),
    ("without the last newline", |text| text.trim_end().into()),
    ("with CRLF", |text| text.replace('\n', "\r\n").into()),
    ("with empty lines", |text| format!("\n{}\n\n", text.replace('\n', "\n \n")).into()),
];

/// A function that serializes a history.
type WriteFn = fn(&History) -> String;

fn json_objects(history: &History) -> impl Iterator<Item = String> {
    let line = |event: &Event| {
        let mut line = String::new();
        jsonl::write_event(event, &mut line);
        line.trim_end().to_owned()
    };
    history.events.iter().map(line)
}

const FORMATS: &[(&str, WriteFn)] = &[
    ("jsonl", jsonl::write),
    ("json", |history| format!("[{}]\n", json_objects(history).collect::<Vec<_>>().join(",\n"))),
    ("json", |history| {
        let spread =
            |line: String| line.replacen('{', "{\n  ", 1).replacen(",\"type", ",\n  \"type", 1);
        json_objects(history).map(|line| spread(line) + "\n").collect()
    }),
    ("edn", edn::write),
    ("edn", |history| format!("[{}]\n", edn::write(history).trim_end())),
    ("history-txt", text::write),
    ("history-txt", |history| text::write(history).replace('\t', "    ")),
    ("jepsen-log", |history| {
        let text = text::write(history);
        let line = |line| format!("INFO [2022-01-02 03:04:05,678] worker 1 - jepsen.util {line}\n");
        text.lines().map(line).collect()
    }),
];

fn arb_history() -> impl Strategy<Value = History> {
    let kind = prop::sample::select(vec![Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info]);
    let process = prop_oneof![
        (0..9_i64).prop_map(Process::Client),
        Just(Process::NEMESIS),
        "[a-m]{1,3} [0-9]".prop_map(|text| Process::from_name(&text)),
    ];
    let value = prop_oneof![
        Just(Value::Nil),
        any::<i64>().prop_map(Value::Int),
        "[ -~é€😀\n\r\t]{0,9}".prop_map(Value::from),
        prop::collection::vec(0..99_i64, 0..4).prop_map(Value::from),
    ];
    let event = (kind, process, "[a-m]{1,5}", value);
    let event = event.prop_map(|(kind, process, f, value)| Event::new(kind, process, f, value));
    prop::collection::vec(event, 1..6).prop_map(History::new)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(64),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    #[test]
    fn events_are_the_same_in_every_format_and_encoding(history in arb_history()) {
        for (name, write) in FORMATS {
            let text = write(&history);
            for (way, save) in ENCODINGS {
                let read = save(&text);
                let told = format!("{name} {way}: {text:?}");
                let format = formats::detect(&read).map(|format| format.name);
                prop_assert_eq!(format, Some(*name), "{}", told);
                let format = formats::find(name).unwrap();
                let failed = |problem| TestCaseError::fail(format!("{told}: {problem}"));
                let read = (format.read)(&read).map_err(failed)?;
                prop_assert_eq!(&read.history.events, &history.events, "{}", told);
            }
        }
    }
}
