//! Reads the `[http]` table of a cluster file, which maps each request type to an HTTP request and
//! each status to a result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hyper::Method;
use hyper::header::HeaderName;
use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_node::code;
use squall_terminal::names::unknown;

use super::session::MappedSession;
use crate::{Abilities, Protocol, Session, Target};

/// The workloads that can be mapped, and their request types.
const WORKLOADS: &[(&str, &[Function])] = &[
    ("lin-kv", &[READ, WRITE, optional("cas", &["key", "from", "to"], &[])]),
    ("store", &[READ, WRITE, optional("delete", &["key"], &[])]),
    ("g-set", &[required("add", &["element"], &[]), required("read", &[], &["value"])]),
    ("g-counter", COUNTER),
    ("pn-counter", COUNTER),
    ("unique-ids", &[required("generate", &[], &["id"])]),
    ("election", &[required("leader", &[], &["term", "leader"])]),
    ("placement", &[required("place", &["key", "servers"], &["server"])]),
    ("search", &[required("search", &["query", "mode", "limit"], &["results"])]),
    ("txn-list-append", TRANSACTIONS),
    ("txn-rw-register", TRANSACTIONS),
    (
        "queue",
        &[
            Function {
                extras: &["priority", "delay_ms", "attempts", "key", "limit"],
                ..required("enqueue", &["job"], &["id"])
            },
            Function { extras: &["lease_ms"], ..required("dequeue", &[], &["id", "job"]) },
            Function { extras: &["token"], ..required("complete", &["id"], &[]) },
            Function { extras: &["token"], ..optional("fail", &["id"], &[]) },
            Function { extras: &["token"], ..optional("heartbeat", &["id"], &[]) },
            optional("dead_letters", &[], &["jobs"]),
        ],
    ),
    (
        "chat",
        &[
            required("say", &["room", "user", "text", "id"], &["sequence"]),
            required("history", &["room", "since", "limit"], &["messages"]),
        ],
    ),
];
const READ: Function = required("read", &["key"], &["value"]);
const WRITE: Function = required("write", &["key", "value"], &[]);
const COUNTER: &[Function] = &[required("add", &["delta"], &[]), required("read", &[], &["value"])];
const TRANSACTIONS: &[Function] = &[required("txn", &["txn"], &["txn"])];

/// The errors that a status can stand for.
const ERRORS: &[(&str, u64)] = &[
    ("unavailable", code::TEMPORARILY_UNAVAILABLE),
    ("temporarily-unavailable", code::TEMPORARILY_UNAVAILABLE),
    ("key-does-not-exist", code::KEY_DOES_NOT_EXIST),
    ("precondition-failed", code::PRECONDITION_FAILED),
    ("txn-conflict", code::TXN_CONFLICT),
    ("not-yet", code::NOT_YET),
    ("unknown", crate::UNKNOWN),
];

/// A request type of a workload.
struct Function {
    name: &'static str,
    is_required: bool,
    /// The request fields that the server must receive.
    inputs: &'static [&'static str],
    /// The request fields that a mapping may leave out.
    extras: &'static [&'static str],
    /// The fields of a successful response.
    outputs: &'static [&'static str],
}

type Names = &'static [&'static str];

const fn required(name: &'static str, inputs: Names, outputs: Names) -> Function {
    Function { name, is_required: true, inputs, extras: &[], outputs }
}

const fn optional(name: &'static str, inputs: Names, outputs: Names) -> Function {
    Function { is_required: false, ..required(name, inputs, outputs) }
}

/// The mapping of one request type.
pub(super) struct Route {
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) headers: Vec<(HeaderName, String)>,
    pub(super) body: Body,
    pub(super) statuses: BTreeMap<u16, Meaning>,
}

/// The template of a request body.
pub(super) enum Body {
    Text(String),
    Json(Value),
}

/// The meaning of a status.
pub(super) enum Meaning {
    /// Success. Each field of the result has a JSON pointer, or a list of pointers to zip.
    Success(Vec<(String, Value)>),
    Error(u64),
}

struct Mapping {
    routes: Arc<BTreeMap<String, Route>>,
    /// The optional fields that the routes pass on.
    fields: Vec<String>,
}

impl Protocol for Mapping {
    fn abilities(&self) -> Abilities {
        let functions = Some(self.routes.keys().cloned().collect());
        Abilities { functions, fields: Some(self.fields.clone()) }
    }

    fn session(&self, target: Target) -> Box<dyn Session> {
        Box::new(MappedSession::new(Arc::clone(&self.routes), target))
    }
}

/// Reads the mapping for a workload.
///
/// # Errors
/// Fails if the mapping is invalid, or would not give the checker what it needs.
pub fn configure(table: &Entry, workload: &str) -> Result<Box<dyn Protocol>, Error> {
    let Some((_, functions)) = WORKLOADS.iter().find(|(name, _)| *name == workload) else {
        let known = WORKLOADS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        return Err(table.error(format!("{workload} needs an adapter; http supports: {known}")));
    };
    table.only(&functions.iter().map(|function| function.name).collect::<Vec<_>>())?;
    let (mut routes, mut fields) = (BTreeMap::new(), Vec::new());
    for function in *functions {
        let name = function.name;
        match table.get(name) {
            Some(entry) => {
                routes.insert(name.to_owned(), route(entry, function, &mut fields)?);
            }
            None if function.is_required => {
                return Err(table.error(format!("the {workload} workload needs http.{name}")));
            }
            None => {}
        }
    }
    Ok(Box::new(Mapping { routes: Arc::new(routes), fields }))
}

