//! Format detection, the output of each reader, and the locations of parse errors.

use squall_history::formats::{self, FORMATS, edn};
use squall_history::{Event, History, Kind, ProblemCode, Process, Value, jsonl, text};

/// Sample inputs for each format.
pub(crate) const SAMPLES: &[(&str, &str)] = &[
    (
        "jsonl",
        "{\"v\":1,\"type\":\"history\"}\n{\"type\":\"invoke\",\"process\":0,\"f\":\"read\"}\n",
    ),
    ("jsonl", "\n  {\"index\":0,\"type\":\"ok\",\"process\":0,\"f\":\"read\"}"),
    (
        "jsonl",
        "{\"op\":\"write\",\"value\":1,\"start\":1,\"end\":4}\n\
         {\"op\":\"read\",\"value\":1,\"start\":2.5,\"end\":null}\n",
    ),
    (
        "jsonl",
        "{\"type\":\"invoke\",\"process\":1,\"f\":\"txn\",\"value\":{\"reads\":{\"x\":null}}}\n\
         {\"type\":\"ok\",\"process\":1,\"f\":\"txn\",\
         \"value\":[{\"op\":\"r\",\"key\":\"x\",\"value\":1}]}\n",
    ),
    ("json", "[ {\"index\":0,\"type\":\"invoke\",\"value\":[[\"append\",1,2]]} ]"),
    ("dbcop", "[[{\"events\":[{\"Write\":{\"variable\":0,\"version\":1}}],\"committed\":true}]]"),
    ("dbcop", "{\"params\":{\"id\":0},\n \"data\":[[]]}"),
    ("porcupine-kv", "{:process 0, :type :invoke, :f :get, :key \"1\", :value nil}"),
    ("edn", "{:process 0, :type :invoke, :f :read, :value nil}"),
    ("edn", "{:process 0, :type :invoke, :f :read, :key \"1\", :value nil}"),
    ("edn", "; of yesterday\n({:process 0, :type :invoke, :f :read, :value nil})"),
    ("edn", "#jepsen.history.Op{:process 0, :type :invoke, :f :read}"),
    ("etcd-log", "2014-05-20 13:04:22,123 INFO  jepsen.util - 0\t:invoke\t:read\tnil\n"),
    ("etcd-log", "WARN  some words\nINFO  jepsen.util - 0\t:invoke\t:read\tnil\n"),
    ("jepsen-log", "INFO [2022-01-02 03:04:05,678] worker - jepsen.util 0\t:invoke\t:read\tnil\n"),
    ("plume", "w(1,7,0,0)\nr(1,7,1,1)\n"),
    ("awdit", "===\nw 1 7\n---\nr 1 7\n"),
    ("awdit", "r 1 0\n"),
    ("history-txt", "0\t:invoke\t:read\tnil\n"),
];

#[test]
fn only_known_formats_are_detected() {
    for (name, text) in SAMPLES {
        let format = formats::detect(text.as_bytes());
        assert_eq!(format.map(|format| format.name), Some(*name), "{text}");
        let read = (formats::find(name).expect("a form").read)(text.as_bytes());
        assert!(read.is_ok(), "{name}: {read:?}");
    }
    for format in FORMATS {
        assert!(
            SAMPLES.iter().any(|(name, _)| *name == format.name),
            "{} has no text",
            format.name
        );
    }
    for nothing in ["", " \n\n", "hello", "7", "\0\0\0", "r(x", "0\t1\t2", "<html>"] {
        assert!(formats::detect(nothing.as_bytes()).is_none(), "{nothing:?}");
    }
}

fn read_values(name: &str, text: &str) -> Vec<(Kind, i64, String)> {
    let format = formats::find(name).expect("a form");
    let history = (format.read)(text.as_bytes()).expect("a history").history;
    let row = |event: Event| {
        let Process::Client(process) = event.process else { panic!("{:?}", event.process) };
        (event.kind, process, event.value.to_edn())
    };
    history.events.into_iter().map(row).collect()
}

