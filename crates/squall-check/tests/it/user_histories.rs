//! End-to-end checks of histories in the ad hoc formats that users write.

use squall_check::checkers::CheckSettings;
use squall_check::linear::NilRead;
use squall_history::formats;

use crate::inference::check_history;

/// Returns the checker and verdict for JSON lines that omit the outer braces and use `'` for `"`.
pub(crate) fn check_lines(lines: &[&str]) -> String {
    check_lines_with(lines, CheckSettings::standard()).0
}

/// Like `check_lines`, but also returns the outcome's note.
fn check_lines_with(lines: &[&str], reading: CheckSettings) -> (String, String) {
    let text: String =
        lines.iter().map(|line| format!("{{{}}}\n", line.replace('\'', "\""))).collect();
    let format = formats::detect(text.as_bytes()).expect("a form");
    let read = match (format.read)(text.as_bytes()) {
        Ok(read) => read,
        Err(problem) => return (problem.hint, String::new()),
    };
    let (said, outcome) = check_history(read.history, reading);
    let note = outcome.result.get("note").and_then(|note| note.as_text()).unwrap_or_default();
    (said, note.to_owned())
}

const WRITE_LINES: [&str; 2] =
    ["'process':0,'type':'invoke','f':'write','value':1", "'process':0,'type':'ok','f':'write'"];

#[test]
fn cas_failure_with_a_mismatch_error_is_verified() {
    let refused = |error: &str| {
        let asked = "'process':1,'type':'invoke','f':'cas','value':[1,2]";
        let refused = format!("'process':1,'type':'fail','f':'cas','value':[1,2]{error}");
        let read = [
            "'process':2,'type':'invoke','f':'read'",
            "'process':2,'type':'ok','f':'read','value':1",
        ];
        let lines = [&WRITE_LINES[..], &[asked, &refused], &read].concat();
        check_lines_with(&lines, CheckSettings::standard())
    };
    for error in [
        "'precondition-failed'",
        "22",
        "[22,'expected 1']",
        "{'code':22}",
        "412",
        "'CAS failed: 3'",
    ] {
        assert_eq!(refused(&format!(",'error':{error}")).0, "register broken", "{error}");
    }
    // Without an error, the cause of the failure is unknown, and a note points this out. An
    // unrelated error removes the doubt.
    let (said, note) = refused("");
    assert_eq!(said, "register held");
    assert!(note.contains("--failed-cas observe"), "{note}");
    assert_eq!(refused(",'error':'too busy'"), ("register held".to_owned(), String::new()));
}

#[test]
fn ok_with_an_error_status_is_not_a_success() {
    let second = |told: &str| {
        let written = format!("'process':0,'type':'ok','f':'write','value':2,{told}");
        let read = [
            "'process':1,'type':'invoke','f':'read'",
            "'process':1,'type':'ok','f':'read','value':1",
        ];
        check_lines(
            &[
                &WRITE_LINES[..],
                &["'process':0,'type':'invoke','f':'write','value':2", &written],
                &read,
            ]
            .concat(),
        )
    };
    let bad = [
        "'status':500",
        "'status':'409 Conflict'",
        "'code':503",
        "'status':'error'",
        "'success':false",
        "'ok':'false'",
        "'err':'no leader'",
        "'errors':['x']",
        "'timed_out':true",
        "'exception':'E'",
    ];
    for told in bad {
        assert_eq!(second(told), "register held", "{told}");
    }
    for told in
        ["'status':200", "'code':0", "'status':'OK'", "'timeout':500", "'err':null", "'errors':[]"]
    {
        assert_eq!(second(told), "register broken", "{told}");
    }
}

/// HTTP services report a missing key with status 404.
#[test]
fn not_found_status_is_a_valid_response() {
    let lines = [
        "'process':0,'type':'invoke','f':'put','key':'x','value':1",
        "'process':0,'type':'ok','f':'put','key':'x','value':1,'status':200",
        "'process':1,'type':'invoke','f':'get','key':'x'",
        "'process':1,'type':'ok','f':'get','key':'x','status':404",
        "'process':1,'type':'invoke','f':'delete','key':'x'",
        "'process':1,'type':'ok','f':'delete','key':'x','status':200",
    ];
    assert_eq!(check_lines(&lines), "kv-delete broken");
}

