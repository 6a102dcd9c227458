//! The cases in section 7 of the JSON-RPC 2.0 specification,
//! <https://www.jsonrpc.org/specification>, sent with `curl`.

use std::process::Command;

use serde_json::{Value, json};

use crate::serve;

fn call(method: &str, params: Value, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "method": method, "params": params, "id": id })
}

fn notify(method: &str, params: Value) -> Value {
    json!({ "jsonrpc": "2.0", "method": method, "params": params })
}

fn ok(result: Value, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "result": result, "id": id })
}

fn error(code: i64, message: &str, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "error": { "code": code, "message": message }, "id": id })
}

/// Returns each request's text and its response, which is null if there is none.
fn cases() -> Vec<(String, Value)> {
    let invalid = error(-32600, "Invalid Request", Value::Null);
    let unparsed = error(-32700, "Parse error", Value::Null);
    let missing = |id: &str| error(-32601, "Method not found", json!(id));
    let batch = json!([
        call("sum", json!([1, 2, 4]), json!("1")),
        notify("notify_hello", json!([7])),
        call("subtract", json!([42, 23]), json!("2")),
        { "foo": "boo" },
        call("foo.get", json!({ "name": "myself" }), json!("5")),
        { "jsonrpc": "2.0", "method": "get_data", "id": "9" },
    ]);
    let responses = json!([
        ok(json!(7), json!("1")),
        ok(json!(19), json!("2")),
        invalid,
        missing("5"),
        ok(json!(["hello", 5]), json!("9"))
    ]);
    let cases = [
        (call("subtract", json!([42, 23]), json!(1)), ok(json!(19), json!(1))),
        (call("subtract", json!([23, 42]), json!(2)), ok(json!(-19), json!(2))),
        (
            call("subtract", json!({ "subtrahend": 23, "minuend": 42 }), json!(3)),
            ok(json!(19), json!(3)),
        ),
        (
            call("subtract", json!({ "minuend": 42, "subtrahend": 23 }), json!(4)),
            ok(json!(19), json!(4)),
        ),
        (notify("update", json!([1, 2, 3, 4, 5])), Value::Null),
        (json!({ "jsonrpc": "2.0", "method": "foobar" }), Value::Null),
        (json!({ "jsonrpc": "2.0", "method": "foobar", "id": "1" }), missing("1")),
        (json!({ "jsonrpc": "2.0", "method": 1, "params": "bar" }), invalid.clone()),
        (json!([]), invalid.clone()),
        (json!([1]), json!([invalid])),
        (json!([1, 2, 3]), json!([invalid, invalid, invalid])),
        (batch, responses),
        (
            json!([notify("notify_sum", json!([1, 2, 4])), notify("notify_hello", json!([7]))]),
            Value::Null,
        ),
    ];
    let broken = [
        r#"{"jsonrpc": "2.0", "method": "foobar, "params": "bar", "baz]"#,
        r#"[{"jsonrpc": "2.0", "method"]"#,
    ];
    let broken = broken.map(|text| (text.to_owned(), unparsed.clone()));
    cases
        .into_iter()
        .map(|(request, response)| (request.to_string(), response))
        .chain(broken)
        .collect()
}

/// Removes the optional `data` of every error.
fn without_data(mut response: Value) -> Value {
    if let Value::Array(all) = response {
        return all.into_iter().map(without_data).collect();
    }
    response.get_mut("error").and_then(Value::as_object_mut).map(|error| error.remove("data"));
    response
}

#[tokio::test]
#[ignore = "needs curl"]
async fn every_example_gets_the_specified_response() {
    let (address, _) = serve().await;
    for (request, expected) in cases() {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", &address, "--data", &request]);
        let output = tokio::task::spawn_blocking(move || curl.output()).await.unwrap();
        let output = output.expect("curl is installed");
        assert!(output.status.success(), "{request}");
        let response = if output.stdout.is_empty() { b"null" } else { &output.stdout[..] };
        assert_eq!(without_data(serde_json::from_slice(response).unwrap()), expected, "{request}");
    }
}
