//! Tests each format with typical user input and with a round trip of squall's own output.

use proptest::prelude::*;
use squall_history::formats::{self, FORMATS, edn, etcd_log};
use squall_history::{Event, History, Kind, ProblemCode, Process, Value, jsonl, text, to_name};

use crate::values::arb_json_value;

fn arb_event() -> impl Strategy<Value = Event> {
    let kind = prop::sample::select(vec![Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info]);
    let process = prop_oneof![
        any::<i64>().prop_map(Process::Client),
        Just(Process::NEMESIS),
        Just(Process::Missing),
        "[a-m]{1,3}".prop_map(|text| Process::from_name(&text)),
    ];
    let some = prop::option::of;
    let fields =
        (kind, process, "[a-z-]{1,5}", arb_json_value(), some("[a-z]{1,3}"), any::<bool>());
    (fields, 0..=i64::MAX.unsigned_abs(), some("n[0-9]{1,2}")).prop_map(|(fields, time, node)| {
        let (kind, process, f, value, error, is_final) = fields;
        let mut event = Event::new(kind, process, to_name(&f), value);
        event.time = time;
        event.error = error.map(Value::from);
        event.is_final = is_final;
        event.node = node.as_deref().map(to_name);
        event
    })
}

/// Removes the information that EDN does not preserve: the node, and the distinction between names
/// and strings.
fn normalize_for_edn(mut event: Event) -> Event {
    event.node = None;
    event.error = event.error.as_ref().map(squall_history::keywordize_error);
    event
}

proptest! {
    #[test]
    fn jsonl_round_trip(events in prop::collection::vec(arb_event(), 0..8)) {
        let mut history = History::new(events);
        history.header.workload = Some("lin-kv".into());
        history.header.concurrency = Some(10);
        history.header.nodes = vec!["n0".into(), "n11".into()];
        let file = jsonl::write(&history);
        let read = jsonl::read(file.as_bytes()).expect("our own form");
        prop_assert_eq!(&read.history, &history);
        prop_assert_eq!(jsonl::write(&read.history), file);
    }

    #[test]
    fn edn_round_trip(events in prop::collection::vec(arb_event(), 0..8)) {
        let file = edn::write(&History::new(events.clone()));
        let read = edn::read(file.as_bytes()).expect("our own form");
        prop_assert_eq!(read.history, History::new(events.into_iter().map(normalize_for_edn)));
    }

    #[test]
    fn readers_are_total(bytes in prop::collection::vec(any::<u8>(), 0..80)) {
        for format in FORMATS {
            let _any = ((format.looks_like)(&bytes), (format.read)(&bytes));
        }
    }

    #[test]
    fn readers_are_total_on_damaged_files(
        events in prop::collection::vec(arb_event(), 1..4),
        at in any::<prop::sample::Index>(),
        byte in any::<u8>(),
    ) {
        let history = History::new(events);
        for file in [jsonl::write(&history), edn::write(&history)] {
            let mut bytes = file.into_bytes();
            let place = at.index(bytes.len());
            bytes[place] = byte;
            let _both = (jsonl::read(&bytes), edn::read(&bytes));
            bytes.truncate(place);
            let _both = (jsonl::read(&bytes), edn::read(&bytes));
        }
    }
}

#[test]
fn etcd_logs() {
    let log = b"INFO  jepsen.util - 0\t:invoke\t:read\tnil
WARN  something else
INFO  jepsen.util - 1\t:invoke\t:cas\t[1 4]
INFO  jepsen.util - 0\t:ok\t:read\tnil
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 1\t:info\t:cas\t:timed-out
";
    let read = etcd_log::read(log).expect("a log");
    assert_eq!(read.lines_skipped, 1);
    let last = read.history.events.last().expect("events");
    assert_eq!(last.value, Value::from(vec![1, 4]));
    assert_eq!(last.error, Some(Value::keyword("timed-out")));
    assert!(etcd_log::read(b"INFO  jepsen.util - 0 :what :read nil").is_err());
}

