//! The cases in section 7 of the JSON-RPC 2.0 specification,
//! <https://www.jsonrpc.org/specification>, sent with `curl`.

use std::process::Command;

use serde_json::{Value, json};

use crate::serve;

fn request_json(method: &str, params: Value, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "method": method, "params": params, "id": id })
}

fn notification_json(method: &str, params: Value) -> Value {
    json!({ "jsonrpc": "2.0", "method": method, "params": params })
}

fn ok_response(result: Value, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "result": result, "id": id })
}

fn error_response(code: i64, message: &str, id: Value) -> Value {
    json!({ "jsonrpc": "2.0", "error": { "code": code, "message": message }, "id": id })
}

/// Returns each request's text and its response, which is null if there is none.
fn request_response_pairs() -> Vec<(String, Value)> {
    let invalid = error_response(-32600, "Invalid Request", Value::Null);
    let unparsed = error_response(-32700, "Parse error", Value::Null);
    let missing = |id: &str| error_response(-32601, "Method not found", json!(id));
    let batch = json!([
        request_json("sum", json!([1, 2, 4]), json!("1")),
        notification_json("notify_hello", json!([7])),
        request_json("subtract", json!([42, 23]), json!("2")),
        { "foo": "boo" },
        request_json("foo.get", json!({ "name": "myself" }), json!("5")),
        { "jsonrpc": "2.0", "method": "get_data", "id": "9" },
    ]);
    let responses = json!([
        ok_response(json!(7), json!("1")),
        ok_response(json!(19), json!("2")),
        invalid,
        missing("5"),
        ok_response(json!(["hello", 5]), json!("9"))
    ]);
    let cases = [
        (request_json("subtract", json!([42, 23]), json!(1)), ok_response(json!(19), json!(1))),
        (request_json("subtract", json!([23, 42]), json!(2)), ok_response(json!(-19), json!(2))),
        (
            request_json("subtract", json!({ "subtrahend": 23, "minuend": 42 }), json!(3)),
            ok_response(json!(19), json!(3)),
        ),
        (
            request_json("subtract", json!({ "minuend": 42, "subtrahend": 23 }), json!(4)),
            ok_response(json!(19), json!(4)),
        ),
        (notification_json("update", json!([1, 2, 3, 4, 5])), Value::Null),
        (json!({ "jsonrpc": "2.0", "method": "foobar" }), Value::Null),
        (json!({ "jsonrpc": "2.0", "method": "foobar", "id": "1" }), missing("1")),
        (json!({ "jsonrpc": "2.0", "method": 1, "params": "bar" }), invalid.clone()),
        (json!([]), invalid.clone()),
        (json!([1]), json!([invalid])),
        (json!([1, 2, 3]), json!([invalid, invalid, invalid])),
        (batch, responses),
        (
            json!([
                notification_json("notify_sum", json!([1, 2, 4])),
                notification_json("notify_hello", json!([7]))
            ]),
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
    for (request, expected) in request_response_pairs() {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", &address, "--data", &request]);
        let output = tokio::task::spawn_blocking(move || curl.output()).await.unwrap();
        let output = output.expect("curl is installed");
        assert!(output.status.success(), "{request}");
        let response = if output.stdout.is_empty() { b"null" } else { &output.stdout[..] };
        assert_eq!(without_data(serde_json::from_slice(response).unwrap()), expected, "{request}");
    }
}
