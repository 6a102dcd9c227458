//! Histories in the formats of Porcupine, etcd and Jepsen. Each format is tested with a correct
//! read and a stale read.

use std::fs;

use crate::shell::{CommandOutput, Shell};

fn check_history(file: &str, history: &str, flags: &str) -> CommandOutput {
    let shell = Shell::new();
    fs::write(shell.path(file), history).unwrap();
    shell.run(&format!("check {file} {flags}"))
}

/// Checks the history with a correct and a stale value in place of `READ`, the result of its last
/// read.
#[track_caller]
fn assert_verdicts(file: &str, history: &str, flags: &str, [right, stale]: [&str; 2]) {
    check_history(file, &history.replace("READ", right), flags).assert_code(0);
    check_history(file, &history.replace("READ", stale), flags).assert_code(1);
}

/// The model is explicit because, with only puts and gets, a stale read could also be valid queue
/// behavior.
const KV_MODEL_FLAG: &str = "--model kv-delete";

const NESTED_HISTORY: &str = r#"
{"ClientId":0,"Input":{"Op":PUT,"Key":"k","Value":"a"},"Call":1,"Output":{"Value":""},"Return":2}
{"ClientId":0,"Input":{"Op":PUT,"Key":"k","Value":"b"},"Call":3,"Output":{"Value":""},"Return":4}
{"ClientId":1,"Input":{"Op":GET,"Key":"k","Value":""},"Call":5,"Output":{"Value":""},"Return":END}
{"ClientId":2,"Input":{"Op":GET,"Key":"k"},"Call":7,"Output":{"Value":"READ"},"Return":8}
"#;

#[test]
fn porcupine_operations_with_a_read_that_never_returned() {
    for end in ["9223372036854775807", "-1"] {
        let history = NESTED_HISTORY.replace("PUT", "\"put\"").replace("GET", "\"get\"");
        assert_verdicts("h.jsonl", &history.replace("END", end), KV_MODEL_FLAG, ["b", "a"]);
    }
}

#[test]
fn numeric_functions_require_op_names() {
    let history = NESTED_HISTORY.replace("PUT", "1").replace("GET", "0").replace("END", "-1");
    let ended = check_history("h.jsonl", &history, "");
    assert!(ended.assert_code(65).stderr.contains("--op-names"), "{ended:#?}");
    assert_verdicts(
        "h.jsonl",
        &history,
        &format!("--op-names get,put,append {KV_MODEL_FLAG}"),
        ["b", "a"],
    );
}

#[test]
fn empty_string_means_absent_after_a_delete() {
    let history = r#"
{"ClientId":0,"Op":"put","Key":"k","Value":"a","Output":"","Call":1,"Return":2}
{"ClientId":0,"Op":"delete","Key":"k","Value":"","Output":"","Call":3,"Return":4}
{"ClientId":1,"Op":"get","Key":"k","Value":"","Output":"READ","Call":5,"Return":6}
"#;
    assert_verdicts("h.jsonl", history, "", ["", "a"]);
}

#[test]
fn etcd_robustness_report_is_checked() {
    let put = |value: &str, at: u32| {
        serde_json::json!({
            "ClientId": 1, "Call": at, "Return": at + 1,
            "Input": { "Type": "txn", "Txn": { "OperationsOnSuccess": [
                { "Type": "put-operation", "Put": { "Key": "k", "Value": { "Value": value } } },
            ] } },
            "Output": { "Txn": { "Failure": false }, "Revision": at, "Error": "" },
        })
    };
    let get = serde_json::json!({
        "ClientId": 2, "Call": 8, "Return": 9,
        "Input": { "Type": "range", "Range": { "Start": "k" } },
        "Output": { "Range": { "KVs": [{ "Key": "k", "Value": { "Value": "READ" } }] } },
    });
    assert_verdicts(
        "h.jsonl",
        &format!("{}\n{}\n{get}\n", put("a", 2), put("b", 4)),
        "",
        ["b", "a"],
    );
}

#[test]
fn cas_can_have_its_key_in_the_value_list() {
    let history = "
{:process 0 :type :invoke :f :write :value [:k 4]}
{:process 0 :type :ok :f :write :value [:k 4]}
{:process 0 :type :invoke :f :cas :value [:k 4 5]}
{:process 0 :type :ok :f :cas :value [:k 4 5]}
{:process 1 :type :invoke :f :read :value [:k nil]}
{:process 1 :type :ok :f :read :value [:k READ]}
";
    assert_verdicts("h.edn", history, "", ["5", "4"]);
}

#[test]
fn added_element_can_appear_only_in_the_completion() {
    let history = "
{:process 0 :type :invoke :f :add :value nil}
{:process 0 :type :ok :f :add :value 7}
{:process 1 :type :invoke :f :read :value nil}
{:process 1 :type :ok :f :read :value #{READ}}
";
    assert_verdicts("h.edn", history, "", ["7", "7 8"]);
}