#[test]
fn edn_forms_of_a_history() {
    let forms = [
        "{:type :invoke, :process 0, :f :read}\n{:type :ok, :process 0, :f :read, :value 3}",
        "[{:type :invoke :process 0 :f :read} ; comment
          {:type :ok :process 0 :f :read :value 3}]",
        "({:type :invoke :process 0 :f :read} #_ x {:type :ok :process 0 :f :read :value 3} #_ y)",
        "#jepsen.history.Op{:index 0, :type :invoke, :process 0, :f :read}
         #jepsen.history.Op{:index 1, :type :ok, :process 0, :f :read, :value 3}",
    ];
    let read = |text: &str| edn::read(text.as_bytes()).expect("a history").history;
    for form in forms {
        assert_eq!(read(form), read(forms[0]), "{form}");
    }
    for bad in ["[{:type :ok}", "[{:type :ok}] x", "{:type :what}", "7", "[{:type :ok}}"] {
        assert!(edn::read(bad.as_bytes()).is_err(), "{bad}");
    }
    let side = read("{:type :info, :process :nemesis-2, :f :kill, :clock-offsets {:a 1}}");
    assert!(!side.events[0].process.is_client());
    assert_eq!(side.events[0].other[0].0, "clock-offsets");
}

#[test]
fn human_readable_text() {
    let mut fail = Event::new(Kind::Fail, Process::Client(3), "cas", Value::from(vec![1, 2]));
    fail.error = Some(Value::list(["abort".into(), "no".into()]));
    let mut last = Event::new(Kind::Invoke, Process::Client(0), "read", Value::Nil);
    last.is_final = true;
    let start =
        Event::new(Kind::Info, Process::NEMESIS, "start-partition", Value::keyword("majority"));
    let history = History::new([fail, last, start]);
    let expected = "3\t:fail\t:cas\t[1 2]\t[:abort \"no\"]
0\t:invoke\t:read\tnil
:nemesis\t:info\t:start-partition\t:majority
";
    assert_eq!(text::write(&history), expected);
    let expected = "{:index 0, :time 0, :type :fail, :process 3, :f :cas, :value [1 2], \
                    :error [:abort \"no\"]}
{:index 1, :time 0, :type :invoke, :process 0, :f :read, :value nil, :final? true}
{:index 2, :time 0, :type :info, :process :nemesis, :f :start-partition, :value :majority}
";
    assert_eq!(edn::write(&history), expected);
    assert_eq!(history.events[0].summary(), "cas [1 2]");
    let long = Event::new(Kind::Ok, Process::Client(0), "echo", "x".repeat(500).into());
    assert_eq!(long.summary().chars().count(), 119);
}

/// Two sample events for each format that is line-based or may span lines.
const LOGS: &[(&str, [&str; 2])] = &[
    (
        "jsonl",
        [
            r#"{"type":"invoke","process":0,"f":"read"}"#,
            r#"{"type":"ok","process":0,"f":"read","value":12}"#,
        ],
    ),
    (
        "edn",
        ["{:type :invoke, :process 0, :f :read}", "{:type :ok, :process 0, :f :read, :value 12}"],
    ),
    (
        "porcupine-kv",
        [
            r#"{:process 0, :type :invoke, :f :get, :key "0", :value nil}"#,
            r#"{:process 0, :type :ok, :f :get, :key "0", :value "x 0 12 y"}"#,
        ],
    ),
    (
        "etcd-log",
        ["INFO  jepsen.util - 0\t:invoke\t:read\tnil", "INFO  jepsen.util - 0\t:ok\t:read\t12"],
    ),
    ("history-txt", ["0\t:invoke\t:read\tnil", "0\t:ok\t:read\t12"]),
    ("plume", ["w(1,7,0,0)", "r(1,12,1,1)"]),
    ("awdit", ["w 1 7", "r 1 12"]),
];

fn read_as(name: &str, text: &[u8]) -> jsonl::ParsedHistory {
    let format = formats::find(name).expect("a form");
    (format.read)(text).unwrap_or_else(|problem| panic!("{name}: {problem}"))
}

