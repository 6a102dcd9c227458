//! Histories with unusual syntax. Unambiguous input is accepted, and anything else is rejected with
//! an error that names the cause.

use squall_history::formats::{self, edn};
use squall_history::{Event, ProblemCode, Process, Value, jsonl};

fn parse_events(text: &str) -> Vec<Event> {
    let format = formats::detect(text.as_bytes()).expect("a form");
    let read = (format.read)(text.as_bytes());
    read.unwrap_or_else(|problem| panic!("{text}: {problem}")).history.events
}

#[test]
fn other_spellings_of_the_same_event_are_read() {
    let usual =
        parse_events(r#"{"type":"ok","process":3,"f":"read","value":["x",1],"time":1500000000}"#);
    for text in [
        // A struct as serialized by Go.
        r#"{"Type":"ok","Process":3,"F":"read","Key":"x","Value":1,"Time":1500000000}"#,
        // Some Go-style field names, and `client` instead of `process`.
        r#"{"type":"ok","client":3,"f":"read","Value":["x",1],"time":1500000000}"#,
        // Numeric tables write all numbers as floats.
        r#"{"type":"OK","process":3.0,"f":"read","value":["x",1],"time":1.5}"#,
        // Java prints enum constants in upper case.
        r#"{"type":"OK","process":"3","f":"READ","value":["x",1],"time":"1970-01-01T00:00:01.5Z"}"#,
        r#"{"type":"ok","process":3,"f":"read","value":["x",1],
            "time":"1970-01-01 01:00:01.5+01:00"}"#,
        // Timestamps as printed by `date` and PostgreSQL.
        r#"{"type":"ok","process":3,"f":"read","value":["x",1],
            "time":"1970-01-01T01:00:01,500+0100"}"#,
        r#"{"type":"ok","process":3,"f":"read","value":["x",1],
            "time":"1969-12-31 19:00:01.5-05"}"#,
        // One array element per line, without the brackets.
        r#"{"type":"ok","process":3,"f":"read","value":["x",1],"time":1.5},"#,
        // Pretty-printed by jq.
        "{\n  \"type\": \"ok\",\n  \"process\": 3,\n  \"f\": \"read\",\n  \"key\": \"x\",\n  \
         \"value\": 1, \"time\": 1500000000\n}\n",
        "{:type :OK, :process 3, :f :read, :value [\"x\" 1], :time 1.5}",
    ] {
        assert_eq!(parse_events(text), usual, "{text}");
    }
    // An array may begin with the header.
    let array = r#"[{"type":"history","workload":"echo"}, {"type":"ok","process":3}]"#;
    assert_eq!(parse_events(array).len(), 1);
}

