//! Parses manual requests, such as `write x 7`.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::Request;

/// Function names, each with its argument names.
type Functions = &'static [(&'static str, &'static [&'static str])];

/// The first number that a workload adds to a grow-only set when manual requests are enabled.
/// Smaller numbers are reserved for the user.
pub(crate) const FIRST_WORKLOAD_VALUE: u64 = 1_000;

/// The lease time for a manually dequeued job.
const LEASE_MS: u64 = 3_000;

/// Returns the functions of `workload` that can be called manually.
pub(crate) fn functions(workload: &str) -> Functions {
    match workload {
        "lin-kv" => {
            &[("read", &["key"]), ("write", &["key", "value"]), ("cas", &["key", "from", "to"])]
        }
        "store" => &[("read", &["key"]), ("write", &["key", "value"]), ("delete", &["key"])],
        "placement" => &[("place", &["key", "number"])],
        "broadcast" => &[("broadcast", &["number"]), ("read", &[])],
        "g-set" => &[("add", &["number"]), ("read", &[])],
        "g-counter" | "pn-counter" => &[("add", &["number"]), ("read", &[])],
        "echo" => &[("echo", &["text"])],
        "unique-ids" => &[("generate", &[])],
        "lock" => &[("lock", &[]), ("unlock", &[])],
        "kafka" => &[("send", &["key", "message"])],
        "queue" => &[("enqueue", &["job"]), ("dequeue", &[]), ("dead_letters", &[])],
        "clocks" => &[("post", &["to", "number"]), ("diary", &[])],
        "election" => &[("leader", &[])],
        "presence" => &[("alive", &["user"]), ("online", &[])],
        "chat" => &[("say", &["room", "text"]), ("history", &["room"])],
        "txn-list-append" => &[("read", &["key"]), ("append", &["key", "value"])],
        "txn-rw-register" => &[("read", &["key"]), ("write", &["key", "value"])],
        _ => &[],
    }
}

/// Builds a request from a function name and its arguments.
///
/// # Errors
/// Fails with a message that describes the problem and the correct usage.
pub(crate) fn request(workload: &str, f: &str, args: &[String]) -> Result<Request, String> {
    let known = functions(workload);
    let Some((f, names)) = known.iter().find(|(name, _)| *name == f) else {
        let known: Vec<_> = known.iter().map(|(name, _)| *name).collect();
        return Err(format!(
            "{workload} has no request {f:?}; expected one of: {}",
            known.join(", ")
        ));
    };
    let how =
        || [&[*f], *names].concat().join(" ").to_uppercase().replacen(&f.to_uppercase(), f, 1);
    let args = &*joined(names, args);
    if args.len() != names.len() {
        return Err(format!("usage: {}", how()));
    }
    for (name, arg) in names.iter().zip(args) {
        let is_number =
            arg.parse::<i64>().is_ok_and(|number| number >= 0 || workload == "pn-counter");
        if *name == "number" && !is_number {
            return Err(format!("{arg:?} is not a valid number; usage: {}", how()));
        }
        if *name == "number" && is_set(workload) && arg.parse().is_ok_and(|it: u64| it >= FIRST_WORKLOAD_VALUE)
        {
            return Err(format!(
                "{arg} is reserved for the workload: use a number below {FIRST_WORKLOAD_VALUE}"
            ));
        }
        // The history stores a register's key inside a list, so it must not contain delimiters.
        if *name == "key" && arg.contains([',', '[', ']', '{', '"']) {
            return Err(format!("{arg:?} is not a valid key: use a word or a number"));
        }
    }
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let words: Vec<Value> = args.iter().map(|arg| value(arg)).collect();
    let whole = |value: Value, fields: String| Request { f, value: value.to_string(), fields };
    let field = |name: &str, value: &Value| format!("\"{name}\":{value}");
    Ok(match (workload, &words[..]) {
        ("txn-list-append" | "txn-rw-register", [key, rest @ ..]) => {
            let kind = if *f == "read" { "r" } else { if *f == "write" { "w" } else { f } };
            let steps = json!([[kind, key, rest.first()]]);
            Request { f: "txn", value: steps.to_string(), fields: field("txn", &steps) }
        }
        ("lin-kv" | "store", [key]) => whole(json!([key, null]), field("key", key)),
        ("lin-kv" | "store", [key, value]) => {
            whole(json!([key, value]), [field("key", key), field("value", value)].join(","))
        }
        ("lin-kv", [key, from, to]) => whole(
            json!([key, [from, to]]),
            [field("key", key), field("from", from), field("to", to)].join(","),
        ),
        ("kafka", [key, message]) => {
            // Log keys are strings.
            let key = json!(key.as_str().map_or_else(|| key.to_string(), str::to_owned));
            let fields = [field("key", &key), field("msg", message)].join(",");
            whole(json!([["send", key, message]]), fields)
        }
        ("queue", []) if *f == "dequeue" => super::queue::dequeue(LEASE_MS),
        // The workload's jobs are numbers, and manual jobs are strings.
        ("queue", [job]) => super::queue::enqueue(&json!(job.to_string()), 0, 0),
        ("chat", [room]) => super::chat::history(&text(room), 0),
        ("chat", [room, said]) => super::chat::say(&text(room), "you", &json!(text(said)), ""),
        ("clocks", []) => super::clocks::diary(),
        ("clocks", [to, letter]) => super::clocks::post(&text(to), letter.as_u64().unwrap_or(0)),
        ("placement", [key, servers]) => {
            let servers = servers.as_u64().and_then(|count| usize::try_from(count).ok());
            super::placement::place(&text(key), servers.unwrap_or(usize::MAX))
        }
        ("election", []) => super::election::leader(),
        ("presence", []) => super::presence::online(),
        ("presence", [user]) => super::presence::alive(&text(user)),
        ("broadcast", [number]) => whole(number.clone(), field("message", number)),
        ("g-set", [number]) => whole(number.clone(), field("element", number)),
        ("echo", [text]) => whole(text.clone(), field("echo", text)),
        (_, [number]) => whole(number.clone(), field("delta", number)),
        _ => whole(Value::Null, String::new()),
    })
}