#[test]
fn sessions_become_processes_and_their_transactions_operations() {
    let expected = [
        (Kind::Invoke, 0, "[[\"w\" 1 7] [\"w\" 2 7]]"),
        (Kind::Ok, 0, "[[\"w\" 1 7] [\"w\" 2 7]]"),
        (Kind::Invoke, 1, "[[\"r\" 1 nil] [\"r\" 3 nil]]"),
        (Kind::Ok, 1, "[[\"r\" 1 7] [\"r\" 3 nil]]"),
    ];
    let expected = expected.map(|(kind, process, value)| (kind, process, value.to_owned()));
    // In Plume's format, the lines of two transactions may be interleaved.
    assert_eq!(
        read_values("plume", "w(1,7,0,0)\nr(1,7,1,1)\nw(2,7,0,0)\n\nr(3,0,1,1)\n"),
        expected
    );
    assert_eq!(read_values("awdit", "w 1 7\nw 2 7\n====\nr 1 7\nr 3 0"), expected);
    let dbcop = r#"[[{"events":[{"Write":{"variable":1,"version":7}},
        {"Write":{"variable":2,"version":7}}],"committed":true}],
        [{"events":[{"Read":{"variable":1,"version":7}},{"Read":{"variable":3,"version":null}}],
        "committed":true}]]"#;
    assert_eq!(read_values("dbcop", dbcop), expected);
    // An aborted transaction is recorded as failed, and its session continues.
    let aborted = read_values("plume", "w(1,7,0,-1)\nw(1,8,0,0)\n");
    let kinds: Vec<Kind> = aborted.into_iter().map(|(kind, ..)| kind).collect();
    assert_eq!(kinds, [Kind::Invoke, Kind::Fail, Kind::Invoke, Kind::Ok]);
    let aborted = r#"[[{"events":[{"Write":{"variable":1,"version":7}}],"committed":false}]]"#;
    assert_eq!(read_values("dbcop", aborted)[1].0, Kind::Fail);
}