#[test]
fn number_and_string_keys_merge_if_responses_equate_them() {
    let both = |asked: &str, answered: &str, value: &str| {
        let asked = format!("'process':1,'type':'invoke','f':'read','key':{asked}");
        let answered =
            format!("'process':1,'type':'ok','f':'read','key':{answered},'value':{value}");
        let written = WRITE_LINES.map(|line| format!("{line},'key':1"));
        let lines = [&written[0], &written[1], &asked, &answered].map(String::as_str);
        check_lines(&lines)
    };
    assert_eq!(both("1", "'1'", "1"), "register held");
    assert_eq!(both("1", "'1'", "2"), "register broken");
    // If the history does not settle the key's type and the verdict depends on it, the user must
    // decide.
    assert_eq!(both("'1'", "'1'", "1"), "which type?");
    assert_eq!(both("'1'", "'1'", "2"), "register broken");
}

#[test]
fn written_nil_is_not_a_lost_value() {
    let lines = [
        WRITE_LINES[0],
        WRITE_LINES[1],
        "'process':0,'type':'invoke','f':'write','value':null",
        "'process':0,'type':'ok','f':'write','value':null",
        "'process':1,'type':'invoke','f':'read'",
        "'process':1,'type':'ok','f':'read','value':null",
        "'process':0,'type':'invoke','f':'write','value':3",
        "'process':0,'type':'ok','f':'write','value':3",
        "'process':1,'type':'invoke','f':'read'",
        "'process':1,'type':'ok','f':'read','value':3",
    ];
    assert_eq!(
        check_lines_with(&lines, CheckSettings::standard()),
        ("register held".to_owned(), String::new())
    );
}

#[test]
fn a_torn_read_of_several_registers_is_noted() {
    let lines = [
        "'process':0,'type':'invoke','f':'write','value':[['x',1],['y',1]]",
        "'process':0,'type':'ok','f':'write','value':[['x',1],['y',1]]",
        "'process':1,'type':'invoke','f':'read','value':[['x',null],['y',null]]",
        "'process':1,'type':'ok','f':'read','value':[['x',1],['y',null]]",
    ];
    let (said, note) = check_lines_with(&lines, CheckSettings::standard());
    assert_eq!(said, "multi-register held");
    assert!(note.contains("--nil-read initial"), "{note}");
    let strictly = CheckSettings { nil_read: NilRead::Initial, ..CheckSettings::standard() };
    assert_eq!(check_lines_with(&lines, strictly).0, "multi-register broken");
}

#[test]
fn client_field_is_not_part_of_the_lock_name() {
    let both = |one: &str, other: &str| {
        let line = |(client, given): (u8, &str), kind: &str| {
            format!("'process':{client},'type':'{kind}','f':'acquire','value':{given}")
        };
        let lines = [(0, one), (1, other)].map(|it| ["invoke", "ok"].map(|kind| line(it, kind)));
        let lines = lines.concat();
        check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>())
    };
    assert_eq!(
        both("{'lock':'L','client':'a'}", "{'lock':'L','client':'b'}"),
        "owner-mutex broken"
    );
    assert_eq!(both("{'lock':'L','client':'a'}", "{'lock':'M','client':'b'}"), "owner-mutex held");
    assert_eq!(both("{'client':'a'}", "{'client':'b'}"), "owner-mutex broken");
    assert_eq!(both("['L','a']", "['L','b']"), "owner-mutex broken");
    assert_eq!(both("['a','L']", "['b','L']"), "owner-mutex broken");
}