/// Windows files use CRLF line endings.
#[test]
fn crlf_is_ignored() {
    let json = "[{\"type\":\"invoke\",\"process\":0,\"f\":\"read\"}\n]".to_owned();
    let dbcop =
        "{\"data\":[[{\"events\":[{\"Write\":{\"variable\":0,\"version\":1}}]}]]}\n".to_owned();
    let logs = LOGS.iter().map(|(name, lines)| (*name, lines.join("\n") + "\n"));
    for (name, text) in logs.chain([("json", json), ("dbcop", dbcop)]) {
        let strange = text.replace('\n', "\r\n");
        let format = formats::detect(strange.as_bytes()).map(|format| format.name);
        assert_eq!(format, Some(name), "{strange:?}");
        assert_eq!(read_as(name, strange.as_bytes()), read_as(name, text.as_bytes()));
    }
}

/// Truncates the last line at every length. The remainder is used if it parses, and a problem is
/// reported unless the line must be complete.
#[test]
fn unterminated_last_line_is_parsed_or_reported() {
    for (name, [first, last]) in LOGS {
        let whole = read_as(name, format!("{first}\n{last}\n").as_bytes()).history;
        let left = read_as(name, format!("{first}\n").as_bytes()).history;
        for size in 1..=last.len() {
            let text = format!("{first}\n{}", &last[..size]);
            let read = read_as(name, text.as_bytes());
            let codes: Vec<_> = read.problems.iter().map(|p| (p.code, p.line)).collect();
            let is_told = codes == [(ProblemCode::E09, 2)];
            if size == last.len() {
                assert_eq!(read.history, whole, "{name}");
                assert_ne!(is_told, last.ends_with(['}', ')']), "{name}: {:?}", read.problems);
            } else if read.history == left {
                // A log may contain lines that are not events.
                assert!(is_told || read.lines_skipped == 1, "{name}: {text:?}");
            } else {
                assert!(is_told, "{name}: {text:?}");
            }
        }
    }
    // These last lines cannot be truncated versions of longer ones.
    assert_eq!(read_as("awdit", b"w 1 7\nr 1 0").problems, []);
    assert_eq!(read_as("awdit", b"w 1 7\n===").problems, []);
    assert_eq!(read_as("history-txt", b"0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil").problems, []);
    // A line that is closed but malformed is an error, not a truncation.
    for (name, last) in [("jsonl", "{\"type\":\"ok\",\"process\":]}"), ("edn", "{:type :ok]}")] {
        let (_, [first, _]) = LOGS.iter().find(|(known, _)| *known == name).expect("a form");
        let read = formats::find(name).expect("a form").read;
        assert!(read(format!("{first}\n{last}").as_bytes()).is_err(), "{name}");
    }
}

#[test]
fn event_problems_point_to_the_start_of_the_event() {
    let located = |name: &str, text: &str| {
        let read = read_as(name, text.as_bytes());
        let mut problems = read.history.operations().problems;
        read.lines.locate(&read.history, &mut problems);
        problems.iter().map(|p| (p.code, (p.line, p.column))).collect::<Vec<_>>()
    };
    let lonely = |line, column| vec![(ProblemCode::E03, (line, column))];
    let header = "{\"type\":\"history\"}\n\n{\"index\":5000,\"type\":\"ok\",\"process\":0}\n";
    assert_eq!(located("jsonl", header), lonely(3, 1));
    let pretty =
        "; of yesterday\n[{:type :invoke,\n  :process 0}\n #_ x\n {:type :ok, :process 1}]";
    assert_eq!(located("edn", pretty), lonely(5, 2));
    let log = "WARN  words\nINFO  jepsen.util - 0 :ok :read 1\n";
    assert_eq!(located("etcd-log", log), lonely(2, 1));
    assert_eq!(located("history-txt", "\n\n0\t:ok\t:read\t1\n"), lonely(3, 1));
    let array = "[\n {\"type\":\"invoke\",\n  \"process\":0},\n {\"type\":\"ok\",\"process\":1}]";
    assert_eq!(located("json", array), lonely(4, 2));
    // Concatenated logs have duplicate indices.
    let twice = r#"{"index":0,"type":"invoke","process":0}
{"index":1,"type":"invoke","process":1}
{"index":0,"type":"invoke","process":0}
"#;
    assert_eq!(located("jsonl", twice), [(ProblemCode::E06, (3, 1)), (ProblemCode::E04, (3, 1))]);
    // All events are on one line.
    let one = "[{:type :invoke, :process 0} {:type :ok, :process 0} {:type :ok, :process 1}]";
    assert_eq!(located("edn", one), lonely(1, 54));
    // Without source text, the location is the event's index.
    let mut event = Event::new(Kind::Ok, Process::Client(0), "read", Value::Nil);
    event.index = 5000;
    let history = History { events: vec![event], ..History::default() };
    let told = history.operations().problems[0].to_string();
    assert_eq!(told, "E03 at event 5000: this completion has no invocation: read nil");
}