#[test]
fn porcupine_kv_values_become_pairs() {
    let log = "{:process 3, :type :invoke, :f :get, :key \"a b\", :value nil}
{:process 3, :type :ok, :f :get, :key \"a b\", :value \"x 1 y\"}";
    let expected = [
        (Kind::Invoke, 3, "[\"a b\" nil]".to_owned()),
        (Kind::Ok, 3, "[\"a b\" \"x 1 y\"]".to_owned()),
    ];
    assert_eq!(read_values("porcupine-kv", log), expected);
    // If a key is duplicated, the last occurrence wins.
    let twice = "{:process 3, :type :invoke, :f :get, :key \"b\", key \"a b\", :value nil}";
    assert_eq!(read_values("porcupine-kv", twice), expected[..1]);
    let history = edn::read(twice.as_bytes()).unwrap().history;
    let again = jsonl::read(jsonl::write(&history).as_bytes());
    assert_eq!(again.unwrap().history.events, history.events);
}

#[test]
fn parse_errors_have_a_location() {
    for (name, text, code, place, hint) in [
        ("plume", "w(1,7,0,0)\nw(1,x,0,0)", ProblemCode::E01, (2, 5), "integer"),
        ("plume", "w(1,7,0)", ProblemCode::E01, (1, 8), "four integers"),
        ("plume", "w(1,7,0,0,9)", ProblemCode::E01, (1, 11), "more"),
        ("plume", "x(1,7,0,0)", ProblemCode::E01, (1, 1), "r(…)"),
        ("awdit", "w 1 7\nw 1 -7", ProblemCode::E01, (2, 5), "unsigned"),
        ("awdit", "w 1 7 8", ProblemCode::E01, (1, 7), "KEY VALUE"),
        ("dbcop", "[[{\"events\":\n [{\"Scan\":1}]}]]", ProblemCode::E02, (2, 3), "\"Read\""),
        ("dbcop", "[[3]]", ProblemCode::E02, (1, 3), "transaction"),
        ("dbcop", "[[{\"events\":\n[", ProblemCode::E01, (2, 2), ""),
        ("json", "[{\"type\":\"what\"}]", ProblemCode::E02, (1, 2), "`type`"),
        ("jsonl", "\n  {\"type\":\"what\"}", ProblemCode::E02, (2, 3), "type"),
        ("jsonl", "  {\"type\":what}", ProblemCode::E01, (1, 11), ""),
        ("history-txt", "0\t:invoke\t:read\t[1", ProblemCode::E01, (1, 19), ""),
        ("history-txt", "0\t:what\t:read\tnil", ProblemCode::E02, (1, 3), ":invoke"),
        ("history-txt", "0\t:ok\t:read", ProblemCode::E02, (1, 11), "value"),
    ] {
        let problem = (formats::find(name).expect("a form").read)(text.as_bytes());
        let problem = problem.expect_err(text);
        assert_eq!(
            (problem.code, problem.line, problem.column),
            (code, place.0, place.1),
            "{text:?}"
        );
        assert!(problem.hint.contains(hint), "{text:?}: {}", problem.hint);
    }
}

/// JSON with a different schema is still detected as JSON, and the error names the missing field.
#[test]
fn json_with_another_schema_reports_missing_fields() {
    for text in [
        r#"{"op":"write","client":0,"value":3}"#,
        r#"{"op":"write","client":0,"data":[3]}"#,
        r#"{ "value" : null, "op" : "read" }"#,
    ] {
        let format = formats::detect(text.as_bytes()).expect("a form");
        assert_eq!(format.name, "jsonl", "{text}");
        let problem = (format.read)(text.as_bytes()).expect_err("no event");
        assert_eq!((problem.code, problem.line), (ProblemCode::E02, 1));
        let hint = r#"`type` is missing; an event looks like {"type":"invoke","process":0,"#;
        assert!(problem.hint.starts_with(hint), "{problem}");
    }
    let names = r#"{"type" :ok, "process" 0, "f" :read}"#;
    assert_eq!(formats::detect(names.replace("type", "t").as_bytes()).expect("one").name, "edn");
}

#[test]
fn unclosed_event_is_reported_at_its_start() {
    let whole = "{:type :ok, :process 0, :f :read}\n";
    let spread = "{:type :ok,\n  :process 0,\n  :f :read}\n";
    let text = format!("{whole}{spread}{}{whole}{spread}{whole}", whole.replace('}', ""));
    let problem = edn::read(text.as_bytes()).expect_err("an open map");
    assert_eq!((problem.code, problem.line), (ProblemCode::E01, 5));
    let format = formats::find("edn").expect("a form");
    let read = format.read_without_bad_lines(text.as_bytes()).expect("the others");
    assert_eq!((read.history.events.len(), read.lines_skipped), (5, 1));
    assert_eq!(read.lines.position(3), Some((7, 1)));
    // In a list, the brackets share a line with the first and last events.
    let bad = "[{:type :ok, :process 0}\n {:type :o\n {:type :ok, :process 1}\n {:type}]";
    let read = format.read_without_bad_lines(bad.as_bytes()).expect("the others");
    assert_eq!(read.history.events.len(), 2);
    // The brackets of a JSON array may also share a line with an event.
    let event = r#"{"type":"ok","process":0}"#;
    let bad = format!("[{event},\n{{\"type\":,\n{event}\n,{event}]");
    let format = formats::find("json").expect("a form");
    let read = format.read_without_bad_lines(bad.as_bytes()).expect("the others");
    assert_eq!(read.history.events.len(), 2, "{:?}", read.problems);
}

#[test]
fn leading_junk_does_not_prevent_format_detection() {
    let has_events = |(name, text): &&(&str, &str)| {
        let read = formats::find(name).map(|format| (format.read)(text.as_bytes()));
        read.is_some_and(|read| read.is_ok_and(|read| !read.history.events.is_empty()))
    };
    for (name, text) in SAMPLES.iter().filter(has_events) {
        let behind = format!("started at noon\n-----\n# by hand\n{text}");
        let format = formats::detect_skipping_bad_lines(behind.as_bytes());
        assert_eq!(format.map(|format| format.name), Some(*name), "{behind}");
        let format = formats::detect_skipping_bad_lines(text.as_bytes());
        assert_eq!(format.map(|format| format.name), Some(*name), "{text}");
    }
    assert!(formats::detect_skipping_bad_lines(b"hello\n<html>\n").is_none());
}

#[test]
fn text_format_round_trip() {
    let mut fail = Event::new(Kind::Fail, Process::Client(3), "cas", Value::from(vec![1, 2]));
    fail.error = Some(Value::list([Value::keyword("abort"), "no".into()]));
    let start = Event::new(Kind::Info, Process::NEMESIS, "start", Value::keyword("majority"));
    let history = History::new([fail, start]);
    assert_eq!(text::read(text::write(&history).as_bytes()).expect("a history").history, history);
    assert_eq!(
        jsonl::read(jsonl::write(&history).as_bytes()).expect("one").history.events.len(),
        2
    );
}

/// The cost of a bad line must not grow with the number of lines before it.
#[test]
#[ignore = "slow: several seconds"]
fn large_file_with_many_bad_lines_is_read_quickly() {
    const LINES: usize = 100_000;
    let is_bad = |line: &usize| line % 100 == 50;
    for (name, right) in [
        ("jsonl", "{\"type\":\"ok\",\"process\":0,\"f\":\"read\"}\n"),
        ("plume", "w(1,7,0,0)\n"),
        ("edn", "{:type :ok, :process 0, :f :read}\n"),
        ("porcupine-kv", "{:type :ok, :process 0, :f :get, :key \"0\"}\n"),
        ("history-txt", "0\t:ok\t:read\tnil\n"),
    ] {
        let lines = (1..=LINES).map(|line| if is_bad(&line) { "{bad\n" } else { right });
        let text: String = lines.collect();
        let format = formats::find(name).expect("a form");
        let read = format.read_without_bad_lines(text.as_bytes()).expect("a thousand are few");
        let places: Vec<usize> = read.problems.iter().map(|problem| problem.line).collect();
        assert_eq!(places, (1..=LINES).filter(is_bad).collect::<Vec<_>>(), "{name}");
        assert_eq!(read.lines_skipped, places.len());
    }
}