/// Returns one argument per name, joining extra words into the last one if it is free text.
fn joined<'a>(names: &[&str], args: &'a [String]) -> Cow<'a, [String]> {
    let Some((last, before)) = names.split_last() else { return Cow::Borrowed(args) };
    let is_text = ["text", "value", "message", "job"].contains(last);
    if !is_text || args.len() <= names.len() {
        return Cow::Borrowed(args);
    }
    let (first, rest) = args.split_at(before.len());
    Cow::Owned([first, &[rest.join(" ")]].concat())
}

fn is_set(workload: &str) -> bool {
    matches!(workload, "broadcast" | "g-set" | "clocks")
}

/// Parses an argument as JSON, or else treats it as a string. A number that would not round-trip,
/// such as 1.50 or one with too many digits, also becomes a string.
fn value(word: &str) -> Value {
    let value = serde_json::from_str(word).ok();
    let is_whole = |value: &Value| !value.is_number() || format!("{value}") == word;
    value.filter(is_whole).unwrap_or_else(|| Value::from(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workloads::WORKLOADS;

    fn asked(workload: &str, words: &str) -> Result<(String, String), String> {
        let mut words = words.split(' ').map(str::to_owned);
        let f = words.next().unwrap_or_default();
        request(workload, &f, &words.collect::<Vec<_>>()).map(|it| (it.body(1), it.value))
    }

    #[test]
    fn words_become_requests() {
        for (workload, words, body, value) in [
            (
                "lin-kv",
                "write x 7",
                r#""type":"write","msg_id":1,"key":"x","value":7"#,
                r#"["x",7]"#,
            ),
            (
                "lin-kv",
                "write x two words",
                r#""type":"write","msg_id":1,"key":"x","value":"two words""#,
                r#"["x","two words"]"#,
            ),
            (
                "lin-kv",
                "write x 1.50",
                r#""type":"write","msg_id":1,"key":"x","value":"1.50""#,
                r#"["x","1.50"]"#,
            ),
            ("lin-kv", "read 0", r#""type":"read","msg_id":1,"key":0"#, "[0,null]"),
            ("broadcast", "broadcast 7", r#""type":"broadcast","msg_id":1,"message":7"#, "7"),
            ("broadcast", "read", r#""type":"read","msg_id":1"#, "null"),
            (
                "kafka",
                "send 3 hi",
                r#""type":"send","msg_id":1,"key":"3","msg":"hi""#,
                r#"[["send","3","hi"]]"#,
            ),
            (
                "txn-list-append",
                "read x",
                r#""type":"txn","msg_id":1,"txn":[["r","x",null]]"#,
                r#"[["r","x",null]]"#,
            ),
        ] {
            let expected = (format!("{{{body}}}"), value.to_owned());
            assert_eq!(asked(workload, words), Ok(expected), "{workload}: {words}");
        }
    }

    #[test]
    fn every_workload_can_be_asked() {
        for workload in WORKLOADS {
            let functions = functions(workload.name);
            assert!(!functions.is_empty(), "{}", workload.name);
            for (f, names) in functions {
                let args = vec!["1".to_owned(); names.len()];
                assert!(request(workload.name, f, &args).is_ok(), "{} {f}", workload.name);
            }
        }
    }

    #[test]
    fn who_says_it_wrong_is_told_how() {
        for (workload, words, part) in [
            ("lin-kv", "write x", "write KEY VALUE"),
            ("lin-kv", "add 1", "read, write, cas"),
            ("lin-kv", "read a,b", "not a valid key"),
            ("broadcast", "broadcast x", "not a valid number"),
            ("broadcast", "broadcast 1000", "below 1000"),
        ] {
            let why = asked(workload, words).expect_err(words);
            assert!(why.contains(part), "{words}: {why}");
        }
    }
}
