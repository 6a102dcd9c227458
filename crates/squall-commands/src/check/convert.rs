//! Converts histories from Go programs into a format that squall can parse.
//!
//! - Porcupine models usually number their functions, and only the user knows the names.
//! - etcd's robustness tests write nested requests. Their puts, deletes and single-key reads are
//!   checked by value; revisions, leases and range reads are not.

use serde_json::{Value, json};

/// Tells the user which parts of an etcd report were not checked.
pub(super) const ETCD_NOTE: &str =
    "only the values of single keys were checked, not etcd's revisions or range reads";

/// The kinds of history that need rewriting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dialect {
    NumberedFunctions,
    Etcd,
}

impl Dialect {
    /// Recognizes a dialect by the first operation of a JSON history.
    pub(super) fn detect(begin: &[u8]) -> Option<Self> {
        let begin = begin.trim_ascii_start();
        let begin = begin.strip_prefix(b"[").unwrap_or(begin);
        let mut first: Value =
            serde_json::Deserializer::from_slice(begin).into_iter().next()?.ok()?;
        let is_named = first.get("f").is_some();
        if function_field_mut(&mut first).is_some_and(|it| it.is_u64() || it.is_boolean())
            && !is_named
        {
            return Some(Self::NumberedFunctions);
        }
        let input = &first["Input"];
        let has_request = ["Range", "Txn", "LeaseGrant"].iter().any(|it| input.get(it).is_some());
        (input["Type"].is_string() && has_request).then_some(Self::Etcd)
    }

    /// Converts the history to squall's JSON lines. `names` holds the value of `--op-names`.
    pub(super) fn convert(self, text: &[u8], names: &[String]) -> Result<Vec<u8>, String> {
        let mut lines = Vec::new();
        for value in serde_json::Deserializer::from_slice(text).into_iter::<Value>() {
            let operations = match value.map_err(|error| error.to_string())? {
                Value::Array(operations) => operations,
                operation => vec![operation],
            };
            for operation in operations {
                let converted = match self {
                    Self::NumberedFunctions => vec![resolve_function_name(operation, names)?],
                    Self::Etcd => extract_etcd_operations(&operation)?,
                };
                lines.extend(converted.iter().flat_map(|it| format!("{it}\n").into_bytes()));
            }
        }
        Ok(lines)
    }
}

/// Finds the field that holds an operation's function, at the top level or in its input.
fn function_field_mut(operation: &mut Value) -> Option<&mut Value> {
    let is_named =
        |name: &str, names: &[&str]| names.iter().any(|it| name.eq_ignore_ascii_case(it));
    operation.as_object_mut()?.iter_mut().find_map(|(name, value)| match name {
        _ if is_named(name, &["op", "operation", "optype", "op_type"]) => Some(value),
        _ if is_named(name, &["input"]) => function_field_mut(value),
        _ => None,
    })
}

fn resolve_function_name(mut operation: Value, names: &[String]) -> Result<Value, String> {
    if names.is_empty() {
        return Err(
            "the functions are numbers; name them in order from 0, as in --op-names get,put,append"
                .to_owned(),
        );
    }
    if let Some(function) = function_field_mut(&mut operation)
        && let Some(code) = function.as_u64().or(function.as_bool().map(u64::from))
    {
        let name = usize::try_from(code).ok().and_then(|code| names.get(code));
        *function =
            name.ok_or(format!("--op-names has no name for function {code}"))?.trim().into();
    }
    Ok(operation)
}

/// Extracts the single-key operations from one etcd request.
fn extract_etcd_operations(operation: &Value) -> Result<Vec<Value>, String> {
    let (input, output) = (&operation["Input"], &operation["Output"]);
    let is_set =
        |value: &Value| !(value.is_null() || *value == "" || *value == 0 || *value == false);
    let is_unknown = is_set(&output["Error"]) || is_set(&output["Persisted"]);
    let line = |f: &str, key: &Value, value: Value| {
        let end = if is_unknown { &Value::Null } else { &operation["Return"] };
        let (client, start) = (&operation["ClientId"], &operation["Call"]);
        json!({ "process": client, "f": f, "key": key, "value": value, "start": start, "end": end })
    };
    // Long values are recorded as a hash.
    let content = |value: &Value| match &value["Hash"] {
        hash if is_set(hash) => format!("hash {hash}").into(),
        _ => Value::from(value["Value"].as_str().unwrap_or_default()),
    };
    match input["Type"].as_str().unwrap_or_default() {
        _ if is_set(&output["ClientError"]) => Ok(Vec::new()),
        "range" => {
            let range = &input["Range"];
            let is_current = !is_set(&range["End"]) && !is_set(&range["Revision"]);
            let found =
                output["Range"]["KVs"].get(0).map_or(Value::Null, |it| content(&it["Value"]));
            let read = (is_current && !is_unknown).then(|| line("get", &range["Start"], found));
            Ok(read.into_iter().collect())
        }
        "txn" => {
            let has_failed = output["Txn"]["Failure"] == true;
            let branches =
                [("OperationsOnSuccess", !has_failed), ("OperationsOnFailure", has_failed)];
            let taken = branches.into_iter().filter(|(_, is_taken)| *is_taken || is_unknown);
            let steps = taken.flat_map(|(name, _)| input["Txn"][name].as_array()).flatten();
            let write = |step: &Value| match step["Type"].as_str()? {
                "put-operation" => {
                    Some(line("put", &step["Put"]["Key"], content(&step["Put"]["Value"])))
                }
                "delete-operation" => Some(line("delete", &step["Delete"]["Key"], Value::Null)),
                _ => None,
            };
            Ok(steps.filter_map(write).collect())
        }
        "leaseGrant" | "defragment" | "compact" => Ok(Vec::new()),
        other => Err(format!("etcd's {other:?} requests are not supported; they may change keys")),
    }
}