#[test]
fn processes_may_have_any_number() {
    for (text, process) in [
        ("18446744073709551615", Process::from_name("18446744073709551615")),
        ("-1", Process::Client(-1)),
        ("7.0", Process::Client(7)),
    ] {
        let line = format!(r#"{{"type":"ok","process":{text}}}"#);
        assert_eq!(parse_events(&line)[0].process, process);
    }
    let half = jsonl::read(br#"{"type":"ok","process":0.5}"#).expect_err("no process");
    assert!(half.hint.contains("`process`"), "{half}");
}

#[test]
fn invalid_json_errors_name_the_cause() {
    for (line, column, cause) in [
        ("{'type': 'ok', 'process': 0}", 2, "single quote"),
        ("{\"type\": \"ok\", \"value\": None}", 25, "Python's None"),
        ("{\"type\": \"ok\", \"value\": True}", 25, "Python's True"),
        ("{\u{201c}type\u{201d}: \u{201c}ok\u{201d}}", 2, "typographic"),
        ("{\"type\": \u{201c}ok\u{201d}}", 10, "typographic"),
        ("{\"type\":\u{a0}\"ok\"}", 9, "no-break space"),
        ("{\"type\":\"ok\"}{\"type\":\"ok\"}", 14, "unexpected text after the end"),
        ("{\"type\":\"ok\",}", 14, "trailing comma"),
        ("{\"type\":\"ok\" // done\n}", 14, "does not allow comments"),
        ("// by hand\n[{\"type\":\"ok\"}]", 1, "does not allow comments"),
        ("{\"type\":7}", 1, "`type` must be invoke, ok, fail or info"),
        ("{\"type\":\"done\"}", 1, "`type` must be invoke, ok, fail or info"),
    ] {
        let format = formats::detect(line.as_bytes()).expect("a form");
        assert!(format.name.starts_with("json"), "{line}: {}", format.name);
        let problem = (format.read)(format!("{line}\n").as_bytes()).expect_err(line);
        assert_eq!((problem.line, problem.column), (1, column), "{line}: {problem}");
        assert!(problem.hint.contains(cause), "{line}: {problem}");
    }
}

#[test]
fn duplicate_field_is_reported() {
    let line = |rest: &str| format!("{{\"type\":\"ok\",\"process\":0,{rest}}}\n");
    for (rest, name) in [
        (r#""value":1,"value":2"#, "value"),
        (r#""value":1,"value":2.5"#, "value"),
        (r#""value":{"a":1,"a":2}"#, "a"),
        (r#""value":[0.5,{"b":{"a":1,"a":2}}]"#, "a"),
        (r#""mine":1,"value":2,"mine":3"#, "mine"),
    ] {
        let text = [line("\"value\":{\"type\":0}"), line(rest), line(rest)].concat();
        let read = jsonl::read(text.as_bytes()).expect("a history");
        let told: Vec<_> = read.problems.iter().map(|p| (p.code, p.line, &*p.hint)).collect();
        let hint = format!("`{name}` occurs twice in one object; the last value was used");
        assert_eq!(told, [(ProblemCode::E06, 2, &*hint)], "{rest}");
    }
}

/// Two clients share a clock but write separate logs, which are then concatenated.
#[test]
fn concatenated_logs_are_detected_by_timestamps() {
    let operation = |process: i64, from: u64, to: u64| {
        let event = |kind, time| {
            format!(
                "{{\"type\":\"{kind}\",\"process\":{process},\"f\":\"read\",\"time\":{time}}}\n"
            )
        };
        [event("invoke", from), event("ok", to)].concat()
    };
    let first = [operation(0, 10, 20), operation(0, 50, 60)].concat();
    let second = [operation(1, 12, 70), operation(1, 30, 40), operation(1, 80, 90)].concat();
    let joined = format!("{first}{second}");
    let as_edn = edn::write(&jsonl::read(joined.as_bytes()).expect("a history").history);
    for read in [jsonl::read(joined.as_bytes()), edn::read(as_edn.as_bytes())] {
        let problems = read.expect("a history").problems;
        let told: Vec<_> = problems.iter().map(|p| (p.code, p.line)).collect();
        assert_eq!(told, [(ProblemCode::E06, 8)]);
        assert!(problems[0].hint.contains("line 3"), "{}", problems[0]);
    }
    // Slightly out-of-order lines and missing timestamps do not indicate concatenated logs.
    let late = [operation(0, 10, 20), operation(1, 15, 18), operation(0, 30, 25)].concat();
    for text in [late.clone(), late.replace("\"time\":18", "\"time\":0")] {
        assert_eq!(jsonl::read(text.as_bytes()).expect("a history").problems, []);
    }
}

#[test]
fn typographic_quotes_are_rejected_in_edn_symbols() {
    let text = "{:type :ok, :process 0, :f :write, :value \u{201c}a b\u{201d}}";
    let problem = edn::read(text.as_bytes()).expect_err("a symbol with quotes");
    assert_eq!((problem.line, problem.column), (1, 43), "{problem}");
    assert!(problem.hint.contains("typographic"), "{problem}");
    let text = "{:type :ok, :process 0, :f :write, :value \"\u{201c}a b\u{201d}\"}";
    assert_eq!(parse_events(text)[0].value, Value::from("\u{201c}a b\u{201d}"));
}

/// Comment lines are skipped but counted, so that a commented-out event does not go unnoticed.
#[test]
fn comments_are_allowed_in_formats_without_comment_syntax() {
    for (name, text) in [
        ("jsonl", "{\"type\":\"ok\",\"process\":0}\n"),
        ("history-txt", "0\t:ok\t:read\tnil\n"),
        ("plume", "w(1,7,0,0)\n"),
        ("awdit", "w 1 7\n"),
    ] {
        let format = formats::find(name).expect("a form");
        let alone = (format.read)(text.as_bytes()).expect("a history").history;
        let commented = format!("# by hand\n\n// 3 : 4\n{text}# {text}");
        assert_eq!(formats::detect(commented.as_bytes()).map(|it| it.name), Some(name));
        let read = (format.read)(commented.as_bytes()).expect("a history");
        assert_eq!((read.history, read.lines_skipped), (alone, 3), "{name}");
    }
}

#[test]
fn dbcop_versions_must_be_integers() {
    for event in [
        r#"{"Write":{"variable":1,"version":null}}"#,
        r#"{"Write":{"variable":1,"version":"n/a"}}"#,
        r#"{"Read":{"variable":1,"version":"n/a"}}"#,
        r#"{"Read":{"variable":null,"version":3}}"#,
        r#"{"Read":{"variable":"n/a","version":3}}"#,
    ] {
        let text = format!("[[{{\"events\":[{event}],\"committed\":true}}]]");
        let format = formats::detect(text.as_bytes()).expect("a form");
        let problem = (format.read)(text.as_bytes()).expect_err(event);
        assert_eq!((problem.code, problem.line, problem.column), (ProblemCode::E02, 1, 14));
    }
}

/// Porcupine operations and call records often use separate input and output fields.
#[test]
fn arguments_and_results_may_have_separate_fields() {
    let values = |lines: &[&str]| -> Vec<Value> {
        parse_events(&lines.join("\n")).into_iter().map(|event| event.value).collect()
    };
    let write = r#"{"type":"invoke","process":0,"f":"write","input":3}"#;
    let stored = r#"{"type":"ok","process":0,"f":"write","input":3,"output":"stored"}"#;
    let read = r#"{"type":"invoke","process":0,"f":"read"}"#;
    let found = r#"{"type":"ok","process":0,"f":"read","result":3}"#;
    assert_eq!(
        values(&[write, stored, read, found])[..],
        [3.into(), Value::Nil, Value::Nil, 3.into()]
    );
    // A result next to the argument, here indicating failure.
    let cas = r#"{"type":"invoke","process":0,"f":"cas","value":[1,2]}"#;
    let refused = r#"{"type":"ok","process":0,"f":"cas","value":[1,2],"result":false}"#;
    assert_eq!(values(&[cas, refused])[1], Value::Bool(false));
    // The key is in a separate field.
    let read = r#"{"type":"invoke","process":0,"f":"read","key":"x"}"#;
    let found = r#"{"type":"ok","process":0,"f":"read","key":"x","result":3}"#;
    assert_eq!(values(&[read, found])[1], Value::list(["x".into(), 3.into()]));
    // The `value` field takes precedence over `result`.
    let found = r#"{"type":"ok","process":0,"f":"read","value":5,"result":"fine"}"#;
    assert_eq!(values(&[read, found])[1], 5.into());
}

#[test]
fn key_field_aliases_are_recognised() {
    let values = |lines: &[String]| -> Vec<String> {
        let lines = lines.join("\n");
        parse_events(&lines).into_iter().map(|event| event.value.to_edn()).collect()
    };
    for name in ["k", "register", "account", "name"] {
        let line = |key: &str, value: i64| {
            format!(
                r#"{{"type":"invoke","process":0,"f":"write","{name}":"{key}","value":{value}}}"#
            )
        };
        let said = values(&[line("x", 1), line("y", 2), line("x", 3)]);
        assert_eq!(said, [r#"["x" 1]"#, r#"["y" 2]"#, r#"["x" 3]"#]);
        // A field whose values never repeat is a request ID, not a key.
        assert_eq!(values(&[line("x", 1), line("y", 2)]), ["1", "2"]);
    }
    let line = |key: &str| {
        format!(r#"{{"type":"invoke","process":0,"f":"read","value":{{"key":"{key}"}}}}"#)
    };
    assert_eq!(values(&[line("x"), line("y")]), [r#"["x" nil]"#, r#"["y" nil]"#]);
}

#[test]
fn completion_inherits_the_invoked_function() {
    let both = r#"{"type":"invoke","process":0,"f":"read"}
{"type":"ok","process":0,"value":3}"#;
    assert_eq!(&*parse_events(both)[1].f, "read");
}

#[test]
fn result_is_paired_with_its_argument_if_both_matter() {
    let values = |lines: &[&str]| -> Vec<String> {
        parse_events(&lines.join("\n")).into_iter().map(|event| event.value.to_edn()).collect()
    };
    let asked = r#"{"type":"invoke","process":0,"f":"put-if-absent","key":"y","value":2}"#;
    let said =
        r#"{"type":"ok","process":0,"f":"put-if-absent","key":"y","value":2,"result":false}"#;
    assert_eq!(values(&[asked, said])[1], r#"["y" [2 false]]"#);
    let asked = r#"{"type":"invoke","process":0,"f":"contains","input":1}"#;
    let said = r#"{"type":"ok","process":0,"f":"contains","output":true}"#;
    assert_eq!(values(&[asked, said]), ["1", "[1 true]"]);
    // The layout of Porcupine's operations.
    let write = r#"{"type":"invoke","process":0,"f":"write","input":{"key":"a","value":1}}"#;
    let done = r#"{"type":"ok","process":0,"f":"write"}"#;
    let read = r#"{"type":"invoke","process":0,"f":"read","input":{"key":"a"}}"#;
    let found = r#"{"type":"ok","process":0,"f":"read","output":1}"#;
    let said = values(&[write, done, read, found]);
    assert_eq!(said, [r#"["a" 1]"#, "nil", r#"["a" nil]"#, r#"["a" 1]"#]);
}
