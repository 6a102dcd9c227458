//! Requests that people make by hand, in their own words: `write x 7`.

use std::borrow::Cow;

use serde_json::{Value, json};

use super::Request;

/// Names of functions with those of their arguments.
type Functions = &'static [(&'static str, &'static [&'static str])];

/// To sets that only grow, workloads add numbers from here on while people can ask, too: the
/// smaller ones are theirs.
pub(crate) const OF_PEOPLE: u64 = 1_000;

/// How long people have a job.
const LEASE_MS: u64 = 3_000;

/// What can be asked for.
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

/// The request that these words ask for.
///
/// # Errors
/// What is wrong with them, and how it is said.
pub(crate) fn request(workload: &str, f: &str, args: &[String]) -> Result<Request, String> {
    let known = functions(workload);
    let Some((f, names)) = known.iter().find(|(name, _)| *name == f) else {
        let known: Vec<_> = known.iter().map(|(name, _)| *name).collect();
        return Err(format!("{workload} has no request {f:?}, only {}", known.join(", ")));
    };
    let how =
        || [&[*f], *names].concat().join(" ").to_uppercase().replacen(&f.to_uppercase(), f, 1);
    let args = &*joined(names, args);
    if args.len() != names.len() {
        return Err(format!("say it so: {}", how()));
    }
    for (name, arg) in names.iter().zip(args) {
        let is_number =
            arg.parse::<i64>().is_ok_and(|number| number >= 0 || workload == "pn-counter");
        if *name == "number" && !is_number {
            return Err(format!("{arg:?} is no number: {}", how()));
        }
        if *name == "number" && is_set(workload) && arg.parse().is_ok_and(|it: u64| it >= OF_PEOPLE)
        {
            return Err(format!("{arg} may be added by others: take a number below {OF_PEOPLE}"));
        }
        // The history tells the key of a register as a part of a list.
        if *name == "key" && arg.contains([',', '[', ']', '{', '"']) {
            return Err(format!("{arg:?} is no key here: take a word or a number"));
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
            // Names of logs are texts.
            let key = json!(key.as_str().map_or_else(|| key.to_string(), str::to_owned));
            let fields = [field("key", &key), field("msg", message)].join(",");
            whole(json!([["send", key, message]]), fields)
        }
        ("queue", []) if *f == "dequeue" => super::queue::dequeue(LEASE_MS),
        // The jobs of the workload are numbers, and those of people texts.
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

/// An argument for each name: the last one may have several words.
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

/// A word as JSON: what is none already is a text. So is a number that would come back changed,
/// such as 1.50, or one with more digits than fit.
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
            ("lin-kv", "read a,b", "no key"),
            ("broadcast", "broadcast x", "no number"),
            ("broadcast", "broadcast 1000", "below 1000"),
        ] {
            let why = asked(workload, words).expect_err(words);
            assert!(why.contains(part), "{words}: {why}");
        }
    }
}
