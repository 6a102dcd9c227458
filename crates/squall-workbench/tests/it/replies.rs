//! How clients interpret valid, error and malformed responses.

use serde_json::json;
use squall_check::statistics::Target;
use squall_workbench::{Assertion, Settings};

use crate::fixture::{settings, with_faults, with_nodes};
use crate::scripted_node::{ScriptedRun, run_scripted, run_scripted_with_setup};

fn single_node_settings(node: &str) -> Settings {
    Settings { time_limit_ms: 1_000, recovery_ms: 100, ..with_nodes(1, settings(node)) }
}

/// Runs nodes that respond to every request with `reply`, in which `ID` is replaced by the request
/// id.
fn run_with_reply(settings: &Settings, reply: &str) -> ScriptedRun {
    let reply = reply.to_owned();
    run_scripted(settings, move |_, id, _, _| vec![reply.replace("ID", &id.to_string())])
}

#[test]
fn malformed_replies_are_reported_and_leave_the_outcome_unknown() {
    for (reply, wrong) in [
        (r#"{"type":"echo_ok","in_reply_to":ID,"echo":1,"extra":2}"#, "extra"),
        (r#"{"type":"echo_ok","in_reply_to":ID}"#, "no \\\"echo"),
        (r#"{"type":"echo_ok","in_reply_to":ID,"echo":1,"msg_id":null}"#, "msg_id"),
        (r#"{"type":"echo_ok","in_reply_to":ID,"echo":1,"msg_id":1.0}"#, "1.0"),
        (r#"{"type":"echo_ok","in_reply_to":ID,"echo":1,"msg_id":"7"}"#, "msg_id"),
        (r#"{"type":"echo","in_reply_to":ID,"echo":1}"#, "echo_ok"),
        (r#"{"in_reply_to":ID,"echo":1}"#, "type\\\" is missing"),
        (r#"{"type":7,"in_reply_to":ID,"echo":1}"#, "echo_ok"),
    ] {
        let lied = run_with_reply(&single_node_settings("echo"), reply);
        let ends = lied.completions();
        assert!(ends.len() > 5, "{reply}: {ends:?}");
        for end in &ends {
            assert!(end.starts_with("info [\"malformed-reply\""), "{reply}: {end}");
            assert!(end.contains(wrong), "{reply}: {end} does not name {wrong}");
        }
        assert_eq!(lied.finding_codes(), [("SQ04", ends.len() as u64)], "{reply}");
        let exceptions = lied.checked.results.get("exceptions").unwrap().to_json();
        assert!(exceptions.contains("malformed-reply"), "{exceptions}");
    }
}

#[test]
fn integer_lists_are_type_checked() {
    for (messages, is_right) in [
        ("[]", true),
        ("[1,2,3]", true),
        ("null", true),
        ("[9223372036854775808]", true),
        ("[1.0]", false),
        ("[\"1\"]", false),
        ("[null]", false),
        ("{}", false),
        ("7", false),
    ] {
        let lied =
            run_scripted(&single_node_settings("broadcast"), move |name, id, _, _| match name {
                "read" => {
                    vec![format!(
                        r#"{{"type":"read_ok","in_reply_to":{id},"messages":{messages}}}"#
                    )]
                }
                _ => vec![format!(r#"{{"type":"broadcast_ok","in_reply_to":{id}}}"#)],
            });
        let reads: Vec<_> = lied.ops().into_iter().filter(|op| op["f"] == "read").collect();
        let ends: Vec<_> = reads.iter().filter(|op| op["do"] != "invoke").collect();
        let expected = if is_right { "ok" } else { "info" };
        assert!(ends.len() > 3 && ends.iter().all(|op| op["do"] == expected), "{messages}");
        assert_eq!(lied.finding_codes().is_empty(), is_right, "{messages}");
    }
}

/// Each case has a workload, a function, a malformed response and the text that the finding must
/// contain.
#[test]
fn every_workload_explains_a_malformed_response() {
    for (workload, asked, answer, wrong) in [
        ("g-set", "read", r#""messages":[1]"#, "\"value\""),
        ("g-set", "add", r#""element":1"#, "element"),
        ("g-counter", "read", r#""value":1.5"#, "1.5"),
        ("pn-counter", "read", r#""value":"7""#, "got \"7\""),
        ("txn-list-append", "txn", r#""txn":[]"#, "its answer has 0"),
        ("txn-rw-register", "txn", r#""txn":[["w",999,1]]"#, "its answer is"),
        ("kafka", "send", r#""offset":-1"#, "-1"),
        ("kafka", "poll", r#""msgs":{"0":[[1]]}"#, "[1]"),
        ("lock", "lock", r#""ok":true"#, "ok"),
    ] {
        let lied = run_scripted(&single_node_settings(workload), move |name, id, _, _| {
            vec![if name == asked {
                format!(r#"{{"type":"{name}_ok","in_reply_to":{id},{answer}}}"#)
            } else {
                format!(r#"{{"type":"error","in_reply_to":{id},"code":11}}"#)
            }]
        });
        let is_named =
            lied.checked.findings.iter().any(|(finding, _)| finding.what.contains(wrong));
        assert!(is_named, "{workload} {asked} {answer}: {:?}", lied.checked.findings);
    }
}

#[test]
fn error_code_determines_whether_the_failure_is_definite() {
    let definite = [
        (1, "node-not-found"),
        (10, "not-supported"),
        (11, "temporarily-unavailable"),
        (12, "malformed-request"),
        (14, "abort"),
        (15, "not-yet"),
        (20, "key-does-not-exist"),
        (21, "key-already-exists"),
        (22, "precondition-failed"),
        (30, "txn-conflict"),
    ];
    let indefinite = [("0", "timeout"), ("MISSING", "timeout"), ("13", "crash")];
    let cases = definite.map(|(code, name)| (code.to_string(), name, "fail", false));
    let cases = cases
        .into_iter()
        .chain(indefinite.map(|(code, name)| (code.to_owned(), name, "info", false)));
    // Codes that are undefined or not integers. Codes from 1000 up are user-defined.
    let odd = ["2", "16", "999", "-1", "20.0", "\"20\"", "null"];
    let cases = cases.chain(odd.map(|code| (code.to_owned(), "unknown", "info", true)));
    let own = ["1000", "4711"].map(|code| (code.to_owned(), "unknown", "info", false));
    for (code, name, stage, is_told) in cases.chain(own) {
        let code = match code.as_str() {
            "MISSING" => String::new(),
            code => format!(r#""code":{code},"#),
        };
        let reply = format!(r#"{{"type":"error","in_reply_to":ID,{code}"text":"why","more":1}}"#);
        let lied = run_with_reply(&single_node_settings("lin-kv"), &reply);
        let mut functions = std::collections::BTreeSet::new();
        for op in lied.ops().into_iter().filter(|op| op["do"] != "invoke") {
            // A read has no side effects, so an unsuccessful read is a definite failure.
            let expected = if op["f"] == "read" { "fail" } else { stage };
            assert_eq!(op["do"], expected, "{reply}: {op}");
            assert_eq!(op["error"], json!([name, "why"]), "{reply}");
            functions.insert(op["f"].to_string());
        }
        assert_eq!(functions.len(), 3, "{reply}: read, write and cas");
        let codes = lied.finding_codes().into_iter().map(|(code, _)| code);
        // Ignore the separate finding that every response was an error.
        let codes: Vec<_> = codes.filter(|code| *code != "SQ11").collect();
        assert_eq!(codes, if is_told { vec!["SQ10"] } else { vec![] }, "{reply}");
    }
}

#[test]
fn invalid_error_code_is_shown_verbatim() {
    for (code, shown) in [("16", "16"), ("\"20\"", "\"20\""), ("20.0", "20.0")] {
        let reply = format!(r#"{{"type":"error","in_reply_to":ID,"code":{code}}}"#);
        let lied = run_with_reply(&single_node_settings("echo"), &reply);
        let what = &lied.checked.findings[0].0.what;
        assert!(what.contains(shown), "{code}: {what}");
    }
}

#[test]
fn duplicate_response_is_reported_and_ignored() {
    let lied = run_scripted(&single_node_settings("echo"), |_, id, body, _| {
        let body: serde_json::Value = serde_json::from_str(body).unwrap();
        let first = format!(r#"{{"type":"echo_ok","in_reply_to":{id},"echo":{}}}"#, body["echo"]);
        let second = format!(r#"{{"type":"echo_ok","in_reply_to":{id},"echo":"other"}}"#);
        vec![first, second]
    });
    let ends = lied.completions();
    assert!(ends.iter().all(|end| end == "ok null"), "{ends:?}");
    assert_eq!(lied.finding_codes(), [("SQ05", ends.len() as u64)]);
    let (finding, _) = &lied.checked.findings[0];
    assert!(finding.what.contains("answered twice"), "{}", finding.what);
    assert_eq!(finding.node, "n0");
}

#[test]
fn unsolicited_responses_are_reported() {
    let with = |extra: &'static str, is_open: bool| {
        let settings = single_node_settings("echo");
        run_scripted(&settings, move |_, id, body, _| {
            let body: serde_json::Value = serde_json::from_str(body).unwrap();
            let right =
                format!(r#"{{"type":"echo_ok","in_reply_to":{id},"echo":{}}}"#, body["echo"]);
            let mut said = vec![extra.to_owned(), right];
            // After the valid response, the client has no outstanding request.
            said.rotate_left(usize::from(!is_open));
            said
        })
    };
    // Ids that were never issued, a missing id, and ids that are not integers.
    for extra in [
        r#"{"type":"echo_ok","in_reply_to":999,"echo":1}"#,
        r#"{"type":"echo_ok","in_reply_to":0,"echo":1}"#,
        r#"{"type":"echo_ok","echo":1}"#,
        r#"{"type":"echo_ok","in_reply_to":1.0,"echo":1}"#,
        r#"{"type":"echo_ok","in_reply_to":"1","echo":1}"#,
    ] {
        for is_open in [true, false] {
            let lied = with(extra, is_open);
            let ends = lied.completions();
            assert!(ends.iter().all(|end| end == "ok null"), "{extra}: {ends:?}");
            assert_eq!(lied.finding_codes(), [("SQ04", ends.len() as u64)], "{extra}, {is_open}");
        }
    }
}

#[test]
fn failed_setup_ends_the_run() {
    let settings = Settings { init_timeout_ms: 400, ..single_node_settings("broadcast") };
    let setup = |init: &'static str, topology: &'static str| {
        run_scripted_with_setup(&settings, move |name, id, _, _| {
            let reply = if name == "init" { init } else { topology };
            let replies = Some(reply.replace("ID", &id.to_string()));
            replies.filter(|reply| !reply.is_empty()).into_iter().collect()
        })
    };
    let init_ok = r#"{"type":"init_ok","in_reply_to":ID}"#;
    for (lied, part) in [
        (setup("", ""), "no init_ok within 0.4 s"),
        (setup(r#"{"type":"error","in_reply_to":ID,"code":13}"#, ""), "answered with \"error\""),
        (setup(init_ok, ""), "no answer to topology"),
        (setup(init_ok, r#"{"type":"ok","in_reply_to":ID}"#), "answered with \"ok\""),
    ] {
        assert_eq!(lied.finding_codes(), [("SQ03", 1)], "{part}");
        let (finding, _) = &lied.checked.findings[0];
        assert!(finding.what.contains(part), "{part}: {}", finding.what);
        assert_eq!(
            (lied.checked.verdict.as_str(), lied.checked.verdict.exit_code()),
            ("node error", 76)
        );
        assert!(lied.ops().is_empty(), "no operation began");
    }
}

#[test]
fn no_guarantee_is_violated_if_no_operation_started() {
    for node in ["echo", "unique-ids", "broadcast", "lin-kv"] {
        let availability = Target::Total;
        let asserts = vec![Assertion::parse("ok-count>0").unwrap()];
        let settings =
            Settings { init_timeout_ms: 400, availability, asserts, ..single_node_settings(node) };
        let lied = run_scripted_with_setup(&with_faults(&["partition"], settings), |_, _, _, _| {
            Vec::new()
        });
        assert_eq!(lied.checked.verdict.as_str(), "node error", "{node}");
    }
}
