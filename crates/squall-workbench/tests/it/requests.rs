//! Nodes on which some functions always fail. The report names those functions and the cause, and
//! the verdict is never `held`.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_workbench::{RunVerdict, Settings};

use crate::fixture::{settings, with_nodes};
use crate::scripted_node::{ScriptedRun, run_scripted};

fn single_node_settings(node: &str) -> Settings {
    let settings = with_nodes(1, settings(node));
    let settings = Settings { concurrency: 2 * settings.concurrency, ..settings };
    Settings { time_limit_ms: 5_000, recovery_ms: 100, ..settings }
}

fn ok_reply(request: &str, id: u64, fields: Value) -> Vec<String> {
    let mut body = json!({ "type": format!("{request}_ok"), "in_reply_to": id });
    body.as_object_mut().unwrap().extend(fields.as_object().cloned().unwrap());
    vec![body.to_string()]
}

fn error_reply(id: u64, code: u64, text: &str) -> Vec<String> {
    vec![json!({ "type": "error", "in_reply_to": id, "code": code, "text": text }).to_string()]
}

/// Runs a key-value store that is correct except for `function`, which always returns the given
/// error.
fn run_store_with_failing_function(
    function: &'static str,
    code: u64,
    text: &'static str,
) -> ScriptedRun {
    let values = RefCell::new(BTreeMap::<u64, Value>::new());
    // Enough requests that a correct store is unlikely to reject every compare-and-set by chance.
    let settings = Settings { rate_millionths: 100_000_000, ..single_node_settings("lin-kv") };
    run_scripted(&settings, move |name, id, body, _| {
        if name == function {
            return error_reply(id, code, text);
        }
        let body: Value = serde_json::from_str(body).unwrap();
        let (mut values, key) = (values.borrow_mut(), body["key"].as_u64().unwrap());
        match (name, values.get(&key)) {
            ("write", _) => {
                values.insert(key, body["value"].clone());
                ok_reply(name, id, json!({}))
            }
            (_, None) => error_reply(id, 20, "no such key"),
            ("read", Some(value)) => ok_reply(name, id, json!({ "value": value })),
            (_, Some(value)) if *value != body["from"] => error_reply(id, 22, "another value"),
            _ => {
                values.insert(key, body["to"].clone());
                ok_reply(name, id, json!({}))
            }
        }
    })
}

impl ScriptedRun {
    /// Returns why a guarantee is undecided, and the hint on how to get a verdict.
    fn reason(&self, promise: &str) -> (String, String) {
        let (_, outcome) = self.checked.promises.iter().find(|(name, _)| *name == promise).unwrap();
        let reason = outcome.reason.clone().unwrap();
        (reason.text, reason.how_to_decide)
    }

    fn finding_messages(&self) -> Vec<&str> {
        self.checked.findings.iter().map(|(finding, _)| finding.what.as_str()).collect()
    }
}

#[test]
fn function_that_always_fails_is_reported_as_not_exercised() {
    for (function, code, text, told) in [
        ("cas", 10, "later", "every cas was refused: later (error 10, not supported)"),
        ("write", 11, "", "every write was refused: error 11, temporarily unavailable"),
        ("cas", 4_711, "no", "every cas was refused: no"),
    ] {
        let lied = run_store_with_failing_function(function, code, text);
        assert_eq!(lied.checked.verdict, RunVerdict::NotExercised, "{function}");
        assert_eq!(lied.finding_messages(), [told]);
        let (why, how) = lied.reason("every request type is answered");
        assert_eq!((&*why, how), (told, format!("fix {function} first")));
    }
}

#[test]
fn handler_that_always_crashes_is_a_violation() {
    let lied = run_store_with_failing_function("read", 13, "KeyError: 'k'");
    assert_eq!(lied.checked.verdict, RunVerdict::Broken);
    assert_eq!(
        lied.finding_messages(),
        ["every read was refused: KeyError: 'k' (error 13, crash)"]
    );
}

#[test]
fn rejection_justified_by_the_state_is_not_a_violation() {
    let lied = run_store_with_failing_function("cas", 21, "it is there");
    assert_eq!(
        (lied.checked.verdict, lied.finding_codes()),
        (RunVerdict::NotExercised, Vec::new())
    );
    let (why, how) = lied.reason("every request type is answered");
    assert_eq!(why, "every cas was refused: it is there (error 21, key already exists)");
    assert!(how.starts_with("run longer"), "{how}");
    assert_eq!(run_store_with_failing_function("none", 0, "").checked.verdict, RunVerdict::Held);
}

#[test]
fn rejection_contradicted_by_the_state_is_a_violation() {
    assert_eq!(
        run_store_with_failing_function("cas", 22, "another value").checked.verdict,
        RunVerdict::Broken
    );
}