/// Reads a route, and adds the optional fields that it passes on to `fields`.
fn route(entry: &Entry, function: &Function, fields: &mut Vec<String>) -> Result<Route, Error> {
    let ask = entry.require("ask", "\"GET /items/{key}\"")?;
    let text = ask.text()?;
    let parts =
        text.trim().split_once(' ').map(|(method, path)| (method.to_uppercase(), path.trim()));
    let parts = parts.and_then(|(method, path)| Some((method.parse().ok()?, path)));
    let (method, path) =
        parts.filter(|(_, path)| path.starts_with('/') && !path.contains(' ')).ok_or_else(
            || ask.error("ask must be a method and a path, such as \"GET /items/{key}\""),
        )?;
    let (path, body) = (path.to_owned(), Body::Text(String::new()));
    let mut route = Route { method, path, headers: Vec::new(), body, statuses: BTreeMap::new() };
    let mut used = BTreeSet::new();
    for part in entry.table()? {
        match (part.key.as_str(), part.key.parse()) {
            (_, Ok(status @ 100..600)) => {
                route.statuses.insert(status, meaning(part, function)?);
                continue;
            }
            ("ask", _) => {}
            ("body", _) => route.body = Body::Json(part.json()),
            ("text", _) => route.body = Body::Text(part.text()?),
            ("headers", _) => {
                for header in part.table()? {
                    let name =
                        header.key.parse().map_err(|_| header.error("invalid header name"))?;
                    route.headers.push((name, header.text()?));
                }
            }
            (key, _) => {
                let text = unknown("key", key, &["ask", "body", "text", "headers"]);
                return Err(part.error(format!("{text}, or a status such as 200")));
            }
        }
        placeholders(part, function, &mut used)?;
    }
    let name = function.name;
    // A server may ignore `limit`, since a history is valid at any page size.
    if let Some(missing) = function.inputs.iter().find(|it| !used.contains(**it) && **it != "limit")
    {
        return Err(entry.error(format!("{name} must pass {{{missing}}} to the server")));
    }
    if !route.statuses.values().any(|meaning| matches!(meaning, Meaning::Success(_))) {
        return Err(
            entry.error(format!("{name} needs a status for success: {}", example(function)))
        );
    }
    fields
        .extend(function.extras.iter().filter(|it| used.contains(**it)).map(|it| (*it).to_owned()));
    Ok(route)
}

/// Checks the placeholders in all strings of an entry, and adds their names to `used`.
fn placeholders(
    entry: &Entry,
    function: &Function,
    used: &mut BTreeSet<String>,
) -> Result<(), Error> {
    let known = [function.inputs, function.extras, &["client"]].concat();
    let mut record = |name: &str| {
        let name = name.trim_end_matches(super::session::AS_STRING);
        used.insert(name.to_owned());
        known.contains(&name).then(String::new)
    };
    let filled = super::session::fill_json(&entry.json(), &mut |name| Some(json!(record(name)?)));
    filled.map(drop).map_err(|name| entry.error(unknown("placeholder", &name, &known)))
}

fn example(function: &Function) -> String {
    let fields: Vec<_> = function.outputs.iter().map(|it| format!(" {it} = \"/{it}\"")).collect();
    format!("200 = {{{}{}}}", fields.join(","), if fields.is_empty() { "" } else { " " })
}

fn meaning(entry: &Entry, function: &Function) -> Result<Meaning, Error> {
    if !entry.is_table() {
        let name = entry.text()?;
        let found = ERRORS.iter().find(|(known, _)| *known == name);
        let known: Vec<_> = ERRORS.iter().map(|(name, _)| *name).collect();
        let (_, code) = found.ok_or_else(|| entry.error(unknown("error", &name, &known)))?;
        return Ok(Meaning::Error(*code));
    }
    let token: &[&str] = if function.name == "dequeue" { &["token"] } else { &[] };
    if function.outputs.is_empty() && !entry.table()?.is_empty() {
        return Err(
            entry.error(format!("{} has no result: write {} = {{}}", function.name, entry.key))
        );
    }
    entry.only(&[function.outputs, token].concat())?;
    if let Some(missing) = function.outputs.iter().find(|name| entry.get(name).is_none()) {
        return Err(entry.error(format!("the result needs {missing}: {}", example(function))));
    }
    for pointer in entry.table()?.iter().flat_map(Entry::list) {
        let text = pointer.text()?;
        if !text.is_empty() && !text.starts_with('/') {
            return Err(pointer.error(format!(
                "{text:?} is not a JSON pointer; write \"/{text}\", or \"\" for the whole body"
            )));
        }
    }
    Ok(Meaning::Success(entry.table()?.iter().map(|it| (it.key.clone(), it.json())).collect()))
}