#[test]
fn nil_error_means_no_error() {
    let text = b"0\t:invoke\t:read\tnil\tnil\n0\t:fail\t:read\tnil\t:net-timeout\n";
    let events = text::read(text).expect("a history").history.events;
    assert_eq!([events[0].error.is_some(), events[1].error.is_some()], [false, true]);
}

/// A keyword in the value column is an error only if the operation did not succeed.
#[test]
fn a_log_may_have_keywords_as_values() {
    let lines = ["2\t:ok\t:read\t:red", "2\t:info\t:write\t:timed-out"];
    let text = lines.map(|line| format!("INFO  jepsen.util - {line}\n")).concat();
    let events = etcd_log::read(text.as_bytes()).expect("a history").history.events;
    assert_eq!((&events[0].value, events[0].error.is_some()), (&Value::keyword("red"), false));
    assert_eq!((&events[1].value, events[1].error.is_some()), (&Value::Nil, true));
}

/// A value that starts with the key is still treated as a plain value.
#[test]
fn separate_key_field_disables_key_guessing() {
    let json = br#"{"type":"invoke","process":0,"f":"cas","key":4,"value":[4,9]}
{"type":"ok","process":0,"f":"cas","key":4}"#;
    let edn = b"{:type :invoke, :process 0, :f :cas, :key 4, :value [4 9]}
{:type :ok, :process 0, :f :cas, :key 4}";
    for text in [&json[..], edn] {
        let format = formats::detect(text).expect("a form");
        let history = (format.read)(text).expect("a history").history;
        let values: Vec<String> = history.events.iter().map(|event| event.value.to_edn()).collect();
        assert_eq!(values, ["[4 [4 9]]", "[4 nil]"], "{}", format.name);
        assert_eq!(history.header.check.get("independent"), Some(&true.into()));
        // The history survives a round trip.
        let again = jsonl::read(jsonl::write(&history).as_bytes()).expect("a history").history;
        assert_eq!(again, history);
    }
    // A list that starts with a string is a micro-operation only if the string names one.
    for (f, value, is_paired) in [
        ("cas", r#"[["p",1],["q",2]]"#, true),
        ("cas", r#"["p",["r",1]]"#, true),
        ("write", r#"[["p",1]]"#, true),
        ("write", r#"["p",["r",1]]"#, true),
        ("write", r#"[["w",1,2],["r",1,null]]"#, false),
    ] {
        let line = format!(r#"{{"type":"invoke","process":0,"f":"{f}","key":4,"value":{value}}}"#);
        let history = jsonl::read(line.as_bytes()).expect("a history").history;
        let is_keyed = history.header.check.get("independent").is_some();
        assert_eq!(is_keyed, is_paired, "{line}");
    }
    // Programs write null for unused fields.
    let text = br#"{"type":"invoke","process":0,"f":"cas","key":null,"value":[4,9]}"#;
    let history = jsonl::read(text).expect("a history").history;
    assert_eq!(history.events[0].value.to_edn(), "[4 9]");
    assert_eq!(history.header.check, Value::Nil);
}
