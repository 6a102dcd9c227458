//! Events as Jepsen prints them, in logs and in `history.txt`.

use squall_history::formats;
use squall_history::{History, Kind, Process, Value, text};

/// Line prefixes used by different versions and logging configurations of Jepsen.
const PREFIXES: &[&str] = &[
    "INFO [2022-01-02 03:04:05,678] jepsen worker 3 - jepsen.util ",
    "2022-01-02 03:04:05,678{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
    "2022-01-02T03:04:05.678Z DEBUG [jepsen worker nemesis] jepsen.util - ",
    "03:04:05.678 [clojure-agent-send-off-pool-2] INFO  jepsen.util - ",
    "control_1  | WARN [2022-01-02 03:04:05,678] main - jepsen.util  ",
    "\u{1b}[32mINFO\u{1b}[0m jepsen.util: ",
];

fn parse_log(name: &str, text: &str) -> History {
    let format = formats::detect(text.as_bytes()).map(|format| format.name);
    assert_eq!(format, Some(name), "{text}");
    let read = (formats::find(name).expect("a form").read)(text.as_bytes());
    read.unwrap_or_else(|problem| panic!("{text}: {problem}")).history
}

#[test]
fn events_are_found_in_logs_of_every_version() {
    let printed = [
        "0\t:invoke\t:write\t3",
        "0\t:fail\t:write\t3\tconnection refused; try later",
        ":nemesis\t:info\t:start\t#object[jepsen.net$fn 0x1f \"jepsen.net$fn@1f\"]",
        "7\t:invoke\t:txn\t[[:append 9 2] [:r 9 nil]]",
        "7\t:info\t:txn\t[[:append 9 2] [:r 9 nil]]\t[:net-timeout \"n1\"]",
    ];
    let alone = text::read((printed.join("\n") + "\n").as_bytes()).expect("history.txt").history;
    assert_eq!(alone.events[1].error, Some("connection refused; try later".into()));
    assert_eq!(alone.events[2].process, Process::NEMESIS);
    for prefix in PREFIXES {
        let others = "INFO [2022-01-02 03:04:05,678] main - jepsen.core Running test\n\
                      java.lang.Exception: jepsen.util 3 of 5 :ok\n";
        let lines = printed.map(|event| format!("{prefix}{event}\n")).join(others);
        assert_eq!(parse_log("jepsen-log", &format!("{others}{lines}")), alone, "{prefix}");
    }
}

#[test]
fn malformed_event_is_reported_with_its_column() {
    let log = "INFO [x] main - jepsen.util 0\t:invoke\t:read\tnil\n\
               INFO [x] main - jepsen.util 0\t:ok\t:read\t[1\n\n";
    let problem = (formats::find("jepsen-log").expect("a form").read)(log.as_bytes());
    let problem = problem.expect_err("an open bracket");
    assert_eq!((problem.line, problem.column), (2, 43), "{problem}");
}

/// Errors are printed verbatim, without quotes, and may span several lines.
#[test]
fn jepsen_history_txt_has_plain_text_errors() {
    let printed = "0\t:invoke\t:write\t3\n\
                   0\t:info\t:write\t3\tERROR: could not serialize\n  Detail: try again\n\
                   1\t:invoke\t:read\tnil\n\
                   1\t:OK\t:read\t3\n";
    let events = parse_log("history-txt", printed).events;
    let error = "ERROR: could not serialize\nDetail: try again";
    assert_eq!(events[1].error, Some(error.into()));
    assert_eq!((events.len(), events[3].kind), (4, Kind::Ok));
    assert_eq!(events[3].value, Value::Int(3));
}