/// Runs a single log node that responds only to `functions`, and only to the first `answers_max`
/// requests.
fn run_log_node(functions: &'static [&'static str], answers_max: u64) -> ScriptedRun {
    let (messages, committed) = (RefCell::new(BTreeMap::new()), RefCell::new(json!({})));
    let settings = Settings { rpc_timeout_ms: Some(1_000), ..single_node_settings("kafka") };
    let settings = Settings { rate_millionths: 50_000_000, time_limit_ms: 15_000, ..settings };
    run_scripted(&settings, move |name, id, body, answered| {
        if !functions.contains(&name) || answered >= answers_max {
            return Vec::new();
        }
        let body: Value = serde_json::from_str(body).unwrap();
        let mut messages = messages.borrow_mut();
        match name {
            "send" => {
                let log: &mut Vec<Value> =
                    messages.entry(body["key"].as_str().unwrap().to_owned()).or_default();
                log.push(json!([log.len(), body["msg"]]));
                ok_reply(name, id, json!({ "offset": log.len() - 1 }))
            }
            "poll" => {
                let offsets = body["offsets"].as_object().unwrap().iter();
                let polled = offsets.filter_map(|(key, from)| {
                    let from = usize::try_from(from.as_u64().unwrap()).unwrap();
                    Some((key.clone(), json!(messages.get(key)?.get(from..)?)))
                });
                let polled: serde_json::Map<_, _> = polled.collect();
                ok_reply(name, id, json!({ "msgs": polled }))
            }
            "commit_offsets" => {
                let offsets = body["offsets"].as_object().unwrap().clone();
                committed.borrow_mut().as_object_mut().unwrap().extend(offsets);
                ok_reply(name, id, json!({}))
            }
            _ => ok_reply(name, id, json!({ "offsets": *committed.borrow() })),
        }
    })
}

const LOG_FUNCTIONS: [&str; 4] = ["send", "poll", "commit_offsets", "list_committed_offsets"];

#[test]
fn unanswered_log_request_type_is_reported() {
    assert_eq!(run_log_node(&LOG_FUNCTIONS, u64::MAX).checked.verdict, RunVerdict::Held);
    for (functions, missing) in [
        (&["send", "poll", "commit_offsets"], "list_committed_offsets"),
        (&["send", "poll", "list_committed_offsets"], "commit_offsets"),
    ] {
        let lied = run_log_node(functions, u64::MAX);
        assert_eq!(lied.checked.verdict, RunVerdict::Broken, "{missing}");
        let told = format!("{missing} got no reply, although no fault was in force");
        assert_eq!(lied.finding_messages(), [told]);
        let help = &lied.checked.findings[0].0.help;
        assert_eq!(
            *help,
            format!(
                "check that there is a handler for {missing}, and that it always replies before \
                 the timeout (--rpc-timeout)"
            )
        );
        let why = lied.checked.explain_verdict().unwrap();
        assert!(why.contains(missing) && why.contains("requests got a response"), "{why}");
    }
}

#[test]
fn unresponsive_log_is_reported_and_the_run_ends() {
    // The main phase, the recovery period, a ten-second grace period and the request timeouts.
    let ends_by_ns = (15_000 + 100 + 10_000 + 4 * 1_000) * 1_000_000;
    for (answers, told) in [(1, "send got no reply"), (400, "the node stopped responding at")] {
        let lied = run_log_node(&LOG_FUNCTIONS, answers);
        assert!(lied.checked.last.0 <= ends_by_ns, "{} ns", lied.checked.last.0);
        assert!(
            lied.finding_messages().iter().any(|what| what.starts_with(told)),
            "{:?}",
            lied.finding_messages()
        );
        assert_ne!(lied.checked.verdict, RunVerdict::Held, "after {answers} answers");
    }
}

/// Runs a node with one register per key. Reading an unwritten key returns `nothing`.
fn run_register_node(nothing: Value) -> ScriptedRun {
    let values = RefCell::new(BTreeMap::<u64, Value>::new());
    run_scripted(&single_node_settings("txn-rw-register"), move |name, id, body, _| {
        let body: Value = serde_json::from_str(body).unwrap();
        let mut steps: Vec<Value> = body["txn"].as_array().unwrap().clone();
        for step in &mut steps {
            let key = step[1].as_u64().unwrap();
            if step[0] == "w" {
                values.borrow_mut().insert(key, step[2].clone());
            } else {
                step[2] = values.borrow().get(&key).unwrap_or(&nothing).clone();
            }
        }
        ok_reply(name, id, json!({ "txn": steps }))
    })
}

#[test]
fn unwritten_register_may_read_as_zero() {
    let is_told = |lied: &ScriptedRun| {
        let note = lied.checked.promises[0].1.result.get("note").map(|it| it.to_json());
        note.is_some_and(|note| note.contains("read 0 from a key that was never written"))
    };
    let (null, zero, other) =
        (run_register_node(json!(null)), run_register_node(json!(0)), run_register_node(json!(-1)));
    assert_eq!((null.checked.verdict, is_told(&null)), (RunVerdict::Held, false));
    assert_eq!((zero.checked.verdict, is_told(&zero)), (RunVerdict::Held, true));
    assert_eq!(other.checked.verdict, RunVerdict::Broken);
}