/// Each encoding describes the same history: x and y were written together, and a later read found
/// only x.
#[test]
fn transactions_may_be_objects() {
    let ways = [
        (
            "[{'op':'w','key':'x','value':1},{'op':'w','key':'y','value':1}]",
            "[{'op':'r','key':'x'},{'op':'r','key':'y'}]",
            "[{'op':'r','key':'x','value':1},{'op':'r','key':'y','value':null}]",
        ),
        (
            "[{'type':'PUT','k':'x','v':1},{'type':'PUT','k':'y','v':1}]",
            "[{'type':'GET','k':'x'},{'type':'GET','k':'y'}]",
            "[{'type':'GET','k':'x','v':1},{'type':'GET','k':'y','v':null}]",
        ),
        ("{'write':{'x':1,'y':1}}", "{'read':['x','y']}", "{'read':{'x':1,'y':null}}"),
        ("{'writes':{'x':1,'y':1}}", "{'reads':{'x':null,'y':null}}", "{'reads':{'y':null,'x':1}}"),
        (
            "[{'w':['x',1]},{'w':['y',1]}]",
            "[{'r':['x',null]},{'r':['y',null]}]",
            "[{'r':['x',1]},{'r':['y',null]}]",
        ),
        (
            "{'ops':[['w','x',1],['w','y',1]]}",
            "{'ops':[['r','x'],['r','y']]}",
            "{'ops':[['r','x',1],['r','y',null]]}",
        ),
    ];
    for (written, asked, read) in ways {
        let torn = |read: &str| {
            let lines =
                [(0, "invoke", written), (0, "ok", written), (1, "invoke", asked), (1, "ok", read)];
            let lines = lines.map(|(process, kind, value)| {
                format!("'process':{process},'type':'{kind}','f':'txn','value':{value}")
            });
            check_lines(&lines.each_ref().map(String::as_str))
        };
        assert_eq!(torn(read), "rw-register broken", "{written}");
        assert_eq!(torn(&read.replace("null", "1")), "rw-register held", "{written}");
    }
}

/// A read of a transaction's own write creates no dependency on other transactions.
#[test]
fn unordered_transactions_may_read_their_own_writes() {
    let value = "{'reads':{'x':1},'writes':{'x':1}}";
    let lines = [("invoke", "{'reads':{'x':null},'writes':{'x':1}}"), ("ok", value)];
    let lines =
        lines.map(|(kind, value)| format!("'process':0,'type':'{kind}','f':'txn','value':{value}"));
    let said = check_lines(&lines.each_ref().map(String::as_str));
    assert!(said != "rw-register broken", "{said}");
}

#[test]
fn a_line_may_be_a_whole_operation() {
    let says = |fields: [&str; 2], times: [[&str; 2]; 3]| {
        let [begin, end] = fields;
        let line =
            |(what, [from, to]): (&str, [&str; 2])| format!("{what},'{begin}':{from},'{end}':{to}");
        let what = ["'f':'write','value':1", "'op':'write','value':2", "'type':'read','value':1"];
        let lines: Vec<String> = what.into_iter().zip(times).map(line).collect();
        check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let apart = [["1", "2"], ["3", "4"], ["5", "6"]];
    for fields in
        [["start", "end"], ["call", "return"], ["begin", "finish"], ["invoke_time", "completeTime"]]
    {
        assert_eq!(says(fields, apart), "register broken", "{fields:?}");
    }
    let fields = ["start", "end"];
    // The operations share a timestamp or overlap.
    assert_eq!(says(fields, [["1", "2"], ["3", "4"], ["4", "6"]]), "register broken", "one client");
    assert_eq!(says(fields, [["1", "2"], ["3", "5.5"], ["5", "6"]]), "register held");
    assert_eq!(says(fields, [["1", "2"], ["3", "null"], ["5", "6"]]), "register held");
    let dates = ["'2026-01-31T10:00:01Z'", "'2026-01-31 10:00:02.5'"];
    assert_eq!(says(fields, [dates, [dates[1]; 2], [dates[1]; 2]]), "register broken");
    for (times, why) in [
        ([["1", "2"], ["4", "3"], ["5", "6"]], "`end` is before `start`"),
        ([["1", "2"], ["3", dates[0]], ["5", "6"]], "`end` mixes dates and numbers"),
        ([["1", "2"], ["3", "'10:00'"], ["5", "6"]], "`end` is neither a number nor a timestamp"),
        ([["1700000000000", "1700000000001000000"]; 3], "different units"),
    ] {
        let said = says(fields, times);
        assert!(said.contains(why), "{said}");
    }
    assert!(says(["start_ms", "end_ns"], apart).contains("different units"));
    assert!(says(["start", "duration"], apart).contains("needs an end time"));
}
